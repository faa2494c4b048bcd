//! Which peers their clusters would evict for withholding, and each peer's costs.

use super::{World, actor::Actor};

/// The traffic between a peer and all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dealings {
    /// Whether the peer is Byzantine.
    pub byzantine: bool,
    /// Whether it publishes.
    pub source: bool,
    /// Bytes of streams that it handed out in order.
    pub received_bytes: u64,
    /// Bytes that it handed to the transport.
    pub sent_bytes: u64,
}

impl World {
    /// For each peer, whether most other members of its cluster would accuse it now. Byzantine members accuse all honest peers,
    /// and none of their own. One that is away accuses nobody.
    pub fn widely_accused(&self) -> Vec<bool> {
        let (actors, clusters, truth) = (self.by_index(), self.clusters(), &self.truth);
        let is_accused = |peer: usize| {
            let id = truth.directory.id(peer);
            let cluster = clusters.iter().find(|it| it.members().contains(&id));
            let members = cluster.into_iter().flat_map(|it| it.members());
            let others = members.filter_map(|it| truth.directory.index(*it));
            let others = Vec::from_iter(others.filter(|it| *it != peer));
            let accuses = |member: &&usize| match &actors[**member] {
                actor if actor.is_away() => false,
                _ if truth.byzantine[**member] => !truth.byzantine[peer],
                actor => actor.peer().accuses(id),
            };
            2 * others.iter().filter(accuses).count() > others.len()
        };
        (0..actors.len()).map(is_accused).collect()
    }

    /// Per peer, what it received and sent so far.
    pub fn dealings(&self) -> Vec<Dealings> {
        let ledger = self.ledger();
        let actors = self.by_index().into_iter().zip(&ledger.by_peer);
        let dealings = actors.enumerate().map(|(peer, (actor, sent))| {
            let streams = actor.report().streams;
            Dealings {
                byzantine: self.truth.byzantine[peer],
                source: self.truth.stream_of(peer).is_some(),
                received_bytes: streams.values().map(|stream| stream.delivered_bytes).sum(),
                sent_bytes: sent.total(),
            }
        });
        dealings.collect()
    }

    /// All peers, in the order of their indices.
    fn by_index(&self) -> Vec<&Actor> {
        let mut actors: Vec<&Actor> = self.actors().collect();
        actors.sort_unstable_by_key(|actor| actor.me);
        actors
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        behaviour::{AdversarySpec, Kind},
        settings::{Adversaries, Settings},
    };
    use std::time::Duration;

    /// How many honest peers are widely accused, and how many of the three Byzantine ones.
    fn accused(kind: Kind) -> [usize; 2] {
        let settings = Settings {
            adversaries: vec![Adversaries::new(0.1, AdversarySpec::only(kind))],
            ..Settings::usual(32, Duration::from_secs(30))
        };
        let mut world = World::new(settings).unwrap();
        world.run_until(world.end());
        let mut counts = [0; 2];
        for (is_accused, is_byzantine) in
            world.widely_accused().iter().zip(&world.truth().byzantine)
        {
            counts[usize::from(*is_byzantine)] += usize::from(*is_accused);
        }
        counts
    }

    #[test]
    fn whoever_withholds_is_widely_accused_and_nobody_else() {
        assert_eq!(accused(Kind::Silent), [0, 3]);
    }

    #[test]
    fn whoever_starves_a_third_is_not() {
        assert_eq!(accused(Kind::Partial(33)), [0, 0]);
    }
}
