//! Identifies a batch of stored events. Outage buffers persist this type, and servers exchange it.

use pd_store::journal::Seq;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A position in an intake's events journal in the shared store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Slot {
    #[serde(rename = "door")]
    pub(crate) intake: Uuid,
    pub(crate) seq: Seq,
}
