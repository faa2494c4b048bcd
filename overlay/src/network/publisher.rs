//! Publishers: who may publish, and how much.
use crate::base::identity::PeerId;
use serde::{Deserialize, Serialize};

/// The most publishers that a genesis or a roster may list.
pub const MAX_PUBLISHERS: usize = 64;

/// The certificate of a publisher: who may publish, and how much.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Publisher {
    /// The source's key, which names its stream.
    pub stream: PeerId,
    /// The stream's certified rate, in bits per second. Relays drop anything beyond it. In a roster it is 0 for a
    /// publisher that was removed.
    pub max_bits_per_s: u64,
}
