//! Helpers for durable file writes, and for checking whether the disk under a store is writable.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::StatVfsMountFlags;
use rustix::io::Errno;

/// Number of bytes of a write-ahead log to read at a time.
const CHUNK: usize = 1 << 20;

/// Name of the temporary file that is written to test the disk.
const PROBE: &str = ".pd-write-probe";

/// Writes a probe file to `folder`, and returns a reason if the file system is full or read-only. Only these
/// conditions are reported, because they may be temporary. Returns `None` if the write succeeds or fails for any
/// other reason.
pub fn unwritable_reason(folder: &Path) -> Option<&'static str> {
    let probe = folder.join(PROBE);
    let written = std::fs::write(&probe, [0; 4096]);
    let removed = std::fs::remove_file(&probe);
    [written, removed].into_iter().filter_map(Result::err).find_map(|error| temporary_reason(&error))
}

/// Atomically and durably creates or replaces a small file, readable only by its owner. After a crash or an error,
/// the file has either its old or its new content in full. The caller must prevent concurrent replacements.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    replace_via(&with_suffix(path, ".new"), path, content)
}

/// Like [`replace`], but the caller names the temporary file, `new`, which must be in the same directory.
pub fn replace_via(new: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(new)?;
    // The file may be left over from a crash, and may have different permissions.
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(content)?;
    file.sync_all()?;
    rename_durably(new, path)
}

/// Renames a file or directory, and syncs the new name to disk.
pub fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_dir(parent_dir(to))
}

/// Rewrites and syncs the write-ahead log of the database at `path`.
///
/// After a failed sync, reads may return cached bytes that never reached the disk. Entries appended after those
/// bytes would be lost in a power failure. Call this function before opening the database, while holding the
/// database's lock. At that point, the log exists only if the previous process crashed. If the disk is still
/// failing, the error is returned.
pub fn sync_wal(path: &Path) -> io::Result<()> {
    let file = match File::options().read(true).write(true).open(with_suffix(path, "-wal")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    let mut chunk = vec![0; CHUNK];
    let mut offset = 0;
    loop {
        let read = file.read_at(&mut chunk, offset)?;
        if read == 0 {
            return file.sync_all();
        }
        file.write_all_at(&chunk[..read], offset)?;
        offset += read as u64;
    }
}

/// Appends `suffix` to the full file name of `path`, including its extension.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// Returns the directory that contains `path`, or `.` for a bare file name.
pub fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Syncs a directory, so that new names in it survive a power failure.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// File system statistics, as seen by the current user.
pub struct FileSystem {
    pub free_bytes: u64,
    pub total_bytes: u64,
    /// Whether the file system is mounted read-only.
    pub read_only: bool,
}

impl FileSystem {
    /// Returns statistics for the file system that holds the file `path`.
    pub fn of(path: &Path) -> io::Result<Self> {
        let stats = rustix::fs::statvfs(parent_dir(path))?;
        Ok(Self {
            free_bytes: stats.f_bavail.saturating_mul(stats.f_frsize),
            total_bytes: stats.f_blocks.saturating_mul(stats.f_frsize),
            read_only: stats.f_flag.contains(StatVfsMountFlags::RDONLY),
        })
    }
}

fn temporary_reason(error: &io::Error) -> Option<&'static str> {
    match Errno::from_io_error(error) {
        Some(Errno::NOSPC) => Some(FULL),
        Some(Errno::DQUOT) => Some("disk quota exceeded: free some space or raise the quota"),
        Some(Errno::ROFS) => Some(READ_ONLY),
        _ => None,
    }
}

pub const FULL: &str = "the disk is full: free some space";

pub const READ_ONLY: &str =
    "the disk is read-only: check the system log for the cause, then remount it read-write";

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn probe_leaves_no_file_on_writable_disk() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(unwritable_reason(folder.path()), None);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn sync_wal_preserves_log_contents() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.db");
        sync_wal(&path).unwrap();
        assert_eq!(
            std::fs::read_dir(folder.path()).unwrap().count(),
            0,
            "syncing should not create a WAL file"
        );
        let log = folder.path().join("a.db-wal");
        for size in [0, 1, CHUNK, 2 * CHUNK + 7] {
            let bytes: Vec<u8> = (0..size).map(|at| at.to_le_bytes()[at % 3]).collect();
            std::fs::write(&log, &bytes).unwrap();
            sync_wal(&path).unwrap();
            assert!(std::fs::read(&log).unwrap() == bytes, "{size}");
        }
    }

    #[test]
    fn only_temporary_disk_errors_are_explained() {
        let reason = |errno: Errno| temporary_reason(&io::Error::from(errno));
        assert_eq!(reason(Errno::NOSPC), Some(FULL));
        assert_eq!(reason(Errno::ROFS), Some(READ_ONLY));
        assert!(reason(Errno::DQUOT).unwrap().contains("quota"));
        for other in [Errno::IO, Errno::ACCESS, Errno::NOENT] {
            assert_eq!(reason(other), None, "{other:?}");
        }
    }
}
