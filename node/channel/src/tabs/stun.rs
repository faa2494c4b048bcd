//! Answers STUN Binding requests (RFC 8489), from which tabs learn their reflexive addresses.

use axum::http::uri::Authority;
use hamlet_base::os::sockets::bind_udp;
use hamlet_overlay::base::{bucket::Bucket, time::Time};
use std::{
    net::{IpAddr, SocketAddr},
    str::FromStr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Instant,
};
use tokio::{net::UdpSocket, task::JoinSet};
use tracing::warn;

const BINDING_REQUEST: [u8; 2] = [0x00, 0x01];
const BINDING_SUCCESS: [u8; 2] = [0x01, 0x01];
const XOR_MAPPED_ADDRESS: [u8; 2] = [0x00, 0x20];
const MAGIC_COOKIE: [u8; 4] = [0x21, 0x12, 0xa4, 0x42];
const HEADER_BYTES: usize = 20;
/// The most answers in a second, which bounds what forged requests can reflect.
const ANSWERS_PER_S: u64 = 2000;

/// Where tabs are told to find a STUN server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StunAddress {
    /// `None` for the host of their page.
    pub host: Option<String>,
    pub port: u16,
}

impl FromStr for StunAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<StunAddress, &'static str> {
        let text = text.trim();
        let address = text
            .strip_prefix("stun:")
            .unwrap_or(text)
            .parse::<Authority>()
            .ok();
        let address = address.filter(|it| !it.host().is_empty()).and_then(|it| {
            Some(StunAddress {
                host: Some(it.host().to_owned()),
                port: it.port_u16().filter(|port| *port > 0)?,
            })
        });
        address.ok_or(
            "write a host and a UDP port, for example 203.0.113.5:8480 or stun.example.org:3478",
        )
    }
}

/// A STUN server, until it is dropped.
pub struct Stun {
    port: u16,
    was_reached: Arc<AtomicBool>,
    _task: JoinSet<()>,
}

impl Stun {
    /// Listens at this address, or on another port if that one is in use.
    pub fn start(address: SocketAddr) -> Option<Stun> {
        let socket = bind_udp(address).or_else(|_| bind_udp((address.ip(), 0).into()));
        let failed = |error| {
            warn!("tabs behind NAT cannot relay, since STUN cannot be served on {address}: {error}")
        };
        let socket = socket.map_err(failed).ok()?;
        let was_reached = Arc::<AtomicBool>::default();
        Some(Stun {
            port: socket.local_addr().ok()?.port(),
            _task: JoinSet::from_iter([serve(socket, was_reached.clone())]),
            was_reached,
        })
    }

    pub fn was_reached(&self) -> bool {
        self.was_reached.load(Relaxed)
    }

    pub fn port(&self) -> u16 {
        self.port
    }
}

async fn serve(socket: UdpSocket, was_reached: Arc<AtomicBool>) {
    let (mut request, begun) = ([0; 1280], Instant::now());
    let mut answers = Bucket::new(ANSWERS_PER_S, ANSWERS_PER_S);
    loop {
        if let Ok((length, from)) = socket.recv_from(&mut request).await
            && let Some(response) = answer(&request[..length], from)
            && answers.take(1, Time::ZERO + begun.elapsed())
        {
            was_reached.store(true, Relaxed);
            // The client repeats its request.
            let _ = socket.send_to(&response, from).await;
        }
    }
}

/// The response to a Binding request; `None` for anything else.
fn answer(request: &[u8], from: SocketAddr) -> Option<Vec<u8>> {
    let (header, attributes) = request.split_first_chunk::<HEADER_BYTES>()?;
    let length = usize::from(u16::from_be_bytes([header[2], header[3]]));
    if header[..2] != BINDING_REQUEST || header[4..8] != MAGIC_COOKIE || length != attributes.len()
    {
        return None;
    }
    // The cookie and the transaction's id.
    let mask = &header[4..];
    let masked = |bytes: &[u8]| -> Vec<u8> { bytes.iter().zip(mask).map(|(a, b)| a ^ b).collect() };
    let (family, ip) = match from.ip().to_canonical() {
        IpAddr::V4(ip) => (1, masked(&ip.octets())),
        IpAddr::V6(ip) => (2, masked(&ip.octets())),
    };
    let value = [&[0, family][..], &masked(&from.port().to_be_bytes()), &ip].concat();
    let length = value.len() as u8;
    let parts = [
        &BINDING_SUCCESS[..],
        &[0, 4 + length],
        mask,
        &XOR_MAPPED_ADDRESS,
        &[0, length],
        &value,
    ];
    Some(parts.concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use data_encoding::HEXLOWER;
    use proptest::prelude::*;

    /// The transaction and the addresses are those of RFC 5769, sections 2.2 and 2.3.
    #[test]
    fn addresses_are_masked_as_in_the_test_vectors() {
        let id = "2112a442b7e7a701bc34d686fa87dfae";
        let request = HEXLOWER.decode(format!("00010000{id}").as_bytes()).unwrap();
        let answer =
            |from: &str| HEXLOWER.encode(&answer(&request, from.parse().unwrap()).unwrap());
        let v4 = format!("0101000c{id}002000080001a147e112a643");
        assert_eq!(answer("192.0.2.1:32853"), v4);
        assert_eq!(answer("[::ffff:192.0.2.1]:32853"), v4);
        assert_eq!(
            answer("[2001:db8:1234:5678:11:2233:4455:6677]:32853"),
            format!("01010018{id}002000140002a1470113a9faa5d3f179bc25f4b5bed2b9d9")
        );
    }

    proptest! {
        #[test]
        fn a_response_is_never_answered(rest in proptest::collection::vec(any::<u8>(), 0..40)) {
            let from = SocketAddr::from(([192, 0, 2, 1], 1));
            let request = [&[0, 1, 0, 0][..], &MAGIC_COOKIE, &rest].concat();
            let response = answer(&request, from);
            prop_assert_eq!(response.is_some(), request.len() == HEADER_BYTES);
            prop_assert_eq!(response.and_then(|it| answer(&it, from)), None);
        }
    }
}
