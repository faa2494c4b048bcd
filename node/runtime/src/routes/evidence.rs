//! The peer's evidence: who provably cheated, how, and until when it is barred.

use axum::{Json, extract::State};
use hamlet_base::{error::Failure, text::from_hex};
use hamlet_overlay::{
    base::hash::hex,
    network::evidence::{Evidence, Kind},
};
use hamlet_peer::driver::{AgreementStatus, PeerHandle};
use serde::{Deserialize, Serialize};

/// Evidence against a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// Its id, in hexadecimal.
    pub id: String,
    /// The key of the cheater, in hexadecimal.
    pub culprit: String,
    /// The offence.
    pub kind: Kind,
    /// The same in words.
    pub why: String,
    /// The two statements, in words.
    pub says: String,
    /// When this peer learned of it, in milliseconds since 1970.
    pub heard_unix_ms: u64,
    /// Whether this peer's cluster bars the key now.
    pub barred: bool,
    /// Until when, by the cluster's clock, in milliseconds since 1970; `None` before the epoch in which this begins.
    pub until_unix_ms: Option<u64>,
    /// The evidence itself, in hexadecimal.
    pub evidence: String,
    /// A roster that names the culprit, in hexadecimal, if the genesis does not: `hamlet evidence show` adds it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roster: Option<String>,
}

impl Proof {
    /// All evidence of a peer, newest first.
    pub fn all(status: &AgreementStatus) -> Vec<Proof> {
        let proof = |known: &hamlet_peer::driver::KnownEvidence| {
            let id = known.evidence.id();
            let mut bars = status.bars.iter();
            let bar = bars.find(|bar| bar.culprit == known.culprit);
            Proof {
                id: id.to_string(),
                culprit: known.culprit.to_string(),
                kind: known.evidence.kind(),
                why: known.evidence.kind().to_string(),
                says: known.evidence.to_string(),
                heard_unix_ms: known.heard_unix_ms,
                barred: bar.is_some(),
                until_unix_ms: bar.and_then(|bar| bar.until_unix_ms),
                evidence: hex(&known.evidence.encode()),
                roster: None,
            }
        };
        let mut all: Vec<Proof> = status.evidence.iter().map(proof).collect();
        all.sort_by_key(|proof| std::cmp::Reverse(proof.heard_unix_ms));
        all
    }

    /// The evidence itself.
    pub fn decode(&self) -> Option<Evidence> {
        Evidence::decode(&from_hex(&self.evidence)?).ok()
    }
}

pub(super) async fn list(State(handle): State<PeerHandle>) -> Result<Json<Vec<Proof>>, Failure> {
    let status = handle.agreement().await?;
    Ok(Json(Proof::all(&status)))
}

/// The roster of the peer's term in hexadecimal, against which evidence is checked; `None` in term 0.
pub(super) async fn roster(State(handle): State<PeerHandle>) -> Json<Option<String>> {
    let network = handle.network();
    Json(network.roster().map(|roster| hex(&roster.encode())))
}
