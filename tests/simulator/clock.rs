//! A simulated machine clock, which has an offset and can drift and jump.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{Clock, SharedClock};
use pd_base::time::Timestamp;

use super::gate::Gate;

/// How a machine's wall clock differs from true time. Processes on that machine share it.
#[derive(Debug)]
pub(super) struct MachineClock {
    true_clock: SharedClock,
    offset_ms: AtomicI64,
    drift_ppm: AtomicI64,
}

impl MachineClock {
    pub(super) fn new(true_clock: SharedClock, offset_ms: i64, drift_ppm: i64) -> Arc<Self> {
        let offset_ms = AtomicI64::new(offset_ms);
        let drift_ppm = AtomicI64::new(drift_ppm);
        Arc::new(Self { true_clock, offset_ms, drift_ppm })
    }

    pub(super) fn set_offset(&self, offset_ms: i64) {
        self.offset_ms.store(offset_ms, Ordering::Relaxed);
    }

    fn now(&self) -> Timestamp {
        let elapsed = i64::try_from(self.true_clock.monotonic().as_millis()).unwrap_or(i64::MAX / 2);
        let drifted = elapsed * self.drift_ppm.load(Ordering::Relaxed) / 1_000_000;
        let error_ms = self.offset_ms.load(Ordering::Relaxed) + drifted;
        Timestamp::from_millis(self.true_clock.now().as_millis() + error_ms)
    }
}

/// The clock that a process sees. Sleeps do not complete while the process is frozen.
#[derive(Debug)]
pub(super) struct ProcessClock {
    pub(super) machine: Arc<MachineClock>,
    pub(super) gate: Gate,
}

impl Clock for ProcessClock {
    fn now(&self) -> Timestamp {
        self.machine.now()
    }

    fn monotonic(&self) -> Duration {
        self.machine.true_clock.monotonic()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.machine.true_clock.sleep(duration).await;
            self.gate.wait_while_frozen().await;
        })
    }
}
