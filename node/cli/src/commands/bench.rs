//! `hamlet bench`

use super::{logs, output};
use crate::bench::{churn, playback, topics};
use clap::Subcommand;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_peer::config::{ConfigFile, LogSettings};
use serde::Serialize;
use std::{
    fmt::Display,
    path::{Path, PathBuf},
};

/// Measure what viewers and writers see
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// Measure how soon, how late and how steadily Chromium shows a stream
    ///
    /// For each share of silent peers, runs a demonstration network, opens its page while the stream is running, and then plays the stream
    /// with each playout delay in turn.
    Playback {
        #[command(flatten)]
        options: playback::Options,
        /// Write the result as JSON to this file; - is standard output
        #[arg(long, value_name = "FILE")]
        json: Option<PathBuf>,
    },
    /// Measure how a video plays on while peers are killed and replaced
    ///
    /// Each peer is a process of its own. New ones know the addresses of three others and nothing else. Exits with 0 only if, at the end,
    /// every peer has a place in a cluster, missed no segment after its first ten seconds, played every byte as published, and never stalled
    /// for more than a second; or, with --on-time, if that share of the segments reached honest viewers within 1.5 s.
    Churn {
        #[command(flatten)]
        options: churn::Options,
        /// Write the result as JSON to this file; - is standard output
        #[arg(long, value_name = "FILE")]
        json: Option<PathBuf>,
    },
    /// Measure how fast topics are, and what they keep under faults
    ///
    /// Runs nodes as processes on this machine, with a block interval of 100 ms. Exits with 0 only if Hamlet lost, doubled and moved nothing.
    Topics {
        #[command(flatten)]
        options: topics::Options,
        /// Write the result as JSON to this file; - is standard output
        #[arg(long, value_name = "FILE")]
        json: Option<PathBuf>,
    },
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    logs::begin(log, &ConfigFile::default());
    match command {
        Command::Playback { options, json } => {
            let figures = playback::measure(options).await?;
            write(&figures, json.as_deref())
        }
        Command::Topics { options, json } => tokio::select! {
            figures = topics::measure(options) => {
                let figures = figures?;
                write(&figures, json.as_deref())?;
                figures.verdict()
            }
            _ = signals::interrupted() => Ok(()),
        },
        Command::Churn { options, json } => {
            let figures = churn::measure(options).await?;
            write(&figures, json.as_deref())?;
            match figures.passed(options) {
                true => Ok(()),
                false => Err(Failure::new(
                    Kind::Failed,
                    "the video did not keep playing at every peer",
                )),
            }
        }
    }
}

fn write(figures: &(impl Serialize + Display), json: Option<&Path>) -> Result<(), Failure> {
    match json {
        Some(path) => {
            eprint!("{figures}");
            output::json(path, figures)
        }
        None => output::print(&figures.to_string()),
    }
}
