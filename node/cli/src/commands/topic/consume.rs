//! `hamlet topic consume`

use super::pattern::{HELP, Pattern};
use crate::{
    client::RetryingClient,
    commands::{folder::FolderArguments, output},
};
use clap::Args;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_broker::json::{Change, Topic, new_mark};
use hamlet_overlay::topic::{Cursor, Move, Offsets};
use hamlet_peer::config::{LogSettings, parse_time};
use std::{path::PathBuf, pin::pin, time::Duration};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// How long one request waits for records.
const POLL: Duration = Duration::from_secs(10);

/// Print the records of a topic
#[derive(Args, Debug)]
#[command(mut_arg("folder", |folder| folder.short(None)))]
pub(crate) struct Arguments {
    /// The topic's name
    name: String,
    /// Where to begin: start, end, 812, -100 (before the end), @2026-12-01 or @2026-12-01T18:30 (UTC)
    #[arg(long, short, default_value = "start", allow_negative_numbers = true, value_parser = parse_start)]
    offset: Start,
    /// End after this number of records
    #[arg(long, short = 'n', value_name = "NUMBER")]
    count: Option<u64>,
    #[arg(long, short, help = HELP, default_value = r"%v\n")]
    format: Pattern,
    /// Wait for more at the end
    #[arg(long)]
    follow: bool,
    /// Go on where this group stopped, at whichever member; after a crash the last records may be printed again
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Write a receipt for what was printed, for `hamlet topic verify`
    #[arg(long, value_name = "FILE")]
    receipt: Option<PathBuf>,
    /// How long to try again while the node is away
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_time)]
    wait: Duration,
    #[command(flatten)]
    folder: FolderArguments,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Start {
    At(u64),
    BeforeEnd(u64),
    Since(u64),
}

fn parse_start(text: &str) -> Result<Start, &'static str> {
    let since = |time: &str| {
        let endings = ["", "Z", ":00Z", "T00:00:00Z"].into_iter();
        let mut times = endings
            .filter_map(|ending| OffsetDateTime::parse(&format!("{time}{ending}"), &Rfc3339).ok());
        u64::try_from(times.next()?.unix_timestamp_nanos() / 1_000_000).ok()
    };
    let start = match (text, text.split_at_checked(1)) {
        ("start" | "beginning", _) => Some(Start::BeforeEnd(u64::MAX)),
        ("end", _) => Some(Start::BeforeEnd(0)),
        (_, Some(("-", count))) => count.parse().ok().map(Start::BeforeEnd),
        (_, Some(("@", time))) => since(time).map(Start::Since),
        _ => text.parse().ok().map(Start::At),
    };
    start.ok_or("write start, end, 812, -100, @2026-12-01 or @2026-12-01T18:30")
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let (name, node) = (
        &arguments.name,
        arguments.folder.topics(log, arguments.wait)?,
    );
    let topic = node.topic(name).await?;
    if let Some(earlier) = &topic.settings.continues {
        tracing::info!(
            "this is generation {} of {name}: one member copied the offsets before {}",
            earlier.generation,
            earlier.copied.next
        );
    }
    let mut cursor = match &arguments.group {
        Some(group) => node.cursor(name, group).await?,
        None => Cursor::default(),
    };
    let first = if cursor == Cursor::default() {
        arguments.start(&node, &topic).await?
    } else {
        cursor.offset
    };
    let mut end = if arguments.follow {
        u64::MAX
    } else {
        topic.end
    };
    let (mut next, mut left, mut interrupted) = (
        first,
        arguments.count.unwrap_or(u64::MAX),
        pin!(signals::interrupted()),
    );
    let mut topic_id = None;
    while next < end && left > 0 {
        let page = tokio::select! {
            page = node.records(name, next, left.min(end - next), POLL) => page?,
            _ = &mut interrupted => break,
        };
        page.check_topic(name, &mut topic_id)?;
        if !arguments.format.print(&page.records)? {
            break;
        }
        if let Some(group) = arguments.group.as_ref().filter(|_| page.next > next) {
            let from = Some(std::mem::replace(
                &mut cursor,
                Cursor {
                    offset: page.next,
                    mark: new_mark()?,
                },
            ));
            let cursor = Some(Move {
                topic: name.clone(),
                name: group.clone(),
                from,
                to: cursor,
            });
            let moved = node
                .change(&Change {
                    cursor,
                    ..Change::default()
                })
                .await;
            moved.map_err(|why| {
                Failure::new(
                    why.kind,
                    format!("group {group}, which has one reader at a time: {why}"),
                )
            })?;
        }
        (next, left) = (page.next, left - page.records.len() as u64);
        if page.closed {
            end = page.end;
        }
    }
    match &arguments.receipt {
        Some(path) => output::json(path, &node.receipt(name, Offsets { first, next }).await?),
        None => Ok(()),
    }
}

impl Arguments {
    async fn start(&self, node: &RetryingClient, topic: &Topic) -> Result<u64, Failure> {
        match self.offset {
            Start::At(offset) if offset > topic.end && !self.follow => Err(Failure::new(
                Kind::Refused,
                format!(
                    "the next offset of {} is {}; --follow waits for more",
                    topic.name, topic.end
                ),
            )),
            Start::At(offset) => Ok(offset),
            Start::BeforeEnd(count) => Ok(topic.end.saturating_sub(count).max(topic.first)),
            Start::Since(unix_ms) => node.offset_at(&topic.name, unix_ms).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_and_times_are_in_utc_unless_they_say_otherwise() {
        for text in [
            "@1970-01-02",
            "@1970-01-02T00:00",
            "@1970-01-02 00:00:00",
            "@1970-01-02T01:00:00+01:00",
        ] {
            assert_eq!(parse_start(text), Ok(Start::Since(86_400_000)), "{text}");
        }
        for wrong in ["", "@", "é", "@1.12.2026", "@2026-13-01", "1,000"] {
            assert!(parse_start(wrong).is_err(), "{wrong}");
        }
    }
}
