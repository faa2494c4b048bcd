//! What differs between Linux, macOS and Windows.

pub mod clock;
pub mod disk;
pub mod folders;
pub mod permissions;
pub mod process;
pub mod signals;
pub mod sockets;
pub mod terminal;
pub mod usage;
