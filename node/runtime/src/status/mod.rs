//! The status of a node.

mod connectivity;
pub(super) mod standstill;
pub(super) mod term;

pub use connectivity::Connectivity;
pub use hamlet_channel::diagnose::Reception;
pub use standstill::{Halted, Standstill};
pub use term::TermStatus;

use crate::{parts::Parts, peer_numbers::PeerNumber};
use hamlet_base::diagnosis::{Diagnosis, Reason};
use hamlet_channel::{
    diagnose::{STALLED, diagnose, other_version},
    tabs::TabsStatus,
};
use hamlet_overlay::{
    base::identity::PeerId,
    context::report::StreamReport,
    network::{
        genesis::{Network, Parameters},
        view::StreamNumber,
    },
};
use hamlet_peer::{
    config::uri::StreamUri,
    driver::{PeerStatus, Stopped},
};
use hamlet_transport::{Way, swarm::REMEDY};
use hamlet_video::playback::Heard;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

/// The status of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Status {
    /// The version of the program, and after a `+` its commit.
    pub version: String,
    pub network: NetworkStatus,
    /// The term that the peer is in; `None` if the network has no owner.
    pub term: Option<TermStatus>,
    /// The peer's key, in hexadecimal.
    pub peer: String,
    /// The number of the peer's cluster.
    pub cluster: u64,
    /// The newest epochs that it knows of its own and the neighbouring clusters.
    pub epochs: Vec<ClusterEpoch>,
    /// How many milliseconds it has been running.
    pub running_ms: u64,
    /// The addresses on which it listens for peers.
    pub listening: Vec<String>,
    /// The addresses at which others see this peer, if enough of them say the same.
    pub seen_at: Vec<String>,
    /// The addresses that its router forwards to it, because it asked for that.
    pub forwarded: Vec<String>,
    /// Whether others reach its port, and what its uplink carries.
    pub connectivity: Connectivity,
    /// Links that the peer wants.
    pub links_wanted: usize,
    /// Links that are connected.
    pub links_connected: usize,
    /// The links, one by one.
    pub links: Vec<Link>,
    /// Bytes sent to peers.
    pub sent_bytes: u64,
    /// Bytes received from peers.
    pub received_bytes: u64,
    /// Bytes sent to peers, divided by the bytes of all streams that pass through here; `None` before there are any.
    pub upload_ratio: Option<f64>,
    /// Messages from peers that were rejected, by reason.
    pub refused: BTreeMap<String, u64>,
    /// The streams of the network.
    pub streams: Vec<StreamStatus>,
    /// Things that are stuck, and why.
    pub standstill: Vec<Standstill>,
    /// A warning if another process runs with this peer's key.
    pub twin: Option<String>,
    /// A warning if peers of the network run another version of Hamlet, also if they only visit.
    pub other_version: Option<Diagnosis>,
    /// The address of the node's page.
    pub page: String,
    /// The browser tabs that verify and relay streams here.
    pub tabs: TabsStatus,
    /// The counters of the transport.
    pub transport: serde_json::Value,
}

/// The newest known epoch of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterEpoch {
    /// The cluster's number.
    pub cluster: u64,
    /// The epoch's number.
    pub epoch: u64,
}

/// A connection that a peer wants.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Link {
    /// The other peer's number.
    pub peer: PeerNumber,
    /// Whether it is there.
    pub connected: bool,
    /// How it was made, if it is there.
    pub way: Option<Way>,
    /// Messages from the other peer that were rejected.
    pub refused: u64,
}

/// The state of a stream at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StreamState {
    /// It is only relayed: nobody plays it here.
    Relayed,
    /// No peer is connected yet.
    Connecting,
    /// It has not played yet, and no segments come.
    Unheard,
    /// Segments come, but none yet where a decoder can start.
    WaitingForKeyframe,
    /// It plays.
    Live,
    /// It played, but nothing has come for a while.
    Stalled,
    /// It ended for good.
    Ended,
}

/// The network as a node knows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NetworkStatus {
    /// Its identity, in hexadecimal.
    pub id: String,
    pub name: String,
    /// The estimated number of members in all clusters.
    pub peers: usize,
    /// The estimated number of clusters.
    pub clusters: usize,
    pub parameters: Parameters,
}

/// The status of a stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StreamStatus {
    pub state: StreamState,
    /// The same for people, with what it is waiting for.
    pub says: String,
    /// Why it does not play here, or does not leave this node if it is published here.
    pub diagnosis: Option<Diagnosis>,
    /// How this peer receives it, and what it gives.
    pub reception: Reception,
    pub uri: String,
    /// Its address, with which others join and watch; `None` in a closed network.
    pub address: Option<String>,
    /// The URL for players.
    pub player: String,
    /// Whether this peer publishes it.
    pub own: bool,
    /// Its highest allowed rate, in bits per second; 0 if the owner has removed its publisher.
    pub max_bits_per_s: u64,
    /// Whether this node receives it, or only relays it.
    pub received: bool,
    /// Players here.
    pub players: usize,
    /// The newest segment with a verified digest.
    pub newest: Option<u64>,
    /// Segments published here.
    pub published: u64,
    /// Segments delivered in order.
    pub delivered: u64,
    /// Bytes delivered in order.
    pub delivered_bytes: u64,
    /// Segments decoded after shards had to be asked for.
    pub repaired: u64,
    /// Segments decoded more than 1.5 s after this peer first heard of them.
    pub late: u64,
    /// Segments missed: they did not come in time.
    pub skipped: u64,
    /// Segments decoded that wait for an earlier one.
    pub buffered: usize,
    /// Slots of the own cluster whose holders do not relay to this peer.
    pub silent_slots: Vec<u8>,
    /// Median milliseconds from first hearing of a segment until it is restored, over the newest ones.
    pub restore_ms: Option<u64>,
    /// Milliseconds from the source's cut of the newest segment until its delivery here, by the clocks of both machines.
    pub delay_ms: Option<u64>,
    /// How many milliseconds ago the newest segment was delivered.
    pub idle_ms: Option<u64>,
    /// Why the stream has ended for good, if it has.
    pub stopped: Option<String>,
}

impl Status {
    /// The same for a request that carries this token: its links then have what they need.
    pub(super) fn opened_by(mut self, token: Option<&hamlet_http::access::Token>) -> Status {
        if let Some(token) = token {
            self.page = token.open_page(&self.page);
            for stream in &mut self.streams {
                stream.player = token.open_stream(&stream.player);
            }
        }
        self
    }

    /// The current status of a node with this URL.
    ///
    /// # Errors
    /// If its peer has stopped.
    pub async fn of(parts: &Parts, base: &str) -> Result<Status, Stopped> {
        let status = parts.handle().status().await?;
        let agreement = parts.handle().agreement().await?;
        let heard = parts.streaming.playback().heard().await;
        let network = &*status.network.clone();
        let genesis = network.genesis();
        parts.meet(&status.around);
        let (peers, clusters) = size(network, &status);
        let running = Duration::from_millis(status.running_ms);
        let standstill = standstill::all(&parts.streaming, &status.report, &agreement, running);
        let twin = status.transport.twin.as_ref();
        let other_version = other_version(&status, |_| true);
        let mut findings = Vec::new();
        for stream in (0..=StreamNumber::MAX).take(network.publishers().len()) {
            let diagnosis = diagnose(&parts.streaming, &status, stream).await;
            findings.push((diagnosis, Reception::of(&status, stream)));
        }
        let connectivity = Connectivity::of(&status, parts.handle().id());
        let (report, external) = (status.report, status.external_addresses.first());
        let stream = |number: StreamNumber, source: PeerId| {
            let counted = report.streams.get(&number).cloned().unwrap_or_default();
            let heard = heard.get(&number);
            let idle = heard
                .and_then(|heard| heard.last)
                .map(|last| last.elapsed());
            let uri = StreamUri {
                network: network.id(),
                stream: source,
            };
            let (diagnosis, reception) = findings[usize::from(number)].clone();
            let waiting = Waiting {
                for_keyframe: (diagnosis.as_ref())
                    .is_some_and(|found| found.reason == Reason::NoKeyframe),
                connected: report.links_connected,
                wanted: report.links_wanted,
                idle,
            };
            let state = state(&counted, heard, &waiting);
            let own = source == parts.handle().id();
            // The genesis has the address that the source had when the network was created.
            let address = uri.address(network).map(|first| match external {
                Some(now) if own => format!("{uri}@{now}"),
                _ => first,
            });
            StreamStatus {
                says: waiting.says(state, diagnosis.as_ref()),
                diagnosis,
                reception,
                state,
                player: format!("{base}/live.ts?stream={source}"),
                uri: uri.to_string(),
                address,
                own,
                max_bits_per_s: network.publishers()[usize::from(number)].max_bits_per_s,
                received: heard.is_some(),
                players: heard.map_or(0, |heard| heard.players),
                newest: counted.newest,
                published: counted.published,
                delivered: counted.delivered,
                delivered_bytes: counted.delivered_bytes,
                repaired: counted.repaired,
                late: parts.streaming.tally().late(number),
                skipped: counted.skipped,
                buffered: counted.buffered,
                silent_slots: counted.silent_slots,
                restore_ms: parts.streaming.tally().median(number).map(ms),
                delay_ms: heard.and_then(|heard| heard.delay).map(ms),
                idle_ms: idle.map(ms),
                stopped: counted.stopped,
            }
        };
        let publishers = network.publishers().iter().enumerate();
        let streams = publishers.map(|(number, one)| stream(number as u16, one.stream));
        let kinds = report.refused.iter().map(|(kind, &count)| {
            let name = serde_json::to_value(kind).ok();
            let name = name.as_ref().and_then(|name| name.as_str());
            (name.unwrap_or("other").to_owned(), count)
        });
        let links = status.links.iter().filter_map(|link| {
            let refused = report.refused_from.get(&link.peer);
            Some(Link {
                peer: parts.numbers.number(link.peer)?,
                connected: link.connected,
                way: status.routes.get(&link.peer).map(|route| route.way),
                refused: refused.map_or(0, |kinds| kinds.values().sum()),
            })
        });
        let stream_bytes: u64 = report
            .streams
            .values()
            .map(|stream| stream.announced_bytes.max(stream.published_bytes))
            .sum();
        let sent_bytes = report.sent_bytes.values().sum();
        Ok(Status {
            connectivity,
            tabs: parts.streaming.tabs().status(),
            version: hamlet_version::VERSION.into(),
            network: NetworkStatus {
                id: network.id().to_string(),
                name: genesis.name.clone(),
                peers,
                clusters,
                parameters: genesis.parameters,
            },
            term: TermStatus::of(network),
            peer: status.peer,
            cluster: status.around.own.id,
            epochs: (status.around.clusters())
                .map(|cluster| ClusterEpoch {
                    cluster: cluster.id,
                    epoch: cluster.epoch,
                })
                .collect(),
            running_ms: status.running_ms,
            listening: status.listening,
            seen_at: status.seen_at,
            forwarded: status.forwarded,
            links_wanted: report.links_wanted,
            links_connected: report.links_connected,
            links: links.collect(),
            sent_bytes,
            received_bytes: report.received_bytes,
            upload_ratio: (stream_bytes > 0).then(|| sent_bytes as f64 / stream_bytes as f64),
            refused: kinds.collect(),
            streams: streams.collect(),
            standstill,
            other_version,
            twin: twin.map(|address| {
                format!(
                    "another process runs with this peer's key, last seen at {address}: {REMEDY}"
                )
            }),
            page: format!("{base}/"),
            transport: serde_json::to_value(&status.transport).unwrap_or_default(),
        })
    }
}

/// The numbers of peers and clusters: counted if all clusters are known, otherwise estimated from the size of those around.
fn size(network: &Network, status: &PeerStatus) -> (usize, usize) {
    let founding = network.clusters().iter();
    let mut sizes: BTreeMap<u64, usize> = founding
        .map(|cluster| (cluster.id, cluster.members().len()))
        .collect();
    let around = status.around.clusters();
    let around: Vec<(u64, usize)> = around
        .map(|cluster| (cluster.id, cluster.members().len()))
        .collect();
    sizes.extend(around.iter().copied());
    let clusters = status.clusters.map_or(sizes.len(), |known| known as usize);
    let peers = match clusters == sizes.len() {
        true => sizes.values().sum(),
        false => {
            clusters * around.iter().map(|(_, size)| size).sum::<usize>() / around.len().max(1)
        }
    };
    (peers, clusters)
}

fn ms(time: Duration) -> u64 {
    time.as_millis() as u64
}

fn state(counted: &StreamReport, heard: Option<&Heard>, waiting: &Waiting) -> StreamState {
    match heard {
        _ if counted.stopped.is_some() => StreamState::Ended,
        None => StreamState::Relayed,
        Some(Heard { playable: true, .. }) if waiting.idle.is_some_and(|idle| idle < STALLED) => {
            StreamState::Live
        }
        Some(Heard { playable: true, .. }) => StreamState::Stalled,
        Some(_) if waiting.for_keyframe => StreamState::WaitingForKeyframe,
        Some(_) if waiting.connected == 0 && waiting.wanted > 0 => StreamState::Connecting,
        Some(_) => StreamState::Unheard,
    }
}

struct Waiting {
    for_keyframe: bool,
    connected: usize,
    wanted: usize,
    idle: Option<Duration>,
}

impl Waiting {
    fn says(&self, state: StreamState, diagnosis: Option<&Diagnosis>) -> String {
        let says = match (diagnosis, state) {
            (Some(diagnosis), StreamState::Relayed) => {
                &format!("not played here; {}", diagnosis.says)
            }
            (Some(diagnosis), _) => diagnosis.says.as_str(),
            (None, StreamState::Relayed) => "relayed, not played here",
            (None, StreamState::Live) => "live",
            (None, _) => "waiting for the next segment",
        };
        format!(
            "{says}; {} of {} peers connected",
            self.connected, self.wanted
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use StreamState::*;

    #[test]
    fn the_state_follows_what_is_played() {
        let state = |playable: Option<bool>, connected, idle_s: Option<f64>| {
            let counted = StreamReport {
                newest: Some(7),
                ..StreamReport::default()
            };
            let heard = playable.map(|playable| Heard {
                playable,
                ..Heard::default()
            });
            let waiting = Waiting {
                for_keyframe: idle_s.is_some(),
                connected,
                wanted: 31,
                idle: idle_s.map(Duration::from_secs_f64),
            };
            state(&counted, heard.as_ref(), &waiting)
        };
        assert_eq!(state(None, 3, None), Relayed);
        assert_eq!(state(Some(false), 0, None), Connecting);
        assert_eq!(state(Some(false), 3, None), Unheard);
        assert_eq!(state(Some(false), 3, Some(0.02)), WaitingForKeyframe);
        assert_eq!(state(Some(true), 31, Some(0.02)), Live);
        assert_eq!(state(Some(true), 31, Some(9.1)), Stalled);
    }
}
