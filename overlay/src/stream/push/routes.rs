//! To whom a source gives its shards, and how many, by what the members of its cluster say of each other.

use super::{Members, Push, StreamState, budget::Routes, duty::Rotation};
use crate::{
    base::set::Set64,
    context::{PeerContext, ablation::Mechanism, links::LinkId, slot_table::SlotTable},
    message::ShardWants,
};

/// A complaint counts once more than one in this many cluster members makes it.
const SOME: usize = 8;

impl Push {
    /// Each shard goes to its relay in this peer's cluster and to the same slot in one neighbouring cluster. Parity is
    /// no exception: a slot's shards change with every segment, and its tree would be grafted and pruned each time.
    ///
    /// A shard goes to two neighbours if some members call the relay silent, and not to the relay at all if most do,
    /// unless fewer than `k` slots would be left: then this peer may have been late itself, and relays that get nothing
    /// could never show otherwise. Those that say themselves that they serve nobody are the last to get that chance.
    pub fn routes(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        rotation: Rotation,
        table: &SlotTable,
    ) -> Routes {
        let silent = self
            .members
            .silent_to(stream, table, |callers, cluster_members| {
                callers * 2 > cluster_members
            });
        // A member that delivers on most of its slots would on the others too, if it got their shards.
        let members = table
            .cluster_members
            .iter()
            .map(|link| table.slots_of(*link));
        let delivering = members.filter(|slots| slots.intersection(silent).len() * 2 < slots.len());
        let silent = delivering.fold(silent, Set64::without);
        let leaves_enough = |slots: &Set64| stream.n - slots.union(table.mine).len() >= stream.k;
        let silent = [
            silent,
            silent.intersection(self.members.refusing_all(stream, table)),
        ];
        let silent = silent.into_iter().find(leaves_enough).unwrap_or_default();
        let doubtful = self
            .members
            .silent_to(stream, table, |callers, cluster_members| {
                callers * SOME > cluster_members
            });
        // On a tight uplink whole streams for some are better than the same few shards for each.
        let silent = match context.upload.ceiling() {
            Some(_) if table.cluster_members.len() > 1 => {
                silent.union(self.cut_off(stream, context, table))
            }
            _ => silent,
        };
        let (mut routes, bypassed) = (Routes::default(), stream.bypassed(table));
        for slot in 0..stream.n {
            let is_owed = |wants| rotation.owes(&wants, stream.n - stream.k, rotation.shard(slot));
            let is_fed = |relay: &LinkId| {
                context.links.carries_shards(*relay)
                    && match bypassed.contains(slot) {
                        true => self
                            .members
                            .wants_of(stream, *relay, table)
                            .is_some_and(is_owed),
                        false => {
                            !silent.contains(slot)
                                || self.members.needs_chance(stream, context, table, *relay)
                        }
                    }
            };
            let relay = table.holder(slot).filter(is_fed);
            let mut copies = match relay {
                Some(_) => 1 + usize::from(doubtful.contains(slot)),
                // A source is no relay of its own stream, so its own slots have only neighbours.
                None => 2,
            };
            if context.ablated.lacks(Mechanism::SecondCopies) {
                copies = 0;
            }
            let neighbours = &table.epoch.neighbours;
            // A slot always has the same neighbour, so that its column keeps its shape.
            let turn = usize::from(slot);
            let second = (0..neighbours.len())
                .map(|step| neighbours[(turn + step) % neighbours.len()].holder(slot))
                .filter_map(|peer| context.links.find(peer))
                .filter(|&link| context.links.carries_shards(link))
                .take(copies);
            routes.links.push(relay.into_iter().chain(second).collect());
            if relay.is_some() {
                routes.fed.insert(slot);
            }
        }
        routes.working = routes.fed.without(silent).without(bypassed);
        routes.own = table.mine;
        routes
    }

    /// The slots of members that all others call silent, that call all others silent, and that ask this peer for the
    /// whole stream. One that gets shards from another member is only late, and needs its own shards to catch up.
    fn cut_off(&self, stream: &StreamState, context: &PeerContext, table: &SlotTable) -> Set64 {
        let silent = self
            .members
            .silent_to(stream, table, |callers, cluster_members| {
                callers > 0 && callers + 1 >= cluster_members
            });
        let asking = self.subscribers.wanting_all(context.now);
        silent.intersection(
            self.members
                .naming_all(stream, table, asking, |wants| wants.silent),
        )
    }
}

impl Members {
    /// Whether a member that others refuse gets the shards of its slots all the same, as further copies. Without neighbouring
    /// clusters it could not get them otherwise, and so could never deliver the trials that end a refusal.
    fn needs_chance(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        table: &SlotTable,
        relay: LinkId,
    ) -> bool {
        let refuses = |link: &&LinkId| {
            let wants = self.wants_of(stream, **link, table).unwrap_or_default();
            let refused = wants.refused.intersection(wants.silent);
            !refused.intersection(table.slots_of(relay)).is_empty()
        };
        table.epoch.neighbours.is_empty()
            && !(context.free_riders).contains(context.links.peer(relay), context.now)
            && table.cluster_members.iter().filter(refuses).count() >= 2
    }

    /// The slots of members that refuse all others, as those do whose uplink is too slow.
    fn refusing_all(&self, stream: &StreamState, table: &SlotTable) -> Set64 {
        self.naming_all(
            stream,
            table,
            table.cluster_members.iter().copied(),
            |wants| wants.refused,
        )
    }

    /// The slots of those `links` whose wants have all other viewers' slots in this field.
    fn naming_all(
        &self,
        stream: &StreamState,
        table: &SlotTable,
        links: impl Iterator<Item = LinkId>,
        field: fn(ShardWants) -> Set64,
    ) -> Set64 {
        let slots = links.filter_map(|link| {
            let (own, named) = (
                table.slots_of(link),
                field(self.wants_of(stream, link, table)?),
            );
            (named.union(own).union(table.mine).len() == stream.n).then_some(own)
        });
        slots.fold(Set64::EMPTY, Set64::union)
    }

    /// The percentage of slots that deliver nothing, according to the more pessimistic members. Most members may be
    /// Byzantine and report none, while believing a few false reports costs the source only some upload.
    pub fn missing_share(&self, stream: &StreamState, table: &SlotTable) -> u8 {
        let own = table.mine;
        let told = table
            .cluster_members
            .iter()
            .filter_map(|&link| self.wants_of(stream, link, table));
        let mut counts: Vec<u8> = told
            .filter(|wants| !wants.idle)
            .map(|wants| wants.silent.without(own).len())
            .collect();
        counts.sort_unstable();
        let place = counts.len() - counts.len().div_ceil(SOME).min(counts.len());
        let silent = counts.get(place).copied().unwrap_or(0);
        (u32::from(silent) * 100 / u32::from(stream.n)) as u8
    }

    /// The slots that enough members call silent. `enough` gets the number that do, and the number that report at all.
    pub fn silent_to(
        &self,
        stream: &StreamState,
        table: &SlotTable,
        enough: fn(usize, usize) -> bool,
    ) -> Set64 {
        let told: Vec<Set64> = table
            .cluster_members
            .iter()
            .filter_map(|&link| self.wants_of(stream, link, table))
            .filter(|wants| !wants.idle)
            .map(|wants| wants.silent)
            .collect();
        let calls = |slot: u8| told.iter().filter(|silent| silent.contains(slot)).count();
        (0..stream.n)
            .filter(|&slot| enough(calls(slot), told.len()))
            .collect()
    }
}
