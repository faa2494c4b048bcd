//! When this member reports which other members withhold.

use super::{
    Agreement,
    command::LogEntry,
    entry::{Act, Reason},
    state::{ClusterState, gives_too_little},
    submitted::Submitted,
};
use crate::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
    },
    network::genesis::Parameters,
};

/// How long it waits before it reports again.
const AGAIN: Duration = Duration::from_secs(4);
/// How often it checks whether there is something to report.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// When a member may report for the first time: never, if this network does not evict silent members.
pub(super) fn first_report(parameters: &Parameters) -> Time {
    match parameters.silence_ms {
        Some(_) => Time::ZERO,
        None => Time::NEVER,
    }
}

impl Agreement {
    /// Reports the members that withhold, if these are others than the log says.
    pub(super) fn report(&mut self, withholds: impl Fn(PeerId) -> bool) {
        if self.report_at > self.now {
            return;
        }
        self.report_at = self.now + LOOK_EVERY;
        let height = self.log_height();
        if self.reported.again_at(height).max(self.quiet_until()) > self.now {
            return;
        }
        let me = self.me;
        let state = self.state().filter(|_| self.is_member());
        let Some(report) = state.and_then(|state| news(state, me, withholds)) else {
            return;
        };
        self.reported = Submitted::new(height, self.now + AGAIN);
        let command = self.say(LogEntry::Given(report));
        self.propose(self.now, &command);
    }

    /// The members that were evicted for free-riding since the last call. Evictions before this peer became a member
    /// are left out: they are long past.
    pub fn take_withholders(&mut self) -> Vec<PeerId> {
        let is_member = self.is_member();
        let Some(state) = self.state().filter(|_| is_member) else {
            self.seen_entries = None;
            return Vec::new();
        };
        let newest = state.entries().next_back().map(|entry| entry.number);
        let seen_entries = self.seen_entries.or(newest);
        let entries = state.entries().rev();
        let new = entries.take_while(|entry| Some(entry.number) > seen_entries);
        let withholders = new.filter_map(|entry| match entry.act {
            Act::Leaves {
                peer,
                why: Reason::Withheld,
            } => Some(peer),
            _ => None,
        });
        let withholders = withholders.collect();
        self.seen_entries = newest;
        withholders
    }
}

/// A member's new report, if the set of members that deliver too little has changed since its last one.
fn news(state: &ClusterState, me: PeerId, withholds: impl Fn(PeerId) -> bool) -> Option<Vec<u8>> {
    let given = |peer: &PeerId| match *peer != me && withholds(*peer) {
        true => 0,
        false => super::command::REMEMBERED,
    };
    let report: Vec<u8> = state.members().iter().map(given).collect();
    let mut members = state.members().iter().zip(&report);
    let differs = members.any(|(peer, &given)| {
        gives_too_little(given) != gives_too_little(state.given_to(me, *peer))
    });
    differs.then_some(report)
}
