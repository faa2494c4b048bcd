//! The state of one wanted peer, and the addresses of all.

use super::build::ip_socket;
use crate::transport::{
    Lane, Route, Way,
    link::{Gates, Outbox},
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{Multiaddr, Stream, multiaddr::Protocol, swarm::ConnectionId};
use rand_core::Rng;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};
use tokio::{sync::mpsc, task::AbortHandle, time::Instant};

/// The first pause before something is tried again.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// The longest.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// How long a dial may take before somebody is asked to bring the two together.
const SLOW: Duration = Duration::from_millis(1500);
/// How long a meeting may take, and how soon another one with the same peer may follow.
const MEETING: Duration = Duration::from_secs(8);
const MEET_AGAIN: Duration = Duration::from_secs(4);
/// The longest pause between dials where nothing else would bring the connection back.
const LONGEST_URGENT_PAUSE: Duration = Duration::from_secs(2);
/// How long the peer with the higher key waits for the other's dial.
const HEAD_START: Duration = Duration::from_secs(2);
/// Connections made within this time of each other come from both sides having dialled at once.
const AT_ONCE: Duration = Duration::from_secs(1);
/// After a link was up for this long, the next failure counts as the first again.
const PROVED: Duration = Duration::from_secs(20);

/// Which side made a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dialer {
    /// The peer with the lower key, as agreed.
    Lower,
    /// The other one.
    Higher,
}

/// Whether a wanted peer dials this one by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dials {
    /// It wants the connection too.
    Too,
    /// It wants the connection too, but cannot get through a NAT.
    InVain,
    /// It does not know of this peer.
    Never,
}

/// A connection with a peer.
struct Connection {
    dialer: Dialer,
    since: Instant,
    remote: Multiaddr,
    /// Whether a third peer forwards between the two.
    is_relayed: bool,
}

/// How this peer was last brought together with a neighbour.
struct Meeting {
    /// By whom.
    by: PeerId,
    /// The port behind which the neighbour is.
    relay: SocketAddr,
    at: Instant,
}

/// A wanted peer.
pub struct Neighbour {
    /// Its libp2p name.
    pub name: libp2p::PeerId,
    /// Its addresses, those of the preferred protocol first.
    pub addresses: Vec<Multiaddr>,
    /// Its queue.
    pub outbox: Arc<Outbox>,
    /// Limits sending to it.
    pub gates: Gates,
    /// Whether we dial and begin sessions, because our key is the lower one.
    pub leads: bool,
    /// The connections with it.
    connections: BTreeMap<ConnectionId, Connection>,
    /// The dials under way.
    dials: usize,
    /// When somebody is asked to bring the two together, unless a dial succeeds before.
    ask_at: Option<Instant>,
    meeting: Option<Meeting>,
    other_dials: Dials,
    /// Whether it may not connect before the next attempt.
    pub punished: bool,
    /// The session, if there is one.
    pub link: Option<LinkTasks>,
    /// Failures since the link was last up for [`PROVED`].
    failures: u32,
    /// Dials that failed since the last connection was made.
    failed_dials: u32,
    next_attempt: Instant,
    /// When it was last dialled at once because of a new address.
    moved: Option<Instant>,
    /// When its last connection ended.
    lost: Option<Instant>,
}

/// The running tasks of a session, which end with this value.
pub struct LinkTasks {
    /// Tells this session from earlier ones.
    pub generation: u64,
    /// The number under which its streams are opened.
    pub session: u64,
    /// Takes the streams that the other side opens.
    pub streams: mpsc::Sender<(Lane, Stream)>,
    /// When frames began to pass, if they do.
    pub up_since: Option<Instant>,
    /// Ends the tasks.
    pub abort: AbortHandle,
}

impl Drop for LinkTasks {
    fn drop(&mut self) {
        self.abort.abort();
    }
}

impl Neighbour {
    /// A peer that is wanted from now on. While this one `is_alone`, without any connection, it waits for nobody's dial.
    pub fn new(
        name: libp2p::PeerId,
        addresses: Vec<Multiaddr>,
        outbox: Arc<Outbox>,
        gates: Gates,
        leads: bool,
        other_dials: Dials,
        is_alone: bool,
    ) -> Neighbour {
        let mut neighbour = Neighbour {
            name,
            addresses,
            outbox,
            gates,
            leads,
            connections: BTreeMap::new(),
            dials: 0,
            ask_at: None,
            meeting: None,
            other_dials,
            punished: false,
            link: None,
            failures: 0,
            failed_dials: 0,
            next_attempt: Instant::now(),
            moved: None,
            lost: None,
        };
        if !is_alone {
            neighbour.next_attempt += neighbour.head_start();
        }
        neighbour
    }

    /// How long the other side gets to dial first.
    fn head_start(&self) -> Duration {
        match self.leads || self.other_dials != Dials::Too || self.is_connected() {
            true => Duration::ZERO,
            false => HEAD_START,
        }
    }

    /// When something is to be done for it: a dial, a question to others about it, a session over a connection that has none, a
    /// pardon.
    pub fn due(&self) -> Option<Instant> {
        let waits = self.punished
            || match (self.is_connected(), self.dials) {
                (false, 0) => !self.addresses.is_empty(),
                (false, _) => return self.ask_at,
                (true, _) => self.leads && self.link.is_none(),
            };
        waits.then_some(self.next_attempt)
    }

    /// A dial begins.
    pub fn dials(&mut self) {
        self.dials += 1;
        self.ask_at = Some(Instant::now() + SLOW);
    }

    /// A dial has failed. Whether no other one is under way.
    pub fn dial_failed(&mut self) -> bool {
        self.dials = self.dials.saturating_sub(1);
        self.dials == 0
    }

    /// Whether a dial is under way.
    pub fn is_dialing(&self) -> bool {
        self.dials > 0
    }

    /// Whether it is time to have somebody bring the two together: once for each dial.
    pub fn asks_for_meeting(&mut self, now: Instant) -> bool {
        self.ask_at.take_if(|at| *at <= now).is_some()
    }

    /// Another peer brings the two together, and forwards between them at this port. Says whether to dial: anybody may name
    /// addresses, so not too often.
    pub fn meet(&mut self, by: PeerId, relay: SocketAddr) -> bool {
        let is_soon = |meeting: &Meeting| meeting.at.elapsed() < MEET_AGAIN;
        if self.is_connected() || self.punished || self.meeting.as_ref().is_some_and(is_soon) {
            return false;
        }
        let at = Instant::now();
        self.meeting = Some(Meeting { by, relay, at });
        // This is the meeting.
        self.ask_at = None;
        true
    }

    /// It can be reached at these addresses from now on. If they are new, both sides have just learned where the other one
    /// is: when they dial at once, each opens its own router for the other. Not too often, since anybody may name the address
    /// of somebody else.
    pub fn move_to(&mut self, addresses: Vec<Multiaddr>) {
        let is_soon = self.moved.is_some_and(|at| at.elapsed() < LONGEST_PAUSE);
        if self.addresses != addresses && !self.is_connected() && !self.punished && !is_soon {
            (self.failures, self.failed_dials) = (0, 0);
            self.next_attempt = Instant::now();
            self.moved = Some(Instant::now());
        }
        self.addresses = addresses;
    }

    /// Sets the next attempt after a connection or a session has failed.
    pub fn failed(&mut self, random: &mut impl Rng) {
        let pause = pause(self.failures, LONGEST_PAUSE, random);
        self.failures = self.failures.saturating_add(1);
        self.next_attempt = Instant::now() + pause + self.head_start();
    }

    /// Sets the next attempt after all dials have failed.
    pub fn unreached(&mut self, is_alone: bool, random: &mut impl Rng) {
        let failures = self.failures.saturating_add(self.failed_dials);
        self.failed_dials = self.failed_dials.saturating_add(1);
        let is_urgent = (is_alone || self.other_dials == Dials::Never) && !self.punished;
        self.next_attempt = Instant::now()
            + match is_urgent {
                true => pause(failures, LONGEST_URGENT_PAUSE, random),
                false => pause(failures, LONGEST_PAUSE, random) + self.head_start(),
            };
    }

    /// Ends the session; whether frames passed in it.
    pub fn take_down(&mut self) -> bool {
        let Some(link) = self.link.take() else {
            return false;
        };
        let up_since = link.up_since;
        if up_since.is_some_and(|since| since.elapsed() >= PROVED) {
            self.failures = 0;
        }
        self.outbox.clear();
        up_since.is_some()
    }

    /// Whether there is a connection.
    pub fn is_connected(&self) -> bool {
        !self.connections.is_empty()
    }

    /// Takes note of a connection, and says which ones to close. One without a relay is better than one with it. Of
    /// connections made at once the side that leads keeps the one made as agreed. Otherwise a peer that connects again has
    /// lost what was there before, though we may not have noticed yet.
    pub fn connected(
        &mut self,
        id: ConnectionId,
        dialer: Dialer,
        remote: Multiaddr,
    ) -> Vec<ConnectionId> {
        let now = Instant::now();
        (self.dials, self.failed_dials) = (0, 0);
        let relay = self.meeting.as_ref().map(|meeting| meeting.relay);
        let connection = Connection {
            dialer,
            since: now,
            is_relayed: relay.is_some() && ip_socket(&remote) == relay,
            remote,
        };
        self.connections.insert(id, connection);
        let is_direct = self.connections.values().any(|one| !one.is_relayed);
        let newest_is_relayed = (self.connections.get(&id)).is_some_and(|one| one.is_relayed);
        let mut surplus: Vec<ConnectionId> = Vec::new();
        let mut fresh: Vec<(Dialer, ConnectionId)> = Vec::new();
        for (&id, one) in &self.connections {
            let is_old = now.duration_since(one.since) > AT_ONCE;
            let is_replaced = is_old && (one.is_relayed || !newest_is_relayed);
            match is_replaced || (one.is_relayed && is_direct) {
                true => surplus.push(id),
                false => fresh.push((one.dialer, id)),
            }
        }
        if self.leads {
            // If one side made two, it knows only the newer one.
            fresh.sort_unstable_by_key(|&(dialer, id)| (dialer, Reverse(id)));
            surplus.extend(fresh.into_iter().skip(1).map(|(_, id)| id));
        }
        surplus
    }

    /// Takes note that a connection is gone. Returns false for one from before the peer was released and wanted again: that
    /// only stood in the way of a dial.
    pub fn disconnected(&mut self, id: ConnectionId) -> bool {
        let was_known = self.connections.remove(&id).is_some();
        if was_known {
            self.lost = Some(Instant::now());
        } else if !self.is_connected() && !self.punished {
            self.next_attempt = Instant::now();
        }
        was_known
    }

    /// Whether it was connected lately, and could not be reached again so far.
    pub fn is_lost(&self) -> bool {
        let while_ago = |at: Instant| (HEAD_START..4 * LONGEST_PAUSE).contains(&at.elapsed());
        !self.is_connected() && self.lost.is_some_and(while_ago)
    }

    /// A connection that this side has dialled.
    pub fn dialled(&self) -> Option<ConnectionId> {
        let own = if self.leads {
            Dialer::Lower
        } else {
            Dialer::Higher
        };
        let mut all = self.connections.iter();
        all.find(|(_, one)| one.dialer == own).map(|(id, _)| *id)
    }

    /// The newest connection.
    fn newest(&self) -> Option<&Connection> {
        self.connections.values().max_by_key(|one| one.since)
    }

    /// Where this peer sees it, if nobody stands between them.
    pub fn seen_at(&self) -> Option<&Multiaddr> {
        let newest = self.newest().filter(|one| !one.is_relayed)?;
        Some(&newest.remote)
    }

    /// How the link was made.
    pub fn route(&self) -> Option<Route> {
        let newest = self.newest()?;
        let met = |meeting: &&Meeting| newest.since.duration_since(meeting.at) < MEETING;
        let meeting = self.meeting.as_ref().filter(met);
        let dialled = self.leads == (newest.dialer == Dialer::Lower);
        let way = match (newest.is_relayed, meeting.is_some(), dialled) {
            (true, ..) => Way::Relayed,
            (_, true, _) => Way::Punched,
            (_, _, true) => Way::Dialled,
            (_, _, false) => Way::Accepted,
        };
        let parts = newest.remote.iter();
        let place = parts.take_while(|part| !matches!(part, Protocol::P2p(_)));
        Some(Route {
            way,
            address: place.collect::<Multiaddr>().to_string(),
            through: meeting.map(|meeting| meeting.by.to_string()),
        })
    }
}

/// The pause after this number of failures, with jitter, so that peers do not come back all at once.
fn pause(failures: u32, longest: Duration, random: &mut impl Rng) -> Duration {
    let doubled = FIRST_PAUSE.saturating_mul(1 << failures.min(10));
    let jitter = 0.5 + f64::from(random.next_u32()) / f64::from(u32::MAX);
    doubled.min(longest).mul_f64(jitter)
}

/// How many peers that are no founders the address book holds; then the oldest is forgotten.
const MAX_LEARNED: usize = 1024;
/// How many addresses of one peer it holds: those that it learned last.
const MAX_EACH: usize = 6;

/// The addresses of peers. Founders stay in it for ever.
#[derive(Default)]
pub struct AddressBook {
    known: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// Those who are no founders, the oldest first.
    learned: VecDeque<PeerId>,
}

impl AddressBook {
    /// The book with the founders in it.
    pub fn new(founders: BTreeMap<PeerId, Vec<Multiaddr>>) -> AddressBook {
        AddressBook {
            known: founders,
            learned: VecDeque::new(),
        }
    }

    /// The known addresses of a peer.
    pub fn of(&self, peer: PeerId) -> Vec<Multiaddr> {
        self.known.get(&peer).cloned().unwrap_or_default()
    }

    /// A peer can be reached there from now on; what was known before is tried after that. Gives all.
    pub fn learn(&mut self, peer: PeerId, mut addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
        for old in self.of(peer) {
            if !addresses.contains(&old) {
                addresses.push(old);
            }
        }
        addresses.truncate(MAX_EACH);
        if self.known.insert(peer, addresses.clone()).is_some() {
            return addresses;
        }
        self.learned.push_back(peer);
        if self.learned.len() > MAX_LEARNED
            && let Some(oldest) = self.learned.pop_front()
        {
            self.known.remove(&oldest);
        }
        addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand_chacha::ChaCha12Rng;
    use rand_core::SeedableRng;

    #[test]
    fn pauses_double_up_to_a_bound_and_differ() {
        let mut random = ChaCha12Rng::seed_from_u64(1);
        for failures in 0..40 {
            let middle = FIRST_PAUSE
                .saturating_mul(1 << failures.min(10))
                .min(LONGEST_PAUSE);
            let [one, other] = [(); 2].map(|()| pause(failures, LONGEST_PAUSE, &mut random));
            assert!(one >= middle / 2 && one <= middle * 3 / 2);
            assert_ne!(one, other);
        }
    }

    fn neighbour(leads: bool, dials: Dials, is_alone: bool) -> Neighbour {
        let gates = Gates::new(None, &crate::transport::LinkShape::default());
        let name = libp2p::PeerId::random();
        Neighbour::new(
            name,
            vec![at(1)],
            Arc::default(),
            gates,
            leads,
            dials,
            is_alone,
        )
    }

    fn wait(neighbour: &Neighbour) -> Duration {
        neighbour.due().unwrap() - Instant::now()
    }

    #[tokio::test(start_paused = true)]
    async fn the_higher_key_waits_only_for_a_dial_that_can_come() {
        assert_eq!(wait(&neighbour(false, Dials::Too, false)), HEAD_START);
        for (leads, dials, is_alone) in [
            (true, Dials::Too, false),
            (false, Dials::Too, true),
            (false, Dials::InVain, false),
            (false, Dials::Never, false),
        ] {
            assert_eq!(wait(&neighbour(leads, dials, is_alone)), Duration::ZERO);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_absence_does_not_slow_the_return() {
        let mut random = ChaCha12Rng::seed_from_u64(1);
        for (dials, is_alone, is_urgent) in [
            (Dials::Too, false, false),
            (Dials::Too, true, true),
            (Dials::Never, false, true),
        ] {
            let mut one = neighbour(true, dials, false);
            (0..20).for_each(|_| one.unreached(is_alone, &mut random));
            assert_eq!(wait(&one) <= LONGEST_URGENT_PAUSE * 3 / 2, is_urgent);
            // It comes back, and the first session breaks.
            one.connected(ConnectionId::new_unchecked(1), Dialer::Higher, at(1));
            one.failed(&mut random);
            assert!(wait(&one) <= FIRST_PAUSE * 3 / 2);
        }
    }

    fn at(port: u16) -> Multiaddr {
        format!("/ip4/192.0.2.1/udp/{port}/quic-v1")
            .parse()
            .unwrap()
    }

    #[test]
    fn a_relay_serves_until_the_two_reach_each_other() {
        let id = ConnectionId::new_unchecked;
        let relay = ip_socket(&at(9)).unwrap();
        let mut one = neighbour(true, Dials::Too, false);
        assert!(one.meet(PeerId([5; 32]), relay));
        assert!(!one.meet(PeerId([6; 32]), relay), "too soon");
        assert_eq!(one.connected(id(1), Dialer::Lower, at(9)), []);
        let route = one.route().unwrap();
        assert_eq!((route.way, one.seen_at()), (Way::Relayed, None));
        assert_eq!(route.through, Some(PeerId([5; 32]).to_string()));
        assert_eq!(one.connected(id(2), Dialer::Higher, at(1)), [id(1)]);
        one.disconnected(id(1));
        assert_eq!(one.route().unwrap().way, Way::Punched);
        // The relay's port answers as well, too late.
        assert_eq!(one.connected(id(3), Dialer::Lower, at(9)), [id(3)]);
    }

    #[test]
    fn founders_stay_and_others_are_forgotten_in_their_turn() {
        let peer = |number: u16| {
            let mut id = [0; 32];
            id[..2].copy_from_slice(&number.to_le_bytes());
            PeerId(id)
        };
        let address: Vec<Multiaddr> = vec!["/ip4/192.0.2.1/tcp/1".parse().unwrap()];
        let mut book = AddressBook::new(BTreeMap::from([(peer(0), address.clone())]));
        for number in 0..=MAX_LEARNED as u16 + 1 {
            book.learn(peer(number), address.clone());
        }
        assert_eq!(book.of(peer(0)), address);
        assert_eq!(book.of(peer(1)), []);
        assert_eq!(book.of(peer(2)), address);
        assert_eq!(book.known.len(), MAX_LEARNED + 1);
        // The newest is tried first, and the old one still known.
        let moved: Vec<Multiaddr> = vec!["/ip4/192.0.2.2/tcp/1".parse().unwrap()];
        let both = [moved.clone(), address].concat();
        assert_eq!(book.learn(peer(0), moved.clone()), both);
        assert_eq!(book.learn(peer(0), moved), both);
    }
}
