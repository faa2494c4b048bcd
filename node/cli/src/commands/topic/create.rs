//! `hamlet topic create`

use super::show::{self, Named};
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_broker::json::Settings;
use hamlet_peer::config::{
    LogSettings,
    keep::{Keep, parse_keep},
};
use std::time::Duration;

/// How long to wait for nodes that have just been started.
const STARTING: Duration = Duration::from_secs(5);

/// Create a topic in this node's cluster
#[derive(Args, Debug)]
pub(crate) struct Arguments {
    #[command(flatten)]
    named: Named,
    /// How long or how much to keep, for example 7d, 500MB or 7d,500MB [default: everything]
    #[arg(long, value_name = "TIME|SIZE", value_delimiter = ',', value_parser = parse_keep)]
    keep: Vec<Keep>,
    /// Keep the newest value of each key, for `hamlet topic get`
    #[arg(long, conflicts_with = "keep")]
    table: bool,
    /// Who may append: members, or the keys of some
    #[arg(
        long,
        value_name = "KEYS",
        value_delimiter = ',',
        default_value = "members"
    )]
    writers: Vec<String>,
    /// Media type for readers over HTTP, for example application/json [default: lines of text]
    #[arg(long, value_name = "TYPE")]
    content_type: Option<String>,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let Arguments {
        named: Named { name, node },
        writers,
        ..
    } = arguments;
    let mut settings = Settings {
        table: arguments.table,
        writers: if *writers == ["members"] {
            Vec::new()
        } else {
            writers.clone()
        },
        content_type: arguments.content_type.clone(),
        ..Settings::default()
    };
    for keep in &arguments.keep {
        match *keep {
            Keep::Time(time) => settings.keep_ms = Some(time.as_millis() as u64),
            Keep::Bytes(bytes) => settings.keep_bytes = Some(bytes),
        }
    }
    let topic = node
        .folder
        .topics(log, STARTING)?
        .create(name, &settings)
        .await?;
    node.write(&topic, || show::text(&topic))
}
