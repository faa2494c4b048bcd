//! Sessions read from a file.

use hamlet_traces::Availability;

/// A time in which a peer is there, in seconds after the source cut its first segment.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Session {
    /// The peer's index.
    pub peer: u32,
    /// When it comes.
    pub from_s: f64,
    /// When it leaves, if it does.
    pub to_s: Option<f64>,
}

impl From<hamlet_traces::Session> for Session {
    fn from(read: hamlet_traces::Session) -> Session {
        Session {
            peer: read.peer,
            from_s: read.from_s,
            to_s: read.to_s,
        }
    }
}

/// Why a trace cannot be taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{file}{place}: {what}")]
pub struct TraceError {
    file: String,
    place: String,
    what: String,
}

impl TraceError {
    pub(super) fn unreadable(file: &str, error: &std::io::Error) -> TraceError {
        TraceError {
            file: file.to_owned(),
            place: String::new(),
            what: error.to_string(),
        }
    }
}

/// The sessions in a text, of each peer in the order of time.
pub(super) fn parse(file: &str, text: &str) -> Result<Vec<Session>, TraceError> {
    let trace = Availability::parse(text).map_err(|error| TraceError {
        file: file.to_owned(),
        place: error.line.map_or(String::new(), |line| format!(":{line}")),
        what: error.message,
    })?;
    Ok(trace.sessions.into_iter().map(Session::from).collect())
}
