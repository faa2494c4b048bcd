//! Answers the requests of a peer's handles.

use super::Driver;
use crate::driver::{
    Fault, Made,
    handle::{Request, Terms},
    status::{AgreementStatus, KnownEvidence, LinkStatus, PeerStatus, UplinkStatus},
};
use hamlet_overlay::{
    cluster::command::{ClusterCommand, LogEntry},
    io::{self, Cut, Input, Segment},
    network::{
        roster::amendment::{AmendError, Amendment},
        view::{self, SegmentNumber, StreamNumber, View},
    },
    stream::Reception,
};
use hamlet_transport::Transport;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::broadcast;

/// Segments that a slow reader may be behind: a minute at the default length of a segment.
const SEGMENTS: usize = 256;

impl<T: Transport> Driver<T> {
    pub(super) fn serve(&mut self, request: Request) {
        // If the asker has gone meanwhile, nobody misses the answer.
        match request {
            Request::Publish(cut, answer) => {
                let _ = answer.send(self.publish(cut));
            }
            Request::EndStream(answer) => {
                let _ = answer.send(self.made.peer.end_stream(self.clock.now()));
                self.drain(self.clock.now());
            }
            Request::Subscribe(stream, answer) => {
                let _ = answer.send(self.subscribe(stream));
            }
            Request::Claim(stream, segment, answer) => {
                let _ = answer.send(self.made.peer.claim(stream, segment));
            }
            Request::Status(answer) => {
                let _ = answer.send(self.status());
            }
            Request::Receptions(answer) => drop(answer.send(self.receptions())),
            Request::Say(log_entry, answer) => {
                let _ = answer.send(self.say(log_entry));
            }
            Request::Agreement(answer) => {
                let _ = answer.send(self.agreement());
            }
            Request::Learn(sender) => self.learning = Some(sender),
            Request::Teach(to, body) => self.input(Input::Learning(to, body)),
            Request::Listen(channel, sender) => drop(self.channels.insert(channel, sender)),
            Request::Send(channel, to, body) => self.input(Input::Channel(channel, to, body)),
            Request::Listeners(answer) => drop(answer.send(self.made.peer.connected_peers())),
            Request::Topics(answer) => drop(answer.send(self.topics.subscribe())),
            Request::Way(answer) => drop(answer.send(self.made.peer.way())),
            Request::Amend(amendment, answer) => drop(answer.send(self.amend(amendment))),
            Request::Leave => self.input(Input::Leave),
            Request::Mute => (self.fault, self.votes) = (Some(Fault::Silent), false),
            Request::Misbehave(fault) => self.fault = fault,
            Request::Shutdown(_) | Request::Kill => {}
        }
    }

    fn publish(&mut self, cut: Cut) -> Result<SegmentNumber, io::PublishError> {
        self.published = None;
        self.input(Input::Publish(cut));
        self.published
            .take()
            .unwrap_or(Err(io::PublishError::NotAPublisher))
    }

    fn amend(&mut self, amendment: Amendment) -> Result<Option<Terms>, AmendError> {
        // The peer plans its roll call by the time of its last input.
        self.input(Input::Wake);
        let terms = self
            .made
            .peer
            .amend(amendment)?
            .then(|| self.terms.subscribe());
        self.drain(self.clock.now());
        Ok(terms)
    }

    /// The peer's cluster and those around in its term, even while the term before still governs the streams.
    pub(super) fn around(&self) -> Arc<view::Epoch> {
        let view = self.made.peer.view();
        let is_past = view.newest().own.term() != view.founding.term_tag();
        let coming = is_past.then(|| View::at_start(&view.founding, self.origin.me));
        coming.flatten().as_ref().unwrap_or(view).newest().clone()
    }

    fn subscribe(&mut self, stream: StreamNumber) -> broadcast::Receiver<Arc<Segment>> {
        if let Some(sender) = self.readers.get(&stream) {
            return sender.subscribe();
        }
        let (sender, receiver) = broadcast::channel(SEGMENTS);
        self.readers.insert(stream, sender);
        self.input(Input::Subscribe(stream));
        receiver
    }

    fn receptions(&self) -> BTreeMap<StreamNumber, Reception> {
        let streams = (0..=StreamNumber::MAX).take(self.terms.borrow().publishers().len());
        let reception = |stream| Some((stream, self.made.peer.reception(stream)?));
        streams.filter_map(reception).collect()
    }

    fn status(&self) -> PeerStatus {
        let Made {
            peer, peer_cache, ..
        } = &self.made;
        let mut wanted = self.wanted.clone();
        wanted.extend(peer.view().links(self.origin.me));
        let addresses = wanted
            .iter()
            .filter_map(|peer| Some((*peer, self.addresses.get(peer)?.clone())));
        let links = wanted.iter().map(|&peer| LinkStatus {
            peer,
            connected: self.connected.contains(&peer),
        });
        PeerStatus {
            peer: self.origin.me.to_string(),
            links: links.collect(),
            addresses: addresses.collect(),
            receptions: self.receptions(),
            relations: peer.relations().collect(),
            routes: self.routes.clone(),
            network: self.terms.borrow().clone(),
            around: self.around(),
            places: peer.state().map(|state| state.places()),
            clusters: peer.state().map(|state| state.clusters()),
            listening: self.origin.listening.clone(),
            met: peer_cache.met().clone(),
            seen_at: self.reach.seen_at.clone(),
            forwarded: self.reach.forwarded.clone(),
            inbound_hosts: self.reach.inbound_hosts(),
            external_addresses: self.origin.config.addresses.clone(),
            uplink: UplinkStatus {
                measured_bits_per_s: self.uplink.measured,
                estimated_bits_per_s: peer.uplink_estimate(),
                fitting_bits_per_s: self.uplink.fitting_rate(),
            },
            learners: peer.connected_peers(),
            running_ms: self.clock.now().since(self.started).as_millis() as u64,
            report: peer.report().clone(),
            transport: self.transport.report(),
        }
    }

    /// Submits a log entry to the cluster. Returns the signed command, or `None` if the peer is not a member.
    fn say(&mut self, log_entry: LogEntry) -> Option<ClusterCommand> {
        self.made.peer.state()?;
        let command = self.made.peer.say(log_entry)?;
        self.input(Input::Propose(command.clone()));
        Some(command)
    }

    fn agreement(&self) -> AgreementStatus {
        let peer = &self.made.peer;
        let entries = peer.state().map(|state| state.entries().cloned().collect());
        let bars = peer
            .state()
            .map(|state| state.bars().map(|(_, bar)| *bar).collect());
        AgreementStatus {
            standing: peer.standing(),
            entries: entries.unwrap_or_default(),
            evidence: self.evidence(),
            bars: bars.unwrap_or_default(),
            failed: self.outage.as_ref().map(|outage| outage.why.clone()),
            now: self.clock.now(),
        }
    }

    fn evidence(&self) -> Vec<KnownEvidence> {
        let born = self.clock.unix_ms_at_zero();
        let known = self.made.peer.known_evidence();
        let known = known.map(|(evidence, culprit, heard_ms)| KnownEvidence {
            evidence: evidence.clone(),
            culprit,
            heard_unix_ms: born.saturating_add_signed(heard_ms),
        });
        known.collect()
    }
}
