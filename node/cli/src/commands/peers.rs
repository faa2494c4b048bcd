//! `hamlet peers`

use super::folder::NodeArguments;
use clap::Args;
use hamlet_base::{error::Failure, text::printable};
use hamlet_peer::config::LogSettings;
use hamlet_runtime::routes::peers::KnownPeer;
use hamlet_transport::{Route, Way};
use std::fmt::Write;

/// List the peers that a node knows: those in its own cluster and in the neighbouring ones, and all that it exchanges video with.
/// It says why a peer is a partner and how many shards of each segment a parent sends or a child gets
#[derive(Args, Debug)]
pub(super) struct Arguments {
    #[command(flatten)]
    node: NodeArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let peers = arguments.node.connect(log).await?.peers().await?;
    arguments.node.write(&peers, || match peers.is_empty() {
        true => "no other peers are known\n".to_owned(),
        false => text(&peers),
    })
}

/// How a link was made.
fn made(route: &Route) -> String {
    let through = route.through.as_deref().unwrap_or("another peer");
    match route.way {
        Way::Dialled => format!("connected: dialled at {}", route.address),
        Way::Accepted => format!("connected: it dialled from {}", route.address),
        Way::Punched => format!("connected: both dialled at once, {}", route.address),
        Way::Relayed => format!("connected through {through}"),
    }
}

/// Members of the own cluster first, then the others by cluster.
fn text(peers: &[KnownPeer]) -> String {
    let mut peers: Vec<&KnownPeer> = peers.iter().collect();
    peers.sort_by_key(|peer| (!peer.fellow, peer.cluster.is_none(), peer.cluster));
    let mut text = String::new();
    for peer in peers {
        let place = match (peer.cluster, peer.fellow) {
            (Some(cluster), true) => format!("cluster {cluster} (own)"),
            (Some(cluster), false) => format!("cluster {cluster}"),
            (None, _) => "no cluster known".to_owned(),
        };
        let link = match peer.connected {
            Some(true) => match &peer.route {
                Some(route) => made(route),
                None => "connected".to_owned(),
            },
            Some(false) => match peer.addresses.first() {
                Some(address) => format!("not reachable at {}", printable(address)),
                None => "not reachable".to_owned(),
            },
            None => "no connection needed".to_owned(),
        };
        // Writing into memory does not fail.
        let _ = write!(text, "{}  {place:<22} {link}", peer.peer);
        if peer.refused > 0 {
            let _ = write!(text, ", {} of its messages rejected", peer.refused);
        }
        if let Some(why) = peer.partner {
            let _ = write!(text, "; partner: {why}");
        }
        for (role, shards) in [("parent", peer.parent_shards), ("child", peer.child_shards)] {
            if shards > 0 {
                let _ = write!(text, "; {role} for {shards} of the shards");
            }
        }
        text.push('\n');
    }
    text
}
