//! `hamlet doctor`

mod network;

use super::folder::NodeArguments;
use crate::client::Client;
use clap::Args;
use futures::{StreamExt, future::join_all};
use hamlet_base::{
    diagnosis::{Diagnosis, Reason},
    error::{Failure, Kind},
};
use hamlet_channel::{channel::reach::Reach, tabs::TabsStatus};
use hamlet_peer::config::LogSettings;
use hamlet_runtime::status::{Halted, Status, StreamStatus};
use hamlet_transport::require_files_for;
use hamlet_video::ingest::ffmpeg::{Ffmpeg, FfmpegError};
use serde::Serialize;
use std::{fmt::Write, pin::pin, process::Command, time::Duration};
use tokio::time::timeout;

/// Links of a peer in a large network.
const LINKS: usize = 128;
/// How long a stream that nobody plays is tried, and how many such streams are.
const TRIAL: Duration = Duration::from_secs(3);
const TRIED: usize = 4;

/// Find out why there is no video or no connection, and what to do about it
///
/// It asks the running node how its streams arrive and how others see it, and looks at this machine: NAT, its port, UDP, the uplink, open files, the clock, ffmpeg.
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
    let channel = node.channel(None).await.ok();
    let seen = network::Seen {
        is_indirect: channel.as_ref().is_some_and(|it| it.reach.is_indirect),
        routes: peers
            .iter()
            .filter_map(|peer| peer.route.as_ref())
            .collect(),
        seen_at: &status.seen_at,
        forwarded: &status.forwarded,
        listening: &status.listening,
        connectivity: status.connectivity.clone(),
    };
    let (tabs_relay, is_between_shows) = channel
        .as_ref()
        .map(|it| (it.tabs_relay, !it.live))
        .unwrap_or_default();
    let diagnoses = node.diagnoses().await?;
    let findings: Vec<Finding> = [links(&status)]
        .into_iter()
        .chain(seen.findings())
        .chain(channel.map(|it| reach(it.reach)))
        .chain([files()])
        .chain(videos(&status.streams))
        .chain(
            (tabs_relay && !is_between_shows && status.tabs.watching >= 2)
                .then(|| tabs(&status.tabs)),
        )
        .chain(others(&diagnoses, &status))
        .chain(troubles(&status, is_between_shows))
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

/// Plays streams that do not play here, until their first segment comes: only then does the node know whether it gets enough shards.
async fn try_streams(node: &Client) -> Result<(), Failure> {
    let status = node.status().await?;
    let is_untried = |stream: &&StreamStatus| {
        !stream.reception.is_decoding()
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
        if is_viewer(stream) && !stream.reception.is_decoding() {
            return Finding::wrong(
                "video",
                "no segment arrives",
                "mend what else is marked here; `hamlet doctor` at the source tells whether it sends",
            );
        }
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

/// A finding for each diagnosis that the status does not have.
fn others(diagnoses: &[Diagnosis], status: &Status) -> Vec<Finding> {
    let about = |reason| match reason {
        Reason::OtherVersion => Some("links"),
        _ if Reason::ALL.contains(&reason) => None,
        Reason::NoNumbers if status.standstill.iter().any(|it| it.what == Halted::Stream) => None,
        Reason::NotRecording
        | Reason::SlowDisk
        | Reason::NoNumbers
        | Reason::DamagedFile
        | Reason::NotStored => Some("disk"),
        Reason::Full | Reason::Rebuffering | Reason::EdgeAway | Reason::NoLink => Some("viewers"),
        Reason::Certificate => Some("HTTPS"),
        _ => Some("encoder"),
    };
    diagnoses
        .iter()
        .filter_map(|it| Some(Finding::wrong(about(it.reason)?, &it.says, &it.remedy)))
        .collect()
}

fn links(status: &Status) -> Finding {
    let (connected, wanted) = (status.links_connected, status.links_wanted);
    let found = format!("{connected} of {wanted} peers connected");
    match (connected, wanted) {
        // Viewers come to a source, and leave it again.
        (0, 1..) if !(status.term.is_some() && status.streams.iter().any(|stream| stream.own)) => {
            let usual =
                "check that other nodes run, and that nothing here blocks UDP and TCP towards them";
            let remedy = status.other_version.as_ref().map_or(usual, |it| &it.remedy);
            Finding::wrong("links", found, remedy)
        }
        _ => Finding::fine("links", found),
    }
}

/// Who can reach a channel's page.
fn reach(reach: Reach) -> Finding {
    match reach.has_failed {
        true => Finding::wrong("outside", reach.says, reach.next_step),
        false => Finding::fine("outside", reach.to_string()),
    }
}

/// Whether the tabs of a channel relay.
fn tabs(tabs: &TabsStatus) -> Finding {
    let found = format!("{} watch, {} relay", tabs.watching, tabs.relaying);
    match (tabs.relaying, tabs.unreached_stun_port) {
        (0, Some(port)) => Finding::wrong(
            "tabs",
            format!(
                "{found}; no STUN request has reached UDP port {port}, and tabs behind NAT need STUN"
            ),
            format!(
                "open or forward that port; a reverse proxy or tunnel on another host does not, so add --stun THIS-HOST:{port}, or name another STUN server"
            ),
        ),
        (0, None) => Finding::fine(
            "tabs",
            format!(
                "{found}; phones, viewers who have opted out and tabs behind symmetric NAT do not, nor do any if --stun is wrong"
            ),
        ),
        _ => Finding::fine("tabs", found),
    }
}

fn files() -> Finding {
    match require_files_for(LINKS) {
        Ok(()) => Finding::fine("files", format!("enough for {LINKS} links")),
        Err(error) => complaint("files", &error.to_string()),
    }
}

/// The complaints of the node itself.
fn troubles(status: &Status, is_between_shows: bool) -> Vec<Finding> {
    let still = status
        .standstill
        .iter()
        .filter(|one| !is_between_shows || one.what != Halted::Stream)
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

/// The node does not tell which ffmpeg it uses.
async fn ffmpeg() -> Finding {
    let state = match Ffmpeg::new("ffmpeg").probe("").await {
        Ok(encoder) => format!("the one in this shell's PATH encodes with {encoder}, for"),
        Err(FfmpegError::Missing { .. }) => {
            "none is in this shell's PATH; install it if you need".to_owned()
        }
        Err(error) => return complaint("ffmpeg", &error.to_string()),
    };
    Finding::fine(
        "ffmpeg",
        format!(
            "{state} transcoding, a camera, SRT, or files other than MPEG-TS. One that the node was given with --ffmpeg or HAMLET_FFMPEG is not checked"
        ),
    )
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
