//! Counts the events that this process accepts, and the requests that it tells to try again later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_domain::id::HeartbeatId;
use pd_domain::span::Span;
use pd_domain::system::activity::{Lapse, LapseKind, RefusalCause};

use super::IngestError;
use super::arrivals::TEXT_CHARS_MAX;

#[derive(Default)]
pub struct Tally {
    accepted: AtomicU64,
    refused: AtomicU64,
    /// Since they were last taken.
    refusals: Mutex<BTreeMap<RefusalCause, Refusals>>,
    /// The latest of each heartbeat, since they were last taken.
    rejected_pings: Mutex<BTreeMap<HeartbeatId, Timestamp>>,
}

#[derive(Clone)]
struct Refusals {
    span: Span,
    count: u64,
    first_reason: Arc<str>,
}

impl Tally {
    /// Events since the start.
    pub fn accepted(&self) -> u64 {
        self.accepted.load(Relaxed)
    }

    /// Requests since the start.
    pub fn refused(&self) -> u64 {
        self.refused.load(Relaxed)
    }

    /// The refusals since the last call, by cause.
    pub fn take_lapses(&self, node: &str) -> Vec<Lapse> {
        lapses(std::mem::take(&mut *self.refusals.lock()), node)
    }

    /// What [`take_lapses`](Self::take_lapses) would return.
    pub fn pending_lapses(&self, node: &str) -> Vec<Lapse> {
        lapses(self.refusals.lock().clone(), node)
    }

    /// Adds refusals that the previous process could not record.
    pub fn restore(&self, lapse: Lapse) {
        if let LapseKind::Refused { cause, count, reason } = lapse.kind {
            self.add(cause, lapse.span, count, || reason);
        }
    }

    pub fn has_rejected_pings(&self) -> bool {
        !self.rejected_pings.lock().is_empty()
    }

    pub fn take_rejected_pings(&self) -> Vec<(HeartbeatId, Timestamp)> {
        std::mem::take(&mut *self.rejected_pings.lock()).into_iter().collect()
    }

    pub(super) fn count_rejected_ping(&self, heartbeat: HeartbeatId, now: Timestamp) {
        self.rejected_pings.lock().insert(heartbeat, now);
    }

    pub(super) fn count_accepted(&self) {
        self.accepted.fetch_add(1, Relaxed);
    }

    pub(super) fn count_refused(&self, error: &IngestError, now: Timestamp) {
        self.refused.fetch_add(1, Relaxed);
        let cause = match error {
            IngestError::Overloaded => RefusalCause::Overload,
            IngestError::Store(_)
            | IngestError::QueueTimeout
            | IngestError::Unknown
            | IngestError::BufferFull => RefusalCause::Store,
            IngestError::ShuttingDown => RefusalCause::Shutdown,
        };
        self.add(cause, Span { start: now, end: now }, 1, || ellipsis(&error.to_string(), TEXT_CHARS_MAX));
    }

    fn add(&self, cause: RefusalCause, span: Span, count: u64, reason: impl FnOnce() -> Arc<str>) {
        let mut all = self.refusals.lock();
        let refusals =
            all.entry(cause).or_insert_with(|| Refusals { span, count: 0, first_reason: reason() });
        refusals.span.start = refusals.span.start.min(span.start);
        refusals.span.end = refusals.span.end.max(span.end);
        refusals.count += count;
    }
}

fn lapses(refusals: BTreeMap<RefusalCause, Refusals>, node: &str) -> Vec<Lapse> {
    let lapse = |(cause, Refusals { span, count, first_reason })| Lapse {
        span,
        node: node.into(),
        kind: LapseKind::Refused { cause, count, reason: first_reason },
    };
    refusals.into_iter().map(lapse).collect()
}
