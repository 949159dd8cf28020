//! Notifications that this process could not send, and defers to other processes for a while: their network may work.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::notification::id::NotificationId;
use pd_domain::notify::Fact;
use uuid::Uuid;

/// Maximum number of deferred notifications. Of more, those whose time ends first are dropped.
const DEFERRED_MAX: usize = 1024;

#[derive(Debug)]
pub(super) struct Deferred {
    process: Uuid,
    /// How long others have priority, from when a notification is due again.
    defer_time: Duration,
    /// Notifications that this process has claimed, and whose outcome it has not reported.
    claimed: BTreeSet<NotificationId>,
    until: BTreeMap<NotificationId, Timestamp>,
}

impl Deferred {
    pub(super) fn new(process: Uuid, for_others: Duration) -> Self {
        Self { process, defer_time: for_others, claimed: BTreeSet::new(), until: BTreeMap::new() }
    }

    /// Must be called after this process has appended these facts.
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

    /// The notifications that are deferred at present.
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
    fn only_what_this_process_failed_at_is_left_and_only_for_a_while() {
        let (us, others) = (Uuid::from_u128(1), Uuid::from_u128(2));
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
        let mut left = Deferred::new(us, Duration::from_secs(10));
        left.appended(&[claimed(us, 1), claimed(others, 2)], at(0));
        assert_eq!(left.current(at(0)), [].into());
        // The other's claim was given up by this process: it has not failed at that one.
        left.appended(&[postponed(1), postponed(2)], at(1));
        assert_eq!(left.current(at(12)), [id(1)].into());
        assert_eq!(left.current(at(13)), [].into());
        left.appended(&[claimed(us, 1)], at(12));
        assert_eq!(left.current(at(12)), [].into(), "it is tried again");
    }
}
