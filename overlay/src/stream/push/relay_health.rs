//! Relay health: which relays of its cluster a receiver can count on, slot by slot.
//!
//! * **delivery record**: once a segment is judged, each slot that owed this peer a shard of it counts as delivered or
//!   missed. If nothing came at all, nothing is recorded. The record is a smoothed share of misses.
//! * **silent slots**: three misses in a row from a clean record, or more than a fifth lately, make a slot silent. Its
//!   relay owes this peer only trials then, and later shards are owed instead.
//! * **slot recovery**: a silent slot is relied on again once it delivers and its share of misses is under a fifth, or
//!   after [`CLEARED`] deliveries in a row, whatever came before.
//! * **reserve shards**: for [`WARY`] segments after a slot that it relied on has missed, the receiver wants `k/16` shards
//!   more. If segments often need repair though no further slot is silent (loss, jitter), it wants one or two.
//! * **newcomer defaults**: until it has judged [`FIRST`] segments a receiver wants the largest reserve. For members that
//!   never delivered to it, it adopts the majority's view.
//! * **short source**: segments are skipped of which no shard came, as when the source drops frames → relays get their shards
//!   late too. For [`SHORT_SOURCE`] a slot counts as delivering if it has sent anything within that time.
//! * **contradicting relay**: the slots of a peer that sent something false are silent from then on.
//!
//! The record goes by the slots of the newest table. When slots are dealt anew it follows their holders.

use super::{Members, StreamState, link::MEMORY, shard_wants::reserve_max};
use crate::{
    base::{
        set::SlotSet,
        time::{Duration, Time},
    },
    context::{PeerContext, slot_table::SlotTable},
    message::ShardWants,
};
use std::sync::Arc;

/// A receiver knows its relays after this many segments.
const FIRST: u8 = 8;
/// A miss makes a receiver want a reserve for this many segments.
const WARY: u8 = 32;
const SHORT_SOURCE: Duration = Duration::from_secs(6);
/// Shares are counted in 1/1024.
const WHOLE: u16 = 1024;
/// A slot with a larger share of misses is silent; three misses from zero reach it.
const SILENT: u16 = WHOLE * 6 / 10;
/// A silent slot stays silent down to this share; three misses and a delivery are below it.
const RELIED_ON: u16 = WHOLE / 2;
/// The same for the share over a longer time.
const UNRELIABLE: u16 = WHOLE / 5;
/// This many deliveries in a row clear a silent slot; its next miss makes it silent again.
const CLEARED: u8 = 5;
/// Above these shares of repaired segments a receiver wants one, or two, shards in reserve.
const STRAIN: [u16; 2] = [WHOLE / 16, WHOLE / 4];

/// A receiver's record of the relays of its cluster.
pub(crate) struct RelayHealth {
    slots: Vec<Slot>,
    silent: SlotSet,
    strain: u16,
    /// Segments judged, up to [`FIRST`].
    judged: u8,
    /// The largest reserve that a receiver may want; newcomers do.
    reserve_max: u8,
    /// The reserve that it wants after a miss, and for how many more segments.
    reserve: u8,
    wary: u8,
    source_short_until: Time,
}

#[derive(Clone, Copy)]
struct Slot {
    /// The smoothed share of misses among the last three or so.
    misses: u16,
    /// The same among the last sixteen or so.
    misses_long: u16,
    /// How often it delivered in a row, up to [`CLEARED`].
    run: u8,
    /// When it last delivered anything, in time or not.
    gave: Option<Time>,
}

/// The record of a new holder's slot.
const BLANK: Slot = Slot {
    misses: 0,
    misses_long: 0,
    run: 0,
    gave: None,
};

impl RelayHealth {
    pub fn new(k: u8, n: u8) -> RelayHealth {
        RelayHealth {
            slots: vec![BLANK; n.into()],
            silent: SlotSet::EMPTY,
            strain: 0,
            judged: 0,
            reserve_max: reserve_max(k),
            reserve: k / 16,
            wary: 0,
            source_short_until: Time::ZERO,
        }
    }

    /// The same record after slots were dealt anew. `before` names the slot that a slot's holder had, if any.
    pub fn dealt_anew(&self, before: impl Fn(u8) -> Option<u8>) -> RelayHealth {
        let mut anew = RelayHealth {
            slots: Vec::new(),
            silent: SlotSet::EMPTY,
            ..*self
        };
        for slot in 0..self.slots.len() as u8 {
            let known =
                before(slot).and_then(|old| Some((old, *self.slots.get(usize::from(old))?)));
            anew.slots.push(known.map_or(BLANK, |(_, record)| record));
            if known.is_some_and(|(old, _)| self.silent.contains(old)) {
                anew.silent.insert(slot);
            }
        }
        anew
    }

    /// Most relays are new: the receiver goes back to a newcomer's defaults. It does not count on the `suspect` slots until
    /// they deliver a trial.
    pub fn learn_anew(&mut self, suspect: SlotSet) {
        self.judged = 0;
        self.silent = self.silent.union(suspect);
    }

    /// Records that a slot delivered a shard, in time or not.
    pub fn gave(&mut self, slot: u8, now: Time) {
        if let Some(record) = self.slots.get_mut(usize::from(slot)) {
            record.gave = Some(now);
        }
    }

    /// Whether the holder of a slot delivered something within memory. It may be silent all the same: an honest relay
    /// whose column is broken delivers too late to be relied on.
    pub fn proven(&self, slot: u8, now: Time) -> bool {
        let gave = self
            .slots
            .get(usize::from(slot))
            .and_then(|record| record.gave);
        gave.is_some_and(|at| now.since(at) < MEMORY)
    }

    /// The slots called silent.
    pub fn silent(&self) -> SlotSet {
        self.silent
    }

    /// The slots that never delivered anything and are not called silent yet.
    pub fn strangers(&self) -> SlotSet {
        let slots = (0..).zip(&self.slots);
        let strangers = slots.filter(|(_, record)| record.gave.is_none());
        let strangers: SlotSet = strangers.map(|(slot, _)| slot).collect();
        strangers.without(self.silent)
    }

    /// Whether enough segments were judged to know the relays.
    pub fn knows(&self) -> bool {
        self.judged >= FIRST
    }

    /// The wants to announce to the other members.
    pub fn wants(&self) -> ShardWants {
        let first = if self.knows() { 0 } else { self.reserve_max };
        let wary = if self.wary > 0 { self.reserve } else { 0 };
        let strained = STRAIN.iter().filter(|&&limit| self.strain > limit).count() as u8;
        ShardWants {
            silent: self.silent,
            extra: first.max(wary).max(strained).min(self.reserve_max),
            ..ShardWants::default()
        }
    }

    /// Records whether a slot delivered what it owed.
    pub fn note(&mut self, slot: u8, gave: bool) {
        let Some(record) = self.slots.get_mut(usize::from(slot)) else {
            return;
        };
        record.run = if gave { CLEARED.min(record.run + 1) } else { 0 };
        if gave {
            record.misses -= record.misses / 3;
            record.misses_long -= record.misses_long / 16;
            if record.run == CLEARED {
                record.misses_long = record.misses_long.min(UNRELIABLE);
            }
            if record.misses <= RELIED_ON && record.misses_long <= UNRELIABLE {
                self.silent.remove(slot);
            }
        } else {
            if !self.silent.contains(slot) {
                self.wary = WARY;
            }
            record.misses += (WHOLE - record.misses) / 3;
            record.misses_long += (WHOLE - record.misses_long) / 16;
            if record.misses > SILENT || record.misses_long > UNRELIABLE {
                self.silent.insert(slot);
            }
        }
    }

    /// Records whether a segment had to be repaired.
    pub fn note_repair(&mut self, repaired: bool) {
        self.judged = FIRST.min(self.judged + 1);
        self.wary = self.wary.saturating_sub(1);
        match repaired {
            true => self.strain += (WHOLE - self.strain) / 32,
            false => self.strain -= self.strain.div_ceil(32),
        }
    }

    /// Calls these slots silent, because their holder sent something false.
    pub fn distrust(&mut self, slots: SlotSet) {
        for slot in slots.iter() {
            if let Some(record) = self.slots.get_mut(usize::from(slot)) {
                *record = Slot {
                    misses: WHOLE,
                    misses_long: WHOLE,
                    ..BLANK
                };
            }
        }
        self.silent = self.silent.union(slots);
    }

    /// Relies again on all slots that have delivered lately: their misses were the receiver's own.
    pub fn excuse(&mut self, is_recent: impl Fn(Time) -> bool) {
        for (slot, record) in (0..).zip(&mut self.slots) {
            if record.gave.is_some_and(&is_recent) {
                *record = Slot {
                    gave: record.gave,
                    ..BLANK
                };
                self.silent.remove(slot);
            }
        }
    }

    /// The source seems to drop frames.
    pub fn note_short_source(&mut self, now: Time) {
        self.source_short_until = now + SHORT_SOURCE;
        self.excuse(|gave| now < gave + SHORT_SOURCE);
    }

    /// Whether the source is to blame if this slot is late.
    pub fn is_excused(&self, slot: u8, now: Time) -> bool {
        let gave = self.slots.get(usize::from(slot)).and_then(|it| it.gave);
        now < self.source_short_until && gave.is_some_and(|at| now < at + SHORT_SOURCE)
    }

    /// Clears the record of these slots, because their holder is new or came back.
    pub fn forget(&mut self, slots: SlotSet) {
        for slot in slots.iter() {
            if let Some(record) = self.slots.get_mut(usize::from(slot)) {
                *record = BLANK;
            }
        }
        self.silent = self.silent.without(slots);
    }
}

impl Members {
    /// The slots called silent.
    pub fn silent_slots(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        table: &SlotTable,
    ) -> SlotSet {
        translate(stream, context, table, self.relay_health.silent())
    }

    /// The slots of members that this peer has told that it owes them only trials.
    pub fn told_refused(&self, table: &SlotTable) -> SlotSet {
        self.told_of(table)
            .map_or(SlotSet::EMPTY, |told| told.refused)
    }

    /// Whether the holder of a slot delivered something within memory.
    pub fn is_proven(&self, context: &PeerContext, table: &SlotTable, slot: u8) -> bool {
        let now = slot_now(context, table, slot);
        now.is_some_and(|slot| self.relay_health.proven(slot, context.now))
    }

    /// The wants that were announced for segments of this table, if any.
    pub fn told_of(&self, table: &SlotTable) -> Option<ShardWants> {
        let own = table.epoch.own.wire_name();
        let told = self
            .told
            .filter(|told| told.epoch == own)
            .map(|told| told.wants);
        let before = self.told_before.filter(|(epoch, _)| *epoch == own);
        told.or(before.map(|(_, wants)| wants))
    }
}

/// Translates slots of the newest table into slots of this one.
fn translate(
    stream: &StreamState,
    context: &PeerContext,
    table: &SlotTable,
    slots: SlotSet,
) -> SlotSet {
    if tables_alike(context, table) {
        return slots;
    }
    let held = |slot: &u8| slot_now(context, table, *slot).is_some_and(|now| slots.contains(now));
    (0..stream.n).filter(held).collect()
}

/// The slot in the newest table of the peer that holds this slot, if it still holds any.
pub fn slot_now(context: &PeerContext, table: &SlotTable, slot: u8) -> Option<u8> {
    if tables_alike(context, table) {
        return Some(slot);
    }
    context.newest().slot_held_by(table.holder(slot)?)
}

/// Whether the slots of this peer's cluster are those of the newest table. Nearly always it is the same table.
pub fn tables_alike(context: &PeerContext, table: &SlotTable) -> bool {
    let newest = context.newest();
    std::ptr::eq(&**newest, table) || Arc::ptr_eq(&newest.epoch.own, &table.epoch.own)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The record of a receiver that is no newcomer.
    fn experienced() -> RelayHealth {
        let mut health = RelayHealth::new(4, 8);
        for _ in 0..FIRST {
            health.note_repair(false);
        }
        health
    }

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn three_misses_make_a_slot_silent_and_a_trial_may_clear_it() {
        let mut health = experienced();
        for _ in 0..2 {
            health.note(3, false);
        }
        assert!(health.silent().is_empty());
        health.note(3, false);
        assert_eq!(health.silent(), SlotSet::one(3));
        health.note(3, true);
        assert_eq!(health.wants(), ShardWants::default());
    }

    #[test]
    fn one_miss_in_fifty_silences_nobody() {
        let mut health = RelayHealth::new(4, 8);
        for segment in 0..10_000u64 {
            health.note(1, segment % 50 != 0);
            assert!(health.silent().is_empty());
        }
    }

    #[test]
    fn an_unreliable_relay_is_not_relied_on() {
        for every in 2..=4 {
            let mut health = experienced();
            let mut relied_on = 0;
            for segment in 0..400u64 {
                relied_on += u64::from(!health.silent().contains(3));
                health.note(3, segment % every == 0);
            }
            assert!(relied_on < 20, "every {every}th: {relied_on}");
        }
    }

    #[test]
    fn a_relay_that_becomes_reliable_is_relied_on_again() {
        let mut health = experienced();
        for _ in 0..100 {
            health.note(3, false);
        }
        for _ in 0..CLEARED {
            health.note(3, true);
        }
        assert!(health.silent().is_empty());
        health.note(3, false);
        assert!(!health.silent().is_empty());
    }

    #[test]
    fn experience_follows_the_holders_when_slots_are_dealt_anew() {
        let mut health = experienced();
        for _ in 0..3 {
            health.note(3, false);
        }
        health.gave(5, at(1));
        // The holder of slot 3 has 0 and 6 now, that of 5 has 3; the others are new.
        let anew = health.dealt_anew(|slot| match slot {
            0 | 6 => Some(3),
            3 => Some(5),
            _ => None,
        });
        assert_eq!(anew.silent(), [0, 6].into_iter().collect());
        assert!(anew.proven(3, at(2)) && !anew.proven(5, at(2)));
        assert!(anew.knows());
    }

    #[test]
    fn a_reserve_is_wanted_for_a_while_after_a_miss_but_not_for_silent_slots() {
        let mut health = RelayHealth::new(16, 32);
        let mut reserves = |segments, gave| -> Vec<u8> {
            let judge = |_| {
                health.note(3, gave);
                health.note_repair(false);
                health.wants().extra
            };
            (0..segments).map(judge).collect()
        };
        assert_eq!(reserves(FIRST, true).last(), Some(&0));
        let missed = reserves(2 * WARY, false);
        let (first, last) = missed.split_at(usize::from(WARY) + 1);
        assert!(first.iter().all(|&reserve| reserve == 1), "{missed:?}");
        assert!(last.iter().all(|&reserve| reserve == 0), "{missed:?}");
    }

    #[test]
    fn frequent_repairs_ask_for_a_reserve() {
        let mut health = RelayHealth::new(4, 8);
        for segment in 0..400 {
            health.note_repair(segment % 8 == 0);
        }
        assert_eq!(health.wants().extra, 1);
        for _ in 0..400 {
            health.note_repair(false);
        }
        assert_eq!(health.wants().extra, 0);
    }
}
