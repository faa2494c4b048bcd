//! An ffmpeg that feeds us: it takes what we do not read ourselves, and writes MPEG-TS.

use super::{
    Input,
    address::{Address, Protocol},
};
use bytes::{Bytes, BytesMut};
use futures::{StreamExt, stream};
use hamlet_base::os::process::ProcessGroup;
use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::Duration,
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

/// Why ffmpeg cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FfmpegError {
    /// It cannot be run.
    #[error(
        "{what} is taken through ffmpeg, and {program:?} cannot be run: {error}; install it (Debian and Ubuntu: apt install ffmpeg; macOS: brew install ffmpeg; Windows: winget install ffmpeg), or say where it is with --ffmpeg"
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

/// Checks that there is an ffmpeg, and returns the protocols that it knows, a line each. `what` is what it is needed for.
pub async fn check(program: &Path, what: &str) -> Result<String, FfmpegError> {
    let asked = Command::new(program)
        .args(["-hide_banner", "-protocols"])
        .stdin(Stdio::null())
        .output()
        .await;
    match asked {
        Ok(output) => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Err(error) => Err(FfmpegError::Missing {
            what: what.to_owned(),
            program: program.to_owned(),
            error,
        }),
    }
}

/// Whether a file's video has to be rotated for display. MPEG-TS cannot say so.
pub(super) async fn is_rotated(program: &Path, file: &Path) -> bool {
    let mut name = OsString::from("file:");
    name.push(file);
    let mut command = Command::new(program);
    command.args(["-hide_banner", "-protocol_whitelist", "file", "-i"]);
    let described = command.arg(name).stdin(Stdio::null()).output().await;
    described.is_ok_and(|output| {
        let text = String::from_utf8_lossy(&output.stderr);
        let mut angles = text.split("rotation of ").skip(1);
        angles.any(|rest| !rest.trim_start_matches('-').starts_with("0.00"))
    })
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
    refusing: bool,
    is_cut_off: bool,
}

impl Feed {
    /// Starts it.
    pub fn start(program: &Path, job: Job) -> Result<Feed, FfmpegError> {
        Feed::run(program, job.arguments(), job.origin).map_err(|error| FfmpegError::Missing {
            what: "this".to_owned(),
            program: program.to_owned(),
            error,
        })
    }

    /// Starts one that reads an input in one of these `formats`. `output` selects and encodes its streams.
    pub(super) fn convert(
        program: &Path,
        input: Input,
        formats: &str,
        frame_rate: FrameRate,
        mut output: Words,
    ) -> io::Result<Feed> {
        let mut words = Words::default();
        words.add("-hide_banner -loglevel warning -analyzeduration 1000000 -fpsprobesize 0");
        match frame_rate {
            FrameRate::Constant => output.add(INTERLEAVE),
            // Each frame thread holds a frame back, which may last seconds. Audio has to wait for such frames.
            FrameRate::Variable => words.add("-thread_type slice"),
        }
        words.add(&format!(
            "-format_whitelist {formats} -protocol_whitelist pipe -i pipe:0"
        ));
        words.0.extend(output.0);
        words.add(&format!("{MUXER} -flush_packets 1 pipe:1"));
        Feed::run(program, words.0, Origin::Bytes(input))
    }

    /// Starts one with these arguments, which have blanks between them, that reads an input.
    pub fn pipe(program: &Path, arguments: &str, input: Input) -> io::Result<Feed> {
        let mut words = Words::default();
        words.add(arguments);
        Feed::run(program, words.0, Origin::Bytes(input))
    }

    fn run(program: &Path, arguments: Vec<OsString>, origin: Origin) -> io::Result<Feed> {
        let mut group = match origin {
            // It neither reads nor writes while it waits for a publisher.
            Origin::Address(ref address) => {
                ProcessGroup::supervise(program, &graph(address), |it| piped(it.args(arguments)))?
            }
            Origin::Bytes(_) => ProcessGroup::spawn(
                piped(Command::new(program).args(arguments)).stdin(Stdio::piped()),
            )?,
            Origin::File { .. } => ProcessGroup::spawn(
                piped(Command::new(program).args(arguments)).stdin(Stdio::null()),
            )?,
        };
        let child = &mut group.child;
        let (Some(output), Some(errors)) = (child.stdout.take(), child.stderr.take()) else {
            return Err(io::Error::other("ffmpeg's output is not connected"));
        };
        let mut pouring = JoinSet::new();
        let reads_file = matches!(origin, Origin::File { .. });
        let address = match origin {
            Origin::Address(address) => Some(address),
            Origin::Bytes(input) => {
                if let Some(stdin) = child.stdin.take() {
                    pouring.spawn(pour(input, stdin));
                }
                None
            }
            Origin::File { .. } => None,
        };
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
        let complaint = Complaint::of(line).filter(|complaint| {
            // Without a key the address is open to all.
            let open = address.as_ref().is_none_or(|one| one.secret().is_none());
            *complaint != Complaint::WrongKey || !open
        });
        let line = match &address {
            // It may quote the graph, in which the passphrase is escaped.
            Some(address) => address.mask(line.split("passphrase\\").next().unwrap_or(line)),
            None => line.to_owned(),
        };
        let line: String = line.chars().take(LINE_MAX).collect();
        debug!("ffmpeg: {line}");
        log.send_modify(|said| {
            said.refusing |= complaint == Some(Complaint::WrongKey);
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

/// How long an RTMP publisher may send nothing, in microseconds: it may have lost its network without a goodbye, and
/// nobody else is let in meanwhile. ffmpeg waits twice as long. SRT has a limit of its own, 5 s.
const SILENCE_US: &str = "2500000";

/// Audio goes out as it comes, not half a second of it at once.
const MUXER: &str =
    "-f mpegts -muxdelay 0.1 -pes_payload_size 0 -mpegts_flags +initial_discontinuity";
/// Otherwise video waits ten seconds for audio that pauses.
pub(super) const INTERLEAVE: &str = "-max_interleave_delta 300000";
/// H.264 with a keyframe every second and no other, so that those of several encodings are aligned.
pub(crate) const H264: &str = "-c:v libx264 -preset veryfast -tune zerolatency -pix_fmt yuv420p -crf 21 \
    -sc_threshold 0 -g 9999 -force_key_frames expr:gte(t,n_forced)";
/// It is followed by its rate.
pub(super) const AAC: &str = "-c:a aac -ac 2 -ar 48000 -b:a";

/// Whether ffmpeg can rely on the frame rate that it finds at its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FrameRate {
    #[default]
    Constant,
    Variable,
}

impl FrameRate {
    /// The filter before all others. It changes only interlaced video, or makes the frame rate constant.
    pub(super) fn filter(self) -> &'static str {
        match self {
            FrameRate::Constant => "yadif=deint=interlaced",
            FrameRate::Variable => "fps=30",
        }
    }
}

/// A job for an ffmpeg.
pub struct Job {
    /// Its input.
    pub origin: Origin,
    /// Encodes video and sound anew, for browsers.
    pub encoding: Option<Encoding>,
    /// The first timestamp of its output.
    pub from: Duration,
}

/// The input of an ffmpeg.
pub enum Origin {
    /// An address that others send to.
    Address(Address),
    /// A file, once or again and again.
    File {
        /// Its name.
        path: PathBuf,
        /// Whether it is played again and again.
        repeat: bool,
    },
    /// Our own bytes.
    Bytes(Input),
}

/// How video and sound are encoded anew: H.264 with a key frame every second, and AAC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding {
    /// The most for video and sound together, in bits per second.
    pub bits_per_s: u64,
}

impl Default for Encoding {
    /// Good video of 1280 by 720.
    fn default() -> Encoding {
        Encoding {
            bits_per_s: 3_000_000,
        }
    }
}

impl Job {
    /// The command line.
    pub(super) fn arguments(&self) -> Vec<OsString> {
        let mut words = Words::default();
        words.add("-hide_banner -loglevel warning");
        if !matches!(self.origin, Origin::Bytes(_)) {
            words.add("-nostdin");
        }
        if self.hides_address() {
            words.add("-f lavfi -graph_file pipe:0 -protocol_whitelist pipe -i srt");
            words.add("-c copy -f u8 -flush_packets 1 pipe:1");
            return words.0;
        }
        if self.is_passed_on() {
            // SRT brings MPEG-TS, which we read ourselves.
            words.add("-f data");
        } else if !matches!(self.origin, Origin::File { .. }) {
            // Probing delays the stream: a second is enough.
            words.add("-analyzeduration 1000000 -fpsprobesize 0");
            if self.is_srt() {
                words.add("-f mpegts");
            }
        }
        // Playlists and their kin make ffmpeg open what they name.
        words.add("-protocol_whitelist");
        match &self.origin {
            Origin::Address(address) => {
                match address.protocol {
                    Protocol::Rtmp => {
                        words.add("rtmp,tcp -listen 1 -rw_timeout");
                        words.add(SILENCE_US);
                    }
                    Protocol::Srt | Protocol::Udp => words.add(address.protocol.name()),
                }
                words.add("-i");
                words.one(url(address));
            }
            Origin::File { path, repeat } => {
                words.add("file");
                if *repeat {
                    words.add("-stream_loop -1");
                }
                words.add("-i");
                // Otherwise a name with a colon in it would be an address.
                let mut name = OsString::from("file:");
                name.push(path);
                words.one(name);
            }
            Origin::Bytes(_) => words.add("pipe -i pipe:0"),
        }
        if self.is_passed_on() {
            words.add("-map 0 -c copy -f data");
        } else {
            // All video but covers, and every sound track.
            words.add("-map 0:V:0? -map 0:a?");
            match self.encoding {
                Some(encoding) => encoding.add(&mut words, FrameRate::Constant),
                None => words.add("-c copy"),
            }
            words.add(MUXER);
            if !matches!(self.origin, Origin::File { .. }) {
                words.add(INTERLEAVE);
            }
            words.add("-output_ts_offset");
            words.one(format!("{:.3}", self.from.as_secs_f64()));
        }
        words.add("-flush_packets 1 pipe:1");
        words.0
    }

    /// Whether the bytes that come are passed on as they are.
    fn is_passed_on(&self) -> bool {
        self.is_srt() && self.encoding.is_none()
    }

    /// Whether ffmpeg reads its address from a [`graph`]. On Unix all accounts see its arguments.
    fn hides_address(&self) -> bool {
        let has_secret = matches!(&self.origin, Origin::Address(it) if it.secret().is_some());
        cfg!(unix) && has_secret && self.is_passed_on()
    }

    fn is_srt(&self) -> bool {
        matches!(&self.origin, Origin::Address(address) if address.protocol == Protocol::Srt)
    }
}

impl Encoding {
    pub(super) fn add(self, words: &mut Words, frame_rate: FrameRate) {
        let sound = (self.bits_per_s / 16).clamp(32_000, 128_000);
        // Packet headers take their share, above all with sound.
        let video = (self.bits_per_s.saturating_sub(2 * sound) / 100 * 85).max(50_000);
        words.add(H264);
        words.add(&format!("-maxrate {video} -bufsize {video}"));
        // H.264 cannot have odd sizes.
        words.add(&format!(
            "-vf {},scale=trunc(iw/2)*2:trunc(ih/2)*2",
            frame_rate.filter()
        ));
        words.add(&format!("{AAC} {sound}"));
    }
}

/// An address as ffmpeg writes it: we listen there, unless the address says that we call.
fn url(address: &Address) -> String {
    let mut url = address.url();
    if address.host.is_empty() {
        url = url.replacen("://:", "://0.0.0.0:", 1);
    }
    if address.protocol == Protocol::Srt && address.option("mode").is_none() {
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

#[derive(Default)]
pub(super) struct Words(Vec<OsString>);

impl Words {
    /// Adds arguments that are written with blanks between them.
    pub fn add(&mut self, words: &str) {
        self.0.extend(words.split(' ').map(OsString::from));
    }

    /// Adds one argument, even with blanks in it.
    fn one(&mut self, word: impl Into<OsString>) {
        self.0.push(word.into());
    }
}

/// A complaint in ffmpeg's log, in our words and with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Complaint {
    /// A publisher has the wrong stream key.
    #[error(
        "a publisher was refused: its stream key is not the one of the address (OBS: Settings, Stream, Stream key)"
    )]
    WrongKey,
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
        // The stranger's text follows, line breaks included.
        if line.contains("Unexpected stream ") {
            return Some(Complaint::WrongKey);
        }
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

    fn arguments(url: &str, encoding: Option<Encoding>) -> String {
        let job = Job {
            origin: Origin::Address(url.parse().unwrap()),
            encoding,
            from: Duration::from_secs(5),
        };
        let words = job.arguments().join(" ".as_ref());
        words.into_string().unwrap()
    }

    #[test]
    fn senders_do_not_choose_what_ffmpeg_opens() {
        let encoded = |url| arguments(url, Some(Encoding::default()));
        let srt = encoded("srt://:9000");
        assert!(
            srt.contains("-f mpegts -protocol_whitelist srt -i srt:"),
            "{srt}"
        );
        assert!(encoded("rtmp://h/live").contains("-protocol_whitelist rtmp,tcp "));
    }

    #[cfg(unix)]
    #[test]
    fn files_keep_the_names_that_they_have() {
        use std::os::unix::ffi::OsStringExt;
        let job = Job {
            origin: Origin::File {
                path: OsString::from_vec(b"caf\xe9.mp4".to_vec()).into(),
                repeat: false,
            },
            encoding: None,
            from: Duration::ZERO,
        };
        let name = OsString::from_vec(b"file:caf\xe9.mp4".to_vec());
        assert!(job.arguments().contains(&name));
    }

    #[test]
    fn ffmpeg_listens_unless_it_is_told_to_call() {
        let rtmp = arguments("rtmp://127.0.0.1/live/key", None);
        assert!(rtmp.contains("-listen 1"), "{rtmp}");
        assert!(
            rtmp.contains("-i rtmp://127.0.0.1:1935/live/key "),
            "{rtmp}"
        );
        assert!(rtmp.contains("-output_ts_offset 5.000"));
        let srt = |url| arguments(url, None);
        assert!(srt("srt://:9000").contains("-i srt://0.0.0.0:9000?mode=listener "));
        assert!(srt("srt://h:9000?latency=9").contains("?latency=9&mode=listener "));
        assert!(srt("srt://h:9000?mode=caller").contains("-i srt://h:9000?mode=caller "));
    }

    #[test]
    fn encoded_streams_stay_within_the_rate() {
        for (bits_per_s, video, sound) in [
            (4_000_000, "-maxrate 3182400 ", "-b:a 128000 "),
            (400_000, "-maxrate 285600 ", "-b:a 32000 "),
        ] {
            let words = arguments("srt://:9000", Some(Encoding { bits_per_s }));
            assert!(words.contains(video) && words.contains(sound), "{words}");
        }
    }

    #[test]
    fn lines_of_the_log_are_understood() {
        let of = Complaint::of;
        assert_eq!(
            of("[rtmp @ 0x5654225d54c0] Unexpected stream WRONG, expecting key"),
            Some(Complaint::WrongKey)
        );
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
