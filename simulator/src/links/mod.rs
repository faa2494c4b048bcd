//! The links between peers: what they are like, what goes wrong with them, which are up, and how long a message takes.

mod ends;
mod faults;
mod geography;
mod latency;
mod loss;
mod nat;
mod rates;

pub use ends::{Ends, Offer, Silence};
pub use faults::{Fault, LinkFault, Ways};
pub use geography::Matrix;
pub use latency::Latency;
pub use loss::Loss;
pub use nat::NatSettings;
pub use rates::{Line, Rates};

use crate::{
    random::{Purpose, Randomness},
    span,
    targets::Cast,
    units::spelled,
    wrong::{self, Wrong},
};
use faults::{LinkFaults, Passage};
use hamlet_overlay::base::time::Time;
use latency::Latencies;
use loss::Losses;
use nat::Way;
use serde::{Deserialize, Serialize};
use std::{ops::RangeInclusive, time::Duration};

/// The properties of links.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LinkSettings {
    /// The one-way latency of each pair of peers.
    #[serde(deserialize_with = "spelled")]
    pub latency: Latency,
    /// Milliseconds that are added to it for each message, uniform from zero. It may change the order of messages.
    pub jitter_ms: f64,
    /// Which messages are lost.
    #[serde(deserialize_with = "spelled")]
    pub loss: Loss,
    /// After how many seconds without a sign of life a peer takes a connection for gone.
    pub silence_s: f64,
    /// The rates at which peers other than the source can send.
    #[serde(deserialize_with = "spelled")]
    pub upload: Rates,
    /// The rate at which the source can send, in bits per second; left out, any amount.
    pub source_upload_bits_per_s: Option<u64>,
    /// The rates at which peers can receive.
    #[serde(deserialize_with = "spelled")]
    pub download: Rates,
    /// The peers behind NAT.
    #[serde(
        deserialize_with = "spelled",
        skip_serializing_if = "NatSettings::is_none"
    )]
    pub routers: NatSettings,
    /// Their temporary faults.
    pub faults: Vec<LinkFault>,
}

impl Default for LinkSettings {
    fn default() -> LinkSettings {
        LinkSettings {
            latency: Latency::Uniform {
                low_ms: 20.0,
                high_ms: 100.0,
            },
            jitter_ms: 0.0,
            loss: Loss::None,
            silence_s: 10.0,
            upload: Rates::Unlimited,
            source_upload_bits_per_s: None,
            download: Rates::Unlimited,
            routers: NatSettings::default(),
            faults: Vec::new(),
        }
    }
}

impl LinkSettings {
    /// Says what is wrong with them in a world of this many peers; `at` is where they stand in the scenario.
    pub fn check(&self, at: &str, peers: usize) -> Result<(), Wrong> {
        let field = |name: &str| wrong::field(at, name);
        self.latency.check(&field("latency"))?;
        wrong::within(field("jitter_ms"), self.jitter_ms, 0.0, geography::MAX_MS)?;
        self.loss.check(&field("loss"))?;
        wrong::within(field("silence_s"), self.silence_s, 0.1, span::MAX_S)?;
        self.upload.check(&field("upload"))?;
        if let Some(bits_per_s) = self.source_upload_bits_per_s {
            Rates::Constant { bits_per_s }.check(&field("source_upload"))?;
        }
        self.download.check(&field("download"))?;
        self.routers.check(&field("routers"))?;
        for (number, fault) in self.faults.iter().enumerate() {
            fault.check(&field(&format!("faults[{number}]")), peers)?;
        }
        Ok(())
    }

    /// After how long without a sign of life a peer takes a connection for gone.
    pub(crate) fn silence(&self) -> Duration {
        span::duration(self.silence_s)
    }
}

/// The lines of a world.
#[derive(Clone, Debug)]
pub struct Lines {
    latencies: Latencies,
    /// The delay of each peer's access line; empty in a world without packets.
    access_micros: Vec<u64>,
    /// The most jitter of these.
    access_jitter_micros: Vec<u64>,
    ways: nat::Ways,
    jitter_micros: RangeInclusive<u64>,
    jitter: Randomness,
    losses: Losses,
    lost: Randomness,
    faults: LinkFaults,
}

/// The fate of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It arrives after this time.
    Arrives(Duration),
    /// It is lost on the way.
    Lost,
    /// There is no connection.
    NotConnected,
}

impl Lines {
    /// The lines between these peers, by settings that were checked.
    pub fn new(cast: &Cast, settings: &LinkSettings) -> Lines {
        let seed = cast.seed;
        let jitter = (settings.jitter_ms * 1000.0).round() as u64;
        Lines {
            latencies: Latencies::new(seed, &settings.latency),
            access_micros: Vec::new(),
            access_jitter_micros: Vec::new(),
            ways: nat::Ways::new(cast, settings.routers),
            jitter_micros: 0..=jitter,
            jitter: Randomness::new(seed, Purpose::Jitter),
            losses: Losses::new(&settings.loss),
            lost: Randomness::new(seed, Purpose::Loss),
            faults: LinkFaults::new(&settings.faults, cast),
        }
    }

    /// Adds what a world with packets has: delay and jitter of each peer's access line, and hole punching that fails for a share of the pairs.
    pub(crate) fn add_access(
        &mut self,
        delays_ms: impl Iterator<Item = (f64, f64)>,
        hole_punching_failure: f64,
    ) {
        let micros = |ms: f64| (ms * 1000.0).round() as u64;
        (self.access_micros, self.access_jitter_micros) = delays_ms
            .map(|(delay, jitter)| (micros(delay), micros(jitter)))
            .unzip();
        self.ways.refine(hole_punching_failure);
    }

    /// The least time that anything takes from one peer to another, in microseconds; at least one.
    pub fn shortest_micros(&self) -> u64 {
        self.latencies.shortest_micros() + 2 * self.access_micros.iter().min().unwrap_or(&0)
    }

    /// The latency between two peers: the same both ways.
    pub fn latency(&self, one: u32, other: u32) -> Duration {
        let access = |peer: u32| self.access_micros.get(peer as usize).unwrap_or(&0);
        let hop = |from, to| access(from) + self.latencies.micros(from, to) + access(to);
        let micros = match self.relay(one, other) {
            None => hop(one, other),
            Some(relay) => hop(one, relay) + hop(relay, other),
        };
        Duration::from_micros(micros)
    }

    /// The round trip that a handshake measures on average. Without its jitter, congestion control would take that for a queue.
    pub(crate) fn round_trip(&self, one: u32, other: u32) -> Duration {
        let access = |peer: u32| self.access_jitter_micros.get(peer as usize).unwrap_or(&0);
        self.latency(one, other) * 2
            + Duration::from_micros(access(one) + self.jitter_micros.end() + access(other))
    }

    /// The peer that forwards between two, if their NATs keep them apart.
    pub(crate) fn relay(&self, one: u32, other: u32) -> Option<u32> {
        match self.ways.between(one, other) {
            Way::Relayed(relay) => Some(relay),
            Way::Open | Way::Punched => None,
        }
    }

    /// How much longer their NATs make a link take to come up.
    pub(crate) fn detour(&self, one: u32, other: u32) -> Duration {
        self.ways.between(one, other).detour()
    }

    /// Whether messages that one peer sends now can reach another. Losses by chance do not
    /// count: connections outlive them.
    pub(crate) fn carries(&self, from: u32, to: u32, now: Time) -> bool {
        self.faults.carries(from, to, now)
    }

    /// Whether there are times in which links carry nothing.
    pub(crate) fn may_fail(&self) -> bool {
        !self.faults.is_none()
    }

    /// The fate of a message over a link: from whom, to whom, and its number there.
    pub(crate) fn fate(
        &self,
        place: [u32; 3],
        latency_micros: u32,
        bad: &mut bool,
        now: Time,
    ) -> Fate {
        let [from, to, number] = place;
        let place = place.map(u64::from);
        if !self.losses.is_none() {
            let lost = self.lost.at(place);
            if self.losses.strike(bad, crate::random::scramble(lost), lost) {
                return Fate::Lost;
            }
        }
        let mut micros = u64::from(latency_micros);
        if *self.jitter_micros.end() > 0 {
            micros += self.jitter.within(place, &self.jitter_micros);
        }
        if !self.faults.is_none() {
            match self.faults.passage(from, to, number.into(), now) {
                Passage::Free => {}
                Passage::Held(until) => micros += until.since(now).as_micros() as u64,
                Passage::Lost => return Fate::Lost,
            }
        }
        Fate::Arrives(Duration::from_micros(micros))
    }
}
