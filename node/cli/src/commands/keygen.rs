//! `hamlet keygen`

use super::{folder::FolderArguments, output};
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_peer::storage::data::SecretKey;
use std::path::PathBuf;

/// Create a secret key and print its public key
///
/// Only you can read the key file, and it is never overwritten. Give the public key to whoever creates the network (`hamlet network new
/// --founder KEY@MULTIADDRESS`) or invites you (`hamlet invite KEY`).
#[derive(Args, Debug)]
pub(super) struct Arguments {
    /// File for the secret key [default: key in the data folder]
    path: Option<PathBuf>,
    /// Print the public key of an existing key file instead
    #[arg(long)]
    show: bool,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let folder = arguments.folder.folder();
    let path = arguments.path.clone().unwrap_or_else(|| folder.key());
    let key = match arguments.show {
        true => SecretKey::read(&path)?,
        false => {
            if arguments.path.is_none() {
                folder.create()?;
            }
            let key = SecretKey::generate()?;
            key.write(&path)?;
            key
        }
    };
    output::print(&format!("{}\n", key.id()))
}
