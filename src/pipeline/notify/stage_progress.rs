//! Reports how far both stages have processed an intake's events.

use pd_store::journal::JournalName;

use crate::overload::StageProgress;
use crate::stage::{Handle, Stage};

/// Returns the progress of the incidents stage and the notify stage in an intake journal, as seen through their
/// handles.
pub fn stage_progress<I: Stage, N: Stage>(
    incidents: &Handle<I>,
    notify: &Handle<N>,
    log: &JournalName,
) -> StageProgress {
    // Read the notify stage first, so that its progress is never newer than the position that it is compared with.
    let idle = notify.status.borrow().oldest_pending.is_none();
    let notified = notify.consumed(&JournalName::incidents());
    let next = incidents.replica.borrow().next;
    let intake = incidents.consumed(log);
    // An idle stage does not record its cursor, so treat it as caught up.
    let notified = if idle { next } else { notified };
    StageProgress { intake: intake.0, incidents: next.0, notify: notified.0 }
}
