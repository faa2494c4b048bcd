//! `hamlet invite`

use super::{folder::FolderArguments, output};
use clap::Args;
use hamlet_node::{
    data::{Invitation, SecretKey},
    failure::{Failure, Kind},
};
use hamlet_overlay::{
    base::identity::{Ed25519Signer, PeerId, Signer},
    network::admission::{Admission, Credential},
};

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
    let wrong = |text: String| Failure::new(Kind::Configuration, text);
    match &network.genesis().admission {
        Admission::Invitation { by } if by.contains(&signer.id()) => {}
        Admission::Invitation { by } => {
            let inviting: Vec<String> = by.iter().map(PeerId::to_string).collect();
            return Err(wrong(format!(
                "peer {} may not invite; these peers may: {}",
                signer.id(),
                inviting.join(", ")
            )));
        }
        Admission::Closed => {
            return Err(wrong(
                "peers cannot join this network by themselves; operators add them with `hamlet member add`"
                    .to_owned(),
            ));
        }
        Admission::Open | Admission::Listed { .. } | Admission::Work { .. } => {
            return Err(wrong(
                "this network admits peers without an invitation: run `hamlet node --join CONTACT` on the new one".to_owned(),
            ));
        }
    }
    let credential = Credential::invite(network.id(), &signer, arguments.key);
    let Credential::Invitation { by, signature } = credential else {
        return Ok(());
    };
    output::print(&format!("{}\n", Invitation { by, signature }))
}
