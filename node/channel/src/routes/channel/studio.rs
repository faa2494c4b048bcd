//! The WebSocket over which a browser publishes.
//!
//! Its binary messages are one recording of a `MediaRecorder`. The node answers each with the text `{}` once it has taken it,
//! from which the page learns how long its uplink's queue is. That has `most_bits_per_s` while viewers need a lower rate
//! that ffmpeg fails to give them. It answers with `{"error": …}` if it ends the session. Scripts
//! cannot read why a WebSocket is refused, so a plain request says whether its ticket holds. At a private channel the answer has
//! the fragment of a link to its page, in the header `X-Hamlet-Fragment`.
//!
//! Proxies log addresses, so the ticket comes in a header. A script can set only one of a WebSocket: its list of subprotocols.

use crate::{
    channel::{Recording, Switch},
    routes::links::private::page_fragment,
    streaming::Streaming,
};
use axum::{
    extract::{
        Query, State,
        rejection::QueryRejection,
        ws::{Message, WebSocket, WebSocketUpgrade, rejection::WebSocketUpgradeRejection},
    },
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use hamlet_base::error::Kind;
use hamlet_http::answer::{NO_STORE, Refused, bad_request, with_status};
use hamlet_tabs::stream::Rendition;
use hamlet_video::ingest::senders::pipe;
use serde::Deserialize;
use serde_json::json;
use std::{sync::Arc, time::Duration};
use tokio::{sync::mpsc, time::timeout};

const NO_TICKET: &str =
    "This address does not allow publishing. Open the whole one that `hamlet live` prints.";
/// How long to read on after its end. Then the reset of the connection drops the browser's backlog, which holds up its next one.
const LINGER: Duration = Duration::from_millis(500);
const MAX_MESSAGE_BYTES: usize = 8 << 20;
/// How long a browser may send nothing, or take nothing.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
pub(super) struct Request {
    #[serde(default)]
    h264: bool,
}

pub(super) async fn connect(
    State(streaming): State<Arc<Streaming>>,
    request: Result<Query<Request>, QueryRejection>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Result<Response, Refused> {
    let Query(request) = request.map_err(bad_request)?;
    let named = headers
        .get(header::SEC_WEBSOCKET_PROTOCOL)
        .or(headers.get("x-hamlet-key"));
    let named = named.and_then(|it| it.to_str().ok()?.rsplit([',', ' ']).next());
    let studio = streaming.own_channel()?.studio(named.unwrap_or_default());
    // Without the ticket a socket would stay open, outside the limits on connections.
    let studio =
        studio.ok_or_else(|| with_status(StatusCode::FORBIDDEN, Kind::Refused, NO_TICKET))?;
    let Ok(upgrade) = upgrade else {
        let fragment = page_fragment(&streaming).map(|it| [("x-hamlet-fragment", it)]);
        return Ok((StatusCode::NO_CONTENT, [NO_STORE], fragment, ()).into_response());
    };
    let upgrade = upgrade
        .protocols(["hamlet.studio"])
        .max_message_size(MAX_MESSAGE_BYTES)
        .max_frame_size(MAX_MESSAGE_BYTES);
    Ok(upgrade.on_upgrade(async move |mut socket| {
        if let Some(error) = receive(&streaming, &mut socket, studio, request.h264).await {
            let text = Message::text(json!({ "error": error }).to_string());
            // It is closed in any case.
            let _ = timeout(LINGER, async {
                socket.send(text).await?;
                // With unread data the connection would be reset, and the text lost.
                while socket.recv().await.transpose()?.is_some() {}
                Ok::<_, axum::Error>(())
            })
            .await;
        }
    }))
}

/// The rate to which the browser itself has to fall. A recording of the show is never made worse.
fn most_bits_per_s(streaming: &Streaming) -> Option<u64> {
    streaming
        .channel()
        .filter(|it| !it.is_on(Switch::Recording))?;
    let both = [
        streaming.adaptive()?.lowering(Rendition::Top),
        streaming.publisher().lowering()?,
    ];
    both.into_iter().filter_map(|it| it.unmet()).min()
}

/// Passes a recording on. Returns why it ends, unless the browser has ended it.
async fn receive(
    streaming: &Streaming,
    socket: &mut WebSocket,
    studio: mpsc::Sender<Recording>,
    is_h264: bool,
) -> Option<&'static str> {
    let (writer, input) = pipe();
    studio.send(Recording { input, is_h264 }).await.ok()?;
    loop {
        let bytes = match timeout(TIMEOUT, socket.recv()).await.ok()??.ok()? {
            Message::Binary(bytes) => bytes,
            Message::Ping(_) | Message::Pong(_) => continue,
            _ => return None,
        };
        if writer.send(Ok(bytes)).await.is_err() {
            // If the node stops, the browser tries again until it is back.
            return timeout(LINGER, studio.closed()).await.is_err().then_some(
                "Another source has taken over, or the node cannot read this video. Its log says which.",
            );
        }
        let answer =
            most_bits_per_s(streaming).map_or(json!({}), |it| json!({ "most_bits_per_s": it }));
        timeout(TIMEOUT, socket.send(Message::text(answer.to_string())))
            .await
            .ok()?
            .ok()?;
    }
}
