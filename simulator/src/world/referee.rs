//! Repeats a peer's draws of partners, to hold it to them.

use hamlet_overlay::{
    base::time::{Duration, Time},
    network::{
        draw::{Draw, Partnership},
        view::Epoch,
    },
    peer::Peer,
};
use std::sync::Arc;

const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A parent notices a new term at its next review, which may be a second away.
const TOLERATED: u8 = 2;

const ALLOWANCE: &str = "a parent gives at most its allowance to peers that were not drawn";
const GUESTS: &str = "a parent gives at most four streams to all guests together";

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
    /// Follows the peer's view. Returns a rule that the peer breaks, and how many shards of each segment it gives to those peers.
    pub(super) fn check(&mut self, peer: &Peer, now: Time) -> Option<(&'static str, usize)> {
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
                && !matches!(
                    it.partnership,
                    Some(Partnership::Root | Partnership::Substitute)
                )
                && self
                    .draws
                    .iter()
                    .rev()
                    .all(|draw| draw.verify(it.peer).is_none())
        });
        let guests = peer.relations().filter(|it| {
            it.partnership == Some(Partnership::Substitute)
                || it.partnership == Some(Partnership::Guest)
                    && view.founding.cluster_of(it.peer).is_none()
        });
        let stream = usize::from(view.parameters.k) * view.publishers.len();
        let given = [
            (
                ALLOWANCE,
                strangers.map(|it| it.child_shards).sum(),
                stream * 3 / 4,
            ),
            (GUESTS, guests.map(|it| it.child_shards).sum(), stream * 4),
        ];
        let broken = given.into_iter().find(|(_, shards, most)| shards > most);
        self.failed = broken.map_or(0, |_| self.failed.saturating_add(1));
        let (rule, shards, _) = broken?;
        (self.failed == TOLERATED + 1).then_some((rule, shards))
    }
}
