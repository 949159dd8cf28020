//! Checks whether the disk under a store accepts writes, and makes it hold what was written.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::StatVfsMountFlags;
use rustix::io::Errno;

/// Bytes of a log that are read at a time.
const CHUNK: usize = 1 << 20;

/// Written and removed again to test the disk.
const PROBE: &str = ".pd-write-probe";

/// Why the file system of `folder` accepts no writes, if the cause may pass: it is full or read-only. Tests by writing
/// a file; `None` also if that fails for another reason.
pub fn unwritable_reason(folder: &Path) -> Option<&'static str> {
    let probe = folder.join(PROBE);
    let tried = std::fs::write(&probe, [0; 4096]);
    let removed = std::fs::remove_file(&probe);
    [tried, removed].into_iter().filter_map(Result::err).find_map(|error| temporary_reason(&error))
}

/// Replaces or creates a small file atomically and durably, readable by its owner only. After a crash or an error the
/// file has its old or its new content, never a part. The caller must prevent concurrent replacements.
pub fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    replace_via(&with_suffix(path, ".new"), path, content)
}

/// As [`replace`], where the caller names the file beside it that is written first.
pub fn replace_via(new: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(new)?;
    // A crash may have left this file with other permissions.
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

/// Rewrites and syncs the write-ahead log of the database `path`. After a failed sync the system may show bytes that
/// the disk does not hold; entries appended behind them would be lost in a power failure. Call it before opening the
/// database, while holding its lock. A log exists only after a crash. A disk that still fails is reported here.
pub fn sync_wal(path: &Path) -> io::Result<()> {
    let file = match File::options().read(true).write(true).open(with_suffix(path, "-wal")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    let mut chunk = vec![0; CHUNK];
    let mut at = 0;
    loop {
        let read = file.read_at(&mut chunk, at)?;
        if read == 0 {
            return file.sync_all();
        }
        file.write_all_at(&chunk[..read], at)?;
        at += read as u64;
    }
}

/// The path of a file that belongs to `path`: its whole name, and then `suffix`.
pub fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    PathBuf::from(name)
}

/// The directory of a file.
pub fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Syncs a directory, so that new names in it survive a power failure.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// A file system, as this user sees it.
pub struct FileSystem {
    pub free_bytes: u64,
    pub total_bytes: u64,
    /// Whether it is mounted read-only.
    pub read_only: bool,
}

impl FileSystem {
    /// The file system that a file is on.
    pub fn of(path: &Path) -> io::Result<Self> {
        let found = rustix::fs::statvfs(parent_dir(path))?;
        Ok(Self {
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
            total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
            read_only: found.f_flag.contains(StatVfsMountFlags::RDONLY),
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
    fn a_disk_that_takes_writes_keeps_nothing_of_the_probe() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(unwritable_reason(folder.path()), None);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_log_is_settled_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.db");
        sync_wal(&path).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a log was made");
        let log = folder.path().join("a.db-wal");
        for size in [0, 1, CHUNK, 2 * CHUNK + 7] {
            let bytes: Vec<u8> = (0..size).map(|at| at.to_le_bytes()[at % 3]).collect();
            std::fs::write(&log, &bytes).unwrap();
            sync_wal(&path).unwrap();
            assert!(std::fs::read(&log).unwrap() == bytes, "{size}");
        }
    }

    #[test]
    fn only_what_may_pass_is_a_refusal() {
        let of = |errno: Errno| temporary_reason(&io::Error::from(errno));
        assert_eq!(of(Errno::NOSPC), Some(FULL));
        assert_eq!(of(Errno::ROFS), Some(READ_ONLY));
        assert!(of(Errno::DQUOT).unwrap().contains("quota"));
        for other in [Errno::IO, Errno::ACCESS, Errno::NOENT] {
            assert_eq!(of(other), None, "{other:?}");
        }
    }
}
