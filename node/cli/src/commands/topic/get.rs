//! `hamlet topic get`

use super::pattern::{HELP, Pattern};
use crate::commands::{folder::FolderArguments, output};
use clap::Args;
use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::topic::Offsets;
use hamlet_peer::config::LogSettings;
use std::{path::PathBuf, time::Duration};

/// Print the newest value of a key in a table, or of many keys
#[derive(Args, Debug)]
#[command(mut_arg("folder", |folder| folder.short(None)))]
pub(crate) struct Arguments {
    /// The table's name
    name: String,
    /// The key [default: all]
    #[arg(conflicts_with_all = ["from", "to"])]
    key: Option<String>,
    /// Begin with this key
    #[arg(long, value_name = "KEY")]
    from: Option<String>,
    /// End before this key
    #[arg(long, value_name = "KEY")]
    to: Option<String>,
    #[arg(long, short, help = HELP, default_value = r"%o %k %v\n")]
    format: Pattern,
    /// Write a receipt for the record. It proves the record's place, not that it is the newest of its key
    #[arg(long, value_name = "FILE", requires = "key")]
    receipt: Option<PathBuf>,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let Arguments { name, key, .. } = arguments;
    let node = arguments.folder.topics(log, Duration::ZERO)?;
    let from = key
        .as_deref()
        .or(arguments.from.as_deref())
        .unwrap_or_default();
    let to = key
        .as_ref()
        .map(|key| format!("{key}\0"))
        .or(arguments.to.clone());
    let mut found = None;
    node.keys(name, from, to.as_deref(), |records| {
        found = records.first().map(|record| record.offset);
        arguments.format.print(&records)
    })
    .await?;
    match (key, found, &arguments.receipt) {
        (Some(key), None, _) => Err(Failure::new(
            Kind::Refused,
            format!("{name} has no key {key}"),
        )),
        (_, Some(first), Some(path)) => output::json(
            path,
            &node
                .receipt(
                    name,
                    Offsets {
                        first,
                        next: first + 1,
                    },
                )
                .await?,
        ),
        _ => Ok(()),
    }
}
