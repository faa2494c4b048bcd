//! FlightPath, after the paper (Li et al., OSDI 2008).
//!
//! The source codes each round of the stream into 100 updates of which any 50 decode it, and sends each to a few random viewers.
//! Viewers trade as in BAR Gossip's balanced exchange ([`barter`] has it, and the Byzantine peers), with these additions:
//!
//! * **Reservations.** A trade is booked a round ahead. A peer accepts one, and more only from peers that plead.
//! * **Splitting need.** What one trade promises is not asked of another.
//! * **Tail inversion.** The oldest rounds that a peer needs come first, then the newest.
//! * **Imbalance.** Over all their trades, one partner gives up to a share more than it has received.
//! * **Trouble detector.** A peer that lags books a second trade.

use super::barter::{self, Coding, Deal, Exchange, History, SIGNED_BYTES, Store, Update};
use crate::compare::{
    audience::{Peer, Segment},
    protocol::{Context, Protocol},
};
use std::{collections::BTreeMap, fmt, mem, time::Duration};

pub const MODEL: &str = "After the paper, whose full text was not at hand. Partners are uniformly random, without bins and tubs. \
    The tracker evicts polluters at once. Nobody is selfish, and promises cost nothing.";

/// The share of the viewers that the source sends an update to, and the least number.
const SEEDED: (f64, usize) = (0.025, 2);
/// For how long a round is traded: ten rounds of the paper's 2 s.
const LIFETIME: Duration = Duration::from_secs(20);
/// The most trades that a peer accepts for a round.
const MOST_ACCEPTED: u32 = 3;
/// After how many refusals a peer pleads, and after how many it gives up.
const REFUSALS: (u8, u8) = (2, 5);

#[derive(Clone, Copy)]
pub struct Parameters {
    pub round: Duration,
    /// How much more than it has received a peer gives.
    pub imbalance_percent: usize,
    /// A peer lags if it has not decoded a round that is this many rounds old.
    pub trouble_rounds: u32,
    /// How many of the oldest rounds that a peer needs come first.
    pub tail: usize,
}

pub fn sweep() -> Vec<Parameters> {
    let mut sweep = Vec::new();
    for round_ms in [2000, 1000, 500] {
        for (imbalance_percent, trouble_rounds, tail) in
            [(10, 5, 2), (10, 2, 0), (30, 5, 2), (30, 5, 0), (30, 2, 0)]
        {
            sweep.push(Parameters {
                round: Duration::from_millis(round_ms),
                imbalance_percent,
                trouble_rounds,
                tail,
            });
        }
    }
    sweep
}

impl fmt::Display for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "round {} s, imbalance {} %, trouble after {} rounds, tail {}",
            self.round.as_secs_f64(),
            self.imbalance_percent,
            self.trouble_rounds,
            self.tail
        )
    }
}

pub enum Message {
    Seed(Update),
    /// Asks for a trade in the next round, after this many refusals.
    Reserve(u8),
    Refused(u8),
    Accepted,
    /// Begins a trade with the hash of a history.
    Commit,
    History(History),
    Exchange(Exchange),
}

impl From<Exchange> for Message {
    fn from(exchange: Exchange) -> Message {
        Message::Exchange(exchange)
    }
}

pub enum Timer {
    Round,
    Trade(Peer),
}

pub struct FlightPath {
    parameters: Parameters,
    store: Store,
    /// The partners that accepted a trade in the next round.
    booked: Vec<Peer>,
    /// How many trades this peer accepted in this round.
    accepted: u32,
    /// Per partner, the updates sent and received.
    accounts: BTreeMap<Peer, (usize, usize)>,
}

impl Protocol for FlightPath {
    type Parameters = Parameters;
    type Message = Message;
    type Timer = Timer;

    fn start(&parameters: &Parameters, context: &mut Context<Self>) -> FlightPath {
        if context.me() != context.source() {
            let phase = barter::phase(context, parameters.round);
            context.wake_in(phase, Timer::Round);
        }
        let segments = parameters
            .round
            .div_duration_f64(context.segment_duration());
        let store = Store::new(Coding {
            segments: (segments.round() as u32).max(1),
            updates: 100,
            needed: 50,
            // Its hash in the round's signed digest, and its position.
            overhead_bytes: 20 + 4,
            lifetime: LIFETIME,
        });
        FlightPath {
            parameters,
            store,
            booked: Vec::new(),
            accepted: 0,
            accounts: BTreeMap::new(),
        }
    }

    fn publish(&mut self, context: &mut Context<Self>, segment: Segment) {
        let seeds = (context.members().len() as f64 * SEEDED.0).round() as usize;
        self.store
            .seed(context, segment, seeds.max(SEEDED.1), Message::Seed);
    }

    fn wake(&mut self, context: &mut Context<Self>, timer: Timer) {
        match timer {
            Timer::Round => self.begin_round(context),
            Timer::Trade(partner) => context.send_control(partner, Message::Commit, SIGNED_BYTES),
        }
    }

    fn receive(&mut self, context: &mut Context<Self>, from: Peer, message: Message) {
        match message {
            Message::Seed(update) => self.store.take(context, update),
            _ if !barter::is_listed(context, from) => {}
            Message::Reserve(refusals) => {
                let room = if refusals >= REFUSALS.0 {
                    MOST_ACCEPTED
                } else {
                    1
                };
                let answer = match self.accepted < room {
                    true => {
                        self.accepted += 1;
                        Message::Accepted
                    }
                    false => Message::Refused(refusals + 1),
                };
                context.send_control(from, answer, SIGNED_BYTES);
            }
            Message::Refused(refusals) => reserve(context, refusals),
            Message::Accepted => self.booked.push(from),
            Message::Commit => {
                let history = self.store.history(context);
                let bytes = history.bytes(&self.store.coding);
                context.send_control(from, Message::History(history), bytes);
            }
            Message::History(theirs) => self.trade(context, from, &theirs),
            Message::Exchange(step) => {
                if let Some((sent, received)) = self.store.exchange(context, from, step) {
                    let account = self.accounts.entry(from).or_default();
                    *account = (account.0 + sent, account.1 + received);
                }
            }
        }
    }
}

impl FlightPath {
    fn begin_round(&mut self, context: &mut Context<Self>) {
        let round = self.parameters.round;
        context.wake_in(round, Timer::Round);
        self.accepted = 0;
        let booked = mem::take(&mut self.booked);
        for (turn, &partner) in (0..).zip(&booked) {
            context.wake_in(round * turn / booked.len() as u32, Timer::Trade(partner));
        }
        reserve(context, 0);
        let coding = self.store.coding;
        let recent = coding.younger(context, round * self.parameters.trouble_rounds);
        let mut due = coding.younger(context, coding.lifetime).start..recent.start;
        if due.any(|batch| !self.store.is_decoded(batch)) {
            reserve(context, 0);
        }
    }

    fn trade(&mut self, context: &mut Context<Self>, partner: Peer, theirs: &History) {
        let mine = self.store.history(context);
        let mut first = self.useful(context, &mine, theirs);
        let mut second = self.useful(context, theirs, &mine);
        let (sent, received) = self.accounts.get(&partner).copied().unwrap_or_default();
        let percent = 100 + self.parameters.imbalance_percent;
        let credit = |given: usize, got: usize| (got * percent).div_ceil(100).saturating_sub(given);
        // Neither is made to give less than one for one.
        let even = first.len().min(second.len());
        first.truncate(credit(sent, received + even).max(even));
        second.truncate(credit(received, sent + even).max(even));
        if !first.is_empty() || !second.is_empty() {
            let deal = Deal {
                first,
                second,
                junk_bytes: 0,
            };
            self.store.open(context, partner, deal);
        }
    }

    /// What one peer can give another, in the order of tail inversion.
    fn useful(&self, context: &mut Context<Self>, giver: &History, taker: &History) -> Vec<Update> {
        let coding = &self.store.coding;
        let turn = context.below(coding.updates.into()) as u32;
        let of = |batch| giver.useful(taker, coding, batch, turn);
        let batches = giver.batches.clone();
        let mut batches: Vec<u32> = batches
            .filter(|&batch| of(batch).next().is_some())
            .collect();
        let tail = self.parameters.tail.min(batches.len());
        batches[tail..].reverse();
        batches.into_iter().flat_map(of).collect()
    }
}

fn reserve(context: &mut Context<FlightPath>, refusals: u8) {
    if refusals < REFUSALS.1
        && let Some(partner) = barter::partner(context)
    {
        context.send_control(partner, Message::Reserve(refusals), SIGNED_BYTES);
    }
}
