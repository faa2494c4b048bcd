//! This peer's part in one task.

use crate::{
    message::{Model, is_drawn},
    task::{PARTNERS, ROWS_LEAST, Task, Terms},
};
use hamlet_gossip_learning::{
    Row, Rows, Task as Labels,
    arena::Kind,
    data::DataError,
    experiment::is_measured,
    model::Model as _,
    peer::{
        Answer as Done, GossipPeer, Learned, Message, PeerName, Request, Terms as PeerTerms,
        WrongAnswer,
    },
    privacy::Noise,
    protocol::{Merging, Partner, Rule, Walk, Weighting},
};
use hamlet_overlay::{base::identity::PeerId, network::view::Epoch};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Rounds by which the clocks of two peers may differ, and the same in milliseconds.
const CLOCK_ROUNDS: u64 = 2;
const CLOCK_MS: u64 = 30_000;
/// The most own rows on which models are judged.
const JUDGED_ROWS: usize = 1000;

/// How a peer protects its rows, whatever a task says.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Floor {
    /// The fewest rows that it learns from in a step.
    pub rows_least: u32,
    /// The length of the noise on each step, over that of the step.
    #[serde(default = "usual_noise")]
    pub noise: f32,
}

impl Default for Floor {
    fn default() -> Floor {
        Floor {
            rows_least: ROWS_LEAST,
            noise: usual_noise(),
        }
    }
}

/// As much as hides single rows from who compares models before and after a step.
fn usual_noise() -> f32 {
    0.5
}

/// This peer's part in one task.
#[derive(Debug)]
pub struct Participant {
    task: Task,
    me: PeerId,
    floor: Floor,
    rows: Rows,
    /// Notes about the file with the rows.
    notes: Vec<String>,
    learner: Machine,
    /// Linked peers that take part.
    partners: BTreeMap<PeerId, Heard>,
    /// The last round that was begun, and how many were.
    round: u64,
    rounds: u32,
    curve: Vec<Point>,
    /// The reason why it does not learn or save its models.
    pub trouble: Option<String>,
}

/// The peer's learning machine, which has nothing to print.
struct Machine(GossipPeer);

impl std::fmt::Debug for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a learning peer")
    }
}

/// The models of another peer so far.
#[derive(Clone, Copy, Debug, Default)]
struct Heard {
    /// The last round of each kind of model.
    rounds: [Option<u64>; 2],
    accepted: u64,
    refused: u64,
}

/// The state of a task, for people and scripts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Progress {
    /// The name of the task.
    pub task: String,
    /// The label that is learned.
    pub label: String,
    /// The peer that wrote the task.
    pub author: String,
    /// The current round, and how long one lasts.
    pub round: u64,
    /// How long a round lasts, in milliseconds.
    pub round_ms: u64,
    /// The own rows.
    pub rows: usize,
    /// The fewest rows that this peer learns from in a step.
    pub rows_least: u32,
    /// The length of the noise on each step, over that of the step.
    #[serde(default)]
    pub noise_ratio: f32,
    /// Notes about the file with the rows.
    pub notes: Vec<String>,
    /// The number of the model's parameters.
    #[serde(default)]
    pub parameters: usize,
    /// The names of the classes; none for a regression.
    #[serde(default)]
    pub classes: Vec<String>,
    /// The unit of errors.
    pub error_unit: String,
    /// The newest measurement on the own rows.
    pub now: Point,
    /// Earlier ones, the oldest first.
    pub curve: Vec<Point>,
    /// Linked peers that take part.
    pub partners: Vec<PartnerStatus>,
    /// The reason why this peer does not learn or save its models.
    pub trouble: Option<String>,
}

/// How good the models were after a round, on the own rows.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Point {
    /// The round.
    pub round: u64,
    /// The error of the local model: people like me. None without rows.
    pub local_error: Option<f64>,
    /// That of the global model: everybody.
    pub global_error: Option<f64>,
    /// The rows that the local model has seen,
    pub local_age: u32,
    /// and the global one.
    pub global_age: u32,
}

/// The models of a partner so far.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PartnerStatus {
    /// Its key.
    pub peer: String,
    /// Models of it that were merged,
    pub accepted: u64,
    /// and that were refused: they did not fit, or were not due.
    pub refused: u64,
}

/// The answer of both models.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Answer {
    /// The label that was asked for.
    pub label: String,
    /// The answer of people like me.
    pub like_me: String,
    /// The answer of everybody.
    pub everybody: String,
    /// Columns that the question left out: their mean was taken.
    pub assumed: Vec<String>,
}

impl Participant {
    /// Takes part in a task with these rows and notes about them, and goes on from these models. Without rows it passes
    /// models on. Its random draws follow from its public key, which suits simulations only: see [`Participant::seeded`].
    pub fn new(
        task: Task,
        rows: (Rows, Vec<String>),
        floor: Floor,
        me: PeerId,
        models: Option<Learned>,
    ) -> Participant {
        let [a, b, c, d, e, f, g, h, ..] = me.0;
        let seed = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
        Participant::seeded(task, rows, floor, me, models, seed)
    }

    /// The same with draws from this seed. It has to be secret and new: whoever knows it can subtract the noise from the models.
    pub fn seeded(
        task: Task,
        (rows, notes): (Rows, Vec<String>),
        floor: Floor,
        me: PeerId,
        models: Option<Learned>,
        seed: u64,
    ) -> Participant {
        let Terms {
            label_range: [lowest, highest],
            limits,
            learner,
            step_rows,
            ..
        } = &task.terms;
        let few = (1..floor.rows_least as usize).contains(&rows.len());
        let trouble = few.then(|| {
            let (have, least) = (rows.len(), floor.rows_least);
            format!(
                "{have} rows are too few: this peer passes models on, and learns from no fewer than {least} rows, since \
                 single rows could be recovered from its models (--min-rows)"
            )
        });
        let merging = Merging {
            partner: Partner::OwnNewest,
            weighting: Weighting::Mean,
        };
        let terms = PeerTerms {
            learner: learner.clone(),
            rule: Rule {
                walk: Walk::MergeUpdate,
                merging,
            },
            limits: *limits,
            rows_most: (*step_rows).max(floor.rows_least),
            rows_least: floor.rows_least,
        };
        let mut peer = GossipPeer::new(terms, rows.clone(), [*lowest, *highest], seed);
        if floor.noise > 0.0 {
            peer = peer.blurring(Noise::of_length(floor.noise));
        }
        if let Some(models) = models {
            peer = peer.going_on_from(models);
        }
        Participant {
            task,
            me,
            floor,
            rows,
            notes,
            learner: Machine(peer),
            partners: BTreeMap::new(),
            round: 0,
            rounds: 0,
            curve: Vec::new(),
            trouble,
        }
    }

    /// The task.
    pub fn task(&self) -> &Task {
        &self.task
    }

    /// Takes note of whether a linked peer takes part too.
    pub fn partner(&mut self, peer: PeerId, takes_part: bool) {
        match takes_part {
            true => _ = self.partners.entry(peer).or_default(),
            false => _ = self.partners.remove(&peer),
        }
    }

    pub(crate) fn has_partner(&self, peer: PeerId) -> bool {
        self.partners.contains_key(&peer)
    }

    /// Whether a round is to begin at this time.
    pub fn is_due(&self, unix_ms: u64) -> bool {
        self.task.round_at(unix_ms) > self.round
    }

    /// Begins the round of this time, if it has not begun, and returns the models to send.
    pub fn round(
        &mut self,
        linked: &BTreeSet<PeerId>,
        around: &Epoch,
        unix_ms: u64,
    ) -> Vec<(PeerId, Model)> {
        let round = self.task.round_at(unix_ms);
        if round <= self.round {
            return Vec::new();
        }
        self.round = round;
        self.partners.retain(|peer, _| linked.contains(peer));
        self.learner.0.link(self.partners.keys().map(name));
        let among = self.partners.len();
        let drawn = self.partners.keys().filter(|to| {
            let way = (self.me, **to);
            is_drawn(around, (self.task.name, round), way, (PARTNERS, among))
        });
        let drawn: BTreeMap<PeerName, PeerId> = drawn.map(|to| (name(to), *to)).collect();
        let receivers: Vec<PeerName> = drawn.keys().copied().collect();
        let number = u32::try_from(round).unwrap_or(u32::MAX);
        self.learner.0.round_with(number, &receivers);
        for (sender, counted) in self.learner.0.verdicts().unwrap_or_default() {
            if let Some((_, heard)) = self
                .partners
                .iter_mut()
                .find(|(peer, _)| name(peer) == *sender)
            {
                heard.accepted += u64::from(*counted);
                heard.refused += u64::from(!counted);
            }
        }
        self.rounds += 1;
        if is_measured(self.rounds) {
            self.curve.push(self.measure());
        }
        let mut models = Vec::new();
        while let Some((to, Message { kind, age, weights })) = self.learner.0.poll() {
            if let Some(to) = drawn.get(&to) {
                let model = Model {
                    task: self.task.name,
                    round,
                    kind,
                    age,
                    weights,
                };
                models.push((*to, model));
            }
        }
        models
    }

    /// Takes a model of another peer in, if it may send one now and the model fits.
    pub fn receive(&mut self, from: PeerId, model: Model, around: &Epoch, unix_ms: u64) {
        let among = self.partners.len();
        let Some(heard) = self.partners.get_mut(&from) else {
            return;
        };
        let now = self.task.round_at(unix_ms);
        let slack = CLOCK_ROUNDS.max(CLOCK_MS / self.task.terms.round_ms);
        let last = &mut heard.rounds[usize::from(model.kind == Kind::Global)];
        let way = (from, self.me);
        // The sender may know of fewer partners, and draws more often then.
        let odds = (2 * PARTNERS, among);
        let in_turn = model.round.abs_diff(now) <= slack
            && last.is_none_or(|last| last < model.round)
            && is_drawn(around, (self.task.name, model.round), way, odds);
        if !in_turn {
            heard.refused += 1;
            return;
        }
        *last = Some(model.round);
        let waits = model.kind == Kind::Global && self.learner.0.verdicts().is_some();
        let message = Message {
            kind: model.kind,
            age: model.age,
            weights: model.weights,
        };
        match self.learner.0.receive(name(&from), message) {
            Ok(()) => heard.accepted += u64::from(!waits),
            Err(_) => heard.refused += 1,
        }
    }

    /// Its models, to be saved.
    pub fn learned(&self) -> Learned {
        self.learner.0.learned()
    }

    /// One of its models.
    pub fn model(&self, kind: Kind) -> &[f32] {
        self.learner.0.model(kind).0
    }

    /// The request to the owner of the model, if only it can read the model.
    pub fn request(&mut self) -> Option<&Request> {
        self.learner.0.request()
    }

    /// Takes the answer to a [request](Participant::request) in.
    ///
    /// # Errors
    /// When it does not fit; then the request stays open.
    pub fn answer(&mut self, done: Done) -> Result<(), WrongAnswer> {
        self.learner.0.answer(done)
    }

    /// The errors of both models on the own rows.
    fn measure(&self) -> Point {
        let (learner, labels) = (&self.task.terms.learner, self.task.terms.labels);
        let count = self.rows.len().min(JUDGED_ROWS);
        let losses = self.learner.0.losses().map(|losses| losses.map(f64::from));
        let error = |kind| {
            if let Some([local, global]) = losses {
                return Some(if kind == Kind::Local { local } else { global });
            }
            let (weights, _) = self.learner.0.model(kind);
            let miss = |row| {
                labels.miss(
                    learner.predict(weights, self.rows.row(row)),
                    self.rows.label(row),
                )
            };
            let mean = (0..count).map(miss).sum::<f64>() / count as f64;
            (count > 0).then(|| match labels {
                Labels::Regression => mean.sqrt(),
                _ => mean,
            })
        };
        Point {
            round: self.round,
            local_error: error(Kind::Local),
            global_error: error(Kind::Global),
            local_age: self.learner.0.model(Kind::Local).1,
            global_age: self.learner.0.model(Kind::Global).1,
        }
    }

    /// Its state.
    pub fn progress(&self) -> Progress {
        let terms = &self.task.terms;
        let partners = self.partners.iter().map(|(peer, heard)| PartnerStatus {
            peer: peer.to_string(),
            accepted: heard.accepted,
            refused: heard.refused,
        });
        let unit = match terms.labels {
            _ if terms.is_own() => "mean loss",
            Labels::Regression => "root mean squared error",
            _ => "share of wrong labels",
        };
        Progress {
            task: self.task.name.to_string(),
            label: terms.encoder.label().to_owned(),
            author: self.task.author.to_string(),
            round: self.round,
            round_ms: terms.round_ms,
            rows: self.rows.len().max(self.learner.0.owner_rows() as usize),
            rows_least: self.floor.rows_least,
            noise_ratio: self.floor.noise,
            parameters: terms.learner.parameters(),
            classes: terms.classes.clone(),
            notes: self.notes.clone(),
            error_unit: unit.to_owned(),
            now: self.measure(),
            curve: self.curve.clone(),
            partners: partners.collect(),
            trouble: self.trouble.clone(),
        }
    }

    /// Asks both models.
    ///
    /// # Errors
    /// When the question names a column or a category that the task does not have.
    pub fn ask(&self, question: &BTreeMap<String, String>) -> Result<Answer, DataError> {
        let terms = &self.task.terms;
        let encoded = terms.encoder.encode(question)?;
        let label = terms.encoder.label();
        let logarithm = label
            .strip_prefix("log10(")
            .and_then(|rest| rest.strip_suffix(')'));
        let answer = |kind| {
            let (weights, _) = self.learner.0.model(kind);
            let said = terms.learner.predict(weights, Row::Dense(&encoded.row));
            let class = match terms.labels {
                Labels::Regression => None,
                Labels::Binary => terms.classes.get(usize::from(said > 0.0)),
                Labels::MultiClass { .. } => terms.classes.get(said as usize),
            };
            match (class, logarithm) {
                (Some(class), _) => class.clone(),
                (None, Some(_)) => significant(10f64.powf(said.into())),
                (None, None) => significant(said.into()),
            }
        };
        Ok(Answer {
            label: logarithm.unwrap_or(label).to_owned(),
            like_me: answer(Kind::Local),
            everybody: answer(Kind::Global),
            assumed: encoded.assumed,
        })
    }
}

/// A peer's name for the learning machine: the beginning of its key.
fn name(peer: &PeerId) -> PeerName {
    let [a, b, c, d, e, f, g, h, ..] = peer.0;
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

/// A number with four digits that mean something.
fn significant(value: f64) -> String {
    let digits = value.abs().max(1e-9).log10().floor() as i32;
    match 3 - digits {
        0.. => format!("{value:.*}", (3 - digits) as usize),
        _ => {
            let unit = 10f64.powi(digits - 3);
            format!("{:.0}", (value / unit).round() * unit)
        }
    }
}
