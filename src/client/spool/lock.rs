//! An inter-process lock, which the OS releases even if its holder crashes.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use pd_base::clock::Clock;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use super::Error;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A file lock that is held until this value is dropped.
#[derive(Debug)]
pub struct Lock {
    file: File,
}

impl Drop for Lock {
    /// Unlocks the file explicitly. Closing it is not enough: if another thread is spawning a child process, the
    /// child briefly inherits the file descriptor and keeps the lock held.
    fn drop(&mut self) {
        let _ = flock(&self.file, FlockOperation::Unlock);
    }
}

/// Maximum length of the text that the lock's holder writes to the file, in bytes.
const TEXT_MAX: u64 = 64 << 10;

impl Lock {
    /// Locks the file at `path`, which is created if it is missing.
    ///
    /// # Errors
    /// Returns [`Error::Busy`] if another process still holds the lock after `timeout`, or [`Error::Disk`] on an
    /// I/O error.
    pub async fn wait(path: &Path, timeout: Duration, clock: &dyn Clock) -> Result<Self, Error> {
        let disk_error = |reason: io::Error| Error::Disk { path: path.to_path_buf(), reason };
        let file =
            OpenOptions::new().write(true).create(true).truncate(false).open(path).map_err(disk_error)?;
        let started = clock.monotonic();
        loop {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => return Ok(Self { file }),
                Err(Errno::WOULDBLOCK | Errno::INTR) => {}
                Err(error) => return Err(disk_error(error.into())),
            }
            if clock.monotonic() - started >= timeout {
                return Err(Error::Busy);
            }
            clock.sleep(POLL_INTERVAL).await;
        }
    }

    /// Replaces the text in the lock file, so that other processes can read it.
    pub(super) fn write(&self, text: &[u8]) -> io::Result<()> {
        self.file.set_len(0)?;
        self.file.write_all_at(text, 0)
    }

    /// Returns the text written by the lock's holder, or `None` if the lock is not held.
    pub(super) fn read_held(path: &Path) -> Option<Vec<u8>> {
        let file = File::open(path).ok()?;
        // Take a shared lock, so that readers do not block each other.
        if !matches!(flock(&file, FlockOperation::NonBlockingLockShared), Err(Errno::WOULDBLOCK)) {
            // Unlock explicitly, for the same reason as in `drop`.
            let _ = flock(&file, FlockOperation::Unlock);
            return None;
        }
        let mut text = Vec::new();
        file.take(TEXT_MAX).read_to_end(&mut text).ok()?;
        Some(text)
    }
}
