//! Rotor, the dissemination of Alpenglow, after its reference implementation (`qkniep/alpenglow`).
//!
//! The source codes a slice into 64 shreds of which any 32 decode it, and sends each to one relay, drawn by stake. The relay sends it
//! to everybody else. A segment is one slice, and stake is proportional to the uplink, as the protocol assumes.
//!
//! A silent relay forwards nothing. A polluting one forwards shreds that fail their Merkle proof.

use crate::compare::{
    audience::{Conduct, Peer, Segment},
    protocol::{Context, Protocol},
};
use std::{fmt, time::Duration};

pub const MODEL: &str = "After the reference implementation. Every peer knows and reaches every other, and the tracker replaces \
    the validator set, which really changes once an epoch. Stake follows the uplinks, which peers are told. Repair asks random \
    peers, without the consensus that triggers it in Alpenglow.";

pub const MEASURING: &str = "As Rotor, but stake follows the uplinks as peers measure them, which is all that Hamlet knows.";

const SHREDS: u64 = 64;
const NEEDED: u32 = 32;
/// A signature, a Merkle path of six 20-byte hashes, and the shred's position.
const HEADER_BYTES: usize = 64 + 6 * 20 + 16;
/// An uplink without a known limit counts as the largest known one, and as this many streams at least.
const UNLIMITED_STREAMS: u64 = 8;
const REQUEST_BYTES: usize = 24;
/// How often a peer asks for the shreds that it lacks.
const REPAIR_EVERY: Duration = Duration::from_millis(250);
/// For how long after the cut it does.
const REPAIR_FOR: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
pub struct Parameters {
    /// From which age on a segment is repaired, if at all.
    pub repair_after: Option<Duration>,
    /// Whether peers have to measure their uplinks.
    pub measures: bool,
}

pub fn sweep(measures: bool) -> Vec<Parameters> {
    let after = [None, Some(500), Some(2500)].map(|ms| ms.map(Duration::from_millis));
    after
        .map(|repair_after| Parameters {
            repair_after,
            measures,
        })
        .to_vec()
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.repair_after {
            Some(after) => write!(f, "repair after {} s", after.as_secs_f64()),
            None => f.write_str("no repair"),
        }
    }
}

/// Sets of shreds are bit masks.
pub enum Message {
    /// From the source to the shred's relay.
    Relay(Segment, u64),
    Shreds(Segment, u64),
    Corrupt,
    /// Asks for as many shreds as decode the segment together with these.
    Repair(Segment, u64),
}

pub struct Rotor {
    /// Per segment, its shreds; all of them once it is decoded.
    held: Vec<u64>,
    /// The first segment that was cut while this peer was there.
    first: Segment,
    measures: bool,
}

impl Protocol for Rotor {
    type Parameters = Parameters;
    type Message = Message;
    /// The age from which segments are repaired.
    type Timer = Duration;

    fn start(parameters: &Parameters, context: &mut Context<Self>) -> Rotor {
        if let Some(after) = parameters.repair_after {
            context.wake_in(REPAIR_EVERY, after);
        }
        Rotor {
            held: Vec::new(),
            measures: parameters.measures,
            first: context.segments_at(context.now()),
        }
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        *self.held(segment) = u64::MAX;
        for (shred, relay) in relays(context, self.measures).into_iter().enumerate() {
            let message = Message::Relay(segment, 1 << shred);
            context.send_data(relay, segment, message, shred_bytes(context));
        }
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        match message {
            Message::Relay(segment, shred) => {
                let me = context.me();
                let others = context.members().iter().copied();
                let others: Vec<Peer> = others.filter(|&to| to != me && to != from).collect();
                for to in others {
                    give(context, to, segment, shred);
                }
                self.take(context, segment, shred);
            }
            Message::Shreds(segment, shreds) => self.take(context, segment, shreds),
            Message::Corrupt => {}
            Message::Repair(segment, theirs) => {
                let mut useful = *self.held(segment) & !theirs;
                while (useful | theirs).count_ones() > NEEDED && useful != 0 {
                    useful &= useful - 1;
                }
                if useful != 0 {
                    give(context, from, segment, useful);
                }
            }
        }
    }

    fn wake(&mut self, context: &mut Context<Self>, after: Duration) {
        context.wake_in(REPAIR_EVERY, after);
        let oldest = context.segments_at(context.now() - REPAIR_FOR);
        for segment in oldest.max(self.first)..context.segments_at(context.now() - after) {
            let held = *self.held(segment);
            if held != u64::MAX
                && let Some(&to) = context.sample(1, |_| true).first()
            {
                context.send_control(to, Message::Repair(segment, held), REQUEST_BYTES);
            }
        }
    }
}

impl Rotor {
    fn held(&mut self, segment: Segment) -> &mut u64 {
        let place = segment as usize;
        if self.held.len() <= place {
            self.held.resize(place + 1, 0);
        }
        &mut self.held[place]
    }

    fn take(&mut self, context: &mut Context<Self>, segment: Segment, shreds: u64) {
        let held = self.held(segment);
        if *held != u64::MAX {
            *held |= shreds;
            if held.count_ones() >= NEEDED {
                *held = u64::MAX;
                context.decoded(segment);
            }
        }
    }
}

fn shred_bytes(context: &Context<Rotor>) -> usize {
    context.segment_bytes().div_ceil(NEEDED as usize) + HEADER_BYTES
}

fn give(context: &mut Context<Rotor>, to: Peer, segment: Segment, shreds: u64) {
    let message = match context.conduct() {
        Conduct::Honest => Message::Shreds(segment, shreds),
        Conduct::Polluting => Message::Corrupt,
        Conduct::Silent => return,
    };
    let bytes = shreds.count_ones() as usize * shred_bytes(context);
    context.send_data(to, segment, message, bytes);
}

/// One relay for each shred: the viewers' stakes are laid end to end in random order and probed at equal distances. As with the
/// reference's partition sampler, the share of Byzantine relays varies less than with independent draws.
fn relays(context: &mut Context<Rotor>, measures: bool) -> Vec<Peer> {
    let viewers = context.sample(usize::MAX, |_| true);
    let uplink = |peer| {
        if measures {
            context.measured_uplink(peer)
        } else {
            context.uplink(peer)
        }
    };
    let rates = viewers.iter().filter_map(|&peer| uplink(peer));
    let stream = context.segment_bytes() as f64 * 8.0 / context.segment_duration().as_secs_f64();
    let unlimited = rates.fold(UNLIMITED_STREAMS * stream as u64, u64::max);
    let stake = |&peer: &Peer| uplink(peer).unwrap_or(unlimited);
    let stakes: Vec<u64> = viewers.iter().map(stake).collect();
    let total = stakes.iter().sum();
    let (mut probe, mut end) = (u128::from(context.below(total)), 0);
    let mut relays = Vec::new();
    for (peer, stake) in viewers.into_iter().zip(stakes) {
        end += u128::from(stake) * u128::from(SHREDS);
        while probe < end {
            relays.push(peer);
            probe += u128::from(total);
        }
    }
    relays
}
