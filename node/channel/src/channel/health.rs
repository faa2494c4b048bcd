//! The figures on the streamer's page, with advice on those that are bad.

use hamlet_base::diagnosis::{Diagnosis, Reason};
use hamlet_peer::config::Rate;
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, ops::Add};

/// The audience is noted this often, and this many times: for three hours.
const AUDIENCE_EVERY_MS: u64 = 15_000;
const AUDIENCE_SAMPLES: usize = 720;
/// The upload is the mean over this time.
const UPLOAD_MS: u64 = 8_000;
/// How long a shortage explains rebuffering: the minute for which a stall counts, and the time that tabs take to recover.
const AFTERMATH_MS: u64 = 75_000;

const HIGHEST_BITS_PER_S: u64 = 8_500_000;
const LONGEST_KEYFRAME_INTERVAL_MS: u64 = 2_500;
const LEAST_HEADROOM: f64 = 0.2;
const MOST_REBUFFERING: f64 = 0.1;
/// From this many tabs on, they should carry this share.
const ENOUGH_TABS: u64 = 5;
const LEAST_SAVED: f64 = 0.3;

/// The tabs at one node or more.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Delivery {
    pub tabs: u64,
    /// Those whose video has stalled in the last minute.
    pub rebuffering: u64,
    pub sent_bytes: u64,
    pub saved_bytes: u64,
}

impl Add for Delivery {
    type Output = Delivery;

    fn add(self, other: Delivery) -> Delivery {
        Delivery {
            tabs: self.tabs.saturating_add(other.tabs),
            rebuffering: self.rebuffering.saturating_add(other.rebuffering),
            sent_bytes: self.sent_bytes.saturating_add(other.sent_bytes),
            saved_bytes: self.saved_bytes.saturating_add(other.saved_bytes),
        }
    }
}

/// What is measured over time. Times are in milliseconds since 1970, and never go back.
#[derive(Default)]
pub struct Samples {
    pub audience: VecDeque<(u64, u32)>,
    sent_bytes: VecDeque<(u64, [u64; 2])>,
    short_at: Option<u64>,
    lowered_bits_per_s: Option<u64>,
    /// At the nodes that the streamer has chosen.
    pub elsewhere: Delivery,
}

impl Samples {
    pub fn note_audience(&mut self, now: u64, viewers: u32) {
        if self
            .audience
            .back()
            .is_none_or(|(at, _)| at + AUDIENCE_EVERY_MS <= now)
        {
            self.audience.push_back((now, viewers));
            self.audience
                .drain(..self.audience.len().saturating_sub(AUDIENCE_SAMPLES));
        }
    }

    /// Notes whether the uplink is short, and the lowered rate. Returns whether it was short lately, or the rate had to fall.
    pub fn note_shortage(&mut self, now: u64, is_short: bool, lowered: Option<u64>) -> bool {
        let before = std::mem::replace(&mut self.lowered_bits_per_s, lowered);
        if is_short || lowered.is_some_and(|rate| before.is_none_or(|it| rate < it)) {
            self.short_at = Some(now);
        }
        self.short_at.is_some_and(|at| now < at + AFTERMATH_MS)
    }

    /// The present rates of two counters of bytes, in bits per second; `None` unless it was asked a moment before too.
    pub fn uploads(&mut self, now: u64, sent_bytes: [u64; 2]) -> [Option<u64>; 2] {
        self.sent_bytes
            .retain(|(at, _)| now <= at + UPLOAD_MS && *at < now);
        self.sent_bytes.push_back((now, sent_bytes));
        let (at, before) = self.sent_bytes[0];
        [0, 1].map(|it| {
            (now >= at + 1000)
                .then(|| sent_bytes[it].saturating_sub(before[it]) * 8000 / (now - at))
        })
    }
}

/// A measured rate, rounded down to two digits.
pub(crate) fn rounded(bits_per_s: u64) -> Rate {
    let step = 10u64.pow(bits_per_s.max(10).ilog10() - 1);
    Rate {
        bits_per_s: bits_per_s / step * step,
    }
}

/// `None` is what cannot be known now.
#[derive(Default, Serialize)]
pub struct Health {
    pub bits_per_s: Option<u64>,
    /// The rate that tabs and players get instead, while the upload does not carry that one to all.
    pub lowered_bits_per_s: Option<u64>,
    /// The tabs and HLS players that get the low rendition, and its rate.
    pub low_tabs: usize,
    pub low_players: usize,
    pub low_bits_per_s: Option<u64>,
    pub keyframe_interval_ms: Option<u64>,
    pub upload_bits_per_s: Option<u64>,
    /// The upload limit, or the capacity that is assumed of the uplink.
    pub uplink_bits_per_s: Option<u64>,
    /// What is kept of that for connected nodes, at the least.
    pub for_nodes_bits_per_s: Option<u64>,
    /// While the uplink is short, the rate of a stream that would fit.
    pub fitting_bits_per_s: Option<u64>,
    #[serde(skip)]
    pub was_short: bool,
    /// Whether the streamer has switched the adaptive rate off.
    #[serde(skip)]
    pub is_rate_fixed: bool,
    /// Whether this node has no room for one more tab.
    pub is_full: bool,
    #[serde(skip)]
    pub refuses_players: bool,
    pub tabs_relay: bool,
    pub unreached_stun_port: Option<u16>,
    /// Why no segment numbers can be reserved.
    #[serde(skip)]
    pub store_trouble: Option<String>,
    #[serde(flatten)]
    pub delivery: Delivery,
}

/// What to do about each figure, if anything.
#[derive(Debug, Default, PartialEq, Serialize)]
pub struct Advice {
    rate: Option<String>,
    keyframes: Option<&'static str>,
    uplink: Option<&'static str>,
    audience: Option<&'static str>,
    rebuffering: Option<&'static str>,
    saved: Option<String>,
}

impl Health {
    /// The faults among its figures that no other part of the node diagnoses.
    pub fn diagnoses(&self) -> Vec<Diagnosis> {
        let advice = self.advice();
        let refused = match self.uplink_bits_per_s {
            Some(it) => format!(
                "new viewers are refused, with an upload of {}/s assumed",
                rounded(it)
            ),
            None => "new viewers are refused".to_owned(),
        };
        let found = [
            (
                Reason::HighRate,
                "the bitrate is high",
                advice
                    .rate
                    .as_deref()
                    .filter(|_| self.fitting_bits_per_s.is_none()),
            ),
            (Reason::Full, &refused, advice.audience),
            (
                Reason::Rebuffering,
                "the video of many viewers stalls",
                advice.rebuffering.filter(|_| self.delivery.rebuffering > 1),
            ),
        ];
        let found = found
            .into_iter()
            .filter_map(|(reason, says, remedy)| reason.because(says, remedy?));
        let numbers = self.store_trouble.iter().map(|why| {
            Diagnosis::of(
                Reason::NoNumbers,
                format!("the stream will stop when its reserved segment numbers are used: {why}"),
            )
        });
        found.chain(numbers).collect()
    }

    pub fn advice(&self) -> Advice {
        let Delivery {
            tabs,
            rebuffering,
            sent_bytes,
            saved_bytes,
        } = self.delivery;
        let is_tight = self.fitting_bits_per_s.is_some()
            || self
                .upload_bits_per_s
                .zip(self.uplink_bits_per_s)
                .is_some_and(|(used, all)| used as f64 > (1.0 - LEAST_HEADROOM) * all as f64);
        let saves_little = tabs >= ENOUGH_TABS
            && (saved_bytes as f64) < LEAST_SAVED * sent_bytes.saturating_add(saved_bytes) as f64;
        Advice {
            rate: match self.fitting_bits_per_s {
                Some(fitting) => Some(format!("Lower the encoder's bitrate to {} kbit/s, which your uplink carries to all.", rounded(fitting).bits_per_s.div_ceil(1000))),
                None => (self.bits_per_s > Some(HIGHEST_BITS_PER_S)).then(|| "Many viewers' lines are slower. Lower the encoder's bitrate to 6000 kbit/s.".to_owned()),
            },
            keyframes: (self.keyframe_interval_ms > Some(LONGEST_KEYFRAME_INTERVAL_MS))
                .then_some("Viewers wait this long after a loss. Set it to 1 s (OBS: Settings, Output, Output Mode: Advanced)."),
            uplink: is_tight.then_some("Pause other uploads, lower the bitrate, or add a friend's node with --with."),
            audience: self.is_full.then_some("This node is full. Raise --viewers or --upload-limit if you set them, or add a node with --with.")
                .or(self.refuses_players.then_some("Only HLS players are refused: each costs a whole stream, and the upload or the share of their IP address is used up. Send them the page's link, or raise --upload-limit if you set it.")),
            rebuffering: (rebuffering as f64 > MOST_REBUFFERING * tabs as f64).then_some(match is_tight || self.was_short {
                _ if self.is_rate_fixed => "Turn on \"Lower the bitrate\" on the admin page, so that each viewer gets a rate that plays.",
                true => "Your uplink is the likely cause. Pause other uploads, or add a friend's node with --with.",
                false => "Check the encoder for dropped frames. Otherwise the viewers' lines or devices are too slow.",
            }),
            saved: saves_little.then(|| match self.unreached_stun_port {
                _ if !self.tabs_relay => "--server-only keeps viewers from relaying to each other.".to_owned(),
                Some(port) => format!("Viewers cannot connect to each other. Forward UDP port {port}, or set --stun."),
                None => "Few viewers relay; phones do only on Wi-Fi. More can at a lower bitrate.".to_owned(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortage_explains_rebuffering_for_as_long_as_that_counts() {
        let (mut samples, mut health) = (Samples::default(), Health::default());
        health.delivery.rebuffering = 1;
        for (second, is_short, lowered, blames_uplink) in [
            (0, false, None, false),
            (1, true, None, true),
            (60, false, None, true),
            (90, false, None, false),
            (100, false, Some(1_000_000), true),
            (200, false, Some(1_300_000), false),
            (210, false, Some(1_000_000), true),
        ] {
            health.was_short = samples.note_shortage(1000 * second, is_short, lowered);
            let advice = health.advice().rebuffering.unwrap();
            assert_eq!(advice.contains("uplink"), blames_uplink, "at {second} s");
        }
    }

    #[test]
    fn a_refusal_names_the_upload_that_is_assumed() {
        let health = Health {
            refuses_players: true,
            uplink_bits_per_s: Some(8_000_000),
            ..Health::default()
        };
        let says = &health.diagnoses()[0].says;
        assert!(says.ends_with("an upload of 8Mbit/s assumed"), "{says}");
    }

    #[test]
    fn a_bad_figure_gets_advice_and_no_other_does() {
        let advised = |spoil: fn(&mut Health)| {
            let mut health = Health {
                bits_per_s: Some(6_000_000),
                keyframe_interval_ms: Some(2_000),
                upload_bits_per_s: Some(12),
                uplink_bits_per_s: Some(20),
                delivery: Delivery {
                    tabs: 10,
                    rebuffering: 1,
                    sent_bytes: 2,
                    saved_bytes: 8,
                },
                ..Health::default()
            };
            spoil(&mut health);
            let advice = serde_json::json!(health.advice());
            let given = advice
                .as_object()
                .unwrap()
                .iter()
                .filter(|(_, it)| it.is_string());
            given
                .map(|(name, _)| name.clone())
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(advised(|it| *it = Health::default()), "");
        assert_eq!(advised(|it| it.fitting_bits_per_s = Some(1)), "rate uplink");
        assert_eq!(
            advised(|it| it.keyframe_interval_ms = Some(8_000)),
            "keyframes"
        );
        assert_eq!(advised(|it| it.upload_bits_per_s = Some(17)), "uplink");
        assert_eq!(advised(|it| it.is_full = true), "audience");
        assert_eq!(advised(|it| it.refuses_players = true), "audience");
        assert_eq!(advised(|it| it.delivery.rebuffering = 2), "rebuffering");
        assert_eq!(advised(|it| it.delivery.sent_bytes = 80), "saved");
    }
}
