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
    letters: Vec<(Nanos, Letter)>,
    /// Until when the peer's downlink is busy.
    busy_until: Nanos,
}

impl Arena {
    /// Sends a model whose training has just ended, with a `delay` in rounds beside the ping. It arrives when both the upload
    /// and the download are through. A downlink takes one model after another, and drops what would wait for over a median step.
    pub(super) fn mail(&mut self, letter: Letter, delay: f64) {
        let (Some(clock), Letter { from, to, .. }) = (&self.options.clock, letter) else {
            return;
        };
        let timeline = &self.timeline;
        let step = timeline.steps[from as usize];
        let sent = self.after(from, step.due, step.rest());
        let began = step.due.min(sent.saturating_sub(step.upload));
        let began = began.max(timeline.mailboxes[to as usize].busy_until);
        let received = began.saturating_add(nanos(clock.transfer_s(to, self.message_bytes())));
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
        let mailbox = &mut self.timeline.mailboxes[to as usize];
        mailbox.busy_until = received;
        mailbox.letters.push((arrival, letter));
    }

    /// Adds to `came` what has arrived at these peers by the time that each is due: of each sender the newest model, so that a fast
    /// peer has no more weight in a merge than others. The models keep their places in the pool until the next tick.
    pub(super) fn collect_mail(&mut self, peers: &[u32], came: &mut Vec<Arrival>) {
        let (timeline, mut arrived) = (&mut self.timeline, Vec::new());
        for peer in peers.iter().map(|peer| *peer as usize) {
            let (now, letters) = (
                timeline.steps[peer].due,
                &mut timeline.mailboxes[peer].letters,
            );
            arrived.extend(letters.extract_if(.., |(arrival, _)| *arrival <= now));
            arrived
                .iter()
                .for_each(|(_, letter)| self.flight.release(letter));
            arrived.sort_unstable_by_key(|(arrival, it)| (it.slot, it.from, Reverse(*arrival)));
            arrived.dedup_by_key(|(_, it)| (it.slot, it.from));
            came.extend(arrived.drain(..).map(|(_, letter)| Arrival::from(letter)));
        }
    }

    /// Discards what arrives at a peer `during` some time.
    pub(super) fn miss_mail(&mut self, peer: u32, during: RangeInclusive<Nanos>) {
        let letters = &mut self.timeline.mailboxes[peer as usize].letters;
        let missed = letters.extract_if(.., |(arrival, _)| during.contains(arrival));
        missed.for_each(|(_, letter)| self.flight.release(&letter));
    }
}
