//! One controller for a node's uplink. In each tick it takes the paths to all tabs and players, and decides the capacity, the rates
//! of the renditions, and who is served.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `path`, `progress` | what is known of one viewer, and how that is measured for a player |
//! | `estimate`, `uplink`, `lines` | the capacity of a line: the node's, and those of viewers |
//! | `budget` | how the capacity is shared |
//! | `demand`, `ladder`, `rates` | what a rendition needs, and its rate |
//! | `qualities` | which of a stream's fixed qualities a tab gets |
//! | `admission` | which tabs are served |
//! | `helpers` | which relays help the low rendition |
//! | `nodes` | the rate of the stream itself, which follows the reports of other nodes |

mod admission;
mod backoff;
mod budget;
mod demand;
mod estimate;
mod helpers;
mod ladder;
mod lines;
mod nodes;
mod path;
mod progress;
mod qualities;
mod rates;
#[cfg(test)]
mod tests;
mod uplink;

pub use nodes::StreamRateControl;
pub use path::Reading;
pub use progress::Progress;
pub use qualities::Qualities;
pub(crate) use {
    admission::NEWCOMER,
    budget::{Budget, Traffic},
    demand::CROWD,
    path::{FLUENT, Path, Place},
};

use crate::{planner::PLAN_EVERY, stream::Rendition};
use hamlet_overlay::base::time::{Duration, Time};
use ladder::Steps;
use lines::Lines;
use rates::Rates;
use std::collections::BTreeSet;
use uplink::PROBE_QUEUE;

/// The lowest rate, unless another is set.
pub const FLOOR_BITS_PER_S: u64 = 400_000;
/// So many addresses that have lately requested the page are a crowd.
const ARRIVALS: usize = 3;
/// A longer time between two ticks is a pause, in which nothing was measured.
const LONGEST_TICK: Duration = Duration::from_secs(2);

/// What a node's driver knows beside its tabs.
#[derive(Clone, Debug, Default)]
pub struct Node {
    /// Its upload limit.
    pub limit_bits_per_s: Option<u64>,
    /// What its peer expects of the uplink.
    pub speed_test_bits_per_s: Option<u64>,
    /// What it sends to other peers.
    pub to_peers_bits_per_s: u64,
    /// What is kept for them; 0 if none is connected.
    pub owed_to_peers_bits_per_s: u64,
    /// The rate at which the connections to them are congested.
    pub left_to_peers_bits_per_s: Option<u64>,
    /// Those that are admitted, and one for all that are refused.
    pub players: Vec<Player>,
    /// `None` unless the rate adapts.
    pub encoder: Option<Encoder>,
}

/// A viewer that fetches the whole stream, and is no tab.
#[derive(Clone, Copy, Debug, Default)]
pub struct Player {
    /// Tells it from others, if it can be moved to the low rendition.
    pub number: Option<u64>,
    /// Whether it has been moved there.
    pub is_low: bool,
    /// A number that stands for its public address.
    pub address: Option<u64>,
    /// The rate that is planned for it.
    pub bits_per_s: u64,
    /// See [`Progress`]; `None` on the node's own host.
    pub reading: Option<Reading>,
    /// Whether it is refused for lack of upload.
    pub waits: bool,
}

/// The rates of a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Encoder {
    /// That of its own stream.
    pub own_bits_per_s: u64,
    /// The lowest that it may be given.
    pub floor_bits_per_s: u64,
    /// That of the top rendition now, if it is encoded anew.
    pub top_bits_per_s: Option<u64>,
    /// That of the low rendition, if it runs.
    pub low_bits_per_s: Option<u64>,
    /// Whether it fails to lower the top rate.
    pub has_failed: bool,
}

/// What a driver has to carry out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// That of the uplink, if it has shown a limit.
    pub capacity_bits_per_s: Option<u64>,
    /// How many tabs and players watch, or are about to. One address counts for no more tabs than all others.
    pub viewers: usize,
    /// The rate at which to encode the top rendition; `None` for the encoder's own stream.
    pub top_bits_per_s: Option<u64>,
    /// Whether that is being tried, so that the stream has to fill it.
    pub is_on_trial: bool,
    /// The rate of the low rendition, while that is to run.
    pub low_bits_per_s: Option<u64>,
    /// What all players at public addresses may take, if more are to be admitted.
    pub for_players_bits_per_s: Option<u64>,
    /// Whether a lower rate would make room for one more.
    pub makes_room: bool,
    /// The newest players lose their sessions until the others take no more than this.
    pub evicts_beyond_bits_per_s: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Control {
    pub budget: Budget,
    /// The numbers of the players that belong in the low rendition.
    pub low_players: BTreeSet<u64>,
    lines: Lines,
    rates: Rates,
    /// The upload that newcomers may take until the next tick.
    for_newcomers: Option<f64>,
    ticked_at: Time,
}

impl Control {
    /// Takes the paths to tabs, and the addresses that have lately requested the page. Gives each tab its [`Place`].
    pub fn tick(
        &mut self,
        now: Time,
        paths: &mut Vec<Path>,
        arrivals: &BTreeSet<u64>,
        node: &Node,
    ) -> Plan {
        let took = now.since(std::mem::replace(&mut self.ticked_at, now));
        let took = took.clamp(PLAN_EVERY, LONGEST_TICK);
        let connected = BTreeSet::from_iter(paths.iter().filter_map(|it| it.address));
        let loading = arrivals.difference(&connected).count();
        let would_fit = node.fits_at_floor(paths.len() + loading + 1);
        let players = node.players.iter().filter(|it| would_fit || !it.waits);
        paths.extend(players.map(|it| Path::of_player(it, node.encoder)));

        self.budget.measure(now, took, paths, node);
        self.lines
            .measure(now, paths, self.budget.uplink.is_in_doubt(now));
        if let Some(encoder) = &node.encoder {
            if arrivals.len() >= ARRIVALS {
                self.budget.uplink.expect_crowd();
            }
            self.rates
                .choose(now, paths, loading, encoder, &self.budget);
        } else {
            self.rates = Rates::default();
        }
        let low = paths
            .iter()
            .filter(|it| it.place.rendition == Some(Rendition::Low));
        self.low_players = low.filter_map(|it| it.player).collect();
        helpers::choose(paths);
        let is_falling = self.is_falling(now);
        self.for_newcomers = Some(admission::admit(now, paths, &mut self.budget, is_falling));
        self.probe(now, took, paths, node);

        let bits = |bytes_per_s: f64| (8.0 * bytes_per_s) as u64;
        let can_fall = node.encoder.is_some_and(|it| it.can_fall());
        Plan {
            capacity_bits_per_s: self.budget.uplink.known().map(bits),
            viewers: self.rates.viewers.round() as usize,
            top_bits_per_s: self.rates.top.rate,
            is_on_trial: self.rates.top.is_on_trial(now),
            low_bits_per_s: self.rates.low.rate,
            for_players_bits_per_s: self.budget.for_players().map(bits),
            makes_room: can_fall && would_fit,
            evicts_beyond_bits_per_s: self
                .budget
                .most_for_players(now)
                .filter(|_| !can_fall)
                .map(bits),
        }
    }

    /// Whether the rate is about to leave the stream's own.
    pub fn is_falling(&self, now: Time) -> bool {
        now < self.rates.falls_until
    }

    /// Whether a newcomer that costs this much is served before the next tick.
    pub fn admit(&mut self, cost: f64) -> bool {
        let left = self.for_newcomers.map(|it| it - cost);
        self.for_newcomers = left;
        left.is_none_or(|it| it >= 0.0)
    }

    /// Probes the uplink if that holds anybody back, or else a line that does.
    fn probe(&mut self, now: Time, took: Duration, paths: &mut [Path], node: &Node) {
        let budget = &mut self.budget;
        let waits = paths.iter().any(|it| it.starves() && it.needs_node);
        let is_needed = self.rates.lacks_upload
            || (waits || budget.downloads_wait(now)) && !self.rates.has_crowd;
        // A probe beyond the upload limit would prove nothing.
        let is_needed = is_needed && !budget.is_at_limit();
        let is_urgent = waits && node.owed_to_peers_bits_per_s == 0;
        let rate = is_needed
            .then(|| budget.uplink.probe(now, took, paths, is_urgent))
            .flatten();
        let most = budget.limit.unwrap_or(f64::INFINITY);
        if let Some(rate) = rate {
            let is_free = |it: &&mut Path| {
                it.takes_padding
                    && it.place.line.is_none()
                    && it.reading.is_some_and(|it| it.queue < PROBE_QUEUE)
            };
            let mut free: Vec<&mut Path> = paths.iter_mut().filter(is_free).collect();
            let each = (rate.min(most) - budget.taken()).max(0.0) / free.len() as f64;
            free.iter_mut().for_each(|it| it.place.padding = each);
        } else {
            let spare = budget.uplink.capacity().map_or(most, |it| it.min(most)) - budget.taken();
            self.lines.probe(now, paths, spare);
        }
    }
}

impl Node {
    /// Whether the upload limit carries the lowest rate to the players, and to so many others. Nobody's rate falls for a player that
    /// would be refused even so.
    fn fits_at_floor(&self, others: usize) -> bool {
        let viewers = others + self.players.iter().filter(|it| !it.waits).count();
        let needed = viewers as u64 * self.encoder.map_or(0, |it| it.floor_bits_per_s);
        needed + self.owed_to_peers_bits_per_s <= self.limit_bits_per_s.unwrap_or(u64::MAX)
    }

    fn is_lowered(&self) -> bool {
        self.encoder.is_some_and(|it| it.top_bits_per_s.is_some())
    }
}

impl Encoder {
    fn steps(&self, own: u64) -> Steps {
        let floor = self.floor_bits_per_s;
        Steps { floor, own }
    }

    fn has_step_below(&self, rate: u64) -> bool {
        self.steps(rate).all().next().is_some()
    }

    /// The present rate of the top rendition.
    fn top(&self) -> u64 {
        self.top_bits_per_s.unwrap_or(self.own_bits_per_s)
    }

    fn can_fall(&self) -> bool {
        !self.has_failed && self.has_step_below(self.top())
    }
}
