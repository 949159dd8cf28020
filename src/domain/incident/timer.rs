//! The timers of an incident.

use serde::{Deserialize, Serialize};

/// A timer of an incident. Timers due at the same time are decided in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    AutoResolve,
    /// At the start or end of the service's support hours.
    ChangeUrgency,
    /// The acknowledgement or the snooze ends.
    Unacknowledge,
    /// The shift of those on call may have ended.
    HandOver,
    /// Paging was deferred.
    Page,
    Escalate,
    Remind,
    /// The hold ends.
    Release,
    /// A retry stops waiting for delivery reports.
    EndReportWait,
}
