//! A stream without a peer around it.

use super::Stream;
use crate::{
    base::{
        identity::{PeerId, SimulatedAuthority},
        time::Time,
    },
    context::{PeerContext, segment_ops::Compute},
    network::{
        genesis::{Network, Parameters},
        view::View,
    },
    test_kit::{genesis, id},
};
use std::sync::Arc;

/// The stream of a viewer among 32 founders.
pub fn member_of_32() -> (Stream, PeerContext) {
    let network = genesis((0..32).map(id), Parameters::for_peers(32));
    viewer(&network.found().unwrap(), id(1))
}

/// The stream of one of a network's founders.
pub fn viewer(network: &Network, me: PeerId) -> (Stream, PeerContext) {
    let view = View::founding(network, me).unwrap();
    let stream = Stream::new(0, &view, 0);
    let authority = SimulatedAuthority::new([1; 32]);
    let (signer, ops) = (Box::new(authority.signer(me)), Arc::new(Compute));
    let context = PeerContext::new(view, signer, Arc::new(authority), ops, Time::ZERO);
    (stream, context)
}
