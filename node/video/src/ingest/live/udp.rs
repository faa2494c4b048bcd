//! MPEG-TS in datagrams, as it is or in RTP (RFC 2250).
//!
//! The first sender is the source. Datagrams of others are left out until it has been silent for a while, so that two
//! senders do not mix. UDP has no secret, so senders on the Internet have to be named, with `?sources=` as in ffmpeg.

use super::Address;
use crate::ingest::Input;
use bytes::{Bytes, BytesMut};
use futures::stream;
use hamlet_base::os::sockets::bind_udp;
use hamlet_media::ts::packet::PACKET_BYTES;
use hamlet_transport::swarm::is_local;
use ipnet::IpNet;
use rtp_rs::RtpReader;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::{Duration, Instant},
};
use tokio::net::{UdpSocket, lookup_host};
use tracing::{info, warn};

/// The longest datagram.
const DATAGRAM_BYTES: usize = 65_536;
/// The size of the receive buffer, if the system allows it.
const RECEIVE_BYTES: usize = 4 << 20;
/// How long a sender has to be silent before another one may take over.
const TAKEOVER: Duration = Duration::from_secs(2);

/// Listens at an address; nobody has to send there yet.
pub async fn listen(address: &Address) -> io::Result<Input> {
    let sources = sources(address)?;
    let socket = match address.ip() {
        Some(group) if group.is_multicast() => join(group, address)?,
        Some(ip) => bind_udp((ip, address.port).into())?,
        None if address.host.is_empty() => {
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, address.port)).await?
        }
        None => {
            let found: Vec<SocketAddr> = lookup_host((address.host.as_str(), address.port))
                .await?
                .collect();
            UdpSocket::bind(&found[..]).await?
        }
    };
    // The system may grant less.
    let _ = SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BYTES);
    info!("waiting for MPEG-TS at udp://{}", socket.local_addr()?);
    let receiver = Receiver {
        is_group: socket.local_addr()?.ip().is_multicast(),
        socket,
        sources,
        sender: None,
        warned: false,
        warned_of_stranger: false,
    };
    Ok(Box::pin(stream::try_unfold(
        receiver,
        |mut receiver| async { Ok(Some((receiver.next().await?, receiver))) },
    )))
}

/// The IP addresses and networks of `?sources=`.
fn sources(address: &Address) -> io::Result<Option<Vec<IpNet>>> {
    let parse = |text: &str| {
        let network = text.parse().or(text.parse::<IpAddr>().map(IpNet::from));
        network.map_err(|_| {
            let text = format!("{text:?} of ?sources= is neither an IP address nor a network");
            io::Error::new(io::ErrorKind::InvalidInput, text)
        })
    };
    let list = address.option("sources");
    list.map(|it| it.split(',').map(parse).collect())
        .transpose()
}

/// A socket that receives what is sent to one group, beside others that receive other groups on the same port. On a host
/// with several networks, `?localaddr=IP` says by which one it comes.
fn join(group: IpAddr, address: &Address) -> io::Result<UdpSocket> {
    let port = address.port;
    let network = match address.option("localaddr").map(str::parse) {
        None => Ipv4Addr::UNSPECIFIED,
        Some(ip) => ip.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?,
    };
    let any: SocketAddr = match group {
        IpAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, port).into(),
        IpAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, port).into(),
    };
    let socket = Socket::new(Domain::for_address(any), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    match group {
        IpAddr::V4(group) => {
            // Otherwise Linux delivers the groups of all sockets of this host.
            #[cfg(target_os = "linux")]
            socket.set_multicast_all_v4(false)?;
            socket.join_multicast_v4(&group, &network)?;
        }
        IpAddr::V6(group) => {
            #[cfg(target_os = "linux")]
            socket.set_multicast_all_v6(false)?;
            socket.join_multicast_v6(&group, 0)?;
        }
    }
    socket.set_nonblocking(true)?;
    // That keeps unicast out. Windows refuses it, and so do others for a link-local group of IPv6.
    socket
        .bind(&SocketAddr::new(group, port).into())
        .or_else(|_| socket.bind(&any.into()))?;
    UdpSocket::from_std(socket.into())
}

/// The packets in a datagram, without an RTP header.
///
/// A datagram may begin in mid packet, with any byte; only in RTP whole packets follow a header.
fn packets(datagram: Bytes) -> Bytes {
    let Ok(rtp) = RtpReader::new(&datagram) else {
        return datagram;
    };
    let payload = rtp.payload();
    let (packets, rest) = payload.as_chunks::<PACKET_BYTES>();
    match !packets.is_empty() && rest.is_empty() && packets.iter().all(|one| one[0] == 0x47) {
        true => datagram.slice_ref(payload),
        false => datagram,
    }
}

struct Receiver {
    socket: UdpSocket,
    /// Whether it gets only multicast, which the Internet does not carry.
    is_group: bool,
    sources: Option<Vec<IpNet>>,
    /// The current sender, and when it last sent.
    sender: Option<(SocketAddr, Instant)>,
    warned: bool,
    warned_of_stranger: bool,
}

impl Receiver {
    fn admits(&self, ip: IpAddr) -> bool {
        match &self.sources {
            Some(sources) => sources.iter().any(|it| it.contains(&ip)),
            None => self.is_group || is_local(ip),
        }
    }

    async fn next(&mut self) -> io::Result<Bytes> {
        let mut datagram = BytesMut::zeroed(DATAGRAM_BYTES);
        loop {
            let (length, from) = self.socket.recv_from(&mut datagram).await?;
            let ip = from.ip().to_canonical();
            if !self.admits(ip) {
                if !std::mem::replace(&mut self.warned_of_stranger, true) {
                    warn!(
                        "datagrams from {ip} are left out; if that is your encoder, name it in the address: ?sources={ip}"
                    );
                }
                continue;
            }
            match self.sender {
                Some((sender, heard)) if sender != from && heard.elapsed() < TAKEOVER => {
                    if !std::mem::replace(&mut self.warned, true) {
                        warn!("datagrams from {from} are left out while {sender} sends");
                    }
                    continue;
                }
                Some((sender, _)) if sender == from => {}
                _ => info!("the stream comes from {from}"),
            }
            self.sender = Some((from, Instant::now()));
            if length > 0 {
                datagram.truncate(length);
                return Ok(packets(datagram.freeze()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::StreamExt;

    #[tokio::test]
    async fn the_first_sender_is_the_source() {
        let port = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = port.local_addr().unwrap();
        drop(port);
        let url: Address = format!("udp://{address}").parse().unwrap();
        let mut input = listen(&url).await.unwrap();
        let [first, other] = [(); 2].map(|()| std::net::UdpSocket::bind("127.0.0.1:0").unwrap());
        first.send_to(b"one", address).unwrap();
        assert_eq!(input.next().await.unwrap().unwrap(), "one");
        other.send_to(b"noise", address).unwrap();
        first.send_to(b"two", address).unwrap();
        assert_eq!(input.next().await.unwrap().unwrap(), "two");
        assert!(listen(&url).await.is_err());
    }

    #[test]
    fn rtp_is_taken_off_whatever_its_header_has() {
        let clip = Bytes::from_static(&crate::ingest::CLIP[..7 * PACKET_BYTES]);
        let header = |flags: u8| vec![flags, 33, 0, 7, 0, 0, 0, 9, 1, 2, 3, 4];
        let contributors = [0x47; 8];
        let extension = [&[0xbe, 0xde, 0, 2][..], &[0x47; 8]].concat();
        let padding = [0, 0, 0, 4];
        for datagram in [
            clip.to_vec(),
            [&header(0x80)[..], &clip].concat(),
            [&header(0x82)[..], &contributors, &clip].concat(),
            [&header(0x90)[..], &extension, &clip].concat(),
            [
                &header(0xb2)[..],
                &contributors,
                &extension,
                &clip,
                &padding,
            ]
            .concat(),
        ] {
            assert_eq!(packets(datagram.into()), clip);
        }
        // By default ffmpeg cuts packets where a datagram ends.
        let fallen = clip.slice(11..);
        assert_eq!(packets(fallen.clone()), fallen);
    }

    #[tokio::test]
    async fn groups_on_one_port_do_not_mix() {
        let socket = || std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let port = socket().local_addr().unwrap().port();
        let groups = ["239.255.7.1", "239.255.7.2"];
        let mut inputs = Vec::new();
        for group in groups {
            let url = format!("udp://{group}:{port}?localaddr=127.0.0.1");
            inputs.push(listen(&url.parse().unwrap()).await.unwrap());
        }
        let sender = socket();
        let local = SockRef::from(&sender);
        local.set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
        #[cfg(unix)]
        sender.send_to(b"unicast", ("127.0.0.1", port)).unwrap();
        for group in [groups[1], groups[0], groups[1]] {
            sender.send_to(group.as_bytes(), (group, port)).unwrap();
        }
        for (input, group) in inputs.iter_mut().zip(groups) {
            assert_eq!(input.next().await.unwrap().unwrap(), group);
        }
    }
}
