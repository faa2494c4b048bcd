//! `hamlet demo`

use super::{logs, output};
use crate::demo::{self, Options, Summary};
use clap::Args;
use hamlet_base::{
    error::{Failure, Kind},
    os::signals,
};
use hamlet_peer::config::{ConfigFile, LogSettings};
use std::path::Path;

const EXAMPLES: &str = "\
Examples:
  hamlet demo --silent 0.3 --kill 3@10
  hamlet demo --link-delay 40ms --link-loss 0.01
  hamlet demo --peers 32 --rate 1Mbit --seconds 30 --json figures.json";

/// Run a small network on this machine, and stream a video through it
///
/// All peers run in this process, but each has its own key, data folder and network connections. Open the printed page in a browser to watch
/// the video and the network, and to stop or silence peers. At the end the command prints what it measured.
///
/// It exits with 0 only if every honest peer received everything unchanged and on time, within 1.5 s.
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub(super) struct Arguments {
    #[command(flatten)]
    options: Options,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    logs::begin(log, &ConfigFile::default());
    let options = &arguments.options;
    let to_stdout = options.json.as_deref() == Some(Path::new("-"));
    let stop = async {
        // If signals cannot be caught, they end the process.
        if signals::interrupted().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    let announce = |lines: &str| match to_stdout {
        true => eprintln!("{lines}"),
        false => println!("{lines}"),
    };
    let summary = demo::run(options, stop, announce).await?;
    eprint!("{summary}");
    if let Some(path) = &options.json {
        output::json(path, &summary)?;
    }
    match summary.passed() {
        true => Ok(()),
        false => Err(Failure::new(Kind::Failed, shortfall(&summary))),
    }
}

fn shortfall(summary: &Summary) -> &'static str {
    if summary.segments_published == 0 {
        "nothing was streamed"
    } else if summary.delivered_ratio < 1.0 {
        "some segments did not reach every honest peer"
    } else if summary.on_time_ratio < 1.0 {
        "some segments reached an honest peer late"
    } else {
        "some segments arrived changed"
    }
}
