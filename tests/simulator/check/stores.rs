//! Checks that background jobs never delete data that is still needed from the stores.

use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::stage::Replica;
use pd_store::journal::{JournalName, JournalStore as _, Seq};

use super::Checker;
use super::journal_observer::ready_result;
use crate::store_faults::CHECKER;

impl Checker {
    /// Checks that nothing is missing from the stores. If `full` is set, also checks that both stages can be loaded
    /// from the stores.
    pub(super) fn check_stores(&self, full: bool) -> Vec<String> {
        let mut violations = Vec::new();
        let incidents = JournalName::incidents();
        let notify = JournalName::notify();
        violations.extend(self.check_stage_journal(&incidents, self.notify.cursor(&incidents).next));
        violations.extend(self.check_stage_journal(&notify, self.incidents.cursor(&notify).next));
        let store = self.intakes_store.handle(CHECKER);
        for (journal, cursor) in
            self.incidents.cursors().filter(|(journal, _)| journal.as_str().starts_with("door/"))
        {
            if let Ok(extent) = ready_result(store.extent(journal))
                && extent.first.0
                    > cursor.next.0.saturating_sub(1).max(cursor.next.0 * u64::from(extent.closed))
            {
                violations.push(format!(
                    "{journal} starts at {}, but is consumed only up to {}",
                    extent.first, cursor.next
                ));
            }
        }
        if full {
            let store = self.stages_store.handle(CHECKER);
            match ready_result(Replica::<Incidents>::load(&store, &incidents)) {
                Ok(replica) => violations.extend(self.incidents.compare_replica(&replica, true)),
                Err(error) => violations.push(format!("{incidents} cannot be loaded: {error}")),
            }
            match ready_result(Replica::<Notify>::load(&store, &notify)) {
                Ok(replica) => violations.extend(self.notify.compare_replica(&replica, true)),
                Err(error) => violations.push(format!("{notify} cannot be loaded: {error}")),
            }
        }
        violations
    }

    /// Checks that a stage's journal still contains the entry before the other stage's cursor. The journal must
    /// also contain all entries that are needed to load the state from the older of its two snapshots.
    fn check_stage_journal(&self, journal: &JournalName, consumed: Seq) -> Vec<String> {
        let store = self.stages_store.handle(CHECKER);
        let (Ok(extent), Ok(snapshots)) =
            (ready_result(store.extent(journal)), ready_result(store.snapshots(journal)))
        else {
            return Vec::new();
        };
        let mut violations = Vec::new();
        if extent.first > Seq(consumed.0.saturating_sub(1)) {
            violations
                .push(format!("{journal} starts at {}, but was read only up to {consumed}", extent.first));
        }
        if extent.first > Seq::FIRST {
            let older = snapshots.get(1).map(|snapshot| snapshot.at);
            if older.is_none_or(|older| extent.first >= older) {
                let first = extent.first;
                violations
                    .push(format!("{journal} starts at {first}, but its older snapshot is at {older:?}"));
            }
        }
        violations
    }
}
