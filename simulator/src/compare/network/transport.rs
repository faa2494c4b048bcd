//! A world with packets gives rivals Hamlet's own [transport](crate::packets).

use super::{Event as Any, Network, Peer};
use crate::{
    packets::{Host, Output, Packet},
    uplink::Parcel,
};
use hamlet_overlay::{base::time::Time, io::Class};
use std::sync::{Arc, Mutex};

/// A message that retransmissions share. With an `Rc`, a protocol's `Context` would not be `Send`.
pub(super) type Cargo<M> = Arc<Mutex<Option<M>>>;

pub(in crate::compare) enum Event<M> {
    /// The handshake that this has waited for is over.
    Leaves(Parcel<Cargo<M>>),
    Arrives(Box<Packet<Cargo<M>>>),
    Wakes,
}

impl<M, T> Network<M, T> {
    /// Sends a message in packets. Data grows and shrinks with its segment.
    pub(super) fn send_by_host(&mut self, from: Peer, parcel: Parcel<M>) {
        let Parcel {
            message,
            to,
            mut bytes,
            class,
            stream,
            segment,
        } = parcel;
        if let Some(packets) = self
            .audience
            .options
            .packets
            .as_ref()
            .filter(|_| class == Class::Live)
        {
            bytes = packets
                .segment(
                    segment as u32,
                    self.settings.parameters.segment(),
                    bytes as usize,
                )
                .0 as u32;
        }
        if self.stations[to as usize].is_there {
            let round_trip = self.lines.round_trip(from, to);
            for (peer, other) in [(from, to), (to, from)] {
                self.with_host(peer, |host, now| {
                    if !host.is_open(other) {
                        host.open(now, other, round_trip);
                    }
                });
            }
        }
        let event = Event::Leaves(Parcel {
            message: Arc::new(Mutex::new(Some(message))),
            to,
            bytes,
            class,
            stream,
            segment,
        });
        match self.connected_at(from, to) {
            at if at > self.now => self.enter(at, from, from, Any::Transport(event)),
            _ => self.drive_host(from, from, event),
        }
    }

    pub fn drive_host(&mut self, peer: Peer, from: Peer, event: Event<M>) {
        self.with_host(peer, |host, now| match event {
            Event::Leaves(parcel) => host.send(now, parcel),
            Event::Arrives(packet) => host.receive(now, from, packet),
            Event::Wakes => host.wake(now),
        });
        while let Some(output) = self.stations[peer as usize]
            .host
            .as_mut()
            .and_then(|it| it.poll())
        {
            self.carry_out(peer, output);
        }
    }

    fn carry_out(&mut self, peer: Peer, output: Output<Cargo<M>>) -> Option<()> {
        match output {
            Output::Packet(to, leaves, packet) => {
                let at = self.cross(peer, to, packet.wire_bytes(), leaves)?;
                let at = self.stations[peer as usize].host.as_mut()?.in_order(to, at);
                self.enter(at, to, peer, Any::Transport(Event::Arrives(packet)));
            }
            Output::Message(from, cargo) => self.enter(
                self.now,
                peer,
                from,
                Any::Receives(cargo.lock().ok()?.take()?),
            ),
            Output::Sent(_, _, bytes) => self.count(peer, bytes.into()),
            Output::Overhead(bytes) => self.count(peer, bytes),
            Output::Uplink(bits_per_s) => self.stations[peer as usize].measured = bits_per_s,
            Output::Report(_) => {
                let host = self.stations[peer as usize].host.as_mut()?;
                host.set_streams(self.settings.bits_per_s, peer == self.audience.source);
            }
        }
        Some(())
    }

    fn with_host(&mut self, peer: Peer, act: impl FnOnce(&mut Host<Cargo<M>>, Time)) {
        let Some(host) = &mut self.stations[peer as usize].host else {
            return;
        };
        act(host, self.now);
        if let Some(at) = host.arm() {
            self.enter(at, peer, peer, Any::Transport(Event::Wakes));
        }
    }
}
