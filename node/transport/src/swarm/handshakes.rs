//! Limits the inbound handshakes under way, so that no host can keep others out.

use super::multiaddress::ip_socket;
use futures::FutureExt;
use libp2p::{
    Multiaddr, PeerId,
    core::{
        Transport,
        muxing::StreamMuxerBox,
        transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
    },
};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
};

/// The most from one host.
const PER_HOST: usize = 16;
/// Beyond this many in all, only a host that has none gets one, up to twice as many.
const CROWDED: usize = 256;

/// The host that an address counts for: an IPv6 host has a whole /64. `None` for the usual loopback addresses, from which all
/// peers of a demonstration come.
pub fn host(ip: IpAddr) -> Option<IpAddr> {
    match ip.to_canonical() {
        IpAddr::V4(Ipv4Addr::LOCALHOST) | IpAddr::V6(Ipv6Addr::LOCALHOST) => None,
        IpAddr::V6(ip) => Some(Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64).into()),
        ip => Some(ip),
    }
}

type ByHost = BTreeMap<Option<IpAddr>, usize>;

/// The handshakes under way.
#[derive(Clone, Default)]
pub(super) struct Handshakes(Arc<Mutex<ByHost>>);

/// One of them, until it is dropped.
pub(super) struct Permit(Handshakes, Option<IpAddr>);

impl Handshakes {
    fn lock(&self) -> MutexGuard<'_, ByHost> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn count(&self) -> usize {
        self.lock().values().sum()
    }

    /// Begins another one, if there is room for it.
    pub fn admit(&self, from: IpAddr) -> Option<Permit> {
        let (host, mut all) = (host(from), self.lock());
        let fits = match (all.get(&host), all.values().sum::<usize>()) {
            (None, count) => count < 2 * CROWDED,
            (Some(&own), count) => count < CROWDED && (own < PER_HOST || host.is_none()),
        };
        fits.then(|| {
            *all.entry(host).or_default() += 1;
            Permit(self.clone(), host)
        })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut all = self.0.lock();
        match all.get_mut(&self.1) {
            Some(own @ 2..) => *own -= 1,
            _ => drop(all.remove(&self.1)),
        }
    }
}

type Inner = Boxed<(PeerId, StreamMuxerBox)>;

/// A transport that closes inbound connections for which there is no room.
pub(super) struct Limited {
    inner: Inner,
    handshakes: Handshakes,
}

impl Limited {
    pub fn new(inner: Inner) -> Limited {
        Limited {
            inner,
            handshakes: Handshakes::default(),
        }
    }
}

impl Transport for Limited {
    type Output = <Inner as Transport>::Output;
    type Error = <Inner as Transport>::Error;
    type ListenerUpgrade = <Inner as Transport>::ListenerUpgrade;
    type Dial = <Inner as Transport>::Dial;

    fn listen_on(
        &mut self,
        id: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<Self::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        options: DialOpts,
    ) -> Result<Self::Dial, TransportError<Self::Error>> {
        self.inner.dial(address, options)
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        let event = ready!(Transport::poll(Pin::new(&mut self.inner), context));
        let TransportEvent::Incoming { send_back_addr, .. } = &event else {
            return Poll::Ready(event);
        };
        let Some(permit) =
            ip_socket(send_back_addr).and_then(|from| self.handshakes.admit(from.ip()))
        else {
            // The swarm does its other work before the next one.
            context.waker().wake_by_ref();
            return Poll::Pending;
        };
        Poll::Ready(event.map_upgrade(|upgrade| upgrade.inspect(move |_| drop(permit)).boxed()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(handshakes: &Handshakes, ip: &str) -> Vec<Permit> {
        std::iter::from_fn(|| handshakes.admit(ip.parse().unwrap())).collect()
    }

    #[test]
    fn a_host_has_few_and_gets_them_back() {
        let handshakes = Handshakes::default();
        let held = fill(&handshakes, "2001:db8::1");
        assert_eq!(held.len(), PER_HOST);
        assert_eq!(fill(&handshakes, "2001:db8::2").len(), 0);
        assert_eq!(fill(&handshakes, "2001:db8:0:1::2").len(), PER_HOST);
        drop(held);
        assert_eq!(handshakes.count(), 0);
    }

    #[test]
    fn many_hosts_leave_room_for_another() {
        let handshakes = Handshakes::default();
        let _held: Vec<_> = (0..200)
            .map(|host| fill(&handshakes, &format!("192.0.2.{host}")))
            .collect();
        assert_eq!(fill(&handshakes, "198.51.100.1").len(), 1);
    }
}
