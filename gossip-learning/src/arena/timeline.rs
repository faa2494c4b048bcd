//! Peers at their own pace.
//!
//! In a **step** a peer trains, uploads its model to all its receivers at once, and merges what has arrived by then. It waits for
//! nobody, and its time stands still while it is offline. A straggler, whose step takes at least twice the median, also merges on
//! the way, so that its model stays fresh ([`draft`](super::draft)).
//!
//! A round is a unit of time, and is divided into **ticks**. A tick takes the next event of as many peers as it can before any of
//! them has a second one, as one synchronous round among them. Times stay exact, and a trainer still gets many models in a call.

use super::{
    Arena, World,
    clock::{MOST_STEPS, Nanos, lower_median, nanos, seconds},
    draft::Draft,
    mail::Mailbox,
    turn::Desk,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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
    /// Those of the peers, and then that of a server.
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
    /// Takes the round that has begun: as one `tick` if it is synchronous. A tick finds on the desk who sends and who merges.
    pub(super) fn in_ticks<E>(
        &mut self,
        world: World<'_>,
        desk: &mut Desk,
        mut tick: impl FnMut(&mut Arena, &mut Desk) -> Result<(), E>,
    ) -> Result<(), E> {
        if !self.options.is_asynchronous() {
            desk.merging.clear();
            desk.merging.extend(0..self.peers() as u32);
            return tick(self, desk);
        }
        if self.timeline.steps.is_empty() {
            self.start_timeline(world);
        }
        if self.timeline.steps[0].part == 0 {
            (0..self.peers() as u32).for_each(|peer| self.go_on(peer, world));
        }
        let offline = (0..self.peers() as u32).filter(|peer| !self.is_online(*peer));
        let offline: Vec<u32> = offline.collect();
        if self.sessions.is_some() {
            offline.iter().for_each(|peer| self.sit_out(*peer));
        }
        let (mut turns, end) = ([&desk.order[..], &offline].concat(), self.round_end());
        loop {
            if self.options.reacts() {
                turns = (0..self.peers() as u32).collect();
                turns.iter().for_each(|peer| self.wake(*peer));
            }
            let timeline = &mut self.timeline;
            let step = |peer: &u32| &timeline.steps[*peer as usize];
            turns.retain(|peer| step(peer).due <= end);
            let next_but_one = turns
                .iter()
                .map(|peer| step(peer).due.saturating_add(step(peer).part));
            let Some(mut horizon) = next_but_one.min() else {
                break;
            };
            if self.options.reacts() {
                // The first event may wake the fastest peer.
                let first = turns.iter().map(|peer| step(peer).due).min().unwrap_or(0);
                let shortest = timeline
                    .steps
                    .iter()
                    .map(|step| step.part)
                    .min()
                    .unwrap_or(0);
                horizon = first.saturating_add(shortest);
            }
            desk.merging.clear();
            (desk.merging).extend(turns.iter().filter(|peer| step(peer).due < horizon));
            desk.order.clone_from(&desk.merging);
            let takes_turn =
                |it: &Step| self.pace.has_turns && it.keeps_training() && it.upload <= it.part;
            desk.order
                .retain(|peer| step(peer).left == step(peer).uploading || takes_turn(step(peer)));
            desk.order.sort_by_key(|peer| step(peer).due);
            desk.merging.sort_unstable();
            timeline.ticks = timeline.ticks.saturating_add(1);
            self.check_turns(&desk.order, world);
            if self.route.is_some() {
                for peer in self.trained(&desk.order) {
                    self.retime(peer, self.efforts(peer, world).1);
                }
            }
            tick(self, desk)?;
            (desk.merging.iter()).for_each(|peer| self.go_on(*peer, world));
        }
        self.time.ended_s = seconds(end);
        Ok(())
    }

    /// Those of these senders whose training ends now. The others only take their [turn](super::pace).
    pub(super) fn trained(&self, senders: &[u32]) -> Vec<u32> {
        let goes_on = |peer: &u32| {
            self.timeline
                .steps
                .get(*peer as usize)
                .is_some_and(Step::keeps_training)
        };
        senders.iter().copied().filter(|it| !goes_on(it)).collect()
    }

    /// When this round ends. A peer that never comes again is due later than that.
    pub(super) fn round_end(&self) -> Nanos {
        let last = self.options.until_s().map_or(Nanos::MAX - 1, nanos);
        (self.timeline.round.saturating_mul(self.round.into())).min(last)
    }

    /// When a peer has been online for so `long` since `now`, as far as a trace tells.
    pub(super) fn after(&self, peer: u32, now: Nanos, long: Nanos) -> Nanos {
        let trace = self.options.availability.as_ref();
        let traced = trace.map_or(0, |it| nanos(it.after(peer, seconds(now), seconds(long))));
        traced.max(now.saturating_add(long))
    }

    /// Finds the median step, before anybody has begun one.
    pub(super) fn start_timeline(&mut self, world: World<'_>) {
        let owners = (0..self.peers() as u32)
            .filter(|peer| !world.partition.rows(*peer as usize).is_empty());
        let lengths = owners.map(|peer| self.efforts(peer, world));
        let lengths = lengths.map(|(work, upload)| work.saturating_add(upload));
        let median = lower_median(lengths.filter(|length| *length > 0).collect());
        let round = self
            .options
            .clock
            .as_ref()
            .and_then(|clock| clock.round_s)
            .map(nanos);
        let usual = median.or(round).unwrap_or(nanos(1.0));
        self.timeline = Timeline {
            usual,
            round: round.unwrap_or(usual),
            steps: vec![Step::default(); self.peers()],
            mailboxes: vec![
                Mailbox::default();
                self.peers() + usize::from(self.options.has_server())
            ],
            ..Timeline::default()
        };
    }

    /// Lets the step of a peer that is about to send have this `upload`: its messages were not known when it began.
    pub(super) fn retime(&mut self, peer: u32, upload: Nanos) {
        let (upload, period) = (self.hastened(peer, upload), self.timeline.usual);
        let step = &mut self.timeline.steps[peer as usize];
        if upload != step.upload {
            let rest = (step.rest().saturating_add(upload)).saturating_sub(step.upload);
            step.left = (rest / period).max((rest > 0).into());
            step.uploading = step.left;
            step.part = rest.checked_div(step.left).unwrap_or(step.part);
            step.upload = upload;
        }
    }

    /// Lets a peer begin the next part of its step, or its next step.
    fn go_on(&mut self, peer: u32, world: World<'_>) {
        let mut step = self.timeline.steps[peer as usize];
        if self.options.reacts() {
            self.own.waiting[peer as usize] = (step.left == 0 && step.part > 0).then_some(step.due);
        }
        if step.left > 0 {
            step.left -= 1;
        } else {
            let (work, upload) = self.efforts(peer, world);
            let length = self.length(peer, (work, upload), world);
            let [work, upload] = [work, upload].map(|time| self.hastened(peer, time));
            let shortest = self.timeline.usual.div_ceil(MOST_STEPS);
            self.timeline.has_throttled |= length < shortest;
            let parts = match self.options.is_buffered() || self.options.protocol.is_some() {
                true => 1,
                false => (length / self.timeline.usual).max(1),
            };
            step.part = length.max(shortest) / parts;
            step.left = parts - 1;
            step.uploading = parts - work.div_ceil(step.part).clamp(1, parts);
            step.upload = upload;
        }
        step.due = self.after(peer, step.due, step.part);
        self.timeline.steps[peer as usize] = step;
    }

    /// Plans the step of a peer that waits for a message.
    fn wake(&mut self, peer: u32) {
        if self.own.waiting[peer as usize].is_some() {
            let (begins, part) = (self.wakes_at(peer), self.timeline.steps[peer as usize].part);
            self.timeline.steps[peer as usize].due =
                begins.map_or(Nanos::MAX, |begins| self.after(peer, begins, part));
        }
    }

    /// Lets a peer miss this round, in which random churn keeps it offline.
    fn sit_out(&mut self, peer: u32) {
        let (end, timeline) = (self.round_end(), &mut self.timeline);
        let (length, due) = (timeline.round, &mut timeline.steps[peer as usize].due);
        *due = due.saturating_add(length);
        if let Some(Some(since)) = self.own.waiting.get_mut(peer as usize) {
            *since = end.max(*since);
        }
        self.miss_mail(peer, length * u64::from(self.round - 1) + 1..=end);
    }
}
