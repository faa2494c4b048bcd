//! The result of a demonstration.

use super::{
    delivery::{Delivery, Newcomers},
    latencies::Latency,
};
use hamlet_base::os::usage;
use hamlet_overlay::{io::Class, network::genesis::Network};
use hamlet_peer::driver::PeerStatus;
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

/// The result of a demonstration.
///
/// *Honest* peers are all but the silent ones; killed ones count for as long as they lived. Ratios are bytes divided by the bytes that the source
/// published while the peer lived.
#[derive(Clone, Debug, Serialize)]
pub struct Summary {
    /// Peers that were started, including the source and silent ones.
    pub peers: usize,
    /// Peers that joined while it ran.
    pub newcomers: Newcomers,
    /// Peers that were killed.
    pub killed: usize,
    /// Clusters with honest members at the end.
    pub clusters: usize,
    /// Fewest members of a cluster.
    pub g_min: u8,
    /// Most members of a cluster.
    pub g_max: u8,
    /// Hamiltonian cycles over the clusters.
    pub h: u8,
    /// Shards of a segment.
    pub n: u8,
    /// Shards needed to decode a segment.
    pub k: u8,
    /// How long the stream ran, in seconds.
    pub seconds: f64,
    /// Segments that the source published.
    pub segments_published: u64,
    /// Their bytes.
    pub stream_bytes: u64,
    /// The share of the expected segments that honest receivers delivered in order.
    pub delivered_ratio: f64,
    /// The share of the expected segments that they decoded within 1.5 s of the cut.
    pub on_time_ratio: f64,
    /// Whether each of them delivered exactly what the source published.
    pub bytes_identical: bool,
    /// The upload of honest peers, on average.
    pub upload_ratio_mean: f64,
    /// The highest upload of an honest peer.
    pub upload_ratio_max: f64,
    /// The same as `upload_ratio_mean` at the sockets: UDP and TCP payloads since the start, including handshakes and acknowledgements.
    pub wire_upload_ratio_mean: f64,
    /// The upload of the source.
    pub source_upload_ratio: f64,
    /// The part of the upload for lists of leaf hashes.
    pub digest_ratio: f64,
    /// The part for notices and control messages.
    pub notice_ratio: f64,
    /// The part for requested shards.
    pub pull_ratio: f64,
    /// Connections of an honest peer, on average.
    pub connections_per_peer: f64,
    /// Milliseconds from the cut of a segment until it was decoded.
    pub latency_ms: Latency,
    /// Processor time of the process while the stream ran, per peer and megabyte of the stream; includes reading and measuring.
    pub cpu_ms_per_peer_per_stream_mb: Option<f64>,
    /// The peak memory of the process.
    pub peak_rss_bytes: Option<u64>,
    /// Messages that honest peers rejected, by reason.
    pub refused: BTreeMap<String, u64>,
}

/// An honest peer when it was last measured.
pub struct Account {
    pub source: bool,
    pub status: PeerStatus,
    /// Bytes that the source had published by then.
    pub stream_bytes: u64,
}

/// Figures of the whole run.
pub struct Course {
    pub streamed: Duration,
    pub peers: usize,
    pub killed: usize,
    pub segments: u64,
    pub stream_bytes: u64,
    pub cpu: Option<Duration>,
    pub connections_per_peer: f64,
}

impl Summary {
    pub fn new(
        network: &Network,
        course: &Course,
        delivery: &Delivery,
        honest: &[Account],
    ) -> Summary {
        let parameters = network.parameters();
        let peers = course.peers;
        let ratios = |bytes: &dyn Fn(&Account) -> u64| -> Vec<f64> {
            honest
                .iter()
                .filter(|account| account.stream_bytes > 0)
                .map(|account| bytes(account) as f64 / account.stream_bytes as f64)
                .collect()
        };
        let of = |classes: &'static [Class]| {
            mean(&ratios(&|account| {
                let sent = &account.status.transport.sent_bytes;
                classes
                    .iter()
                    .map(|class| sent.get(class).copied().unwrap_or(0))
                    .sum()
            }))
        };
        let uploads = ratios(&|account| account.status.transport.sent_bytes_total());
        let source: Vec<f64> = honest
            .iter()
            .filter(|account| account.source && account.stream_bytes > 0)
            .map(|account| {
                account.status.transport.sent_bytes_total() as f64 / account.stream_bytes as f64
            })
            .collect();
        let clusters: BTreeSet<u64> = honest
            .iter()
            .map(|account| account.status.around.own.id)
            .collect();
        let mut refused = BTreeMap::new();
        for account in honest {
            for (kind, count) in &account.status.report.refused {
                *refused.entry(name(kind)).or_insert(0) += count;
            }
        }
        let stream_mb = course.stream_bytes as f64 / 1e6;
        Summary {
            peers,
            newcomers: delivery.newcomers(),
            killed: course.killed,
            clusters: clusters.len(),
            g_min: parameters.g_min,
            g_max: parameters.g_max,
            h: parameters.h,
            n: parameters.n,
            k: parameters.k,
            seconds: course.streamed.as_secs_f64(),
            segments_published: course.segments,
            stream_bytes: course.stream_bytes,
            delivered_ratio: delivery.delivered_ratio(),
            on_time_ratio: delivery.on_time_ratio(),
            bytes_identical: delivery.bytes_identical(),
            upload_ratio_mean: mean(&uploads),
            upload_ratio_max: uploads.iter().copied().fold(0.0, f64::max),
            wire_upload_ratio_mean: mean(&ratios(&|account| {
                account.status.transport.wire_sent_bytes
            })),
            source_upload_ratio: mean(&source),
            digest_ratio: of(&[Class::Digest]),
            notice_ratio: of(&[Class::Control, Class::Notice]),
            pull_ratio: of(&[Class::Pull, Class::Backlog]),
            connections_per_peer: course.connections_per_peer,
            latency_ms: delivery.latency(),
            cpu_ms_per_peer_per_stream_mb: course
                .cpu
                .filter(|_| stream_mb > 0.0)
                .map(|cpu| cpu.as_secs_f64() * 1e3 / peers as f64 / stream_mb),
            peak_rss_bytes: usage::peak_rss_bytes(),
            refused,
        }
    }

    /// Whether every honest peer received everything, on time and unchanged.
    pub fn passed(&self) -> bool {
        self.delivered_ratio == 1.0 && self.on_time_ratio == 1.0 && self.bytes_identical
    }
}

fn name(kind: &impl Serialize) -> String {
    match serde_json::to_value(kind) {
        Ok(serde_json::Value::String(name)) => name,
        _ => "other".to_owned(),
    }
}

fn mean(values: &[f64]) -> f64 {
    match values.len() {
        0 => 0.0,
        len => values.iter().sum::<f64>() / len as f64,
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = |ratio: f64| format!("{:.3} %", 100.0 * ratio);
        writeln!(
            f,
            "streamed   {} segments, {:.2} MB, in {:.1} s, to {} peers in {} clusters",
            self.segments_published,
            self.stream_bytes as f64 / 1e6,
            self.seconds,
            self.peers,
            self.clusters,
        )?;
        writeln!(
            f,
            "delivered  {}, on time {}, {}",
            percent(self.delivered_ratio),
            percent(self.on_time_ratio),
            match self.bytes_identical {
                true => "every byte as published",
                false => "NOT every byte as published",
            },
        )?;
        let Newcomers {
            joined,
            placed,
            place_ms,
        } = self.newcomers;
        if joined + self.killed > 0 {
            write!(
                f,
                "peers      {joined} joined, {placed} of them got a place"
            )?;
            if let Some(ms) = place_ms.p50 {
                write!(f, ", half of them within {ms:.0} ms")?;
            }
            writeln!(f, "; {} died", self.killed)?;
        }
        writeln!(f, "latency    {}", self.latency_ms)?;
        writeln!(
            f,
            "upload     {:.2} times the stream on average, {:.2} at most, {:.2} by the source; {:.2} on average with protocol overhead",
            self.upload_ratio_mean,
            self.upload_ratio_max,
            self.source_upload_ratio,
            self.wire_upload_ratio_mean,
        )?;
        writeln!(
            f,
            "           of which digests {:.3}, notices {:.3}, requested shards {:.3}",
            self.digest_ratio, self.notice_ratio, self.pull_ratio,
        )?;
        write!(f, "cost       ")?;
        if let Some(cpu) = self.cpu_ms_per_peer_per_stream_mb {
            write!(
                f,
                "{cpu:.1} ms of processor time per peer and MB of the stream, "
            )?;
        }
        if let Some(rss) = self.peak_rss_bytes {
            write!(f, "{:.0} MB of memory in all, ", rss as f64 / 1e6)?;
        }
        writeln!(f, "{:.1} connections per peer", self.connections_per_peer)?;
        if !self.refused.is_empty() {
            write!(f, "rejected  ")?;
            for (kind, count) in &self.refused {
                write!(f, " {count} {}", kind.replace('_', " "))?;
            }
            match self.refused.contains_key("duplicate") {
                true => writeln!(f, " (duplicates are normal)")?,
                false => writeln!(f)?,
            }
        }
        Ok(())
    }
}
