//! Errors of operations on topics.

use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::topic::Refusal;
use hamlet_peer::driver::Stopped;
use hamlet_topics::{replica::WriteError, store::StoreError};

/// Why something cannot be done with a topic. Each door says it in its own way.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TopicError {
    /// The rules of topics refuse it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// It is too large.
    #[error("{0}")]
    TooLarge(WriteError),
    /// The node or its cluster cannot do it now.
    #[error(transparent)]
    Failed(#[from] Failure),
}

impl From<WriteError> for TopicError {
    fn from(error: WriteError) -> TopicError {
        match error {
            WriteError::Refused(why) => why.into(),
            WriteError::Record(_) | WriteError::TooLarge => TopicError::TooLarge(error),
            WriteError::NoQuorum | WriteError::Undecided => {
                Failure::new(Kind::Unreachable, error).into()
            }
        }
    }
}

impl TopicError {
    /// The same error with its kind.
    pub fn into_failure(self) -> Failure {
        let kind = match self {
            TopicError::Failed(failure) => return failure,
            TopicError::TooLarge(_)
            | TopicError::Refused(Refusal::Name | Refusal::Policy | Refusal::Epoch) => Kind::Input,
            TopicError::Refused(Refusal::Busy) => Kind::Unreachable,
            TopicError::Refused(_) => Kind::Refused,
        };
        Failure::new(kind, self)
    }
}

impl From<Stopped> for TopicError {
    fn from(error: Stopped) -> TopicError {
        Failure::new(Kind::Unreachable, error).into()
    }
}

/// An error of the file of topics, with its kind.
pub fn failure_of_store(error: StoreError) -> Failure {
    match error {
        StoreError::Disk(_) => Failure::new(Kind::Disk, error),
        StoreError::Damaged | StoreError::Format(_) => Failure::new(Kind::Configuration, error),
    }
}
