//! `hamlet cluster`

use super::{folder::NodeArguments, output};
use crate::client::Client;
use clap::{Args, Subcommand};
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_overlay::network::genesis::Model;
use hamlet_peer::config::LogSettings;
use hamlet_runtime::routes::{
    cluster::{ClusterStatus, Part},
    log::LogEntry,
};
use std::{fmt::Write, time::Duration};

/// How often `--follow` asks for new entries.
const FOLLOW_EVERY: Duration = Duration::from_millis(500);

/// Show a peer's cluster and its log, or write a note into the log
///
/// The members of a cluster keep a common log: each entry is decided by a quorum of them. The peer's node must be running.
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// Show the cluster's members, and when each was last heard from
    Show(NodeArguments),
    /// Show the newest entries of the cluster's log
    Log(Log),
    /// Write a note into the cluster's log, and wait until the cluster has accepted it
    Note(Note),
}

#[derive(Args, Debug)]
pub(super) struct Log {
    /// Show new entries as they come, until Ctrl-C
    #[arg(long, conflicts_with = "json")]
    follow: bool,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Args, Debug)]
pub(super) struct Note {
    /// The note, at most 1024 bytes; all members of the cluster can read it
    text: String,
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    let (Command::Show(node) | Command::Log(Log { node, .. }) | Command::Note(Note { node, .. })) =
        command;
    let client = node.connect(log).await?;
    match command {
        Command::Show(_) => {
            let status = client.cluster().await?;
            node.write(&status, || members(&status))
        }
        Command::Log(Log { follow: true, .. }) => tokio::select! {
            result = follow(&client) => result,
            interrupted = signals::interrupted() => {
                interrupted.map_err(|error| Failure::new(Kind::Failed, error))
            }
        },
        Command::Log(_) => {
            let entries = client.cluster_log().await?;
            node.write(&entries, || match entries.is_empty() {
                true => "the log is empty\n".to_owned(),
                false => entries.iter().map(LogEntry::line).collect(),
            })
        }
        Command::Note(note) => {
            let entry = client.note(&note.text).await?;
            node.write(&entry, || entry.line())
        }
    }
}

/// Shows entries as they are decided, until nobody reads them any more.
async fn follow(client: &Client) -> Result<(), Failure> {
    let (mut term, mut next) = (client.cluster().await?.term, 0);
    let mut has_begun = false;
    loop {
        let (entries, now) = (client.cluster_log().await, client.cluster().await?.term);
        if now != term {
            // The entries may be of either term.
            (term, next) = (now, 0);
            let line = format!("        term {term} begins, with new clusters and a new log\n");
            if output::print_more(&line)?.is_break() {
                return Ok(());
            }
            continue;
        }
        let entries = match entries {
            // A peer without a place gets one with a later term.
            Err(failure) if failure.kind == Kind::Refused && has_begun && term > 0 => Vec::new(),
            entries => entries?,
        };
        has_begun = true;
        let oldest = entries.first().map_or(next, |oldest| oldest.number);
        let missed = oldest
            .checked_sub(next)
            .filter(|&missed| next > 0 && missed > 0);
        let missed = missed.map(|missed| format!("        {missed} entries were missed\n"));
        let new = entries.iter().filter(|entry| entry.number >= next);
        for line in missed.into_iter().chain(new.map(LogEntry::line)) {
            if output::print_more(&line)?.is_break() {
                return Ok(());
            }
        }
        next = entries.last().map_or(next, |newest| newest.number + 1);
        tokio::time::sleep(FOLLOW_EVERY).await;
    }
}

fn members(status: &ClusterStatus) -> String {
    let model = match status.fault_model {
        Model::PartialSynchrony => String::new(),
        Model::Synchrony { bound } => format!(" if messages take at most {bound:?}"),
    };
    let term = match status.term {
        0 => String::new(),
        term => format!(" of term {term}"),
    };
    let mut text = format!(
        "cluster    {}, epoch {}{term}\n\
         members    {}, of which {} may be faulty{model}; {} are needed to decide\n\
         log        height {}, view {}\n",
        status.cluster,
        status.epoch,
        status.members.len(),
        status.faults,
        status.quorum,
        status.height,
        status.view
    );
    let mut line = |name: &str, value: String| {
        // Writing into memory does not fail.
        let _ = writeln!(text, "{name:<10} {value}");
    };
    match status.part {
        Part::Member => {}
        Part::Joining => line("this peer", "is fetching the state of the new epoch".into()),
        Part::Waiting => line(
            "this peer",
            "lost its stored state; it takes part again from the next epoch".into(),
        ),
        Part::Outside => line("this peer", "is not a member".into()),
    }
    for member in &status.members {
        let heard = match (member.me, member.heard_ms) {
            (true, _) => "this peer".to_owned(),
            (false, Some(ms)) => format!("heard from {:.1} s ago", ms as f64 / 1e3),
            (false, None) => "not heard from".to_owned(),
        };
        let leads = if member.leads { ", leads" } else { "" };
        line("member", format!("{} {heard}{leads}", member.peer));
    }
    if let Some(ms) = status.asynchrony_ms {
        let ago = ms as f64 / 1e3;
        line(
            "attention",
            format!(
                "{ago:.1} s ago more members were silent than may be faulty: messages are delayed or slower than the network assumes"
            ),
        );
    }
    if let Some(why) = &status.failed {
        line("stopped", why.clone());
    }
    text
}
