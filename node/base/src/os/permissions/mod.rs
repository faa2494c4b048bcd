//! Files and folders that only their owner may read.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as system;
#[cfg(windows)]
use windows as system;

pub use system::{
    copy_owner, create_private_folder, exposed_mode, is_shared, open_private, restrict,
};
