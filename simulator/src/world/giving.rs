//! Each peer's contribution, as the other members of its cluster would report it now, and each peer's costs.

use super::{World, actor::Actor};
use hamlet_overlay::stream::REMEMBERED;

/// The greatest median: a peer gave everything that is remembered.
pub const MEDIAN_MAX: u8 = REMEMBERED;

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
    /// For each peer, the median of the reports that the other members of its cluster would make on it now. Byzantine
    /// members report the worst: that honest peers delivered nothing, and Byzantine ones everything. A missing report
    /// counts as full delivery.
    pub fn medians(&self) -> Vec<u8> {
        let (actors, clusters) = (self.by_index(), self.clusters());
        let median = |peer: usize| {
            let id = self.truth.directory.id(peer);
            let cluster = clusters.iter().find(|it| it.members().contains(&id));
            let cluster_members = cluster
                .into_iter()
                .flat_map(|it| it.members())
                .filter(|cluster_member| **cluster_member != id);
            let cluster_members = cluster_members
                .filter_map(|cluster_member| self.truth.directory.index(*cluster_member));
            let says = |cluster_member: usize| match actors.get(cluster_member) {
                Some(actor) if self.truth.byzantine[cluster_member] => {
                    match self.truth.byzantine[peer] {
                        true => MEDIAN_MAX,
                        false => u8::from(actor.is_away()) * MEDIAN_MAX,
                    }
                }
                Some(actor) if !actor.is_away() => actor.peer().given_by(id),
                _ => MEDIAN_MAX,
            };
            let mut given: Vec<u8> = cluster_members.map(says).collect();
            given.sort_unstable();
            given.get(given.len() / 2).copied().unwrap_or(MEDIAN_MAX)
        };
        (0..actors.len()).map(median).collect()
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

    fn medians(share: f64, kind: Kind) -> (Vec<u8>, Vec<u8>) {
        let settings = Settings {
            adversaries: vec![Adversaries::new(share, AdversarySpec::only(kind))],
            ..Settings::usual(32, Duration::from_secs(24))
        };
        let mut world = World::new(settings).unwrap();
        world.run_until(world.end());
        let medians = world.medians().into_iter().enumerate();
        let (byzantine, honest): (Vec<_>, Vec<_>) =
            medians.partition(|(peer, _)| world.truth().byzantine[*peer]);
        let only = |some: Vec<(usize, u8)>| some.into_iter().map(|(_, median)| median).collect();
        (only(honest), only(byzantine))
    }

    #[test]
    fn whoever_withholds_has_a_low_median_and_nobody_else() {
        let (honest, byzantine) = medians(0.1, Kind::Silent);
        assert!(byzantine.iter().all(|&median| median == 0), "{byzantine:?}");
        assert!(honest.iter().all(|&median| median >= 12), "{honest:?}");
    }

    #[test]
    fn whoever_starves_a_third_keeps_a_high_one() {
        let (honest, byzantine) = medians(0.1, Kind::Partial(33));
        assert!(
            byzantine.iter().all(|&median| median >= 14),
            "{byzantine:?}"
        );
        assert!(honest.iter().all(|&median| median >= 14), "{honest:?}");
    }
}
