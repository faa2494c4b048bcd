//! Figures of peers: their presence, the slots that they call silent, their clusters, and streams that they ended.

use super::{ClusterFigures, Share, WORST_CLUSTERS, ratio};
use crate::{
    ground_truth::{Published, Truth},
    ledger::Ledger,
    settings::Settings,
};
use hamlet_overlay::{
    base::{identity::PeerId, set::SlotSet, time::Time},
    context::report::Report,
    network::view::{Cluster, StreamNumber},
};
use std::{collections::BTreeMap, sync::Arc};

/// How much of a world its peers were there for.
pub(crate) struct Presence {
    /// For each peer, the share of the published bytes that were cut while it was there.
    pub shares: Vec<f64>,
    /// The sum of those of the honest peers.
    pub honest_shares: f64,
    /// The number of peers there, as a mean over the world's time.
    pub of_all: f64,
    pub of_honest: f64,
    pub there_now: f64,
}

impl Presence {
    /// Where membership is fixed a place keeps its connections, and counts for them while its peer is away. It gets no stream then.
    pub fn of(truth: &Truth, settings: &Settings, now: Time) -> Presence {
        let all = now.since(Time::ZERO).as_secs_f64();
        let of_time = |peer: usize| {
            let away = truth.absences[peer].iter();
            let away = away.map(|away| away.to.min(now).since(away.from).as_secs_f64());
            match settings.is_dynamic() && all > 0.0 {
                true => 1.0 - away.sum::<f64>() / all,
                false => 1.0,
            }
        };
        let bytes = |segment: &Published| segment.first.payload.len() as u64;
        let published = truth.all_published().iter();
        let all_bytes: u64 = published.clone().map(bytes).sum();
        let of_stream = |peer: usize| {
            let seen = published
                .clone()
                .filter(|it| truth.was_there(peer, it.at, it.at));
            match all_bytes > 0 {
                true => ratio(seen.map(bytes).sum(), all_bytes),
                false => of_time(peer),
            }
        };
        let shares: Vec<f64> = (0..truth.directory.len()).map(of_stream).collect();
        let of_honest = |share: &dyn Fn(usize) -> f64| {
            let honest = (0..shares.len()).filter(|peer| !truth.byzantine[*peer]);
            honest.map(share).sum::<f64>().max(f64::MIN_POSITIVE)
        };
        let there = |peer: &usize| !settings.is_dynamic() || truth.was_there(*peer, now, now);
        Presence {
            honest_shares: of_honest(&|peer| shares[peer]),
            of_all: (0..shares.len()).map(of_time).sum(),
            of_honest: of_honest(&of_time),
            there_now: (0..shares.len()).filter(there).count().max(1) as f64,
            shares,
        }
    }
}

/// The slots of other members as honest peers see them: how many there are, and how many are called silent.
#[derive(Clone, Copy, Default)]
pub(crate) struct Blame {
    /// Those of honest peers, and those of Byzantine ones.
    slots: [u64; 2],
    silent: [u64; 2],
}

impl Blame {
    /// Adds what an honest peer of this cluster reports.
    pub fn add(&mut self, truth: &Truth, peer: usize, cluster: &Cluster, report: &Report) {
        let me = truth.directory.id(peer);
        for (&stream, of_stream) in &report.streams {
            if truth.stream_of(peer) == Some(stream) {
                continue;
            }
            let silent: SlotSet = of_stream.silent_slots.iter().copied().collect();
            for slot in 0..truth.network.parameters().n {
                let holder = cluster.holder(slot);
                let Some(index) = truth.directory.index(holder) else {
                    continue;
                };
                if holder == me || truth.stream_of(index) == Some(stream) {
                    continue;
                }
                let kind = usize::from(truth.byzantine[index]);
                self.slots[kind] += 1;
                self.silent[kind] += u64::from(silent.contains(slot));
            }
        }
    }

    /// The share of honest peers' slots that are called silent.
    pub fn honest(&self) -> f64 {
        ratio(self.silent[0], self.slots[0])
    }

    /// The share of Byzantine peers' slots that are.
    pub fn byzantine(&self) -> f64 {
        ratio(self.silent[1], self.slots[1])
    }
}

/// The share of clusters of which adversaries are half or more.
pub fn captured(truth: &Truth, clusters: &[Arc<Cluster>]) -> f64 {
    let is_byzantine = |id: &&PeerId| {
        let index = truth.directory.index(**id);
        index.is_some_and(|peer| truth.byzantine[peer])
    };
    let is_captured = |cluster: &&Arc<Cluster>| {
        let members = cluster.members();
        members.iter().filter(is_byzantine).count() * 2 >= members.len()
    };
    let captured = clusters.iter().filter(is_captured).count();
    ratio(captured as u64, clusters.len() as u64)
}

pub fn worst_clusters(
    truth: &Truth,
    clusters: &[Arc<Cluster>],
    segments: &[Share],
) -> Vec<ClusterFigures> {
    let figures = |cluster: &Arc<Cluster>| {
        let members = cluster.members().iter();
        let members: Vec<usize> = members
            .filter_map(|&id| truth.directory.index(id))
            .collect();
        let (mut owed, mut on_time) = (0, 0);
        for segment in segments {
            for &peer in members.iter().filter(|&&peer| segment.owes(peer)) {
                owed += 1;
                on_time += u64::from(segment.arrivals.on_time.contains(peer));
            }
        }
        (owed > 0).then(|| ClusterFigures {
            cluster: cluster.id,
            members: members.len(),
            byzantine: members
                .iter()
                .filter(|&&peer| truth.byzantine[peer])
                .count(),
            on_time_ratio: ratio(on_time, owed),
        })
    };
    let mut worst: Vec<ClusterFigures> = clusters.iter().filter_map(figures).collect();
    worst.retain(|cluster| cluster.on_time_ratio < 1.0);
    worst.sort_by(|a, b| a.on_time_ratio.total_cmp(&b.on_time_ratio));
    worst.truncate(WORST_CLUSTERS);
    worst
}

/// How many receivers ended such streams, and how long that took.
pub struct Proof {
    pub stopped_ratio: f64,
    pub stopped_after_ms: Option<f64>,
}

/// Of a world in which each stream has these receivers.
pub fn proof(truth: &Truth, ledger: &Ledger, receivers: &[Vec<usize>]) -> Proof {
    let mut contradicted: BTreeMap<StreamNumber, Time> = BTreeMap::new();
    for segment in truth.all_published() {
        for other in &segment.others {
            let first = contradicted.entry(segment.stream).or_insert(other.at);
            *first = other.at.min(*first);
        }
    }
    let all: usize = contradicted
        .keys()
        .map(|&stream| receivers[usize::from(stream)].len())
        .sum();
    let stopped = ledger.stopped.iter();
    let after: Vec<f64> = stopped
        .filter_map(|((stream, _), at)| {
            let first = contradicted.get(stream)?;
            Some(at.since(*first).as_secs_f64() * 1000.0)
        })
        .collect();
    Proof {
        stopped_ratio: ratio(after.len() as u64, all as u64),
        stopped_after_ms: after.into_iter().max_by(f64::total_cmp),
    }
}
