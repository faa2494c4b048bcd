//! The contents of files that describe a network.

use hamlet_gossip_learning::{graph::format, text};
use hamlet_traces::{Availability, Pings};
use numpy::PyArray2;
use pyo3::{exceptions::PyValueError, prelude::*};

/// The names of the nodes, the edges between their places, and what had to be guessed.
type Edges = (Vec<String>, Vec<(u32, u32)>, Vec<String>);

/// Reads the graph in a file of this name.
#[pyfunction]
pub fn read_graph(name: &str, content: &[u8]) -> PyResult<Edges> {
    let wrong = |problem| PyValueError::new_err(format!("graph: {name}, {problem}"));
    let (graph, mut reading) = format::read(name, content).map_err(wrong)?;
    if reading.directed_links > 0 {
        reading
            .notes
            .push("models cross its directed edges both ways".into());
    }
    Ok((reading.names, graph.edges().collect(), reading.notes))
}

/// A peer's name or number, and from when to when it is online, in seconds.
type Session = (String, f64, f64);

/// Reads the sessions of an availability trace, perhaps by the roles of its `columns`. Says how it was understood, and what had
/// to be guessed.
#[pyfunction]
pub fn read_trace(
    name: &str,
    content: &[u8],
    columns: Vec<(String, String)>,
) -> PyResult<(Vec<Session>, String, Vec<String>)> {
    let trace = parse(&format!("trace: {name}"), content, |text| {
        Availability::parse_columns(text, &columns)
    })?;
    let sessions = trace.sessions.iter().map(|session| {
        let name = trace.names.get(session.peer as usize).cloned();
        let name = name.unwrap_or_else(|| session.peer.to_string());
        (name, session.from_s, session.to_s.unwrap_or(f64::INFINITY))
    });
    Ok((sessions.collect(), trace.reading, trace.warnings))
}

/// The names of the hosts, their round-trip times in milliseconds, and what had to be guessed.
type Matrix<'py> = (Vec<String>, Bound<'py, PyArray2<f64>>, Vec<String>);

/// Reads a ping matrix.
#[pyfunction]
pub fn read_pings<'py>(py: Python<'py>, name: &str, content: &[u8]) -> PyResult<Matrix<'py>> {
    let pings = parse(&format!("pings: {name}"), content, Pings::parse)?;
    Ok((
        pings.hosts,
        PyArray2::from_vec2(py, &pings.round_trip_ms)?,
        pings.warnings,
    ))
}

fn parse<T>(
    place: &str,
    content: &[u8],
    parser: impl FnOnce(&str) -> Result<T, hamlet_traces::Error>,
) -> PyResult<T> {
    let decoded = text::decode(content).map_err(|e| format!("line {}: {}", e.line, e.problem));
    let parsed = decoded.and_then(|decoded| parser(&decoded.text).map_err(|e| e.to_string()));
    parsed.map_err(|problem| PyValueError::new_err(format!("{place}, {problem}")))
}
