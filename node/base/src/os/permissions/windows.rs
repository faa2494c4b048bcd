//! Permissions as access control lists.

use std::{
    fs::{self, File, Metadata, OpenOptions},
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
    sync::Once,
};
use windows_permissions::{
    LocalBox, SecurityDescriptor,
    constants::{SeObjectType, SecurityInformation},
    utilities::current_process_sid,
    wrappers::{
        ConvertSecurityDescriptorToStringSecurityDescriptor, GetNamedSecurityInfo,
        SetNamedSecurityInfo,
    },
};

/// Opens a file, which is private if this creates it. Until then it is not shared, so nobody else opens it in between.
pub fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    if !path.exists() {
        let file = options.clone().share_mode(0).open(path)?;
        // It may be a device, such as `NUL`.
        if file.metadata().is_ok_and(|it| it.is_file()) {
            restrict_new(path);
        }
        options.create_new(false);
    }
    options.open(path)
}

/// Creates a folder and its parents. One that exists keeps its permissions.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        fs::create_dir_all(path)?;
        restrict_new(path);
    }
    Ok(())
}

/// Grants access to this user alone, in place of what the parent folder grants. Returns whether that is a change.
pub fn restrict(path: &Path) -> io::Result<bool> {
    const KIND: SeObjectType = SeObjectType::SE_FILE_OBJECT;
    let list = SecurityInformation::Dacl;
    let entry = format!("(A;OICI;FA;;;{})", current_process_sid()?);
    // Setting a folder's list visits every file below it.
    let now = GetNamedSecurityInfo(path, KIND, list)?;
    let now = ConvertSecurityDescriptorToStringSecurityDescriptor(&now, list)?;
    let now = now.to_string_lossy();
    if now.find('(').is_some_and(|at| now[at..] == entry) {
        return Ok(false);
    }
    let descriptor: LocalBox<SecurityDescriptor> = format!("D:P{entry}").parse()?;
    let parts = list | SecurityInformation::ProtectedDacl;
    SetNamedSecurityInfo(path, KIND, parts, None, None, descriptor.dacl(), None)?;
    Ok(true)
}

/// Whether others need a folder. Its permissions do not say so.
pub fn is_shared(_folder: &Path) -> io::Result<bool> {
    Ok(false)
}

/// Files have no mode, and their access control lists are not checked.
pub fn exposed_mode(_file: &Metadata) -> Option<u32> {
    None
}

/// Does nothing: an elevated command runs as the same user.
pub fn copy_owner(_folder: &Path, _file: &Path) -> io::Result<()> {
    Ok(())
}

/// FAT has no permissions, so a failure is a warning. It would come for every file.
fn restrict_new(path: &Path) {
    static WARNING: Once = Once::new();
    if let Err(error) = restrict(path) {
        WARNING.call_once(|| {
            tracing::warn!(
                "{}: other users may be able to read it: {error}; choose a folder on an NTFS drive",
                path.display()
            );
        });
    }
}
