//! Peers that leave, crash, come back, and learn of epochs.

use super::agreeing;
use super::region::Region;
use crate::{event::Event, ground_truth::Truth, machines::DiskFate, presence::How};
use hamlet_overlay::{base::time::Time, io::Input, network::view::StreamNumber};

impl Region {
    /// Enters the absences of a peer.
    pub fn enter_absences(&mut self, peer: usize) {
        let absences = self.actor(peer).absences.clone();
        for (number, away) in (0..).zip(absences) {
            let me = peer as u32;
            if self.settings.is_dynamic() && away.during.from == Time::ZERO {
                self.actor(peer).waits(number);
                self.enter(away.during.to, peer, me, Event::Returns { number });
                continue;
            }
            self.enter(away.during.from, peer, me, Event::Leaves { number });
        }
    }

    /// Lets a peer watch all streams.
    pub fn subscribe(&mut self, truth: &Truth, peer: usize) {
        for stream in self.settings.first_live_stream()..truth.sources.len() {
            self.give(truth, peer, Input::Subscribe(stream as StreamNumber));
        }
    }

    /// A peer leaves, unless it is away already.
    pub fn leave(&mut self, truth: &Truth, peer: usize, number: u32) {
        let Some(away) = self.actor(peer).absences.get(number as usize).copied() else {
            return;
        };
        if self.actor(peer).is_away() {
            return;
        }
        // A peer that is away from the start has not left.
        self.ledger.departures += u64::from(away.during.from > Time::ZERO);
        if !self.take_leave(truth, peer, number) {
            self.depart(truth, peer, number);
        }
        if away.during.to < Time::NEVER {
            self.enter(away.during.to, peer, peer as u32, Event::Returns { number });
        }
    }

    /// A peer is gone from now on.
    pub fn depart(&mut self, truth: &Truth, peer: usize, number: u32) {
        if self.actor(peer).is_away() {
            return;
        }
        let away = self.actor(peer).absences[number as usize];
        let lost = self.leave_links(peer, away.how.announced());
        self.actor(peer).leave(number, lost);
        if let How::Crashes(fate) = away.how {
            let mut dice = agreeing::tearing(&self.settings, peer, number);
            if let Some(agreeing) = &mut self.actor(peer).agreeing {
                fate.strike(&mut agreeing.disk, &mut dice);
            }
        }
        if let Some(stream) = truth.stream_of(peer) {
            let fate = match away.how {
                How::Crashes(fate) => fate,
                How::Leaves { .. } => DiskFate::Kept,
            };
            self.publishing[usize::from(stream)].stop(self.now, fate);
        }
    }

    /// A peer comes back from this absence.
    pub fn come_back(&mut self, truth: &Truth, peer: usize, number: u32) {
        let Some(lost) = self.actor(peer).come_back(number) else {
            return;
        };
        let away = self.actor(peer).absences[number as usize];
        let forgets = away.how.forgets();
        let now = self.now;
        let now = self.actor(peer).shows(now);
        let stream = truth.stream_of(peer);
        let next = stream.map_or(0, |stream| self.publishing[usize::from(stream)].next());
        let is_new = away.during.from == Time::ZERO;
        if self.settings.is_dynamic() && (forgets || is_new) {
            self.start_again(truth, peer, next);
            if is_new {
                self.ask_the_way(truth, peer);
            }
            return;
        }
        // Its place in the network is there, as it was at the founding.
        if forgets && let Some(fresh) = self.factory.peer(&truth.network, peer, now, next) {
            self.actor(peer).restart(peer as u32, fresh);
            self.invariants.restarted(peer, now);
            self.follow_epochs(truth, peer);
            self.subscribe(truth, peer);
            return;
        }
        for other in lost {
            let other = truth.directory.id(other as usize);
            self.give(truth, peer, Input::Disconnected(other));
        }
        self.give(truth, peer, Input::Wake);
        self.follow_epochs(truth, peer);
        let wanted: Vec<u32> = self.actor(peer).ends.wanted().collect();
        for other in wanted {
            self.connect(peer, other);
        }
    }

    /// Enters the moments at which a peer learns of epochs.
    pub fn enter_epochs(&mut self, truth: &Truth, peer: usize) {
        for epoch in &truth.epochs[1..] {
            let heard = epoch.heard(self.settings.seed, peer);
            self.enter(heard, peer, peer as u32, Event::Epoch);
        }
    }

    /// Lets a peer begin the epochs that it has not begun and would have heard of by now.
    pub fn follow_epochs(&mut self, truth: &Truth, peer: usize) {
        let begun = self.actor(peer).epoch;
        for (number, epoch) in truth.epochs.iter().enumerate().skip(begun + 1) {
            if epoch.heard(self.settings.seed, peer) > self.now {
                return;
            }
            self.actor(peer).epoch = number;
            let next = epoch.membership.epoch_of(peer, epoch.first.clone());
            let now = self.now;
            self.act(truth, peer, |actor, outputs| {
                actor.begin_epoch(now, next, outputs);
            });
        }
    }
}
