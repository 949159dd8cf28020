//! Detects when no page can be delivered because every notification channel in use is failing.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::state::State;
use pd_domain::user::channel::Channel;

/// How long failures are remembered. They must expire, because this server never sees the provider recover if
/// another server has taken over the channel.
const FAILURE_RETENTION: Duration = Duration::from_mins(15);

#[derive(Default)]
pub(crate) struct FailingChannels(BTreeMap<Channel, Streak>);

/// Delivery counters for one channel. Times are monotonic.
#[derive(Default)]
struct Streak {
    sent: u64,
    failed: u64,
    consecutive_failures: u64,
    last_failure_at: Duration,
}

impl FailingChannels {
    /// Updates a channel's failure streak. `sent` and `failed` are the total numbers of successful and failed
    /// attempts since the process started.
    pub(super) fn observe(&mut self, channel: Channel, sent: u64, failed: u64, now: Duration) {
        let streak = self.0.entry(channel).or_default();
        if sent > streak.sent {
            streak.consecutive_failures = 0;
        } else if failed > streak.failed {
            streak.consecutive_failures += failed - streak.failed;
            streak.last_failure_at = now;
        } else if now > streak.last_failure_at + FAILURE_RETENTION {
            streak.consecutive_failures = 0;
        }
        streak.sent = sent;
        streak.failed = failed;
    }

    /// Returns the channels that have failed at least `threshold` times in a row.
    pub(super) fn failing(&self, threshold: u64) -> BTreeSet<Channel> {
        let failing = self.0.iter().filter(|(_, streak)| streak.consecutive_failures >= threshold);
        failing.map(|(channel, _)| *channel).collect()
    }
}

/// Returns a description of the problem if no user has a contact method on a working channel.
pub(super) fn delivery_problem(failing: &BTreeSet<Channel>, state: &State) -> Option<String> {
    if failing.is_empty() {
        return None;
    }
    let mut methods = state.users.values().flat_map(|user| &user.contact_methods);
    // The console channel does not count, because nobody watches a production server's console.
    if methods.any(|method| method.channel != Channel::Console && !failing.contains(&method.channel)) {
        return None;
    }
    let names: Vec<_> = failing.iter().map(|channel| channel.name()).collect();
    Some(format!("every notification channel is failing ({}): check the providers", names.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failing_status_clears_when_send_succeeds_or_failures_expire() {
        let mut channels = FailingChannels::default();
        for (minute, sent, failed, is_failing) in [
            (0, 5, 2, false),
            (1, 5, 4, false),
            (2, 5, 5, true),
            (3, 6, 9, false),
            (4, 6, 12, true),
            (19, 6, 12, true),
            (20, 6, 12, false),
        ] {
            channels.observe(Channel::Sms, sent, failed, Duration::from_mins(minute));
            assert_eq!(
                channels.failing(3).contains(&Channel::Sms),
                is_failing,
                "wrong SMS failure status at minute {minute}"
            );
        }
    }
}
