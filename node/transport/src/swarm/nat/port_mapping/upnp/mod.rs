//! The port mapping actions of a UPnP Internet Gateway Device (IGD), versions 1 and 2.

mod http;
mod ssdp;
mod xml;

use super::route::Route;
use crate::TransportKind;
use http::Url;
use std::{
    io,
    net::{IpAddr, SocketAddr},
};

/// The services that map ports, without their version.
const SERVICE_TYPES: [&str; 2] = [
    "urn:schemas-upnp-org:service:WANIPConnection:",
    "urn:schemas-upnp-org:service:WANPPPConnection:",
];
/// How many of a gateway's services are tried: it may list connections that are down.
const MAX_SERVICES: usize = 4;
/// How many external ports are tried: other peers behind the gateway may hold the first.
const MAX_PORTS: usize = 9;
/// The name of a mapping on the gateway's page.
const DESCRIPTION: &str = "Hamlet";

const CONFLICT_IN_MAPPING_ENTRY: u16 = 718;
const ONLY_PERMANENT_LEASES_SUPPORTED: u16 = 725;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("error {0}")]
    Fault(u16),
    #[error("{0}")]
    Unusable(&'static str),
}

/// A gateway's service for one WAN connection.
pub(super) struct Service {
    service_type: String,
    control: Url,
}

impl Service {
    /// The gateway's first service with an external address, and that address.
    pub(super) async fn find(route: Route) -> Result<(Service, IpAddr), Error> {
        let location = ssdp::search(route).await?;
        let description = location.get().await?;
        let services = xml::elements(&description, "service");
        let services = services.iter().filter_map(|service| {
            let service_type: String = xml::value(service, "serviceType")?;
            let version = (SERVICE_TYPES.iter()).find_map(|name| service_type.strip_prefix(name));
            version?.parse::<u8>().ok()?;
            Some(Service {
                control: location.join(&xml::value::<String>(service, "controlURL")?)?,
                service_type,
            })
        });
        let services: Vec<Service> = services.take(MAX_SERVICES).collect();
        let mut error = Error::Unusable("no service maps ports");
        for service in services {
            match service.external_ip().await {
                Ok(ip) => return Ok((service, ip)),
                Err(failed) => error = failed,
            }
        }
        Err(error)
    }

    /// Maps the suggested external port or one soon after it. Returns that port, and the seconds for which it can be relied on.
    pub(super) async fn add(
        &self,
        kind: TransportKind,
        internal: SocketAddr,
        suggested: u16,
        lease_s: u32,
    ) -> Result<(u16, u32), Error> {
        for external in (suggested..=u16::MAX).take(MAX_PORTS) {
            let key = key(kind, external);
            let mut added = self.add_entry(&key, internal, lease_s).await;
            if let Err(Error::Fault(ONLY_PERMANENT_LEASES_SUPPORTED)) = added {
                added = self.add_entry(&key, internal, 0).await;
            }
            let granted_s = match added {
                Ok(()) => self.lease_left(&key, internal).await,
                // Some gateways report a conflict with the host's own mapping.
                Err(Error::Fault(CONFLICT_IN_MAPPING_ENTRY)) => {
                    match self.lease_left(&key, internal).await {
                        None => continue,
                        own => own,
                    }
                }
                Err(error) => return Err(error),
            };
            // A permanent mapping is renewed like any other, since a restart may lose it.
            let granted_s = granted_s.filter(|&seconds| seconds > 0);
            return Ok((external, granted_s.unwrap_or(lease_s)));
        }
        Err(Error::Unusable("the port and those after it are taken"))
    }

    pub(super) async fn delete(&self, kind: TransportKind, external: u16) -> Result<(), Error> {
        let key = key(kind, external);
        self.call("DeletePortMapping", &key).await.map(drop)
    }

    async fn external_ip(&self) -> Result<IpAddr, Error> {
        let answer = self.call("GetExternalIPAddress", "").await?;
        xml::value(&answer, "NewExternalIPAddress")
            .filter(|ip: &IpAddr| !ip.is_unspecified())
            .ok_or(Error::Unusable("no external address"))
    }

    async fn add_entry(&self, key: &str, internal: SocketAddr, lease_s: u32) -> Result<(), Error> {
        let (ip, port) = (internal.ip(), internal.port());
        let arguments = format!(
            "{key}<NewInternalPort>{port}</NewInternalPort><NewInternalClient>{ip}</NewInternalClient>\
             <NewEnabled>1</NewEnabled><NewPortMappingDescription>{DESCRIPTION}</NewPortMappingDescription>\
             <NewLeaseDuration>{lease_s}</NewLeaseDuration>"
        );
        self.call("AddPortMapping", &arguments).await.map(drop)
    }

    /// The seconds that a mapping has left, 0 if it is permanent; `None` unless the gateway says that it leads to `internal`.
    async fn lease_left(&self, key: &str, internal: SocketAddr) -> Option<u32> {
        let entry = self.call("GetSpecificPortMappingEntry", key).await.ok()?;
        let target = SocketAddr::new(
            xml::value(&entry, "NewInternalClient")?,
            xml::value(&entry, "NewInternalPort")?,
        );
        xml::value(&entry, "NewLeaseDuration").filter(|_| target == internal)
    }

    /// Invokes an action by SOAP, and returns the answer's XML.
    async fn call(&self, action: &str, arguments: &str) -> Result<String, Error> {
        let service = &self.service_type;
        let envelope = format!(
            "<?xml version=\"1.0\"?>\n\
             <s:Envelope xmlns:s=\"http://schemas.xmlsoap.org/soap/envelope/\" \
             s:encodingStyle=\"http://schemas.xmlsoap.org/soap/encoding/\">\
             <s:Body><u:{action} xmlns:u=\"{service}\">{arguments}</u:{action}></s:Body></s:Envelope>"
        );
        let header = format!("\"{service}#{action}\"");
        let (status, answer) = self.control.post(&header, envelope).await?;
        match xml::value(&answer, "errorCode") {
            Some(code) => Err(Error::Fault(code)),
            None if status.is_success() => Ok(answer),
            None => Err(io::Error::other(format!("{action}: {status}")).into()),
        }
    }
}

/// The arguments that name a mapping, in the order that the specification demands.
fn key(kind: TransportKind, external: u16) -> String {
    let protocol = match kind {
        TransportKind::Quic => "UDP",
        TransportKind::Tcp => "TCP",
    };
    format!(
        "<NewRemoteHost></NewRemoteHost><NewExternalPort>{external}</NewExternalPort><NewProtocol>{protocol}</NewProtocol>"
    )
}
