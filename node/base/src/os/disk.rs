//! Disk space and durability. Every file that is created here is private.

use super::permissions::{copy_owner, open_private};
use std::{
    fs::{self, File, Metadata},
    io::{self, Write},
    path::Path,
    time::Duration,
};

pub use fs4::statvfs as space;

/// The space that a file takes, without its holes.
#[cfg(unix)]
pub fn allocated_bytes(file: &Metadata) -> u64 {
    std::os::unix::fs::MetadataExt::blocks(file) * 512
}

/// The space that a file takes. Files have no holes unless a program asks for them.
#[cfg(windows)]
pub fn allocated_bytes(file: &Metadata) -> u64 {
    file.len()
}

/// What tells a file from a copy of it: its inode, and the nanoseconds of its birth since 1970. Each is 0 where the system has none.
pub fn identity(path: &Path) -> io::Result<[u64; 2]> {
    let file = fs::metadata(path)?;
    #[cfg(unix)]
    let inode = std::os::unix::fs::MetadataExt::ino(&file);
    #[cfg(windows)]
    let inode = 0;
    // With musl the standard library knows no time of birth.
    #[cfg(target_os = "linux")]
    let born = {
        use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
        let found = statx(CWD, path, AtFlags::empty(), StatxFlags::BTIME).ok();
        let found = found.filter(|it| it.stx_mask & StatxFlags::BTIME.bits() != 0);
        found.map(|it| Duration::new(it.stx_btime.tv_sec.unsigned_abs(), it.stx_btime.tv_nsec))
    };
    #[cfg(not(target_os = "linux"))]
    let born = (file.created().ok()).and_then(|it| it.duration_since(std::time::UNIX_EPOCH).ok());
    Ok([inode, born.map_or(0, |it| it.as_nanos() as u64)])
}

/// Opens an empty file for writing. If it is new, only its owner may read it.
pub fn create(path: &Path) -> io::Result<File> {
    open_private(
        File::options().write(true).create(true).truncate(true),
        path,
    )
}

/// Writes such a file.
pub fn write(path: &Path, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    create(path)?.write_all(bytes.as_ref())
}

/// Writes a file of a data folder, and syncs it by the same handle: Windows refuses to sync a read-only one.
pub fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = create(path)?;
    // A service has to read what root's commands write for it. Nobody else may give a file away.
    let _ = path.parent().map(|folder| copy_owner(folder, path));
    file.write_all(bytes)?;
    file.sync_all()
}

/// Shortens a file by a handle of its own: Windows refuses that to one which appends.
pub async fn truncate(path: &Path, length: u64) -> io::Result<()> {
    let file = tokio::fs::File::options().write(true).open(path).await?;
    file.set_len(length).await
}

/// Sees to it that a file that was made, moved or removed is so after a loss of power too: syncing the file alone does not.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    match path.parent() {
        // There a folder cannot be opened as a file.
        _ if cfg!(windows) => Ok(()),
        Some(folder) if folder != Path::new("") => File::open(folder)?.sync_all(),
        _ => File::open(".")?.sync_all(),
    }
}

/// Replaces a file, whole or not at all.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let beside = path.with_added_extension("new");
    write_synced(&beside, bytes)?;
    rename(&beside, path)?;
    sync_folder(path)
}

pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    retry_while_open(|| fs::rename(from, to))
}

/// Removes a file, if it is there.
pub fn remove(path: &Path) -> io::Result<()> {
    match retry_while_open(|| fs::remove_file(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Tries for 2.5 s on Windows, which refuses while a virus scanner or an indexer has the file open.
fn retry_while_open(act: impl Fn() -> io::Result<()>) -> io::Result<()> {
    const ACCESS_DENIED: i32 = 5;
    const SHARING_VIOLATION: i32 = 32;
    for attempt in 0..8 {
        match act() {
            Err(error)
                if cfg!(windows)
                    && matches!(
                        error.raw_os_error(),
                        Some(ACCESS_DENIED | SHARING_VIOLATION)
                    ) =>
            {
                std::thread::sleep(Duration::from_millis(10 << attempt));
            }
            done => return done,
        }
    }
    act()
}
