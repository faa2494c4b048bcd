//! `hamlet shows`

mod export;

use super::{folder::NodeArguments, logs, output};
use crate::client::Client;
use clap::{Args, Subcommand};
use hamlet_base::error::{Failure, Kind};
use hamlet_channel::{
    archive::{Action, Archive, Kept, Retention, hours},
    routes::replay::{Change, stores_nothing},
};
use hamlet_overlay::network::view::StreamNumber;
use hamlet_peer::{
    config::LogSettings,
    storage::data::{Folder, FolderError},
};
use std::path::PathBuf;

const NONE: &str =
    "no show is stored yet; shows are recorded if `hamlet live` runs with --keep-shows";
const HIDDEN: &str = "\n`hamlet shows offer NUMBER` makes a show public. Until a show is over viewers can rewind it, unless you run `hamlet shows hide NUMBER`.\n";

/// List the recorded shows, or offer, hide, export, pin or remove one
///
/// `hamlet live` and `hamlet node` record with --keep-shows or --keep. A finished show is hidden until you offer it, unless they run with
/// --offer-shows. The node need not run for this command.
#[derive(Args, Debug)]
#[command(
    after_help = "Examples:\n  hamlet shows\n  hamlet shows offer 3\n  hamlet shows export 3 -o friday.mp4",
    mut_arg("folder", |it| it.global(true)),
    mut_arg("config", |it| it.global(true))
)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Which of the network's streams, counted from 0 in the order of `hamlet status`
    #[arg(long, global = true, value_name = "NUMBER", default_value_t = 0)]
    stream: StreamNumber,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Args, Debug)]
struct Show {
    /// The show's number in `hamlet shows`
    number: u64,
}

#[derive(Subcommand, Debug)]
enum Command {
    /// List them, which is the default
    List,
    /// Write a show to a seekable file. Only audio that MP4 players cannot play is re-encoded
    Export {
        #[command(flatten)]
        show: Show,
        /// A new file: NAME.mp4, or NAME.ts for the stream as it was published
        #[arg(long, short, value_name = "FILE")]
        output: PathBuf,
        /// The ffmpeg that converts audio for MP4, if that is not AAC in one format
        #[arg(long, env = "HAMLET_FFMPEG", value_name = "PROGRAM", default_value = hamlet_video::ingest::source::FFMPEG)]
        ffmpeg: PathBuf,
    },
    /// Keep a show whatever the limits are. This does not offer it
    Pin(Show),
    /// Let the limits apply to it again
    Unpin(Show),
    /// Make a show public: viewers can replay it
    Offer(Show),
    /// Neither list nor serve it to viewers, nor let them rewind it while it runs
    Hide(Show),
    /// Delete a show for good
    Remove(Show),
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let (node, stream) = (&arguments.node, arguments.stream);
    logs::begin(log, &node.folder.config()?);
    let folder = node.folder.folder();
    if let Ok(false) = folder.genesis().try_exists() {
        return Err(Failure::new(
            Kind::Input,
            format!(
                "{} has no channel; name the folder of yours with --folder",
                folder.path().display()
            ),
        ));
    }
    let path = folder.video(&folder.network()?, stream);
    let (&Show { number }, action, done) = match &arguments.command {
        None | Some(Command::List) => {
            let shows = if path.exists() {
                Archive::open(path, Retention::default())?.shows()
            } else {
                Vec::new()
            };
            return node.write(&shows, || table(&shows));
        }
        Some(_) if !path.exists() => return Err(Failure::new(Kind::Input, NONE)),
        Some(Command::Export {
            show,
            output,
            ffmpeg,
        }) => {
            return export::run(
                Archive::open(path, Retention::default())?,
                show.number,
                output.clone(),
                ffmpeg.clone(),
            )
            .await;
        }
        Some(Command::Pin(show)) => (show, Action::Pin, "pinned"),
        Some(Command::Unpin(show)) => (show, Action::Unpin, "not pinned"),
        Some(Command::Hide(show)) => (show, Action::Hide, "hidden"),
        Some(Command::Offer(show)) => (show, Action::Offer, "public"),
        Some(Command::Remove(show)) => (show, Action::Remove, "removed"),
    };
    apply(
        &folder,
        path,
        Change {
            stream,
            number,
            action,
        },
    )
    .await?;
    output::print(&format!("show {number} is {done}\n"))
}

/// Leaves a change to the folder's node, if that runs and has the archive open.
async fn apply(folder: &Folder, archive: PathBuf, change: Change) -> Result<(), Failure> {
    let _lock = match folder.lock() {
        Err(FolderError::InUse(_)) => match Client::of_starting(folder)
            .await?
            .change_show(&change)
            .await
        {
            Err(failure) if failure.error == stores_nothing().error => None,
            changed => return changed,
        },
        lock => Some(lock?),
    };
    Archive::open(archive, Retention::default())?.change(change.number, change.action)
}

fn table(shows: &[Kept]) -> String {
    if shows.is_empty() {
        return format!("{NONE}\n");
    }
    let row = |[number, began, length, size, state, title]: [&str; 6]| {
        format!("{number:>4}  {began:<20}  {length:>8}  {size:>10}  {state:<14}  {title}")
            .trim_end()
            .to_owned()
            + "\n"
    };
    let rows = shows.iter().map(|show| {
        let state = [
            if show.public { "public" } else { "hidden" },
            if show.pinned { ", pinned" } else { "" },
        ];
        let remarks = [
            (show.sound_check && !show.looped).then(|| "sound check".to_owned()),
            show.looped.then(|| "looped file".to_owned()),
            show.trimmed.then(|| "without its beginning".to_owned()),
            (show.missing_ms > 0)
                .then(|| format!("{} s not recorded", show.missing_ms.div_ceil(1000))),
        ];
        let remarks: String = remarks
            .iter()
            .flatten()
            .map(|it| format!(" ({it})"))
            .collect();
        row([
            &show.number.to_string(),
            &output::utc(show.from_unix_ms),
            &hours(show.to_unix_ms.saturating_sub(show.from_unix_ms)),
            &format!("{:.1} MB", show.bytes as f64 / 1e6),
            &state.concat(),
            format!("{}{remarks}", show.title).trim(),
        ])
    });
    let hint = if shows.iter().all(|it| it.public) {
        ""
    } else {
        HIDDEN
    };
    row(["show", "began", "length", "size", "state", "title"]) + &rows.collect::<String>() + hint
}
