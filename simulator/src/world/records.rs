//! What a run's figures are made from: each peer, each segment at each viewer, and the clusters.

use super::{World, founding::active};
use crate::{consistency::Fact, figures::Presence, ledger::Ledger, settings::Settings};
use hamlet_overlay::{base::time::Time, io::Class, network::roster::Reason};
use serde::Serialize;
use std::collections::BTreeMap;

/// The raw data of a run. Times are in seconds after the first segment was cut.
#[derive(Clone, Debug)]
pub struct Records {
    /// All peers, those included that came in the places of others.
    pub peers: Vec<PeerRecord>,
    /// By segment, then by viewer.
    pub deliveries: Vec<Delivery>,
    /// The clusters as they are in the end.
    pub clusters: Vec<ClusterRecord>,
    /// When peers left.
    pub departures_s: Vec<f64>,
    /// When the first honest peer took up each term, and why that began.
    pub terms_s: Vec<(f64, Reason)>,
    /// When each group of adversaries began to misbehave.
    pub onsets_s: Vec<f64>,
}

/// One peer.
#[derive(Clone, Debug, Serialize)]
pub struct PeerRecord {
    /// The seed of its world.
    pub seed: u64,
    /// Its number.
    pub peer: usize,
    /// Its own number, or that of the first peer in whose place it came.
    pub place: usize,
    /// Whether it publishes a stream.
    pub is_source: bool,
    /// Whether it is Byzantine.
    pub is_byzantine: bool,
    /// The cluster that lists it in the end.
    pub cluster: Option<u64>,
    /// The rate of its uplink, if that is limited.
    pub uplink_bits_per_s: Option<u64>,
    /// The share of the stream that was published while it was there; 1 where membership is fixed.
    pub presence_share: f64,
    /// How often it left.
    pub departures: usize,
    /// The payload that all sources published.
    pub stream_bytes: u64,
    /// What it sent in all.
    pub sent_bytes: u64,
    /// The part of that which is owed shards.
    pub live_bytes: u64,
    /// The part that is digests.
    pub digest_bytes: u64,
    /// The part that is notices.
    pub notice_bytes: u64,
    /// The part that is requested shards.
    pub pull_bytes: u64,
    /// The part that is shards requested to catch up.
    pub backlog_bytes: u64,
    /// The part that is models.
    pub learning_bytes: u64,
    /// The part that is everything else.
    pub control_bytes: u64,
}

/// One segment at an honest viewer that decoded it, or that counts in a share on time.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Delivery {
    /// The seed of its world.
    pub seed: u64,
    /// The stream.
    pub stream: u64,
    /// The segment's place among those of all streams, in the order of their cuts.
    pub segment: usize,
    /// When it was cut.
    pub cut_s: f64,
    /// The viewer.
    pub peer: usize,
    /// Whether it counts in [`Figures::on_time_ratio`](crate::Figures::on_time_ratio), and in most other figures.
    pub is_owed: bool,
    /// Whether it counts in [`Figures::on_time_ratio_from_3s`](crate::Figures::on_time_ratio_from_3s).
    pub is_owed_from_3s: bool,
    /// From the cut until the viewer decoded it, if it did.
    pub latency_ms: Option<f64>,
    /// Whether the viewer had to request shards.
    pub is_repaired: bool,
    /// Whether the viewer handed it out.
    pub is_delivered: bool,
}

/// One cluster.
#[derive(Clone, Debug)]
pub struct ClusterRecord {
    /// Its number.
    pub cluster: u64,
    /// The numbers of its members.
    pub members: Vec<usize>,
    /// How many faulty members it tolerates.
    pub tolerated: usize,
    /// The cluster after it on each cycle; empty if none of its members is there to tell.
    pub successors: Vec<u64>,
}

fn seconds(time: Time) -> f64 {
    time.since(Time::ZERO + Settings::WARM_UP).as_secs_f64()
}

impl World {
    /// Notes when a term began, if a new fact says that one has.
    pub(super) fn note_term(&mut self, time: Time, fact: &Fact) {
        if let Fact::Term(_, reason) = fact {
            self.terms_s.push((seconds(time), *reason));
        }
    }

    /// The raw data of the run so far. It is put together only now, from what the figures need anyway.
    pub fn records(&self) -> Records {
        let (ledger, clusters) = (self.ledger(), self.cluster_records());
        let peers = 0..self.truth.directory.len();
        let groups = self.settings.adversaries.iter();
        let onsets = groups.filter(|it| it.share > 0.0).map(|it| active(it).from);
        Records {
            peers: self.peer_records(&ledger, &clusters),
            deliveries: self.deliveries(&ledger),
            clusters,
            departures_s: peers
                .flat_map(|peer| self.departures(peer))
                .map(seconds)
                .collect(),
            terms_s: self.terms_s.clone(),
            onsets_s: onsets.map(seconds).collect(),
        }
    }

    /// When a peer left. An absence that begins during another is none.
    fn departures(&self, peer: usize) -> Vec<Time> {
        let mut absences = self.truth.absences[peer].clone();
        absences.sort_by_key(|it| it.from);
        let (mut departures, mut back) = (Vec::new(), Time::ZERO);
        for away in absences.iter().filter(|it| it.from <= self.now) {
            if away.from >= back {
                departures.extend(Some(away.from).filter(|it| *it > Time::ZERO));
                back = away.to;
            }
        }
        departures
    }

    fn peer_records(&self, ledger: &Ledger, clusters: &[ClusterRecord]) -> Vec<PeerRecord> {
        let truth = &self.truth;
        let presence = Presence::of(truth, &self.settings, self.now);
        let homes = clusters
            .iter()
            .flat_map(|it| it.members.iter().map(|peer| (*peer, it.cluster)));
        let homes: BTreeMap<usize, u64> = homes.collect();
        let payloads = truth
            .all_published()
            .iter()
            .map(|it| it.first.payload.len() as u64);
        let stream_bytes = payloads.sum();
        let records = self.actors().map(|actor| {
            let peer = actor.me as usize;
            let sent = &ledger.by_peer[peer];
            PeerRecord {
                seed: self.settings.seed,
                peer,
                place: self.places[peer],
                is_source: truth.stream_of(peer).is_some(),
                is_byzantine: truth.byzantine[peer],
                cluster: homes.get(&peer).copied(),
                uplink_bits_per_s: actor.upload,
                presence_share: presence.shares[peer],
                departures: self.departures(peer).len(),
                stream_bytes,
                sent_bytes: sent.total(),
                live_bytes: sent.of(Class::Live),
                digest_bytes: sent.of(Class::Digest),
                notice_bytes: sent.of(Class::Notice),
                pull_bytes: sent.of(Class::Pull),
                backlog_bytes: sent.of(Class::Backlog),
                learning_bytes: sent.of(Class::Learning),
                control_bytes: sent.of(Class::Control),
            }
        });
        let mut records: Vec<PeerRecord> = records.collect();
        records.sort_unstable_by_key(|it| it.peer);
        records
    }

    /// Segments that were cut too recently to be waited for are left out, as in the figures.
    fn deliveries(&self, ledger: &Ledger) -> Vec<Delivery> {
        let (truth, mut deliveries) = (&self.truth, Vec::new());
        let segments = truth
            .all_published()
            .iter()
            .zip(&ledger.by_segment)
            .enumerate();
        for (segment, (cut, arrivals)) in
            segments.filter(|(_, (cut, _))| cut.at + Settings::DRAIN <= self.now)
        {
            let latencies: BTreeMap<u32, u32> = arrivals.decoded.iter().copied().collect();
            let viewers = (0..truth.directory.len())
                .filter(|peer| truth.is_honest_receiver(*peer, cut.stream));
            let all = viewers.map(|peer| Delivery {
                seed: self.settings.seed,
                stream: cut.stream.into(),
                segment,
                cut_s: seconds(cut.at),
                peer,
                is_owed: truth.is_settled(peer, cut.at),
                is_owed_from_3s: truth.is_owed(peer, cut.at, Settings::START_UP),
                latency_ms: latencies
                    .get(&(peer as u32))
                    .map(|micros| f64::from(*micros) / 1000.0),
                is_repaired: arrivals.repaired.contains(peer),
                is_delivered: arrivals.delivered.contains(peer),
            });
            deliveries.extend(all.filter(|it| it.is_owed_from_3s || it.latency_ms.is_some()));
        }
        deliveries
    }

    fn cluster_records(&self) -> Vec<ClusterRecord> {
        let model = self.settings.parameters.fault_model.kind();
        let records = self.clusters().into_iter().map(|cluster| {
            let mut witnesses = self.actors().filter(|actor| {
                let own = &actor.view().newest().own;
                !actor.is_away()
                    && (own.term(), own.id, own.epoch)
                        == (cluster.term(), cluster.id, cluster.epoch)
            });
            let places = match self.settings.is_dynamic() {
                true => witnesses
                    .find_map(|actor| actor.places(cluster.id))
                    .unwrap_or_default(),
                false => self.truth.network.places(cluster.id as usize),
            };
            let members = cluster.members();
            ClusterRecord {
                cluster: cluster.id,
                members: members
                    .iter()
                    .filter_map(|id| self.truth.directory.index(*id))
                    .collect(),
                tolerated: model.faults(members.len()),
                successors: places.iter().map(|it| it.after).collect(),
            }
        });
        records.collect()
    }
}
