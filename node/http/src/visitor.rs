//! Where requests come from, as far as limits and bans tell them apart.

use std::net::{IpAddr, Ipv6Addr};

/// The public address from which a request has come to a channel's port.
#[derive(Clone, Copy, Debug)]
pub struct Visitor(pub IpAddr);

impl Visitor {
    /// What counts as one: an IPv4 address, or the IPv6 /56 that a home gets.
    pub fn at(address: IpAddr) -> Visitor {
        Visitor(match address.to_canonical() {
            IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & (u128::MAX << 72)).into(),
            ip => ip,
        })
    }
}
