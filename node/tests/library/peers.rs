//! Small networks of real peers on the loopback address.

use bytes::Bytes;
use hamlet_overlay::{
    base::{
        hash::Hash,
        identity::{Ed25519Signer, PeerId, Signer},
    },
    io::{Cut, Segment},
    network::{
        genesis::{Founder, Genesis, Network, Parameters, Publisher},
        lineage::NEWEST_PROTOCOL,
    },
};
use hamlet_peer::driver::{self, Clock, DriverConfig, PeerHandle, StartError};
use hamlet_transport::{TransportError, TransportKind};
use std::{
    net::{TcpListener, UdpSocket},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::broadcast, time::timeout};

/// How long anything may take before a test gives it up.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// The rate of the source's certificate, in bits per second.
pub const MAX_BITS_PER_S: u64 = 4_000_000;

/// The secret of a peer.
pub fn secret(number: usize) -> [u8; 32] {
    let mut secret = [7; 32];
    secret[..8].copy_from_slice(&(number as u64).to_le_bytes());
    secret
}

/// The key of a peer.
pub fn id(number: usize) -> PeerId {
    Ed25519Signer::from_secret(&secret(number)).id()
}

/// A network with this number of peers; peer 0 is the source.
pub fn found(peers: usize, kind: TransportKind) -> Arc<Network> {
    found_for(MAX_BITS_PER_S, peers, kind)
}

/// The same with this certified rate.
pub fn found_for(max_bits_per_s: u64, peers: usize, kind: TransportKind) -> Arc<Network> {
    let mut founders: Vec<Founder> = addresses(peers, kind)
        .into_iter()
        .enumerate()
        .map(|(number, address)| Founder {
            id: id(number),
            addresses: vec![address],
        })
        .collect();
    founders.sort_by_key(|founder| founder.id);
    let genesis = Genesis {
        follows: Vec::new(),
        rules: NEWEST_PROTOCOL,
        admission: Default::default(),
        name: "test".to_owned(),
        parameters: Parameters::for_peers(peers),
        seed: Hash([5; 32]),
        founders,
        publishers: vec![Publisher {
            stream: id(0),
            max_bits_per_s,
        }],
    };
    Arc::new(genesis.found().expect("the genesis is in order"))
}

fn addresses(count: usize, kind: TransportKind) -> Vec<String> {
    // All ports are held until the last one is found, so that they differ.
    let any = |_| ("127.0.0.1", 0);
    match kind {
        TransportKind::Quic => {
            let sockets = (0..count).map(any).map(UdpSocket::bind);
            let sockets: Vec<_> = sockets.map(Result::unwrap).collect();
            let ports = sockets.iter().map(|one| one.local_addr().unwrap().port());
            let address = |port| format!("/ip4/127.0.0.1/udp/{port}/quic-v1");
            ports.map(address).collect()
        }
        TransportKind::Tcp => {
            let sockets = (0..count).map(any).map(TcpListener::bind);
            let sockets: Vec<_> = sockets.map(Result::unwrap).collect();
            let ports = sockets.iter().map(|one| one.local_addr().unwrap().port());
            let address = |port| format!("/ip4/127.0.0.1/tcp/{port}");
            ports.map(address).collect()
        }
    }
}

/// Starts a peer of a network.
pub async fn start(network: &Arc<Network>, number: usize, publish_from: u64) -> PeerHandle {
    let mut config = DriverConfig::new(network.clone(), secret(number), secret(number));
    config.clock = Clock::start();
    config.publish_from = publish_from;
    // The system may take a moment to free the port of a peer that was killed.
    let started = async {
        loop {
            match driver::start(config.clone()).await {
                Err(StartError::Transport(TransportError::Listen { .. })) => {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                other => return other,
            }
        }
    };
    let started = timeout(TIMEOUT, started).await.expect("the port is free");
    started.expect("the peer starts")
}

/// Starts all peers of a network, and waits until they are linked.
pub async fn start_all(network: &Arc<Network>) -> Vec<PeerHandle> {
    let mut peers = Vec::new();
    for number in 0..network.genesis().founders.len() {
        peers.push(start(network, number, 0).await);
    }
    for peer in &peers {
        linked(peer, 0).await;
    }
    peers
}

/// Waits until a peer has all links that it wants, or all but some.
pub async fn linked(peer: &PeerHandle, missing: usize) {
    let all = async {
        loop {
            let report = peer.status().await.unwrap().report;
            if report.links_connected + missing >= report.links_wanted {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, all).await.expect("the links come up");
}

/// The payload of the segment with this place in the stream.
pub fn payload(place: usize) -> Bytes {
    (0..8_000 + place)
        .map(|byte| (byte * 31 + place * 7) as u8)
        .collect()
}

/// A segment of the stream.
pub fn cut(place: usize) -> Cut {
    Cut {
        payload: payload(place),
        random_access: true,
        cut_unix_ms: 0,
    }
}

/// The number of the next segment that a peer hands out, whose bytes are as they should be.
pub async fn next(segments: &mut broadcast::Receiver<Arc<Segment>>, first: u64) -> u64 {
    let segment = timeout(TIMEOUT, segments.recv())
        .await
        .expect("a segment comes")
        .expect("the peer goes on");
    let bytes = segment.payload.concat();
    let place = (segment.number - first) as usize;
    assert!(
        bytes == payload(place),
        "segment {} is changed",
        segment.number
    );
    segment.number
}
