//! The list of doors: one line for each door that a process has opened.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A process has opened a door. It only writes into journals of doors that it has registered here.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IntakeRegistration {
    #[serde(rename = "door")]
    pub intake: Uuid,
    pub process: Uuid,
    pub at: Timestamp,
    /// Name of the process's machine.
    pub node: String,
    /// Whether it carries events from an outage buffer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replay: bool,
}
