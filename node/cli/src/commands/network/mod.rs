//! `hamlet network`

mod amend;
mod arguments;
mod create;
mod recover;

use arguments::{Init, New, Recover};
use clap::Subcommand;
use hamlet_base::error::Failure;
use hamlet_peer::config::LogSettings;

/// Create a network, or change its publishers, rates and bans
#[derive(Subcommand, Debug)]
pub(super) enum Command {
    New(Box<New>),
    Init(Init),
    #[command(flatten)]
    Amend(amend::Command),
    Recover(Recover),
}

pub(super) async fn run(log: &LogSettings, command: &Command) -> Result<(), Failure> {
    match command {
        Command::New(new) => new.run(),
        Command::Init(init) => init.run(),
        Command::Amend(command) => amend::run(log, command).await,
        Command::Recover(recover) => recover.run(log).await,
    }
}
