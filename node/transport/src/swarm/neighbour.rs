//! The state of one wanted peer.

use super::{
    build::{ip_socket, kind},
    identity,
    nat::circuit::Circuits,
};
use crate::{
    Lane, Route, TransportKind, Way,
    link::{Gates, Outbox},
};
use hamlet_overlay::base::identity::PeerId;
use libp2p::{Multiaddr, Stream, multiaddr::Protocol, swarm::ConnectionId};
use rand_core::Rng;
use std::{
    cmp::Reverse,
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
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
/// How long hole punching may take, and how soon the same relay may call for it again.
const PUNCHING: Duration = Duration::from_secs(8);
const PUNCH_AGAIN: Duration = Duration::from_secs(2);
/// How many introductions are remembered.
const INTRODUCTIONS: usize = 16;
/// How long a relay gets to connect a peer of which no address can be dialled.
const RELAYING: Duration = Duration::from_secs(3);
/// When hole punching is first tried again beside a relay, and the longest pause between such tries.
const FIRST_UPGRADE: Duration = Duration::from_secs(4);
const LONGEST_UPGRADE: Duration = Duration::from_secs(300);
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
    /// The third peer that forwards between the two, if one does.
    relay: Option<PeerId>,
}

/// A relay tells that a neighbour dials this peer now.
#[derive(Clone, Copy)]
pub struct Introduction {
    pub by: PeerId,
    /// Where the neighbour's datagrams come from.
    pub seen: Option<SocketAddr>,
    /// Whether this peer has asked for it.
    pub has_asked: bool,
}

/// The dial that this peer makes of its own accord. Those that others call for do not count: anybody may cause them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Dial {
    /// Names are being looked up for it.
    Resolving,
    UnderWay(ConnectionId),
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
    dial: Option<Dial>,
    /// When a better way is sought: unless the dial succeeds before, or to replace a connection; and the next such pause.
    ask_at: Option<Instant>,
    upgrade_after: Duration,
    /// The last introductions, the oldest first.
    introductions: Vec<(Instant, Introduction)>,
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
            dial: None,
            ask_at: None,
            upgrade_after: FIRST_UPGRADE,
            introductions: Vec::new(),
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
        let ask_at = self.ask_at.filter(|_| !self.punished);
        self.next_attempt().into_iter().chain(ask_at).min()
    }

    /// The same without the question.
    pub fn next_attempt(&self) -> Option<Instant> {
        let waits = self.punished
            || match self.is_connected() {
                false => self.dial.is_none() && !self.addresses.is_empty(),
                true => self.leads && self.link.is_none(),
            };
        waits.then_some(self.next_attempt)
    }

    /// A dial begins.
    pub fn dials(&mut self, dial: Dial) {
        self.dial = Some(dial);
        self.ask_at = Some(Instant::now() + SLOW);
    }

    /// A dial has ended without a connection. Returns whether it is the one that was waited for.
    pub fn dial_ended(&mut self, dial: Dial) -> bool {
        self.dial.take_if(|own| *own == dial).is_some()
    }

    /// None of its addresses can be dialled from here, so only a relay can help.
    pub fn needs_relay(&mut self, is_alone: bool, random: &mut impl Rng) {
        self.unreached(is_alone, random);
        if !is_alone {
            self.ask_at = Some(Instant::now());
            self.next_attempt = self.next_attempt.max(Instant::now() + RELAYING);
        }
    }

    /// Whether it is time to seek a better way: a relay once for each dial, and ever less often a direct connection by QUIC.
    pub fn seeks_way(&mut self, now: Instant) -> bool {
        let asks = !self.punished && self.ask_at.take_if(|at| *at <= now).is_some();
        if asks && self.is_connected() {
            self.plan_upgrade();
        }
        asks
    }

    fn plan_upgrade(&mut self) {
        let is_wanted = self.leads && self.seen_at().is_none() || self.is_dialled_by_tcp();
        self.ask_at = is_wanted.then(|| Instant::now() + self.upgrade_after);
        self.upgrade_after = match is_wanted {
            true => LONGEST_UPGRADE.min(2 * self.upgrade_after),
            false => FIRST_UPGRADE,
        };
    }

    /// Whether this peer has dialled it by TCP. QUIC is tried again then, since hole punching and pacing need it.
    pub fn is_dialled_by_tcp(&self) -> bool {
        self.newest().is_some_and(|one| {
            one.relay.is_none() && self.has_dialled(one) && kind(&one.remote) == TransportKind::Tcp
        })
    }

    /// Whether the next dial by TCP comes from a new port: a NAT on the way may keep sending the usual one to a host that has moved.
    pub fn tries_new_port(&self) -> bool {
        !self.failed_dials.is_multiple_of(2)
    }

    /// When a relay last answered this peer's question about it.
    pub fn asked_at(&self, relay: PeerId) -> Option<Instant> {
        let mut all = self.introductions.iter().rev();
        all.find(|(_, one)| one.by == relay && one.has_asked)
            .map(|(at, _)| *at)
    }

    /// Whether this address has just been dialled for hole punching.
    pub fn is_punching(&self, seen: Option<SocketAddr>) -> bool {
        let mut all = self.introductions.iter();
        all.any(|(at, one)| one.seen == seen && at.elapsed() < FIRST_PAUSE)
    }

    /// Says whether to dial at a relay's word. Anybody may name addresses, so not too often for the same relay; but no relay
    /// can hold up another.
    pub fn introduce(&mut self, new: Introduction) -> bool {
        let is_same = |one: &Introduction| (one.by, one.has_asked) == (new.by, new.has_asked);
        let is_soon = |(at, one): &(Instant, _)| is_same(one) && at.elapsed() < PUNCH_AGAIN;
        if self.seen_at().is_some()
            || self.punished
            || !new.has_asked && self.introductions.iter().any(is_soon)
        {
            return false;
        }
        self.introductions.retain(|(_, one)| !is_same(one));
        if self.introductions.len() == INTRODUCTIONS {
            let called = self
                .introductions
                .iter()
                .position(|(_, one)| !one.has_asked);
            self.introductions.remove(called.unwrap_or(0));
        }
        self.introductions.push((Instant::now(), new));
        true
    }

    /// This host has left an address. Returns the connections that cannot have survived that; dials follow without a pause.
    pub fn after_move(&mut self, left: IpAddr) -> Vec<ConnectionId> {
        if !self.punished {
            (self.failures, self.failed_dials, self.dial) = (0, 0, None);
            self.next_attempt = Instant::now();
        }
        // Nobody knows where to dial this peer.
        if self.other_dials == Dials::Too {
            self.other_dials = Dials::InVain;
        }
        let is_dead = |one: &Connection| {
            let at = ip_socket(&one.remote).filter(|at| !at.ip().is_loopback());
            let migrates = self.has_dialled(one) && kind(&one.remote) == TransportKind::Quic;
            !migrates && at.is_some_and(|at| at.is_ipv4() == left.is_ipv4())
        };
        let dead = self.connections.iter().filter(|(_, one)| is_dead(one));
        dead.map(|(id, _)| *id).collect()
    }

    fn has_dialled(&self, connection: &Connection) -> bool {
        self.leads == (connection.dialer == Dialer::Lower)
    }

    /// Where it has connected from, if it came without being expected.
    pub fn visits_from(&self) -> Option<SocketAddr> {
        let visits = |one: &&Connection| self.other_dials == Dials::Never && !self.has_dialled(one);
        ip_socket(&self.newest().filter(visits)?.remote)
    }

    /// It can be reached at these addresses from now on. If they are new, both sides have just learned where the other one
    /// is: when they dial at once, each opens its own NAT for the other. Not too often, since anybody may name the address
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
        (self.dial, self.failed_dials) = (None, 0);
        let relay = Circuits::relay_of(&remote).and_then(|name| identity::from_libp2p(&name));
        let connection = Connection {
            dialer,
            since: now,
            relay,
            remote,
        };
        self.connections.insert(id, connection);
        self.plan_upgrade();
        let (is_direct, newest_is_relayed) = (self.seen_at().is_some(), relay.is_some());
        let mut surplus: Vec<ConnectionId> = Vec::new();
        let mut fresh: Vec<(Dialer, ConnectionId)> = Vec::new();
        for (&id, one) in &self.connections {
            let is_old = now.duration_since(one.since) > AT_ONCE;
            let is_replaced = is_old && (one.relay.is_some() || !newest_is_relayed);
            match is_replaced || (one.relay.is_some() && is_direct) {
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
        let mut all = self.connections.iter();
        all.find(|(_, one)| one.relay.is_none() && self.has_dialled(one))
            .map(|(id, _)| *id)
    }

    /// The newest direct connection, or else the newest relayed one.
    fn newest(&self) -> Option<&Connection> {
        let all = self.connections.values();
        all.max_by_key(|one| (one.relay.is_none(), one.since))
    }

    /// Where this peer saw it at the handshake, if no relay stands between them.
    pub fn seen_at(&self) -> Option<&Multiaddr> {
        let newest = self.newest().filter(|one| one.relay.is_none())?;
        Some(&newest.remote)
    }

    /// How the link was made.
    pub fn route(&self) -> Option<Route> {
        let newest = self.newest()?;
        let punched = |(at, _): &&(Instant, _)| newest.since.duration_since(*at) < PUNCHING;
        let punched = self
            .introductions
            .last()
            .filter(punched)
            .map(|(_, one)| one.by);
        let way = match (newest.relay, punched, self.has_dialled(newest)) {
            (Some(_), ..) => Way::Relayed,
            (_, Some(_), _) => Way::Punched,
            (_, _, true) => Way::Dialled,
            (_, _, false) => Way::Accepted,
        };
        // A circuit begins with its relay's name; other names follow the place.
        let parts = newest.remote.iter().enumerate();
        let place =
            parts.take_while(|(place, part)| *place == 0 || !matches!(part, Protocol::P2p(_)));
        Some(Route {
            way,
            address: place
                .map(|(_, part)| part)
                .collect::<Multiaddr>()
                .to_string(),
            through: newest.relay.or(punched).map(|by| by.to_string()),
        })
    }
}

/// The pause after this number of failures, with jitter, so that peers do not come back all at once.
fn pause(failures: u32, longest: Duration, random: &mut impl Rng) -> Duration {
    let doubled = FIRST_PAUSE.saturating_mul(1 << failures.min(10));
    let jitter = 0.5 + f64::from(random.next_u32()) / f64::from(u32::MAX);
    doubled.min(longest).mul_f64(jitter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_overlay::base::identity::{Ed25519Signer, Signer};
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
        let gates = Gates::new(None, &crate::LinkShape::default());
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

    fn called_by(relay: u8) -> Introduction {
        Introduction {
            by: PeerId([relay; 32]),
            seen: None,
            has_asked: false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_relay_holds_up_hole_punching_by_others() {
        let mut one = neighbour(true, Dials::Too, false);
        one.dials(Dial::UnderWay(ConnectionId::new_unchecked(1)));
        assert!(one.introduce(called_by(5)));
        assert!(!one.introduce(called_by(5)), "too soon");
        assert!(one.introduce(called_by(6)));
        assert!(!one.dial_ended(Dial::UnderWay(ConnectionId::new_unchecked(2))));
        assert!(one.seeks_way(Instant::now() + SLOW));

        assert!(one.introduce(Introduction {
            has_asked: true,
            ..called_by(5)
        }));
        (7..100).for_each(|relay| assert!(one.introduce(called_by(relay))));
        assert!(one.asked_at(PeerId([5; 32])) > one.asked_at(PeerId([6; 32])));
    }

    #[test]
    fn a_relay_serves_until_the_two_reach_each_other() {
        let id = ConnectionId::new_unchecked;
        let relay = Ed25519Signer::from_secret(&[5; 32]).id();
        let name = identity::to_libp2p(relay).unwrap();
        let circuit = Multiaddr::from(Protocol::P2p(name)).with(Protocol::P2pCircuit);
        let mut one = neighbour(true, Dials::Too, false);
        assert!(one.introduce(Introduction {
            by: relay,
            ..called_by(5)
        }));
        assert_eq!(one.connected(id(1), Dialer::Lower, circuit.clone()), []);
        let route = one.route().unwrap();
        assert_eq!((route.way, one.seen_at()), (Way::Relayed, None));
        assert_eq!(route.through, Some(relay.to_string()));
        assert!(one.seeks_way(Instant::now() + FIRST_UPGRADE));
        assert_eq!(one.connected(id(2), Dialer::Higher, at(1)), [id(1)]);
        assert!(!one.seeks_way(Instant::now() + 2 * LONGEST_UPGRADE));
        one.disconnected(id(1));
        assert_eq!(one.route().unwrap().way, Way::Punched);
        // A circuit comes as well, too late.
        assert_eq!(one.connected(id(3), Dialer::Lower, circuit), [id(3)]);
    }
}
