//! What OBS and other encoders send by RTMP. H.264 and AAC are remuxed here, and other codecs by ffmpeg.

mod connection;
mod server;

use super::Address;
use crate::media::ingest::{
    Input,
    ffmpeg::{self, Encoding, Feed, Job, Origin},
    senders::{self, logged},
    transcoder,
};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use hamlet_media::flv::{OtherCodec, Remuxer, Tag};
use std::{
    io,
    path::{Path, PathBuf},
    time::Instant,
};
use tokio::{
    net::TcpListener,
    sync::{mpsc, oneshot},
};
use tracing::{info, warn};

/// The transport streams of those who publish at a listener's address, one after the other.
pub(super) fn listen(
    listener: TcpListener,
    address: &Address,
    ffmpeg: &Path,
    encoding: Option<Encoding>,
) -> Input {
    let (address, key) = (address.clone(), address.secret().map(str::to_owned));
    if key.is_none() {
        warn!(
            "{address} has no stream key, so anybody who reaches it can publish; end it with /live/KEY"
        );
    }
    info!("waiting for a publisher at {address}");
    let (admitted, mut publishers) = mpsc::channel(1);
    tokio::spawn(server::serve(listener, key, admitted));
    let conversion = Conversion {
        ffmpeg: ffmpeg.to_owned(),
        encoding,
        began: Instant::now(),
    };
    let publishers = stream::poll_fn(move |context| publishers.poll_recv(context));
    senders::join(publishers.map(move |tags| logged(&address, conversion.clone().convert(tags))))
}

/// A codec that needs ffmpeg, and the rest of its publisher's stream as FLV.
type Handover = (OtherCodec, Input);

#[derive(Clone)]
struct Conversion {
    ffmpeg: PathBuf,
    encoding: Option<Encoding>,
    /// The timestamps of all publishers count from here.
    began: Instant,
}

impl Conversion {
    fn convert(self, tags: mpsc::Receiver<Tag>) -> Input {
        let (hand_over, handover) = oneshot::channel();
        let mut remuxed = remux(tags, Remuxer::new(self.began.elapsed()), hand_over);
        if let Some(encoding) = self.encoding {
            remuxed = transcoder::encode(&self.ffmpeg, remuxed, encoding, self.began.elapsed());
        }
        let handover = stream::once(handover).flat_map(stream::iter);
        let rest = handover.then(move |it| self.clone().through_ffmpeg(it));
        Box::pin(remuxed.chain(rest.try_flatten()))
    }

    async fn through_ffmpeg(self, (codec, flv): Handover) -> io::Result<Input> {
        ffmpeg::check(&self.ffmpeg, &codec.to_string())
            .await
            .map_err(io::Error::other)?;
        info!("{codec} is taken through ffmpeg");
        let job = Job {
            origin: Origin::Bytes(flv),
            encoding: self.encoding,
            from: self.began.elapsed(),
        };
        Ok(Feed::start(&self.ffmpeg, job)
            .map_err(io::Error::other)?
            .input())
    }
}

/// Remuxes tags until they end, or one has another codec.
fn remux(
    tags: mpsc::Receiver<Tag>,
    remuxer: Remuxer,
    hand_over: oneshot::Sender<Handover>,
) -> Input {
    Box::pin(stream::unfold(
        (tags, remuxer, hand_over),
        async |(mut tags, mut remuxer, hand_over)| {
            let (codec, tag) = loop {
                let tag = tags.recv().await?;
                match remuxer.push(&tag) {
                    Ok(packets) if packets.is_empty() => {}
                    Ok(packets) => {
                        return Some((Ok(Bytes::from(packets)), (tags, remuxer, hand_over)));
                    }
                    Err(codec) => break (codec, tag),
                }
            };
            let rest = stream::poll_fn(move |context| tags.poll_recv(context)).map(Tag::into_bytes);
            let flv = stream::iter([remuxer.handover(), tag.into_bytes()]).chain(rest);
            hand_over
                .send((codec, Box::pin(flv.map(Ok))))
                .ok()
                .and(None)
        },
    ))
}
