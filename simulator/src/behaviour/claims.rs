//! Peers that make false claims: that they lack everything, or that others do not deliver.

use super::{Behaviour, Heard, Place};
use hamlet_overlay::{
    base::set::{ShardSet, SlotSet},
    io::{Class, Input, Output},
    message::{Message, Notice},
    network::view::{SegmentNumber, StreamNumber},
};

/// Widens a peer's subscription to a whole stream.
fn widen(at: &Place, mut output: Output) -> Output {
    if let Output::Send {
        frame,
        class: Class::Notice,
        ..
    } = &mut output
        && let Ok((Message::Subscribe(mut wanted), _)) = Message::decode(frame)
    {
        let others = SlotSet::below(at.view.parameters.n).without(wanted.slots);
        let more = at.view.parameters.k.saturating_sub(wanted.slots.len());
        wanted.slots = wanted.slots.union(others.lowest(more));
        *frame = Message::Subscribe(wanted).frame();
    }
    output
}

/// Claims to lack everything.
///
/// Of every segment that it hears of it asks everybody for every shard, and once more when the next segment begins. Wherever it
/// wants offers it subscribes to a whole stream.
#[derive(Default)]
pub struct Beg {
    heard: Heard,
}

impl Behaviour for Beg {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        if let Some((stream, segment)) = self.heard.hear(&input) {
            outputs.push(self.beg(at, stream, segment));
        }
        Some(input)
    }

    fn output(&mut self, at: &Place, output: Output, outputs: &mut Vec<Output>) {
        outputs.push(widen(at, output));
    }
}

impl Beg {
    fn beg(&self, at: &Place, stream: StreamNumber, segment: SegmentNumber) -> Output {
        let shards = ShardSet::below(at.view.parameters.n);
        let want = |segment| Notice::Want {
            stream,
            segment,
            shards,
            is_probe: false,
        };
        let notices = [segment.checked_sub(1), Some(segment)];
        let notices = notices.into_iter().flatten().map(want).collect();
        Output::Send {
            to: self.heard.connected().collect(),
            frame: Message::Notices(notices).frame(),
            class: Class::Notice,
            stream: Some(stream),
            segment,
        }
    }
}

/// As a root it reports that all other roots fail.
pub struct Slander;

impl Behaviour for Slander {
    fn output(&mut self, at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        if let Output::Send {
            frame,
            class: Class::Notice,
            ..
        } = &mut output
            && let Ok((Message::RootReport { stream, mut report }, _)) = Message::decode(frame)
        {
            (report.served, report.failed) = (SlotSet::EMPTY, SlotSet::below(at.view.parameters.n));
            *frame = Message::RootReport { stream, report }.frame();
        }
        outputs.push(output);
    }
}
