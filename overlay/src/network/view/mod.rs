//! A peer's view of the network around it: its own cluster, the neighbouring ones, and the publishers.
//!
//! Clusters change epochs independently, and each epoch names the first segment of each stream that it governs, well ahead. The
//! `timeline` holds the combinations of epochs that govern recent segments, so the partners of a replaced epoch go on serving for a while.

mod timeline;

pub use crate::{
    base::digest::{SegmentNumber, StreamNumber},
    network::slots::{Cluster, EpochName, most_relieved, rotation},
};
pub use timeline::{Change, First, Next};

use crate::{
    base::{
        coding::Coder,
        hash::{Domain, Hash},
        identity::PeerId,
        time::{Duration, Time},
    },
    network::{
        genesis::{Network, Parameters, Publisher},
        lineage::Lineage,
    },
};
use std::sync::Arc;
use timeline::Timeline;

/// How many segments before the newest are kept, for requests and newcomers.
pub const WINDOW: u64 = 32;

/// A peer's own cluster and its neighbours, each in one epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Epoch {
    /// The peer's own cluster. A peer that waits for a place is not among its members yet.
    pub own: Arc<Cluster>,
    /// The neighbouring clusters, in ascending order of their numbers.
    pub neighbours: Vec<Arc<Cluster>>,
}

impl Epoch {
    /// This peer's cluster and its neighbours.
    pub fn clusters(&self) -> impl Iterator<Item = &Arc<Cluster>> {
        std::iter::once(&self.own).chain(&self.neighbours)
    }

    /// The cluster of `peer`, if that is its own or a neighbouring one.
    pub fn cluster_of(&self, peer: PeerId) -> Option<&Arc<Cluster>> {
        self.clusters()
            .find(|cluster| cluster.place(peer).is_some())
    }
}

/// A peer's view of the network around it.
#[derive(Clone, Debug)]
pub struct View {
    /// The network's identity.
    pub network: Hash,
    /// The network's parameters.
    pub parameters: Parameters,
    /// The code of the network's `k` and `n`.
    pub coder: Coder,
    /// The certificates of the publishers; a stream's number is its place.
    pub publishers: Vec<Publisher>,
    /// The network as its genesis defines it, or the roster of the term that the peer is in.
    pub founding: Network,
    /// The beacon that rotates shards over slots. The network has only one, since equal slots of all clusters carry the
    /// same shard.
    pub rotation_beacon: Hash,
    /// The cluster in which the peer had or looked for its place when it started.
    pub home: u64,
    /// The origin of that cluster.
    pub(crate) lineage: Lineage,
    timeline: Timeline,
    /// The neighbourhood in a new term, until its first segments are near.
    coming: Option<(First, Epoch)>,
}

impl View {
    /// The view of `peer` at the start of the network, if it is a founder.
    pub fn founding(network: &Network, peer: PeerId) -> Option<View> {
        let own = network.cluster_of(peer)?;
        let neighbours = network.neighbours(own.id as usize);
        let lineage = network.numbers().lineage(own.id)?;
        Some(View::at(network, own.id, lineage, own, &neighbours))
    }

    /// The view of a peer outside its founding cluster: it has or looks for a place in this cluster, and knows the
    /// members of the founding cluster from which that comes.
    pub fn outside(network: &Network, cluster: u64) -> Option<View> {
        View::on_the_way(network, &network.numbers().lineage(cluster)?)
    }

    /// The same for the cluster at the end of a lineage, even if its number does not tell the lineage.
    pub fn on_the_way(network: &Network, lineage: &Lineage) -> Option<View> {
        let (root, way) = network.way(lineage)?;
        let home = way.last().copied().unwrap_or(root.id);
        Some(View::at(network, home, lineage.clone(), root, &[]))
    }

    fn at(
        network: &Network,
        home: u64,
        lineage: Lineage,
        own: &Cluster,
        neighbours: &[&Cluster],
    ) -> View {
        let genesis = network.genesis();
        let arc = |cluster: &&Cluster| Arc::new((*cluster).clone());
        View {
            network: network.id(),
            parameters: genesis.parameters,
            coder: network.coder().clone(),
            publishers: network.publishers().to_vec(),
            founding: network.clone(),
            rotation_beacon: Domain::Beacon.hash(&[&network.id().0, &genesis.seed.0]),
            home,
            lineage,
            coming: None,
            timeline: Timeline::new(Epoch {
                own: Arc::new(own.clone()),
                neighbours: neighbours.iter().map(arc).collect(),
            }),
        }
    }

    /// The view of any peer at the start of a term: in its cluster if it has a place, else beside one that its key draws.
    pub fn at_start(network: &Network, peer: PeerId) -> Option<View> {
        let drawn = u64::from(peer.0[0]) % network.clusters().len() as u64;
        View::founding(network, peer).or_else(|| View::outside(network, drawn))
    }

    /// Moves on to the term of this network. It governs nothing until its change is [taken](View::take_coming) and
    /// begun, but its links are wanted at once.
    pub(crate) fn enter(&mut self, network: Network, me: PeerId, first: First) {
        let Some(next) = View::at_start(&network, me) else {
            return;
        };
        // An owner that was restored from a backup may have forgotten publishers.
        let forgotten = self.publishers.iter().skip(next.publishers.len());
        let forgotten = forgotten.map(|old| Publisher {
            max_bits_per_s: 0,
            ..*old
        });
        self.publishers = next.publishers.iter().copied().chain(forgotten).collect();
        self.coming = Some((first, (**next.newest()).clone()));
        (self.founding, self.home, self.lineage) = (network, next.home, next.lineage);
    }

    /// The first segments of a term that governs nothing yet, if there is one.
    pub(crate) fn coming(&self) -> Option<&First> {
        self.coming.as_ref().map(|(first, _)| first)
    }

    /// The change to that term.
    pub(crate) fn take_coming(&mut self) -> Option<Change> {
        let (first, epoch) = self.coming.take()?;
        let next = Next::Neighbourhood(epoch);
        Some(Change { first, next })
    }

    /// The epoch that governs a segment.
    pub fn governing(&self, stream: StreamNumber, segment: SegmentNumber) -> &Arc<Epoch> {
        self.timeline.governing(stream, segment)
    }

    /// Adds a change. It governs from the segments that it names on; earlier segments keep the previous state.
    pub fn begin(&mut self, now: Time, change: Change) {
        self.timeline.begin(now, change);
    }

    /// How long replaced epochs are kept: as long as segments that they govern can be requested.
    pub fn kept(&self) -> Duration {
        self.parameters.segment() * (2 * WINDOW as u32)
    }

    /// Drops epochs that were replaced long enough ago. Returns whether there were any.
    pub fn settle(&mut self, now: Time) -> bool {
        self.timeline.settle(now, self.kept())
    }

    /// When there will be something to drop.
    pub fn settles_at(&self) -> Time {
        self.timeline.settles_at(self.kept())
    }

    /// The epoch with all changes.
    pub fn newest(&self) -> &Arc<Epoch> {
        self.timeline.newest()
    }

    /// The epochs held, the newest last.
    pub fn epochs(&self) -> impl Iterator<Item = &Arc<Epoch>> {
        self.timeline.epochs()
    }

    /// The stream published under this key.
    pub fn stream(&self, key: PeerId) -> Option<StreamNumber> {
        self.publishers
            .iter()
            .position(|publisher| publisher.stream == key)
            .map(|place| place as StreamNumber)
    }

    /// All peers that `me` exchanges messages with: the other members of its cluster, the holders of its slots in
    /// neighbouring clusters and, around a source, the source itself.
    pub fn links(&self, me: PeerId) -> Vec<PeerId> {
        let mut links = Vec::new();
        let coming = self.coming.iter().map(|(_, epoch)| epoch);
        for epoch in self.epochs().map(Arc::as_ref).chain(coming) {
            let mine = epoch.own.slots_of(me);
            links.extend_from_slice(epoch.own.members());
            for neighbour in &epoch.neighbours {
                links.extend(mine.iter().map(|slot| neighbour.holder(slot)));
                for publisher in &self.publishers {
                    if publisher.stream == me {
                        links.extend_from_slice(neighbour.members());
                    } else if neighbour.place(publisher.stream).is_some() {
                        links.push(publisher.stream);
                    }
                }
            }
        }
        links.sort_unstable();
        links.dedup();
        links.retain(|&peer| peer != me);
        links
    }
}
