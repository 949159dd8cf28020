//! Reports how far both stages have processed an intake's events.

use pd_store::journal::JournalName;

use crate::overload::StageProgress;
use crate::stage::{Handle, Stage};

/// Returns how far the incidents stage and the notify stage have processed the intake journal `log`.
pub fn stage_progress<I: Stage, N: Stage>(
    incidents: &Handle<I>,
    notify: &Handle<N>,
    log: &JournalName,
) -> StageProgress {
    // Read the notify stage's position first, so that it is never more recent than the incidents stage's positions.
    let idle = notify.status.borrow().oldest_pending.is_none();
    let notified = notify.consumed(&JournalName::incidents());
    let next = incidents.replica.borrow().next;
    let intake = incidents.consumed(log);
    // An idle stage does not record its cursor, so treat it as caught up.
    let notified = if idle { next } else { notified };
    StageProgress { intake: intake.0, incidents: next.0, notify: notified.0 }
}
