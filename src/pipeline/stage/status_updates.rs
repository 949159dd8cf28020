//! Updates the status that the loop publishes.

use pd_base::time::Timestamp;
use pd_store::journal;

use super::{Loop, Stage};

impl<S: Stage> Loop<S> {
    pub(super) fn note_read(&mut self, failure: Option<journal::Error>) {
        if failure.is_some() || self.following.read_failed {
            self.following.read_failed = failure.is_some();
            self.publishers
                .status
                .send_modify(|status| status.blocked = failure.map(|error| error.to_string()));
        }
    }

    /// Records a failed append. The batch decided at `decided_at` is not durable yet, so it still counts as pending
    /// even though its inputs were dequeued.
    pub(super) fn note_append_failure(&mut self, error: &journal::Error, decided_at: Timestamp) {
        let text = error.to_string();
        self.publishers.status.send_if_modified(|status| {
            let oldest = status.oldest_pending.map_or(decided_at, |oldest| oldest.min(decided_at));
            let oldest_changed = status.oldest_pending.replace(oldest) != Some(oldest);
            let error_changed = status.blocked.as_deref() != Some(&text);
            if error_changed {
                tracing::warn!(stage = %self.journal, error = text, "cannot append to the journal; retrying");
                status.blocked = Some(text);
            }
            let was_failing = std::mem::replace(&mut status.is_append_failing, true);
            error_changed || oldest_changed || !was_failing
        });
    }

    /// Records that the store responded to an append. This clears the blocked status even if another process took
    /// the slot.
    pub(super) fn note_append_responded(&mut self) {
        let reads_succeed = !self.following.read_failed;
        self.publishers.status.send_if_modified(|status| {
            let was_failing = std::mem::take(&mut status.is_append_failing);
            let is_unblocked = reads_succeed && status.blocked.take().is_some();
            was_failing || is_unblocked
        });
    }

    pub(super) fn note_stuck(&mut self, reason: Option<String>) {
        self.publishers.status.send_if_modified(|status| {
            let has_changed = status.stuck != reason;
            status.stuck = reason;
            has_changed
        });
    }

    pub(super) fn note_progress(&mut self) {
        let now = self.env.clock.now();
        let lanes = self.stage.waiting_since(&self.replica.state);
        let timers = self.stage.next_due(&self.replica.state);
        let overdue = lanes.into_iter().chain(timers).min().filter(|due| *due < now);
        let oldest =
            [self.sources.oldest(), self.following.remote_backlog_since, overdue].into_iter().flatten().min();
        let next = self.replica.next;
        let waiting = self.sources.waiting();
        let works_on = (!self.ownership.is_alone()).then(|| self.ownership.owned());
        self.publishers.status.send_if_modified(|status| {
            let has_changed = status.oldest_pending != oldest
                || status.next != next
                || status.waiting != waiting
                || status.works_on != works_on;
            status.oldest_pending = oldest;
            status.next = next;
            status.waiting = waiting;
            status.works_on = works_on;
            has_changed
        });
    }
}
