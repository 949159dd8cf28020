//! Counts the events that this process accepts, and the requests that it tells to try again later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::activity::{Lapse, LapseKind, RefusalCause};
use pd_domain::event::ellipsis;
use pd_domain::schedule::Span;

use super::IngestError;
use super::arrivals::TEXT_CHARS_MAX;

#[derive(Default)]
pub struct Tally {
    accepted: AtomicU64,
    refused: AtomicU64,
    /// Since they were last taken.
    refusals: Mutex<BTreeMap<RefusalCause, Refusals>>,
}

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
        let lapse = |(cause, Refusals { span, count, first_reason })| Lapse {
            span,
            node: node.into(),
            kind: LapseKind::Refused { cause, count, reason: first_reason },
        };
        std::mem::take(&mut *self.refusals.lock()).into_iter().map(lapse).collect()
    }

    pub(super) fn count_accepted(&self) {
        self.accepted.fetch_add(1, Relaxed);
    }

    pub(super) fn count_refused(&self, error: &IngestError, now: Timestamp) {
        self.refused.fetch_add(1, Relaxed);
        let cause = match error {
            IngestError::Overloaded => RefusalCause::Overload,
            IngestError::Store(_) | IngestError::QueueTimeout | IngestError::Unknown => RefusalCause::Store,
            IngestError::ShuttingDown => RefusalCause::Shutdown,
        };
        let mut all = self.refusals.lock();
        let refusals = all.entry(cause).or_insert_with(|| Refusals {
            span: Span { start: now, end: now },
            count: 0,
            first_reason: ellipsis(&error.to_string(), TEXT_CHARS_MAX),
        });
        refusals.span.end = refusals.span.end.max(now);
        refusals.count += 1;
    }
}
