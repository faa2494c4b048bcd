//! All tabs of a node, and the uplink that they share. Each *audience*, the tabs that may pair, has a [`Planner`].
//!
//! A driver [offers](Hub::offer) each tab its segments, and [polls](Hub::poll) a message whenever that tab's connection takes one.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `outbox` | what waits for one tab, and what is dropped |
//! | `path` | the queue and the rate towards one tab |
//! | `uplink` | the capacity that all share |
//! | `rate` | a stream's rate |
//! | `admission` | who is served, and who waits |
//! | `report` | what people are told |

mod admission;
mod outbox;
mod path;
mod rate;
mod report;
#[cfg(test)]
mod tests;
mod uplink;

pub use outbox::Outgoing;
pub use report::{Bottleneck, Condition, Summary};

use crate::{
    coded::Coded,
    message::{ToNode, ToTab},
    planner::{Output, PLAN_EVERY, Planner, Scarcity, Standing, TabId, Violation},
    stream::Stream,
};
use admission::Spare;
use hamlet_overlay::base::time::{Duration, Time};
use outbox::{Offer, Outbox};
use path::Path;
use rate::Rate;
use std::collections::{BTreeMap, BTreeSet};
use uplink::{Load, Uplink};

/// The weight of the newest segment in a tab's share of repairs, and the least share that counts.
const REPAIR_WEIGHT: f64 = 0.125;
const LEAST_REPAIRS: f64 = 0.01;

/// A path with a shorter queue shows that the uplink has none to speak of.
const FLUENT: Duration = Duration::from_millis(40);

struct Audience {
    stream: Stream,
    planner: Planner,
    rate: Rate,
}

struct Session<K> {
    audience: K,
    version: u8,
    outbox: Outbox,
    path: Path,
    waits: bool,
    /// Whether shards were withheld since the last keyframe.
    is_interrupted: bool,
    /// The share of the stream that it has lately requested as repairs.
    repaired_share: f64,
    lagged_at: Option<Time>,
    busy_at: Option<Time>,
    stalled_at: Option<Time>,
}

/// The tabs of a node, in audiences that the driver names by `K`.
#[non_exhaustive]
pub struct Hub<K> {
    audiences: BTreeMap<K, Audience>,
    sessions: BTreeMap<TabId, Session<K>>,
    uplink: Uplink,
    spare: Option<Spare>,
    /// In bytes per second.
    limit: Option<f64>,
    near_limit_until: Time,
    /// When a tab last waited.
    waited_at: Option<Time>,
    /// Whether most bytes go over fluent paths.
    is_mostly_fluent: bool,
    plan_at: Time,
    ready: BTreeSet<TabId>,
    /// The bytes of streams that tabs were to get, and those of them that the node has sent.
    owed_bytes: u64,
    sent_bytes: u64,
}

impl<K> Default for Hub<K> {
    fn default() -> Self {
        Hub {
            audiences: BTreeMap::new(),
            sessions: BTreeMap::new(),
            uplink: Uplink::default(),
            spare: None,
            limit: None,
            near_limit_until: Time::ZERO,
            waited_at: None,
            is_mostly_fluent: false,
            plan_at: Time::ZERO,
            ready: BTreeSet::new(),
            owed_bytes: 0,
            sent_bytes: 0,
        }
    }
}

impl<K: Copy + Ord> Hub<K> {
    /// A tab of this [version](crate::message::VERSION) has connected. Later ones have higher numbers.
    pub fn join(&mut self, now: Time, id: TabId, audience: K, stream: Stream, version: u8) {
        let new = || Audience {
            stream,
            planner: Planner::new(stream),
            rate: Rate::default(),
        };
        self.audiences
            .entry(audience)
            .or_insert_with(new)
            .planner
            .join(id);
        let waits = self.spare.is_some();
        let session = Session {
            audience,
            version,
            outbox: Outbox::default(),
            path: Path::default(),
            waits,
            is_interrupted: false,
            repaired_share: 0.0,
            lagged_at: None,
            busy_at: None,
            stalled_at: None,
        };
        self.sessions.insert(id, session);
        if waits {
            self.admit(now);
        }
        self.post(now, audience);
    }

    /// Tells it the upload limit within which the driver admits tabs.
    pub fn set_limit(&mut self, bits_per_s: Option<u64>) {
        self.limit = bits_per_s.map(|it| it as f64 / 8.0);
    }

    /// A tab has disconnected.
    pub fn leave(&mut self, now: Time, id: TabId) {
        let Some(Session { audience, .. }) = self.sessions.remove(&id) else {
            return;
        };
        self.audiences
            .entry(audience)
            .and_modify(|it| it.planner.leave(id));
        self.post(now, audience);
        if self.sessions.is_empty() {
            (self.uplink, self.spare) = Default::default();
        }
        if self.sessions.values().all(|it| it.audience != audience) {
            self.audiences.remove(&audience);
        }
    }

    /// Queues a tab's next segment, whose payload has this many bytes.
    pub fn offer(&mut self, now: Time, id: TabId, coded: &Coded, bytes: usize) {
        let Some((session, audience)) = self.find(id) else {
            return;
        };
        audience.rate.measure(coded, bytes);
        let shard_bytes = bytes.div_ceil(audience.stream.k.into());
        session.outbox.offer(Offer {
            coded: coded.clone(),
            shard_bytes,
            at: now,
        });
        if session.outbox.drop_stale(now) {
            session.lagged_at = Some(now);
        }
        self.ready.insert(id);
    }

    /// Whether video is queued for a tab.
    pub fn has_video(&self, id: TabId) -> bool {
        self.sessions
            .get(&id)
            .is_some_and(|it| it.outbox.has_video())
    }

    /// Takes a message from a tab.
    ///
    /// # Errors
    /// If the tab has to be disconnected.
    pub fn receive(&mut self, now: Time, from: TabId, bytes: &[u8]) -> Result<(), Violation> {
        let Some((session, audience)) = self.find(from) else {
            return Ok(());
        };
        if session.outbox.has_overflowed() {
            return Err(Violation::TooManyMessages);
        }
        audience.planner.receive(now, from, bytes)?;
        if let Ok(ToNode::Probe(clock_ms)) = ToNode::decode(bytes) {
            session.path.acknowledge(now, clock_ms);
        }
        let audience = session.audience;
        self.post(now, audience);
        Ok(())
    }

    /// A tab says that its processor is busy. For a few seconds its delays say nothing of the network.
    pub fn note_busy(&mut self, now: Time, id: TabId) {
        self.sessions
            .entry(id)
            .and_modify(|it| it.busy_at = Some(now));
    }

    /// A tab says that its video has stalled.
    pub fn note_stall(&mut self, now: Time, id: TabId) {
        self.sessions
            .entry(id)
            .and_modify(|it| it.stalled_at = Some(now));
    }

    /// A tab that may have new messages to poll.
    pub fn next_ready(&mut self) -> Option<TabId> {
        self.ready.pop_first()
    }

    /// The message to send to a tab now.
    pub fn poll(&mut self, now: Time, id: TabId) -> Option<Outgoing> {
        let session = self.sessions.get_mut(&id)?;
        let outgoing = session.outbox.pop().or_else(|| {
            self.owed_bytes +=
                session.begin_segment(now, id, self.audiences.get_mut(&session.audience)?)?;
            session.outbox.pop()
        })?;
        session.path.count_sent(outgoing.payload_bytes);
        self.sent_bytes += outgoing.payload_bytes as u64;
        self.uplink.count_sent(outgoing.payload_bytes);
        Some(outgoing)
    }

    /// Measures, admits and pairs, if that is due. It is to be called at least every [`PLAN_EVERY`] while there are segments.
    pub fn plan(&mut self, now: Time) {
        if now < self.plan_at {
            return;
        }
        self.plan_at = now + PLAN_EVERY;
        self.measure(now);
        let spare = self.admit(now);
        for (&id, session) in &self.sessions {
            let standing = Standing {
                waits: session.waits,
                forwards_relayed: session.version >= 1,
                is_busy: report::is_recent(now, session.busy_at),
            };
            self.audiences
                .entry(session.audience)
                .and_modify(|it| it.planner.set_standing(id, standing));
        }
        let is_congested = self.uplink.is_congested(now);
        for audience in self.audiences.values_mut() {
            let rate = audience.rate.bytes_per_s();
            let copy = rate / f64::from(audience.stream.stripes());
            let scarcity = spare.map(|spare| Scarcity {
                spare_copies: (spare.for_roots / copy).floor() as isize,
                streams: (spare.budget / rate) as usize,
                is_congested,
            });
            audience.planner.plan_within(now, scarcity);
        }
        for audience in self.audiences.keys().copied().collect::<Vec<_>>() {
            self.post(now, audience);
        }
    }

    fn find(&mut self, id: TabId) -> Option<(&mut Session<K>, &mut Audience)> {
        let session = self.sessions.get_mut(&id)?;
        let audience = self.audiences.get_mut(&session.audience)?;
        Some((session, audience))
    }

    fn measure(&mut self, now: Time) {
        let (mut load, mut fluent) = (Load::default(), 0.0);
        for session in self.sessions.values_mut() {
            let Some(mut reading) = session.path.read(now) else {
                load.carried += session.path.first_bytes_per_s(now).unwrap_or(0.0);
                continue;
            };
            reading.lags &= !report::is_recent(now, session.busy_at);
            load.carried += reading.bytes_per_s;
            if reading.lags {
                session.lagged_at = Some(now);
            } else if reading.queue < FLUENT && !report::is_recent(now, session.lagged_at) {
                fluent += reading.bytes_per_s;
                // The reading of a full path is out of date.
                if session.path.is_remote() && !session.path.is_full() && !session.waits {
                    load.fluent.push(reading.bytes_per_s);
                }
            }
            // Under fair queuing, a connection that carries next to nothing never lags.
            load.paths
                .extend((!session.waits || reading.lags).then_some(reading));
        }
        self.is_mostly_fluent = 2.0 * fluent > load.carried;
        let is_needed = self.sessions.values().any(|it| it.waits);
        self.uplink.update(now, &load, is_needed);
    }

    /// Puts what the planner of an audience wants into the outboxes.
    fn post(&mut self, now: Time, audience: K) {
        let Some(Audience { planner, .. }) = self.audiences.get_mut(&audience) else {
            return;
        };
        while let Some(output) = planner.poll() {
            let Some(session) = self.sessions.get_mut(&output.tab()) else {
                continue;
            };
            self.ready.insert(output.tab());
            match output {
                Output::Send(_, message) => session.outbox.signal(message),
                Output::Repair(id, number, shards) => {
                    session.repaired_share += REPAIR_WEIGHT * planner.share_of(shards);
                    let granted = match session.waits || self.uplink.is_full() {
                        true => shards.intersection(planner.relayed_by(id)),
                        false => shards,
                    };
                    session.is_interrupted |= granted != shards;
                    session.outbox.repair(now, number, granted);
                }
            }
        }
    }
}

impl<K> Session<K> {
    /// Begins the next segment, if there is one and the path has room. Returns how many of its bytes the tab is to get.
    fn begin_segment(&mut self, now: Time, id: TabId, audience: &mut Audience) -> Option<u64> {
        let Audience {
            stream, planner, ..
        } = audience;
        if self.path.is_full() {
            return None;
        }
        let offer = self.outbox.take_offer()?;
        let mut shards = planner.next_segment(now, id, offer.coded.number);
        let relayed = stream.k - shards.len();
        if self.waits || (self.is_interrupted && !offer.coded.random_access) {
            (shards, self.is_interrupted) = (planner.first_copies(id), true);
        } else if std::mem::take(&mut self.is_interrupted) && self.version >= 1 {
            self.outbox.signal(ToTab::Resume.encode());
        }
        self.repaired_share *= 1.0 - REPAIR_WEIGHT;
        if self.repaired_share < LEAST_REPAIRS {
            self.repaired_share = 0.0;
        }
        self.path.begin(now, offer.at);
        let owed_bytes = offer.shard_bytes as u64 * u64::from(relayed + shards.len());
        self.outbox.begin(now, offer, shards);
        Some(owed_bytes)
    }
}
