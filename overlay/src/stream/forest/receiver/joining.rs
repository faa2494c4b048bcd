//! A newcomer asks for recent digests, to find a keyframe.
//!
//! It asks a parent that has delivered, or else those that decode the stream, in turn. If nobody does, it asks the source for a
//! few seconds: that may have published just before the links came up.

use super::{DEADLINE, Receiver, Shared};
use crate::{
    base::time::{Duration, Time},
    context::links::LinkId,
    message::Notice,
};

/// For this long after the source has become a parent. It does not answer if it has nothing, and a request may be lost.
const ASKS_SOURCE: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Joining {
    /// The parent that was asked last, and whether it had delivered.
    asked: Option<(LinkId, bool)>,
    again_at: Time,
    since: Option<Time>,
}

impl Receiver {
    pub(super) fn ask_for_digests(&mut self, shared: &mut Shared) {
        if !shared.lacks_keyframe {
            return;
        }
        let (now, last) = (shared.now(), self.joining.asked.map(|it| it.0));
        let giver = self.grants().map(|it| it.0).find(|it| shared.gives(*it));
        let live = self.offers(now).filter(|it| it.1.decoded.is_some());
        let in_turn = live.map(|it| it.0).min_by_key(|it| Some(*it) <= last);
        let source = self.links().find(|it| shared.leads_to_source(*it));
        let joining = &mut self.joining;
        let since = *joining.since.get_or_insert(now);
        let is_new = |it: &LinkId| {
            shared.links[*it].tried.unwrap_or_default().max(since) + ASKS_SOURCE > now
        };
        let source = source.filter(is_new);
        let Some(link) = giver.or(in_turn).or(source) else {
            return;
        };
        let is_better = giver.is_some() && joining.asked.is_some_and(|it| it.0 != link && !it.1);
        if joining.again_at <= now || is_better {
            (joining.asked, joining.again_at) = (Some((link, giver.is_some())), now + DEADLINE);
            let stream = shared.stream;
            shared.context.notify(link, Notice::Join { stream });
        }
    }
}
