//! What the streamer's page reads and changes. Its key opens nothing else, and comes in a header, which proxies do not log.

use super::about;
use crate::{
    api::{
        channel::{
            Channel,
            health::Health,
            profile::{MAX_PICTURE_BYTES, Profile},
        },
        http::{
            api::{self, NO_STORE, Refused, with_status},
            diagnoses, links, replay,
        },
        service::Service,
    },
    chat::{Cursor, Moderation},
    error::{Failure, Kind},
    media::archive::Action,
    tasks::blocking,
};
use axum::{
    Json,
    body::{Body, to_bytes},
    extract::{FromRequestParts, State},
    http::{StatusCode, request::Parts},
    response::{IntoResponse, Response},
};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// The channel, for a request with the key.
pub(super) struct Streamer(Arc<Channel>);

impl FromRequestParts<Arc<Service>> for Streamer {
    type Rejection = Refused;

    async fn from_request_parts(
        parts: &mut Parts,
        service: &Arc<Service>,
    ) -> Result<Streamer, Refused> {
        let (channel, key) = (
            service.own_channel()?,
            parts
                .headers
                .get("x-hamlet-key")
                .and_then(|it| it.to_str().ok()),
        );
        let text = "This address lacks the right key. Open the whole one that `hamlet live` prints after \"admin\".";
        match key.is_some_and(|it| channel.is_admin_key(it)) {
            true => Ok(Streamer(channel.clone())),
            false => Err(with_status(StatusCode::FORBIDDEN, Kind::Refused, text)),
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Title(String),
    Profile(Profile),
    Show { number: u64, action: Action },
    Chat(Moderation),
}

pub(super) async fn show(
    State(service): State<Arc<Service>>,
    Streamer(channel): Streamer,
) -> Result<Response, Failure> {
    let (stream, health) = (channel.stream(), health(&service, &channel).await?);
    let mut all = about::describe(&channel);
    all["site"] = links::tickets(&service)?.site()?.to_string().into();
    all["advice"] = json!(health.advice());
    all["diagnoses"] = json!(diagnoses::all(&service).await?);
    all["recording"] = service
        .archive(stream)
        .is_some_and(|it| it.is_recording())
        .into();
    all["health"] = json!(health);
    all["audience"] = channel.status().audience.into();
    all["audiences"] = json!(channel.samples().audience);
    all["shows"] = json!(service.archive(stream).map(|it| it.shows()));
    all["history"] = json!(
        service
            .chats()
            .of(stream)
            .borrow()
            .update(&mut Cursor::new())
    );
    all["bans"] = channel
        .chat()
        .map_or(json!([]), |it| it.bans(channel.now_unix_ms()));
    Ok(([NO_STORE], Json(all)).into_response())
}

pub(crate) async fn health(service: &Service, channel: &Channel) -> Result<Health, Failure> {
    let (tickets, peer) = (links::tickets(service)?, service.handle().status().await?);
    let encoder = service
        .playback()
        .reading(channel.stream())
        .await
        .filter(|_| channel.status().live);
    let (tabs, summary) = (service.tabs().status(), service.tabs().summary());
    let [to_viewers, to_peers] = channel.samples().uploads(
        channel.now_unix_ms(),
        [tickets.sent_bytes(), peer.transport.sent_bytes_total()],
    );
    // The peer measures what viewers leave of the uplink.
    let by_peer = peer
        .uplink_bits_per_s
        .zip(to_viewers)
        .map(|(own, others)| own + others);
    let uplinks = summary.capacity_bits_per_s.into_iter().chain(by_peer);
    let fitting_bits_per_s = tabs
        .fitting_bits_per_s
        .into_iter()
        .chain(peer.fitting_bits_per_s)
        .min();
    let was_short = channel
        .samples()
        .note_shortage(channel.now_unix_ms(), fitting_bits_per_s.is_some());
    Ok(Health {
        bits_per_s: encoder.map(|it| it.bits_per_s).filter(|it| *it > 0),
        keyframe_interval_ms: encoder.and_then(|it| it.keyframe_interval_ms),
        upload_bits_per_s: to_viewers.zip(to_peers).map(|(one, other)| one + other),
        uplink_bits_per_s: uplinks.chain(tickets.upload_limit()).min(),
        fitting_bits_per_s,
        was_short,
        store_trouble: service.store_trouble(),
        is_full: tickets
            .spare(channel.stream())
            .is_some_and(|it| it.bits_per_s == 0),
        tabs_relay: channel.relays,
        unreached_stun_port: tabs.unreached_stun_port,
        delivery: service.tabs().delivery() + channel.samples().elsewhere,
    })
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn change(
    State(service): State<Arc<Service>>,
    Streamer(channel): Streamer,
    body: api::Body,
) -> Result<StatusCode, Refused> {
    let change = api::read(body)?;
    blocking(move || match change {
        Change::Title(title) => channel.set_title(&title),
        Change::Profile(profile) => channel.change_identity(|it| it.set_profile(profile)),
        Change::Show { number, action } => replay::Change {
            stream: channel.stream(),
            number,
            action,
        }
        .apply(&service),
        Change::Chat(moderation) => channel.moderate(moderation),
    })
    .await?;
    Ok(StatusCode::NO_CONTENT)
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn set_picture(
    Streamer(channel): Streamer,
    body: Body,
) -> Result<StatusCode, Refused> {
    let too_long = |_| {
        with_status(
            StatusCode::PAYLOAD_TOO_LARGE,
            Kind::Input,
            format!("a picture has up to {} kB", MAX_PICTURE_BYTES / 1000),
        )
    };
    let bytes = to_bytes(body, MAX_PICTURE_BYTES).await.map_err(too_long)?;
    blocking(move || channel.change_identity(|it| it.set_picture(&bytes))).await?;
    Ok(StatusCode::NO_CONTENT)
}
