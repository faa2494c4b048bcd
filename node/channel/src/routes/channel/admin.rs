//! What the admin page reads and changes. Its requests carry the streamer's key, or that of the moderators.

use super::{about, health::health, parameter, qr_code};
use crate::{
    archive::Action,
    channel::{
        Channel, Pass, Switch,
        profile::{MAX_PICTURE_BYTES, Profile},
        reach::Answer,
    },
    chat::{Cursor, Moderation},
    recordings::Switches,
    routes::{
        diagnoses,
        links::{
            self,
            private::{self, Relaying},
        },
        replay,
    },
    streaming::Streaming,
    tickets::Wanted,
};
use axum::{
    Json,
    body::{Body, to_bytes},
    extract::{ConnectInfo, FromRequestParts, State},
    http::{HeaderMap, StatusCode, Uri, header, request::Parts},
    response::{IntoResponse, Response},
};
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_http::{
    answer::{self, NO_STORE, Refused, with_status},
    proxy::is_forwarded,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

/// The most shows in one answer, which the page asks for again and again.
const SHOWS: usize = 50;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    Streamer,
    Moderator,
}

/// The role whose key a request carries.
pub(super) fn role(channel: &Channel, headers: &HeaderMap) -> Option<Role> {
    let key = headers.get("x-hamlet-key")?.to_str().ok()?;
    let streamer = channel.is_admin_key(key).then_some(Role::Streamer);
    streamer.or(channel.is_moderator_key(key).then_some(Role::Moderator))
}

fn forbidden(text: &str) -> Refused {
    with_status(StatusCode::FORBIDDEN, Kind::Refused, text)
}

impl Role {
    fn require_streamer(self) -> Result<(), Refused> {
        match self {
            Role::Streamer => Ok(()),
            Role::Moderator => Err(forbidden("A moderator's link can only moderate the chat.")),
        }
    }
}

impl FromRequestParts<Arc<Streaming>> for Role {
    type Rejection = Refused;

    async fn from_request_parts(
        parts: &mut Parts,
        streaming: &Arc<Streaming>,
    ) -> Result<Role, Refused> {
        role(streaming.own_channel()?, &parts.headers).ok_or_else(|| {
            forbidden("This address lacks the right key. Open the whole one that `hamlet channel --addresses` prints after \"admin\", or ask the streamer for a new link.")
        })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Title(String),
    Profile(Profile),
    Show {
        number: u64,
        action: Action,
    },
    Chat(Moderation),
    Switch {
        name: Switch,
        on: bool,
    },
    /// Answers whether the router may forward the channel's ports.
    ForwardPorts(bool),
    /// The same for a certificate for its IP address, and the authority's terms. To agree again tries again.
    Certificate(bool),
    /// Answers the open question, or else those two, as far as they apply.
    Open(bool),
    /// The address of a tunnel, whose provider is thereby trusted. An empty one is none.
    Tunnel(String),
    /// Creates or replaces the moderators' link, or revokes it.
    Moderators(bool),
    Link {
        #[serde(default)]
        name: String,
        seconds: u64,
        #[serde(flatten)]
        relaying: Relaying,
    },
    /// By the link itself, or by its name.
    Revoke(String),
    /// Asks for the address from which this show is downloaded.
    Download(u64),
    /// Asks for the secrets with which sources publish.
    StreamKey {},
    /// Asks for the QR code of a text.
    QrCode(String),
}

/// Gives the streamer's key to the browser that `--open` has started with a token that works once.
pub(super) async fn key(
    State(streaming): State<Arc<Streaming>>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let channel = streaming.own_channel()?;
    let token = headers.get("x-hamlet-key").and_then(|it| it.to_str().ok());
    match token.and_then(|it| channel.redeem(it)) {
        Some(Pass::Admin) => Ok(([NO_STORE], channel.admin_key()).into_response()),
        _ => Err(forbidden(
            "This address works only once, and only for a minute. Open the one that `hamlet channel --addresses` prints after \"admin\".",
        )),
    }
}

pub(super) async fn show(
    State(streaming): State<Arc<Streaming>>,
    role: Role,
    uri: Uri,
) -> Result<Response, Failure> {
    let channel = streaming.own_channel()?;
    let before = parameter(&uri, "before").and_then(|it| it.parse().ok());
    let mut all = match role {
        Role::Streamer => overview(&streaming, channel, before).await?,
        Role::Moderator => json!({ "chat": channel.chat().is_ok() }),
    };
    let (chats, now) = (streaming.chats(), channel.now_unix_ms());
    let history = chats
        .of(channel.stream())
        .borrow()
        .update(&mut Cursor::new());
    let (bans, neighbours) = channel.chat().map_or((json!([]), json!({})), |chat| {
        let readers = |address| chats.readers.at(address);
        let ids = history.added.iter().map(|it| it.id);
        (
            chat.bans(now, readers),
            json!(chat.neighbours(ids, readers)),
        )
    });
    all["role"] = json!(role);
    all["history"] = json!(history);
    all["bans"] = bans;
    all["neighbours"] = neighbours;
    Ok(([NO_STORE], Json(all)).into_response())
}

/// What only the streamer sees, with the newest shows `before` this one.
async fn overview(
    streaming: &Streaming,
    channel: &Channel,
    before: Option<u64>,
) -> Result<Value, Failure> {
    let (archive, health) = (
        streaming.archive(channel.stream()),
        health(streaming, channel).await?,
    );
    let (status, setup) = (channel.status(), channel.setup().clone());
    let mut all = about::describe(channel);
    all["site"] = links::public_site(streaming)?.into();
    all["advice"] = json!(health.advice());
    all["diagnoses"] = json!(diagnoses::all(streaming).await?);
    all["recording"] = archive.as_ref().is_some_and(|it| it.is_recording()).into();
    all["offer_shows"] = channel.is_on(Switch::OfferShows).into();
    all["adaptive_rate"] = json!(
        streaming
            .adaptive()
            .map(|_| channel.is_on(Switch::AdaptiveRate))
    );
    all["health"] = json!(health);
    all["audience"] = status.audience.into();
    all["audiences"] = json!(channel.samples().audience);
    let mut shows = archive.map(|it| it.shows());
    let older = shows.as_mut().map_or(0, |shows| {
        shows.retain(|it| before.is_none_or(|before| it.number < before));
        shows.split_off(shows.len().min(SHOWS)).len()
    });
    all["shows"] = json!(shows);
    all["older_shows"] = older.into();
    all["reached_from_outside"] = status.reached_from_outside.into();
    all["outside"] = setup.reach.to_string().into();
    all["reach"] = json!(setup.reach);
    all["lan"] = setup.lan.into();
    all["caution"] = setup.caution.into();
    all["if_forwarded"] = setup.question.if_forwarded.into();
    all["if_certified"] = setup.question.if_certified.into();
    all["question"] = json!(
        channel
            .question()
            .map(|it| [it.heading().to_owned(), it.text()])
    );
    all["may_tunnel"] = setup.may_tunnel.into();
    all["tunnel"] = channel.tunnel().map(|it| it.0.to_string()).into();
    all["accepts_terms"] = channel.accepts_terms().into();
    all["forwards_ports"] = channel.forwards_ports().into();
    all["free_bytes"] = setup.free_bytes.into();
    all["links"] = json!(private::list(streaming).ok());
    all["own_fragment"] = private::own_fragment(streaming).into();
    all["page_fragment"] = private::page_fragment(streaming).into();
    all["moderator_key"] = channel.moderator_key().into();
    Ok(all)
}

/// Whether a request was made on this machine, and has passed no reverse proxy.
fn is_from_this_machine(from: IpAddr, headers: &HeaderMap) -> bool {
    let names_loopback = |name| {
        let uri = headers
            .get(name)
            .and_then(|it| it.to_str().ok()?.parse::<Uri>().ok());
        let host = uri.as_ref().and_then(Uri::host).unwrap_or_default();
        let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
        host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|it| it.is_loopback())
    };
    from.to_canonical().is_loopback()
        && !is_forwarded(headers)
        && names_loopback(header::HOST)
        && (!headers.contains_key(header::ORIGIN) || names_loopback(header::ORIGIN))
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn change(
    State(streaming): State<Arc<Streaming>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    role: Role,
    headers: HeaderMap,
    body: answer::Body,
) -> Result<Response, Refused> {
    let (channel, change) = (streaming.own_channel()?.clone(), answer::read(body)?);
    if !matches!(&change, Change::Chat(it) if !matches!(it, Moderation::Say(_))) {
        role.require_streamer()?;
    }
    let (stream, answer) = (channel.stream(), |value| {
        Ok(([NO_STORE], Json(value)).into_response())
    });
    match change {
        Change::Title(title) => blocking(move || channel.set_title(&title)).await?,
        Change::Profile(profile) => {
            blocking(move || channel.change_identity(|it| it.set_profile(profile))).await?;
        }
        Change::Show { number, action } => {
            let change = replay::Change {
                stream,
                number,
                action,
            };
            blocking(move || change.apply(&streaming)).await?;
        }
        Change::Chat(moderation) => blocking(move || channel.moderate(moderation)).await?,
        Change::Switch { name, on } => {
            if let Some(recordings) = streaming.recordings()
                && let Some(switches) = Switches::of(&channel).with(name, on)
            {
                recordings
                    .switch(streaming.playback(), stream, switches)
                    .await?;
            }
            blocking(move || channel.switch(name, on)).await?;
        }
        Change::ForwardPorts(agrees) => {
            let given = Answer {
                forwards_ports: Some(agrees),
                ..Answer::default()
            };
            blocking(move || channel.answer(given)).await?;
        }
        Change::Certificate(agrees) => {
            let given = Answer {
                accepts_terms: Some(agrees),
                ..Answer::default()
            };
            blocking(move || channel.answer(given)).await?;
        }
        Change::Open(agrees) => {
            let asked = channel.question();
            let given =
                (asked.unwrap_or_else(|| channel.setup().question.clone())).answered(agrees);
            blocking(move || channel.answer(given)).await?;
        }
        Change::Tunnel(site) => blocking(move || channel.set_tunnel(&site)).await?,
        Change::Moderators(exist) => blocking(move || channel.set_moderators(exist)).await?,
        Change::Link {
            name,
            seconds,
            relaying,
        } => {
            let wanted = Wanted::for_all(stream, Duration::from_secs(seconds));
            private::create(&streaming, name, wanted, relaying)?;
            if let Some(why) = links::store(&streaming).await {
                return answer(json!({ "not_stored": why }));
            }
        }
        Change::Revoke(name) => return answer(json!(links::revoke(&streaming, &name).await?)),
        Change::Download(number) => {
            let token = channel.allow_once(Pass::Download(number))?;
            return answer(json!({ "address": format!("download?token={token}") }));
        }
        Change::QrCode(text) => {
            return answer(json!({ "rows": blocking(move || qr_code::rows(&text)).await? }));
        }
        Change::StreamKey {} => {
            let setup = channel.setup();
            if is_from_this_machine(from.ip(), &headers) {
                return answer(json!(setup.sources));
            }
            let page = setup.localhost_port.map(|port| {
                format!("open this page at http://localhost:{port}/admin with the same key, or ")
            });
            return Err(forbidden(&format!(
                "The stream key is shown only on the node's own machine, and not through a proxy. There, {}run `hamlet channel --addresses`.",
                page.unwrap_or_default()
            )));
        }
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
pub(super) async fn set_picture(
    State(streaming): State<Arc<Streaming>>,
    role: Role,
    body: Body,
) -> Result<StatusCode, Refused> {
    role.require_streamer()?;
    let too_long = |_| {
        with_status(
            StatusCode::PAYLOAD_TOO_LARGE,
            Kind::Input,
            format!("a picture has up to {} kB", MAX_PICTURE_BYTES / 1000),
        )
    };
    let bytes = to_bytes(body, MAX_PICTURE_BYTES).await.map_err(too_long)?;
    let channel = streaming.own_channel()?.clone();
    blocking(move || channel.change_identity(|it| it.set_picture(&bytes))).await?;
    Ok(StatusCode::NO_CONTENT)
}
