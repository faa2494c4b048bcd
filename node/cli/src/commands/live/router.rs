//! A channel behind NAT: the mappings of its web port, and what the streamer has to do to be reached.

use super::{Arguments, acme::CHALLENGE_PORT, addresses::peer_port, host::Host};
use hamlet_base::error::Failure;
use hamlet_channel::channel::Channel;
use hamlet_transport::{
    TransportKind::{Quic, Tcp},
    swarm::{PortMappings, is_carrier_grade, is_local},
};
use std::{
    future::pending,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{sync::watch, time::timeout};
use tracing::info;

/// How long the first answer is waited for. A later one is logged.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

const ELSEWHERE: &str = "Ask your provider for a public IPv4 address, or send OBS to a small server that runs\n\
    `hamlet live --host NAME --acme --rtmp 0.0.0.0:1935`.";

pub(super) struct Router {
    mappings: PortMappings,
    /// The streamer's consent to all mappings.
    allowed: watch::Receiver<bool>,
    /// Whether there may be a router to ask, and whether it is asked for the web port too.
    is_there: bool,
    maps_web_port: bool,
    pub web_port: u16,
    peer_port: u16,
    host: Host,
    has_proxy: bool,
    has_certificate: bool,
    is_private: bool,
    is_kept_local: bool,
    /// Whether the page is served only to this machine.
    is_on_loopback: bool,
}

impl Router {
    /// Maps the ports while that is `allowed`. A `--host` within the LAN, a reverse proxy, a tunnel, or a private channel's lack of HTTPS keeps them closed.
    pub async fn of(
        arguments: &Arguments,
        web_port: u16,
        is_private: bool,
        allowed: watch::Receiver<bool>,
    ) -> Result<Router, Failure> {
        let (settings, folder) = (arguments.settings()?, arguments.folder.folder());
        let is_on_loopback = arguments.web_ip().is_some_and(|it| it.is_loopback());
        let has_proxy = !arguments.trusted_proxy.is_empty();
        let is_kept_local = arguments.is_kept_local(&settings, is_private);
        let is_for_lan = match &arguments.host {
            Some(host) => host.is_local().await,
            None => false,
        };
        let may_ask = settings.upnp && !is_for_lan;
        let maps_web_port =
            may_ask && !has_proxy && !is_on_loopback && !is_kept_local && settings.site.is_none();
        let ports = [(Tcp, web_port), (Quic, web_port)]
            .into_iter()
            .chain(arguments.acme.then_some((Tcp, CHALLENGE_PORT)));
        let ports = ports
            .filter(|_| maps_web_port)
            .filter_map(|(kind, port)| Some((kind, port.try_into().ok()?)));
        let is_behind_nat =
            matches!(Host::this(), Host::Ip(ip) if is_local(ip) && !ip.is_loopback());
        Ok(Router {
            mappings: PortMappings::start(ports.collect(), allowed.clone(), None),
            allowed,
            is_there: may_ask && is_behind_nat,
            maps_web_port,
            web_port,
            peer_port: peer_port(&folder, None).unwrap_or(arguments.new_peer_port()),
            host: arguments.host(),
            has_proxy,
            has_certificate: arguments.acme || settings.tls_cert.is_some(),
            is_private,
            is_kept_local,
            is_on_loopback,
        })
    }

    /// What the streamer is asked to agree to.
    fn if_forwarded(&self) -> String {
        let ports = match self.maps_web_port {
            true => format!("ports {} and {}", self.web_port, self.peer_port),
            false => format!("port {}, for viewers who run a node", self.peer_port),
        };
        let who = match (self.is_private, self.is_kept_local) {
            (_, true) => {
                "They still need an invitation. Once the channel has HTTPS, the port of its page is forwarded too."
            }
            (true, _) => "Viewers still need a link or an invitation.",
            _ => "Anybody with the channel's address could then watch.",
        };
        format!("Hamlet would ask your router to forward {ports}.\n{who}")
    }

    /// The router's own address for the web port.
    fn external(&self) -> Option<SocketAddr> {
        self.mappings
            .first()
            .borrow()
            .filter(|it| !it.ip().is_unspecified())
    }

    /// The page's address on the Internet, if the router forwards one.
    fn link(&self) -> Option<String> {
        let external = self.external().filter(|it| !is_local(it.ip()))?;
        let host = match &self.host {
            Host::Name(_) => &self.host,
            Host::Ip(_) => &Host::Ip(external.ip()),
        };
        Some(format!(
            "{}/",
            host.site(external.port(), self.has_certificate).ok()?
        ))
    }

    /// What to do so that others reach the channel, in a few lines.
    fn advice(&self) -> String {
        let offer = match self.is_there && self.maps_web_port && !*self.allowed.borrow() {
            true => {
                "\nHamlet can ask your router for that: agree on the admin page, or add --forward-ports."
            }
            false => "",
        };
        self.advice_by_hand() + offer
    }

    fn advice_by_hand(&self) -> String {
        let peer_port = self.peer_port;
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
        match (self.link(), self.external().map(|it| it.ip()), own) {
            _ if self.is_kept_local => "Only your own network can watch, since a private channel crosses the Internet\nonly by HTTPS. Add --host NAME --acme, or name a reverse proxy with an https --site.".to_owned(),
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

    /// Tells the channel how it is reached, after a moment for the router's first answer.
    pub async fn begin(&self, channel: &Channel) {
        channel.setup().if_forwarded = self.is_there.then(|| self.if_forwarded());
        if self.is_there && *self.allowed.borrow() {
            let _ = timeout(
                ANSWER_TIMEOUT,
                self.mappings.first().wait_for(Option::is_some),
            )
            .await;
        }
        self.note(channel);
    }

    /// Returns the advice if it has changed.
    fn note(&self, channel: &Channel) -> Option<String> {
        let (advice, mut setup) = (self.advice(), channel.setup());
        setup.forwarded = self.link().map(|it| it.trim_end_matches('/').to_owned());
        (std::mem::replace(&mut setup.outside, advice.clone()) != advice).then_some(advice)
    }

    /// Keeps the advice on the admin page up to date, and logs it whenever a mapping changes it.
    pub async fn follow(&self, channel: &Channel) -> ! {
        let (mut mapping, mut allowed) = (self.mappings.first(), self.allowed.clone());
        mapping.mark_changed();
        loop {
            tokio::select! {
                Ok(()) = mapping.changed() => if let Some(advice) = self.note(channel) {
                    info!("{}", advice.replace('\n', " "));
                },
                Ok(()) = allowed.changed() => drop(self.note(channel)),
                else => pending().await,
            }
        }
    }

    pub async fn close(self) {
        self.mappings.close().await;
    }
}
