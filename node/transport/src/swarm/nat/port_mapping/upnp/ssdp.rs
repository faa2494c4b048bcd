//! Asks the gateway where its device description is, by a unicast SSDP search.

use super::http::Url;
use crate::swarm::nat::port_mapping::route::Route;
use std::{io, net::Ipv4Addr, time::Duration};
use tokio::{net::UdpSocket, time::timeout};

const PORT: u16 = 1900;
/// A device of version 2 answers a search for version 1 too.
const SEARCH: &[u8] = b"M-SEARCH * HTTP/1.1\r\n\
    HOST: 239.255.255.250:1900\r\n\
    MAN: \"ssdp:discover\"\r\n\
    MX: 1\r\n\
    ST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\n\r\n";
/// How often the search is sent, and how long an answer to each is awaited.
const TRANSMISSIONS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(1);

/// The URL of the description, which is on the gateway itself.
pub(super) async fn search(route: Route) -> io::Result<Url> {
    // Not connected: some gateways answer from another port.
    let socket = UdpSocket::bind((route.host, 0)).await?;
    for _ in 0..TRANSMISSIONS {
        socket.send_to(SEARCH, (route.gateway, PORT)).await?;
        if let Ok(found) = timeout(TIMEOUT, answer(&socket, route.gateway)).await {
            return found;
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

async fn answer(socket: &UdpSocket, gateway: Ipv4Addr) -> io::Result<Url> {
    let mut packet = [0; 1500];
    loop {
        let (length, from) = socket.recv_from(&mut packet).await?;
        let text = String::from_utf8_lossy(&packet[..length]);
        let mut headers = text.lines().filter_map(|line| line.split_once(':'));
        if from.ip() == gateway
            && let Some((_, url)) = headers.find(|(name, _)| name.eq_ignore_ascii_case("location"))
            && let Some(url) = Url::on(gateway, url.trim())
        {
            return Ok(url);
        }
    }
}
