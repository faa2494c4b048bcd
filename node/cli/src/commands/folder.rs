//! The data folder that a command works on, and the node that runs there.

use super::{logs, output};
use crate::client::{Client, RetryingClient};
use clap::Args;
use hamlet_base::{error::Failure, os::folders};
use hamlet_peer::{
    config::{ConfigFile, LogSettings, Overrides, Settings},
    storage::data::Folder,
};
use serde::Serialize;
use std::{path::PathBuf, time::Duration};

#[derive(Args, Clone, Debug)]
pub(super) struct FolderArguments {
    /// The peer's data folder: key, genesis, configuration and state [default: hamlet in ~/.local/share, ~/Library/Application Support or %LOCALAPPDATA%]
    #[arg(long, short, env = "HAMLET_FOLDER", value_name = "FOLDER")]
    folder: Option<PathBuf>,
    /// Configuration file [default: hamlet.toml in the data folder]
    #[arg(long, env = "HAMLET_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
}

/// The arguments of commands that ask a running node.
#[derive(Args, Clone, Debug)]
pub(super) struct NodeArguments {
    /// Write the result as JSON: to this file, or to standard output if no file is named
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-")]
    pub json: Option<PathBuf>,
    #[command(flatten)]
    pub folder: FolderArguments,
}

impl NodeArguments {
    /// Begins to log, and connects to the node that runs in the folder.
    pub(super) async fn connect(&self, log: &LogSettings) -> Result<Client, Failure> {
        logs::begin(log, &self.folder.config()?);
        Client::of(&self.folder.folder()).await
    }

    /// Writes the result as JSON if that is wanted, otherwise as text for people.
    pub(super) fn write(
        &self,
        result: &impl Serialize,
        text: impl FnOnce() -> String,
    ) -> Result<(), Failure> {
        match &self.json {
            Some(path) => output::json(path, result),
            None => output::print(&text()),
        }
    }
}

impl FolderArguments {
    /// Begins to log, and makes a client for topics that asks again for so long.
    pub(super) fn topics(
        &self,
        log: &LogSettings,
        timeout: Duration,
    ) -> Result<RetryingClient, Failure> {
        logs::begin(log, &self.config()?);
        Ok(RetryingClient {
            folder: self.folder(),
            timeout,
        })
    }

    pub(super) fn folder(&self) -> Folder {
        Folder::at(self.folder.clone().unwrap_or_else(folders::data))
    }

    /// The configuration in the file that was named, or in the data folder's, if it has one.
    pub(super) fn config(&self) -> Result<ConfigFile, Failure> {
        let own = self.folder().config();
        match &self.config {
            Some(path) => Ok(ConfigFile::read(path)?),
            None if own.exists() => Ok(ConfigFile::read(&own)?),
            None => Ok(ConfigFile::default()),
        }
    }

    pub(super) fn config_path(&self) -> PathBuf {
        let own = || self.folder().config();
        self.config.clone().unwrap_or_else(own)
    }

    /// The settings of a node that the command itself runs. Players need not find it, so it takes any free port.
    pub(super) fn own_node_settings(&self, file: ConfigFile) -> Settings {
        let mut settings = Settings::resolve(&Overrides::default(), file);
        settings.http.set_port(0);
        settings
    }
}
