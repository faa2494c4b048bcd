//! The folder of one peer, and the lock that keeps two processes from running it at once.

use super::{
    KeyError, PrivateFileError, SecretKey, Store, StoreError,
    genesis::{self, GenesisFileError},
    key::unused,
    private::read_private,
};
use hamlet_base::os::{
    disk::{sync_folder, write_synced},
    permissions::{self, create_private_folder},
};
use hamlet_overlay::{
    base::hash::{Hash, hex},
    network::genesis::Network,
};
use std::{
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
};
use tracing::{info, warn};

/// The files that tell of a channel and its viewers, and that earlier releases did not create private.
const RECORDS: [&str; 3] = ["chat.json", "picture", "profile.json"];

/// The data folder of one peer.
#[derive(Clone, Debug)]
pub struct Folder(PathBuf);

/// Held while this process runs the peer of a folder.
#[derive(Debug)]
pub struct Lock {
    folder: Folder,
    // Closing the file releases the lock.
    _file: File,
}

/// A data folder that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    /// It is not there.
    #[error(
        "{}: there is no such data folder; make a network with `hamlet network new`, or name another folder with --folder", .0.display()
    )]
    Missing(PathBuf),
    /// Another process runs its peer.
    #[error(
        "{}: another process, or another node in this one, runs the peer of this folder; stop it first, or use another folder", .0.display()
    )]
    InUse(PathBuf),
    /// The system refuses.
    #[error("{}: {error}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
}

impl Folder {
    /// The folders within it. Others are not Hamlet's.
    pub const SUBFOLDERS: [&str; 3] = ["acme", "learning", "video"];

    /// The folder at this path, which need not be there yet.
    pub fn at(path: impl Into<PathBuf>) -> Folder {
        Folder(path.into())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Makes the folder, for its owner alone.
    pub fn create(&self) -> Result<(), FolderError> {
        create_private_folder(&self.0)
            .and_then(|()| sync_folder(&self.0))
            .map_err(|error| FolderError::Io {
                path: self.0.clone(),
                error,
            })
    }

    /// The secret key's file.
    pub fn key(&self) -> PathBuf {
        self.0.join("key")
    }

    /// A file that exists while the key has never been used.
    pub fn unused(&self) -> PathBuf {
        unused(&self.key())
    }

    /// A file that exists while the key has signed nothing in the agreement of this network: [`Folder::unused`], or the journal of
    /// a network that this one follows.
    pub fn unused_in(&self, network: &Network) -> PathBuf {
        let followed = network.genesis().follows.iter();
        let mut journals = followed.map(|followed| self.agreement(*followed));
        let journal = journals.find(|journal| journal.exists());
        journal.unwrap_or_else(|| self.unused())
    }

    pub fn genesis(&self) -> PathBuf {
        self.0.join("genesis.toml")
    }

    /// Puts the genesis of a network that follows this one in its place. The old one stays beside it.
    ///
    /// # Errors
    /// If the system refuses; then nothing has changed.
    pub fn follow(&self, old: &Network, new: &Network) -> Result<(), FolderError> {
        let path = self.genesis();
        let kept = self.followed_genesis(old.id());
        let next = self.0.join("genesis.toml.new");
        let written = fs::copy(&path, kept)
            .and_then(|_| genesis::is_private(&path).map_err(io::Error::other))
            .and_then(|is_private| {
                write_synced(&next, genesis::to_marked_text(new, is_private).as_bytes())
            })
            .and_then(|()| fs::rename(&next, &path))
            .and_then(|()| sync_folder(&path));
        written.map_err(|error| FolderError::Io { path, error })
    }

    fn followed_genesis(&self, network: Hash) -> PathBuf {
        self.0
            .join(format!("genesis-{}.toml", hex(&network.0[..4])))
    }

    /// The configuration.
    pub fn config(&self) -> PathBuf {
        self.0.join("hamlet.toml")
    }

    /// The running node's address and token.
    pub fn control(&self) -> PathBuf {
        self.0.join("control.json")
    }

    /// The journal of agreement in this network.
    pub fn agreement(&self, network: Hash) -> PathBuf {
        let name = hex(&network.0[..4]);
        self.0.join(format!("agreement-{name}.redb"))
    }

    /// The records of a network's topics.
    pub fn topics(&self, network: Hash) -> PathBuf {
        self.0.join(format!("topics-{}.redb", hex(&network.0[..4])))
    }

    /// The token for requests over the network.
    pub fn token(&self) -> PathBuf {
        self.0.join("token")
    }

    /// Which links were revoked.
    pub fn revoked_links(&self) -> PathBuf {
        self.0.join("taken-back")
    }

    /// The title and the keys of `hamlet live`.
    pub fn channel(&self) -> PathBuf {
        self.0.join("channel.json")
    }

    /// The links of a private channel.
    pub fn links(&self) -> PathBuf {
        self.0.join("links.json")
    }

    /// The keys of the other sources that have a private channel.
    pub fn private_sources(&self) -> PathBuf {
        self.0.join("private-sources.json")
    }

    /// The command that runs its peer.
    pub fn command(&self) -> String {
        let verb = if self.channel().exists() {
            "live"
        } else {
            "node"
        };
        format!("hamlet {verb} --folder {}", self.0.display())
    }

    /// The bans and the slow mode of its chat.
    pub fn chat(&self) -> PathBuf {
        self.0.join("chat.json")
    }

    /// The stored segments of a network's stream. They stay where a network that it follows has put those of that publisher. It blocks.
    pub fn video(&self, network: &Network, stream: u16) -> PathBuf {
        let at = |network: Hash, stream: usize| {
            self.0
                .join(format!("video/{}-{stream}", hex(&network.0[..4])))
        };
        let own = at(network.id(), stream.into());
        let earlier = network.genesis().follows.iter().filter_map(|&followed| {
            let source = network.publishers().get(usize::from(stream))?.stream;
            let old = genesis::read(&self.followed_genesis(followed)).ok()?;
            let stream = old.publishers().iter().position(|it| it.stream == source)?;
            Some(at(followed, stream))
        });
        let mut paths = std::iter::once(own.clone()).chain(earlier);
        paths.find(|it| it.exists()).unwrap_or(own)
    }

    /// Reads the file that the running node wrote to [`Folder::control`].
    pub fn read_control(&self) -> Result<String, PrivateFileError> {
        read_private(&self.control())
    }

    /// Locks the folder for this process, and makes it private if it has a peer.
    pub fn lock(&self) -> Result<Lock, FolderError> {
        if !self.0.is_dir() {
            return Err(FolderError::Missing(self.0.clone()));
        }
        let path = self.0.join("lock");
        let failed = |error| FolderError::Io {
            path: path.clone(),
            error,
        };
        let is_new = !path.exists();
        let file = permissions::open_private(
            File::options().create(true).truncate(false).write(true),
            &path,
        );
        let file = file.map_err(failed)?;
        // A service has to open it after a command of root. Nobody else may give a file away.
        let _ = is_new.then(|| permissions::copy_owner(&self.0, &path));
        match file.try_lock() {
            Ok(()) => {
                if self.key().exists() {
                    self.restrict();
                }
                Ok(Lock {
                    folder: self.clone(),
                    _file: file,
                })
            }
            Err(TryLockError::WouldBlock) => Err(FolderError::InUse(self.0.clone())),
            Err(TryLockError::Error(error)) => Err(failed(error)),
        }
    }

    /// Hamlet creates its files private. But the folder may have been made by hand, or filled by a backup program or an earlier release.
    /// One that others need, such as a home folder or `/tmp`, stays as it is; then only what Hamlet keeps in it is restricted.
    fn restrict(&self) {
        let (mut own, mut is_shared) =
            (Vec::new(), permissions::is_shared(&self.0).unwrap_or(true));
        for entry in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            let (name, path) = (entry.file_name(), entry.path());
            let is_database = path.extension().is_some_and(|it| it == "redb");
            let mut names = Folder::SUBFOLDERS.iter().chain(&RECORDS);
            if is_database || names.any(|it| name == *it) {
                own.push(path);
            } else {
                is_shared |= path.is_dir() && name != "lost+found";
            }
        }
        // It may be another user's, as a container's volume can be.
        match (!is_shared).then(|| permissions::restrict(&self.0)) {
            Some(Ok(true)) => info!("{} is private now", self.0.display()),
            Some(Ok(false)) => {}
            Some(Err(_)) | None => {
                for path in own {
                    if let Err(error) = permissions::restrict(&path) {
                        warn!(
                            "{}: other users may be able to read it: {error}; choose a --folder on a drive with permissions",
                            path.display()
                        );
                    }
                }
            }
        }
    }

    /// The network of the genesis in this folder.
    pub fn network(&self) -> Result<Network, GenesisFileError> {
        genesis::read(&self.genesis())
    }
}

impl Lock {
    /// The folder that is locked.
    pub fn folder(&self) -> &Folder {
        &self.folder
    }

    /// The peer's secret key.
    ///
    /// # Errors
    /// If the file cannot be read, is exposed, or is no key.
    pub fn key(&self) -> Result<SecretKey, KeyError> {
        SecretKey::read(&self.folder.key())
    }

    /// The segment numbers that the peer may have used as a source.
    pub fn store(&self) -> Result<Store, StoreError> {
        Store::open(&self.folder.0.join("state.redb"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_held_by_one_at_a_time() {
        let folder = tempfile::tempdir().unwrap();
        let folder = Folder::at(folder.path().join("peer"));
        assert!(matches!(folder.lock(), Err(FolderError::Missing(_))));
        folder.create().unwrap();
        let lock = folder.lock().unwrap();
        let error = folder.lock().unwrap_err();
        assert!(error.to_string().contains("another process"), "{error}");
        drop(lock);
        folder.lock().unwrap();
    }

    #[test]
    #[cfg(unix)]
    fn a_peers_folder_becomes_private_unless_others_need_it() {
        use std::os::unix::fs::PermissionsExt;
        for (mode, others, wanted) in [
            (0o755, &["key", "lost+found/"][..], [0o700, 0o755, 0o755]),
            (0o755, &["key", "photos/"], [0o755, 0o700, 0o700]),
            (0o1777, &["key"], [0o1777, 0o700, 0o700]),
            (0o755, &[], [0o755; 3]),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let at = |name| folder.path().join(name);
            let set = |name, mode| fs::set_permissions(at(name), PermissionsExt::from_mode(mode));
            for &name in ["video/", "state.redb"].iter().chain(others) {
                match name.ends_with('/') {
                    true => fs::create_dir(at(name)).unwrap(),
                    false => fs::write(at(name), "").unwrap(),
                }
                set(name, 0o755).unwrap();
            }
            set("", mode).unwrap();
            Folder::at(folder.path()).lock().unwrap();
            let mode = |name| fs::metadata(at(name)).unwrap().permissions().mode() & 0o7777;
            assert_eq!(["", "video", "state.redb"].map(mode), wanted, "{others:?}");
            assert!(others.iter().all(|it| mode(it) == 0o755));
        }
    }
}
