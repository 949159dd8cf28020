//! Lets a request wait until this process's replica has every entry that was appended before the request arrived.
//!
//! The stage's own loop does the reading, so any number of waiting requests share one read.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::mutex::Mutex;
use tokio::sync::watch;

use super::{WakeReason, Wakeup};

/// How long a request waits for the replica to catch up. Version 0.3.0 clients time out after two seconds, and a
/// stale response is more useful to them than no response.
const TIMEOUT: Duration = Duration::from_millis(1500);

/// How often a waiting request wakes the stage again. A busy stage may ignore a wakeup, and a replica that is far
/// behind needs several reads.
const WAKE_INTERVAL: Duration = Duration::from_millis(50);

/// A read barrier for a stage on a shared store. A stage with exclusive use of its store is always up to date, so
/// it needs no barrier.
#[derive(Clone)]
pub struct ReadBarrier {
    synced_at: watch::Receiver<Duration>,
    /// The value of `synced_at` when a request last timed out.
    stalled_at: Arc<Mutex<Option<Duration>>>,
    wakeup: Wakeup,
    clock: SharedClock,
}

/// The error returned when the replica may be missing recent entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Stale {
    /// The time since the replica was last known to be up to date.
    pub age: Duration,
}

impl ReadBarrier {
    /// Creates a barrier. `synced_at` comes from the stage's [`Handle`](super::Handle).
    pub fn new(synced_at: watch::Receiver<Duration>, wakeup: Wakeup, clock: SharedClock) -> Self {
        Self { synced_at, stalled_at: Arc::default(), wakeup, clock }
    }

    /// Waits until the replica has every entry that was appended before this call.
    ///
    /// # Errors
    /// Returns an error if the store does not respond in time or the stage has stopped. Later calls then fail
    /// immediately until the stage's regular polling succeeds, so that an outage does not slow down every request.
    pub async fn wait(&self) -> Result<(), Stale> {
        let arrived_at = self.clock.monotonic();
        let mut synced_at = self.synced_at.clone();
        loop {
            let last_sync = *synced_at.borrow_and_update();
            // A read that was already in flight when the request arrived may have missed the client's write.
            if last_sync > arrived_at {
                return Ok(());
            }
            let now = self.clock.monotonic();
            let has_stopped = synced_at.has_changed().is_err();
            if has_stopped || now >= arrived_at + TIMEOUT {
                *self.stalled_at.lock() = Some(last_sync);
            }
            if *self.stalled_at.lock() == Some(last_sync) {
                return Err(Stale { age: now.saturating_sub(last_sync) });
            }
            self.wakeup.wake(WakeReason::Reader);
            within(&*self.clock, WAKE_INTERVAL, synced_at.changed()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::future::join_all;
    use pd_base::clock::VirtualClock;
    use pd_base::time::Timestamp;

    use super::*;

    const ROUND_TRIP: Duration = Duration::from_millis(10);

    fn barrier() -> (ReadBarrier, watch::Sender<Duration>) {
        let (publish, synced_at) = watch::channel(Duration::ZERO);
        let clock = Arc::new(VirtualClock::new(Timestamp::EPOCH));
        (ReadBarrier::new(synced_at, Wakeup::default(), clock), publish)
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_requests_share_one_fresh_read() {
        let (barrier, publish) = barrier();
        let reads = AtomicU32::new(0);
        let stage = async {
            loop {
                let started_at = barrier.clock.monotonic();
                barrier.clock.sleep(ROUND_TRIP).await;
                reads.fetch_add(1, Ordering::Relaxed);
                publish.send_replace(started_at);
                barrier.wakeup.woken().await;
                barrier.wakeup.take();
            }
        };
        let requests = async {
            barrier.clock.sleep(ROUND_TRIP / 2).await;
            join_all((0..100).map(|_| barrier.wait())).await
        };
        tokio::select! {
            _ = stage => unreachable!(),
            results = requests => assert!(results.iter().all(Result::is_ok)),
        }
        assert_eq!(
            reads.load(Ordering::Relaxed),
            2,
            "expected the in-flight read plus one read shared by all requests"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn only_first_request_during_outage_waits_for_timeout() {
        let (barrier, publish) = barrier();
        assert_eq!(barrier.wait().await, Err(Stale { age: TIMEOUT }));
        assert_eq!(barrier.wait().await, Err(Stale { age: TIMEOUT }));

        publish.send_replace(barrier.clock.monotonic());
        assert!(barrier.wait().await.is_err());
        assert_eq!(
            barrier.clock.monotonic(),
            2 * TIMEOUT,
            "a new outage should wait for the full timeout again"
        );
    }
}
