//! What stands between this node and others: NAT, a closed port, blocked UDP, a slow uplink.

use super::Finding;
use hamlet_peer::config::Rate;
use hamlet_runtime::status::Connectivity;
use hamlet_transport::{
    Route, Way,
    swarm::{ip_towards, is_local, socket_of},
};
use std::net::SocketAddr;

/// So many hosts have to agree before something counts as this node's doing and not theirs.
const WITNESSES: usize = 2;

/// What the node has seen.
#[derive(Default)]
pub(super) struct Seen<'a> {
    /// Whether a front or a tunnel stands in for its ports and its NAT.
    pub is_indirect: bool,
    pub routes: Vec<&'a Route>,
    pub seen_at: &'a [String],
    pub forwarded: &'a [String],
    pub listening: &'a [String],
    pub connectivity: Connectivity,
}

fn is_own(at: SocketAddr) -> bool {
    ip_towards(at).is_ok_and(|own| own == at.ip())
}

fn is_tcp(address: &str) -> bool {
    address.contains("/tcp/")
}

impl Seen<'_> {
    pub fn findings(&self) -> impl Iterator<Item = Finding> {
        let way_in = self.port().into_iter().chain([self.nat(), self.udp()]);
        way_in.filter(|_| !self.is_indirect).chain(self.uplink())
    }

    fn direct(&self) -> impl Iterator<Item = &Route> {
        self.routes
            .iter()
            .copied()
            .filter(|route| route.way != Way::Relayed)
    }

    /// The host and the port at which others are to reach this node, and the same as a socket address unless the host is a name.
    fn published(&self) -> Option<(&str, &str, Option<SocketAddr>)> {
        let address = self.connectivity.published.first()?;
        let mut parts = address.split('/');
        Some((parts.nth(2)?, parts.nth(1)?, socket_of(address)))
    }

    /// Whether others reach that port.
    fn port(&self) -> Option<Finding> {
        let Connectivity {
            inbound_quic_hosts: quic,
            inbound_tcp_hosts: tcp,
            ..
        } = &self.connectivity;
        let (host, port, socket) = self.published()?;
        let ip = socket.map(|it| it.ip());
        if ip.is_some_and(|ip| ip.is_loopback()) {
            let found = format!(
                "{host} can be reached only from this machine; `--host` in a new network takes a public address"
            );
            return Some(Finding::fine("port", found));
        }
        if ip.is_some_and(is_local) {
            // What the router forwards is the next finding.
            return self.forwarded.is_empty().then(|| Finding {
                remedy: format!(
                    "for viewers elsewhere, have the router forward UDP and TCP port {port} to {host}, and name its public address: \
                     `hamlet live --host ROUTER`, or `hamlet node --address /ip4/ROUTER/udp/{port}/quic-v1`"
                ),
                ..Finding::fine(
                    "port",
                    format!("{host} can be reached only from its own network"),
                )
            });
        }
        let at = socket.map_or_else(|| format!("{host}:{port}"), |it| it.to_string());
        let seen = self
            .seen_at
            .iter()
            .filter_map(|one| socket_of(one))
            .map(|at| at.ip());
        let mut seen =
            seen.filter(|it| !is_local(*it) && ip.is_some_and(|ip| ip.is_ipv4() == it.is_ipv4()));
        let is_seen_there = seen.clone().any(|it| Some(it) == ip);
        let moved = seen.next().filter(|_| !is_seen_there);
        let here = socket.and_then(|it| ip_towards(it).ok());
        let target = here.map_or_else(String::new, |ip| format!(" ({ip})"));
        let open = |protocols: &str| match socket.is_some_and(is_own) {
            true => format!("open {protocols} port {port} in the firewall"),
            false => format!(
                "have the router or cloud provider that holds {host} forward {protocols} port {port} to this machine{target}, and open it in the firewall"
            ),
        };
        Some(match (*quic, *tcp) {
            (0, 0) => Finding {
                remedy: format!("if others wait for this node, {}", open("UDP and TCP")),
                ..Finding::fine(
                    "port",
                    format!(
                        "not confirmed: nobody has connected to {at} from outside since this node started or its address changed"
                    ),
                )
            },
            (0, WITNESSES..) => Finding::wrong(
                "port",
                format!("{tcp} hosts have reached {at} by TCP, and none by UDP"),
                open("UDP"),
            ),
            _ if let Some(now) = moved => Finding {
                remedy: format!(
                    "if {host} no longer leads here, give out the stream's address with {now} in its place"
                ),
                ..Finding::fine(
                    "port",
                    format!(
                        "the stream's address names {host}, and others see this machine at {now}"
                    ),
                )
            },
            (_, 0) => Finding::fine(
                "port",
                format!(
                    "{at} is reachable from outside; by TCP, for viewers without UDP, that is not confirmed"
                ),
            ),
            _ => Finding::fine("port", format!("{at} is reachable from outside")),
        })
    }

    /// Whether a NAT is in the way, and whether hole punching passes it.
    fn nat(&self) -> Finding {
        let relayed = self.routes.len() - self.direct().count();
        let detours = match relayed {
            0 => String::new(),
            _ => format!(
                "; hole punching failed with {relayed} of the peers, which exchange no video with this one"
            ),
        };
        let fine = |found: String| Finding::fine("router", found + &detours);
        if let Some(there) = self.forwarded.first() {
            return fine(format!("the NAT forwards {there} to this peer"));
        }
        if let Some(seen) = self.seen_at.first() {
            return fine(match socket_of(seen).is_some_and(is_own) {
                true => format!("no NAT: others see this machine at {seen}"),
                false => format!("behind NAT: others see this machine at {seen}"),
            });
        }
        if let Some((host, port, socket)) = self.published()
            && socket.is_none_or(|at| !is_local(at.ip()))
        {
            return fine(format!("others are told to use port {port} of {host}"));
        }
        let sees_udp = |route: &&Route| {
            !is_tcp(&route.address)
                && socket_of(&route.address).is_some_and(|at| at.is_ipv4() && !is_local(at.ip()))
        };
        let port = self
            .listening
            .iter()
            .find_map(|one| socket_of(one))
            .map_or(0, |at| at.port());
        let remedy = format!(
            "turn on UPnP or NAT-PMP in the router, or have it forward UDP port {port} and name it: --address /ip4/ROUTER/udp/{port}/quic-v1"
        );
        match (self.direct().filter(sees_udp).count(), relayed) {
            (WITNESSES.., _) => Finding::wrong(
                "router",
                format!("symmetric NAT: every peer sees this one at another port{detours}"),
                remedy,
            ),
            (1.., WITNESSES..) => Finding::wrong(
                "router",
                format!(
                    "symmetric NAT here, or symmetric NAT or blocked UDP at all others{detours}"
                ),
                remedy,
            ),
            _ => fine("too few peers are connected by UDP to tell the kind of NAT".to_owned()),
        }
    }

    /// Whether UDP gets through. Hole punching needs it.
    fn udp(&self) -> Finding {
        let (tcp, quic): (Vec<&Route>, Vec<&Route>) =
            self.direct().partition(|route| is_tcp(&route.address));
        // That a peer came by TCP may be its own network's doing.
        let has_dialled = tcp.iter().any(|route| {
            route.way == Way::Dialled
                && socket_of(&route.address).is_some_and(|at| !at.ip().is_loopback())
        });
        match quic.len() {
            0 if has_dialled => Finding::wrong(
                "UDP",
                "every direct connection is over TCP, so peers behind NAT cannot exchange video with this one",
                "let UDP out of this machine and its network, and do not set prefer = \"tcp\"; if that is so, ask the source to open its UDP port. UDP is tried again within five minutes",
            ),
            0 if !tcp.is_empty() => {
                Finding::fine("UDP", "no connection uses it; peers have come by TCP")
            }
            0 => Finding::fine("UDP", "too few peers are connected to say"),
            count => Finding::fine(
                "UDP",
                format!("gets through: {count} of the connections use it"),
            ),
        }
    }

    fn uplink(&self) -> Option<Finding> {
        let rate = Rate {
            bits_per_s: self.connectivity.uplink_bits_per_s? / 100_000 * 100_000,
        };
        Some(Finding::fine(
            "uplink",
            format!(
                "round-trip times grew, so this node sends at most {rate} until they fall; with few peers, the slow line may be theirs"
            ),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUIC: &str = "/ip4/203.0.113.1/udp/4711/quic-v1";
    const TCP: &str = "/ip4/203.0.113.1/tcp/4711";
    const CIRCUIT: (Way, &str) = (Way::Relayed, "/p2p/x/p2p-circuit");

    /// What needs attention at a node with these connections.
    fn wrong(routes: &[(Way, &str)], seen: Seen<'_>) -> Vec<String> {
        let route = |&(way, address): &(Way, &str)| Route {
            way,
            address: address.to_owned(),
            through: None,
        };
        let routes: Vec<Route> = routes.iter().map(route).collect();
        let seen = Seen {
            routes: routes.iter().collect(),
            ..seen
        };
        seen.findings()
            .filter(|one| !one.is_fine)
            .map(|one| one.found)
            .collect()
    }

    #[test]
    fn an_obstacle_is_named_by_the_side_that_has_it() {
        let (quic, tcp) = ((Way::Dialled, QUIC), (Way::Dialled, TCP));
        let outside = [QUIC.to_owned()];
        let at_home = Seen {
            seen_at: &outside,
            ..Seen::default()
        };
        assert!(wrong(&[quic, CIRCUIT, CIRCUIT], Seen::default())[0].starts_with("symmetric NAT"));
        assert!(wrong(&[quic, quic], Seen::default())[0].starts_with("symmetric NAT"));
        assert_eq!(
            wrong(&[quic, (Way::Punched, QUIC), CIRCUIT, CIRCUIT], at_home),
            [""; 0]
        );

        let blocked = wrong(&[tcp, CIRCUIT, CIRCUIT], Seen::default());
        assert!(
            blocked.len() == 1 && blocked[0].contains("over TCP"),
            "{blocked:?}"
        );
        assert_eq!(wrong(&[(Way::Accepted, TCP)], Seen::default()), [""; 0]);
    }

    fn publishing(address: &str) -> Seen<'static> {
        let mut seen = Seen::default();
        seen.connectivity.published = vec![address.to_owned()];
        seen
    }

    #[test]
    fn a_forwarded_port_is_the_remedy_for_symmetric_nat() {
        let routes = [(Way::Dialled, QUIC); 2];
        assert_eq!(wrong(&routes, publishing(QUIC)), [""; 0]);
    }

    #[test]
    fn a_private_address_and_a_dns_name_have_their_remedies() {
        for (address, remedy) in [
            (
                "/ip4/192.168.1.10/udp/4711/quic-v1",
                "port 4711 to 192.168.1.10",
            ),
            (
                "/dns4/tv.example.org/udp/4711/quic-v1",
                "tv.example.org forward UDP and TCP port 4711",
            ),
        ] {
            let finding = publishing(address).port().unwrap();
            assert!(finding.remedy.contains(remedy), "{finding:?}");
        }
    }

    #[test]
    fn a_source_that_is_reached_by_tcp_alone_is_told_so() {
        let source = |quic, tcp| {
            let mut seen = publishing(QUIC);
            (
                seen.connectivity.inbound_quic_hosts,
                seen.connectivity.inbound_tcp_hosts,
            ) = (quic, tcp);
            seen.port().unwrap()
        };
        assert!(
            source(0, 0).is_fine
                && source(0, 0)
                    .remedy
                    .contains("forward UDP and TCP port 4711")
        );
        assert!(!source(0, 2).is_fine && source(0, 2).remedy.contains("forward UDP port 4711"));
        assert!(source(1, 2).is_fine && source(1, 2).remedy.is_empty());
    }
}
