//! Opens sources, and sends them to a node at about the pace at which it plays them.

pub use super::conversion::Conversion;

use super::{
    CLIP, Format, Input,
    container::{self, Container},
    conversion::{self, Tracks},
    encoder::check_limits,
    ffmpeg::{Feed, Ffmpeg, FfmpegError, INTERLEAVE, Origin, PROBE_BRIEFLY},
    live::{Address, AddressError, Encryption, Protocol, rtmp, srt, udp},
    looping::{self, Opener},
    preview::Preview,
    senders::{logged, senders},
    transcoder::Transcoder,
    transport_stream::Pace,
};
use bytes::{Bytes, BytesMut};
use futures::{
    FutureExt, StreamExt, TryStreamExt,
    future::ready,
    stream::{self, Fuse},
};
use hamlet_base::diagnosis::Diagnoses;
use hamlet_media::ts::{
    packet::{Framer, Item},
    program::Program,
};
use hamlet_peer::config::Rate;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{
    fs::File,
    io::{AsyncRead, AsyncReadExt},
};
use tracing::{info, warn};

/// The name of the program that reads other formats than MPEG-TS.
pub const FFMPEG: &str = "ffmpeg";
/// The name of standard input.
const STDIN: &str = "-";
/// The option that needs ffmpeg even for MPEG-TS.
const TRANSCODE: &str = "--transcode";

/// Why a source cannot be read at all.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The file cannot be opened.
    #[error("{}: {error}; name a file, or - for standard input, or an address to listen on", path.display())]
    File {
        /// Which.
        path: PathBuf,
        /// Why not.
        error: io::Error,
    },
    /// It is an address, but none to listen on.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// Nobody can listen there.
    #[error("cannot listen on {address}: {error}; choose another port, or an address of this host")]
    Listen {
        /// Where.
        address: Address,
        /// Why not.
        error: io::Error,
    },
    /// Its video would have to be encoded anew, and is beyond the limits of that.
    #[error("{0}")]
    TooLarge(String),
    /// There is no ffmpeg that takes it.
    #[error(transparent)]
    Ffmpeg(#[from] FfmpegError),
}

/// How a source is opened.
#[derive(Clone, Debug)]
pub struct Opening {
    /// How it is encoded anew, and when.
    pub transcoder: Transcoder,
    pub conversion: Conversion,
    /// Whether a file is played again and again.
    pub repeat: bool,
}

/// Opens a source by its name on the command line: `-` for standard input, an address for a live source, or a file.
/// Returns its format as well, if it is MPEG-TS: a live source keeps its own pace.
pub async fn open(
    name: &Path,
    ffmpeg: &Path,
    allowed: Option<Rate>,
) -> Result<(Input, Format), SourceError> {
    let opening = Opening {
        transcoder: Transcoder::new(Ffmpeg::new(ffmpeg), allowed, Diagnoses::default()),
        conversion: Conversion::ForBrowsers,
        repeat: false,
    };
    opening.open(name).await
}

/// The bytes of a file, or of standard input for `-`, whatever they are.
pub async fn raw(name: &Path) -> Result<Input, SourceError> {
    if name.as_os_str() == STDIN {
        return Ok(stdin());
    }
    let path = name.to_owned();
    if name.is_dir() {
        let error = io::ErrorKind::IsADirectory.into();
        return Err(SourceError::File { path, error });
    }
    if is_pipe(name) {
        // Opening a pipe takes until somebody writes to it.
        return Ok(later(async move { file(&path).await }));
    }
    file(name)
        .await
        .map_err(|error| SourceError::File { path, error })
}

/// Whether this is standard input, or the name of something else that can be read only once.
#[expect(clippy::disallowed_methods, reason = "only at the start")]
pub fn is_pipe(name: &Path) -> bool {
    name.as_os_str() == STDIN || std::fs::metadata(name).is_ok_and(|found| !found.is_file())
}

/// An input that is opened when it is first read.
fn later(opening: impl Future<Output = io::Result<Input>> + Send + 'static) -> Input {
    Box::pin(stream::once(opening).try_flatten())
}

impl Opening {
    /// Opens it, as [`open`] has it.
    pub async fn open(&self, name: &Path) -> Result<(Input, Format), SourceError> {
        let Some(address) = name.to_str().and_then(Address::read) else {
            let input = raw(name).await?;
            let input = match is_pipe(name) {
                // Its format is known only when bytes come.
                true => {
                    let opening = self.clone();
                    later(async move {
                        let unpacked = opening.unpacked(None, input).await;
                        unpacked.map_err(io::Error::other)
                    })
                }
                false => self.unpacked(Some(name), input).await?,
            };
            return Ok((input, Format::Ts));
        };
        Ok((
            self.listen(address?, Encryption::default()).await?,
            Format::LiveTs,
        ))
    }

    /// Listens for live sources.
    pub async fn listen(
        &self,
        address: Address,
        encryption: Encryption,
    ) -> Result<Input, SourceError> {
        address.require_secret()?;
        let (transcoder, transcodes) = (&self.transcoder, self.conversion == Conversion::Always);
        if transcodes {
            transcoder.ffmpeg.probe(TRANSCODE).await?;
        }
        let input = match address.protocol {
            Protocol::Rtmp => {
                return Ok(rtmp::listen(&address, transcoder, transcodes, encryption).await?);
            }
            Protocol::Srt => srt::listen(&transcoder.ffmpeg, &address).await?,
            Protocol::Udp => udp::listen(&address)
                .await
                .map_err(|error| SourceError::Listen {
                    address: address.clone(),
                    error,
                })?,
        };
        if !transcodes {
            return Ok(input);
        }
        let logged = senders(input).map(move |input| match address.protocol {
            Protocol::Udp => logged(&address, input),
            _ => input,
        });
        Ok(transcoder.encode_each(logged))
    }

    /// The transport stream in an input; `path` names the file that it is, if it can be opened again.
    async fn unpacked(&self, path: Option<&Path>, input: Input) -> Result<Input, SourceError> {
        let (head, input) = container::head(input).await;
        let (container, is_audio) = (Container::of(&head), container::is_audio(&head));
        let name = container
            .map(|it| it.to_string())
            .or(is_audio.then(|| "an audio file".to_owned()));
        let ffmpeg = &self.transcoder.ffmpeg;
        if let Some(name) = &name {
            ffmpeg.check(name).await?;
        }
        let mut tracks = match path {
            Some(path) => {
                Tracks::of_file(
                    ffmpeg,
                    path,
                    raw(path).await?,
                    name.is_some(),
                    self.conversion,
                )
                .await
            }
            None => Tracks::default(),
        };
        let is_foreign = is_audio || matches!(container, Some(Container::WebM | Container::Ogg));
        if self.conversion == Conversion::Always || is_foreign && path.is_none() {
            tracks.convert_all(name.as_deref().unwrap_or(TRANSCODE));
        } else if let (Some(Container::Mp4), Some(path)) = (container, path)
            && ffmpeg.is_rotated(path).await
        {
            tracks.unfit[0] = Some("a video that has to be rotated".to_owned());
        }
        let Some(what) = tracks.unfit.iter().flatten().next().or(name.as_ref()) else {
            return Ok(match path {
                Some(path) if self.repeat => looping::looped(open_again(path)),
                _ => input,
            });
        };
        let converts = tracks.unfit.each_ref().map(Option::is_some);
        if converts[0] && !is_audio {
            check_limits(&tracks.shape).map_err(SourceError::TooLarge)?;
            ffmpeg.probe(what).await?;
        }
        let codecs = self.transcoder.options(converts, &tracks.shape);
        let feed = match path {
            Some(path) => {
                let reading = if self.repeat { "-stream_loop -1" } else { "" };
                let writing = format!("{codecs} {}", tracks.interleaving());
                Feed::start(ffmpeg, reading, Origin::File(path.to_owned()), &writing)
            }
            None if name.is_none() => return Ok(self.transcoder.encode(input, Format::Ts)),
            None => {
                if container == Some(Container::Mp4) {
                    warn!(
                        "MP4 can be read from a pipe only if its index comes first; if nothing is published, name the file instead"
                    );
                }
                Feed::start(
                    ffmpeg,
                    PROBE_BRIEFLY,
                    Origin::Bytes(input),
                    &format!("{codecs} {INTERLEAVE}"),
                )
            }
        };
        let output = feed.map_err(|error| ffmpeg.missing(what, error))?.input();
        info!("{what} is taken through ffmpeg");
        // A pipe may be slow itself.
        Ok(match converts[0] && path.is_some() {
            true => conversion::warn_if_slow(output, self.transcoder.diagnoses.clone()),
            false => output,
        })
    }
}

/// How much is read at once, in bytes.
const READ_BYTES: usize = 64 * 1024;

/// The bytes of a reader, to its end.
pub fn read(reader: impl AsyncRead + Send + Unpin + 'static) -> Input {
    Box::pin(stream::try_unfold(reader, |mut reader| async move {
        let mut bytes = BytesMut::with_capacity(READ_BYTES);
        match reader.read_buf(&mut bytes).await? {
            0 => Ok::<_, io::Error>(None),
            _ => Ok(Some((bytes.freeze(), reader))),
        }
    }))
}

/// Standard input, to its end.
pub fn stdin() -> Input {
    read(tokio::io::stdin())
}

/// A file, once.
pub async fn file(path: &Path) -> io::Result<Input> {
    Ok(read(File::open(path).await?))
}

fn open_again(path: &Path) -> Opener {
    let path = path.to_owned();
    Arc::new(move || {
        let path = path.clone();
        async move { file(&path).await }.boxed()
    })
}

/// The bundled clip, again and again without a seam.
pub fn clip() -> Input {
    looping::looped(Arc::new(|| {
        let pieces = CLIP.chunks(READ_BYTES).map(Bytes::from_static);
        let clip: io::Result<Input> = Ok(Box::pin(stream::iter(pieces.map(Ok))));
        ready(clip).boxed()
    }))
}

/// How far ahead of its time a stream is sent. Sockets hold the bytes until the node reads them: without this limit, up to a
/// minute of the stream, which would play on long after its publisher has ended.
const AHEAD: Duration = Duration::from_millis(500);

/// How far a stream may exceed the rate of its certificate without a loss.
const TOLERATED: f64 = 1.1;
/// Over how much of a stream its rate is measured.
const MEASURED: Duration = Duration::from_secs(3);

/// The same bytes, at most `AHEAD` of their time. Warns about what browsers cannot play, and if the stream exceeds
/// the `allowed` rate.
pub fn lead(input: Input, format: Format, allowed: Option<Rate>) -> Input {
    if format == Format::Bytes {
        return input;
    }
    let lead = Lead {
        input: input.fuse(),
        framer: Some(Framer::default()),
        program: Program::default(),
        preview: Preview::new(),
        pace: (format == Format::Ts).then(Pace::default),
        allowed,
        measured: (Duration::ZERO, 0),
        bytes: BytesMut::new(),
        sent: 0,
    };
    Box::pin(stream::try_unfold(lead, |mut lead| async {
        Ok(lead.next().await?.map(|bytes| (bytes, lead)))
    }))
}

struct Lead {
    input: Fuse<Input>,
    /// `None` if the input is no transport stream, or has ended.
    framer: Option<Framer>,
    program: Program,
    preview: Preview,
    pace: Option<Pace>,
    /// The rate of the certificate; `None` once a warning was given.
    allowed: Option<Rate>,
    /// The stream's time and the bytes sent when its rate was last measured.
    measured: (Duration, u64),
    /// Received bytes that were not sent yet.
    bytes: BytesMut,
    sent: u64,
}

impl Lead {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            let Some(framer) = &mut self.framer else {
                // The node says why it is no transport stream.
                return match self.bytes.is_empty() {
                    true => self.input.try_next().await,
                    false => Ok(Some(self.bytes.split().freeze())),
                };
            };
            let timed = match framer.next_item() {
                Ok(Some(Item::Packet(packet))) => {
                    let step = self.program.observe(&packet);
                    if let Some(unplayable) = self.preview.observe(&packet, &self.program) {
                        warn!("{unplayable}");
                    }
                    step.is_some()
                }
                Ok(Some(_)) => false,
                Ok(None) => {
                    let ready = self.ready();
                    if !ready.is_empty() {
                        return Ok(Some(ready));
                    }
                    match self.input.try_next().await? {
                        Some(bytes) => {
                            self.bytes.extend_from_slice(&bytes);
                            if let Some(framer) = &mut self.framer {
                                framer.push(&bytes);
                            }
                        }
                        None => self.framer = None,
                    }
                    continue;
                }
                Err(_) => {
                    self.framer = None;
                    continue;
                }
            };
            if timed {
                self.measure();
            }
            if timed && let Some(pace) = &mut self.pace {
                pace.reach(self.program.elapsed().saturating_sub(AHEAD))
                    .await;
                return Ok(Some(self.ready()));
            }
        }
    }

    fn measure(&mut self) {
        let (since, sent) = self.measured;
        let passed = self.program.elapsed().saturating_sub(since);
        if passed < MEASURED {
            return;
        }
        self.measured = (self.program.elapsed(), self.sent);
        let bits_per_s = ((self.sent - sent) * 8) as f64 / passed.as_secs_f64();
        let over = |allowed: &mut Rate| bits_per_s > allowed.bits_per_s as f64 * TOLERATED;
        if let Some(allowed) = self.allowed.take_if(over) {
            warn!(
                "the stream takes {:.1} Mbit/s, and its certificate allows {allowed}: what is over that is dropped, and viewers see it; encode at a lower rate, or publish it with --transcode",
                bits_per_s / 1e6
            );
        }
    }

    /// The bytes that the framer has read and that were not sent yet.
    fn ready(&mut self) -> Bytes {
        let seen = self.framer.as_ref().map_or(self.sent, Framer::position);
        let ready = self.bytes.split_to((seen - self.sent) as usize);
        self.sent = seen;
        ready.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hamlet_media::ts::fixtures;
    use tokio::time::Instant;

    #[tokio::test]
    async fn a_source_that_cannot_be_looped_is_refused_at_once() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let timeless = fixtures::middle(fixtures::VIDEO_PID, 0)
            .bytes()
            .repeat(50_000);
        std::fs::write(file.path(), timeless).unwrap();
        let mut input = looping::looped(open_again(file.path()));
        let error = input.next().await.unwrap().unwrap_err().to_string();
        assert!(error.contains("leave --loop out"), "{error}");
    }

    fn pieces(bytes: &'static [u8]) -> Input {
        let pieces = bytes
            .chunks(50_000)
            .map(|piece| Ok(Bytes::from_static(piece)));
        Box::pin(stream::iter(pieces))
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_is_sent_little_ahead_of_its_time_and_unchanged() {
        let start = Instant::now();
        let mut leading = lead(pieces(CLIP), Format::Ts, None);
        let mut sent = Vec::new();
        while let Some(piece) = leading.next().await {
            sent.extend_from_slice(&piece.unwrap());
            let due = start.elapsed() + AHEAD + Duration::from_millis(300);
            let share = sent.len() as f64 / CLIP.len() as f64;
            assert!(share * 8.0 <= due.as_secs_f64() * 1.5, "{share} at {due:?}");
        }
        assert!(sent == CLIP);
        assert!(start.elapsed() > Duration::from_secs(7));
    }

    #[tokio::test(start_paused = true)]
    async fn other_formats_are_passed_on() {
        let text = &[b'x'; 200_000];
        for format in [Format::Ts, Format::LiveTs, Format::Bytes] {
            let whole: Vec<Bytes> = lead(pieces(text), format, None)
                .try_collect()
                .await
                .unwrap();
            assert!(whole.concat() == text);
        }
        let endless = lead(clip(), Format::LiveTs, None).take(100);
        assert_eq!(endless.count().await, 100);
    }
}
