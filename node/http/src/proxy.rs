//! Finds the client of a request that comes through reverse proxies.

use axum::http::{HeaderMap, HeaderName};
use ipnet::IpNet;
use std::{
    net::{IpAddr, SocketAddr},
    sync::Once,
};
use tokio::sync::watch;
use tracing::warn;

pub const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Marks a request that comes from the node's own host, and has not been [forwarded](is_forwarded).
#[derive(Clone, Copy)]
pub struct OnHost;

/// Marks a request whose answer goes by BBR all the way to a client on the Internet.
#[derive(Clone, Copy)]
pub struct ByBbr;

/// Whether a request shows that it has passed a reverse proxy, trusted or not.
pub fn is_forwarded(headers: &HeaderMap) -> bool {
    let mut names = headers.keys().map(HeaderName::as_str);
    names.any(|it| it.contains("forwarded") || matches!(it, "via" | "x-real-ip"))
}

/// The reverse proxies whose `X-Forwarded-For` counts.
pub struct TrustedProxies {
    networks: Vec<IpNet>,
    /// Whether a tunnel's program on this machine is one of them now.
    has_tunnel: watch::Receiver<bool>,
    warned: Once,
}

/// Reads an IP address, or a range in CIDR notation.
pub fn parse_network(text: &str) -> Result<IpNet, &'static str> {
    let network = text
        .trim()
        .parse()
        .ok()
        .or_else(|| Some(address(text)?.into()));
    network
        .ok_or("write the proxy's IP address or its network, for example 127.0.0.1 or 10.0.0.0/8")
}

/// Some proxies add the port.
fn address(text: &str) -> Option<IpAddr> {
    let with_port = text.trim().parse::<SocketAddr>().map(|it| it.ip());
    let ip = with_port.or_else(|_| text.trim().trim_matches(['[', ']']).parse());
    Some(ip.ok()?.to_canonical())
}

impl TrustedProxies {
    pub fn new(networks: Vec<IpNet>) -> TrustedProxies {
        TrustedProxies {
            networks,
            has_tunnel: watch::channel(false).1,
            warned: Once::new(),
        }
    }

    /// Trusts the loopback addresses too, while this is true.
    pub fn with_tunnel(self, has_tunnel: watch::Receiver<bool>) -> TrustedProxies {
        TrustedProxies { has_tunnel, ..self }
    }

    pub(super) fn has_tunnel(&self) -> bool {
        *self.has_tunnel.borrow()
    }

    pub fn trusts(&self, ip: IpAddr) -> bool {
        let ip = ip.to_canonical();
        self.networks.iter().any(|it| it.contains(&ip)) || ip.is_loopback() && self.has_tunnel()
    }

    /// The last address on a request's way that is not a trusted proxy's. Those before it are the client's own words.
    pub(super) fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let mut client = peer.to_canonical();
        if !self.trusts(client) && headers.contains_key(FORWARDED_FOR) {
            self.warned.call_once(|| warn!("X-Forwarded-For from {client} is ignored; if that is your reverse proxy, name it with --trusted-proxy, so that viewers count by their own addresses"));
        }
        let lines = headers.get_all(FORWARDED_FOR).iter().rev();
        let hops = lines.flat_map(|line| line.as_bytes().rsplit(|it| *it == b','));
        let mut hops = hops.map_while(|hop| address(str::from_utf8(hop).ok()?));
        while self.trusts(client)
            && let Some(hop) = hops.next()
        {
            client = hop;
        }
        client
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_machine_is_trusted_only_while_it_has_a_tunnel() {
        let (tunnel, has_tunnel) = watch::channel(false);
        let proxies = TrustedProxies::new(Vec::new()).with_tunnel(has_tunnel);
        let trusted =
            || ["127.0.0.1", "::1", "192.168.1.2"].map(|it| proxies.trusts(it.parse().unwrap()));
        assert_eq!(trusted(), [false; 3]);
        tunnel.send_replace(true);
        assert_eq!(trusted(), [true, true, false]);
    }

    #[test]
    fn only_what_a_trusted_proxy_has_added_counts() {
        let proxies = TrustedProxies::new(
            ["127.0.0.1", " 10.0.0.0/8"]
                .map(|it| parse_network(it).unwrap())
                .into(),
        );
        for (peer, lines, client) in [
            ("192.0.2.9", "192.0.2.1", "192.0.2.9"),
            ("::ffff:127.0.0.1", "192.0.2.1", "192.0.2.1"),
            ("127.0.0.1", "192.0.2.7, 192.0.2.1, 10.1.2.3", "192.0.2.1"),
            ("127.0.0.1", "192.0.2.7\n[2001:db8::1]:443", "2001:db8::1"),
            ("127.0.0.1", "ü, 192.0.2.1:5000", "192.0.2.1"),
            ("127.0.0.1", "192.0.2.7, unknown", "127.0.0.1"),
            ("127.0.0.1", "", "127.0.0.1"),
        ] {
            let headers = lines
                .lines()
                .map(|it| (FORWARDED_FOR, it.as_bytes().try_into().unwrap()))
                .collect();
            assert_eq!(
                proxies.client(peer.parse().unwrap(), &headers).to_string(),
                client,
                "{lines}"
            );
        }
    }
}
