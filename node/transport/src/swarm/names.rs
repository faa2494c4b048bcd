//! Host names in addresses. They are resolved at every dial, since DNS records may change.

use libp2p::{Multiaddr, multiaddr::Protocol};
use std::{net::IpAddr, time::Duration};
use tokio::{net::lookup_host, time::timeout};

/// How long the system may look for a name.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The most addresses of one name that are tried.
const MAX_FOUND: usize = 4;

/// The name at the beginning of an address, if it has one.
fn name(address: &Multiaddr) -> Option<Protocol<'_>> {
    let first = address.iter().next()?;
    matches!(
        first,
        Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_)
    )
    .then_some(first)
}

/// Whether one of these addresses has a name.
pub(crate) fn are_there(addresses: &[Multiaddr]) -> bool {
    addresses.iter().any(|address| name(address).is_some())
}

/// The same addresses with IP addresses for names; without those that nobody has.
pub(crate) async fn look_up(addresses: Vec<Multiaddr>) -> Vec<Multiaddr> {
    let mut found = Vec::new();
    for address in addresses {
        let (host, fits): (_, fn(&IpAddr) -> bool) = match name(&address) {
            None => {
                found.push(address);
                continue;
            }
            Some(Protocol::Dns4(host)) => (host, IpAddr::is_ipv4),
            Some(Protocol::Dns6(host)) => (host, IpAddr::is_ipv6),
            Some(Protocol::Dns(host)) => (host, |_| true),
            Some(_) => continue,
        };
        // The port stands in the address.
        let hosts = match timeout(TIMEOUT, lookup_host((&*host, 0))).await {
            Ok(Ok(hosts)) => hosts,
            Ok(Err(error)) => {
                tracing::debug!(%host, %error, "no address has this name");
                continue;
            }
            Err(_) => continue,
        };
        let ips = hosts.map(|host| host.ip()).filter(fits).take(MAX_FOUND);
        found.extend(ips.map(|ip| {
            let rest = address.iter().skip(1);
            rest.fold(Multiaddr::from(ip), Multiaddr::with)
        }));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn names_become_addresses_and_all_else_stays() {
        let addresses = |texts: &[&str]| -> Vec<Multiaddr> {
            texts.iter().map(|text| text.parse().unwrap()).collect()
        };
        let given = addresses(&[
            "/dns4/localhost/udp/4711/quic-v1",
            "/dns4/nobody.invalid/tcp/1",
            "/ip4/192.0.2.1/tcp/1",
        ]);
        assert!(are_there(&given) && !are_there(&given[2..]));
        let found = look_up(given).await;
        let expected = ["/ip4/127.0.0.1/udp/4711/quic-v1", "/ip4/192.0.2.1/tcp/1"];
        assert_eq!(found, addresses(&expected));
    }
}
