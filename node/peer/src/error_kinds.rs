//! The kind of failure that each error is, and with it the exit code of the command that it ends.

use crate::{
    config::{ConfigError, uri::WrongStream},
    driver::{StartError, Stopped},
    storage::{
        data::{FolderError, KeyError, PrivateFileError, StoreError, genesis::GenesisFileError},
        journal::JournalError,
    },
};
use hamlet_base::error::{
    Kind::{self, *},
    kind_of, kinds,
};

kinds! {
    ConfigError => |_| Configuration,
    Stopped => |_| Unreachable,
    WrongStream => |_| Refused,
    PrivateFileError => private_file,
    JournalError => journal,
    FolderError => |error| match error {
        FolderError::InUse(_) => InUse,
        FolderError::Missing(_) => Configuration,
        FolderError::Io { error, .. } => kind_of(error, Configuration),
    },
    GenesisFileError => |error| match error {
        GenesisFileError::Read { error, .. } => kind_of(error, Configuration),
        GenesisFileError::Mistake(_) => Configuration,
    },
    KeyError => |error| match error {
        KeyError::File(error) => private_file(error),
        KeyError::NotAKey { .. } | KeyError::Random(_) => Configuration,
    },
    StoreError => |error| match error {
        StoreError::Disk { .. } => Disk,
        StoreError::Damaged { .. } | StoreError::Io { .. } => Configuration,
    },
    StartError => |error| match error {
        StartError::NotAFounder { .. } | StartError::NoCluster { .. } => Configuration,
        StartError::Journal(error) => journal(error),
        StartError::Thread(_) => Failed,
        StartError::Transport(error) => error.kind(),
    },
}

fn private_file(error: &PrivateFileError) -> Kind {
    match error {
        PrivateFileError::Io { error, .. } => kind_of(error, Configuration),
        PrivateFileError::Exposed { .. } | PrivateFileError::Foreign { .. } => Configuration,
    }
}

fn journal(error: &JournalError) -> Kind {
    match error {
        JournalError::InUse { .. } => InUse,
        JournalError::Damaged { .. } | JournalError::Start(_) => Configuration,
        JournalError::Disk { .. } => Disk,
        JournalError::Io { .. } => Failed,
    }
}
