//! Steps, losses and predictions by a Python object, which gets many models in one call.

use crate::options::label;
use hamlet_gossip_learning::{
    Task,
    arena::Kind,
    trainer::{LocalStep, Trainer},
    vector,
};
use numpy::{PyArray1, PyArray2, PyArrayMethods, PyReadonlyArray1, PyReadonlyArray2};
use pyo3::{exceptions::PyValueError, prelude::*};

/// Calls `trainer`, which has the methods `learn`, `losses`, `predict` and `misses` (`hamlet/trainer.py`).
pub struct Caller<'a> {
    pub trainer: &'a Py<PyAny>,
    /// The number of parameters of a model.
    pub width: usize,
    pub task: Task,
    pub round: u32,
    /// The kind of the models that learn.
    pub kind: Kind,
    /// Whether Byzantine peers contribute to merges, so that models may go wrong through no mistake of the user.
    pub has_adversaries: bool,
    /// Whether rows have several labels, so that the trainer tells how far models miss them.
    pub has_many_labels: bool,
    /// The test rows to judge by, if not all.
    pub focus: Option<Vec<u32>>,
}

impl Caller<'_> {
    fn array<'py>(&self, py: Python<'py>, models: &[f32]) -> PyResult<Bound<'py, PyArray2<f32>>> {
        PyArray1::from_slice(py, models).reshape([models.len() / self.width, self.width])
    }
}

impl Trainer for Caller<'_> {
    type Error = PyErr;

    fn turn_to(&mut self, kind: Kind) {
        self.kind = kind;
    }

    fn learn(&mut self, steps: &[LocalStep], models: &mut [f32]) -> PyResult<()> {
        Python::attach(|py| {
            let peers = PyArray1::from_iter(py, steps.iter().map(|step| step.peer));
            let ages = PyArray1::from_iter(py, steps.iter().map(|step| step.age));
            let mirrored = PyArray1::from_iter(py, steps.iter().map(|step| step.mirrored));
            let turn = (self.round, self.kind == Kind::Local);
            let given = (peers, ages, mirrored, self.array(py, models)?, turn);
            let learned = self.trainer.call_method1(py, "learn", given)?;
            let learned: PyReadonlyArray2<'_, f32> = learned.extract(py)?;
            let both = models.chunks_exact_mut(self.width);
            let both = both.zip(learned.as_slice()?.chunks_exact(self.width));
            for (step, (model, learned)) in steps.iter().zip(both) {
                if vector::dot(learned, learned).is_finite() {
                    model.copy_from_slice(learned);
                } else if !self.has_adversaries {
                    let problem = "its step gave parameters that are not finite numbers: take a smaller lr, or scale X";
                    let (round, peer) = (self.round, step.peer);
                    return Err(PyValueError::new_err(format!(
                        "round {round}, peer {peer}: {problem}"
                    )));
                }
            }
            Ok(())
        })
    }

    fn losses(&mut self, peers: &[u32], models: &[f32]) -> PyResult<Vec<f32>> {
        Python::attach(|py| {
            let given = (PyArray1::from_slice(py, peers), self.array(py, models)?);
            let losses = self.trainer.call_method1(py, "losses", given)?;
            let losses: PyReadonlyArray1<'_, f32> = losses.extract(py)?;
            Ok(losses.as_slice()?.to_vec())
        })
    }

    fn focus(&mut self, rows: Option<&[u32]>) -> bool {
        self.focus = rows.map(<[u32]>::to_vec);
        true
    }

    fn predict(&mut self, models: &[f32]) -> PyResult<Vec<f32>> {
        Python::attach(|py| {
            let given = (self.array(py, models)?, &self.focus);
            let labels = self.trainer.call_method1(py, "predict", given)?;
            let labels: PyReadonlyArray2<'_, f32> = labels.extract(py)?;
            let labels = labels.as_slice()?.iter();
            Ok(labels.map(|class| label(self.task, *class)).collect())
        })
    }

    fn misses(&mut self, models: &[f32]) -> PyResult<Option<Vec<f32>>> {
        if !self.has_many_labels {
            return Ok(None);
        }
        Python::attach(|py| {
            let given = (self.array(py, models)?, &self.focus);
            let misses = self.trainer.call_method1(py, "misses", given)?;
            let misses: PyReadonlyArray2<'_, f32> = misses.extract(py)?;
            Ok(Some(misses.as_slice()?.to_vec()))
        })
    }
}
