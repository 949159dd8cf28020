//! Coordinates the spool's background senders. Each holds a lock file, in which it reports its progress.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::Clock;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Error, Lock, Spool, SpooledEvent};

/// How the names of the senders' lock files begin.
const LOCK_PREFIX: &str = "retry";
/// Maximum delay before the first retry.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Maximum delay between retries. It is kept short so that an alert is sent soon after the server recovers.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// How often a waiting sender looks for new events.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Identifies a background sender, of which only one process runs at a time.
///
/// A token from an option or the environment is never saved, so only a process that has inherited it can use it.
/// Each such token therefore has its own sender. The default sender has only the tokens of the saved contexts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SenderId {
    suffix: String,
}

impl SenderId {
    /// Returns the sender that uses `token` for the server that `server` describes.
    pub fn with_token(server: &str, token: &str) -> Self {
        let digest = Sha256::digest(format!("{server}\n{token}"));
        Self { suffix: format!("-{}", data_encoding::HEXLOWER.encode(&digest[..4])) }
    }

    fn lock_file(&self) -> String {
        format!("{LOCK_PREFIX}{}.lock", self.suffix)
    }
}

/// A background sender's progress, as recorded in the lock file.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Progress {
    pub pid: u32,
    pub attempts: u32,
    pub next_at: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
}

/// A background sender's exclusive lock, held until it is dropped.
#[derive(Debug)]
pub struct BackgroundLock {
    lock: Lock,
    path: PathBuf,
}

impl BackgroundLock {
    /// Stores the progress in the lock file, where [`Spool::running_senders`] can read it.
    pub fn write_progress(&self, progress: &Progress) -> Result<(), Error> {
        let text = serde_json::to_vec(progress).unwrap_or_default();
        self.lock.write(&text).map_err(|reason| Error::Disk { path: self.path.clone(), reason })
    }
}

/// The backoff between attempts.
pub const BACKOFF: Backoff = Backoff::new(FIRST_PAUSE_MAX, PAUSE_MAX);

impl Spool {
    /// Acquires a background sender's lock. Returns `None` if another process still holds it after `timeout`.
    pub async fn lock_background(
        &self,
        sender: &SenderId,
        timeout: Duration,
        clock: &dyn Clock,
    ) -> Result<Option<BackgroundLock>, Error> {
        self.create_dir()?;
        let path = self.dir.join(sender.lock_file());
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

    pub fn is_running(&self, sender: &SenderId) -> bool {
        Lock::read_held(&self.dir.join(sender.lock_file())).is_some()
    }

    /// Returns the progress of each running sender, or `None` for one that has not reported any yet.
    pub fn running_senders(&self) -> Vec<Option<Progress>> {
        let files = std::fs::read_dir(&self.dir).into_iter().flatten().flatten();
        files
            .filter(|file| file.file_name().to_string_lossy().starts_with(LOCK_PREFIX))
            .filter_map(|file| Lock::read_held(&file.path()))
            .map(|text| serde_json::from_slice(&text).ok())
            .collect()
    }

    /// Waits until an event that is not among `known_ids` is queued. Returns `false` if there is none after `timeout`.
    pub async fn wait_for_new_event(
        &self,
        known_ids: &[String],
        timeout: Duration,
        clock: &dyn Clock,
    ) -> bool {
        let known_ids = BTreeSet::from_iter(known_ids);
        let mut remaining = timeout;
        while !remaining.is_zero() {
            let pause = remaining.min(POLL_INTERVAL);
            clock.sleep(pause).await;
            remaining -= pause;
            if self.waiting().is_ok_and(|ids| ids.iter().any(|id| !known_ids.contains(id))) {
                return true;
            }
        }
        false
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
        let sender = SenderId::default();
        assert_eq!(spool.running_senders(), []);
        let lock = spool.lock_background(&sender, Duration::ZERO, &clock).await.unwrap().unwrap();
        assert_eq!(spool.running_senders(), [None]);
        assert!(spool.lock_background(&sender, Duration::ZERO, &clock).await.unwrap().is_none());
        let at = Timestamp::from_millis(1000);
        let progress = |error: &str| Progress { pid: 7, attempts: 2, next_at: at, error: error.to_owned() };
        // The second error message is shorter than the first, which checks that no old text is left in the file.
        for error in ["cannot reach it", "no"] {
            lock.write_progress(&progress(error)).unwrap();
            assert_eq!(spool.running_senders(), [Some(progress(error))]);
        }
        drop(lock);
        assert_eq!(spool.running_senders(), []);
        assert_eq!(spool.waiting().unwrap(), Vec::<String>::new(), "it is no event");
    }
}
