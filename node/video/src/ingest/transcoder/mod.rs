//! Encodes MPEG-TS anew with ffmpeg.
//!
//! * **change**: a track is added, the video changes its size, or slides begin or end → another ffmpeg goes on from that keyframe.
//! * **failure**: the ffmpeg of a live source ends or hangs → another goes on from the next keyframe.
//! * **overload**: ffmpeg is slower than the stream → a warning says by how much.

mod runs;
mod speed;

pub(super) use runs::Layout;
pub(super) use speed::warn_if_slow;

use super::{
    Format, Input,
    ffmpeg::{Encoding, Feed, FrameRate, Words},
    senders::pipe,
};
use bytes::Bytes;
use futures::{TryStreamExt, stream};
use hamlet_base::diagnosis::{Diagnoses, Diagnosis, Reason};
use runs::Runs;
use speed::Speed;
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout},
};

/// An ffmpeg that neither reads nor writes for this long hangs.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a failure counts as a fault.
const FAILED_FOR: Duration = Duration::from_secs(30);
const RESTART_AFTER: Duration = Duration::from_millis(500);

/// The stream of one sender, encoded by the options that `output` gives for its layout. Its timestamps begin at `start`.
pub(super) fn transcode(
    program: &Path,
    input: Input,
    format: Format,
    frame_rate: FrameRate,
    start: Duration,
    diagnoses: &Diagnoses,
    output: impl Fn(&Layout) -> Words + Send + 'static,
) -> Input {
    let transcoder = Transcoder {
        program: program.to_owned(),
        output: Box::new(output),
        is_live: format == Format::LiveTs,
        runs: Runs::new(input, frame_rate),
        start,
        running: None,
        diagnoses: diagnoses.clone(),
    };
    Box::pin(stream::try_unfold(transcoder, async |mut it| {
        Ok(it.next().await?.map(|bytes| (bytes, it)))
    }))
}

/// The live stream of one sender in one encoding.
pub(super) fn encode(
    program: &Path,
    input: Input,
    encoding: Encoding,
    start: Duration,
    diagnoses: &Diagnoses,
) -> Input {
    transcode(
        program,
        input,
        Format::LiveTs,
        FrameRate::Constant,
        start,
        diagnoses,
        move |layout| {
            let mut words = Words::default();
            words.add("-map 0:V:0?");
            if !layout.is_mute {
                words.add("-map 0:a?");
            }
            encoding.add(&mut words, layout.frame_rate);
            words
        },
    )
}

struct Transcoder {
    program: PathBuf,
    output: Box<dyn Fn(&Layout) -> Words + Send>,
    is_live: bool,
    runs: Runs,
    start: Duration,
    running: Option<Running>,
    diagnoses: Diagnoses,
}

impl Transcoder {
    async fn next(&mut self) -> io::Result<Option<Bytes>> {
        loop {
            let Some(running) = &mut self.running else {
                let Some((layout, head)) = self.runs.begin().await? else {
                    return Ok(None);
                };
                if let Err(error) = self.start(&layout, head) {
                    self.recover(error).await?;
                }
                continue;
            };
            match running.next(&mut self.runs).await {
                Ok(Some(bytes)) => return Ok(Some(bytes)),
                Ok(None) => self.running = None,
                Err(error) => self.recover(error).await?,
            }
        }
    }

    fn start(&mut self, layout: &Layout, head: Bytes) -> io::Result<()> {
        let ((writer, input), mut output) = (pipe(), (self.output)(layout));
        let offset = self.start + self.runs.begun;
        output.add(&format!("-output_ts_offset {:.3}", offset.as_secs_f64()));
        let feed = Feed::convert(&self.program, input, "mpegts", layout.frame_rate, output)?;
        self.running = Some(Running {
            output: feed.input(),
            writer: Some(writer),
            pending: Some(head),
            speed: Speed::new(self.diagnoses.clone()),
        });
        Ok(())
    }

    async fn recover(&mut self, error: io::Error) -> io::Result<()> {
        if !self.is_live {
            return Err(error);
        }
        self.running = None;
        let says =
            format!("transcoding has failed, and starts again at the next keyframe: {error}");
        let remedy = "if it fails again, set the encoder to H.264 and AAC, or try another ffmpeg";
        self.diagnoses.raise_for(
            FAILED_FOR,
            Diagnosis::new(Reason::Transcoding, says, remedy),
        );
        sleep(RESTART_AFTER).await;
        Ok(())
    }
}

/// The ffmpeg of one run.
struct Running {
    output: Input,
    /// `None` once it gets no more.
    writer: Option<mpsc::Sender<io::Result<Bytes>>>,
    pending: Option<Bytes>,
    speed: Speed,
}

impl Running {
    /// Feeds it until it writes something or ends.
    async fn next(&mut self, runs: &mut Runs) -> io::Result<Option<Bytes>> {
        let hangs = |_| io::Error::other("ffmpeg hangs");
        while let Some(writer) = self.writer.clone() {
            let Some(piece) = self.pending.clone() else {
                tokio::select! {
                    written = self.output.try_next() => return written,
                    piece = runs.next() => self.pending = piece?,
                }
                self.writer.take_if(|_| self.pending.is_none());
                continue;
            };
            let (begun, mut written) = (Instant::now(), None);
            tokio::select! {
                biased;
                sent = writer.send(Ok(piece)) => (self.pending, self.writer) = (None, sent.ok().map(|()| writer.clone())),
                output = timeout(TIMEOUT, self.output.try_next()) => written = Some(output.map_err(hangs)?),
            }
            self.speed.note(begun.elapsed(), runs.elapsed());
            if let Some(written) = written {
                return written;
            }
        }
        timeout(TIMEOUT, self.output.try_next())
            .await
            .map_err(hangs)?
    }
}
