//! From a source to the network: reading it, keeping its pace, cutting it into segments, and publishing each under a
//! number that was never used.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`source`] | where bytes come from: standard input, a file, the bundled clip, once or in a loop |
//! | [`live`] | sources that are sent here while they happen: UDP, RTMP, and SRT through ffmpeg |
//! | [`certificate`] | how fast a key may publish |
//! | `container` | other containers than MPEG-TS, which go through ffmpeg |
//! | `conversion` | which tracks of a file have to be encoded anew |
//! | [`ffmpeg`] | an ffmpeg that feeds us |
//! | [`transport_stream`] | MPEG-TS at the pace of its own clock, cut where decoders can start |
//! | [`raw`] | any bytes, at the pace at which they come |
//! | `preview` | what browsers cannot play of a stream |
//! | [`looping`] | how a stream's end is joined to its beginning |
//! | `encoder` | one track encoded anew, by an ffmpeg that is restarted when it has to be |
//! | [`transcoder`], [`ladder`] | a whole stream encoded anew, also in several qualities |
//! | [`lowering`] | a stream at a lower rate, for nodes or for a source's own viewers |
//! | `lowered` | the stream at a lower rate, while nodes cannot carry it |
//! | `headroom` | a channel's certified rate, raised as its source needs |
//! | `delivery` | the wait for peers before a source, and for their receipts after it |
//! | `numbers` | segment numbers, reserved ahead |
//! | `trailers` | the title, the source, and the signed headers of the qualities |
//! | [`padding`] | how a stream is filled up to a rate |

mod address;
pub mod certificate;
pub(crate) mod container;
mod conversion;
mod cut_clock;
pub mod delivery;
mod encoder;
mod error_kinds;
pub mod ffmpeg;
mod headroom;
pub mod ladder;
pub mod live;
pub mod looping;
mod lowered;
pub mod lowering;
mod numbers;
pub mod padding;
mod preview;
pub mod raw;
pub mod senders;
pub mod source;
mod trailers;
pub mod transcoder;
pub mod transport_stream;

use crate::show::{Origin, Source};
use bytes::Bytes;
use cut_clock::CutClock;
use delivery::Receipts;
use futures::{Stream, StreamExt};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_media::ts::{packet::FramingError, trailer::About};
use hamlet_overlay::{
    base::identity::Ed25519Signer,
    io::{Cut, PublishError as Refusal},
    network::{
        genesis::{Network, Parameters},
        view::SegmentNumber,
    },
};
use hamlet_peer::{
    config::Rate,
    driver::{PeerHandle, PublishError, Stopped},
    storage::data::{Reservation, StoreError},
};
use headroom::Headroom;
use lowering::Lowering;
use numbers::Numbers;
use serde::{Deserialize, Serialize};
use std::{
    fmt, io,
    pin::Pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::{Duration, Instant, SystemTime},
};
use tokio::{
    sync::{Mutex, MutexGuard, mpsc, watch},
    time::timeout,
};
use tracing::{error, info, warn};
use trailers::Trailers;
use transport_stream::Limits;

/// The bundled clip: a test pattern with a running clock and a pip every second, 8 s of MPEG-TS. How it
/// was made is in `assets/README.md`.
pub const CLIP: &[u8] = include_bytes!("../../assets/clip.ts");

/// The bytes of a source, as they come.
pub type Input = Pin<Box<dyn Stream<Item = io::Result<Bytes>> + Send>>;

/// The format of a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Format {
    /// MPEG-TS: paced by its own clock and cut where decoders can start
    #[default]
    Ts,
    /// MPEG-TS that comes at its own pace, from an encoder: passed on as it comes
    LiveTs,
    /// Any bytes: read as fast as they come, up to the rate
    Bytes,
}

/// A source whose clones share one position: each reads on where the others stopped.
#[derive(Clone)]
pub struct SharedInput(Arc<std::sync::Mutex<Input>>);

impl From<Input> for SharedInput {
    fn from(input: Input) -> SharedInput {
        SharedInput(Arc::new(std::sync::Mutex::new(input)))
    }
}

impl Stream for SharedInput {
    type Item = io::Result<Bytes>;

    fn poll_next(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Bytes>>> {
        match self.0.lock() {
            Ok(mut input) => input.poll_next_unpin(context),
            Err(_) => Poll::Ready(None),
        }
    }
}

/// Segments that may wait for the peer before the source has to.
const WAITING: usize = 8;
/// How long a source waits for the previous one, which may be just ending.
const HANDOVER: Duration = Duration::from_secs(3);
/// How long peers may take to confirm a source's end, and how long if the node is told to stop.
const RECEIPTS: Duration = Duration::from_secs(15);
const LAST_RECEIPTS: Duration = Duration::from_secs(1);

/// Publishes this peer's stream.
pub struct Publisher {
    handle: PeerHandle,
    parameters: Parameters,
    /// Locked while somebody publishes.
    numbers: Mutex<Numbers>,
    /// Becomes true when publishing has to end.
    closed: watch::Sender<bool>,
    /// Signs the headers of qualities.
    signer: Ed25519Signer,
    about: watch::Sender<Option<About>>,
    /// Of the next source.
    origin: watch::Sender<Option<Origin>>,
    lowering: OnceLock<Arc<Lowering>>,
    /// Whether the certified rate follows its sources.
    raises_rate: AtomicBool,
    dropped: watch::Sender<Option<Instant>>,
    diagnoses: Diagnoses,
}

impl fmt::Debug for Publisher {
    /// Leaves the secret out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Publisher").finish_non_exhaustive()
    }
}

/// The result of publishing a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// Counts of what was read.
    pub source: Summary,
    /// Segments that the network took.
    pub segments: u64,
    /// Segments that were dropped because the stream was over its highest bit rate.
    pub over_rate_segments: u64,
    /// Segments that were dropped because their numbers could not be kept on the disk.
    pub unnumbered_segments: u64,
    /// The highest bit rate that the network allows this stream, in bits per second.
    pub max_bits_per_s: u64,
    /// Connected peers that have confirmed the last segment.
    pub peers_with_end: u64,
    /// Connected peers that have missed the last segment, or have not answered within 15 s.
    pub peers_without_end: u64,
}

/// Why a source was not published to its end.
#[derive(Debug, thiserror::Error)]
pub enum PublishFailure {
    /// The source cannot be read.
    #[error(transparent)]
    Ingest(#[from] IngestError),
    /// The peer does not take its segments.
    #[error(transparent)]
    Peer(#[from] PublishError),
    /// The numbers cannot be kept.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The rate that was asked for is over that of the certificate.
    #[error(
        "a rate of {asked} is over the {allowed} of this stream's certificate; choose a lower one, or have the network's owner raise it \
         (`hamlet network set --rate`, `hamlet network publisher add`); without an owner, create a network that allows more"
    )]
    Rate {
        /// The rate that was asked for.
        asked: Rate,
        /// The rate of the certificate.
        allowed: Rate,
    },
    /// Another source is being published.
    #[error(
        "this node is publishing already, and a peer has one stream; stop the other publisher first"
    )]
    Busy,
}

impl Publisher {
    /// The publisher of the peer with this handle.
    pub fn new(
        network: &Network,
        handle: PeerHandle,
        numbers: Reservation,
        signer: Ed25519Signer,
    ) -> Publisher {
        Publisher {
            parameters: *network.parameters(),
            handle,
            numbers: Mutex::new(Numbers::new(numbers)),
            closed: watch::Sender::new(false),
            signer,
            about: watch::Sender::new(None),
            origin: watch::Sender::new(None),
            lowering: OnceLock::new(),
            raises_rate: AtomicBool::new(false),
            dropped: watch::Sender::new(None),
            diagnoses: Diagnoses::default(),
        }
    }

    pub fn signer(&self) -> &Ed25519Signer {
        &self.signer
    }

    /// Lets the rate of the sources from now on be lowered.
    pub fn lower_by(&self, lowering: Arc<Lowering>) {
        self.lowering.get_or_init(|| lowering);
    }

    /// Has the certified rate raised from now on whenever a source needs that.
    pub fn raise_rate_as_needed(&self) {
        self.raises_rate.store(true, Ordering::Relaxed);
    }

    /// When a segment was last dropped because the stream exceeded its certified rate.
    pub fn dropped(&self) -> Option<Instant> {
        *self.dropped.borrow()
    }

    fn headroom(&self) -> Option<Headroom<'_>> {
        let raises = self.raises_rate.load(Ordering::Relaxed);
        raises.then(|| Headroom::new(&self.handle, &self.diagnoses))
    }

    pub fn lowering(&self) -> Option<&Arc<Lowering>> {
        self.lowering.get()
    }

    /// Has the segments from now on say this of their show.
    pub fn announce(&self, about: About) {
        self.about.send_replace(Some(about));
    }

    /// Has the segments of the next source name its kind.
    pub fn introduce(&self, source: Source) {
        self.origin.send_replace(Some(Origin::new(
            source,
            getrandom::u32().unwrap_or_default(),
        )));
    }

    /// Where it raises what is wrong with its sources.
    pub fn diagnoses(&self) -> &Diagnoses {
        &self.diagnoses
    }

    /// Reserves numbers before a source needs them. Just after the start only few can be, so call it again and again.
    pub fn prepare(&self) {
        if let Ok(mut numbers) = self.numbers.try_lock() {
            numbers.prepare();
        }
    }

    /// Whether somebody is publishing.
    pub fn is_busy(&self) -> bool {
        self.numbers.try_lock().is_err()
    }

    /// The highest rate at which this peer may publish; `None` if it may not. Waits briefly for a roster that may allow the
    /// `asked` rate.
    pub async fn max_rate(&self, asked: Option<Rate>) -> Option<Rate> {
        let rate = |network: &Network| certificate::rate(network, self.handle.id());
        if let Some((asked, mut headroom)) = asked.zip(self.headroom())
            && rate(&self.handle.network()) < Some(asked)
        {
            headroom.make_room(asked).await;
            headroom.raised().await;
        }
        let allows = |network: &Network| rate(network).is_some_and(|rate| Some(rate) >= asked);
        rate(&*self.handle.network_once(allows).await)
    }

    /// Publishes a source to its end, and waits until the connected peers have that.
    ///
    /// # Errors
    /// If this peer may not publish or is publishing already, or the source cannot be read to its end.
    pub async fn publish(
        &self,
        input: Input,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<Published, PublishFailure> {
        let (mut published, _busy) = self.pass_on(input, format, rate).await?;
        let (mut receipts, mut closed) = (Receipts::default(), self.closed.subscribe());
        if published.segments > 0 {
            tokio::select! {
                _ = timeout(RECEIPTS, receipts.collect(&self.handle)) => {}
                _ = closed.wait_for(|closed| *closed) => {}
            }
        }
        published.peers_with_end = receipts.with_end();
        published.peers_without_end = receipts.without_end();
        Ok(published)
    }

    /// Publishes a source of a channel, whose next one must not wait for receipts.
    pub async fn publish_show(
        &self,
        input: Input,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<Published, PublishFailure> {
        Ok(self.pass_on(input, format, rate).await?.0)
    }

    /// Publishes a source. No other one is published until the lock is dropped.
    async fn pass_on(
        &self,
        input: Input,
        format: Format,
        rate: Option<Rate>,
    ) -> Result<(Published, MutexGuard<'_, Numbers>), PublishFailure> {
        let allowed = self.max_rate(rate).await;
        let allowed = allowed.ok_or(PublishError::Refused(Refusal::NotAPublisher))?;
        let free = timeout(HANDOVER, self.numbers.lock()).await;
        let mut numbers = free.map_err(|_| PublishFailure::Busy)?;
        if let Some(asked) = rate.filter(|&asked| asked > allowed) {
            return Err(PublishFailure::Rate { asked, allowed });
        }
        let mut options = Options::new(format, rate, &self.parameters, allowed);
        let has_room = options.limits.bytes_max > 2 * trailers::MAX_BYTES;
        let mut trailers = (format != Format::Bytes && has_room)
            .then(|| Trailers::new(&self.handle.network(), &self.signer))
            .flatten();
        if trailers.is_some() {
            options.limits.bytes_max -= trailers::MAX_BYTES;
        }
        let mut published = Published {
            max_bits_per_s: allowed.bits_per_s,
            ..Published::default()
        };
        info!(?format, "publishing begins");
        let ((sender, originals), (passed, mut cuts)) = (mpsc::channel(WAITING), mpsc::channel(1));
        let lowering = self.lowering().filter(|_| format != Format::Bytes);
        let lowering = lowered::pass(lowering, options.limits.bytes_max, originals, passed);
        let (mut full, origin) = (false, self.origin.send_replace(None));
        // Bytes are read as fast as the certified rate allows.
        let mut headroom = self.headroom().filter(|_| format != Format::Bytes);
        let passing_on = async {
            while let Some(mut cut) = cuts.recv().await {
                // The number is taken first: whatever happens then, it is never used again.
                let number = match numbers.take().await {
                    Ok(number) => number,
                    Err(error) => {
                        published.unnumbered_segments += 1;
                        if !std::mem::replace(&mut full, true) {
                            error!(
                                "{error}; the stream has stopped, and goes on by itself once there is room"
                            );
                        }
                        continue;
                    }
                };
                if let Some(trailers) = &mut trailers {
                    trailers.add(&mut cut, number, self.about.borrow().as_ref(), origin);
                }
                if std::mem::take(&mut full) {
                    info!(
                        dropped = published.unnumbered_segments,
                        "there is room again, and the stream goes on"
                    );
                }
                if let Some(headroom) = &mut headroom {
                    headroom.note(cut.payload.len()).await;
                }
                let mut result = self.publish_cut(cut.clone(), allowed).await;
                if let Err(PublishError::Refused(Refusal::OverRate { .. })) = result
                    && let Some(headroom) = &mut headroom
                    && headroom.raised().await
                {
                    result = self.publish_cut(cut, allowed).await;
                }
                match result {
                    Ok(_) => published.segments += 1,
                    Err(PublishError::Refused(why @ Refusal::OverRate { max_bits_per_s })) => {
                        published.max_bits_per_s = max_bits_per_s;
                        published.over_rate_segments += 1;
                        self.dropped.send_replace(Some(Instant::now()));
                        if published.over_rate_segments.is_power_of_two() {
                            warn!(
                                dropped = published.over_rate_segments,
                                "{why}; encode at a lower rate, or {}",
                                certificate::how_to_raise(&self.handle.network(), self.handle.id())
                            );
                        }
                    }
                    Err(error) => {
                        cuts.close();
                        return Err(error.into());
                    }
                }
            }
            Ok::<(), PublishFailure>(())
        };
        let mut closed = self.closed.subscribe();
        let (read, _, passed_on) = tokio::select! {
            both = async { tokio::join!(cut(input, options, sender, self.diagnoses.clone()), lowering, passing_on) } => both,
            // A source that is silent must not hold up the node's end.
            _ = closed.wait_for(|closed| *closed) => {
                return Err(PublishError::Stopped(Stopped).into());
            }
        };
        passed_on?;
        published.source = read?;
        if published.over_rate_segments == 0 {
            let rate = certificate::rate(&self.handle.network(), self.handle.id());
            published.max_bits_per_s = rate.unwrap_or(allowed).bits_per_s;
        }
        info!(
            segments = published.segments,
            bytes = published.source.bytes,
            "publishing ends"
        );
        Ok((published, numbers))
    }

    /// Publishes a segment that was cut for this rate. If the owner has lowered the rate since, one that is too large is over it.
    async fn publish_cut(&self, cut: Cut, cut_for: Rate) -> Result<SegmentNumber, PublishError> {
        let published = self.handle.publish(cut).await;
        match (
            published,
            certificate::rate(&self.handle.network(), self.handle.id()),
        ) {
            (Err(PublishError::Refused(Refusal::Size { .. })), Some(rate)) if rate < cut_for => {
                let max_bits_per_s = rate.bits_per_s;
                Err(Refusal::OverRate { max_bits_per_s }.into())
            }
            _ => published,
        }
    }

    /// Ends publishing for good, tells the peers so, and gives back the numbers that were reserved and not used.
    pub async fn close(&self) {
        self.closed.send_replace(true);
        let mut numbers = self.numbers.lock().await;
        // A peer that lacks the end knows so, and tells its viewers.
        let _ = timeout(LAST_RECEIPTS, Receipts::default().collect(&self.handle)).await;
        if let Err(error) = numbers.release().await {
            warn!("{error}");
        }
    }
}

/// How a source is to be cut and paced.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The format.
    pub format: Format,
    /// The rate that a transport stream is filled up to, or that bytes are read at, in bits per second.
    pub bits_per_s: Option<u64>,
    /// When a segment is cut.
    pub limits: Limits,
}

impl Options {
    /// The options for a stream in a network with these parameters, whose certificate allows this
    /// rate. Bytes are read a little below what is allowed, so that no burst exceeds it.
    pub fn new(
        format: Format,
        rate: Option<Rate>,
        parameters: &Parameters,
        allowed: Rate,
    ) -> Options {
        let bits_per_s = match format {
            Format::Ts | Format::LiveTs => rate.map(|rate| rate.bits_per_s),
            Format::Bytes => {
                let below = (allowed.bits_per_s / 10 * 9).max(8);
                Some(rate.map_or(below, |rate| rate.bits_per_s))
            }
        };
        let bytes_max = parameters.max_segment_bytes(allowed.bits_per_s);
        Options {
            format,
            bits_per_s,
            limits: Limits::new(parameters.segment(), parameters.k, bytes_max),
        }
    }
}

/// Counts what was read from a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Segments cut.
    pub segments: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Bytes of the input that belonged to no packet and were left out.
    pub skipped_bytes: u64,
    /// Whether the input ended inside a packet.
    pub truncated: bool,
}

/// Why a source could not be read to its end.
#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    /// It does not have the format that was named.
    #[error(
        "the input is not MPEG-TS: {0}; convert it with `ffmpeg -i INPUT -c copy -f mpegts OUTPUT`, or publish it as it is with `--format bytes`"
    )]
    Framing(#[from] FramingError),
    /// It has no clock.
    #[error(
        "the input has no clock (PCR) in its first {packets} packets, so it cannot be paced; write it anew with `ffmpeg -i INPUT -c copy -f mpegts OUTPUT`"
    )]
    NoClock {
        /// How many packets were looked at.
        packets: u64,
    },
    /// It broke off.
    #[error("the input cannot be read: {0}")]
    Read(#[from] io::Error),
    /// The peer has stopped.
    #[error("the publishing peer has stopped")]
    Closed,
}

/// Reads a source to its end and sends its segments, waiting whenever `cuts` is full.
///
/// # Errors
/// If the input cannot be read, does not have this format, or the receiver is gone.
pub async fn run(
    input: Input,
    options: Options,
    cuts: mpsc::Sender<Cut>,
) -> Result<Summary, IngestError> {
    cut(input, options, cuts, Diagnoses::default()).await
}

async fn cut(
    input: Input,
    options: Options,
    cuts: mpsc::Sender<Cut>,
    diagnoses: Diagnoses,
) -> Result<Summary, IngestError> {
    let outlet = Outlet {
        diagnoses,
        cuts,
        summary: Summary::default(),
        clock: CutClock::default(),
    };
    match options.format {
        Format::Ts | Format::LiveTs => transport_stream::run(input, options, outlet).await,
        Format::Bytes => raw::run(input, options, outlet).await,
    }
}

/// Sends segments on, and counts them.
struct Outlet {
    diagnoses: Diagnoses,
    cuts: mpsc::Sender<Cut>,
    summary: Summary,
    clock: CutClock,
}

impl Outlet {
    async fn send(&mut self, payload: Bytes, random_access: bool) -> Result<(), IngestError> {
        self.summary.segments += 1;
        self.summary.bytes += payload.len() as u64;
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let cut = Cut {
            payload,
            random_access,
            cut_unix_ms: self
                .clock
                .unix_ms(Instant::now(), since_1970.unwrap_or_default()),
        };
        self.cuts.send(cut).await.map_err(|_| IngestError::Closed)
    }
}
