//! `hamlet watch`

mod player;
mod recording;

use super::{folder::FolderArguments, logs, output};
use crate::client::Client;
use bytes::Bytes;
use clap::Args;
use futures::{Stream, StreamExt};
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_channel::routes::segments::{Decoder, Head, Part};
use hamlet_overlay::base::duration;
use hamlet_peer::{
    config::{LogSettings, parse_contact, uri::StreamUri},
    storage::data::{Contact, Folder, FolderError},
};
use hamlet_runtime::{
    join,
    running::Node,
    start::Http,
    status::{Status, StreamStatus},
};
use recording::{Existing, Recording, StreamFile};
use serde::Serialize;
use std::{
    io::{self, IsTerminal},
    path::PathBuf,
    pin::pin,
    time::Duration,
};
use tokio::{
    io::{AsyncWrite, AsyncWriteExt},
    process::Child,
    time::{Instant, sleep, timeout},
};
use tracing::{info, warn};

/// How long nothing may come before the log says why: at first, and from then on.
const SILENT: Duration = Duration::from_secs(3);
const STILL_SILENT: Duration = Duration::from_secs(30);
/// How often to look for a node that was stopped.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// How many of the connected peers the log names.
const NAMED: usize = 4;

const EXAMPLES: &str = "\
Examples:
  hamlet watch --play
  hamlet watch --play hamlet:NETWORK/KEY@/ip4/192.0.2.1/udp/4711/quic-v1
  hamlet watch --record evening.ts
  hamlet watch --record evening.ts | ffplay -";

/// Play a stream, record it, or write it to standard output
///
/// Uses the node that runs in the data folder; if it is not running, this command runs it. The output is what the source published,
/// from a point where a decoder can start; the log says which segments are missing, if any.
///
/// With a stream's address it joins that network first, as `hamlet node --join` does, and waits if the source is away.
///
/// If the node stops, this command waits for it (--wait). It exits with 6 if the node was away at the end, and with 1 if the recording is
/// incomplete, because segments did not arrive or the disk did not take them.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(super) struct Arguments {
    /// The stream: its address, or hamlet:NETWORK/KEY, as `hamlet status` shows it; not needed if the folder's network has only one
    #[arg(value_name = "URI", value_parser = parse_stream)]
    stream: Option<Named>,
    /// Write to this file instead of standard output
    #[arg(long, short, value_name = "FILE", default_value = "-")]
    output: PathBuf,
    /// Play it in mpv, or in VLC if there is no mpv
    #[arg(long, conflicts_with = "output")]
    play: bool,
    /// Also record to this file. If the disk is full, playing goes on, and recording resumes once there is space
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// Append to the files of --record and --output. Without this or --overwrite, they have to be new or empty
    #[arg(long)]
    append: bool,
    /// Replace what these files contain, once the first segment comes
    #[arg(long, conflicts_with = "append")]
    overwrite: bool,
    /// Seconds to wait for the node to return if it stops [default: 120 with --play, --record or --append, otherwise 0]
    #[arg(long, value_name = "SECONDS", value_parser = duration::seconds::<u64>(0..=u64::MAX))]
    wait: Option<u64>,
    /// Stop after this many seconds
    #[arg(long, value_name = "SECONDS", value_parser = duration::seconds::<u64>(0..=u64::MAX))]
    seconds: Option<u64>,
    /// At the end, write the result as JSON to this file; - is standard output
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    folder: FolderArguments,
}

/// A stream, and where its source is if the command line says so.
#[derive(Clone, Debug)]
struct Named {
    uri: StreamUri,
    source: Option<Contact>,
}

fn parse_stream(text: &str) -> Result<Named, String> {
    let source = text.contains('@').then(|| parse_contact(text));
    Ok(Named {
        source: source.transpose()?,
        uri: text.parse().map_err(|error| format!("{error}"))?,
    })
}

/// The result of `hamlet watch`.
#[derive(Debug, Default, Serialize)]
struct Watched {
    first_segment: Option<u64>,
    last_segment: Option<u64>,
    segments: u64,
    bytes: u64,
    /// The segments before which others are missing.
    gaps: Vec<u64>,
    /// Whether segments are missing after the last one.
    lacks_end: bool,
    /// How often the node went away.
    interruptions: u64,
    /// Bytes recorded; `None` without --record.
    recorded_bytes: Option<u64>,
}

/// The destinations of the stream.
struct Output {
    to: Box<dyn AsyncWrite + Send + Unpin>,
    /// The file of `--output`, until the first segment comes.
    file: Option<StreamFile>,
    /// Killed when dropped.
    _player: Option<Child>,
    recording: Option<Recording>,
    watched: Watched,
    /// When the source cut the last segment.
    last_cut_unix_ms: u64,
    /// Whether the next segment is the first of a connection, whose head says nothing of a gap.
    resumes: bool,
    /// Whether the node is away.
    waits: bool,
}

/// Why writing stopped.
enum End {
    /// Nobody reads it any more.
    Closed,
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for End {
    fn from(error: E) -> End {
        End::Failed(error.into())
    }
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    logs::begin(log, &arguments.folder.config()?);
    let is_stdout = |path: &PathBuf| path.as_os_str() == "-";
    if is_stdout(&arguments.output) && arguments.json.as_ref().is_some_and(is_stdout) {
        let error = "the stream and the JSON cannot both go to standard output; name a file for one of them";
        return Err(Failure::new(Kind::Failed, error));
    }
    let claimed = arguments.claim_files();
    claimed.map_err(|error| Failure::new(Kind::Failed, error))?;
    let folder = arguments.folder.folder();
    let mut output = Output::open(arguments).await?;
    let source = arguments
        .stream
        .as_ref()
        .and_then(|named| named.source.clone());
    let start = async {
        let known = arguments.folder.config()?.join;
        let _port = join::prepare(&folder, source.as_slice(), &known, &[]).await?;
        let mut settings = arguments
            .folder
            .own_node_settings(arguments.folder.config()?);
        settings.join.splice(..0, source.clone());
        Node::start(&folder, &settings, Http::Served).await
    };
    let begun = Instant::now();
    let started = tokio::select! {
        biased;
        started = start => Some(started),
        ended = arguments.until_end(std::future::pending()) => ended.map(|()| None)?,
    };
    let ended = match started {
        None if arguments.is_over(begun) => Err(nothing_came(
            "the network could not be joined; check that the source's node runs",
        )),
        None => Ok(()),
        Some(Ok(node)) => {
            node.log_start();
            let ended = arguments
                .watch_to_end(&folder, &mut output, Duration::ZERO)
                .await;
            node.shutdown().await;
            ended
        }
        Some(Err(failure)) if failure == FolderError::InUse(folder.path().to_owned()).into() => {
            if let Some(uri) = arguments.uri() {
                uri.check(&folder.network()?)?;
            }
            info!("watching through the node in {}", folder.path().display());
            arguments
                .watch_to_end(&folder, &mut output, arguments.max_wait())
                .await
        }
        Some(Err(failure)) => return Err(failure),
    };
    let away = output.waits;
    let (watched, recorded) = output.finish().await;
    if let Some(path) = &arguments.json {
        output::json(path, &watched)?;
    }
    if ended.is_ok() && away {
        let error =
            "the end of the stream may be missing, since the node had stopped; start it again";
        return Err(Failure::new(Kind::Unreachable, error));
    }
    ended.and(recorded)
}

fn nothing_came(why: &str) -> Failure {
    Failure::new(
        Kind::Unreachable,
        format!("no video came within --seconds: {why}"),
    )
}

impl Arguments {
    /// Whether `--seconds` have passed since then.
    fn is_over(&self, begun: Instant) -> bool {
        self.seconds
            .is_some_and(|it| begun.elapsed().as_secs() >= it)
    }

    /// Watches to the end. It is a failure if the time runs out before anything has come.
    async fn watch_to_end(
        &self,
        folder: &Folder,
        output: &mut Output,
        max_wait: Duration,
    ) -> Result<(), Failure> {
        let begun = Instant::now();
        self.until_end(self.watch(folder, output, max_wait)).await?;
        let last_look = async {
            self.look_at_end(&Client::of(folder).await.ok()?, output)
                .await
        };
        let _ = timeout(SILENT, last_look).await;
        match self.is_over(begun) && output.watched.segments == 0 {
            true => Err(nothing_came(
                &self.why_silent(&Client::of(folder).await?).await,
            )),
            false => Ok(()),
        }
    }

    fn existing(&self) -> Existing {
        match (self.append, self.overwrite) {
            (true, _) => Existing::Append,
            (_, true) => Existing::Overwrite,
            _ => Existing::Refuse,
        }
    }

    /// Fails if two of its outputs are one file, or one belongs to a data folder.
    fn claim_files(&self) -> Result<(), String> {
        hamlet_outputs::recording("--output", &self.output)?;
        (self.record.iter()).try_for_each(|it| hamlet_outputs::recording("--record", it))?;
        (self.json.iter()).try_for_each(|it| hamlet_outputs::output("--json", it))
    }

    /// The stream that is watched, in the node's status.
    fn stream_in<'a>(&self, status: &'a Status) -> Option<&'a StreamStatus> {
        let uri = self.uri().map(|uri| uri.to_string());
        let mut streams = status.streams.iter().filter(|stream| stream.received);
        streams.find(|stream| uri.as_ref().is_none_or(|uri| stream.uri == *uri))
    }

    /// Asks the node whether it has missed the last segments, of which no later one may tell.
    async fn look_at_end(&self, client: &Client, output: &mut Output) -> Option<()> {
        let status = client.status().await.ok()?;
        let lacks_end = self.stream_in(&status)?.reception.lacks_end;
        let watched = &mut output.watched;
        if lacks_end && !watched.lacks_end {
            warn!(
                after = watched.last_segment,
                "segments are missing at the end"
            );
        }
        watched.lacks_end |= lacks_end;
        Some(())
    }

    fn uri(&self) -> Option<StreamUri> {
        self.stream.as_ref().map(|named| named.uri)
    }

    /// Watches until the stream or the time is over, or the user presses Ctrl-C.
    async fn until_end(
        &self,
        watching: impl Future<Output = Result<(), End>>,
    ) -> Result<(), Failure> {
        let time = async {
            match self.seconds {
                Some(seconds) => sleep(Duration::from_secs(seconds)).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            ended = watching => match ended {
                Ok(()) => {
                    info!("the stream ended, since the node stopped");
                    Ok(())
                }
                Err(End::Closed) => Ok(()),
                Err(End::Failed(failure)) => Err(failure),
            },
            () = time => Ok(()),
            interrupted = signals::interrupted() => {
                interrupted.map_err(|error| Failure::new(Kind::Failed, error))
            }
        }
    }

    /// How long to wait for a node that stopped. Programs that read the stream from a pipe should learn at once that it has ended.
    fn max_wait(&self) -> Duration {
        let is_kept = self.play || self.append || self.record.is_some();
        Duration::from_secs(self.wait.unwrap_or(if is_kept { 120 } else { 0 }))
    }

    /// Watches through the folder's node until that has been away for too long.
    async fn watch(
        &self,
        folder: &Folder,
        output: &mut Output,
        max_wait: Duration,
    ) -> Result<(), End> {
        let mut client = Client::of_starting(folder).await?;
        loop {
            let ended = match client.segments(self.uri()).await {
                Ok(bytes) => {
                    if std::mem::take(&mut output.waits) {
                        info!("the node is back");
                    }
                    self.write(&client, bytes, output).await
                }
                Err(failure) => Err(failure.into()),
            };
            match &ended {
                Err(End::Closed) => return ended,
                Err(End::Failed(failure)) if failure.kind != Kind::Unreachable => return ended,
                _ if max_wait.is_zero() => return ended,
                _ => {}
            }
            if !output.waits {
                warn!("the node has stopped; watching goes on when it is back");
                output.waits = true;
                output.watched.interruptions += 1;
            }
            let deadline = Instant::now() + max_wait;
            client = loop {
                sleep(LOOK_AGAIN).await;
                match Client::of(folder).await {
                    Err(failure)
                        if failure.kind == Kind::Unreachable && Instant::now() < deadline => {}
                    found => break found?,
                }
            };
        }
    }

    /// Writes the segments of a connection until it ends.
    async fn write(
        &self,
        client: &Client,
        bytes: impl Stream<Item = Result<Bytes, Failure>>,
        output: &mut Output,
    ) -> Result<(), End> {
        let (mut bytes, mut logged) = (pin!(bytes), None::<Instant>);
        output.resumes = true;
        let mut decoder = Decoder::default();
        let mut segment: Option<(Head, Vec<Bytes>)> = None;
        loop {
            let Ok(next) = timeout(SILENT, bytes.next()).await else {
                self.look_at_end(client, output).await;
                if logged.is_none_or(|at| at.elapsed() >= STILL_SILENT) {
                    info!("no data: {}", self.why_silent(client).await);
                    logged = Some(Instant::now());
                }
                continue;
            };
            let Some(next) = next else { break };
            decoder.push(&next?);
            logged = None;
            while let Some(part) = decoder
                .part()
                .map_err(|error| Failure::new(Kind::Failed, error))?
            {
                let (head, payload) = match (part, &mut segment) {
                    (Part::Head(head), segment) => segment.insert((head, Vec::new())),
                    (Part::Payload(bytes), Some(segment)) => {
                        segment.1.push(bytes);
                        segment
                    }
                    (Part::Payload(_), None) => continue,
                };
                if payload.iter().map(Bytes::len).sum::<usize>() == head.bytes {
                    output.write(head, payload).await?;
                    segment = None;
                }
            }
        }
        match segment.is_none() && decoder.is_between_segments() {
            true => Ok(()),
            false => {
                let error = "the node stopped in the middle of a segment; start it again";
                Err(Failure::new(Kind::Unreachable, error).into())
            }
        }
    }

    /// The stream's state and the node's connections, as the node reports them.
    async fn why_silent(&self, client: &Client) -> String {
        let (Ok(status), Ok(peers)) = (client.status().await, client.peers().await) else {
            return "the node does not answer".to_owned();
        };
        let says = self.stream_in(&status).map_or("", |stream| &stream.says);
        let peers = peers.iter().filter(|peer| peer.connected == Some(true));
        let peers: Vec<&str> = peers.filter_map(|peer| peer.peer.get(..8)).collect();
        let more = match peers.len().saturating_sub(NAMED) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        match &peers[..peers.len().min(NAMED)] {
            [] => says.to_owned(),
            named => format!("{says} (connected to {}{more})", named.join(", ")),
        }
    }
}

impl Output {
    async fn open(arguments: &Arguments) -> Result<Output, Failure> {
        let (mut player, mut file) = (None, None);
        let to: Box<dyn AsyncWrite + Send + Unpin> = if arguments.play {
            let (child, stdin) = player::start()?;
            player = Some(child);
            Box::new(stdin)
        } else if arguments.output.as_os_str() != "-" {
            file = Some(StreamFile::open(&arguments.output, arguments.existing()).await?);
            Box::new(tokio::io::sink())
        } else if !io::stdout().is_terminal() {
            Box::new(tokio::io::stdout())
        } else if arguments.record.is_some() {
            Box::new(tokio::io::sink())
        } else {
            let error = "a terminal cannot show video; use --play or --record FILE, or pipe the stream into a player: hamlet watch | ffplay -";
            return Err(Failure::new(Kind::Failed, error));
        };
        let recording = match &arguments.record {
            Some(path) => Some(Recording::begin(path, arguments.existing()).await?),
            None => None,
        };
        Ok(Output {
            to,
            file,
            _player: player,
            recording,
            watched: Watched::default(),
            last_cut_unix_ms: 0,
            resumes: false,
            waits: false,
        })
    }

    /// Writes a segment, unless it was written before the node went away.
    async fn write(&mut self, head: &Head, payload: &[Bytes]) -> Result<(), End> {
        let watched = &mut self.watched;
        let (last, resumes) = (watched.last_segment, std::mem::take(&mut self.resumes));
        // A recovered network counts from the beginning.
        let again = head.cut_unix_ms <= self.last_cut_unix_ms;
        if last.is_some_and(|last| head.segment <= last) && again {
            return Ok(());
        }
        match last {
            None => info!(segment = head.segment, "the stream begins"),
            Some(last) if head.gap || resumes && head.segment != last + 1 => {
                warn!(after = last, before = head.segment, "segments are missing");
                watched.gaps.push(head.segment);
            }
            Some(_) => {}
        }
        watched.lacks_end = false;
        watched.first_segment.get_or_insert(head.segment);
        watched.last_segment = Some(head.segment);
        watched.segments += 1;
        watched.bytes += head.bytes as u64;
        self.last_cut_unix_ms = head.cut_unix_ms;
        if let Some(recording) = &mut self.recording {
            recording.write(head.random_access, payload);
        }
        if let Some(file) = self.file.take() {
            self.to = Box::new(file.begin().await.map_err(not_written)?.0);
        }
        for piece in payload {
            self.to.write_all(piece).await.map_err(not_written)?;
        }
        self.to.flush().await.map_err(not_written)
    }

    /// The result, and how the recording ended.
    async fn finish(mut self) -> (Watched, Result<(), Failure>) {
        // Fails if nobody reads it any more; then nothing is lost.
        let _ = self.to.flush().await;
        let has_missed = self.watched.lacks_end || !self.watched.gaps.is_empty();
        let mut recorded = Ok(());
        if let Some(recording) = self.recording {
            let (bytes, ended) = recording.finish(has_missed).await;
            (self.watched.recorded_bytes, recorded) = (Some(bytes), ended);
        }
        info!(
            segments = self.watched.segments,
            bytes = self.watched.bytes,
            gaps = self.watched.gaps.len(),
            "watching has ended"
        );
        (self.watched, recorded)
    }
}

fn not_written(error: io::Error) -> End {
    match error.kind() {
        io::ErrorKind::BrokenPipe => End::Closed,
        _ => End::Failed(Failure::new(
            Kind::Failed,
            format!("cannot write the stream: {error}"),
        )),
    }
}
