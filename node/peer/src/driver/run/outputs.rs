//! Carries out what a peer wants.

use super::Driver;
use crate::{driver::Fault, storage::journal::Job};
use hamlet_overlay::{
    base::{identity::PeerId, time::Time},
    io::{Class, Event, Input, Output, Refusal, Segment},
    network::view::StreamNumber,
};
use hamlet_transport::{Parcel, Transport};
use std::sync::Arc;

/// With more addresses than this, those of peers that are not wanted are forgotten.
const MAX_ADDRESSED: usize = 2048;

impl<T: Transport> Driver<T> {
    /// Does what the peer asks for.
    pub(super) fn drain(&mut self, now: Time) {
        let mut unread = None;
        while let Some(output) = self.made.peer.poll() {
            match output {
                Output::Card(card) => self.learn(card.peer, card.addresses.clone()),
                Output::Addresses(peer, addresses) => self.learn(peer, addresses),
                Output::Connect(peer) => {
                    self.wanted.insert(peer);
                    match self.is_expected_by(peer) {
                        true => self.transport.connect(peer),
                        false => self.transport.visit(peer),
                    }
                }
                Output::Release(peer) => {
                    self.wanted.remove(&peer);
                    self.connected.remove(&peer);
                    self.routes.remove(&peer);
                    self.transport.release(peer);
                }
                Output::Send {
                    to,
                    frame,
                    class,
                    stream,
                    segment,
                } => {
                    if !self.withholds(class) {
                        let parcel = Parcel {
                            frame,
                            class,
                            stream,
                            segment,
                        };
                        self.tap.sent(now, &to, &parcel);
                        self.transport.send(&to, parcel);
                    }
                }
                Output::WakeAt(time) => {
                    let at = self.clock.instant(time);
                    self.alarm.as_mut().reset(at.into());
                    self.armed = true;
                }
                Output::Deliver(segment) => unread = self.deliver(segment).or(unread),
                Output::Agreement(step) => {
                    self.hand_over(Job::Step(step));
                }
                Output::Learning(from, body) => {
                    if let Some(learning) = &self.learning {
                        // A model that is lost is followed by the next one.
                        let _ = learning.try_send((from, body));
                    }
                }
                Output::Channel(channel, from, body) => {
                    if let Some(listener) = self.channels.get(&channel) {
                        // Services repeat what is lost.
                        let _ = listener.try_send((from, body));
                    }
                }
                Output::Event(event) => self.report(now, event),
            }
        }
        if let Some(stream) = unread {
            self.readers.remove(&stream);
            self.input(Input::Unsubscribe(stream));
        }
    }

    fn learn(&mut self, peer: PeerId, addresses: Vec<String>) {
        self.transport.learn(peer, &addresses);
        if self.addresses.len() >= MAX_ADDRESSED {
            self.addresses.retain(|peer, _| self.wanted.contains(peer));
        }
        self.addresses.insert(peer, addresses);
    }

    /// Whether another peer knows from the clusters' members that it needs a connection with this one.
    fn is_expected_by(&self, peer: PeerId) -> bool {
        let (view, me) = (self.made.peer.view(), self.origin.me);
        view.newest().own.place(me).is_some() && view.links(me).contains(&peer)
    }

    /// Whether this peer, as an adversary in a demonstration, does not send this.
    fn withholds(&self, class: Class) -> bool {
        match self.fault {
            Some(Fault::Silent) => !matches!(class, Class::Control | Class::Notice),
            None => false,
        }
    }

    /// Hands a segment to the stream's readers. Returns the stream if it has none any more.
    fn deliver(&mut self, segment: Segment) -> Option<StreamNumber> {
        let stream = segment.stream;
        let sender = self.readers.get(&stream)?;
        sender.send(Arc::new(segment)).is_err().then_some(stream)
    }

    fn report(&mut self, now: Time, event: Event) {
        match &event {
            Event::Published { segment, .. } => {
                self.published = Some(Ok(*segment));
                self.publish_from = segment + 1;
            }
            Event::NotPublished(why) => self.published = Some(Err(*why)),
            Event::Term(_) => self.tell_term(),
            // No honest peer sends what cannot be decoded, and its transport does not change a bit.
            Event::Refused {
                from,
                why: Refusal::Malformed,
            } => self.transport.punish(*from),
            _ => {}
        }
        // Nobody may be listening.
        let _ = self.events.send((now, event));
    }
}
