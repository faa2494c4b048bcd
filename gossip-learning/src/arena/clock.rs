//! The speeds of peers, and the unit of simulated time.

use super::{Latencies, Staleness};

/// The most steps that an asynchronous peer takes during the median one.
pub(super) const MOST_STEPS: u64 = 1000;

/// Whole nanoseconds, so that equal peers stay in step.
pub(super) type Nanos = u64;

pub(super) fn nanos(seconds: f64) -> Nanos {
    (seconds * 1e9).round() as Nanos
}

pub(super) fn seconds(time: Nanos) -> f64 {
    time as f64 / 1e9
}

pub(super) fn lower_median(mut times: Vec<Nanos>) -> Option<Nanos> {
    let middle = times.len().checked_sub(1)? / 2;
    Some(*times.select_nth_unstable(middle).1)
}

/// How fast peers are. With a clock, an [`Availability`](super::Availability) counts seconds instead of rounds.
#[derive(Clone, Debug)]
pub struct Clock {
    /// The time of each peer's training step.
    pub work_s: Vec<f64>,
    /// The rows that each peer learns from in that time.
    pub rows: Vec<f64>,
    /// The bandwidth of each peer, in either direction; it may be infinite.
    pub bits_per_s: Vec<f64>,
    /// That of a server.
    pub server_bits_per_s: f64,
    /// One-way delays, in seconds. A server is at the host that is nearest to all.
    pub delays_s: Option<Latencies>,
    /// How long the server of FedAvg waits for its clients, from the beginning of a round.
    pub deadline_s: Option<f64>,
    /// Whether each peer trains, sends and merges at its own pace. A round is then a unit of time.
    pub is_asynchronous: bool,
    /// That unit. If none is given, it is the median time in which a peer trains and sends.
    pub round_s: Option<f64>,
    /// When the run [is over](super::Arena::is_over), if not after a number of rounds.
    pub until_s: Option<f64>,
    /// How much the steps of asynchronous peers count.
    pub staleness: Staleness,
    /// How many times as fast as their speeds say Byzantine peers are, if peers are asynchronous.
    pub attack_pace: f64,
}

impl Clock {
    /// Synchronous rounds of peers with these speeds and equally many rows, without delays.
    pub fn new(work_s: Vec<f64>, bits_per_s: Vec<f64>) -> Clock {
        Clock {
            rows: vec![1.0; work_s.len()],
            work_s,
            bits_per_s,
            server_bits_per_s: f64::INFINITY,
            delays_s: None,
            deadline_s: None,
            is_asynchronous: false,
            round_s: None,
            until_s: None,
            staleness: Staleness::Normalised,
            attack_pace: 1.0,
        }
    }

    pub(super) fn is_sound(&self, peers: usize) -> bool {
        let mut rates = self.bits_per_s.iter().chain([&self.server_bits_per_s]);
        [self.work_s.len(), self.rows.len(), self.bits_per_s.len()] == [peers; 3]
            && (self.work_s.iter()).all(|seconds| (0.0..f64::INFINITY).contains(seconds))
            && rates.all(|rate| *rate > 0.0)
            && (self
                .deadline_s
                .iter()
                .chain(&self.round_s)
                .chain(&self.until_s))
            .all(|seconds| (1e-9..=1e9).contains(seconds))
    }

    /// How much longer a peer of median speed would train with the most rows than the median peer does. Nobody trains for longer
    /// than the slowest peer, so large sites with fast machines add nothing.
    pub(super) fn surplus(&self) -> Nanos {
        let most = |values: &[f64]| values.iter().copied().fold(0.0, f64::max);
        let (rows_most, slowest_s) = (most(&self.rows), most(&self.work_s));
        let median = |factor: &dyn Fn(f64) -> f64| {
            let owners = self.work_s.iter().zip(&self.rows);
            let owners = owners.filter(|(_, rows)| **rows > 0.0);
            let times = owners.map(|(work_s, rows)| nanos((work_s * factor(*rows)).min(slowest_s)));
            lower_median(times.collect()).unwrap_or(0)
        };
        median(&|rows| rows_most / rows) - median(&|_| 1.0)
    }

    /// The time that so many bytes take on the line of a peer, or of the server.
    pub(super) fn transfer_s(&self, end: u32, bytes: u64) -> f64 {
        let rate = self.bits_per_s.get(end as usize);
        8.0 * bytes as f64 / rate.unwrap_or(&self.server_bits_per_s)
    }

    pub(super) fn delay_s(&self, from: u32, to: u32) -> f64 {
        self.delays_s.as_ref().map_or(0.0, |delays| {
            let host = |end: u32| match (end as usize) < self.work_s.len() {
                true => end,
                false => delays.centre(),
            };
            delays.between(host(from), host(to))
        })
    }
}
