//! Links with which others watch a stream in a browser.

pub mod private;

use crate::{streaming::Streaming, tickets::Wanted};
use axum::{Json, extract::State};
use data_encoding::BASE64URL_NOPAD;
use hamlet_base::{
    diagnosis::Diagnosis,
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_http::answer::{Body, Caller, Refused, bad_request, read};
use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::{
    config::{Origin, uri::StreamUri},
    storage::data::Ticket,
};
use private::{Listed, Relaying};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How long other nodes may take to confirm that a link is revoked.
const CONFIRMING: Duration = Duration::from_secs(3);
/// How long an answer waits for the disk.
const STORING: Duration = Duration::from_secs(3);
/// How long a node that has just started takes to hear the offers of others.
const GATHERING: Duration = Duration::from_millis(2500);

/// The choices for a new link.
#[derive(Default, Serialize, Deserialize)]
pub struct NewLink {
    /// The key of the stream's source; not needed if there is only one stream.
    #[serde(default)]
    pub stream: Option<String>,
    /// How many may watch at once; as many as the viewer limits allow, if it is missing.
    pub viewers: Option<u16>,
    /// How long it lasts.
    pub seconds: u64,
    /// The node's web address, if it is not the usual one.
    pub site: Option<String>,
    /// The keys of the other nodes that may show the stream; if it is missing, all that offer to serve viewers, except strangers.
    pub with: Option<Vec<String>>,
    #[serde(flatten)]
    pub relaying: Relaying,
    /// For a private channel.
    #[serde(default)]
    pub name: Option<String>,
}

/// A link that was given out.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Written {
    pub link: String,
    /// When it ends, in seconds since 1970.
    pub until_unix_s: u32,
    /// The nodes that show its stream.
    pub nodes: Vec<LinkNode>,
}

/// A node of a link.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LinkNode {
    /// Its web address.
    pub site: String,
    /// How many may watch there.
    pub seats: u16,
}

/// A link that was revoked.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Revoked {
    /// The web addresses of its nodes that have not confirmed that.
    pub unconfirmed: Vec<String>,
}

/// A link to be revoked, or its ticket.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RevokeRequest {
    /// Either.
    pub link: String,
}

/// The answer to a change of the links, which is in effect whether it is stored or not.
#[derive(Serialize, Deserialize)]
pub struct Changed<T> {
    #[serde(flatten)]
    pub answer: T,
    /// Why a restart would undo it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_stored: Option<String>,
}

/// Stores the changes of the links, and returns why that fails. It waits only a moment for a disk that hangs.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn store(streaming: &Streaming) -> Option<String> {
    let tickets = streaming.tickets().clone();
    let why = match timeout(STORING, blocking(move || tickets.save())).await {
        Ok(saved) => saved.err()?.error,
        Err(_) => "the disk does not respond".to_owned(),
    };
    Some(Diagnosis::not_stored(why).to_string())
}

/// Writes a ticket, and its link.
pub fn issue(
    streaming: &Streaming,
    wanted: Wanted,
    relays: bool,
) -> Result<(Ticket, String), Failure> {
    let ticket = streaming.tickets().write_for(wanted, relays)?;
    let (site, fragment) = (
        &ticket.terms.hosts[0].site,
        fragment(streaming, &ticket, relays)?,
    );
    let link = format!("{site}/w#{fragment}");
    Ok((ticket, link))
}

/// The fragment of a link: after the ticket and a dot come a byte that says whether tabs relay, and the stream's fingerprint.
pub(super) fn fragment(
    streaming: &Streaming,
    ticket: &Ticket,
    relays: bool,
) -> Result<String, Failure> {
    let stream = streaming.stream_for_tabs(ticket.terms.stream);
    let stream = stream.ok_or_else(|| Failure::new(Kind::Refused, "there is no such stream"))?;
    let suffix = BASE64URL_NOPAD.encode(&[&[relays.into()], &stream.fingerprint()[..]].concat());
    Ok(format!("{ticket}.{suffix}"))
}

/// The site that others open: the one that the router forwards, or else the node's own.
pub(super) fn public_site(streaming: &Streaming) -> Result<String, Failure> {
    let forwarded = streaming.own_channel()?.setup().forwarded.clone();
    forwarded.map_or_else(|| Ok(streaming.tickets().site()?.to_string()), Ok)
}

pub(super) async fn write(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Changed<Written>>, Refused> {
    caller.require_token("giving out a link")?;
    let wish: NewLink = read(body)?;
    let (relaying, name) = (wish.relaying, wish.name);
    let network = streaming.handle().network();
    let key = wish.stream.map(|key| key.parse::<PeerId>()).transpose();
    let uri = key.map_err(bad_request)?.map(|stream| StreamUri {
        network: network.id(),
        stream,
    });
    let stream = streaming.choose(uri).await?;
    let with = wish.with.map(|keys| {
        keys.iter()
            .map(|key| key.parse::<PeerId>())
            .collect::<Result<_, _>>()
    });
    let site = wish.site.as_deref().map(Origin::with_path).transpose();
    let running = Duration::from_millis(streaming.handle().status().await?.running_ms);
    sleep(GATHERING.saturating_sub(running)).await;
    let wanted = Wanted {
        stream,
        viewers: wish.viewers,
        lasts: Duration::from_secs(wish.seconds),
        site: site.map_err(bad_request)?,
        with: with.transpose().map_err(bad_request)?,
    };
    let is_private = streaming.tickets().is_private(stream);
    let (ticket, link) = if is_private {
        let link = private::create(&streaming, name.unwrap_or_default(), wanted, relaying)?;
        (link.ticket.clone(), Listed::of(&streaming, &link)?.link)
    } else if name.is_some() || relaying.across_links {
        let text = "only the links of a private channel (`hamlet live --private`) have names, and can relay to each other";
        return Err(Failure::new(Kind::Input, text).into());
    } else {
        issue(&streaming, wanted, !relaying.server_only)?
    };
    // The first viewer need not wait for it.
    streaming.playback().browser(stream).await?;
    let hosts = &ticket.terms.hosts;
    let nodes = hosts.iter().map(|host| LinkNode {
        site: host.site.clone(),
        seats: host.viewer_limit,
    });
    let answer = Written {
        link,
        until_unix_s: ticket.terms.until_unix_s,
        nodes: nodes.collect(),
    };
    let not_stored = match is_private {
        true => store(&streaming).await,
        false => None,
    };
    Ok(Json(Changed { answer, not_stored }))
}

pub(super) async fn list(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
) -> Result<Json<Vec<Listed>>, Refused> {
    caller.require_token("listing links")?;
    Ok(Json(private::list(&streaming)?))
}

pub(super) async fn revoke_link(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
    body: Body,
) -> Result<Json<Changed<Revoked>>, Refused> {
    caller.require_token("revoking a link")?;
    let RevokeRequest { link } = read(body)?;
    Ok(Json(revoke(&streaming, &link).await?))
}

/// Revokes a link, and waits a moment for its nodes to confirm. In a private channel a name revokes all links that have had it.
pub(super) async fn revoke(streaming: &Streaming, text: &str) -> Result<Changed<Revoked>, Refused> {
    let (tickets, begun) = (streaming.tickets(), Instant::now());
    let revoked = match (tickets.links(|it| it.tickets_named(text)), text.parse()) {
        (Ok(named), _) if !named.is_empty() => named,
        (_, Ok(ticket)) => vec![ticket],
        (Ok(_), Err(_)) => {
            let text =
                "this is neither a link nor the name of one; `hamlet link --list` shows them";
            return Err(Failure::new(Kind::Input, text).into());
        }
        (Err(_), Err(error)) => return Err(bad_request(error)),
    };
    revoked.iter().try_for_each(|it| tickets.revoke(it))?;
    let not_stored = store(streaming).await;
    let unconfirmed = || {
        let mut sites = Vec::from_iter(revoked.iter().flat_map(|it| tickets.unconfirmed(it)));
        sites.sort();
        sites.dedup();
        sites
    };
    while !unconfirmed().is_empty() && begun.elapsed() < CONFIRMING {
        sleep(CONFIRMING / 100).await;
    }
    let answer = Revoked {
        unconfirmed: unconfirmed(),
    };
    Ok(Changed { answer, not_stored })
}
