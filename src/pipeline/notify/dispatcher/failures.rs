//! Handles failed attempts by updating the circuit breakers, retry budgets, provider health and the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_domain::notification::id::NotificationId;
use pd_domain::notify::input::AttemptOutcome;
use pd_domain::user::channel::{Channel, Provider};

use super::Task;
use crate::notify::destinations::{Destination, Reaction};

/// Minimum retry delay while a shared provider's circuit is open. A page does not wait this long for a retry, so it
/// moves on to the next contact method or escalation level instead.
const HELD_BACK_MIN: Duration = Duration::from_secs(6);

/// Minimum interval between log lines about the errors of one channel.
const LOG_EVERY: Duration = Duration::from_secs(30);

/// Logs provider errors, with rate limiting.
#[derive(Default)]
pub(super) struct ErrorLog(BTreeMap<Channel, LoggedErrors>);

#[derive(Default)]
struct LoggedErrors {
    /// The earliest monotonic time at which the next line may be logged.
    next_line_at: Duration,
    /// Number of errors since the previous line.
    count: u64,
}

impl ErrorLog {
    fn record(&mut self, channel: Channel, error: &str, now: Duration) {
        let logged = self.0.entry(channel).or_default();
        logged.count += 1;
        if now >= logged.next_line_at {
            tracing::warn!(
                channel = channel.name(),
                error,
                failures = logged.count,
                "failed to send a notification"
            );
            *logged = LoggedErrors { next_line_at: now + LOG_EVERY, count: 0 };
        }
    }
}

impl Task {
    /// Returns the outcome for a claim that is blocked by an open circuit. `wait` is how much longer the circuit
    /// stays open.
    pub(super) fn held_back(
        &self,
        channel: Channel,
        destination: &Destination,
        wait: Duration,
    ) -> AttemptOutcome {
        let after = if has_one_provider(channel) { wait.max(HELD_BACK_MIN) } else { wait };
        AttemptOutcome::NotTried { after, reason: self.destinations.pause_reason(destination) }
    }

    /// Records the results of an attempt that was admitted to its destination.
    pub(super) fn note_attempt(
        &mut self,
        channel: Channel,
        destination: &Destination,
        results: &[(Vec<NotificationId>, AttemptOutcome)],
        was_suspended: bool,
    ) {
        let now = self.deps.clock.monotonic();
        let outcomes = || results.iter().map(|(_, outcome)| outcome);
        let budget = self.budgets.entry(channel).or_default();
        for outcome in outcomes() {
            match outcome {
                AttemptOutcome::Sent { .. } | AttemptOutcome::Permanent { .. } => budget.succeeded(now),
                AttemptOutcome::Retry { .. } | AttemptOutcome::Unknown { .. } => budget.failed(now),
                AttemptOutcome::Deferred { .. }
                | AttemptOutcome::NotTried { .. }
                | AttemptOutcome::NotNeeded { .. } => {}
            }
        }
        // A timeout while this process was suspended is not the provider's fault.
        let error = outcomes().find_map(provider_error).filter(|_| !was_suspended);
        if let Some(error) = error {
            self.metrics.count_provider_error(channel);
            self.error_log.record(channel, error, now);
            self.destinations.note_error(destination, error);
        }
        if let Some(error) = outcomes().find_map(failover_error) {
            self.metrics.count_provider_error(channel);
            self.error_log.record(channel, &format!("{error}; sent through the next provider"), now);
        }
        let reaction = if outcomes().any(|outcome| has_responded(channel, outcome)) {
            Reaction::Responded
        } else if error.is_some() {
            Reaction::Failed
        } else {
            Reaction::Unknown
        };
        let was_closed = self.destinations.open_until(destination).is_none();
        self.destinations.record(destination, reaction, now);
        let open_until = self.destinations.open_until(destination);
        if was_closed && open_until.is_some() {
            tracing::warn!(
                channel = channel.name(),
                error = error.map(|error| &**error),
                "backing off from a receiver after repeated failures"
            );
        }
        // Failed posts in team channels must not pause the direct messages on the same channel.
        if has_one_provider(channel) && (!destination.is_team_posts() || reaction == Reaction::Responded) {
            self.capacity.note_circuit(channel, open_until);
        }
    }
}

fn has_one_provider(channel: Channel) -> bool {
    channel.spec().provider != Provider::PerAddress
}

/// Returns the error if the provider caused the attempt to fail. Returns `None` if the attempt succeeded, or failed
/// because of the recipient, the message or this server.
fn provider_error(outcome: &AttemptOutcome) -> Option<&Arc<str>> {
    match outcome {
        AttemptOutcome::Retry { reason, .. } | AttemptOutcome::Unknown { reason } => Some(reason),
        AttemptOutcome::Sent { .. }
        | AttemptOutcome::Deferred { .. }
        | AttemptOutcome::Permanent { .. }
        | AttemptOutcome::NotTried { .. }
        | AttemptOutcome::NotNeeded { .. } => None,
    }
}

fn failover_error(outcome: &AttemptOutcome) -> Option<&Arc<str>> {
    if let AttemptOutcome::Sent { failover, .. } = outcome { failover.as_ref() } else { None }
}

fn has_responded(channel: Channel, outcome: &AttemptOutcome) -> bool {
    match outcome {
        AttemptOutcome::Sent { .. } | AttemptOutcome::Deferred { .. } | AttemptOutcome::Permanent { .. } => {
            true
        }
        // If a shared provider asks to retry one message later, it is still up and may accept other messages.
        AttemptOutcome::Retry { after, .. } => after.is_some() && has_one_provider(channel),
        AttemptOutcome::Unknown { .. }
        | AttemptOutcome::NotTried { .. }
        | AttemptOutcome::NotNeeded { .. } => false,
    }
}
