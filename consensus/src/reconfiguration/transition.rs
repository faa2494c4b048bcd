//! **Epoch-ending command** and **epoch-end seal**: the proof of how an epoch ended and what follows. Anyone who knows
//! the epoch can check it.

use crate::{
    certificate::{Certificate, Claim},
    check::Item,
    epoch::{Epoch, EpochConfig, EpochStart, MAX_SUCCESSORS},
    hash::Hash,
    identity::Verifier,
    wire,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A short name of an epoch in messages: the first eight bytes of its id. Nobody can choose it.
pub type Tag = u64;

/// The short name of an epoch.
pub fn tag(epoch: &Epoch) -> Tag {
    let mut tag = [0; 8];
    tag.copy_from_slice(&epoch.id().0[..8]);
    Tag::from_le_bytes(tag)
}

/// Proof that an epoch ended with a certain state, and of the epochs that follow.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EpochTransition {
    /// The epoch that ended.
    pub ended: Tag,
    /// The seal of its last height.
    pub seal: Certificate,
    /// The epochs that follow: the cluster's next, and the first of a cluster that splits off.
    #[serde(with = "wire::then_zero")]
    pub successors: Vec<EpochConfig>,
}

impl EpochTransition {
    /// The state that the next epochs begin with, if the seal names these epochs.
    pub fn start(&self) -> Option<EpochStart> {
        let Claim::Sealed(seal) = self.seal.claim else {
            return None;
        };
        let named = seal.successors == Some(EpochConfig::hash(&self.successors));
        let bounded = (1..=MAX_SUCCESSORS).contains(&self.successors.len());
        (named && bounded).then_some(EpochStart {
            height: seal.height(),
            state: seal.state?,
        })
    }

    /// The epochs that follow `ended`, if this can be its end. The seal's signatures are not checked.
    ///
    /// The first continues the cluster under the next number; the second begins another.
    pub fn epochs(&self, ended: &Epoch) -> Option<Vec<Arc<Epoch>>> {
        let start = self.start().filter(|_| self.ended == tag(ended))?;
        let mut epochs = Vec::new();
        for (place, config) in self.successors.iter().enumerate() {
            let same = config.cluster == ended.config().cluster;
            let number = match place {
                0 => ended.number().checked_add(1)?,
                _ => 0,
            };
            if same != (place == 0) || config.number != number {
                return None;
            }
            let mut epoch = config.clone().found(ended.network(), start).ok()?;
            epoch.mutants = ended.mutants;
            epochs.push(Arc::new(epoch));
        }
        Some(epochs)
    }

    /// The signatures to check, if the seal could be valid.
    pub(crate) fn items(&self, ended: &Epoch) -> Option<Vec<Item>> {
        self.seal.items(ended)
    }

    /// The epochs that follow `ended`, if this proves its end.
    pub fn verify(&self, ended: &Epoch, verifier: &dyn Verifier) -> Option<Vec<Arc<Epoch>>> {
        (self.epochs(ended)).filter(|_| self.seal.verify(ended, verifier))
    }
}

/// **Skipping verification**: an epoch and its end, for peers that trust an older epoch of the same cluster.
///
/// If enough members of the older epoch signed this end, one of them is honest. It was there, and had followed the
/// cluster from one to the other. Light clients of chains skip headers by the same argument (Braithwaite and others, "A
/// Tendermint light client", arXiv 2010.07031).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Leap {
    config: EpochConfig,
    start: EpochStart,
    /// Its end.
    pub end: EpochTransition,
    /// The cluster to which the sender's own chain leads. For a peer on its way to another cluster, the leap could lead
    /// past the split.
    pub toward: Hash,
}

impl Leap {
    /// A leap to this epoch.
    pub fn to(epoch: &Epoch, end: EpochTransition, toward: Hash) -> Leap {
        Leap {
            config: epoch.config().clone(),
            start: epoch.start(),
            end,
            toward,
        }
    }

    /// The epoch that it leads to, if enough members of the trusted one vouch for it. The signatures are not checked.
    pub fn epoch(&self, trusted: &Epoch) -> Option<Arc<Epoch>> {
        let follows = self.config.cluster == trusted.config().cluster
            && self.config.number > trusted.number();
        let epoch = follows.then(|| self.config.clone().found(trusted.network(), self.start));
        let mut epoch = epoch?.ok()?;
        epoch.mutants = trusted.mutants;
        let leads_on = (self.end.epochs(&epoch)).is_some_and(|epochs| !epochs.is_empty());
        (leads_on && vouches(trusted, &epoch, &self.end)).then(|| Arc::new(epoch))
    }
}

/// Whether enough members of `trusted` signed the end of a later epoch that one of them must be honest.
pub(super) fn vouches(trusted: &Epoch, later: &Epoch, end: &EpochTransition) -> bool {
    let signers = end.seal.first.iter();
    let known = signers.filter_map(|member| trusted.position(later.peer(member)?));
    known.count() >= trusted.honest()
}

/// The first entry of an epoch's store: the epoch before, and its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Opening {
    pub config: EpochConfig,
    pub start: EpochStart,
    /// Always there.
    pub end: Option<EpochTransition>,
}

impl Opening {
    pub fn encode(ended: &Epoch, end: &EpochTransition) -> Vec<u8> {
        wire::encode(&Opening {
            config: ended.config().clone(),
            start: ended.start(),
            end: Some(end.clone()),
        })
    }

    /// The epoch before, and its end.
    pub fn decode(bytes: &[u8], network: Hash) -> Option<(Epoch, EpochTransition)> {
        let opening: Opening = wire::decode(bytes).ok()?;
        let ended = opening.config.found(network, opening.start).ok()?;
        Some((ended, opening.end?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{hash::unhex, storage::Framing};

    fn bytes(digits: &str) -> Vec<u8> {
        let pairs = digits.as_bytes().chunks(2);
        let pair = |pair| u8::from_str_radix(str::from_utf8(pair).unwrap(), 16).unwrap();
        pairs.map(pair).collect()
    }

    #[test]
    fn records_of_earlier_versions_are_written_as_they_were_read() {
        // Recorded by a whole network.
        let text = include_str!("../../../node/tests/stored/92780c1/records.txt");
        let of = |kind| {
            let lines = text.lines().filter(move |line| line.starts_with(kind));
            lines.map(|line| line.rsplit(' ').next().unwrap())
        };
        let network = Hash(unhex(of("network").next().unwrap()).unwrap());
        let opening = bytes(of("openings").next().unwrap());
        let (ended, transition) = Opening::decode(&opening, network).unwrap();
        assert_eq!(Opening::encode(&ended, &transition), opening);

        let epoch = &transition.epochs(&ended).unwrap()[0];
        let written: Vec<Vec<u8>> = of("records").map(bytes).collect();
        let read = Framing::new(epoch).parse(&written).unwrap().records;
        assert_eq!(read.len(), 5);
        let mut framing = Framing::new(epoch);
        let again: Vec<Vec<u8>> = read.iter().map(|record| framing.frame(record)).collect();
        assert_eq!(again, written);
    }
}
