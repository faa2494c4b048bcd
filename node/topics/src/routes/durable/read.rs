//! Reading: at once, by long polls, and as server-sent events.

use super::{
    content::Content,
    headers::{about, set, token},
};
use crate::{
    TopicError, Topics, View, name_for,
    routes::{ApiState, topics::retained},
    unix_ms,
};
use axum::{
    body::Body,
    extract::{Path, Query, State, rejection::QueryRejection},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
};
use data_encoding::BASE64;
use futures::{StreamExt, stream};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::answer::{Refused, bad_request};
use hamlet_overlay::topic::Refusal;
use hamlet_topics::{batch::Record, topic_log::TopicLog};
use serde::Deserialize;
use serde_json::json;
use std::{convert::Infallible, io, time::Duration};

/// About the most bytes that are read at once, and in a live answer.
const CHUNK_BYTES: usize = 1 << 20;
/// How long a reader waits before it is told that nothing has come.
const LONG_POLL: Duration = Duration::from_secs(4);
/// How long it waits for records that the cluster has and this member does not.
const CATCH_UP: Duration = Duration::from_secs(3);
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

#[derive(Clone)]
struct Reader {
    topics: Topics,
    /// The topic as it was when last read.
    topic_log: TopicLog,
    offset: u64,
    /// The topic's end as the cluster has agreed on it, if this member knew that when it last read.
    end: Option<u64>,
    /// The last cursor that the client got.
    cursor: u64,
}

pub(super) async fn head(
    State(state): State<ApiState>,
    Path(path): Path<String>,
) -> Result<HeaderMap, Refused> {
    let view = state.topics.view()?;
    Ok(view
        .topic_log(&name_for(&path))
        .map(|topic_log| about(topic_log, view.end(topic_log)))?)
}

pub(super) async fn get(
    State(state): State<ApiState>,
    Path(path): Path<String>,
    headers: HeaderMap,
    asked: Result<Query<Asked>, QueryRejection>,
) -> Result<Response, Refused> {
    let (topics, Query(asked)) = (state.topics.clone(), asked.map_err(bad_request)?);
    let topic_log = topics.view()?.topic_log(&name_for(&path))?.clone();
    let offset = match asked.offset.as_deref() {
        None if asked.live.is_some() => return Err(bad_request("with live, name an offset")),
        None | Some("-1") => topic_log.offsets.first,
        Some("now") => topics
            .view()
            .and_then(|view| view.check_current().map(|()| view.end(&topic_log)))?,
        Some(token) => token.parse().map_err(|_| {
            bad_request("an offset is -1, now, or the stream-next-offset of an answer")
        })?,
    };
    retained(&topic_log, offset)?;
    let cursor = asked
        .cursor
        .and_then(|cursor| cursor.parse().ok())
        .unwrap_or(0);
    let mut reader = Reader {
        topics,
        topic_log,
        offset,
        end: None,
        cursor,
    };
    if asked.live == Some(Live::Sse) {
        return Ok(reader.events());
    }
    let first = reader
        .next(asked.live.map_or(Duration::ZERO, |_| LONG_POLL), u64::MAX)
        .await?;
    let body = match asked.live {
        Some(_) => Content::of(&reader.topic_log.policy).join(&first).into(),
        None => reader.rest(first),
    };
    let tag = format!(
        "\"{}:{offset}:{}:{}\"",
        reader.topic_log.id,
        reader.offset,
        reader.is_over()
    );
    let mut answer = about(&reader.topic_log, reader.offset);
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
    /// The next records before an offset, after waiting so long for any. It fails rather than say that there are none, if this
    /// member lacks some or cannot know.
    async fn next(
        &mut self,
        longest: Duration,
        before: u64,
    ) -> Result<Vec<(u64, Record)>, Refused> {
        let (name, offset) = (self.topic_log.name.clone(), self.offset);
        let has_more = |topic_log: &TopicLog| {
            topic_log.closed || topic_log.is_whole() && topic_log.offsets.next > offset
        };
        drop(self.topics.wait_for(&name, longest, has_more).await?);
        let can_tell = |view: &View| {
            let is_level =
                |topic_log| view.check_current().is_ok() && view.end(topic_log) <= offset;
            view.topic_log(&name)
                .map_or(true, |topic_log| has_more(topic_log) || is_level(topic_log))
        };
        let view = self.topics.wait(CATCH_UP, can_tell).await?;
        let same =
            Some(view.topic_log(&name)?).filter(|topic_log| topic_log.id == self.topic_log.id);
        self.topic_log = same.ok_or(TopicError::Refused(Refusal::Unknown))?.clone();
        retained(&self.topic_log, offset)?;
        self.end = (self.topic_log.closed || view.check_current().is_ok())
            .then(|| view.end(&self.topic_log));
        let mut page = view
            .read(&name, move |topic_log, store| {
                topic_log.read(store, offset, usize::MAX, CHUNK_BYTES)
            })
            .await?;
        page.records.retain(|(offset, _)| *offset < before);
        self.offset = page.next.min(before);
        if self.offset == offset && !self.is_level() {
            view.check_current()?;
            return Err(Failure::new(
                Kind::Unreachable,
                format!("this member has not caught up with {name}; try again"),
            )
            .into());
        }
        Ok(page.records)
    }

    /// These records and all that this member holds after them, as one body: some clients ask no further unless they are live.
    fn rest(&mut self, first: Vec<(u64, Record)>) -> Body {
        let (content, end) = (
            Content::of(&self.topic_log.policy),
            self.topic_log.offsets.next,
        );
        if self.offset >= end || !self.topic_log.is_whole() {
            return content.join(&first).into();
        }
        let more = stream::try_unfold(self.clone(), move |mut reader| async move {
            if reader.offset >= end {
                return Ok(None);
            }
            // The client sees that the body is cut off.
            let records = reader
                .next(Duration::ZERO, end)
                .await
                .map_err(|_| io::ErrorKind::UnexpectedEof)?;
            Ok::<_, io::Error>(Some((records, reader)))
        });
        self.offset = end;
        let ([open, close], mut has_begun) = (content.brackets(), false);
        let parts = stream::iter([Ok(first)])
            .chain(more)
            .map(move |records| Ok(content.part(&records?, &mut has_begun)));
        let [open, close] =
            [open, close].map(|bracket| stream::iter([io::Result::Ok(bracket.to_vec())]));
        Body::from_stream(open.chain(parts).chain(close))
    }

    fn is_level(&self) -> bool {
        self.end.is_some_and(|end| self.offset >= end)
    }

    fn is_over(&self) -> bool {
        self.is_level() && self.topic_log.closed
    }

    fn cursor(&self) -> u64 {
        (unix_ms().saturating_sub(CURSOR_BEGIN_UNIX_MS) / CURSOR_MS)
            .max(self.cursor.saturating_add(1))
    }

    fn events(self) -> Response {
        let mut headers = HeaderMap::new();
        set(&mut headers, "content-type", "text/event-stream");
        set(&mut headers, "cache-control", "no-cache");
        let is_binary = Content::of(&self.topic_log.policy) == Content::Bytes;
        if is_binary {
            set(&mut headers, "stream-sse-data-encoding", "base64");
        }
        let events = stream::unfold(Some((self, Duration::ZERO)), move |state| async move {
            let (mut reader, longest) = state?;
            let from = reader.offset;
            let records = reader.next(longest, u64::MAX).await.ok()?;
            let body = Content::of(&reader.topic_log.policy).join(&records);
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
