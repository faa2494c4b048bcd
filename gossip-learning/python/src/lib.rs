//! The compiled half of the Python package `hamlet`: it reads options, deals rows, and runs rounds without the
//! interpreter's lock. The Python half (`hamlet/`) prepares arrays and calls it.

mod algorithm;
mod caller;
mod files;
mod hooks;
mod options;
mod simulation;
mod world;

use hamlet_gossip_learning::{Row, data, model::Model, plan::Plan, stored};
use numpy::{PyArray1, PyArray2, PyReadonlyArray2, PyUntypedArrayMethods};
use options::Labels;
use pyo3::prelude::*;

/// The classes or numbers that native models give to the rows of `x`. Each model is a row of `parameters`, and has a row
/// of answers.
#[pyfunction]
fn predict<'py>(
    py: Python<'py>,
    model: &str,
    labels: Labels,
    parameters: PyReadonlyArray2<'py, f32>,
    x: PyReadonlyArray2<'py, f32>,
) -> PyResult<Bound<'py, PyArray2<f32>>> {
    let data = world::without_rows(labels, x.shape()[1]);
    let plan = Plan {
        model: Some(model),
        ..Plan::default()
    };
    let learner = plan.learner(&data, 0);
    let learner = learner.map_err(|problem| options::explain(&problem))?;
    let (width, features) = (parameters.shape()[1], x.shape()[1]);
    let mut answers = Vec::with_capacity(parameters.shape()[0]);
    for weights in parameters.as_slice()?.chunks_exact(width) {
        let rows = x.as_slice()?.chunks_exact(features);
        let labels = rows.map(|row| learner.predict(weights, Row::Dense(row)));
        let classes = labels.map(|label| options::class(data.task, label));
        answers.push(classes.collect());
    }
    Ok(PyArray2::from_vec2(py, &answers)?)
}

/// The order of so many rows under a seed, as `hamlet-lab learn` has it.
#[pyfunction]
fn shuffled_rows(py: Python<'_>, rows: usize, seed: u64) -> Bound<'_, PyArray1<u32>> {
    PyArray1::from_vec(py, data::shuffled_rows(rows, seed))
}

#[pymodule]
fn _native(module: &Bound<'_, PyModule>) -> PyResult<()> {
    module.add("VERSION", env!("CARGO_PKG_VERSION"))?;
    module.add("FORMAT", stored::FORMAT)?;
    module.add_class::<algorithm::NativeTrainer>()?;
    module.add_function(wrap_pyfunction!(algorithm::sum_rows, module)?)?;
    module.add_class::<simulation::Simulation>()?;
    module.add_function(wrap_pyfunction!(files::read_graph, module)?)?;
    module.add_function(wrap_pyfunction!(files::read_pings, module)?)?;
    module.add_function(wrap_pyfunction!(files::read_trace, module)?)?;
    module.add_function(wrap_pyfunction!(shuffled_rows, module)?)?;
    module.add_function(wrap_pyfunction!(predict, module)?)
}
