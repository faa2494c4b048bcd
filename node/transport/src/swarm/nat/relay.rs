//! Forwards datagrams between two peers that cannot reach each other, where one of them knows no [circuits](super::circuit).
//!
//! Each of the two gets a port of its own and writes to it; what one writes comes out of the other's port. So two routers open
//! that let in only whom their hosts have written to, whatever ports they choose. QUIC stays encrypted between the two peers.

use crate::{
    Lane,
    cap::Bucket,
    counters::{Counters, add},
};
use hamlet_base::os::sockets::concerns_one_datagram;
use hamlet_overlay::base::identity::PeerId;
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    net::UdpSocket,
    task::JoinSet,
    time::{Instant, timeout_at},
};

/// The most pairs at once, and the most of them that the same peer has asked for.
const MAX_PAIRS: usize = 32;
const MAX_EACH: usize = 8;
/// How long either side of a pair may be silent; a connection that lives never is.
const SILENCE: Duration = Duration::from_secs(10);
/// The longest datagram.
const DATAGRAM_BYTES: usize = 1 << 16;

/// Limits what is forwarded, and counts it.
#[derive(Clone)]
pub(crate) struct Gate {
    /// The rate for all pairs together.
    rate: Arc<Bucket>,
    /// What this peer may upload at all.
    cap: Arc<Bucket>,
    counters: Arc<Counters>,
}

impl Gate {
    /// Waits until these bytes of a circuit may leave. Circuits take turns.
    pub async fn pass(&self, bytes: usize) {
        self.rate.turn(Lane::Live).await.spend(bytes);
        self.cap.turn(Lane::Live).await.spend(bytes);
        add(&self.counters.relayed_bytes, bytes as u64);
    }

    /// Whether a datagram may leave now. QUIC sends what was lost again, and slower.
    fn lets_through(&self, bytes: usize) -> bool {
        let caps = [&self.cap, &self.rate].into_iter();
        let free = caps.clone().all(|cap| cap.is_free());
        if free {
            caps.for_each(|cap| cap.spend(bytes));
            add(&self.counters.relayed_bytes, bytes as u64);
        }
        free
    }
}

/// The pairs between which this peer forwards.
pub struct Relays {
    gate: Gate,
    /// Each task ends with its pair.
    running: JoinSet<[PeerId; 2]>,
    pairs: Vec<[PeerId; 2]>,
}

impl Relays {
    /// None yet; all together forward at most this much.
    pub fn new(bits_per_s: u64, cap: Arc<Bucket>, counters: Arc<Counters>) -> Relays {
        let rate = Arc::new(Bucket::new(bits_per_s));
        Relays {
            gate: Gate {
                rate,
                cap,
                counters,
            },
            running: JoinSet::new(),
            pairs: Vec::new(),
        }
    }

    /// The limits, which hold for circuits too.
    pub fn gate(&self) -> Gate {
        self.gate.clone()
    }

    /// Opens a port for each of two peers on these hosts, of which the first has asked; `None` if there are too many already.
    pub fn open(&mut self, pair: [PeerId; 2], hosts: [IpAddr; 2]) -> Option<[u16; 2]> {
        while let Some(ended) = self.running.try_join_next() {
            let ended = ended.ok();
            let place = self.pairs.iter().position(|pair| Some(*pair) == ended);
            place.map(|place| self.pairs.swap_remove(place));
        }
        let asked = self
            .pairs
            .iter()
            .filter(|other| other[0] == pair[0])
            .count();
        if self.pairs.len() >= MAX_PAIRS || asked >= MAX_EACH {
            return None;
        }
        match hosts.map(port_towards) {
            [Ok((one, first)), Ok((other, second))] => {
                self.pairs.push(pair);
                let gate = self.gate.clone();
                self.running.spawn(async move {
                    // The two notice that nothing comes any more, and ask again.
                    let _ = forward([one, other], hosts, gate).await;
                    pair
                });
                Some([first, second])
            }
            [Err(error), _] | [_, Err(error)] => {
                tracing::debug!(%error, "no ports for two peers that cannot reach each other");
                None
            }
        }
    }
}

/// A port for datagrams with a host.
fn port_towards(host: IpAddr) -> io::Result<(UdpSocket, u16)> {
    let any: IpAddr = match host {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = std::net::UdpSocket::bind((any, 0))?;
    socket.set_nonblocking(true)?;
    let port = socket.local_addr()?.port();
    Ok((UdpSocket::from_std(socket)?, port))
}

/// Forwards until nothing comes from one side any more. Each end is the first address on its host that writes, and stays the only one.
async fn forward(ports: [UdpSocket; 2], hosts: [IpAddr; 2], gate: Gate) -> io::Result<()> {
    let mut ends: [Option<SocketAddr>; 2] = [None; 2];
    let mut datagrams = [vec![0; DATAGRAM_BYTES], vec![0; DATAGRAM_BYTES]];
    let mut until = [Instant::now() + SILENCE; 2];
    loop {
        let [one, other] = &mut datagrams;
        let next = async {
            tokio::select! {
                came = ports[0].recv_from(one) => (0, came),
                came = ports[1].recv_from(other) => (1, came),
            }
        };
        let Ok((side, came)) = timeout_at(until[0].min(until[1]), next).await else {
            return Ok(());
        };
        let (bytes, from) = match came {
            Err(error) if concerns_one_datagram(&error) => continue,
            came => came?,
        };
        if from.ip() != hosts[side] || *ends[side].get_or_insert(from) != from {
            continue;
        }
        until[side] = Instant::now() + SILENCE;
        if let Some(to) = ends[1 - side]
            && gate.lets_through(bytes)
        {
            ports[1 - side]
                .send_to(&datagrams[side][..bytes], to)
                .await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::timeout;

    const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn relays(bits_per_s: u64) -> (Relays, Arc<Counters>) {
        let counters = Arc::new(Counters::default());
        (
            Relays::new(bits_per_s, Arc::new(Bucket::up_to(None)), counters.clone()),
            counters,
        )
    }

    async fn socket() -> UdpSocket {
        UdpSocket::bind((HOST, 0)).await.unwrap()
    }

    async fn next(socket: &UdpSocket) -> Vec<u8> {
        let mut datagram = [0; 64];
        let came = timeout(Duration::from_secs(60), socket.recv(&mut datagram)).await;
        datagram[..came.unwrap().unwrap()].to_vec()
    }

    #[tokio::test]
    async fn two_ends_hear_each_other_and_nobody_else() {
        let (mut relays, counters) = relays(1_000_000);
        let pair = [PeerId([1; 32]), PeerId([2; 32])];
        let [first, second] = relays.open(pair, [HOST; 2]).unwrap();
        let (one, other, third) = (socket().await, socket().await, socket().await);
        // The first to write has nobody to hear it yet.
        one.send_to(b"early", (HOST, first)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(50)).await;
        other.send_to(b"hello", (HOST, second)).await.unwrap();
        assert_eq!(next(&one).await, b"hello");
        third.send_to(b"me too", (HOST, first)).await.unwrap();

        one.send_to(b"hello yourself", (HOST, first)).await.unwrap();
        assert_eq!(next(&other).await, b"hello yourself");
        assert_eq!(counters.report(0).relayed_bytes, 19);
    }

    #[tokio::test]
    async fn what_goes_above_the_rate_is_dropped() {
        let (mut relays, counters) = relays(80_000);
        let pair = [PeerId([1; 32]), PeerId([2; 32])];
        let [first, second] = relays.open(pair, [HOST; 2]).unwrap();
        let (one, other) = (socket().await, socket().await);
        other.send_to(b"here", (HOST, second)).await.unwrap();
        let begun = Instant::now();
        while begun.elapsed() < Duration::from_millis(500) {
            one.send_to(&[7; 50], (HOST, first)).await.unwrap();
            tokio::time::sleep(Duration::from_micros(200)).await;
        }
        let seconds = begun.elapsed().as_secs_f64() + 0.2;
        let relayed = counters.report(0).relayed_bytes as f64;
        assert!(
            relayed > 2_000.0 && relayed < 10_000.0 * seconds,
            "{relayed}"
        );
    }

    #[tokio::test]
    async fn nobody_gets_all_ports() {
        let (mut relays, _) = relays(1_000);
        let peer = |number| PeerId([number; 32]);
        let opened =
            (1..100).filter(|&other| relays.open([peer(0), peer(other)], [HOST; 2]).is_some());
        assert_eq!(opened.count(), MAX_EACH);
        let opened = (1..100).filter(|&one| relays.open([peer(one), peer(0)], [HOST; 2]).is_some());
        assert_eq!(opened.count(), MAX_PAIRS - MAX_EACH);
    }
}
