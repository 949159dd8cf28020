//! The background sender of the spool: one process at a time, which reports its progress.

use std::path::PathBuf;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::Clock;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Error, Lock, Spool, SpooledEvent};

/// The lock file of the background sender, in the spool's directory.
const LOCK_FILE: &str = "retry.lock";
/// Maximum of the first pause between attempts.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Low, as an alarm should not wait much longer than its server.
const PAUSE_MAX: Duration = Duration::from_secs(120);

/// Progress of the background sender, as it stands in the lock file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Progress {
    pub pid: u32,
    pub attempts: u32,
    pub next_at: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
}

/// The right to send events in the background, held until it is dropped.
#[derive(Debug)]
pub struct BackgroundLock {
    lock: Lock,
    path: PathBuf,
}

impl BackgroundLock {
    /// Stores the progress for [`Spool::progress`].
    pub fn write_progress(&self, progress: &Progress) -> Result<(), Error> {
        let text = serde_json::to_vec(progress).unwrap_or_default();
        self.lock.write(&text).map_err(|reason| Error::Disk { path: self.path.clone(), reason })
    }
}

/// The pauses between attempts.
pub const BACKOFF: Backoff = Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX);

impl Spool {
    /// Takes the right to send events in the background; `None`: another process has it for longer than `patience`.
    pub async fn lock_background(
        &self,
        patience: Duration,
        clock: &dyn Clock,
    ) -> Result<Option<BackgroundLock>, Error> {
        self.create_dir()?;
        let path = self.dir.join(LOCK_FILE);
        match Lock::wait(&path, patience, clock).await {
            Ok(lock) => {
                // Remove the progress of the previous process.
                lock.write(b"").map_err(|reason| Error::Disk { path: path.clone(), reason })?;
                Ok(Some(BackgroundLock { lock, path }))
            }
            Err(Error::Busy) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Progress of the background sender. `None`: there is none; `Some(None)`: it has not reported any yet.
    pub fn progress(&self) -> Option<Option<Progress>> {
        let text = Lock::read_held(&self.dir.join(LOCK_FILE))?;
        Some(serde_json::from_slice(&text).ok())
    }

    /// Events to send automatically: those that are readable and not too old.
    pub fn due(&self, now: Timestamp) -> Result<Vec<SpooledEvent>, Error> {
        let mut waiting = self.list()?;
        waiting.retain(|file| file.entry.as_ref().is_ok_and(|entry| !entry.is_stale(now)));
        Ok(waiting)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use pd_base::clock::SystemClock;

    #[tokio::test]
    async fn one_process_at_a_time_says_how_it_goes() {
        let folder = tempfile::tempdir().unwrap();
        let (spool, clock) = (Spool::at(folder.path().join("spool")), SystemClock::new());
        assert_eq!(spool.progress(), None);
        let turn = spool.lock_background(Duration::ZERO, &clock).await.unwrap().unwrap();
        assert_eq!(spool.progress(), Some(None));
        assert!(spool.lock_background(Duration::ZERO, &clock).await.unwrap().is_none());
        let at = Timestamp::from_millis(1000);
        let progress = |error: &str| Progress { pid: 7, attempts: 2, next_at: at, error: error.to_owned() };
        // The second text is shorter, and must replace the first completely.
        for error in ["cannot reach it", "no"] {
            turn.write_progress(&progress(error)).unwrap();
            assert_eq!(spool.progress(), Some(Some(progress(error))));
        }
        drop(turn);
        assert_eq!(spool.progress(), None);
        assert_eq!(spool.waiting().unwrap(), Vec::<String>::new(), "it is no event");
    }
}
