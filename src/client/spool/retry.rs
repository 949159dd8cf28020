//! Coordinates the spool's background sender. Only one process runs the sender at a time, and that process reports
//! its progress in a lock file.

use std::path::PathBuf;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::Clock;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Error, Lock, Spool, SpooledEvent};

/// Name of the background sender's lock file in the spool directory.
const LOCK_FILE: &str = "retry.lock";
/// Maximum delay before the first retry.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Maximum delay between retries. It is kept short so that an alert is sent soon after the server recovers.
const PAUSE_MAX: Duration = Duration::from_secs(120);

/// The background sender's progress, as recorded in the lock file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Progress {
    pub pid: u32,
    pub attempts: u32,
    pub next_at: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
}

/// The exclusive lock for sending events in the background, held until it is dropped.
#[derive(Debug)]
pub struct BackgroundLock {
    lock: Lock,
    path: PathBuf,
}

impl BackgroundLock {
    /// Stores the progress in the lock file, where [`Spool::progress`] can read it.
    pub fn write_progress(&self, progress: &Progress) -> Result<(), Error> {
        let text = serde_json::to_vec(progress).unwrap_or_default();
        self.lock.write(&text).map_err(|reason| Error::Disk { path: self.path.clone(), reason })
    }
}

/// The backoff between attempts.
pub const BACKOFF: Backoff = Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX);

impl Spool {
    /// Acquires the lock for sending events in the background. Returns `None` if another process still holds it
    /// after `timeout`.
    pub async fn lock_background(
        &self,
        timeout: Duration,
        clock: &dyn Clock,
    ) -> Result<Option<BackgroundLock>, Error> {
        self.create_dir()?;
        let path = self.dir.join(LOCK_FILE);
        match Lock::wait(&path, timeout, clock).await {
            Ok(lock) => {
                // Clear the progress left by the previous process.
                lock.write(b"").map_err(|reason| Error::Disk { path: path.clone(), reason })?;
                Ok(Some(BackgroundLock { lock, path }))
            }
            Err(Error::Busy) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the background sender's progress. Returns `None` if no sender is running, or `Some(None)` if the
    /// sender has not reported any progress yet.
    pub fn progress(&self) -> Option<Option<Progress>> {
        let text = Lock::read_held(&self.dir.join(LOCK_FILE))?;
        Some(serde_json::from_slice(&text).ok())
    }

    /// Returns the events that should be sent automatically: all unsent events that are readable and not stale.
    pub fn due(&self, now: Timestamp) -> Result<Vec<SpooledEvent>, Error> {
        let mut unsent = self.unsent()?;
        unsent.retain(|file| file.entry.as_ref().is_ok_and(|entry| !entry.is_stale(now)));
        Ok(unsent)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use pd_base::clock::SystemClock;

    #[tokio::test]
    async fn retry_lock_is_exclusive_and_exposes_the_holders_progress() {
        let dir = tempfile::tempdir().unwrap();
        let spool = Spool::at(dir.path().join("spool"));
        let clock = SystemClock::new();
        assert_eq!(spool.progress(), None);
        let lock = spool.lock_background(Duration::ZERO, &clock).await.unwrap().unwrap();
        assert_eq!(spool.progress(), Some(None));
        assert!(spool.lock_background(Duration::ZERO, &clock).await.unwrap().is_none());
        let at = Timestamp::from_millis(1000);
        let progress = |error: &str| Progress { pid: 7, attempts: 2, next_at: at, error: error.to_owned() };
        // The second error message is shorter than the first, which checks that no old text is left in the file.
        for error in ["cannot reach it", "no"] {
            lock.write_progress(&progress(error)).unwrap();
            assert_eq!(spool.progress(), Some(Some(progress(error))));
        }
        drop(lock);
        assert_eq!(spool.progress(), None);
        assert_eq!(spool.waiting().unwrap(), Vec::<String>::new(), "it is no event");
    }
}
