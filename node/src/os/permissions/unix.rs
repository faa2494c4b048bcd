//! Permissions as file modes.

use std::{
    fs::{self, DirBuilder, File, Metadata, OpenOptions},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, lchown},
    path::Path,
};

/// Opens a file, which is private if this creates it.
pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.mode(0o600).open(path)
}

/// Creates a folder and its parents. One that exists keeps its permissions.
pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// A file's mode, if others than its owner have access.
pub(crate) fn exposed_mode(file: &Metadata) -> Option<u32> {
    Some(file.mode() & 0o777).filter(|mode| mode & 0o077 != 0)
}

/// Gives a file to the owner of a folder. Only root may, and only root needs to.
pub(crate) fn copy_owner(folder: &Path, file: &Path) -> io::Result<()> {
    let owner = fs::metadata(folder)?;
    if fs::symlink_metadata(file)?.uid() == owner.uid() {
        return Ok(());
    }
    lchown(file, Some(owner.uid()), Some(owner.gid()))
}
