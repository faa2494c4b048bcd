//! How long the steps of asynchronous peers last, and whose turn it is.
//!
//! Under a defence each sender has one **turn** in each median step, as it has one in a round on a live node. Faster honest peers
//! wait for it, and slower ones send their merged model while they train. What others send out of turn takes its time on the receiver's
//! downlink, and is refused. So speed gives nobody more votes.

use super::{
    Arena, World,
    clock::{Nanos, nanos},
};

/// What follows from the clock and the defence, and is not stored.
#[derive(Clone, Debug, Default)]
pub(super) struct Pace {
    /// How much longer than the median step a peer of median speed would train with the most rows.
    pub surplus: Nanos,
    pub has_turns: bool,
    /// The senders of this tick that are out of turn, ascending.
    pub out_of_turn: Vec<u32>,
}

impl Arena {
    /// The length of a whole step.
    pub(super) fn pace(&self) -> Nanos {
        let surplus = self.pace.surplus.saturating_mul(self.planes.len() as u64);
        self.timeline.usual.saturating_add(surplus)
    }

    /// How many median steps a [whole one](super::Staleness::Normalised) lasts, and how many a round does. Both are 1 in synchronous
    /// rounds, and before the first round.
    pub fn step_lengths(&self) -> (f64, f64) {
        let in_steps = |time: Nanos| time.max(1) as f64 / self.timeline.usual.max(1) as f64;
        (in_steps(self.pace()), in_steps(self.timeline.round))
    }

    /// The times in which a peer would train and upload at an honest pace.
    pub(super) fn efforts(&self, peer: u32, world: World<'_>) -> (Nanos, Nanos) {
        let Some(clock) = &self.options.clock else {
            return (0, 0);
        };
        let (slots, receivers) = (self.planes.len() as u64, self.fanout(peer, world) as u64);
        let transfer = nanos(clock.transfer_s(peer, self.message_bytes()));
        let work_s = clock.work_s[peer as usize];
        let mut work = nanos(work_s).max((work_s > 0.0).into());
        if self.options.is_buffered() {
            // Its step begins with a download.
            let delays_s = clock.delay_s(self.server(), peer) + clock.delay_s(peer, self.server());
            work = work.saturating_add(nanos(
                clock.transfer_s(peer, self.download_bytes()) + delays_s,
            ));
        }
        let upload = self.own.uploads.get(peer as usize).copied();
        (
            work.saturating_mul(slots),
            upload.unwrap_or(transfer.saturating_mul(slots * receivers)),
        )
    }

    /// A time at the pace of this peer.
    pub(super) fn hastened(&self, peer: u32, time: Nanos) -> Nanos {
        match &self.options.clock {
            Some(clock) if self.byzantine[peer as usize] && clock.attack_pace != 1.0 => {
                (time as f64 / clock.attack_pace).ceil() as Nanos
            }
            _ => time,
        }
    }

    /// The length of a peer's step with these efforts.
    pub(super) fn length(
        &self,
        peer: u32,
        (work, upload): (Nanos, Nanos),
        world: World<'_>,
    ) -> Nanos {
        let busy = work.saturating_add(upload);
        let waits = self.pace.has_turns && !self.byzantine[peer as usize];
        // One that has nothing to learn that takes time passes models on at the usual pace.
        let is_idle = busy == 0 || world.partition.rows(peer as usize).is_empty();
        let least = self.timeline.usual * u64::from(waits || is_idle);
        self.hastened(peer, busy.max(least))
    }

    /// Notes which of these `senders` are out of turn: a turn is the step in which a median one ends.
    pub(super) fn check_turns(&mut self, senders: &[u32], world: World<'_>) {
        let turn = self.timeline.usual;
        let is_early = |peer: &u32| {
            let length = self.length(*peer, self.efforts(*peer, world), world);
            let due = self.timeline.steps[*peer as usize].due;
            length < turn && due.saturating_sub(length) / turn == due / turn
        };
        let senders = senders.iter().copied().filter(|_| self.pace.has_turns);
        let mut early: Vec<u32> = senders.filter(is_early).collect();
        early.sort_unstable();
        self.pace.out_of_turn = early;
    }
}
