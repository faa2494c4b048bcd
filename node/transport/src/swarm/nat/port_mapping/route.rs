//! The default gateway, and this host's address behind it.

use crate::swarm::{multiaddress::ip_towards, nat::outside::is_private};
use std::net::{IpAddr, Ipv4Addr};
use tokio::task::spawn_blocking;

/// Mappings hold only for the route on which they were made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Route {
    pub gateway: Ipv4Addr,
    pub host: IpAddr,
}

impl Route {
    /// The default route, if this host has a private address on it. Sends nothing.
    pub(super) async fn current() -> Option<Route> {
        let find = || {
            let gateway = *netdev::default_gateway().ok()?.ipv4.first()?;
            let host = ip_towards((gateway, 1).into()).ok()?;
            is_private(host).then_some(Route { gateway, host })
        };
        spawn_blocking(find).await.ok()?
    }
}
