//! Who can reach a channel: its ports at the router, a certificate for its IP address, a tunnel or a front, and the link that follows from these.

mod certificate;
pub(super) mod consent;
mod layout;
mod router;
mod situation;
mod tunnel;
mod validation;

pub(super) use layout::Layout;
pub(super) use router::Router;
pub(super) use situation::Outcome;

use super::{
    Arguments,
    acme::{Responder, Store},
};
use crate::front::{Dialer, Link, Takers};
use certificate::{Keeper, State, link_of, wants_certificate};
use hamlet_base::error::Failure;
use hamlet_channel::{channel::Channel, streaming::Streaming};
use situation::{Situation, Tunnelled};
use std::{
    future::pending,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tracing::{info, warn};
use tunnel::{Checked, Tunnel};

/// How long an https link waits for the port that the router grants.
const ROUTER_TIMEOUT: Duration = Duration::from_secs(6);
/// How often the time is looked at.
const TICK: Duration = Duration::from_secs(1);

/// Keeps a channel's ports, certificate and links in step.
pub(super) struct Reachability<'a> {
    layout: &'a Layout,
    router: &'a Router,
    streaming: &'a Streaming,
    channel: &'a Arc<Channel>,
    /// For the channel's servers.
    pub responder: Responder,
    pub tunnel: Tunnel,
    front: Option<Dialer>,
    store: Store,
    certificate: watch::Sender<State>,
    outcome: watch::Sender<Outcome>,
}

impl<'a> Reachability<'a> {
    /// Tells the channel how it is reached before anything is tried.
    pub fn new(
        layout: &'a Layout,
        router: &'a Router,
        streaming: &'a Streaming,
        arguments: &Arguments,
    ) -> Result<Reachability<'a>, Failure> {
        let (channel, store) = (streaming.own_channel()?, arguments.acme_store());
        if layout.may_tunnel {
            channel.allow_tunnel(arguments.tunnel.clone());
        }
        channel.setup().question = consent::question(layout, &store.directory);
        let mut situation = situation(
            layout,
            router,
            channel,
            &State::default(),
            None,
            Link::default(),
        );
        situation.awaits_router = situation.opens_web_port();
        let outcome = situation.outcome();
        show(streaming, &outcome)?;
        Ok(Reachability {
            layout,
            router,
            streaming,
            channel,
            responder: Responder::default(),
            tunnel: Tunnel::new(layout.web_port, arguments.trusted_proxy.clone())?,
            front: arguments.front.clone().map(Dialer::new),
            store,
            certificate: watch::Sender::default(),
            outcome: watch::Sender::new(outcome),
        })
    }

    /// Changes after the channel's addresses have.
    pub fn outcome(&self) -> watch::Receiver<Outcome> {
        self.outcome.subscribe()
    }

    /// Waits until no better link is on its way, or for this long.
    pub async fn settled(&self, limit: Duration) {
        let mut outcome = self.outcome();
        let _ = tokio::time::timeout(limit, outcome.wait_for(|it| !it.is_pending)).await;
    }

    pub async fn run(&self, takers: Takers) -> Failure {
        let keeper = Keeper {
            layout: self.layout,
            router: self.router,
            front: self.front.as_ref(),
            responder: &self.responder,
            store: self.store.clone(),
            streaming: self.streaming,
            channel: self.channel,
            state: &self.certificate,
        };
        tokio::select! {
            never = keeper.run() => never,
            never = self.tunnel.follow(self.channel) => never,
            never = self.dial(takers) => never,
            failure = self.follow() => failure,
        }
    }

    /// Lets viewers in through the front, from when the streamer agrees to a certificate.
    async fn dial(&self, takers: Takers) -> ! {
        let Some(front) = &self.front else {
            pending().await
        };
        if let Ok(stun) = front.address.at.parse() {
            self.streaming.tabs().announce_stun(&stun);
        }
        let mut answers = self.channel.answers();
        let is_wanted = || wants_certificate(self.layout, self.channel);
        loop {
            while !is_wanted() && answers.changed().await.is_ok() {}
            tokio::select! {
                never = front.run(&takers) => never,
                () = async { while is_wanted() && answers.changed().await.is_ok() {} } => {}
            }
        }
    }

    /// Opens and closes the web port, keeps the channel's addresses up to date, and logs what changes.
    async fn follow(&self) -> Failure {
        let (mut mapping, mut answers) = (self.router.mapping(), self.channel.answers());
        let (mut certificate, mut opened) = (self.certificate.subscribe(), None);
        let mut tunnel = self.tunnel.checked.subscribe();
        let mut front = link_of(self.front.as_ref());
        let mut logged = self.outcome.borrow().reach.clone();
        loop {
            let checked = tunnel.borrow_and_update().clone();
            let link = front.borrow_and_update().clone();
            let state = certificate.borrow_and_update().clone();
            let mut situation = situation(
                self.layout,
                self.router,
                self.channel,
                &state,
                checked,
                link,
            );
            let is_open = situation.opens_web_port();
            self.router.set_open(is_open);
            opened = is_open.then(|| opened.unwrap_or_else(Instant::now));
            situation.awaits_router = situation.mapping.is_none()
                && opened.is_some_and(|it| it.elapsed() < ROUTER_TIMEOUT);
            let (outcome, before) = (situation.outcome(), self.outcome.borrow().clone());
            if outcome != before {
                if let Err(failure) = show(self.streaming, &outcome) {
                    return failure;
                }
                self.outcome.send_replace(outcome.clone());
            }
            if !situation.awaits_router && outcome.reach != logged {
                logged = outcome.reach;
                match logged.has_failed {
                    true => warn!("{logged}"),
                    false => info!("{logged}"),
                }
            }
            tokio::select! {
                () = sleep(TICK) => {}
                Ok(()) = certificate.changed() => {}
                Ok(()) = tunnel.changed() => {}
                Ok(()) = front.changed() => {}
                Ok(()) = mapping.changed() => {}
                Ok(()) = answers.changed() => {}
            }
        }
    }
}

fn situation<'a>(
    layout: &'a Layout,
    router: &Router,
    channel: &Channel,
    certificate: &State,
    checked: Option<Checked>,
    link: Link,
) -> Situation<'a> {
    let tunnel = channel.tunnel().map(|(site, is_trusted)| match checked {
        _ if !is_trusted => Tunnelled::Untrusted,
        Some(checked) if checked.site == site => Tunnelled::Checked(checked),
        _ => Tunnelled::Unchecked(site),
    });
    let mapping = *router.mapping().borrow();
    Situation {
        layout,
        now: SystemTime::now(),
        may_forward: channel.forwards_ports() == Some(true),
        certificate: wants_certificate(layout, channel).then(|| certificate.clone()),
        tunnel,
        front: layout.has_front.then_some(link),
        was_certified: channel.was_certified(),
        mapping: mapping.filter(|it| !it.ip().is_unspecified()),
        awaits_router: false,
    }
}

fn show(streaming: &Streaming, outcome: &Outcome) -> Result<(), Failure> {
    streaming.set_site(&outcome.site)?;
    streaming.tabs().set_tunnelled(outcome.is_tunnelled);
    let mut setup = streaming.own_channel()?.setup();
    setup.forwarded = outcome.forwarded.as_ref().map(ToString::to_string);
    setup.lan = outcome.lan.as_ref().map(ToString::to_string);
    (setup.caution, setup.reach) = (outcome.caution, outcome.reach.clone());
    Ok(())
}
