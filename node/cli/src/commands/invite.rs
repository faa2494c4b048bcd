//! `hamlet invite`

use super::{folder::FolderArguments, output};
use clap::Args;
use hamlet_base::error::Failure;
use hamlet_overlay::base::identity::{Ed25519Signer, PeerId};
use hamlet_peer::storage::data::SecretKey;
use hamlet_runtime::admission::invite;

/// Invite a peer to the network
///
/// Prints an invitation, which the invited peer sets as `invitation` in its hamlet.toml. It is valid for that peer's key only, and cannot
/// be revoked. Only the publishers in the genesis can invite, in networks created with --admit invited.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    /// Public key of the invited peer, which `hamlet keygen --show` prints there
    key: PeerId,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let folder = arguments.folder.folder();
    let network = folder.network()?;
    let signer = Ed25519Signer::from_secret(&SecretKey::read(&folder.key())?.secret());
    let in_folder = |it: Failure| {
        Failure::new(
            it.kind,
            format!("{}: {}", folder.path().display(), it.error),
        )
    };
    let invitation = invite(&network, &signer, arguments.key).map_err(in_folder)?;
    output::print(&format!("{invitation}\n"))
}
