//! Counts the events that this process accepts, and the requests that it rejects with a retryable error.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::event::ellipsis;
use pd_domain::id::HeartbeatId;
use pd_domain::span::Span;
use pd_domain::system::activity::{Disruption, DisruptionKind, RejectionCause};

use super::IngestError;
use super::ingest_records::TEXT_CHARS_MAX;

#[derive(Default)]
pub struct Tally {
    accepted: AtomicU64,
    rejected: AtomicU64,
    /// The rejections since the last call to `take_disruptions`, by cause.
    rejections: Mutex<BTreeMap<RejectionCause, Rejections>>,
    /// The time of each heartbeat's latest rejected ping. Entries are removed when they are taken.
    rejected_pings: Mutex<BTreeMap<HeartbeatId, Timestamp>>,
}

#[derive(Clone)]
struct Rejections {
    span: Span,
    count: u64,
    first_reason: Arc<str>,
}

impl Tally {
    /// Returns the number of events accepted since startup.
    pub fn accepted(&self) -> u64 {
        self.accepted.load(Relaxed)
    }

    /// Returns the number of requests rejected since startup.
    pub fn rejected(&self) -> u64 {
        self.rejected.load(Relaxed)
    }

    /// Returns and clears the rejections since the last call, as one disruption per cause.
    pub fn take_disruptions(&self, node: &str) -> Vec<Disruption> {
        disruptions(std::mem::take(&mut *self.rejections.lock()), node)
    }

    /// Like [`take_disruptions`](Self::take_disruptions), but does not clear the rejections.
    pub fn pending_disruptions(&self, node: &str) -> Vec<Disruption> {
        disruptions(self.rejections.lock().clone(), node)
    }

    /// Adds rejections that the previous process could not record.
    pub fn restore(&self, disruption: Disruption) {
        if let DisruptionKind::Rejected { cause, count, reason } = disruption.kind {
            self.add(cause, disruption.span, count, || reason);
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

    pub(super) fn count_rejected(&self, error: &IngestError, now: Timestamp) {
        self.rejected.fetch_add(1, Relaxed);
        let cause = match error {
            IngestError::Overloaded => RejectionCause::Overload,
            IngestError::Store(_)
            | IngestError::QueueTimeout
            | IngestError::Unknown
            | IngestError::BufferFull => RejectionCause::Store,
            IngestError::ShuttingDown => RejectionCause::Shutdown,
        };
        self.add(cause, Span { start: now, end: now }, 1, || ellipsis(&error.to_string(), TEXT_CHARS_MAX));
    }

    fn add(&self, cause: RejectionCause, span: Span, count: u64, reason: impl FnOnce() -> Arc<str>) {
        let mut all = self.rejections.lock();
        let rejections =
            all.entry(cause).or_insert_with(|| Rejections { span, count: 0, first_reason: reason() });
        rejections.span.start = rejections.span.start.min(span.start);
        rejections.span.end = rejections.span.end.max(span.end);
        rejections.count += count;
    }
}

fn disruptions(rejections: BTreeMap<RejectionCause, Rejections>, node: &str) -> Vec<Disruption> {
    let disruption = |(cause, Rejections { span, count, first_reason })| Disruption {
        span,
        node: node.into(),
        kind: DisruptionKind::Rejected { cause, count, reason: first_reason },
    };
    rejections.into_iter().map(disruption).collect()
}
