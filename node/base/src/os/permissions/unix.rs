//! Permissions as file modes.

use std::{
    fs::{self, DirBuilder, File, Metadata, OpenOptions, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, lchown},
    path::Path,
};

/// Opens a file, which is private if this creates it.
pub fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.mode(0o600).open(path)
}

/// Creates a folder and its parents. One that exists keeps its permissions.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Takes all access from others than the owner. Returns whether they had any.
pub fn restrict(path: &Path) -> io::Result<bool> {
    let mode = fs::metadata(path)?.mode();
    let is_exposed = mode & 0o077 != 0;
    if is_exposed {
        fs::set_permissions(path, Permissions::from_mode(mode & !0o077))?;
    }
    Ok(is_exposed)
}

/// Whether others need a folder: it is sticky like `/tmp`, or holds files of a third user beside its owner and root.
pub fn is_shared(folder: &Path) -> io::Result<bool> {
    let own = fs::metadata(folder)?;
    let mut entries = fs::read_dir(folder)?.filter_map(|it| it.ok()?.metadata().ok());
    Ok(own.mode() & 0o1000 != 0 || entries.any(|it| ![0, own.uid()].contains(&it.uid())))
}

/// A file's mode, if others than its owner have access.
pub fn exposed_mode(file: &Metadata) -> Option<u32> {
    Some(file.mode() & 0o777).filter(|mode| mode & 0o077 != 0)
}

/// Gives a file to the owner of a folder. Only root may, and only root needs to.
pub fn copy_owner(folder: &Path, file: &Path) -> io::Result<()> {
    let owner = fs::metadata(folder)?;
    if fs::symlink_metadata(file)?.uid() == owner.uid() {
        return Ok(());
    }
    lchown(file, Some(owner.uid()), Some(owner.gid()))
}
