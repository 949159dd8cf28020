//! Incident timers.

use serde::{Deserialize, Serialize};

/// A kind of incident timer. Timers that are due at the same time are decided in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    AutoResolve,
    /// The service's support hours start or end.
    ChangeUrgency,
    /// The acknowledgment or the snooze ends.
    Unacknowledge,
    /// The on-call shift may have ended.
    HandOver,
    /// Deferred paging is due.
    Page,
    Escalate,
    Remind,
    /// The hold ends.
    Release,
    /// A retry stops waiting for delivery reports.
    EndReportWait,
}
