//! Relaying: a verified shard is forwarded at once, before its segment is decoded, and requests are answered.

use super::{
    AHEAD, Members, Push, StreamState,
    duty::{CARRIERS, LISTS},
    segment::Segment,
    shard_wants::reserve_max,
    shedding::PUSH,
};
use crate::{
    base::{
        set::{Set64, ShardSet},
        time::Duration,
    },
    context::{PeerContext, ablation::Mechanism, links::LinkId},
    io::{Class, Refusal},
    message::Message,
    network::view::SegmentNumber,
};

/// The list of leaves of one segment is sent to a link at most this often on request.
const LISTS_MAX: u8 = 2;
/// For this long after a segment began, shards that were sent may still be on their way.
const IN_FLIGHT: Duration = Duration::from_millis(1_200);

/// Those of the `wanted` shards that are of use to a peer to which these were `sent`: new ones up to a whole segment, and a few again.
fn useful(wanted: ShardSet, sent: ShardSet, k: u8) -> ShardSet {
    // Little can be queued then, and this peer may hold only some of the wanted shards.
    if sent.len() < k / 2 {
        return wanted;
    }
    let few = reserve_max(k);
    let new = wanted
        .without(sent)
        .lowest(k.saturating_sub(sent.len()).max(few));
    new.union(
        wanted
            .intersection(sent)
            .lowest(few.saturating_sub(new.len())),
    )
}

impl Push {
    /// Answers a request within the link's allowance.
    pub fn answer_want(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        from: LinkId,
        number: SegmentNumber,
        shards: ShardSet,
        list: bool,
    ) -> Result<(), Refusal> {
        if *self.allowance(from) == 0 {
            return Err(Refusal::TooManyRequests);
        }
        let Some(segment) = stream.window.get_mut(&number) else {
            stream.check_not_past(number)?;
            let soon = stream.newest.is_none_or(|newest| {
                (newest..newest.saturating_add(AHEAD as u64)).contains(&number)
            });
            if !soon {
                return Err(Refusal::OutOfWindow);
            }
            stream.link(from).early = Some((number, shards));
            self.asked_early = true;
            return Ok(());
        };
        if segment.is_abandoned {
            return Ok(());
        }
        // A shard that was sent before may have been lost. If many are missing they wait in a queue, which more would lengthen.
        let has = segment.has(from);
        let shards = match context.now < segment.first_seen + IN_FLIGHT {
            true => useful(shards, has, stream.k),
            false => shards,
        };
        *segment.has_mut(from) = has.without(shards);
        let exchange = segment.exchange(from);
        exchange.waits_for = exchange.waits_for.union(shards);
        exchange.waits_for_list |= list && exchange.lists_sent < LISTS_MAX;
        segment.awaited = true;
        self.answer_waiting(stream, context, number);
        self.chase_for(stream, context, from, number);
        Ok(())
    }

    /// Sends verified shards to those that they are owed to.
    pub fn relay(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
        shards: ShardSet,
    ) {
        for shard in shards.iter() {
            // On a slow uplink whole clusters would wait behind single members otherwise.
            self.columns.relay_across(stream, context, number, shard);
            self.members.relay_inside(stream, context, number, shard);
        }
        if self.subscribers.is_granted(stream, number, shards) {
            self.subscribers.provide(stream, context, number);
        }
        self.answer_waiting(stream, context, number);
    }

    /// Answers links that wait for shards or the list of a segment.
    pub fn answer_waiting(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let Some(segment) = stream.window.get(&number).filter(|segment| segment.awaited) else {
            return;
        };
        let all = if segment.is_decoded() {
            ShardSet::below(stream.n)
        } else {
            segment.have
        };
        let listed = segment.leaves().is_some();
        let waiting: Vec<(LinkId, ShardSet, bool)> = segment
            .exchanges()
            .map(|(link, exchange)| {
                (
                    link,
                    exchange.waits_for.intersection(all),
                    exchange.waits_for_list && listed,
                )
            })
            .filter(|(_, shards, list)| !shards.is_empty() || *list)
            .collect();
        let past = stream.newest.is_some_and(|newest| number + 4 < newest);
        let table = segment.table.clone();
        let length = segment
            .digest
            .as_ref()
            .map_or(0, |digest| digest.header().length);
        let bytes = context.coder.shard_len(length as usize);
        for (link, shards, list) in waiting {
            let class = match past || shards.len() >= stream.k {
                true => Class::Backlog,
                false => Class::Pull,
            };
            // A peer in a neighbouring cluster may lack the list, and a relay there must be able to prove the shard.
            let across = table.outward.contains(&link);
            if list && *self.allowance(link) > 0 && self.spend(stream, context, link, 1) > 0 {
                *self.allowance(link) -= 1;
                stream.give_list(context, number, &[link]);
            }
            let allowed = shards.lowest((*self.allowance(link)).min(64) as u8);
            let allowed = allowed.lowest(self.in_time(stream, context, link, bytes, allowed.len()));
            let allowed = allowed.lowest(self.spend(stream, context, link, allowed.len()));
            *self.allowance(link) -= u16::from(allowed.len());
            if let Some(segment) = stream.window.get_mut(&number) {
                // Requests beyond the allowance are forgotten: the receiver repeats them, or asks another peer.
                let exchange = segment.exchange(link);
                exchange.waits_for = exchange.waits_for.without(shards);
                exchange.waits_for_list &= !list;
            }
            for shard in allowed.iter() {
                stream.give(context, number, shard, &[link], class, across);
            }
        }
        if let Some(segment) = stream.window.get_mut(&number) {
            let awaited = segment
                .exchanges()
                .any(|(_, exchange)| !exchange.waits_for.is_empty() || exchange.waits_for_list);
            segment.awaited = awaited;
        }
    }

    /// Adds to a new segment what links requested of it before it began.
    pub fn take_early_requests(&mut self, stream: &mut StreamState, segment: &mut Segment) {
        let number = segment.number;
        if std::mem::take(&mut self.asked_early) {
            for (link, state) in stream.links.iter_mut().enumerate() {
                // Segments may begin out of order; a request for one that never began serves no other.
                let of_no_use = |early: SegmentNumber| early + (AHEAD as u64) < number;
                let begun = |&mut (early, _): &mut _| early == number || of_no_use(early);
                if let Some((early, shards)) = state.early.take_if(begun)
                    && early == number
                {
                    segment.exchange(link).waits_for = shards;
                    segment.awaited = true;
                }
                self.asked_early |= state.early.is_some();
            }
        }
    }
}

impl Members {
    /// Sends a shard that this peer relays to the cluster members that it is owed to.
    pub fn relay_inside(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
        shard: u8,
    ) {
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let Some(digest) = &segment.digest else {
            return;
        };
        let (rotation, table) = (segment.rotation, &segment.table);
        if table.mine.contains(rotation.slot(shard)) {
            let parity = digest.header().parity;
            let refused = self.told_refused(table);
            let owed = |link: &LinkId| {
                let Some(wants) = self.wants_of(stream, *link, table) else {
                    return false;
                };
                let slots = table.slots_of(*link);
                let refused = !slots.intersection(refused).is_empty();
                rotation.owes_cluster_member((number, shard), parity, (slots, &wants), refused)
            };
            let to: Vec<LinkId> = table.cluster_members.iter().copied().filter(owed).collect();
            stream.give(context, number, shard, &to, Class::Live, false);
        }
    }

    /// Sends the list of leaves, which has just become known, to the cluster members that it is owed to.
    pub fn carry(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let Some(digest) = &segment.digest else {
            return;
        };
        let (rotation, table, parity) = (
            segment.rotation,
            segment.table.clone(),
            digest.header().parity,
        );
        let mine = rotation
            .shards(table.mine)
            .intersection(Set64::below(LISTS));
        let is_source = stream.is_source(context);
        if mine.is_empty() && !is_source {
            return;
        }
        let carriers = match context.ablated.lacks(Mechanism::SecondCarrier) {
            true => 1,
            false => CARRIERS,
        };
        let refused = self.told_refused(&table);
        let owed = |link: LinkId| {
            let wants = self.wants_of(stream, link, &table)?;
            if !refused.is_empty() && !table.slots_of(link).intersection(refused).is_empty() {
                return None;
            }
            let lists = rotation.lists(&wants, parity);
            // If all carriers are silent, only the source has the list.
            let stands_in =
                is_source && lists.is_empty() && rotation.owed(&wants, parity).len() >= stream.k;
            Some(stands_in || !lists.lowest(carriers).intersection(mine).is_empty())
        };
        let to: Vec<LinkId> = table
            .cluster_members
            .iter()
            .copied()
            .filter(|&link| owed(link) == Some(true))
            .collect();
        stream.give_list(context, number, &to);
    }
}

impl StreamState {
    /// Sends a shard to those of the links that are connected and lack it; with its proof, if that is wanted. Returns
    /// the bytes that were sent.
    pub fn give(
        &mut self,
        context: &mut PeerContext,
        number: SegmentNumber,
        shard: u8,
        to: &[LinkId],
        class: Class,
        proven: bool,
    ) -> usize {
        // This peer owes most shards that arrive to nobody.
        if to.is_empty() {
            return 0;
        }
        let Some(segment) = self.window.get(&number) else {
            return 0;
        };
        let mut lacking = Vec::with_capacity(to.len());
        for &link in to {
            if context.links.carries_shards(link)
                && !self.distrusts(link)
                && (class != Class::Live || !self.has_paused(link, number))
                && !segment.has(link).contains(shard)
            {
                lacking.push(link);
            }
        }
        let Some(segment) = self.window.get_mut(&number).filter(|_| !lacking.is_empty()) else {
            return 0;
        };
        let Some(bytes) = segment.shard(&*context.ops, &context.coder, shard) else {
            return 0;
        };
        if class == Class::Live && context.me != self.source {
            lacking.truncate(context.upload.frames_within(context.now, PUSH, bytes.len()));
        }
        let message = if proven {
            let signed = segment.digest.as_ref().map(|digest| digest.signed);
            let (Some(signed), Some(proof)) = (signed, segment.proof(&*context.ops, shard, LISTS))
            else {
                return 0;
            };
            Message::ProvenShard {
                signed,
                shard,
                proof,
            }
        } else {
            Message::Shard {
                stream: self.number,
                segment: number,
                shard,
            }
        };
        for &link in &lacking {
            segment.has_mut(link).insert(shard);
        }
        let sent = lacking.len() * bytes.len();
        context.send(&lacking, &message, bytes, class, number);
        sent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_completes_a_segment_and_does_not_double_it() {
        let shards = |range: std::ops::Range<u8>| range.collect::<ShardSet>();
        for (wanted, sent, answer) in [
            (0..24, 0..3, 0..24),
            (0..20, 0..11, 11..16),
            (16..32, 0..16, 16..18),
            (0..16, 0..16, 0..2),
        ] {
            assert_eq!(useful(shards(wanted), shards(sent), 16), shards(answer));
        }
    }
}
