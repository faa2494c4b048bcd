//! `hamlet front`

use super::{folder::FolderArguments, live::host::Host, logs, output};
use crate::front::{Front, Gateway, Identity};
use clap::{Args, builder::FalseyValueParser};
use hamlet_base::{
    error::{Failure, Kind},
    os::{signals, sockets::listen_everywhere},
    tasks::blocking,
};
use hamlet_channel::tabs::Stun;
use hamlet_peer::{config::LogSettings, storage::data::write_private};
use hamlet_transport::{
    TransportKind::{Quic, Tcp},
    swarm::{PortMappings, explain, external_ip, is_local},
};
use std::{
    io::{self, IsTerminal},
    net::SocketAddr,
    num::NonZeroU16,
    time::Duration,
};
use tokio::{sync::watch, time::timeout};
use tracing::{info, warn};

/// How long the router's first answer is waited for.
const ROUTER_TIMEOUT: Duration = Duration::from_secs(6);

/// Lend your open port to a friend's channel
///
/// It passes the connections of viewers on, unread, to one `hamlet live --front ADDRESS` at a time, and prints that command. Your uplink then carries what the
/// channel sends. Behind a router, it asks that to forward its port, and port 443 or 80 for a moment whenever the channel orders a certificate for your
/// public IP address, which is thereby published. To replace the secret in the address, delete front.json in the data folder.
#[derive(Args, Debug)]
pub(super) struct Arguments {
    /// Public IP address or DNS name of this machine [default: its own address, or its router's]
    #[arg(long, value_name = "HOST")]
    host: Option<Host>,
    /// Port for the channel and its viewers: TCP, and UDP for STUN
    #[arg(long, default_value = "8480")]
    port: NonZeroU16,
    /// Do not ask the router to forward ports
    #[arg(long, env = "HAMLET_NO_UPNP", value_parser = FalseyValueParser::new())]
    no_upnp: bool,
    #[command(flatten)]
    folder: FolderArguments,
}

pub(super) async fn run(log: &LogSettings, arguments: &Arguments) -> Result<(), Failure> {
    let (config, folder) = (arguments.folder.config()?, arguments.folder.folder());
    logs::begin(log, &config);
    let (interrupted, port) = (signals::interrupted(), arguments.port);
    let failed = |error: io::Error| {
        let kind = match error.kind() {
            io::ErrorKind::AddrInUse => Kind::InUse,
            _ => Kind::Configuration,
        };
        Failure::new(
            kind,
            format!("cannot listen on port {port}: {} (--port)", explain(&error)),
        )
    };
    let listener = listen_everywhere(port.get()).map_err(failed)?;
    let _stun = Stun::start(listener.local_addr().map_err(failed)?);
    folder.create()?;
    let identity = Identity::open(&folder.path().join("front.json"))?;
    let behind_nat = Host::behind_nat();
    let may_ask = behind_nat.is_some() && !arguments.no_upnp && config.upnp != Some(false);
    let gateway = Gateway {
        behind_nat,
        may_ask,
    };
    let ports = [(Tcp, port), (Quic, port)].into_iter().filter(|_| may_ask);
    let mappings = PortMappings::start(ports.collect(), watch::channel(true).1, None);
    let front = Front::new(identity, gateway, port.get());
    let ended = tokio::select! {
        never = front.serve(&listener) => never,
        failed = arguments.announce(front.identity(), gateway, mappings.first()) => failed,
        interrupted = interrupted => interrupted.map_err(|error| Failure::new(Kind::Failed, error)),
    };
    front.close().await;
    mappings.close().await;
    ended
}

impl Arguments {
    /// Gives out the front's address, and again whenever the router changes it. It ends only with a failure.
    async fn announce(
        &self,
        identity: &Identity,
        gateway: Gateway,
        mut mapping: watch::Receiver<Option<SocketAddr>>,
    ) -> Result<(), Failure> {
        let _ = timeout(ROUTER_TIMEOUT, mapping.wait_for(Option::is_some)).await;
        let mut mapped = *mapping.borrow_and_update();
        let host = match (&self.host, mapped) {
            (Some(host), _) => host.clone(),
            (_, Some(at)) => Host::Ip(at.ip()),
            _ if gateway.may_ask => external_ip().await.map_or_else(Host::this, Host::Ip),
            _ => Host::this(),
        };
        if matches!(host, Host::Ip(ip) if is_local(ip) || ip.is_unspecified()) {
            let text = format!(
                "the Internet does not reach {host}, and no router tells a public address; forward port {} (TCP and UDP) and TCP port 443 to port {0} here, and name your public address with --host. Behind carrier-grade NAT a front cannot work",
                self.port
            );
            return Err(Failure::new(Kind::Configuration, text));
        }
        if let (Some(own), None) = (gateway.behind_nat, mapped) {
            let port = self.port;
            warn!(
                "no router has granted port {port}; unless you have done so, forward it, both TCP and UDP, to {own}"
            );
        }
        let mut at = format!("{host}:{}", mapped.map_or(self.port.get(), |it| it.port()));
        loop {
            self.give_out(identity.address(at).to_string()).await?;
            let is_new = |it: &Option<SocketAddr>| {
                *it != mapped && it.is_some_and(|it| !it.ip().is_unspecified())
            };
            let changed = mapping.wait_for(is_new).await.map(|it| *it);
            let Ok(Some(now)) = changed else {
                return std::future::pending().await;
            };
            mapped = Some(now);
            at = format!(
                "{}:{}",
                self.host.clone().unwrap_or(Host::Ip(now.ip())),
                now.port()
            );
        }
    }

    /// A log is kept and passed around, so it gets no secret.
    async fn give_out(&self, address: String) -> Result<(), Failure> {
        let file = self.folder.folder().path().join("front-address");
        blocking(move || {
            write_private(&file, &format!("{address}\n"), true)?;
            info!("the front's address, which is a secret, is in {}", file.display());
            match io::stdout().is_terminal() {
                true => output::print(&format!(
                    "Send this line to the streamer, and to nobody else:\n\n    hamlet live --front {address}\n\n"
                )),
                false => Ok(()),
            }
        })
        .await
    }
}
