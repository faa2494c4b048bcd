//! What a peer needs to be admitted to its network.

use hamlet_base::error::{Failure, Kind};
use hamlet_overlay::{
    base::identity::{Ed25519Signer, Ed25519Verifier, PeerId, Signer},
    network::{
        admission::{Admission, Credential},
        genesis::Network,
    },
};
use hamlet_peer::storage::data::Invitation;
use std::sync::Arc;
use tracing::info;

/// The peer's credential for the network. Does the proof of work now, if the network wants one.
pub(super) async fn credential(
    network: &Network,
    me: PeerId,
    invitation: Option<Invitation>,
) -> Result<Credential, Failure> {
    let founder = network.cluster_of(me).is_some();
    match (&network.genesis().admission, invitation) {
        (_, Some(invitation)) => {
            let credential = invitation.into();
            let admitted = network.admitted();
            let needs_it = matches!(admitted.policy, Admission::Invitation { .. });
            match needs_it && !admitted.admits(me, &credential, &Ed25519Verifier) {
                true => Err(Failure::new(
                    Kind::Configuration,
                    format!(
                        "the invitation was made for another key or network. Ask a publisher of its genesis to run `hamlet invite {me}` with its --folder, \
                         then set invitation = \"…\" in hamlet.toml"
                    ),
                )),
                false => Ok(credential),
            }
        }
        (Admission::Invitation { .. }, None) if !founder => {
            let added = match network.owner() {
                Some(_) => {
                    ". A publisher that the owner has added needs one too, to fetch the roster that lists it"
                }
                None => "",
            };
            Err(Failure::new(
                Kind::Configuration,
                format!(
                    "this network admits invited peers only. Ask a publisher of its genesis to run `hamlet invite {me}` with its --folder, then set \
                     invitation = \"…\" in hamlet.toml (in a program: `Builder::invitation`){added}"
                ),
            ))
        }
        (&Admission::Work { bits }, None) if !founder => {
            info!(
                bits,
                "doing the proof of work that this network asks of new peers"
            );
            let id = network.id();
            // Dropping this future stops the work.
            let wanted = Arc::new(());
            let alive = Arc::downgrade(&wanted);
            let work = move || Credential::work(id, me, bits, || alive.strong_count() > 0);
            let work = tokio::task::spawn_blocking(work).await;
            drop(wanted);
            work.ok()
                .flatten()
                .ok_or_else(|| Failure::new(Kind::Failed, "the proof of work was not completed"))
        }
        _ => Ok(Credential::Key),
    }
}

/// Whether a peer may only watch, without a place in a cluster.
pub(super) fn may_only_watch(network: &Network, me: PeerId) -> Result<(), Failure> {
    let genesis = network.genesis();
    let publishes = genesis.publishers.iter().any(|one| one.stream == me);
    let problem = match genesis.admission {
        Admission::Closed => {
            "peers cannot join this network by themselves, so it serves its members only"
        }
        _ if publishes => "this peer is a publisher, and its cluster has to relay its stream",
        _ => return Ok(()),
    };
    Err(Failure::new(
        Kind::Configuration,
        format!("{problem}: leave out --watch-only, and watch_only in hamlet.toml"),
    ))
}

/// An invitation to this network for the owner of `key`.
pub fn invite(
    network: &Network,
    signer: &Ed25519Signer,
    key: PeerId,
) -> Result<Invitation, Failure> {
    let problem = match (&network.genesis().admission, Credential::invite(network.id(), signer, key)) {
        (Admission::Invitation { by: inviting }, Credential::Invitation { by, signature }) if inviting.contains(&by) => {
            return Ok(Invitation { by, signature });
        }
        (Admission::Invitation { by }, _) => {
            let inviting: Vec<String> = by.iter().map(PeerId::to_string).collect();
            format!("peer {} may not invite; these peers may: {}", signer.id(), inviting.join(", "))
        }
        (Admission::Closed, _) => "peers cannot join this network by themselves; operators add them with `hamlet member add`".to_owned(),
        (Admission::Open | Admission::Listed { .. } | Admission::Work { .. }, _) => {
            "this network admits peers without an invitation: run `hamlet node --join CONTACT` on the new one".to_owned()
        }
    };
    Err(Failure::new(Kind::Configuration, problem))
}
