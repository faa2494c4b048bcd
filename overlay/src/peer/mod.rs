//! One participant of a network, as a state machine.

mod addresses;
mod cut_off;
mod evidence;
mod locations;
mod mesh;
mod receiving;
mod terms;

pub use crate::{join::Phase, stream::Sizes};

use crate::{
    base::{
        digest::Claim,
        identity::{PeerId, Signer, Verifier},
        time::Time,
    },
    cluster::{
        Agreement, AgreementStatus, Start,
        command::{ClusterCommand, LogEntry},
        state::ClusterState,
    },
    context::{PeerContext, links::LinkId, report::Report, segment_ops::SegmentOps},
    io::{Class, Event, Input, Output, PublishError},
    join::Join,
    message::{Message, Receipt},
    network::{
        draw::Partnership,
        evidence::pool::Pool,
        view::{Change, SegmentNumber, StreamNumber, View},
    },
    stream::{Reception, Relation, Streams},
    topic::Standing,
};
use addresses::Addresses;
use hamlet_consensus::{reconfiguration::Way, replica::StartError};
use locations::Locations;
use mesh::Mesh;
use receiving::Concerns;
use std::{collections::BTreeMap, sync::Arc};
use terms::Terms;

/// The inputs with which a peer starts.
pub struct Setup {
    /// Its view of the network.
    pub view: View,
    /// Its key.
    pub signer: Box<dyn Signer>,
    /// Checks the signatures of others.
    pub verifier: Arc<dyn Verifier>,
    /// Hashes shards and decodes segments.
    pub work: Arc<dyn SegmentOps>,
    /// The first segment number that this peer has never used as a source. A number must never be signed twice, so the
    /// driver stores a bound before numbers are used, and starts from it after a crash.
    pub publish_from: SegmentNumber,
}

/// One peer of a network, as a state machine: inputs go in through [`handle`](Peer::handle), outputs come out of
/// [`poll`](Peer::poll). It knows no clock, socket or thread; equal inputs give equal outputs.
pub struct Peer {
    context: PeerContext,
    streams: Streams,
    join: Join,
    pool: Pool,
    locations: Locations,
    addresses: Addresses,
    mesh: Mesh,
    reports: cut_off::Reports,
    terms: Terms,
    wake_at: Time,
    wake_wanted: bool,
    /// When something is due next that is not a stream's.
    others_due: Time,
}

impl Peer {
    /// A peer that has just started. Poll it for the links that it wants.
    pub fn new(now: Time, setup: Setup) -> Peer {
        let Setup {
            view,
            signer,
            verifier,
            work,
            publish_from,
        } = setup;
        let context = PeerContext::new(view, signer, verifier, work, now);
        Peer {
            streams: Streams::new(&context, publish_from),
            context,
            join: Join::default(),
            pool: Pool::default(),
            locations: Locations::default(),
            addresses: Addresses::default(),
            mesh: Mesh::default(),
            reports: cut_off::Reports::default(),
            terms: Terms::default(),
            wake_at: Time::NEVER,
            wake_wanted: false,
            others_due: Time::ZERO,
        }
    }

    /// Its identity.
    pub fn id(&self) -> PeerId {
        self.context.me
    }

    /// Its counters.
    pub fn report(&self) -> Report {
        let mut report = self.context.report.clone();
        report.streams.extend(self.streams.reports(&self.context));
        report
    }

    /// Keeps subscriptions within this upload, in bits per second.
    pub fn limit_upload(&mut self, bits_per_s: Option<u64>) {
        self.context.upload.limit = bits_per_s;
    }

    /// Sets the upload rate, in bits per second, at which the driver saw the uplink's queue grow; `None` if it has not
    /// grown for a long time. The peer treats the rate as a limit, but never as a reason to upload more than usual.
    pub fn measure_uplink(&mut self, bits_per_s: Option<u64>) {
        self.context.upload.measure(bits_per_s);
    }

    /// The measured capacity of the uplink, in bits per second, once there is one. The driver's pacer starts a show at this
    /// rate.
    pub fn uplink_estimate(&self) -> Option<u64> {
        let upload = &self.context.upload;
        upload.remembered.and(upload.estimate)
    }

    /// Tells the peer whether its access link was congested in the last seconds. Only then does it blame late shards on its
    /// downlink, and skip parts of a stream.
    pub fn set_line_congested(&mut self, is_congested: bool) {
        self.context.is_line_congested = is_congested;
    }

    /// Has it request reports from receivers while it publishes, for [`Reception::carried_percent`].
    pub fn want_receiver_reports(&mut self) {
        self.context.wants_receiver_reports = true;
    }

    /// Tells the connected peers that its own stream has ended, and returns their receipts so far. Repeat it while one is pending.
    /// It may publish again.
    pub fn end_stream(&mut self, now: Time) -> BTreeMap<PeerId, Receipt> {
        self.context.now = self.context.now.max(now);
        let own = self.context.view.stream(self.context.me);
        let own = own.and_then(|number| self.streams.get_mut(number));
        own.map_or_else(BTreeMap::new, |stream| stream.end(&mut self.context))
    }

    /// Asks whether it has missed the last segments of the watched streams that are silent. Call it every few seconds.
    pub fn ask_for_heads(&mut self, now: Time) {
        self.context.now = self.context.now.max(now);
        self.streams.ask_for_heads(&mut self.context);
    }

    /// How it receives a stream and passes it on; `None` if there is no such stream.
    pub fn reception(&self, stream: StreamNumber) -> Option<Reception> {
        self.streams.reception(&self.context, stream)
    }

    /// What it has to do with each connected peer in the forests.
    pub fn relations(&self) -> impl Iterator<Item = Relation> {
        let links = &self.context.links;
        let connected = (0..links.len()).filter(|it| links.connected(*it));
        connected.map(|it| self.streams.relation(&self.context, it))
    }

    /// Why a linked peer is a partner, if it is one.
    pub fn partnership(&self, peer: PeerId) -> Option<Partnership> {
        let link = self.context.links.find(peer)?;
        let drawn = self.context.partners.of(link);
        drawn.or_else(|| self.streams.relation(&self.context, link).partnership)
    }

    /// The signed header and Merkle root of a recent segment.
    pub fn claim(&self, stream: StreamNumber, segment: SegmentNumber) -> Option<Claim> {
        self.streams.claim(stream, segment)
    }

    /// Its view of the network.
    pub fn view(&self) -> &View {
        &self.context.view
    }

    /// The connected peers, except those that have yet to show an invitation.
    pub fn connected_peers(&self) -> Vec<PeerId> {
        let mut peers = self.context.links.connected_peers();
        peers.retain(|peer| !self.is_uninvited(*peer));
        peers
    }

    /// The amount of data that it holds now.
    pub fn sizes(&self) -> Sizes {
        self.streams.sizes()
    }

    /// How far it is on its way to a place in a cluster.
    pub fn phase(&self) -> Phase {
        self.join.phase(self.context.now)
    }

    /// Takes part in its cluster's agreement from now on, if it is a member.
    ///
    /// # Errors
    /// The records are damaged or another member's. Then the peer must not take part.
    pub fn agree(&mut self, start: &Start) -> Result<(), StartError> {
        self.join.begin(&self.context, start)?;
        if let Some(papers) = &start.papers {
            self.begin_mesh(papers);
            self.begin_terms(start);
        }
        self.set_wake();
        Ok(())
    }

    /// Takes no part in agreement any more, because its votes could not be stored.
    pub fn leave_agreement(&mut self) {
        self.join.end();
    }

    /// Signs a log entry for its cluster, to be [proposed](Input::Propose); `None` if the peer takes no part in agreement.
    pub fn say(&mut self, log_entry: LogEntry) -> Option<ClusterCommand> {
        let home = self.join.home.as_mut();
        home.map(|home| home.say(log_entry))
    }

    /// The status of its cluster's agreement, if it takes part.
    pub fn standing(&self) -> Option<AgreementStatus> {
        self.join.home.as_deref().map(Agreement::status)
    }

    /// While it abstains: the highest view in which another member has said to be, in the newest epoch that it knows.
    pub fn view_of_others(&self) -> Option<u64> {
        self.join.home.as_deref()?.view_of_others()
    }

    /// Whether it would report to its cluster that this peer [withholds](crate::stream#who-withholds).
    pub fn accuses(&self, peer: PeerId) -> bool {
        self.streams.withholds(&self.context, peer)
    }

    /// Its cluster's replicated state, if it takes part.
    pub fn state(&self) -> Option<&ClusterState> {
        self.join.home.as_deref().and_then(Agreement::state)
    }

    /// What it knows of its cluster's topics, if it is a member of one that can have any. Act on it only once the steps of
    /// agreement so far are carried out: it may rest on this peer's own vote.
    pub fn topics(&self) -> Option<Standing> {
        self.join.home.as_deref()?.topics()
    }

    /// The steps that lead from its cluster's founding to the newest epoch, for outsiders.
    pub fn way(&self) -> Vec<Way> {
        self.join
            .home
            .as_deref()
            .map_or_else(Vec::new, Agreement::way)
    }

    /// Adds a change to the view, which governs from the segments that it names.
    pub fn begin_epoch(&mut self, now: Time, change: Change) {
        self.context.now = self.context.now.max(now);
        self.context.change_view(vec![change]);
        self.streams.follow_view(&mut self.context);
        self.set_wake();
    }

    /// Takes an input. Time never goes backwards; if it seems to, it stands still.
    pub fn handle(&mut self, now: Time, input: Input) {
        let (context, streams, join) = (&mut self.context, &mut self.streams, &mut self.join);
        context.now = context.now.max(now);
        match input {
            Input::Wake => {
                streams.act(context);
                self.wake_at = Time::NEVER;
                if context.now < self.others_due && self.is_undisturbed() {
                    return self.wake_by(self.streams.next_wake().min(self.others_due));
                }
                self.context.settle_view();
                self.join.wake(&mut self.context);
                self.review_mesh();
            }
            Input::Connected(peer) => self.set_connected(peer, true, false),
            Input::Relayed(peer) => self.set_connected(peer, true, true),
            Input::Disconnected(peer) => self.set_connected(peer, false, false),
            Input::Visitor(peer) => join.on_visitor(context, peer),
            Input::Frame { from, frame } => {
                context.report.received_bytes += frame.len() as u64;
                if self.receive(from, &frame) == Concerns::Streams && self.is_undisturbed() {
                    return self.wake_by(self.streams.next_wake());
                }
            }
            Input::Publish(cut) => {
                let own = context.view.stream(context.me);
                let published = match own.and_then(|number| streams.get_mut(number)) {
                    Some(stream) => stream.publish(context, cut),
                    None => Err(PublishError::NotAPublisher),
                };
                if let Err(why) = published {
                    context.event(Event::NotPublished(why));
                }
            }
            Input::Subscribe(number) => {
                if let Some(stream) = streams.get_mut(number) {
                    stream.subscribe(context);
                    self.mesh.review_by(context.now);
                }
            }
            Input::Unsubscribe(number) => {
                if let Some(stream) = streams.get_mut(number) {
                    stream.unsubscribe(context);
                }
            }
            Input::Propose(command) => {
                if let Some(home) = &mut join.home {
                    home.propose(context.now, &command);
                }
            }
            Input::Contact(peer) => join.add_contact(context, peer),
            Input::Learning(to, body) => {
                let to: Vec<LinkId> = context.links.find(to).into_iter().collect();
                context.send(
                    &to,
                    &Message::Learning,
                    body,
                    Class::Learning,
                    SegmentNumber::MAX,
                );
            }
            Input::Channel(channel, to, body) => {
                let to = to.into_iter().filter_map(|peer| context.links.find(peer));
                let (to, message): (Vec<LinkId>, _) = (to.collect(), Message::Channel(channel));
                context.send(&to, &message, body, channel.class(), SegmentNumber::MAX);
            }
            Input::Addresses { unix_ms, addresses } => self.move_to(unix_ms, addresses),
            Input::Evidence { evidence, age } => self.remember(*evidence, age),
            Input::Leave => join.leave(context.now),
            Input::Checked(name, verdict) => join.checked(context.now, name, verdict),
        }
        self.streams.follow_view(&mut self.context);
        self.take_found();
        if self.context.view.founding.owner().is_some() {
            self.attend_to_terms();
        }
        self.act();
        self.take_found();
        for peer in std::mem::take(&mut self.context.released) {
            self.forget(peer);
        }
        self.set_wake();
    }

    /// Whether nothing but streams needs attention after a frame or timer of theirs, as nearly always. The mesh
    /// wakes it often enough for all else.
    fn is_undisturbed(&self) -> bool {
        let context = &self.context;
        context.found.is_empty() && context.view.coming().is_none()
    }

    /// Does what agreement in the own cluster, and the way to a place, need now.
    fn act(&mut self) {
        let (owner_up_until, (keys_from, quiet_until)) =
            (self.owner_up_until(), self.quiet_until());
        let (context, streams, join) = (&mut self.context, &mut self.streams, &mut self.join);
        let Some(home) = &mut join.home else { return };
        home.count_on_owner(owner_up_until, quiet_until, keys_from);
        join.go_on_departing(context, streams);
        streams.follow_view(context);
        join.follow_calls(context);
        join.ask_for_walk(context, streams);
        join.say_farewell(context.now);
        join.check_delivery(context, streams);
        let Some(home) = &mut join.home else { return };
        home.wake(context.now);
        // Report that an epoch has begun before anything is said in it.
        join.carry_out(context);
        self.submit_evidence();
        self.pass_on_locations();
        let (context, streams, join) = (&mut self.context, &mut self.streams, &mut self.join);
        let Some(home) = &mut join.home else { return };
        self.locations.mine = home.claim_location(self.locations.mine);
        home.act(|| streams.heads(), |peer| streams.withholds(context, peer));
        join.carry_out(context);
        if join.follow_home(context) {
            streams.follow_view(context);
            self.update_locations();
        }
    }

    /// Forgets a link's allowances. The link is gone, or was given up, after which nothing more arrives from it.
    fn forget(&mut self, peer: PeerId) {
        self.pool.disconnected(peer);
        self.locations.disconnected(peer);
        self.addresses.disconnected(peer);
        self.mesh.disconnected(peer);
        self.reports.disconnected(peer);
        self.terms.disconnected(peer);
        self.context.links.dismiss(peer);
        self.join.forget(peer);
    }

    fn take_found(&mut self) {
        for evidence in std::mem::take(&mut self.context.found) {
            self.find(evidence);
        }
    }

    /// The next output; `None` until the next input.
    pub fn poll(&mut self) -> Option<Output> {
        if let Some(addresses) = self
            .context
            .next_connect()
            .and_then(|peer| self.addresses_for(peer))
        {
            return Some(addresses);
        }
        match self.context.poll() {
            None if std::mem::take(&mut self.wake_wanted) => Some(Output::WakeAt(self.wake_at)),
            output => output,
        }
    }

    fn set_wake(&mut self) {
        let mut next = (self.context.view.settles_at())
            .min(self.mesh.due())
            .min(self.terms.due())
            .min(self.switches_at())
            .min(self.join.due());
        if self.join.home.is_some() {
            next = next.min(self.pool.due()).min(self.locations.due());
        }
        self.others_due = next;
        self.wake_by(next.min(self.streams.next_wake()));
    }

    fn wake_by(&mut self, next: Time) {
        // Waking too early is harmless, and requesting a new time after every input would cost more.
        if next < self.wake_at {
            self.wake_at = next;
            self.wake_wanted = true;
        }
    }

    /// A link has come up, or is gone.
    fn set_connected(&mut self, peer: PeerId, connected: bool, is_relayed: bool) {
        let (context, join) = (&mut self.context, &mut self.join);
        let Some(link) = context.links.find(peer) else {
            return;
        };
        match connected {
            true => context.links.connect(link),
            false => context.links.disconnect(link),
        }
        // A source behind NAT has no other way to those whom it cannot reach.
        let publishes = |peer| context.view.stream(peer).is_some();
        // Nor can members of a closed network look for other providers, and most have no link with the source.
        let is_bound = context.reaches_only_neighbours();
        if is_relayed && !publishes(peer) && !publishes(context.me) && !is_bound {
            context.links.note_relayed(link);
        }
        context.count_links();
        if let Some(home) = join.home.as_mut().filter(|_| connected)
            && context.view.newest().own.place(peer).is_none()
        {
            home.neighbour_connected(context.now);
        }
        self.streams.link_changed(context, link);
        if connected {
            self.announce_term_to(&[peer]);
            self.join.connected(&mut self.context, peer);
            self.say_hello(peer);
            self.repeat_call(peer);
            self.offer_evidence(peer);
            self.introduce(peer);
        } else {
            self.forget(peer);
            self.join.disconnected(peer, self.context.now);
        }
    }
}

#[cfg(test)]
mod tests;
