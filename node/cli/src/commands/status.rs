//! `hamlet status`

use super::folder::NodeArguments;
use clap::Args;
use hamlet_base::{error::Failure, text::printable};
use hamlet_channel::tabs::TabsStatus;
use hamlet_peer::config::{LogSettings, Rate};
use hamlet_runtime::status::{Status, StreamStatus, TermStatus};
use hamlet_transport::Way;
use std::{
    collections::BTreeMap,
    fmt::Write,
    time::{Duration, UNIX_EPOCH},
};

/// Show what a running node is doing
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let status = arguments.node.connect(log).await?.status().await?;
    arguments.node.write(&status, || text(&status))
}

fn text(status: &Status) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        // Writing into memory does not fail.
        let _ = writeln!(text, "{name:<10} {value}");
    };
    let network = &status.network;
    let name = printable(&network.name);
    line("network", format!("{} ({name})", network.id));
    let peers = counted(network.peers as u64, "peer");
    line(
        "",
        format!("{peers} in {}", counted(network.clusters as u64, "cluster")),
    );
    if let Some(term) = &status.term {
        line("term", self::term(term));
        let owner = if term.owner == status.peer {
            "this peer"
        } else {
            &term.owner
        };
        let bans = match term.banned {
            0 => String::new(),
            banned => format!("; {} banned", counted(banned as u64, "key")),
        };
        line("owner", format!("{owner}{bans}"));
    }
    line(
        "peer",
        format!("{}, cluster {}", status.peer, status.cluster),
    );
    let running = Duration::from_secs(status.running_ms / 1000);
    line("version", status.version.clone());
    line("running", format!("{running:?}"));
    if !status.page.is_empty() {
        line("page", status.page.clone());
    }
    for still in &status.standstill {
        line("attention", still.to_string());
    }
    if let Some(twin) = &status.twin {
        line("attention", twin.clone());
    }
    if let Some(diagnosis) = &status.other_version {
        line("attention", diagnosis.to_string());
    }
    line("listening", status.listening.join(" "));
    if !status.seen_at.is_empty() {
        line("seen at", status.seen_at.join(" "));
    }
    if !status.forwarded.is_empty() {
        line("forwarded", status.forwarded.join(" "));
    }
    if let Some(bits_per_s) = status.connectivity.uplink_bits_per_s {
        let rate = Rate {
            bits_per_s: bits_per_s / 100_000 * 100_000,
        };
        line("uplink", format!("round-trip times grew; paced to {rate}"));
    }
    let (connected, wanted) = (status.links_connected, status.links_wanted);
    line("links", format!("{connected} of {wanted} peers connected"));
    let ways = ways(status);
    if !ways.is_empty() {
        line("", ways.join(", "));
    }
    let (sent, received) = (bytes(status.sent_bytes), bytes(status.received_bytes));
    line("traffic", format!("{sent} sent, {received} received"));
    let rejected = status.refused.iter().filter(|(_, count)| **count > 0);
    let rejected = rejected.map(|(kind, count)| format!("{count} {}", kind.replace('_', " ")));
    let rejected: Vec<String> = rejected.collect();
    if !rejected.is_empty() {
        line("rejected", rejected.join(", "));
    }
    for (at, text) in tabs(&status.tabs).into_iter().enumerate() {
        line(if at == 0 { "tabs" } else { "" }, text);
    }
    if let (players @ 1.., Some(low)) = (status.tabs.low_players, status.tabs.low_bits_per_s) {
        line(
            "HLS",
            format!(
                "{players} of the players: {} kbit/s, on slow lines",
                low / 1000
            ),
        );
    }
    for stream in &status.streams {
        line(
            "stream",
            printable(stream.address.as_ref().unwrap_or(&stream.uri)),
        );
        if stream.max_bits_per_s == 0 {
            line("", "removed by the owner".to_owned());
            continue;
        }
        line("", role(stream));
        if let Some(diagnosis) = &stream.diagnosis {
            line("", diagnosis.to_string());
        }
        for text in reception(stream, network.parameters.k) {
            line("", text);
        }
        line(
            "",
            format!("play {} ({} playing)", stream.player, stream.players),
        );
        if stream.received {
            let received = format!(
                "{} segments, {}; {} repaired, {} missed",
                stream.delivered,
                bytes(stream.delivered_bytes),
                stream.repaired,
                stream.skipped
            );
            line("", received);
        }
    }
    text
}

/// Who gets what, and why.
fn tabs(tabs: &TabsStatus) -> Vec<String> {
    let rate = |bits_per_s: u64| format!("{} kbit/s", bits_per_s / 1000);
    let top = tabs.watching.saturating_sub(tabs.low + tabs.waiting);
    let what = match tabs.lowered_bits_per_s {
        Some(it) => format!("{}, since the upload does not carry more to all", rate(it)),
        None => "the stream as it is published".to_owned(),
    };
    let low = tabs.low_bits_per_s.map_or("a lower rate".to_owned(), rate);
    let groups = [
        (top, what),
        (tabs.low, format!("{low}, on slow lines or by choice")),
        (
            tabs.waiting,
            "nothing yet, since no upload is left".to_owned(),
        ),
    ];
    let groups = groups.into_iter().filter(|(count, _)| *count > 0);
    groups
        .map(|(count, what)| format!("{count} of {}: {what}", tabs.watching))
        .collect()
}

/// The term's number, and when and why it began.
fn term(term: &TermStatus) -> String {
    let began = term
        .began_unix_ms
        .map(|ms| UNIX_EPOCH + Duration::from_millis(ms));
    let age = began.and_then(|began| began.elapsed().ok());
    let since = age.map_or(String::new(), |age| format!(", for {} s", age.as_secs()));
    format!("{}{since}: {}", term.number, printable(&term.says))
}

/// How many links were made in which way.
fn ways(status: &Status) -> Vec<String> {
    let mut counts: BTreeMap<Way, usize> = BTreeMap::new();
    for way in status.links.iter().filter_map(|link| link.way) {
        *counts.entry(way).or_default() += 1;
    }
    let named = counts.into_iter().map(|(way, count)| match way {
        Way::Dialled => format!("{count} dialled"),
        Way::Accepted => format!("{count} accepted"),
        Way::Punched => format!("{count} by hole punching"),
        Way::Relayed => format!("{count} through a relay"),
    });
    named.collect()
}

fn role(stream: &StreamStatus) -> String {
    let rate = Rate {
        bits_per_s: stream.max_bits_per_s,
    };
    match (stream.own, stream.received) {
        (true, _) => format!(
            "published here, up to {rate}; {} segments",
            stream.published
        ),
        (false, true) => format!("received, up to {rate}"),
        (false, false) => format!("relayed, up to {rate}"),
    }
}

/// What comes of a stream and from whom, and what is given.
fn reception(stream: &StreamStatus, k: u8) -> Vec<String> {
    let it = &stream.reception;
    let ago = |ms: u64| format!("{:.1} s ago", ms as f64 / 1e3);
    let rate = it.bits_per_s as f64 / 1e6;
    let arrivals = [
        (it.bits_per_s > 0).then(|| format!("{rate:.2} Mbit/s measured")),
        (it.last_digest_ms).map(|ms| format!("last digest {}", ago(ms))),
        (it.last_decoded_ms).map(|ms| format!("last segment decoded {}", ago(ms))),
    ];
    let mut lines = vec![
        arrivals
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(", "),
    ];
    if !stream.own && !stream.received {
        lines.push("not played here until a player opens it, or the node runs with --play".into());
    } else if !stream.own {
        lines.push(format!(
            "gets {} shards as a root and {} from {}; needs {k}",
            it.cluster_shards,
            it.subscribed_shards,
            counted(it.providers, "provider")
        ));
        let source = if it.source_connected {
            "connected"
        } else {
            "not connected"
        };
        lines.push(format!(
            "offered by {}; the source is {source}",
            counted(it.offers, "peer")
        ));
    }
    if it.subscribers > 0 {
        lines.push(format!(
            "gives {} to {}",
            counted(it.granted_shards, "shard"),
            counted(it.subscribers, "subscriber")
        ));
    }
    lines.retain(|line| !line.is_empty());
    lines
}

fn counted(count: u64, what: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{count} {what}{ending}")
}

fn bytes(bytes: u64) -> String {
    match bytes {
        0..1_000 => format!("{bytes} B"),
        1_000..1_000_000 => format!("{:.1} kB", bytes as f64 / 1e3),
        1_000_000..1_000_000_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}
