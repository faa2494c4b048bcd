//! An ffmpeg that feeds us: it takes what we do not read ourselves, and writes MPEG-TS.

use super::{Input, address::Address};
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, stream};
use hamlet_base::os::process::ProcessGroup;
use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    sync::{Arc, OnceLock},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    process::{ChildStderr, ChildStdin, ChildStdout, Command},
    sync::watch,
    task::JoinSet,
};
use tracing::{debug, warn};

/// How much is read at once, in bytes.
const READ_BYTES: usize = 64 * 1024;
/// The longest line of its log that is read as one, in bytes; ffmpeg writes at most 1 KiB at once.
const LINE_BYTES_MAX: u64 = 8 * 1024;
/// The longest line of its log that is kept, in characters.
const LINE_MAX: usize = 300;

/// How ffmpeg is installed.
pub(super) const INSTALL: &str = cfg_select! {
    target_os = "macos" => "brew install ffmpeg",
    windows => "winget install ffmpeg",
    _ => "Debian and Ubuntu: apt install ffmpeg",
};
/// The encoders of H.264 with their options, the best first. x264 makes no keyframes of its own, so that those of several renditions are
/// aligned, and declares its peak rate, which playlists name.
pub(super) const X264: &str = "libx264 -preset veryfast -tune zerolatency -profile:v high -trellis 1 -refs 2 -qmin 21 -sc_threshold 0 -nal-hrd vbr";
const H264: [&str; 7] = [
    X264,
    "h264_videotoolbox -realtime 1 -allow_sw 1",
    "h264_nvenc -forced-idr 1 -delay 0",
    "h264_qsv -forced_idr 1",
    "libopenh264 -allow_skip_frames 1",
    "h264_mf",
    "h264_v4l2m2m",
];

/// Why ffmpeg cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FfmpegError {
    /// It cannot be run.
    #[error(
        "{what} is taken through ffmpeg, and {program:?} cannot be run: {error}; install it ({INSTALL}), or say where it is with --ffmpeg"
    )]
    Missing {
        /// The reason why ffmpeg is needed.
        what: String,
        program: PathBuf,
        /// Why not.
        error: io::Error,
    },
    /// It was built without a protocol that is needed.
    #[error(
        "{program:?} does not know {protocol}://; install an ffmpeg that does (`ffmpeg -protocols` lists them), or have the source send by another of udp://, srt:// and rtmp://"
    )]
    Protocol {
        /// How the source sends.
        protocol: &'static str,
        program: PathBuf,
    },
    /// It was built without an encoder that works here.
    #[error(
        "{0:?} has no encoder for H.264 that works on this machine; install an ffmpeg with libx264 ({INSTALL}), or say where one is with --ffmpeg"
    )]
    NoEncoder(PathBuf),
    /// Nobody can listen there.
    #[error(
        "cannot listen on {address}: {error}; stop the program that uses the port, or choose another one or an address of this host"
    )]
    Listen {
        /// Where.
        address: Address,
        /// Why not.
        error: io::Error,
    },
}

/// The error after all that could be read of a file.
#[derive(Debug, thiserror::Error)]
#[error("the file is cut off")]
pub struct CutOff;

/// What ffmpeg says of a Matroska or MP4 file that is cut off. It ends with success all the same.
const CUT_OFF: [&str; 2] = ["File ended prematurely", ": partial file"];

/// The program, and the encoder that it is to use.
#[derive(Clone, Debug)]
pub struct Ffmpeg {
    pub program: PathBuf,
    h264: Arc<OnceLock<&'static str>>,
}

impl Ffmpeg {
    pub fn new(program: impl Into<PathBuf>) -> Ffmpeg {
        Ffmpeg {
            program: program.into(),
            h264: Arc::default(),
        }
    }

    /// Checks that it is there, and returns the protocols that it knows, a line each. `what` is what it is needed for.
    pub async fn check(&self, what: &str) -> Result<String, FfmpegError> {
        Ok(self.ask("-protocols", what).await?.1)
    }

    /// Checks that it is there, and chooses its encoder for H.264. Those in hardware are listed whether or not they work.
    pub async fn probe(&self, what: &str) -> Result<&'static str, FfmpegError> {
        let listed = self.ask("-encoders", what).await?.1;
        for encoder in H264 {
            let name = encoder.split(' ').next().unwrap_or_default();
            let trial = format!(
                "-f lavfi -i color=s=640x360:d=0.2 -c:v {encoder} -pix_fmt yuv420p -f null -"
            );
            if listed.split(' ').any(|it| it == name)
                && (encoder == X264 || self.ask(&trial, what).await?.0)
            {
                self.h264.get_or_init(|| encoder);
                return Ok(name);
            }
        }
        Err(FfmpegError::NoEncoder(self.program.clone()))
    }

    pub(super) fn h264(&self) -> &'static str {
        self.h264.get().unwrap_or(&X264)
    }

    /// Whether it succeeds with these options, and what it prints.
    async fn ask(&self, options: &str, what: &str) -> Result<(bool, String), FfmpegError> {
        let mut command = Command::new(&self.program);
        command
            .args(words(options))
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let output = command
            .output()
            .await
            .map_err(|error| self.missing(what, error))?;
        Ok((
            output.status.success(),
            String::from_utf8_lossy(&output.stdout).into_owned(),
        ))
    }

    pub(super) fn missing(&self, what: &str, error: io::Error) -> FfmpegError {
        FfmpegError::Missing {
            what: what.to_owned(),
            program: self.program.clone(),
            error,
        }
    }

    /// Whether a file's video has to be rotated for display. MPEG-TS cannot say so.
    pub(super) async fn is_rotated(&self, file: &Path) -> bool {
        let mut command = Command::new(&self.program);
        command
            .args(words("-protocol_whitelist file -i"))
            .arg(name(file));
        command
            .stdin(Stdio::null())
            .output()
            .await
            .is_ok_and(|output| {
                let text = String::from_utf8_lossy(&output.stderr);
                let mut angles = text.split("rotation of ").skip(1);
                angles.any(|rest| !rest.trim_start_matches('-').starts_with("0.00"))
            })
    }
}

/// The arguments for these options, which have blanks between them.
fn words(options: &str) -> impl Iterator<Item = OsString> {
    options.split_whitespace().map(OsString::from)
}

/// Otherwise a name with a colon in it would be an address.
fn name(file: &Path) -> OsString {
    OsString::from_iter(["file:".as_ref(), file.as_os_str()])
}

/// A running ffmpeg. It ends when this is dropped, and when this process ends in whatever way.
pub struct Feed {
    group: ProcessGroup,
    output: ChildStdout,
    said: watch::Receiver<Said>,
    /// Writes our bytes to its standard input.
    pouring: JoinSet<()>,
    reads_file: bool,
}

/// The state of its log.
#[derive(Debug, Default)]
struct Said {
    line: String,
    is_cut_off: bool,
}

impl Feed {
    /// Starts one that reads an input with some options, and writes MPEG-TS with others.
    pub(super) fn start(
        ffmpeg: &Ffmpeg,
        reading: &str,
        origin: Origin,
        writing: &str,
    ) -> io::Result<Feed> {
        let mut command = Command::new(&ffmpeg.program);
        piped(&mut command).args(words(&format!("{QUIET} {reading}")));
        // Playlists and their kin make ffmpeg open what they name.
        let command = match &origin {
            Origin::File(path) => command
                .args(words("-nostdin -protocol_whitelist file -i"))
                .arg(name(path))
                .stdin(Stdio::null()),
            Origin::Bytes(_) => command
                .args(words("-protocol_whitelist pipe -i pipe:0"))
                .stdin(Stdio::piped()),
        };
        command.args(words(&format!("{MUXER} {writing} -flush_packets 1 pipe:1")));
        Feed::of(ProcessGroup::spawn(command)?, Some(origin), None)
    }

    /// Starts one that passes on what comes to an address by SRT. On Unix all accounts see its arguments, so it reads a secret from a [`graph`].
    pub(super) fn listen(ffmpeg: &Ffmpeg, address: &Address) -> io::Result<Feed> {
        let (reading, name, writing) = match cfg!(unix) && address.secret().is_some() {
            true => (
                "-f lavfi -graph_file pipe:0 -protocol_whitelist pipe",
                "srt".to_owned(),
                "-f u8",
            ),
            false => (
                "-f data -protocol_whitelist srt",
                url(address),
                "-map 0 -f data",
            ),
        };
        let mut arguments: Vec<_> = words(&format!("{QUIET} -nostdin {reading} -i")).collect();
        arguments.push(name.into());
        arguments.extend(words(&format!("{writing} -c copy -flush_packets 1 pipe:1")));
        // It neither reads nor writes while it waits for a publisher.
        let group = ProcessGroup::supervise(&ffmpeg.program, &graph(address), |it| {
            piped(it.args(arguments))
        })?;
        Feed::of(group, None, Some(address.clone()))
    }

    fn of(
        mut group: ProcessGroup,
        origin: Option<Origin>,
        address: Option<Address>,
    ) -> io::Result<Feed> {
        let child = &mut group.child;
        let (Some(output), Some(errors)) = (child.stdout.take(), child.stderr.take()) else {
            return Err(io::Error::other("ffmpeg's output is not connected"));
        };
        let mut pouring = JoinSet::new();
        let reads_file = matches!(origin, Some(Origin::File(_)));
        if let Some(Origin::Bytes(input)) = origin
            && let Some(stdin) = child.stdin.take()
        {
            pouring.spawn(pour(input, stdin));
        }
        let (log, said) = watch::channel(Said::default());
        tokio::spawn(listen_to(errors, address, log));
        Ok(Feed {
            group,
            output,
            said,
            pouring,
            reads_file,
        })
    }

    /// The next bytes that it wrote; `None` when it has ended.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        let mut bytes = BytesMut::with_capacity(READ_BYTES);
        let read = self.output.read_buf(&mut bytes).await?;
        Ok((read > 0).then(|| bytes.freeze()))
    }

    /// The last line of its log.
    pub fn last_line(&self) -> String {
        self.said.borrow().line.clone()
    }

    /// All that it writes, to its end.
    pub fn input(self) -> Input {
        Box::pin(stream::try_unfold(self, |mut feed| async {
            if let Some(bytes) = feed.next().await? {
                return Ok(Some((bytes, feed)));
            }
            match feed.end().await? {
                _ if feed.reads_file && feed.said.borrow().is_cut_off => {
                    Err(io::Error::other(CutOff))
                }
                status if status.success() => Ok(None),
                status => Err(io::Error::other(format!("{} ({status})", feed.last_line()))),
            }
        }))
    }

    /// Ends it, and says how it ended.
    pub async fn end(&mut self) -> io::Result<ExitStatus> {
        self.pouring.shutdown().await;
        let status = self.group.end().await?;
        // Its last line says why.
        while self.said.changed().await.is_ok() {}
        Ok(status)
    }
}

fn piped(command: &mut Command) -> &mut Command {
    command.stdout(Stdio::piped()).stderr(Stdio::piped())
}

/// Writes the input to its standard input.
async fn pour(mut input: Input, mut stdin: ChildStdin) {
    while let Some(piece) = input.next().await {
        let written = match piece {
            Ok(bytes) => stdin.write_all(&bytes).await,
            Err(error) => {
                warn!("the input cannot be read any further: {error}");
                return;
            }
        };
        // It has ended, as its output shows.
        if written.is_err() {
            return;
        }
    }
}

/// Reads its log: warns once of each complaint, and keeps the last line.
async fn listen_to(errors: ChildStderr, address: Option<Address>, log: watch::Sender<Said>) {
    let mut errors = BufReader::new(errors);
    let (mut bytes, mut told) = (Vec::new(), Vec::new());
    loop {
        bytes.clear();
        let mut line = (&mut errors).take(LINE_BYTES_MAX);
        if !matches!(line.read_until(b'\n', &mut bytes).await, Ok(1..)) {
            return;
        }
        // It quotes others, in any encoding.
        let line = String::from_utf8_lossy(&bytes);
        let line = line.trim_end();
        let complaint = Complaint::of(line);
        let line = match &address {
            // It may quote the graph, in which the passphrase is escaped.
            Some(address) => address.mask(line.split("passphrase\\").next().unwrap_or(line)),
            None => line.to_owned(),
        };
        let line: String = line.chars().take(LINE_MAX).collect();
        debug!("ffmpeg: {line}");
        log.send_modify(|said| {
            said.is_cut_off |= CUT_OFF.iter().any(|it| line.contains(it));
            said.line = line;
        });
        if let Some(complaint) = complaint
            && !told.contains(&complaint)
        {
            warn!("{complaint}");
            told.push(complaint);
        }
    }
}

const QUIET: &str = "-hide_banner -loglevel warning";
/// Audio goes out as it comes, not half a second of it at once.
const MUXER: &str =
    "-f mpegts -muxdelay 0.1 -pes_payload_size 0 -mpegts_flags +initial_discontinuity";
/// The options for reading and writing a container that may be live. Probing delays the stream, and video would wait ten seconds for audio that pauses.
pub(super) const PROBE_BRIEFLY: &str = "-analyzeduration 1000000 -fpsprobesize 0";
pub(super) const INTERLEAVE: &str = "-max_interleave_delta 300000";

/// The input of an ffmpeg.
pub(super) enum Origin {
    File(PathBuf),
    Bytes(Input),
}

/// An address as ffmpeg writes it: we listen there, unless the address says that we call.
fn url(address: &Address) -> String {
    let mut url = address.url();
    if address.host.is_empty() {
        url = url.replacen("://:", "://0.0.0.0:", 1);
    }
    if address.option("mode").is_none() {
        url.push(if address.rest.contains('?') { '&' } else { '?' });
        url.push_str("mode=listener");
    }
    url
}

/// A filter graph with all that comes to an address. Only a graph lets ffmpeg read an address from a file and leave the bytes
/// unchanged: it takes them for samples of 8-bit audio.
fn graph(address: &Address) -> String {
    let escape = |text: String| -> String {
        let escaped = |it: char| {
            (!it.is_alphanumeric())
                .then_some('\\')
                .into_iter()
                .chain([it])
        };
        text.chars().flat_map(escaped).collect()
    };
    // Once for the filter's options, and once for the graph.
    format!("amovie=f=u8:filename={}", escape(escape(url(address))))
}

/// A complaint in ffmpeg's log, in our words and with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Complaint {
    /// The video comes by enhanced RTMP, which is newer than this ffmpeg.
    #[error(
        "the encoder sends video that this ffmpeg cannot take by RTMP or from FLV, HEVC or AV1 as a rule, so there is none; have it send H.264, or send by SRT, or install ffmpeg 6.1 or a later one"
    )]
    UnknownVideo,
    /// A codec has no place in a transport stream.
    #[error("{0} cannot be carried in MPEG-TS, so nobody can play it; publish it with --transcode")]
    NotCarried(String),
}

impl Complaint {
    /// The complaint in a line of the log, if there is one.
    pub fn of(line: &str) -> Option<Complaint> {
        if line.contains("[flv @") && line.contains("Video codec (") {
            return Some(Complaint::UnknownVideo);
        }
        let (before, _) = line.split_once(" is muxed as a private data stream")?;
        let (_, codec) = before.rsplit_once("codec ")?;
        let codec = codec.trim_end_matches(',');
        // "none" is video that was unknown when it came.
        (codec != "none").then(|| Complaint::NotCarried(codec.to_uppercase()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn files_keep_the_names_that_they_have() {
        use std::os::unix::ffi::OsStringExt;
        let [path, expected] =
            [&b"caf\xe9.mp4"[..], b"file:caf\xe9.mp4"].map(|it| OsString::from_vec(it.to_vec()));
        assert_eq!(name(path.as_ref()), expected);
    }

    #[test]
    fn ffmpeg_listens_unless_it_is_told_to_call() {
        for (address, expected) in [
            ("srt://:9000", "srt://0.0.0.0:9000?mode=listener"),
            (
                "srt://h:9000?latency=9",
                "srt://h:9000?latency=9&mode=listener",
            ),
            ("srt://h:9000?mode=caller", "srt://h:9000?mode=caller"),
        ] {
            assert_eq!(url(&address.parse().unwrap()), expected);
        }
    }

    #[test]
    fn lines_of_the_log_are_understood() {
        let of = Complaint::of;
        assert_eq!(
            of("[flv @ 0x55] Video codec (0) is not implemented. Update your FFmpeg"),
            Some(Complaint::UnknownVideo)
        );
        let private = "is muxed as a private data stream and may not be recognized upon reading.";
        assert_eq!(
            of(&format!("[mpegts @ 0x55] Stream 0, codec vp9, {private}")),
            Some(Complaint::NotCarried("VP9".to_owned()))
        );
        assert_eq!(of("srt://127.0.0.1:9000: Input/output error"), None);
    }
}
