//! `hamlet flow` and `hamlet topic pipe`

use super::{
    folder::{FolderArguments, NodeArguments},
    output,
};
use crate::{
    client::RetryingClient,
    flow::{Options, Pipe, file, pipe},
};
use clap::{Args, Subcommand};
use futures::future::try_join_all;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_broker::{json::Origin, routes::pipes::Report};
use hamlet_overlay::topic::Offsets;
use hamlet_peer::config::LogSettings;
use std::{ffi::OsString, path::PathBuf, time::Duration};

const FILE: &str = "flow.toml";
/// The most pipes through which a record is traced.
const TRACE_MAX: usize = 64;

/// Run programs over topics, so that each record counts once
///
/// A flow is a file that lists pipes, with the options of `hamlet topic pipe`:
///
///   [words]                     # its cursor, and the topic of its output
///   from = "lines"
///   run = "python3 split.py"    # by sh, in the folder of the file
#[derive(Subcommand, Debug)]
#[command(verbatim_doc_comment)]
pub(super) enum Command {
    /// Run the pipes of a file; at a second member they stand by
    Run {
        /// The flow
        #[arg(default_value = FILE)]
        file: PathBuf,
        #[command(flatten)]
        running: Running,
    },
    /// Find mistakes in a file, without a node
    Check {
        /// The flow
        #[arg(default_value = FILE)]
        file: PathBuf,
    },
    /// Show rates, lag and restarts of the pipes that run beside this node
    Show {
        /// Only those of this flow
        file: Option<PathBuf>,
        #[command(flatten)]
        node: NodeArguments,
    },
    /// Name the inputs from which a record was made
    Trace {
        /// Its topic
        topic: String,
        /// Its offset
        offset: u64,
        #[command(flatten)]
        node: NodeArguments,
    },
}

#[derive(Args, Debug)]
pub(super) struct Running {
    /// End once all input is processed
    #[arg(long)]
    drain: bool,
    #[command(flatten)]
    folder: FolderArguments,
}

/// Give the records of a topic to a program, and append what it prints to another
///
/// The program runs once for each range of records. Killed anywhere and started again, here or at another member, each record counts
/// once. A second copy stands by.
#[derive(Args, Debug)]
pub(super) struct OnePipe {
    /// The topic to read
    from: String,
    /// The topic of the output; it is created if it is missing
    to: String,
    /// Name under which the cluster keeps how far the pipe is [default: that of the output]
    #[arg(long, value_name = "NAME")]
    cursor: Option<String>,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    running: Running,
    /// The program and its arguments
    #[arg(last = true, required = true)]
    program: Vec<OsString>,
}

impl OnePipe {
    pub(super) async fn run(&self, log: &LogSettings) -> Result<(), Failure> {
        let pipe = Pipe {
            from: self.from.clone(),
            to: self.to.clone(),
            cursor: self.cursor.as_ref().unwrap_or(&self.to).clone(),
            command: self.program.clone(),
            folder: ".".into(),
            options: self.options.clone(),
        };
        pipe.check()
            .map_err(|problem| Failure::new(Kind::Configuration, problem))?;
        self.running.run(log, &[pipe]).await
    }
}

impl Running {
    async fn run(&self, log: &LogSettings, pipes: &[Pipe]) -> Result<(), Failure> {
        let node = self.folder.topics(log, Duration::MAX)?;
        let working = async {
            for one in pipes {
                pipe::prepare(&node, one).await?;
            }
            // A pipe has seen all its input only after those before it have.
            for together in pipes.chunks(if self.drain { 1 } else { pipes.len() }) {
                try_join_all(together.iter().map(|one| pipe::run(&node, one, self.drain))).await?;
            }
            Ok(())
        };
        tokio::select! {
            result = working => result,
            _ = signals::interrupted() => Ok(()),
        }
    }
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    match command {
        Command::Run { file, running } => running.run(log, &file::read(file)?).await,
        Command::Check { file } => {
            let pipes: String = file::read(file)?
                .iter()
                .map(|pipe| format!("{} → {}\n", pipe.from, pipe.to))
                .collect();
            output::print(&format!("{pipes}{} has no mistakes\n", file.display()))
        }
        Command::Show { file, node } => {
            let mut reports = node.folder.topics(log, Duration::ZERO)?.pipes().await?;
            if let Some(pipes) = file.as_deref().map(file::read).transpose()? {
                reports.retain(|report| {
                    pipes
                        .iter()
                        .any(|pipe| (&pipe.from, &pipe.cursor) == (&report.from, &report.cursor))
                });
            }
            node.write(&reports, || table(&reports))
        }
        Command::Trace {
            topic,
            offset,
            node,
        } => {
            let origins = trace(&node.folder.topics(log, Duration::ZERO)?, topic, *offset).await?;
            node.write(&origins, || match origins.is_empty() {
                true => format!("offset {offset} of {topic} came from no pipe\n"),
                false => origins.iter().map(origin).collect(),
            })
        }
    }
}

fn table(reports: &[Report]) -> String {
    let ways: Vec<String> = reports
        .iter()
        .map(|report| format!("{} → {}", report.from, report.to))
        .collect();
    let Some(width) = ways.iter().map(|way| way.chars().count()).max() else {
        return "no such pipe runs beside this node; `hamlet topic show` has the lag of every cursor\n".to_owned();
    };
    let mut text = format!(
        "{:width$}      in/s     out/s       lag  restarts\n",
        "pipe"
    );
    for (
        way,
        Report {
            in_per_s,
            out_per_s,
            lag_records,
            restarts,
            standby,
            ..
        },
    ) in ways.iter().zip(reports)
    {
        let state = if *standby { "  stands by" } else { "" };
        text += &format!(
            "{way:width$}{in_per_s:>10}{out_per_s:>10}{lag_records:>10}{restarts:>10}{state}\n"
        );
    }
    text
}

/// The range from which a record was made, the one from which that was, and so on while both ends lead to one topic.
async fn trace(node: &RetryingClient, topic: &str, offset: u64) -> Result<Vec<Origin>, Failure> {
    let mut origins = Vec::from_iter(node.origin(topic, offset).await?);
    while let Some(Origin {
        topic: Some(topic),
        offsets,
    }) = origins.last()
        && offsets.first < offsets.next
        && origins.len() < TRACE_MAX
        && let (Ok(Some(first)), Ok(Some(last))) = (
            node.origin(topic, offsets.first).await,
            node.origin(topic, offsets.next - 1).await,
        )
        && first.topic == last.topic
    {
        origins.push(Origin {
            offsets: Offsets {
                next: last.offsets.next,
                ..first.offsets
            },
            ..first
        });
    }
    Ok(origins)
}

fn origin(
    Origin {
        topic,
        offsets: Offsets { first, next },
    }: &Origin,
) -> String {
    let topic = topic.as_deref().unwrap_or("a deleted topic");
    match first < next {
        true => format!("made from offsets {first} to {} of {topic}\n", next - 1),
        false => format!("made without new input, before offset {next} of {topic}\n"),
    }
}
