//! Holds: why an open incident is not paging anyone.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::MaintenanceWindowId;

/// Why and until when an incident pages nobody.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hold {
    pub reason: HoldReason,
    /// `None`: until an event comes that no rule suppresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// Why an incident pages nobody for now.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HoldReason {
    /// An event rule suppresses it.
    Suppressed,
    /// It may resolve soon, and a rule or the service waits for that.
    Paused,
    /// A maintenance window is active.
    Maintenance(MaintenanceWindowId),
}

/// Why a held incident pages after all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReleaseReason {
    /// It still fires after the pause.
    StillFiring,
    /// It still fires at the end of the maintenance window.
    MaintenanceEnded,
    /// An event came that no rule suppresses.
    NotSuppressed,
    /// An alert joined, or an incident was merged into it, that is not held.
    Joined,
    /// The alert fired again, and that event does not match the maintenance window's condition. From format 8.
    NotCovered,
}
