//! The term that a node is in, and why it began.

use hamlet_channel::diagnose::banned;
use hamlet_overlay::{base::identity::PeerId, network::genesis::Network};
use serde::{Deserialize, Serialize};

/// A term of a network that has an owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TermStatus {
    /// Its number; the genesis is term 0.
    pub number: u64,
    /// Why it began, for programs; `None` in term 0.
    pub reason: Option<String>,
    /// Why it began, for people.
    pub says: String,
    /// When it began by the owner's clock, in milliseconds since 1970; `None` in term 0.
    pub began_unix_ms: Option<u64>,
    /// The number of members with which it began.
    pub members: usize,
    /// The owner's key, in hexadecimal.
    pub owner: String,
    /// The number of keys that the owner has banned.
    pub banned: usize,
    /// These keys, in hexadecimal.
    pub banned_keys: Vec<String>,
}

impl TermStatus {
    /// The term of a network; `None` if it has no owner.
    pub fn of(network: &Network) -> Option<TermStatus> {
        let (owner, roster) = (network.owner()?, network.roster());
        let founders = network.genesis().founders.len();
        Some(TermStatus {
            number: roster.map_or(0, |roster| roster.number()),
            reason: roster.map(|roster| roster.reason().name().to_owned()),
            says: roster.map_or("the network was created".to_owned(), |roster| {
                roster.reason().to_string()
            }),
            began_unix_ms: roster.map(|roster| roster.term().unix_ms),
            members: roster.map_or(founders, |roster| roster.members().len()),
            owner: owner.to_string(),
            banned: banned(network).len(),
            banned_keys: banned(network).iter().map(PeerId::to_string).collect(),
        })
    }
}
