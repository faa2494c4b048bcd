//! Stored segments for tabs, as [`hamlet_tabs::replay`] encodes them, and changes to stored shows.

use super::refusal::refused;
use crate::{
    archive::{Action, Position},
    streaming::Streaming,
};
use axum::{
    Extension, Json,
    extract::{Query, State, rejection::QueryRejection},
    http::{HeaderName, StatusCode},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use hamlet_base::{
    diagnosis::{Diagnosis, Reason},
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_http::{
    answer::{self, Body, Caller, NO_STORE, Refused, bad_request},
    visitor::Visitor,
};
use hamlet_overlay::{
    base::{
        digest::Claim,
        identity::{Ed25519Verifier, Signer},
    },
    network::view::StreamNumber,
};
use hamlet_tabs::{
    replay::{Signed, encode},
    stream::Stream,
};
use hamlet_video::quality::{self, Quality, Rendition};
use serde::{Deserialize, Serialize};
use std::{sync::Arc, time::Duration};

/// The place where the next part begins.
pub(super) const PLACE: HeaderName = HeaderName::from_static("x-hamlet-place");
/// A replay is planned with no more than this share of the upload, in percent.
const MOST_PERCENT: u64 = 75;
/// How long the streamer is told that a replay was slow.
const SLOW_FOR: Duration = Duration::from_secs(600);

#[derive(Deserialize)]
pub(super) struct Request {
    ticket: String,
    player: u64,
    /// Where to begin: at a time of the source's clock, or after the place that the last answer named.
    at_unix_ms: Option<u64>,
    after: Option<u64>,
    quality: Option<Quality>,
    /// Without its number, the public show that is nearest to the time is read.
    show: Option<u64>,
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn read(
    State(streaming): State<Arc<Streaming>>,
    from: Option<Extension<Visitor>>,
    request: Result<Query<Request>, QueryRejection>,
) -> Result<Response, Refused> {
    let Query(request) = request.map_err(bad_request)?;
    let position = match (request.after, request.at_unix_ms) {
        (Some(number), None) => Position::After(number),
        (None, Some(unix_ms)) => Position::At { unix_ms },
        _ => return Err(bad_request("name either `at_unix_ms` or `after`")),
    };
    let tickets = streaming.tickets();
    let ticket = tickets.accept(&request.ticket).map_err(refused)?;
    let number = ticket.terms.stream;
    let (archive, stream) = streaming
        .archive(number)
        .zip(streaming.stream_for_tabs(number))
        .ok_or_else(stores_nothing)?;
    let is_offered = |wanted| archive.offered().iter().any(|it| it.number == wanted);
    if !request.show.is_none_or(is_offered) {
        let missing = [("x-hamlet-show", "missing")];
        return Ok((StatusCode::NO_CONTENT, [NO_STORE], missing).into_response());
    }
    let show = archive
        .show_at(position)
        .filter(|it| request.show.is_none_or(|wanted| wanted == it.number));
    let Some(bits_per_s) = show.map(|it| it.bits_per_s) else {
        return Ok((StatusCode::NO_CONTENT, [NO_STORE]).into_response());
    };
    let bits_per_s = require_room(&streaming, bits_per_s)?;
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
    let stored = blocking(move || archive.read(position)).await;
    let Some(place) = stored.last().map(|(claim, _)| claim.signed.header.segment) else {
        return Ok((StatusCode::NO_CONTENT, [NO_STORE]).into_response());
    };
    let signed = stored
        .into_iter()
        .map(|it| for_tabs(&streaming, number, stream, it, request.quality));
    let Some(signed) = signed.collect::<Option<Vec<_>>>() else {
        return Ok((StatusCode::NO_CONTENT, [NO_STORE]).into_response());
    };
    let answer = encode(&signed);
    admit(answer.len())?;
    Ok(([NO_STORE], [(PLACE, place.to_string())], answer).into_response())
}

/// A stored segment as tabs can verify it. They know only this network, so the source signs anew what it has signed in one that this
/// follows; other nodes cannot.
fn for_tabs(
    streaming: &Streaming,
    number: StreamNumber,
    stream: Stream,
    stored: (Claim, Bytes),
    wanted: Option<Quality>,
) -> Option<Signed> {
    let network = streaming.handle().network();
    let source = network.publishers().get(usize::from(number))?.stream;
    let mut followed = network.genesis().follows.iter();
    let is_earlier = followed.any(|it| stored.0.verify(source, *it, &Ed25519Verifier));
    let (stream, mut claim, payload) = in_quality(stream, stored, wanted);
    if is_earlier {
        let signer = streaming.publisher().signer();
        claim = (signer.id() == source).then(|| claim.signed_anew(stream.domain(), signer))?;
    }
    Some((stream, claim, payload))
}

/// Returns the upload to plan for a recording of this rate, or refuses it unless live video leaves that much. One that exceeds the
/// whole upload is sent slower than it plays.
pub(super) fn require_room(streaming: &Streaming, own_bits_per_s: u64) -> Result<u64, Failure> {
    let tickets = streaming.tickets();
    let limits = tickets
        .upload_limit()
        .into_iter()
        .chain(tickets.assumed_uplink());
    let upload = limits.min().unwrap_or(u64::MAX);
    if tickets.upload_limit().is_some_and(|it| it < own_bits_per_s) {
        let says = format!(
            "a recording has {} kbit/s, which is over the upload limit, so its replay stalls again and again",
            own_bits_per_s / 1000
        );
        let remedy = "raise --upload-limit, or export the show and publish the file elsewhere";
        streaming
            .diagnoses()
            .raise_for(SLOW_FOR, Diagnosis::new(Reason::SlowReplay, says, remedy));
    }
    let bits_per_s = own_bits_per_s.min(upload / 100 * MOST_PERCENT);
    let spare = streaming.tabs().spare_bits_per_s();
    if spare.is_some_and(|spare| spare < bits_per_s) {
        let why = "the streamer's uplink is short, and live video comes first; the replay goes on when there is room";
        return Err(Failure::new(Kind::Unreachable, why));
    }
    Ok(bits_per_s)
}

/// A segment's rendition, if it has any: the best that is no better than `wanted`, or the lowest with video.
pub(super) fn in_quality(
    stream: Stream,
    (claim, payload): (Claim, Bytes),
    wanted: Option<Quality>,
) -> Signed {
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

pub fn stores_nothing() -> Failure {
    Failure::new(
        Kind::Refused,
        "this node stores no video; run it with --keep or --keep-shows",
    )
}

/// A change to a stored show.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    #[serde(default)]
    pub stream: StreamNumber,
    pub number: u64,
    pub action: Action,
}

impl Change {
    /// It blocks.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    pub(super) fn apply(self, streaming: &Streaming) -> Result<(), Failure> {
        streaming
            .archive(self.stream)
            .ok_or_else(stores_nothing)?
            .change(self.number, self.action)
    }
}

pub(super) async fn change(
    State(streaming): State<Arc<Streaming>>,
    caller: Caller,
    body: Body,
) -> Result<Json<()>, Refused> {
    caller.require_token("changing a show")?;
    let change: Change = answer::read(body)?;
    Ok(Json(blocking(move || change.apply(&streaming)).await?))
}
