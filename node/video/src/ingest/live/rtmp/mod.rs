//! What OBS and other encoders send by RTMP. H.264 and AAC are remuxed here, and other codecs by ffmpeg.

mod connection;
mod server;

use super::{
    Address,
    port::{host_and_port, once_free},
};
use crate::ingest::{
    Format, Input,
    ffmpeg::{Feed, FfmpegError, INTERLEAVE, Origin, PROBE_BRIEFLY},
    senders::{self, logged},
    transcoder::Transcoder,
};
use bytes::Bytes;
use futures::{
    Stream, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use hamlet_base::os::sockets;
use hamlet_media::{
    encoding::Shape,
    flv::{OtherCodec, Remuxer, Tag},
};
use hamlet_peer::tls::Certificate;
use std::{io, time::Duration};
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
    fn certificate(&self) -> Option<&Certificate> {
        self.certificate.as_ref().filter(|it| it.is_there())
    }

    fn refusal(&self) -> String {
        let remedy = match self.certificate() {
            Some(_) => "send to rtmps://",
            None => "send by SRT with a passphrase, or give the channel a certificate",
        };
        format!(
            "plain RTMP from the Internet shows the stream key and the video to others; {remedy}, or allow it with --plain-http"
        )
    }
}

/// The transport streams of those who publish at an address, one after the other. With a certificate, RTMPS has the same port.
pub async fn listen(
    address: &Address,
    transcoder: &Transcoder,
    transcodes: bool,
    encryption: Encryption,
) -> Result<Input, FfmpegError> {
    let bind = || async {
        match address.ip() {
            Some(ip) => sockets::listen((ip, address.port).into()),
            None => TcpListener::bind(host_and_port(address)).await,
        }
    };
    let (listener, diagnoses) = (
        once_free(address, bind).await?,
        transcoder.diagnoses.clone(),
    );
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
        transcoder: transcoder.clone(),
        transcodes,
    };
    let publishers = stream::poll_fn(move |context| publishers.poll_recv(context));
    Ok(senders::join(
        publishers.map(move |tags| logged(&address, conversion.clone().convert(tags))),
        diagnoses,
    ))
}

/// A codec that needs ffmpeg, and the rest of its publisher's stream as FLV.
type Handover = (OtherCodec, Input);

#[derive(Clone)]
struct Conversion {
    transcoder: Transcoder,
    transcodes: bool,
}

impl Conversion {
    fn convert(self, tags: mpsc::Receiver<Tag>) -> Input {
        let (hand_over, handover) = oneshot::channel();
        let tags = stream::once(configs_first(tags)).flatten().boxed();
        let mut remuxed = remux(tags, Remuxer::new(self.transcoder.elapsed()), hand_over);
        if self.transcodes {
            remuxed = self.transcoder.encode(remuxed, Format::LiveTs);
        }
        let handover = stream::once(handover).flat_map(stream::iter);
        let rest = handover.then(move |it| self.clone().through_ffmpeg(it));
        Box::pin(remuxed.chain(rest.try_flatten()))
    }

    async fn through_ffmpeg(self, (codec, flv): Handover) -> io::Result<Input> {
        let ffmpeg = &self.transcoder.ffmpeg;
        ffmpeg.check(&codec.to_string()).await.map_err(|error| {
            io::Error::other(format!("{error}; or set the encoder to H.264 and AAC"))
        })?;
        info!("{codec} is taken through ffmpeg");
        let codecs = self
            .transcoder
            .options([self.transcodes; 2], &Shape::default());
        let from = self.transcoder.elapsed().as_secs_f64();
        let writing = format!("{codecs} {INTERLEAVE} -output_ts_offset {from:.3}");
        Ok(Feed::start(ffmpeg, PROBE_BRIEFLY, Origin::Bytes(flv), &writing)?.input())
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
