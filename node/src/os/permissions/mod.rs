//! Files and folders that only their owner may read.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(crate) use unix::{copy_owner, create_private_folder, exposed_mode, open_private};
#[cfg(windows)]
pub(crate) use windows::{copy_owner, create_private_folder, exposed_mode, open_private};
