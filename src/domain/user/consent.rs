//! SMS opt-outs: after a user replies STOP, the provider rejects further messages to that phone number.
//!
//! Pages are still attempted, because the provider rejects them immediately and `pd` may have missed a START.

use std::sync::Arc;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::channel::Channel;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consent {
    Withdrawn,
    Given,
}

/// In their order, the latest counts; of two in one second, [`Consent::Given`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ConsentChange {
    /// By the provider's clock.
    pub at: Timestamp,
    pub consent: Consent,
}

/// An address that somebody wrote from, without the address itself: journals hold no contact data in the clear.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Address {
    pub channel: Channel,
    /// Of each way in which it may be stored.
    pub fingerprints: Vec<Arc<str>>,
    pub country_code: Option<u16>,
}
