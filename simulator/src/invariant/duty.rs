//! Invariant: a peer sends a shard only to those it owes it to.

use super::{Invariant, Step};
use crate::{ground_truth::Truth, membership::Membership};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        set::{ShardSet, SlotSet},
        time::Time,
    },
    io::Class,
    message::{Message, Notice, ShardWants, Subscription},
    network::view::{Cluster, EpochName, SegmentNumber, StreamNumber},
    stream::duty::{Rotation, rotation},
};
use std::collections::BTreeMap;

/// For how many segments requests are remembered.
const REMEMBERED: u64 = 64;
/// How far ahead of the newest they are. A source that crashed goes on above the bound that it had noted.
const AHEAD: u64 = 1024;

/// The slots that a peer said it owes nothing, in the two epochs that it named last.
type Refused = [Option<(EpochName, SlotSet)>; 2];

/// A relay owes its shard to the members of its cluster, except those it has refused for delivering too little, and to the
/// same slot in neighbouring clusters. The source owes shards to the first relays. Anybody owes a shard to a peer that
/// requested it or subscribed to its slot.
pub struct OwedOnly {
    /// Per receiver of requests, by segment, stream and asker.
    asked: Vec<BTreeMap<(SegmentNumber, StreamNumber, usize), ShardSet>>,
    /// Per peer, the slots that others have subscribed to, by stream and subscriber.
    subscribed: Vec<BTreeMap<(StreamNumber, usize), SlotSet>>,
    /// Per peer, by stream, whom it refuses.
    refused: Vec<BTreeMap<StreamNumber, Refused>>,
    /// Per stream, the rotations of recent segments, each at its number modulo [`REMEMBERED`].
    rotations: BTreeMap<StreamNumber, Vec<Option<(SegmentNumber, Rotation)>>>,
    /// The bytes that notices and subscriptions begin with.
    asking: [Option<u8>; 2],
}

impl OwedOnly {
    /// Nothing was asked for yet.
    pub fn new(peers: usize) -> OwedOnly {
        OwedOnly {
            asked: vec![BTreeMap::new(); peers],
            subscribed: vec![BTreeMap::new(); peers],
            refused: vec![BTreeMap::new(); peers],
            rotations: BTreeMap::new(),
            asking: [
                Message::Notices(Vec::new()),
                Message::Subscribe(Subscription::default()),
            ]
            .map(|message| message.frame().head.first().copied()),
        }
    }

    fn rotation(
        &mut self,
        truth: &Truth,
        stream: StreamNumber,
        segment: SegmentNumber,
    ) -> Rotation {
        let of_stream = self.rotations.entry(stream);
        let of_stream = of_stream.or_insert_with(|| vec![None; REMEMBERED as usize]);
        let place = &mut of_stream[(segment % REMEMBERED) as usize];
        match *place {
            Some((number, rotation)) if number == segment => rotation,
            _ => {
                let parameters = truth.network.parameters();
                let (n, k) = (parameters.n, parameters.k);
                let by = rotation(truth.rotation_beacon, stream, segment, n);
                let rotation = Rotation { by, n, k };
                *place = Some((segment, rotation));
                rotation
            }
        }
    }

    /// Notes whom a peer says that it refuses.
    fn hear(&mut self, peer: usize, notices: &[Notice]) {
        for notice in notices {
            if let Notice::ShardWants {
                stream,
                epoch,
                wants,
            } = *notice
            {
                let [newer, older] = self.refused[peer].entry(stream).or_default();
                let said = newer.replace((epoch, wants.refused));
                *older = said.filter(|(named, _)| *named != epoch).or(*older);
            }
        }
    }

    fn remember(&mut self, truth: &Truth, peer: usize, from: usize, notices: &[Notice]) {
        let asked = &mut self.asked[peer];
        for notice in notices {
            if let Notice::Want {
                stream,
                segment,
                shards,
                ..
            } = *notice
                && segment < truth.newest(stream) + AHEAD
            {
                let all = asked.entry((segment, stream, from)).or_default();
                *all = all.union(shards);
            }
        }
        while let Some((&(first, stream, _), _)) = asked.first_key_value()
            && first + REMEMBERED < truth.newest(stream)
        {
            asked.pop_first();
        }
    }
}

impl Invariant for OwedOnly {
    fn check(&mut self, truth: &Truth, _now: Time, peer: usize, step: Step) -> Result<(), String> {
        match step {
            // Decoding everything once more would cost as much as all the rest.
            Step::Received { from, frame, .. } => {
                if self.asking.contains(&frame.head.first().copied()) {
                    match Message::decode(frame) {
                        Ok((Message::Notices(notices), _)) => {
                            self.remember(truth, peer, from, &notices);
                        }
                        Ok((Message::Subscribe(wanted), _)) => {
                            self.subscribed[peer].insert((wanted.stream, from), wanted.slots);
                        }
                        _ => {}
                    }
                }
                Ok(())
            }
            Step::Sent {
                frame,
                class: Class::Notice,
                ..
            } if frame.body.is_empty() => {
                if let Ok((Message::Notices(notices), _)) = Message::decode(frame) {
                    self.hear(peer, &notices);
                }
                Ok(())
            }
            // Shards are what is sent with a body, under whatever name.
            Step::Sent {
                frame,
                class: Class::Digest,
                ..
            } if frame.body.is_empty() => Ok(()),
            Step::Sent { to, frame, .. } => {
                let (stream, segment, shard) = match Message::decode(frame) {
                    Ok((
                        Message::Shard {
                            stream,
                            segment,
                            shard,
                        },
                        _,
                    )) => (stream, segment, shard),
                    Ok((Message::ProvenShard { signed, shard, .. }, _)) => {
                        (signed.header.stream, signed.header.segment, shard)
                    }
                    Ok(_) => return Ok(()),
                    Err(_) => return Err("it sends an invalid message".to_owned()),
                };
                let rotation = self.rotation(truth, stream, segment);
                let membership = truth.governing(stream, segment);
                let place = (stream, segment, shard);
                let mut sender = Sender::new(truth, membership, peer, rotation, place);
                let refused = self.refused[peer].get(&stream).into_iter().flatten();
                let mut refused = refused.flatten();
                let name = sender.cluster.name();
                if let Some((_, slots)) = refused.find(|(named, _)| *named == name) {
                    sender.refused = *slots;
                }
                for &receiver in to {
                    let index = truth.directory.index(receiver);
                    let asked = || {
                        index
                            .and_then(|index| self.asked[peer].get(&(segment, stream, index)))
                            .is_some_and(|shards| shards.contains(shard))
                    };
                    let subscribed = || {
                        index
                            .and_then(|index| self.subscribed[peer].get(&(stream, index)))
                            .is_some_and(|slots| slots.contains(sender.slot))
                    };
                    if !sender.owes(receiver, index) && !asked() && !subscribed() {
                        return Err(format!(
                            "shard {shard} of segment {segment} went to {receiver}"
                        ));
                    }
                }
                Ok(())
            }
            Step::Delivered(_) | Step::Stopped(_) | Step::Holds(_) => Ok(()),
        }
    }

    fn restarted(&mut self, peer: usize, _now: Time) {
        self.refused[peer].clear();
    }
}

/// The sender of a shard, and the slot that relays it in every cluster.
struct Sender<'a> {
    membership: &'a Membership,
    cluster: &'a Cluster,
    rotation: Rotation,
    shard: (SegmentNumber, u8),
    slot: u8,
    refused: SlotSet,
    is_relay: bool,
    is_source: bool,
}

impl<'a> Sender<'a> {
    fn new(
        truth: &Truth,
        membership: &'a Membership,
        peer: usize,
        rotation: Rotation,
        (stream, segment, shard): (StreamNumber, SegmentNumber, u8),
    ) -> Sender<'a> {
        let slot = rotation.slot(shard % rotation.n);
        let (cluster, me) = (membership.cluster(peer), truth.directory.id(peer));
        Sender {
            membership,
            cluster,
            rotation,
            shard: (segment, shard),
            slot,
            refused: SlotSet::EMPTY,
            is_relay: cluster.holder(slot) == me,
            is_source: truth.stream_of(peer) == Some(stream),
        }
    }

    fn owes(&self, receiver: PeerId, index: Option<usize>) -> bool {
        let Some(index) = index else { return false };
        let theirs = self.membership.cluster(index);
        let cluster_members = theirs.id == self.cluster.id;
        if self.is_relay && cluster_members {
            let slots = theirs.slots_of(receiver);
            let wants = (slots, &ShardWants::default());
            return slots.intersection(self.refused).is_empty()
                || self
                    .rotation
                    .owes_cluster_member(self.shard, self.rotation.n, wants, true);
        }
        let near = cluster_members || self.membership.are_neighbours(self.cluster.id, theirs.id);
        (self.is_relay || self.is_source) && near && theirs.holder(self.slot) == receiver
    }
}
