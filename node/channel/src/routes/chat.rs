//! Reading a channel's chat, and posting to it.
//!
//! The WebSocket carries [`Update`](crate::chat::Update)s in JSON; the first has all messages. A reader sends nothing.

use super::refusal::refused;
use crate::{
    chat::{Cursor, History, Refusal, UPDATE_BYTES},
    streaming::Streaming,
};
use axum::{
    Extension,
    extract::{
        Query, State,
        rejection::QueryRejection,
        ws::{Message, WebSocket, WebSocketUpgrade},
    },
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::{
    answer::{Body, Refused, bad_request, read, with_status},
    visitor::Visitor,
};
use hamlet_peer::config::Origin;
use serde::Deserialize;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// A reader gets updates at most this often, and at least that often, so that proxies and pages know the socket to be alive.
const BATCH: Duration = Duration::from_millis(400);
const KEEP_ALIVE: Duration = Duration::from_secs(25);
/// A reader counts for this long at least, so that fetching the history again and again costs no more than reading.
const LEAST_STAY: Duration = Duration::from_secs(10);
const MAX_FRAME_BYTES: usize = 128;
/// A refusal takes this long, which slows a flood down.
const REFUSAL_DELAY: Duration = Duration::from_millis(250);

#[derive(Deserialize)]
pub(super) struct Request {
    ticket: String,
}

pub(super) async fn connect(
    State(streaming): State<Arc<Streaming>>,
    request: Result<Query<Request>, QueryRejection>,
    from: Option<Extension<Visitor>>,
    upgrade: WebSocketUpgrade,
) -> Result<Response, Refused> {
    let (tickets, from) = (streaming.tickets().clone(), from.map(|it| it.0.0));
    let ticket = tickets
        .accept(&request.map_err(bad_request)?.ticket)
        .map_err(refused)?;
    let mut history = streaming.chats().of(ticket.terms.stream).subscribe();
    if !history.borrow().is_open() {
        return Err(Failure::new(Kind::Refused, "this node has no chat for the stream").into());
    }
    // Tabs at an edge without the chat read at the source.
    let audience = streaming
        .channel()
        .map_or(0, |it| it.status().audience as usize);
    let reader = streaming
        .chats()
        .readers
        .admit(from, tickets.viewers().max(audience));
    let reader = reader.ok_or_else(|| {
        Failure::new(
            Kind::Unreachable,
            "the chat has too many readers; try again later",
        )
    })?;
    let tabs = streaming.tabs().clone();
    let upgrade = upgrade
        .max_message_size(MAX_FRAME_BYTES)
        .max_frame_size(MAX_FRAME_BYTES)
        .read_buffer_size(MAX_FRAME_BYTES);
    Ok(upgrade.on_upgrade(async move |mut socket| {
        let (mut cursor, least) = (Cursor::new(), sleep(LEAST_STAY));
        while tickets.check_again(&ticket).is_ok()
            && history.borrow().is_open()
            && reader.has_place()
        {
            let is_first = cursor.is_empty();
            let update = history.borrow_and_update().update(&mut cursor);
            let text = serde_json::to_string(&update).unwrap_or_default();
            // Live video comes before the history. Later messages are limited where they are posted.
            match from.filter(|_| is_first) {
                Some(from) => tabs.pace(from, text.len()).await,
                None => tabs.count_chat(text.len() + UPDATE_BYTES),
            }
            if send(&mut socket, text, &mut history).await.is_none() {
                break;
            }
        }
        drop(socket);
        least.await;
    }))
}

/// Sends an update, and waits until the next is due. Returns `None` if the reader or the node is gone.
async fn send(
    socket: &mut WebSocket,
    text: String,
    history: &mut watch::Receiver<History>,
) -> Option<()> {
    timeout(KEEP_ALIVE, socket.send(Message::text(text)))
        .await
        .ok()?
        .ok()?;
    sleep(BATCH).await;
    tokio::select! {
        changed = history.changed() => changed.ok(),
        message = socket.recv() => matches!(message?, Ok(Message::Ping(_) | Message::Pong(_))).then_some(()),
        () = sleep(KEEP_ALIVE) => Some(()),
    }
}

/// Whether a request comes from a program, or from a page of one of the channel's nodes. Other sites would post from their visitors' addresses.
fn is_from_channel(streaming: &Streaming, headers: &HeaderMap) -> Result<bool, Failure> {
    let text = |name| headers.get(name).map(|it| it.to_str().unwrap_or_default());
    let (Some(origin), tickets) = (text(header::ORIGIN), streaming.tickets()) else {
        return Ok(true);
    };
    let mut sites = tickets
        .chosen()
        .into_iter()
        .filter_map(|(_, site)| site.ok())
        .chain([tickets.site()?]);
    let is_same = origin
        .split_once("://")
        .is_some_and(|(_, host)| Some(host) == text(header::HOST));
    Ok(is_same || sites.any(|site| Origin::split_path(&site.to_string()).0 == origin))
}

pub(super) async fn post(
    State(streaming): State<Arc<Streaming>>,
    from: Option<Extension<Visitor>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refused> {
    if !is_from_channel(&streaming, &headers)? {
        return Err(with_status(
            StatusCode::FORBIDDEN,
            Kind::Refused,
            "Open the channel's own page to write.",
        ));
    }
    let channel = streaming.own_channel()?;
    let (now, name, post) = (channel.now_unix_ms(), channel.name(), read(body)?);
    let room = channel.chat().map_err(|_| Refusal::Off);
    let Err(why) = room.and_then(|mut it| it.post(now, &name, &post, from.map(|it| it.0.0))) else {
        return Ok(StatusCode::NO_CONTENT.into_response());
    };
    let status = match why {
        Refusal::Name | Refusal::Reserved | Refusal::Text => StatusCode::UNPROCESSABLE_ENTITY,
        Refusal::Banned | Refusal::Muted(_) => StatusCode::FORBIDDEN,
        Refusal::Off => StatusCode::NOT_FOUND,
        Refusal::TooSoon(_) | Refusal::Busy => StatusCode::TOO_MANY_REQUESTS,
    };
    sleep(REFUSAL_DELAY).await;
    Err(with_status(status, Kind::Refused, why))
}
