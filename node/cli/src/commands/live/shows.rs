//! The shows of a channel, one after the other. A source that begins to send takes over from the one before, which
//! goes on afterwards: a file where it was, and an encoder with what it sends then. A browser is disconnected.

use super::{Arguments, host::Host};
use futures::{
    FutureExt, StreamExt,
    stream::{self, BoxStream},
};
use hamlet_base::{
    diagnosis::{Diagnosis, Reason},
    error::{Failure, Kind},
};
use hamlet_channel::channel::{Channel, Recording};
use hamlet_runtime::running::Node;
use hamlet_video::{
    ingest::{
        Format, SharedInput,
        live::{Address, Encryption, Protocol, recorder},
        senders::{REFUSED_FOR, senders},
    },
    show::Source,
};
use std::{
    future::{pending, ready},
    path::Path,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    time::sleep,
};
use tracing::{info, warn};

/// How often a show that goes on is noted on the disk.
const NOTE_EVERY: Duration = Duration::from_secs(60);

/// How long a source has to be gone until the one before goes on. A browser is back sooner when it changes its rate.
const RETURN_AFTER: Duration = Duration::from_secs(2);

fn name(source: Source) -> &'static str {
    match source {
        Source::Input | Source::Loop => "the input",
        Source::Encoder => "the encoder",
        Source::Browser => "a browser",
    }
}

#[derive(Clone)]
struct Show {
    input: SharedInput,
    format: Format,
    from: Source,
}

pub(super) struct Shows<'a> {
    arguments: &'a Arguments,
    node: &'a Node,
    channel: &'a Arc<Channel>,
    /// Where an encoder sends.
    encoder: Option<Address>,
    next: BoxStream<'a, Show>,
    on_air: watch::Sender<Option<Source>>,
}

impl<'a> Shows<'a> {
    /// Opens the command's input, and listens for an encoder.
    pub async fn open(
        arguments: &'a Arguments,
        node: &'a Node,
        channel: &'a Arc<Channel>,
        mut recordings: mpsc::Receiver<Recording>,
        encryption: Encryption,
    ) -> Result<Shows<'a>, Failure> {
        let (source, diagnoses) = (&arguments.source, node.parts().streaming.diagnoses());
        node.parts().streaming.publisher().raise_rate_as_needed();
        let allowed = node.publisher().allowed_rate(source.needed_rate()).await?;
        let qualities = source.qualities(allowed, diagnoses).await?;
        let name = source.input.as_deref().and_then(Path::to_str);
        let named = name.and_then(Address::read).and_then(Result::ok);
        let mut first = None;
        if named.is_none() && (source.clip || source.input.is_some()) {
            let (input, format) = source.open(allowed, diagnoses).await?;
            first = Some(Show {
                input: input.into(),
                format,
                from: if source.is_looped() {
                    Source::Loop
                } else {
                    Source::Input
                },
            });
        }

        let usual = |host: String, port| Address {
            protocol: Protocol::Rtmp,
            host,
            port,
            rest: format!("/live/{}", channel.stream_key()),
        };
        let (address, option) = match (named, arguments.rtmp) {
            (Some(_), Some(_)) => {
                return Err(Failure::new(
                    Kind::Input,
                    "the input and rtmp (on the command line or in hamlet.toml) both say where the encoder sends; leave one of the two out",
                ));
            }
            (Some(named), None) => (named, ""),
            (None, Some(at)) => (usual(Host::Ip(at.ip()).to_string(), at.port()), " (--rtmp)"),
            (None, None) => (
                usual("127.0.0.1".into(), arguments.rtmp_port),
                " (--rtmp-port)",
            ),
        };
        let opening = source.opening(allowed, diagnoses);
        let (encoder, sent) = match opening.listen(address.clone(), encryption).await {
            Ok(input) => (Some(address), senders(input).boxed()),
            Err(error) if first.is_none() => {
                let failure = Failure::from(error);
                return Err(Failure::new(
                    failure.kind,
                    format!("{}{option}", failure.error),
                ));
            }
            Err(error) => {
                warn!("OBS cannot take over: {error}{option}");
                (None, stream::empty().boxed())
            }
        };
        let live = move |(input, from)| {
            let input = match &qualities {
                Some(transcoder) => transcoder.encode(input, Format::LiveTs),
                None => input,
            };
            Show {
                input: input.fuse().boxed().into(),
                format: Format::LiveTs,
                from,
            }
        };
        let recorded = stream::poll_fn(move |context| recordings.poll_recv(context));
        let recorded = recorded.map(move |it| (it, opening.transcoder.clone()));
        let recorded =
            recorded.filter_map(async move |(Recording { input, is_h264 }, transcoder)| {
                if !is_h264 {
                    // If that fails, so does the conversion, and says why.
                    let _ = transcoder.ffmpeg.probe("a browser").await;
                }
                let converted = recorder::convert(&transcoder, input, is_h264);
                let refused = |error| {
                    Diagnosis::new(
                        Reason::EncoderRefused,
                        format!("a browser cannot publish without ffmpeg: {error}"),
                        "install it, or name it with --ffmpeg",
                    )
                };
                converted
                    .map_err(|error| diagnoses.raise_for(REFUSED_FOR, refused(error)))
                    .ok()
            });
        let sent = sent.map(|it| (it, Source::Encoder));
        let live = stream::select(sent, recorded.map(|it| (it, Source::Browser))).map(live);
        let next = stream::iter(first)
            .chain(live)
            .chain(stream::pending())
            .boxed();
        Ok(Shows {
            arguments,
            node,
            channel,
            encoder,
            next,
            on_air: watch::Sender::new(None),
        })
    }

    pub fn encoder(&self) -> Option<&Address> {
        self.encoder.as_ref()
    }

    /// The source that has last gone on the air.
    pub fn on_air(&self) -> watch::Receiver<Option<Source>> {
        self.on_air.subscribe()
    }

    /// Publishes them. Returns only if the command's own input fails.
    pub async fn publish(mut self) -> Failure {
        // The last one is on the air.
        let (publisher, mut shows) = (self.node.publisher(), Vec::<Show>::new());
        let mut next = self.next.next().await;
        loop {
            if let Some(next) = next.take() {
                shows.retain(|it| it.from != next.from && it.from != Source::Browser);
                shows.push(next);
            }
            let Some((
                Show {
                    input,
                    format,
                    from,
                },
                waiting,
            )) = shows.pop().map(|it| (it, shows.clone()))
            else {
                next = self.next.next().await;
                continue;
            };
            info!("live from {}", name(from));
            self.on_air.send_replace(Some(from));
            let ingest = self.node.parts().streaming.publisher();
            ingest.announce(self.channel.about());
            ingest.introduce(from);
            let on_air = OnAir(self.channel);
            let published = tokio::select! {
                published = publisher.publish_show(Box::pin(input.clone()), format, self.arguments.source.rate) => published,
                never = on_air.note() => never,
                never = discard(&waiting) => never,
                another = self.next.next() => {
                    shows.push(Show { input, format, from });
                    next = another;
                    continue;
                }
            };
            drop((on_air, input));
            match (published, from) {
                (Ok(_), _) => info!(
                    "{} has ended; the channel stays open until Ctrl-C",
                    name(from)
                ),
                (Err(failure), Source::Input | Source::Loop) => return failure,
                (Err(failure), _) => warn!("{} has ended: {failure}", name(from)),
            }
            next = tokio::select! {
                another = self.next.next() => another,
                never = discard(&waiting) => never,
                () = sleep(RETURN_AFTER) => None,
            };
            shows.retain_mut(|it| it.from != Source::Encoder || !has_ended(&mut it.input));
        }
    }
}

fn has_ended(input: &mut SharedInput) -> bool {
    matches!(input.next().now_or_never(), Some(None))
}

/// Drops what an encoder among these sends.
async fn discard(shows: &[Show]) -> ! {
    if let Some(show) = shows.iter().find(|it| it.from == Source::Encoder) {
        show.input.clone().for_each(|_| ready(())).await;
    }
    pending().await
}

/// A show, which ends when this is dropped.
struct OnAir<'a>(&'a Arc<Channel>);

impl OnAir<'_> {
    async fn note(&self) -> ! {
        loop {
            self.0.set_live(true);
            sleep(NOTE_EVERY).await;
        }
    }
}

impl Drop for OnAir<'_> {
    fn drop(&mut self) {
        self.0.set_live(false);
    }
}
