//! The simulation's arena: every peer of a network in a few long arrays.
//!
//! A round gives each online peer one turn, in a fresh random order; a turn sends at most one model
//! per slot. A message arrives at once, or after its delay, and is handled by the same
//! [`crate::protocol::receive`] that a live peer calls. A round allocates nothing once its buffers
//! are warm. All randomness of round `r` is drawn from a stream of its own, so an arena that was
//! stored between two rounds goes on as if it had not been.

mod arrival;
mod bench;
mod buffered;
mod churn;
mod clock;
mod crossings;
mod deadline;
mod draft;
pub(crate) mod earlier;
mod elapsed;
mod evaluate;
mod exchange;
mod federated;
mod flight;
mod gather;
mod hooks;
mod inbox;
mod mail;
mod measured;
mod merge;
mod options;
mod own;
mod pace;
mod plane;
mod settings;
mod staleness;
mod steer;
mod tally;
mod timeline;
mod together;
mod transfer;
mod turn;
mod warnings;

#[cfg(test)]
mod pairs;
#[cfg(test)]
mod tests;

pub use clock::Clock;
pub use evaluate::{Coverage, Measures, evaluate, evaluate_with, sample};
pub use hooks::{Forge, Forgery, Hooks, Meeting, Merge};
pub use measured::{Availability, Latencies};
pub use options::{Algorithm, Options, Trigger};
pub use own::{Envelope, Messages, Protocol};
pub use staleness::Staleness;
pub use tally::{Conditions, Share};
pub use transfer::Transfer;
pub(crate) use turn::HOPS_PER_ROUND;

pub use settings::{Churn, Defence, Delay, Settings, SettingsError, Way};

pub use crate::{
    evaluation::Scores,
    world::{Kind, World},
};

use crate::{
    attack::{Knowledge, Tactic},
    model::Learner,
    protocol::Limits,
    random,
    robust::Record,
    sampler::Sampler,
    span::Span,
};
use churn::Sessions;
use crossings::Crossings;
use elapsed::Time;
use flight::Flight;
use plane::Plane;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tally::Tally;
use timeline::Timeline;

/// The traffic so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    /// Models and parts of models.
    pub messages: u64,
    /// Their parameters and ages, four bytes each.
    pub bytes: u64,
    /// Messages that the receiver refused, see [`crate::protocol::Refusal`].
    pub refused: u64,
}

/// Every peer of a simulated network. The order of its fields is part of the [stored format](crate::stored).
#[derive(Clone, Serialize, Deserialize)]
pub struct Arena {
    settings: Settings,
    limits: Limits,
    /// Rows that the busiest peer learns from in one step.
    rows_most: u32,
    labels: Span,
    round: u32,
    /// One plane, or a local and a global one.
    planes: Vec<Plane>,
    sampler: Sampler,
    /// A record for each direction of each link into the local slot, as [`Graph::arcs`] counts them; in rounds
    /// taken together, those of [`bench::records`] for each slot. Empty unless a jury wants them.
    records: Vec<Record>,
    sessions: Option<Sessions>,
    accounts: Vec<u32>,
    byzantine: Vec<bool>,
    knowledge: Vec<Knowledge>,
    flight: Flight,
    traffic: Traffic,
    tally: Tally,
    /// Under top-k, the value of each parameter that was sent last, by peer and slot.
    sent: BTreeMap<(u32, usize), Vec<f32>>,
    /// Of each round that was judged.
    coverage: Vec<Coverage>,
    /// The honest peers that the last round has not judged.
    unjudged: usize,
    /// Merges in which too few models came for the rule to tolerate its f.
    short_merges: u64,
    /// For each direction of each edge, if a defence judges what comes over it.
    crossings: Vec<Crossings>,
    time: Time,
    timeline: Timeline,
    #[serde(skip)]
    options: Options,
    #[serde(skip)]
    pace: pace::Pace,
    #[serde(skip)]
    own: own::Own,
    #[serde(skip)]
    tactic: Option<Tactic>,
    #[serde(skip)]
    has_margin: bool,
    #[serde(skip)]
    assumed_byzantine: Option<f64>,
    #[serde(skip)]
    route: Option<steer::Route>,
    #[serde(skip)]
    transfers: Vec<Transfer>,
    #[serde(skip)]
    desk: turn::Desk,
    #[serde(skip)]
    together: together::Together,
}

impl Arena {
    /// All peers of `world` before the first round.
    ///
    /// # Errors
    /// When the settings contradict each other or the world; the message says which and what to do.
    pub fn new(settings: Settings, world: World<'_>) -> Result<Arena, SettingsError> {
        settings.check(&world)?;
        let peers = world.partition.peers();
        let ungated = usize::from(!settings.sampling.is_gated());
        let kinds = [Kind::Local, Kind::Global].into_iter().skip(ungated);
        let planes = kinds.map(|kind| Plane::new(&settings, &world, kind));
        let planes: Vec<Plane> = planes.collect();
        let mut rng = random::stream(settings.seed, ROUND_ZERO);
        let mut byzantine = vec![false; peers];
        let adversaries = (settings.byzantine * peers as f64).round() as usize;
        byzantine[..adversaries.min(peers)].fill(true);
        random::shuffle(&mut rng, &mut byzantine);
        let rows = (0..peers).map(|peer| world.partition.rows(peer).len());
        let records = match world.links {
            _ if !settings.has_jury() => 0,
            _ if settings.takes_rounds_together() => {
                planes.len() * bench::records(&settings, world)
            }
            Some((graph, _)) if settings.sampling.is_gated() => 2 * graph.links(),
            _ => 0,
        };
        Ok(Arena {
            records: vec![Record::default(); records],
            limits: settings.limits(world.data),
            rows_most: rows.max().unwrap_or(0) as u32,
            labels: Span::of(world.data.train.labels()),
            round: 0,
            sampler: Sampler::new(&settings.sampling, &world, &mut rng),
            sessions: settings
                .churn
                .map(|churn| Sessions::new(churn, peers, &mut rng)),
            accounts: vec![0; peers],
            byzantine,
            knowledge: planes
                .iter()
                .map(|plane| Knowledge::new(plane.start()))
                .collect(),
            flight: Flight::new(settings.delay.map_or(0.0, |delay| delay.most)),
            traffic: Traffic::default(),
            tally: Tally::default(),
            sent: BTreeMap::new(),
            coverage: Vec::new(),
            unjudged: 0,
            short_merges: 0,
            crossings: Vec::new(),
            time: Time::default(),
            timeline: Timeline::default(),
            options: Options::default(),
            pace: pace::Pace::default(),
            own: own::Own::default(),
            tactic: None,
            has_margin: false,
            assumed_byzantine: None,
            route: None,
            transfers: Vec::new(),
            desk: turn::Desk::default(),
            together: together::Together::default(),
            planes,
            settings,
        })
    }

    /// Rounds done.
    pub fn round(&self) -> u32 {
        self.round
    }

    /// The settings of the arena.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The traffic so far.
    pub fn traffic(&self) -> Traffic {
        self.traffic
    }

    /// The number of peers.
    pub fn peers(&self) -> usize {
        self.byzantine.len()
    }

    /// Whether `peer` is Byzantine.
    pub fn is_byzantine(&self, peer: usize) -> bool {
        self.byzantine[peer]
    }

    /// The newest model of `peer`. Without a gate there is one model for both kinds.
    pub fn newest(&self, peer: usize, kind: Kind) -> &[f32] {
        self.plane(kind).newest(peer)
    }

    /// The age of the newest model of `peer`: that of its oldest part.
    pub fn age(&self, peer: usize, kind: Kind) -> u32 {
        *self.plane(kind).ages(peer).iter().max().unwrap_or(&0)
    }

    /// The models that `peer` votes with, the newest among them.
    pub fn cached(&self, peer: usize, kind: Kind) -> impl Iterator<Item = &[f32]> + Clone {
        self.plane(kind).cached(peer)
    }

    /// The model that all models of this arena are.
    pub fn learner(&self) -> &Learner {
        &self.settings.learner
    }

    fn honest_peers(&self) -> impl Iterator<Item = usize> {
        (0..self.peers()).filter(|peer| !self.byzantine[*peer])
    }

    fn plane(&self, kind: Kind) -> &Plane {
        match kind {
            Kind::Local => &self.planes[0],
            Kind::Global => &self.planes[self.planes.len() - 1],
        }
    }
}

/// The stream of the draws before the first round; rounds use their own numbers.
const ROUND_ZERO: u64 = 0;
