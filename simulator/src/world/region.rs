//! A part of the world: some of its peers, and everything that is theirs.
//!
//! Within a [window](crate::calendar) no peer can touch another, so a region lives through a window on its
//! own: one of its peers after the other, which finds each peer's memory at hand, and next to other regions
//! on other processors. Messages to other regions are handed over between windows.

use super::{actor::Actor, peer_factory::PeerFactory};
use crate::{
    audit::Audit,
    calendar::{Calendar, Entry},
    consistency::Fact,
    event::Event,
    ground_truth::{Published, Truth},
    invariant::{Invariants, Step, Violation},
    ledger::Ledger,
    links::Lines,
    machines::{Disk, DiskFate},
    message::Message,
    packets::{Packet, Packets},
    random::Randomness,
    settings::Settings,
};
use hamlet_consensus::{check::Verdict, reconfiguration::Tag};
use hamlet_live_learning::message::Model;
use hamlet_overlay::{
    base::time::{Duration, Time},
    context::segment_ops::SegmentOps,
    io::{Cut, Input, Output},
    network::view::SegmentNumber,
};
use std::{cmp::Ordering, collections::VecDeque, mem, sync::Arc};

/// What a calendar holds. Only events reach the protocol, and the audit.
pub(super) enum Occurrence {
    Event(Event),
    /// A packet reaches the peer's downlink.
    Packet(Box<Packet<Arc<Message>>>),
    HostWakes,
}

impl From<Event> for Occurrence {
    fn from(event: Event) -> Occurrence {
        Occurrence::Event(event)
    }
}

/// Changes a model that a Byzantine peer sends to another peer.
pub(super) type Forger = dyn Fn((usize, usize), &mut Model) + Send + Sync;

/// A signature check that was carried out.
pub(super) type Checked = (Option<Tag>, Verdict);

/// The tools of a source's driver.
#[derive(Default)]
pub(super) struct Publishing {
    pub disk: Disk,
    /// The number of the next segment, and the first that was never used.
    pub next: SegmentNumber,
    pub unused: SegmentNumber,
    /// Cuts that wait for the disk, and when they were made.
    pub waiting: VecDeque<(Time, Cut)>,
    /// The one that the source is asked to publish.
    pub cutting: Option<(Time, Cut)>,
    pub encoder: super::encoder::Encoder,
}

impl Publishing {
    /// The source stops; what it begins with when it starts again.
    pub fn stop(&mut self, now: Time, fate: DiskFate) {
        self.waiting.clear();
        self.next = self.disk.crash(now, fate);
        if fate == DiskFate::Lost {
            self.unused = self.next;
        }
    }

    /// The number of the next segment.
    pub fn next(&self) -> SegmentNumber {
        self.next
    }
}

/// Some of the peers of a world.
pub(super) struct Region {
    pub settings: Arc<Settings>,
    pub packets: Option<Packets>,
    /// How long the sources cut nothing.
    pub wait: Duration,
    pub adaptive_rate: bool,
    /// Each peer's position in memory. Members of a cluster are adjacent, since they touch the same data, and most messages
    /// then stay within a region.
    pub positions: Arc<Vec<u32>>,
    /// The first of its positions.
    pub first: usize,
    /// The peers at these positions.
    pub actors: Vec<Actor>,
    pub lines: Arc<Lines>,
    pub calendar: Calendar<Occurrence>,
    /// Events for peers of other regions.
    pub outbox: Vec<Entry<Occurrence>>,
    /// The operations that compute for all peers.
    pub work: Arc<dyn SegmentOps>,
    /// The payloads of segments.
    pub payloads: Randomness,
    pub ledger: Ledger,
    /// The shards that honest members of a network with an owner have received, and those of them that came from partners.
    pub shards: u64,
    pub drawn_shards: u64,
    pub audit: Audit,
    pub invariants: Invariants,
    pub violations: Vec<Violation>,
    pub violation_count: u64,
    /// The facts that honest peers came to hold, when and by whom, since the world was told.
    pub facts: Vec<(Time, u32, Fact)>,
    /// Checks that were carried out for the peer at hand.
    pub checked: Vec<Checked>,
    /// The segments that sources published since that was last noted.
    pub published: Vec<(SegmentNumber, Published)>,
    /// Per stream, the tools of its source's driver, where the source is.
    pub publishing: Vec<Publishing>,
    /// Where peers come from.
    pub factory: Arc<PeerFactory>,
    pub now: Time,
    /// The first moment after what is being lived through.
    pub closes: Time,
    /// Events of the peer at hand that it entered itself for the time before that.
    pub soon: Vec<Entry<Occurrence>>,
    /// Storage for events, and for a peer's outputs.
    pub taken: Vec<Entry<Occurrence>>,
    pub outputs: Vec<Output>,
    pub forger: Option<Arc<Forger>>,
}

impl Region {
    /// The indices of its peers.
    pub fn peers(&self) -> Vec<usize> {
        self.actors.iter().map(|actor| actor.me as usize).collect()
    }

    fn position(&self, peer: usize) -> usize {
        self.positions[peer] as usize
    }

    /// Where one of its peers is among them.
    pub fn place(&self, peer: usize) -> usize {
        self.position(peer) - self.first
    }

    /// Lives through a window, or the part of it up to `until`.
    pub fn live(&mut self, truth: &Truth, window: u64, until: Time) {
        let after = until + Duration::from_micros(1);
        self.closes = self.calendar.end(window).min(after);
        let mut taken = mem::take(&mut self.taken);
        self.calendar.take(window, until, &mut taken);
        for entry in taken.drain(..) {
            self.catch_up(truth, Some(&entry));
            self.happen(truth, entry);
        }
        self.catch_up(truth, None);
        self.taken = taken;
        self.closes = Time::ZERO;
    }

    /// Lets those events happen that the peer at hand entered itself and that come before `next`.
    fn catch_up(&mut self, truth: &Truth, next: Option<&Entry<Occurrence>>) {
        while let Some(place) =
            (0..self.soon.len()).min_by(|&a, &b| self.soon[a].order(&self.soon[b]))
        {
            let first = &self.soon[place];
            let later = |next: &Entry<Occurrence>| {
                next.to == first.to && next.order(first) == Ordering::Less
            };
            if next.is_some_and(later) {
                return;
            }
            let entry = self.soon.swap_remove(place);
            self.happen(truth, entry);
        }
    }

    /// One of its peers.
    pub fn actor(&mut self, peer: usize) -> &mut Actor {
        let place = self.place(peer);
        &mut self.actors[place]
    }

    fn happen(&mut self, truth: &Truth, entry: Entry<Occurrence>) {
        let Entry {
            time,
            to: position,
            from,
            event,
            ..
        } = entry;
        self.now = time;
        let actor = &mut self.actors[position as usize - self.first];
        let (to, peer) = (actor.me, actor.me as usize);
        let event = match event {
            Occurrence::Event(event) => event,
            _ if actor.is_away() => return,
            Occurrence::Packet(packet) => {
                return self.with_host(peer, |host, now| host.receive(now, from, packet));
            }
            Occurrence::HostWakes => return self.wake_host(truth, peer),
        };
        if !event.is_of_the_world() {
            if actor.is_away() {
                return;
            }
            // A machine that stands still takes everything when it goes on.
            if let Some(until) = actor.stands_until(time) {
                return self.enter_from(until, from, peer, to, event);
            }
        }
        if let Event::Wakes { generation } = event
            && !actor.wakes(generation)
        {
            return;
        }
        actor.seen += 1;
        self.audit.note(time, to, actor.seen, from, &event);
        match event {
            Event::Arrives(message) => {
                if actor.ends.takes_from(from) {
                    self.arrive(truth, peer, from, message);
                }
            }
            Event::Received(message) => {
                if actor.ends.takes_from(from) {
                    self.receive(truth, peer, from as usize, message);
                }
            }
            Event::Wanted { life } => self.wanted(truth, peer, from, life),
            Event::Up { mine, theirs } => self.come_up(truth, peer, from, mine, theirs),
            Event::Gone { life } => self.gone(truth, peer, from, life),
            Event::Probes => self.probe(truth, peer),
            Event::Wakes { .. } => self.give(truth, peer, Input::Wake),
            Event::Sent { life } => self.sent(peer, life),
            Event::Cuts { number } => self.cut(truth, peer, number),
            Event::Written => self.publish(truth, peer),
            Event::Epoch => self.follow_epochs(truth, peer),
            Event::Leaves { number } => self.leave(truth, peer, number),
            Event::Departs { number } => self.depart(truth, peer, number),
            Event::Learns => self.look_after_learning(truth, peer),
            Event::Returns { number } => self.come_back(truth, peer, number),
        }
    }

    /// Gives a peer an input, and does what it wants done.
    pub fn give(&mut self, truth: &Truth, peer: usize, input: Input) {
        let now = self.now;
        self.act(truth, peer, |actor, outputs| {
            actor.handle(now, input, outputs);
        });
    }

    /// Lets a peer act, and does what it wants done.
    pub fn act(
        &mut self,
        truth: &Truth,
        peer: usize,
        act: impl FnOnce(&mut Actor, &mut Vec<Output>),
    ) {
        let mut outputs = mem::take(&mut self.outputs);
        act(self.actor(peer), &mut outputs);
        for output in outputs.drain(..) {
            self.take(truth, peer, output);
        }
        self.outputs = outputs;
        if self.settings.is_dynamic() {
            self.go_on_agreeing(truth, peer);
        }
        if !truth.byzantine[peer] {
            let holds = self.actor(peer).sizes();
            self.check(truth, peer, Step::Holds(holds));
        }
    }

    /// Does what a peer wants done.
    fn take(&mut self, truth: &Truth, peer: usize, output: Output) {
        let me = peer as u32;
        match output {
            Output::Connect(other) => {
                if let Some(other) = truth.directory.index(other) {
                    self.connect(peer, other as u32);
                }
            }
            Output::Release(other) => {
                if let Some(other) = truth.directory.index(other) {
                    self.release(peer, other as u32);
                }
            }
            Output::Send {
                to,
                frame,
                class,
                stream,
                segment,
            } => self.send(truth, peer, &to, frame, class, (stream, segment)),
            Output::WakeAt(time) => {
                let now = self.now;
                if let Some((time, generation)) = self.actor(peer).wake_at(time, now) {
                    self.enter(time, peer, me, Event::Wakes { generation });
                }
            }
            Output::Deliver(segment) => {
                if truth.is_honest_receiver(peer, segment.stream) {
                    self.ledger.plays(peer, self.now);
                    self.check(truth, peer, Step::Delivered(&segment));
                    if let Some((place, cut)) = truth.published(segment.stream, segment.number) {
                        let identical = cut.first.has_content(&segment);
                        self.ledger.delivered(peer, place, identical);
                    }
                }
            }
            // Where membership is fixed there is none.
            Output::Agreement(step) => self.carry_out(truth, peer, step),
            // No services run beside simulated peers.
            Output::Channel(..) => {}
            Output::Learning(from, body) => self.hear_of_learning(peer, from, &body),
            // Peers find each other by their keys.
            Output::Card(_) | Output::Addresses(..) => {}
            Output::Event(event) => self.hear(truth, peer, event),
        }
    }

    /// Enters an event that a peer of this region brings about.
    pub fn enter(&mut self, time: Time, by: usize, to: u32, event: impl Into<Occurrence>) {
        self.enter_from(time, by as u32, by, to, event);
    }

    /// The same, where the event is about the peer `from`.
    pub fn enter_from(
        &mut self,
        time: Time,
        from: u32,
        by: usize,
        to: u32,
        event: impl Into<Occurrence>,
    ) {
        let made = &mut self.actor(by).made;
        let number = *made;
        *made = made.wrapping_add(1);
        let position = self.position(to as usize);
        let entry = Entry {
            time: time.max(self.now),
            to: position as u32,
            from,
            number,
            event: event.into(),
        };
        let within = entry.time < self.closes;
        assert!(to as usize == by || !within, "sooner than the lookahead");
        if to as usize == by && within {
            self.soon.push(entry);
        } else if (self.first..self.first + self.actors.len()).contains(&position) {
            self.calendar.enter(entry);
        } else {
            self.outbox.push(entry);
        }
    }
}
