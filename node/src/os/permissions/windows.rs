//! Permissions as access control lists.

use std::{
    fs::{self, File, Metadata, OpenOptions},
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
};
use windows_permissions::{
    LocalBox, SecurityDescriptor,
    constants::{SeObjectType, SecurityInformation},
    utilities::current_process_sid,
    wrappers::SetNamedSecurityInfo,
};

/// Opens a file, and makes it private. It is not shared, so nobody else opens it in between.
pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    let file = options.share_mode(0).open(path)?;
    restrict(path);
    Ok(file)
}

/// Creates a folder and its parents. One that exists keeps its permissions.
pub(crate) fn create_private_folder(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        fs::create_dir_all(path)?;
        restrict(path);
    }
    Ok(())
}

/// Files have no mode, and their access control lists are not checked.
pub(crate) fn exposed_mode(_file: &Metadata) -> Option<u32> {
    None
}

/// Does nothing: an elevated command runs as the same user.
pub(crate) fn copy_owner(_folder: &Path, _file: &Path) -> io::Result<()> {
    Ok(())
}

/// Grants access to this user alone, in place of what the parent folder grants. FAT has no permissions, so a failure is a warning.
fn restrict(path: &Path) {
    let restricted = current_process_sid().and_then(|user| {
        let descriptor: LocalBox<SecurityDescriptor> =
            format!("D:P(A;OICI;FA;;;{user})").parse()?;
        let parts = SecurityInformation::Dacl | SecurityInformation::ProtectedDacl;
        SetNamedSecurityInfo(
            path,
            SeObjectType::SE_FILE_OBJECT,
            parts,
            None,
            None,
            descriptor.dacl(),
            None,
        )
    });
    if let Err(error) = restricted {
        tracing::warn!(
            "{}: other users may be able to read it: {error}; choose a --folder on an NTFS drive",
            path.display()
        );
    }
}
