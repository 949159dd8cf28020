//! Cursors that have advanced but are not yet recorded in an entry.

use pd_store::journal::JournalName;

use super::{Cursor, WakeReason};

/// Maximum number of batches before cursors are recorded even without a fact. Normally, they are recorded with the
/// next fact.
const BATCHES_MAX: u32 = 256;

#[derive(Clone, Default)]
pub(super) struct PendingCursors {
    cursors: Vec<(JournalName, Cursor)>,
    /// Number of batches that have advanced the cursors since they were last recorded.
    batches: u32,
}

impl PendingCursors {
    pub(super) fn record(&mut self, cursors: &[(JournalName, Cursor)]) {
        for (log, cursor) in cursors {
            self.cursors.retain(|(other, _)| other != log);
            self.cursors.push((log.clone(), cursor.clone()));
        }
        self.batches += u32::from(!cursors.is_empty());
    }

    /// Returns the cursors for the next entry, or `None` if no entry is needed.
    ///
    /// Intake cursors are recorded immediately, but the cursor on the other stage's journal can wait for the next
    /// fact. Otherwise, each stage's entry would make the other stage append an entry, in an endless loop.
    pub(super) fn for_entry(&self, has_facts: bool) -> Option<Vec<(JournalName, Cursor)>> {
        let may_wait =
            self.cursors.iter().all(|(log, _)| WakeReason::for_journal(log) == WakeReason::OtherStage);
        if !has_facts && (self.cursors.is_empty() || (may_wait && self.batches < BATCHES_MAX)) {
            return None;
        }
        Some(self.cursors.clone())
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn only_intake_cursors_are_recorded_immediately() {
        let mut unrecorded = PendingCursors::default();
        assert_eq!(unrecorded.for_entry(false), None);
        assert_eq!(unrecorded.for_entry(true), Some(Vec::new()));
        let moved = |log: JournalName| vec![(log, Cursor::default())];
        for _ in 1..BATCHES_MAX {
            unrecorded.record(&moved(JournalName::notify()));
            assert_eq!(unrecorded.for_entry(false), None);
        }
        unrecorded.record(&moved(JournalName::notify()));
        assert_eq!(unrecorded.for_entry(false), Some(moved(JournalName::notify())));

        let mut unrecorded = PendingCursors::default();
        let events = JournalName::intake_events(Uuid::nil());
        unrecorded.record(&moved(events.clone()));
        assert_eq!(unrecorded.for_entry(false), Some(moved(events)));
    }
}
