//! Topics in JSON: all that commands, pipes and the page do with them.

use super::ApiState;
use crate::{TopicError, Topics, json, receipt::ReceiptFile};
use axum::{
    Json, Router,
    extract::{Path, Query, State, rejection::QueryRejection},
    http::StatusCode,
    routing::{get, post},
};
use data_encoding::HEXLOWER;
use hamlet_base::error::{Failure, Kind};
use hamlet_http::answer::{Body, Caller, Refused, bad_request, read, with_status};
use hamlet_overlay::{
    cluster::command::LogEntry,
    topic::{Action, Append, Conditions, Offsets, Policy, Refusal, TopicCommand},
};
use hamlet_topics::{batch::Record, proof::Receipt, topic_log::TopicLog};
use serde::Deserialize;
use std::time::Duration;

/// About the most bytes of records in an answer, and the most keys.
const PAGE_BYTES: usize = 2 << 20;
const PAGE_KEYS: usize = 1_000;
/// The most bytes of records in an answer with keys.
const KEYS_BYTES: usize = 8 << 20;
/// The longest wait for records, in milliseconds.
const WAIT_MS_MAX: u64 = 30_000;

type Answer<T> = Result<Json<T>, Refused>;
type Asked<T> = Result<Query<T>, QueryRejection>;

pub(super) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/api/v1/topics", get(list).post(change))
        .route(
            "/api/v1/topics/{name}",
            get(show).put(create).delete(delete),
        )
        .route("/api/v1/topics/{name}/records", get(records))
        .route("/api/v1/topics/{name}/keys", get(keys))
        .route("/api/v1/topics/{name}/receipt", get(receipt))
        .route("/api/v1/topics/{name}/origin", get(origin))
        .route("/api/v1/cluster/release", post(release))
}

async fn list(State(state): State<ApiState>) -> Answer<json::Overview> {
    Ok(Json(json::Overview::of(&*state.topics.view()?)))
}

async fn show(State(state): State<ApiState>, Path(name): Path<String>) -> Answer<json::Topic> {
    let view = state.topics.view()?;
    Ok(Json(json::Topic::of(&view, view.topic_log(&name)?)))
}

async fn create(
    state: State<ApiState>,
    Path(name): Path<String>,
    caller: Caller,
    body: Body,
) -> Answer<json::Topic> {
    caller.require_token("creating a topic")?;
    let policy = Policy::try_from(read::<json::Settings>(body)?).map_err(bad_request)?;
    let topics = &state.topics;
    match topics
        .write(vec![Action::Create(name.clone(), Box::new(policy.clone()))])
        .await
    {
        Err(TopicError::Refused(Refusal::Exists))
            if topics.view()?.topic_log(&name)?.policy == policy => {}
        written => drop(written?),
    }
    show(state, Path(name)).await
}

async fn delete(
    state: State<ApiState>,
    Path(name): Path<String>,
    caller: Caller,
) -> Answer<json::Overview> {
    caller.require_token("deleting a topic")?;
    state.topics.write(vec![Action::Delete(name)]).await?;
    list(state).await
}

async fn release(state: State<ApiState>, caller: Caller, body: Body) -> Answer<json::Overview> {
    caller.require_token("changing the members")?;
    let member = read::<String>(body)?.parse().map_err(bad_request)?;
    let overview = list(state.clone()).await?;
    state
        .handle
        .say(LogEntry::Topics(Box::new(TopicCommand::Release(member))))
        .await?;
    Ok(overview)
}

async fn change(State(state): State<ApiState>, caller: Caller, body: Body) -> Answer<json::Done> {
    caller.require_token("writing to a topic")?;
    let (topics, change) = (&state.topics, read::<json::Change>(body)?);
    let mut actions: Vec<_> = change.cursor.into_iter().map(Action::Move).collect();
    for append in change.appends {
        let unchanged_from = unchanged_from(topics, &append).await?;
        actions.push(Action::Append(Append {
            topic: append.topic,
            items: append.records.into_iter().map(Record::from).collect(),
            conditions: Conditions {
                producer: append.producer.map(Into::into),
                first_sent_at: append.first_sent_at,
                tag: None,
                at: append.at,
                unchanged_from,
            },
            closes: false,
        }));
    }
    let (offsets, repeated) = match topics.write(actions).await {
        Err(TopicError::Refused(Refusal::Repeated {
            offsets,
            is_same: true,
            ..
        })) => (Vec::from_iter(Some(offsets).filter(|it| it.next > 0)), true),
        written => (written?, false),
    };
    Ok(Json(json::Done { offsets, repeated }))
}

/// The log knows only buckets of keys. So the index checks the keys themselves as far as it reaches, and the log the rest.
async fn unchanged_from(topics: &Topics, append: &json::Append) -> Result<Option<u64>, TopicError> {
    let Some(last) = append.if_offset else {
        return Ok(None);
    };
    let keys: Option<Vec<_>> = append
        .records
        .iter()
        .map(|record| record.key.clone())
        .collect();
    let keys =
        keys.ok_or_else(|| Failure::new(Kind::Input, "with if_offset every record needs a key"))?;
    let view = topics.table(&append.topic).await?;
    let checked = view.read(&append.topic, move |topic_log, store| {
        for key in keys {
            if topic_log
                .get(store, &key.0)?
                .is_some_and(|(offset, _)| offset > last)
            {
                // The log refuses it, unless this very append is repeated.
                return Ok(last + 1);
            }
        }
        Ok(topic_log.offsets.next)
    });
    checked.await.map(Some)
}

/// Refuses an offset whose record has expired.
pub(super) fn retained(topic_log: &TopicLog, offset: u64) -> Result<(), Refused> {
    let Offsets { first, .. } = topic_log.offsets;
    let gone = || {
        with_status(
            StatusCode::GONE,
            Kind::Refused,
            format!(
                "offset {offset} of {0} has expired; the first that is kept is {first}. A pipe or a group goes on after `hamlet topic cursor {0} ITS-NAME {first}`",
                topic_log.name
            ),
        )
    };
    (offset >= first).then_some(()).ok_or_else(gone)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Reading {
    offset: Option<u64>,
    /// Instead of an offset.
    unix_ms: Option<u64>,
    count: Option<usize>,
    #[serde(default)]
    wait_ms: u64,
}

async fn records(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    asked: Asked<Reading>,
) -> Answer<json::Page> {
    let Query(Reading {
        offset,
        unix_ms,
        count,
        wait_ms,
    }) = asked.map_err(bad_request)?;
    let has_more = |topic_log: &TopicLog| {
        topic_log.closed
            || topic_log.is_whole()
                && topic_log.offsets.next > offset.unwrap_or(topic_log.offsets.first)
    };
    let longest = Duration::from_millis(wait_ms.min(WAIT_MS_MAX));
    let view = state.topics.wait_for(&name, longest, has_more).await?;
    let topic_log = view.topic_log(&name)?;
    retained(topic_log, offset.unwrap_or(u64::MAX))?;
    let page = view.read(&name, move |topic_log, store| {
        let from = offset.map_or_else(|| topic_log.offset_at(store, unix_ms.unwrap_or(0)), Ok)?;
        topic_log.read(store, from, count.unwrap_or(usize::MAX), PAGE_BYTES)
    });
    let page = page.await?;
    let records = page.records.into_iter().map(Into::into).collect();
    Ok(Json(json::Page {
        records,
        next: page.next,
        end: view.end(topic_log),
        closed: topic_log.closed,
        topic_id: topic_log.id,
    }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Lookup {
    key: Option<String>,
    from: Option<String>,
    to: Option<String>,
    page: Option<String>,
}

async fn keys(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    asked: Asked<Lookup>,
) -> Answer<json::Keys> {
    let Query(Lookup {
        key,
        from,
        to,
        page,
    }) = asked.map_err(bad_request)?;
    let to = key
        .as_ref()
        .map(|key| format!("{key}\0"))
        .or(to)
        .map(String::into_bytes);
    let from = match page {
        Some(page) => HEXLOWER.decode(page.as_bytes()).map_err(bad_request)?,
        None => key.or(from).unwrap_or_default().into_bytes(),
    };
    let view = state.topics.table(&name).await?;
    let found = view.read(&name, move |topic_log, store| {
        topic_log.range_within(store, &from, to.as_deref(), PAGE_KEYS, KEYS_BYTES)
    });
    let (records, next) = found.await?;
    let mut records: Vec<json::Record> = records.into_iter().map(Into::into).collect();
    let page = next.map(|key| HEXLOWER.encode(&key));
    records.retain(|record| record.value.is_some());
    Ok(Json(json::Keys { records, page }))
}

fn no_record(name: &str, offset: u64) -> Failure {
    Failure::new(
        Kind::Refused,
        format!(
            "{name} has no record at offset {offset}; `hamlet topic show {name}` names its offsets"
        ),
    )
}

async fn receipt(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    asked: Asked<Offsets>,
) -> Answer<ReceiptFile> {
    let (topics, Query(offsets)) = (&state.topics, asked.map_err(bad_request)?);
    let end = topics
        .view()
        .map_err(TopicError::from)
        .and_then(|view| Ok(view.end(view.topic_log(&name)?)))?;
    if offsets.first >= end.min(offsets.next) {
        return Err(no_record(&name, offsets.first).into());
    }
    let view = topics.certified(&name, offsets.first).await?;
    let part = view
        .read(&name, move |topic_log, store| {
            topic_log.prove(store, offsets)
        })
        .await?;
    let parts = vec![part.ok_or_else(|| no_record(&name, offsets.first))?];
    let way = state.handle.way().await?;
    Ok(Json(ReceiptFile::new(
        name,
        offsets,
        &Receipt { way, parts },
    )))
}

#[derive(Deserialize)]
struct At {
    offset: u64,
}

async fn origin(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    asked: Asked<At>,
) -> Answer<Option<json::Origin>> {
    let (view, Query(At { offset })) = (state.topics.view()?, asked.map_err(bad_request)?);
    let leaf = view
        .read(&name, move |topic_log, store| {
            topic_log.leaf_at(store, offset)
        })
        .await?;
    Ok(Json(
        leaf.ok_or_else(|| no_record(&name, offset))?
            .source
            .map(|source| {
                let topic_log = view
                    .topic_logs
                    .values()
                    .find(|topic_log| topic_log.id == source.topic);
                json::Origin {
                    topic: topic_log.map(|topic_log| topic_log.name.clone()),
                    offsets: source.offsets,
                }
            }),
    ))
}
