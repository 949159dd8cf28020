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

    /// What was decided at `decided_at` is not recorded yet: it counts as pending, although its inputs were taken.
    pub(super) fn note_append_failure(&mut self, error: &journal::Error, decided_at: Timestamp) {
        let text = error.to_string();
        self.publishers.status.send_if_modified(|status| {
            let oldest = status.oldest_pending.map_or(decided_at, |oldest| oldest.min(decided_at));
            let late = status.oldest_pending.replace(oldest) != Some(oldest);
            let new = status.blocked.as_deref() != Some(&text);
            if new {
                tracing::warn!(stage = %self.journal, error = text, "cannot append to the journal; retrying");
                status.blocked = Some(text);
            }
            new || late
        });
    }

    /// The store answers appends. Another process's entry in the slot does not count as blocked.
    pub(super) fn note_append_responded(&mut self) {
        let reads = !self.following.read_failed;
        self.publishers.status.send_if_modified(|status| reads && status.blocked.take().is_some());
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
        let (next, waiting) = (self.replica.next, self.sources.waiting());
        let works_on = (!self.ownership.is_alone()).then(|| self.ownership.owned());
        self.publishers.status.send_if_modified(|status| {
            let new = status.oldest_pending != oldest
                || status.next != next
                || status.waiting != waiting
                || status.works_on != works_on;
            (status.oldest_pending, status.next, status.waiting) = (oldest, next, waiting);
            status.works_on = works_on;
            new
        });
    }
}
