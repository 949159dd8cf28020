//! The endpoint that receives the messages of a webhook subscription, event forward or team channel, and its
//! failure status.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::incident::NotifyOutcome;
use crate::object::sealed::{Sealed, SealedKey};

/// An endpoint is disabled after this many consecutive messages have failed permanently.
const FAILURES_MAX: u32 = 3;

/// How long a failing endpoint stays disabled.
const DISABLED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// The destination for a subscriber's messages, and its recent failure status.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Endpoint {
    /// The key that seals the address, the headers and the secret.
    pub key: SealedKey,
    pub address: Sealed,
    /// Custom headers that are sent with each message.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(Arc<str>, Sealed)>,
    /// The secret used to sign messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Sealed>,
    /// Whether a user has enabled the endpoint.
    pub active: bool,
    /// Number of consecutive messages that failed permanently.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failures: u32,
    /// If too many messages failed, the time until which the endpoint is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled_until: Option<Timestamp>,
    /// Number of test messages that users have requested.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pings: u32,
}

impl Endpoint {
    /// Increments the ping count. Saving the returned endpoint sends a test message.
    #[must_use]
    pub fn pinged(self) -> Self {
        Self { pings: self.pings.saturating_add(1), ..self }
    }

    /// Whether the endpoint is temporarily disabled because its receiver kept failing.
    pub fn is_disabled(&self, now: Timestamp) -> bool {
        self.disabled_until.is_some_and(|until| until > now)
    }

    /// Whether the endpoint currently receives messages.
    pub fn is_on(&self, now: Timestamp) -> bool {
        self.active && !self.is_disabled(now)
    }

    /// Returns the endpoint updated with a message's outcome, or `None` if nothing changed.
    #[must_use]
    pub fn after(&self, outcome: &NotifyOutcome, now: Timestamp) -> Option<Self> {
        let failures = match outcome {
            NotifyOutcome::Sent { .. } => 0,
            NotifyOutcome::Failed { .. } if self.is_on(now) => self.failures + 1,
            // Do not count the outcome if the endpoint was already turned off, or if a restore from a backup caused
            // the outcome.
            NotifyOutcome::Failed { .. }
            | NotifyOutcome::Unknown { .. }
            | NotifyOutcome::Undelivered { .. } => {
                return None;
            }
        };
        if failures >= FAILURES_MAX {
            return Some(Self { failures: 0, disabled_until: Some(now.plus(DISABLED_FOR)), ..self.clone() });
        }
        (failures != self.failures).then(|| Self { failures, ..self.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_consecutive_failures_disable_endpoint_for_a_day() {
        let text = |text: &str| Sealed { text: text.into(), fingerprint: text.into() };
        let at = |hours: i64| Timestamp::from_millis(hours * 3_600_000);
        let mut endpoint = Endpoint {
            key: SealedKey::new("key"),
            address: text("url"),
            headers: Vec::new(),
            secret: None,
            active: true,
            failures: 0,
            disabled_until: None,
            pings: 0,
        };
        let sent = NotifyOutcome::Sent { receipt: "200".into() };
        let failed = NotifyOutcome::Failed { reason: "410 Gone".into() };
        for (hour, outcome, failures, is_on) in [
            (0, &sent, None, true),
            (1, &failed, Some(1), true),
            (1, &failed, Some(2), true),
            (2, &sent, Some(0), true),
            (3, &failed, Some(1), true),
            (3, &failed, Some(2), true),
            (3, &failed, Some(0), false),
            // Messages that were already in flight when the endpoint was disabled do not count as failures.
            (4, &failed, None, false),
            (27, &sent, None, true),
            (28, &failed, Some(1), true),
        ] {
            let after = endpoint.after(outcome, at(hour));
            assert_eq!(after.as_ref().map(|updated| updated.failures), failures, "{hour} {outcome:?}");
            endpoint = after.unwrap_or(endpoint);
            assert_eq!(endpoint.is_on(at(hour)), is_on, "{hour} {outcome:?}");
        }
    }
}
