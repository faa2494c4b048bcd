//! One host opens a thousand connections to the source and says nothing more.

use super::show::{Show, first_segments};
use crate::support::benchmark::within;
use libp2p::{identity::Keypair, tls::make_client_config};
use quinn::{ClientConfig, Endpoint, crypto::rustls::QuicClientConfig};
use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::AsyncReadExt,
    net::{TcpSocket, TcpStream, UdpSocket},
    time::timeout,
};

const CONNECTIONS: usize = 1_000;
/// Viewers come from 127.0.0.1.
const FLOODER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// The first four bits of a Retry packet (RFC 9000, 17.2.5), of which the second may be greased.
const RETRY: u8 = 0b1011_0000;

async fn idle_connections(to: SocketAddr) -> Vec<TcpStream> {
    let mut all = Vec::new();
    for _ in 0..CONNECTIONS {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((FLOODER, 0).into()).unwrap();
        all.push(socket.connect(to).await.unwrap());
    }
    all
}

/// The first datagram of each of many QUIC handshakes.
async fn initial_packets() -> Vec<Vec<u8>> {
    let tls = make_client_config(&Keypair::generate_ed25519(), None).unwrap();
    let config = ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls).unwrap()));
    let mut all = Vec::new();
    for _ in 0..CONNECTIONS {
        let tap = UdpSocket::bind((FLOODER, 0)).await.unwrap();
        let client = Endpoint::client((FLOODER, 0).into()).unwrap();
        let _connecting = client.connect_with(config.clone(), tap.local_addr().unwrap(), "hamlet");
        let mut datagram = vec![0; 2048];
        let length = tap.recv(&mut datagram).await.unwrap();
        all.push(datagram[..length].to_vec());
    }
    all
}

/// Counts the Retry packets that come until the node sends nothing for some seconds.
async fn retries(socket: &UdpSocket) -> usize {
    let (mut count, mut datagram) = (0, [0; 2048]);
    while timeout(Duration::from_secs(4), socket.recv(&mut datagram))
        .await
        .is_ok()
    {
        count += usize::from(datagram[0] & RETRY == RETRY);
    }
    count
}

#[test]
#[cfg(target_os = "linux")]
fn a_thousand_idle_connections_keep_no_viewer_out_and_time_out() {
    rlimit::increase_nofile_limit(4 * CONNECTIONS as u64).unwrap();
    let show = Show::new();
    let _source = show.begin();
    let to = SocketAddr::from((Ipv4Addr::LOCALHOST, show.town.port));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (idle, retries) = runtime.block_on(async {
        let (initials, socket) = (
            initial_packets().await,
            UdpSocket::bind((FLOODER, 0)).await.unwrap(),
        );
        let socket = Arc::new(socket);
        let reader = socket.clone();
        let retries = tokio::spawn(async move { retries(&reader).await });
        for initial in initials {
            socket.send_to(&initial, to).await.unwrap();
        }
        (idle_connections(to).await, retries)
    });

    let mut viewers = [show.viewer(&[]), show.viewer(&["--prefer", "tcp"])];
    let took = first_segments(&mut viewers);
    within(
        Duration::from_secs(3),
        took,
        "viewers play beside the flood",
    );

    let all_end = async {
        for mut connection in idle {
            // A reset is an end as well.
            let _ = connection.read_to_end(&mut Vec::new()).await;
        }
        retries.await.unwrap()
    };
    let retries = runtime.block_on(async { timeout(Duration::from_secs(60), all_end).await });
    let retries = retries.expect("connections are left");
    assert!(retries > CONNECTIONS / 4, "{retries}");
}
