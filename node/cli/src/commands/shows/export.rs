//! `hamlet shows export`

use crate::commands::output;
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::{disk, signals},
};
use hamlet_channel::archive::{Archive, Hole};
use std::{
    fs::{self, File},
    io::{self, Seek, Write},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::task::spawn_blocking;
use tracing::info;

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// Leaves no file behind unless it has all that is stored. If the show has gaps, the file stays and the command fails.
pub(super) async fn run(
    archive: Archive,
    number: u64,
    path: PathBuf,
    ffmpeg: PathBuf,
) -> Result<(), Failure> {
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
        Some("mp4" | "m4v" | "m4a") => Some(ffmpeg),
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
        written = spawn_blocking(move || write(&archive, number, mp4.as_deref(), file, &name)) => written.map_err(|error| Failure::new(Kind::Failed, error)).flatten(),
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

/// Writes MP4, for which an ffmpeg may be needed, or else MPEG-TS. Returns whether the file has the whole show.
/// A beginning that a limit has deleted, or that was not to be recorded, is no loss.
fn write(
    archive: &Archive,
    number: u64,
    mp4: Option<&Path>,
    mut file: File,
    name: &Path,
) -> Result<bool, Failure> {
    let failed = |error| cannot_write(name, &error);
    let show = archive.shows().into_iter().find(|it| it.number == number);
    let total = show.as_ref().map_or(1, |it| it.bytes);
    let (mut bytes, mut told) = (0, Instant::now());
    let mut append = |more: Vec<u8>| {
        bytes += more.len() as u64;
        if told.elapsed() > PROGRESS_EVERY {
            info!("{} % exported", 100 * bytes / total.max(bytes));
            told = Instant::now();
        }
        file.write_all(&more).map_err(failed)
    };
    let holes = match mp4 {
        None => archive.export_ts(number, append)?,
        Some(ffmpeg) => {
            let ([head, tail], holes) = archive.export_mp4(number, ffmpeg, |_, it| append(it))?;
            append(tail)?;
            file.rewind()
                .and_then(|()| file.write_all(&head))
                .map_err(failed)?;
            holes
        }
    };
    holes.iter().for_each(|it| it.warn(number));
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
