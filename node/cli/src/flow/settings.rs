//! The settings of a pipe.

use clap::Args;
use hamlet_broker::framing::Framing;
use hamlet_overlay::topic::{Refusal, is_name};
use hamlet_peer::config::parse_time;
use std::{ffi::OsString, path::PathBuf, time::Duration};

const PROCESSES_MAX: usize = 64;
const TIME_MAX: Duration = Duration::from_secs(7 * 86_400);

/// A program between two topics.
#[derive(Clone, Debug)]
pub struct Pipe {
    pub from: String,
    pub to: String,
    /// Its cursor in `from`.
    pub cursor: String,
    /// The program with its arguments, and the folder in which it runs.
    pub command: Vec<OsString>,
    pub folder: PathBuf,
    pub options: Options,
}

#[derive(Args, Clone, Debug)]
pub struct Options {
    /// Format of what the program reads
    #[arg(long, value_enum, default_value_t)]
    pub format: Framing,
    /// Format of what it prints [default: the same; keyed if that is its state]
    #[arg(long, value_enum, value_name = "FORMAT")]
    pub output: Option<Framing>,
    /// Keep the program running: after each range it reads $HAMLET_MARKER, and has to print that and flush
    #[arg(long)]
    pub stay: bool,
    /// Table of what the program keeps. It begins with the keyed lines in the file $HAMLET_STATE, and appends changes to $HAMLET_CHANGES,
    /// or prints them if the table is its output
    #[arg(long, value_name = "TABLE")]
    pub state: Option<String>,
    /// Run so many processes [default: 1]
    #[arg(long, value_name = "NUMBER")]
    pub processes: Option<usize>,
    /// Records that are equal in this field, counted from 0 between tabs, go to one process [default: those with equal keys]
    #[arg(long, value_name = "FIELD")]
    pub key: Option<usize>,
    /// Give the program what came since at this interval, even if that is nothing
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub every: Option<Duration>,
    /// How long it may take for a range [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub timeout: Option<Duration>,
    /// Leave out a record on which it fails
    #[arg(long)]
    pub skip: bool,
    /// Append such a record to this topic, and go on
    #[arg(long, value_name = "TOPIC")]
    pub dead_letters: Option<String>,
}

impl Pipe {
    /// Whether what it prints is what it keeps.
    pub fn prints_state(&self) -> bool {
        self.options.state.as_ref() == Some(&self.to)
    }

    pub fn output(&self) -> Framing {
        self.options.output.unwrap_or(if self.prints_state() {
            Framing::Keyed
        } else {
            self.options.format
        })
    }

    pub fn processes(&self) -> usize {
        self.options.processes.unwrap_or(1)
    }

    pub fn timeout(&self) -> Duration {
        self.options.timeout.unwrap_or(Duration::from_secs(30))
    }

    /// The topics to which it appends.
    pub fn written(&self) -> impl Iterator<Item = &String> {
        self.options
            .state
            .iter()
            .chain([&self.to])
            .chain(&self.options.dead_letters)
    }

    /// Says what makes no sense.
    pub fn check(&self) -> Result<(), String> {
        if let Some(name) = self
            .written()
            .chain([&self.from, &self.cursor])
            .find(|name| !is_name(name))
        {
            return Err(format!("invalid name {name:?}: {}", Refusal::Name));
        }
        let Options {
            every,
            timeout,
            state,
            dead_letters,
            ..
        } = &self.options;
        Err(match () {
            () if self.written().any(|name| *name == self.from) => format!(
                "it would read what it writes to {}; choose another topic",
                self.from
            ),
            () if state.is_some() && state == dead_letters => {
                "dead letters would become its state; choose another topic".to_owned()
            }
            () if !(1..=PROCESSES_MAX).contains(&self.processes()) => {
                format!("a pipe has 1 to {PROCESSES_MAX} processes")
            }
            () if every
                .iter()
                .chain(timeout)
                .any(|time| time.is_zero() || *time > TIME_MAX) =>
            {
                "every and timeout must be between 1ms and 7d".to_owned()
            }
            () => return Ok(()),
        })
    }
}
