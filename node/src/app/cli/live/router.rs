//! A channel behind NAT: the mappings of its web port, and what the streamer has to do to be reached.

use super::{Arguments, acme::CHALLENGE_PORT, host::Host};
use crate::{
    api::channel::Channel,
    config::Settings,
    transport::{
        TransportKind::{Quic, Tcp},
        swarm::{PortMappings, is_carrier_grade, is_local},
    },
};
use std::{
    convert::Infallible,
    future::pending,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::time::timeout;
use tracing::info;

/// How long the first answer is waited for. A later one is logged.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

const ELSEWHERE: &str = "Ask your provider for a public IPv4 address, or send OBS to a small server that runs\n\
    `hamlet live --host NAME --acme --rtmp 0.0.0.0:1935`.";

pub(super) struct Router {
    mappings: PortMappings,
    pub web_port: u16,
    host: Host,
    has_proxy: bool,
    is_private: bool,
    /// Whether the page is served only to this machine.
    is_on_loopback: bool,
}

impl Router {
    /// Maps the ports, if that is allowed. A `--host` within the LAN, a reverse proxy or a tunnel keeps them closed.
    pub async fn ask(
        arguments: &Arguments,
        web_port: u16,
        is_private: bool,
        settings: &Settings,
    ) -> Router {
        let is_on_loopback = arguments.web_ip().is_some_and(|it| it.is_loopback());
        let has_proxy = !arguments.trusted_proxy.is_empty();
        let is_wanted = settings.upnp
            && !has_proxy
            && !is_on_loopback
            && settings.site.is_none()
            && match &arguments.host {
                Some(host) => host.ip().await.is_ok_and(|ip| !is_local(ip)),
                None => true,
            };
        let ports = [(Tcp, web_port), (Quic, web_port)]
            .into_iter()
            .chain(arguments.acme.then_some((Tcp, CHALLENGE_PORT)));
        let ports = ports
            .filter(|_| is_wanted)
            .filter_map(|(kind, port)| Some((kind, port.try_into().ok()?)));
        let mappings = PortMappings::start(ports.collect(), None);
        if matches!(Host::this(), Host::Ip(ip) if is_local(ip) && !ip.is_loopback()) {
            let _ = timeout(ANSWER_TIMEOUT, mappings.first().wait_for(Option::is_some)).await;
        }
        Router {
            mappings,
            web_port,
            host: arguments.host(),
            has_proxy,
            is_private,
            is_on_loopback,
        }
    }

    /// The router's own address for the web port.
    fn external(&self) -> Option<SocketAddr> {
        self.mappings
            .first()
            .borrow()
            .filter(|it| !it.ip().is_unspecified())
    }

    /// The page's address on the Internet, if the router forwards one.
    pub fn link(&self, is_secure: bool) -> Option<String> {
        let external = self.external().filter(|it| !is_local(it.ip()))?;
        let host = match &self.host {
            Host::Name(_) => &self.host,
            Host::Ip(_) => &Host::Ip(external.ip()),
        };
        Some(format!("{}/", host.site(external.port(), is_secure).ok()?))
    }

    /// What to do so that others reach the channel, in a few lines.
    pub fn advice(&self, peer_port: u16, is_secure: bool) -> String {
        let ports = format!("ports {} and {peer_port}, both TCP and UDP", self.web_port);
        let own = match self.host {
            Host::Ip(ip) => Some(ip).filter(|ip| is_local(*ip)),
            Host::Name(_) => None,
        };
        let carrier_grade = |ip: IpAddr| {
            format!(
                "{ip} is behind carrier-grade NAT, so forwarding ports will not help.\n{ELSEWHERE}"
            )
        };
        match (self.link(is_secure), self.external().map(|it| it.ip()), own) {
            _ if self.has_proxy => format!(
                "Point your reverse proxy at port {}. Tabs that relay need that port\nfor UDP, and viewers who run a node need --host and port {peer_port}.",
                self.web_port
            ),
            _ if self.is_on_loopback => "Only this machine reaches the page (--web-listen). Others need a reverse proxy\nor a tunnel, which you name with --site and --trusted-proxy.".to_owned(),
            (Some(link), Some(ip), Some(_)) if self.is_private => format!(
                "Your router forwards {link}: the admin page has your links with that address.\nFor viewers who run a node, add --host {ip}."
            ),
            (Some(link), Some(ip), Some(_)) => format!(
                "Your router forwards {link}: give out that link.\nFor viewers who run a node, add --host {ip}."
            ),
            (Some(link), ..) => format!("Your router forwards {link}"),
            (_, Some(ip), _) | (_, None, Some(ip)) if is_carrier_grade(ip) => carrier_grade(ip),
            (_, Some(ip), _) => format!(
                "Your router is behind another NAT. If that is yours too, forward there\n{ports}, to {ip}. If not, it is carrier-grade NAT,\nand forwarding will not help.\n{ELSEWHERE}"
            ),
            (_, _, Some(ip)) if ip.is_loopback() => {
                format!("Only this machine reaches {ip}. For others, name its address with --host.")
            }
            (_, _, Some(ip)) => format!(
                "Only your own network reaches {ip}. For others, forward\n{ports}, on your router, and add --host with its public address."
            ),
            _ => format!("If the link does not open from elsewhere, open or forward\n{ports}."),
        }
    }

    /// Keeps the advice on the admin page up to date, and logs it whenever it changes.
    pub async fn follow(&self, channel: &Channel, peer_port: u16, is_secure: bool) -> Infallible {
        let mut mapping = self.mappings.first();
        loop {
            let advice = self.advice(peer_port, is_secure).replace('\n', " ");
            let before = std::mem::replace(&mut channel.setup().outside, advice.clone());
            if !before.is_empty() && before != advice {
                info!("{advice}");
            }
            channel.setup().forwarded = self
                .link(is_secure)
                .map(|it| it.trim_end_matches('/').to_owned());
            if mapping.changed().await.is_err() {
                pending().await
            }
        }
    }

    pub async fn close(self) {
        self.mappings.close().await;
    }
}
