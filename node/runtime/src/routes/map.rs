//! A map of the network: the members of each cluster, and the cycles over the clusters. A peer knows the newest epochs of its own and the
//! neighbouring clusters; the others are shown as they were when the term began.

use crate::{
    peer_numbers::{PeerNumber, PeerNumbers},
    status::TermStatus,
};
use hamlet_overlay::{
    base::{hash::hex, identity::PeerId},
    network::{
        cycle::Place,
        genesis::{Network, Parameters},
        view::Cluster,
    },
};
use hamlet_peer::{config::uri::StreamUri, driver::PeerStatus};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The network. Peers are numbers.
#[derive(Clone, Debug, Serialize)]
pub struct NetworkMap {
    /// Its identity, in hexadecimal.
    pub id: String,
    pub name: String,
    pub parameters: Parameters,
    /// The term shown; `None` if the network has no owner.
    pub term: Option<TermStatus>,
    /// The first eight digits of every peer's key.
    pub peers: Vec<String>,
    pub clusters: Vec<ClusterMap>,
    /// The cycles, each a list of clusters in their order around it.
    pub cycles: Vec<Vec<u64>>,
    /// The estimated number of members in all clusters. Each cluster estimates it from its own size and how often it has split; this is the
    /// median of those asked.
    pub estimated_peers: Option<u64>,
    pub streams: Vec<StreamMap>,
    /// The peer that was asked; `None` if all were.
    pub me: Option<PeerNumber>,
}

/// A cluster.
#[derive(Clone, Debug, Serialize)]
pub struct ClusterMap {
    pub number: u64,
    /// The epoch shown.
    pub epoch: u64,
    pub members: Vec<PeerNumber>,
    /// The holder of each slot.
    pub slots: Vec<PeerNumber>,
}

/// A stream.
#[derive(Clone, Debug, Serialize)]
pub struct StreamMap {
    /// Its name.
    pub uri: String,
    /// The key of its source, in hexadecimal.
    pub key: String,
    pub source: PeerNumber,
}

impl NetworkMap {
    /// The map of a network: as it began the newest term that these peers are in, with what they know beyond that.
    pub fn of<'a>(
        numbers: &PeerNumbers,
        me: Option<PeerId>,
        knowing: impl IntoIterator<Item = &'a PeerStatus>,
    ) -> NetworkMap {
        let mut knowing: Vec<&PeerStatus> = knowing.into_iter().collect();
        let term = |network: &Network| network.roster().map(|roster| roster.term());
        let networks = knowing.iter().map(|status| status.network.clone());
        let network = networks.max_by_key(|network| term(network));
        let network = network.as_ref().unwrap_or(numbers.network());
        knowing.retain(|status| term(&status.network) == term(network));
        numbers.meet(network.publishers().iter().map(|one| one.stream));
        numbers.meet(
            network
                .roster()
                .into_iter()
                .flat_map(|roster| roster.members()),
        );
        let founding = network.clusters().iter();
        let mut known: BTreeMap<u64, &Cluster> =
            founding.map(|cluster| (cluster.id, cluster)).collect();
        let mut after = Successors::of(network.cycles());
        let mut estimates = Vec::new();
        for status in knowing {
            let PeerStatus { around, places, .. } = status;
            let size = around.own.members().len() as u64;
            estimates.extend(status.clusters.map(|clusters| clusters * size));
            for cluster in around.clusters() {
                let newest = known.entry(cluster.id).or_insert(cluster);
                if newest.epoch < cluster.epoch {
                    *newest = cluster;
                }
            }
            after.learn(around.own.id, places.as_deref().unwrap_or_default());
        }
        estimates.sort_unstable();
        let genesis = network.genesis();
        let number = |peer| numbers.number(peer).unwrap_or_default();
        let cycles = after.cycles(&known.keys().copied().collect());
        let clusters = known.into_values().map(|cluster| ClusterMap {
            number: cluster.id,
            epoch: cluster.epoch,
            members: cluster.members().iter().copied().map(number).collect(),
            slots: (0..genesis.parameters.n)
                .map(|slot| number(cluster.holder(slot)))
                .collect(),
        });
        let streams = network.publishers().iter().map(|publisher| StreamMap {
            uri: StreamUri {
                network: network.id(),
                stream: publisher.stream,
            }
            .to_string(),
            key: publisher.stream.to_string(),
            source: number(publisher.stream),
        });
        NetworkMap {
            id: network.id().to_string(),
            name: genesis.name.clone(),
            parameters: genesis.parameters,
            term: TermStatus::of(network),
            peers: numbers
                .peers()
                .iter()
                .map(|peer| hex(&peer.0[..4]))
                .collect(),
            clusters: clusters.collect(),
            cycles,
            estimated_peers: estimates.get(estimates.len() / 2).copied(),
            streams: streams.collect(),
            me: me.and_then(|me| numbers.number(me)),
        }
    }
}

/// Which cluster comes after which, on each cycle.
struct Successors(Vec<BTreeMap<u64, u64>>);

impl Successors {
    /// The cycles of the founding.
    fn of(cycles: &[Vec<usize>]) -> Successors {
        let cycles = cycles.iter().map(|cycle| {
            let after = cycle.iter().cycle().skip(1);
            let steps = cycle.iter().zip(after);
            steps.map(|(from, to)| (*from as u64, *to as u64)).collect()
        });
        Successors(cycles.collect())
    }

    /// Notes the neighbours of a cluster.
    fn learn(&mut self, cluster: u64, places: &[Place]) {
        for (after, place) in self.0.iter_mut().zip(places) {
            after.insert(cluster, place.after);
            after.insert(place.before, cluster);
        }
    }

    /// The cycles over these clusters, as far as they are known.
    fn cycles(&self, known: &BTreeSet<u64>) -> Vec<Vec<u64>> {
        let cycle = |after: &BTreeMap<u64, u64>| {
            let mut seen = BTreeSet::new();
            let next = |at: &u64| after.get(at).copied();
            let first = known.first().copied();
            std::iter::successors(first, next)
                .take_while(|at| known.contains(at) && seen.insert(*at))
                .collect()
        };
        self.0.iter().map(cycle).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cycles_lead_over_clusters_that_split_off() {
        let mut after = Successors::of(&[vec![0, 2, 1], vec![0]]);
        assert_eq!(after.cycles(&(0..3).collect()), [vec![0, 2, 1], vec![0]]);
        let beside = |before, after| Place { before, after };
        after.learn(5, &[beside(2, 1)]);
        assert_eq!(after.cycles(&[0, 1, 2, 5].into())[0], [0, 2, 5, 1]);
        after.learn(2, &[beside(0, 5)]);
        assert_eq!(after.cycles(&[0, 1, 2, 5].into())[0], [0, 2, 5, 1]);
        // A cycle ends at a cluster that is not known.
        after.learn(1, &[beside(5, 9)]);
        assert_eq!(after.cycles(&[0, 1, 2, 5].into())[0], [0, 2, 5, 1]);
    }
}
