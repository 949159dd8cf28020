//! Inputs of the notify stage.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::fact::Fact as IncidentsFact;
use crate::id::ContactMethodId;
use crate::incident::CancelReason;
use crate::notification::id::NotificationId;
use crate::user::Channel;

/// One input. Timers are not inputs: claims that have expired at `now` are decided with every batch.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    /// A fact of the incidents stage.
    Incidents(IncidentsFact),
    /// A process has capacity for sending, so due notifications are claimed for it. Capacity that a batch does not use
    /// is forgotten.
    Capacity {
        process: Uuid,
        /// Number of messages it can send now, per channel; a bundle counts as one.
        channels: Vec<(Channel, usize)>,
        /// Notifications that it leaves to other processes for now.
        excluded: Arc<BTreeSet<NotificationId>>,
    },
    /// The same for certain contact methods only, whose provider has room: for a message each time that one is named.
    CapacityFor {
        process: Uuid,
        channel: Channel,
        contacts: Vec<ContactMethodId>,
        excluded: Arc<BTreeSet<NotificationId>>,
    },
    /// The outcome of notifications that a process had claimed.
    Outcome {
        ids: Vec<NotificationId>,
        /// The process that claimed them. Outcomes from any other are ignored.
        process: Uuid,
        outcome: AttemptOutcome,
        /// 64 random bits, for the delay before the next attempt.
        jitter: u64,
    },
    /// A process has stopped responding. It has probably died, but it may only be suspended. Each of these inputs releases
    /// up to [`NOTIFICATIONS_PER_STEP`](crate::notification::limits::NOTIFICATIONS_PER_STEP) of its claims.
    ProcessFailed { process: Uuid },
}

/// Outcome of an attempt to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AttemptOutcome {
    /// The provider accepted it.
    Sent {
        /// The provider's id of the message.
        receipt: Arc<str>,
        /// The errors of the providers that were tried before it.
        failover: Option<Arc<str>>,
    },
    /// It was not sent, because it is no longer needed.
    NotNeeded { reason: CancelReason },
    /// No provider was asked to send it. One may be later, or by another process.
    NotTried {
        /// Minimum delay before the next attempt.
        after: Duration,
        reason: Arc<str>,
    },
    /// The provider surely did not accept it, and may later.
    Retry {
        /// The delay that the provider requests, if any.
        after: Option<Duration>,
        /// The provider's answer.
        reason: Arc<str>,
    },
    /// The same because of the recipient, so it does not count against the provider's health.
    Deferred { after: Duration, reason: Arc<str> },
    /// The provider did not accept it, and never will.
    Permanent {
        /// The provider's answer.
        reason: Arc<str>,
    },
    /// It cannot be known whether the provider accepted it.
    Unknown { reason: Arc<str> },
}

impl AttemptOutcome {
    /// Accepted by the first provider that was tried.
    pub fn sent(receipt: impl Into<Arc<str>>) -> Self {
        Self::Sent { receipt: receipt.into(), failover: None }
    }
}
