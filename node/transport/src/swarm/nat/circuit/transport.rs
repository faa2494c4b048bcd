//! Hands the end of a circuit to the swarm, which takes connections only from a transport.

use super::End;
use futures::future::{Ready, ready};
use libp2p::{
    Multiaddr,
    core::{
        Transport,
        transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    },
    multiaddr::Protocol,
};
use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
};

/// A transport whose dial of `/p2p/RELAY/p2p-circuit` gives the end that was put there before.
#[derive(Clone, Default)]
pub(crate) struct Circuits(Arc<Mutex<Option<End>>>);

impl Circuits {
    /// Has `dial` dial the address of a circuit with this end.
    pub fn with<T>(&self, relay: libp2p::PeerId, end: End, dial: impl FnOnce(Multiaddr) -> T) -> T {
        self.replace(Some(end));
        let dialled = dial(Multiaddr::from(Protocol::P2p(relay)).with(Protocol::P2pCircuit));
        self.replace(None);
        dialled
    }

    /// The relay in the address of a circuit.
    pub fn relay_of(address: &Multiaddr) -> Option<libp2p::PeerId> {
        let mut parts = address.iter();
        match (parts.next()?, parts.next()?) {
            (Protocol::P2p(relay), Protocol::P2pCircuit) => Some(relay),
            _ => None,
        }
    }

    fn replace(&self, end: Option<End>) -> Option<End> {
        std::mem::replace(
            &mut self.0.lock().unwrap_or_else(PoisonError::into_inner),
            end,
        )
    }
}

impl Transport for Circuits {
    type Output = End;
    type Error = io::Error;
    type ListenerUpgrade = Ready<io::Result<End>>;
    type Dial = Ready<io::Result<End>>;

    fn listen_on(
        &mut self,
        _: ListenerId,
        address: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        Err(TransportError::MultiaddrNotSupported(address))
    }

    fn remove_listener(&mut self, _: ListenerId) -> bool {
        false
    }

    fn dial(
        &mut self,
        address: Multiaddr,
        _: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        let end = Circuits::relay_of(&address).and_then(|_| self.replace(None));
        end.map(|end| ready(Ok(end)))
            .ok_or(TransportError::MultiaddrNotSupported(address))
    }

    fn poll(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Poll::Pending
    }
}
