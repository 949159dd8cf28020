//! The only source of time in `pd`, so that a simulation can control it.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::Duration;

use futures_util::future::BoxFuture;

use crate::time::Timestamp;

/// A clock. `now` may jump; `monotonic` never goes back.
pub trait Clock: Debug + Send + Sync + 'static {
    /// The wall clock, UTC.
    fn now(&self) -> Timestamp;

    /// Time since a fixed instant of this process, for measuring durations.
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

/// Milliseconds that a drill adds to the wall clock. Clones share the value.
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
    /// `monotonic` counts from here.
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

/// Follows tokio's time, which tests and simulations can pause: waits then take no real time.
#[derive(Debug)]
pub struct VirtualClock {
    start: Timestamp,
    origin: tokio::time::Instant,
}

impl VirtualClock {
    /// Shows `start` now. Must be created inside a runtime.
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
    let late = |error: &std::io::Error| error.kind() == std::io::ErrorKind::TimedOut;
    std::iter::successors(Some(error), |error| error.source()).any(|it| it.downcast_ref().is_some_and(late))
}

/// Waits for `work` up to `limit`; `None` on timeout.
pub async fn within<T>(clock: &dyn Clock, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        done = work => Some(done),
        () = clock.sleep(limit) => None,
    }
}
