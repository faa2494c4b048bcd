//! `hamlet folder`

use super::{folder::FolderArguments, output};
use crate::{
    error::{Failure, Kind, kind_of},
    os::permissions::{copy_owner, open_private},
    storage::data::{Folder, SecretKey, sync_folder},
};
use clap::{Args, Subcommand};
use std::{
    ffi::{OsStr, OsString},
    fs::{self, File, OpenOptions},
    io::{self, ErrorKind},
    path::{Component, Path, PathBuf},
};
use tar::{Archive, Builder, EntryType};

/// Files that belong to the running node, not to the peer.
const OF_THE_PROCESS: [&str; 2] = ["lock", "control.json"];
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
/// A peer must never run in two places, nor from an old copy of its folder. So move it: `export` puts the whole data folder into one file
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
    let names = names(folder).map_err(at(folder.path()))?;
    if names.last().is_none_or(|name| name != KEY) {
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
    for name in names.iter().filter(|name| *name != KEY) {
        let path = folder.path().join(name);
        fs::remove_file(&path).map_err(at(&path))?;
    }
    // Other files in the folder stay there.
    let _ =
        fs::remove_file(folder.path().join("lock")).and_then(|()| fs::remove_dir(folder.path()));
    let file = to.display();
    output::print(&format!(
        "peer     {peer}\nmoved to {file}\nnext     hamlet folder import {file} --folder FOLDER\n"
    ))
}

/// The files to move; the key comes last.
fn names(folder: &Folder) -> io::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder.path())? {
        let entry = entry?;
        let name = entry.file_name();
        if entry.file_type()?.is_file() && OF_THE_PROCESS.iter().all(|one| name != *one) {
            names.push(name);
        }
    }
    names.sort_by_key(|name| (name == KEY, name.clone()));
    Ok(names)
}

fn pack(folder: &Folder, names: &[OsString], to: &Path) -> io::Result<()> {
    let mut archive = Builder::new(open_private(
        OpenOptions::new().write(true).create_new(true),
        to,
    )?);
    // Databases have holes, which would make entries of a kind of their own.
    archive.sparse(false);
    for name in names {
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
    unpack(archive, folder).map_err(|error| {
        // Without a key there is no peer, and the file can be tried again.
        let _ = fs::remove_file(folder.path().join(UNNAMED_KEY));
        match error.kind() {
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
    let path = folder.path().display();
    output::print(&format!(
        "peer     {peer}\nrun      hamlet node --folder {path}\n"
    ))
}

fn unpack(archive: File, folder: &Folder) -> io::Result<()> {
    let wrong = |what: &str| io::Error::new(ErrorKind::InvalidData, what);
    let mut archive = Archive::new(archive);
    let mut has_key = false;
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let parts: Vec<Component<'_>> = path.components().collect();
        let [Component::Normal(name)] = parts[..] else {
            return Err(wrong("it contains subfolders"));
        };
        if entry.header().entry_type() != EntryType::Regular || has_key {
            return Err(wrong("it contains other things than the files of a peer"));
        }
        has_key = name == KEY;
        let name = if has_key {
            OsStr::new(UNNAMED_KEY)
        } else {
            name
        };
        let path = folder.path().join(name);
        let mut file = open_private(
            OpenOptions::new().write(true).create(true).truncate(true),
            &path,
        )?;
        io::copy(&mut entry, &mut file)?;
        file.sync_all()?;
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
    fs::read_dir(folder.path())?.try_for_each(|entry| copy_owner(folder.path(), &entry?.path()))
}

fn at(path: &Path) -> impl Fn(io::Error) -> Failure {
    let path = path.display().to_string();
    move |error| {
        let kind = kind_of(&error, Kind::Configuration);
        Failure::new(kind, format!("{path}: {error}"))
    }
}
