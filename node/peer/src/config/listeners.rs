//! The addresses that a node listens on unless it is told otherwise.

use hamlet_transport::swarm::socket_of;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The lowest port that systems choose by themselves.
const EPHEMERAL: u16 = 32_768;

/// The addresses of a peer on this host: the preferred protocol first.
pub fn addresses(host: IpAddr, port: u16) -> Vec<String> {
    let family = if host.is_ipv4() { "ip4" } else { "ip6" };
    vec![
        format!("/{family}/{host}/udp/{port}/quic-v1"),
        format!("/{family}/{host}/tcp/{port}"),
    ]
}

/// This port on all addresses of the host, for QUIC and TCP.
pub fn all_addresses(port: u16) -> Vec<String> {
    [
        addresses(Ipv4Addr::UNSPECIFIED.into(), port),
        addresses(Ipv6Addr::UNSPECIFIED.into(), port),
    ]
    .concat()
}

/// The listeners of a folder that has joined a network. Earlier versions stored the address that the host had that day, with a
/// port that the system chose; such an entry stands for all addresses.
pub(super) fn of_joined(stored: Vec<String>) -> Vec<String> {
    let first = stored.first().and_then(|first| socket_of(first));
    let is_automatic = |first: &std::net::SocketAddr| {
        let (host, port) = (first.ip(), first.port());
        !host.is_loopback()
            && !host.is_unspecified()
            && port >= EPHEMERAL
            && stored == addresses(host, port)
    };
    match first.filter(is_automatic) {
        Some(first) => all_addresses(first.port()),
        None => stored,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_an_earlier_join_stored_is_widened() {
        let pair = |host: &str, port| addresses(host.parse().unwrap(), port);
        assert_eq!(
            of_joined(pair("192.168.1.7", 40_123)),
            all_addresses(40_123)
        );
        for chosen in [
            pair("192.168.1.7", 4711),
            pair("127.0.0.1", 40_123),
            pair("10.0.0.1", 40_123)[..1].to_vec(),
        ] {
            assert_eq!(of_joined(chosen.clone()), chosen);
        }
    }
}
