//! A learning task: all that its peers agree on, as a text that its author signed.
//!
//! It holds data only: how the columns of a table become features, which model is learned, and bounds for what others
//! send. Its name is a hash of that, so blanks and line ends may change on the way, and nothing else.

use hamlet_consensus::{
    hash::{hex, unhex},
    identity::{Signature, Statement},
    wire,
};
use hamlet_gossip_learning::{
    Dataset, Rows, Task as Labels,
    data::{DataError, Encoder, Prepared, Recipe, Source},
    model::{Foreign, Learner, Model},
    plan::Plan,
    protocol::Limits,
    random,
};
use hamlet_overlay::{
    base::{
        hash::{Domain, Hash},
        identity::{Ed25519Verifier, PeerId, Signer, Verifier},
    },
    network::genesis::Network,
};
use serde::{Deserialize, Serialize};
use std::{fmt, str::FromStr, time::Duration};

/// The newest format of the text.
const FORMAT: u32 = 1;
/// The purpose of the signature.
const DOMAIN: &str = "hamlet v1 task";
/// The longest text, in bytes.
pub const MAX_TEXT_BYTES: usize = 1 << 20;
/// The most parameters of a model: a message holds a whole one.
pub const MAX_PARAMETERS: usize = 1 << 16;
/// Peers that a model goes to in a round, on average.
pub const PARTNERS: usize = 2;
/// The fewest rows that a peer learns from in a step, unless it says otherwise.
pub const ROWS_LEAST: u32 = 10;
/// By how much a model of the user's own may be older than it could be.
const AGE_SLACK: u32 = 1000;
/// The share of a stream's rate that learning may take.
const BUDGET: f64 = 0.05;
/// The rate of a stream if none is known, in bits per second.
const STREAM_BITS_PER_S: u64 = 1_000_000;
/// Bytes around a model in a message, and the models that a peer sends to each partner.
const AROUND_BYTES: usize = 64;
const MODELS: usize = 2;

/// The agreement between the peers of a task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Terms {
    /// When the first round began, in milliseconds since 1970.
    pub began_unix_ms: u64,
    /// How long a round lasts.
    pub round_ms: u64,
    /// The rows that a peer learns from in a step.
    pub step_rows: u32,
    /// The kind of labels.
    pub labels: Labels,
    /// The names of the classes.
    pub classes: Vec<String>,
    /// The lowest and the highest label.
    pub label_range: [f32; 2],
    /// Bounds beyond which models are refused.
    pub limits: Limits,
    /// The model.
    pub learner: Learner,
    /// How tables become features.
    pub encoder: Encoder,
}

/// The choices for a new task.
#[derive(Clone, Copy, Debug)]
pub struct NewTask<'a> {
    /// The column to learn, or `log10(COLUMN)`.
    pub label: &'a str,
    /// The model, as [`Plan::model`] has it.
    pub model: Option<&'a str>,
    /// Columns to leave out.
    pub without: &'a [String],
    /// How long a round lasts, in seconds, if not as long as the budget of the models asks for.
    pub round: Option<f64>,
}

/// A model that only its owner can read, for a new task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Own {
    /// The name of what it predicts.
    pub label: String,
    /// The names of the classes, in the order of the model's outputs; none for a regression.
    #[serde(default)]
    pub classes: Vec<String>,
    /// The parameters that all peers start from.
    pub start: Vec<f32>,
    /// The largest norm of an honest model's parameters.
    pub norm_max: f32,
    /// How long a round lasts, in seconds, if not as long as the budget of the models asks for.
    #[serde(default)]
    pub round_s: Option<f64>,
}

/// A task of one network, signed by its author.
#[derive(Clone, Debug, PartialEq)]
pub struct Task {
    /// Its name.
    pub name: Hash,
    /// The peer that wrote it.
    pub author: PeerId,
    /// Its terms.
    pub terms: Terms,
    signature: Signature,
    network: Hash,
}

/// The text of a task.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    format: u32,
    network: String,
    author: String,
    signature: String,
    terms: Terms,
}

/// A text that is no task, or none for this network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TaskError {
    /// It is something else, or was changed.
    #[error("invalid learning task: {0}. `hamlet learn new` makes one")]
    NotATask(String),
    /// It belongs to another network.
    #[error(
        "this task belongs to network {theirs}, and this node to {ours}: ask for one of its own network"
    )]
    Foreign {
        /// The task's network.
        theirs: String,
        /// The node's.
        ours: String,
    },
    /// The task that was asked for is invalid.
    #[error("{0}")]
    Wish(String),
    /// A table is none, or does not fit the task.
    #[error(transparent)]
    Data(#[from] DataError),
    /// It was changed after it was signed.
    #[error(
        "the signature of this task is wrong: it was changed on the way. Get it again from its author"
    )]
    Forged,
}

impl Task {
    /// A task to learn from tables like this one.
    ///
    /// # Errors
    /// When the table has no such label or nothing to learn from, or the model does not fit.
    pub fn of(
        survey: &Source,
        wish: &NewTask<'_>,
        now_unix_ms: u64,
        network: &Network,
        signer: &dyn Signer,
    ) -> Result<Task, TaskError> {
        let recipe = Recipe {
            label: wish.label.to_owned(),
            by: None,
            drop: wish.without.to_vec(),
            scaled: true,
            intercept: true,
            test_share: 0.0,
            seed: 1,
        };
        let Prepared { data, encoder, .. } = survey.prepare(&recipe)?;
        let wished = (wish.model, wish.round);
        let terms = Terms::of(&data, encoder, wished, now_unix_ms, network)?;
        Task::sign(terms, network, signer)
    }

    /// A task of these terms.
    ///
    /// # Errors
    /// When they contradict each other, or their text is too long.
    pub fn sign(terms: Terms, network: &Network, signer: &dyn Signer) -> Result<Task, TaskError> {
        terms.check().map_err(TaskError::Wish)?;
        let text = wire::encode(&terms);
        let task = Task {
            name: name(network.id(), signer.id(), &text),
            author: signer.id(),
            signature: signer.sign(statement(network.id(), &text)),
            network: network.id(),
            terms,
        };
        match task.text().len() <= MAX_TEXT_BYTES {
            true => Ok(task),
            false => Err(TaskError::Wish(
                "this takes too many columns, categories or parameters to describe: leave some out"
                    .to_owned(),
            )),
        }
    }

    /// Reads the text of a task for this network.
    ///
    /// # Errors
    /// When it is no task, was changed, or belongs to another network.
    pub fn read(text: &str, network: Hash) -> Result<Task, TaskError> {
        let no_task = |problem: &dyn fmt::Display| TaskError::NotATask(problem.to_string());
        if text.len() > MAX_TEXT_BYTES {
            return Err(no_task(&format!(
                "it is longer than {MAX_TEXT_BYTES} bytes"
            )));
        }
        let File {
            format,
            network: theirs,
            author,
            signature,
            terms,
        } = toml::from_str(text).map_err(|error| no_task(&error.message()))?;
        if format != FORMAT {
            let problem = format!("its format is {format}, and this program knows {FORMAT}");
            return Err(no_task(&problem));
        }
        if unhex(&theirs) != Some(network.0) {
            let ours = network.to_string();
            return Err(TaskError::Foreign { theirs, ours });
        }
        let author = PeerId::from_str(&author).map_err(|error| no_task(&error))?;
        let signature = unhex(&signature).map(Signature).ok_or(TaskError::Forged)?;
        terms.check().map_err(|problem| no_task(&problem))?;
        let bytes = wire::encode(&terms);
        match Ed25519Verifier.verify(author, statement(network, &bytes), &signature) {
            true => Ok(Task {
                name: name(network, author, &bytes),
                author,
                terms,
                signature,
                network,
            }),
            false => Err(TaskError::Forged),
        }
    }

    /// Its text.
    pub fn text(&self) -> String {
        let file = File {
            format: FORMAT,
            network: self.network.to_string(),
            author: self.author.to_string(),
            signature: hex(&self.signature.0),
            terms: self.terms.clone(),
        };
        // Everything in it has a form in TOML.
        let text = toml::to_string(&file).unwrap_or_default();
        format!(
            "# A learning task for `hamlet learn join`. It is signed: what is changed makes it useless.\n{text}"
        )
    }

    /// The number of the round at this time.
    pub fn round_at(&self, unix_ms: u64) -> u64 {
        unix_ms.saturating_sub(self.terms.began_unix_ms) / self.terms.round_ms
    }

    /// Lines for people: what the text tells about the table that it was made from.
    pub fn reveals(&self) -> Vec<String> {
        let Terms {
            encoder,
            label_range: [lowest, highest],
            classes,
            ..
        } = &self.terms;
        let (numbers, categories) = encoder.columns();
        let mut lines = Vec::new();
        if !numbers.is_empty() {
            lines.push(format!("mean and deviation of {}", numbers.join(", ")));
        }
        for (column, names) in categories {
            lines.push(format!(
                "shares and names of the categories of {column}: {}",
                names.join(", ")
            ));
        }
        lines.push(match classes.is_empty() {
            true => format!("{}: from {lowest} to {highest}", encoder.label()),
            false => format!("the classes of {}: {}", encoder.label(), classes.join(", ")),
        });
        lines
    }
}

impl Terms {
    /// Terms to learn from rows like these, with a [model](NewTask::model) and the length of a [round](NewTask::round) if
    /// one is given.
    ///
    /// # Errors
    /// When the rows have no named columns, or the model does not fit.
    pub fn of(
        data: &Dataset,
        encoder: Option<Encoder>,
        (model, round): (Option<&str>, Option<f64>),
        now_unix_ms: u64,
        network: &Network,
    ) -> Result<Terms, TaskError> {
        let wrong = |error: &dyn fmt::Display| TaskError::Wish(error.to_string());
        let encoder = encoder.ok_or_else(|| {
            wrong(&"a LIBSVM file has no columns to describe: take a table with named columns")
        })?;
        let plan = Plan {
            model,
            ..Plan::default()
        };
        let learner = plan.learner(data, 1).map_err(|error| wrong(&error))?;
        let settings = plan
            .settings(learner.clone(), 1)
            .map_err(|error| wrong(&error))?;
        let labels = data.train.labels().iter().copied();
        let lowest = labels.clone().fold(f32::INFINITY, f32::min);
        let highest = labels.fold(f32::NEG_INFINITY, f32::max);
        Ok(Terms {
            began_unix_ms: now_unix_ms,
            round_ms: round_ms(round, network, &learner),
            step_rows: ROWS_LEAST,
            labels: data.task,
            classes: data.classes.clone(),
            label_range: [lowest, highest],
            limits: settings.limits(data),
            learner,
            encoder: encoder.called("this task"),
        })
    }

    /// Terms for a model that only its owner can read.
    pub fn of_own(own: Own, now_unix_ms: u64, network: &Network) -> Terms {
        let learner = Learner::Foreign(Foreign {
            classifies: !own.classes.is_empty(),
            start: own.start,
            norm_max: own.norm_max,
        });
        let classes = own.classes.len() as u32;
        Terms {
            began_unix_ms: now_unix_ms,
            round_ms: round_ms(own.round_s, network, &learner),
            step_rows: ROWS_LEAST,
            labels: match classes {
                0 => Labels::Regression,
                2 => Labels::Binary,
                _ => Labels::MultiClass { classes },
            },
            classes: own.classes,
            label_range: [0.0, classes.saturating_sub(1) as f32],
            limits: Limits {
                norm_max: own.norm_max,
                age_slack: AGE_SLACK,
            },
            learner,
            encoder: Encoder::without_columns(&own.label),
        }
    }

    /// The rows of a table with these columns, in random order, and notes for people about what was left out.
    ///
    /// # Errors
    /// When the table does not fit.
    pub fn rows(&self, table: &Source, name: &str) -> Result<(Rows, Vec<String>), TaskError> {
        match table {
            _ if self.is_own() => Err(TaskError::Wish(
                "only its owner can read this task's model: take part from Python, `hamlet.join`"
                    .to_owned(),
            )),
            Source::Table(table) => {
                let (rows, notes) = self.encoder.rows(table, self.labels, &self.classes)?;
                Ok((shuffled(&rows), notes))
            }
            Source::Sparse(_) => Err(TaskError::Wish(format!(
                "{name}: a LIBSVM file has no named columns"
            ))),
        }
    }

    /// Whether only the model's owner can read it.
    pub fn is_own(&self) -> bool {
        matches!(self.learner, Learner::Foreign(_))
    }

    /// Whether a peer can live with them, whoever wrote them.
    fn check(&self) -> Result<(), String> {
        let features = self.encoder.names().len();
        let fits = match &self.learner {
            Learner::Linear(linear) => {
                linear.features == features && !matches!(self.labels, Labels::MultiClass { .. })
            }
            Learner::OneVsRest(each) => {
                let classes = each.classes;
                each.linear.features == features && self.labels == Labels::MultiClass { classes }
            }
            Learner::Perceptron(network) => {
                network.task == self.labels && network.features == features && network.is_sound()
            }
            Learner::Foreign(own) => {
                features == 0
                    && own.classifies == (self.labels != Labels::Regression)
                    && own.start.iter().all(|number| number.is_finite())
            }
            Learner::KMeans(_) => false,
        };
        // Only where the columns fit is their number bounded by the length of the text.
        let parameters = if fits { self.learner.parameters() } else { 0 };
        let classes = match self.labels {
            Labels::Regression => 0,
            Labels::Binary => 2,
            Labels::MultiClass { classes } => classes as usize,
        };
        let [lowest, highest] = self.label_range;
        let rules = [
            (self.encoder.is_sound(), "its columns contradict each other"),
            (fits, "its model does not fit its columns and labels"),
            (
                (1..=MAX_PARAMETERS).contains(&parameters),
                "its model has too many parameters, or none: a message holds 1 to 65,536",
            ),
            (
                self.classes.len() == classes,
                "its classes do not fit its labels",
            ),
            (
                (200..=86_400_000).contains(&self.round_ms),
                "a round lasts from 200 ms to a day",
            ),
            (
                (1..=10_000).contains(&self.step_rows),
                "a step takes 1 to 10,000 rows",
            ),
            (
                lowest.is_finite() && highest.is_finite() && lowest <= highest,
                "its labels have no range",
            ),
            (
                self.limits.norm_max.is_finite() && self.limits.norm_max > 0.0,
                "its models have no bound",
            ),
        ];
        match rules.iter().find(|(holds, _)| !holds) {
            Some((_, problem)) => Err((*problem).to_owned()),
            None => Ok(()),
        }
    }
}

/// These dense rows in another order. A peer learns from a few at a time, and files are often sorted by their labels.
fn shuffled(rows: &Rows) -> Rows {
    let mut order: Vec<usize> = (0..rows.len()).collect();
    random::shuffle(&mut random::stream(1, 0), &mut order);
    let mut shuffled = Rows::dense(rows.features());
    for row in order {
        shuffled.push(rows.row(row), rows.label(row));
    }
    shuffled
}

/// How long a round lasts, in milliseconds: as requested, or long enough that models take no more than their share of a
/// stream's rate.
fn round_ms(wished_s: Option<f64>, network: &Network, learner: &Learner) -> u64 {
    match wished_s {
        Some(seconds) => (1e3 * seconds) as u64,
        None => round(network, learner.parameters()).as_millis() as u64,
    }
}

fn round(network: &Network, parameters: usize) -> Duration {
    let rates = network.publishers().iter().map(|one| one.max_bits_per_s);
    // A publisher that was removed has a rate of 0.
    let lowest = rates.filter(|rate| *rate > 0).min();
    let rate = lowest.unwrap_or(u64::MAX).min(STREAM_BITS_PER_S);
    let bytes = PARTNERS * MODELS * (4 * parameters + AROUND_BYTES);
    let seconds = bytes as f64 * 8.0 / (BUDGET * rate as f64);
    Duration::from_secs_f64(seconds.clamp(1.0, 86_400.0))
}

fn name(network: Hash, author: PeerId, terms: &[u8]) -> Hash {
    Domain::Task.hash(&[&network.0, &author.0, terms])
}

fn statement(network: Hash, text: &[u8]) -> Statement<'_> {
    Statement {
        domain: DOMAIN,
        network,
        text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn terms() -> Terms {
        let rows: String = (0..30)
            .map(|i| format!("{i},{},{}\n", ["a", "b", "c"][i % 3], i * i))
            .collect();
        let survey = hamlet_gossip_learning::data::Reading::default()
            .read("survey", format!("age,kind,pay\n{rows}").as_bytes())
            .unwrap();
        let recipe = Recipe {
            label: "pay".to_owned(),
            by: None,
            drop: Vec::new(),
            scaled: true,
            intercept: true,
            test_share: 0.0,
            seed: 1,
        };
        let prepared = survey.prepare(&recipe).unwrap();
        let plan = Plan::default();
        let learner = plan.learner(&prepared.data, 1).unwrap();
        Terms {
            began_unix_ms: 0,
            round_ms: 1000,
            step_rows: 10,
            labels: prepared.data.task,
            classes: prepared.data.classes.clone(),
            label_range: [0.0, 841.0],
            limits: plan
                .settings(learner.clone(), 1)
                .unwrap()
                .limits(&prepared.data),
            learner,
            encoder: prepared.encoder.unwrap(),
        }
    }

    #[test]
    fn the_first_rows_of_a_sorted_table_come_from_all_of_it() {
        let lines: String = (0..100)
            .map(|i| format!("{i},{},{i}\n", ["a", "b", "c"][i % 3]))
            .collect();
        let table = hamlet_gossip_learning::data::Reading::default()
            .read("mine", format!("age,kind,pay\n{lines}").as_bytes())
            .unwrap();
        let (rows, _) = terms().rows(&table, "mine").unwrap();
        let first = &rows.labels()[..20];
        assert!(first.iter().any(|pay| *pay < 30.0) && first.iter().any(|pay| *pay > 70.0));
        assert_eq!(rows.labels().iter().sum::<f32>(), 4950.0);
    }

    #[test]
    fn terms_that_contradict_themselves_are_refused_whoever_signed_them() {
        let text = toml::to_string(&terms()).unwrap();
        let check = |text: &str| toml::from_str::<Terms>(text).unwrap().check();
        assert_eq!(check(&text), Ok(()));
        // Without the scale of a category, rows would be shorter than the model expects.
        let last = text.rfind("[[encoder.columns.scale]]").unwrap();
        assert!(check(&text[..last]).unwrap_err().starts_with("its columns"));
        for (from, to, problem) in [
            (
                "features = 5",
                "features = 9223372036854775807",
                "its model does not fit",
            ),
            ("round_ms = 1000", "round_ms = 0", "a round lasts"),
        ] {
            let forged = text.replace(from, to);
            assert_ne!(forged, text, "{from}");
            let refused = check(&forged).unwrap_err();
            assert!(refused.starts_with(problem), "{refused}");
        }
    }
}
