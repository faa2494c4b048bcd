//! The rules of a network: who may be in it and where, and what proves a key guilty. Pure functions and values, the
//! same for everybody.
//!
//! Nobody chooses its cluster. A peer that wants a place asks any cluster for a [walk], whose every step a beacon draws
//! that nobody knew before; where the walk ends, the peer is taken in for the time of a lease. Members decide about
//! that in their cluster's log ([`cluster`](crate::cluster)), as the rules under *Walks and leases* in
//! `docs/protocol.md` say.
//!
//! # What members can do to other clusters
//!
//! Members execute their log alike, so a cluster changes only by decisions of its own. A cluster under its fault bound
//! adds and removes only peers that an honest operator voted for, or that these rules name. A captured cluster cannot
//! speak for others, since they follow its transitions from the founding on, and any of its members can show these. A
//! Byzantine peer can cause an epoch every `epoch_ms`, by losing its store again and again, but cannot end one early.

pub mod address_record;
pub mod admission;
pub mod card;
pub mod cycle;
pub mod draw;
pub mod ends;
pub mod evidence;
pub mod genesis;
pub mod lineage;
pub mod location;
pub mod partner;
pub mod position;
mod publisher;
pub mod roster;
pub mod slots;
pub mod view;
pub mod walk;
