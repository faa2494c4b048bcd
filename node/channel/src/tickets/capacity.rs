//! How many viewers a channel's node takes, and to which node it sends a new one.
//!
//! Unless a viewer limit is set, it is [`UNPROVEN`] above the number of tabs that the uplink carries now. So it grows with an
//! audience that plays, and stops growing when tabs have to wait.

use super::{Room, Tickets, Viewer, pace::CommonPace};
use hamlet_base::os::usage::raise_file_limit;
use hamlet_overlay::{base::identity::PeerId, network::view::StreamNumber};
use hamlet_tabs::{
    balance,
    control::{Plan, Player},
};
use hamlet_video::playback::playlist::Move;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    net::IpAddr,
    time::{Duration, Instant},
};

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

/// The room at a node.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Spare {
    /// How many tabs it takes in all if they relay.
    pub(super) viewer_limit: u16,
    /// The upload that it has for more; 0 if it is full.
    pub bits_per_s: u64,
}

/// How the uplink is shared. Rates are in bits per second.
#[derive(Clone, Copy, Default)]
pub(crate) struct Shares {
    pub plan: Plan,
    pub for_tabs: u64,
    pub to_peers: u64,
    pub has_peers: bool,
    /// Whether the bit rate follows the supply.
    pub adapts: bool,
}

/// What is measured of the node's tabs.
#[derive(Default)]
pub(super) struct Load {
    /// Whether the viewer limit follows it.
    is_followed: bool,
    playing: u16,
    /// `None` while the uplink has shown no limit.
    spare_bits_per_s: Option<u64>,
    pub shares: Shares,
    /// The pace of players. They all fetch a new segment at once, so they share what is left to them.
    pace_percent: Option<u64>,
    common_pace: CommonPace,
    /// When a player was last refused for lack of upload, or because its address had its share.
    pub refused_at: Option<Instant>,
    /// Until when a player counts as waiting for upload.
    waits_until: Option<Instant>,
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

    /// Carries out the controller's plan for players.
    pub(crate) fn follow(&self, shares: Shares) {
        let state = &mut *self.state();
        if let Some(most) = shares.plan.evicts_beyond_bits_per_s {
            state.sessions.evict_beyond(most);
        }
        let (load, planned) = (&mut state.load, state.sessions.upload().max(1));
        let percent =
            |it: u64| (it.saturating_mul(100) / planned).clamp(MIN_PACE_PERCENT, MAX_PACE_PERCENT);
        (load.shares, load.pace_percent) =
            (shares, shares.plan.for_players_bits_per_s.map(percent));
        // Players may send what tabs and peers leave of an upload limit, or else what is planned for them.
        let left = |it: u64| {
            it.saturating_sub(shares.for_tabs + shares.to_peers)
                .max(planned)
        };
        load.common_pace.bits_per_s = self.upload_limit().map(left);
    }

    /// Tabs have just come to take this much less.
    pub(crate) fn note_freed_by_tabs(&self, bits_per_s: u64) {
        let Shares { plan, for_tabs, .. } = &mut self.state().load.shares;
        *for_tabs = for_tabs.saturating_sub(bits_per_s);
        plan.for_players_bits_per_s = plan
            .for_players_bits_per_s
            .map(|it| it.saturating_add(bits_per_s));
    }

    /// Whether the bit rate follows the supply.
    pub(crate) fn adapts(&self) -> bool {
        self.state().load.shares.adapts
    }

    /// Whether a player that has been refused is about to get room.
    pub(crate) fn makes_room(&self) -> bool {
        self.players_wait() && self.state().load.shares.plan.makes_room
    }

    /// The capacity of the uplink; `None` while that has shown no limit.
    pub(crate) fn assumed_uplink(&self) -> Option<u64> {
        self.state().load.shares.plan.capacity_bits_per_s
    }

    /// Whether a player waits for upload.
    fn players_wait(&self) -> bool {
        self.state().load.waits_until > Some(Instant::now())
    }

    /// Whether it has no room for another tab. One that others can feed, or that a lower rate makes room for, needs only room under the viewer limit.
    pub(crate) fn is_full(&self, stream: StreamNumber, tabs_relay: bool) -> bool {
        let needs_no_upload = tabs_relay || self.state().load.shares.plan.makes_room;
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

    /// A player that has waited for a lower rate is admitted, and must not count twice. Others that wait are refused again in a moment.
    pub(crate) fn forget_refusal(&self) {
        let load = &mut self.state().load;
        (load.refused_at, load.waits_until) = (None, None);
    }

    /// What tabs leave to players of MP4, HLS and replays. The uplink's measured rate limits only visitors.
    pub(super) fn room_for_players(&self, is_visitor: bool) -> Room {
        let (room, state) = (self.room(), self.state());
        let within_limit = room
            .bits_per_s
            .map(|it| it.saturating_sub(state.load.shares.for_tabs));
        let measured = state
            .load
            .shares
            .plan
            .for_players_bits_per_s
            .filter(|_| is_visitor);
        Room {
            bits_per_s: within_limit.into_iter().chain(measured).min(),
            ..room
        }
    }

    /// What the controller is told of the players. `number_of` stands for a public address.
    pub(crate) fn paths_of_players(
        &self,
        adapted: Option<StreamNumber>,
        number_of: impl Fn(IpAddr) -> u64,
    ) -> Vec<Player> {
        let refused = self.players_wait().then_some(Player {
            address: Some(0),
            waits: true,
            ..Player::default()
        });
        let sessions = &mut self.state().sessions;
        sessions.count(Instant::now());
        sessions
            .players(self.clock.now(), adapted, number_of)
            .chain(refused)
            .collect()
    }

    /// The players with these numbers get the low rendition, if that has a rate.
    pub(crate) fn place_players(&self, low: &BTreeSet<u64>, bits_per_s: Option<u64>) {
        self.state().sessions.place(low, bits_per_s, Instant::now());
    }

    pub(crate) fn last_move(&self, player: Viewer) -> Option<Move> {
        self.state().sessions.last_move(player)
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
            .map(|it| it.saturating_sub(state.sessions.upload() + state.load.shares.for_tabs));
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

    /// The node at which a new viewer is to begin: this one or one of these. Those that report nothing only stand by.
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
