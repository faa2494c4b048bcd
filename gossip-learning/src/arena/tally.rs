//! Counts of what has happened in a run, to hold against what its settings asked for.

use super::Arena;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Tally {
    /// The rounds that were counted: a run from an early release has taken others before them.
    pub rounds: u32,
    pub departures: u64,
    /// The sum over rounds of the peers that were offline.
    pub offline: u64,
    pub sent: u64,
    pub lost: u64,
    /// Messages of honest peers that reached an online peer.
    pub honest: u64,
    /// Those of them that exceeded the bounds of norm or age.
    pub honest_out_of_bounds: u64,
    /// Those of them that a jury refused.
    pub honest_refused: u64,
    /// Merges by a classic rule in synchronous rounds.
    pub merges: u64,
    /// Those of them in which the rule came down to the mean.
    pub plain_merges: u64,
}

/// A share as the settings ask for it, and as it came out.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Share {
    /// By the settings.
    pub asked: f64,
    /// In the run.
    pub happened: f64,
}

/// The churn, loss and adversaries that a run has met.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Conditions {
    /// Of the peers, those that are Byzantine.
    pub byzantine: Share,
    /// Of the peers, those offline in a round, on average; under a trace with a clock, in a second.
    pub offline: Share,
    /// Of the messages, those lost on their way. Those to an offline peer do not count as lost.
    pub message_loss: Share,
    /// The number of Byzantine peers.
    pub adversaries: usize,
    /// How often a peer was online in one round and offline in the next.
    pub departures: u64,
    /// Messages that bounds, a jury or a sampler's gate refused.
    pub refused: u64,
    /// Messages of honest peers that bounds or a jury refused.
    pub refused_honest: u64,
}

impl Arena {
    /// What has happened so far, beside what was asked for.
    pub fn conditions(&self) -> Conditions {
        let (settings, tally) = (&self.settings, &self.tally);
        let adversaries = self.byzantine.iter().filter(|is| **is).count();
        let share = |asked, part: u64, whole: u64| Share {
            asked,
            happened: part as f64 / whole.max(1) as f64,
        };
        let peers = self.peers() as u64;
        let offline = match &self.options.availability {
            Some(trace) if self.options.clock.is_some() => {
                trace.offline_share(self.peers(), self.seconds())
            }
            Some(trace) => trace.offline_share(self.peers(), self.round.max(1).into()),
            None => settings.churn.map_or(0.0, |churn| 1.0 - churn.online),
        };
        Conditions {
            byzantine: share(settings.byzantine, adversaries as u64, peers),
            offline: match self.options.availability.is_some() && self.options.clock.is_some() {
                // Peers follow the trace second by second, however long rounds are.
                true => Share {
                    asked: offline,
                    happened: offline,
                },
                false => share(offline, tally.offline, peers * u64::from(tally.rounds)),
            },
            message_loss: share(settings.drop, tally.lost, tally.sent),
            adversaries,
            departures: tally.departures,
            refused: self.traffic.refused,
            refused_honest: tally.honest_out_of_bounds + tally.honest_refused,
        }
    }
}
