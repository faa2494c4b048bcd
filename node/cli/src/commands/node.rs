//! `hamlet node`

use super::{diagnoses, folder::FolderArguments, logs};
use clap::{Args, builder::FalseyValueParser};
use hamlet_base::{
    diagnosis::Reason,
    error::{Failure, Kind},
    os::signals,
};
use hamlet_channel::{
    archive::Retention, recordings::Switches, streaming::Streaming, tabs::StunAddress,
};
use hamlet_peer::{
    config::{
        LogSettings, Overrides, Settings,
        keep::{Keep, parse_keep},
        uri,
    },
    storage::data::Folder,
};
use hamlet_runtime::{
    join,
    running::Node,
    start::Http,
    status::{Status, StreamStatus},
};
use std::pin::pin;
use tracing::info;

/// Run a peer until Ctrl-C or `hamlet leave`
///
/// The peer relays its share of every stream in the network. Open http://127.0.0.1:8420/ in a browser to watch and to see the network, or
/// play http://127.0.0.1:8420/live.ts in VLC or mpv. Other commands, such as `hamlet publish`, find the node by its data folder.
///
/// To join a network for the first time, give the stream's address to --join: the data folder is created, with a key and the network's
/// genesis, and the peer gets a place in a cluster. If the source is away, the command waits for it.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    folder: FolderArguments,
    #[command(flatten)]
    overrides: Overrides,
    #[command(flatten)]
    serving: ServingArguments,
    /// Neither relay nor vote, as the adversaries of `hamlet bench churn` do
    #[arg(long, hide = true)]
    mute: bool,
}

// What `node` and `live` offer to viewers.
#[derive(Args, Debug)]
pub(super) struct ServingArguments {
    /// Store this much of each stream, so that viewers can rewind a running show: for example 2h, 10GB or 2h,10GB
    #[arg(long, env = "HAMLET_KEEP", value_name = "TIME|SIZE", value_delimiter = ',', value_parser = parse_keep)]
    keep: Vec<Keep>,
    /// Store this many whole shows; a sound check of under a minute does not count. See `hamlet shows`
    #[arg(long, env = "HAMLET_KEEP_SHOWS", value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..=1000))]
    keep_shows: Option<u16>,
    /// Let viewers replay each show that is recorded from now on, but no sound check. Otherwise a finished show is hidden until you offer it
    #[arg(long, env = "HAMLET_OFFER_SHOWS", value_parser = FalseyValueParser::new())]
    pub offer_shows: bool,
    /// STUN server for tabs that relay, if the page's host forwards no UDP: this node at its own address, or any other [default: the page's host, at this node's web port]
    #[arg(long, env = "HAMLET_STUN", value_name = "HOST:PORT")]
    stun: Option<StunAddress>,
}

impl ServingArguments {
    pub fn retention(&self) -> Retention {
        Retention {
            limits: self.keep.clone(),
            shows: self.keep_shows,
        }
    }

    pub async fn apply(&self, streaming: &Streaming, folder: &Folder) -> Result<(), Failure> {
        if let Some(stun) = &self.stun {
            streaming.tabs().announce_stun(stun);
        }
        let options = Switches {
            records: self.retention().is_set(),
            offers: self.offer_shows,
        };
        let recordings = streaming.open_recordings(folder.clone(), self.retention());
        let channel = streaming
            .channel()
            .map(|it| (it.stream(), Switches::of(it)));
        for stream in uri::certified(&streaming.handle().network()) {
            let own = channel.filter(|(own, _)| *own == stream);
            let switches = own.map_or(options, |(_, it)| it);
            recordings
                .switch(streaming.playback(), stream, switches)
                .await?;
        }
        let mut diagnoses = streaming.diagnoses().list().into_iter();
        if diagnoses.any(|it| it.reason == Reason::NotRecording) {
            return Ok(());
        }
        let Switches { records, offers } = channel.map_or(options, |(_, it)| it);
        match (records, offers) {
            (true, true) => info!(
                "recording is on, and viewers can replay new shows; `hamlet shows` lists them"
            ),
            (true, false) => info!(
                "recording is on, and a finished show is hidden until you offer it; see `hamlet shows`"
            ),
            _ if options.records => {
                info!("recording is off, since it was switched off on the admin page")
            }
            _ if channel.is_some() => {
                info!("recording is off; --keep-shows 5 or the admin page turns it on")
            }
            _ => {}
        }
        Ok(())
    }
}

/// Whether the node's log tells about a stream: `hamlet publish` does about its own, and one that nobody plays may pause.
fn matters(stream: &StreamStatus) -> bool {
    let pauses = (stream.diagnosis.as_ref())
        .is_some_and(|found| matches!(found.reason, Reason::NotPublishing | Reason::Removed));
    !stream.own && (stream.received || !pauses)
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    logs::begin(log, &arguments.folder.config()?);
    let folder = arguments.folder.folder();
    let overrides = &arguments.overrides;
    let mut interrupted = pin!(signals::interrupted());
    let failed = |error| Failure::new(Kind::Failed, error);
    let start = async {
        let known = arguments.folder.config()?.join;
        let _port = join::prepare(&folder, &overrides.join, &known, &overrides.listen).await?;
        let settings = Settings::resolve(overrides, arguments.folder.config()?);
        Node::start(&folder, &settings, Http::Served).await
    };
    let node = tokio::select! {
        node = start => node?,
        interrupted = &mut interrupted => return interrupted.map_err(failed),
    };
    if arguments.mute {
        node.parts().handle().mute().await?;
    }
    arguments
        .serving
        .apply(&node.parts().streaming, &folder)
        .await?;
    node.log_start();
    let status = async || Status::of(node.parts(), "").await.ok();
    let interrupted = tokio::select! {
        never = diagnoses::log(status, matters) => never,
        interrupted = &mut interrupted => interrupted,
        () = node.parts().left.notified() => Ok(()),
    };
    node.shutdown().await;
    interrupted.map_err(failed)
}
