//! The only source of time in `pd`, so that a simulation can control it.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::BoxFuture;

use crate::time::Timestamp;

/// A source of wall-clock and monotonic time. `now` may jump, but `monotonic` never goes backward.
pub trait Clock: Debug + Send + Sync + 'static {
    /// Returns the wall-clock time in UTC.
    fn now(&self) -> Timestamp;

    /// Returns the time elapsed since a fixed instant in this process, for measuring durations.
    fn monotonic(&self) -> Duration;

    /// Returns after `duration` of monotonic time.
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()>;
}

pub type SharedClock = Arc<dyn Clock>;

#[derive(Debug)]
pub struct SystemClock {
    started: std::time::Instant,
    offset: Offset,
}

/// An offset, in milliseconds, that a drill adds to the wall clock. Clones share the value.
#[derive(Clone, Debug, Default)]
pub struct Offset(Arc<AtomicI64>);

impl Offset {
    pub fn set(&self, millis: i64) {
        self.0.store(millis, Relaxed);
    }

    pub fn get(&self) -> i64 {
        self.0.load(Relaxed)
    }
}

impl SystemClock {
    /// Creates a clock whose `monotonic` time starts at zero.
    #[expect(clippy::disallowed_methods, reason = "this is the seam")]
    pub fn new() -> Self {
        Self { started: std::time::Instant::now(), offset: Offset::default() }
    }

    pub fn with_offset(offset: Offset) -> Self {
        Self { offset, ..Self::new() }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    #[expect(clippy::disallowed_methods, reason = "this is the seam")]
    fn now(&self) -> Timestamp {
        Timestamp::from_millis(jiff::Timestamp::now().as_millisecond().saturating_add(self.offset.get()))
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::time::sleep(duration).await;
        })
    }
}

/// A clock that follows tokio's time. Tests and simulations can pause that time, so that sleeping takes no real
/// time.
#[derive(Debug)]
pub struct VirtualClock {
    start: Timestamp,
    origin: tokio::time::Instant,
}

impl VirtualClock {
    /// Creates a clock whose current time is `start`. Must be called inside a tokio runtime.
    #[expect(clippy::disallowed_methods, reason = "this is the seam")]
    pub fn new(start: Timestamp) -> Self {
        Self { start, origin: tokio::time::Instant::now() }
    }
}

impl Clock for VirtualClock {
    fn now(&self) -> Timestamp {
        self.start.plus(self.origin.elapsed())
    }

    fn monotonic(&self) -> Duration {
        self.origin.elapsed()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            tokio::time::sleep(duration).await;
        })
    }
}

/// Whether the error or one of its sources is a timeout.
pub fn is_timeout(error: &(dyn std::error::Error + 'static)) -> bool {
    let timed_out = |error: &std::io::Error| error.kind() == std::io::ErrorKind::TimedOut;
    std::iter::successors(Some(error), |error| error.source())
        .any(|source| source.downcast_ref().is_some_and(timed_out))
}

/// Waits up to `limit` for `work` to complete. Returns `None` on timeout.
pub async fn within<T>(clock: &dyn Clock, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        output = work => Some(output),
        () = clock.sleep(limit) => None,
    }
}
