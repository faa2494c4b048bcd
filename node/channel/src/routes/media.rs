//! Serves players: those with read access to this node, and those with a ticket for one stream.

use super::{
    chat, recordings,
    refusal::refused,
    replay::{self, PLACE},
    segments, tabs,
};
use crate::{
    archive::Kept,
    diagnose::diagnose,
    streaming::Streaming,
    tickets::{Download, Refusal, Viewer},
};
use axum::{
    Extension, Json, Router,
    body::Body,
    extract::{FromRequestParts, Path, Query, RawQuery, State},
    http::{HeaderName, StatusCode, header, request::Parts},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use futures::{StreamExt, stream};
use hamlet_base::{
    diagnosis::Reason,
    error::{Failure, Kind},
};
use hamlet_http::{
    answer::{NO_STORE, Refused, bad_request, with_status},
    guard::{PLAYLIST, TokenInAddress, takes_tickets},
    proxy::OnHost,
};
use hamlet_overlay::{base::identity::PeerId, network::view::StreamNumber};
use hamlet_peer::{config::uri::StreamUri, driver::Stopped, storage::data::Ticket};
use hamlet_tabs::stream::Rendition;
use hamlet_video::{
    playback::{
        self, Offered,
        browser::{self, About, NoPart, Place},
        hls::Hls,
        master_playlist,
        playlist::media_named,
    },
    quality::Quality,
    show::Phase,
};
use serde::{Deserialize, Serialize};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};
use tokio::time::timeout;

/// How long a request waits for a stream that has not begun; then the client has to ask again.
const TIMEOUT: Duration = Duration::from_secs(20);
const PLAYLIST_FILE: &str = "live.m3u8";

/// The routes of players. All of them are about one peer, so they can be nested under any path.
pub fn router(streaming: Arc<Streaming>) -> Router {
    Router::new()
        .route("/live.ts", get(ts))
        .route("/live.mp4", get(mp4))
        .route("/live.json", get(about))
        .route("/live.ws", get(tabs::connect))
        .route("/chat.ws", get(chat::connect))
        .route("/hls/live.m3u8", get(playlist))
        .route("/hls/{media}", get(media))
        .route("/hls/shows/{show}/{file}", get(recordings::send))
        .route("/replay", get(replay::read))
        .route("/segments", get(by_segments))
        .merge(hamlet_web::player())
        .with_state(streaming)
}

/// How long a lower rate takes to make room for a player, and how often that looks whether it has.
const LOWERED_WITHIN: Duration = Duration::from_secs(6);
const ADMIT_EVERY: Duration = Duration::from_millis(250);

/// The choices in a request.
struct Chosen {
    stream: StreamNumber,
    /// How far behind the newest segment to play.
    behind: Duration,
    /// Set if the player asks for single parts: the place after which the next one begins, `None` at first.
    part: Option<Option<Place>>,
    /// The number of a player that asks for parts.
    player: Option<u64>,
    quality: Option<Quality>,
    admitted: Option<Admitted>,
}

/// Somebody with a ticket.
struct Admitted {
    ticket: Ticket,
    session: Option<Viewer>,
}

impl Chosen {
    async fn hls(&self, streaming: &Streaming) -> Result<Arc<Hls>, Stopped> {
        streaming.playback().hls_of(self.stream, self.player).await
    }

    fn session(&self) -> Option<Viewer> {
        self.admitted.as_ref()?.session
    }

    async fn playlist(&self, streaming: &Streaming, query: &str) -> Result<String, Stopped> {
        let hls = self.hls(streaming).await?;
        let moved = self
            .session()
            .and_then(|it| streaming.tickets().last_move(it));
        let low = match moved {
            Some(_) => streaming.playback().low_hls(self.stream).await,
            None => None,
        };
        Ok(hls
            .playlist(self.player, moved.zip(low.as_deref()), query)
            .await)
    }

    /// Counts what is sent to a viewer by link.
    fn charge(&self, streaming: &Streaming, bytes: usize) -> Result<(), Failure> {
        if let Some(viewer) = self.session() {
            streaming
                .tickets()
                .charge(viewer, bytes)
                .map_err(|why| Failure::new(Kind::Unreachable, why))?;
        }
        Ok(())
    }
}

#[derive(Deserialize)]
struct Choice {
    /// The key of a stream's source.
    stream: Option<String>,
    /// How far behind the newest segment to play, in milliseconds.
    #[serde(default)]
    delay_ms: u32,
    /// The place after which the next part begins; empty at first.
    after: Option<String>,
    /// A number that tells the player from others.
    player: Option<u64>,
    /// The quality of a playlist.
    quality: Option<Quality>,
    /// What a link gives instead of a token.
    ticket: Option<String>,
}

impl Choice {
    /// Checks the ticket, if there is one. A viewer needs a session, unless it only asks about the stream.
    fn admit(&self, streaming: &Streaming, parts: &Parts) -> Result<Option<Admitted>, Refused> {
        let Some(ticket) = &self.ticket else {
            return Ok(None);
        };
        let path = parts.uri.path();
        if !takes_tickets(&parts.method, path) {
            return Err(refused(Refusal::Foreign));
        }
        let tickets = streaming.tickets();
        let ticket = tickets.accept(ticket).map_err(refused)?;
        if path == PLAYLIST && self.player.is_none() {
            let player = getrandom::u32().map_err(|error| Failure::new(Kind::Failed, error))?;
            let query = parts.uri.query().unwrap_or_default();
            let numbered = Redirect::temporary(&format!("live.m3u8?{query}&player={player}"));
            return Err(Refused::with(numbered.into_response()));
        }
        let mut session = None;
        if path != "/live.json" {
            // An answer without an end would keep no session.
            let ends = self.after.is_some() || path.starts_with("/hls/");
            let viewer = self.player.filter(|_| ends);
            let viewer =
                viewer.ok_or_else(|| bad_request("with a link, name `player` and `after`"))?;
            let from = parts.extensions.get().copied();
            if from.is_some() {
                tickets.note_freed_by_tabs(streaming.tabs().expect_player());
            }
            session = Some(tickets.admit_from(&ticket, viewer, from).map_err(refused)?);
        }
        Ok(Some(Admitted { ticket, session }))
    }

    /// The same, but a player of HLS waits for a lower rate that is on its way. VLC and ffmpeg never ask again after a refusal.
    async fn admit_once_lowered(
        &self,
        streaming: &Streaming,
        parts: &Parts,
    ) -> Result<Option<Admitted>, Refused> {
        let is_hls = parts.uri.path().starts_with("/hls/");
        for tries in 0..LOWERED_WITHIN.as_millis() / ADMIT_EVERY.as_millis() {
            match self.admit(streaming, parts) {
                Err(refused)
                    if is_hls && refused.is_temporary() && streaming.tickets().makes_room() => {}
                admitted => {
                    if tries > 0 && admitted.is_ok() {
                        streaming.tickets().forget_refusal();
                    }
                    return admitted;
                }
            }
            tokio::time::sleep(ADMIT_EVERY).await;
        }
        self.admit(streaming, parts)
    }
}

impl FromRequestParts<Arc<Streaming>> for Chosen {
    type Rejection = Refused;

    async fn from_request_parts(
        parts: &mut Parts,
        streaming: &Arc<Streaming>,
    ) -> Result<Chosen, Refused> {
        let choice = Query::<Choice>::from_request_parts(parts, streaming).await;
        let Query(choice) = choice.map_err(bad_request)?;
        let network = streaming.handle().network();
        let key = choice
            .stream
            .as_ref()
            .map(|key| key.parse::<PeerId>())
            .transpose();
        let uri = key.map_err(bad_request)?.map(|stream| StreamUri {
            network: network.id(),
            stream,
        });
        let place = |after: &str| match after.is_empty() {
            true => Ok(None),
            false => after.parse().map(Some),
        };
        let part = choice
            .after
            .as_deref()
            .map(place)
            .transpose()
            .map_err(bad_request)?;
        let admitted = choice.admit_once_lowered(streaming, parts).await?;
        let stream = match &admitted {
            Some(admitted) => admitted.ticket.terms.stream,
            None => streaming.choose(uri).await?,
        };
        Ok(Chosen {
            stream,
            behind: Duration::from_millis(choice.delay_ms.into()),
            part,
            player: choice.player,
            quality: choice.quality,
            admitted,
        })
    }
}

async fn ts(State(streaming): State<Arc<Streaming>>, chosen: Chosen) -> Result<Response, Refused> {
    let player = streaming.playback().play(chosen.stream).await?;
    let body = Body::from_stream(playback::bytes(player));
    Ok(([(header::CONTENT_TYPE, "video/mp2t"), NO_STORE], body).into_response())
}

/// The codecs of a stream.
const CODECS: HeaderName = HeaderName::from_static("x-hamlet-codecs");

async fn by_segments(
    State(streaming): State<Arc<Streaming>>,
    chosen: Chosen,
) -> Result<Response, Refused> {
    let player = streaming.playback().play(chosen.stream).await?;
    let body = Body::from_stream(segments::encode(player));
    let content_type = (header::CONTENT_TYPE, "application/octet-stream");
    Ok(([content_type, NO_STORE], body).into_response())
}

async fn mp4(State(streaming): State<Arc<Streaming>>, chosen: Chosen) -> Result<Response, Refused> {
    let browser = streaming.playback().browser(chosen.stream).await?;
    let unsupported = |error| with_status(StatusCode::UNSUPPORTED_MEDIA_TYPE, Kind::Input, error);
    if let Some(after) = chosen.part {
        let part = browser.part(after, chosen.behind, chosen.player).await;
        let part = part.map_err(|error| match error {
            NoPart::Yet => Refused::with((StatusCode::NO_CONTENT, [NO_STORE]).into_response()),
            NoPart::Anew => with_status(StatusCode::GONE, Kind::Refused, error),
            NoPart::Unsupported(error) => unsupported(error),
        })?;
        chosen.charge(&streaming, part.bytes.len())?;
        let place = [(PLACE, part.place.to_string())];
        return Ok((headers(part.codecs), place, part.bytes).into_response());
    }
    let playing = timeout(TIMEOUT, browser.play(chosen.behind)).await;
    let playing = playing.map_err(|_| nothing_yet())?.map_err(unsupported)?;
    let playing = playing.ok_or(Stopped)?;
    let headers = headers(playing.codecs().to_owned());
    Ok((headers, Body::from_stream(playing.bytes())).into_response())
}

/// The headers of MP4.
fn headers(codecs: String) -> [(HeaderName, String); 3] {
    [
        (
            header::CONTENT_TYPE,
            format!("video/mp4; codecs=\"{codecs}\""),
        ),
        (CODECS, codecs),
        (NO_STORE.0, NO_STORE.1.to_owned()),
    ]
}

/// The description of a stream, and what a page needs to go on at another node.
#[derive(Serialize)]
struct Description {
    #[serde(flatten)]
    about: About,
    /// When its source cut the newest segment that is here.
    newest_unix_ms: Option<u64>,
    /// This node's clock, by which pages tell their delay.
    now_unix_ms: u64,
    /// The web addresses of the other nodes in the ticket.
    other_nodes: Vec<String>,
    /// What a channel says of its show, and when its last one ended.
    title: Option<String>,
    audience: Option<u32>,
    ended_unix_ms: Option<u64>,
    phase: Option<Phase>,
    /// The lowest first; empty if the stream has only one.
    qualities: Vec<Offered>,
    /// What this node stores of the last public show.
    kept: Option<Kept>,
    /// Whether its chat can be read here.
    chat: bool,
}

async fn about(
    State(streaming): State<Arc<Streaming>>,
    chosen: Chosen,
) -> Result<Response, Refused> {
    let browser = streaming.playback().browser(chosen.stream).await?;
    let network = streaming.handle().network();
    let publisher = network.publishers().get(usize::from(chosen.stream));
    let hosts = chosen
        .admitted
        .into_iter()
        .flat_map(|it| it.ticket.terms.hosts);
    let others = hosts.filter(|host| !host.is(streaming.handle().id()));
    let mut about = browser.about(publisher.map_or(0, |one| one.max_bits_per_s));
    if about.says.is_none() && about.state != browser::State::Playing {
        let diagnosis = diagnose(
            &streaming,
            &streaming.handle().status().await?,
            chosen.stream,
        )
        .await;
        // The state says that a stream has paused, and a source needs no peers to show its own.
        let explains = |reason| match reason {
            Reason::NotPublishing => about.state != browser::State::Silent,
            reason => !matches!(reason, Reason::NobodyConnected | Reason::SlowUplink),
        };
        about.says = diagnosis
            .filter(|found| explains(found.reason))
            .map(|found| found.says);
    }
    let (show, qualities) = streaming.playback().show(chosen.stream).await;
    let channel = streaming
        .channel()
        .filter(|it| it.stream() == chosen.stream);
    let (show, ended_unix_ms, phase) = match channel.map(|channel| channel.status()) {
        Some(status) => (
            Some((status.title, status.audience)),
            status.ended_unix_ms,
            status.phase,
        ),
        None => {
            let has_ended = show.is_some() && about.state == browser::State::Silent;
            let heard = streaming
                .playback()
                .heard()
                .await
                .get(&chosen.stream)
                .and_then(|it| it.last);
            (
                show.map(|it| (it.title, it.audience)),
                browser.newest_unix_ms().filter(|_| has_ended),
                heard.map(|it| Phase::after(it.elapsed())),
            )
        }
    };
    // A page takes what is kept for the show that it plays.
    let archive = streaming
        .archive(chosen.stream)
        .filter(|it| it.is_recording() || about.state != browser::State::Playing);
    let (title, audience) = show.unzip();
    let description = Description {
        title,
        audience,
        ended_unix_ms,
        phase,
        qualities,
        kept: archive.and_then(|it| it.kept()),
        chat: streaming.chats().of(chosen.stream).borrow().is_open(),
        about,
        newest_unix_ms: browser.newest_unix_ms(),
        now_unix_ms: UNIX_EPOCH.elapsed().map_or(0, |it| it.as_millis() as u64),
        other_nodes: others.map(|host| host.site).collect(),
    };
    Ok(([NO_STORE], Json(description)).into_response())
}

async fn playlist(
    State(streaming): State<Arc<Streaming>>,
    RawQuery(query): RawQuery,
    token: Option<Extension<TokenInAddress>>,
    chosen: Chosen,
) -> Result<Response, Refused> {
    // The playlist's parts need the same query.
    let token = token.map(|Extension(TokenInAddress(token))| format!("token={token}"));
    let query: Vec<String> = query.into_iter().chain(token).collect();
    let query = match query.is_empty() {
        true => String::new(),
        false => format!("?{}", query.join("&")),
    };
    with_playlist(
        &streaming,
        chosen.stream,
        async |qualities: Vec<Offered>| {
            let playlist = match qualities.is_empty() || chosen.quality.is_some() {
                true => chosen.playlist(&streaming, &query).await?,
                false => master_playlist::of_qualities(&qualities, PLAYLIST_FILE, &query),
            };
            chosen.charge(&streaming, playlist.len()).map(|()| playlist)
        },
    )
    .await
}

/// A master playlist that leads one new player to a ticket's stream. With a redirect instead, a player that reloads its
/// first address would count as a new viewer each time.
pub(super) async fn playlist_for(
    streaming: &Streaming,
    ticket: &Ticket,
) -> Result<Response, Refused> {
    let player = getrandom::u32().map_err(|error| Failure::new(Kind::Failed, error))?;
    let (query, stream) = (
        format!("?ticket={ticket}&player={player}"),
        ticket.terms.stream,
    );
    with_playlist(streaming, stream, async |qualities: Vec<Offered>| {
        if !qualities.is_empty() {
            return Ok(master_playlist::of_qualities(
                &qualities,
                PLAYLIST_FILE,
                &query,
            ));
        }
        let reception = streaming.handle().receptions().await?.remove(&stream);
        Ok(master_playlist::of_one(
            reception.map_or(0, |it| it.bits_per_s),
            &streaming.playback().format(stream).await,
            PLAYLIST_FILE,
            &query,
        ))
    })
    .await
}

/// Answers with the playlist that `write` makes of a stream's qualities, which its first keyframe names.
async fn with_playlist<F: Future<Output = Result<String, Failure>>>(
    streaming: &Streaming,
    stream: StreamNumber,
    write: impl FnOnce(Vec<Offered>) -> F,
) -> Result<Response, Refused> {
    let playlist = async {
        streaming.playback().begun(stream).await?;
        write(streaming.playback().show(stream).await.1).await
    };
    let playlist = timeout(TIMEOUT, playlist)
        .await
        .map_err(|_| nothing_yet())??;
    let content_type = (header::CONTENT_TYPE, "application/vnd.apple.mpegurl");
    Ok(([content_type, NO_STORE], playlist).into_response())
}

async fn media(
    State(streaming): State<Arc<Streaming>>,
    Path(name): Path<String>,
    on_host: Option<Extension<OnHost>>,
    chosen: Chosen,
) -> Result<Response, Refused> {
    let gone = || {
        let error = "this part of the stream is no longer available; ask for /hls/live.m3u8 again";
        Failure::new(Kind::Refused, error)
    };
    let (rendition, sequence) = media_named(&name).ok_or_else(gone)?;
    let hls = match rendition {
        Rendition::Top => chosen.hls(&streaming).await?,
        Rendition::Low => (streaming.playback().low_hls(chosen.stream).await).ok_or_else(gone)?,
    };
    let (parts, plays) = hls.media_in(sequence, chosen.quality).ok_or_else(gone)?;
    let visit = (streaming.playback().visits(chosen.stream, chosen.player)).await?;
    let pieces = match chosen.session() {
        Some(viewer) => {
            let tickets = streaming.tickets().clone();
            let download = Download::begin(tickets, viewer, on_host.is_some(), parts, plays);
            chosen.charge(&streaming, download.bytes())?;
            download.send(rendition).left_stream()
        }
        None => stream::iter(parts).right_stream(),
    };
    let body = Body::from_stream(pieces.inspect(move |_| visit()).map(Ok::<_, Infallible>));
    Ok(([(header::CONTENT_TYPE, "video/mp2t"), NO_STORE], body).into_response())
}

fn nothing_yet() -> Failure {
    let error = "the stream has not begun, or has no key frame to start with yet; ask again";
    Failure::new(Kind::Unreachable, error)
}
