//! Peers behind NAT, which lets in only those that they have written to.
//!
//! Of two peers behind NAT neither can dial the other. A third that both are linked with has them dial at one moment, and
//! with a symmetric NAT it forwards between them. A node's transport does the same.

use crate::{
    random::{Purpose, Randomness},
    targets::Cast,
    units,
    wrong::{self, Wrong},
};
use serde::{Deserialize, Serialize};
use std::{str::FromStr, time::Duration};

/// The most peers that may be behind NAT: somebody has to be reached.
const SHARE_MAX: f64 = 0.95;
/// How long a dial takes before a third peer is asked.
const SLOW: Duration = Duration::from_millis(1500);
/// How long two dial each other before they are content with a relay.
const PUNCHING: Duration = Duration::from_millis(1500);
/// The draws for a peer that forwards; far more than are needed.
const DRAWS: u64 = 1000;

/// The NATs of a world.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NatSettings {
    /// The share of peers behind one.
    pub share: f64,
    /// The share of those whose NAT is symmetric.
    pub own_ports: f64,
}

impl Default for NatSettings {
    fn default() -> NatSettings {
        NatSettings {
            share: 0.0,
            own_ports: 0.1,
        }
    }
}

/// The share of peers behind one.
impl FromStr for NatSettings {
    type Err = String;

    fn from_str(text: &str) -> Result<NatSettings, String> {
        units::share(text).map(|share| NatSettings {
            share,
            ..NatSettings::default()
        })
    }
}

impl NatSettings {
    pub(super) fn check(&self, at: &str) -> Result<(), Wrong> {
        wrong::within(wrong::field(at, "share"), self.share, 0.0, SHARE_MAX)?;
        wrong::share(wrong::field(at, "own_ports"), self.own_ports)
    }

    /// Whether there are none.
    pub(crate) fn is_none(&self) -> bool {
        self.share == 0.0
    }
}

/// The way between two peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    /// One of them can dial the other.
    Open,
    /// Both have to dial at once.
    Punched,
    /// This peer forwards between them.
    Relayed(u32),
}

impl Way {
    /// How much longer a link takes to come up.
    pub fn detour(self) -> Duration {
        match self {
            Way::Open => Duration::ZERO,
            Way::Punched => SLOW,
            Way::Relayed(_) => SLOW + PUNCHING,
        }
    }
}

/// Who is behind which kind of NAT.
#[derive(Clone, Debug)]
pub(super) struct Ways {
    nat: NatSettings,
    dice: Randomness,
    peers: u64,
    sources: Vec<usize>,
    /// Whether sources have forwarded a port. They have if nobody else can be reached.
    are_sources_open: bool,
    punching_failure: f64,
}

impl Ways {
    pub fn new(cast: &Cast, nat: NatSettings) -> Ways {
        let mut ways = Ways {
            nat,
            dice: Randomness::new(cast.seed, Purpose::Nat),
            peers: cast.clusters.len().max(1) as u64,
            sources: cast.sources.clone(),
            are_sources_open: false,
            punching_failure: 0.0,
        };
        ways.are_sources_open = (0..ways.peers).all(|peer| ways.is_hidden(peer));
        ways
    }

    /// Opens the sources' ports, as real ones must, and lets hole punching fail for a share of the pairs.
    pub fn refine(&mut self, punching_failure: f64) {
        (self.are_sources_open, self.punching_failure) = (true, punching_failure);
    }

    fn is_hidden(&self, peer: u64) -> bool {
        let is_open = self.are_sources_open && self.sources.contains(&(peer as usize));
        !is_open && self.dice.unit([peer, 0]) < self.nat.share
    }

    fn has_own_ports(&self, peer: u64) -> bool {
        self.dice.unit([peer, 1]) < self.nat.own_ports
    }

    /// The way between two peers, the same in both directions.
    pub fn between(&self, one: u32, other: u32) -> Way {
        let pair = [one.min(other), one.max(other)].map(u64::from);
        if self.nat.is_none() || !pair.iter().all(|&peer| self.is_hidden(peer)) {
            return Way::Open;
        }
        let [first, second] = pair;
        let fails = self.dice.unit([first, second, DRAWS]) < self.punching_failure;
        if !fails && !pair.iter().any(|&peer| self.has_own_ports(peer)) {
            return Way::Punched;
        }
        let drawn = (0..DRAWS).map(|draw| self.dice.at([first, second, draw]) % self.peers);
        let relay = drawn
            .chain(0..self.peers)
            .find(|&peer| !self.is_hidden(peer));
        Way::Relayed(relay.unwrap_or_default() as u32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cast(seed: u64, peers: usize) -> Cast {
        Cast {
            seed,
            sources: vec![0],
            clusters: vec![0; peers],
        }
    }

    #[test]
    fn symmetric_nats_never_connect_directly() {
        for seed in 0..100 {
            let ways = Ways::new(
                &cast(seed, 4),
                NatSettings {
                    share: 0.95,
                    own_ports: 1.0,
                },
            );
            match ways.between(1, 2) {
                Way::Relayed(relay) => assert_eq!(ways.between(1, relay), Way::Open, "seed {seed}"),
                way => assert_eq!(way, Way::Open, "seed {seed}"),
            }
        }
    }

    #[test]
    fn with_packets_sources_are_reachable_and_hole_punching_can_fail() {
        let mut ways = Ways::new(&cast(1, 4_000), "0.95".parse().unwrap());
        ways.refine(0.14);
        assert!((1..4_000).all(|it| ways.between(0, it) == Way::Open));
        let tried: Vec<Way> = (1..4_000)
            .map(|it| ways.between(it - 1, it))
            .filter(|it| *it != Way::Open)
            .collect();
        let percent = 100 * tried.iter().filter(|it| **it == Way::Punched).count() / tried.len();
        assert!((67..73).contains(&percent), "{percent}");
    }

    #[test]
    fn two_hidden_peers_need_a_third_one() {
        let nat = NatSettings {
            share: 0.7,
            own_ports: 0.2,
        };
        let ways = Ways::new(&cast(3, 2_000), nat);
        let mut counts = [0; 3];
        for one in 0..2_000 {
            for other in 0..one {
                let way = ways.between(one, other);
                assert_eq!(way, ways.between(other, one));
                let place = match way {
                    Way::Open => 0,
                    Way::Punched => 1,
                    Way::Relayed(relay) => {
                        assert!(!ways.is_hidden(relay.into()));
                        2
                    }
                };
                counts[place] += 1;
            }
        }
        let share = |place: usize| f64::from(counts[place]) / 1_999_000.0;
        // 1 - 0.7²; 0.7² · 0.8²; 0.7² · (1 - 0.8²).
        for (place, expected) in [(0, 0.51), (1, 0.31), (2, 0.18)] {
            assert!((share(place) - expected).abs() < 0.06, "{counts:?}");
        }
        let none = Ways::new(&cast(3, 400), NatSettings::default());
        assert_eq!(none.between(1, 2), Way::Open);
    }
}
