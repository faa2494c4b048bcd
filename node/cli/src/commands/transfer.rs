//! `hamlet folder`

use super::{folder::FolderArguments, output};
use clap::{Args, Subcommand};
use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::{
        disk::{self, sync_folder},
        permissions::{copy_owner, create_private_folder, open_private},
    },
};
use hamlet_peer::storage::data::{Folder, SecretKey};
use std::{
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind, Write},
    path::{Component, Path, PathBuf},
    time::{Duration, Instant, UNIX_EPOCH},
};
use tar::{Archive, Builder, EntryType};

/// Files that belong to the running node, not to the peer.
const OF_THE_PROCESS: [&str; 2] = ["lock", "control.json"];
const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// No peer runs without it, so it leaves the old folder first and enters the new one last.
const KEY: &str = "key";
/// The name of the key until all other files are there.
const UNNAMED_KEY: &str = "key.new";

const EXAMPLE: &str = "\
Example:
  hamlet folder export peer-3.tar --folder town/peer-3
  scp peer-3.tar root@HOST: && rm peer-3.tar
  hamlet folder import peer-3.tar --folder /var/lib/hamlet    (on HOST)";

/// Move a peer to another folder, user or machine
///
/// A peer must never run in two places. So move it: `export` puts the whole data folder, with its recordings, into one file
/// and deletes the folder, `import` does the reverse. The file contains the secret key: send it over a secure channel, and keep no copy.
#[derive(Subcommand, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) enum Command {
    /// Move a peer from its folder into a file; stop its node first
    Export(Moved),
    /// Move a peer from such a file into a new folder
    ///
    /// The files get the owner of the folder, so root can do this for a service.
    Import(Moved),
}

#[derive(Args, Debug)]
pub(super) struct Moved {
    /// File with the peer
    file: PathBuf,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Export(moved) => export(&moved.folder.folder(), &moved.file),
        Command::Import(moved) => import(&moved.file, &moved.folder.folder()),
    }
}

fn export(folder: &Folder, to: &Path) -> Result<(), Failure> {
    let lock = folder.lock()?;
    let peer = lock.key()?.id();
    let Content {
        names,
        folders,
        others,
    } = Content::of(folder).map_err(at(folder.path()))?;
    if names.last().is_none_or(|name| name != Path::new(KEY)) {
        let path = folder.key().display().to_string();
        let text = format!("{path} is a link; move the key itself into the folder");
        return Err(Failure::new(Kind::Configuration, text));
    }
    if let Err(error) = pack(folder, &names, to) {
        if error.kind() != ErrorKind::AlreadyExists {
            // Half a file is of no use.
            let _ = fs::remove_file(to);
        }
        return Err(at(to)(error));
    }
    let key = folder.key();
    if let Err(error) = fs::remove_file(&key) {
        // Nothing has changed.
        let _ = fs::remove_file(to);
        return Err(at(&key)(error));
    }
    // Not even a power cut brings it back.
    sync_folder(&key).map_err(at(&key))?;
    for name in names.iter().filter(|name| *name != Path::new(KEY)) {
        let path = folder.path().join(name);
        disk::remove(&path).map_err(at(&path))?;
    }
    for name in folders.iter().rev() {
        let _ = fs::remove_dir(folder.path().join(name));
    }
    // Other files in the folder stay there.
    let _ =
        fs::remove_file(folder.path().join("lock")).and_then(|()| fs::remove_dir(folder.path()));
    let file = to.display();
    let left: String = others
        .iter()
        .map(|it| {
            format!(
                "left     {}: it is a link, or not Hamlet's; move it yourself\n",
                folder.path().join(it).display()
            )
        })
        .collect();
    output::print(&format!(
        "peer     {peer}\nmoved to {file}\n{left}next     hamlet folder import {file} --folder FOLDER\n"
    ))
}

/// What is in a data folder, relative to it.
#[derive(Default)]
struct Content {
    /// The files to move; the key comes last.
    names: Vec<PathBuf>,
    /// Their folders, each before those in it.
    folders: Vec<PathBuf>,
    others: Vec<PathBuf>,
}

impl Content {
    fn of(folder: &Folder) -> io::Result<Content> {
        let (mut content, mut unread) = (Content::default(), vec![PathBuf::new()]);
        while let Some(within) = unread.pop() {
            for entry in fs::read_dir(folder.path().join(&within))? {
                let entry = entry?;
                let (name, kind) = (within.join(entry.file_name()), entry.file_type()?);
                if kind.is_dir() && is_in_own_folder(&name) {
                    unread.push(name.clone());
                    content.folders.push(name);
                } else if !kind.is_file() {
                    content.others.push(name);
                } else if OF_THE_PROCESS.iter().all(|it| name != Path::new(it)) {
                    content.names.push(name);
                }
            }
        }
        content
            .names
            .sort_by_key(|name| (name == Path::new(KEY), name.clone()));
        Ok(content)
    }
}

fn is_in_own_folder(name: &Path) -> bool {
    Folder::SUBFOLDERS.iter().any(|it| name.starts_with(it))
}

/// Says now and then how much of a large folder is done.
fn progress(done: u64, all: u64, told: &mut Instant) {
    if told.elapsed() > PROGRESS_EVERY {
        *told = Instant::now();
        let _ = writeln!(io::stderr(), "{} % moved", 100 * done / all.max(1));
    }
}

fn pack(folder: &Folder, names: &[PathBuf], to: &Path) -> io::Result<()> {
    let mut archive = Builder::new(open_private(
        OpenOptions::new().write(true).create_new(true),
        to,
    )?);
    // Databases have holes, which would make entries of a kind of their own.
    archive.sparse(false);
    let mut told = Instant::now();
    for (done, name) in (0..).zip(names) {
        progress(done, names.len() as u64, &mut told);
        archive.append_path_with_name(folder.path().join(name), name)?;
    }
    archive.into_inner()?.sync_all()?;
    sync_folder(to)
}

fn import(from: &Path, folder: &Folder) -> Result<(), Failure> {
    let archive = File::open(from).map_err(at(from))?;
    folder.create()?;
    let _lock = folder.lock()?;
    if folder.key().exists() {
        let path = folder.path().display();
        let text = format!(
            "{path} contains a peer already; name another folder with --folder, or, if it is the same peer, delete {}",
            from.display()
        );
        return Err(Failure::new(Kind::Configuration, text));
    }
    let mut made = Vec::new();
    unpack(archive, folder, &mut made).map_err(|error| {
        // Without a key there is no peer, and the file can be tried again.
        if !folder.key().exists() {
            made.iter().for_each(|path| drop(fs::remove_file(path)));
        }
        match error.kind() {
            ErrorKind::AlreadyExists => Failure::new(Kind::Configuration, error),
            ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::Other => {
                let text = format!(
                    "{} was not written by `hamlet folder export`: {error}",
                    from.display()
                );
                Failure::new(Kind::Input, text)
            }
            _ => at(folder.path())(error),
        }
    })?;
    let peer = SecretKey::read(&folder.key())?.id();
    fs::remove_file(from).map_err(|error| {
        let text = format!(
            "{}: {error}; the peer is now in {}, so delete this file yourself: a peer must not run twice",
            from.display(),
            folder.path().display()
        );
        Failure::new(Kind::Failed, text)
    })?;
    output::print(&format!("peer     {peer}\nrun      {}\n", folder.command()))
}

/// Replaces no file, and lists those that it has `made`.
fn unpack(archive: File, folder: &Folder, made: &mut Vec<PathBuf>) -> io::Result<()> {
    let wrong = |what: &str| io::Error::new(ErrorKind::InvalidData, what);
    let (bytes, mut told) = (archive.metadata()?.len(), Instant::now());
    let mut archive = Archive::new(archive);
    let mut has_key = false;
    for entry in archive.entries()? {
        let mut entry = entry?;
        progress(entry.raw_file_position(), bytes, &mut told);
        let name = entry.path()?.into_owned();
        let is_plain = name
            .components()
            .all(|it| matches!(it, Component::Normal(_)));
        if !is_plain || name.components().count() != 1 && !is_in_own_folder(&name) {
            return Err(wrong("it contains other subfolders than those of a peer"));
        }
        if entry.header().entry_type() != EntryType::Regular || has_key {
            return Err(wrong("it contains other things than the files of a peer"));
        }
        has_key = name == Path::new(KEY);
        let path = folder.path().join(if has_key {
            Path::new(UNNAMED_KEY)
        } else {
            &name
        });
        path.parent().map_or(Ok(()), create_private_folder)?;
        let file = open_private(OpenOptions::new().write(true).create_new(true), &path);
        let mut file = file.map_err(|error| match error.kind() {
            ErrorKind::AlreadyExists => {
                let text = format!(
                    "{} is there already; move it away, or name an empty folder with --folder",
                    path.display()
                );
                io::Error::new(ErrorKind::AlreadyExists, text)
            }
            _ => error,
        })?;
        made.push(path.clone());
        io::copy(&mut entry, &mut file)?;
        // The age of a recording is that of its files.
        if let Some(time) = UNIX_EPOCH.checked_add(Duration::from_secs(entry.header().mtime()?)) {
            file.set_modified(time)?;
        }
        file.sync_all()?;
        sync_folder(&path)?;
    }
    if !has_key {
        return Err(wrong("it contains no key"));
    }
    own(folder)?;
    fs::rename(folder.path().join(UNNAMED_KEY), folder.key())?;
    sync_folder(&folder.key())
}

/// Gives the files of a folder to its owner.
fn own(folder: &Folder) -> io::Result<()> {
    let content = Content::of(folder)?;
    let names = content
        .names
        .iter()
        .chain(&content.folders)
        .map(PathBuf::as_path);
    let mut names = names.chain([Path::new("lock")]);
    names.try_for_each(|name| copy_owner(folder.path(), &folder.path().join(name)))
}

fn at(path: &Path) -> impl Fn(io::Error) -> Failure {
    let path = path.display().to_string();
    move |error| {
        let kind = kind_of(&error, Kind::Configuration);
        Failure::new(kind, format!("{path}: {error}"))
    }
}
