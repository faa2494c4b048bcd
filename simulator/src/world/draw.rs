//! Holds parents to the draw of partners, and counts the shards that come from partners.

use super::region::Region;
use crate::{ground_truth::Truth, message::Message};
use hamlet_overlay::{io::Class, message::Message as Wire};

impl Region {
    /// Checks an honest peer that has just acted.
    pub(super) fn check_draw(&mut self, truth: &Truth, peer: usize) {
        let now = self.now;
        let (state, referee) = self.actor(peer).refereed();
        if let Some((rule, shards)) = referee.and_then(|it| it.check(state, now)) {
            let detail = format!("it gives them {shards} shards of each segment");
            self.violated(truth, peer, rule, detail);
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
            Class::Backlog => matches!(Wire::decode(&message.frame), Ok((Wire::Shard { .. }, _))),
            _ => false,
        };
        let receiver = self.actor(peer).peer();
        if is_shard && receiver.view().newest().own.place(receiver.id()).is_some() {
            let is_drawn = receiver.partnership(truth.directory.id(from)).is_some();
            self.shards += 1;
            self.drawn_shards += u64::from(is_drawn);
        }
    }
}
