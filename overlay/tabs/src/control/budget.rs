//! One budget for all that a node sends: the measured capacity of its uplink, within its upload limit. Rates are in bytes per second.
//!
//! 1. Peers come first, since they cannot wait, and then the players that are admitted.
//! 2. Roots get up to two fifths of the rest, and chats a tenth.
//! 3. Tabs that are served keep their share. Repairs for the others are sent while the backlog is short, and up to a share of the
//!    budget that the others leave: more of them would delay the roots, and so cause further requests.
//! 4. Downloads get what is left, and three tenths in any case.
//! 5. A tab that waits is served from what downloads have lately left unused. A lowered rate has left room for them already.

use super::{
    Node,
    path::Path,
    uplink::{FULL, Uplink},
};
use crate::{
    message::RepairSource,
    planner::{PLAN_EVERY, Scarcity},
    stream::Rendition,
};
use hamlet_overlay::base::time::{Duration, Time};

/// The share of the capacity that is planned. The rest is for keyframes, and for relays that leave.
const PLANNED: f64 = 0.85;
/// The shares of the budget that roots, the signalling of new pairs and chats get at most, and downloads at least.
const FOR_ROOTS: f64 = 0.4;
const FOR_SIGNALLING: f64 = 0.5;
const FOR_CHATS: f64 = 0.1;
const FOR_DOWNLOADS: f64 = 0.3;
/// A budget of this share of what tabs play leaves room for repairs.
const FOR_REPAIRS: f64 = 0.15;
/// Repairs are refused once they and signalling take this share of the budget, or twice as much if many depend on the tab.
const MOST_FOR_REPAIRS: f64 = 0.15;
/// They may take this share even if the planned load leaves less.
const LEAST_FOR_REPAIRS: f64 = 0.05;
/// What the signalling of a pair takes.
const PAIR_BYTES: f64 = 900.0;
/// A tab that other tabs carry gets repairs only while the backlog is shorter than this, or twice this if many depend on it.
/// Repairs alone thus never overload the uplink.
const REPAIR_BACKLOG: Duration = Duration::from_millis(150);
/// The uplink counts as short for this long after a tab has had to wait.
const SHORT_FOR: Duration = Duration::from_secs(900);
/// Measured rates are those of about this time.
const SMOOTHING: Duration = Duration::from_secs(2);
/// The weight of the last plan in the recent rate of downloads.
const RECENT_WEIGHT: f64 = 0.4;
/// What downloads have taken stays reserved for about this time.
const PEAK_FADES: Duration = Duration::from_secs(20);
/// Downloads come in bursts. They count as waiting for this long after they have taken nearly all that they may.
const DOWNLOADS_WAIT: Duration = Duration::from_secs(3);
/// Downloads that are not paced keep a queue that does not grow. One of this length shows that they fill the uplink.
const STANDING: Duration = Duration::from_millis(120);
/// An encoder keeps a lowered rate even, so a standing queue of this length shows that the rate is too high, unless padding has
/// made it within this time.
const TOO_HIGH: Duration = Duration::from_millis(200);
const PADDING_DRAINS: Duration = Duration::from_secs(3);
/// In a larger audience the node serves few tabs at any rate, so a lower one leaves no room for pages.
const MANY: usize = 64;
/// A load this far above the upload limit is an overload.
const OVER_LIMIT: f64 = 1.1;
/// The planned rate of a stream that is not lowered is its recent peak, so players may exceed a limit by this factor.
const PEAKS: f64 = 1.25;

fn least(rates: [Option<f64>; 2]) -> Option<f64> {
    rates.into_iter().flatten().reduce(f64::min)
}

#[derive(Default)]
struct Meter {
    bytes: usize,
    bytes_per_s: f64,
}

impl Meter {
    fn advance(&mut self, by: Duration) {
        let weight = (by.as_secs_f64() / SMOOTHING.as_secs_f64()).min(1.0);
        let rate = std::mem::take(&mut self.bytes) as f64 / by.as_secs_f64();
        self.bytes_per_s += weight * (rate - self.bytes_per_s);
    }

    /// The mean of the last seconds' rate and of the rate since the last plan.
    fn recent_bytes_per_s(&self) -> f64 {
        (self.bytes_per_s + self.bytes as f64 / PLAN_EVERY.as_secs_f64()) / 2.0
    }
}

/// What some bytes are sent for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Traffic {
    /// The planned load of tabs.
    Stripes,
    /// Repairs for tabs that wait. They are measured on their paths, but are no part of that load.
    Repairs,
    /// What goes to tabs and is not measured on their paths: signalling, headers, and repairs for those without headers.
    Aside,
    Chats,
    Downloads,
}

#[derive(Default)]
pub(crate) struct Budget {
    pub(super) uplink: Uplink,
    /// The upload limit, or less if the peer sees a queue.
    pub(super) limit: Option<f64>,
    peers: f64,
    players: f64,
    repairs: Meter,
    aside: Meter,
    chats: Meter,
    downloads: Meter,
    downloads_peak: f64,
    /// Their rate over about the time that a reading of a path covers.
    recent_downloads: f64,
    /// What tabs were last planned to take, and what they would take if none relayed.
    pub load: f64,
    demand: f64,
    /// The part of that load which is the low rendition's.
    low: f64,
    /// Whether the top rate is lower than the stream's own.
    pub is_lowered: bool,
    /// Whether it has left room for the pages of a crowd.
    pub(super) has_room_for_pages: bool,
    downloads_wait_until: Time,
    short_until: Time,
}

impl Budget {
    /// What may be planned of this capacity.
    fn within(&self, capacity: Option<f64>) -> Option<f64> {
        least([capacity.map(|it| PLANNED * it), self.limit])
    }

    pub fn in_all(&self) -> Option<f64> {
        self.within(self.uplink.capacity())
    }

    /// Whether the upload limit is lower than any estimate.
    pub(super) fn is_at_limit(&self) -> bool {
        [self.uplink.capacity(), self.uplink.guess()]
            .iter()
            .all(|it| self.within(*it) == self.limit)
    }

    /// All but downloads and the stripes of tabs.
    fn fixed(&self) -> f64 {
        self.peers + self.players + self.aside.bytes_per_s + self.chats.bytes_per_s
    }

    /// What tabs and downloads share; `None` without a known limit.
    pub fn shared(&self) -> Option<f64> {
        Some(self.in_all()? - self.fixed())
    }

    /// What the stripes of tabs may take.
    pub(super) fn for_tabs(&self) -> Option<f64> {
        Some(
            self.shared()?
                - if self.has_room_for_pages {
                    0.0
                } else {
                    self.downloads_peak
                },
        )
    }

    /// What the video of tabs and players has to fit, also by a guess.
    pub(super) fn for_rates(&self) -> f64 {
        let budget = least([self.in_all(), self.within(self.uplink.guess())]);
        budget.unwrap_or(f64::INFINITY) - self.fixed() + self.players
    }

    /// What players at public addresses may take.
    pub(super) fn for_players(&self) -> Option<f64> {
        Some(self.within(self.uplink.known())? - self.fixed() + self.players - self.load)
    }

    /// What is left for them, if they overload the uplink by themselves.
    pub(super) fn most_for_players(&self, now: Time) -> Option<f64> {
        let tolerated = if self.is_lowered { 1.0 } else { PEAKS };
        let is_over = |most: f64, by: f64| self.players > by * (most - self.peers);
        let capacity = (self.uplink.capacity()).filter(|_| self.uplink.is_congested(now));
        let limit = self.limit.filter(|it| is_over(*it, tolerated));
        Some(least([limit, capacity.filter(|it| is_over(*it, 1.0))])? - self.peers)
    }

    pub fn for_downloads(&self) -> Option<f64> {
        Some((self.shared()? - self.load).max(FOR_DOWNLOADS * self.in_all()?))
    }

    pub fn for_chats(&self) -> Option<f64> {
        Some(FOR_CHATS * self.in_all()?)
    }

    pub fn spare(&self) -> Option<f64> {
        Some((self.for_tabs()? - self.load).max(0.0))
    }

    /// All that is planned, with the last repairs and downloads.
    pub(super) fn taken(&self) -> f64 {
        self.fixed() + self.load + self.repairs.bytes_per_s + self.recent_downloads
    }

    /// What an audience has that makes up this share of the demand, and whose stripes have this rate. At a lowered rate roots
    /// keep to their share even of a guess, so that relays carry a step up.
    pub fn scarcity(&self, now: Time, share: f64, copy: f64) -> Option<Scarcity> {
        let in_all = self
            .in_all()
            .or(self.within(self.uplink.guess()).filter(|_| self.is_lowered))?;
        let budget = share * (in_all - self.peers - self.players - self.low).max(0.0);
        Some(Scarcity {
            copies: self
                .for_tabs()
                .map_or(f64::INFINITY, |it| share * it.max(0.0) / copy),
            roots: FOR_ROOTS * budget / copy,
            pairs: ((FOR_SIGNALLING * budget * PLAN_EVERY.as_secs_f64() / PAIR_BYTES) as usize)
                .max(4),
            is_short: self.is_short(now),
            is_congested: self.uplink.is_congested(now),
        })
    }

    /// The length at which a queue counts as a lag, even if it does not grow.
    pub fn standing_queue(&self, now: Time) -> Duration {
        match self.in_all() {
            _ if now < self.uplink.padded_at + PADDING_DRAINS => Duration::MAX,
            None if self.downloads.bytes > 0 => STANDING,
            _ if self.is_lowered => TOO_HIGH,
            _ => Duration::MAX,
        }
    }

    pub fn is_measured(&self) -> bool {
        self.uplink.is_measured()
    }

    pub(super) fn is_short(&self, now: Time) -> bool {
        now < self.short_until
    }

    pub fn downloads_wait(&self, now: Time) -> bool {
        now < self.downloads_wait_until
    }

    pub fn repair_source(&self, now: Time) -> RepairSource {
        match self.shared() {
            _ if !self.is_short(now) => RepairSource::Node,
            Some(budget) if budget >= FOR_REPAIRS * self.demand => RepairSource::Both,
            _ => RepairSource::Relays,
        }
    }

    pub(crate) fn note_shortage(&mut self, now: Time) {
        self.short_until = now + SHORT_FOR;
    }

    /// Whether tabs that take this much have to be fewer. Downloads give way first.
    pub(super) fn is_overloaded(&self, load: f64) -> bool {
        let rate = load + self.fixed();
        self.uplink.is_overloaded(rate) || self.limit.is_some_and(|it| rate > OVER_LIMIT * it)
    }

    /// Whether the viewers that are served take more than there is.
    pub(super) fn is_exceeded(&self, now: Time) -> bool {
        self.uplink.is_congested(now) || self.is_overloaded(self.load)
    }

    /// Whether a repair would come too late, and delay everybody.
    pub fn is_full(&self) -> bool {
        self.uplink.is_behind(FULL)
    }

    pub fn grants_repair(&self, is_urgent: bool) -> bool {
        let is_over_limit = self
            .limit
            .is_some_and(|it| self.load + self.fixed() + self.aside.bytes as f64 > it);
        let factor = 1 + u32::from(is_urgent);
        let most = |budget: f64| {
            let (least, most) = (
                LEAST_FOR_REPAIRS * budget,
                f64::from(factor) * MOST_FOR_REPAIRS * budget,
            );
            (budget - self.peers - self.players - self.load).clamp(least, most)
        };
        let taken = self.aside.recent_bytes_per_s() + self.repairs.recent_bytes_per_s();
        !self.uplink.is_behind(REPAIR_BACKLOG * factor)
            && (is_urgent || !is_over_limit)
            && self.in_all().is_none_or(|it| taken < most(it))
    }

    pub fn count(&mut self, traffic: Traffic, bytes: usize) {
        self.uplink.count_sent(bytes as f64);
        match traffic {
            Traffic::Stripes => {}
            Traffic::Repairs => self.repairs.bytes += bytes,
            Traffic::Aside => self.aside.bytes += bytes,
            Traffic::Chats => self.chats.bytes += bytes,
            Traffic::Downloads => self.downloads.bytes += bytes,
        }
    }

    /// Takes what has been sent in this time, and what the paths show.
    pub(super) fn measure(&mut self, now: Time, took: Duration, paths: &[Path], node: &Node) {
        let bytes = |bits_per_s: u64| bits_per_s as f64 / 8.0;
        let (tabs, players) = (
            paths.iter().filter(|it| it.tab.is_some()),
            paths.iter().filter(|it| it.tab.is_none()),
        );
        self.peers = bytes(node.to_peers_bits_per_s.max(node.owed_to_peers_bits_per_s));
        self.players = players.map(Path::cost).sum();
        self.low = tabs
            .clone()
            .filter(|it| it.rendition == Some(Rendition::Low))
            .map(Path::cost)
            .sum();
        self.demand = tabs.clone().map(|it| it.stream).sum();
        self.is_lowered = node.is_lowered();
        self.has_room_for_pages = self.is_lowered && paths.len() <= MANY;
        // The peer measures what viewers leave to it.
        let by_peer = node
            .left_to_peers_bits_per_s
            .filter(|_| paths.iter().any(|it| it.address.is_some()) && !self.is_measured());
        let by_peer = by_peer.map(|it| PLANNED * (bytes(it) + self.load + self.players));
        self.limit = least([node.limit_bits_per_s.map(bytes), by_peer]);
        if tabs.count() == 0 {
            self.short_until = Time::ZERO;
        }

        let downloads = self.downloads.bytes as f64 / took.as_secs_f64();
        if self.for_downloads().is_some_and(|it| downloads > 0.75 * it) {
            self.downloads_wait_until = now + DOWNLOADS_WAIT;
        }
        self.recent_downloads += RECENT_WEIGHT * (downloads - self.recent_downloads);
        for meter in [
            &mut self.aside,
            &mut self.repairs,
            &mut self.chats,
            &mut self.downloads,
        ] {
            meter.advance(took);
        }
        let kept = 1.0 - took.div_duration_f64(PEAK_FADES);
        self.downloads_peak = self.downloads.bytes_per_s.max(self.downloads_peak * kept);

        self.uplink
            .count_sent((self.peers + self.players) * took.as_secs_f64());
        let beside = bytes(node.to_peers_bits_per_s)
            + self.aside.bytes_per_s
            + self.chats.bytes_per_s
            + self.recent_downloads;
        self.uplink.measure(now, took, paths, beside, node);
    }
}
