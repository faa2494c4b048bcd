//! Votes of operators to add or remove peers.
//!
//! - **operator motions**: `f + 1` members vote to add a peer, or to remove one → that happens with the next epoch.

use super::{ClusterState, Shared};
use crate::{
    base::identity::PeerId,
    cluster::{
        command::Motion,
        entry::{Act, Answer, MembershipChange, Void},
    },
};
use hamlet_consensus::epoch::Height;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most open motions of one member.
const MAX_MOTIONS: usize = 4;

/// A motion that has too few votes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenMotion {
    motion: Motion,
    /// The member that moved it.
    mover: PeerId,
    /// The members that voted for it.
    by: BTreeSet<PeerId>,
}

impl ClusterState {
    /// A member votes for a motion.
    pub(super) fn vote_for_motion(
        &mut self,
        height: Height,
        by: PeerId,
        motion: Motion,
    ) -> Result<Answer, Void> {
        self.may_carry(&motion)?;
        let needed = self.needed();
        let wish = match &motion {
            Motion::Add(card) => MembershipChange::Add(card.peer),
            Motion::Remove(peer) => MembershipChange::Remove(*peer),
        };
        let motions = &mut self.shared.motions;
        let known = motions.iter().position(|open| open.motion == motion);
        let place = match known {
            Some(place) => place,
            None if motions.iter().filter(|open| open.mover == by).count() >= MAX_MOTIONS => {
                return Err(Void::Busy);
            }
            None => {
                motions.push(OpenMotion {
                    motion,
                    mover: by,
                    by: BTreeSet::new(),
                });
                motions.len() - 1
            }
        };
        if !motions[place].by.insert(by) {
            return Err(Void::Already);
        }
        let supporters = motions[place].by.len();
        // Otherwise whoever orders the log could choose the members by their next slots.
        if supporters >= needed && !self.is_fixed() {
            let open = self.shared.motions.remove(place);
            self.carry(open.motion);
        }
        Ok(self.enter(
            height,
            Act::Wanted {
                by,
                wish,
                supporters: supporters as u8,
                needed: needed as u8,
            },
        ))
    }

    /// Carries out a motion with the next epoch.
    fn carry(&mut self, motion: Motion) {
        match motion {
            Motion::Add(card) => {
                self.shared.joining.insert(card.peer, *card);
            }
            Motion::Remove(peer) => self.let_go(peer),
        }
    }

    /// Carries out motions with the next epoch that got enough votes too late for this one.
    pub(super) fn carry_late_motions(&mut self) {
        let needed = self.needed();
        for open in std::mem::take(&mut self.shared.motions) {
            match open.by.len() >= needed {
                true if self.may_carry(&open.motion).is_ok() => self.carry(open.motion),
                true => {}
                false => self.shared.motions.push(open),
            }
        }
    }

    /// Whether a motion could be carried out.
    pub(super) fn may_carry(&self, motion: &Motion) -> Result<(), Void> {
        let Shared {
            members,
            joining,
            leaving,
            ..
        } = &self.shared;
        let is_member = members.binary_search(&motion.peer()).is_ok();
        let next = self.next_size();
        match motion {
            Motion::Add(card) => {
                let leaves = leaving.contains(&card.peer);
                let known = is_member && !leaves || joining.get(&card.peer) == Some(&**card);
                let valid = || card.is_valid(self.constants.network, &*self.constants.verifier);
                match () {
                    () if known || leaves => Err(Void::Already),
                    () if next >= usize::from(self.constants.parameters.n) => Err(Void::Full),
                    () if self.is_barred(card.peer) => Err(Void::Barred),
                    () if !valid() => Err(Void::Card),
                    () => Ok(()),
                }
            }
            Motion::Remove(peer) => match () {
                () if !is_member || leaving.contains(peer) => Err(Void::Already),
                () if self.ledger.is_parting(*peer) => Err(Void::Already),
                () if next <= 1 || self.has_one_replica() => Err(Void::Last),
                () => Ok(()),
            },
        }
    }

    /// Forgets votes of members that are not in the next epoch, and motions that are carried out.
    pub(super) fn forget_motions(&mut self, members: &[PeerId]) {
        let is_member = |peer: &PeerId| members.binary_search(peer).is_ok();
        self.shared.motions.retain_mut(|open| {
            open.by.retain(is_member);
            let remove = matches!(open.motion, Motion::Remove(_));
            !open.by.is_empty() && is_member(&open.motion.peer()) == remove
        });
    }
}
