//! The network that this host is in: which private addresses it may dial, and whether it has moved to another one.
//!
//! Peers behind NAT name their private addresses too, for others behind the same NAT. Dialled from anywhere else these lead to
//! strangers, and look like a port scan.

use super::outside::is_private;
use crate::swarm::multiaddress::{ip_socket, ip_towards};
use libp2p::Multiaddr;
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};
use tokio::time::Instant;

/// For how long the list of interfaces is believed.
const FRESH: Duration = Duration::from_secs(5);

/// The address of each family from which this host would write to the Internet, if it has a route there.
pub fn outbound_ips() -> [Option<IpAddr>; 2] {
    // Addresses for documentation, which take the default route.
    let far: [IpAddr; 2] = [
        Ipv4Addr::new(192, 0, 2, 1).into(),
        Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1).into(),
    ];
    far.map(|ip| ip_towards(SocketAddr::new(ip, 9)).ok())
}

/// Whether an address means something only within one network.
pub fn is_local(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) if ip.is_link_local() => true,
        IpAddr::V6(ip) if ip.is_unicast_link_local() => true,
        ip => is_private(ip),
    }
}

#[derive(Default)]
pub(crate) struct Lan {
    /// Whether a founder or a contact has a private address, so that the whole network may lie within one organisation.
    is_intranet: bool,
    /// The subnets of this host's interfaces, and when they were listed.
    subnets: Option<(Instant, Vec<netdev::ipnet::IpNet>)>,
    outbound: [Option<IpAddr>; 2],
}

impl Lan {
    /// The operator has named these addresses, or names that lead to them.
    pub fn trust<'a>(&mut self, addresses: impl IntoIterator<Item = &'a Multiaddr>) {
        let mut ips = addresses
            .into_iter()
            .filter_map(ip_socket)
            .map(|at| at.ip());
        self.is_intranet |= ips.any(|ip| is_local(ip) && !ip.is_loopback());
    }

    /// Those of a peer's addresses that may be dialled. `is_own` tells the public addresses of this host's NAT.
    pub fn dialable(
        &mut self,
        mut addresses: Vec<Multiaddr>,
        is_own: impl Fn(IpAddr) -> bool,
    ) -> Vec<Multiaddr> {
        let ip = |address: &Multiaddr| ip_socket(address).map(|at| at.ip());
        let shares_nat = addresses
            .iter()
            .filter_map(ip)
            .any(|ip| !is_local(ip) && is_own(ip));
        let is_near = self.is_intranet || shares_nat;
        addresses.retain(|address| {
            ip(address).is_some_and(|ip| {
                !is_local(ip)
                    || ip.is_loopback()
                    || is_near && is_private(ip)
                    || self.is_on_link(ip)
            })
        });
        addresses
    }

    fn is_on_link(&mut self, ip: IpAddr) -> bool {
        self.subnets.take_if(|(at, _)| at.elapsed() > FRESH);
        let (_, subnets) = self.subnets.get_or_insert_with(|| {
            let all = netdev::interfaces().flat_map(|one| {
                let v4 = one.ipv4.into_iter().map(Into::into);
                v4.chain(one.ipv6.into_iter().map(Into::into))
            });
            (Instant::now(), all.collect())
        });
        subnets.iter().any(|subnet| subnet.contains(&ip))
    }

    /// The address that this host has left for another one since the last call, if any.
    pub fn left(&mut self) -> Option<IpAddr> {
        let mut left = None;
        for (known, now) in self.outbound.iter_mut().zip(outbound_ips()) {
            let before = now.and_then(|now| known.replace(now).filter(|before| *before != now));
            // Temporary IPv6 addresses follow each other, and the old one stays.
            left = left.or(before.filter(|ip| ip.is_ipv4() || UdpSocket::bind((*ip, 0)).is_err()));
        }
        if left.is_some() {
            self.subnets = None;
        }
        left
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ips: &[&str]) -> Vec<Multiaddr> {
        let address = |ip: &&str| {
            Multiaddr::from(ip.parse::<IpAddr>().unwrap()).with(libp2p::multiaddr::Protocol::Tcp(1))
        };
        ips.iter().map(address).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn private_addresses_are_dialled_only_from_nearby() {
        let mut lan = Lan {
            subnets: Some((Instant::now(), vec!["192.168.1.7/24".parse().unwrap()])),
            ..Lan::default()
        };
        let all = [
            "203.0.113.1",
            "192.168.1.9",
            "10.0.0.2",
            "fd00::2",
            "169.254.7.7",
            "::ffff:10.0.0.2",
        ];
        assert_eq!(lan.dialable(at(&all), |_| false), at(&all[..2]));
        let own: IpAddr = all[0].parse().unwrap();
        assert_eq!(lan.dialable(at(&all), |ip| ip == own), at(&all[..4]));

        lan.trust(&at(&["127.0.0.1", "198.51.100.1"]));
        assert_eq!(lan.dialable(at(&all), |_| false), at(&all[..2]));
        lan.trust(&at(&["10.9.9.9"]));
        assert_eq!(lan.dialable(at(&all), |_| false), at(&all[..4]));
    }
}
