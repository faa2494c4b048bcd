//! `hamlet doctor`

use super::folder::NodeArguments;
use clap::Args;
use futures::{StreamExt, future::join_all};
use hamlet_node::{
    config::LogSettings,
    control::{
        client::Client,
        peers::Around,
        status::{Reason, Status, StreamStatus},
    },
    failure::{Failure, Kind},
    ingest::ffmpeg,
    transport::{
        Route, require_files_for,
        swarm::{ip_towards, socket_of},
    },
};
use serde::Serialize;
use std::{fmt::Write, path::Path, pin::pin, process::Command, time::Duration};
use tokio::time::timeout;

/// Links of a peer in a large network.
const LINKS: usize = 128;
/// Peers that have to be connected before it means something that they see no common address.
const WITNESSES: usize = 3;
/// How long a stream that nobody plays is tried, and how many such streams are.
const TRIAL: Duration = Duration::from_secs(3);
const TRIED: usize = 4;

/// Find out why there is no video or no connection, and what to do about it
///
/// It asks the running node how its streams arrive and how others see it, and looks at this machine: NAT, open files, the clock, ffmpeg.
/// A stream that nobody plays here is tried for a moment.
/// Exit status 1 if something needs attention.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    node: NodeArguments,
}

/// One thing that was looked at.
#[derive(Debug, PartialEq, Serialize)]
struct Finding {
    about: &'static str,
    is_fine: bool,
    found: String,
    /// What to do; empty if nothing is.
    remedy: String,
}

impl Finding {
    fn fine(about: &'static str, found: impl Into<String>) -> Finding {
        Finding {
            about,
            is_fine: true,
            found: found.into(),
            remedy: String::new(),
        }
    }

    fn wrong(about: &'static str, found: impl Into<String>, remedy: impl Into<String>) -> Finding {
        Finding {
            about,
            is_fine: false,
            found: found.into(),
            remedy: remedy.into(),
        }
    }
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let node = arguments.node.connect(log).await?;
    try_streams(&node).await?;
    let (status, peers) = (node.status().await?, node.peers().await?);
    let findings: Vec<Finding> = [links(&status), router(&status), datagrams(&peers), files()]
        .into_iter()
        .chain(videos(&status.streams))
        .chain(troubles(&status))
        .chain(clock())
        .chain([ffmpeg().await])
        .collect();
    arguments.node.write(&findings, || text(&findings))?;
    match findings.iter().filter(|finding| !finding.is_fine).count() {
        0 => Ok(()),
        1 => Err(Failure::new(Kind::Failed, "one thing needs attention")),
        more => Err(Failure::new(
            Kind::Failed,
            format!("{more} things need attention"),
        )),
    }
}

/// Whether the node is there for this stream. One of a closed network may run for topics or learning alone.
fn is_viewer(stream: &StreamStatus) -> bool {
    let is_public = stream.address.is_some() && stream.max_bits_per_s > 0;
    !stream.own && (stream.received || is_public)
}

/// Plays streams that have not played here, until their first segment comes: only then does the node know whether it gets enough shards.
async fn try_streams(node: &Client) -> Result<(), Failure> {
    let status = node.status().await?;
    let is_untried = |stream: &&StreamStatus| {
        stream.idle_ms.is_none()
            && (is_viewer(stream) || !stream.own && stream.reception.is_on_air())
    };
    let trials = status
        .streams
        .iter()
        .filter(is_untried)
        .take(TRIED)
        .map(async |stream| {
            if let Ok(segments) = node.segments(stream.uri.parse().ok()).await {
                // The status tells how it went.
                let _ = timeout(TRIAL, pin!(segments).next()).await;
            }
        });
    join_all(trials).await;
    Ok(())
}

/// A finding for each stream. Of several, each begins with its publisher's key.
fn videos(streams: &[StreamStatus]) -> impl Iterator<Item = Finding> {
    streams.iter().map(|stream| {
        let mut finding = video(stream);
        if let Some((_, key)) = stream.uri.rsplit_once('/').filter(|_| streams.len() > 1) {
            finding.found = format!("stream {key:.8}: {}", finding.found);
        }
        finding
    })
}

fn video(stream: &StreamStatus) -> Finding {
    let Some(diagnosis) = &stream.diagnosis else {
        return Finding::fine(
            "video",
            if stream.own {
                "published here"
            } else {
                &stream.says
            },
        );
    };
    // A source may be between two shows, or waiting for its first viewer.
    let is_idle = match diagnosis.reason {
        Reason::NotPublishing | Reason::Removed => !is_viewer(stream),
        reason => reason == Reason::NobodyConnected,
    };
    match is_idle {
        true => Finding::fine("video", &diagnosis.says),
        false => Finding::wrong("video", &diagnosis.says, &diagnosis.remedy),
    }
}

fn links(status: &Status) -> Finding {
    let (connected, wanted) = (status.links_connected, status.links_wanted);
    let found = format!("{connected} of {wanted} peers connected");
    match (connected, wanted) {
        (0, 1..) => Finding::wrong(
            "links",
            found,
            "check that other nodes run, and that nothing here blocks UDP and TCP towards them",
        ),
        _ => Finding::fine("links", found),
    }
}

/// Whether a router is in the way, and whether it can be passed.
fn router(status: &Status) -> Finding {
    if let Some(there) = status.forwarded.first() {
        return Finding::fine("router", format!("it forwards {there} to this peer"));
    }
    let Some(seen) = status.seen_at.first() else {
        return match status.links_connected {
            WITNESSES.. => Finding::wrong(
                "router",
                "it gives every connection a port of its own, so some links lead through other peers and are slow",
                "turn on UPnP in the router, or have it forward a port: --address /ip4/ROUTER/udp/PORT/quic-v1",
            ),
            _ => Finding::fine("router", "too few peers are connected to say"),
        };
    };
    let there = socket_of(seen);
    let is_own = there.is_some_and(|there| ip_towards(there).is_ok_and(|own| own == there.ip()));
    let found = match is_own {
        true => format!("none in the way: others see this machine at {seen}"),
        false => format!(
            "others see it at {seen}; it lets in whom this peer dials, so both sides dial at once"
        ),
    };
    Finding::fine("router", found)
}

/// Whether datagrams get out. Only they open routers, and only they are forwarded by others.
fn datagrams(peers: &[Around]) -> Finding {
    let routes = peers.iter().filter_map(|peer| peer.route.as_ref());
    let (slow, fast): (Vec<&Route>, Vec<&Route>) =
        routes.partition(|route| route.address.contains("/tcp/"));
    match (slow.len(), fast.len()) {
        (WITNESSES.., 0) => Finding::wrong(
            "UDP",
            "every link is over TCP, so peers behind routers are out of reach, even through others",
            "let UDP out of this machine and its network, and listen on /ip4/0.0.0.0/udp/4711/quic-v1",
        ),
        (_, 0) => Finding::fine("UDP", "too few peers are connected to say"),
        (_, fast) => Finding::fine("UDP", format!("gets through: {fast} links use it")),
    }
}

fn files() -> Finding {
    match require_files_for(LINKS) {
        Ok(()) => Finding::fine("files", format!("enough for {LINKS} links")),
        Err(error) => complaint("files", &error.to_string()),
    }
}

/// The complaints of the node itself.
fn troubles(status: &Status) -> Vec<Finding> {
    let still = status
        .standstill
        .iter()
        .map(|one| match one.ends_with_term {
            true => Finding::fine("node", one.to_string()),
            false => complaint("node", &one.to_string()),
        });
    let twin = status.twin.iter().map(|twin| complaint("node", twin));
    still.chain(twin).collect()
}

/// Whether the clock follows a time server, where the system can say so.
fn clock() -> Option<Finding> {
    let words = ["show", "--property=NTPSynchronized", "--value"];
    let output = Command::new("timedatectl").args(words).output().ok()?;
    match String::from_utf8_lossy(&output.stdout).trim() {
        "yes" => Some(Finding::fine("clock", "follows a time server")),
        "no" => Some(Finding::wrong(
            "clock",
            "follows no time server",
            "`timedatectl set-ntp true`: the delay on the page rests on it, and rounds of learning",
        )),
        _ => None,
    }
}

async fn ffmpeg() -> Finding {
    match ffmpeg::check(Path::new("ffmpeg"), "whatever is no MPEG-TS").await {
        Ok(_) => Finding::fine("ffmpeg", "is there, for sources that are no MPEG-TS"),
        Err(error) => complaint("ffmpeg", &error.to_string()),
    }
}

/// An error that names its remedy behind a semicolon.
fn complaint(about: &'static str, error: &str) -> Finding {
    let (found, remedy) = error.split_once("; ").unwrap_or((error, ""));
    Finding::wrong(about, found, remedy)
}

fn text(findings: &[Finding]) -> String {
    let mut text = String::new();
    for finding in findings {
        let mark = if finding.is_fine { "ok" } else { "!!" };
        // Writing into memory does not fail.
        let _ = writeln!(text, "{mark} {:<8} {}", finding.about, finding.found);
        if !finding.remedy.is_empty() {
            let _ = writeln!(text, "            → {}", finding.remedy);
        }
    }
    text
}
