//! A peer that subscribes at everybody in the roster.

use super::{Behaviour, Place};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        set::SlotSet,
        time::{Duration, Time},
        wire::Frame,
    },
    io::{Class, Input, Output},
    message::{Message, Notice, Subscription},
    network::view::SegmentNumber,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const EVERY: Duration = Duration::from_secs(1);
/// How many of a parent's shards it keeps, to return one when it is probed.
const KEPT: usize = 32;

type Shard = (SegmentNumber, u8);

/// Connects to all members, subscribes to a whole stream at each, and answers their probes. Its real peer keeps its own parents.
#[derive(Default)]
pub(super) struct Everywhere {
    /// The links that the real peer wants, those that only this wants, and those of either kind that are up.
    wanted: BTreeSet<PeerId>,
    extra: BTreeSet<PeerId>,
    connected: BTreeSet<PeerId>,
    /// When the real peer last subscribed at each of its parents.
    own: BTreeMap<PeerId, Time>,
    shards: BTreeMap<PeerId, VecDeque<(Shard, Frame)>>,
    /// The probe of each parent that has overtaken its shard.
    probes: BTreeMap<PeerId, Shard>,
    hello: Option<Frame>,
    serial: u8,
    due: Time,
}

fn send(to: Vec<PeerId>, frame: Frame, class: Class) -> Output {
    Output::Send {
        to,
        frame,
        class,
        stream: None,
        segment: SegmentNumber::MAX,
    }
}

fn whole_stream(at: &Place, mut wanted: Subscription) -> Frame {
    let (n, k) = (at.view.parameters.n, at.view.parameters.k);
    let others = SlotSet::below(n).without(wanted.slots);
    wanted.slots = wanted
        .slots
        .union(others.lowest(k.saturating_sub(wanted.slots.len())));
    Message::Subscribe(wanted).frame()
}

impl Everywhere {
    fn subscribe(&mut self, at: &Place, outputs: &mut Vec<Output>) {
        (self.due, self.serial) = (at.now + EVERY, self.serial.wrapping_add(1));
        for &member in at
            .view
            .founding
            .clusters()
            .iter()
            .flat_map(|it| it.members())
        {
            if member != at.me && !self.wanted.contains(&member) && self.extra.insert(member) {
                outputs.push(Output::Connect(member));
            }
        }
        self.own.retain(|_, since| at.now < *since + EVERY * 3);
        let others = self
            .connected
            .iter()
            .filter(|it| !self.own.contains_key(it));
        let wanted = Subscription {
            serial: self.serial,
            ..Subscription::default()
        };
        outputs.push(send(
            others.copied().collect(),
            whole_stream(at, wanted),
            Class::Notice,
        ));
    }

    /// Takes a frame of a parent of which the real peer knows nothing.
    fn hear(&mut self, from: PeerId, frame: &Frame, outputs: &mut Vec<Output>) {
        let kept = self.shards.entry(from).or_default();
        match Message::decode(frame) {
            Ok((Message::Shard { signed, shard, .. }, _)) => {
                kept.push_front(((signed.header.segment, shard), frame.clone()));
                kept.truncate(KEPT);
            }
            Ok((Message::Notices(notices), _)) => {
                for notice in notices {
                    if let Notice::Want {
                        segment,
                        shards,
                        is_probe: true,
                        ..
                    } = notice
                    {
                        self.probes
                            .extend(shards.iter().map(|it| (from, (segment, it))));
                    }
                }
            }
            _ => return,
        }
        if let Some((_, frame)) = kept.iter().find(|it| self.probes.get(&from) == Some(&it.0)) {
            self.probes.remove(&from);
            outputs.push(send(vec![from], frame.clone(), Class::Live));
        }
    }
}

impl Behaviour for Everywhere {
    fn input(&mut self, at: &Place, input: Input, outputs: &mut Vec<Output>) -> Option<Input> {
        if self.due <= at.now {
            self.subscribe(at, outputs);
        }
        match &input {
            Input::Connected(peer) => {
                self.connected.insert(*peer);
                if let Some(hello) = self.hello.as_ref().filter(|_| self.extra.contains(peer)) {
                    outputs.push(send(vec![*peer], hello.clone(), Class::Control));
                }
            }
            Input::Disconnected(peer) => {
                self.connected.remove(peer);
                self.shards.remove(peer);
            }
            Input::Frame { from, frame } if !self.own.contains_key(from) => {
                self.hear(*from, frame, outputs);
            }
            _ => {}
        }
        Some(input)
    }

    fn output(&mut self, at: &Place, mut output: Output, outputs: &mut Vec<Output>) {
        match &mut output {
            Output::Connect(peer) => {
                self.wanted.insert(*peer);
                // The real peer has to see the link come up.
                if self.extra.remove(peer) {
                    self.connected.remove(peer);
                    outputs.push(Output::Release(*peer));
                }
            }
            Output::Release(peer) => {
                self.wanted.remove(peer);
                self.extra.insert(*peer);
                return;
            }
            Output::Send {
                to,
                frame,
                class: Class::Notice | Class::Control,
                ..
            } => match Message::decode(frame) {
                Ok((Message::Hello { .. }, _)) => self.hello = Some(frame.clone()),
                Ok((Message::Subscribe(wanted), _)) => {
                    self.own.extend(to.iter().map(|it| (*it, at.now)));
                    *frame = whole_stream(at, wanted);
                }
                _ => {}
            },
            _ => {}
        }
        outputs.push(output);
    }

    fn wake(&self) -> Time {
        self.due
    }
}
