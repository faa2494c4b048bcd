//! Keeps a certificate for the channel's public IP address, while the streamer agrees.
//!
//! Whoever gets an address next can get a certificate for it too, and read the secret of each link to it that is opened. So a new address
//! replaces these secrets.

use super::{
    super::{
        acme::{Issuance, LONGEST_PAUSE, NoCertificate, Responder, Store, Stored},
        host::Host,
    },
    layout::Layout,
    router::Router,
    validation::Validation,
};
use crate::front::{Dialer, Link};
use hamlet_base::{error::Failure, tasks::blocking};
use hamlet_channel::{channel::Channel, routes::links::private::replace_all, streaming::Streaming};
use hamlet_peer::config::CertificateFiles;
use hamlet_transport::swarm::{external_ip, is_local};
use std::{
    future::pending,
    net::IpAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::{sync::watch, time::sleep};
use tracing::{info, warn};

/// How often the address is looked up, and the date: timers stand still while a machine sleeps.
const LOOK_EVERY: Duration = Duration::from_secs(20);

/// The address that is to be certified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Address {
    #[default]
    NotLookedUp,
    Unknown,
    /// It may be a private one, of a router behind another NAT.
    Is(IpAddr),
}

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub address: Address,
    /// When the certificate for it expires, or has expired.
    pub until: Option<SystemTime>,
    /// Why the last order has failed; after the last semicolon, what to do.
    pub failure: Option<String>,
}

/// A tunnel brings its own.
pub(super) fn wants_certificate(layout: &Layout, channel: &Channel) -> bool {
    layout.may_certify && channel.accepts_terms() == Some(true) && channel.tunnel().is_none()
}

pub(super) struct Keeper<'a> {
    pub layout: &'a Layout,
    pub router: &'a Router,
    pub front: Option<&'a Dialer>,
    pub responder: &'a Responder,
    pub store: Store,
    pub streaming: &'a Streaming,
    pub channel: &'a Arc<Channel>,
    pub state: &'a watch::Sender<State>,
}

impl Keeper<'_> {
    /// Starts over whenever the address or the consent changes.
    pub async fn run(&self) -> ! {
        let (mut answers, mut mapping) = (self.channel.answers(), self.router.mapping());
        let mut front = link_of(self.front);
        let mut address = self.look_up(Address::NotLookedUp).await;
        loop {
            self.responder.keyring.withdraw();
            self.state.send_replace(State {
                address,
                ..State::default()
            });
            let changed = async {
                loop {
                    tokio::select! {
                        () = sleep(LOOK_EVERY) => {}
                        Ok(()) = answers.changed() => {}
                        Ok(()) = mapping.changed() => {}
                        Ok(()) = front.changed() => {}
                    }
                    let found = self.look_up(address).await;
                    if found != address {
                        return found;
                    }
                }
            };
            address = tokio::select! {
                found = changed => found,
                never = self.keep(address) => never,
            };
            self.router.end_challenge().await;
        }
    }

    fn asks_router(&self) -> bool {
        self.layout.has_router && self.channel.forwards_ports() == Some(true)
    }

    /// While a router is silent or offline, the `last` address stays.
    async fn look_up(&self, last: Address) -> Address {
        if !wants_certificate(self.layout, self.channel) {
            return Address::NotLookedUp;
        }
        let found = match (self.layout.named_ip, Host::this()) {
            _ if let Some(front) = self.front => front.link().borrow().at.map(|it| it.ip()),
            (Some(ip), _) => Some(ip),
            (_, Host::Ip(own)) if !is_local(own) => Some(own),
            _ if !self.asks_router() => return Address::Unknown,
            _ => external_ip().await,
        };
        match (found, last) {
            (Some(ip), _) | (None, Address::Is(ip)) => Address::Is(ip),
            _ => Address::Unknown,
        }
    }

    async fn keep(&self, address: Address) -> ! {
        let Address::Is(ip) = address else {
            pending().await
        };
        if let Some(former) = self.channel.certified().filter(|it| *it != ip) {
            info!("the public address has changed from {former} to {ip}");
            if let Err(failure) = self.replace_secrets(ip).await {
                warn!("{failure}");
            }
        }
        if is_local(ip) {
            let mut issuance = Issuance::new(&self.store, Host::Ip(ip));
            while issuance.retire_former().await.is_err() {
                sleep(issuance.pause().0).await;
            }
            pending().await
        }
        // One that cannot be used is ordered anew.
        let mut due = self.adopt(ip, false).await.ok().flatten();
        loop {
            while let Some(left) = due.and_then(|it| it.duration_since(SystemTime::now()).ok()) {
                sleep(left.min(LOOK_EVERY)).await;
            }
            self.obtain(ip).await;
            let adopted = self.adopt(ip, true).await;
            let failure = adopted.as_ref().err().map(ToString::to_string);
            self.state.send_modify(|it| it.failure = failure);
            due = (adopted.ok().flatten()).or(Some(SystemTime::now() + LONGEST_PAUSE));
        }
    }

    /// The port at which the Internet reaches the page.
    fn outside_port(&self) -> u16 {
        let at = match self.front {
            Some(front) => front.link().borrow().at,
            None => *self.router.mapping().borrow(),
        };
        at.map_or(self.layout.web_port, |it| it.port())
    }

    /// The new links name the new address at once, since the channel's site is still the old one.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn replace_secrets(&self, ip: IpAddr) -> Result<(), Failure> {
        let (channel, tickets) = (self.channel.clone(), self.streaming.tickets().clone());
        if channel.is_private() {
            replace_all(
                self.streaming,
                &Host::Ip(ip).site(self.outside_port(), true)?,
            )?;
            warn!(
                "all links are replaced, since the next holder of the old address could read them; send the new ones from the admin page or `hamlet link --list`"
            );
        }
        blocking(move || {
            if channel.moderator_key().is_some() {
                channel.set_moderators(true)?;
                warn!("the moderators have a new link, which the admin page shows");
            }
            // Until the links are stored, the next start has to replace them again.
            tickets.save()?;
            channel.note_certified(None)
        })
        .await
    }

    /// Serves the stored certificate if it is for this address, and returns when it is due for renewal: after half of its lifetime.
    #[expect(clippy::disallowed_methods, reason = "off the runtime")]
    async fn adopt(&self, ip: IpAddr, is_new: bool) -> Result<Option<SystemTime>, Failure> {
        let stored = self.store.read(&Host::Ip(ip)).await?;
        let Some(Stored { from, lifetime, .. }) = stored.filter(|it| it.address == Some(ip)) else {
            return Ok(None);
        };
        let (file, keyring) = (
            self.store.file(&Host::Ip(ip)),
            self.responder.keyring.clone(),
        );
        let channel = self.channel.clone();
        blocking(move || {
            keyring.load(&CertificateFiles {
                certificate: file.clone(),
                key: file,
            })?;
            if channel.certified() != Some(ip) {
                // The node keeps trying to store it, and says so.
                let _ = channel.note_certified(Some(ip));
            }
            Ok::<_, Failure>(())
        })
        .await?;
        let now = SystemTime::now();
        // A new one that is due already shows that this machine's clock is ahead.
        let from = if is_new && from + lifetime / 2 < now {
            now
        } else {
            from
        };
        self.state
            .send_modify(|it| it.until = Some(from + lifetime));
        Ok(Some(from + lifetime / 2))
    }

    /// Tries until a new certificate is stored. Any answer of the streamer ends a pause, except one that the authority has asked for.
    async fn obtain(&self, ip: IpAddr) {
        let mut issuance = Issuance::new(&self.store, Host::Ip(ip));
        loop {
            let (mut answers, mut front) = (self.channel.answers(), link_of(self.front));
            let validation = Validation {
                layout: self.layout,
                router: self.router,
                front: self.front,
                responder: self.responder,
                asks_router: self.asks_router(),
            };
            let attempt = async {
                issuance.retire_former().await?;
                validation.run(&mut issuance).await
            };
            let (failure, least) = match attempt.await {
                Ok(()) => return,
                Err(NoCertificate::Other(failure)) => (failure.error, Duration::ZERO),
                // That has cost up to two of the five failures that are allowed in an hour.
                Err(NoCertificate::NotReached(why)) => {
                    (format!("no new certificate for {ip}: {why}"), LONGEST_PAUSE)
                }
            };
            self.state.send_modify(|it| it.failure = Some(failure));
            let (pause, asked) = issuance.pause();
            sleep(asked).await;
            tokio::select! {
                () = sleep(pause.max(least) - asked) => {}
                Ok(()) = answers.changed() => {}
                Ok(()) = front.changed(), if least.is_zero() => {}
            }
        }
    }
}

/// Without a front it never changes.
pub(super) fn link_of(front: Option<&Dialer>) -> watch::Receiver<Link> {
    front.map_or_else(|| watch::channel(Link::default()).1, Dialer::link)
}
