//! What must stay in the stores: scheduled jobs never delete what is still needed.

use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::stage::Replica;
use pd_store::journal::{JournalName, JournalStore as _, Seq};

use super::Checker;
use super::journal_observer::ready_result;
use crate::store_faults::CHECKER;

impl Checker {
    /// Checks that nothing is missing in the stores; `full` also loads the stages.
    pub(super) fn check_stores(&self, full: bool) -> Vec<String> {
        let mut found = Vec::new();
        let (incidents, notify) = (JournalName::incidents(), JournalName::notify());
        found.extend(self.check_stage_journal(&incidents, self.notify.cursor(&incidents).next));
        found.extend(self.check_stage_journal(&notify, self.incidents.cursor(&notify).next));
        let store = self.intakes_store.handle(CHECKER);
        for (log, cursor) in self.incidents.cursors().filter(|(log, _)| log.as_str().starts_with("door/")) {
            if let Ok(extent) = ready_result(store.extent(log))
                && extent.first.0
                    > cursor.next.0.saturating_sub(1).max(cursor.next.0 * u64::from(extent.closed))
            {
                found.push(format!(
                    "{log} starts at {}, but is consumed only up to {}",
                    extent.first, cursor.next
                ));
            }
        }
        if full {
            let store = self.stages_store.handle(CHECKER);
            match ready_result(Replica::<Incidents>::load(&store, &incidents)) {
                Ok(replica) => found.extend(self.incidents.compare_replica(&replica, true)),
                Err(what) => found.push(format!("{incidents} cannot be loaded: {what}")),
            }
            match ready_result(Replica::<Notify>::load(&store, &notify)) {
                Ok(replica) => found.extend(self.notify.compare_replica(&replica, true)),
                Err(what) => found.push(format!("{notify} cannot be loaded: {what}")),
            }
        }
        found
    }

    /// Checks a stage's own journal: the entry before the other stage's cursor must exist, and all that is needed to
    /// load the older of two snapshots.
    fn check_stage_journal(&self, log: &JournalName, consumed: Seq) -> Vec<String> {
        let store = self.stages_store.handle(CHECKER);
        let (Ok(extent), Ok(snapshots)) =
            (ready_result(store.extent(log)), ready_result(store.snapshots(log)))
        else {
            return Vec::new();
        };
        let mut found = Vec::new();
        if extent.first > Seq(consumed.0.saturating_sub(1)) {
            found.push(format!("{log} starts at {}, but was read only up to {consumed}", extent.first));
        }
        if extent.first > Seq::FIRST {
            let older = snapshots.get(1).map(|snapshot| snapshot.at);
            if older.is_none_or(|older| extent.first >= older) {
                let first = extent.first;
                found.push(format!("{log} starts at {first}, but its older snapshot is at {older:?}"));
            }
        }
        found
    }
}
