//! Algorithms that are Python classes (`hamlet/driver.py`), and the arithmetic that they ask for.

use crate::world::Stage;
use hamlet_gossip_learning::{
    Row,
    arena::{Envelope, Messages, Protocol},
    model::Learner,
    trainer::{LocalStep, Native, Trainer},
    vector,
};
use numpy::{
    PyArray1, PyArray2, PyArrayMethods, PyReadonlyArray1, PyReadonlyArray2, PyReadwriteArray2,
    PyUntypedArrayMethods,
};
use pyo3::prelude::*;
use std::sync::Arc;

type Numbers<'py> = PyReadonlyArray1<'py, u32>;
/// The rows of messages and the bytes of each; then sender, receiver and row of each message.
type Sent<'py> = (PyReadonlyArray2<'py, f32>, Numbers<'py>, [Numbers<'py>; 3]);

/// Calls a driver, which has checked all that it returns.
pub struct Driver<'a>(pub &'a Py<PyAny>);

impl Protocol for Driver<'_> {
    type Error = PyErr;

    fn step(&mut self, peers: &[u32], links: &[(u32, u32)]) -> PyResult<(Messages, Vec<u32>)> {
        Python::attach(|py| {
            let senders = PyArray1::from_iter(py, links.iter().map(|link| link.0));
            let receivers = PyArray1::from_iter(py, links.iter().map(|link| link.1));
            let given = (PyArray1::from_slice(py, peers), senders, receivers);
            let sent = self.0.call_method1(py, "step", given)?;
            let (rows, bytes, [senders, receivers, places]): Sent<'_> = sent.extract(py)?;
            let ends = senders.as_slice()?.iter().zip(receivers.as_slice()?);
            let envelopes = ends.zip(places.as_slice()?);
            let messages = Messages {
                width: rows.shape()[1],
                rows: rows.to_vec()?,
                envelopes: envelopes
                    .map(|((&from, &to), &row)| Envelope { from, to, row })
                    .collect(),
            };
            Ok((messages, bytes.to_vec()?))
        })
    }

    fn receive(
        &mut self,
        Messages {
            width,
            rows,
            envelopes,
        }: Messages,
    ) -> PyResult<()> {
        Python::attach(|py| {
            let each = |of: fn(&Envelope) -> u32| PyArray1::from_iter(py, envelopes.iter().map(of));
            let shape = [rows.len() / width, width];
            let rows = PyArray1::from_vec(py, rows).reshape(shape)?;
            let given = (
                rows,
                each(|it| it.from),
                each(|it| it.to),
                each(|it| it.row),
            );
            self.0.call_method1(py, "receive", given).map(drop)
        })
    }

    fn show(&mut self, models: &mut [f32], ages: &mut [u32]) -> PyResult<()> {
        Python::attach(|py| {
            let shown = self.0.call_method0(py, "show")?;
            let shown: (PyReadonlyArray2<'_, f32>, Numbers<'_>) = shown.extract(py)?;
            models.copy_from_slice(shown.0.as_slice()?);
            ages.copy_from_slice(shown.1.as_slice()?);
            Ok(())
        })
    }
}

/// Trains models of Hamlet's own while their simulation is taking a round.
#[pyclass(frozen, module = "hamlet._native")]
pub struct NativeTrainer {
    pub stage: Arc<Stage>,
    pub learner: Learner,
}

#[pymethods]
impl NativeTrainer {
    /// Lets the model of each of these peers take a step, in place.
    fn learn(
        &self,
        peers: Numbers<'_>,
        ages: Numbers<'_>,
        mirrored: PyReadonlyArray1<'_, bool>,
        mut models: PyReadwriteArray2<'_, f32>,
    ) -> PyResult<()> {
        let each = peers
            .as_slice()?
            .iter()
            .zip(ages.as_slice()?)
            .zip(mirrored.as_slice()?);
        let steps: Vec<LocalStep> = each
            .map(|((&peer, &age), &mirrored)| LocalStep {
                peer,
                age,
                mirrored,
            })
            .collect();
        Ok(Native::new(&self.learner, self.stage.world()).learn(&steps, models.as_slice_mut()?)?)
    }
}

/// The weighted sums of the `rows` at these `places`: of as many in turn as `counts` says.
#[pyfunction]
pub fn sum_rows<'py>(
    py: Python<'py>,
    rows: PyReadonlyArray2<'_, f32>,
    places: Numbers<'_>,
    weights: PyReadonlyArray1<'_, f32>,
    counts: Numbers<'_>,
) -> PyResult<Bound<'py, PyArray2<f32>>> {
    let (width, rows, counts) = (rows.shape()[1], rows.as_slice()?, counts.as_slice()?);
    let mut terms = places.as_slice()?.iter().zip(weights.as_slice()?);
    let mut sums = vec![0.0; counts.len() * width];
    for (sum, count) in sums.chunks_exact_mut(width).zip(counts) {
        for (place, weight) in terms.by_ref().take(*count as usize) {
            let row = Row::Dense(&rows[*place as usize * width..][..width]);
            vector::shrink_and_add(sum, 0, 1.0, *weight, row);
        }
    }
    PyArray1::from_vec(py, sums).reshape([counts.len(), width])
}
