//! Peers at their own pace.
//!
//! In a **step** a peer trains, uploads its model to all its receivers at once, and merges what has arrived by then. It waits for
//! nobody, and its time stands still while it is offline. A straggler, whose step takes at least twice the median, also merges on
//! the way, so that its model stays fresh ([`draft`](super::draft)).
//!
//! A round is a unit of time, and is divided into **ticks**. A tick takes the next event of as many peers as it can before any of
//! them has a second one, as one synchronous round among them. Times stay exact, and a trainer still gets many models in a call.

use super::{
    Arena, Clock, Hooks, World,
    clock::{Nanos, nanos, seconds},
    draft::Draft,
    mail::Mailbox,
    together::Together,
    turn::Desk,
};
use crate::trainer::Trainer;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most steps that a peer takes during the median one.
pub(super) const MOST_STEPS: u64 = 1000;

/// Where all peers are in their steps. Empty before the first asynchronous round.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Timeline {
    /// The median time of a step.
    pub usual: Nanos,
    /// The length of a round.
    pub round: Nanos,
    pub ticks: u32,
    /// Whether a peer was held to [`MOST_STEPS`].
    pub has_throttled: bool,
    pub steps: Vec<Step>,
    pub mailboxes: Vec<Mailbox>,
    /// By peer and slot.
    pub drafts: BTreeMap<(u32, usize), Draft>,
}

/// The step that a peer is taking, in equal parts that each end with a merge. Only a straggler's has more than one.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Step {
    /// When its current part ends.
    pub due: Nanos,
    /// The length of a part.
    part: Nanos,
    /// The parts after the current one,
    left: u64,
    /// and those after the one in which its training ends.
    uploading: u64,
    /// The time of its upload.
    pub upload: Nanos,
}

impl Step {
    /// Whether it goes on training after its current part.
    pub fn keeps_training(&self) -> bool {
        self.left > self.uploading
    }

    /// The time that it takes after its current part.
    pub fn rest(&self) -> Nanos {
        self.left * self.part
    }
}

impl Arena {
    /// Takes all ticks of the round that has begun.
    pub(super) fn run_ticks<T: Trainer, E: From<T::Error>>(
        &mut self,
        world: World<'_>,
        (trainer, hooks): (&mut T, &mut Hooks<'_, E>),
        (desk, room): (&mut Desk, &mut Together),
        rng: &mut ChaCha8Rng,
    ) -> Result<(), E> {
        if self.timeline.steps.is_empty() {
            self.start_timeline(world);
        }
        let offline = (0..self.peers() as u32).filter(|peer| !self.is_online(*peer));
        let offline: Vec<u32> = offline.collect();
        if self.sessions.is_some() {
            offline.iter().for_each(|peer| self.sit_out(*peer));
        }
        let (mut turns, end) = ([&desk.order[..], &offline].concat(), self.round_end());
        loop {
            let timeline = &mut self.timeline;
            let step = |peer: &u32| &timeline.steps[*peer as usize];
            turns.retain(|peer| step(peer).due <= end);
            let next_but_one = turns
                .iter()
                .map(|peer| step(peer).due.saturating_add(step(peer).part));
            let Some(horizon) = next_but_one.min() else {
                break;
            };
            desk.merging.clear();
            (desk.merging).extend(turns.iter().filter(|peer| step(peer).due < horizon));
            desk.order.clone_from(&desk.merging);
            desk.order
                .retain(|peer| step(peer).left == step(peer).uploading);
            desk.order.sort_by_key(|peer| step(peer).due);
            desk.merging.sort_unstable();
            timeline.ticks = timeline.ticks.saturating_add(1);
            self.step_among_peers(world, (trainer, hooks), (desk, room), rng)?;
            (desk.merging.iter()).for_each(|peer| self.go_on(*peer, world));
        }
        self.time.ended_s = seconds(end);
        Ok(())
    }

    /// When this round ends. A peer that never comes again is due later than that.
    pub(super) fn round_end(&self) -> Nanos {
        let length = self.timeline.round;
        length.saturating_mul(self.round.into()).min(Nanos::MAX - 1)
    }

    /// When a peer has been online for so `long` since `now`, as far as a trace tells.
    pub(super) fn after(&self, peer: u32, now: Nanos, long: Nanos) -> Nanos {
        let trace = self.options.availability.as_ref();
        let traced = trace.map_or(0, |it| nanos(it.after(peer, seconds(now), seconds(long))));
        traced.max(now.saturating_add(long))
    }

    fn start_timeline(&mut self, world: World<'_>) {
        let peers = 0..self.peers() as u32;
        let lengths = peers.clone().map(|peer| self.efforts(peer, world));
        let lengths = lengths.map(|(work, upload)| work.saturating_add(upload));
        let mut lengths: Vec<Nanos> = lengths.filter(|length| *length > 0).collect();
        lengths.sort_unstable();
        let round = self
            .options
            .clock
            .as_ref()
            .and_then(|clock| clock.round_s)
            .map(nanos);
        let median = lengths.get(lengths.len().saturating_sub(1) / 2).copied();
        let usual = median.or(round).unwrap_or(nanos(1.0));
        self.timeline = Timeline {
            usual,
            round: round.unwrap_or(usual),
            steps: vec![Step::default(); self.peers()],
            mailboxes: vec![Mailbox::default(); self.peers()],
            ..Timeline::default()
        };
        peers.for_each(|peer| self.go_on(peer, world));
    }

    /// The times in which a peer trains, and uploads.
    fn efforts(&self, peer: u32, world: World<'_>) -> (Nanos, Nanos) {
        let (slots, receivers) = (self.planes.len() as u64, self.fanout(peer, world) as u64);
        let of = |clock: &Clock| {
            let transfer = nanos(clock.transfer_s(peer, self.message_bytes()));
            let work_s = clock.work_s[peer as usize];
            let work = nanos(work_s).max((work_s > 0.0).into());
            (
                work.saturating_mul(slots),
                transfer.saturating_mul(slots * receivers),
            )
        };
        self.options.clock.as_ref().map_or((0, 0), of)
    }

    /// Lets a peer begin the next part of its step, or its next step.
    fn go_on(&mut self, peer: u32, world: World<'_>) {
        let mut step = self.timeline.steps[peer as usize];
        if step.left > 0 {
            step.left -= 1;
        } else {
            let (work, upload) = self.efforts(peer, world);
            let timeline = &mut self.timeline;
            let shortest = timeline.usual.div_ceil(MOST_STEPS);
            let length = match work.saturating_add(upload) {
                // It has nothing to do that takes time, and passes models on at the usual pace.
                0 => timeline.usual,
                length => length,
            };
            timeline.has_throttled |= length < shortest;
            let parts = (length / timeline.usual).max(1);
            step.part = length.max(shortest) / parts;
            step.left = parts - 1;
            step.uploading = parts - work.div_ceil(step.part).clamp(1, parts);
            step.upload = upload;
        }
        step.due = self.after(peer, step.due, step.part);
        self.timeline.steps[peer as usize] = step;
    }

    /// Lets a peer miss this round, in which random churn keeps it offline.
    fn sit_out(&mut self, peer: u32) {
        let (end, timeline) = (self.round_end(), &mut self.timeline);
        let (length, due) = (timeline.round, &mut timeline.steps[peer as usize].due);
        *due = due.saturating_add(length);
        self.miss_mail(peer, end - length + 1..=end);
    }
}
