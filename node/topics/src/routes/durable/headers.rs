//! The protocol's headers.

use super::content::type_of;
use crate::json;
use axum::http::HeaderMap;
use hamlet_http::answer::{Refused, bad_request};
use hamlet_overlay::topic::{Life, Producer};
use hamlet_topics::topic_log::TopicLog;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

pub fn text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, Refused> {
    let text = headers
        .get(name)
        .map(|value| str::from_utf8(value.as_bytes()));
    text.transpose()
        .map_err(|_| bad_request(format!("the header {name} is not text")))
}

fn number(headers: &HeaderMap, name: &str) -> Result<Option<u64>, Refused> {
    let plain = |text: &str| {
        text.parse()
            .ok()
            .filter(|number: &u64| number.to_string() == text)
    };
    let number = text(headers, name)?.map(|text| {
        plain(text)
            .ok_or_else(|| bad_request(format!("{name} has to be a whole number, such as 60")))
    });
    number.transpose()
}

pub fn closes(headers: &HeaderMap) -> bool {
    headers
        .get("stream-closed")
        .is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}

pub(crate) fn life(headers: &HeaderMap) -> Result<Option<Life>, Refused> {
    match (
        number(headers, "stream-ttl")?,
        text(headers, "stream-expires-at")?,
    ) {
        (seconds, None) => Ok(seconds.map(|seconds| Life::Idle(seconds.saturating_mul(1000)))),
        (None, Some(at)) => {
            let at = OffsetDateTime::parse(at, &Rfc3339).map_err(|_| {
                bad_request("stream-expires-at has to be a time such as 2030-01-31T12:00:00Z")
            })?;
            Ok(Some(Life::Until(
                (at.unix_timestamp_nanos().max(0) / 1_000_000) as u64,
            )))
        }
        (Some(_), Some(_)) => Err(bad_request(
            "send stream-ttl or stream-expires-at, not both",
        )),
    }
}

pub fn producer(headers: &HeaderMap) -> Result<Option<Producer>, Refused> {
    match (
        text(headers, "producer-id")?,
        number(headers, "producer-epoch")?,
        number(headers, "producer-seq")?,
    ) {
        (None, None, None) => Ok(None),
        (Some(id), Some(epoch), Some(number)) if !id.is_empty() => Ok(Some(
            json::Producer {
                id: id.to_owned(),
                epoch,
                number,
            }
            .into(),
        )),
        _ => Err(bad_request(
            "send producer-id, producer-epoch and producer-seq together",
        )),
    }
}

pub(crate) fn set(headers: &mut HeaderMap, name: &'static str, value: impl ToString) {
    if let Ok(value) = value.to_string().into_bytes().try_into() {
        headers.insert(name, value);
    }
}

/// An offset as a token: these sort as text.
pub fn token(offset: u64) -> String {
    format!("{offset:016}")
}

/// What an answer says of a topic to a client that has come to this offset.
pub fn about(topic_log: &TopicLog, next: u64) -> HeaderMap {
    let mut headers = HeaderMap::new();
    set(&mut headers, "content-type", type_of(&topic_log.policy));
    set(&mut headers, "cache-control", "no-store");
    set(&mut headers, "stream-next-offset", token(next));
    if topic_log.closed && next >= topic_log.offsets.next {
        set(&mut headers, "stream-closed", true);
    }
    if let Some(earlier) = topic_log.policy.continues {
        set(&mut headers, "x-hamlet-generation", earlier.generation);
    }
    match topic_log.policy.life {
        Some(Life::Idle(ms)) => set(&mut headers, "stream-ttl", ms / 1000),
        Some(Life::Until(unix_ms)) => {
            let at =
                OffsetDateTime::from_unix_timestamp_nanos(i128::from(unix_ms) * 1_000_000).ok();
            set(
                &mut headers,
                "stream-expires-at",
                at.and_then(|at| at.format(&Rfc3339).ok())
                    .unwrap_or_default(),
            );
        }
        None => {}
    }
    headers
}
