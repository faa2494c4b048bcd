//! The speeds of peers, and the unit of simulated time.

use super::Latencies;

/// Whole nanoseconds, so that equal peers stay in step.
pub(super) type Nanos = u64;

pub(super) fn nanos(seconds: f64) -> Nanos {
    (seconds * 1e9).round() as Nanos
}

pub(super) fn seconds(time: Nanos) -> f64 {
    time as f64 / 1e9
}

/// How fast peers are. With a clock, an [`Availability`](super::Availability) counts seconds instead of rounds.
#[derive(Clone, Debug)]
pub struct Clock {
    /// The time of each peer's training step.
    pub work_s: Vec<f64>,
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
}

impl Clock {
    /// Synchronous rounds of peers with these speeds, without delays.
    pub fn new(work_s: Vec<f64>, bits_per_s: Vec<f64>) -> Clock {
        Clock {
            work_s,
            bits_per_s,
            server_bits_per_s: f64::INFINITY,
            delays_s: None,
            deadline_s: None,
            is_asynchronous: false,
            round_s: None,
        }
    }

    pub(super) fn is_sound(&self, peers: usize) -> bool {
        let mut rates = self.bits_per_s.iter().chain([&self.server_bits_per_s]);
        [self.work_s.len(), self.bits_per_s.len()] == [peers; 2]
            && (self.work_s.iter()).all(|seconds| (0.0..f64::INFINITY).contains(seconds))
            && rates.all(|rate| *rate > 0.0)
            && (self.deadline_s.iter().chain(&self.round_s))
                .all(|seconds| (1e-9..=1e9).contains(seconds))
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
