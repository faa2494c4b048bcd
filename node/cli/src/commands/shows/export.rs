//! `hamlet shows export`

use crate::commands::output;
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::{disk, signals},
};
use hamlet_channel::archive::{Archive, Hole, Mp4Export};
use hamlet_media::export::Error;
use std::{
    fs::{self, File},
    io::{self, Seek, Write},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::task::spawn_blocking;
use tracing::{info, warn};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// Leaves no file behind unless it has all that is stored. If the show has gaps, the file stays and the command fails.
pub(super) async fn run(archive: Archive, number: u64, path: PathBuf) -> Result<(), Failure> {
    let refuse = |why| {
        Err(Failure::new(
            Kind::Input,
            format!("{}: {why}", path.display()),
        ))
    };
    let mp4 = match path
        .extension()
        .unwrap_or_default()
        .to_ascii_lowercase()
        .to_str()
    {
        Some("mp4" | "m4v" | "m4a") => Some(Mp4Export::default()),
        Some("ts") => None,
        _ => return refuse("the name has to end with .mp4 or .ts"),
    };
    if path.exists() {
        return refuse("this file exists; remove it, or choose another name");
    }
    let (interrupted, partial) = (signals::interrupted(), path.with_added_extension("part"));
    let file = disk::create(&partial).map_err(|error| cannot_write(&path, &error))?;
    let name = path.clone();
    let written = tokio::select! {
        written = spawn_blocking(move || write(&archive, number, mp4, file, &name)) => written.map_err(|error| Failure::new(Kind::Failed, error)).flatten(),
        _ = interrupted => Err(Failure::new(Kind::Failed, "interrupted; no file was written")),
    };
    let renamed = written.and_then(|is_whole| {
        disk::rename(&partial, &path).map_err(|error| cannot_write(&path, &error))?;
        Ok(is_whole)
    });
    if !renamed.inspect_err(|_| drop(fs::remove_file(&partial)))? {
        let text = format!(
            "parts of show {number} are missing; the rest is in {}",
            path.display()
        );
        return Err(Failure::new(Kind::Failed, text));
    }
    output::print(&format!("show {number} is in {}\n", path.display()))
}

/// Returns whether the file has the whole show. A beginning that a limit has deleted, or that was not to be recorded, is no loss.
fn write(
    archive: &Archive,
    number: u64,
    mut mp4: Option<Mp4Export>,
    mut file: File,
    name: &Path,
) -> Result<bool, Failure> {
    let failed = |error| cannot_write(name, &error);
    let unfit = |error: Error| {
        Failure::new(
            Kind::Input,
            format!("show {number}: {error}; export it to a .ts file"),
        )
    };
    let show = archive.shows().into_iter().find(|it| it.number == number);
    let total = show.as_ref().map_or(1, |it| it.bytes);
    let (mut bytes, mut told) = (0, Instant::now());
    let holes = archive.read_show(number, |header, payload| {
        bytes += payload.len() as u64;
        if told.elapsed() > PROGRESS_EVERY {
            info!("{} % exported", 100 * bytes / total.max(bytes));
            told = Instant::now();
        }
        let Some(mp4) = &mut mp4 else {
            return file.write_all(&payload).map_err(failed);
        };
        file.write_all(&mp4.push(header, payload).map_err(unfit)?)
            .map_err(failed)
    })?;
    holes.iter().for_each(|it| it.warn(number));
    if let Some(mp4) = mp4.map(|it| it.file) {
        if mp4.has_several_audio_formats() {
            warn!(
                "the audio's sample rate or channels change within this show, and browsers play the rest at a wrong pitch; for them, convert the file with `ffmpeg -i FILE.mp4 -c:v copy converted.mp4`"
            );
        }
        let (head, tail) = mp4.finish().map_err(unfit)?;
        file.write_all(&tail)
            .and_then(|()| file.rewind())
            .and_then(|()| file.write_all(&head))
            .map_err(failed)?;
    }
    file.sync_all().map_err(failed)?;
    let is_trimmed = show.is_some_and(|it| it.trimmed && it.missing_ms == 0);
    Ok(holes.iter().all(|it| is_trimmed && *it == Hole::Beginning))
}

fn cannot_write(path: &Path, error: &io::Error) -> Failure {
    Failure::new(
        kind_of(error, Kind::Failed),
        format!("cannot write to {}: {error}", path.display()),
    )
}
