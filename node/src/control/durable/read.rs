//! Reading: at once, by long polls, and as server-sent events.

use super::{
    content::Content,
    headers::{about, set, token},
};
use crate::{
    control::{
        api::{ApiState, Refused, bad_request},
        topics::retained,
    },
    topics::{TopicError, Topics, unix_ms},
};
use axum::{
    body::Body,
    extract::{Path, Query, State, rejection::QueryRejection},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
};
use data_encoding::BASE64;
use hamlet_overlay::topic::Refusal;
use hamlet_topics::shelf::Shelf;
use serde::Deserialize;
use serde_json::json;
use std::{convert::Infallible, time::Duration};

/// About the most bytes in an answer.
const CHUNK_BYTES: usize = 1 << 20;
/// How long a reader waits before it is told that nothing has come.
const LONG_POLL: Duration = Duration::from_secs(4);
/// The protocol's cursors count intervals since 9 October 2024, so that caches can join equal requests.
const CURSOR_BEGIN_UNIX_MS: u64 = 1_728_432_000_000;
const CURSOR_MS: u64 = 20_000;

#[derive(Deserialize)]
pub(super) struct Asked {
    offset: Option<String>,
    live: Option<Live>,
    cursor: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Live {
    LongPoll,
    Sse,
}

struct Reader {
    topics: Topics,
    /// The topic as it was when last read.
    shelf: Shelf,
    offset: u64,
    /// The last cursor that the client got.
    cursor: u64,
}

pub(super) async fn head(
    State(state): State<ApiState>,
    Path(name): Path<String>,
) -> Result<HeaderMap, Refused> {
    let view = state.service.topics().view()?;
    Ok(view
        .shelf(&name)
        .map(|shelf| about(shelf, view.end(shelf)))?)
}

pub(super) async fn get(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    headers: HeaderMap,
    asked: Result<Query<Asked>, QueryRejection>,
) -> Result<Response, Refused> {
    let (topics, Query(asked)) = (state.service.topics().clone(), asked.map_err(bad_request)?);
    let shelf = topics.view()?.shelf(&name)?.clone();
    let offset = match asked.offset.as_deref() {
        None if asked.live.is_some() => return Err(bad_request("with live, name an offset")),
        None | Some("-1") => shelf.offsets.first,
        Some("now") => topics.view()?.end(&shelf),
        Some(token) => token.parse().map_err(|_| {
            bad_request("an offset is -1, now, or the stream-next-offset of an answer")
        })?,
    };
    retained(&shelf, offset)?;
    let cursor = asked
        .cursor
        .and_then(|cursor| cursor.parse().ok())
        .unwrap_or(0);
    let mut reader = Reader {
        topics,
        shelf,
        offset,
        cursor,
    };
    if asked.live == Some(Live::Sse) {
        return Ok(reader.events());
    }
    let body = reader
        .next(asked.live.map_or(Duration::ZERO, |_| LONG_POLL))
        .await?;
    let tag = format!(
        "\"{}:{offset}:{}:{}\"",
        reader.shelf.id,
        reader.offset,
        reader.is_over()
    );
    let mut answer = about(&reader.shelf, reader.offset);
    if asked.offset.as_deref() != Some("now") {
        set(&mut answer, "etag", &tag);
        set(&mut answer, "cache-control", "private, no-cache");
    }
    if reader.is_level() {
        set(&mut answer, "stream-up-to-date", true);
    }
    if asked.live.is_some() && !reader.is_over() {
        set(&mut answer, "stream-cursor", reader.cursor());
    }
    Ok(match () {
        () if asked.live.is_some() && reader.offset == offset => {
            (StatusCode::NO_CONTENT, answer).into_response()
        }
        () if headers
            .get("if-none-match")
            .is_some_and(|known| *known == tag) =>
        {
            (StatusCode::NOT_MODIFIED, answer).into_response()
        }
        () => (answer, body).into_response(),
    })
}

impl Reader {
    /// The next records as a body, after waiting so long for any.
    async fn next(&mut self, longest: Duration) -> Result<Vec<u8>, Refused> {
        let (name, offset) = (self.shelf.name.clone(), self.offset);
        let has_more =
            |shelf: &Shelf| shelf.closed || shelf.is_whole() && shelf.offsets.next > offset;
        let view = self.topics.wait_for(&name, longest, has_more).await?;
        let same = Some(view.shelf(&name)?).filter(|shelf| shelf.id == self.shelf.id);
        self.shelf = same.ok_or(TopicError::Refused(Refusal::Unknown))?.clone();
        retained(&self.shelf, offset)?;
        let page = view
            .read(&name, move |shelf, store| {
                shelf.read(store, offset, usize::MAX, CHUNK_BYTES)
            })
            .await?;
        self.offset = page.next;
        Ok(Content::of(&self.shelf.policy).join(&page.records))
    }

    fn is_level(&self) -> bool {
        self.offset >= self.shelf.offsets.next
    }

    fn is_over(&self) -> bool {
        self.is_level() && self.shelf.closed
    }

    fn cursor(&self) -> u64 {
        (unix_ms().saturating_sub(CURSOR_BEGIN_UNIX_MS) / CURSOR_MS)
            .max(self.cursor.saturating_add(1))
    }

    fn events(self) -> Response {
        let mut headers = HeaderMap::new();
        set(&mut headers, "content-type", "text/event-stream");
        set(&mut headers, "cache-control", "no-cache");
        let is_binary = Content::of(&self.shelf.policy) == Content::Bytes;
        if is_binary {
            set(&mut headers, "stream-sse-data-encoding", "base64");
        }
        let events =
            futures::stream::unfold(Some((self, Duration::ZERO)), move |state| async move {
                let (mut reader, longest) = state?;
                let from = reader.offset;
                let body = reader.next(longest).await.ok()?;
                let data = match () {
                    () if reader.offset == from => String::new(),
                    () if is_binary => event("data", &BASE64.encode(&body)),
                    () => event("data", &String::from_utf8_lossy(&body)),
                };
                Some((
                    Ok::<_, Infallible>(data + &reader.control()),
                    (!reader.is_over()).then_some((reader, LONG_POLL)),
                ))
            });
        (headers, Body::from_stream(events)).into_response()
    }

    fn control(&self) -> String {
        let mut control = json!({ "streamNextOffset": token(self.offset) });
        if self.is_level() {
            control["upToDate"] = true.into();
        }
        match self.is_over() {
            true => control["streamClosed"] = true.into(),
            false => control["streamCursor"] = self.cursor().to_string().into(),
        }
        event("control", &control.to_string())
    }
}

/// An event from which no text breaks out. Readers drop one space after `data:`.
fn event(name: &str, text: &str) -> String {
    let text = text.replace("\r\n", "\n");
    let lines = text.split(['\n', '\r']).map(|line| {
        format!(
            "data:{}{line}\n",
            if line.starts_with(' ') { " " } else { "" }
        )
    });
    format!("event: {name}\n{}\n", lines.collect::<String>())
}
