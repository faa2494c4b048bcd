//! Programs over topics: each input counts once, whatever is killed.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `settings`, `file` | what a pipe is, and the file that lists several |
//! | `shell` | how a script is run, and which exit codes are failures |
//! | `blame` | whether a failure is the fault of a record, or of an outage |
//! | `program` | one process: a range goes in, records come out |
//! | `crew` | the processes of a pipe, and the state that they keep |
//! | `pipe` | reads a range, has it processed, and appends the output together with state and cursor |

mod blame;
mod crew;
pub mod file;
pub mod pipe;
mod program;
mod settings;
mod shell;

pub use settings::{Options, Pipe};
