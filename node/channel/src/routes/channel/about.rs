//! What viewers may know of a channel: its profile, its picture, its public shows, and the preview of its link.

use super::parameter;
use crate::{archive::Kept, channel::Channel, routes::recordings, streaming::Streaming};
use axum::{
    Json,
    extract::State,
    http::{Uri, header},
    response::{IntoResponse, Response},
};
use hamlet_base::error::{Failure, Kind};
use quick_xml::escape::escape;
use serde_json::{Value, json};
use std::sync::Arc;

/// Every viewer fetches the list again and again, over the streamer's uplink.
const MAX_SHOWS: usize = 100;

/// The part of `/about.json` that the streamer's page has too.
pub(super) fn describe(channel: &Channel) -> Value {
    let (status, has_chat) = (channel.status(), channel.chat().is_ok());
    let identity = channel.identity();
    json!({
        "title": status.title,
        "live": status.live,
        "phase": status.phase,
        "ended_unix_ms": status.ended_unix_ms,
        "profile": identity.profile,
        "picture": identity.picture.as_ref().map(|it| &it.address),
        "chat": has_chat,
        "private": status.private,
    })
}

/// The shows that a page lists: the newest, and the one that its address names.
fn listed(mut shows: Vec<Kept>, named: Option<u64>) -> Vec<Kept> {
    let older = shows.split_off(shows.len().min(MAX_SHOWS));
    shows.extend(older.into_iter().find(|it| Some(it.number) == named));
    shows
}

pub(super) async fn about(
    State(streaming): State<Arc<Streaming>>,
    uri: Uri,
) -> Result<Response, Failure> {
    let named = parameter(&uri, "show").and_then(|it| it.parse().ok());
    let channel = streaming.own_channel()?;
    let archive = streaming.archive(channel.stream());
    let mut about = describe(channel);
    about["shows"] = json!(archive.and_then(|it| {
        Some(listed(it.offered(), named)).filter(|shows| it.is_recording() || !shows.is_empty())
    }));
    let caching = if channel.is_private() {
        "private, no-cache"
    } else {
        "no-cache"
    };
    Ok(([(header::CACHE_CONTROL, caching)], Json(about)).into_response())
}

pub(super) async fn picture(State(streaming): State<Arc<Streaming>>) -> Result<Response, Failure> {
    let channel = streaming.own_channel()?;
    let caching = if channel.is_private() {
        "private, max-age=86400"
    } else {
        "max-age=86400"
    };
    let picture = channel.identity().picture.clone();
    let picture =
        picture.ok_or_else(|| Failure::new(Kind::Refused, "this channel has no picture"))?;
    let headers = [
        (header::CONTENT_TYPE, picture.media_type),
        (header::CACHE_CONTROL, caching),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((headers, picture.bytes).into_response())
}

/// The page's title and Open Graph tags, for clients that run no scripts: messengers, and players such as yt-dlp.
/// They are those of the recording with this number, if viewers get it.
pub(super) fn preview(streaming: &Streaming, recording: Option<u64>) -> Result<String, Failure> {
    let (channel, site) = (streaming.own_channel()?, streaming.tickets().site()?);
    let recording = recording.and_then(|number| {
        let offered = streaming.archive(channel.stream())?.offered();
        offered.into_iter().find(|it| it.number == number)
    });
    let (show, query, video) = match recording {
        Some(it) => (
            it.title,
            format!("?show={}", it.number),
            format!("{site}{}", recordings::playlist_of(it.number)),
        ),
        None => (
            channel.status().title,
            String::new(),
            format!("{site}/hls/live.m3u8"),
        ),
    };
    let identity = channel.identity();
    let or = |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
    let title = format!(
        "{} · {}",
        or(&show, "Live"),
        or(&identity.profile.name, "Hamlet")
    );
    let image = identity
        .picture
        .as_ref()
        .map(|it| format!("{site}/{}", it.address));
    let card = if image.is_some() {
        "summary_large_image"
    } else {
        "summary"
    };
    let tags = [
        ("type", "video.other"),
        ("title", &title),
        ("description", &identity.profile.description),
        ("url", &format!("{site}/{query}")),
        ("image", &image.unwrap_or_default()),
        ("video", &video),
    ];
    let tags = tags.iter().filter(|(_, content)| !content.is_empty());
    let tags: String = tags
        .map(|(name, content)| {
            format!(
                r#"<meta property="og:{name}" content="{}">"#,
                escape(*content)
            )
        })
        .collect();
    Ok(format!(
        r#"<title>{}</title>{tags}<meta name="twitter:card" content="{card}">"#,
        escape(&title)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_shows_is_bounded_and_has_the_one_that_a_link_names() {
        let show = |number| Kept {
            number,
            ..Kept::default()
        };
        for (named, last) in [(None, 201), (Some(250), 201), (Some(3), 3)] {
            let shows = listed((1..=300).rev().map(show).collect(), named);
            assert_eq!(shows.len(), MAX_SHOWS + usize::from(last == 3));
            assert_eq!(
                [shows[0].number, shows[shows.len() - 1].number],
                [300, last]
            );
        }
    }
}
