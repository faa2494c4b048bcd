//! Single requests to the gateway, which nothing renews.

use super::{
    CLOSE_TIMEOUT, Port,
    mapping::{Mapping, RETRANSMISSION},
    route::Route,
    upnp,
};
use crate::TransportKind;
use crab_nat::{InternetProtocol, natpmp};
use std::{net::IpAddr, num::NonZeroU16};
use tokio::time::timeout;

/// So long, in seconds, a brief mapping outlasts a crash or a deletion that is lost.
const LIFETIME_S: u32 = 3 * 60;

/// The gateway's external address, which it may tell even if it maps no ports. It is private if the gateway is behind another NAT.
pub async fn external_ip() -> Option<IpAddr> {
    let route = Route::current().await?;
    match natpmp::external_address(route.gateway.into(), Some(RETRANSMISSION)).await {
        Ok(ip) if !ip.is_unspecified() => Some(ip.into()),
        _ => Some(upnp::Service::find(route).await.ok()?.1),
    }
}

/// The mapping of one particular external TCP port, for some minutes. Dropping it deletes nothing.
pub struct BriefMapping(Mapping, Port);

impl BriefMapping {
    /// `None` if the gateway refuses, or grants another port. PCP and NAT-PMP know a mapping by its `internal` port, so no other may have that.
    pub async fn request(external: u16, internal: u16) -> Option<BriefMapping> {
        let external = NonZeroU16::new(external)?;
        let port = (TransportKind::Tcp, NonZeroU16::new(internal)?);
        let route = Route::current().await?;
        let mapping = match Mapping::request(route, port, external, LIFETIME_S).await {
            Ok(granted) => BriefMapping(granted, port),
            Err(error) => {
                tracing::debug!(%external, %error, "the gateway does not map a port");
                // A slow gateway grants the request after its answer was given up.
                let (gateway, tcp) = (route.gateway.into(), InternetProtocol::Tcp);
                let _ = natpmp::try_drop_mapping(gateway, tcp, Some(port.1), Some(RETRANSMISSION))
                    .await;
                return None;
            }
        };
        if mapping.0.external.port() == external.get() {
            return Some(mapping);
        }
        tracing::debug!(%external, granted = %mapping.0.external, "the gateway maps another port");
        mapping.delete().await;
        None
    }

    /// Returns within `CLOSE_TIMEOUT`, whether the gateway answers or not.
    pub async fn delete(self) {
        if let Ok(Err(error)) = timeout(CLOSE_TIMEOUT, self.0.delete(self.1)).await {
            tracing::debug!(%error, "the gateway does not delete a mapping");
        }
    }
}
