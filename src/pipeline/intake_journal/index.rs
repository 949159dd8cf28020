//! The index of intakes, with one line for each intake that a process has opened.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// Records that a process has opened an intake. A process only writes to the journals of intakes that it has
/// registered.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IntakeRegistration {
    #[serde(rename = "door")]
    pub intake: Uuid,
    pub process: Uuid,
    pub at: Timestamp,
    /// Name of the node that the process runs on.
    pub node: String,
    /// Whether the intake carries events replayed from an outage buffer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replay: bool,
}
