//! Admission control: who may wait for the next append, and when others should retry.
//!
//! Applies the rules of [`crate::overload`] to all requests of the process. Requests are refused as early as possible:
//! before the body is read if the queue is full or the sender is known, otherwise before it is parsed.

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

/// Limits of what waits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Maximum bytes of waiting inputs. Bodies that are being read may take as much again, or 16 MiB if that is more.
    pub waiting_bytes: usize,
    /// Maximum number of waiting inputs.
    pub waiting_events: usize,
    /// Maximum number of refusals that are delayed; further ones are answered at once.
    pub held_rejections: usize,
    /// Maximum delay of a refusal, so that impatient clients cannot turn refusals into a load.
    pub rejection_pause: Duration,
    /// Timeout for receiving a body.
    pub body_timeout: Duration,
    /// How long an event may wait for the store before its sender is told to retry.
    pub response_timeout: Duration,
    /// Whether less may wait while the store is slow or the stages are behind.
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
    /// Practically no limits, for comparison.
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

/// Minimum limit, however slow the store is: the current batch, the next one, and a large event.
const BOUND_MIN: Bound = Bound { bytes: 1 << 20, inputs: 4096 };

/// Minimum limit of bodies that are being read, in bytes: their senders are not known yet.
const READING_MIN: usize = 16 << 20;

/// Maximum bytes of all bodies that are longer than what is stored of them: three of the longest. Parsing one takes
/// about four times its size for a moment.
const LONG_BYTES: usize = 24 << 20;

/// Bytes are counted in units of this many, so that they fit a semaphore's permits.
const UNIT: usize = 256;

/// How often the progress of the stages is read.
const PROGRESS_EVERY: Duration = Duration::from_millis(50);

/// Admits requests within the limits.
#[derive(Clone)]
pub struct Admission {
    clock: SharedClock,
    // A lock rather than a task: it is held for a few lookups, and never across an await.
    gate: Arc<Mutex<AdmissionState>>,
    reading: Arc<Semaphore>,
    long: Arc<Semaphore>,
    rejections: Arc<Semaphore>,
    /// Maximum backlog of the stages until their throughput is known.
    backlog_max: usize,
    /// Reads the progress of the stages; `None`: their backlog is not limited.
    stages: Option<Arc<dyn LatestState>>,
}

#[derive(Debug)]
struct AdmissionState {
    limit: Limit,
    quota: SourceQuota,
    throughput: Throughput,
    /// What is stored at this door and not processed by the stages.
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
    /// Number of inputs.
    pub waiting: usize,
    /// Current limit in bytes.
    pub waiting_bytes_max: usize,
    /// Current limit of inputs.
    pub waiting_max: usize,
    /// Number of senders with waiting inputs.
    pub sources: usize,
    /// Number of stored inputs that the stages have not processed, and its limit; both 0 if not measured.
    pub backlog: usize,
    pub backlog_max: usize,
    /// Inputs stored per second, while any are waiting.
    pub per_second: f64,
    /// Inputs refused for overload since the start.
    pub rejected: u64,
    /// Inputs that were not stored because nobody waited for them any more when their append started.
    pub dropped: u64,
}

impl std::fmt::Debug for Admission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Admission").field("gate", &self.gate).finish_non_exhaustive()
    }
}

/// Permission to wait for the next append; released on drop.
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
        let most = Bound { bytes: limits.waiting_bytes, inputs: limits.waiting_events };
        let gate = AdmissionState {
            limit: Limit::new(if limits.adaptive { BOUND_MIN } else { most }, most, clock.monotonic()),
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

    /// Also limits the backlog of the stages, unless `limits` are not adaptive.
    #[must_use]
    pub fn with_stages(self, stages: Arc<dyn LatestState>, limits: &Limits) -> Self {
        Self { stages: limits.adaptive.then_some(stages), ..self }
    }

    /// Permission to read a body of this size; `None` if there is no memory left for it, or if its event would be
    /// refused anyway.
    pub(crate) fn permit_body(&self, source: Option<SourceId>, bytes: usize) -> Option<OwnedSemaphorePermit> {
        if !self.may_wait(source, bytes) {
            return None;
        }
        let units = u32::try_from(bytes / UNIT + 1).ok()?;
        let place = Arc::clone(&self.reading).try_acquire_many_owned(units).ok();
        if place.is_none() {
            self.gate().note_rejected(self.clock.monotonic());
        }
        place
    }

    /// Extends a permission to this size; `false` if there is no memory left.
    pub(super) fn extend_body_permit(&self, place: &mut OwnedSemaphorePermit, bytes: usize) -> bool {
        let missing = (bytes / UNIT + 1).saturating_sub(place.num_permits());
        let more =
            u32::try_from(missing).ok().map(|units| Arc::clone(&self.reading).try_acquire_many_owned(units));
        match more {
            Some(Ok(more)) => place.merge(more),
            Some(Err(_)) | None => {
                self.gate().note_rejected(self.clock.monotonic());
                return false;
            }
        }
        true
    }

    /// Permission to read a body that is too long to be stored, until it has been cut; `None` on timeout.
    pub(super) async fn permit_long_body(
        &self,
        bytes: usize,
        patience: Duration,
    ) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(UNIT)).ok()?;
        let place = Arc::clone(&self.long).acquire_many_owned(units);
        let place = within(&*self.clock, patience, place).await.and_then(Result::ok);
        if place.is_none() {
            self.gate().note_rejected(self.clock.monotonic());
        }
        place
    }

    /// Whether an input of this sender may wait. `false` counts as a refusal.
    pub(crate) fn may_wait(&self, source: Option<SourceId>, bytes: usize) -> bool {
        self.gate().check(source, bytes, self.clock.monotonic())
    }

    /// Admits an input of this size; `None` if there is no room for this sender.
    pub fn enter(&self, source: Option<SourceId>, bytes: usize) -> Option<QueuePermit> {
        let mut gate = self.gate();
        if !gate.check(source, bytes, self.clock.monotonic()) {
            return None;
        }
        gate.quota.enter(source, bytes);
        Some(QueuePermit { gate: Arc::clone(&self.gate), source, bytes })
    }

    /// Permission to delay a refusal; `None` if enough are delayed.
    pub(crate) fn delay_rejection(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.rejections).try_acquire_owned().ok()
    }

    /// Seconds after which a refused sender should retry, spread by the random number `chance`.
    pub fn retry_after(&self, chance: u64) -> u64 {
        let now = self.clock.monotonic();
        let gate = self.gate();
        let behind = gate.backlog.as_ref().filter(|(_, backlog)| backlog.fill(now) >= 0.5);
        let behind = behind.and_then(|(_, backlog)| backlog.seconds_to_halve()).unwrap_or_default();
        gate.throughput.retry_after(now, gate.quota.inputs(), behind, chance)
    }

    /// How overloaded the process is; `lag` is the delay of its event loop.
    pub fn pressure(&self, lag: Duration) -> Pressure {
        let now = self.clock.monotonic();
        let gate = self.gate();
        let undone = gate.backlog.as_ref().map_or(0.0, |(_, backlog)| backlog.fill(now));
        Pressure::from_signals(&LoadSignals {
            fill: gate.quota.fill(gate.limit.bound()).max(undone),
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

    /// Called by the writer when an entry with inputs of these senders is in this door's journal of events.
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

    /// Called by the writer when it leaves its door, whose backlog says nothing about the outage buffer.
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

    /// Called by the writer for an input that nobody waits for any more.
    pub(super) fn dropped(&self) {
        self.gate().dropped += 1;
    }

    /// Also reads the progress of the stages now and then.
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
        // A routing key in the body is not known yet. It may be a quiet one, so it is checked once the body is read.
        let backlog = backlog.zip(source).map_or(Ok(()), |((_, backlog), source)| backlog.check(now, source));
        let checked = backlog.and_then(|()| self.quota.check(self.limit.bound(), source, bytes));
        match checked {
            Ok(()) => {}
            Err(QuotaExceeded::Total) => self.note_rejected(now),
            // One sender over its share is no sign of general overload.
            Err(QuotaExceeded::Source) => self.rejected += 1,
        }
        checked.is_ok()
    }

    fn note_rejected(&mut self, now: Duration) {
        self.rejected += 1;
        self.rejected_at = Some(now);
    }
}

/// The state is consistent even after a panic: every change is one call.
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
    fn bounds_hold_and_places_come_back() {
        let limits = Limits { waiting_bytes: 1024, waiting_events: 3, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let first = admission.enter(None, 500);
        assert!(first.is_some());
        assert!(admission.enter(None, 600).is_none(), "too many bytes");
        let small = [admission.enter(None, 10), admission.enter(None, 10)];
        assert!(small.iter().all(Option::is_some));
        assert!(admission.enter(None, 10).is_none(), "too many events");
        assert_eq!(admission.pressure(Duration::ZERO), Pressure::Overloaded);
        assert_eq!((admission.gauge().waiting, admission.gauge().rejected), (3, 2));
        drop(first);
        assert!(admission.enter(None, 400).is_some());
    }

    #[test]
    fn a_body_takes_room_as_it_comes() {
        let limits = Limits { waiting_bytes: 1 << 20, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let mut silent: Vec<_> = (0..1_000).filter_map(|_| admission.permit_body(None, 4_000)).collect();
        assert_eq!(silent.len(), 1_000);
        assert!(admission.extend_body_permit(&mut silent[0], 500_000));
        assert!(admission.extend_body_permit(&mut silent[0], 400_000), "it has that already");
        assert!(silent[1..].iter_mut().any(|place| !admission.extend_body_permit(place, 500_000)));
        drop(silent);
        assert!(admission.permit_body(None, READING_MIN - UNIT).is_some());
    }

    #[test]
    fn a_loud_sender_leaves_room_and_is_refused_before_its_body_is_read() {
        let limits = Limits { waiting_bytes: 1 << 20, waiting_events: 30, ..Limits::default() };
        let admission = Admission::new(&limits, Arc::new(SystemClock::new()));
        let loud: Vec<_> = std::iter::from_fn(|| admission.enter(key(1), 10)).take(100).collect();
        assert_eq!(loud.len(), 20);
        assert!(admission.permit_body(key(1), 10).is_none());
        assert!(admission.permit_body(key(2), 10).is_some());
        assert!(admission.enter(key(2), 10).is_some());
        assert_eq!(admission.pressure(Duration::ZERO), Pressure::Busy, "others are still let in");
    }
}
