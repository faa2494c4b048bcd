//! Stored segments for tabs, as [`hamlet_tabs::replay`] encodes them.

use super::api::{NO_STORE, PLACE, Refused, bad_request, refused};
use crate::{
    api::service::Service,
    error::{Failure, Kind},
    media::{
        archive::Position,
        quality::{self, Quality, Rendition},
    },
    tickets::{Refusal, Visitor},
};
use axum::{
    Extension,
    extract::{Query, State, rejection::QueryRejection},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use hamlet_overlay::base::digest::Claim;
use hamlet_tabs::{
    replay::{Signed, encode},
    stream::Stream,
};
use serde::Deserialize;
use std::sync::Arc;
use tokio::task::spawn_blocking;

#[derive(Deserialize)]
pub(super) struct Request {
    ticket: String,
    player: u64,
    /// Where to begin: at a time of the source's clock, or after the place that the last answer named.
    at_unix_ms: Option<u64>,
    after: Option<u64>,
    quality: Option<Quality>,
}

pub(super) async fn read(
    State(service): State<Arc<Service>>,
    from: Option<Extension<Visitor>>,
    request: Result<Query<Request>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(request) = request.map_err(bad_request)?;
    let position = match (request.after, request.at_unix_ms) {
        (Some(number), None) => Position::After(number),
        (None, Some(unix_ms)) => Position::At { unix_ms },
        _ => return Err(bad_request("name either `at_unix_ms` or `after`")),
    };
    let tickets = service.tickets().ok_or_else(|| refused(Refusal::Foreign))?;
    let ticket = tickets.check(&request.ticket).map_err(refused)?;
    let number = ticket.terms.stream;
    let (archive, stream) = (service.archive(number).cloned())
        .zip(service.stream_for_tabs(number))
        .ok_or_else(|| {
            Failure::new(
                Kind::Refused,
                "this node stores no video; run it with --keep",
            )
        })?;
    let bits_per_s = archive.kept().map_or(0, |kept| kept.bits_per_s);
    if service
        .tabs()
        .spare_bits_per_s()
        .is_some_and(|spare| spare < bits_per_s)
    {
        let why = "the streamer's uplink is short, and live video comes first; the replay goes on when there is room";
        return Err(Failure::new(Kind::Unreachable, why).into());
    }
    let admit = |bytes| {
        tickets
            .admit_replay(
                &ticket,
                request.player,
                from.map(|it| it.0),
                bytes,
                bits_per_s,
            )
            .map_err(refused)
    };
    admit(0)?;
    let stored = spawn_blocking(move || archive.read(position)).await;
    let stored = stored.map_err(|error| Failure::new(Kind::Failed, error))?;
    let Some(place) = stored.last().map(|(claim, _)| claim.signed.header.segment) else {
        return Ok((StatusCode::NO_CONTENT, [NO_STORE]).into_response());
    };
    let signed = stored
        .into_iter()
        .map(|it| in_quality(stream, it, request.quality));
    let answer = encode(&signed.collect::<Vec<_>>());
    admit(answer.len())?;
    Ok(([NO_STORE], [(PLACE, place.to_string())], answer).into_response())
}

/// A segment's rendition, if it has any: the best that is no better than `wanted`, or the lowest with video.
fn in_quality(stream: Stream, (claim, payload): (Claim, Bytes), wanted: Option<Quality>) -> Signed {
    let all = Rendition::all(&payload).into_iter();
    let offered: Vec<Quality> = all.map(|it| it.program.quality).collect();
    let is_wanted = |it: &Quality| {
        wanted.is_none_or(|wanted| *it <= wanted && (*it == wanted || *it != quality::AUDIO))
    };
    let quality = quality::choose(&offered, offered.iter().copied().rfind(is_wanted));
    match quality.and_then(|quality| Rendition::of(&payload, quality)) {
        Some(it) => (
            stream.in_quality(quality),
            it.claim,
            it.program.rendition(&payload),
        ),
        None => (stream, claim, payload),
    }
}
