//! The tickets of a node: it writes them, counts who watches by them, and revokes them.
//!
//! A stream's source may name other nodes in its tickets, if these offer to serve viewers. Any other node signs for itself only.
//! Viewers reveal their IP addresses to these nodes, and may play unverified video from them, so no stranger is named unasked.

mod access;
mod audience;
mod budget;
mod capacity;
mod download;
mod files;
pub mod links;
#[allow(clippy::disallowed_methods)]
mod notices;
mod pace;
mod rates;
mod sessions;
mod talk;

pub(crate) use access::Denial;
pub use capacity::most_viewers;
pub(crate) use capacity::{Shares, Spare};
pub(crate) use download::Download;
pub use sessions::{Room, Viewer};

use access::Access;
use audience::Audience;
use budget::Budget;
use capacity::Load;
use files::Files;
use hamlet_base::{
    error::{Failure, Kind},
    os::clock,
};
use hamlet_http::visitor::Visitor;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, PeerId, Signer},
    },
    network::{admission::Admission, genesis::Publisher, view::StreamNumber},
};
use hamlet_peer::{
    config::Origin,
    driver,
    storage::data::{Host, NoTicket, Terms, Ticket},
};
use links::Link;
use rates::{Rates, Share};
use sessions::{Limit, Sessions};
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fmt,
    path::PathBuf,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::{mpsc, oneshot, watch};

/// The longest time that a ticket may last.
pub(crate) const LONGEST: Duration = Duration::from_secs(366 * 86_400);
/// The viewer limit of a link at its own node, if nobody names a number.
const DEFAULT_VIEWER_LIMIT: u16 = 20;

/// What a node's tickets rest on.
pub struct Setup {
    /// The file that keeps which were revoked.
    pub path: PathBuf,
    pub network: Hash,
    /// The sources in its genesis.
    pub publishers: Vec<Publisher>,
    /// The peer's key.
    pub signer: Ed25519Signer,
    /// The node's web address at the start, if it is known.
    pub site: Option<Origin>,
    /// What viewers may take, before the upload for other peers is subtracted. With a number of viewers the node offers to serve that many for sources.
    pub room: Room,
}

/// The tickets of a node.
pub struct Tickets {
    setup: Setup,
    /// The network in the peer's term, whose publishers replace those of the genesis.
    terms: Option<driver::Terms>,
    state: Mutex<State>,
    /// Signals that a ticket has become valid or invalid.
    changed: watch::Sender<()>,
    /// Locked while they are written. Viewers need `state` meanwhile.
    files: Mutex<Files>,
    /// `None` without an upload limit.
    budget: Option<Budget>,
    /// Times the downloads of players.
    clock: driver::Clock,
}

#[derive(Default)]
struct State {
    site: Option<Origin>,
    access: Access,
    sessions: Sessions,
    /// Those who watch stored video. They get what the others leave.
    replays: Sessions,
    audience: Audience,
    rates: Rates,
    /// Of connected nodes.
    offers: BTreeMap<PeerId, Offer>,
    /// The nodes that the streamer has chosen to serve its channel.
    chosen: Vec<PeerId>,
    /// Whether its links must not lead to a node by plain HTTP across the Internet.
    needs_https: bool,
    /// What they have last reported.
    spares: BTreeMap<PeerId, Spare>,
    load: Load,
    /// The video that all viewers have got.
    sent_bytes: u64,
    /// Takes the messages between a channel's nodes.
    listener: Option<mpsc::Sender<(PeerId, Vec<u8>)>>,
}

/// A node's offer to serve viewers.
#[derive(Clone)]
struct Offer {
    site: Origin,
    viewer_limit: u16,
}

impl Offer {
    /// A page that was loaded by HTTPS can use only nodes with HTTPS.
    fn is_usable_from(&self, page: &Origin) -> bool {
        self.site.is_secure() || !page.is_secure()
    }
}

/// What a new ticket is to allow.
pub struct Wanted {
    /// The stream that it shows.
    pub stream: StreamNumber,
    /// How many may watch at once, at all nodes together; as many as the viewer limits allow, if `None`.
    pub viewers: Option<u16>,
    /// How long it lasts.
    pub lasts: Duration,
    /// This node's web address, if it is not the usual one.
    pub site: Option<Origin>,
    /// The other nodes that may stand in it; if `None`, all that offer to serve viewers, except strangers in a network that anybody may join.
    pub with: Option<Vec<PeerId>>,
}

impl Wanted {
    /// For as many viewers as this node and the offers of others allow.
    pub(crate) fn for_all(stream: StreamNumber, lasts: Duration) -> Wanted {
        Wanted {
            stream,
            viewers: None,
            lasts,
            site: None,
            with: None,
        }
    }
}

/// The audience that links join if the streamer lets their viewers relay across links.
pub(crate) const COMMON_AUDIENCE: u64 = 0;

/// Tabs relay to each other only within an audience. Each ticket has its own, unless the upper half of its id is 0.
pub(crate) fn audience_of(ticket_id: u64) -> u64 {
    match ticket_id >> 32 {
        0 => COMMON_AUDIENCE,
        _ => ticket_id,
    }
}

/// A random id for a ticket of the common audience, or of its own.
pub(crate) fn random_id(is_common: bool) -> Result<u64, Failure> {
    let random = getrandom::u64().map_err(|error| Failure::new(Kind::Failed, error))?;
    Ok(if is_common {
        random >> 32
    } else {
        random | 1 << 32
    })
}

/// Why somebody may not watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It is no ticket.
    #[error(transparent)]
    Unreadable(#[from] NoTicket),
    /// It does not hold at this node.
    #[error("this link is for another node: ask whoever gave it to you for a new one")]
    Foreign,
    /// Its time is over.
    #[error("this link has ended: ask whoever gave it to you for a new one")]
    Ended,
    /// Its node has revoked it.
    #[error("this link was revoked by whoever gave it out")]
    Revoked,
    /// As many watch as may.
    #[error(
        "this link has reached its viewer limit, in total or for your IP address, or the node has no upload left; the video starts as soon as there is room"
    )]
    Full,
    /// A viewer takes more than the stream.
    #[error("this session downloads more than one viewer needs; the video goes on in a moment")]
    Shared,
}

impl Tickets {
    /// The tickets of a node.
    ///
    /// # Errors
    /// If its file is there and cannot be read.
    pub fn open(setup: Setup) -> Result<Tickets, Failure> {
        let notices = notices::read(&setup.path)?.into_iter();
        let mut state = State {
            site: setup.site.clone(),
            ..State::default()
        };
        state.access.notices = notices.map(|it| (it.ticket.name(), it)).collect();
        Ok(Tickets {
            budget: setup.room.bits_per_s.map(Budget::new),
            files: Files::new(setup.path.clone()).into(),
            setup,
            clock: driver::Clock::start(),
            terms: None,
            state: state.into(),
            changed: watch::Sender::default(),
        })
    }

    /// Follows the publishers and rates of these terms.
    pub(crate) fn following(self, terms: driver::Terms) -> Tickets {
        let terms = Some(terms);
        Tickets { terms, ..self }
    }

    /// The node's web address.
    pub fn site(&self) -> Result<Origin, Failure> {
        let text =
            "the node's web address is unknown: set site in hamlet.toml, or name it with --at";
        let site = self.state().site.clone();
        site.ok_or_else(|| Failure::new(Kind::Configuration, text))
    }

    /// Names this address in new tickets.
    pub(crate) fn set_site(&self, site: Origin) {
        self.state().site = Some(site);
    }

    /// Sets the nodes that serve this node's channel, and whether those on the Internet have to speak HTTPS.
    pub fn choose(&self, nodes: Vec<PeerId>, needs_https: bool) {
        let state = &mut *self.state();
        (state.chosen, state.needs_https) = (nodes, needs_https);
    }

    /// Each of them, with the site at which it serves now, or why it does not.
    pub fn chosen(&self) -> Vec<(PeerId, Result<Origin, &'static str>)> {
        let state = self.state();
        let site = |node| match state.offers.get(node).zip(state.site.as_ref()) {
            None => Err("it is not connected, or runs without --viewers and --site"),
            Some((offer, page)) if !offer.is_usable_from(page) => {
                Err("this page has HTTPS, and its --site has not")
            }
            Some((offer, _)) if state.needs_https && offer.site.is_exposed() => {
                Err("this channel is private, and its --site has no HTTPS")
            }
            Some((offer, page)) if offer.site.is_loopback() && !page.is_loopback() => {
                Err("only its own machine reaches it; it needs --http 0.0.0.0:8420 and --site")
            }
            Some((offer, _)) => Ok(offer.site.clone()),
        };
        state
            .chosen
            .iter()
            .map(|node| (*node, site(node)))
            .collect()
    }

    /// Those that serve.
    pub fn serving(&self) -> Vec<PeerId> {
        self.chosen()
            .into_iter()
            .filter_map(|(node, site)| site.ok().map(|_| node))
            .collect()
    }

    /// Whether a node has joined without anybody's consent, and was not chosen since.
    fn is_stranger(&self, node: PeerId) -> bool {
        let has_walked_in = self.terms.as_ref().is_some_and(|terms| {
            let network = terms.borrow();
            let policy = &network.admitted().policy;
            matches!(policy, Admission::Open | Admission::Work { .. })
                && network.founder(node).is_none()
        });
        has_walked_in && !self.state().chosen.contains(&node)
    }

    /// A new ticket.
    ///
    /// # Errors
    /// If it would last too long, or the viewer limits allow fewer than are wanted.
    pub fn write(&self, wanted: Wanted) -> Result<Ticket, Failure> {
        let ticket = self.write_for(wanted, false)?;
        if self.is_private(ticket.terms.stream) {
            self.add_link(Link::new(ticket.clone(), true))?;
        }
        Ok(ticket)
    }

    /// The same for tabs that may relay. The upload limit does not bound their number. A private channel has yet to list the ticket.
    pub(crate) fn write_for(&self, wanted: Wanted, relays: bool) -> Result<Ticket, Failure> {
        self.write_as(random_id(false)?, wanted, relays)
    }

    /// The same with this id. Tickets with one id share their viewer limit, and are revoked together.
    pub(crate) fn write_as(
        &self,
        id: u64,
        wanted: Wanted,
        relays: bool,
    ) -> Result<Ticket, Failure> {
        if wanted.lasts > LONGEST || wanted.lasts.is_zero() {
            return Err(Failure::new(Kind::Input, "a link lasts a second to a year"));
        }
        if wanted.viewers == Some(0) {
            return Err(Failure::new(
                Kind::Input,
                "a link is for at least one viewer",
            ));
        }
        let mut hosts = self.hosts(&wanted, relays)?;
        let viewer_limit: u32 = hosts.iter().map(|host| u32::from(host.viewer_limit)).sum();
        if viewer_limit < wanted.viewers.unwrap_or(1).into() {
            let text = format!(
                "the viewer limits allow only {viewer_limit}; ask for fewer, or raise viewers and upload_limit in hamlet.toml"
            );
            return Err(Failure::new(Kind::Refused, text));
        }
        // Take what is not wanted from those that have most.
        for _ in wanted.viewers.map_or(viewer_limit, u32::from)..viewer_limit {
            if let Some(host) = hosts.iter_mut().max_by_key(|host| host.viewer_limit) {
                host.viewer_limit -= 1;
            }
        }
        hosts.retain(|host| host.viewer_limit > 0 || host.is(self.me()));
        let terms = Terms {
            id,
            stream: wanted.stream,
            until_unix_s: unix_s().saturating_add(wanted.lasts.as_secs() as u32),
            hosts,
        };
        Ok(Ticket::sign(self.setup.network, &self.setup.signer, terms))
    }

    /// A ticket with the id and the expiry of another, for the nodes that serve the channel now.
    pub fn renew(&self, ticket: &Ticket, relays: bool) -> Result<Ticket, Failure> {
        let wanted = Wanted {
            with: Some(self.serving()),
            ..Wanted::for_all(ticket.terms.stream, LONGEST)
        };
        Ok(self.with_hosts(ticket, self.hosts(&wanted, relays)?))
    }

    /// The same ticket, if it expires by then, or else one that does.
    pub(crate) fn shortened(&self, ticket: &Ticket, until_unix_s: u32) -> Ticket {
        let terms = Terms {
            until_unix_s: ticket.terms.until_unix_s.min(until_unix_s),
            ..ticket.terms.clone()
        };
        Ticket::sign(self.setup.network, &self.setup.signer, terms)
    }

    /// The same with another id, and so another secret, for another site of this node.
    pub(crate) fn reissued(&self, ticket: &Ticket, id: u64, site: &Origin) -> Ticket {
        let mut terms = Terms {
            id,
            ..ticket.terms.clone()
        };
        terms.hosts[0].site = site.to_string();
        Ticket::sign(self.setup.network, &self.setup.signer, terms)
    }

    /// The same for all nodes that the streamer has chosen. Revoking it tells each of them, also one that is away.
    fn with_chosen_nodes(&self, ticket: &Ticket) -> Ticket {
        let chosen = self
            .chosen()
            .into_iter()
            .filter(|(node, _)| ticket.host(*node).is_none());
        let chosen = chosen.map(|(node, site)| {
            Host::new(node, 0, site.map_or(node.to_string(), |it| it.to_string()))
        });
        let hosts = ticket.terms.hosts.iter().cloned().chain(chosen);
        self.with_hosts(ticket, hosts.take(Ticket::HOSTS_MAX).collect())
    }

    fn with_hosts(&self, ticket: &Ticket, hosts: Vec<Host>) -> Ticket {
        let terms = Terms {
            hosts,
            ..ticket.terms
        };
        Ticket::sign(self.setup.network, &self.setup.signer, terms)
    }

    /// This node and those that may stand beside it in a ticket, each with its full viewer limit.
    fn hosts(&self, wanted: &Wanted, relays: bool) -> Result<Vec<Host>, Failure> {
        let site = wanted.site.clone().map_or_else(|| self.site(), Ok)?;
        let source = self.source(wanted.stream);
        let source =
            source.ok_or_else(|| Failure::new(Kind::Refused, "there is no such stream"))?;
        let viewers = self
            .setup
            .room
            .viewers
            .or(wanted.viewers)
            .or(Some(DEFAULT_VIEWER_LIMIT));
        let room = Room {
            viewers,
            ..self.room()
        };
        let share = self
            .state()
            .rates
            .share(wanted.stream, source.max_bits_per_s);
        // What a viewer costs is not known yet if others may feed it, or if the rate may fall.
        let is_open = relays || self.adapts();
        let own = Host::new(
            self.me(),
            room.viewer_limit(if is_open { share.of_tab() } else { share }.planned),
            site.to_string(),
        );
        let mut offers = self.state().offers.clone();
        if self.state().needs_https {
            offers.retain(|_, offer| !offer.site.is_exposed());
        }
        offers.retain(|_, offer| source.stream == self.me() && offer.is_usable_from(&site));
        if let Some(with) = &wanted.with {
            if let Some(node) = with.iter().find(|node| !offers.contains_key(node)) {
                let text = format!(
                    "{node} takes no viewers for this node: this node has to be the stream's source, and that one has to be connected with it, set viewers, and speak HTTPS if this one does"
                );
                return Err(Failure::new(Kind::Refused, text));
            }
            offers.retain(|node, _| with.contains(node));
        } else {
            offers.retain(|node, _| !self.is_stranger(*node));
        }
        let others = offers.into_iter().map(|(node, offer)| {
            let relaying = self
                .state()
                .spares
                .get(&node)
                .map(|it| it.viewer_limit)
                .filter(|_| relays);
            Host::new(
                node,
                relaying.unwrap_or(offer.viewer_limit),
                offer.site.to_string(),
            )
        });
        let mut hosts: Vec<Host> = [own].into_iter().chain(others).collect();
        hosts[1..].sort_by_key(|host| Reverse(host.viewer_limit));
        hosts.truncate(Ticket::HOSTS_MAX);
        Ok(hosts)
    }

    /// What this node offers to a peer, if that is a source.
    fn offer_to(&self, peer: PeerId) -> Option<Offer> {
        let mut sources = (0..=StreamNumber::MAX).zip(self.publishers());
        let (stream, source) =
            sources.find(|(_, source)| source.stream == peer && source.max_bits_per_s > 0)?;
        let room = self.room();
        let share = self.state().rates.share(stream, source.max_bits_per_s);
        Some(Offer {
            site: self.site().ok()?,
            viewer_limit: room.viewers.map(|_| room.viewer_limit(share.planned))?,
        })
    }

    /// What is left for viewers at the streams' present rates.
    pub(crate) fn room(&self) -> Room {
        let (room, state) = (self.setup.room, self.state());
        // Viewers borrow the part of peers while none is connected, since a lower rate can give it back.
        let for_peers = match state.load.shares.adapts && !state.load.shares.has_peers {
            true => 0,
            false => state.rates.owed(),
        };
        Room {
            viewers: room.viewers.map(|most| state.load.limit(most)),
            bits_per_s: room.bits_per_s.map(|it| it.saturating_sub(for_peers)),
        }
    }

    pub fn upload_limit(&self) -> Option<u64> {
        self.setup.room.bits_per_s
    }

    pub fn sent_bytes(&self) -> u64 {
        self.state().sent_bytes
    }

    /// Gives a player a session, or lets it keep the one that it has.
    pub fn admit(&self, ticket: &Ticket, player: u64) -> Result<Viewer, Refusal> {
        self.admit_from(ticket, player, None)
    }

    /// The same for one at a channel's port, whose tickets everybody gets: one address may take only its share.
    pub(crate) fn admit_from(
        &self,
        ticket: &Ticket,
        player: u64,
        from: Option<Visitor>,
    ) -> Result<Viewer, Refusal> {
        self.admit_as(ticket, player, from, false)
    }

    /// The same for a tab. It may exceed its address's share while there is room, and then yields first.
    pub(crate) fn admit_tab(
        &self,
        ticket: &Ticket,
        player: u64,
        from: Option<Visitor>,
    ) -> Result<Viewer, Refusal> {
        self.admit_as(ticket, player, from, true)
    }

    fn admit_as(
        &self,
        ticket: &Ticket,
        player: u64,
        from: Option<Visitor>,
        is_tab: bool,
    ) -> Result<Viewer, Refusal> {
        let host = ticket.host(self.me()).ok_or(Refusal::Foreign)?;
        let source = self.source(ticket.terms.stream).ok_or(Refusal::Foreign)?;
        let (viewer, mut room, now) = (
            (ticket.name(), player),
            self.room_for_players(from.is_some()),
            Instant::now(),
        );
        let State {
            sessions,
            rates,
            load,
            ..
        } = &mut *self.state();
        let mut share = rates.share(ticket.terms.stream, source.max_bits_per_s);
        if is_tab {
            (share, room.bits_per_s) = (share.of_tab(), None);
        }
        let (from, most) = (
            from.map(|it| it.0),
            limit_of_address(host.viewer_limit, room),
        );
        while let Err(full) = sessions.take(viewer, host.viewer_limit, share, room, now) {
            let lacks_upload = room
                .bits_per_s
                .is_some_and(|it| sessions.upload() + share.planned > it);
            let limit = match sessions.of_ticket(viewer) < host.viewer_limit.into() {
                true => Limit::Node,
                false => Limit::Ticket,
            };
            let most = match limit {
                Limit::Node => limit_of_address(u16::MAX, room),
                Limit::Ticket => most,
            };
            if !sessions.evict_for(viewer, limit, from, most, lacks_upload, now) {
                if lacks_upload {
                    load.note_lack(now);
                }
                return Err(full);
            }
        }
        if let Some(from) = from {
            sessions
                .limit_address(viewer, from, if is_tab { usize::MAX } else { most }, room)
                .inspect_err(|_| load.refused_at = Some(now))?;
        }
        Ok(viewer)
    }

    /// Begins the one WebSocket of a session. The result completes when the session ends, or another WebSocket has it.
    pub(crate) fn occupy(&self, viewer: Viewer) -> oneshot::Receiver<()> {
        self.state().sessions.occupy(viewer)
    }

    /// Counts these bytes of stored video of this rate, if live viewers leave room for a player that takes them.
    pub(crate) fn admit_replay(
        &self,
        ticket: &Ticket,
        player: u64,
        from: Option<Visitor>,
        bytes: usize,
        bits_per_s: u64,
    ) -> Result<(), Refusal> {
        let host = ticket.host(self.me()).ok_or(Refusal::Foreign)?;
        let source = self.source(ticket.terms.stream).ok_or(Refusal::Foreign)?;
        let (viewer, room, now) = (
            (ticket.name(), player),
            self.room_for_players(from.is_some()),
            Instant::now(),
        );
        let state = &mut *self.state();
        let share = Share::of(bits_per_s, source.max_bits_per_s);
        let most = limit_of_address(host.viewer_limit, room);
        let (left, room) = state.sessions.left(viewer, host.viewer_limit, room, now);
        state.replays.take_anew(viewer, left, share, room, now)?;
        if let Some(Visitor(from)) = from {
            state.replays.limit_address(viewer, from, most, room)?;
        }
        state
            .replays
            .charge(viewer, bytes, now)
            .map(|()| state.sent_bytes += bytes as u64)
    }

    /// How many watch here by links.
    pub fn viewers(&self) -> usize {
        self.state().sessions.count(Instant::now())
    }

    /// Has these sources told how many watch their streams here.
    pub fn report(&self, viewers: BTreeMap<PeerId, u16>) {
        self.state().audience.own = viewers;
    }

    /// The viewers of this node's stream at the other nodes, of which the network has this many.
    pub(crate) fn audience_elsewhere(&self, nodes: usize) -> usize {
        self.state().audience.elsewhere(nodes)
    }

    /// A viewer has left.
    pub fn release(&self, viewer: Viewer) {
        self.state().sessions.release(viewer, Instant::now());
    }

    /// Counts what a viewer is about to be sent, unless it has had too much.
    pub fn charge(&self, viewer: Viewer, bytes: usize) -> Result<(), Refusal> {
        let State {
            sessions,
            sent_bytes,
            ..
        } = &mut *self.state();
        sessions.charge(viewer, bytes, Instant::now())?;
        *sent_bytes += bytes as u64;
        if self.budget.as_ref().is_some_and(|it| it.spend(bytes)) {
            sessions.surcharge(viewer, bytes);
        }
        Ok(())
    }

    /// The same for bytes that do not leave this host, and so are no upload.
    pub(crate) fn charge_session(&self, viewer: Viewer, bytes: usize) -> Result<(), Refusal> {
        self.state().sessions.charge(viewer, bytes, Instant::now())
    }

    fn me(&self) -> PeerId {
        self.setup.signer.id()
    }

    fn publishers(&self) -> Vec<Publisher> {
        match &self.terms {
            Some(terms) => terms.borrow().publishers().to_vec(),
            None => self.setup.publishers.clone(),
        }
    }

    /// The publisher of a stream, unless it was removed.
    fn source(&self, stream: StreamNumber) -> Option<Publisher> {
        let source = self.publishers().get(usize::from(stream)).copied();
        source.filter(|source| source.max_bits_per_s > 0)
    }

    fn state(&self) -> std::sync::MutexGuard<'_, State> {
        // Nothing that holds the lock can leave it half changed.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Tickets {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tickets").finish_non_exhaustive()
    }
}

/// How many of a ticket's viewers one address may have.
fn limit_of_address(viewer_limit: u16, room: Room) -> usize {
    (viewer_limit.min(room.viewers.unwrap_or(viewer_limit)) / 4)
        .max(DEFAULT_VIEWER_LIMIT)
        .into()
}

pub fn unix_s() -> u32 {
    let now = (clock::now_unix_ms() / 1000) as u32;
    #[cfg(test)]
    let now = now.saturating_add_signed(CLOCK_ERROR_S.get());
    now
}

#[cfg(test)]
thread_local! {
    /// By how much the wall clock of this thread's tickets is wrong.
    pub(crate) static CLOCK_ERROR_S: std::cell::Cell<i32> = const { std::cell::Cell::new(0) };
}

#[cfg(test)]
pub(crate) mod tests;
