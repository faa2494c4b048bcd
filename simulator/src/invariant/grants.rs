//! Invariant: a peer sends no shard beyond what it has granted or been asked for.

use super::{Invariant, Step};
use crate::ground_truth::Truth;
use hamlet_overlay::{
    base::{
        identity::PeerId,
        set::{ShardSet, SlotSet},
        time::{Duration, Time},
    },
    io::Class,
    message::{Message, Notice},
    network::view::{SegmentNumber, StreamNumber},
    stream::rotation::{Rotation, rotation},
};
use std::collections::BTreeMap;

/// Requests are remembered for at least this long: as long as a segment is given to anybody.
const REMEMBERED: Duration = Duration::from_secs(30);

/// A parent sends the slots that its last offer granted, a source those of the roots that it last named, and anybody the shards that
/// were requested.
#[derive(Default)]
pub struct GrantedOnly {
    peers: BTreeMap<usize, Dealings>,
    /// That of the last shard, since most shards of a segment follow each other.
    rotation: Option<((StreamNumber, SegmentNumber), Rotation)>,
}

#[derive(Default)]
struct Dealings {
    granted: BTreeMap<(StreamNumber, PeerId), SlotSet>,
    roots: BTreeMap<StreamNumber, Vec<PeerId>>,
    /// The requests since `since`, and those of the time before.
    asked: [BTreeMap<(SegmentNumber, StreamNumber, PeerId), ShardSet>; 2],
    since: Time,
}

impl Dealings {
    fn hear(&mut self, now: Time, from: PeerId, message: Message) {
        if self.since + REMEMBERED <= now {
            (self.asked, self.since) = ([BTreeMap::new(), std::mem::take(&mut self.asked[0])], now);
        }
        let mut note = |stream, segment, shards| {
            let all = self.asked[0].entry((segment, stream, from)).or_default();
            *all = all.union(shards);
        };
        match message {
            Message::WantAny {
                stream,
                segment,
                shards,
                ..
            } => note(stream, segment, shards),
            Message::Notices(notices) => {
                for notice in notices {
                    if let Notice::Want {
                        stream,
                        segment,
                        shards,
                        ..
                    } = notice
                    {
                        note(stream, segment, shards);
                    }
                }
            }
            _ => {}
        }
    }

    fn allows(
        &self,
        to: PeerId,
        (stream, segment): (StreamNumber, SegmentNumber),
        shard: u8,
        slot: u8,
    ) -> bool {
        let mut asked = self
            .asked
            .iter()
            .filter_map(|it| it.get(&(segment, stream, to)));
        (self.granted.get(&(stream, to))).is_some_and(|it| it.contains(slot))
            || (self.roots.get(&stream)).is_some_and(|it| it.get(usize::from(slot)) == Some(&to))
            || asked.any(|it| it.contains(shard))
    }
}

impl GrantedOnly {
    fn slot(&mut self, truth: &Truth, of: (StreamNumber, SegmentNumber), shard: u8) -> u8 {
        self.rotation.take_if(|it| it.0 != of);
        let (_, rotation) = self.rotation.get_or_insert_with(|| {
            let n = truth.network.parameters().n;
            let by = rotation(truth.rotation_beacon, of.0, of.1, n);
            (of, Rotation { by, n })
        });
        rotation.slot(shard)
    }
}

impl Invariant for GrantedOnly {
    fn check(&mut self, truth: &Truth, now: Time, peer: usize, step: Step) -> Result<(), String> {
        match step {
            // Replays come in any class.
            Step::Received { from, frame, class } if class != Class::Control => {
                if let Ok((message, _)) = Message::decode(frame) {
                    let from = truth.directory.id(from);
                    self.peers.entry(peer).or_default().hear(now, from, message);
                }
            }
            Step::Sent { to, frame, .. } => match Message::decode(frame) {
                Ok((Message::ShardOffer(offer), _)) => {
                    let grants = to.iter().map(|it| ((offer.stream, *it), offer.granted));
                    self.peers.entry(peer).or_default().granted.extend(grants);
                }
                // An empty list only tells a former root that it is none.
                Ok((Message::Roots { stream, roots, .. }, _)) if !roots.is_empty() => {
                    self.peers
                        .entry(peer)
                        .or_default()
                        .roots
                        .insert(stream, roots);
                }
                Ok((Message::Shard { signed, shard, .. }, _)) => {
                    let of = (signed.header.stream, signed.header.segment);
                    let slot = self.slot(truth, of, shard);
                    let dealings = self.peers.entry(peer).or_default();
                    if let Some(to) = to.iter().find(|it| !dealings.allows(**it, of, shard, slot)) {
                        return Err(format!("shard {shard} of segment {} went to {to}", of.1));
                    }
                }
                Ok(_) => {}
                Err(_) => return Err("it sends an invalid message".to_owned()),
            },
            _ => {}
        }
        Ok(())
    }

    fn restarted(&mut self, peer: usize, _now: Time) {
        self.peers.remove(&peer);
    }
}
