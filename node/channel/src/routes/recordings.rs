//! Recordings as HLS playlists (RFC 8216), under the rules of [`replay`]: only public shows, only with a ticket, and live video first.
//!
//! The playlist of a running show grows, as that of an event does.

use super::{refusal::refused, replay};
use crate::{
    archive::{Archive, Kept, LONGEST_PART, Part, Position},
    streaming::Streaming,
    tickets::{Refusal, Tickets},
};
use axum::{
    Extension,
    extract::{
        Path, Query, State,
        rejection::{PathRejection, QueryRejection},
    },
    http::{HeaderMap, header},
    response::{IntoResponse, Response},
};
use hamlet_base::{
    error::{Failure, Kind},
    tasks::blocking,
};
use hamlet_http::{
    answer::{NO_STORE, Refused, bad_request},
    guard::{RECORDING_PLAYLIST, RECORDINGS},
    visitor::Visitor,
};
use hamlet_media::{format::Format, ts::packet::SECOND};
use hamlet_peer::storage::data::Ticket;
use hamlet_video::{
    playback::{Offered, master_playlist},
    quality::{Quality, Rendition},
    show::Phase,
};
use hamlet_web::gzip;
use serde::Deserialize;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// Players load ahead as fast as they can, and skip what is refused. So a request that is early for its viewer's rate waits this long.
const TIMEOUT: Duration = Duration::from_secs(20);
const RETRY: Duration = Duration::from_millis(200);

#[derive(Deserialize)]
pub(super) struct Request {
    ticket: String,
    player: Option<u64>,
    quality: Option<Quality>,
}

/// The path of a show's playlist.
pub(super) fn playlist_of(number: u64) -> String {
    format!("{RECORDINGS}{number}/{RECORDING_PLAYLIST}")
}

pub(super) async fn send(
    State(streaming): State<Arc<Streaming>>,
    from: Option<Extension<Visitor>>,
    headers: HeaderMap,
    path: Result<Path<(u64, String)>, PathRejection>,
    request: Result<Query<Request>, QueryRejection>,
) -> Result<Response, Refused> {
    let (Path((number, file)), Query(request)) =
        (path.map_err(bad_request)?, request.map_err(bad_request)?);
    let tickets = streaming.tickets();
    let ticket = tickets.accept(&request.ticket).map_err(refused)?;
    let archive = streaming.archive(ticket.terms.stream).ok_or_else(missing)?;
    let show = archive.offered().into_iter().find(|it| it.number == number);
    let player = match request.player {
        Some(player) => player,
        None if file == RECORDING_PLAYLIST => {
            let random = getrandom::u32().map_err(|error| Failure::new(Kind::Failed, error));
            random?.into()
        }
        None => return Err(bad_request("with a link, name `player`")),
    };
    let reading = Reading {
        streaming: &streaming,
        tickets,
        ticket,
        player,
        from: from.map(|it| it.0),
        archive,
        show: show.ok_or_else(missing)?,
        quality: request.quality,
    };
    if file != RECORDING_PLAYLIST {
        let first = file.strip_suffix(".ts").and_then(|it| it.parse().ok());
        let first = first.ok_or_else(missing)?;
        let bytes = reading.within_budget(|| reading.media(first)).await?;
        return Ok(([(header::CONTENT_TYPE, "video/mp2t"), NO_STORE], bytes).into_response());
    }
    let is_gzip = gzip::is_accepted(&headers);
    let playlist = || async {
        let text = reading.playlist(request.player.is_none()).await?;
        // Each line repeats the ticket.
        Some(match is_gzip {
            true => blocking(move || gzip::compress(text.as_bytes())).await?,
            false => text.into_bytes(),
        })
    };
    let content_type = (header::CONTENT_TYPE, "application/vnd.apple.mpegurl");
    let encoding = is_gzip.then_some([(header::CONTENT_ENCODING, "gzip")]);
    let bytes = reading.within_budget(playlist).await?;
    Ok(([content_type, NO_STORE], encoding, bytes).into_response())
}

fn missing() -> Failure {
    Failure::new(Kind::Refused, "this recording is hidden or was removed")
}

/// A player's request for a show.
struct Reading<'a> {
    streaming: &'a Streaming,
    tickets: &'a Tickets,
    ticket: Ticket,
    player: u64,
    from: Option<Visitor>,
    archive: Arc<Archive>,
    show: Kept,
    quality: Option<Quality>,
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
impl Reading<'_> {
    /// What `read` gives, once the viewer may have it. Nothing is held in memory meanwhile.
    async fn within_budget<F: Future<Output = Option<Vec<u8>>>>(
        &self,
        read: impl Fn() -> F,
    ) -> Result<Vec<u8>, Refused> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let bits_per_s = replay::require_room(self.streaming, self.show.bits_per_s)?;
            let admit = |bytes| {
                self.tickets
                    .admit_replay(&self.ticket, self.player, self.from, bytes, bits_per_s)
            };
            let admitted = match admit(0) {
                Ok(()) => {
                    let bytes = read().await.ok_or_else(missing)?;
                    admit(bytes.len()).map(|()| bytes)
                }
                Err(refusal) => Err(refusal),
            };
            match admitted {
                Err(Refusal::Shared) if Instant::now() < deadline => sleep(RETRY).await,
                admitted => return admitted.map_err(refused),
            }
            self.tickets.check_again(&self.ticket).map_err(refused)?;
        }
    }

    async fn media(&self, first: u64) -> Option<Vec<u8>> {
        let stream = self.streaming.stream_for_tabs(self.ticket.terms.stream)?;
        let (archive, number, quality) = (self.archive.clone(), self.show.number, self.quality);
        blocking(move || {
            let (part, segments) = archive.read_part(number, first)?;
            let payloads = segments
                .into_iter()
                .map(|it| replay::in_quality(stream, it, quality).2);
            Some(part.restamp(&payloads.collect::<Vec<_>>().concat()))
        })
        .await
    }

    /// A master playlist if there are qualities to choose from, or if the player is new and needs its number.
    async fn playlist(&self, is_new: bool) -> Option<String> {
        let mut query = format!("?ticket={}&player={}", self.ticket, self.player);
        let (archive, show) = (self.archive.clone(), self.show.clone());
        match self.quality {
            Some(quality) => query += &format!("&quality={quality}"),
            None => {
                let (qualities, format) = blocking(move || beginning(&archive, &show)).await;
                if !qualities.is_empty() {
                    return Some(master_playlist::of_qualities(
                        &qualities,
                        RECORDING_PLAYLIST,
                        &query,
                    ));
                }
                if is_new {
                    return Some(master_playlist::of_one(
                        self.show.bits_per_s,
                        &format,
                        RECORDING_PLAYLIST,
                        &query,
                    ));
                }
            }
        }
        let (archive, number) = (self.archive.clone(), self.show.number);
        let (parts, phase) = blocking(move || archive.parts(number)).await?;
        Some(media_playlist(&parts, phase, &query))
    }
}

/// The qualities with which a show begins, each with its share of the show's rate, and its format. It blocks.
#[expect(clippy::disallowed_methods, reason = "off the runtime")]
fn beginning(archive: &Archive, show: &Kept) -> (Vec<Offered>, Format) {
    let segments = archive.read(Position::At {
        unix_ms: show.from_unix_ms,
    });
    let Some((_, first)) = segments.first() else {
        return Default::default();
    };
    let all: u64 = segments.iter().map(|it| it.1.len() as u64).sum();
    let offered = Rendition::all(first)
        .into_iter()
        .map(|Rendition { program, .. }| {
            let own = segments
                .iter()
                .filter_map(|it| Rendition::of(&it.1, program.quality));
            let bytes: u64 = own.map(|it| u64::from(it.claim.signed.header.length)).sum();
            Offered {
                quality: program.quality,
                bits_per_s: show.bits_per_s.saturating_mul(bytes) / all,
                sps: program.sps(first),
            }
        });
    (offered.collect(), Format::of(first))
}

fn media_playlist(parts: &[Part], phase: Phase, query: &str) -> String {
    // The last part of a live show is still growing.
    let parts = &parts[..parts.len().saturating_sub((phase == Phase::Live).into())];
    let Part { place, jumps, .. } = parts.first().copied().unwrap_or_default();
    let longest = parts.iter().map(|it| it.lasts).max().unwrap_or_default();
    // An event may not lose its beginning, as a show does that is longer than what is kept.
    let (kind, longest) = match phase {
        Phase::Over => ("#EXT-X-PLAYLIST-TYPE:VOD\n", longest),
        _ if place > 0 => ("", LONGEST_PART),
        _ => ("#EXT-X-PLAYLIST-TYPE:EVENT\n", LONGEST_PART),
    };
    let mut text = format!(
        "#EXTM3U\n#EXT-X-VERSION:3\n{kind}#EXT-X-TARGETDURATION:{}\n#EXT-X-MEDIA-SEQUENCE:{place}\n#EXT-X-DISCONTINUITY-SEQUENCE:{jumps}\n#EXT-X-START:TIME-OFFSET=0\n",
        (longest + SECOND - 1).max(SECOND) / SECOND
    );
    for (place, part) in parts.iter().enumerate() {
        if place > 0 && parts[place - 1].jumps_after {
            text += "#EXT-X-DISCONTINUITY\n";
        }
        let seconds = part.lasts as f64 / SECOND as f64;
        text += &format!("#EXTINF:{seconds:.3},\n{}.ts{query}\n", part.first);
    }
    text + if phase == Phase::Live {
        ""
    } else {
        "#EXT-X-ENDLIST\n"
    }
}
