//! BAR Gossip, after the paper (Li et al., OSDI 2006).
//!
//! The source sends each update to a few random viewers. Each round a viewer begins two exchanges with random partners. In a
//! *balanced exchange* both give equally many of their newest updates. In an *optimistic push* it offers young updates, and is paid
//! in old ones that it lacks, or in junk. [`barter`] has the exchange itself, and the Byzantine peers.

use super::barter::{self, Coding, Deal, Exchange, History, SIGNED_BYTES, Store, Update};
use crate::compare::{
    audience::{Peer, Segment},
    protocol::{Context, Protocol},
};
use std::{fmt, time::Duration};

pub const MODEL: &str = "After the paper, whose full text was not at hand. The tracker gives it the dynamic membership that it \
    lacks, and evicts polluters at once. Nobody is selfish, and audits cost nothing.";

/// The share of the viewers that the source sends an update to, and the least number.
const SEEDED: (f64, usize) = (0.05, 3);
/// For how many rounds an update is young; after that it is old.
const PUSH_AGE: u32 = 3;
/// The size of junk, in updates.
const JUNK_COST: f64 = 1.39;

#[derive(Clone, Copy)]
pub struct Parameters {
    pub round: Duration,
    pub lifetime: Duration,
    /// The updates that a segment is cut into; all are needed.
    pub updates: u32,
    /// The most updates of one optimistic push.
    pub push_size: usize,
    /// Whether a push may be paid in junk alone.
    pub junk_alone: bool,
}

pub fn sweep() -> Vec<Parameters> {
    let mut sweep = Vec::new();
    for (round_ms, lifetime_s) in [(1000, 10), (1000, 20), (500, 10), (500, 20)] {
        for (updates, push_size, junk_alone) in
            [(1, 2, false), (1, 2, true), (12, 20, false), (12, 20, true)]
        {
            sweep.push(Parameters {
                round: Duration::from_millis(round_ms),
                lifetime: Duration::from_secs(lifetime_s),
                updates,
                push_size,
                junk_alone,
            });
        }
    }
    sweep
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "round {} s, lifetime {} s, updates per segment {}, push size {}{}",
            self.round.as_secs_f64(),
            self.lifetime.as_secs(),
            self.updates,
            self.push_size,
            if self.junk_alone {
                ", junk alone pays"
            } else {
                ""
            }
        )
    }
}

pub enum Message {
    Seed(Update),
    /// Begins a balanced exchange with the hash of a history.
    Commit,
    History(History),
    /// Begins an optimistic push with the young list and the old list.
    Push(History),
    /// The partner's answer: what it wants, and what it pays.
    Want(Deal),
    Exchange(Exchange),
}

impl From<Exchange> for Message {
    fn from(exchange: Exchange) -> Message {
        Message::Exchange(exchange)
    }
}

#[derive(Clone, Copy)]
pub enum Timer {
    Balanced,
    Push,
}

pub struct BarGossip {
    parameters: Parameters,
    store: Store,
}

impl Protocol for BarGossip {
    type Parameters = Parameters;
    type Message = Message;
    type Timer = Timer;

    fn start(&parameters: &Parameters, context: &mut Context<Self>) -> BarGossip {
        if context.me() != context.source() {
            let phase = barter::phase(context, parameters.round);
            context.wake_in(phase, Timer::Balanced);
            context.wake_in(phase + parameters.round / 2, Timer::Push);
        }
        let store = Store::new(Coding {
            segments: 1,
            updates: parameters.updates,
            needed: parameters.updates,
            // The source signs each update.
            overhead_bytes: 64 + 4,
            lifetime: parameters.lifetime,
        });
        BarGossip { parameters, store }
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        let seeds = (context.members().len() as f64 * SEEDED.0).round() as usize;
        self.store
            .seed(context, segment, seeds.max(SEEDED.1), Message::Seed);
    }

    fn wake(&mut self, context: &mut Context<Self>, timer: Timer) {
        context.wake_in(self.parameters.round, timer);
        let Some(partner) = barter::partner(context) else {
            return;
        };
        match timer {
            Timer::Balanced => context.send_control(partner, Message::Commit, SIGNED_BYTES),
            Timer::Push => self.tell(context, partner, Message::Push),
        }
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        match message {
            Message::Seed(update) => self.store.take(context, update),
            _ if !barter::is_listed(context, from) => {}
            Message::Commit => self.tell(context, from, Message::History),
            Message::History(theirs) => {
                if let Some(deal) = self.balance(context, &theirs) {
                    self.store.open(context, from, deal);
                }
            }
            Message::Push(theirs) => {
                if let Some(deal) = self.answer_push(context, &theirs) {
                    let bytes = SIGNED_BYTES + 4 * deal.first.len();
                    context.send_control(from, Message::Want(deal), bytes);
                }
            }
            Message::Want(deal) => self.store.open(context, from, deal),
            Message::Exchange(step) => {
                self.store.exchange(context, from, step);
            }
        }
    }
}

impl BarGossip {
    fn tell(&mut self, context: &mut Context<Self>, to: Peer, message: fn(History) -> Message) {
        let history = self.store.history(context);
        let bytes = history.bytes(&self.store.coding);
        context.send_control(to, message(history), bytes);
    }

    /// What one peer can give another of some batches, in their order.
    fn useful(
        &self,
        context: &mut Context<Self>,
        (giver, taker): (&History, &History),
        batches: impl Iterator<Item = u32>,
    ) -> Vec<Update> {
        let coding = &self.store.coding;
        let turn = context.below(coding.updates.into()) as u32;
        let of = |batch| giver.useful(taker, coding, batch, turn);
        batches.flat_map(of).collect()
    }

    /// One for one, the newest first.
    fn balance(&mut self, context: &mut Context<Self>, theirs: &History) -> Option<Deal> {
        let mine = self.store.history(context);
        let mut first = self.useful(context, (&mine, theirs), mine.batches.clone().rev());
        let mut second = self.useful(context, (theirs, &mine), mine.batches.clone().rev());
        let size = first.len().min(second.len());
        first.truncate(size);
        second.truncate(size);
        (size > 0).then_some(Deal {
            first,
            second,
            junk_bytes: 0,
        })
    }

    /// Young updates for old ones and junk.
    fn answer_push(&mut self, context: &mut Context<Self>, theirs: &History) -> Option<Deal> {
        let mine = self.store.history(context);
        let (coding, age) = (self.store.coding, self.parameters.round * PUSH_AGE);
        let young = coding.younger(context, age);
        let mut first = self.useful(context, (theirs, &mine), young.clone().rev());
        first.truncate(self.parameters.push_size);
        let mut second = self.useful(context, (&mine, theirs), mine.batches.start..young.start);
        second.truncate(first.len());
        let junk = (first.len() - second.len()) * coding.update_bytes(context);
        let is_paid = !second.is_empty() || (self.parameters.junk_alone && junk > 0);
        is_paid.then_some(Deal {
            first,
            second,
            junk_bytes: (junk as f64 * JUNK_COST) as usize,
        })
    }
}
