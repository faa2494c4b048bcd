//! Drives the peers' [hosts](crate::packets) in a world with packets.

use super::region::{Occurrence, Region};
use crate::{
    control::{TRANSPORT, account_of},
    event::Event,
    ground_truth::Truth,
    links::Fate,
    message::Message,
    packets::{Host, Output, Packet},
};
use hamlet_overlay::{base::time::Time, io::Class};
use std::sync::Arc;

impl Region {
    /// Does something with a peer's host, if it has one, and sees that it is woken in time.
    pub fn with_host(&mut self, peer: usize, act: impl FnOnce(&mut Host<Arc<Message>>, Time)) {
        let now = self.now;
        let Some(host) = &mut self.actor(peer).host else {
            return;
        };
        act(host, now);
        if let Some(at) = host.arm() {
            self.enter(at, peer, peer as u32, Occurrence::HostWakes);
        }
    }

    pub fn wake_host(&mut self, truth: &Truth, peer: usize) {
        let now = self.now;
        if let Some(until) = self.actor(peer).stands_until(now) {
            return self.enter(until, peer, peer as u32, Occurrence::HostWakes);
        }
        self.with_host(peer, Host::wake);
        let mut overhead = 0;
        while let Some(output) = self.actor(peer).host.as_mut().and_then(|it| it.poll()) {
            match output {
                Output::Packet(to, leaves, packet) => self.route(peer, to, leaves, packet),
                Output::Message(from, message) => {
                    self.enter_from(now, from, peer, peer as u32, Event::Received(message))
                }
                Output::Sent(class, stream, bytes) => {
                    self.ledger
                        .sent(peer, account_of(class, stream), bytes.into())
                }
                Output::Overhead(bytes) => overhead += bytes,
                Output::Uplink(bits_per_s) => self.actor(peer).set_uplink(bits_per_s),
                Output::Report(is_congested) => {
                    let bits_per_s = self.actor(peer).exchange_reports(is_congested);
                    let expected = self.actor(peer).peer().uplink_estimate();
                    self.with_host(peer, |host, _| {
                        host.expect(expected);
                        host.set_streams(bits_per_s, truth.stream_of(peer).is_some())
                    });
                }
            }
        }
        self.ledger.sent(peer, Class::Control, overhead);
        if overhead > 0 && !truth.byzantine[peer] {
            self.ledger.control.count(TRANSPORT, overhead);
        }
    }

    /// Takes a packet from one peer's uplink to another's downlink.
    fn route(&mut self, from: usize, to: u32, leaves: Time, packet: Box<Packet<Arc<Message>>>) {
        let place = self.place(from);
        let actor = &mut self.actors[place];
        if let (Fate::Arrives(after), Some(host)) =
            (actor.ends.send(&self.lines, to, leaves), &mut actor.host)
        {
            let arrives = host.in_order(to, leaves + after);
            if let Some(relay) = actor.ends.relay(to) {
                self.ledger
                    .sent(relay as usize, Class::Control, packet.wire_bytes());
            }
            self.enter(arrives, from, to, Occurrence::Packet(packet));
        }
    }
}
