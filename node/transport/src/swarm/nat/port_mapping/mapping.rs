//! One mapping at the gateway, by whichever protocol it speaks.

use super::{Port, route::Route, upnp};
use crate::TransportKind;
use crab_nat::{
    InternetProtocol, MappingFailure, PortMapping, PortMappingOptions, PortMappingType,
    TimeoutConfig, natpmp, pcp,
};
use std::{net::SocketAddr, num::NonZeroU16, time::Duration};
use tokio::time::Instant;

/// The lifetime of a mapping that is renewed, in seconds, and the longest that is relied on.
pub(super) const LIFETIME_S: u32 = 20 * 60;
/// Three transmissions in 1.75 s, after which the next protocol is tried.
pub(super) const RETRANSMISSION: TimeoutConfig = TimeoutConfig {
    initial_timeout: Duration::from_millis(250),
    max_retries: 2,
    max_retry_timeout: None,
};

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Pcp(#[from] MappingFailure),
    #[error("UPnP: {0}")]
    Upnp(#[from] upnp::Error),
    #[error("it grants a lifetime of 0")]
    NoLifetime,
}

/// A mapping that the gateway has granted.
pub(super) struct Mapping {
    pub external: SocketAddr,
    pub expires: Instant,
    granted: Instant,
    protocol: Protocol,
}

enum Protocol {
    /// PCP or NAT-PMP.
    Pcp(PortMapping),
    Upnp(upnp::Service),
}

impl Mapping {
    /// Tries PCP, NAT-PMP and UPnP in turn. The error is that of the last.
    pub(super) async fn request(
        route: Route,
        port: Port,
        suggested: NonZeroU16,
        lifetime_s: u32,
    ) -> Result<Mapping, Error> {
        let gateway = route.gateway.into();
        let transport = match port.0 {
            TransportKind::Quic => InternetProtocol::Udp,
            TransportKind::Tcp => InternetProtocol::Tcp,
        };
        let options = PortMappingOptions {
            external_port: Some(suggested),
            lifetime_seconds: Some(lifetime_s),
            timeout_config: Some(RETRANSMISSION),
        };
        let request = pcp::BaseMapRequest::new(gateway, route.host, transport, port.1);
        let granted = match pcp::port_mapping(request, None, None, options).await {
            Ok(granted) => Ok(granted),
            // After any failure: some gateways ignore PCP, and others refuse it while a crashed process's nonce holds the port.
            Err(error) => {
                tracing::debug!(%error, "the gateway maps nothing by PCP");
                natpmp::port_mapping(gateway, transport, port.1, options).await
            }
        };
        let mapped = match granted {
            Ok(granted) => Mapping::from_pcp(granted).await,
            Err(error) => Err(MappingFailure::from(error).into()),
        };
        match mapped {
            Ok(mapping) => Ok(mapping),
            Err(error) => {
                tracing::debug!(%error, "the gateway maps nothing by NAT-PMP");
                Mapping::by_upnp(route, port, suggested.get(), lifetime_s).await
            }
        }
    }

    /// Asks for the assigned external port again, by the same protocol. This also restores a mapping that the gateway has lost.
    pub(super) async fn renew(&self, route: Route, port: Port) -> Result<Mapping, Error> {
        match &self.protocol {
            Protocol::Pcp(granted) => {
                let mut granted = granted.clone();
                granted.renew().await?;
                Mapping::from_pcp(granted).await
            }
            Protocol::Upnp(_) => {
                Mapping::by_upnp(route, port, self.external.port(), LIFETIME_S).await
            }
        }
    }

    pub(super) async fn delete(self, port: Port) -> Result<(), Error> {
        match self.protocol {
            Protocol::Pcp(granted) => granted.try_drop().await.map_err(|(error, _)| error)?,
            Protocol::Upnp(service) => service.delete(port.0, self.external.port()).await?,
        }
        Ok(())
    }

    /// Whether the gateway has kept its state since an earlier grant, as far as it tells.
    pub(super) fn continues(&self, earlier: &Mapping) -> bool {
        let (Protocol::Pcp(new), Protocol::Pcp(old)) = (&self.protocol, &earlier.protocol) else {
            return true;
        };
        let elapsed = self.granted - earlier.granted;
        is_same_epoch(old.gateway_epoch(), new.gateway_epoch(), elapsed)
    }

    async fn from_pcp(granted: PortMapping) -> Result<Mapping, Error> {
        let ip = match granted.mapping_type() {
            PortMappingType::Pcp { external_ip, .. } => external_ip,
            PortMappingType::NatPmp => {
                let ip = natpmp::external_address(granted.gateway(), Some(RETRANSMISSION)).await;
                ip.map_err(MappingFailure::from)?.into()
            }
        };
        let external = SocketAddr::new(ip, granted.external_port().get());
        Mapping::new(external, granted.lifetime(), Protocol::Pcp(granted))
    }

    async fn by_upnp(
        route: Route,
        port: Port,
        suggested: u16,
        lifetime_s: u32,
    ) -> Result<Mapping, Error> {
        // Searched for every time: after a restart the gateway may serve at another port.
        let (service, ip) = upnp::Service::find(route).await?;
        let internal = SocketAddr::new(route.host, port.1.get());
        let (assigned, lifetime_s) = service.add(port.0, internal, suggested, lifetime_s).await?;
        Mapping::new((ip, assigned).into(), lifetime_s, Protocol::Upnp(service))
    }

    fn new(external: SocketAddr, lifetime_s: u32, protocol: Protocol) -> Result<Mapping, Error> {
        if lifetime_s == 0 {
            return Err(Error::NoLifetime);
        }
        let granted = Instant::now();
        Ok(Mapping {
            external,
            expires: granted + Duration::from_secs(lifetime_s.min(LIFETIME_S).into()),
            granted,
            protocol,
        })
    }
}

/// Whether a gateway's epoch has advanced as this host's clock has (RFC 6887, section 8.5, which is stricter than RFC 6886).
fn is_same_epoch(before_s: u32, now_s: u32, elapsed: Duration) -> bool {
    let server = i64::from(now_s) - i64::from(before_s);
    let client = elapsed.as_secs() as i64;
    server >= -1 && client + 2 >= server - server / 16 && server + 2 >= client - client / 16
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_may_drift_but_not_jump() {
        let after_ten_minutes = |now_s| is_same_epoch(100, now_s, Duration::from_secs(600));
        assert!([670, 700, 730].into_iter().all(after_ten_minutes));
        // A restart can leave the epoch higher than it was.
        assert!(![0, 300, 800].into_iter().any(after_ten_minutes));
        assert!(is_same_epoch(100, 99, Duration::ZERO));
        assert!(!is_same_epoch(100, 98, Duration::ZERO));
    }
}
