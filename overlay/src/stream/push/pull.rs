//! Pull: a receiver requests shards that are late. It asks, in this order, for
//!
//! 1. *spare* shards, which the source gave out but the relay did not owe it: relays that deliver have them already;
//! 2. shards that peers offer, if it has [subscriptions](super::subscription);
//! 3. any other shard, from its *substitute*: the next slot that is not silent. All members that lack the shard ask the
//!    same substitute, so that only one has to fetch it;
//! 4. shards for which it is the substitute itself, or which members requested from it in vain: from the holders of its
//!    slots in neighbouring clusters. A cluster with fewer than `k` working relays lives on these.
//!
//! A peer answers a request as soon as it has the shard, so the receiver repeats it only when it is overdue.

use super::{Push, SHORT_OF_RELAYS, StreamState, duty::LISTS, link::Ask, segment::Segment};
use crate::{
    base::{
        set::{ShardSet, SlotSet},
        time::Duration,
    },
    context::{PeerContext, ablation::Mechanism, links::LinkId, slot_table::SlotTable},
    message::Notice,
    network::view::SegmentNumber,
};
use std::collections::BTreeMap;

/// The most shards of a segment that are fetched from neighbouring clusters on behalf of other members.
const INSIDE_MAX: u8 = 4;
/// Where answers take this long, a second round of requests would be too late.
const SLOW_ANSWER: Duration = Duration::from_millis(300);

impl Push {
    /// Sends one round of requests for a segment.
    pub fn pull(
        &mut self,
        stream: &mut StreamState,
        context: &mut PeerContext,
        number: SegmentNumber,
    ) {
        let now = context.now;
        let Some(segment) = stream.window.get_mut(&number) else {
            return;
        };
        let late = now >= segment.late_at;
        segment.rounds += u8::from(late);
        let (late_at, backlog) = (segment.late_at, segment.backlog);
        let overdue: Vec<(u8, LinkId)> = segment
            .asks
            .iter()
            .filter(|(_, ask)| ask.overdue <= now)
            .map(|(&shard, ask)| (shard, ask.of))
            .collect();
        for (shard, _) in &overdue {
            segment.asks.remove(shard);
        }
        // A relay, a neighbour or a peer that offers it should have the shard; a substitute may be waiting for it itself.
        let table = segment.table.clone();
        let rotation = segment.rotation;
        for (shard, of) in overdue {
            let relay = table.holder(rotation.slot(shard)) == Some(of);
            let offers = self.providers.links().any(|link| link == of);
            if relay || offers || !table.is_member(context.links.peer(of)) {
                let state = stream.link(of);
                state.unanswered = state.unanswered.saturating_add(1);
            }
        }
        let mut requests: BTreeMap<LinkId, (ShardSet, bool)> = BTreeMap::new();
        if let Some(link) = stream.list_from(context, number) {
            requests.entry(link).or_default().1 = true;
        }
        let unlisted = stream
            .window
            .get(&number)
            .is_some_and(|segment| segment.leaves().is_none());
        let mut list_across = unlisted;
        for (shard, link) in self.choose(stream, context, number) {
            let request = requests.entry(link).or_default();
            request.0.insert(shard);
            // If shards have to come from neighbours, so does the list.
            if table.outward.contains(&link) {
                request.1 |= std::mem::take(&mut list_across);
            }
        }
        // A peer may have to decode the segment before it can answer an early request.
        let overdue = now.max(late_at) + stream.answer.timeout();
        let Some(segment) = stream.window.get_mut(&number) else {
            return;
        };
        for (&link, &(shards, digest)) in &requests {
            for shard in shards.iter() {
                segment.asks.insert(
                    shard,
                    Ask {
                        of: link,
                        at: now,
                        overdue,
                    },
                );
            }
            let exchange = segment.exchange(link);
            exchange.asked = exchange.asked.union(shards);
            context.notify(
                link,
                Notice::Want {
                    stream: stream.number,
                    segment: number,
                    shards,
                    digest,
                },
            );
        }
        stream.chase_at(number, if late || backlog { overdue } else { late_at });
    }

    /// Schedules an early check of a segment, because a member that delivers relies on this peer for shards of it.
    pub fn chase_for(
        &mut self,
        stream: &mut StreamState,
        context: &PeerContext,
        from: LinkId,
        number: SegmentNumber,
    ) {
        let Some(segment) = stream.window.get(&number) else {
            return;
        };
        let missing = self.wanted_inside(context, segment);
        let asked: ShardSet = segment.asks.keys().copied().collect();
        let waits = segment.exchange_with(from).is_some_and(|exchange| {
            !exchange
                .waits_for
                .intersection(missing)
                .without(asked)
                .is_empty()
        });
        let soon = context.now + SHORT_OF_RELAYS;
        if waits && segment.chase_at.is_some_and(|at| at > soon) {
            stream.chase_at(number, soon);
        }
    }

    /// The shards of a segment that come unasked: from the cluster, and by subscription.
    pub fn expected(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        segment: &Segment,
        parity: u8,
    ) -> ShardSet {
        let subscribed = segment.arrivals.expected.iter().map(|&(_, shards)| shards);
        let owed =
            match self.providers.is_served(stream, context) || self.providers.slots().is_empty() {
                true => segment.rotation.owed(&segment.wants, parity),
                false => ShardSet::EMPTY,
            };
        subscribed.fold(owed, ShardSet::union)
    }

    /// Chooses the shards to request now, and a link for each.
    fn choose(
        &mut self,
        stream: &StreamState,
        context: &PeerContext,
        number: SegmentNumber,
    ) -> Vec<(u8, LinkId)> {
        let Some(segment) = stream.window.get(&number) else {
            return Vec::new();
        };
        let (rotation, table, round) = (segment.rotation, segment.table.clone(), segment.rounds);
        let at_hand = segment.at_hand();
        let asked: ShardSet = segment.asks.keys().copied().collect();
        let missing = ShardSet::below(stream.n).without(at_hand).without(asked);
        let parity = segment
            .digest
            .as_ref()
            .map_or(stream.parity, |digest| digest.header().parity);
        let silent = rotation.shards(self.unreliable_slots(stream, context, &table));
        let owed = self.expected(stream, context, segment, parity);
        // Owed shards count as present until they are late.
        let late = context.now >= segment.late_at || segment.backlog;
        let expected = if late { at_hand } else { at_hand.union(owed) };
        let mut need = stream.k.saturating_sub(expected.union(asked).len());
        let missing = missing.without(expected);
        if need > 0 && !stream.downlink.is_short(context.now) {
            let doubt = match self.members.relay_health.knows() {
                true if late && stream.answer.timeout() >= SLOW_ANSWER => {
                    failing(need, stream.k).max(2)
                }
                true if late => failing(need, stream.k),
                true => 0,
                false => need.div_ceil(2),
            };
            // Each round in vain makes it likelier that some of the asked peers deliver nothing.
            need += doubt + round.saturating_sub(1).min(3) * need.div_ceil(4);
        }
        let wanted_inside = self.wanted_inside(context, segment);
        let source = source_beside(stream, context, &table, round);
        let across = |chosen: &[(u8, LinkId)], shard| {
            let is_asked = |link: &LinkId| chosen.iter().any(|(_, other)| other == link);
            let source = source.filter(|link| !is_asked(link) && !segment.asked(*link, shard));
            source.or_else(|| outward(stream, context, &table.outward, shard, round, chosen))
        };

        let mut chosen = Vec::new();
        let spare = missing
            .intersection(rotation.given_out(parity))
            .without(owed)
            .without(silent);
        // A cluster that does not serve this peer is asked last.
        let spare =
            match self.providers.is_served(stream, context) || self.providers.slots().is_empty() {
                true => spare,
                false => ShardSet::EMPTY,
            };
        let mut relays: Vec<(u8, u8, LinkId)> = spare
            .iter()
            .filter_map(|shard| Some((shard, table.holder(rotation.slot(shard))?)))
            .filter(|&(shard, link)| stream.may_ask(context, link) && !segment.asked(link, shard))
            .map(|(shard, link)| (stream.unanswered(link), shard, link))
            .collect();
        relays.sort_unstable();
        for (_, shard, link) in relays.into_iter().take(need.into()) {
            chosen.push((shard, link));
            need -= 1;
        }
        let without = |chosen: &[(u8, LinkId)]| {
            missing.without(chosen.iter().map(|&(shard, _)| shard).collect())
        };
        let offered = self.providers.choose_offered(
            stream,
            &self.members,
            context,
            segment,
            without(&chosen),
            need,
        );
        need -= offered.len() as u8;
        chosen.extend(offered);
        // Owed shards may still come, so they are requested last.
        let rest = without(&chosen);
        for shard in rest
            .without(owed)
            .iter()
            .chain(rest.intersection(owed).iter())
        {
            // One late member of a very small cluster takes more shards with it than there is parity.
            let is_last_resort = |link: &LinkId| {
                (round > 1 || table.cluster_members.len() == 2)
                    && table.mine.len() > stream.k / 2
                    && !segment.asked(*link, shard)
            };
            let substitute = source.filter(is_last_resort).map(Substitute::ClusterMember);
            let substitute = substitute.or_else(|| self.substitute(stream, context, number, shard));
            let link = match substitute {
                Some(Substitute::ClusterMember(link)) if need > 0 => Some(link),
                Some(Substitute::Me) | None if need > 0 => across(&chosen, shard),
                // This peer does not need the shard, but another member relies on it.
                _ if wanted_inside.contains(shard) => {
                    if let Some(link) = across(&chosen, shard) {
                        chosen.push((shard, link));
                    }
                    continue;
                }
                _ => None,
            };
            if let Some(link) = link {
                chosen.push((shard, link));
                need -= 1;
            }
        }
        chosen
    }

    /// A few shards that this peer lacked when members that deliver requested them.
    fn wanted_inside(&self, context: &PeerContext, segment: &Segment) -> ShardSet {
        let gives = |link: LinkId| {
            let mut slots = segment.table.slots_of(link).iter();
            slots.any(|slot| self.members.is_proven(context, &segment.table, slot))
        };
        segment
            .exchanges()
            .filter(|&(link, exchange)| !exchange.waits_for.is_empty() && gives(link))
            .fold(ShardSet::EMPTY, |all, (_, exchange)| {
                all.union(exchange.waits_for)
            })
            .lowest(INSIDE_MAX)
    }

    /// The substitute for a shard's relay: the holder of the next slot that is not silent and was not asked in vain.
    fn substitute(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        number: SegmentNumber,
        shard: u8,
    ) -> Option<Substitute> {
        let segment = stream.window.get(&number)?;
        // These include the members that have no upload for this peer.
        let told = segment.wants.silent.without(segment.table.mine);
        let silent = self
            .unreliable_slots(stream, context, &segment.table)
            .union(told);
        let may = |link: LinkId| stream.may_ask(context, link) && !segment.asked(link, shard);
        segment
            .rotation
            .substitutes(shard, silent)
            .find_map(|slot| match segment.table.holder(slot) {
                None => Some(Substitute::Me),
                Some(link) => may(link).then_some(Substitute::ClusterMember(link)),
            })
    }

    /// Slots that are not asked: silent ones and those of the source.
    fn unreliable_slots(
        &self,
        stream: &StreamState,
        context: &PeerContext,
        table: &SlotTable,
    ) -> SlotSet {
        let of_source = table.slots_of_source(stream.number);
        self.members
            .silent_slots(stream, context, table)
            .union(of_source)
    }
}

impl StreamState {
    /// Requests the list of leaves if it is overdue and shards wait for it.
    pub fn chase_list_if_due(&mut self, context: &mut PeerContext, number: SegmentNumber) {
        let Some(segment) = self.window.get(&number) else {
            return;
        };
        // Only the list is missing, so the list is late.
        if segment.at_hand().len() >= self.k
            && segment.list_ask.is_none()
            && segment.chase_at.is_some()
        {
            let soon = context.now + self.answer.timeout() / 8;
            if segment.chase_at.is_some_and(|at| at > soon) {
                self.chase_at(number, soon);
            }
        }
    }

    /// Chooses a link to request the list of leaves from, if it is time.
    fn list_from(&mut self, context: &PeerContext, number: SegmentNumber) -> Option<LinkId> {
        let now = context.now;
        let segment = self.window.get(&number)?;
        let due = now >= segment.late_at || segment.at_hand().len() >= self.k;
        let awaited = segment.list_ask.is_some_and(|ask| ask.overdue > now);
        if !due || segment.leaves().is_some() || awaited {
            return None;
        }
        let of = self.list_holder(context, segment)?;
        let overdue = now + self.answer.timeout();
        let ask = Ask {
            of,
            at: now,
            overdue,
        };
        self.window.get_mut(&number)?.list_ask = Some(ask);
        Some(of)
    }

    /// The link that most likely has the list of leaves of a segment.
    fn list_holder(&self, context: &PeerContext, segment: &Segment) -> Option<LinkId> {
        let (round, table) = (segment.rounds, &segment.table);
        let carried = segment.at_hand().intersection(ShardSet::below(LISTS));
        let turn = usize::from(round) + segment.number as usize;
        // If no carrier delivered, perhaps no member has the list, and it has to come from the source or a neighbour.
        let source = || {
            source_beside(self, context, table, 1)
                .filter(|_| round % 2 == 1 || segment.list_ask.is_none())
        };
        if carried.is_empty()
            && let Some(link) = source().or_else(|| best(self, context, &table.outward, turn))
        {
            return Some(link);
        }
        let held_from = segment.held_from();
        let providers: Vec<LinkId> = (segment.arrivals.expected.iter())
            .map(|one| one.0)
            .collect();
        held_from
            .filter(|&link| round <= 1 && self.may_ask(context, link))
            .or_else(|| best(self, context, &providers, turn))
            .or_else(|| best(self, context, &table.cluster_members, turn))
            .or_else(|| best(self, context, &table.outward, turn))
    }
}

/// The source, if it is a cluster member and the segment is late. While all is well it gives out little parity; if many
/// relays beside it fall silent at once, nobody else has enough.
fn source_beside(
    stream: &StreamState,
    context: &PeerContext,
    table: &SlotTable,
    round: u8,
) -> Option<LinkId> {
    let mut slots = table.slots_of_source(stream.number).iter();
    let source = slots.find_map(|slot| table.holder(slot));
    source.filter(|&link| round > 0 && stream.may_ask(context, link))
}

/// The link to request a shard from in a neighbouring cluster. Requests of one round go to different neighbours.
fn outward(
    stream: &StreamState,
    context: &PeerContext,
    links: &[LinkId],
    shard: u8,
    round: u8,
    chosen: &[(u8, LinkId)],
) -> Option<LinkId> {
    if context.ablated.lacks(Mechanism::PullFromNeighbours) {
        return None;
    }
    let turn = usize::from(shard) + usize::from(round);
    let asked = |link: LinkId| chosen.iter().filter(|&&(_, other)| other == link).count();
    (0..links.len())
        .map(|step| links[(turn + step) % links.len()])
        .filter(|&link| stream.may_ask(context, link))
        .min_by_key(|&link| {
            let state = stream.links.get(link);
            let gave = state.is_some_and(|state| state.gave_lately(context.now));
            usize::from(stream.unanswered(link)) + asked(link) + if gave { 0 } else { 2 }
        })
}

/// The connected link with the fewest unanswered requests; links that are equal take turns.
fn best(
    stream: &StreamState,
    context: &PeerContext,
    links: &[LinkId],
    turn: usize,
) -> Option<LinkId> {
    (0..links.len())
        .map(|step| links[(turn + step) % links.len()])
        .filter(|&link| stream.may_ask(context, link))
        .min_by_key(|&link| stream.unanswered(link))
}

/// How many shards to request beyond the `need` that are missing of `k`. As many of the asked peers may fail as of
/// those that owed the shards; if many fall silent at once, one round after the other would take too long.
fn failing(need: u8, k: u8) -> u8 {
    let (need, gave) = (u16::from(need), u16::from(k.saturating_sub(need)));
    (need * need / gave.max(need).max(1)) as u8
}

/// A relay's substitute.
enum Substitute {
    /// This peer itself.
    Me,
    /// A cluster member.
    ClusterMember(LinkId),
}
