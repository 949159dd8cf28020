//! Keeps notifications on time when the clock is set back.

use std::time::Duration;

use super::Draft;
use crate::id::IncidentNumber;
use crate::incident::PageId;
use crate::notification::id::NotificationId;
use crate::notification::limits::{CLAIM_DEADLINE, CLOCK_SKEW_MAX};
use crate::notification::page::UserPaged;
use crate::notify::Fact;
use crate::notify::state::Progress;

impl Draft {
    /// Moves an incident's notifications earlier by `back_by`, to match the incident's timers.
    pub(super) fn correct_notifications(&mut self, number: IncidentNumber, back_by: Duration) {
        let pages: Vec<PageId> = self.state.pages_of(Some(number)).collect();
        for page in pages {
            let ids: Vec<_> = self.open_messages(page).map(|(id, _)| id).collect();
            for id in ids {
                self.correct_notification(id, back_by);
            }
            self.plan_check(page);
        }
    }

    fn correct_notification(&mut self, id: NotificationId, back_by: Duration) {
        let Some(notification) = self.state.notifications.get(&id).cloned() else { return };
        match notification.progress {
            Progress::Planned => {
                if notification.due > self.now {
                    let due = notification.due.minus(back_by).max(self.now);
                    self.emit(Fact::NotificationAdvanced { id, due });
                }
                if self.state.held_until(id).is_some() {
                    let (channel, contact) = notification.queue_id();
                    self.emit(Fact::WindowsEnded { channel, contact });
                }
            }
            // Shortening the deadline is safe. The dispatcher also enforces the original deadline on its monotonic
            // clock, so it never starts sending after `latest`.
            Progress::Claimed { deadline, .. } => {
                let latest = self.now.plus(CLAIM_DEADLINE + CLOCK_SKEW_MAX);
                if deadline > latest {
                    self.emit(Fact::ClaimShortened { id, deadline: latest });
                }
            }
        }
    }

    /// Ends bundling windows that were started before the clock was set back. Otherwise, new pages would be delayed
    /// by the size of the clock jump, including the page that reports the jump.
    pub(super) fn end_windows_from_future(&mut self, paged: &UserPaged) {
        for step in &paged.steps {
            let channel = step.contact.channel;
            let contact = step.contact.id;
            let queue = self.state.queues.get(&(channel, contact));
            if queue.is_some_and(|queue| queue.has_window_from_future(channel, self.now)) {
                self.emit(Fact::WindowsEnded { channel, contact });
            }
        }
    }
}
