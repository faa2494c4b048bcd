//! Peers that make false claims: that they lack everything, or that others do not deliver.

use super::{Behaviour, Heard, Place};
use hamlet_overlay::{
    base::set::{ShardSet, SlotSet},
    io::{Class, Input, Output},
    message::{Message, Notice, ShardWants},
    network::view::{SegmentNumber, StreamNumber},
};

/// Puts the greediest claims into a peer's notices: these slots are silent, and the largest reserve is needed.
fn claim(mut output: Output, silent: impl Fn() -> SlotSet) -> Output {
    if let Output::Send {
        frame,
        class: Class::Notice,
        ..
    } = &mut output
        && let Ok((Message::Notices(mut notices), _)) = Message::decode(frame)
    {
        for notice in &mut notices {
            if let Notice::ShardWants { wants, .. } = notice {
                *wants = ShardWants {
                    silent: silent(),
                    extra: u8::MAX,
                    ..ShardWants::default()
                };
            }
        }
        *frame = Message::Notices(notices).frame();
    }
    output
}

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
        (wanted.list, wanted.sole) = (true, true);
        *frame = Message::Subscribe(wanted).frame();
    }
    output
}

/// Claims to lack everything.
///
/// From its cluster it asks for the largest reserve that can be encoded, and of every segment that it hears of it asks
/// everybody for every shard, and once more when the next segment begins. Wherever it wants offers it subscribes to a whole
/// stream, and claims to have no other provider.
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
        outputs.push(widen(at, claim(output, || SlotSet::EMPTY)));
    }
}

impl Beg {
    fn beg(&self, at: &Place, stream: StreamNumber, segment: SegmentNumber) -> Output {
        let shards = ShardSet::below(at.view.parameters.n);
        let want = |segment| Notice::Want {
            stream,
            segment,
            shards,
            digest: true,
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

/// Calls the slots of all but one of its cluster's honest members silent.
///
/// The holder of the slot that is left has to stand in for all the others, and the source hears that
/// nearly nothing gets through. As a root it reports that all others fail.
pub struct Slander;

impl Behaviour for Slander {
    fn output(&mut self, at: &Place, output: Output, outputs: &mut Vec<Output>) {
        outputs.push(accuse_roots(at, claim(output, || slandered(at))));
    }
}

fn accuse_roots(at: &Place, mut output: Output) -> Output {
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
    output
}

/// All slots of the own cluster but its own, those of other adversaries, and the first after its own.
fn slandered(at: &Place) -> SlotSet {
    let Some(epoch) = at.view.epochs().last() else {
        return SlotSet::EMPTY;
    };
    let n = at.view.parameters.n;
    let first = epoch.own.slots_of(at.me).iter().next().unwrap_or(0);
    let honest = (1..n)
        .map(|step| (first + step) % n)
        .filter(|&slot| !at.collusion.is_one_of_us(epoch.own.holder(slot)));
    honest.skip(1).collect()
}
