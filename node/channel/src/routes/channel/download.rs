//! Recordings as files. A browser cannot send a header with a download, so the admin page first gets a token for one request.

use crate::{
    archive::Archive, channel::Pass, routes::replay::stores_nothing, streaming::Streaming,
};
use axum::{
    Extension,
    body::Body,
    extract::{Query, State, rejection::QueryRejection},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures::{StreamExt, stream};
use hamlet_base::error::{Failure, Kind};
use hamlet_http::{
    answer::{NO_STORE, Refused, bad_request, with_status},
    visitor::Visitor,
};
use hamlet_video::ingest::source::FFMPEG;
use serde::Deserialize;
use std::{io, path::PathBuf, sync::Arc};
use tokio::{sync::mpsc, task::spawn_blocking};

/// An MP4 file is sent in `mdat` boxes of about this size, since each begins with its length.
const BOX_BYTES: usize = 8 << 20;
const PIECE_BYTES: usize = 16 << 10;

#[derive(Deserialize)]
pub(super) struct Request {
    token: String,
}

enum Container {
    /// With the ffmpeg that may have to convert its audio.
    Mp4(PathBuf),
    Ts,
}

type Parts = mpsc::Sender<Result<Bytes, Failure>>;

/// Sends a show as MP4 or, if that cannot hold its codecs, as MPEG-TS.
pub(super) async fn send(
    State(streaming): State<Arc<Streaming>>,
    from: Option<Extension<Visitor>>,
    request: Result<Query<Request>, QueryRejection>,
) -> Result<Response, Refused> {
    let channel = streaming.own_channel()?;
    let Some(Pass::Download(number)) = channel.redeem(&request.map_err(bad_request)?.token) else {
        let text = "This download has expired. Start it again on the admin page.";
        return Err(with_status(StatusCode::FORBIDDEN, Kind::Refused, text));
    };
    let archive = streaming
        .archive(channel.stream())
        .ok_or_else(stores_nothing)?;
    let lowering = streaming.publisher().lowering();
    let ffmpeg = lowering.map_or(FFMPEG.into(), |it| it.ffmpeg.program.clone());
    let ((first, mut rest), extension, media_type) =
        match begin(&archive, number, Container::Mp4(ffmpeg)).await {
            Ok(parts) => (parts, "mp4", "video/mp4"),
            Err(_) => (
                begin(&archive, number, Container::Ts).await?,
                "ts",
                "video/mp2t",
            ),
        };
    let parts = stream::iter([Ok(first)]).chain(stream::poll_fn(move |cx| rest.poll_recv(cx)));
    let (tabs, to) = (streaming.tabs().clone(), from.map(|it| it.0.0));
    let paced = parts
        .flat_map(|it| stream::iter(pieces(it)))
        .then(move |piece| {
            let tabs = tabs.clone();
            async move {
                if let (Some(to), Ok(piece)) = (to, &piece) {
                    tabs.pace(to, piece.len()).await;
                }
                piece
            }
        });
    let name = format!("attachment; filename=\"show-{number}.{extension}\"");
    let headers = [(header::CONTENT_TYPE, media_type), NO_STORE];
    Ok((
        headers,
        [(header::CONTENT_DISPOSITION, name)],
        Body::from_stream(paced),
    )
        .into_response())
}

/// An error aborts the response, so that the browser reports the download as failed.
fn pieces(part: Result<Bytes, Failure>) -> Vec<io::Result<Bytes>> {
    match part {
        Ok(part) => part
            .chunks(PIECE_BYTES)
            .map(|it| Ok(part.slice_ref(it)))
            .collect(),
        Err(failure) => {
            tracing::warn!("a download is incomplete: {failure}");
            vec![Err(io::Error::other(failure.error))]
        }
    }
}

/// The first part of a file, and the others as they are read.
async fn begin(
    archive: &Arc<Archive>,
    number: u64,
    container: Container,
) -> Result<(Bytes, mpsc::Receiver<Result<Bytes, Failure>>), Failure> {
    let (archive, (parts, mut read)) = (archive.clone(), mpsc::channel(1));
    spawn_blocking(move || {
        if let Err(failure) = write(&archive, number, &container, &parts) {
            // The browser may be gone.
            let _ = parts.blocking_send(Err(failure));
        }
    });
    let first = read.recv().await.transpose()?;
    Ok((first.unwrap_or_default(), read))
}

#[expect(clippy::disallowed_methods, reason = "off the runtime")]
fn write(
    archive: &Archive,
    number: u64,
    container: &Container,
    parts: &Parts,
) -> Result<(), Failure> {
    let send = |part: Bytes| {
        let sent = parts.blocking_send(Ok(part));
        sent.map_err(|_| Failure::new(Kind::Failed, "the browser has cancelled it"))
    };
    let Container::Mp4(ffmpeg) = container else {
        let holes = archive.export_ts(number, |payload| send(payload.into()))?;
        holes.iter().for_each(|it| it.warn(number));
        return Ok(());
    };
    let with_head = |mut part: Vec<u8>, head: Vec<u8>| {
        part[..head.len()].copy_from_slice(&head);
        send(part.into())
    };
    let mut part = Vec::new();
    let ([head, tail], holes) = archive.export_mp4(number, ffmpeg, |file, bytes| {
        part.extend(bytes);
        if part.len() < BOX_BYTES {
            return Ok(());
        }
        let head = file
            .end_box()
            .map_err(|error| Failure::new(Kind::Input, error))?;
        with_head(std::mem::take(&mut part), head)
    })?;
    holes.iter().for_each(|it| it.warn(number));
    part.extend(tail);
    with_head(part, head)
}
