//! The TCP address of a channel's page.

use super::{Arguments, cannot_listen};
use hamlet_base::{
    error::{Failure, Kind},
    os::sockets::{self, bind_udp, listen_everywhere},
};
use hamlet_peer::config::Settings;
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    str::FromStr,
};
use tokio::net::TcpListener;
use tracing::warn;

/// The value of `--web-listen`.
#[derive(Clone, Copy, Debug)]
pub(super) struct WebAddress {
    pub ip: IpAddr,
    pub port: Option<u16>,
}

impl FromStr for WebAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<WebAddress, &'static str> {
        let text = text.trim().to_lowercase().replace("localhost", "127.0.0.1");
        let with_port = text
            .parse::<SocketAddr>()
            .map(|it| (it.ip(), Some(it.port())));
        let alone = |_| text.trim_matches(['[', ']']).parse().map(|ip| (ip, None));
        let (ip, port) = with_port.or_else(alone).map_err(
            |_| "expected an IP address of this machine, such as 127.0.0.1 or 127.0.0.1:8480",
        )?;
        Ok(WebAddress { ip, port })
    }
}

impl Arguments {
    /// A tunnel's program connects from this machine.
    fn web_listen(&self) -> Option<WebAddress> {
        self.web_listen.or(self.tunnel.as_ref().map(|_| WebAddress {
            ip: Ipv4Addr::LOCALHOST.into(),
            port: None,
        }))
    }

    pub(super) fn web_port(&self) -> u16 {
        let named = self.web_listen.and_then(|it| it.port).or(self.web_port);
        named.unwrap_or(if self.acme_name().is_some() {
            443
        } else {
            8480
        })
    }

    /// The one address on which the page is served, unless it is served on all.
    pub(super) fn web_ip(&self) -> Option<IpAddr> {
        self.web_listen()
            .map(|it| it.ip)
            .filter(|it| !it.is_unspecified())
    }

    /// Returns the page's listener, and the address for STUN: the same port on all addresses, since no proxy passes UDP on.
    pub(super) fn listen(&self) -> Result<(TcpListener, SocketAddr), Failure> {
        let port = self.web_port();
        if self.web_port.is_some_and(|it| it != port) {
            let text = "--web-listen and --web-port name different ports; leave one out";
            return Err(Failure::new(Kind::Configuration, text));
        }
        let listener = match self.web_listen() {
            Some(at) => sockets::listen((at.ip, port).into()),
            None => listen_everywhere(port),
        };
        let option = self.web_listen.map_or("--web-port", |_| "--web-listen");
        let failed = |error| cannot_listen(&error, port, option);
        let listener = listener.map_err(failed)?;
        let mut stun = listener.local_addr().map_err(failed)?;
        stun.set_ip(match bind_udp((Ipv6Addr::UNSPECIFIED, 0).into()) {
            Ok(_) => Ipv6Addr::UNSPECIFIED.into(),
            Err(_) => Ipv4Addr::UNSPECIFIED.into(),
        });
        Ok((listener, stun))
    }

    pub(super) fn warn_of_bypass(&self, settings: &Settings) {
        let has_tls_proxy =
            settings.tls_cert.is_none() && settings.site.as_ref().is_some_and(|it| it.is_secure());
        if (has_tls_proxy || !self.trusted_proxy.is_empty()) && self.web_ip().is_none() {
            warn!(
                "the reverse proxy can be bypassed: port {} is open on all addresses. Add --web-listen 127.0.0.1, or the address by which the proxy connects",
                self.web_port()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_read_with_or_without_its_port() {
        let read = |text: &str| {
            text.parse::<WebAddress>()
                .ok()
                .map(|it| (it.ip.to_string(), it.port))
        };
        for (text, ip, port) in [
            (" 127.0.0.1", "127.0.0.1", None),
            ("Localhost:81", "127.0.0.1", Some(81)),
            ("[::1]", "::1", None),
            ("::1", "::1", None),
            ("[::1]:81", "::1", Some(81)),
        ] {
            assert_eq!(read(text), Some((ip.to_owned(), port)), "{text}");
        }
        assert_eq!(
            ["8480", "tv.example", "127.0.0.1:"].map(read),
            [None, None, None]
        );
    }
}
