//! Attacks and defences that are Python functions (`hamlet/hooks.py`).

use hamlet_gossip_learning::arena::{Forgery, Kind, Meeting};
use numpy::{PyArray1, PyArrayMethods, PyReadonlyArrayDyn};
use pyo3::prelude::*;

/// Calls `function(models, honest, senders, receivers)`, which returns a model for each message.
pub fn attack(function: &Py<PyAny>) -> impl FnMut(Forgery<'_>, &mut [f32]) -> PyResult<()> {
    move |forgery, out| {
        Python::attach(|py| {
            let width = out.len() / forgery.senders.len();
            let shape = [forgery.models.len() / width, width];
            let given = (
                PyArray1::from_slice(py, forgery.models).reshape(shape)?,
                PyArray1::from_slice(py, forgery.honest),
                PyArray1::from_slice(py, forgery.senders),
                PyArray1::from_slice(py, forgery.receivers),
            );
            take(py, &function.call1(py, given)?, out)
        })
    }
}

/// Calls `function(peer, is_local, own, received, senders)`, which returns the merged model.
pub fn defence(function: &Py<PyAny>) -> impl FnMut(Meeting<'_>, &mut [f32]) -> PyResult<()> {
    move |meeting, out| {
        Python::attach(|py| {
            let shape = [meeting.received.len(), out.len()];
            let given = (
                meeting.peer,
                meeting.kind == Kind::Local,
                PyArray1::from_slice(py, meeting.own),
                PyArray1::from_vec(py, meeting.received.concat()).reshape(shape)?,
                PyArray1::from_slice(py, meeting.senders),
            );
            take(py, &function.call1(py, given)?, out)
        })
    }
}

/// Copies an array whose shape the Python half has checked.
fn take(py: Python<'_>, array: &Py<PyAny>, out: &mut [f32]) -> PyResult<()> {
    let array: PyReadonlyArrayDyn<'_, f32> = array.extract(py)?;
    out.copy_from_slice(array.as_slice()?);
    Ok(())
}
