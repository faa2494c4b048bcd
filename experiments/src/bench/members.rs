//! The cost of changing the members of a network's clusters, and how long newcomers wait.

use super::finish;
use crate::{Outcome, interrupt};
use clap::Args;
use hamlet_consensus::Model;
use hamlet_overlay::base::duration;
use hamlet_runner::table::columns;
use hamlet_simulator::torture::members::{Setting, measure};
use std::{path::PathBuf, time::Duration};

/// Measures what it costs a network that members of its clusters change, and how long new members wait until they relay.
///
/// Whole peers in four clusters receive a stream, in virtual time, over links of 20 to 100 ms. Either nobody comes or goes, or some
/// members of every cluster are replaced in every epoch of four seconds; under both fault models.
///
/// Example:
///   hamlet-lab bench members --json -
#[derive(Args)]
#[command(verbatim_doc_comment)]
pub struct Arguments {
    /// For how long members change, in seconds of the network's time.
    #[arg(long, value_name = "SECONDS", default_value_t = 40, value_parser = duration::seconds::<u16>(8..=600))]
    seconds: u16,
    /// Write the figures as JSON, `-` for the standard output.
    #[arg(long, value_name = "PATH")]
    json: Option<PathBuf>,
}

/// Runs the benchmark.
pub fn run(arguments: Arguments) -> Outcome {
    interrupt::listen()?;
    let synchrony = Model::Synchrony {
        bound: Duration::from_secs(1),
    };
    let mut rows = Vec::new();
    'all: for model in [Model::PartialSynchrony, synchrony] {
        for (size, replaced) in [(8, 0), (8, 1), (32, 0), (32, 4)] {
            if interrupt::asked() {
                break 'all;
            }
            eprintln!("{:?}, {size} members, {replaced} replaced", model.kind());
            rows.push(measure(Setting {
                clusters: 4,
                size,
                model,
                epoch_ms: 4_000,
                replaced,
                seconds: arguments.seconds,
            })?);
        }
    }
    finish(arguments.json.as_deref(), &rows, &[columns(&rows)?])
}
