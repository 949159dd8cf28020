//! SMS opt-outs: after a user replies STOP, the provider rejects further messages to that phone number.
//!
//! Pages to an opted-out number are still attempted, because `pd` may have missed a START. If the number is still
//! opted out, the provider rejects the page immediately, so no time is lost.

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

/// An opt-out or opt-in. Changes are ordered so that the latest wins, and [`Consent::Given`] wins within the same
/// second.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ConsentChange {
    /// The time according to the provider's clock.
    pub at: Timestamp,
    pub consent: Consent,
}

/// The address that a reply came from. It is identified by fingerprints, because journals never hold contact data
/// in plain text.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Address {
    pub channel: Channel,
    /// One fingerprint for each form in which the address may be stored.
    pub fingerprints: Vec<Arc<str>>,
    pub country_code: Option<u16>,
}
