//! Credit: a child gets shards for as long as it shows that it gives some too.
//!
//! * **probe**: a child is new, has failed as a parent, adds many slots at once, or has got [`CREDIT`] shards since it last sent one →
//!   it is asked to return a shard. A new child gets only its [loan](Shared::loan) of shards before it answers.
//! * **refusal**: a new child leaves one probe unanswered, or another one two → it gets only one shard every [`RETRY`], and a probe.
//! * **stop**: the stream has paused or ended → its source waits for no answer, since a second probe would come too late.

use super::Shared;
use crate::{
    base::{
        set::ShardSet,
        time::{Duration, Time},
    },
    context::links::LinkId,
    network::view::SegmentNumber,
};

/// The shards that a child gets for one, so that probes cost it 2 %; and the same after it has failed as a parent.
const CREDIT: u16 = 48;
const CREDIT_AFTER_FAILURE: u16 = 6;
/// Longer than a round trip over a loaded line between continents.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// A child answers a parent's probes at most this often, so that probing earns no video.
pub(super) const PROBE_EVERY: Duration = Duration::from_millis(500);
/// A refused child costs one shard in this time.
const RETRY: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(super) struct Credit {
    /// When the child last sent a shard, and how many it has got since.
    repaid: Option<Time>,
    owed: u16,
    /// When the open probe was sent.
    probed: Option<Time>,
    /// How many before it were in vain, and when a refused child is tried again.
    unanswered: u8,
    retry_at: Time,
}

impl Credit {
    pub fn is_refused(&self, now: Time) -> bool {
        now < self.retry_at
    }

    /// It is probed with its next shard.
    pub fn call_in(&mut self) {
        self.owed = self.owed.max(CREDIT);
    }

    /// Whether it may get a shard now.
    pub fn allows(&self, shared: &Shared, link: LinkId) -> bool {
        match shared.links[link].has_failed_probes() {
            _ if shared.is_idle_source() => true,
            true => self.probed.is_none() && !self.is_refused(shared.now()),
            false => self.owed < u16::from(shared.loan()) || shared.links[link].delivered.is_some(),
        }
    }

    /// It gets a shard.
    pub fn charge(&mut self, shared: &mut Shared, link: LinkId, number: SegmentNumber, shard: u8) {
        if shared.context.links.only_watches(link) {
            return;
        }
        self.owed = self.owed.saturating_add(1);
        let is_due = self.owed
            >= if shared.avoids(link) {
                CREDIT_AFTER_FAILURE
            } else {
                CREDIT
            }
            || self.unanswered > 0
            || !shared.gives(link);
        let has_rested = self
            .repaid
            .is_none_or(|at| at + PROBE_EVERY <= shared.now());
        if is_due && has_rested && self.probed.is_none() {
            self.probed = Some(shared.now());
            shared.request(link, number, ShardSet::one(shard), true);
        }
    }

    /// Notes answers and timeouts. Returns whether shards have waited for an answer that has come.
    pub fn review(&mut self, shared: &mut Shared, link: LinkId) -> bool {
        let timeout = shared.stretched(PROBE_TIMEOUT);
        let (now, state) = (shared.now(), &mut shared.links[link]);
        if state.delivered > self.repaid {
            let before = std::mem::replace(
                self,
                Credit {
                    repaid: state.delivered,
                    ..Credit::default()
                },
            );
            return before.repaid.is_none() && before.owed >= u16::from(shared.loan());
        }
        if self.probed.take_if(|at| *at + timeout <= now).is_some() {
            self.unanswered = self.unanswered.saturating_add(1);
            if state.has_failed_probes() || self.unanswered > u8::from(state.delivered.is_some()) {
                state.fail_probes(now);
                self.retry_at = now + RETRY;
            } else {
                state.fail(now);
            }
        }
        false
    }
}
