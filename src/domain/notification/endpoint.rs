//! Where a webhook subscription, forward or team channel receives its messages, and whether that endpoint is failing.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::incident::NotifyOutcome;
use crate::object::sealed::{Sealed, SealedKey};

/// An endpoint is disabled after this many messages in a row were given up.
const FAILURES_MAX: u32 = 3;

/// For how long it is disabled.
const DISABLED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

/// Where messages to a subscriber go, and how its receiver has answered lately.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Endpoint {
    /// Seals the address, the headers and the secret.
    pub key: SealedKey,
    pub address: Sealed,
    /// Sent with each message.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(Arc<str>, Sealed)>,
    /// Signs messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<Sealed>,
    /// Whether a user wants it to get messages.
    pub active: bool,
    /// Messages in a row that were given up.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failures: u32,
    /// Until when it gets no messages, because too many were given up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabled_until: Option<Timestamp>,
    /// Number of test messages that users have requested.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pings: u32,
}

impl Endpoint {
    /// Saving the result sends a test message.
    #[must_use]
    pub fn pinged(self) -> Self {
        Self { pings: self.pings.saturating_add(1), ..self }
    }

    /// Whether it is disabled for a time, because its receiver has failed.
    pub fn is_disabled(&self, now: Timestamp) -> bool {
        self.disabled_until.is_some_and(|until| until > now)
    }

    /// Whether it gets messages.
    pub fn is_on(&self, now: Timestamp) -> bool {
        self.active && !self.is_disabled(now)
    }

    /// The endpoint after a message to it has ended; `None`: nothing has changed.
    #[must_use]
    pub fn after(&self, outcome: &NotifyOutcome, now: Timestamp) -> Option<Self> {
        let failures = match outcome {
            NotifyOutcome::Sent { .. } => 0,
            NotifyOutcome::Failed { .. } if self.is_on(now) => self.failures + 1,
            // It was switched off, or the outcome is that of a restore.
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
    fn three_messages_in_a_row_that_were_given_up_disable_it_for_a_day() {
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
        let (sent, failed) = (
            NotifyOutcome::Sent { receipt: "200".into() },
            NotifyOutcome::Failed { reason: "410 Gone".into() },
        );
        for (hour, outcome, failures, is_on) in [
            (0, &sent, None, true),
            (1, &failed, Some(1), true),
            (1, &failed, Some(2), true),
            (2, &sent, Some(0), true),
            (3, &failed, Some(1), true),
            (3, &failed, Some(2), true),
            (3, &failed, Some(0), false),
            // What was on its way counts no more.
            (4, &failed, None, false),
            (27, &sent, None, true),
            (28, &failed, Some(1), true),
        ] {
            let after = endpoint.after(outcome, at(hour));
            assert_eq!(after.as_ref().map(|it| it.failures), failures, "{hour} {outcome:?}");
            endpoint = after.unwrap_or(endpoint);
            assert_eq!(endpoint.is_on(at(hour)), is_on, "{hour} {outcome:?}");
        }
    }
}
