//! Options as Python hands them over, and errors that name its arguments.

use hamlet_gossip_learning::{
    Task,
    arena::{self, Arena, Clock, Latencies, Trigger},
    plan::{self, Plan, PlanError},
};
use pyo3::{exceptions::PyValueError, prelude::*};

/// The wishes of a run, by the names of [`Plan`].
#[derive(Default, FromPyObject)]
#[pyo3(from_item_all)]
pub struct Options {
    pub model: Option<String>,
    pub merge: Option<String>,
    pub partner: Option<String>,
    pub weight: Option<String>,
    pub parts: Option<usize>,
    pub cache: Option<usize>,
    pub sampler: Option<String>,
    pub tokens: Option<String>,
    pub pass_through: Option<bool>,
    pub message_loss: Option<f64>,
    pub delay: Option<String>,
    pub churn: Option<String>,
    pub byzantine: Option<f64>,
    pub attack: Option<String>,
    pub defence: Option<String>,
    pub defence_models: Option<usize>,
    /// The Byzantine peers, in place of a share.
    pub byzantine_peers: Option<Vec<u32>>,
    pub attack_strength: Option<f32>,
    /// The share of Byzantine peers that a classic defence assumes.
    pub defence_share: Option<f64>,
    pub algorithm: String,
    /// For an algorithm of the user's own: whether its peers take a step on arrival.
    pub on_arrival: Option<bool>,
    pub participation: Option<f64>,
    pub buffer_size: Option<usize>,
    pub server_lr: Option<f32>,
    pub train_first: Option<bool>,
    pub compression: Option<String>,
    /// The sizes of a network's parameters.
    pub tensors: Vec<usize>,
}

/// How fast peers are (`hamlet/clock.py`).
#[derive(FromPyObject)]
pub struct Speeds {
    work_s: Vec<f64>,
    rows: Vec<f64>,
    bits_per_s: Vec<f64>,
    server_bits_per_s: f64,
    deadline_s: Option<f64>,
    is_asynchronous: bool,
    round_s: Option<f64>,
    until_s: Option<f64>,
    staleness: String,
    attack_pace: f64,
}

impl Speeds {
    /// The same for the library.
    pub fn clock(self, delays_s: Option<Latencies>) -> PyResult<Clock> {
        Ok(Clock {
            work_s: self.work_s,
            rows: self.rows,
            bits_per_s: self.bits_per_s,
            server_bits_per_s: self.server_bits_per_s,
            delays_s,
            deadline_s: self.deadline_s,
            is_asynchronous: self.is_asynchronous,
            round_s: self.round_s,
            until_s: self.until_s,
            staleness: plan::staleness(&self.staleness).map_err(|problem| explain(&problem))?,
            attack_pace: self.attack_pace,
        })
    }
}

impl Options {
    /// Sets what the settings have no place for.
    pub fn tune(&self, arena: &mut Arena) -> PyResult<()> {
        let wrong = |name: &str, problem| PyValueError::new_err(format!("{name}: {problem}"));
        (self.plan(false).apply(arena)).map_err(|problem| explain(&problem))?;
        if let Some(peers) = &self.byzantine_peers {
            arena
                .corrupt(peers)
                .map_err(|problem| wrong("byzantine", problem))?;
        }
        if let Some(strength) = self.attack_strength {
            let set = arena.set_attack_strength(strength);
            set.map_err(|problem| wrong("attack_strength", problem))?;
        }
        if let Some(share) = self.defence_share {
            arena.assume_byzantine(share);
        }
        Ok(())
    }

    /// The algorithm and its compression.
    pub fn of_arena(&self) -> PyResult<arena::Options> {
        let buffer = (self.buffer_size, self.server_lr);
        let algorithm = plan::algorithm(Some(&self.algorithm), self.participation, buffer);
        let algorithm = algorithm.map_err(|problem| explain(&problem))?;
        let compression = self.compression.as_ref().map(|text| {
            let wrong = |problem| PyValueError::new_err(format!("compression={text:?}: {problem}"));
            text.parse().map_err(wrong)
        });
        Ok(arena::Options {
            algorithm,
            trains_first: self.train_first.unwrap_or(false),
            compression: compression.transpose()?,
            tensors: self.tensors.clone(),
            protocol: self.on_arrival.map(|on_arrival| match on_arrival {
                true => Trigger::Arrival,
                false => Trigger::Timer,
            }),
            ..arena::Options::default()
        })
    }

    /// The same for the library.
    pub fn plan(&self, has_graph: bool) -> Plan<'_> {
        Plan {
            model: self.model.as_deref(),
            merge: self.merge.as_deref(),
            partner: self.partner.as_deref(),
            weight: self.weight.as_deref(),
            parts: self.parts,
            cache: self.cache,
            sampler: self.sampler.as_deref(),
            has_graph,
            tokens: self.tokens.as_deref(),
            pass_through: self.pass_through,
            loss: self.message_loss,
            delay: self.delay.as_deref(),
            churn: self.churn.as_deref(),
            byzantine: self.byzantine,
            attack: self.attack.as_deref(),
            defence: self.defence.as_deref(),
            defence_models: self.defence_models,
        }
    }
}

/// The kind of labels: the number of classes, or none for numbers.
#[derive(Clone, Copy, FromPyObject)]
#[pyo3(transparent)]
pub struct Labels(Option<u32>);

impl Labels {
    /// The same for the library.
    pub fn task(self) -> Task {
        match self.0 {
            None => Task::Regression,
            Some(2) => Task::Binary,
            Some(classes) => Task::MultiClass { classes },
        }
    }
}

/// The label that the library has for class number `class`, or for a number.
pub fn label(task: Task, class: f32) -> f32 {
    match task {
        Task::Binary => 2.0 * class - 1.0,
        _ => class,
    }
}

/// The number of the class that a label of the library stands for, or a number.
pub fn class(task: Task, label: f32) -> f32 {
    match task {
        Task::Binary => (label + 1.0) / 2.0,
        _ => label,
    }
}

/// The mistake, with the argument as Python has it.
pub fn explain(problem: &PlanError) -> PyErr {
    let PlanError {
        option,
        text,
        problem,
    } = problem;
    PyValueError::new_err(format!("{option}={text:?}: {problem}"))
}
