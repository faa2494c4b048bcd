//! What OBS and other encoders send by RTMP. H.264 and AAC are remuxed here, and other codecs by ffmpeg.

mod connection;
mod server;

use super::Address;
use crate::ingest::{
    Input,
    ffmpeg::{self, Encoding, Feed, Job, Origin},
    senders::{self, logged},
    transcoder,
};
use bytes::Bytes;
use futures::{
    Stream, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_media::flv::{OtherCodec, Remuxer, Tag};
use hamlet_peer::tls::Certificate;
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    net::TcpListener,
    sync::{mpsc, oneshot},
    time::{Instant, timeout_at},
};
use tracing::{info, warn};

/// How long, and for how many tags, a publisher's second track is waited for.
const CONFIG_WAIT: Duration = Duration::from_secs(1);
const CONFIG_WITHIN: usize = 16;

/// Whether encoders can use RTMPS, and whether those on the Internet have to.
#[derive(Default)]
pub struct Encryption {
    pub certificate: Option<Certificate>,
    pub is_required: bool,
}

impl Encryption {
    fn refusal(&self) -> String {
        let remedy = match self.certificate {
            Some(_) => "send to rtmps://",
            None => "send by SRT with a passphrase, or give the channel a certificate",
        };
        format!(
            "plain RTMP from the Internet shows the stream key and the video to others; {remedy}, or allow it with --plain-http"
        )
    }
}

/// The transport streams of those who publish at a listener's address, one after the other.
pub(super) fn listen(
    listener: TcpListener,
    address: &Address,
    ffmpeg: &Path,
    encoding: Option<Encoding>,
    encryption: Encryption,
    diagnoses: Diagnoses,
) -> Input {
    let (address, key) = (address.clone(), address.secret().map(str::to_owned));
    if key.is_none() {
        warn!(
            "{address} has no stream key, so any account on this machine can publish; end it with /live/KEY"
        );
    }
    info!("waiting for a publisher at {address}");
    let (admitted, mut publishers) = mpsc::channel(1);
    hamlet_base::tasks::spawn_vital(
        "RTMP",
        server::serve(listener, key, encryption, diagnoses.clone(), admitted),
    );
    let conversion = Conversion {
        ffmpeg: ffmpeg.to_owned(),
        encoding,
        began: Instant::now(),
        diagnoses: diagnoses.clone(),
    };
    let publishers = stream::poll_fn(move |context| publishers.poll_recv(context));
    senders::join(
        publishers.map(move |tags| logged(&address, conversion.clone().convert(tags))),
        diagnoses,
    )
}

/// A codec that needs ffmpeg, and the rest of its publisher's stream as FLV.
type Handover = (OtherCodec, Input);

#[derive(Clone)]
struct Conversion {
    ffmpeg: PathBuf,
    encoding: Option<Encoding>,
    /// The timestamps of all publishers count from here.
    began: Instant,
    diagnoses: Diagnoses,
}

impl Conversion {
    fn convert(self, tags: mpsc::Receiver<Tag>) -> Input {
        let (hand_over, handover) = oneshot::channel();
        let tags = stream::once(configs_first(tags)).flatten().boxed();
        let mut remuxed = remux(tags, Remuxer::new(self.began.elapsed()), hand_over);
        if let Some(encoding) = self.encoding {
            remuxed = transcoder::encode(
                &self.ffmpeg,
                remuxed,
                encoding,
                self.began.elapsed(),
                &self.diagnoses,
            );
        }
        let handover = stream::once(handover).flat_map(stream::iter);
        let rest = handover.then(move |it| self.clone().through_ffmpeg(it));
        Box::pin(remuxed.chain(rest.try_flatten()))
    }

    async fn through_ffmpeg(self, (codec, flv): Handover) -> io::Result<Input> {
        ffmpeg::check(&self.ffmpeg, &codec.to_string())
            .await
            .map_err(|error| {
                io::Error::other(format!("{error}; or set the encoder to H.264 and AAC"))
            })?;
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

/// Moves the first configurations to the front. A track that is configured after the first frame would wait for a keyframe.
async fn configs_first(mut tags: mpsc::Receiver<Tag>) -> impl Stream<Item = Tag> {
    let (mut head, mut deadline) = (Vec::<Tag>::new(), None);
    while head.len() < CONFIG_WITHIN && head.iter().filter(|it| it.is_config()).count() < 2 {
        let tag = match deadline {
            Some(deadline) => timeout_at(deadline, tags.recv()).await.unwrap_or_default(),
            None => tags.recv().await,
        };
        let Some(tag) = tag else { break };
        deadline = deadline.or(tag.is_frame().then(|| Instant::now() + CONFIG_WAIT));
        head.push(tag);
    }
    head.sort_by_key(|it| !it.is_config());
    stream::iter(head).chain(stream::poll_fn(move |context| tags.poll_recv(context)))
}

/// Remuxes tags until they end, or one has another codec.
fn remux(
    tags: BoxStream<'static, Tag>,
    remuxer: Remuxer,
    hand_over: oneshot::Sender<Handover>,
) -> Input {
    Box::pin(stream::unfold(
        (tags, remuxer, hand_over),
        async |(mut tags, mut remuxer, hand_over)| {
            let (codec, tag) = loop {
                let tag = tags.next().await?;
                match remuxer.push(&tag) {
                    Ok(packets) if packets.is_empty() => {}
                    Ok(packets) => {
                        return Some((Ok(Bytes::from(packets)), (tags, remuxer, hand_over)));
                    }
                    Err(codec) => break (codec, tag),
                }
            };
            let rest = tags.map(Tag::into_bytes);
            let flv = stream::iter([remuxer.handover(), tag.into_bytes()]).chain(rest);
            hand_over
                .send((codec, Box::pin(flv.map(Ok))))
                .ok()
                .and(None)
        },
    ))
}
