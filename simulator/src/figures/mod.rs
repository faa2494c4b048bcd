//! The results of a run, as numbers that depend on its settings alone.

mod course;
mod health;
mod joins;
mod peers;

pub(crate) use course::Course;
pub use course::Period;
pub(crate) use health::{Census, Health};
pub use joins::Joins;
pub(crate) use peers::{Blame, Presence};

use crate::{
    control::Kind,
    ground_truth::Truth,
    ledger::{Arrivals, Ledger, Sent},
    settings::Settings,
};
use fixedbitset::FixedBitSet;
use hamlet_overlay::{
    base::{hash::Hash, time::Time},
    io::{Class, Refusal},
    network::{
        roster::Reason,
        view::{Cluster, StreamNumber},
    },
};
use serde::Serialize;
use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

/// Below this share of the stream a peer is left out of the figures of the busiest.
const SHORTEST_SHARE: f64 = 0.1;

/// The figures of a run. Ratios of bytes are over the bytes of the stream; "receivers" of a stream are the
/// honest peers without its source. Of several streams the figures are over all of them together.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figures {
    /// Peers, the source and the Byzantine ones included.
    pub peers: usize,
    /// Byzantine peers.
    pub byzantine: usize,
    /// Clusters.
    pub clusters: usize,
    /// The smallest cluster allowed.
    pub g_min: u8,
    /// The largest cluster allowed.
    pub g_max: u8,
    /// Cycles.
    pub h: u8,
    /// Shards of a segment.
    pub n: u8,
    /// Shards needed to decode it.
    pub k: u8,
    /// For how long the source published, in seconds.
    pub seconds: f64,
    /// Streams.
    pub streams: usize,
    /// Segments published.
    pub segments_published: u64,
    /// Their payloads' bytes.
    pub stream_bytes: u64,
    /// Segments handed out, over segments published, over all receivers.
    pub delivered_ratio: f64,
    /// Segments decoded within the deadline after the source cut them, over all receivers.
    pub on_time_ratio: f64,
    /// The same over segments cut from 3 s after a receiver came; `on_time_ratio` begins after 10 s.
    pub on_time_ratio_from_3s: f64,
    /// The lowest `on_time_ratio` of a period of `course`, or of the seconds after the last one; `None` if no period has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on_time_ratio_worst_period: Option<f64>,
    /// Segments decoded after shards had to be asked for, over all receivers.
    pub repaired_ratio: f64,
    /// Whether everything that receivers handed out was what the source had cut.
    pub bytes_identical: bool,
    /// The bytes that honest peers, sources among them, handed to the transport: the mean of them.
    pub upload_ratio_mean: f64,
    /// The same, of the honest peer that sent most and is no source.
    pub upload_ratio_max: f64,
    /// The same, of the source; of several, the one that sent most.
    pub source_upload_ratio: f64,
    /// The part of `upload_ratio_mean` that is owed shards.
    pub live_ratio: f64,
    /// The part of `upload_ratio_mean` that is digests.
    pub digest_ratio: f64,
    /// The part of `upload_ratio_mean` that is notices.
    pub notice_ratio: f64,
    /// The part of `upload_ratio_mean` that is shards asked for.
    pub pull_ratio: f64,
    /// The part of `upload_ratio_mean` that is shards asked for to catch up.
    pub backlog_ratio: f64,
    /// The part of `upload_ratio_mean` that is everything else, handshakes included.
    pub control_ratio: f64,
    /// Models of learning tasks, where peers learn.
    #[serde(skip_serializing_if = "is_zero")]
    pub learning_ratio: f64,
    /// The bytes of `control_ratio` by kind of message, of all honest peers together; commands are told apart where members tell each
    /// other of them (`command_…`) and where they stand in blocks (`block_…`).
    pub control_bytes_by_kind: BTreeMap<Kind, u64>,
    /// Connections of a peer, the mean of all.
    pub connections_per_peer: f64,
    /// Connections that a peer made in a minute since the first segment was cut, the mean of all.
    pub handshakes_per_peer_per_min: f64,
    /// How often peers left.
    pub departures: u64,
    /// The share of (receiver, segment) pairs left out of all other figures but `on_time_ratio_from_3s`, since the receiver was away or had
    /// come (back) less than ten seconds before.
    pub absent_ratio: f64,
    /// From the cut of a segment until it is decoded.
    pub latency_ms: Latency,
    /// Refusals of honest peers, by kind.
    pub refused: BTreeMap<Refusal, u64>,
    /// The clusters whose honest receivers got least on time, at most [`WORST_CLUSTERS`]; none if all did.
    pub worst_clusters: Vec<ClusterFigures>,
    /// Segments decoded within the deadline at the receiver that got fewest of them in time.
    pub on_time_ratio_worst_peer: f64,
    /// One honest peer in a hundred, without sources, hands at least this to the transport.
    pub upload_ratio_p99: f64,
    /// Bytes that are neither shards nor digests nor notices, a second; the mean of the honest.
    pub control_bytes_per_peer_per_s: f64,
    /// The share of clusters of which adversaries are half or more.
    pub captured_cluster_share: f64,
    /// The share of clusters with more Byzantine and departed members than their fault model tolerates. Like the next two figures it
    /// is sampled once a second while the source publishes, and taken over all samples.
    pub over_bound_cluster_share: f64,
    /// The share of clusters that decide nothing: fewer members than a quorum are there and vote, or the log has not moved for 15 s
    /// (and 8Δ) although a decision is due or no member hears a quorum. `None` where membership is fixed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalled_cluster_share: Option<f64>,
    /// The share of the honest peers there, sources and newcomers included, that are members of a cluster that is not stalled. `None`
    /// where membership is fixed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deciding_place_ratio: Option<f64>,
    /// How many terms began for each reason, where the network has an owner.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub terms: BTreeMap<Reason, u64>,
    /// The share of honest peers' slots that honest members of their cluster call silent at the end of the run, because the
    /// holders are too slow or links fail. Sources are left out, since they do not relay their own streams.
    pub honest_called_silent_ratio: f64,
    /// The same of slots that Byzantine peers have.
    pub byzantine_called_silent_ratio: f64,
    /// Receivers that ended a stream for good, of those streams whose source contradicted itself.
    pub stopped_ratio: f64,
    /// From the first contradiction until the last of them did; `None` if nobody did.
    pub stopped_after_ms: Option<f64>,
    /// Peers that a cluster or the owner put out while they were there; nobody is, while membership is that of the founding.
    pub evicted: Evicted,
    /// How newcomers got on, and how clusters changed, where membership is dynamic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joins: Option<Joins>,
    /// How it went on, in periods of ten seconds; none if it ended before the first was over.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub course: Vec<Period>,
    /// The seed of the world.
    pub seed: u64,
    /// Events that happened.
    pub events: u64,
    /// Rules broken, over all steps.
    pub invariant_violations: u64,
    /// BLAKE3 over all events.
    pub trace_hash: String,
}

fn is_zero(ratio: &f64) -> bool {
    *ratio == 0.0
}

/// Peers that a cluster or the owner put out, once or more often; they may have found another place since.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Evicted {
    /// Rightly.
    pub byzantine: usize,
    /// Wrongly.
    pub honest: usize,
}

/// How many of the worst clusters are named.
pub const WORST_CLUSTERS: usize = 3;

/// How the honest receivers of one cluster fared.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ClusterFigures {
    /// The cluster's number.
    pub cluster: u64,
    /// Its members.
    pub members: usize,
    /// How many of them are Byzantine.
    pub byzantine: usize,
    /// Segments decoded within the deadline, over segments published and honest receivers.
    pub on_time_ratio: f64,
}

/// A distribution of latencies, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latency {
    /// The median; `None` if half of the segments never came: those count as infinitely late.
    pub p50: Option<f64>,
    /// The 99th percentile; `None` if one in a hundred never came.
    pub p99: Option<f64>,
    /// The latest of those that came.
    pub max: Option<f64>,
}

/// The parts of a world that its figures are made from.
pub(crate) struct Account<'a> {
    pub now: Time,
    pub settings: &'a Settings,
    pub truth: &'a Truth,
    pub ledger: &'a Ledger,
    pub connections: usize,
    pub refused: BTreeMap<Refusal, u64>,
    pub blame: Blame,
    /// The clusters as they are in the end.
    pub clusters: Vec<Arc<Cluster>>,
    /// The share of honest peers with a place, where membership is dynamic.
    pub placed_ratio: Option<f64>,
    pub terms: BTreeMap<Reason, u64>,
    pub evicted: Evicted,
    /// When half of the Byzantine founders had been put out, if that happened.
    pub half_out: Option<Time>,
    pub course: &'a Course,
    pub health: &'a Health,
    pub events: u64,
    pub violations: u64,
    pub trace: Hash,
}

impl Account<'_> {
    /// The figures. Segments cut too recently to be waited for are left out, as those of an interrupted run.
    pub fn figures(self) -> Figures {
        let Account {
            settings, truth, ..
        } = self;
        let parameters = &settings.parameters;
        let due = |at: Time| at + Settings::DRAIN <= self.now;
        let everybody = truth.directory.len();
        let honest = (0..everybody).filter(|&peer| !truth.byzantine[peer]);
        let receivers: Vec<usize> = honest.collect();
        let watchers: Vec<Vec<usize>> = (0..settings.streams)
            .map(|stream| {
                let watches =
                    |&peer: &usize| truth.is_honest_receiver(peer, stream as StreamNumber);
                receivers.iter().copied().filter(watches).collect()
            })
            .collect();
        let published = truth.all_published().iter();
        let segments: Vec<Share> = published
            .zip(&self.ledger.by_segment)
            .filter(|(published, _)| due(published.at))
            .map(|(published, arrivals)| {
                let receivers = &watchers[usize::from(published.stream)];
                Share {
                    arrivals,
                    cut: published.at,
                    owed: Share::owed(truth, receivers, published.at),
                    from_3s: Tally::from_3s(truth, receivers, published.at, arrivals),
                    receivers: receivers.len(),
                }
            })
            .collect();
        let owed: u64 = segments
            .iter()
            .map(|segment| segment.owed.len() as u64)
            .sum();
        let count = |of: fn(&Arrivals) -> &FixedBitSet| {
            let fared = |segment: &Share| {
                let owed = segment.owed.iter();
                owed.filter(|&&peer| of(segment.arrivals).contains(peer))
                    .count() as u64
            };
            segments.iter().map(fared).sum()
        };
        let minutes = self.now.since(Time::ZERO + Settings::WARM_UP).as_secs_f64() / 60.0;
        let all: usize = segments.iter().map(|segment| segment.receivers).sum();

        let all_bytes = |sent: &Sent| sent.total();
        let stream_bytes = truth.all_published().iter();
        let stream_bytes = stream_bytes
            .map(|segment| segment.first.payload.len() as u64)
            .sum();
        let sent = &self.ledger.by_peer;
        let presence = Presence::of(truth, settings, self.now);
        let honest: Vec<&Sent> = receivers.iter().map(|&peer| &sent[peer]).collect();
        let mean = |of: &dyn Fn(&Sent) -> u64| {
            let bytes: u64 = honest.iter().map(|sent| of(sent)).sum();
            ratio(bytes, stream_bytes) / presence.honest_shares
        };
        let part = |class: Class| mean(&|sent| sent.of(class));
        let control_bytes: u64 = honest.iter().map(|sent| sent.of(Class::Control)).sum();
        let plain = receivers
            .iter()
            .filter(|&&peer| truth.stream_of(peer).is_none());
        // Of those who were there for less than a while nothing can be said.
        let plain = plain.filter(|&&peer| presence.shares[peer] >= SHORTEST_SHARE);
        let upload =
            |&peer: &usize| ratio(sent[peer].total(), stream_bytes) / presence.shares[peer];
        let mut uploads: Vec<f64> = plain.map(upload).collect();
        uploads.sort_unstable_by(f64::total_cmp);
        let most = uploads.last().copied();
        let p99 = uploads.get((uploads.len() * 99).div_ceil(100).saturating_sub(1));
        let of_sources = truth.sources.iter().map(|&source| sent[source].total());
        let proof = peers::proof(truth, self.ledger, &watchers);
        let seconds = self.now.since(Time::ZERO).as_secs_f64();
        let joins = self.placed_ratio;
        let joins = joins.map(|placed| Joins::of(&self, placed, &presence, &segments, &receivers));
        let course = self.course.periods(truth, settings, &segments, self.health);
        let by_period = course.iter().filter_map(|period| period.on_time_ratio);
        let by_period = by_period.chain(course::on_time_after(course.len(), &segments));
        let census = self.health.total();

        Figures {
            peers: settings.peers,
            byzantine: truth.byzantine[..settings.peers]
                .iter()
                .filter(|lies| **lies)
                .count(),
            clusters: self.clusters.len(),
            g_min: parameters.g_min,
            g_max: parameters.g_max,
            h: parameters.h,
            n: parameters.n,
            k: parameters.k,
            seconds: settings
                .publishing
                .min(self.now.since(Time::ZERO + Settings::WARM_UP))
                .as_secs_f64(),
            streams: settings.streams,
            segments_published: truth.all_published().len() as u64,
            stream_bytes,
            delivered_ratio: ratio(count(|of| &of.delivered), owed),
            on_time_ratio: ratio(count(|of| &of.on_time), owed),
            on_time_ratio_from_3s: on_time_from_3s(&segments).unwrap_or_default(),
            on_time_ratio_worst_period: by_period.min_by(f64::total_cmp),
            repaired_ratio: ratio(count(|of| &of.repaired), owed),
            bytes_identical: self.ledger.by_segment.iter().all(|of| of.altered == 0),
            upload_ratio_mean: mean(&all_bytes),
            upload_ratio_max: most.unwrap_or_default(),
            source_upload_ratio: ratio(of_sources.max().unwrap_or_default(), stream_bytes),
            live_ratio: part(Class::Live),
            digest_ratio: part(Class::Digest),
            notice_ratio: part(Class::Notice),
            pull_ratio: part(Class::Pull),
            backlog_ratio: part(Class::Backlog),
            control_ratio: part(Class::Control),
            learning_ratio: part(Class::Learning),
            control_bytes_by_kind: self.ledger.control.by_kind.clone(),
            connections_per_peer: self.connections as f64 / presence.there_now,
            handshakes_per_peer_per_min: match minutes > 0.0 {
                true => self.ledger.connections as f64 / presence.of_all / minutes,
                false => 0.0,
            },
            departures: self.ledger.departures,
            absent_ratio: ratio(all as u64 - owed, all as u64),
            latency_ms: latency(&segments, owed),
            refused: self.refused,
            worst_clusters: peers::worst_clusters(truth, &self.clusters, &segments),
            on_time_ratio_worst_peer: on_time_at_worst(&segments, &receivers),
            upload_ratio_p99: p99.copied().unwrap_or_default(),
            control_bytes_per_peer_per_s: match seconds > 0.0 {
                true => control_bytes as f64 / presence.of_honest / seconds,
                false => 0.0,
            },
            captured_cluster_share: peers::captured(truth, &self.clusters),
            over_bound_cluster_share: census.over_bound_cluster_share(),
            stalled_cluster_share: census.stalled_cluster_share(),
            deciding_place_ratio: census.deciding_place_ratio(),
            terms: self.terms.clone(),
            honest_called_silent_ratio: self.blame.honest(),
            byzantine_called_silent_ratio: self.blame.byzantine(),
            stopped_ratio: proof.stopped_ratio,
            stopped_after_ms: proof.stopped_after_ms,
            evicted: self.evicted,
            joins,
            course,
            seed: settings.seed,
            events: self.events,
            invariant_violations: self.violations,
            trace_hash: self.trace.to_string(),
        }
    }
}

/// A segment, and the receivers who must have got it.
struct Share<'a> {
    arrivals: &'a Arrivals,
    /// When it was cut.
    cut: Time,
    owed: Cow<'a, [usize]>,
    /// The receivers that came at least 3 s before.
    from_3s: Tally,
    /// How many receivers there are, those included who were away.
    receivers: usize,
}

impl Share<'_> {
    fn owed<'a>(truth: &Truth, receivers: &'a [usize], cut: Time) -> Cow<'a, [usize]> {
        let settled = |&peer: &usize| truth.is_settled(peer, cut);
        match receivers.iter().all(settled) {
            true => Cow::Borrowed(receivers),
            false => receivers.iter().copied().filter(settled).collect(),
        }
    }

    fn owes(&self, peer: usize) -> bool {
        self.owed.binary_search(&peer).is_ok()
    }
}

/// To how many receivers a segment is owed, and how many of them decoded it on time.
#[derive(Default)]
struct Tally {
    owed: u64,
    on_time: u64,
}

impl Tally {
    fn from_3s(truth: &Truth, receivers: &[usize], cut: Time, arrivals: &Arrivals) -> Tally {
        let mut tally = Tally::default();
        for &peer in receivers {
            if truth.is_owed(peer, cut, Settings::START_UP) {
                tally.owed += 1;
                tally.on_time += u64::from(arrivals.on_time.contains(peer));
            }
        }
        tally
    }
}

/// `None` if none of these segments was owed to anybody.
fn on_time_from_3s(segments: &[Share]) -> Option<f64> {
    let owed = segments.iter().map(|segment| segment.from_3s.owed).sum();
    let on_time = segments.iter().map(|segment| segment.from_3s.on_time).sum();
    (owed > 0).then(|| ratio(on_time, owed))
}

/// The lowest share of its segments that a receiver decoded on time.
fn on_time_at_worst(segments: &[Share], receivers: &[usize]) -> f64 {
    let of = |&peer: &usize| {
        let owed = segments.iter().filter(|segment| segment.owes(peer));
        let on_time = owed
            .clone()
            .filter(|segment| segment.arrivals.on_time.contains(peer));
        let owed = owed.count() as u64;
        (owed > 0).then(|| ratio(on_time.count() as u64, owed))
    };
    let all = receivers.iter().filter_map(of);
    all.min_by(f64::total_cmp).unwrap_or(0.0)
}

fn latency(segments: &[Share], owed: u64) -> Latency {
    let of = |segment: &Share| -> Vec<u32> {
        let decoded = segment.arrivals.decoded.iter();
        let decoded = decoded.filter(|&&(peer, _)| segment.owes(peer as usize));
        decoded.map(|&(_, micros)| micros).collect()
    };
    let mut micros: Vec<u32> = segments.iter().flat_map(of).collect();
    micros.sort_unstable();
    let ms = |micros: &u32| f64::from(*micros) / 1000.0;
    // The smallest value that at least this share of all is not above.
    let percentile = |percent: u64| {
        let rank = (owed * percent).div_ceil(100).checked_sub(1)?;
        micros.get(rank as usize).map(ms)
    };
    Latency {
        p50: percentile(50),
        p99: percentile(99),
        max: micros.last().map(ms),
    }
}

fn ratio(part: u64, whole: u64) -> f64 {
    match whole {
        0 => 0.0,
        _ => part as f64 / whole as f64,
    }
}
