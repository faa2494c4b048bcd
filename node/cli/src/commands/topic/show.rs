//! `hamlet topic list`, `show`, `delete` and `cursor`

use crate::commands::folder::NodeArguments;
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_broker::json::{Change, Overview, Settings, Topic, new_mark};
use hamlet_overlay::topic::{Cursor, Move};
use hamlet_peer::config::LogSettings;
use std::time::Duration;

#[derive(Args, Debug)]
pub(crate) struct Named {
    /// The topic's name
    pub name: String,
    #[command(flatten)]
    pub node: NodeArguments,
}

/// Set the cursor of a group or a pipe, or delete it
#[derive(Args, Debug)]
pub(crate) struct SetCursor {
    #[command(flatten)]
    named: Named,
    /// The cursor's name
    cursor: String,
    /// The offset that it is to read next
    #[arg(required_unless_present = "delete")]
    offset: Option<u64>,
    /// Delete it
    #[arg(long, conflicts_with = "offset")]
    delete: bool,
}

pub(super) async fn list(log: &LogSettings, node: &NodeArguments) -> Result<(), Failure> {
    let overview = node.folder.topics(log, Duration::ZERO)?.topics().await?;
    node.write(&overview, || table(&overview))
}

pub(super) async fn show(log: &LogSettings, Named { name, node }: &Named) -> Result<(), Failure> {
    let topic = node.folder.topics(log, Duration::ZERO)?.topic(name).await?;
    node.write(&topic, || text(&topic))
}

pub(super) async fn delete(log: &LogSettings, Named { name, node }: &Named) -> Result<(), Failure> {
    let overview = node
        .folder
        .topics(log, Duration::ZERO)?
        .delete(name)
        .await?;
    node.write(&overview, || match overview.topics.iter().find(|topic| topic.name == *name) {
        Some(topic) => format!("{} of {} votes to delete {name}: operators of other members have to run this too\n", topic.delete_votes, overview.votes_needed),
        None => format!("{name} is deleted\n"),
    })
}

pub(super) async fn set_cursor(
    log: &LogSettings,
    SetCursor {
        named,
        cursor,
        offset,
        ..
    }: &SetCursor,
) -> Result<(), Failure> {
    let mark = new_mark()?;
    let to = offset
        .map(|offset| Cursor { offset, mark })
        .unwrap_or_default();
    let cursor = Some(Move {
        topic: named.name.clone(),
        name: cursor.clone(),
        from: None,
        to,
    });
    named
        .node
        .folder
        .topics(log, Duration::ZERO)?
        .change(&Change {
            cursor,
            ..Change::default()
        })
        .await?;
    show(log, named).await
}

fn table(overview: &Overview) -> String {
    if overview.topics.is_empty() {
        return "there are no topics; `hamlet topic create NAME` makes one\n".to_owned();
    }
    let width = overview
        .topics
        .iter()
        .map(|topic| topic.name.len())
        .fold(5, usize::max);
    let mut text = format!(
        "{:width$} {:>10} {:>10} {:>9}  keeps\n",
        "topic", "first", "end", "size"
    );
    for Topic {
        name,
        first,
        end,
        bytes,
        settings,
        ..
    } in &overview.topics
    {
        text += &format!(
            "{name:width$} {first:>10} {end:>10} {:>9}  {}\n",
            size(*bytes),
            keeps(settings)
        );
    }
    if !overview.writable {
        text += "\nnothing can be appended: too few members are up, or this peer is none\n";
    }
    if !overview.raised_limits {
        text += "\nrecords may have 8 KiB until all members are up, and the cluster has moved to protocol version 3\n";
    }
    if overview.members.iter().any(|member| member.parting) {
        text += "\nsome members leave once a quorum of the others holds all records:\n";
        for member in &overview.members {
            let leaves = if member.parting { ", leaves" } else { "" };
            text += &format!(
                "{}  {} batches behind{leaves}\n",
                member.peer, member.behind_batches
            );
        }
    }
    text
}

pub(super) fn text(topic: &Topic) -> String {
    let Topic {
        name,
        settings,
        first,
        end,
        held,
        certified,
        ..
    } = topic;
    let writers = match () {
        () if topic.closed => "none: it is closed".to_owned(),
        () if settings.writers.is_empty() => "all members".to_owned(),
        () => settings.writers.join(", "),
    };
    let mut rows = vec![
        ("topic", name.clone()),
        ("keeps", keeps(settings)),
        ("writers", writers),
        (
            "offsets",
            format!("first {first}, next {end}; {}", size(topic.bytes)),
        ),
    ];
    rows.extend(settings.owner.clone().map(|owner| ("owner", owner)));
    rows.extend((held < end).then(|| ("fetching", format!("from offset {held} on"))));
    rows.extend(topic.root.as_ref().map(|root| {
        (
            "root",
            format!("{root}, signed for offsets before {certified}"),
        )
    }));
    if let Some(earlier) = &settings.continues {
        rows.push((
            "continues",
            format!(
                "network {}, as generation {}",
                earlier.network, earlier.generation
            ),
        ));
        rows.push((
            "copied",
            format!(
                "offsets before {}; root {} was signed for those before {}",
                earlier.copied.next, earlier.root, earlier.certified
            ),
        ));
    }
    for (name, Cursor { offset, mark }) in topic.cursors.iter().flatten() {
        rows.push((
            "cursor",
            format!(
                "{name} at {offset}, mark {mark}, {} behind",
                end.saturating_sub(*offset)
            ),
        ));
    }
    rows.extend(
        (topic.delete_votes > 0).then(|| ("votes", format!("{} to delete it", topic.delete_votes))),
    );
    rows.iter()
        .map(|(label, text)| format!("{label:10}{text}\n"))
        .collect()
}

fn keeps(settings: &Settings) -> String {
    let time = |ms: u64| {
        let units = [
            (86_400_000, "d"),
            (3_600_000, "h"),
            (60_000, "m"),
            (1_000, "s"),
        ];
        let (unit, name) = units
            .into_iter()
            .find(|(unit, _)| ms.is_multiple_of(*unit))
            .unwrap_or((1, "ms"));
        format!("{}{name}", ms / unit)
    };
    match (settings.keep_ms.map(time), settings.keep_bytes.map(size)) {
        _ if settings.table => "the newest value of each key".to_owned(),
        (Some(time), Some(size)) => format!("{time}, at most {size}"),
        (time, size) => time.or(size).unwrap_or_else(|| "everything".to_owned()),
    }
}

fn size(bytes: u64) -> String {
    let unit = [(1e9, "GB"), (1e6, "MB"), (1e3, "kB")]
        .into_iter()
        .find(|(unit, _)| bytes as f64 >= *unit);
    unit.map_or_else(
        || format!("{bytes} B"),
        |(unit, name)| format!("{:.1} {name}", bytes as f64 / unit),
    )
}
