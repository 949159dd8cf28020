//! Decides whether and when a notification is retried.

use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::notification::limits::{
    ATTEMPTS_MAX, BLOCKING_DELAY_MAX, EMAIL_ATTEMPTS_MAX, EMAIL_RETRY_AGE_MAX, EMAIL_RETRY_CAP,
    RETRY_AFTER_MAX, RETRY_AGE_MAX, RETRY_BASE, RETRY_CAP, URGENT_ATTEMPTS_MAX,
};
use crate::notify::queue::Rank;
use crate::notify::state::Notification;

/// Whether the retry limits allow another attempt. `was_tried` is `false` if the latest claim ended without
/// contacting a provider.
pub(super) fn within_budget(message: &Notification, rank: Rank, was_tried: bool, now: Timestamp) -> bool {
    let age = message.first_tried.map_or(Duration::ZERO, |first| now.since(first));
    let attempts = message.attempts.saturating_sub(u32::from(!was_tried));
    if message.contact.channel.spec().retries_for_hours {
        return attempts < EMAIL_ATTEMPTS_MAX && age < EMAIL_RETRY_AGE_MAX;
    }
    let attempts_max = match rank {
        Rank::Urgent => URGENT_ATTEMPTS_MAX,
        Rank::Ordinary => ATTEMPTS_MAX,
    };
    attempts < attempts_max && age < RETRY_AGE_MAX
}

/// Whether the notification's next attempt is so far in the future that the page does not wait for it.
pub(super) fn is_deferred(message: &Notification, now: Timestamp) -> bool {
    let is_far_away =
        message.due.since(now) > BLOCKING_DELAY_MAX && !mutants::is(Mutant::FailingProviderAwaited);
    message.is_planned() && message.first_tried.is_some() && is_far_away
}

/// Returns the delay before the next attempt. This is the delay that the provider requested, up to a limit, plus
/// exponential backoff with full jitter. If `patient` is set, the backoff uses the higher cap for email.
pub(super) fn pause(attempts: u32, after: Duration, random_bits: Option<u64>, patient: bool) -> Duration {
    let doubled = RETRY_BASE.saturating_mul(1u32.checked_shl(attempts.saturating_sub(1)).unwrap_or(u32::MAX));
    let cap = if patient { EMAIL_RETRY_CAP } else { RETRY_CAP };
    let limit = u64::try_from(doubled.min(cap).as_millis()).unwrap_or(u64::MAX - 1);
    let jitter = random_bits.map_or(Duration::ZERO, |bits| Duration::from_millis(bits % (limit + 1)));
    after.min(RETRY_AFTER_MAX) + jitter
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_delay_doubles_up_to_cap_with_jitter() {
        let longest = |attempts, patient| {
            let pause = |random_bits| pause(attempts, Duration::ZERO, Some(random_bits), patient);
            (0..2_000_000).step_by(7).map(pause).max()
        };
        for (attempts, limit, patient) in [
            (1, 1_000, false),
            (2, 2_000, true),
            (4, 8_000, false),
            (7, 30_000, false),
            (200, 30_000, false),
            (7, 64_000, true),
            (200, 600_000, true),
        ] {
            let longest = longest(attempts, patient).map(|pause| pause.as_millis());
            assert!(
                longest.is_some_and(|ms| ms <= limit && ms + limit / 100 >= limit),
                "{attempts}: {longest:?}"
            );
        }
        assert_eq!(pause(3, Duration::ZERO, Some(0), false), Duration::ZERO);
    }

    #[test]
    fn retry_after_is_honored_up_to_a_limit() {
        let secs = Duration::from_secs;
        assert_eq!(pause(1, secs(20), None, false), secs(20));
        assert_eq!(pause(1, secs(20), Some(999), false), Duration::from_millis(20_999));
        assert_eq!(pause(1, secs(86_400), Some(0), true), RETRY_AFTER_MAX);
    }
}
