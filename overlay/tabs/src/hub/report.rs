//! What viewers and the streamer are told.

use super::{Audience, Hub, Session};
use crate::{
    planner::TabId,
    stream::{Quality, Rendition},
};
use hamlet_overlay::base::time::{Duration, Time};
use serde::Serialize;

/// A shortage is reported for this long after it was seen.
const REPORTED: Duration = Duration::from_secs(5);

/// For this long after it, replays and better qualities get only what is known to be spare. Then they may try for more.
const RESTRAINT: Duration = Duration::from_secs(60);

const STALL_COUNTS: Duration = Duration::from_secs(60);

/// The share of what relays could give that an advised rate counts on.
const USABLE_SUPPLY: f64 = 0.85;

/// Why a tab gets less than the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Bottleneck {
    /// The node's uplink.
    Uplink,
    /// The tab's own line or processor: the node gets more through to others.
    Viewer,
    /// Either: there are too few other tabs to tell.
    Unknown,
}

/// How one tab fares.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Condition {
    /// The share of the stream that it does not get from other tabs, without repairs.
    pub share_from_node: f64,
    /// The rate of that share, with repairs.
    pub bits_per_s: u64,
    /// Whether nothing of the uplink is left for it.
    pub waits: bool,
    /// When its connection last carried less than it was offered.
    pub lagged_at: Option<Time>,
    /// Whether other tabs bring it everything, headers included.
    pub is_detached: bool,
    /// Whether it is the [streamer's](Hub::join_on_host), so that what it gets is no upload.
    pub is_own: bool,
    /// The quality or rendition that it is to [change](Hub::change) to, if it has another.
    pub quality: Option<Quality>,
    /// Whether it is to run a second tab, which relays the low rendition and plays nothing.
    pub helps: bool,
    /// What has held it back lately, if anything has.
    pub bottleneck: Option<Bottleneck>,
}

/// How all tabs of a node fare.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Summary {
    /// How many are connected.
    pub tabs: usize,
    /// Those of them that relay.
    pub relaying: usize,
    /// Those that could relay to each other, if they connected.
    pub pairable: usize,
    /// Those for which nothing of the uplink is left.
    pub waiting: usize,
    /// Those that neither wait nor lag.
    pub playing: usize,
    /// Those whose video has stalled in the last minute.
    pub rebuffering: usize,
    /// Those that get the low rendition.
    pub low: usize,
    /// What may still be planned of the uplink, if it has shown a limit.
    pub spare_bits_per_s: Option<u64>,
    /// What is planned for their stripes.
    pub load_bits_per_s: u64,
    /// The sum of the shares that they do not get from each other.
    pub streams_from_node: f64,
    /// The bytes of streams that the node has sent.
    pub sent_bytes: u64,
    /// The bytes that it did not have to send. What was dropped or withheld does not count.
    pub saved_bytes: u64,
    /// While the uplink is short, the rate of a stream at which it would serve all.
    pub fitting_bits_per_s: Option<u64>,
}

pub(super) fn is_recent(now: Time, at: Option<Time>) -> bool {
    at.is_some_and(|at| now < at + REPORTED)
}

impl<K: Copy + Ord> Hub<K> {
    /// What live tabs leave of the uplink: nothing while any waits, and `None` unless it was short lately.
    pub fn spare_bits_per_s(&self, now: Time) -> Option<u64> {
        self.starved_at.filter(|at| now < *at + RESTRAINT)?;
        let spare = self.control.budget.spare()?;
        Some(if is_recent(now, self.starved_at) {
            0
        } else {
            (8.0 * spare) as u64
        })
    }

    /// How a tab fares.
    pub fn condition(&self, now: Time, id: TabId) -> Option<Condition> {
        let session = self.sessions.get(&id)?;
        let bottleneck = if session.starves || session.is_interrupted {
            Some(Bottleneck::Uplink)
        } else if !is_recent(now, session.lagged_at) {
            None
        } else if is_recent(now, self.starved_at) {
            Some(Bottleneck::Uplink)
        } else if self.is_mostly_fluent
            && self
                .sessions
                .keys()
                .any(|it| *it != id && self.own_tab != Some(*it))
        {
            Some(Bottleneck::Viewer)
        } else {
            Some(Bottleneck::Unknown)
        };
        Some(Condition {
            share_from_node: self
                .audiences
                .get(&session.audience)?
                .planner
                .share_from_node(id),
            bits_per_s: (8.0 * self.served_bytes_per_s(id, session)) as u64,
            waits: session.starves,
            lagged_at: session.lagged_at,
            is_detached: session.headers_withheld > 0 && bottleneck.is_none(),
            is_own: self.own_tab == Some(id),
            helps: session.place.helps,
            quality: (session.place.rendition.map(Rendition::quality))
                .or_else(|| session.qualities.place(session.place.line, session.pinned)),
            bottleneck,
        })
    }

    /// How all fare.
    pub fn summary(&self, now: Time) -> Summary {
        let count = |is_so: &dyn Fn(&Session<K>) -> bool| {
            self.sessions
                .values()
                .filter(|it| !it.is_helper && is_so(it))
                .count()
        };
        let shares = self.sessions.iter().filter_map(|(id, it)| {
            Some(
                self.audiences
                    .get(&it.audience)?
                    .planner
                    .share_from_node(*id),
            )
        });
        let streams_from_node: f64 = shares.sum();
        let budget = (self.control.budget.shared().map(|it| it.max(0.0)))
            .filter(|_| is_recent(now, self.starved_at));
        let rate = self.highest_rate();
        // What relays give in bytes does not depend on the stream's rate, but each tab is fed only once.
        let supply = |it: &Audience| it.planner.supply_streams(now) * it.rate.bytes_per_s();
        let given = USABLE_SUPPLY * self.audiences.values().map(supply).sum::<f64>();
        let fitting = budget
            .map(|it| {
                (it / streams_from_node.max(1.0))
                    .max(it.min((it + given) / self.sessions.len() as f64))
            })
            .filter(|it| *it < rate);
        Summary {
            tabs: count(&|_| true),
            relaying: self.audiences.values().map(|it| it.planner.relays()).sum(),
            pairable: self
                .audiences
                .values()
                .map(|it| it.planner.pairable())
                .sum(),
            waiting: count(&|it| it.starves),
            playing: count(&|it| !it.starves && !is_recent(now, it.lagged_at)),
            rebuffering: count(&|it| it.stalled_at.is_some_and(|at| now < at + STALL_COUNTS)),
            low: count(&|it| {
                !it.starves
                    && self
                        .audiences
                        .get(&it.audience)
                        .is_some_and(|it| it.stream.rendition() == Some(Rendition::Low))
            }),
            spare_bits_per_s: self.control.budget.spare().map(|it| (8.0 * it) as u64),
            load_bits_per_s: (8.0 * self.control.budget.load) as u64,
            streams_from_node,
            sent_bytes: self.sent_bytes,
            saved_bytes: self.owed_bytes.saturating_sub(self.sent_bytes),
            fitting_bits_per_s: fitting.map(|it| (8.0 * it) as u64),
        }
    }
}
