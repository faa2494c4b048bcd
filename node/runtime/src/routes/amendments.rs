//! The owner's changes to publishers, rates and bans.

use crate::status::TermStatus;
use axum::{Json, extract::State};
use hamlet_base::error::{Failure, Kind};
use hamlet_channel::diagnose::banned;
use hamlet_http::answer::{Body, Caller, Refused, bad_request, read};
use hamlet_overlay::{
    base::identity::PeerId,
    network::{
        admission::Admission,
        genesis::{Network, Publisher},
        roster::{
            Reason,
            amendment::{AmendError, Amendment},
        },
    },
};
use hamlet_peer::{
    config::{
        Rate,
        uri::{self, StreamUri},
    },
    driver::{PeerHandle, Stopped},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;

/// How long the term may take to begin: well over the 6 s that an owner needs after its start.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A lower rate is a number whose unit was forgotten, and would end a running show.
const LOWEST_BITS_PER_S: u64 = 8_000;

/// A key that has this many of its 32 bytes in common with another is a mistyped copy: nobody can find such a pair.
const ALIKE_BYTES: usize = 24;

/// A change that the owner's operator wants. Keys are in hexadecimal.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Change {
    /// Let a key publish, or change its rate.
    AddPublisher {
        /// The publisher's key.
        key: String,
        /// Its highest rate, in bits per second.
        max_bits_per_s: u64,
    },
    /// Let this key publish no more.
    RemovePublisher(String),
    /// Set the highest rate of the owner's stream, in bits per second.
    MaxBitsPerS(u64),
    /// Keep this key out of the network.
    Ban(String),
    /// Lift the ban on this key.
    Unban(String),
}

/// The network after an amendment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Amended {
    /// Whether anything has changed.
    pub changed: bool,
    pub term: TermStatus,
    /// The streams that may be published.
    pub streams: Vec<Certified>,
    /// The banned keys, in hexadecimal.
    pub banned: Vec<String>,
}

/// A stream that may be published.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Certified {
    pub uri: String,
    /// Its highest rate, in bits per second.
    pub max_bits_per_s: u64,
}

pub(super) async fn amend(
    State(handle): State<PeerHandle>,
    caller: Caller,
    body: Body,
) -> Result<Json<Amended>, Refused> {
    caller.require_token("amending the network")?;
    let known = known_keys(&handle).await?;
    let key = |text: String| {
        let key = text.parse().map_err(bad_request)?;
        Ok::<_, Refused>(unless_mistyped(key, &known)?)
    };
    let certify = |stream, max_bits_per_s| {
        Amendment::Certify(Publisher {
            stream,
            max_bits_per_s,
        })
    };
    let amendment = match read(body)? {
        Change::AddPublisher {
            key: text,
            max_bits_per_s,
        } => certify(key(text)?, max_bits_per_s),
        Change::RemovePublisher(text) => Amendment::Remove(key(text)?),
        Change::MaxBitsPerS(max_bits_per_s) => certify(handle.id(), max_bits_per_s),
        Change::Ban(text) => Amendment::Ban(key(text)?),
        Change::Unban(text) => Amendment::Unban(key(text)?),
    };
    if let Amendment::Certify(Publisher { max_bits_per_s, .. }) = amendment
        && max_bits_per_s < LOWEST_BITS_PER_S
    {
        let text = format!(
            "no stream fits into {max_bits_per_s} bits/s; write the rate with its unit, such as 30Mbit"
        );
        return Err(Failure::new(Kind::Refused, text).into());
    }
    Ok(Json(carry_out(&handle, amendment).await?))
}

/// The keys of the members, the publishers, the banned and the peers that are connected.
async fn known_keys(handle: &PeerHandle) -> Result<Vec<PeerId>, Failure> {
    let (status, network) = (handle.status().await?, handle.network());
    let mut keys = banned(&network).to_vec();
    keys.extend(network.roster().into_iter().flat_map(|it| it.members()));
    keys.extend(network.publishers().iter().map(|it| it.stream));
    keys.extend(status.links.iter().map(|it| it.peer));
    keys.extend(status.met.iter().map(|(peer, _)| *peer));
    Ok(keys)
}

/// Any other unknown key is taken: its peer may be away, or not have come yet.
fn unless_mistyped(key: PeerId, known: &[PeerId]) -> Result<PeerId, Failure> {
    let is_alike = |other: &&PeerId| {
        let same = key.0.iter().zip(other.0).filter(|(a, b)| *a == b);
        same.count() >= ALIKE_BYTES
    };
    match known.iter().find(is_alike) {
        Some(meant) if !known.contains(&key) => Err(Failure::new(
            Kind::Refused,
            format!("{key} is mistyped, and nothing was changed; the peer's key is {meant}"),
        )),
        _ => Ok(key),
    }
}

/// Amends the network, and waits until a term with the amendment has begun.
async fn carry_out(handle: &PeerHandle, amendment: Amendment) -> Result<Amended, Failure> {
    let refused = |error| refusal(error, &handle.network());
    let terms = handle.amend(amendment).await?.map_err(refused)?;
    let changed = terms.is_some();
    if let Some(mut terms) = terms {
        let begun = async {
            loop {
                terms.changed().await.map_err(|_| Stopped)?;
                let reason = terms.borrow().roster().map(|roster| roster.reason());
                if reason == Some(Reason::Amendment) {
                    return Ok::<(), Stopped>(());
                }
            }
        };
        timeout(TIMEOUT, begun).await.map_err(|_| {
            let text = format!(
                "no term has begun within {TIMEOUT:?}; see `hamlet doctor`. Unless the node is restarted, its next term has the amendment"
            );
            Failure::new(Kind::Unreachable, text)
        })??;
    }
    let network = handle.network();
    let streams = uri::certified(&network).filter_map(|stream| {
        Some(Certified {
            uri: StreamUri::of(&network, stream)?.to_string(),
            max_bits_per_s: network
                .publishers()
                .get(usize::from(stream))?
                .max_bits_per_s,
        })
    });
    Ok(Amended {
        changed,
        term: TermStatus::of(&network).ok_or_else(|| refused(AmendError::NoOwner))?,
        streams: streams.collect(),
        banned: banned(&network).iter().map(PeerId::to_string).collect(),
    })
}

/// The failure for an amendment that was refused, with its remedy.
fn refusal(error: AmendError, network: &Network) -> Failure {
    let rate = |bits_per_s| Rate { bits_per_s };
    let text = match error {
        AmendError::NoOwner if network.genesis().admission == Admission::Closed => {
            "a closed network has no owner, so its publishers and rates are those of its genesis; create another network to change them, \
             and remove members with `hamlet member remove`".to_owned()
        }
        AmendError::NoOwner => {
            "this network has no owner, since its genesis has a protocol version below 2; a publisher becomes its owner with \
             `hamlet network recover --rules 2` and a restart of its node".to_owned()
        }
        AmendError::NotTheOwner(_) => format!("{error}; run this command on that peer's folder"),
        AmendError::Unavailable => return Failure::new(Kind::Unreachable, format!("{error}; see `hamlet doctor`")),
        AmendError::NoPublisher(_) => format!("{error}; `hamlet status` shows the streams"),
        AmendError::Banned(key) => format!("{key} is banned; run `hamlet network unban {key}` first"),
        AmendError::Rates { sum, cap } => format!(
            "the publishers' rates would sum to {}, over the {} that the genesis allows (total_bits_per_s); choose a lower rate, or \
             lower or remove another publisher first",
            rate(sum),
            rate(cap)
        ),
        _ => error.to_string(),
    };
    Failure::new(Kind::Refused, text)
}
