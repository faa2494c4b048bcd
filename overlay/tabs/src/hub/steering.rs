//! What the hub tells the [controller](crate::control) of its tabs, and how it carries out the plan.

use super::{Audience, Hub, Session, report::is_recent};
use crate::{
    control::{CROWD, Encoder, FLUENT, NEWCOMER, Node, Path, Place, Plan, Traffic},
    planner::{SMALL_AUDIENCE, TabId},
    stream::Rendition,
};
use hamlet_overlay::base::time::{Duration, Time};
use std::collections::BTreeSet;

/// Relays offer a number of streams, and take seconds to change it after the rate has. This much of that happens in each plan.
const SETTLING: f64 = 0.07;
/// Somebody counts as loading the page for this long after the last request. At most so many are remembered.
const LOADS_WITHIN: Duration = Duration::from_secs(6);
const LOADING: usize = 1024;
/// A newcomer's backlog may take the spare upload of this time.
const BACKLOG_WITHIN: Duration = Duration::from_secs(2);
/// At a lowered rate the next keyframe is seldom over two seconds away, so only one that has just passed is worth its upload.
const LOWERED_BACKLOG: Duration = Duration::from_millis(1250);

impl<K: Copy + Ord> Hub<K> {
    /// Takes what the driver knows. That holds until the next call.
    pub fn set_node(&mut self, node: Node) {
        let rates =
            |it: Option<Encoder>| it.map_or([None; 2], |it| [it.top_bits_per_s, it.low_bits_per_s]);
        let changes = rates(self.node.encoder)
            .into_iter()
            .zip(rates(node.encoder));
        for (rendition, (before, after)) in
            [Rendition::Top, Rendition::Low].into_iter().zip(changes)
        {
            let Some(rate) = after
                .or(node.encoder.map(|it| it.own_bits_per_s))
                .filter(|_| before != after)
            else {
                continue;
            };
            for (key, audience) in self
                .audiences
                .iter_mut()
                .filter(|(_, it)| it.stream.rendition() == Some(rendition))
            {
                audience.rate.assume(rate as f64 / 8.0);
                // A few segments of the former rate would fill the uplink for seconds.
                let sessions = self
                    .sessions
                    .values_mut()
                    .filter(|it| it.audience == *key && after.is_some());
                for session in sessions.filter(|it| it.is_interrupted || it.path.is_full()) {
                    session.outbox.give_up();
                }
            }
        }
        self.node = node;
    }

    /// What the controller has last decided.
    pub fn decided(&self) -> Plan {
        self.plan
    }

    /// The [numbers](crate::control::Player::number) of the players that belong in the low rendition.
    pub fn low_players(&self) -> &BTreeSet<u64> {
        &self.control.low_players
    }

    /// A file of the page is requested from an [address](Hub::set_address).
    pub fn note_page(&mut self, now: Time, address: u64) {
        self.note_visitor();
        if self.loading.len() < LOADING {
            self.loading.insert(address, now);
        }
    }

    /// A player at a public address asks to be admitted. Returns the upload that this frees, since the streamer's tab no longer counts.
    pub fn expect_player(&mut self) -> u64 {
        let before = self.own_tab;
        self.note_visitor();
        let own = self.own_tab.filter(|_| before.is_none());
        let own = own.and_then(|id| Some((id, self.sessions.get(&id)?)));
        let freed = own
            .map_or(0.0, |(id, it)| self.served_bytes_per_s(id, it))
            .min(self.control.budget.load);
        self.control.budget.load -= freed;
        (8.0 * freed) as u64
    }

    /// Counts bytes of a page's files, or of other downloads.
    pub fn count_download(&mut self, bytes: usize) {
        self.control.budget.count(Traffic::Downloads, bytes);
    }

    /// Counts bytes that go to readers of chats.
    pub fn count_chat(&mut self, bytes: usize) {
        self.control.budget.count(Traffic::Chats, bytes);
    }

    /// The rate that downloads may have together; `None` while the uplink has no known limit.
    pub fn download_bits_per_s(&self) -> Option<u64> {
        Some((8.0 * self.control.budget.for_downloads()?) as u64)
    }

    /// The same for the readers of chats.
    pub fn chat_bits_per_s(&self) -> Option<u64> {
        Some((8.0 * self.control.budget.for_chats()?) as u64)
    }

    /// How much of the stream's past a tab may get that has just joined: only what spare upload carries, and so nothing in a crowd.
    /// Its first segment has to be a keyframe that is no older, or else the next one that comes.
    pub fn backlog(&self, now: Time) -> Duration {
        let budget = &self.control.budget;
        match budget.spare() {
            _ if self.control.is_falling(now) => Duration::ZERO,
            _ if budget.is_lowered => LOWERED_BACKLOG,
            None if self.is_crowd_arriving(now) => Duration::ZERO,
            None => Duration::MAX,
            _ if self.spare_bits_per_s(now).is_some() || budget.downloads_wait(now) => {
                Duration::ZERO
            }
            Some(spare) => Duration::try_from_secs_f64(
                BACKLOG_WITHIN.as_secs_f64() * spare / self.highest_rate(),
            )
            .unwrap_or(Duration::MAX),
        }
    }

    /// Whether several newcomers come from public addresses, and are a tenth of the audience.
    fn is_crowd_arriving(&self, now: Time) -> bool {
        let is_new = |it: &&Session<K>| it.address.is_some() && now < it.joined + NEWCOMER;
        let count = self
            .sessions
            .values()
            .filter(is_new)
            .count()
            .max(self.loading.len());
        count > 1 && count as f64 >= CROWD * self.sessions.len() as f64
    }

    /// What a tab costs while it is served.
    pub(super) fn served_bytes_per_s(&self, id: TabId, session: &Session<K>) -> f64 {
        let audience = self.audiences.get(&session.audience);
        audience.map_or(0.0, |it| {
            it.rate.bytes_per_s() * session.served_share(id, it)
        })
    }

    /// Runs the controller.
    pub(super) fn steer(&mut self, now: Time) {
        let standing = self.control.budget.standing_queue(now);
        for audience in self.audiences.values_mut() {
            audience.settled_bytes_per_s +=
                SETTLING * (audience.rate.bytes_per_s() - audience.settled_bytes_per_s);
        }
        self.loading.retain(|_, at| now < *at + LOADS_WITHIN);
        let (arrivals, mut paths) = (self.loading.keys().copied().collect(), Vec::new());
        let own = self.node.encoder.map(|it| it.own_bits_per_s as f64 / 8.0);
        for (&id, session) in &mut self.sessions {
            match self
                .audiences
                .get(&session.audience)
                .filter(|_| self.own_tab != Some(id))
            {
                Some(audience) => paths.push(session.measure(now, id, audience, standing, own)),
                None => (session.place, session.starves) = Default::default(),
            }
        }
        let readings = || paths.iter().filter_map(|it| it.reading);
        let fluent: f64 = readings()
            .filter(|it| it.queue < FLUENT && !it.lags)
            .map(|it| it.bytes_per_s)
            .sum();
        self.is_mostly_fluent = 2.0 * fluent > readings().map(|it| it.bytes_per_s).sum();
        self.plan = self.control.tick(now, &mut paths, &arrivals, &self.node);
        for path in paths {
            if let Some(session) = path.tab.and_then(|id| self.sessions.get_mut(&id)) {
                (session.place, session.starves) = (path.place, path.starves());
                self.starved_at = self.starved_at.max(session.starves.then_some(now));
                if path.place.yields {
                    session.outbox.give_up();
                }
            }
        }
    }
}

impl<K> Session<K> {
    fn served_share(&self, id: TabId, audience: &Audience) -> f64 {
        (audience.planner.share_from_node(id) + self.repaired_share).min(1.0)
    }

    /// `own` is the rate of the encoder's stream, if renditions are made of that.
    fn measure(
        &mut self,
        now: Time,
        id: TabId,
        audience: &Audience,
        standing: Duration,
        own: Option<f64>,
    ) -> Path {
        let Audience {
            planner,
            rate,
            stream,
            settled_bytes_per_s,
        } = audience;
        let (is_busy, has_headers) = (is_recent(now, self.busy_at), self.headers_withheld == 0);
        let mut reading = self.path.read(now, standing).filter(|_| has_headers);
        if let Some(reading) = &mut reading {
            (reading.lags, reading.is_saturated) =
                (reading.lags && !is_busy, reading.is_saturated && !is_busy);
            self.lagged_at = self.lagged_at.max(reading.lags.then_some(now));
            reading.is_fluent &= !is_recent(now, self.lagged_at);
        }
        let pinned = Rendition::of(self.pinned);
        let is_carried = planner.is_carried(id);
        self.lacks_since = self.lacks_since.or(Some(now)).filter(|_| !is_carried);
        Path {
            tab: Some(id),
            player: None,
            address: self.address,
            joined: self.joined,
            reading,
            unread: self
                .path
                .first_bytes_per_s(now)
                .filter(|_| has_headers)
                .unwrap_or(0.0),
            takes_padding: !is_busy
                && pinned != Some(Rendition::Low)
                && (self.address.is_some() || self.path.is_remote()),
            report: self.report.take().filter(|_| !is_busy),
            fetches_slowly: false,
            rendition: stream.rendition(),
            pinned,
            best: stream.rendition().and(own).or(self.qualities.best_rate()),
            is_helper: self.is_helper,
            stream: rate.bytes_per_s(),
            served_share: self.served_share(id, audience),
            root_share: planner.share_of(planner.first_copies(id)),
            lacks_since: self.lacks_since,
            is_carried,
            is_among_many: planner.len() > SMALL_AUDIENCE,
            needs_node: planner.needs_node(id),
            rejects_relays: planner.rejects_relays(now, id),
            offered: planner.offered_streams(now, id) * settled_bytes_per_s,
            place: Place {
                waits: self.place.waits,
                helps: self.place.helps,
                ..Place::default()
            },
        }
    }
}
