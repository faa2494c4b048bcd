//! The context that all parts of a peer share: identity, links, view, counters and outputs.

pub(crate) mod free_riders;
pub(crate) mod links;
mod partners;
mod places;
pub mod report;
pub mod segment_ops;
mod speed_test;
mod upload;

use crate::{
    base::{
        coding::Coder,
        hash::Hash,
        identity::{PeerId, Signer, Verifier},
        time::{Duration, Time},
    },
    cluster::{Agreed, Step},
    context::{
        free_riders::FreeRiders,
        links::{LinkId, Links},
        partners::Partners,
        places::Places,
        report::Report,
        segment_ops::SegmentOps,
        upload::Upload,
    },
    io::{Class, Event, Output, Refusal},
    message::{Message, Notice},
    network::{
        evidence::{Evidence, Laws, Votes},
        view::{Change, SegmentNumber, View},
    },
};
use bytes::Bytes;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// For this many senders refusals are counted one by one; beyond them only the sum is kept.
const MAX_REFUSED_SENDERS: usize = 256;
/// A peer that was heard within this time is alive: members send something every second.
const ALIVE: Duration = Duration::from_secs(3);
/// A peer that passes a stream on, or has just connected, was heard within this time.
const ACTIVE: Duration = Duration::from_millis(1500);

pub(crate) struct PeerContext {
    /// The time of the present input.
    pub now: Time,
    pub me: PeerId,
    pub view: View,
    pub links: Links,
    pub coder: Coder,
    pub signer: Arc<dyn Signer>,
    pub verifier: Arc<dyn Verifier>,
    pub ops: Arc<dyn SegmentOps>,
    pub report: Report,
    places: Places,
    pub partners: Partners,
    /// Peers that agreement needs a link to, whatever the view says.
    pub contacts: Vec<PeerId>,
    /// Peers that subscriptions need a link to, in ascending order.
    mesh: Vec<PeerId>,
    /// Peers that the view needs a link to, in ascending order.
    needed: Vec<PeerId>,
    /// Whether this peer only watches.
    pub watches: bool,
    pub upload: Upload,
    pub speed_test: speed_test::SpeedTest,
    /// Whether the driver sees a queue in this peer's own line.
    pub is_line_congested: bool,
    pub wants_receiver_reports: bool,
    pub free_riders: FreeRiders,
    /// Links whose numbers belong to other peers now. The streams have to take note.
    pub reused: Vec<LinkId>,
    /// Peers that have no link any more, for parts that remember something about them.
    pub released: Vec<PeerId>,
    /// Evidence found while handling the present input.
    pub found: Vec<Evidence>,
    outputs: VecDeque<Output>,
}

impl PeerContext {
    pub fn new(
        view: View,
        signer: Box<dyn Signer>,
        verifier: Arc<dyn Verifier>,
        ops: Arc<dyn SegmentOps>,
        now: Time,
    ) -> PeerContext {
        let mut context = PeerContext {
            now,
            me: signer.id(),
            coder: view.coder.clone(),
            view,
            links: Links::default(),
            signer: Arc::from(signer),
            verifier,
            ops,
            report: Report::default(),
            places: Places::default(),
            partners: Partners::default(),
            contacts: Vec::new(),
            mesh: Vec::new(),
            needed: Vec::new(),
            watches: false,
            upload: Upload::default(),
            speed_test: Default::default(),
            is_line_congested: false,
            wants_receiver_reports: false,
            free_riders: FreeRiders::default(),
            reused: Vec::new(),
            released: Vec::new(),
            found: Vec::new(),
            outputs: VecDeque::new(),
        };
        context.follow_view();
        context
    }

    /// Wants links with these peers, which are in ascending order, whatever view and agreement need.
    pub fn set_mesh(&mut self, peers: Vec<PeerId>) {
        if self.mesh != peers {
            self.mesh = peers;
            self.want_links();
        }
    }

    /// The peers of the mesh that are no members of the own or a neighbouring cluster.
    pub fn outsiders(&self) -> impl Iterator<Item = PeerId> {
        let mesh = self.mesh.iter().copied();
        mesh.filter(|peer| self.view.newest().cluster_of(*peer).is_none())
    }

    /// Whether the peer of a link is known to belong to the network.
    pub fn is_admitted(&self, link: LinkId) -> bool {
        self.places.around.contains(link) || self.links.is_admitted(link)
    }

    /// The connected links whose peers are.
    pub fn admitted(&self) -> impl Iterator<Item = LinkId> {
        (0..self.links.len()).filter(|it| self.links.connected(*it) && self.is_admitted(*it))
    }

    /// Whether the network is closed and has several clusters. Nobody is referred to other peers there, or dials a distant source.
    pub fn reaches_only_neighbours(&self) -> bool {
        self.view.founding.is_closed() && !self.view.newest().neighbours.is_empty()
    }

    /// Whether anything has come from a peer in the last moments. A peer that has crashed seems connected for longer.
    pub fn is_active(&self, peer: PeerId) -> bool {
        let heard = self.links.heard(peer);
        heard.is_some_and(|heard| self.now < heard + ACTIVE)
    }

    /// The same for the peer of a link.
    pub fn is_link_active(&self, link: LinkId) -> bool {
        self.now < self.links.heard_over(link) + ACTIVE
    }

    /// A cluster member was just evicted for free-riding. One that had crashed delivered nothing either, but is no free rider.
    pub fn note_withholder(&mut self, peer: PeerId) {
        let heard = self.links.heard(peer);
        if heard.is_some_and(|heard| self.now < heard + ALIVE) {
            self.free_riders.note(peer, self.now);
        }
    }

    /// Adds changes to the view. They govern from the segments on that they name.
    pub fn change_view(&mut self, changes: Vec<Change>) {
        for change in changes {
            self.view.begin(self.now, change);
        }
        self.follow_view();
    }

    /// Wants the links that the view needs now that it has changed.
    pub fn follow_view(&mut self) {
        self.needed = self.view.links(self.me);
        self.want_links();
    }

    /// Wants the links that view, agreement and mesh need.
    fn want_links(&mut self) {
        let mut wanted = self.needed.clone();
        for &contact in self.contacts.iter().chain(&self.mesh) {
            if let Err(place) = wanted.binary_search(&contact)
                && contact != self.me
            {
                wanted.insert(place, contact);
            }
        }
        // Segments that refer to a link are dropped long before its number is used again.
        let quarantine = self.view.kept() * 2;
        let change = self.links.want(&wanted, self.now, quarantine);
        let new = change.connect.iter();
        let new: Vec<LinkId> = new.filter_map(|&peer| self.links.find(peer)).collect();
        self.places
            .follow(&self.view, &self.links, new.iter().copied());
        self.partners
            .follow(&self.view, self.me, self.now, &self.links, &new);
        self.reused.extend(change.reused);
        self.released.extend(&change.release);
        self.outputs
            .extend(change.connect.into_iter().map(Output::Connect));
        self.outputs
            .extend(change.release.into_iter().map(Output::Release));
        self.count_links();
    }

    /// Lets go of what changes of the neighbourhood replaced long enough ago.
    pub fn settle_view(&mut self) {
        if self.view.settles_at() <= self.now && self.view.settle(self.now) {
            self.follow_view();
        }
    }

    pub fn count_links(&mut self) {
        (self.report.links_wanted, self.report.links_connected) = self.links.count();
    }

    pub fn network(&self) -> Hash {
        self.view.network
    }

    /// Sends a message with its body to those of the links that are connected.
    pub fn send(
        &mut self,
        to: &[LinkId],
        message: &Message,
        body: Bytes,
        class: Class,
        segment: SegmentNumber,
    ) {
        let connected = to.iter().filter(|&&link| self.links.connected(link));
        let to: Vec<PeerId> = connected.map(|&link| self.links.peer(link)).collect();
        if to.is_empty() {
            return;
        }
        let (stream, frame) = (message.stream(), message.frame_with(body));
        self.count_sent(class, frame.len() * to.len());
        self.outputs.push_back(Output::Send {
            to,
            frame,
            class,
            stream,
            segment,
        });
    }

    /// Sends a message without a body, in the class of notices.
    pub fn signal(&mut self, to: impl IntoIterator<Item = LinkId>, message: &Message) {
        let to = Vec::from_iter(to);
        self.send(
            &to,
            message,
            Bytes::new(),
            Class::Notice,
            SegmentNumber::MAX,
        );
    }

    fn count_sent(&mut self, class: Class, bytes: usize) {
        *self.report.sent_bytes.entry(class).or_default() += bytes as u64;
    }

    /// Emits a step of agreement, and counts the bytes that it sends.
    pub fn agreement(&mut self, step: Step) {
        if let Step::Send { to, frame, class } = &step {
            self.count_sent(*class, frame.len() * to.len());
        }
        self.outputs.push_back(Output::Agreement(step));
    }

    /// A member of a cluster contradicted itself in agreement.
    pub fn prove(&mut self, proof: Box<Votes>) {
        self.event(Event::Agreed(Agreed::Proved(proof.votes.culprit)));
        let evidence = Evidence::Votes(proof);
        // Two contradictory seals are found as well, but do not bar their signer.
        let laws = Laws::of(&self.view.founding, &*self.verifier);
        if evidence.proves(laws) {
            self.found.push(evidence);
        }
    }

    /// Sends a message outside of any stream to these peers, if they are connected.
    pub fn tell(&mut self, to: &[PeerId], message: &Message, body: Bytes) {
        let to: Vec<LinkId> = to
            .iter()
            .filter_map(|peer| self.links.find(*peer))
            .collect();
        self.send(&to, message, body, Class::Control, SegmentNumber::MAX);
    }

    /// The first `count` of these peers that are connected.
    pub fn connected(&self, peers: &[PeerId], count: usize) -> Vec<PeerId> {
        let links = &self.links;
        let passes = |peer: &&PeerId| links.find(**peer).is_some_and(|link| links.connected(link));
        peers.iter().filter(passes).take(count).copied().collect()
    }

    /// The linked holders of its own slots in neighbouring clusters.
    pub fn neighbours(&self) -> Vec<PeerId> {
        let mut peers = Vec::new();
        for epoch in self.view.epochs() {
            for slot in epoch.own.slots_of(self.me).iter() {
                peers.extend(epoch.neighbours.iter().map(|it| it.holder(slot)));
            }
        }
        peers.retain(|it| self.links.find(*it).is_some());
        peers.sort_unstable();
        peers.dedup();
        peers
    }

    /// Queues a notice for a link.
    pub fn notify(&mut self, link: LinkId, notice: Notice) {
        self.links.notify(link, notice);
    }

    pub fn output(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    /// Counts a refused message.
    pub fn refuse(&mut self, from: PeerId, why: Refusal) {
        *self.report.refused.entry(why).or_default() += 1;
        // Duplicates are normal: a repair may cross a late shard.
        if why == Refusal::Duplicate {
            return;
        }
        let senders = &mut self.report.refused_from;
        if senders.contains_key(&from) || senders.len() < MAX_REFUSED_SENDERS {
            let kinds: &mut BTreeMap<Refusal, u64> = senders.entry(from).or_default();
            *kinds.entry(why).or_default() += 1;
        }
        self.event(Event::Refused { from, why });
    }

    /// The peer that the next output wants a link with, if it does.
    pub fn next_connect(&self) -> Option<PeerId> {
        match self.outputs.front()? {
            Output::Connect(peer) => Some(*peer),
            _ => None,
        }
    }

    /// The next output. Gathered notices go last, together.
    pub fn poll(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            while let Some((link, notices)) = self.links.take_notices() {
                self.signal([link], &Message::Notices(notices));
            }
        }
        self.outputs.pop_front()
    }
}
