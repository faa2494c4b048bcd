//! The files of learning tasks, from which a node goes on after a restart or a crash.
//!
//! Each task has a folder of its own in `learning` in the data folder: the task, how this peer takes part, and its models.
//! Rows are never copied: the peer reads them from the user's file again.
//!
//! `hamlet learn join` writes the folder, and the running node takes part once all fits. So nobody who merely reaches the
//! node over HTTP can make it read a file.

use hamlet_base::{
    error::{Failure, Kind, kind_of},
    os::{
        disk,
        permissions::{copy_owner, create_private_folder},
    },
};
use hamlet_consensus::wire;
use hamlet_gossip_learning::peer::Learned;
use hamlet_live_learning::participant::Floor;
use hamlet_overlay::base::hash::Hash;
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// How this peer takes part in a task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// The file with its rows; without one it passes models on.
    pub data: Option<PathBuf>,
    /// How it protects them.
    #[serde(flatten)]
    pub floor: Floor,
}

/// The folder of one task.
#[derive(Clone, Debug)]
pub struct Store(PathBuf);

/// The first bytes of a file with models; the last is the format.
const MAGIC: &[u8; 8] = b"HAMPEER\x01";

impl Store {
    /// That of a task of this name, in the data folder `folder`.
    pub fn of(folder: &Path, task: Hash) -> Store {
        Store(all(folder).join(&task.to_string()[..16]))
    }

    /// The stores of all tasks that the peer takes part in.
    ///
    /// # Errors
    /// When the folder cannot be read.
    pub fn list(folder: &Path) -> Result<Vec<Store>, Failure> {
        let entries = match fs::read_dir(all(folder)) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(failure(&all(folder), &error)),
        };
        let paths = entries.filter_map(|entry| Some(entry.ok()?.path()));
        let mut stores: Vec<Store> = paths
            .filter(|path| path.join(PART).exists())
            .map(Store)
            .collect();
        stores.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(stores)
    }

    /// The text of the task, and how the peer takes part.
    ///
    /// # Errors
    /// When a file is missing or damaged.
    pub fn read(&self) -> Result<(Vec<u8>, Part), Failure> {
        self.read_part(PART)
    }

    fn read_part(&self, name: &str) -> Result<(Vec<u8>, Part), Failure> {
        let read = |name: &str| {
            let path = self.0.join(name);
            fs::read(&path).map_err(|error| failure(&path, &error))
        };
        let part = read(name)?;
        let part = serde_json::from_slice(&part).map_err(|error| {
            let place = self.0.join(name);
            Failure::new(Kind::Configuration, format!("{}: {error}", place.display()))
        })?;
        Ok((read(TASK)?, part))
    }

    /// Writes a task, and how the peer is to take part in it. That counts once it is [accepted](Store::accept).
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn offer(&self, task: &str, part: &Part) -> Result<(), Failure> {
        let made = create_private_folder(&self.0);
        made.map_err(|error| failure(&self.0, &error))?;
        self.write(TASK, task.as_bytes())?;
        self.write(OFFER, &serde_json::to_vec_pretty(part).unwrap_or_default())?;
        self.hand_over();
        Ok(())
    }

    /// The task and the part that were offered.
    ///
    /// # Errors
    /// When there is no offer.
    pub fn offered(&self) -> Result<(Vec<u8>, Part), Failure> {
        self.read_part(OFFER)
    }

    /// Lets the offer count from now on, restarts included.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn accept(&self) -> Result<(), Failure> {
        let renamed = fs::rename(self.0.join(OFFER), self.0.join(PART));
        renamed.map_err(|error| failure(&self.0, &error))
    }

    /// Forgets the offer, and the folder if the peer takes no part yet.
    pub fn decline(&self) {
        // Files that stay behind do not count.
        let _ = match self.0.join(PART).exists() {
            true => fs::remove_file(self.0.join(OFFER)),
            false => fs::remove_dir_all(&self.0),
        };
    }

    /// Gives what was written to the owner of the data folder: the command may run as somebody else than the node.
    fn hand_over(&self) {
        let Some(all) = self.0.parent() else { return };
        let Some(data) = all.parent() else { return };
        for path in [all, &self.0, &self.0.join(TASK), &self.0.join(OFFER)] {
            // Not every task has both files.
            let _ = copy_owner(data, path);
        }
    }

    /// The models of the last run, if there are any that can be read.
    pub fn models(&self) -> Option<Learned> {
        let bytes = fs::read(self.0.join(MODELS)).ok()?;
        wire::decode_vouched(bytes.strip_prefix(MAGIC)?).ok()
    }

    /// Keeps the models.
    ///
    /// # Errors
    /// When the disk refuses; then the older ones are still there.
    pub fn keep(&self, learned: &Learned) -> Result<(), Failure> {
        self.write(MODELS, &[&MAGIC[..], &wire::encode(learned)].concat())
    }

    /// Removes everything.
    ///
    /// # Errors
    /// When the disk refuses.
    pub fn remove(&self) -> Result<(), Failure> {
        fs::remove_dir_all(&self.0).map_err(|error| failure(&self.0, &error))
    }

    /// Writes a file so that a crash leaves either the old one or the new one.
    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), Failure> {
        let path = self.0.join(name);
        disk::replace(&path, bytes).map_err(|error| failure(&path, &error))
    }
}

const TASK: &str = "task.toml";
const PART: &str = "part.json";
const OFFER: &str = "offer.json";
const MODELS: &str = "models";

fn all(folder: &Path) -> PathBuf {
    folder.join("learning")
}

fn failure(path: &Path, error: &io::Error) -> Failure {
    let text = format!("{}: {error}", path.display());
    Failure::new(kind_of(error, Kind::Failed), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_kept_comes_back_and_damage_is_no_model() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::of(folder.path(), Hash([7; 32]));
        assert!(Store::list(folder.path()).unwrap().is_empty());
        let part = Part {
            data: Some("/rows.csv".into()),
            floor: Floor::default(),
        };
        store.offer("the task", &part).unwrap();
        assert!(Store::list(folder.path()).unwrap().is_empty());
        assert_eq!(store.offered().unwrap().1, part);
        store.accept().unwrap();
        store.decline();
        let learned = Learned {
            local: (vec![1.0, 2.0], 3),
            global: (vec![4.0, 5.0], 6),
        };
        assert_eq!(store.models(), None);
        store.keep(&learned).unwrap();
        let [found] = &Store::list(folder.path()).unwrap()[..] else {
            panic!("one task was begun");
        };
        assert_eq!(found.read().unwrap(), (b"the task".to_vec(), part));
        assert_eq!(found.models(), Some(learned));
        fs::write(store.0.join(MODELS), b"HAMPEER\x01half").unwrap();
        assert_eq!(store.models(), None);
        store.remove().unwrap();
        assert!(Store::list(folder.path()).unwrap().is_empty());
    }
}
