//! Tells from the stages' progress whether this server can use the store. The stages poll it several times per
//! second, and stop doing so while an append fails, so no separate probe is needed.

use std::time::Duration;

use pd_store::journal::Seq;

use super::Deps;
use crate::stage::{Handle, Stage};

/// The store is up if both stages have heard from it within this time.
const FRESH_FOR: Duration = Duration::from_millis(1500);
/// How long the store must keep returning errors to count as down.
const FAILING_FOR: Duration = Duration::from_secs(2);
/// How long it must be silent. This is longer than the pause when a Cassandra cluster loses a datacenter.
const SILENT_FOR: Duration = Duration::from_secs(5);

/// Ordered from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Store {
    Up,
    /// The store is slow, or a stage is loading or has stopped.
    Uncertain,
    Down,
}

#[derive(Default)]
pub(super) struct Detector {
    incidents: Progress,
    notify: Progress,
}

#[derive(Default)]
struct Progress {
    last_seen: (Duration, Seq),
    changed_at: Duration,
}

impl Detector {
    pub(super) fn observe(&mut self, deps: &Deps) -> Store {
        let now = deps.env.clock.monotonic();
        let stages = self.incidents.observe(&deps.incidents, now).max(self.notify.observe(&deps.notify, now));
        if deps.buffer.are_writes_failing() { Store::Down } else { stages }
    }

    /// When both stages last made progress, in monotonic time.
    pub(super) fn last_progress(&self) -> Duration {
        self.incidents.changed_at.min(self.notify.changed_at)
    }
}

impl Progress {
    fn observe(&mut self, stage: &Handle<impl Stage>, now: Duration) -> Store {
        let status = stage.status.borrow().clone();
        let synced_at = *stage.synced_at.borrow();
        let seen = (synced_at, stage.replica.borrow().next);
        if seen != self.last_seen || status.loading {
            *self = Self { last_seen: seen, changed_at: now };
        }
        let silence = now.saturating_sub(self.changed_at);
        let is_failing = status.blocked.is_some() && (status.loading || silence > FAILING_FOR);
        if status.stopped || status.start_blocker.is_some() {
            Store::Uncertain
        } else if is_failing || silence > SILENT_FOR {
            Store::Down
        } else if synced_at.is_zero() || silence > FRESH_FOR {
            Store::Uncertain
        } else {
            Store::Up
        }
    }
}
