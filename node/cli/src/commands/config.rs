//! `hamlet config`

use super::{folder::FolderArguments, live, output};
use clap::Subcommand;
use hamlet_base::error::Failure;
use hamlet_peer::config::{ConfigFile, EXAMPLE};
use std::path::PathBuf;

/// Check a configuration file, or print an example
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// Check a configuration file; a mistake is reported with its line and how to fix it
    ///
    /// Also checks that the network has the streams in `play`, if there is a genesis in the data folder.
    Check {
        /// File to check [default: hamlet.toml in the data folder]
        path: Option<PathBuf>,
        #[command(flatten)]
        folder: FolderArguments,
    },
    /// Print an example with every setting, explained, and its default
    Example,
}

pub(super) fn run(command: &Command) -> Result<(), Failure> {
    match command {
        Command::Example => output::print(EXAMPLE),
        Command::Check { path, folder } => {
            let path = path.clone().unwrap_or_else(|| folder.config_path());
            let warnings = live::file::check(&path)?;
            let config = ConfigFile::read(&path)?;
            let data = folder.folder();
            if data.genesis().exists() {
                let network = data.network()?;
                for uri in &config.play {
                    uri.check(&network)?;
                }
            }
            let warnings: String = warnings
                .iter()
                .map(|it| format!("warning: {it}\n"))
                .collect();
            output::print(&format!("{}: no mistakes\n{warnings}", path.display()))
        }
    }
}
