//! Why there is no video: the one diagnosis that `doctor`, `status`, `publish`, `watch`, the log and the pages all show.

use crate::{channel::health::rounded, streaming::Streaming};
use hamlet_base::diagnosis::{Diagnosis, Reason};
use hamlet_overlay::{
    base::identity::PeerId,
    network::{genesis::Network, view::StreamNumber},
};
use hamlet_peer::{config::Rate, driver::PeerStatus};
use hamlet_transport::{counters::OtherVersion, swarm::UPGRADE};
use hamlet_video::ingest::certificate;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A stream without a segment for this long has stalled.
pub const STALLED: Duration = Duration::from_millis(2_500);
/// How long a segment that was dropped or skipped counts as a symptom.
const LATELY: Duration = Duration::from_secs(5);
/// A new member has its first digest within this time: with default parameters, its first epoch governs a stream after 3 s.
const FIRST_DIGEST: Duration = Duration::from_secs(5);

/// How a peer receives a stream, and what it gives of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reception {
    /// The measured rate in bits per second; 0 if it is unknown.
    pub bits_per_s: u64,
    /// How many milliseconds ago the newest digest came.
    pub last_digest_ms: Option<u64>,
    /// How many milliseconds ago the newest segment was decoded.
    pub last_decoded_ms: Option<u64>,
    /// Shards of each segment that it gets from the source as a root.
    pub cluster_shards: u64,
    /// Shards of each segment that it has subscribed to.
    pub subscribed_shards: u64,
    /// Peers that it is subscribed at.
    pub providers: u64,
    /// Peers that offer shards now.
    pub offers: u64,
    /// Peers that are subscribed here.
    pub subscribers: u64,
    /// Shards of each segment that it sends to them, in all.
    pub granted_shards: u64,
    /// Whether the source is connected.
    pub source_connected: bool,
    /// Whether segments were missed after the last one that was delivered.
    pub lacks_end: bool,
}

impl Reception {
    pub fn of(status: &PeerStatus, stream: StreamNumber) -> Reception {
        let ms = |time: Duration| time.as_millis() as u64;
        let known = status.receptions.get(&stream);
        known.map_or_else(Reception::default, |known| Reception {
            bits_per_s: known.bits_per_s,
            last_digest_ms: known.last_digest.map(ms),
            last_decoded_ms: known.last_decoded.map(ms),
            cluster_shards: known.root_shards.into(),
            subscribed_shards: known.subscribed_shards.into(),
            providers: known.providers as u64,
            offers: known.offers as u64,
            subscribers: known.subscribers as u64,
            granted_shards: known.granted_shards as u64,
            source_connected: known.source_connected,
            lacks_end: known.lacks_end,
        })
    }

    /// Whether this peer decodes segments now.
    pub fn is_decoding(&self) -> bool {
        is_recent(self.last_decoded_ms)
    }

    /// Whether this peer or a connected one gets the stream now.
    pub fn is_on_air(&self) -> bool {
        is_recent(self.last_digest_ms) || self.offers > 0
    }
}

/// The keys that the owner has banned.
pub fn banned(network: &Network) -> &[PeerId] {
    network.roster().map_or(&[], |roster| roster.banned())
}

fn is_recent(ago_ms: Option<u64>) -> bool {
    ago_ms.is_some_and(|ms| Duration::from_millis(ms) < STALLED)
}

/// What a diagnosis rests on.
#[derive(Clone, Default)]
struct Symptoms {
    reception: Reception,
    /// The certified rate in bits per second, and how many shards decode a segment.
    certified: u64,
    k: u8,
    /// How the certified rate is raised.
    how_to_raise: String,
    /// How many peers are connected.
    connected: usize,
    /// Whether somebody watches here by a link.
    has_viewers: bool,
    /// Whether a connection with the source is wanted.
    wants_source: bool,
    /// That the source runs another version, or that peers do while none is connected.
    other_version: Option<Diagnosis>,
    /// How long the peer has had a place in a cluster, if it has one.
    member_for: Option<Duration>,
    /// How long the stream has been played here, if it is; and whether a decoder could start.
    played_for: Option<Duration>,
    playable: bool,
    /// The rate of what is played in bits per second, and whether segments were skipped lately.
    played_bits_per_s: u64,
    skips: bool,
    /// Whether shards queue up on their way here.
    is_downlink_short: bool,
    /// At the source: whether segments are cut, and whether some were dropped lately.
    publishes: bool,
    drops: bool,
    /// At the source, if its uplink is too slow: the rate that would fit, in bits per second.
    fitting: Option<u64>,
    /// The capacity that is assumed of the uplink.
    uplink: Option<u64>,
    /// At the source: whether viewers that depend on it were denied shards lately.
    denies: bool,
    /// At the source, if its audience has too little upload: the rate that would fit.
    audience_carries: Option<u64>,
}

/// That peers run another version, if any of those that `matter` does.
pub fn other_version(
    status: &PeerStatus,
    matters: impl Fn(&OtherVersion) -> bool,
) -> Option<Diagnosis> {
    let peers = status.transport.other_versions.iter();
    let peers = peers.filter(|it| matters(it));
    let age = match peers.clone().any(|it| it.is_newer) {
        true => "a newer",
        false => "an older",
    };
    let who = match peers.count() {
        0 => return None,
        1 => "a peer runs".to_owned(),
        all => format!("{all} peers run"),
    };
    let says = format!("{who} another version of Hamlet, {age} one than this node");
    Reason::OtherVersion.because(says, UPGRADE)
}

/// Why a stream does not play at this node, or does not leave it; `None` if nothing is wrong.
pub async fn diagnose(
    streaming: &Streaming,
    status: &PeerStatus,
    stream: StreamNumber,
) -> Option<Diagnosis> {
    let network = &status.network;
    if banned(network).contains(&streaming.handle().id()) {
        let remedy = "ask the owner to run `hamlet network unban` with this key";
        return Reason::Banned.because("the network's owner has banned this peer's key", remedy);
    }
    let counted = status.report.streams.get(&stream);
    if let Some(why) = counted.and_then(|counted| counted.stopped.as_ref()) {
        let remedy = match network.owner() {
            Some(_) if stream > 0 => {
                "the owner can add another key with `hamlet network publisher add`"
            }
            _ => "its publisher has to create a network with another key",
        };
        return Reason::Ended.because(format!("ended for good: {why}"), remedy);
    }
    let publisher = network.publishers().get(usize::from(stream))?;
    if publisher.max_bits_per_s == 0 {
        let remedy = "the owner can add it again with `hamlet network publisher add`";
        return Reason::Removed.because("the network's owner has removed its publisher", remedy);
    }
    let (playback, tally) = (streaming.playback(), streaming.tally());
    let reading = playback.reading(stream).await;
    let is_alone = status.transport.connections == 0;
    let matters = |it: &OtherVersion| it.peer == publisher.stream || is_alone && it.is_wanted;
    let symptoms = Symptoms {
        other_version: other_version(status, matters),
        reception: Reception::of(status, stream),
        certified: publisher.max_bits_per_s,
        k: network.parameters().k,
        how_to_raise: certificate::how_to_raise(network, publisher.stream),
        connected: status.transport.connections,
        has_viewers: streaming.tickets().viewers() > 0,
        wants_source: status
            .links
            .iter()
            .any(|link| link.peer == publisher.stream),
        member_for: status.around.own.place(streaming.handle().id()).map(|_| {
            let running = Duration::from_millis(status.running_ms);
            tally.first_epoch().map_or(running, |at| at.elapsed())
        }),
        played_for: reading.map(|reading| reading.received_for),
        played_bits_per_s: reading.map_or(0, |reading| reading.bits_per_s),
        skips: tally
            .skipped(stream)
            // On a slow line they are skipped many at a time.
            .is_some_and(|at| at.elapsed() < 2 * LATELY),
        playable: (playback.heard().await.get(&stream)).is_some_and(|heard| heard.playable),
        publishes: (tally.published(stream)).is_some_and(|at| at.elapsed() < STALLED),
        drops: streaming
            .publisher()
            .dropped()
            .is_some_and(|at| at.elapsed() < LATELY),
        fitting: [
            streaming.fitting_for_peers(status),
            streaming.tabs().status().fitting_bits_per_s,
        ]
        .into_iter()
        .flatten()
        .min(),
        uplink: streaming.tickets().assumed_uplink(),
        is_downlink_short: (status.receptions.get(&stream)).is_some_and(|it| it.is_downlink_short),
        audience_carries: (status.receptions.get(&stream)).and_then(|it| it.fitting_bits_per_s),
        denies: (status.receptions.get(&stream))
            .is_some_and(|known| known.last_denied.is_some_and(|ago| ago < STALLED)),
    };
    match publisher.stream == streaming.handle().id() {
        true => symptoms.at_source(),
        false => symptoms.at_viewer(),
    }
}

impl Symptoms {
    fn at_source(&self) -> Option<Diagnosis> {
        if self.drops {
            self.over_rate()
        } else if !self.publishes {
            let remedy = "run `hamlet publish`, and check that its encoder sends";
            Reason::NotPublishing.because("nothing is being published", remedy)
        } else if self.connected == 0 && !self.has_viewers {
            Reason::NobodyConnected.because(
                "no peer is connected, so only this node has the stream",
                "give out its address or a link, and check that UDP and TCP reach this node's port",
            )
        } else if let Some(fitting) = self.fitting {
            self.slow_uplink(fitting)
        } else if self.denies {
            let rate = self
                .audience_carries
                .map_or("a lower rate".to_owned(), |it| {
                    format!("{}/s or less", rounded(it))
                });
            Reason::NoUpload.because(
                "some viewers can get the stream only from this node, whose upload does not suffice for them",
                &format!("raise --upload-limit if it is set, or encode at {rate}; `hamlet doctor` at a viewer says how others can reach it"),
            )
        } else if let Some(fitting) = self.audience_carries {
            Reason::NoUpload.because(
                "the viewers' uplinks do not carry the stream, so some viewers wait",
                &format!("encode at {}/s or less; a channel that does not record can also lower its rate by itself", rounded(fitting)),
            )
        } else {
            None
        }
    }

    fn slow_uplink(&self, fitting: u64) -> Option<Diagnosis> {
        let line = match self.connected == 1 && !self.has_viewers {
            true => "this node's uplink, or the line of its only peer,",
            false => "this node's uplink",
        };
        let (stream, fitting) = (rounded(self.reception.bits_per_s), rounded(fitting));
        let assumed = self
            .uplink
            .map(|it| format!(": it is assumed to carry {}/s", rounded(it)));
        let assumed = assumed.unwrap_or_default();
        Reason::SlowUplink.because(
            format!("{line} is too slow for a stream of {stream}/s{assumed}"),
            &format!("encode at {fitting}/s or less, or raise --upload-limit if it is set"),
        )
    }

    fn at_viewer(&self) -> Option<Diagnosis> {
        let reception = &self.reception;
        if self.other_version.is_some() && (self.connected == 0 || !reception.is_on_air()) {
            return self.other_version.clone();
        }
        if self.connected == 0 {
            return Reason::NoPeer.because(
                "no peer is reachable, so the source is away or this machine is cut off",
                "this node keeps trying, so check that the source's node runs and that nothing blocks UDP and TCP",
            );
        }
        if !reception.is_on_air() {
            // A guest hears of segments only once it has asked for them.
            let would_hear =
                self.member_for >= Some(FIRST_DIGEST) || self.played_for >= Some(STALLED);
            return self
                .off_air()
                .filter(|found| would_hear || found.reason == Reason::SourceAway);
        }
        // A node that only relays decodes nothing.
        let played_for = self.played_for?;
        // Playing begins at a keyframe. From then on a segment is either played or skipped.
        if !self.playable && !self.skips && self.shards() >= self.k.into() {
            let remedy = "have the encoder send one every second";
            return Reason::NoKeyframe.because("waiting for a keyframe", remedy);
        }
        if self.skips || !reception.is_decoding() {
            return self.starved().filter(|_| played_for >= STALLED);
        }
        // The source drops what exceeds the certified rate by a tenth; a stream that is padded to that rate is no fault.
        let most = self.certified.saturating_add(self.certified / 32);
        self.over_rate().filter(|_| self.played_bits_per_s > most)
    }

    fn over_rate(&self) -> Option<Diagnosis> {
        let rate = Rate {
            bits_per_s: self.certified,
        };
        Reason::OverRate.because(
            format!(
                "the stream exceeds its certified rate of {rate}, so its source drops segments"
            ),
            &format!(
                "the publisher has to encode at a lower rate, or {}",
                self.how_to_raise
            ),
        )
    }

    fn off_air(&self) -> Option<Diagnosis> {
        let since = match self.reception.last_digest_ms {
            None => "the stream has not begun".to_owned(),
            Some(ms) => format!("nothing has come for {} s", ms / 1_000),
        };
        let (reason, why) = match (self.reception.source_connected, self.wants_source) {
            (true, _) => (Reason::NotPublishing, "the source is not publishing"),
            (false, true) => (Reason::SourceAway, "the source is away"),
            (false, false) => (
                Reason::NotPublishing,
                "the source is not publishing, or is away",
            ),
        };
        let remedy = "this node waits for it";
        reason.because(format!("{since}: {why}"), remedy)
    }

    /// The shards of each segment that the peer counts on.
    fn shards(&self) -> u64 {
        self.reception.cluster_shards + self.reception.subscribed_shards
    }

    fn starved(&self) -> Option<Diagnosis> {
        let (shards, k) = (self.shards(), u64::from(self.k));
        // A queue that three connections share is this machine's.
        if self.is_downlink_short && self.connected >= 3 {
            return Reason::TooFewShards.because(
                "your connection is too slow for the stream, so parts of it are left out",
                "stop other downloads, or use a faster line",
            );
        }
        if shards < k && !self.is_downlink_short {
            return Reason::NoUpload.because(
                format!("peers have the stream but no upload to spare: they give {shards} of the {k} shards that a segment needs"),
                "this node keeps asking; `hamlet doctor` at the source says whether its uplink is too slow; otherwise it helps if peers raise --upload-limit, and if all viewers relay",
            );
        }
        let why = match self.connected == 1 || self.is_downlink_short {
            true => "the path from the source is too slow at one of its ends",
            false => "the source or other peers send too slowly",
        };
        Reason::TooFewShards.because(
            format!("segments are announced, but too few of their shards arrive: {why}, or a line was just interrupted"),
            "`hamlet doctor` at the source says which rate would fit",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Reason::*;

    fn healthy() -> Symptoms {
        Symptoms {
            reception: Reception {
                last_digest_ms: Some(100),
                last_decoded_ms: Some(100),
                cluster_shards: 10,
                subscribed_shards: 8,
                source_connected: true,
                ..Reception::default()
            },
            certified: 1_000_000,
            k: 16,
            connected: 3,
            wants_source: true,
            played_for: Some(Duration::from_secs(60)),
            playable: true,
            played_bits_per_s: 1_000_000,
            publishes: true,
            ..Symptoms::default()
        }
    }

    #[test]
    fn a_viewer_names_the_first_thing_that_is_missing() {
        let mut it = healthy();
        let reason = |it: &Symptoms| it.at_viewer().map(|found| found.reason);
        assert_eq!(reason(&it), None);
        let skips = true;
        assert_eq!(reason(&Symptoms { skips, ..healthy() }), Some(TooFewShards));
        it.played_bits_per_s = 1_090_000;
        assert_eq!(reason(&it), Some(OverRate));
        (it.playable, it.reception.last_decoded_ms) = (false, None);
        assert_eq!(reason(&it), Some(NoKeyframe));
        it.skips = true;
        assert_eq!(reason(&it), Some(TooFewShards));
        it.reception.subscribed_shards = 0;
        assert_eq!(reason(&it), Some(NoUpload));
        for played_for in [None, Some(Duration::from_millis(300))] {
            assert_eq!(
                reason(&Symptoms {
                    played_for,
                    ..it.clone()
                }),
                None
            );
        }
        (it.reception.last_digest_ms, it.reception.offers) = (Some(9_000), 2);
        assert_eq!(reason(&it), Some(NoUpload));
        it.reception.offers = 0;
        assert_eq!(reason(&it), Some(NotPublishing));
        it.played_for = None;
        assert_eq!(reason(&it), None);
        it.member_for = Some(Duration::from_secs(3));
        assert_eq!(reason(&it), None);
        it.member_for = Some(FIRST_DIGEST);
        assert_eq!(reason(&it), Some(NotPublishing));
        it.reception.source_connected = false;
        assert_eq!(reason(&it), Some(SourceAway));
        it.connected = 0;
        assert_eq!(reason(&it), Some(NoPeer));
        let other = Reason::OtherVersion;
        it.other_version = other.because("", "");
        assert_eq!(reason(&it), Some(other));
    }

    #[test]
    fn a_viewer_is_told_of_a_slow_connection_only_if_it_is_its_own() {
        for is_downlink_short in [false, true] {
            for connected in [1, 8] {
                let it = Symptoms {
                    skips: true,
                    is_downlink_short,
                    connected,
                    ..healthy()
                };
                let is_blamed = it.at_viewer().unwrap().says.contains("your connection");
                assert_eq!(is_blamed, is_downlink_short && connected == 8);
            }
        }
    }

    #[test]
    fn a_source_names_what_keeps_its_stream_from_others() {
        let mut it = healthy();
        let reason = |it: &Symptoms| it.at_source().map(|found| found.reason);
        assert_eq!(reason(&it), None);
        it.audience_carries = Some(3_300_000);
        assert!(it.at_source().unwrap().remedy.contains("3.3Mbit/s"));
        assert_eq!(reason(&it), Some(NoUpload));
        it.fitting = Some(2_468_000);
        assert!(it.at_source().unwrap().remedy.contains("2.4Mbit/s"));
        assert_eq!(reason(&it), Some(SlowUplink));
        it.connected = 0;
        assert_eq!(reason(&it), Some(NobodyConnected));
        it.publishes = false;
        assert_eq!(reason(&it), Some(NotPublishing));
        it.drops = true;
        assert_eq!(reason(&it), Some(OverRate));
    }
}
