//! Membership, and the end of epochs.
//!
//! - **epoch end**: `f + 1` members have voted to end the epoch, and the next slots can be dealt → it ends.
//! - **epoch lead**: the next epoch governs each stream from 2 s and a block interval (under synchrony 4Δ more) after the
//!   newest segment that these members named.

use super::{ClusterState, Shared, versions::Versions};
use crate::{
    base::{digest::Claim, hash::Hash, identity::PeerId, set::Set64, time::Duration, wire},
    cluster::{
        block_interval,
        card::Card,
        command::{MAX_HEADS, Motion, Nonce},
        entry::{Act, Answer, Reason, Void},
    },
    network::{
        cycle::Change,
        genesis::{Parameters, name_of},
        lineage::Numbers,
        view::{Cluster, First, SegmentNumber},
    },
};
use hamlet_consensus::{
    Epoch, Terms,
    epoch::{EpochConfig, Height},
    wire::{decode, decode_front},
};
use serde::{Deserialize, Serialize};

/// The most members that one epoch names as back after the loss of their stores.
const MAX_BACK: usize = 4;

/// A cluster's data in an epoch's config, for its members and neighbours.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Context {
    /// The number of the cluster.
    pub cluster: u64,
    /// The beacon, which deals the slots that have no holder.
    pub beacon: Hash,
    /// Per slot, the place of its holder among the members.
    pub slots: Vec<u8>,
    /// The places of members that hold fewer slots.
    pub relieved: Set64,
    /// The first segments that the epoch governs.
    pub first: First,
    /// Members that lost their stores before this epoch began, and their loss numbers.
    pub back: Vec<(PeerId, Nonce)>,
    /// For each neighbour, the hash of the walks that left for it at the end of the last epoch.
    pub walks: Vec<(u64, Hash)>,
    /// When the last epoch ended, in milliseconds since 1970: no later than an honest member's clock showed. 0 if that
    /// is not known yet.
    pub unix_ms: u64,
    /// The cluster's changes on the cycles with this epoch, in order.
    pub changes: Vec<Change>,
    /// The clusters that this names: the number of each, and the number and id of one of its epochs.
    pub named: Vec<(u64, u64, Hash)>,
    /// The protocol version of the epoch.
    #[serde(skip)]
    pub versions: Versions,
}

impl Context {
    /// Decodes a config's context; `None` if it is invalid. Newer protocol versions may append fields, which neighbours on
    /// older versions can ignore.
    pub fn of(config: &EpochConfig, numbers: Numbers) -> Option<Context> {
        if numbers.rules == 0 {
            return decode(&config.context).ok();
        }
        let (versions, context): (Versions, Context) = decode_front(&config.context).ok()?;
        Some(Context {
            versions,
            ..context
        })
    }

    /// Encodes the context for a config. Under protocol version 0 it has no versions.
    pub fn encode(&self, numbers: Numbers) -> Vec<u8> {
        match numbers.rules {
            0 => wire::encode(self),
            _ => wire::encode(&(self.versions, self)),
        }
    }

    /// The cluster of this number in the epoch of `config`, with its slots dealt.
    pub fn deal(&self, cluster: u64, config: &EpochConfig, n: u8) -> Cluster {
        let (number, members, beacon) = (config.number, &config.members, self.beacon);
        let (name, slots) = ((cluster, number), &self.slots);
        let dealt = Cluster::with_slots(name, members.clone(), beacon, slots, self.relieved);
        // A captured cluster may name any slots.
        let dealt = dealt.filter(|dealt| dealt.slots().len() == usize::from(n));
        dealt.unwrap_or_else(|| Cluster::deal(cluster, number, members.clone(), beacon, n))
    }
}

/// The terms of a cluster's agreement.
pub(super) fn terms(parameters: &Parameters) -> Terms {
    Terms {
        model: parameters.fault_model,
        ..Terms::default()
    }
}

impl ClusterState {
    /// How many of this many members may be faulty: `f`.
    pub(super) fn faults(&self, members: usize) -> usize {
        self.constants.parameters.fault_model.kind().faults(members)
    }

    /// How many members have to vote for something: `f + 1`.
    pub(super) fn needed(&self) -> usize {
        self.faults(self.shared.members.len()) + 1
    }

    /// Whether there is a reason to end the epoch.
    pub fn has_reason_to_end(&self) -> bool {
        self.waiting() > 0 || self.has_walks() || self.has_to_end() || self.has_new_versions()
    }

    /// Whether the epoch should end as soon as it may. An epoch change costs the same for one peer as for many, so the
    /// epoch lasts twice as long while the waiting peers number less than an eighth of the members.
    pub fn is_pressed(&self) -> bool {
        self.waiting() * 8 >= self.shared.members.len() || self.has_to_end()
    }

    /// How many peers wait for the next epoch: to come, to leave, to vote again, for a step of their walks, or for
    /// fewer slots.
    fn waiting(&self) -> usize {
        let Shared {
            joining,
            leaving,
            lost,
            walks,
            uplinks,
            ..
        } = &self.shared;
        joining.len() + leaving.len() + lost.len() + walks.here.len() + uplinks.waiting()
    }

    fn has_to_end(&self) -> bool {
        self.wants_to_split()
            || self.is_unsettled()
            || self.may_dissolve()
            || self.has_no_time()
            || self.has_new_bars()
            || self.shared.epoch_end_votes.len() >= self.needed()
    }

    /// Whether this member has voted to end the epoch.
    pub fn has_said_epoch_end(&self, member: PeerId) -> bool {
        self.shared.epoch_end_votes.contains(&member)
    }

    /// A member votes to end the epoch.
    pub(super) fn vote_epoch_end(
        &mut self,
        by: PeerId,
        heads: &[Claim],
        unix_ms: u64,
    ) -> Result<Answer, Void> {
        if !self.has_reason_to_end() && !self.is_overdue(unix_ms) {
            return Err(Void::NoReason);
        }
        if heads.len() > MAX_HEADS {
            return Err(Void::TooLong);
        }
        // Only segments that their source signed count: so nobody can name one that does not exist yet.
        let signed = |claim: &&Claim| {
            let stream = usize::from(claim.signed.header.stream);
            (self.constants.publishers.get(stream)).is_some_and(|publisher| {
                claim.verify(
                    publisher.stream,
                    self.constants.network,
                    &*self.constants.verifier,
                )
            })
        };
        if !heads.iter().all(|claim| signed(&claim)) {
            return Err(Void::Unproved);
        }
        if !self.shared.epoch_end_votes.insert(by) {
            return Err(Void::Already);
        }
        self.take_clock(by, unix_ms);
        for claim in heads {
            let header = &claim.signed.header;
            let head = self.shared.heads.entry(header.stream).or_default();
            *head = header.segment.max(*head);
        }
        Ok(Answer::Noted)
    }

    /// Whether the epoch is over.
    pub(super) fn is_over(&self) -> bool {
        self.shared.epoch_end_votes.len() >= self.needed() && self.can_deal()
    }

    /// The next epoch's members, in the order of their keys.
    pub(super) fn next_members(&self) -> Vec<PeerId> {
        let Shared {
            members,
            joining,
            leaving,
            ..
        } = &self.shared;
        let stay = members.iter().filter(|member| !leaving.contains(member));
        let mut next: Vec<PeerId> = stay.chain(joining.keys()).copied().collect();
        next.sort_unstable();
        next.dedup();
        next
    }

    /// The config of the epoch that follows this one in the cluster of this number.
    pub(super) fn config_of(
        &self,
        cluster: u64,
        members: Vec<PeerId>,
        changes: Vec<Change>,
    ) -> EpochConfig {
        let Shared { lost, heads, .. } = &self.shared;
        let is_new = cluster != self.shared.cluster;
        let parameters = &self.constants.parameters;
        let lead = lead(parameters);
        let first = heads
            .iter()
            .map(|(&stream, head)| (stream, head.saturating_add(lead)));
        let back = lost.iter().map(|(&peer, &nonce)| (peer, nonce));
        let beacon = self.next_beacon(cluster);
        let number = match is_new {
            true => 0,
            false => self.shared.epoch.saturating_add(1),
        };
        let weak = self.shared.uplinks.weak();
        let dealt = self
            .dealt()
            .deal_again((cluster, number), members.clone(), weak, beacon);
        let context = Context {
            cluster,
            beacon,
            slots: dealt.slots().to_vec(),
            relieved: dealt.relieved(),
            first: first.collect(),
            back: back.take(MAX_BACK).collect(),
            // Walks leave from the cluster that goes on.
            walks: match is_new {
                true => Vec::new(),
                false => self.leaving_walks(beacon),
            },
            unix_ms: self.unix_ms(),
            named: self.names_of(&changes),
            versions: self.next_versions(&members, &changes),
            changes,
        };
        EpochConfig {
            cluster: name_of(self.constants.network, cluster),
            number,
            terms: terms(parameters),
            members,
            context: context.encode(self.constants.numbers).into(),
        }
    }

    /// The cluster in this epoch.
    fn dealt(&self) -> Cluster {
        let Shared {
            cluster,
            epoch,
            members,
            beacon,
            slots,
            relieved,
            ..
        } = &self.shared;
        let name = (*cluster, *epoch);
        let dealt = Cluster::with_slots(name, members.clone(), *beacon, slots, *relieved);
        let n = self.constants.parameters.n;
        dealt.unwrap_or_else(|| Cluster::deal(*cluster, *epoch, members.clone(), *beacon, n))
    }

    /// The next epoch begins with this state.
    pub(super) fn begin_epoch(&mut self, epoch: &Epoch) {
        let members = epoch.members().to_vec();
        let is_new = |peer: &&PeerId| self.shared.members.binary_search(peer).is_err();
        let joined: Vec<PeerId> = members.iter().filter(is_new).copied().collect();
        self.forget_locations(epoch.number(), &members);
        let stays = |peer: &PeerId| members.binary_search(peer).is_ok();
        let gone = self.shared.members.iter().filter(|peer| !stays(peer));
        let mut left: Vec<PeerId> = gone.copied().collect();
        let context = Context::of(epoch.config(), self.constants.numbers);
        let number = context
            .as_ref()
            .map_or(self.shared.cluster, |context| context.cluster);
        if number == self.shared.cluster {
            let beacon = context.as_ref().map(|context| context.beacon);
            self.send_walks(epoch.number(), beacon.unwrap_or_default());
        }
        let height = epoch.start().height;
        let changes = context.as_ref().map(|context| &context.changes[..]);
        let changes = changes.unwrap_or_default();
        let split = changes.iter().find_map(|change| match change {
            Change::Splits(split) => Some((split.old, split.new)),
            _ => None,
        });
        let parted = match split {
            Some(split) => self
                .divide(epoch, number, split, changes)
                .unwrap_or_default(),
            None => {
                self.begin_unsplit(epoch.number(), changes);
                Vec::new()
            }
        };
        self.enter_changes(height, number, changes, &parted);
        left.retain(|peer| parted.binary_search(peer).is_err());
        self.forget_neighbours(epoch.number());
        let before = self.clock();
        self.give_leases(&members);
        self.forget_motions(&members);
        let shared = &mut self.shared;
        for card in shared.joining.values() {
            if let Some(key) = card.key(self.constants.network) {
                shared.keys.insert(card.peer, key);
            }
        }
        shared.keys.retain(|peer, _| stays(peer));
        shared.cards.append(&mut shared.joining);
        shared.cards.retain(|peer, _| stays(peer));
        shared.leaving.clear();
        shared.epoch_end_votes.clear();
        if let Some(context) = context {
            shared.beacon = context.beacon;
            self.upgrade.begin(context.versions, &members);
            (shared.slots, shared.relieved) = (context.slots, context.relieved);
            for (peer, nonce) in context.back {
                if shared.lost.get(&peer) == Some(&nonce) {
                    shared.lost.remove(&peer);
                }
            }
        }
        shared.lost.retain(|peer, _| stays(peer));
        shared.statement_numbers.retain(stays);
        shared.members = members;
        shared.epoch = epoch.number();
        let act = Act::Began {
            epoch: epoch.number(),
            joined,
            left,
        };
        self.enter(height, act);
        self.begin_terms(height, before);
        self.carry_late_motions();
        self.begin_beacon_round();
        self.renew_replicas();
        self.end_leases(height);
        self.deal_to_weak();
        self.forget_silence();
        self.evict_silent(height);
        self.forget_giving();
        self.evict_free_riders(height);
        self.evict_barred(height);
        self.evict_moved(height);
        self.settle_claims(height);
        self.end_late_walks(height);
    }

    /// Gives a peer a place from the next epoch on, or a member a new lease. Returns whether there was room.
    pub(super) fn give_place(&mut self, card: Card) -> bool {
        let Shared {
            members, leaving, ..
        } = &self.shared;
        if members.binary_search(&card.peer).is_ok() && !leaving.contains(&card.peer) {
            self.renew(card.peer);
            return true;
        }
        let room = !leaving.contains(&card.peer) && self.has_room_for(1);
        self.shared.crowded |= !room;
        if room {
            self.shared.joining.insert(card.peer, card);
        }
        room
    }

    /// Whether this many more peers could have a place from the next epoch on.
    pub(super) fn has_room_for(&self, more: usize) -> bool {
        let slots = usize::from(self.constants.parameters.n);
        !self.has_dissolved() && self.next_size() + more <= slots
    }

    /// Evicts members with the next epoch, in this order, as long as more than `least` stay.
    pub(super) fn evict(
        &mut self,
        height: Height,
        peers: impl IntoIterator<Item = PeerId>,
        why: Reason,
        least: usize,
    ) {
        for peer in peers {
            let goes = match why == Reason::Barred || self.ledger.topics.is_empty() {
                true => self.next_size() > least && self.shared.leaving.insert(peer),
                false => self.evict_replica(peer, least),
            };
            if goes {
                self.enter(height, Act::Leaves { peer, why });
            }
        }
    }

    /// A member leaves the network, if it is not the last.
    pub(super) fn leave(&mut self, height: Height, peer: PeerId) -> Result<Answer, Void> {
        if self.is_fixed() {
            return Err(Void::Busy);
        }
        self.may_carry(&Motion::Remove(peer))?;
        self.let_go(peer);
        let why = Reason::Said;
        Ok(self.enter(height, Act::Leaves { peer, why }))
    }

    /// The cards of members that are no founders.
    pub fn own_cards(&self) -> impl Iterator<Item = &Card> {
        self.shared.cards.values()
    }
}

/// How many segments after the newest the next epoch begins to govern: its members need time to begin it, and
/// neighbours to hear of it.
fn lead(parameters: &Parameters) -> SegmentNumber {
    let decided = parameters.fault_model.bound().unwrap_or_default() * 4;
    let lead = Duration::from_secs(2) + decided + block_interval(parameters);
    1 + lead
        .as_millis()
        .div_ceil(parameters.segment().as_millis().max(1)) as SegmentNumber
}
