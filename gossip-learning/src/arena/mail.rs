//! Models on their way to asynchronous peers, and those that wait to be merged.

use super::{
    Arena,
    arrival::Arrival,
    clock::{Nanos, nanos, seconds},
    flight::Letter,
};
use serde::{Deserialize, Serialize};
use std::{cmp::Reverse, ops::RangeInclusive};

/// The models for one peer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Mailbox {
    /// Each with the time of its arrival.
    pub letters: Vec<(Nanos, Letter)>,
    /// Until when the peer's downlink is busy.
    pub busy_until: Nanos,
}

impl Arena {
    /// Sends a model of so many `bytes` whose training has just ended, with a `delay` in rounds beside the ping. It arrives when both the upload
    /// and the download are through. A downlink takes one model after another, and drops what would wait for over a median step.
    pub(super) fn mail(&mut self, letter: Letter, delay: f64, bytes: u64) {
        let (Some(clock), Letter { from, to, .. }) = (&self.options.clock, letter) else {
            return;
        };
        if self.options.is_buffered() {
            // It arrives as the step ends, and waits with its sender until the server comes to it.
            return self.deliver_to(from, 0, letter);
        }
        let timeline = &self.timeline;
        let step = timeline.steps[from as usize];
        let sent = self.after(
            from,
            step.due,
            step.rest() * u64::from(!step.keeps_training()),
        );
        let began = step.due.min(sent.saturating_sub(step.upload));
        let began = began.max(timeline.mailboxes[to as usize].busy_until);
        let received = began.saturating_add(nanos(clock.transfer_s(to, bytes)));
        let way = nanos(clock.delay_s(from, to) + delay * seconds(timeline.round));
        let arrival = sent.max(received).saturating_add(way);
        let is_online = match &self.options.availability {
            Some(trace) => trace.is_online_at(to, seconds(arrival.saturating_sub(1))),
            None => arrival > self.round_end() || self.is_online(to),
        };
        let is_dropped = is_online && began > step.due.saturating_add(timeline.usual);
        self.time.dropped += u64::from(is_dropped);
        if is_dropped || !is_online || arrival == Nanos::MAX {
            return self.flight.release(&letter);
        }
        self.timeline.mailboxes[to as usize].busy_until = received;
        self.deliver_to(to, arrival, letter);
    }

    fn deliver_to(&mut self, peer: u32, arrival: Nanos, letter: Letter) {
        if self.pace.out_of_turn.binary_search(&letter.from).is_ok() {
            self.traffic.refused += 1;
            return self.flight.release(&letter);
        }
        self.timeline.mailboxes[peer as usize]
            .letters
            .push((arrival, letter));
    }

    /// Adds to `came` what has arrived at these peers by the time that each is due: of each sender the newest model, so that a fast
    /// peer has no more weight in a merge than others.
    pub(super) fn collect_mail(&mut self, peers: &[u32], came: &mut Vec<Arrival>) {
        let mut arrived = Vec::new();
        for &peer in peers {
            self.take_mail(peer, self.timeline.steps[peer as usize].due, &mut arrived);
            arrived.sort_unstable_by_key(|(arrival, it)| (it.slot, it.from, Reverse(*arrival)));
            arrived.dedup_by_key(|(_, it)| (it.slot, it.from));
            came.extend(arrived.drain(..).map(|(_, letter)| Arrival::from(letter)));
        }
    }

    /// Moves what has arrived at a peer `by` some time to an empty list. The models keep their places in the pool until the next is sent.
    pub(super) fn take_mail(&mut self, peer: u32, by: Nanos, arrived: &mut Vec<(Nanos, Letter)>) {
        let letters = &mut self.timeline.mailboxes[peer as usize].letters;
        arrived.extend(letters.extract_if(.., |(arrival, _)| *arrival <= by));
        (arrived.iter()).for_each(|(_, letter)| self.flight.release(letter));
    }

    /// Discards what arrives at a peer `during` some time.
    pub(super) fn miss_mail(&mut self, peer: u32, during: RangeInclusive<Nanos>) {
        let letters = &mut self.timeline.mailboxes[peer as usize].letters;
        let missed = letters.extract_if(.., |(arrival, _)| during.contains(arrival));
        missed.for_each(|(_, letter)| self.flight.release(&letter));
    }
}
