//! Admission control: decides which requests may queue for the next append, and when rejected clients should retry.
//!
//! Applies the rules in [`crate::overload`] to all of the process's requests. A request is rejected as early as
//! possible. If the queue is full or the request's alert source is already known, the decision is made before the
//! body is read. Otherwise, it is made before the body is parsed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::mutants::{self, Mutant};
use pd_store::journal::{JournalName, Seq};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use super::LatestState;
use crate::overload::{
    Backlog, Bound, Limit, LoadSignals, Pressure, QuotaExceeded, SourceId, SourceQuota, Throughput,
};

/// Limits on queued requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Maximum total size of the queued inputs, in bytes. Bodies that are still being read have a separate budget
    /// of the same size, or 16 MiB if that is larger.
    pub waiting_bytes: usize,
    /// Maximum number of queued inputs.
    pub waiting_events: usize,
    /// Maximum number of rejections that are delayed at a time. Any further ones are returned immediately.
    pub held_rejections: usize,
    /// Maximum delay of a rejection. The delay keeps clients that retry immediately from generating excessive load.
    pub rejection_pause: Duration,
    /// Timeout for receiving a body.
    pub body_timeout: Duration,
    /// How long an event may wait for the store before the client is told to retry.
    pub response_timeout: Duration,
    /// Whether the limits shrink while the store is slow or the stages are behind.
    pub adaptive: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            waiting_bytes: 32 << 20,
            waiting_events: 16 * 1024,
            held_rejections: 1024,
            rejection_pause: Duration::from_millis(50),
            body_timeout: Duration::from_secs(10),
            response_timeout: Duration::from_secs(10),
            adaptive: true,
        }
    }
}

impl Limits {
    /// Returns limits that are effectively unbounded, as a baseline for comparison.
    pub fn without_controls() -> Self {
        Self {
            waiting_bytes: 1 << 30,
            waiting_events: 1 << 20,
            rejection_pause: Duration::ZERO,
            adaptive: false,
            ..Self::default()
        }
    }
}

/// The minimum queue limit, however slow the store is. It leaves room for the current batch, the next batch, and a
/// large event.
const BOUND_MIN: Bound = Bound { bytes: 1 << 20, inputs: 4096 };

/// Minimum memory budget, in bytes, for bodies that are still being read and whose alert sources are not known yet.
const READING_MIN: usize = 16 << 20;

/// Memory budget for oversized bodies, which are truncated before they are stored. It fits three bodies of the
/// maximum size. Parsing such a body briefly uses about four times its size.
const LONG_BYTES: usize = 24 << 20;

/// Number of bytes per semaphore permit. Counting in these units keeps sizes within a semaphore's range.
const UNIT: usize = 256;

/// How often the progress of the stages is read.
const PROGRESS_EVERY: Duration = Duration::from_millis(50);

/// Admits requests within the limits.
#[derive(Clone)]
pub struct Admission {
    clock: SharedClock,
    // This state uses a lock instead of a dedicated task, because the lock is held only for a few lookups, and
    // never across an await.
    gate: Arc<Mutex<AdmissionState>>,
    reading: Arc<Semaphore>,
    long: Arc<Semaphore>,
    rejections: Arc<Semaphore>,
    /// The limit on the stages' backlog that applies until their throughput has been measured.
    backlog_max: usize,
    /// Provides the progress of the stages, or `None` if their backlog is not limited.
    stages: Option<Arc<dyn LatestState>>,
}

#[derive(Debug)]
struct AdmissionState {
    limit: Limit,
    quota: SourceQuota,
    throughput: Throughput,
    /// The current intake's ID, and the inputs that it has stored but the stages have not processed yet.
    backlog: Option<(Uuid, Backlog)>,
    progress_checked_at: Option<Duration>,
    rejected_at: Option<Duration>,
    rejected: u64,
    dropped: u64,
}

/// Current queue lengths and limits.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Gauge {
    pub waiting_bytes: usize,
    /// Number of queued inputs.
    pub waiting: usize,
    /// Current limit on queued bytes.
    pub waiting_bytes_max: usize,
    /// Current limit on the number of queued inputs.
    pub waiting_max: usize,
    /// Number of alert sources with queued inputs.
    pub sources: usize,
    /// Number of stored inputs that the stages have not processed yet, or 0 if this is not measured.
    pub backlog: usize,
    /// Current limit on `backlog`, or 0 if the backlog is not measured.
    pub backlog_max: usize,
    /// Number of inputs stored per second, measured while the queue is not empty.
    pub per_second: f64,
    /// Number of inputs rejected because of overload since startup.
    pub rejected: u64,
    /// Number of inputs that were not stored because their clients had stopped waiting by the time the append
    /// started.
    pub dropped: u64,
}

impl std::fmt::Debug for Admission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Admission").field("gate", &self.gate).finish_non_exhaustive()
    }
}

/// Permission to queue for the next append. It is released on drop.
#[derive(Debug)]
pub struct QueuePermit {
    gate: Arc<Mutex<AdmissionState>>,
    source: Option<SourceId>,
    bytes: usize,
}

impl Drop for QueuePermit {
    fn drop(&mut self) {
        lock(&self.gate).quota.leave(self.source, self.bytes);
    }
}

impl Admission {
    pub fn new(limits: &Limits, clock: SharedClock) -> Self {
        let max_bound = Bound { bytes: limits.waiting_bytes, inputs: limits.waiting_events };
        let gate = AdmissionState {
            limit: Limit::new(
                if limits.adaptive { BOUND_MIN } else { max_bound },
                max_bound,
                clock.monotonic(),
            ),
            quota: SourceQuota::default(),
            throughput: Throughput::default(),
            backlog: None,
            progress_checked_at: None,
            rejected_at: None,
            rejected: 0,
            dropped: 0,
        };
        Self {
            clock,
            gate: Arc::new(Mutex::new(gate)),
            reading: Arc::new(Semaphore::new(limits.waiting_bytes.max(READING_MIN) / UNIT)),
            long: Arc::new(Semaphore::new(LONG_BYTES / UNIT)),
            rejections: Arc::new(Semaphore::new(limits.held_rejections)),
            backlog_max: limits.waiting_events,
            stages: None,
        }
    }

    /// Enables a limit on the stages' backlog. Has no effect unless `limits` is adaptive.
    #[must_use]
    pub fn with_stages(self, stages: Arc<dyn LatestState>, limits: &Limits) -> Self {
        Self { stages: limits.adaptive.then_some(stages), ..self }
    }

    /// Reserves memory for reading a body of this size. Returns `None` if there is not enough memory left, or if
    /// the event would be rejected anyway.
    pub(crate) fn permit_body(&self, source: Option<SourceId>, bytes: usize) -> Option<OwnedSemaphorePermit> {
        if !self.may_wait(source, bytes) {
            return None;
        }
        let units = u32::try_from(bytes / UNIT + 1).ok()?;
        let permit = Arc::clone(&self.reading).try_acquire_many_owned(units).ok();
        if permit.is_none() {
            self.gate().note_rejected(self.clock.monotonic());
        }
        permit
    }

    /// Grows `permit` to cover `bytes` bytes. Returns `false` if the memory budget is exhausted.
    pub(super) fn extend_body_permit(&self, permit: &mut OwnedSemaphorePermit, bytes: usize) -> bool {
        let missing = (bytes / UNIT + 1).saturating_sub(permit.num_permits());
        let more =
            u32::try_from(missing).ok().map(|units| Arc::clone(&self.reading).try_acquire_many_owned(units));
        match more {
            Some(Ok(more)) => permit.merge(more),
            Some(Err(_)) | None => {
                self.gate().note_rejected(self.clock.monotonic());
                return false;
            }
        }
        true
    }

    /// Reserves memory for an oversized body until it has been truncated. Returns `None` on timeout.
    pub(super) async fn permit_long_body(
        &self,
        bytes: usize,
        timeout: Duration,
    ) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(UNIT)).ok()?;
        let acquire = Arc::clone(&self.long).acquire_many_owned(units);
        let permit = within(&*self.clock, timeout, acquire).await.and_then(Result::ok);
        if permit.is_none() {
            self.gate().note_rejected(self.clock.monotonic());
        }
        permit
    }

    /// Whether an input from this source may be queued. A `false` result is counted as a rejection.
    pub(crate) fn may_wait(&self, source: Option<SourceId>, bytes: usize) -> bool {
        self.gate().check(source, bytes, self.clock.monotonic())
    }

    /// Admits an input of this size. Returns `None` if there is no room for this source.
    pub fn enter(&self, source: Option<SourceId>, bytes: usize) -> Option<QueuePermit> {
        let mut gate = self.gate();
        if !gate.check(source, bytes, self.clock.monotonic()) {
            return None;
        }
        gate.quota.enter(source, bytes);
        Some(QueuePermit { gate: Arc::clone(&self.gate), source, bytes })
    }

    /// Returns a permit to delay a rejection, or `None` if too many rejections are already being delayed.
    pub(crate) fn delay_rejection(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.rejections).try_acquire_owned().ok()
    }

    /// Returns the number of seconds after which a rejected client should retry, with jitter from the given random
    /// number.
    pub fn retry_after(&self, random: u64) -> u64 {
        let now = self.clock.monotonic();
        let gate = self.gate();
        let behind = gate.backlog.as_ref().filter(|(_, backlog)| backlog.fill(now) >= 0.5);
        let behind = behind.and_then(|(_, backlog)| backlog.seconds_to_halve()).unwrap_or_default();
        gate.throughput.retry_after(now, gate.quota.inputs(), behind, random)
    }

    /// Returns how overloaded the process is. `lag` is the delay of its event loop.
    pub fn pressure(&self, lag: Duration) -> Pressure {
        let now = self.clock.monotonic();
        let gate = self.gate();
        let backlog_fill = gate.backlog.as_ref().map_or(0.0, |(_, backlog)| backlog.fill(now));
        Pressure::from_signals(&LoadSignals {
            fill: gate.quota.fill(gate.limit.bound()).max(backlog_fill),
            standing: gate.limit.is_standing() && gate.quota.inputs() > 0,
            failing: gate.throughput.failing_since().is_some(),
            rejected: gate.rejected_at.map(|at| now.saturating_sub(at)),
            lag,
        })
    }

    pub fn gauge(&self) -> Gauge {
        let now = self.clock.monotonic();
        let gate = self.gate();
        let bound = gate.limit.bound();
        let backlog = gate.backlog.as_ref().map(|(_, backlog)| backlog);
        Gauge {
            waiting_bytes: gate.quota.bytes(),
            waiting: gate.quota.inputs(),
            waiting_bytes_max: bound.bytes,
            waiting_max: bound.inputs,
            sources: gate.quota.sources(),
            backlog: backlog.map_or(0, Backlog::inputs),
            backlog_max: backlog.map_or(0, |backlog| backlog.max(now)),
            per_second: gate.throughput.per_second(),
            rejected: gate.rejected,
            dropped: gate.dropped,
        }
    }

    /// Called by the writer after a successful append. The oldest of its inputs arrived at `first`, and the append
    /// started at `began`.
    pub(super) fn appended(&self, first: Duration, began: Duration, inputs: usize) {
        let now = self.clock.monotonic();
        let mut gate = self.gate();
        let used = 2.0 * gate.quota.fill(gate.limit.bound()) >= 1.0;
        gate.limit.appended(now, began.saturating_sub(first), used);
        gate.throughput.appended(now, first, inputs);
    }

    /// Called by the writer once an entry with inputs from these sources is stored in this intake's events journal.
    pub(super) fn stored(&self, intake: Uuid, seq: Seq, sources: impl Iterator<Item = Option<SourceId>>) {
        if self.stages.is_none() {
            return;
        }
        let now = self.clock.monotonic();
        let mut gate = self.gate();
        if gate.backlog.as_ref().is_none_or(|(known, _)| *known != intake) {
            gate.backlog = Some((intake, Backlog::new(self.backlog_max)));
        }
        if let Some((_, backlog)) = &mut gate.backlog {
            backlog.stored(now, seq.0, sources);
        }
    }

    /// Called by the writer when it abandons its intake and switches to the outage buffer. Clears the backlog so
    /// that it does not limit what the buffer accepts.
    pub(super) fn intake_abandoned(&self) {
        self.gate().backlog = None;
    }

    /// Called by the writer after a failed append.
    pub(super) fn failed(&self) {
        let now = self.clock.monotonic();
        let mut gate = self.gate();
        gate.limit.failed(now);
        gate.throughput.failed(now);
    }

    /// Called by the writer when it drops an input whose client has stopped waiting.
    pub(super) fn dropped(&self) {
        self.gate().dropped += 1;
    }

    /// Locks the state, and periodically refreshes the progress of the stages.
    fn gate(&self) -> MutexGuard<'_, AdmissionState> {
        let mut gate = lock(&self.gate);
        if let Some(stages) = &self.stages {
            gate.update_progress(&**stages, self.clock.monotonic());
        }
        gate
    }
}

impl AdmissionState {
    fn update_progress(&mut self, stages: &dyn LatestState, now: Duration) {
        let Some((intake, backlog)) = &mut self.backlog else { return };
        if self.progress_checked_at.is_none_or(|at| now.saturating_sub(at) >= PROGRESS_EVERY) {
            self.progress_checked_at = Some(now);
            backlog.update(now, stages.stage_progress(&JournalName::intake_events(*intake)));
        }
    }

    fn check(&mut self, source: Option<SourceId>, bytes: usize, now: Duration) -> bool {
        let backlog = self.backlog.as_mut().filter(|_| !mutants::is(Mutant::BacklogWithoutBound));
        // If the routing key is in the body, the source is not known yet. The request may come from a quiet source,
        // so the backlog limit is checked only after the body has been read.
        let backlog = backlog.zip(source).map_or(Ok(()), |((_, backlog), source)| backlog.check(now, source));
        let checked = backlog.and_then(|()| self.quota.check(self.limit.bound(), source, bytes));
        match checked {
            Ok(()) => {}
            Err(QuotaExceeded::Total) => self.note_rejected(now),
            // A single source exceeding its share does not indicate general overload.
            Err(QuotaExceeded::Source) => self.rejected += 1,
        }
        checked.is_ok()
    }

    fn note_rejected(&mut self, now: Duration) {
        self.rejected += 1;
        self.rejected_at = Some(now);
    }
}

/// Locks the state, ignoring poisoning. Every change is a single call, so the state is consistent even after a
/// panic.
fn lock(gate: &Mutex<AdmissionState>) -> MutexGuard<'_, AdmissionState> {
    gate.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use pd_base::clock::SystemClock;
    use pd_domain::event::routing_key::RoutingKey;

    use super::*;

    fn key(n: u8) -> Option<SourceId> {
        Some(SourceId::Known(RoutingKey::from_random([n; 16])))
    }

    #[test]
    fn full_queue_rejects_events_until_a_permit_is_released() {
        let limits = Limits { waiting_bytes: 1024, waiting_events: 3, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let first = admission.enter(None, 500);
        assert!(first.is_some());
        assert!(admission.enter(None, 600).is_none(), "an event over the byte limit should be rejected");
        let small = [admission.enter(None, 10), admission.enter(None, 10)];
        assert!(small.iter().all(Option::is_some));
        assert!(admission.enter(None, 10).is_none(), "an event over the count limit should be rejected");
        assert_eq!(admission.pressure(Duration::ZERO), Pressure::Overloaded);
        assert_eq!((admission.gauge().waiting, admission.gauge().rejected), (3, 2));
        drop(first);
        assert!(admission.enter(None, 400).is_some());
    }

    #[test]
    fn body_permit_grows_as_the_body_arrives() {
        let limits = Limits { waiting_bytes: 1 << 20, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let mut silent: Vec<_> = (0..1_000).filter_map(|_| admission.permit_body(None, 4_000)).collect();
        assert_eq!(silent.len(), 1_000);
        assert!(admission.extend_body_permit(&mut silent[0], 500_000));
        assert!(
            admission.extend_body_permit(&mut silent[0], 400_000),
            "extending a permit to less than its current size should succeed"
        );
        assert!(silent[1..].iter_mut().any(|permit| !admission.extend_body_permit(permit, 500_000)));
        drop(silent);
        assert!(admission.permit_body(None, READING_MIN - UNIT).is_some());
    }

    #[test]
    fn noisy_source_is_throttled_before_queue_is_full() {
        let limits = Limits { waiting_bytes: 1 << 20, waiting_events: 30, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let noisy: Vec<_> = std::iter::from_fn(|| admission.enter(key(1), 10)).take(100).collect();
        assert_eq!(noisy.len(), 20);
        assert!(admission.permit_body(key(1), 10).is_none());
        assert!(admission.permit_body(key(2), 10).is_some());
        assert!(admission.enter(key(2), 10).is_some());
        assert_eq!(
            admission.pressure(Duration::ZERO),
            Pressure::Busy,
            "pressure should only be Busy while other sources are still admitted"
        );
    }
}
