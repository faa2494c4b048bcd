//! What differs between Linux, macOS and Windows.

pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod folders;
pub(crate) mod permissions;
pub(crate) mod process;
pub(crate) mod signals;
pub(crate) mod sockets;
pub(crate) mod terminal;
pub(crate) mod usage;
