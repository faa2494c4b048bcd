//! NAT traversal.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`outside`] | the reflexive address, and the kind of NAT |
//! | [`lan`] | which private addresses are dialled |
//! | [`port_mapping`] | PCP, NAT-PMP and UPnP |
//! | [`circuit`] | hole punching and relaying through a third peer |
//! | [`meeting`], [`relay`] | the same with earlier versions |

pub(super) mod circuit;
pub(super) mod lan;
pub(super) mod meeting;
pub(super) mod outside;
pub(super) mod port_mapping;
pub(super) mod relay;
