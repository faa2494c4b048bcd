//! The routes of a channel: those for viewers, on a port of their own, and those of its publisher.

mod about;
mod admin;
mod download;
mod gate;
pub mod health;
mod qr_code;
mod studio;

pub use health::health;

use super::{
    chat, downloads,
    links::{self, private::Listed},
    media, recordings,
};
use crate::{
    channel::{ChannelStatus, addresses::Addresses},
    streaming::Streaming,
    tickets::{
        LONGEST, Refusal, Wanted,
        links::{Link, MAIN_LINK},
        unix_s,
    },
};
use axum::{
    Extension, Json, Router,
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, Uri, header},
    middleware::{self, Next},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_http::{
    answer::{Body, Caller, NO_STORE, Refused, bad_request, read},
    guard::{PLAYLIST, has_ticket, is_playlist_of_recording},
};
use hamlet_peer::storage::data::Ticket;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{net::SocketAddr, sync::Arc};

/// How mpv, VLC and ffmpeg name themselves.
const PLAYERS: [&str; 3] = ["mpv", "VLC", "Lavf"];

/// How long the ticket lasts that a private channel's page puts into the address of a playlist, where proxies log it.
const PLAYLIST_TICKET_S: u32 = 6 * 3600;

/// A change to a channel.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    pub title: String,
}

/// The routes for viewers, for browsers that publish, and for the streamer's page.
pub fn routes(streaming: Arc<Streaming>) -> Router {
    Router::new()
        .route("/", get(front_page))
        .route("/channel.json", get(ticket))
        .route("/about.json", get(about::about))
        .route("/picture", get(about::picture).put(admin::set_picture))
        .route("/embed", get(hamlet_web::watch))
        .route("/chat", get(hamlet_web::chat).post(chat::post))
        .route("/admin", get(hamlet_web::admin))
        .route("/admin.json", get(admin::show).post(admin::change))
        .route("/admin.key", get(admin::key))
        .route("/download", get(download::send))
        .route("/studio", get(hamlet_web::studio))
        .route("/studio.ws", get(studio::connect))
        .with_state(streaming.clone())
        .merge(media::router(streaming.clone()))
        .merge(hamlet_web::files())
        .layer(middleware::from_fn_with_state(
            (streaming.clone(), downloads::Clients::All),
            downloads::pace,
        ))
        .layer(middleware::from_fn_with_state(
            streaming.clone(),
            first_playlist,
        ))
        .layer(middleware::from_fn_with_state(streaming, gate::admit))
}

/// The value of a parameter in a query.
fn parameter<'a>(uri: &'a Uri, name: &str) -> Option<&'a str> {
    let mut pairs = uri.query()?.split('&').filter_map(|it| it.split_once('='));
    pairs.find_map(|(key, value)| (key == name).then_some(value))
}

/// Middleware that gives a ticket and a number to a new player.
async fn first_playlist(
    State(streaming): State<Arc<Streaming>>,
    link: Option<Extension<Link>>,
    mut request: Request,
    next: Next,
) -> Result<Response, Refused> {
    if is_playlist_of_recording(request.uri().path()) && !has_ticket(request.uri()) {
        let (uri, ticket) = (request.uri(), issue(&streaming, link)?.0);
        let address = format!(
            "{}?ticket={ticket}&{}",
            uri.path(),
            uri.query().unwrap_or_default()
        );
        *request.uri_mut() = address.parse().map_err(bad_request)?;
        return Ok(next.run(request).await);
    }
    let is_new = match link {
        Some(_) => parameter(request.uri(), "player").is_none(),
        None => !has_ticket(request.uri()),
    };
    match request.uri().path() == PLAYLIST && is_new {
        true => media::playlist_for(&streaming, &issue(&streaming, link)?.0).await,
        false => Ok(next.run(request).await),
    }
}

/// A ticket for the channel, and the fragment of its link. That of a private channel expires with the viewer's link, and is revoked with it.
fn issue(
    streaming: &Streaming,
    link: Option<Extension<Link>>,
) -> Result<(Ticket, String), Failure> {
    let (channel, tickets) = (streaming.own_channel()?, streaming.tickets());
    if let Some(Extension(link)) = link {
        let relays = channel.relays && !link.server_only;
        let ticket = match link.follows_nodes {
            true => tickets.renew(&link.ticket, relays)?,
            false => link.ticket,
        };
        let fragment = links::fragment(streaming, &ticket, relays)?;
        return Ok((ticket, fragment));
    }
    if channel.is_private() {
        return Err(Failure::new(Kind::Refused, "this channel is private"));
    }
    loop {
        let wanted = Wanted {
            with: Some(tickets.serving()),
            ..Wanted::for_all(channel.stream(), LONGEST)
        };
        let id = channel.ticket_id();
        let ticket = tickets.write_as(id, wanted, channel.relays)?;
        if tickets.check_again(&ticket) != Err(Refusal::Revoked.into()) {
            let fragment = links::fragment(streaming, &ticket, channel.relays)?;
            return Ok((ticket, fragment));
        }
        channel.replace_ticket_id(id);
    }
}

async fn front_page(
    State(streaming): State<Arc<Streaming>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok());
    // A NAT gives its own address to those behind it who open the public one.
    let host = text(header::HOST).and_then(|it| it.parse::<SocketAddr>().ok());
    if host.is_none_or(|host| host.ip() != from.ip().to_canonical()) {
        streaming.own_channel()?.visited_from(from.ip());
    }
    let show = parameter(&uri, "show").and_then(|it| it.parse().ok());
    let agent = text(header::USER_AGENT);
    if agent.is_some_and(|agent| PLAYERS.iter().any(|player| agent.contains(player))) {
        let playlist = show.map_or(PLAYLIST.to_owned(), recordings::playlist_of);
        // Relative, since a reverse proxy may have stripped its own path.
        return Ok(Redirect::temporary(playlist.trim_start_matches('/')).into_response());
    }
    if streaming.own_channel()?.is_private() {
        return Ok(hamlet_web::watch(headers).await);
    }
    Ok(hamlet_web::channel(
        &headers,
        &about::preview(&streaming, show)?,
    ))
}

async fn ticket(
    State(streaming): State<Arc<Streaming>>,
    link: Option<Extension<Link>>,
) -> Result<Response, Failure> {
    let is_private = link.is_some();
    let is_unlisted = link.as_ref().is_some_and(|it| it.name.is_empty());
    let ((ticket, fragment), tickets) = (issue(&streaming, link)?, streaming.tickets());
    let first = tickets.balance(ticket.terms.stream, &tickets.serving());
    let answer = json!({
        "fragment": fragment,
        "playlist_ticket": is_private.then(|| tickets.shortened(&ticket, unix_s() + PLAYLIST_TICKET_S).to_string()),
        "may_share": !is_unlisted,
        "other_nodes": ticket.terms.hosts[1..].iter().map(|it| &it.site).collect::<Vec<_>>(),
        "first_node": first.and_then(|it| ticket.host(it)).map(|it| &it.site),
    });
    Ok(([NO_STORE], Json(answer)).into_response())
}

pub(super) async fn show(
    State(streaming): State<Arc<Streaming>>,
) -> Result<Json<ChannelStatus>, Failure> {
    Ok(Json(streaming.own_channel()?.status()))
}

pub async fn addresses(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
) -> Result<Json<Addresses>, Refused> {
    caller.require_token("showing the channel's secrets")?;
    Ok(Json(current_addresses(&streaming)?))
}

/// The channel's addresses with their secrets, as they are now.
pub fn current_addresses(streaming: &Streaming) -> Result<Addresses, Failure> {
    let (channel, tickets) = (streaming.own_channel()?, streaming.tickets());
    let main = tickets
        .links(|it| it.named(MAIN_LINK).cloned())
        .ok()
        .flatten();
    let main = main.map(|it| Listed::of(streaming, &it)).transpose()?;
    let link = main
        .as_ref()
        .and_then(|it| Some((it.link.split_once('#')?.1, it.until_unix_s)));
    Ok(Addresses::of(channel, &tickets.site()?, link))
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn change(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
    body: Body,
) -> Result<Json<ChannelStatus>, Refused> {
    caller.require_token("changing the title")?;
    let Change { title } = read(body)?;
    let channel = streaming.own_channel()?.clone();
    Ok(Json(
        blocking(move || channel.set_title(&title).map(|()| channel.status())).await?,
    ))
}
