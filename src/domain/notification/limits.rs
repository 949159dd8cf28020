//! Limits of notifications: times, attempts and sizes.

use std::time::Duration;

/// Time from a claim until sending must have begun.
pub const CLAIM_DEADLINE: Duration = Duration::from_secs(10);

/// Maximum time for an answer of any provider. A transport with a longer time-out of its own is cut off.
pub const PROVIDER_TIMEOUT_MAX: Duration = Duration::from_secs(40);

/// Time from the deadline of a claim until another process may send the message, where the receiver recognises repeats.
/// A provider that is slower than this may get it again, but users wait no longer.
pub(crate) const DEDUPLICATED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum difference between the clocks of two processes.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(2);

/// Maximum number of notifications in a bundle.
pub(crate) const BUNDLE_MAX: usize = 200;

/// Number of notifications that one step of bulk work ends or releases.
pub const NOTIFICATIONS_PER_STEP: usize = 16;

/// A contact method gets at most one message (of at most [`BUNDLE_MAX`] notifications; more only if more wait) within
/// this time, on channels that bundle. Urgent notifications wait only for urgent messages.
pub(crate) const BUNDLE_WINDOW: Duration = Duration::from_secs(30);

/// The same for calls: until then, the line may be busy.
pub(crate) const CALL_WINDOW: Duration = Duration::from_secs(60);

/// The period in which messages to a contact method are counted, where the channel limits them. Beyond the limit, ordinary
/// notifications wait until it is over, and then come as one message.
pub const HOUR: Duration = Duration::from_secs(3600);

/// Beyond that limit, urgent notifications come at most so often, with all others that wait.
pub(crate) const LIMITED_URGENT_WINDOW: Duration = Duration::from_secs(300);

/// A page is its service's first for a user if there was none for this long.
pub(crate) const FIRST_PAGE_QUIET: Duration = Duration::from_secs(300);

/// A service that has not paged a user for this long is not the cause of a queue of webhooks.
pub(crate) const QUIET_SOURCE_PAUSE: Duration = Duration::from_secs(1);

/// Maximum number of claimed notifications per contact method, on channels that do not bundle.
pub(crate) const CONTACT_CLAIMS_MAX: u32 = 128;

/// Maximum number of attempts, for messages that are worth nothing later.
pub const ATTEMPTS_MAX: u32 = 8;

/// Maximum number of attempts for an urgent notification. It is high enough that [`RETRY_AGE_MAX`] normally ends the
/// retries, so that a page survives a receiver outage of several minutes.
pub const URGENT_ATTEMPTS_MAX: u32 = 40;

/// Maximum time from the first to the last attempt.
pub const RETRY_AGE_MAX: Duration = Duration::from_secs(600);

/// Upper limit of the delay before the second attempt. It doubles with each attempt.
pub(crate) const RETRY_BASE: Duration = Duration::from_secs(1);

/// Upper limit of all these delays.
pub(crate) const RETRY_CAP: Duration = Duration::from_secs(30);

/// Maximum number of attempts for an e-mail: relays defer e-mail for minutes or hours, and a late one still informs.
pub(crate) const EMAIL_ATTEMPTS_MAX: u32 = 250;

/// Maximum time from the first to the last attempt to send an e-mail.
pub(crate) const EMAIL_RETRY_AGE_MAX: Duration = Duration::from_secs(12 * 3600);

/// Upper limit of the delays between attempts to send an e-mail.
pub(crate) const EMAIL_RETRY_CAP: Duration = Duration::from_secs(600);

/// While the next attempt is further away than this, the next contact method is used.
pub(crate) const BLOCKING_DELAY_MAX: Duration = Duration::from_secs(5);

/// How long an urgent page waits for a provider before the next contact method is used, too.
pub const SLOW_PROVIDER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a provider may take to report that a message did not arrive.
pub const REPORT_TIMEOUT: Duration = Duration::from_secs(3600);

/// Maximum number of messages that wait for an object that subscribes to events. Further ones are given up at once.
pub(crate) const EVENTS_WAITING_MAX: usize = 4_000;

/// Maximum delay that a provider may request.
pub const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);
