//! Building blocks that know nothing of networks.

pub mod bucket;
pub mod coding;
pub mod digest;
pub mod duration;
pub mod hash;
pub mod identity;
pub(crate) mod random;
pub mod rate;
pub mod set;
pub mod time;
pub mod wire;
