//! The source that `hamlet publish` and `hamlet live` read.

use clap::Args;
use futures::StreamExt;
use hamlet_base::{
    diagnosis::Diagnoses,
    error::{Failure, Kind},
};
use hamlet_peer::config::Rate;
use hamlet_video::ingest::{
    Format, Input, Summary,
    ffmpeg::{CutOff, Ffmpeg},
    ladder::Ladder,
    senders::senders,
    source::{self, Conversion, Opening},
    transcoder::Transcoder,
};
use std::{
    future::ready,
    io::IsTerminal,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};
use tracing::warn;

#[derive(Args, Debug)]
pub(super) struct SourceArguments {
    /// File to publish, - for standard input, or an address to listen on: udp://, srt:// or rtmp://
    pub input: Option<PathBuf>,
    /// Publish the built-in test clip in a loop
    #[arg(long, conflicts_with_all = ["input", "repeat", "format"])]
    pub clip: bool,
    /// Format of the input; a file then keeps codecs that browsers cannot play [default: ts; live-ts for an address]
    #[arg(long)]
    format: Option<Format>,
    /// Convert video and audio so that browsers can play them, within the peer's highest rate
    #[arg(long, conflicts_with_all = ["clip", "format"])]
    transcode: bool,
    /// Encode the video in up to four qualities, for example 720p,360p or 720p=2Mbit,360p; audio alone is offered too
    #[arg(long, value_name = "HEIGHTS")]
    qualities: Option<Ladder>,
    /// The ffmpeg program to use
    #[arg(long, env = "HAMLET_FFMPEG", value_name = "PROGRAM", default_value = source::FFMPEG)]
    pub ffmpeg: PathBuf,
    /// Repeat the file without a break
    #[arg(long = "loop")]
    repeat: bool,
    /// Fill MPEG-TS up to this bit rate, or read `bytes` no faster than this, for example 1Mbit
    #[arg(long, env = "HAMLET_RATE", value_name = "RATE")]
    pub rate: Option<Rate>,
    #[arg(skip)]
    is_cut_off: Arc<AtomicBool>,
}

impl SourceArguments {
    /// Opens the input of a peer that may publish at this rate.
    pub(super) async fn open(
        &self,
        allowed: Option<Rate>,
        diagnoses: &Diagnoses,
    ) -> Result<(Input, Format), Failure> {
        let qualities = self.qualities(allowed, diagnoses).await?;
        let (input, format) = self.open_as_it_is(allowed, diagnoses).await?;
        let input = match qualities {
            Some(it) if format == Format::LiveTs => it.encode_each(senders(input)),
            Some(it) => it.encode(input, format),
            None => input,
        };
        Ok((input, format))
    }

    /// Fails if parts of the input were damaged. A live one may begin and end anywhere.
    pub(super) fn judge(&self, read: Summary) -> Result<(), Failure> {
        let damage = match read.skipped_bytes {
            _ if self.format == Some(Format::LiveTs) => return Ok(()),
            0 if self.is_cut_off.load(Relaxed) => CutOff.to_string(),
            0 if read.truncated => "it ends within a packet".to_owned(),
            0 => return Ok(()),
            bytes => format!("{bytes} of its bytes are not MPEG-TS"),
        };
        let text = format!("the input is damaged: {damage}; the rest was published");
        Err(Failure::new(Kind::Input, text))
    }

    pub(super) fn has_qualities(&self) -> bool {
        self.qualities.is_some()
    }

    /// The highest rate that the options ask for.
    pub(super) fn needed_rate(&self) -> Option<Rate> {
        self.rate.max(self.qualities.as_ref().map(Ladder::rate))
    }

    /// Whether the input may be an encoder's, whose video would stay late by any time that it has to wait.
    pub(super) fn may_be_live(&self) -> bool {
        let is_file = |it: &PathBuf| it.as_os_str() != "-" && it.is_file();
        self.format != Some(Format::Bytes) && !self.input.as_ref().is_some_and(is_file)
    }

    pub(super) fn is_looped(&self) -> bool {
        self.clip || self.repeat
    }

    /// The transcoder for the qualities, if any are wanted. Fails unless they can be encoded, and published at this rate.
    pub(super) async fn qualities(
        &self,
        allowed: Option<Rate>,
        diagnoses: &Diagnoses,
    ) -> Result<Option<Transcoder>, Failure> {
        let Some(ladder) = &self.qualities else {
            return Ok(None);
        };
        if self.format == Some(Format::Bytes) {
            let text =
                "--qualities needs video, which --format bytes is not; leave one of the two out";
            return Err(Failure::new(Kind::Input, text));
        }
        let transcoder = self.opening(allowed, diagnoses).transcoder;
        Ok(Some(ladder.transcoder(transcoder, allowed).await?))
    }

    /// How the sources of a peer that may publish at this rate are opened.
    pub(super) fn opening(&self, allowed: Option<Rate>, diagnoses: &Diagnoses) -> Opening {
        Opening {
            transcoder: Transcoder::new(Ffmpeg::new(&self.ffmpeg), allowed, diagnoses.clone()),
            conversion: match self.transcode {
                _ if self.qualities.is_some() || self.format.is_some() => Conversion::ForTransport,
                true => Conversion::Always,
                false => Conversion::ForBrowsers,
            },
            repeat: self.repeat,
        }
    }

    async fn open_as_it_is(
        &self,
        allowed: Option<Rate>,
        diagnoses: &Diagnoses,
    ) -> Result<(Input, Format), Failure> {
        let Some(path) = &self.input else {
            return Ok((source::clip(), Format::Ts));
        };
        let wrong = |error: &str| Err(Failure::new(Kind::Input, error));
        let is_file = path.as_os_str() != "-" && !path.to_string_lossy().contains("://");
        if self.repeat && self.format == Some(Format::Bytes) {
            return wrong(
                "--loop needs the timestamps of MPEG-TS, which --format bytes does not have; leave one of the two out",
            );
        }
        if self.repeat && (!is_file || source::is_pipe(path)) {
            return wrong("only a file can be repeated; name one, or leave --loop out");
        }
        if path.as_os_str() == "-" && std::io::stdin().is_terminal() {
            return wrong("standard input is a terminal; pipe a stream into it, or name a file");
        }
        if self.format == Some(Format::Bytes) && (is_file || path.as_os_str() == "-") {
            return Ok((source::raw(path).await?, Format::Bytes));
        }
        let (input, format) = self.opening(allowed, diagnoses).open(path).await?;
        Ok((self.until_cut(input), self.format.unwrap_or(format)))
    }

    /// Lets a file that is cut off end as any other does, so that viewers get all of it and a channel stays open.
    fn until_cut(&self, input: Input) -> Input {
        let is_cut_off = self.is_cut_off.clone();
        Box::pin(input.take_while(move |piece| {
            let error = piece.as_ref().err().and_then(|it| it.get_ref());
            let is_cut = error.is_some_and(|it| it.is::<CutOff>());
            if is_cut {
                warn!("{CutOff}; if it was being written, publish it again when it is complete");
                is_cut_off.store(true, Relaxed);
            }
            ready(!is_cut)
        }))
    }
}
