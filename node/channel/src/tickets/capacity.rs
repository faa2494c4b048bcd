//! How many viewers a channel's node takes, and to which node it sends a new one.
//!
//! Unless a viewer limit is set, it is [`UNPROVEN`] above the number of tabs that the uplink carries now. So it grows with an
//! audience that plays, and stops growing when tabs have to wait.

use super::{Room, Tickets, Viewer, pace::CommonPace};
use hamlet_base::os::usage::raise_file_limit;
use hamlet_overlay::{base::identity::PeerId, network::view::StreamNumber};
use hamlet_tabs::{balance, hub::Players};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// The most viewers that wait for the uplink, or that are not measured: those of HLS and replays.
const UNPROVEN: u16 = 200;
/// The most viewers whatever the uplink, which bounds memory and processor time.
const MOST: u16 = 5_000;
/// A viewer has sockets for video, chat and requests, and the node needs others.
const FILES_PER_VIEWER: u64 = 5;

/// A player's parts go out at a percentage of the stream's rate between these. It needs the least to make up for its round trips.
const MIN_PACE_PERCENT: u64 = 120;
const MAX_PACE_PERCENT: u64 = 150;
/// How long the streamer is told that a player was refused.
const REFUSAL_SHOWN: Duration = Duration::from_secs(60);
/// A refused player counts as waiting for this long: it asks again after a segment or two.
const PLAYER_WAITS: Duration = Duration::from_secs(4);
/// One whose request is held for a lower rate is refused again within this time.
const HELD_PLAYER_WAITS: Duration = Duration::from_millis(500);

/// The room at a node.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Spare {
    /// How many tabs it takes in all if they relay.
    pub(super) viewer_limit: u16,
    /// The upload that it has for more; 0 if it is full.
    pub bits_per_s: u64,
}

/// What is measured of the node's tabs.
#[derive(Default)]
pub(super) struct Load {
    /// Whether the viewer limit follows it.
    is_followed: bool,
    playing: u16,
    /// `None` while the uplink has shown no limit.
    spare_bits_per_s: Option<u64>,
    /// What is planned for tabs, and what tabs and peers leave to players if the uplink has a known limit.
    tabs_bits_per_s: u64,
    players_bits_per_s: Option<u64>,
    /// The capacity of the uplink that these come from.
    assumed_bits_per_s: Option<u64>,
    /// The pace of players. They all fetch a new segment at once, so they share what is left to them.
    pace_percent: Option<u64>,
    common_pace: CommonPace,
    /// When a player was last refused for lack of upload, or because its address had its share.
    pub refused_at: Option<Instant>,
    /// Until when a player counts as waiting for upload.
    waits_until: Option<Instant>,
    /// See [`Tickets::note_adapting`].
    adapts: bool,
    makes_room: bool,
}

impl Load {
    /// A player is refused for lack of upload.
    pub fn note_lack(&mut self, now: Instant) {
        (self.refused_at, self.waits_until) = (Some(now), Some(now + PLAYER_WAITS));
    }

    /// The present viewer limit at a node that takes this many at most.
    pub fn limit(&self, most: u16) -> u16 {
        match self.is_followed {
            true => self.playing.saturating_add(UNPROVEN).min(most),
            false => most,
        }
    }
}

/// The most viewers that this process can hold.
pub fn most_viewers() -> u16 {
    (raise_file_limit().unwrap_or(0) / FILES_PER_VIEWER).clamp(UNPROVEN.into(), MOST.into()) as u16
}

impl Tickets {
    /// Has the viewer limit follow the load.
    pub fn follow_load(&self) {
        self.state().load.is_followed = true;
    }

    /// This many tabs play, and leave this much of the uplink.
    pub(crate) fn note_load(&self, playing: usize, spare_bits_per_s: Option<u64>) {
        let load = &mut self.state().load;
        (load.playing, load.spare_bits_per_s) =
            (playing.try_into().unwrap_or(u16::MAX), spare_bits_per_s);
    }

    /// The budget of the uplink has this much for players, and plans that much for tabs.
    pub(crate) fn note_uplink(&self, for_players: Option<u64>, for_tabs: u64) {
        let planned = self.planned_for_players().max(1);
        let load = &mut self.state().load;
        (load.players_bits_per_s, load.tabs_bits_per_s) = (for_players, for_tabs);
        load.pace_percent = for_players
            .map(|it| (it.saturating_mul(100) / planned).clamp(MIN_PACE_PERCENT, MAX_PACE_PERCENT));
    }

    /// Tabs and peers take this much of an upload limit. Players may send the rest, or else what is planned for them.
    pub(crate) fn note_beside_players(&self, bits_per_s: u64) {
        let planned = self.planned_for_players();
        let left = (self.upload_limit()).map(|it| it.saturating_sub(bits_per_s).max(planned));
        self.state().load.common_pace.bits_per_s = left;
    }

    /// Tabs have just come to take this much less of that budget.
    pub(crate) fn note_freed_by_tabs(&self, bits_per_s: u64) {
        let load = &mut self.state().load;
        load.tabs_bits_per_s = load.tabs_bits_per_s.saturating_sub(bits_per_s);
        load.players_bits_per_s = (load.players_bits_per_s).map(|it| it.saturating_add(bits_per_s));
    }

    /// The budget of the uplink counts on this capacity.
    pub(crate) fn note_assumed_uplink(&self, bits_per_s: Option<u64>) {
        self.state().load.assumed_bits_per_s = bits_per_s;
    }

    /// Whether the bit rate follows the supply, and whether a lower one would make room for another player.
    pub(crate) fn note_adapting(&self, adapts: bool, makes_room: bool) {
        let load = &mut self.state().load;
        (load.adapts, load.makes_room) = (adapts, makes_room);
    }

    /// Whether the bit rate follows the supply.
    pub(crate) fn adapts(&self) -> bool {
        self.state().load.adapts
    }

    /// Whether a player that has been refused is about to get room.
    pub(crate) fn makes_room(&self) -> bool {
        self.players_wait() && self.state().load.makes_room
    }

    /// That capacity; `None` while the uplink has shown no limit.
    pub(crate) fn assumed_uplink(&self) -> Option<u64> {
        self.state().load.assumed_bits_per_s
    }

    /// The uplink does not carry the players that were admitted since this time. The newest lose their sessions, until the others fit.
    pub(crate) fn end_probe(&self, begun: Instant) {
        if let Some(room) = self.room_for_players(true).bits_per_s {
            self.state().sessions.withdraw_since(begun, room, false);
        }
    }

    /// Lends the [reserve](super::reserve) for peers, or takes it back. The newest borrowers then lose their sessions, until the others fit.
    pub(crate) fn note_peers(&self, has_peers: bool) {
        let may_lend = self.adapts() && !has_peers;
        let due = self.state().reserve.update(Instant::now(), may_lend);
        if let Some((begun, room)) = due.zip(self.room().bits_per_s) {
            self.state().sessions.withdraw_since(begun, room, true);
        }
    }

    /// Whether a player waits for upload.
    pub(crate) fn players_wait(&self) -> bool {
        self.state().load.waits_until > Some(Instant::now())
    }

    /// Whether it has no room for another tab. One that others can feed, or that a lower rate makes room for, needs only room under the viewer limit.
    pub(crate) fn is_full(&self, stream: StreamNumber, tabs_relay: bool) -> bool {
        let needs_no_upload = tabs_relay || self.state().load.makes_room;
        self.spare(stream)
            .is_some_and(|spare| match needs_no_upload {
                true => self.state().sessions.count(Instant::now()) >= spare.viewer_limit.into(),
                false => spare.bits_per_s == 0,
            })
    }

    /// Whether a player was lately refused for lack of upload, or because its address had its share.
    pub(crate) fn refuses_players(&self) -> bool {
        let refused_at = self.state().load.refused_at;
        refused_at.is_some_and(|at| at.elapsed() < REFUSAL_SHOWN) && !self.makes_room()
    }

    /// A player that has waited for a lower rate is admitted, and must not count twice.
    pub(crate) fn forget_refusal(&self) {
        let load = &mut self.state().load;
        load.refused_at = None;
        load.waits_until = (load.waits_until).min(Some(Instant::now() + HELD_PLAYER_WAITS));
    }

    /// What tabs leave to players of MP4, HLS and replays. The uplink's measured rate limits only visitors.
    pub(super) fn room_for_players(&self, is_visitor: bool) -> Room {
        let (room, state) = (self.room(), self.state());
        let within_limit = room
            .bits_per_s
            .map(|it| it.saturating_sub(state.load.tabs_bits_per_s));
        let measured = state.load.players_bits_per_s.filter(|_| is_visitor);
        Room {
            bits_per_s: within_limit.into_iter().chain(measured).min(),
            ..room
        }
    }

    /// The upload that live players are expected to take.
    pub(crate) fn planned_for_players(&self) -> u64 {
        let mut state = self.state();
        state.sessions.count(Instant::now());
        state.sessions.upload()
    }

    /// How they fare, and the upload that is planned for those at public addresses.
    pub(crate) fn paths_of_players(&self) -> (Players, u64) {
        self.state().sessions.paths_of_players(Instant::now())
    }

    /// How many they are.
    pub fn players(&self) -> usize {
        self.state().sessions.players()
    }

    /// The recent peak of a stream's own rate.
    pub(crate) fn own_rate(&self, stream: StreamNumber) -> u64 {
        self.state().rates.own(stream)
    }

    /// Viewers get a stream at this rate from now on, or at its own.
    pub(crate) fn note_lowered(&self, stream: StreamNumber, bits_per_s: Option<u64>) {
        let mut state = self.state();
        state.rates.lower(stream, bits_per_s);
        state.sessions.lower(stream, bits_per_s.unwrap_or(u64::MAX));
    }

    pub(crate) fn owed_to_peers(&self) -> u64 {
        self.state().rates.owed()
    }

    /// Whether anybody watches from a public address.
    pub(crate) fn has_visitors(&self) -> bool {
        self.state().sessions.has_visitors()
    }

    /// When a visitor's next bytes may be sent, if the uplink has a known limit.
    pub(crate) fn pace(&self, viewer: Viewer, bytes: usize, now: Instant) -> Option<Instant> {
        let mut state = self.state();
        let percent = state.load.pace_percent?;
        let due = state.sessions.pace(viewer, bytes, percent, now)?;
        Some(due).max(state.load.common_pace.take(bytes, now))
    }

    /// Whether the limit has fallen below the audience. Then tabs that wait have to leave, since even they cost upload.
    pub(crate) fn is_overfull(&self) -> bool {
        self.room()
            .viewers
            .is_some_and(|most| self.viewers() > most.into())
    }

    /// The room for viewers of a stream; `None` if the node offers none.
    pub fn spare(&self, stream: StreamNumber) -> Option<Spare> {
        let (room, source) = (self.room(), self.source(stream)?);
        let mut state = self.state();
        let share = state.rates.share(stream, source.max_bits_per_s);
        let free =
            u64::from(room.viewers?).saturating_sub(state.sessions.count(Instant::now()) as u64);
        let within_limit = room
            .bits_per_s
            .map(|it| it.saturating_sub(state.sessions.upload() + state.load.tabs_bits_per_s));
        // A high viewer limit says nothing of the uplink.
        let is_known = within_limit.or(state.load.spare_bits_per_s).is_some();
        let free = if is_known {
            free
        } else {
            free.min(UNPROVEN.into())
        };
        let bits_per_s = [within_limit, state.load.spare_bits_per_s]
            .into_iter()
            .flatten()
            .fold(free.saturating_mul(share.whole), u64::min);
        Some(Spare {
            viewer_limit: room.viewer_limit(share.of_tab().planned),
            bits_per_s: if bits_per_s < share.whole {
                0
            } else {
                bits_per_s
            },
        })
    }

    /// Takes the report of a chosen node.
    pub(crate) fn note_spare(&self, node: PeerId, spare: Spare) {
        self.state().spares.insert(node, spare);
    }

    /// The node at which a new viewer is to begin: this one or one of these. Those of release 0.1.0 report nothing, and only stand by.
    pub(crate) fn balance(&self, stream: StreamNumber, others: &[PeerId]) -> Option<PeerId> {
        others.first()?;
        let spares = [self.spare(stream)]
            .into_iter()
            .chain(others.iter().map(|it| self.state().spares.get(it).copied()));
        let spares: Vec<u64> = spares.map(|it| it.map_or(0, |it| it.bits_per_s)).collect();
        others
            .get(balance::choose(&spares, getrandom::u64().ok()?).checked_sub(1)?)
            .copied()
    }
}
