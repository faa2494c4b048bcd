//! Keeps the ports on which this peer listens mapped at its NAT gateway: by PCP (RFC 6887), else by NAT-PMP (RFC 6886), else by
//! UPnP IGD.
//!
//! Only the default gateway is asked, never other devices. Mappings that cannot be deleted, after a crash or on a network that
//! the host has left, expire by themselves unless the gateway grants only permanent ones.

mod announcements;
mod brief;
mod mapping;
mod route;
mod schedule;
#[cfg(test)]
mod tests;
mod upnp;

pub use brief::{BriefMapping, external_ip};

use super::outside::is_private;
use crate::TransportKind;
use announcements::Announcements;
use futures::future::join_all;
use route::Route;
use schedule::Entry;
use std::{
    future::pending,
    net::{IpAddr, SocketAddr},
    num::NonZeroU16,
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};

/// How long the gateway may take to delete the mappings.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// A port on which this peer listens.
pub(crate) type Port = (TransportKind, NonZeroU16);

/// The external addresses of the mapped ports.
type Addresses = Vec<(TransportKind, SocketAddr)>;

#[derive(Clone, Copy)]
struct Timing {
    /// How often the default route is looked up.
    route_poll: Duration,
    /// The least time between two requests for one port (RFC 6887, section 11.2.1).
    request_gap: Duration,
    /// The longest random delay before a gateway that lost its state is asked again (RFC 6886, section 3.7).
    recovery_jitter: Duration,
}

const TIMING: Timing = Timing {
    route_poll: Duration::from_secs(3),
    request_gap: Duration::from_secs(4),
    recovery_jitter: Duration::from_secs(5),
};

/// Keeps ports mapped until it is closed. Dropping it stops the renewals and deletes nothing.
pub struct PortMappings {
    stop: oneshot::Sender<()>,
    task: JoinSet<()>,
    first: watch::Receiver<Option<SocketAddr>>,
}

impl PortMappings {
    /// Maps the ports while that is `allowed`. `outside` receives all their public addresses whenever these change; an empty list withdraws them.
    pub fn start(
        ports: Vec<Port>,
        allowed: watch::Receiver<bool>,
        outside: Option<mpsc::Sender<Addresses>>,
    ) -> PortMappings {
        PortMappings::start_with(ports, allowed, outside, Route::current, TIMING)
    }

    fn start_with<F: Future<Output = Option<Route>> + Send>(
        ports: Vec<Port>,
        allowed: watch::Receiver<bool>,
        outside: Option<mpsc::Sender<Addresses>>,
        find_route: impl Fn() -> F + Send + Sync + 'static,
        timing: Timing,
    ) -> PortMappings {
        let (stop, stopped) = oneshot::channel();
        let (sender, first) = watch::channel(None);
        let mut task = JoinSet::new();
        if !ports.is_empty() {
            let mut mapper = Mapper {
                entries: Vec::new(),
                announced: Vec::new(),
                first: sender,
                outside,
                timing,
            };
            task.spawn(hamlet_base::tasks::vital("port mapping", async move {
                tokio::select! {
                    () = mapper.follow_consent(&ports, allowed, find_route) => {}
                    Ok(()) = stopped => {}
                }
                mapper.delete().await;
            }));
        }
        PortMappings { stop, task, first }
    }

    /// The external address of the first port, even if that is private because the gateway is behind another NAT.
    pub fn first(&self) -> watch::Receiver<Option<SocketAddr>> {
        self.first.clone()
    }

    /// Deletes the mappings at the gateway, and returns within `CLOSE_TIMEOUT` whether it answers or not.
    pub async fn close(mut self) {
        // Fails if there are no ports, and so no task.
        let _ = self.stop.send(());
        let _ = timeout(CLOSE_TIMEOUT, self.task.join_next()).await;
    }
}

/// Its methods may be cancelled at any point: a mapping is recorded as soon as it is granted.
struct Mapper {
    /// One for each port; none without a gateway.
    entries: Vec<Entry>,
    announced: Addresses,
    first: watch::Sender<Option<SocketAddr>>,
    outside: Option<mpsc::Sender<Addresses>>,
    timing: Timing,
}

impl Mapper {
    /// Asks the gateway for nothing until that is allowed, and deletes the mappings when it no longer is. Never returns.
    async fn follow_consent<F: Future<Output = Option<Route>>>(
        &mut self,
        ports: &[Port],
        mut allowed: watch::Receiver<bool>,
        find_route: impl Fn() -> F,
    ) {
        loop {
            until(&mut allowed, true).await;
            tokio::select! {
                () = self.follow_route(ports, &find_route) => {}
                () = until(&mut allowed, false) => {}
            }
            self.delete().await;
            self.announce().await;
        }
    }

    async fn delete(&mut self) {
        join_all(self.entries.drain(..).map(Entry::delete)).await;
    }

    /// Starts over whenever the route changes. Never returns.
    async fn follow_route<F: Future<Output = Option<Route>>>(
        &mut self,
        ports: &[Port],
        find_route: impl Fn() -> F,
    ) {
        let poll = self.timing.route_poll;
        let mut route = find_route().await;
        loop {
            let changed = async {
                loop {
                    sleep(poll).await;
                    let found = find_route().await;
                    if found != route {
                        return found;
                    }
                }
            };
            let found = tokio::select! {
                found = changed => found,
                never = self.maintain(ports, route) => never,
            };
            tracing::debug!(?found, "the route to the gateway has changed");
            route = found;
        }
    }

    /// Withdraws the mappings of the route before, and keeps the ports mapped on this one. Never returns.
    async fn maintain(&mut self, ports: &[Port], route: Option<Route>) -> Option<Route> {
        // The former gateway is not asked to delete anything: on this network its address may be another device's.
        self.entries.clear();
        self.announce().await;
        let Some(route) = route else {
            return pending().await;
        };
        let gap = self.timing.request_gap;
        self.entries = Vec::from_iter(ports.iter().map(|&port| Entry::new(port, route, gap)));
        let announcements = Announcements::of(route.gateway);
        while let Some(due) = self.entries.iter().map(Entry::due).min() {
            tokio::select! {
                () = sleep_until(due) => self.refresh().await,
                () = announcements.next() => self.recover(),
            }
        }
        pending().await
    }

    /// Requests the mappings that are due.
    async fn refresh(&mut self) {
        let now = Instant::now();
        let due = self.entries.iter_mut().filter(|entry| entry.due() <= now);
        let lost_state = join_all(due.map(Entry::refresh)).await;
        // A renewal makes a lost mapping again, so only those that were not due are missing.
        if lost_state.contains(&true) && lost_state.len() < self.entries.len() {
            tracing::debug!("the gateway has lost its port mappings");
            self.recover();
        }
        self.announce().await;
    }

    /// Makes all mappings due at one random moment soon, so that the hosts of a LAN do not all ask at once.
    fn recover(&mut self) {
        let share = f64::from(getrandom::u32().unwrap_or_default()) / f64::from(u32::MAX);
        let soon = Instant::now() + self.timing.recovery_jitter.mul_f64(share);
        let at = (self.entries.iter().map(Entry::earliest)).fold(soon, Instant::max);
        for entry in &mut self.entries {
            entry.refresh_by(at);
        }
    }

    async fn announce(&mut self) {
        self.first
            .send_replace(self.entries.first().and_then(Entry::external));
        let Some(outside) = &self.outside else { return };
        let addresses = self.entries.iter().filter_map(Entry::public_address);
        let addresses: Addresses = addresses.collect();
        if addresses != self.announced && outside.send(addresses.clone()).await.is_ok() {
            self.announced = addresses;
        }
    }
}

/// Waits for this value. Without a sender the last one stays.
async fn until(allowed: &mut watch::Receiver<bool>, wanted: bool) {
    if allowed.wait_for(|it| *it == wanted).await.is_err() {
        pending().await
    }
}

/// Whether peers on the Internet can dial a gateway's external address. A gateway without an uplink reports 0.0.0.0, and one behind
/// another NAT a private address.
fn is_public(ip: IpAddr) -> bool {
    let IpAddr::V4(v4) = ip else {
        return false;
    };
    // From 224 on: multicast, reserved and broadcast.
    matches!(v4.octets()[0], 1..224) && !v4.is_link_local() && !is_private(ip)
}
