//! A front: a machine with an open port that passes viewers' TCP connections on to a source that has none. TLS ends at the source.
//!
//! The front has one port, and the first byte of a connection says what it is:
//!
//! | first byte | then |
//! | --- | --- |
//! | [`CONTROL`](wire::CONTROL) | the source: TLS with the certificate that the [`FrontAddress`] names, its secret, and [`wire`]'s messages |
//! | [`CALL`](wire::CALL) | the source again: the token of a viewer who waits, and from then on that viewer's bytes |
//! | any other | a viewer, with a browser or a node. The front tells the source the viewer's address and a new token |
//!
//! So each viewer has a TCP connection of its own on both legs, and a slow one holds up no other.

mod address;
mod dialer;
mod identity;
mod places;
mod server;
mod wire;

pub(crate) use address::FrontAddress;
pub(crate) use dialer::{Dialer, Link, Takers};
pub(crate) use identity::Identity;
pub(crate) use server::{Front, Gateway};
