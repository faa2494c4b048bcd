//! The replicated application.

use crate::epoch::{Epoch, EpochConfig, Height};

/// A deterministic state machine, whose state every member holds.
///
/// Members that executed the same commands must be in the same state, down to the bytes of their snapshots.
pub trait Application {
    /// Executes a command and returns its answer; more than [`MAX_OUTCOME_BYTES`](crate::outcome::MAX_OUTCOME_BYTES)
    /// are cut off. An invalid command gets an answer too: it has its place in the log.
    fn execute(&mut self, height: Height, command: &[u8]) -> Vec<u8>;

    /// The whole state.
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the state by that of a snapshot.
    ///
    /// # Errors
    /// If these bytes are no snapshot; then the state is as before. A quorum vouches for every snapshot that comes
    /// here, so this means that members run different programs.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), BadSnapshot>;

    /// Whether a command would change nothing any more, whatever is executed before it. Members drop such commands from
    /// their queues, but not from blocks. This is asked often, so it should be quick; `false` is never wrong.
    fn is_moot(&self, _command: &[u8]) -> bool {
        false
    }

    /// The epochs that follow, once the state says that this one is over; none before. The command that makes it say so
    /// is the last one: later ones are not executed in this epoch.
    fn successors(&self) -> Vec<EpochConfig> {
        Vec::new()
    }

    /// A new epoch begins with this state. From now on there are no successors.
    fn begin(&mut self, _epoch: &Epoch) {}
}

/// Bytes that are no snapshot of this application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid snapshot for this application; do all members run the same version?")]
pub struct BadSnapshot;
