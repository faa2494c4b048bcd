//! What BAR Gossip and FlightPath share: updates with a lifetime, histories, and the fair exchange.
//!
//! Two peers that have agreed on a deal send each other its updates encrypted, in *briefcases*, and then the keys. Who gets no
//! briefcase gives no key. Who gets a key to garbage holds a signed proof of misbehaviour, and the tracker evicts the sender.
//!
//! A Byzantine peer claims to hold the newer half of the live updates and to lack the older half, which makes deals large. A silent
//! one then sends no briefcase. A polluting one sends garbage.

use crate::compare::{
    audience::{Conduct, Peer, Segment},
    protocol::{Context, Protocol},
};
use hamlet_overlay::base::time::{Duration, Time};
use std::{ops::Range, rc::Rc};

/// A signature, a hash of the previous message, and the round.
pub const SIGNED_BYTES: usize = 64 + 20 + 4;
/// For how long updates that a deal promises are not asked of others.
const EXPECTED_FOR: Duration = Duration::from_millis(500);

/// How the stream becomes updates: some segments make a batch, and a batch is coded into updates.
#[derive(Clone, Copy)]
pub struct Coding {
    /// Segments of a batch.
    pub segments: u32,
    /// Updates of a batch, at most 128.
    pub updates: u32,
    /// How many of them decode it.
    pub needed: u32,
    /// The bytes that authenticate an update.
    pub overhead_bytes: usize,
    /// For how long a batch is traded.
    pub lifetime: Duration,
}

impl Coding {
    fn all(&self) -> u128 {
        u128::MAX >> (128 - self.updates)
    }

    pub fn update_bytes<P: Protocol>(&self, context: &Context<P>) -> usize {
        let batch = context.segment_bytes() * self.segments as usize;
        batch.div_ceil(self.needed as usize) + self.overhead_bytes
    }

    /// The batches that were completed within this time before now.
    pub fn younger<P: Protocol>(&self, context: &Context<P>, age: Duration) -> Range<u32> {
        let at = |time| context.segments_at(time) / self.segments;
        at(context.now() - age)..at(context.now())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Update {
    pub batch: u32,
    pub index: u32,
}

/// What a peer says of the live batches, as bit masks of their updates.
pub struct History {
    pub batches: Range<u32>,
    held: Vec<u128>,
    /// What it holds or expects from other deals.
    covered: Vec<u128>,
}

impl History {
    /// Its size on the wire: a bit for each update.
    pub fn bytes(&self, coding: &Coding) -> usize {
        SIGNED_BYTES + (self.held.len() * coding.updates as usize).div_ceil(8)
    }

    /// The updates of a batch that this peer can give and the other needs, beginning at `turn` so that deals differ.
    pub fn useful(
        &self,
        taker: &History,
        coding: &Coding,
        batch: u32,
        turn: u32,
    ) -> impl Iterator<Item = Update> + use<> {
        let (mut useful, mut need) = (0, 0);
        if self.batches.contains(&batch) && taker.batches.contains(&batch) {
            let covered = taker.covered[(batch - taker.batches.start) as usize];
            useful = self.held[(batch - self.batches.start) as usize] & !covered;
            need = coding.needed.saturating_sub(covered.count_ones());
        }
        let updates = coding.updates;
        (0..updates)
            .map(move |step| (turn + step) % updates)
            .filter(move |index| useful >> index & 1 == 1)
            .take(need.min(useful.count_ones()) as usize)
            .map(move |index| Update { batch, index })
    }
}

/// What two peers have agreed to exchange.
pub struct Deal {
    /// From the peer that sends the first briefcase.
    pub first: Vec<Update>,
    /// From the other.
    pub second: Vec<Update>,
    /// The junk that the second briefcase is filled up with.
    pub junk_bytes: usize,
}

/// The four messages of an exchange, in their order. A key says whether it opens garbage.
pub enum Exchange {
    FirstBriefcase(Rc<Deal>),
    SecondBriefcase(Rc<Deal>),
    FirstKey(Rc<Deal>, bool),
    SecondKey(Rc<Deal>, bool),
}

/// One peer's updates.
pub struct Store {
    pub coding: Coding,
    /// Per batch; all updates once it is decoded.
    held: Vec<u128>,
    expected: Vec<(Time, Update)>,
}

impl Store {
    pub fn new(coding: Coding) -> Store {
        Store {
            coding,
            held: Vec::new(),
            expected: Vec::new(),
        }
    }

    fn held(&self, batch: u32) -> u128 {
        self.held.get(batch as usize).copied().unwrap_or(0)
    }

    pub fn is_decoded(&self, batch: u32) -> bool {
        self.held(batch) == self.coding.all()
    }

    pub fn take<P: Protocol>(&mut self, context: &mut Context<P>, Update { batch, index }: Update) {
        if self.is_decoded(batch) {
            return;
        }
        let place = batch as usize;
        if self.held.len() <= place {
            self.held.resize(place + 1, 0);
        }
        self.held[place] |= 1 << index;
        if self.held[place].count_ones() >= self.coding.needed {
            self.held[place] = self.coding.all();
            let segments = self.coding.segments;
            (batch * segments..(batch + 1) * segments).for_each(|segment| context.decoded(segment));
        }
    }

    /// The history that this peer tells others.
    pub fn history<P: Protocol>(&mut self, context: &Context<P>) -> History {
        let batches = self.coding.younger(context, self.coding.lifetime);
        let middle = batches.start.midpoint(batches.end);
        let claimed = |batch| match context.conduct() {
            Conduct::Honest => self.held(batch),
            _ if batch >= middle => self.coding.all(),
            _ => 0,
        };
        let held: Vec<u128> = batches.clone().map(claimed).collect();
        let mut covered = held.clone();
        self.expected
            .retain(|(until, update)| *until > context.now() && batches.contains(&update.batch));
        for (_, update) in &self.expected {
            covered[(update.batch - batches.start) as usize] |= 1 << update.index;
        }
        History {
            batches,
            held,
            covered,
        }
    }

    /// The source's part: if this segment completes a batch, it sends each update to a share of the viewers.
    pub fn seed<P: Protocol>(
        &self,
        context: &mut Context<P>,
        segment: Segment,
        seeds: usize,
        message: fn(Update) -> P::Message,
    ) {
        if !(segment + 1).is_multiple_of(self.coding.segments) {
            return;
        }
        let (batch, bytes) = (
            segment / self.coding.segments,
            self.coding.update_bytes(context),
        );
        for index in 0..self.coding.updates {
            for to in context.sample(seeds, |_| true) {
                context.send_data(to, segment, message(Update { batch, index }), bytes);
            }
        }
    }

    /// Begins the exchange of a deal.
    pub fn open<P: Protocol<Message: From<Exchange>>>(
        &mut self,
        context: &mut Context<P>,
        partner: Peer,
        deal: Deal,
    ) {
        let deal = Rc::new(deal);
        self.expect(context, &deal.second);
        self.send_briefcase(
            context,
            partner,
            &deal.first,
            0,
            Exchange::FirstBriefcase(deal.clone()),
        );
    }

    /// Takes a step of an exchange. When it completes, gives how many updates this peer sent and received.
    pub fn exchange<P: Protocol<Message: From<Exchange>>>(
        &mut self,
        context: &mut Context<P>,
        partner: Peer,
        message: Exchange,
    ) -> Option<(usize, usize)> {
        let garbage = context.conduct() == Conduct::Polluting;
        match message {
            Exchange::FirstBriefcase(deal) => {
                self.expect(context, &deal.first);
                let answer = Exchange::SecondBriefcase(deal.clone());
                self.send_briefcase(context, partner, &deal.second, deal.junk_bytes, answer);
                None
            }
            Exchange::SecondBriefcase(deal) => {
                context.send_control(
                    partner,
                    Exchange::FirstKey(deal, garbage).into(),
                    SIGNED_BYTES,
                );
                None
            }
            Exchange::FirstKey(_, true) | Exchange::SecondKey(_, true) => {
                if context.conduct() == Conduct::Honest {
                    context.evict(partner);
                }
                None
            }
            Exchange::FirstKey(deal, false) => {
                deal.first
                    .iter()
                    .for_each(|&update| self.take(context, update));
                let counts = (deal.second.len(), deal.first.len());
                context.send_control(
                    partner,
                    Exchange::SecondKey(deal, garbage).into(),
                    SIGNED_BYTES,
                );
                Some(counts)
            }
            Exchange::SecondKey(deal, false) => {
                deal.second
                    .iter()
                    .for_each(|&update| self.take(context, update));
                Some((deal.first.len(), deal.second.len()))
            }
        }
    }

    fn expect<P: Protocol>(&mut self, context: &Context<P>, updates: &[Update]) {
        let until = context.now() + EXPECTED_FOR;
        self.expected
            .extend(updates.iter().map(|&update| (until, update)));
    }

    fn send_briefcase<P: Protocol<Message: From<Exchange>>>(
        &self,
        context: &mut Context<P>,
        to: Peer,
        updates: &[Update],
        junk_bytes: usize,
        message: Exchange,
    ) {
        if context.conduct() != Conduct::Silent {
            let bytes =
                SIGNED_BYTES + updates.len() * self.coding.update_bytes(context) + junk_bytes;
            // A full uplink drops the oldest briefcase, whatever is in it.
            let newest = context.segments_at(context.now());
            context.send_data(to, newest, message.into(), bytes);
        }
    }
}

/// A random viewer to trade with.
pub fn partner<P: Protocol>(context: &mut Context<P>) -> Option<Peer> {
    let source = context.source();
    context.sample(1, |peer| peer != source).pop()
}

/// Whether the tracker lists a peer. Nobody trades with one that it has evicted.
pub fn is_listed<P: Protocol>(context: &Context<P>, peer: Peer) -> bool {
    context.members().binary_search(&peer).is_ok()
}

/// A random time within a round. Peers whose rounds are out of step pass an update on more than once a round.
pub fn phase<P: Protocol>(context: &mut Context<P>, round: Duration) -> Duration {
    Duration::from_micros(context.below(round.as_micros() as u64))
}
