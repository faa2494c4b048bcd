//! The host of a channel.

use hamlet_base::error::{Failure, Kind};
use hamlet_peer::config::Origin;
use hamlet_transport::swarm::{is_local, outbound_ips};
use libp2p::Multiaddr;
use std::{
    fmt,
    net::{IpAddr, Ipv4Addr},
    str::FromStr,
};
use tokio::net::lookup_host;

/// Where others reach this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    Ip(IpAddr),
    Name(String),
}

impl FromStr for Host {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Host, &'static str> {
        let text = text.trim();
        let is_name = text
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || ".-".contains(it))
            && text.chars().any(|it| it.is_ascii_alphabetic());
        match text.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(ip) if !ip.is_unspecified() => Ok(Host::Ip(ip)),
            Err(_) if is_name => Ok(Host::Name(text.to_ascii_lowercase())),
            _ => Err(
                "write this machine's public IP address or DNS name alone, for example tv.example.org",
            ),
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Host::Ip(IpAddr::V6(ip)) => write!(f, "[{ip}]"),
            Host::Ip(ip) => ip.fmt(f),
            Host::Name(name) => f.write_str(name),
        }
    }
}

impl Host {
    /// The address with which this machine writes to others.
    pub fn this() -> Host {
        let [v4, v6] = outbound_ips();
        Host::Ip(v4.or(v6).unwrap_or(Ipv4Addr::LOCALHOST.into()))
    }

    /// That address, if it is behind a NAT.
    pub fn behind_nat() -> Option<IpAddr> {
        match Host::this() {
            Host::Ip(ip) if is_local(ip) && !ip.is_loopback() => Some(ip),
            _ => None,
        }
    }

    pub async fn is_local(&self) -> bool {
        self.ip().await.is_ok_and(is_local)
    }

    /// The same if it is in the LAN, or else this machine's address there, or its loopback address.
    pub async fn within_lan(self) -> Host {
        for host in [self, Host::this()] {
            if host.is_local().await {
                return host;
            }
        }
        Host::Ip(Ipv4Addr::LOCALHOST.into())
    }

    pub async fn ip(&self) -> Result<IpAddr, Failure> {
        let name = match self {
            Host::Ip(ip) => return Ok(*ip),
            Host::Name(name) => name,
        };
        let found = lookup_host((name.as_str(), 0)).await.into_iter().flatten();
        found.map(|it| it.ip()).min().ok_or_else(|| {
            let text = format!(
                "--host {name}: this name has no IP address; check its spelling and its DNS record"
            );
            Failure::new(Kind::Input, text)
        })
    }

    pub fn site(&self, port: u16, has_certificate: bool) -> Result<Origin, Failure> {
        let scheme = if has_certificate { "https" } else { "http" };
        let site = format!("{scheme}://{self}:{port}").parse();
        site.map_err(|error| Failure::new(Kind::Input, error))
    }

    /// Those of QUIC and of TCP.
    pub fn multiaddresses(&self, port: u16) -> [String; 2] {
        let host = match self {
            Host::Ip(ip) => Multiaddr::from(*ip).to_string(),
            Host::Name(name) => format!("/dns4/{name}"),
        };
        [
            format!("{host}/udp/{port}/quic-v1"),
            format!("{host}/tcp/{port}"),
        ]
    }
}
