//! Per-channel counters of this process's send results. They can be read at any time.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use pd_domain::notify::input::AttemptOutcome;
use pd_domain::user::channel::Channel;

/// Counts since this process started.
#[derive(Debug)]
pub struct Metrics(BTreeMap<Channel, Counters>);

#[derive(Debug, Default)]
struct Counters {
    sent: AtomicU64,
    failed: AtomicU64,
    unknown: AtomicU64,
    postponed: AtomicU64,
    cancelled: AtomicU64,
    provider_errors: AtomicU64,
}

/// The counts for one channel. A bundle counts as one message.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// Accepted by the provider.
    pub sent: u64,
    /// Rejected permanently.
    pub failed: u64,
    /// Possibly accepted.
    pub unknown: u64,
    /// Not accepted or not sent, and will be retried.
    pub postponed: u64,
    /// No longer needed by the time it was due to be sent.
    pub cancelled: u64,
    /// How many of the failures above were caused by the provider, rather than by the recipient, the message or
    /// this server.
    pub provider_errors: u64,
}

impl Default for Metrics {
    fn default() -> Self {
        Self(Channel::ALL.iter().map(|channel| (*channel, Counters::default())).collect())
    }
}

impl Metrics {
    pub fn counts(&self) -> impl Iterator<Item = (Channel, Counts)> {
        self.0.iter().map(|(channel, counters)| {
            let counts = Counts {
                sent: counters.sent.load(Relaxed),
                failed: counters.failed.load(Relaxed),
                unknown: counters.unknown.load(Relaxed),
                postponed: counters.postponed.load(Relaxed),
                cancelled: counters.cancelled.load(Relaxed),
                provider_errors: counters.provider_errors.load(Relaxed),
            };
            (*channel, counts)
        })
    }

    pub(super) fn count_provider_error(&self, channel: Channel) {
        if let Some(counters) = self.0.get(&channel) {
            counters.provider_errors.fetch_add(1, Relaxed);
        }
    }

    pub(super) fn count(&self, channel: Channel, outcome: &AttemptOutcome) {
        let Some(counters) = self.0.get(&channel) else { return };
        let counter = match outcome {
            AttemptOutcome::Sent { .. } => &counters.sent,
            AttemptOutcome::Permanent { .. } => &counters.failed,
            AttemptOutcome::Unknown { .. } => &counters.unknown,
            AttemptOutcome::Retry { .. }
            | AttemptOutcome::Deferred { .. }
            | AttemptOutcome::NotTried { .. } => &counters.postponed,
            AttemptOutcome::NotNeeded { .. } => &counters.cancelled,
        };
        counter.fetch_add(1, Relaxed);
    }
}
