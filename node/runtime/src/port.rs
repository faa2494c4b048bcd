//! The choice of a port for a new data folder.

use std::{
    io,
    net::{IpAddr, TcpListener, UdpSocket},
};

/// A node keeps its port, so that is above those that Linux gives to outgoing connections.
const FIRST: u16 = 61_000;
const PAIRS: u16 = (u16::MAX - FIRST) / 2;
const ATTEMPTS: usize = 16;

/// A port that is free for both UDP and TCP. No other node of this host chooses it until this is dropped.
pub struct Port {
    pub number: u16,
    /// The odd port above it, which serves as a lock: the node could not listen on a port that is held.
    _lock: UdpSocket,
}

impl Port {
    pub fn choose(host: IpAddr) -> io::Result<Port> {
        for _ in 0..ATTEMPTS {
            let random = UdpSocket::bind((host, 0))?.local_addr()?.port();
            let number = FIRST + 2 * (random % PAIRS);
            if let Ok(_lock) = UdpSocket::bind((host, number + 1))
                && UdpSocket::bind((host, number)).is_ok()
                && TcpListener::bind((host, number)).is_ok()
            {
                return Ok(Port { number, _lock });
            }
        }
        Err(io::ErrorKind::AddrInUse.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeSet, net::Ipv4Addr};

    #[test]
    fn nodes_that_start_together_choose_different_ports() {
        // Of so many independent choices, about five pairs would be equal.
        let ports = [(); 150].map(|()| Port::choose(Ipv4Addr::LOCALHOST.into()).unwrap());
        let numbers: BTreeSet<u16> = ports.iter().map(|it| it.number).collect();
        assert_eq!(numbers.len(), ports.len());
    }
}
