//! How a node of a demonstration differs from others.

use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::driver::{Clock, DriverConfig, Fault};
use hamlet_transport::{LinkShape, TransportKind};
use std::net::SocketAddr;

/// The settings of a node that runs among many in one process. It logs no events, and has neither topics nor learning.
#[derive(Clone, Debug)]
pub struct Testbed {
    /// Shared by all these nodes, so that their times can be compared.
    pub clock: Clock,
    pub seed: [u8; 32],
    pub prefer: TransportKind,
    pub shape: LinkShape,
    pub fault: Option<Fault>,
    /// The peers through which it joins, with their addresses.
    pub contacts: Vec<(PeerId, Vec<String>)>,
    /// Where it serves STUN to tabs.
    pub stun: SocketAddr,
    /// Whether it takes part in its cluster's agreement.
    pub agrees: bool,
}

impl Testbed {
    pub(super) fn apply(&self, config: &mut DriverConfig) {
        (config.clock, config.seed, config.prefer) = (self.clock, self.seed, self.prefer);
        (config.shape, config.fault) = (self.shape, self.fault);
        config.contacts.clone_from(&self.contacts);
        config.metrics = None;
        config.journal.take_if(|_| !self.agrees);
    }
}
