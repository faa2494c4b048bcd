//! The link model `packets`: frames cross QUIC-like connections packet by packet, under the node's own congestion control.
//!
//! Send queues, pacer and the bounds on windows are those of [`hamlet_congestion`]. What a node leaves to quinn is modelled here.
//!
//! | module | what is in it |
//! | --- | --- |
//! | `settings` | what a scenario says |
//! | `host` | a peer's connections, and the line that they share |
//! | `connection` | when which packet is sent |
//! | `stream` | frames into packets, and back in order |
//! | `recovery` | acknowledgements, round trips and loss detection (RFC 9002) |
//! | `cubic` | the congestion window (RFC 8312) |
//! | `line` | drop-tail queues, loss, jitter and cross traffic |

mod connection;
mod cubic;
mod host;
mod line;
mod recovery;
mod settings;
mod stream;
#[cfg(test)]
mod tests;

pub(crate) use connection::Packet;
pub(crate) use host::{Host, Output};
pub use settings::{AccessLine, CongestionControl, Dip, Packets};

/// The largest datagram that quinn sends over Ethernet.
const DATAGRAM_BYTES: u32 = 1452;
/// The headers of Ethernet, IPv4 and UDP.
const OUTER_BYTES: u32 = 42;
