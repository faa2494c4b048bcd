//! The table `packets` of a scenario.

use crate::{
    links::Rates,
    settings::Settings,
    span::Span,
    units::Rate,
    wrong::{self, Wrong, field},
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// What a world with packets has beyond its [`LinkSettings`](crate::links::LinkSettings).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Packets {
    /// That of all peers.
    pub congestion_control: CongestionControl,
    /// The time from one keyframe to the next.
    pub keyframe_interval_s: f64,
    /// The size of a segment with a keyframe over that of one without.
    pub keyframe_ratio: f64,
    /// The share of the pairs behind cone NAT for which hole punching fails.
    pub hole_punching_failure: f64,
    /// The line of sources.
    pub source: AccessLine,
    /// The lines of the other peers, who get them in turn.
    pub viewers: Vec<AccessLine>,
}

impl Default for Packets {
    fn default() -> Packets {
        Packets {
            congestion_control: CongestionControl::Hamlet,
            keyframe_interval_s: 2.0,
            keyframe_ratio: 2.0,
            // With a tenth of symmetric NATs, 70 % of all attempts succeed, as measured for libp2p.
            hole_punching_failure: 0.14,
            source: AccessLine::default(),
            viewers: Vec::new(),
        }
    }
}

/// How peers choose their rates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CongestionControl {
    /// As nodes do.
    Hamlet,
    /// By Cubic alone, as nodes do under `HAMLET_PLAIN_CUBIC=1`.
    Cubic,
}

/// The line between a peer and the Internet. Delay, jitter and loss hold in each direction, and add to those of the links.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessLine {
    /// The propagation delay.
    pub delay_ms: f64,
    /// Further delay, uniform up to this. Packets keep their order.
    pub jitter_ms: f64,
    /// The probability that a packet is lost.
    pub loss: f64,
    /// A packet that would wait longer for the line is dropped.
    pub queue_ms: f64,
    /// The uplink, instead of the one that the links give the peer.
    pub upload: Option<Rate>,
    /// The downlink, likewise.
    pub download: Option<Rate>,
    /// A time with other rates.
    pub dip: Option<Dip>,
    /// When a bulk upload over TCP with Cubic shares the uplink.
    pub cross_traffic: Option<Span>,
}

impl Default for AccessLine {
    fn default() -> AccessLine {
        AccessLine {
            delay_ms: 0.0,
            jitter_ms: 0.0,
            loss: 0.0,
            queue_ms: 100.0,
            upload: None,
            download: None,
            dip: None,
            cross_traffic: None,
        }
    }
}

/// A time in which a line has other rates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Dip {
    /// When.
    pub during: Span,
    /// The uplink then, if it changes.
    pub upload: Option<Rate>,
    /// The downlink then, if it changes.
    pub download: Option<Rate>,
}

impl Packets {
    /// Checks all values, for a world with these settings.
    ///
    /// # Errors
    /// The fault, with its field.
    pub fn check(&self, settings: &Settings) -> Result<(), Wrong> {
        let at = |name| field("packets", name);
        wrong::within(
            at("keyframe_interval_s"),
            self.keyframe_interval_s,
            0.01,
            60.0,
        )?;
        wrong::within(at("keyframe_ratio"), self.keyframe_ratio, 1.0, 10.0)?;
        wrong::share(at("hole_punching_failure"), self.hole_punching_failure)?;
        let (keyframe, _) =
            self.segment(0, settings.parameters.segment(), settings.segment_bytes());
        let most = settings
            .parameters
            .max_segment_bytes(settings.certified_bits_per_s());
        if keyframe > most {
            let remedy = format!(
                "a segment with a keyframe would have {keyframe} bytes, and may have {most}: lower it"
            );
            return Err(Wrong::new(at("keyframe_ratio"), remedy));
        }
        self.lines(settings)
            .try_for_each(|(at, line, is_limited)| line.check(&at, is_limited))
    }

    /// Each line with its field, and whether the links limit the uplinks of its peers.
    pub(crate) fn lines(
        &self,
        settings: &Settings,
    ) -> impl Iterator<Item = (String, &AccessLine, bool)> {
        let source = (
            "packets.source".to_owned(),
            &self.source,
            settings.links.source_upload_bits_per_s.is_some(),
        );
        let is_limited = settings.links.upload != Rates::Unlimited;
        let viewers = (0..).zip(&self.viewers);
        [source].into_iter().chain(
            viewers.map(move |(number, line)| {
                (format!("packets.viewers[{number}]"), line, is_limited)
            }),
        )
    }

    /// The line of a peer of the settings.
    pub(crate) fn line(&self, peer: usize, sources: &[usize]) -> AccessLine {
        let viewer = peer - sources.iter().filter(|it| **it < peer).count();
        match viewer.checked_rem(self.viewers.len()) {
            _ if sources.contains(&peer) => self.source,
            Some(turn) => self.viewers[turn],
            None => AccessLine::default(),
        }
    }

    /// The size of a segment among those of this length and mean size, and whether it begins with a keyframe.
    pub(crate) fn segment(
        &self,
        number: u32,
        length: Duration,
        mean_bytes: usize,
    ) -> (usize, bool) {
        let group = (self.keyframe_interval_s / length.as_secs_f64())
            .round()
            .max(1.0);
        let is_keyframe = number.is_multiple_of(group as u32);
        let weight = if is_keyframe {
            self.keyframe_ratio
        } else {
            1.0
        };
        let bytes = mean_bytes as f64 * group * weight / (group - 1.0 + self.keyframe_ratio);
        (bytes.ceil() as usize, is_keyframe)
    }
}

impl AccessLine {
    /// The line with these rates, as far as it has none of its own.
    pub(crate) fn with_rates(mut self, upload: Option<u64>, download: Option<u64>) -> AccessLine {
        self.upload = self.upload.or(upload.map(|bits_per_s| Rate { bits_per_s }));
        self.download = self
            .download
            .or(download.map(|bits_per_s| Rate { bits_per_s }));
        self
    }

    fn check(&self, at: &str, is_limited: bool) -> Result<(), Wrong> {
        for (name, ms) in [
            ("delay_ms", self.delay_ms),
            ("jitter_ms", self.jitter_ms),
            ("queue_ms", self.queue_ms),
        ] {
            wrong::within(field(at, name), ms, 0.0, 10_000.0)?;
        }
        wrong::share(field(at, "loss"), self.loss)?;
        self.dip
            .unwrap_or_default()
            .during
            .check(&field(at, "dip.during"))?;
        if self.cross_traffic.is_some() && self.upload.is_none() && !is_limited {
            return Err(Wrong::new(
                field(at, "cross_traffic"),
                "it needs an uplink to fill: give this line an upload",
            ));
        }
        self.cross_traffic
            .unwrap_or_default()
            .check(&field(at, "cross_traffic"))
    }
}
