//! Inputs of the notify stage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::fact::Fact as IncidentsFact;
use crate::id::ContactMethodId;
use crate::incident::CancelReason;
use crate::notification::id::NotificationId;
use crate::user::Channel;

/// An input to the notify stage. There is no timer input, because every batch also handles the claims that have
/// expired by `now`.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    /// A fact from the incidents stage.
    Incidents(IncidentsFact),
    /// A process has capacity to send messages, so the stage claims due notifications for that process. Unused
    /// capacity does not carry over to the next batch.
    Capacity {
        process: Uuid,
        /// Number of messages that the process can send now, per channel. A bundle counts as one message.
        channels: Vec<(Channel, usize)>,
        /// Notifications that this process must not claim, because it is leaving them to other processes for now.
        excluded: Arc<BTreeSet<NotificationId>>,
    },
    /// Like `Capacity`, but limited to specific contact methods whose provider has capacity. Each entry in
    /// `contacts` allows one message to that contact method.
    CapacityFor {
        process: Uuid,
        channel: Channel,
        contacts: Vec<ContactMethodId>,
        excluded: Arc<BTreeSet<NotificationId>>,
    },
    /// The outcome of notifications that a process had claimed.
    Outcome {
        ids: Vec<NotificationId>,
        /// The process that claimed them. Outcomes from any other process are ignored.
        process: Uuid,
        /// The deadline of the claim, which tells it apart from the process's later claims.
        deadline: Timestamp,
        outcome: AttemptOutcome,
        /// 64 random bits, used to jitter the delay before the next attempt.
        jitter: u64,
    },
    /// A process has stopped responding. It has probably died, but it may only be suspended. Each `ProcessFailed`
    /// input releases up to [`NOTIFICATIONS_PER_STEP`](crate::notification::limits::NOTIFICATIONS_PER_STEP) of the
    /// process's claims.
    ProcessFailed { process: Uuid },
}

/// The outcome of an attempt to send a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AttemptOutcome {
    /// The provider accepted the message.
    Sent {
        /// The provider's message ID.
        receipt: Arc<str>,
        /// The errors from any providers that were tried first.
        failover: Option<Arc<str>>,
    },
    /// The message was not sent because it is no longer needed.
    NotNeeded { reason: CancelReason },
    /// No provider was asked to send the message. This process or another one may try later.
    NotTried {
        /// Minimum delay before the next attempt.
        after: Duration,
        reason: Arc<str>,
    },
    /// The provider definitely did not accept the message, but may accept it later.
    Retry {
        /// The delay that the provider requests, if any.
        after: Option<Duration>,
        /// The provider's response.
        reason: Arc<str>,
    },
    /// Like `Retry`, but the problem is on the recipient's side, so the failure does not count against the
    /// provider's health.
    Deferred { after: Duration, reason: Arc<str> },
    /// The provider rejected the message permanently.
    Permanent {
        /// The provider's response.
        reason: Arc<str>,
    },
    /// It is impossible to tell whether the provider accepted the message.
    Unknown { reason: Arc<str> },
}

impl AttemptOutcome {
    /// Returns the outcome for a message that was accepted without a failover.
    pub fn sent(receipt: impl Into<Arc<str>>) -> Self {
        Self::Sent { receipt: receipt.into(), failover: None }
    }
}
