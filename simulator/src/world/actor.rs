//! A peer in the world: the real state machine, what stands in front of it, and its next wake-up.

use super::referee::Referee;
use crate::{
    behaviour::{Behaviour, Collusion, Place},
    downlink::Downlink,
    links::Ends,
    machines::Machine,
    message::Message,
    packets::Host,
    presence::Away,
    uplink::Uplink,
};
use hamlet_live_learning::tasks::Tasks;
use hamlet_overlay::{
    base::time::Time,
    cluster::{
        Part,
        entry::{Act, Entry},
        state::ClusterState,
    },
    context::report::Report,
    io::{Input, Output, Refusal},
    network::{
        cycle,
        view::{Change, Epoch, StreamNumber, View},
    },
    peer::{Peer, Sizes},
    test_kit::PeerDisk,
};
use std::{collections::BTreeMap, sync::Arc};

/// The part of a peer that only dynamic membership needs.
#[derive(Default)]
pub struct Agreeing {
    /// Its disk.
    pub disk: PeerDisk,
    /// The absence that it says it is about to begin.
    pub farewell: Option<u32>,
    /// The neighbourhood that it was last found to know.
    pub known: Option<Arc<Epoch>>,
    referee: Referee,
}

impl Agreeing {
    /// Of a peer that started with this disk.
    pub fn new(disk: PeerDisk) -> Agreeing {
        Agreeing {
            disk,
            ..Agreeing::default()
        }
    }
}

/// The part that makes a peer an adversary.
pub struct Character {
    pub behaviour: Box<dyn Behaviour>,
    pub collusion: Arc<Collusion>,
}

/// A peer in the world. Fields that every event looks at come first, in the order written: with many peers each event
/// finds its peer far away in memory, so what counts is how many places there it touches.
#[repr(C)]
pub struct Actor {
    /// The peer's index.
    pub me: u32,
    /// How many events it has entered, and how many have happened to it.
    pub made: u32,
    pub seen: u64,
    /// When it is to be woken.
    wake_at: Option<Time>,
    /// Which of its wake-ups that is; those before are superseded.
    generation: u32,
    /// How often it has started: anything begun in an earlier life is void.
    life: u32,
    /// Which of the times of its absence it is in.
    away: Option<u32>,
    /// The faults of its machine.
    pub machine: Option<Box<Machine>>,
    /// The bits per second that it can send; `None` for any amount.
    pub upload: Option<u64>,
    /// Its ends of links, and what comes and goes over them.
    pub ends: Ends,
    pub downlink: Downlink,
    /// Its transport, in a world with packets.
    pub host: Option<Box<Host<Arc<Message>>>>,
    /// The character of a Byzantine peer.
    character: Option<Character>,
    peer: Peer,
    pub uplink: Uplink<Arc<Message>>,
    /// The number of the network's epoch that it lives in, from 0.
    pub epoch: usize,
    /// When its peer, as opposed to its character, wants to be woken.
    peer_wakes: Time,
    /// When it is away.
    pub absences: Vec<Away>,
    /// The links that it had when it left.
    lost: Vec<u32>,
    /// The refusals of its earlier lives.
    refused: BTreeMap<Refusal, u64>,
    /// The part that only dynamic membership needs.
    pub agreeing: Option<Box<Agreeing>>,
    /// Its learning tasks, where peers learn.
    pub learning: Option<Box<Tasks>>,
}

impl Actor {
    /// Tells the peer the rate of its uplink, if the queue has grown enough to show it.
    pub fn measure_uplink(&mut self, bits_per_s: u64) {
        if let Some(measured) = self.uplink.measured(bits_per_s) {
            self.peer.measure_uplink(Some(measured));
        }
    }

    /// Tells the peer the rate that its host has found.
    pub fn set_uplink(&mut self, bits_per_s: Option<u64>) {
        self.peer.measure_uplink(bits_per_s);
    }

    /// Tells the peer whether its line is congested. Returns the rate of all streams that it has, in bits per second.
    pub fn exchange_reports(&mut self, is_congested: bool) -> u64 {
        self.peer.set_line_congested(is_congested);
        let streams = (0..).take(self.view().publishers.len());
        streams
            .filter_map(|it| Some(self.peer.reception(it)?.bits_per_s))
            .sum()
    }

    /// The share of its stream that a source's audience carries. It requests reports for that from now on.
    pub fn carried_percent(&mut self, stream: StreamNumber) -> Option<u8> {
        self.peer.want_receiver_reports();
        self.peer.reception(stream)?.carried_percent
    }

    /// A peer that has just started.
    pub fn new(
        me: u32,
        peer: Peer,
        character: Option<Character>,
        upload: Option<u64>,
        downlink: Downlink,
    ) -> Actor {
        Actor {
            me,
            peer,
            ends: Ends::new(me),
            uplink: Uplink::default(),
            upload,
            downlink,
            host: None,
            made: 0,
            seen: 0,
            epoch: 0,
            character,
            peer_wakes: Time::NEVER,
            wake_at: None,
            generation: 0,
            life: 1,
            machine: None,
            absences: Vec::new(),
            away: None,
            lost: Vec::new(),
            refused: BTreeMap::new(),
            agreeing: None,
            learning: None,
        }
    }

    /// The peer's refusals, by kind.
    pub fn refused(&self) -> BTreeMap<Refusal, u64> {
        let mut all = self.refused.clone();
        for (why, count) in self.report().refused {
            *all.entry(why).or_insert(0) += count;
        }
        all
    }

    /// The peer's report on itself.
    pub fn report(&self) -> Report {
        self.peer.report()
    }

    /// The peer behind it.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// The same, with the referee of its draws if it has any.
    pub(super) fn refereed(&mut self) -> (&Peer, Option<&mut Referee>) {
        (&self.peer, self.agreeing.as_mut().map(|it| &mut it.referee))
    }

    /// How often the peer has started.
    pub fn life(&self) -> u32 {
        self.life
    }

    /// Its knowledge of the network around it.
    pub fn view(&self) -> &View {
        self.peer.view()
    }

    /// Where this cluster lies on the cycles, if the peer holds its state.
    pub fn places(&self, cluster: u64) -> Option<Vec<cycle::Place>> {
        let standing = self.peer.standing()?;
        let state = self.peer.state()?;
        (standing.cluster == cluster).then(|| state.places())
    }

    /// The cluster that it takes part in or waits at, and what it does there; `None` if it does not agree.
    pub fn place(&self) -> Option<(u64, Part)> {
        let standing = self.peer.standing()?;
        Some((standing.cluster, standing.part))
    }

    /// The entries of its cluster's log about members that leave, as far as it remembers them.
    pub fn departures(&self) -> Vec<Entry> {
        let entries = self
            .peer
            .state()
            .into_iter()
            .flat_map(ClusterState::entries);
        let leaves = |entry: &&Entry| matches!(entry.act, Act::Leaves { .. });
        entries.filter(leaves).cloned().collect()
    }

    /// Is not there until this absence is over.
    pub fn waits(&mut self, number: u32) {
        self.away = Some(number);
    }

    /// Whether the peer is away.
    pub fn is_away(&self) -> bool {
        self.away.is_some()
    }

    /// The time that the clock of its machine shows.
    pub fn shows(&self, now: Time) -> Time {
        self.machine
            .as_ref()
            .map_or(now, |machine| machine.shows(now))
    }

    /// Until when its machine stands still, if it does now.
    pub fn stands_until(&self, now: Time) -> Option<Time> {
        self.machine.as_ref()?.stands_until(now)
    }

    /// How much the peer holds.
    pub fn sizes(&self) -> Sizes {
        self.peer.sizes()
    }

    /// Gives the peer an input, and puts what it wants done into `outputs`. One that is away does nothing.
    pub fn handle(&mut self, now: Time, input: Input, outputs: &mut Vec<Output>) {
        if self.is_away() {
            return;
        }
        let now = self.shows(now);
        let Some(Character {
            behaviour,
            collusion,
        }) = &mut self.character
        else {
            self.peer.handle(now, input);
            return self.speak(now, outputs);
        };
        let me = self.peer.id();
        let place = Place {
            now,
            me,
            view: self.peer.view(),
            collusion,
        };
        let seen = behaviour.input(&place, input, outputs);
        // It may be only the behaviour that wanted to be woken.
        let early = |input: &Input| matches!(input, Input::Wake) && self.peer_wakes > now;
        if let Some(input) = seen.filter(|input| !early(input)) {
            if matches!(input, Input::Wake) {
                self.peer_wakes = Time::NEVER;
            }
            self.peer.handle(now, input);
        }
        self.speak(now, outputs);
    }

    /// Begins the next epoch.
    pub fn begin_epoch(&mut self, now: Time, next: Change, outputs: &mut Vec<Output>) {
        let now = self.shows(now);
        if let Some(Character {
            behaviour,
            collusion,
        }) = &mut self.character
        {
            let place = Place {
                now,
                me: self.peer.id(),
                view: self.peer.view(),
                collusion,
            };
            behaviour.begin_epoch(&place, &next, outputs);
        }
        self.peer.begin_epoch(now, next);
        self.speak(now, outputs);
    }

    /// Puts what the peer wants done into `outputs`, as far as its character lets it.
    fn speak(&mut self, now: Time, outputs: &mut Vec<Output>) {
        let Some(Character {
            behaviour,
            collusion,
        }) = &mut self.character
        else {
            while let Some(output) = self.peer.poll() {
                outputs.push(output);
            }
            return;
        };
        let me = self.peer.id();
        while let Some(output) = self.peer.poll() {
            if let Output::WakeAt(time) = output {
                self.peer_wakes = time;
                continue;
            }
            let place = Place {
                now,
                me,
                view: self.peer.view(),
                collusion,
            };
            behaviour.output(&place, output, outputs);
        }
        outputs.push(Output::WakeAt(self.peer_wakes.min(behaviour.wake())));
    }

    /// The peer asks to be woken when its clock shows `time`; gives when that is and the number of the
    /// wake-up to enter, if there is none already.
    pub fn wake_at(&mut self, time: Time, now: Time) -> Option<(Time, u32)> {
        let time = (time != Time::NEVER).then_some(time);
        if self.wake_at == time {
            return None;
        }
        self.wake_at = time;
        self.generation = self.generation.wrapping_add(1);
        let time = time?;
        let machine = self.machine.as_ref();
        let when = machine.map_or(time, |machine| machine.when(time, now));
        Some((when, self.generation))
    }

    /// Whether the wake-up of this number is due, and not superseded.
    pub fn wakes(&mut self, generation: u32) -> bool {
        let due = self.generation == generation && self.wake_at.is_some();
        if due {
            self.wake_at = None;
        }
        due
    }

    /// The peer leaves for the absence of this number; `lost` are the links that it had.
    pub fn leave(&mut self, number: u32, lost: Vec<u32>) {
        self.away = Some(number);
        self.lost = lost;
        self.life += 1;
        self.uplink = Uplink::default();
        self.wake_at = None;
    }

    /// The peer comes back from the absence of this number, if it is in that; gives the links that it had.
    pub fn come_back(&mut self, number: u32) -> Option<Vec<u32>> {
        self.away.take_if(|away| *away == number)?;
        Some(std::mem::take(&mut self.lost))
    }

    /// A new peer takes its place.
    pub fn restart(&mut self, me: u32, peer: Peer) {
        self.refused = self.refused();
        self.peer = peer;
        self.ends = Ends::anew(me);
        self.epoch = 0;
    }
}
