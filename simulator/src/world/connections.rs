//! Connections and what they carry. They are made by a handshake of two round trips, kept while both ends want them, and given up
//! when nothing is heard for long. Messages go from a peer's uplink over the link to the receiver's downlink.

use super::{LENGTH_BYTES, region::Region};
use crate::{
    control::{HANDSHAKE, account_of},
    downlink::Received,
    event::Event,
    ground_truth::Truth,
    invariant::Step,
    links::Fate,
    message::Message,
    settings::Settings,
    uplink::Parcel,
};
use hamlet_overlay::{
    base::{
        identity::PeerId,
        time::{Duration, Time},
        wire::Frame,
    },
    io::{Class, Input},
    network::view::{SegmentNumber, StreamNumber},
};
use std::sync::Arc;

/// The cost of a handshake to each end, in bytes: both together 4 KiB.
pub(crate) const HANDSHAKE_BYTES: u64 = 2048;
/// How often peers look after links of which nothing is heard, in worlds where links fail.
const PROBE_EVERY: Duration = Duration::from_secs(1);

impl Region {
    /// A peer wants a link from now on.
    pub fn connect(&mut self, peer: usize, other: u32) {
        let now = self.now;
        let lines = self.lines.clone();
        self.actor(peer).ends.want(&lines, other, now);
        let me = peer as u32;
        if lines.carries(me, other, now) && lines.carries(other, me, now) {
            let life = self.actor(peer).life();
            let arrives = now + lines.latency(me, other);
            self.enter(arrives, peer, other, Event::Wanted { life });
        }
    }

    /// A peer does not want a link any more.
    pub fn release(&mut self, peer: usize, other: u32) {
        self.with_host(peer, |host, _| host.close(other));
        if self.actor(peer).ends.release(other) {
            self.say_gone(peer, other);
        }
    }

    /// Another peer wants a link; if this one does too, the rest of the handshake follows.
    pub fn wanted(&mut self, truth: &Truth, peer: usize, from: u32, life: u32) {
        let now = self.now;
        let lines = self.lines.clone();
        let actor = self.actor(peer);
        let offer = actor.ends.offered(&lines, from, life, now);
        let (me, mine, theirs) = (peer as u32, actor.life(), life);
        if offer.replaces {
            self.with_host(peer, |host, _| host.close(from));
            let other = truth.directory.id(from as usize);
            self.give(truth, peer, Input::Disconnected(other));
        }
        if !offer.taken && self.settings.is_dynamic() {
            let other = truth.directory.id(from as usize);
            self.give(truth, peer, Input::Visitor(other));
        }
        if offer.taken {
            // One way has passed; the two round trips are four.
            let over = now + lines.latency(me, from) * 3;
            // When the stream begins, the network has been there for a while.
            let is_founding = now < Time::ZERO + Settings::WARM_UP;
            let detour = lines.detour(me, from);
            let over = over + if is_founding { Duration::ZERO } else { detour };
            self.enter_from(over, from, peer, me, Event::Up { mine, theirs });
            let (mine, theirs) = (theirs, mine);
            self.enter(over, peer, from, Event::Up { mine, theirs });
        }
    }

    /// A handshake is over.
    pub fn come_up(&mut self, truth: &Truth, peer: usize, from: u32, mine: u32, theirs: u32) {
        let now = self.now;
        let actor = self.actor(peer);
        if actor.life() == mine && actor.ends.come_up(from, theirs, now) {
            self.ledger.sent(peer, Class::Control, HANDSHAKE_BYTES);
            if !truth.byzantine[peer] {
                self.ledger.control.count(HANDSHAKE, HANDSHAKE_BYTES);
            }
            self.ledger.connected(now);
            let round_trip = self.lines.round_trip(peer as u32, from);
            self.with_host(peer, |host, now| host.open(now, from, round_trip));
            let other = truth.directory.id(from as usize);
            let input = match self.actor(peer).ends.relay(from) {
                Some(_) => Input::Relayed(other),
                None => Input::Connected(other),
            };
            self.give(truth, peer, input);
        }
    }

    /// The other end of a link has let it go, or is gone.
    pub fn gone(&mut self, truth: &Truth, peer: usize, from: u32, life: u32) {
        if self.actor(peer).ends.gone(from, life) {
            self.with_host(peer, |host, _| host.close(from));
            let other = truth.directory.id(from as usize);
            self.give(truth, peer, Input::Disconnected(other));
        }
    }

    /// Tells another peer that its link is let go, if that can be heard.
    fn say_gone(&mut self, peer: usize, other: u32) {
        let me = peer as u32;
        if self.lines.carries(me, other, self.now) {
            let arrives = self.now + self.lines.latency(me, other);
            let life = self.actor(peer).life();
            self.enter(arrives, peer, other, Event::Gone { life });
        }
    }

    /// Lets a peer look after its links, and enters the next time, if links fail in this world.
    pub fn probe(&mut self, truth: &Truth, peer: usize) {
        let every = PROBE_EVERY.min(self.settings.links.silence() / 4);
        let next = self.now + every;
        self.enter(next, peer, peer as u32, Event::Probes);
        if self.actor(peer).is_away() {
            return;
        }
        let (now, silence) = (self.now, self.settings.links.silence());
        let lines = self.lines.clone();
        let found = self.actor(peer).ends.probe(&lines, now, silence);
        for other in found.dead {
            self.actor(peer).ends.give_up(other);
            self.with_host(peer, |host, _| host.close(other));
            self.say_gone(peer, other);
            let id = truth.directory.id(other as usize);
            self.give(truth, peer, Input::Disconnected(id));
        }
        for other in found.ask {
            self.connect(peer, other);
        }
    }

    /// Enters the first look of every peer after its links; not all look at one moment.
    pub fn begin_probing(&mut self) {
        let each = PROBE_EVERY.as_micros() as u64 / self.settings.peers.max(1) as u64;
        for peer in self.peers() {
            let first = Time::ZERO + Duration::from_micros(each * peer as u64);
            self.enter(first, peer, peer as u32, Event::Probes);
        }
    }

    /// Takes all links of a peer down that leaves; its neighbours hear of it, or miss it after a while.
    pub fn leave_links(&mut self, peer: usize, announced: bool) -> Vec<u32> {
        let me = peer as u32;
        let linked: Vec<u32> = self.actor(peer).ends.wanted().collect();
        for other in linked {
            if announced {
                self.say_gone(peer, other);
            } else {
                // Not even silence is heard sooner than a message would be.
                let latency = self.lines.latency(me, other);
                let noticed = self.now + self.settings.links.silence().max(latency);
                let life = self.actor(peer).life();
                self.enter(noticed, peer, other, Event::Gone { life });
            }
        }
        self.with_host(peer, |host, _| host.stop());
        self.actor(peer).ends.fall()
    }
}

impl Region {
    /// Sends a frame to each of some peers.
    pub fn send(
        &mut self,
        truth: &Truth,
        peer: usize,
        to: &[PeerId],
        frame: Frame,
        class: Class,
        (stream, segment): (Option<StreamNumber>, SegmentNumber),
    ) {
        let bytes = frame.len() + LENGTH_BYTES;
        let account = account_of(class, stream);
        // A host counts frames when they leave its queues.
        if self.packets.is_none() {
            self.ledger.sent(peer, account, (bytes * to.len()) as u64);
        }
        if account == Class::Control && !truth.byzantine[peer] {
            let control = &mut self.ledger.control;
            control.sent(&frame, bytes as u64, to.len() as u64);
        }
        let sent = Step::Sent {
            to,
            frame: &frame,
            class,
        };
        self.check(truth, peer, sent);
        let message = Arc::new(Message::new(&*self.work, frame, class, self.first));
        let upload = self.actor(peer).upload;
        for &receiver in to {
            let Some(receiver) = truth.directory.index(receiver) else {
                continue;
            };
            let to = receiver as u32;
            let parcel = Parcel {
                message: message.clone(),
                to,
                bytes: bytes as u32,
                class,
                stream,
                segment,
            };
            if self.packets.is_some() {
                self.with_host(peer, |host, now| host.send(now, parcel));
                continue;
            }
            let Some(rate) = upload else {
                self.launch(peer, to, parcel.message);
                continue;
            };
            let (sent_after, _dropped) = self.actor(peer).uplink.queue(parcel, rate);
            self.actor(peer).measure_uplink(rate);
            if let Some(after) = sent_after {
                let life = self.actor(peer).life();
                self.enter(self.now + after, peer, peer as u32, Event::Sent { life });
            }
        }
    }

    /// Puts a message on its way to one receiver.
    fn launch(&mut self, from: usize, to: u32, message: Arc<Message>) {
        let place = self.place(from);
        let ends = &mut self.actors[place].ends;
        if let Fate::Arrives(after) = ends.send(&self.lines, to, self.now) {
            if !self.settings.links.routers.is_none()
                && let Some(relay) = ends.relay(to)
            {
                let bytes = message.frame.len() + LENGTH_BYTES;
                self.ledger
                    .sent(relay as usize, message.class, bytes as u64);
            }
            self.enter(self.now + after, from, to, Event::Arrives(message));
        }
    }

    /// Takes a message off a peer's line, as soon as the line has carried it.
    pub fn arrive(&mut self, truth: &Truth, peer: usize, from: u32, message: Arc<Message>) {
        let bytes = message.frame.len() + LENGTH_BYTES;
        let now = self.now;
        match self.actor(peer).downlink.receive(now, bytes as u32) {
            Received::Now => self.receive(truth, peer, from as usize, message),
            Received::At(time) => {
                self.enter_from(time, from, peer, peer as u32, Event::Received(message));
            }
            Received::Dropped => {}
        }
    }

    /// Gives a message to the peer that it is for.
    pub fn receive(&mut self, truth: &Truth, peer: usize, from: usize, message: Arc<Message>) {
        let came = Step::Received {
            from,
            frame: &message.frame,
            class: message.class,
        };
        self.check(truth, peer, came);
        if truth.network.owner().is_some() && !truth.byzantine[peer] {
            self.count_shard(truth, peer, from, &message);
        }
        let region = message.region;
        let mut frame = match Arc::try_unwrap(message) {
            Ok(message) => message.frame,
            Err(message) => message.frame.clone(),
        };
        // References to a buffer are counted in one place of memory, for which two threads would wait all the time.
        if region != self.first
            && !frame.body.is_empty()
            && let Some(memo) = &self.factory.memo
        {
            frame.body = memo.own(&frame.body);
        }
        let from = truth.directory.id(from);
        self.give(truth, peer, Input::Frame { from, frame });
    }

    /// The uplink of a peer has sent a message.
    pub fn sent(&mut self, peer: usize, life: u32) {
        if self.actor(peer).life() != life {
            return;
        }
        let rate = self.actor(peer).upload.unwrap_or(u64::MAX);
        let (sent, next) = self.actor(peer).uplink.sent(rate);
        if let Some(next) = next {
            self.enter(self.now + next, peer, peer as u32, Event::Sent { life });
        }
        if let Some(Parcel { message, to, .. }) = sent {
            self.launch(peer, to, message);
        }
    }
}
