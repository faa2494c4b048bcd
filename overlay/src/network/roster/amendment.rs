//! Amendments: the owner's changes to publishers, rates and bans. Each roster carries all of them.
use crate::{
    base::identity::PeerId,
    network::publisher::{MAX_PUBLISHERS, Publisher},
};
use serde::{Deserialize, Serialize};

/// The most keys that an owner may ban.
pub const MAX_BANNED: usize = 1024;

/// A change that the owner's operator wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amendment {
    /// This key may publish at this rate. A new key gets the next stream number, which is its own for ever.
    Certify(Publisher),
    /// This key may publish no more.
    Remove(PeerId),
    /// This key is not admitted any more, and may not publish.
    Ban(PeerId),
    /// This key is admitted as others are.
    Unban(PeerId),
}

/// Why an amendment was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AmendError {
    /// The network is closed, or its genesis has a protocol version without terms.
    #[error(
        "this network has no owner: it is closed, or its genesis has a protocol version below 2"
    )]
    NoOwner,
    /// This peer is not the owner.
    #[error("only the network's owner can amend it, which is peer {0}")]
    NotTheOwner(PeerId),
    /// The owner could not store a roster.
    #[error("this peer cannot store a roster now: it is leaving, or its journal has failed")]
    Unavailable,
    /// The key is no publisher.
    #[error("{0} is not a publisher of this network")]
    NoPublisher(PeerId),
    /// The key is banned.
    #[error("{0} is banned; lift the ban first")]
    Banned(PeerId),
    /// The owner cannot ban or remove itself.
    #[error("the owner cannot ban or remove its own key")]
    OwnKey,
    /// A rate is 0.
    #[error("a rate must be above 0")]
    NoRate,
    /// The streams together would exceed the cap of the genesis.
    #[error(
        "the publishers' rates would sum to {sum} bits/s, over total_bits_per_s = {cap} in the genesis; lower another rate first"
    )]
    Rates {
        /// The sum of the certified rates, in bits per second.
        sum: u64,
        /// The cap, in bits per second.
        cap: u64,
    },
    /// All stream numbers are taken.
    #[error("a network has at most {MAX_PUBLISHERS} publishers, removed ones included")]
    TooManyPublishers,
    /// Too many keys are banned.
    #[error("at most {MAX_BANNED} keys can be banned; lift a ban first")]
    TooManyBans,
}

/// The result of all amendments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Policy {
    /// By stream number, the owner first. A removed publisher keeps its number, with a rate of 0.
    pub publishers: Vec<Publisher>,
    /// In ascending order.
    pub banned: Vec<PeerId>,
}

impl Policy {
    /// The policy after an amendment, in a network whose rates may sum to `cap`.
    pub fn amended(&self, amendment: Amendment, cap: u64) -> Result<Policy, AmendError> {
        let mut next = self.clone();
        let stream_of = |key| self.publishers.iter().position(|one| one.stream == key);
        match amendment {
            Amendment::Certify(publisher) => match stream_of(publisher.stream) {
                _ if publisher.max_bits_per_s == 0 => return Err(AmendError::NoRate),
                _ if self.banned.contains(&publisher.stream) => {
                    return Err(AmendError::Banned(publisher.stream));
                }
                Some(stream) => next.publishers[stream] = publisher,
                None => next.publishers.push(publisher),
            },
            Amendment::Remove(key) => {
                let stream = stream_of(key).ok_or(AmendError::NoPublisher(key))?;
                if stream == 0 {
                    return Err(AmendError::OwnKey);
                }
                next.publishers[stream].max_bits_per_s = 0;
            }
            Amendment::Ban(key) => {
                match stream_of(key) {
                    Some(0) => return Err(AmendError::OwnKey),
                    Some(stream) => next.publishers[stream].max_bits_per_s = 0,
                    None => {}
                }
                if let Err(place) = next.banned.binary_search(&key) {
                    next.banned.insert(place, key);
                }
            }
            Amendment::Unban(key) => next.banned.retain(|banned| *banned != key),
        }
        next.check_limits(cap).map(|()| next)
    }

    fn check_limits(&self, cap: u64) -> Result<(), AmendError> {
        let rates = self.publishers.iter().map(|one| one.max_bits_per_s);
        let sum = rates.fold(0, u64::saturating_add);
        match () {
            () if self.publishers.len() > MAX_PUBLISHERS => Err(AmendError::TooManyPublishers),
            () if self.banned.len() > MAX_BANNED => Err(AmendError::TooManyBans),
            () if sum > cap => Err(AmendError::Rates { sum, cap }),
            () => Ok(()),
        }
    }

    /// Whether amendments can lead here from the publishers of a genesis with this cap.
    pub fn follows(&self, genesis: &[Publisher], cap: u64) -> bool {
        let keys =
            |all: &[Publisher]| -> Vec<PeerId> { all.iter().map(|one| one.stream).collect() };
        let now = keys(&self.publishers);
        self.check_limits(cap).is_ok()
            && self.banned.is_sorted_by(|a, b| a < b)
            && now.starts_with(&keys(genesis))
            && (0..now.len()).all(|place| !now[..place].contains(&now[place]))
    }
}
