//! `hamlet publish`

use super::{diagnoses, folder::FolderArguments, link, logs, output, source::SourceArguments};
use crate::client::Client;
use clap::Args;
use futures::StreamExt;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_overlay::{base::duration, context::report::StreamReport, io::Class};
use hamlet_peer::{
    config::{LogSettings, Overrides, Rate, Settings, parse_time, uri::StreamUri},
    storage::data::{Folder, FolderError, SecretKey},
};
use hamlet_runtime::{running::Node, start::Http, status::Status};
use hamlet_video::ingest::{
    Format, Input, Published, SharedInput, certificate, delivery, source::lead,
};
use std::{
    future::{pending, ready},
    io::{IsTerminal, stdout},
    path::PathBuf,
    time::Duration,
};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

/// How often to look for a node that was stopped.
const LOOK_AGAIN: Duration = Duration::from_millis(200);
/// How long a node that has just started waits for its viewers' nodes: before a file, and before what may be live.
const BEFORE_FILE: Duration = Duration::from_secs(5);
const BEFORE_LIVE: Duration = Duration::from_secs(1);
/// How long it stays for its own players, which may fetch the end only with their next playlist.
const FOR_PLAYERS: Duration = Duration::from_secs(3);

const EXAMPLES: &str = "\
Examples:
  hamlet publish film.mp4
  hamlet publish rtmp://127.0.0.1/live/SECRET      (in OBS: Settings, Stream, Custom)
  hamlet publish 'srt://0.0.0.0:9000?passphrase=SECRET-OF-TEN-CHARACTERS'
  hamlet publish udp://127.0.0.1:5004";

/// Publish a video, or any other data, as the peer's stream
///
/// The peer has to be one of the network's publishers. Its node publishes the stream; if it is not running, this command runs it until
/// the input ends. It then waits up to 15 s for the connected peers to confirm the end. It exits with 6 if one of them does not, or if it has
/// run the node and nobody got the stream.
///
/// The input can be a file, standard input or a live encoder. MPEG-TS is read directly, and so is RTMP with H.264 and AAC. The rest needs ffmpeg: MP4, MOV,
/// Matroska, WebM, FLV, AVI and SRT. An encoder may disconnect and return. RTMP needs the last part of the address, and SRT the
/// passphrase. UDP is taken from the LAN, or from the addresses of `?sources=`. HAMLET_INPUT keeps a secret out of the command line.
///
/// Browsers play H.264 video and AAC audio; --transcode converts everything else to these. Audio files and rotated videos are
/// always converted.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES, mut_arg("input", |input| input.required_unless_present("clip").env("HAMLET_INPUT").hide_env_values(true)))]
pub(super) struct Arguments {
    #[command(flatten)]
    source: SourceArguments,
    /// Let others watch in a browser. A terminal shows their link; elsewhere `hamlet link` prints one
    #[arg(long)]
    share: bool,
    /// How long that link lasts, for example 90m or 7d
    #[arg(long = "for", value_name = "TIME", default_value = link::LASTS, value_parser = parse_time, requires = "share")]
    lasts: Duration,
    /// Seconds to wait for the node to return if it stops
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = duration::seconds::<u64>(0..=u64::MAX))]
    wait: u64,
    /// Write the result as JSON to this file; - is standard output
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let file = arguments.folder.config()?;
    logs::begin(log, &file);
    let folder = arguments.folder.folder();
    // Where an owner sets the rates, only the running node knows the one for which the input is to be encoded.
    let opened = match folder.network() {
        Ok(network) if network.owner().is_some() => None,
        _ => Some(
            arguments
                .source
                .open(certified_by_genesis(&folder), &Default::default())
                .await?,
        ),
    };
    let open = async |allowed| {
        let opened = match opened {
            Some(opened) => opened,
            None => arguments.source.open(allowed, &Default::default()).await?,
        };
        arguments.share(&folder).await.map(|()| opened)
    };
    let settings = match arguments.share {
        // Browsers have to find it.
        true => Settings::resolve(&Overrides::default(), file),
        false => arguments.folder.own_node_settings(file),
    };
    let published = match Node::start(&folder, &settings, Http::Served).await {
        Ok(node) => {
            node.log_start();
            let publishing = async {
                let publisher = node.publisher();
                let allowed = publisher.allowed_rate(arguments.source.rate).await?;
                arguments.wait_for_peers(&node).await;
                let (input, format) = open(allowed).await?;
                let rate = arguments.source.rate;
                let published = publisher.publish_at(input, format, rate).await?;
                Ok::<_, Failure>((published, has_reached_anybody(&node, &published).await?))
            };
            let status = async || Status::of(node.parts(), "").await.ok();
            let published = tokio::select! {
                published = publishing => published.map(Some),
                never = diagnoses::log(status, |stream| stream.own) => never,
                interrupted = signals::interrupted() => interrupted
                    .map(|()| None)
                    .map_err(|error| Failure::new(Kind::Failed, error)),
            };
            node.shutdown().await;
            published?
        }
        Err(failure) if failure == FolderError::InUse(folder.path().to_owned()).into() => {
            let publishing = async {
                let allowed = certified_at(&Client::of_starting(&folder).await?).await?;
                let (input, format) = open(allowed).await?;
                // A channel raises its rate.
                let allowed = allowed.filter(|_| !folder.channel().exists());
                arguments
                    .publish_through(&folder, lead(input, format, allowed), format)
                    .await
            };
            tokio::select! {
                // The node stays, and has the stream for whoever comes.
                published = publishing => Some((published?, true)),
                interrupted = signals::interrupted() => {
                    interrupted.map_err(|error| Failure::new(Kind::Failed, error))?;
                    None
                }
            }
        }
        Err(failure) => return Err(failure),
    };
    match published {
        Some((published, has_reached_anybody)) => {
            finish(arguments, &published)?;
            check_delivery(&published, has_reached_anybody)
        }
        None => {
            info!("interrupted; publishing has stopped");
            Ok(())
        }
    }
}

impl Arguments {
    /// Gives those who wait for the stream the time to connect, unless it is a loop.
    async fn wait_for_peers(&self, node: &Node) {
        let most = match self.source.may_be_live() {
            _ if self.source.is_looped() => return,
            true => BEFORE_LIVE,
            false => BEFORE_FILE,
        };
        let _ = timeout(most, delivery::connected(node.parts().handle())).await;
    }

    /// Prints a link to the stream, if that is wanted.
    async fn share(&self, folder: &Folder) -> Result<(), Failure> {
        if !self.share {
            return Ok(());
        }
        if !stdout().is_terminal() {
            let path = folder.path().display();
            info!("links stay out of logs; `hamlet link --folder {path}` prints one");
            return Ok(());
        }
        let stream = StreamUri {
            network: folder.network()?.id(),
            stream: SecretKey::read(&folder.key())?.id(),
        };
        link::share(&Client::of_starting(folder).await?, stream, self.lasts).await
    }

    /// Publishes through the node that runs in the folder, and again when it was restarted.
    async fn publish_through(
        &self,
        folder: &Folder,
        input: Input,
        format: Format,
    ) -> Result<Published, Failure> {
        let path = folder.path().display();
        let input = SharedInput::from(input);
        let mut client = Client::of_starting(folder).await?;
        loop {
            info!("publishing through the node in {path}");
            let status = async || client.status().await.ok();
            let published = tokio::select! {
                published = client.publish(input.clone(), format, self.source.rate) => published,
                never = diagnoses::log(status, |stream| stream.own) => never,
            };
            let failure = match published {
                Err(failure) if failure.kind == Kind::Unreachable => failure,
                published => return published,
            };
            warn!(
                "the node in {path} has stopped; the stream goes on if it is back within {} s",
                self.wait
            );
            client = self
                .next_node(folder, input.clone(), format)
                .await
                .ok_or(failure)?;
        }
    }

    /// Waits for the node to return. Meanwhile a live source loses what it sends; other sources wait.
    async fn next_node(
        &self,
        folder: &Folder,
        input: SharedInput,
        format: Format,
    ) -> Option<Client> {
        let back = async {
            loop {
                sleep(LOOK_AGAIN).await;
                if let Ok(client) = Client::of(folder).await {
                    return client;
                }
            }
        };
        let lost = async {
            if format == Format::LiveTs {
                input.for_each(|_| ready(())).await;
            }
            pending().await
        };
        tokio::select! {
            client = back => Some(client),
            never = lost => never,
            () = sleep(Duration::from_secs(self.wait)) => None,
        }
    }
}

/// Whether a peer or a player has got anything from a node that is about to stop. Waits a moment for players.
async fn has_reached_anybody(node: &Node, published: &Published) -> Result<bool, Failure> {
    let heard = node.parts().streaming.playback().heard().await;
    if heard.values().any(|it| it.players > 0) {
        sleep(FOR_PLAYERS).await;
    }
    let report = node.parts().handle().status().await?.report;
    let has_played = |it: &StreamReport| it.published > 0 && it.delivered > 0;
    Ok(published.peers_with_end > 0
        || report.sent_bytes.get(&Class::Live) > Some(&0)
        || report.streams.values().any(has_played))
}

/// Fails if the stream has not arrived.
fn check_delivery(published: &Published, has_reached_anybody: bool) -> Result<(), Failure> {
    let (dropped, lacking) = (published.unnumbered_segments, published.peers_without_end);
    let (kind, text) = if dropped > 0 {
        let text = format!(
            "{dropped} segments were dropped, since the disk took no segment numbers; make room on it"
        );
        (Kind::Disk, text)
    } else if lacking > 0 {
        let all = lacking + published.peers_with_end;
        let text = format!(
            "{lacking} of {all} peers have not confirmed the end of the stream; `hamlet doctor` there says why. Publish it again, perhaps at a lower rate"
        );
        (Kind::Unreachable, text)
    } else if published.segments > 0 && !has_reached_anybody {
        let text = "nobody has got the stream, and this node stops now; start the viewers first, or keep the node running with `hamlet node`";
        (Kind::Unreachable, text.to_owned())
    } else {
        return Ok(());
    };
    Err(Failure::new(kind, text))
}

/// The highest rate at which the genesis lets the folder's peer publish, if it does.
fn certified_by_genesis(folder: &Folder) -> Option<Rate> {
    let me = SecretKey::read(&folder.key()).ok()?.id();
    certificate::rate(&folder.network().ok()?, me)
}

/// The highest rate at which a running node may publish, if it may.
async fn certified_at(node: &Client) -> Result<Option<Rate>, Failure> {
    let mut streams = node.status().await?.streams.into_iter();
    let own = streams.find(|stream| stream.own && stream.max_bits_per_s > 0);
    Ok(own.map(|own| Rate {
        bits_per_s: own.max_bits_per_s,
    }))
}

fn finish(arguments: &Arguments, published: &Published) -> Result<(), Failure> {
    if let Some(path) = &arguments.json {
        output::json(path, published)?;
    }
    let (dropped, taken) = (published.over_rate_segments, published.segments);
    if dropped == 0 {
        return arguments.source.judge(published.source);
    }
    let rate = Rate {
        bits_per_s: published.max_bits_per_s,
    };
    let folder = arguments.folder.folder();
    let raise = certificate::how_to_raise(&folder.network()?, SecretKey::read(&folder.key())?.id());
    let error = format!(
        "{dropped} of {} segments were dropped: the stream is over the {rate} that this peer may publish; encode it at a lower rate, or {raise}",
        dropped + taken
    );
    Err(Failure::new(Kind::Refused, error))
}
