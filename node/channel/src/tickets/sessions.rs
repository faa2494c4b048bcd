//! Who watches at this node, and how much each may take.

use super::{Refusal, rates::Share};
use hamlet_overlay::{base::time::Time, network::view::StreamNumber};
use hamlet_tabs::{
    control::{Player, Progress},
    stream::Rendition,
};
use hamlet_video::playback::playlist::Move;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

/// How long a session is kept for a viewer of whom nothing is heard.
const KEPT: Duration = Duration::from_secs(10);
/// A session is idle if its viewer has no WebSocket, and has got nothing in this time.
const IDLE_AFTER: Duration = Duration::from_secs(3);
/// How much of the stream a viewer may take at once, as players do when they begin.
const BURST: Duration = Duration::from_secs(20);
/// Pacing makes up for a timer that is this late.
const TIMER_SLACK: Duration = Duration::from_millis(30);
/// Pacing pauses no longer than this, since a stream's measured rate can be near zero.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// A ticket's name, and the number that a viewer has chosen.
pub type Viewer = ((StreamNumber, u64), u64);

/// What all viewers of a node may take together.
#[derive(Clone, Copy, Debug, Default)]
pub struct Room {
    /// How many they may be.
    pub viewers: Option<u16>,
    /// The upload that is left for them.
    pub bits_per_s: Option<u64>,
}

impl Room {
    /// How many can watch a stream of this rate. Viewers for whom no upload is planned need none to be left.
    pub fn viewer_limit(self, stream_bits_per_s: u64) -> u16 {
        let carried = self
            .bits_per_s
            .and_then(|it| it.checked_div(stream_bits_per_s));
        let most = self.viewers.unwrap_or(u16::MAX);
        carried.map_or(most, |it| it.min(most.into()) as u16)
    }
}

/// The viewer limit that has been reached.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// Only a session of the same ticket is of use.
    Ticket,
    Node,
}

/// The sessions of viewers, and how many have begun.
#[derive(Default)]
pub struct Sessions(BTreeMap<Viewer, Session>, u64);

struct Session {
    number: u64,
    since: Instant,
    kept_until: Instant,
    share: Share,
    /// The lowest planned rate since it was last found to fit.
    granted: u64,
    /// When what it has taken would be over at the allowed rate. Several viewers under one number run ahead of the clock.
    busy_until: Instant,
    /// When its next bytes may be sent.
    paced_until: Instant,
    /// `None` on the node's own host.
    progress: Option<Progress>,
    /// The rate of the low rendition, while it is a player's in that one; and when it last got another rendition.
    low_bits_per_s: Option<u64>,
    moved_at: Option<Instant>,
    /// Where its viewer is, if the sessions of that address are limited.
    from: Option<IpAddr>,
    /// Dropping it ends the WebSocket of its viewer.
    socket: Option<oneshot::Sender<()>>,
}

impl Session {
    /// What it is expected to take.
    fn planned(&self) -> u64 {
        self.share
            .planned
            .min(self.low_bits_per_s.unwrap_or(u64::MAX))
    }
}

impl Sessions {
    /// Gives a viewer a session within its ticket's `viewer_limit`, or lets it keep the one that it has. If the stream's rate has risen by a
    /// quarter, and the viewers exceed the upload by as much, some lose their sessions, so that the others play on. At a full node, so do
    /// those of an address that has more than its share. Less room alone ends no session.
    pub fn take(
        &mut self,
        viewer: Viewer,
        viewer_limit: u16,
        share: Share,
        room: Room,
        now: Instant,
    ) -> Result<(), Refusal> {
        if let Some(session) = self.0.get_mut(&viewer) {
            session.granted = session.granted.min(share.planned);
            let (has_risen, from) = (share.planned > and_a_quarter(session.granted), session.from);
            (session.kept_until, session.share) = (now + KEPT, share);
            let Some(most) = room.bits_per_s.filter(|_| has_risen) else {
                return Ok(());
            };
            self.count(now);
            let is_full = self.upload().saturating_add(share.whole) > most;
            let crowds_out = from.is_some_and(|from| is_full && self.has_share(from, viewer, most));
            if crowds_out || self.upload() > and_a_quarter(most) {
                self.0.remove(&viewer);
                return Err(Refusal::Full);
            }
            if self.upload() <= most {
                self.0
                    .entry(viewer)
                    .and_modify(|session| session.granted = share.planned);
            }
            return Ok(());
        }
        let all = self.count(now);
        let upload = self.upload().saturating_add(share.planned);
        if self.of_ticket(viewer) >= viewer_limit.into()
            || room.viewers.is_some_and(|most| all >= most.into())
            || room.bits_per_s.is_some_and(|most| upload > most)
        {
            return Err(Refusal::Full);
        }
        self.1 += 1;
        self.0.insert(
            viewer,
            Session {
                number: self.1,
                since: now,
                kept_until: now + KEPT,
                share,
                granted: share.planned,
                busy_until: now,
                paced_until: now,
                progress: Some(Progress::default()),
                low_bits_per_s: None,
                moved_at: None,
                from: None,
                socket: None,
            },
        );
        Ok(())
    }

    /// Plans no more than this for the players of a stream, also for those that have paused or left, and so do not ask again.
    pub fn lower(&mut self, stream: StreamNumber, bits_per_s: u64) {
        let sessions = self.0.iter_mut().filter(|(((it, _), _), _)| *it == stream);
        for (_, session) in sessions {
            session.share.planned = session.share.planned.min(bits_per_s);
        }
    }

    /// Gives the low rendition, if that has a rate, to the players with these numbers, and the top one to all others.
    pub fn place(&mut self, low: &BTreeSet<u64>, bits_per_s: Option<u64>, now: Instant) {
        for session in self.0.values_mut() {
            let rate = bits_per_s.filter(|_| low.contains(&session.number));
            if rate.is_some() != session.low_bits_per_s.is_some() {
                session.moved_at = Some(now);
            }
            session.low_bits_per_s = rate;
        }
    }

    pub fn last_move(&self, viewer: Viewer) -> Option<Move> {
        let session = self.0.get(&viewer)?;
        Some(Move {
            to: session
                .low_bits_per_s
                .map_or(Rendition::Top, |_| Rendition::Low),
            at: session.moved_at?,
        })
    }

    /// How many sessions the ticket of a viewer has.
    pub fn of_ticket(&self, viewer: Viewer) -> usize {
        self.0.range((viewer.0, 0)..=(viewer.0, u64::MAX)).count()
    }

    /// Ends a session for a viewer that has found no room: an idle one or, unless it `lacks_upload`, that of the newest tab at an address
    /// with more than `most`. Returns whether it did. A viewer whose own address has that many evicts nobody.
    pub fn evict_for(
        &mut self,
        viewer: Viewer,
        limit: Limit,
        from: Option<IpAddr>,
        most: usize,
        lacks_upload: bool,
        now: Instant,
    ) -> bool {
        let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for address in self.0.values().filter_map(|it| it.from) {
            *counts.entry(address).or_default() += 1;
        }
        let count =
            |address: Option<IpAddr>| address.and_then(|it| counts.get(&it)).copied().unwrap_or(0);
        let is_idle = |it: &Session| {
            it.socket.is_none() && it.busy_until == it.since && it.since + IDLE_AFTER <= now
        };
        let is_borrowed =
            |it: &Session| it.socket.is_some() && count(it.from) > most && !lacks_upload;
        let sessions = self
            .0
            .iter()
            .filter(|(other, _)| limit == Limit::Node || other.0 == viewer.0)
            .filter(|(_, it)| is_idle(it) || is_borrowed(it));
        let victim = sessions
            .max_by_key(|(_, it)| (is_idle(it), it.since))
            .map(|(other, _)| *other);
        victim
            .filter(|_| count(from) < most)
            .is_some_and(|it| self.0.remove(&it).is_some())
    }

    /// Ends the sessions of players until the rest fit this upload, or one is left: those at public addresses first, and the newest of them.
    pub fn evict_beyond(&mut self, bits_per_s: u64) {
        while let Some((&newest, session)) = (self.0.iter())
            .filter(|(_, it)| it.share.planned > 0)
            .max_by_key(|(_, it)| (it.from.is_some(), it.since))
            && self.upload() > bits_per_s.max(session.planned())
        {
            self.0.remove(&newest);
        }
    }

    /// Keeps the session of a player whose download goes on: that can take longer than a session is kept without a request.
    pub fn keep(&mut self, viewer: Viewer, now: Instant) -> Option<&mut Option<Progress>> {
        let session = self.0.get_mut(&viewer)?;
        session.kept_until = now + KEPT;
        Some(&mut session.progress)
    }

    /// Those that have upload planned for them, as tabs have not. Only the stream that is `adapted` has renditions.
    pub fn players(
        &mut self,
        now: Time,
        adapted: Option<StreamNumber>,
        number_of: impl Fn(IpAddr) -> u64,
    ) -> impl Iterator<Item = Player> {
        let players = self.0.iter_mut().filter(|(_, it)| it.share.planned > 0);
        players.map(move |(&((stream, _), _), it)| {
            let bits_per_s = it.planned();
            Player {
                number: (adapted == Some(stream)).then_some(it.number),
                is_low: it.low_bits_per_s.is_some(),
                address: it.from.map(&number_of),
                bits_per_s,
                reading: it.progress.as_mut().map(|it| it.read(now, bits_per_s)),
                waits: false,
            }
        })
    }

    /// When these bytes are due at this percentage of the stream's rate, if their viewer is at a public address. All its requests
    /// share that rate: ffmpeg, for one, fetches two segments in parallel.
    pub fn pace(
        &mut self,
        viewer: Viewer,
        bytes: usize,
        percent: u64,
        now: Instant,
    ) -> Option<Instant> {
        let session = self.0.get_mut(&viewer).filter(|it| it.from.is_some())?;
        let bits_per_s = (session.share.whole.saturating_mul(percent) / 100).max(1);
        let takes = Duration::from_micros(8_000_000 * bytes as u64 / bits_per_s);
        let due = if now <= session.paced_until + TIMER_SLACK {
            session.paced_until
        } else {
            now
        };
        session.paced_until = due + takes.min(LONGEST_PAUSE);
        Some(due)
    }

    /// Ends a viewer's new session again if others at its address have this many, or their share of the upload.
    pub fn limit_address(
        &mut self,
        viewer: Viewer,
        from: IpAddr,
        most: usize,
        room: Room,
    ) -> Result<(), Refusal> {
        if self
            .0
            .get(&viewer)
            .is_some_and(|session| session.from == Some(from))
        {
            return Ok(());
        }
        let has_share = room
            .bits_per_s
            .is_some_and(|all| self.has_share(from, viewer, all));
        if has_share || self.others_at(from, viewer).count() >= most {
            self.0.remove(&viewer);
            return Err(Refusal::Full);
        }
        self.0
            .entry(viewer)
            .and_modify(|session| session.from = Some(from));
        Ok(())
    }

    /// Whether the others at a viewer's address take over a third of this upload. A household always gets two sessions.
    fn has_share(&self, from: IpAddr, viewer: Viewer, upload: u64) -> bool {
        let others = || self.others_at(from, viewer).map(Session::planned);
        others().count() >= 2 && others().sum::<u64>() > upload / 3
    }

    fn others_at(&self, from: IpAddr, viewer: Viewer) -> impl Iterator<Item = &Session> {
        let sessions = self.0.iter();
        sessions.filter_map(move |(other, session)| {
            (*other != viewer && session.from == Some(from)).then_some(session)
        })
    }

    /// Begins the one WebSocket of a session. The result completes when the session ends, or another WebSocket has it.
    pub fn occupy(&mut self, viewer: Viewer) -> oneshot::Receiver<()> {
        let (socket, ended) = oneshot::channel();
        self.0
            .entry(viewer)
            .and_modify(|session| session.socket = Some(socket));
        ended
    }

    /// What the others leave to a viewer: of its ticket's `viewer_limit`, and of the node.
    pub fn left(
        &mut self,
        viewer: Viewer,
        viewer_limit: u16,
        room: Room,
        now: Instant,
    ) -> (u16, Room) {
        self.count(now);
        let others = || self.0.iter().filter(|(other, _)| **other != viewer);
        let less = |most: u16, taken: usize| most.saturating_sub(taken.min(most.into()) as u16);
        let upload: u64 = others().map(|(_, session)| session.planned()).sum();
        let room = Room {
            viewers: room.viewers.map(|most| less(most, others().count())),
            bits_per_s: room.bits_per_s.map(|most| most.saturating_sub(upload)),
        };
        let of_ticket = others().filter(|(other, _)| other.0 == viewer.0);
        (less(viewer_limit, of_ticket.count()), room)
    }

    /// Like [`Sessions::take`], but a viewer loses the session that it has as soon as there is no room for it.
    pub fn take_anew(
        &mut self,
        viewer: Viewer,
        viewer_limit: u16,
        share: Share,
        room: Room,
        now: Instant,
    ) -> Result<(), Refusal> {
        let busy_until = self
            .0
            .remove(&viewer)
            .map_or(now, |session| session.busy_until);
        self.take(viewer, viewer_limit, share, room, now)?;
        self.0
            .entry(viewer)
            .and_modify(|session| session.busy_until = busy_until);
        Ok(())
    }

    /// Ends a session, once what its viewer has taken is paid for.
    pub fn release(&mut self, viewer: Viewer, now: Instant) {
        self.0
            .entry(viewer)
            .and_modify(|session| session.kept_until = now);
    }

    /// Counts what a viewer is about to be sent, unless it has had too much: its requests may have waited side by side.
    pub fn charge(&mut self, viewer: Viewer, bytes: usize, now: Instant) -> Result<(), Refusal> {
        let session = self
            .0
            .get_mut(&viewer)
            .filter(|session| session.busy_until <= now + BURST);
        let session = session.ok_or(Refusal::Shared)?;
        session.busy_until = session.busy_until.max(now) + time_for(bytes, session.share.allowed);
        Ok(())
    }

    /// Counts bytes that were just charged by the stream's own rate: the node is over its upload limit, and has nothing to spare.
    pub fn surcharge(&mut self, viewer: Viewer, bytes: usize) {
        if let Some(Session {
            share, busy_until, ..
        }) = self.0.get_mut(&viewer)
        {
            *busy_until += time_for(bytes, share.whole)
                .saturating_sub(time_for(bytes, share.allowed))
                .min(BURST);
        }
    }

    /// The upload that all of them are expected to take.
    pub fn upload(&self) -> u64 {
        let each = self.0.values().map(Session::planned);
        each.fold(0, u64::saturating_add)
    }

    /// How many there are.
    pub fn count(&mut self, now: Instant) -> usize {
        self.0
            .retain(|_, session| now < session.kept_until.max(session.busy_until));
        self.0.len()
    }
}

fn and_a_quarter(bits_per_s: u64) -> u64 {
    bits_per_s.saturating_add(bits_per_s / 4)
}

/// Streams may exceed their rate by a tenth.
fn time_for(bytes: usize, bits_per_s: u64) -> Duration {
    Duration::from_secs_f64(bytes as f64 * 8.0 / (1.1 * bits_per_s.max(1) as f64))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(bits_per_s: u64) -> Share {
        Share {
            planned: bits_per_s,
            whole: bits_per_s,
            allowed: bits_per_s,
        }
    }

    #[test]
    fn an_overload_ends_the_newest_sessions_and_never_the_last() {
        for (upload, left) in [(5_000, 5), (3_500, 3), (0, 1)] {
            let (mut sessions, room, start) =
                (Sessions::default(), Room::default(), Instant::now());
            for number in 0..5 {
                let (viewer, from) = (((0, 0), number), IpAddr::from([203, 0, 113, number as u8]));
                let now = start + Duration::from_secs(number);
                sessions.take(viewer, 20, share(1_000), room, now).unwrap();
                sessions.limit_address(viewer, from, 20, room).unwrap();
            }
            sessions.evict_beyond(upload);
            assert!(sessions.0.keys().map(|it| it.1).eq(0..left), "{upload}");
        }
    }

    #[test]
    fn a_long_download_keeps_its_session() {
        let (mut sessions, begun, viewer) = (Sessions::default(), Instant::now(), ((0, 0), 0));
        sessions
            .take(viewer, 1, share(1_000), Room::default(), begun)
            .unwrap();
        sessions.keep(viewer, begun + KEPT / 2);
        assert_eq!(
            [KEPT, 2 * KEPT].map(|it| sessions.count(begun + it)),
            [1, 0]
        );
    }

    #[test]
    fn a_rising_rate_ends_sessions() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let room = Room {
            viewers: None,
            bits_per_s: Some(10_000),
        };
        let mut admitted = |rate| {
            let take = |number: &u64| {
                sessions
                    .take(((0, 0), *number), 20, share(rate), room, now)
                    .is_ok()
            };
            (0..20).filter(take).count()
        };
        assert_eq!([1_000, 1_200].map(&mut admitted), [10, 10]);
        admitted(5_000);
        assert_eq!(admitted(5_000), 2);
    }

    #[test]
    fn a_player_keeps_its_session_when_tabs_take_the_room_and_the_rate_only_varies() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let steps = [
            // A rise that has fitted is not held against it later.
            (200, 600),
            (400, 600),
            (380, 200),
            (420, 200),
            (475, 200),
            (480, 200),
        ];
        let plays = steps.map(|(rate, left)| {
            let room = Room {
                viewers: None,
                bits_per_s: Some(left),
            };
            sessions
                .take(((0, 0), 0), 20, share(rate), room, now)
                .is_ok()
        });
        assert_eq!(plays, [true, true, true, true, true, false]);
    }

    #[test]
    fn ticket_node_and_upload_each_bound_the_viewers() {
        let now = Instant::now();
        for (viewers, bits_per_s, expected) in [
            (None, None, 6),
            (Some(4), None, 4),
            (Some(4), Some(2_500), 2),
        ] {
            let (mut sessions, room) = (
                Sessions::default(),
                Room {
                    viewers,
                    bits_per_s,
                },
            );
            let mut take = |number: u64, now| {
                sessions
                    .take(((0, number % 2), number), 3, share(1_000), room, now)
                    .is_ok()
            };
            assert_eq!(
                (0..20).filter(|number| take(*number, now)).count(),
                expected
            );
            assert!(take(0, now) && !take(99, now) && take(99, now + KEPT));
        }
    }

    #[test]
    fn a_session_has_one_socket_and_an_address_has_few_sessions() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let mut take = |number, host| {
            sessions.take(((0, 0), number), 20, share(1), Room::default(), now)?;
            sessions.limit_address(
                ((0, 0), number),
                [192, 0, 2, host].into(),
                2,
                Room::default(),
            )
        };
        let taken = [(1, 1), (2, 1), (3, 1), (2, 1), (4, 2)]
            .map(|(number, host)| take(number, host).is_ok());
        assert_eq!(taken, [true, true, false, true, true]);
        let sockets = [(); 2].map(|()| sessions.occupy(((0, 0), 1)));
        let errors = sockets.map(|mut it| it.try_recv().unwrap_err());
        assert_eq!(
            errors,
            [
                oneshot::error::TryRecvError::Closed,
                oneshot::error::TryRecvError::Empty
            ]
        );
    }

    #[test]
    fn an_address_that_came_before_the_show_leaves_room_and_keeps_two_sessions() {
        let (mut sessions, now) = (Sessions::default(), Instant::now());
        let room = Room {
            viewers: None,
            bits_per_s: Some(20_000),
        };
        let mut admitted = |rate| {
            let mut take = |viewer| {
                sessions.take(viewer, 20, share(rate), room, now)?;
                sessions.limit_address(viewer, [192, 0, 2, 1].into(), 20, room)
            };
            (0..20)
                .filter(|number| take(((0, 0), *number)).is_ok())
                .count()
        };
        assert_eq!([1_000, 4_000, 8_000].map(&mut admitted), [7, 4, 2]);
    }

    #[test]
    fn idle_sessions_yield_first_and_then_the_newest_beyond_the_share_of_an_address() {
        let (mut sessions, begun) = (Sessions::default(), Instant::now());
        let (viewer, address) = (
            |number| ((0, 0), number),
            |host| IpAddr::from([192, 0, 2, host]),
        );
        // Four tabs of an office, a player, and one that only asks.
        for (number, host) in [(0, 1), (1, 1), (2, 1), (3, 1), (4, 2), (5, 3)] {
            let now = begun + Duration::from_millis(number);
            sessions
                .take(viewer(number), 6, share(8), Room::default(), now)
                .unwrap();
            sessions
                .limit_address(viewer(number), address(host), 9, Room::default())
                .unwrap();
        }
        let _sockets = [0, 1, 2, 3].map(|it| sessions.occupy(viewer(it)));
        sessions.charge(viewer(4), 1, begun).unwrap();
        let mut left_for = |host, lacks_upload| {
            sessions.evict_for(
                viewer(9),
                Limit::Ticket,
                Some(address(host)),
                2,
                lacks_upload,
                begun + 2 * IDLE_AFTER,
            );
            sessions
                .0
                .keys()
                .map(|it| it.1.to_string())
                .collect::<String>()
        };
        let steps = [
            (1, false),
            (9, false),
            (9, true),
            (9, false),
            (9, false),
            (9, false),
        ];
        let left = steps.map(|(host, lacks_upload)| left_for(host, lacks_upload));
        assert_eq!(left, ["012345", "01234", "01234", "0124", "014", "014"]);
    }

    #[test]
    fn a_replay_gives_way_to_a_live_viewer() {
        let (mut live, mut replays, now) =
            (Sessions::default(), Sessions::default(), Instant::now());
        let room = Room {
            viewers: None,
            bits_per_s: Some(2_000),
        };
        let mut replay = |live: &mut Sessions, number| {
            let (viewer_limit, room) = live.left(((0, 0), number), 20, room, now);
            replays
                .take_anew(((0, 0), number), viewer_limit, share(1_000), room, now)
                .is_ok()
        };
        assert_eq!(
            [1, 2, 3].map(|it| replay(&mut live, it)),
            [true, true, false]
        );
        live.take(((0, 0), 9), 20, share(1_000), room, now).unwrap();
        assert_eq!(
            [1, 2, 1].map(|it| replay(&mut live, it)),
            [false, true, false]
        );
    }

    #[test]
    fn one_session_does_not_serve_two() {
        for (viewers, served) in [(1, true), (2, false)] {
            let (mut sessions, begun, viewer) = (Sessions::default(), Instant::now(), ((0, 0), 0));
            let always = (0..600).all(|second| {
                let now = begun + Duration::from_secs(second);
                sessions
                    .take(viewer, 1, share(8_000), Room::default(), now)
                    .unwrap();
                (0..viewers).all(|_| sessions.charge(viewer, 1_000, now).is_ok())
            });
            assert_eq!(always, served);
        }
    }
}
