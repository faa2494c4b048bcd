//! The error of the library and of commands: a message for people, and a kind for programs.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use std::{fmt, io};

/// The kind of an error, for programs. Each has an exit code of the `hamlet` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Any other failure.
    Failed,
    /// The configuration, genesis, key or data folder is wrong.
    Configuration,
    /// The data folder or a port is in use, this machine does not have the address, or the node is already publishing.
    InUse,
    /// The input is broken, or not in the expected format.
    Input,
    /// The node cannot be reached, or has stopped.
    Unreachable,
    /// The network refuses: not a publisher, not the owner, over the rate, no such stream or topic, or an expired offset.
    Refused,
    /// The disk is full or failing.
    Disk,
}

/// The exit codes, for `--help`.
pub const EXIT_CODES: &str = "\
Exit codes:
  0  done, or stopped by Ctrl-C or SIGTERM
  1  any other failure
  2  the command line is wrong
  3  the configuration, genesis, key or data folder is wrong
  4  in use: the data folder or a port, or the node is already publishing; or this machine does not
     have the address
  5  the input is broken, or not in the expected format
  6  the node cannot be reached, or has stopped
  7  the network refuses: not a publisher, not the owner, over the rate, no such stream, or a peer
     runs another version
  8  the disk is full or failing; try again once there is space";

impl Kind {
    /// The exit code of a command that fails so.
    pub fn exit_code(self) -> u8 {
        match self {
            Kind::Failed => 1,
            Kind::Configuration => 3,
            Kind::InUse => 4,
            Kind::Input => 5,
            Kind::Unreachable => 6,
            Kind::Refused => 7,
            Kind::Disk => 8,
        }
    }
}

/// An error: its kind, and a message that says what happened and what to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// For programs.
    pub kind: Kind,
    /// For people: what happened, where, and what to do.
    pub error: String,
}

impl Failure {
    /// A failure of this kind.
    pub fn new(kind: Kind, error: impl fmt::Display) -> Failure {
        Failure {
            kind,
            error: error.to_string(),
        }
    }
}

/// Converts errors of these types into [`Failure`]s, each with a function that gives its [`Kind`].
#[macro_export]
macro_rules! kinds {
    ($($error:ty => $kind:expr,)*) => {
        $(impl From<$error> for $crate::error::Failure {
            fn from(error: $error) -> Self {
                let kind: fn(&$error) -> $crate::error::Kind = $kind;
                Self::new(kind(&error), error)
            }
        })*
    };
}
pub use kinds;

/// Whether the disk is to blame for an error: it is full, over a quota, read-only, or failing.
pub fn is_disk(error: &io::Error) -> bool {
    /// `EIO`, which has no kind of its own.
    const FAILS: i32 = 5;
    let full = matches!(
        error.kind(),
        io::ErrorKind::StorageFull
            | io::ErrorKind::QuotaExceeded
            | io::ErrorKind::FileTooLarge
            | io::ErrorKind::ReadOnlyFilesystem
    );
    full || cfg!(unix) && error.raw_os_error() == Some(FAILS)
}

/// The kind of a failure with this cause: the disk's, or `else_kind`.
pub fn kind_of(error: &io::Error, else_kind: Kind) -> Kind {
    match is_disk(error) {
        true => Kind::Disk,
        false => else_kind,
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.error)
    }
}

impl std::error::Error for Failure {}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let status = match self.kind {
            Kind::Failed | Kind::Configuration => StatusCode::INTERNAL_SERVER_ERROR,
            Kind::InUse => StatusCode::CONFLICT,
            Kind::Input => StatusCode::UNPROCESSABLE_ENTITY,
            Kind::Unreachable => StatusCode::SERVICE_UNAVAILABLE,
            Kind::Refused => StatusCode::NOT_FOUND,
            Kind::Disk => StatusCode::INSUFFICIENT_STORAGE,
        };
        (status, Json(self)).into_response()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_is_in_the_help() {
        use Kind::*;
        for kind in [
            Failed,
            Configuration,
            InUse,
            Input,
            Unreachable,
            Refused,
            Disk,
        ] {
            let line = format!("\n  {}  ", kind.exit_code());
            assert!(EXIT_CODES.contains(&line), "{kind:?}");
        }
    }
}
