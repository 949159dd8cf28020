//! Tracks notifications that this process failed to send. Other processes get the first chance to retry them, in
//! case the failure was caused by this process's network.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::notification::id::NotificationId;
use pd_domain::notify::Fact;
use uuid::Uuid;

/// Maximum number of deferred notifications. Beyond this, the deferrals that expire first are dropped.
const DEFERRED_MAX: usize = 1024;

#[derive(Debug)]
pub(super) struct Deferred {
    process: Uuid,
    /// How long other processes have priority, measured from when a notification becomes due again.
    defer_time: Duration,
    /// Notifications that this process has claimed but has not reported an outcome for.
    claimed: BTreeSet<NotificationId>,
    until: BTreeMap<NotificationId, Timestamp>,
}

impl Deferred {
    pub(super) fn new(process: Uuid, defer_time: Duration) -> Self {
        Self { process, defer_time, claimed: BTreeSet::new(), until: BTreeMap::new() }
    }

    /// Updates the deferrals. Must be called after this process has appended these facts.
    pub(super) fn appended(&mut self, facts: &[Fact], now: Timestamp) {
        for fact in facts {
            match fact {
                Fact::NotificationsClaimed { ids, process, .. } if *process == self.process => {
                    self.claimed.extend(ids);
                    self.until.retain(|id, _| !ids.contains(id));
                }
                Fact::NotificationPostponed { ids, due, .. } => {
                    let until = due.plus(self.defer_time);
                    let own: Vec<_> = ids.iter().filter(|id| self.claimed.remove(id)).collect();
                    self.until.extend(own.into_iter().map(|id| (*id, until)));
                }
                Fact::NotificationEnded { id, .. } => {
                    self.claimed.remove(id);
                }
                Fact::NotificationsCancelled { ids, .. } => self.claimed.retain(|id| !ids.contains(id)),
                Fact::NotificationsClaimed { .. }
                | Fact::PagePlanned(_)
                | Fact::PagesTransferred(_)
                | Fact::PageCheckPlanned { .. }
                | Fact::AttemptFailed { .. }
                | Fact::MessageDiscounted { .. }
                | Fact::WindowsEnded { .. }
                | Fact::NotificationPlanned { .. }
                | Fact::ClaimShortened { .. }
                | Fact::NotificationAdvanced { .. }
                | Fact::PageSettled { .. }
                | Fact::DeliveryFailed { .. }
                | Fact::MessageNoted(_)
                | Fact::FormatEnabled { .. }
                | Fact::EpochStarted { .. } => {}
            }
        }
        self.until.retain(|_, until| *until > now);
        while self.until.len() > DEFERRED_MAX {
            let Some(first) = self.until.iter().min_by_key(|(_, until)| **until).map(|(id, _)| *id) else {
                break;
            };
            self.until.remove(&first);
        }
    }

    /// Returns the notifications that are currently deferred.
    pub(super) fn current(&self, now: Timestamp) -> BTreeSet<NotificationId> {
        self.until.iter().filter(|(_, until)| **until > now).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use pd_domain::incident::PageId;

    use super::*;

    #[test]
    fn process_temporarily_skips_only_notifications_it_failed_to_send() {
        let us = Uuid::from_u128(1);
        let others = Uuid::from_u128(2);
        let id = |n| NotificationId::new(PageId::new(0, n), 0);
        let at = |s: i64| Timestamp::from_millis(s * 1000);
        let claimed = |process, n| Fact::NotificationsClaimed {
            ids: vec![id(n)],
            process,
            deadline: at(10),
            at: at(0),
        };
        let postponed = |n| Fact::NotificationPostponed {
            ids: vec![id(n)],
            due: at(3),
            tried: true,
            reason: Arc::from("no route"),
            at: at(1),
        };
        let mut deferred = Deferred::new(us, Duration::from_secs(10));
        deferred.appended(&[claimed(us, 1), claimed(others, 2)], at(0));
        assert_eq!(deferred.current(at(0)), [].into());
        // Notification 2 was claimed by the other process. This process only released that claim, which does not
        // count as a failure.
        deferred.appended(&[postponed(1), postponed(2)], at(1));
        assert_eq!(deferred.current(at(12)), [id(1)].into());
        assert_eq!(deferred.current(at(13)), [].into());
        deferred.appended(&[claimed(us, 1)], at(12));
        assert_eq!(
            deferred.current(at(12)),
            [].into(),
            "a notification that is being retried should no longer be deferred"
        );
    }
}
