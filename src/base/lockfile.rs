//! A lock file that prevents a second process from using a store or a directory.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;
use std::time::Duration;

/// Number of attempts, [`RETRY_PAUSE`] apart, before the lock is reported as held. Retrying is necessary because a
/// lock that was just released may still appear to be held: a forked child keeps its parent's files open until it
/// calls `exec`.
const TRIES: u32 = 25;
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// A lock that is held until this value is dropped. The operating system releases it when the process exits, even
/// after a crash.
#[derive(Debug)]
pub struct Lockfile(#[expect(dead_code, reason = "the lock lives as long as the open file")] File);

#[derive(Debug)]
pub enum LockError {
    /// Another process holds the lock. The value is that process's ID, if it could be read.
    Held(Option<u32>),
    Io(io::Error),
}

impl Lockfile {
    /// Locks the file at `path`, creating it if necessary. Blocks for up to half a second if another process holds
    /// the lock.
    pub fn acquire(path: &Path) -> Result<Self, LockError> {
        let open = File::options().read(true).write(true).create(true).truncate(false).open(path);
        let mut file = open.map_err(LockError::Io)?;
        for attempt in 1.. {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if attempt < TRIES => std::thread::sleep(RETRY_PAUSE),
                Err(TryLockError::WouldBlock) => return Err(LockError::Held(read_pid(&mut file))),
                Err(TryLockError::Error(error)) => return Err(LockError::Io(error)),
            }
        }
        // The process ID is only informational, so locking must succeed even if the disk is too full to record it.
        if let Err(error) = write_pid(&mut file) {
            tracing::debug!(%error, "cannot record the process ID in the lock file");
        }
        Ok(Self(file))
    }
}

fn write_pid(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

fn read_pid(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn second_acquire_fails_with_the_holders_pid() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lock");
        let held = Lockfile::acquire(&path).unwrap();
        assert!(
            matches!(Lockfile::acquire(&path), Err(LockError::Held(Some(pid))) if pid == std::process::id())
        );
        drop(held);
        Lockfile::acquire(&path).unwrap();
        let nowhere = folder.path().join("missing/lock");
        assert!(matches!(Lockfile::acquire(&nowhere), Err(LockError::Io(_))));
    }
}
