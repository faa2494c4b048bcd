//! Holds parents to the draw of partners, and counts the shards that come from partners.

use super::region::Region;
use crate::{ground_truth::Truth, message::Message};
use hamlet_overlay::{
    base::time::{Duration, Time},
    io::Class,
    message::Message as Wire,
    network::{
        draw::{Draw, Partnership},
        view::Epoch,
    },
    peer::Peer,
};
use std::sync::Arc;

const RULE: &str = "a parent gives at most its allowance to peers that were not drawn";
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A parent notices a new term at its next review, which may be a second away.
const TOLERATED: u8 = 2;

/// Repeats the draws of one peer.
#[derive(Default)]
pub(super) struct Referee {
    /// Those of its present and its last term, the newest last.
    draws: Vec<Draw>,
    epoch: Option<Arc<Epoch>>,
    check_at: Time,
    /// How many checks in a row have failed.
    failed: u8,
}

impl Referee {
    /// Follows the peer's view. Returns how many shards of each segment go to others than partners, if these are too many.
    fn check(&mut self, peer: &Peer, now: Time) -> Option<usize> {
        let view = peer.view();
        let (term, last) = (view.founding.term_tag(), self.draws.last().map(Draw::term));
        if last != Some(term) {
            self.draws.retain(|it| Some(it.term()) == last);
        }
        if last != Some(term) || !self.epoch.iter().any(|it| Arc::ptr_eq(it, view.newest())) {
            self.epoch = Some(view.newest().clone());
            self.draws.push(Draw::new(view, peer.id()));
        }
        if now < self.check_at || view.stream(peer.id()).is_some() {
            return None;
        }
        self.check_at = now + CHECK_EVERY;
        let strangers = peer.relations().filter(|it| {
            it.child_shards > 0
                && it.partnership != Some(Partnership::Root)
                && self
                    .draws
                    .iter()
                    .rev()
                    .all(|draw| draw.verify(it.peer).is_none())
        });
        let shards: usize = strangers.map(|it| it.child_shards).sum();
        let is_over = shards > usize::from(view.parameters.k) * 3 / 4 * view.publishers.len();
        self.failed = if is_over {
            self.failed.saturating_add(1)
        } else {
            0
        };
        (self.failed == TOLERATED + 1).then_some(shards)
    }
}

impl Region {
    /// Checks an honest peer that has just acted.
    pub(super) fn check_draw(&mut self, truth: &Truth, peer: usize) {
        let now = self.now;
        let (state, referee) = self.actor(peer).refereed();
        if let Some(shards) = referee.and_then(|it| it.check(state, now)) {
            let detail = format!("it gives them {shards} shards of each segment");
            self.violated(truth, peer, RULE, detail);
        }
    }

    /// Counts a message that comes to an honest peer, if it is a shard and that peer a member.
    pub(super) fn count_shard(
        &mut self,
        truth: &Truth,
        peer: usize,
        from: usize,
        message: &Message,
    ) {
        let is_shard = match message.class {
            Class::Live | Class::Pull => !message.frame.body.is_empty(),
            Class::Backlog => matches!(
                Wire::decode(&message.frame),
                Ok((Wire::Shard { .. } | Wire::ProvenShard { .. }, _))
            ),
            _ => false,
        };
        let receiver = self.actor(peer).peer();
        if is_shard && receiver.view().newest().own.place(receiver.id()).is_some() {
            let is_drawn = receiver.partnership(truth.directory.id(from)).is_some();
            self.ledger.shards += 1;
            self.ledger.drawn_shards += u64::from(is_drawn);
        }
    }
}
