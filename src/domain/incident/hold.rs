//! Holds. A hold keeps an open incident from paging anyone.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::MaintenanceWindowId;

/// Why an incident is not paging anyone, and for how long.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Hold {
    pub reason: HoldReason,
    /// When the hold ends, or `None` if it lasts until the alert receives an event that is not suppressed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// Why an incident is on hold.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HoldReason {
    /// An event rule suppresses the incident.
    Suppressed,
    /// A rule or the service delays paging in case the incident resolves soon.
    Paused,
    /// A maintenance window is active.
    Maintenance(MaintenanceWindowId),
}

/// Why a held incident was released and started paging.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReleaseReason {
    /// The incident is still firing after the pause.
    StillFiring,
    /// The incident is still firing at the end of the maintenance window.
    MaintenanceEnded,
    /// An event arrived that no rule suppresses.
    NotSuppressed,
    /// The incident gained an alert that would have paged on its own, or an incident that was not on hold was
    /// merged into it.
    Joined,
    /// The alert fired again with an event that does not match the maintenance window's condition. Since format 8.
    NotCovered,
    /// The alert fired again with an event that is not paused. Since format 8.
    NotPaused,
}
