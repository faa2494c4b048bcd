//! Models of other protocols. Each file has the protocol, its Byzantine peers, its sweep, and what it leaves out.

pub(super) mod bar_gossip;
mod barter;
pub(super) mod flightpath;
pub(super) mod gossipsub;
#[cfg(feature = "plumtree")]
pub(super) mod plumtree;
pub(super) mod rotor;

use std::fmt;

/// Into how many messages a segment is cut. A peer can forward the first while it still receives the others.
#[derive(Clone, Copy)]
pub struct Chunks(pub u32);

impl Chunks {
    const SWEEP: [Chunks; 2] = [Chunks(1), Chunks(16)];
}

impl fmt::Display for Chunks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            1 => Ok(()),
            chunks => write!(f, ", {chunks} chunks"),
        }
    }
}
