//! Floods: whatever may be sent, in numbers, and what was true once.

use super::{Behaviour, Place};
use hamlet_overlay::{
    base::{identity::PeerId, set::ShardSet, wire::Frame},
    io::{Class, Input, Output},
    message::{MAX_NOTICES, Message, Notice},
    network::view::{SegmentNumber, StreamNumber},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The connections of a peer, and the newest segment of each stream that it has heard of.
#[derive(Default)]
pub struct Heard {
    connected: BTreeSet<PeerId>,
    newest: BTreeMap<StreamNumber, SegmentNumber>,
}

impl Heard {
    /// Takes note of an input. Gives the stream and the segment that it is the first to tell of, if it is.
    pub fn hear(&mut self, input: &Input) -> Option<(StreamNumber, SegmentNumber)> {
        match input {
            Input::Connected(peer) | Input::Relayed(peer) => {
                self.connected.insert(*peer);
            }
            Input::Disconnected(peer) => {
                self.connected.remove(peer);
            }
            Input::Frame { frame, .. } => {
                let (stream, segment) = subject(frame)?;
                let newest = self.newest.get(&stream);
                if newest.is_none_or(|&newest| segment > newest) {
                    self.newest.insert(stream, segment);
                    return Some((stream, segment));
                }
            }
            _ => {}
        }
        None
    }

    /// Everybody that the peer is connected with.
    pub fn connected(&self) -> impl Iterator<Item = PeerId> {
        self.connected.iter().copied()
    }
}

/// The segment that a shard or a digest belongs to.
fn subject(frame: &Frame) -> Option<(StreamNumber, SegmentNumber)> {
    match Message::decode(frame).ok()?.0 {
        Message::Shard { signed, .. } | Message::Digest { signed, .. } => {
            Some((signed.header.stream, signed.header.segment))
        }
        _ => None,
    }
}

/// How many shards that nobody asked for go out with each segment.
const SHARDS: u8 = 8;
/// How many requests for past segments go out with each.
const REQUESTS: u64 = 32;

/// Of every segment that it hears of it sends to everybody it knows what is no message, requests for
/// the past, and forged shards that nobody asked for.
#[derive(Default)]
pub struct Flood {
    heard: Heard,
}

impl Behaviour for Flood {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        // Else floods would answer floods, each about a segment further ahead.
        let ours = matches!(&input, Input::Frame { from, .. } if at.collusion.is_one_of_us(*from));
        if !ours && let Some((stream, segment)) = self.heard.hear(&input) {
            self.flood(at, (stream, segment), &input, outputs);
        }
        Some(input)
    }
}

impl Flood {
    fn flood(
        &self,
        at: &Place,
        (stream, segment): (StreamNumber, SegmentNumber),
        cause: &Input,
        outputs: &mut Vec<Output>,
    ) {
        let n = at.view.parameters.n;
        let mut send = |frame, class| {
            outputs.push(Output::Send {
                to: self.heard.connected().collect(),
                frame,
                class,
                stream: Some(stream),
                segment,
            });
        };
        send(
            Frame {
                head: vec![0xff; 1000].into(),
                body: vec![0xff; 1000].into(),
            },
            Class::Control,
        );
        let request = |back| Notice::Want {
            stream,
            segment: segment.saturating_sub(back),
            shards: ShardSet::below(n),
            is_probe: false,
        };
        let mut notices: Vec<Notice> = (0..REQUESTS).map(request).collect();
        notices.push(Notice::Join { stream });
        for some in notices.chunks(MAX_NOTICES) {
            send(Message::Notices(some.to_vec()).frame(), Class::Notice);
        }
        if let Input::Frame { frame, .. } = cause
            && let Ok((
                Message::Shard {
                    mut signed, path, ..
                },
                _,
            )) = Message::decode(frame)
        {
            for shard in 0..SHARDS.min(n) {
                // The last has a header that the source signed, but for another segment.
                signed.header.segment += u64::from(shard + 1 == SHARDS.min(n));
                let path = path.clone();
                let message = Message::Shard {
                    signed,
                    shard,
                    path,
                };
                send(message.frame_with(vec![shard; 1000].into()), Class::Live);
            }
        }
    }
}

/// Frames remembered.
const REMEMBERED: usize = 256;
/// How many of them go out with each new segment.
const AGAIN: usize = 16;

/// Keeps what it hears, and says it again to everybody it knows: things just heard, and the oldest that it remembers.
#[derive(Default)]
pub struct Replay {
    heard: Heard,
    frames: VecDeque<Frame>,
}

impl Behaviour for Replay {
    fn input(&mut self, _at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        let new = self.heard.hear(&input);
        if let Input::Frame { frame, .. } = &input {
            self.frames.push_back(frame.clone());
            if self.frames.len() > REMEMBERED {
                self.frames.pop_front();
            }
        }
        if let Some((stream, segment)) = new {
            let oldest = self.frames.iter().take(AGAIN / 2);
            let newest = self.frames.iter().rev().take(AGAIN / 2);
            outputs.extend(oldest.chain(newest).map(|frame| Output::Send {
                to: self.heard.connected().collect(),
                frame: frame.clone(),
                class: Class::Live,
                stream: Some(stream),
                segment,
            }));
        }
        Some(input)
    }
}
