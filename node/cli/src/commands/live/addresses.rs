//! The addresses of a channel.

use super::{Arguments, host::Host};
use axum::http::Uri;
use hamlet_base::error::{Failure, Kind};
use hamlet_channel::{
    channel::{Channel, Pass, Sources},
    streaming::Streaming,
};
use hamlet_overlay::network::view::StreamNumber;
use hamlet_peer::{
    config::Settings,
    storage::data::{Contact, Folder, SecretKey},
};
use hamlet_transport::swarm::is_local;
use hamlet_video::ingest::live::{Address, Protocol};
use libp2p::{Multiaddr, multiaddr};
use std::net::{IpAddr, Ipv4Addr};
use tracing::warn;

/// The port for peers that the folder's network was created with. It has to be the one that is `wanted`.
pub(super) fn peer_port(folder: &Folder, wanted: Option<u16>) -> Result<u16, Failure> {
    let (network, me) = (folder.network()?, SecretKey::read(&folder.key())?.id());
    let own = network.genesis().founders.iter().filter(|it| it.id == me);
    let addresses = own
        .flat_map(|it| &it.addresses)
        .filter_map(|it| it.parse::<Multiaddr>().ok());
    let port = addresses
        .into_iter()
        .find_map(|address| match address.iter().nth(1)? {
            multiaddr::Protocol::Udp(port) | multiaddr::Protocol::Tcp(port) => Some(port),
            _ => None,
        });
    let path = folder.path().display();
    let text = match (port, wanted) {
        (Some(port), wanted) if wanted.is_none_or(|it| it == port) => return Ok(port),
        (Some(port), _) => format!(
            "the network in {path} has the port {port}; leave --port out, or name a new --folder"
        ),
        (None, _) => format!(
            "{path} is the folder of a viewer in somebody else's network; name a new --folder for your channel"
        ),
    };
    Err(Failure::new(Kind::Configuration, text))
}

pub(super) fn own_stream(streaming: &Streaming) -> Result<StreamNumber, Failure> {
    let (network, me) = (streaming.handle().network(), streaming.handle().id());
    let own = (0..)
        .zip(network.publishers())
        .find(|(_, it)| it.stream == me);
    let text = "the peer of this folder may not publish in its network; name a new --folder for your channel";
    own.map(|(stream, _)| stream)
        .ok_or_else(|| Failure::new(Kind::Configuration, text))
}

/// What an encoder is told of the address that is listened on, without a stream key. `certified` is the host of a site that has a certificate.
fn encoder_server(listening: &Address, host: &Host, certified: Option<&str>) -> String {
    let Address {
        protocol,
        port,
        rest,
        ..
    } = listening;
    let is_everywhere =
        listening.host.is_empty() || listening.ip().is_some_and(|ip| ip.is_unspecified());
    let is_public = is_everywhere || listening.ip().is_some_and(|ip| !is_local(ip));
    let is_rtmp = *protocol == Protocol::Rtmp;
    let key = listening.secret().filter(|_| is_rtmp);
    let rest = &rest[..rest.len() - key.map_or(0, |key| key.len() + 1)];
    // An encoder checks the name in the certificate.
    match (host, certified.filter(|_| is_rtmp && is_public)) {
        (Host::Name(_), Some(_)) => format!("rtmps://{host}:{port}{rest}"),
        (Host::Ip(ip), Some(name)) if !is_local(*ip) => format!("rtmps://{name}:{port}{rest}"),
        _ if is_everywhere => format!("{}://{host}:{port}{rest}", protocol.name()),
        _ => format!("{}://{}:{port}{rest}", protocol.name(), listening.host),
    }
}

impl Arguments {
    /// Where nodes reach the channel through its front, which passes only TCP on.
    pub(super) fn front_multiaddress(&self) -> Option<String> {
        let (host, port) = self.front.as_ref()?.at.rsplit_once(':')?;
        let [_, tcp] = host
            .parse::<Host>()
            .ok()?
            .multiaddresses(port.parse().ok()?);
        Some(tcp)
    }

    /// Tells the channel its addresses, for the admin page and for commands. They depend on its site.
    pub(super) fn note_addresses(
        &self,
        streaming: &Streaming,
        settings: &Settings,
        web_port: u16,
        encoder: Option<&Address>,
    ) -> Result<(), Failure> {
        let (host, channel) = (self.host(), streaming.own_channel()?);
        let [address, _] = host.multiaddresses(peer_port(&self.folder.folder(), None)?);
        let join = Contact {
            network: Some(streaming.handle().network().id()),
            peer: streaming.handle().id(),
            address: self.front_multiaddress().unwrap_or(address),
        };
        // Browsers give the camera only to pages of HTTPS or of their own machine, and keys are safe only there.
        let secure = settings.site.as_ref().filter(|it| it.is_secure());
        let own = self
            .web_ip()
            .filter(|it| *it != IpAddr::from(Ipv4Addr::LOCALHOST));
        let own = own.map_or("localhost".to_owned(), |it| Host::Ip(it).to_string());
        let own_site = secure.map_or(format!("http://{own}:{web_port}"), ToString::to_string);
        let key = encoder
            .filter(|it| it.protocol == Protocol::Rtmp)
            .and_then(Address::secret);
        let site = streaming.tickets().site()?;
        // A secure site that is not another machine's has a certificate for the IP address.
        let is_own = secure.is_none() && channel.tunnel().is_none() && self.front.is_none();
        let has_certificate = settings.tls_cert.is_some() || is_own && site.is_secure();
        let certified = has_certificate.then_some(site);
        let certified = certified.and_then(|it| it.to_string().parse::<Uri>().ok());
        let certified = certified.as_ref().and_then(Uri::host);
        let server = |address| encoder_server(address, &host, certified);
        let sources = Sources {
            encoder_server: encoder.map(server),
            encoder_key: key.map(str::to_owned),
            studio: format!("{own_site}/studio#{}", channel.studio_ticket()),
        };
        let is_on_localhost = self.web_ip().is_none_or(|it| it.is_loopback());
        let mut setup = channel.setup();
        (setup.sources, setup.join, setup.own_site) = (sources, join.to_string(), own_site);
        setup.localhost_port = is_on_localhost.then_some(web_port);
        Ok(())
    }
}

/// Every account can read a browser's command line, so it gets a token that works once.
pub(super) fn open_admin_page(channel: &Channel) -> Result<(), Failure> {
    let token = channel.allow_once(Pass::Admin)?;
    let address = format!("{}/admin#once-{token}", channel.setup().own_site);
    if let Err(error) = open::that_detached(address) {
        warn!("cannot start a browser ({error}); open the address after \"admin\" yourself");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoder_is_told_an_address_that_it_can_reach() {
        for (listening, host, has_certificate, told) in [
            (
                "rtmp://127.0.0.1/live/KEY",
                "tv.example",
                true,
                "rtmp://127.0.0.1:1935/live",
            ),
            (
                "rtmp://0.0.0.0/live/KEY",
                "tv.example",
                true,
                "rtmps://tv.example:1935/live",
            ),
            (
                "rtmp://0.0.0.0/live/KEY",
                "tv.example",
                false,
                "rtmp://tv.example:1935/live",
            ),
            (
                "rtmp://[::]:99/live/KEY",
                "2001:db8::1",
                true,
                "rtmps://site.example:99/live",
            ),
            (
                "rtmp://[::]:99/live/KEY",
                "fd00::1",
                true,
                "rtmp://[fd00::1]:99/live",
            ),
            (
                "srt://:9000?passphrase=0123456789",
                "tv.example",
                true,
                "srt://tv.example:9000?passphrase=0123456789",
            ),
        ] {
            assert_eq!(
                encoder_server(
                    &listening.parse().unwrap(),
                    &host.parse().unwrap(),
                    has_certificate.then_some("site.example")
                ),
                told
            );
        }
    }
}
