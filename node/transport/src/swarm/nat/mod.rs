//! NAT traversal.
//!
//! | module | what is in it |
//! | --- | --- |
//! | [`outside`] | the reflexive address, and the kind of NAT |
//! | [`lan`] | which private addresses are dialled |
//! | [`port_mapping`] | PCP, NAT-PMP and UPnP |
//! | [`circuit`] | hole punching and relaying through a third peer |

pub(super) mod circuit;
pub(super) mod lan;
pub(super) mod outside;
pub(super) mod port_mapping;
