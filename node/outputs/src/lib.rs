//! Keeps the outputs of a command off its inputs, its other outputs, recordings and data folders.
//!
//! A program passes its [`command_line`] before it begins, and each further [`input`] and [`output`] before it opens that.
//! Where nobody has named a file, it takes an [`unused`] name.

#![expect(
    clippy::disallowed_methods,
    reason = "commands call it before and after their work"
)]

use clap::{ArgMatches, Command};
use std::{
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

/// The options that name outputs. All other paths of a command line count as inputs.
const OUTPUTS: [&str; 8] = [
    "csv", "json", "keep", "output", "plot", "receipt", "report", "save",
];
/// What a node stores in its data folder, beside databases, counts of starts and earlier geneses.
const STORED: [&str; 19] = [
    "acme",
    "amendments",
    "channel.json",
    "chat.json",
    "control.json",
    "front.json",
    "genesis.toml",
    "hamlet.toml",
    "key",
    "key.unused",
    "learning",
    "links.json",
    "lock",
    "picture",
    "private-sources.json",
    "profile.json",
    "taken-back",
    "token",
    "video",
];
/// How many symbolic links are followed.
const LINKS_MAX: usize = 40;

/// The files of this process.
static CLAIMS: Mutex<Vec<Claim>> = Mutex::new(Vec::new());

#[derive(PartialEq)]
struct Claim {
    /// What users call it, such as `--json` or `the scenario`.
    role: String,
    path: PathBuf,
    is_output: bool,
}

/// Claims the standard input, and all paths among the arguments.
///
/// # Errors
/// As those of [`output`].
pub fn command_line(command: &Command, matches: &ArgMatches) -> Result<(), String> {
    input("the standard input", Path::new("/dev/stdin"))?;
    for argument in command.get_arguments() {
        let id = argument.get_id().as_str();
        let paths = matches.try_get_many::<PathBuf>(id).ok().flatten();
        for path in paths.into_iter().flatten() {
            match argument.get_long() {
                Some(long) if OUTPUTS.contains(&long) => output(&format!("--{long}"), path),
                Some(long) => input(&format!("--{long}"), path),
                None => input(&format!("the {id}"), path),
            }?;
        }
    }
    let inner = matches.subcommand();
    match inner.and_then(|(name, matches)| Some((command.find_subcommand(name)?, matches))) {
        Some((command, matches)) => command_line(command, matches),
        None => Ok(()),
    }
}

/// Claims a file that the command reads.
///
/// # Errors
/// It is one of the outputs.
pub fn input(role: &str, path: &Path) -> Result<(), String> {
    match path.is_file() {
        true => claim(role, path, false),
        false => Ok(()),
    }
}

/// Claims a file that the command writes, and may replace. The standard output, devices and pipes lose nothing, and pass.
///
/// # Errors
/// It is an input, another output, a video, or a file of a data folder; by whatever path or link.
pub fn output(role: &str, path: &Path) -> Result<(), String> {
    if !can_lose(path) {
        return Ok(());
    }
    claim(role, path, true)?;
    spare_stored(role, path)
}

/// Claims an output that may be a video: the command decides what becomes of that.
///
/// # Errors
/// It is an input, another output, or a file of a data folder.
pub fn recording(role: &str, path: &Path) -> Result<(), String> {
    if !can_lose(path) {
        return Ok(());
    }
    claim(role, path, true)?;
    spare_folder(role, path)
}

fn spare_folder(role: &str, path: &Path) -> Result<(), String> {
    match is_stored(&resolved(path, LINKS_MAX)) {
        true => Err(refusal(role, path, "belongs to a node's data folder")),
        false => Ok(()),
    }
}

/// Refuses an output that is a video, or a file of a data folder.
///
/// # Errors
/// It is one.
pub fn spare_stored(role: &str, path: &Path) -> Result<(), String> {
    if !can_lose(path) {
        return Ok(());
    }
    spare_folder(role, path)?;
    match is_video(path) {
        true => Err(refusal(role, path, "is a video")),
        false => Ok(()),
    }
}

/// This path if nothing is there, or else the first free one of `NAME.1.EXTENSION`, `NAME.2.EXTENSION` and so on.
pub fn unused(path: &Path) -> PathBuf {
    let extension = path.extension().unwrap_or_default();
    let numbered = |number: u32| {
        let mut name = path.file_stem().unwrap_or_default().to_owned();
        name.push(format!(".{number}"));
        path.with_file_name(name).with_added_extension(extension)
    };
    first_free([path.to_owned()].into_iter().chain((1..).map(numbered)))
}

/// Moves a file or folder to the first free one of `PATH.1`, `PATH.2` and so on, and returns that.
///
/// # Errors
/// The system refuses.
pub fn set_aside(path: &Path) -> Result<PathBuf, String> {
    let aside = first_free((1u32..).map(|number| path.with_added_extension(number.to_string())));
    let (from, to) = (path.display(), aside.display());
    fs::rename(path, &aside).map_err(|problem| format!("cannot move {from} to {to}: {problem}"))?;
    Ok(aside)
}

fn can_lose(path: &Path) -> bool {
    path != Path::new("-") && (path.is_file() || !path.exists())
}

fn first_free(mut paths: impl Iterator<Item = PathBuf>) -> PathBuf {
    let free = paths.find(|path| path.symlink_metadata().is_err());
    free.unwrap_or_default()
}

fn claim(role: &str, path: &Path, is_output: bool) -> Result<(), String> {
    let new = Claim {
        role: role.to_owned(),
        path: path.to_owned(),
        is_output,
    };
    let mut claims = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner);
    if claims.contains(&new) {
        return Ok(());
    }
    let clashes = |old: &&Claim| (is_output || old.is_output) && is_same(&old.path, path);
    if let Some(old) = claims.iter().find(clashes) {
        let (output, other) = if is_output { (&new, old) } else { (old, &new) };
        let why = format!("is also the file of {}", other.role);
        return Err(refusal(&output.role, &output.path, &why));
    }
    claims.push(new);
    Ok(())
}

fn refusal(role: &str, path: &Path, why: &str) -> String {
    let path = path.display();
    format!("{role} would replace {path}, which {why}; name another file")
}

fn is_same(one: &Path, other: &Path) -> bool {
    match one.is_file() && other.is_file() {
        true => same_file::is_same_file(one, other).unwrap_or_default(),
        false => resolved(one, LINKS_MAX) == resolved(other, LINKS_MAX),
    }
}

/// Where a file is or would be made, without links and dots.
fn resolved(path: &Path, links: usize) -> PathBuf {
    let path = Path::new(".").join(path);
    if let Ok(found) = path.canonicalize() {
        return found;
    }
    let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
        return path;
    };
    match path.read_link() {
        Ok(target) if links > 0 => resolved(&folder.join(target), links - 1),
        _ => resolved(folder, links).join(name),
    }
}

fn is_stored(path: &Path) -> bool {
    path.ancestors().any(|entry| {
        let name = entry.file_name().unwrap_or_default().to_string_lossy();
        let is_earlier_genesis = name.starts_with("genesis-") && name.ends_with(".toml");
        (STORED.contains(&&*name)
            || name.ends_with(".redb")
            || name.starts_with("started-")
            || is_earlier_genesis)
            && entry.with_file_name("genesis.toml").is_file()
    })
}

/// Whether the file begins as MPEG-TS, MP4, FLV or Matroska does.
fn is_video(path: &Path) -> bool {
    const TS_PACKET: usize = 188;
    let mut start = Vec::new();
    let _ =
        File::open(path).and_then(|file| file.take(3 * TS_PACKET as u64).read_to_end(&mut start));
    let is_ts = start.len() > TS_PACKET && start.iter().step_by(TS_PACKET).all(|it| *it == 0x47);
    is_ts
        || matches!(
            start[..],
            [0, _, _, _, b'f', b't', b'y', b'p', ..]
                | [b'F', b'L', b'V', 1, ..]
                | [0x1a, 0x45, 0xdf, 0xa3, ..]
        )
}
