//! Creating, appending, closing and deleting. A topic that is created here belongs to this member.

use super::{
    content::{Content, essence, type_of},
    headers::{about, closes, life, producer, set, text},
    order::Order,
};
use crate::{TopicError, name_for, routes::ApiState};
use axum::{
    Extension,
    extract::{Path, State},
    http::{HeaderMap, StatusCode, Uri},
    response::{IntoResponse, Response},
};
use hamlet_base::error::Kind;
use hamlet_http::answer::{Body, Caller, Refused, bad_request, with_status};
use hamlet_overlay::topic::{Action, Append, Conditions, Offsets, Policy, Producer, Refusal};

pub(super) async fn create(
    State(state): State<ApiState>,
    Path(path): Path<String>,
    uri: Uri,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refused> {
    caller.require_token("creating a topic")?;
    let name = name_for(&path);
    if headers.contains_key("stream-forked-from") {
        return Err(with_status(
            StatusCode::NOT_IMPLEMENTED,
            Kind::Refused,
            "topics cannot be forked",
        ));
    }
    let content_type = text(&headers, "content-type")?.unwrap_or("application/octet-stream");
    let (life, closes, topics) = (life(&headers)?, closes(&headers), &state.topics);
    let policy = Policy {
        owner: Some(state.handle.id()),
        content_type: Some(content_type.to_owned()),
        life,
        ..Policy::default()
    };
    let items = Content::of(&policy)
        .split(body.map_err(bad_request)?)
        .map_err(bad_request)?;
    let append = Append {
        topic: name.clone(),
        items,
        conditions: Conditions::default(),
        closes,
    };
    let written = topics
        .write(vec![
            Action::Create(name.clone(), Box::new(policy)),
            Action::Append(append),
        ])
        .await;
    let view = topics.view()?;
    let is_same = view.topic_log(&name).is_ok_and(|topic_log| {
        (
            essence(type_of(&topic_log.policy)),
            topic_log.policy.life,
            topic_log.closed,
        ) == (essence(content_type), life, closes)
    });
    let status = match written {
        Err(TopicError::Refused(Refusal::Exists)) if is_same => StatusCode::OK,
        written => written.map(|_| StatusCode::CREATED)?,
    };
    let mut answer = view
        .topic_log(&name)
        .map(|topic_log| about(topic_log, view.end(topic_log)))
        .unwrap_or_default();
    // Whoever comes by another name knows the scheme and host better.
    let host = text(&headers, "host")?.unwrap_or_default();
    let base = Some(&*state.base)
        .filter(|base| base.ends_with(host))
        .unwrap_or_default();
    set(&mut answer, "location", format!("{base}{}", uri.path()));
    Ok((status, answer).into_response())
}

pub(super) async fn append(
    State(state): State<ApiState>,
    Extension(order): Extension<Order>,
    Path(path): Path<String>,
    caller: Caller,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refused> {
    caller.require_token("writing to a topic")?;
    let name = name_for(&path);
    let (topics, body, closes) = (&state.topics, body.map_err(bad_request)?, closes(&headers));
    let topic_log = topics.view()?.topic_log(&name)?.clone();
    let (producer, only_closes) = (producer(&headers)?, closes && body.is_empty());
    if !only_closes && !topic_log.closed {
        let wanted = type_of(&topic_log.policy);
        let remedy = format!("send the content type of this topic: {wanted}");
        if essence(text(&headers, "content-type")?.ok_or_else(|| bad_request(&remedy))?)
            != essence(wanted)
        {
            return Err(with_status(StatusCode::CONFLICT, Kind::Refused, remedy));
        }
    }
    let items = Content::of(&topic_log.policy)
        .split(body)
        .map_err(bad_request)?;
    if items.is_empty() && !only_closes {
        return Err(bad_request("there is nothing to append"));
    }
    let conditions = Conditions {
        producer,
        tag: text(&headers, "stream-seq")?.map(str::to_owned),
        ..Conditions::default()
    };
    let append = Append {
        topic: name.clone(),
        items,
        conditions,
        closes,
    };
    let submitted = order
        .in_turn(&name, producer, topics.submit(vec![Action::Append(append)]))
        .await;
    let written = async { submitted?.await }.await;
    let view = topics.view()?;
    let topic_log = view.topic_log(&name).unwrap_or(&topic_log);
    let next = written
        .as_ref()
        .ok()
        .and_then(|all| all.last())
        .map_or(view.end(topic_log), |last| last.next);
    Ok(answer(
        about(topic_log, next),
        written,
        producer,
        only_closes,
    ))
}

fn answer(
    mut headers: HeaderMap,
    written: Result<Vec<Offsets>, TopicError>,
    producer: Option<Producer>,
    only_closes: bool,
) -> Response {
    headers.remove("content-type");
    if let Some(Producer { epoch, number, .. }) = producer {
        let told = match written {
            Ok(_) => vec![("producer-epoch", epoch), ("producer-seq", number)],
            Err(TopicError::Refused(Refusal::Repeated { last, .. })) => {
                vec![("producer-epoch", epoch), ("producer-seq", last)]
            }
            Err(TopicError::Refused(Refusal::Fenced(newer))) => vec![("producer-epoch", newer)],
            Err(TopicError::Refused(Refusal::Gap(next))) => vec![
                ("producer-expected-seq", next),
                ("producer-received-seq", number),
            ],
            Err(_) => Vec::new(),
        };
        for (name, value) in told {
            set(&mut headers, name, value);
        }
    }
    let status = match written {
        Ok(_) if producer.is_some() && !only_closes => Ok(StatusCode::OK),
        Ok(_) | Err(TopicError::Refused(Refusal::Repeated { .. })) => Ok(StatusCode::NO_CONTENT),
        Err(TopicError::Refused(Refusal::Closed(_))) if only_closes && producer.is_none() => {
            Ok(StatusCode::NO_CONTENT)
        }
        Err(error) => Err(Refused::from(error)),
    };
    (headers, status).into_response()
}

pub(super) async fn delete(
    State(state): State<ApiState>,
    Path(path): Path<String>,
    caller: Caller,
) -> Result<StatusCode, Refused> {
    caller.require_token("deleting a topic")?;
    let name = name_for(&path);
    let topics = &state.topics;
    if topics.view()?.topic_log(&name)?.policy.owner != Some(state.handle.id()) {
        let text =
            "this topic does not belong to this member; operators vote with `hamlet topic delete`";
        return Err(with_status(
            StatusCode::METHOD_NOT_ALLOWED,
            Kind::Refused,
            text,
        ));
    }
    topics.write(vec![Action::Delete(name)]).await?;
    Ok(StatusCode::NO_CONTENT)
}
