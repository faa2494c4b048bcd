//! **Block proposal**.

use super::{OPEN_BLOCKS, Replica, synchrony::Judgement};
use crate::{
    application::Application,
    block::{BlockId, SoundBlock},
    certificate::Certificate,
    command::{Command, CommandId},
    epoch::View,
    message::MAX_CERTIFICATES,
};
use std::collections::BTreeSet;

impl<A: Application> Replica<A> {
    /// Proposes a block, if this member leads its view, has not voted there, and has a reason.
    pub(super) fn propose(&mut self) {
        let view = self.view;
        if self.epoch.leader(view) != self.me || self.recovering {
            return;
        }
        let voted =
            (self.views.get(&view)).is_some_and(|open| open.own.first().is_some() || open.given_up);
        if self.now < self.may_propose_at() || !self.is_voting_time() || !self.may_vote_in(view) {
            return;
        }
        let is_late = self.timing.is_late(self.now);
        if voted || !is_late && (!self.timing.fresh || self.now < self.proposal_due()) {
            return;
        }
        self.timing.fresh = false;
        let parent = self.best_parent(view);
        let Some(parent) = parent.filter(|parent| self.judge(*parent, view) == Judgement::Good)
        else {
            return;
        };
        let commands = self.pick_commands(parent);
        // Blocks are mostly committed a delay later; an empty one is for when they are not.
        let help = is_late && self.is_unsettled();
        if commands.is_empty() && !help {
            return;
        }
        let block = SoundBlock::build(&self.epoch, view, parent, commands);
        self.blocks.insert(block.id().hash, block.clone());
        self.open(view).proposal = Some(block.clone());
        self.vote_for(block);
    }

    /// The notarized block of the highest view before `view` such that all views between are void, or the last executed
    /// one.
    fn best_parent(&self, view: View) -> Option<BlockId> {
        for between in (self.floor() + 1..view).rev() {
            let open = self.views.get(&between)?;
            if let Some(block) = open.notarized_block() {
                return Some(block);
            }
            if !open.is_void() {
                return None;
            }
        }
        Some(self.log.tip())
    }

    /// The lowest view after the last notarized block whose nullification is missing here: a member that came past it
    /// by a later certificate does not get that one unless it asks. Or the view of that block, if its proposal is
    /// missing and it can therefore neither be settled nor passed over.
    pub(super) fn first_gap(&self) -> Option<View> {
        let mut gap = None;
        for between in (self.floor() + 1..self.view).rev() {
            let open = self.views.get(&between);
            if open.is_some_and(|open| open.notarized_block().is_some()) {
                return gap.or(self.lacks_proposal(between).then_some(between));
            }
            if open.is_none_or(|open| !open.is_void()) {
                gap = Some(between);
            }
        }
        gap
    }

    /// The certificates that allow a block of `view` to stand on this parent.
    pub(super) fn justification(&self, parent: BlockId, view: View) -> Vec<Certificate> {
        let notarization = if parent == self.log.tip() {
            self.log.tip_certificate()
        } else {
            (self.views.get(&parent.view)).and_then(|open| open.notarization_of(parent))
        };
        let nullifications = (self.views.range(parent.view + 1..view).rev())
            .filter_map(|(_, open)| open.nullified.as_ref());
        (notarization.into_iter().chain(nullifications))
            .take(MAX_CERTIFICATES)
            .cloned()
            .collect()
    }

    /// Waiting commands that are in no ancestor of the new block.
    fn pick_commands(&mut self, parent: BlockId) -> Vec<Command> {
        if self.pool.is_empty() {
            return Vec::new();
        }
        let full = |block: &&SoundBlock| !block.command_ids().is_empty();
        if self.open_chain(parent).filter(full).count() >= OPEN_BLOCKS {
            return Vec::new();
        }
        let taken: BTreeSet<CommandId> = (self.open_chain(parent))
            .flat_map(|block| block.command_ids().iter().copied())
            .collect();
        self.pool.pick(&taken)
    }

    /// The blocks from `block` down to the last executed one, as far as they are here.
    pub(super) fn open_chain(&self, block: BlockId) -> impl Iterator<Item = &SoundBlock> {
        let mut at = block;
        std::iter::from_fn(move || {
            let block = (at.height > self.log.height()).then(|| self.blocks.get(&at.hash))??;
            at = block.parent();
            Some(block)
        })
    }

    /// Whether notarized blocks hold commands that wait to be executed, or one of them is not here; then it is asked
    /// for. Their commands wait here from now on, also if this member voted for something else. If only some members
    /// waited for them, they could never rest.
    pub(super) fn is_unsettled(&mut self) -> bool {
        let tip = (self.views.values().rev()).find_map(|open| open.notarized_block());
        let Some(tip) = tip.filter(|tip| tip.height > self.log.height()) else {
            return false;
        };
        let chain: Vec<SoundBlock> = self.open_chain(tip).cloned().collect();
        let next = chain.last().map_or(tip, SoundBlock::parent);
        let missing = next.height > self.log.height();
        if missing {
            self.catch_up.lack(next, self.now);
        }
        let mut waiting = false;
        for block in chain {
            self.accept_commands(&block);
            waiting |= (block.command_ids().iter()).any(|id| self.pool.contains(id));
        }
        waiting || missing
    }
}
