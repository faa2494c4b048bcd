//! Contributions: how many of its owed shards each member delivered. They decide whether this peer serves that member, and
//! members report them to their cluster, which evicts free riders.
//!
//! * **contribution record**: eight segments after a segment was judged, each member's slot that owed a shard of it counts
//!   as timely (within two segments), late or missing. If fewer than half of the slots delivered, the segment is skipped:
//!   the fault is with the source, the cluster or this peer. If fewer than half were timely, none counts as late. Slots of
//!   the source and of disconnected members do not count. A new member has [`ARRIVING`] to deliver its first shard. A
//!   missed trial counts as [`LOST`] shards if the member delivered nothing for 90 s, since trials are rare. A segment that
//!   this peer had to request twice does not count against a member that sent anything lately.
//! * **refusal**: a member is refused if more than a quarter of the remembered shards are missing ([`MISSES`] at least), or
//!   if fewer than [`TIMELY`] of [`REMEMBERED`] were timely; but not if the last two came and one of them was timely. A
//!   member with uplink relief only has to deliver something. A free rider that returns is refused until its last two
//!   shards came. In a small cluster, where one refusal starves a member, delivering something is enough too.
//! * **grace**: a member with a good record stops delivering → it is refused as usual, but reported only after [`GRACE`].
//!   A member whose downlink fails needs that long to ask for a pause. In a small cluster one second fills a record, even
//!   between two pauses, so there the grace lasts as long as the member has sent any shard lately.
//! * **outage**: this peer skips two segments in a row → it clears the records of members that sent anything lately, and
//!   counts them again from [`LATER`] segments after the newest. A congested source starves some relays more than others.
//!   Once refused, these could neither decode nor deliver when it has recovered.
//!
//! # How far eviction for free-riding reaches
//!
//! A cluster removes a member if the median of the other members' reports is under a quarter. To lower that median takes
//! more than half of them; so fewer than half of a cluster cannot remove a member that delivers, and if more than half are
//! honest, a member that starves them goes. A member that serves half of the others and starves the rest keeps its place;
//! to these it is a silent relay, which costs them little. A publisher that withholds a slot's shards makes its holders
//! look bad, but a segment counts only if half of the slots delivered, and it hurts the publisher's own stream.
//!
//! Reports do not bar a peer elsewhere, as they cannot be proved: a slanderer would not sign receipts. Deliveries
//! between clusters are not reported at all: each has a single receiver, so there is no majority to check a claim
//! against.
//!
//! A relay that delivers only half of its trials, half a second late, looks like one with half of the uplink that it
//! needs, and is served like it. Asking for more trials would starve those that have no more to give.

use super::{Members, StreamState, link::MEMORY};
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    cluster::command::REMEMBERED,
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    network::view::SegmentNumber,
};

/// This many shards must be missing before a member is refused.
const MISSES: u8 = 4;
/// This many of those remembered must be timely. Even a weak uplink delivers trials in time, since they are few.
const TIMELY: u32 = 8;
/// A missed trial counts as this many shards if the member delivered nothing within memory.
const LOST: u8 = 3;
/// A new member has this long to deliver its first shard: it learns later than others that it is a member, and who else
/// is.
const ARRIVING: Duration = Duration::from_secs(15);
const GRACE: Duration = Duration::from_secs(5);
/// A segment is counted this many segments after it was judged; later deliveries are of no use.
const LATER: SegmentNumber = 8;
/// Deliveries within this many segments after the judgement are timely: the relay itself may have got the shard late,
/// through other clusters, and a weak uplink serves one member after another.
const IN_TIME: SegmentNumber = 2;

/// The record of the last shards that one member owed this peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Contribution {
    /// One bit for each shard, the last one first: whether it came.
    gave: u16,
    /// The same: whether it came in time.
    timely: u16,
    owed: u8,
    /// When it joined the cluster, if it joined after this peer and has delivered nothing yet.
    arrives: Option<Time>,
    /// When it last delivered with a good record, until the grace after that is over.
    was_good: Option<Time>,
    is_relieved: bool,
    /// Whether it was evicted here for free-riding, and has not delivered since it returned.
    is_free_rider: bool,
    /// The first segment that counts after an outage.
    counts_from: SegmentNumber,
}

/// What became of a shard that a member owed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    Timely,
    Late,
    Missing,
}

impl Contribution {
    fn note(&mut self, delivery: Delivery, now: Time) {
        let gave = delivery != Delivery::Missing;
        if gave && self.arrives.is_some() {
            // Shards that it owed before do not count any more.
            self.owed = 0;
        }
        let arrives = |since: &Time| !gave && now < *since + ARRIVING;
        self.arrives = self.arrives.filter(arrives);
        self.gave = self.gave << 1 | u16::from(gave);
        self.timely = self.timely << 1 | u16::from(delivery == Delivery::Timely);
        self.owed = REMEMBERED.min(self.owed + 1);
        self.is_free_rider &= !self.gives();
        let is_good = gave && self.gave.count_zeros() < MISSES.into();
        self.was_good = is_good
            .then_some(now)
            .or(self.was_good.filter(|at| now < *at + GRACE));
    }

    /// Whether the cluster is told this record.
    fn is_reported(&self) -> bool {
        self.arrives.is_none() && !(self.was_good.is_some() && self.is_short())
    }

    /// Clears the record, and counts again from this segment on.
    pub fn excuse(&mut self, counts_from: SegmentNumber) {
        (self.gave, self.timely, self.owed) = (0, 0, 0);
        self.counts_from = counts_from;
    }

    /// Whether both of the last two shards came, and one of them in time.
    fn gives(self) -> bool {
        self.gave & 0b11 == 0b11 && self.timely & 0b11 != 0
    }

    /// Whether too many shards are missing or late.
    pub fn is_short(self) -> bool {
        if self.is_free_rider {
            return true;
        }
        if self.arrives.is_some() {
            return false;
        }
        if self.is_relieved {
            return self.owed == REMEMBERED && self.gave == 0;
        }
        let missing = self.owed.saturating_sub(self.gave.count_ones() as u8);
        let late = self.owed == REMEMBERED && self.timely.count_ones() < TIMELY;
        missing >= MISSES && missing * 4 > self.owed || late
    }

    /// Whether this peer stops serving it: it is short, and did not deliver lately either.
    fn is_refused(self) -> bool {
        self.is_short() && !self.gives()
    }
}

impl Members {
    /// How many of the last shards that a link owed were delivered, and out of how many: at most [`REMEMBERED`], and none
    /// while the member is new or in its grace period.
    pub fn contribution_of(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        link: LinkId,
    ) -> (u8, u8) {
        // In a forest members owe each other nothing, so a record could never improve.
        let is_excused =
            stream.has_forest || context.newest().is_small() && stream.gives(link, context.now);
        let contribution = self
            .contributions
            .get(link)
            .copied()
            .filter(|_| !is_excused);
        let contribution = contribution.filter(Contribution::is_reported);
        let Contribution { gave, owed, .. } = contribution.unwrap_or_default();
        (gave.count_ones() as u8, owed)
    }

    /// Counts the deliveries of the segment that was judged some time before this one.
    pub fn count_given(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        judged: SegmentNumber,
    ) {
        let recent = judged.checked_sub(IN_TIME);
        if let Some(segment) = recent.and_then(|number| stream.window.get_mut(&number)) {
            segment.timely = segment.gave;
        }
        let number = judged.checked_sub(LATER);
        let segment = number.and_then(|number| stream.window.get_mut(&number));
        let Some(segment) = segment else { return };
        let slots = std::mem::take(&mut segment.owed).without(segment.table.mine);
        let (gave, mut timely) = (segment.gave, segment.timely);
        let (silent, was_scarce) = (segment.wants.silent, segment.rounds > 1);
        let (number, table) = (segment.number, segment.table.clone());
        if slots.intersection(gave).len() * 2 < slots.len() {
            return;
        }
        if slots.intersection(timely).len() * 2 < slots.len() {
            timely = gave;
        }
        for slot in slots.iter() {
            if let Some(link) = table
                .holder(slot)
                .filter(|&link| context.links.carries_shards(link))
                && number >= self.contributions.at(link).counts_from
            {
                let delivery = match (timely.contains(slot), gave.contains(slot)) {
                    (true, _) => Delivery::Timely,
                    (false, true) => Delivery::Late,
                    (false, false) => Delivery::Missing,
                };
                if was_scarce
                    && delivery != Delivery::Timely
                    && stream.link(link).gives(context.now)
                {
                    continue;
                }
                let tried = silent.contains(slot) && delivery == Delivery::Missing;
                let lost = tried && !self.is_proven(context, &table, slot);
                for _ in 0..if lost { LOST } else { 1 } {
                    self.contributions.at(link).note(delivery, context.now);
                }
            }
        }
        self.refuse(stream, context.newest());
    }

    /// Clears the records of cluster members that may have had nothing to relay during an outage.
    pub fn excuse_outage(&mut self, stream: &StreamState, context: &PeerContext) {
        let counts_from = stream.newest.map_or(0, |newest| newest + LATER);
        for link in (0..stream.links.len()).filter(|it| stream.gives(*it, context.now)) {
            self.contributions.at(link).excuse(counts_from);
        }
        self.refuse(stream, context.newest());
    }

    /// Refuses cluster members that delivered too little.
    pub fn refuse(&mut self, stream: &StreamState, table: &SlotTable) {
        let refused = |slot: &u8| {
            let record = table
                .holder(*slot)
                .and_then(|link| self.contributions.get(link));
            record.is_some_and(|it| {
                it.is_refused() && (!table.is_small() || it.gave == 0 || it.is_free_rider)
            })
        };
        self.refused = (0..stream.n).filter(refused).collect();
    }

    /// Remembers the members of a term's last cluster that took and gave nothing. Terms may follow each other faster than
    /// clusters evict anybody.
    pub fn note_free_riders(&self, context: &mut PeerContext, old: &SlotTable) {
        for &link in &old.cluster_members {
            let record = self.contributions.get(link);
            if record.is_some_and(|record| record.is_refused() && record.gave == 0) {
                context.note_withholder(context.links.peer(link));
            }
        }
    }

    /// The slots of members that are known as free riders.
    pub fn slots_of_free_riders(&self, stream: &StreamState, table: &SlotTable) -> SlotSet {
        let is_one = |slot: &u8| {
            let record = table
                .holder(*slot)
                .and_then(|link| self.contributions.get(link));
            record.is_some_and(|it| it.is_free_rider)
        };
        (0..stream.n).filter(is_one).collect()
    }

    /// Starts new members with an empty record, and forgets former ones: members report to their cluster before the
    /// epoch in which a peer returns governs the stream.
    pub fn follow_members(&mut self, context: &PeerContext, old: &SlotTable, new: &SlotTable) {
        let is_new = |link: LinkId| !old.is_member(context.links.peer(link));
        let is_gone = |link: LinkId| !new.is_member(context.links.peer(link));
        for &link in old.cluster_members.iter().filter(|link| is_gone(**link)) {
            *self.contributions.at(link) = Contribution::default();
        }
        // All members of a new term know of it before it governs anything.
        let is_in_term = new.epoch.own.term() == old.epoch.own.term();
        let relieved = new.epoch.own.relieved_slots();
        for &link in &new.cluster_members {
            let contribution = self.contributions.at(link);
            if is_new(link) {
                *contribution = Contribution {
                    arrives: is_in_term.then_some(context.now),
                    is_free_rider: context
                        .free_riders
                        .contains(context.links.peer(link), context.now),
                    ..Contribution::default()
                };
            }
            contribution.is_relieved = !new.slots_of(link).intersection(relieved).is_empty();
        }
    }

    /// Records which members go without the newest segment, and excuses them.
    pub fn note_pauses(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        newest: SegmentNumber,
    ) {
        for &link in &context.newest().cluster_members {
            let has_paused = stream.has_paused(link, newest);
            let state = stream.link(link);
            state.paused = state.paused << 1 | u16::from(has_paused);
            let has_delivered = state.delivered.is_some_and(|at| context.now < at + MEMORY);
            if state.paused.count_ones() >= u16::BITS / 4 && has_delivered {
                self.contributions.at(link).excuse(newest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Delivery::*, *};

    fn contribution(deliveries: impl IntoIterator<Item = Delivery>) -> Contribution {
        let mut contribution = Contribution::default();
        deliveries
            .into_iter()
            .for_each(|delivery| contribution.note(delivery, Time::ZERO));
        contribution
    }

    /// Delivers one shard in `every` in time, and the others like this.
    fn one_in(every: u8, others: Delivery) -> impl Iterator<Item = Delivery> {
        (0..96).map(move |number| match number % every {
            0 => Timely,
            _ => others,
        })
    }

    #[test]
    fn a_contribution_covers_the_last_shards_owed() {
        let mut contribution = contribution((0..REMEMBERED).map(|number| match number % 4 {
            0 => Late,
            _ => Missing,
        }));
        assert_eq!(
            (contribution.gave.count_ones(), contribution.owed),
            (4, REMEMBERED)
        );
        for _ in 0..REMEMBERED - 1 {
            contribution.note(Timely, Time::ZERO);
        }
        assert_eq!(contribution.gave.count_ones(), 15);
        contribution.note(Timely, Time::ZERO);
        assert_eq!(
            (contribution.gave.count_ones(), contribution.owed),
            (16, REMEMBERED)
        );
    }

    #[test]
    fn a_cluster_member_that_delivers_nothing_is_refused_until_it_delivers_again() {
        assert!(!contribution([Missing; 3]).is_refused());
        let mut contribution = contribution([Missing; 16]);
        assert!(contribution.is_refused());
        contribution.note(Timely, Time::ZERO);
        assert!(contribution.is_refused());
        contribution.note(Timely, Time::ZERO);
        assert!(!contribution.is_refused());
        contribution.note(Missing, Time::ZERO);
        assert!(contribution.is_refused());
    }

    #[test]
    fn three_quarters_are_enough() {
        assert!(
            !contribution((0..100).map(|number| [Timely, Missing][usize::from(number % 4 == 3)]))
                .is_refused()
        );
        assert!(contribution(one_in(3, Missing)).is_refused());
    }

    #[test]
    fn a_cluster_member_that_is_mostly_late_is_refused_once_that_is_sure() {
        assert!(contribution([Late; REMEMBERED as usize]).is_refused());
        assert!(!contribution([Late; REMEMBERED as usize - 1]).is_refused());
        assert!(contribution(one_in(3, Late)).is_refused());
        assert!(!contribution(one_in(2, Late)).is_refused());
    }

    #[test]
    fn two_deliveries_of_which_one_is_timely_end_a_refusal() {
        let after = |last: [Delivery; 2]| {
            let late = [Late; REMEMBERED as usize];
            contribution(late.into_iter().chain(last)).is_refused()
        };
        assert!(!after([Timely, Late]) && !after([Late, Timely]));
        assert!(after([Timely, Missing]) && after([Missing, Timely]) && after([Late, Late]));
    }

    #[test]
    fn a_new_member_has_some_time_to_deliver_its_first_shard() {
        let arriving = Contribution {
            arrives: Some(Time::ZERO),
            ..Contribution::default()
        };
        let mut late = arriving;
        (0..20).for_each(|_| late.note(Missing, Time::ZERO));
        let mut never = late;
        assert!(!late.is_short());
        late.note(Late, Time::ZERO + ARRIVING);
        assert_eq!((late.owed, late.arrives), (1, None));
        never.note(Missing, Time::ZERO + ARRIVING);
        assert!(never.is_refused());
    }

    #[test]
    fn a_free_rider_that_returns_delivers_first() {
        let mut free_rider = Contribution {
            is_free_rider: true,
            ..Contribution::default()
        };
        for delivery in [Timely, Missing, Late, Timely] {
            assert!(free_rider.is_refused());
            free_rider.note(delivery, Time::ZERO);
        }
        assert!(!free_rider.is_refused());
        free_rider.note(Missing, Time::ZERO);
        assert!(!free_rider.is_short());
    }

    #[test]
    fn with_uplink_relief_any_delivery_is_enough() {
        let mut relieved = contribution([Late; REMEMBERED as usize]);
        relieved.is_relieved = true;
        (1..REMEMBERED).for_each(|_| relieved.note(Missing, Time::ZERO));
        assert!(!relieved.is_refused());
        relieved.note(Missing, Time::ZERO);
        assert!(relieved.is_refused());
    }

    #[test]
    fn only_a_good_record_earns_a_grace_which_ends() {
        for (delivered, has_grace) in [(16, true), (8, false)] {
            let mut record = Contribution::default();
            (0..delivered).for_each(|_| record.note(Delivery::Timely, Time::ZERO));
            (0..16).for_each(|_| record.note(Delivery::Missing, Time::ZERO + GRACE / 2));
            assert_eq!(
                (record.is_refused(), record.is_reported()),
                (true, !has_grace)
            );
            record.note(Delivery::Missing, Time::ZERO + GRACE);
            assert!(record.is_reported());
        }
    }
}
