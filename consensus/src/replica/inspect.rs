//! A member as its driver sees it, and the state that it takes over from the epoch before.

use super::Replica;
use crate::{
    application::Application,
    certificate::Certificate,
    epoch::{Epoch, EpochConfig, Height, View},
    identity::PeerId,
    member::Member,
    time::Time,
};
use bytes::Bytes;
use std::sync::Arc;

/// How an epoch ended.
#[derive(Clone, Copy, Debug)]
pub struct Ending<'a> {
    /// The seal of its last height.
    pub seal: &'a Certificate,
    /// The state after it.
    pub snapshot: &'a Bytes,
    /// The next epochs.
    pub successors: &'a [EpochConfig],
}

impl<A: Application> Replica<A> {
    /// Its epoch.
    pub fn epoch(&self) -> &Arc<Epoch> {
        &self.epoch
    }

    /// Its position among the members.
    pub fn me(&self) -> Member {
        self.me
    }

    /// Its view.
    pub fn view(&self) -> View {
        self.view
    }

    /// The height of the last executed block.
    pub fn height(&self) -> Height {
        self.log.height()
    }

    /// The commands that wait to be ordered, as far as this member knows.
    pub fn pending(&self) -> impl Iterator<Item = &Bytes> {
        let commands = self.pool.commands();
        commands.map(|(_, command)| &command.payload)
    }

    /// The replicated state.
    pub fn application(&self) -> &A {
        &self.log.application
    }

    /// Treats these as leaders that did not propose in time: it does not wait for them.
    pub fn suspect(&mut self, peers: &[PeerId]) {
        for member in peers.iter().filter_map(|peer| self.epoch.position(*peer)) {
            self.timing.suspect(member);
        }
    }

    /// Carries over from the previous epoch the suspected leaders, and the work and failed checks charged to each member.
    /// Otherwise Byzantine members could start afresh with every epoch.
    pub(crate) fn go_on_from(&mut self, before: &Replica<A>) {
        for (was, peer) in (0..).zip(before.epoch.members()) {
            let Some(is) = self.epoch.position(*peer) else {
                continue;
            };
            self.peers.go_on(is, &before.peers, was);
            if before.timing.suspected.contains(was) {
                self.timing.suspect(is);
            }
        }
    }

    /// Announces that this member started late or is back. It reports being stuck, so the others repeat their votes of its
    /// view.
    pub fn greet(&mut self) {
        self.timing.greets = true;
    }

    /// Whether the epoch is over, so that commands are for the next.
    pub fn is_over(&self) -> bool {
        self.log.end().is_some()
    }

    /// How the epoch ended, once a quorum has sealed that.
    pub fn ending(&self) -> Option<Ending<'_>> {
        let base = self.log.base()?;
        (self.log.end() == Some(base.snapshot.height)).then(|| Ending {
            seal: &base.seal,
            snapshot: &base.snapshot.bytes,
            successors: self.log.successors(),
        })
    }

    /// A certificate of this epoch. It proves that a quorum has begun it.
    pub fn established(&self) -> Option<&Certificate> {
        (self.seals.of_start(&self.epoch))
            .or(self.log.tip_certificate())
            .or(self.log.base().map(|base| &base.seal))
    }

    /// The state that the epoch began with, unless it is its cluster's first.
    pub fn first_state(&self) -> Option<&Bytes> {
        self.log.first_state()
    }

    /// When a message of this member came last.
    pub fn last_heard(&self, member: Member) -> Option<Time> {
        self.peers.last_heard(member)
    }
}
