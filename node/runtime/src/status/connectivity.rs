//! What a node knows of its way to the Internet.

use hamlet_overlay::base::identity::PeerId;
use hamlet_peer::driver::PeerStatus;
use serde::{Deserialize, Serialize};

/// Whether others reach a node's port, and what its uplink carries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connectivity {
    /// The addresses at which others have to reach it: those of its setting `address`, or else a founder's in the genesis.
    pub published: Vec<String>,
    /// How many hosts on the Internet have connected to it by QUIC since it started, up to 16.
    pub inbound_quic_hosts: usize,
    /// The same by TCP.
    pub inbound_tcp_hosts: usize,
    /// The rate at which it sends because its uplink's queue grew, in bits per second; `None` if that does not happen.
    pub uplink_bits_per_s: Option<u64>,
}

impl Connectivity {
    pub(super) fn of(status: &PeerStatus, me: PeerId) -> Connectivity {
        let founder = status
            .network
            .genesis()
            .founders
            .iter()
            .find(|one| one.id == me);
        let [inbound_quic_hosts, inbound_tcp_hosts] = status.inbound_hosts;
        Connectivity {
            published: match founder.filter(|_| status.external_addresses.is_empty()) {
                Some(me) => me.addresses.clone(),
                None => status.external_addresses.clone(),
            },
            inbound_quic_hosts,
            inbound_tcp_hosts,
            uplink_bits_per_s: status.uplink.measured_bits_per_s,
        }
    }
}
