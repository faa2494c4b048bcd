//! All addresses of a peer are dialled at once, but those of the other protocol than the preferred one follow a little later.
//! The first that answers counts.

use super::multiaddress::kind;
use crate::TransportKind;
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
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::time::sleep;

/// How much later the other protocol is tried: the preferred one needs two round trips.
const OTHER_PROTOCOL: Duration = Duration::from_secs(1);

type Inner = Boxed<(PeerId, StreamMuxerBox)>;

/// A transport that dials so.
pub struct Staggered {
    inner: Inner,
    prefer: TransportKind,
}

impl Staggered {
    /// This one.
    pub fn new(inner: Inner, prefer: TransportKind) -> Staggered {
        Staggered { inner, prefer }
    }
}

/// How long an address waits for better ones.
fn pause(address: &Multiaddr, prefer: TransportKind) -> Duration {
    match kind(address) == prefer {
        true => Duration::ZERO,
        false => OTHER_PROTOCOL,
    }
}

impl Transport for Staggered {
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
        let pause = pause(&address, self.prefer);
        let dial = self.inner.dial(address, options)?;
        // Nothing is sent before the dial is polled.
        Ok(sleep(pause).then(|()| dial).boxed())
    }

    fn poll(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        Transport::poll(Pin::new(&mut self.inner), context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn better_addresses_go_first() {
        let pause = |text: &str, prefer| pause(&text.parse().unwrap(), prefer);
        let (quic, tcp) = (TransportKind::Quic, TransportKind::Tcp);
        let [by_quic, by_tcp] = ["/ip4/192.0.2.1/udp/1/quic-v1", "/ip4/192.0.2.1/tcp/1"];
        assert_eq!(pause(by_quic, quic), Duration::ZERO);
        assert_eq!(pause(by_tcp, tcp), Duration::ZERO);
        let direct = [pause(by_quic, tcp), pause(by_tcp, quic)];
        assert_eq!(direct, [OTHER_PROTOCOL; 2]);
    }
}
