//! Distinguishes a drained intake from one that the incidents stage has not discovered yet.
//!
//! In both cases, the intake is not in the state and has no cursor. However, an intake is registered before
//! anything is written to it, and leaves the state only once it is drained. An intake that is missing from the
//! state is therefore drained if the stage has consumed its registration.

use std::collections::BTreeSet;

use pd_store::journal::{JournalName, JournalStore, ReadResult, Seq};
use uuid::Uuid;

use crate::intake_journal::{self, IntakeRegistration};
use crate::pacer::Error;

/// Number of bytes fetched per read from the intake index.
const READ_BYTES: usize = 256 << 10;

/// The registrations that one replica has consumed.
#[derive(Default)]
pub(super) struct ConsumedRegistrations {
    intakes: BTreeSet<Uuid>,
    /// Whether the intake index has been truncated and has no unread entries. If so, any registration that is
    /// missing from the index was consumed long ago.
    includes_unlisted: bool,
}

impl ConsumedRegistrations {
    /// Reads the intake index up to the replica's cursor. The result is valid only for journals that existed before
    /// this call.
    pub(super) async fn read(journal: &dyn JournalStore, cursor: Seq) -> Result<Self, Error> {
        let index = JournalName::intake_index();
        let extent = journal.extent(&index).await?;
        let mut intakes = BTreeSet::new();
        let mut at = extent.first;
        while at < cursor {
            let entries = match journal.read(&index, at, READ_BYTES).await? {
                ReadResult::Run { entries, .. } if !entries.is_empty() => entries,
                // Another process has just truncated the index, or an entry is not visible yet. The next round
                // retries.
                _ => return Ok(Self::default()),
            };
            for (_, entry) in (at.0..cursor.0).zip(&entries) {
                let registrations = intake_journal::lines(&entry.body)
                    .filter_map(|line| serde_json::from_slice::<IntakeRegistration>(line).ok());
                intakes.extend(registrations.map(|registration| registration.intake));
            }
            at = Seq(at.0 + entries.len() as u64);
        }
        Ok(Self { intakes, includes_unlisted: extent.first > Seq::FIRST && cursor >= extent.next })
    }

    pub(super) fn contains(&self, intake: Uuid) -> bool {
        self.includes_unlisted || self.intakes.contains(&intake)
    }
}
