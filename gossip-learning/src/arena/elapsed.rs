//! Simulated seconds.
//!
//! A synchronous round lasts until its slowest peer is done. A message takes the delay between its ends, plus the time that the
//! slower end needs for all its messages of the round. If the run ends before that, the round leaves no trace but its number.

use super::{Algorithm, Arena, Clock, clock::nanos};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a clock has counted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Time {
    /// When the last round began,
    pub began_s: f64,
    /// and when it ended.
    pub ended_s: f64,
    /// When each round ended that was judged.
    pub judged_s: BTreeMap<u32, f64>,
    /// How often a client of FedAvg has missed the deadline.
    pub late: u64,
    /// Models that were dropped before a full downlink.
    pub dropped: u64,
}

impl Arena {
    /// The simulated seconds at the end of the last round; zero without a [clock](super::Options::clock).
    pub fn seconds(&self) -> f64 {
        self.time.ended_s
    }

    /// Whether the clock has come to [its end](Clock::until_s).
    pub fn is_over(&self) -> bool {
        (self.options.until_s()).is_some_and(|until_s| nanos(self.seconds()) >= nanos(until_s))
    }

    /// The simulated seconds at the end of a round that was judged, if there was a clock.
    pub fn seconds_at(&self, round: u32) -> Option<f64> {
        self.time.judged_s.get(&round).copied()
    }

    /// How often a client of FedAvg has missed the [deadline](Clock::deadline_s).
    pub fn late_clients(&self) -> u64 {
        self.time.late
    }

    /// The models that [asynchronous](Clock::is_asynchronous) peers have lost because their downlinks were full.
    pub fn dropped_models(&self) -> u64 {
        self.time.dropped
    }

    /// When the last round began, as a trace counts: in seconds with a clock, and otherwise in rounds.
    pub(super) fn beginning(&self) -> f64 {
        match self.options.clock {
            Some(_) => self.time.began_s,
            None => f64::from(self.round.saturating_sub(1)),
        }
    }

    /// Takes a `round`. A synchronous one is added to the clock, or taken back if it would end after the run.
    pub(super) fn on_the_clock<R>(&mut self, round: impl FnOnce(&mut Arena) -> R) -> R {
        let until_s = self
            .options
            .until_s()
            .filter(|_| !self.options.is_asynchronous());
        // How long a round takes shows only when its messages have been sent.
        let before = until_s.map(|until_s| (until_s, self.clone()));
        let result = round(self);
        self.time_round();
        if let Some((until_s, before)) = before
            && nanos(self.seconds()) >= nanos(until_s)
        {
            if self.seconds() > until_s * (1.0 + 1e-9) {
                *self = before;
                self.round += 1;
                self.time.began_s = self.seconds();
            }
            self.time.ended_s = until_s;
        }
        result
    }

    fn time_round(&mut self) {
        let Some(clock) = self.options.clock.as_ref().filter(|it| !it.is_asynchronous) else {
            return;
        };
        let deadline_s = clock.deadline_s.filter(|_| self.lacks_a_client());
        let took_s = deadline_s.unwrap_or_else(|| self.round_took_s(clock));
        let began_s = self.beginning();
        // A round in which nobody can do anything lasts until somebody comes.
        let trace = self.options.availability.as_ref().filter(|_| took_s == 0.0);
        let next_s = trace.and_then(|trace| trace.next_arrival(began_s).or(clock.until_s));
        self.time.ended_s = next_s.unwrap_or(began_s + took_s);
    }

    fn round_took_s(&self, clock: &Clock) -> f64 {
        let mut lines = vec![Line::default(); self.peers() + 1];
        for peer in &self.desk.order {
            lines[*peer as usize].takes_part = true;
        }
        for one in &self.transfers {
            lines[one.from as usize].sent_bytes += one.bytes;
            if one.arrives {
                lines[one.to as usize].received_bytes += one.bytes;
                lines[one.to as usize].received += 1;
            }
        }
        for one in &self.transfers {
            let (from, to) = (one.from as usize, one.to as usize);
            let mut takes_s = clock.transfer_s(one.from, lines[from].sent_bytes);
            if one.arrives {
                takes_s = takes_s.max(clock.transfer_s(one.to, lines[to].received_bytes));
                takes_s += clock.delay_s(one.from, one.to);
                lines[to].received_s = lines[to].received_s.max(takes_s);
            }
            lines[from].sent_s = lines[from].sent_s.max(takes_s);
        }
        let done_s = |(line, work_s): (&Line, &f64)| {
            let steps = match self.options.algorithm {
                Algorithm::FedAvg(_) => usize::from(line.sent_bytes > 0),
                _ if !self.settings.takes_rounds_together() => line.received,
                _ => usize::from(line.takes_part) * self.planes.len(),
            };
            let work_s = work_s * steps as f64;
            match self.options.algorithm {
                Algorithm::FedAvg(_) => line.received_s + work_s + line.sent_s,
                _ if self.options.trains_first() => work_s + line.sent_s,
                // Its step does not wait for the models of others.
                Algorithm::DPsgd => work_s.max(line.sent_s),
                _ => (line.received_s + work_s).max(line.sent_s),
            }
        };
        let peers = lines.iter().zip(&clock.work_s);
        peers.map(done_s).fold(0.0, f64::max)
    }
}

/// The messages of one peer in a round, and when the last of them is through.
#[derive(Clone, Copy, Default)]
struct Line {
    takes_part: bool,
    sent_bytes: u64,
    received_bytes: u64,
    received: usize,
    sent_s: f64,
    received_s: f64,
}
