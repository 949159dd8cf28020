//! How far both stages have processed a door's events.

use pd_store::journal::JournalName;

use crate::overload::StageProgress;
use crate::stage::{Handle, Stage};

/// The progress of the incidents stage (`before`) and of this one (`notify`) in a door's journal, as their handles show
/// it.
pub fn stage_progress<I: Stage, N: Stage>(
    before: &Handle<I>,
    notify: &Handle<N>,
    log: &JournalName,
) -> StageProgress {
    // Read first, so that it is not newer than what it is compared with.
    let idle = notify.status.borrow().oldest_pending.is_none();
    let notified = notify.consumed(&JournalName::incidents());
    let next = before.replica.borrow().next;
    let intake = before.consumed(log);
    // An idle stage does not record its cursor.
    let notified = if idle { next } else { notified };
    StageProgress { intake: intake.0, incidents: next.0, notify: notified.0 }
}
