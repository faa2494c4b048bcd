//! Programs over topics: each input counts once, whatever is killed.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `settings`, `file` | what a pipe is, and the file that lists several |
//! | `program` | one process: a range goes in, records come out |
//! | `crew` | the processes of a pipe, and the state that they keep |
//! | `pipe` | reads a range, has it processed, and appends the output together with state and cursor |

mod crew;
pub mod file;
pub mod pipe;
mod program;
mod settings;

pub use settings::{Options, Pipe};
