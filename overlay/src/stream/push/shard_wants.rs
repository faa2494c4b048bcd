//! Shard wants: the shards of every segment that a receiver wants from the other members of its cluster.

use super::{Members, StreamState, Told};
use crate::{
    base::{set::SlotSet, time::Duration},
    context::{PeerContext, links::LinkId, slot_table::SlotTable},
    message::{Notice, ShardWants},
    network::view::EpochName,
};

/// Changes are told at most this often.
const TELL_EVERY: Duration = Duration::from_millis(200);

/// The largest reserve beyond `k` that a receiver may want.
pub fn reserve_max(k: u8) -> u8 {
    (k / 8).max(1)
}

impl Members {
    /// How many shards this peer wants beyond `k`.
    pub fn reserve(&self, stream: &StreamState, context: &PeerContext) -> u8 {
        match stream.downlink.is_short(context.now) {
            true => 0,
            false => self.relay_health.wants().extra,
        }
    }

    /// Announces this peer's wants to the other members when they have changed.
    pub fn tell_wants(&mut self, stream: &mut StreamState, context: &mut PeerContext) {
        if stream.is_source(context) || stream.stopped.is_some() {
            return;
        }
        let table = context.newest_table();
        let wants = if stream.watching && !stream.has_forest {
            let mut wants = self.relay_health.wants();
            wants.extra = self.reserve(stream, context);
            wants.refused = self.refused.union(self.shed);
            let away = |link: LinkId| !context.links.carries_shards(link);
            let slots = (0..stream.n).filter(|&slot| table.holder(slot).is_some_and(away));
            let decried = self.decried.intersection(self.relay_health.strangers());
            let known = wants.silent.union(decried);
            let known = match stream.downlink.is_short(context.now) {
                true => known,
                false => known.union(stream.bypassed(&table)),
            };
            let known = known.union(table.slots_of_source(stream.number));
            // A member that refuses this peer sends it nothing, so the others must not count on that slot either.
            wants.silent = known.union(self.refusers).union(slots.collect());
            wants
        } else {
            ShardWants {
                idle: true,
                refused: self.shed,
                ..ShardWants::default()
            }
        };
        match self.told {
            // Before this peer wanted anything, the others need not hear that it wants nothing.
            None if wants.idle
                && self.shed.is_empty()
                && self
                    .told_before
                    .is_none_or(|it| it.1.idle || !stream.watching) =>
            {
                return;
            }
            Some(told) if told.wants == wants => return,
            Some(told) if context.now.since(told.at) < TELL_EVERY => {
                return stream.wake_at(told.at + TELL_EVERY);
            }
            _ => {}
        }
        self.told = Some(Told {
            epoch: table.epoch.own.wire_name(),
            wants,
            at: context.now,
        });
        let notice = stream.wants_notice(context, wants);
        for &link in &table.cluster_members {
            context.notify(link, notice);
        }
    }

    pub fn on_wants(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        from: LinkId,
        epoch: EpochName,
        mut wants: ShardWants,
    ) {
        let slots = SlotSet::below(stream.n);
        wants.silent = wants.silent.intersection(slots);
        wants.refused = wants.refused.intersection(slots);
        wants.extra = wants.extra.min(reserve_max(stream.k));
        // The sender may be in an epoch already that this peer has not heard of.
        let ballot = |members: &Members| {
            let wants = members
                .wants_of(stream, from, context.newest())
                .unwrap_or_default();
            (wants.refused, wants.refused.intersection(wants.silent))
        };
        let before = ballot(self);
        let [newer, older] = self.wants.at(from);
        match newer {
            Some((named, _)) if *named != epoch => *older = newer.replace((epoch, wants)),
            _ => *newer = Some((epoch, wants)),
        }
        if ballot(self) != before {
            self.count_refusals(stream, context);
        }
    }

    /// The slots of members that have announced that they owe this peer only trials.
    pub fn refusers_of(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        table: &SlotTable,
    ) -> SlotSet {
        if stream.is_source(context) {
            return SlotSet::EMPTY;
        }
        let refuses = |link: &&LinkId| {
            let wants = self.wants_of(stream, **link, table);
            wants.is_some_and(|wants| !wants.refused.intersection(table.mine).is_empty())
        };
        let refusers = table.cluster_members.iter().filter(refuses);
        refusers.fold(SlotSet::EMPTY, |all, &link| all.union(table.slots_of(link)))
    }

    /// Notes the slots that most other members call silent, if some relays have never delivered to this peer.
    pub fn listen(&mut self, stream: &StreamState, context: &PeerContext) {
        if self.relay_health.strangers().is_empty() {
            return;
        }
        let table = context.newest();
        let told = table.cluster_members.iter();
        let told = told.filter_map(|&link| self.wants_of(stream, link, table));
        let told: Vec<SlotSet> = told
            .filter(|wants| !wants.idle)
            .map(|wants| wants.silent)
            .collect();
        let most = |slot: &u8| {
            let callers = told.iter().filter(|silent| silent.contains(*slot)).count();
            callers * 2 > told.len()
        };
        self.decried = (0..stream.n).filter(most).collect();
    }

    /// Notes which members refuse this peer, and which are accused. Both change whenever a member's wants begin or cease
    /// to count.
    pub fn count_refusals(&mut self, stream: &mut StreamState, context: &PeerContext) {
        self.count_accusations(stream, context.newest());
        let refusers = self.refusers_of(stream, context, context.newest());
        if std::mem::replace(&mut self.refusers, refusers) != refusers {
            stream.wake_at(context.now);
        }
    }

    /// A link's wants for segments of this table. The slots that it calls silent are those of one epoch. For another
    /// epoch it has no complaints yet, except that a source relays nothing of its own stream.
    pub fn wants_of(
        &self,
        stream: &StreamState,
        link: LinkId,
        table: &SlotTable,
    ) -> Option<ShardWants> {
        let epoch = table.epoch.own.wire_name();
        let wants = self.wants.get(link).filter(|_| !stream.distrusts(link))?;
        let exact = wants.iter().flatten().find(|(named, _)| *named == epoch);
        let other = || {
            wants[0].map(|(_, wants)| ShardWants {
                silent: table.slots_of_source(stream.number),
                refused: SlotSet::EMPTY,
                ..wants
            })
        };
        exact.map(|(_, wants)| *wants).or_else(other)
    }
}

impl StreamState {
    pub fn wants_notice(&self, context: &PeerContext, wants: ShardWants) -> Notice {
        Notice::ShardWants {
            stream: self.number,
            epoch: context.newest_table().epoch.own.wire_name(),
            wants,
        }
    }
}
