//! The peers that this one knows.

use axum::{Json, extract::State};
use hamlet_base::error::Failure;
use hamlet_overlay::network::draw::Partnership;
use hamlet_peer::driver::PeerHandle;
use hamlet_transport::Route;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A peer that this one knows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KnownPeer {
    /// Its key, in hexadecimal.
    pub peer: String,
    /// Its cluster; `None` if it is in none of the clusters around.
    pub cluster: Option<u64>,
    /// Whether it is a cluster member: in the same cluster as this peer.
    pub fellow: bool,
    /// Whether it is connected; `None` if no connection is needed.
    pub connected: Option<bool>,
    /// How the link was made, if it is connected.
    pub route: Option<Route>,
    /// Its known addresses, as multiaddresses.
    pub addresses: Vec<String>,
    /// Messages from it that were rejected.
    pub refused: u64,
    /// Why it is a partner, if it is a connected one.
    pub partner: Option<Partnership>,
    /// The shards of each segment that it sends as a parent.
    pub parent_shards: usize,
    /// The shards of each segment that it gets as a child.
    pub child_shards: usize,
}

pub(super) async fn list(
    State(handle): State<PeerHandle>,
) -> Result<Json<Vec<KnownPeer>>, Failure> {
    let status = handle.status().await?;
    let me = handle.id();
    let around = &status.around;
    let network = &status.network;
    let mut peers: BTreeSet<_> = status.links.iter().map(|link| link.peer).collect();
    peers.extend(around.clusters().flat_map(|cluster| cluster.members()));
    peers.remove(&me);
    let known = peers.into_iter().map(|peer| {
        let link = status.links.iter().find(|link| link.peer == peer);
        let refused = status.report.refused_from.get(&peer);
        let met = status.met.iter().find(|(one, _)| *one == peer);
        let addresses = met.map(|(_, addresses)| addresses);
        let addresses = addresses.or(network.founder(peer).map(|founder| &founder.addresses));
        let addresses = addresses.or(status.addresses.get(&peer));
        let relation = status.relations.iter().find(|it| it.peer == peer);
        KnownPeer {
            peer: peer.to_string(),
            cluster: around.cluster_of(peer).map(|cluster| cluster.id),
            fellow: around.own.place(peer).is_some(),
            connected: link.map(|link| link.connected),
            route: status.routes.get(&peer).cloned(),
            addresses: addresses.cloned().unwrap_or_default(),
            refused: refused.map_or(0, |kinds| kinds.values().sum()),
            partner: relation.and_then(|it| it.partnership),
            parent_shards: relation.map_or(0, |it| it.parent_shards),
            child_shards: relation.map_or(0, |it| it.child_shards),
        }
    });
    Ok(Json(known.collect()))
}
