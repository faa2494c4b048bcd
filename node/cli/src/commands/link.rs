//! `hamlet link`

// Comments here are help texts, in which URLs are examples.
#![allow(rustdoc::bare_urls)]

use super::{folder::NodeArguments, output};
use crate::client::Client;
use clap::Args;
use hamlet_base::{
    error::{Failure, Kind},
    text::printable,
};
use hamlet_channel::routes::links::{
    Changed, NewLink, RevokeRequest, Revoked, Written,
    private::{Listed, Relaying},
};
use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::config::{LogSettings, Origin, parse_time, uri::StreamUri};
use hamlet_transport::swarm::is_local;
use std::{
    io::{IsTerminal, stderr},
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tracing::{info, warn};

/// Give out a link with which others watch a stream in a browser
///
/// The link opens the video and nothing else of the node, expires, and can be revoked. A source's link also names the
/// connected nodes that take viewers; in a network that anybody may join, only founders and those of --with. Browser tabs
/// verify the stream against the source's signature, and relay it to each other. Viewers trust the node that serves the page.
///
/// A link of a private channel (`hamlet live --private`) opens its whole page, with chat and recordings, and has a name.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    offer: Offer,
    /// Revoke this link; in a private channel its name will do
    #[arg(long, value_name = "LINK", conflicts_with = "Offer")]
    revoke: Option<String>,
    /// List the links of a private channel
    #[arg(long, conflicts_with_all = ["Offer", "revoke"])]
    list: bool,
    #[command(flatten)]
    node: NodeArguments,
}

/// The options of a new link.
#[derive(Args, Debug)]
struct Offer {
    /// Name by which a private channel lists the link, for example who gets it [default: Link 1, Link 2, …]
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Stream to show; not needed if the network has only one
    #[arg(long, value_name = "URI")]
    stream: Option<StreamUri>,
    /// How long the link lasts, for example 90m, 3h or 7d
    #[arg(long = "for", value_name = "TIME", default_value = LASTS, value_parser = parse_time)]
    lasts: Duration,
    /// How many may watch at once, at all nodes together [default: the sum of their viewer limits; 20 at this node unless it sets viewers]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..))]
    viewers: Option<u16>,
    /// Web address at which others reach this node, for example https://example.org/tv [default: its setting site]
    #[arg(long, value_name = "SITE", value_parser = Origin::with_path)]
    at: Option<Origin>,
    /// Name only these other nodes; may be repeated
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    with: Vec<PeerId>,
    /// Name no other nodes
    #[arg(long, conflicts_with = "with")]
    alone: bool,
    /// Keep the link's tabs from relaying to each other, so that viewers do not learn each other's IP addresses
    #[arg(long)]
    server_only: bool,
    /// Let the link's tabs relay with those of a private channel's other links that have this option. That spares your uplink, and these viewers learn each other's IP addresses
    #[arg(long, conflicts_with = "server_only")]
    across_links: bool,
}

pub(super) const LASTS: &str = "3h";

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let node = arguments.node.connect(log).await?;
    if let Some(link) = &arguments.revoke {
        let revoked = node.revoke(&RevokeRequest { link: link.clone() }).await?;
        arguments
            .node
            .write(&revoked, || describe_revocation(&revoked))?;
        let not_stored = |why| Err(Failure::new(Kind::Disk, why));
        return revoked.not_stored.map_or(Ok(()), not_stored);
    }
    if arguments.list {
        let links = node.links().await?;
        return arguments.node.write(&links, || table(&links));
    }
    let offer = &arguments.offer;
    let with = offer.with.iter().map(PeerId::to_string);
    let request = NewLink {
        stream: offer.stream.map(|uri| uri.stream.to_string()),
        viewers: offer.viewers,
        seconds: offer.lasts.as_secs(),
        site: offer.at.as_ref().map(Origin::to_string),
        with: (offer.alone || !offer.with.is_empty()).then(|| with.collect()),
        relaying: Relaying {
            server_only: offer.server_only,
            across_links: offer.across_links,
        },
        name: offer.name.clone(),
    };
    let written = give(&node, request).await?;
    tell_playlist(&written.link);
    match &arguments.node.json {
        Some(path) => output::json(path, &written),
        None => print(&written.link),
    }
}

/// Prints a link to a stream of the network, which lasts this long.
pub(super) async fn share(
    node: &Client,
    stream: StreamUri,
    lasts: Duration,
) -> Result<(), Failure> {
    let request = NewLink {
        stream: Some(stream.stream.to_string()),
        seconds: lasts.as_secs(),
        ..NewLink::default()
    };
    let link = give(node, request).await?.link;
    tell_playlist(&link);
    print(&link)
}

/// Players do not send what follows the `#` of a link. The ticket is kept out of log files.
fn tell_playlist(link: &str) {
    let parts = link.split_once("/w#").or(link.split_once("/#"));
    if let Some((site, fragment)) = parts.filter(|_| stderr().is_terminal()) {
        let ticket = fragment.split('.').next().unwrap_or_default();
        info!("mpv and VLC open {site}/hls/live.m3u8?ticket={ticket}");
    }
}

/// Has a link written, and says who can open it.
async fn give(node: &Client, request: NewLink) -> Result<Written, Failure> {
    let Changed {
        answer: written,
        not_stored,
    } = node.issue_link(&request).await?;
    not_stored.iter().for_each(|why| warn!("{why}"));
    let until = output::utc(u64::from(written.until_unix_s) * 1000);
    info!(
        "the link expires at {until}, also for those who are watching then; --for sets how long it lasts"
    );
    for node in &written.nodes {
        info!("up to {} viewers at {}", node.seats, node.site);
    }
    let host = written.link.split('/').nth(2).unwrap_or_default();
    match host.parse::<SocketAddr>().map(|at| at.ip()) {
        // That of a private channel, whose start says how others reach it.
        Ok(ip) if is_local(ip) && !written.link.contains("/w#") => {
            warn!("the Internet does not reach {host}; see the line \"outside\" of `hamlet live`");
        }
        Ok(ip) if ip.is_loopback() => {
            warn!("only this machine reaches {host}; start the node with --http 0.0.0.0:PORT");
        }
        Ok(IpAddr::V4(ip)) if ip.is_private() => {
            warn!(
                "only this machine's own network reaches {host}; for others start the node with --site"
            );
        }
        _ => {}
    }
    Ok(written)
}

/// Prints a link, and for people a code that phones read.
fn print(link: &str) -> Result<(), Failure> {
    output::print(&format!("{link}\n"))?;
    output::qr_code(link)
}

fn table(links: &[Listed]) -> String {
    let entry = |it: &Listed| {
        let until = output::utc(u64::from(it.until_unix_s) * 1000);
        let mode = match (it.server_only, it.across_links) {
            (true, _) => ", server only",
            (_, true) => ", relays across links",
            _ => "",
        };
        format!(
            "{}: expires {until}{mode}\n  {}\n",
            printable(&it.name),
            it.link
        )
    };
    match links {
        [] => "no link works; `hamlet link --name NAME` creates one\n".to_owned(),
        _ => links.iter().map(entry).collect(),
    }
}

fn describe_revocation(revoked: &Changed<Revoked>) -> String {
    let unconfirmed = &revoked.answer.unconfirmed;
    match unconfirmed.is_empty() {
        true if revoked.not_stored.is_some() => "revoked, but not stored\n".to_owned(),
        true => "revoked: nobody can watch through it any more\n".to_owned(),
        false => format!(
            "revoked, but these nodes have not confirmed, and are told when they return:\n{}\n",
            unconfirmed.join("\n")
        ),
    }
}
