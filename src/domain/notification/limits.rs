//! Timeouts, retry limits and size limits for notifications.

use std::time::Duration;

/// How long a process has to start sending a notification after claiming it.
pub const CLAIM_DEADLINE: Duration = Duration::from_secs(10);

/// Maximum time to wait for any provider's response. This also applies if the transport has a longer timeout.
pub const PROVIDER_TIMEOUT_MAX: Duration = Duration::from_secs(40);

/// How long after a claim's deadline another process may resend the message, if the receiver deduplicates. The
/// timeout is short so that users are not kept waiting when a process fails. The trade-off is that a provider that
/// takes longer to respond may get the message twice.
pub(crate) const DEDUPLICATED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum difference between the clocks of two processes.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(2);

/// Maximum number of notifications in a bundle.
pub(crate) const BUNDLE_MAX: usize = 200;

/// Maximum number of incidents that get a post each in one bundling window of a team channel with threads. More than
/// that share a post.
pub(crate) const SEPARATE_POSTS_MAX: usize = 3;

/// Maximum number of services whose first post in a team channel with threads skips the bundling window, within
/// [`FIRST_PAGE_QUIET`].
pub(crate) const FIRST_POSTS_MAX: usize = 5;

/// Number of notifications that are ended or released in one step of bulk work.
pub const NOTIFICATIONS_PER_STEP: usize = 16;

/// The bundling window. On channels that bundle, a contact method gets at most one message per window, unless more
/// than [`BUNDLE_MAX`] notifications are waiting. An urgent notification is only delayed by an earlier urgent
/// message.
pub(crate) const BUNDLE_WINDOW: Duration = Duration::from_secs(30);

/// The bundling window for phone calls. It is longer because the line may still be busy with the previous call.
pub(crate) const CALL_WINDOW: Duration = Duration::from_secs(60);

/// The period over which messages to a contact method are counted, on channels with an hourly limit. Once the limit
/// is reached, ordinary notifications wait until the period ends and are then sent as one message.
pub const HOUR: Duration = Duration::from_secs(3600);

/// Minimum interval between urgent messages once the hourly limit is reached. Each message includes all other
/// waiting notifications.
pub(crate) const LIMITED_URGENT_WINDOW: Duration = Duration::from_secs(300);

/// How long a service must go without paging a user before its next page counts as a first page again.
pub(crate) const FIRST_PAGE_QUIET: Duration = Duration::from_secs(300);

/// How long a service must go without paging a user to count as quiet. When a webhook has a backlog, notifications
/// from quiet services are sent first, because those services did not cause the backlog.
pub(crate) const QUIET_SOURCE_PAUSE: Duration = Duration::from_secs(1);

/// Maximum number of claimed notifications per contact method, on channels that do not bundle.
pub(crate) const CONTACT_CLAIMS_MAX: u32 = 128;

/// Maximum number of attempts for messages that are useless if they arrive late.
pub const ATTEMPTS_MAX: u32 = 8;

/// Maximum number of attempts for an urgent notification. The limit is high so that a page survives a receiver
/// outage of several minutes. Retries normally reach [`RETRY_AGE_MAX`] first.
pub const URGENT_ATTEMPTS_MAX: u32 = 40;

/// Maximum time from the first to the last attempt.
pub const RETRY_AGE_MAX: Duration = Duration::from_secs(600);

/// Maximum delay before the second attempt. The maximum doubles with each attempt.
pub(crate) const RETRY_BASE: Duration = Duration::from_secs(1);

/// Maximum delay between any two attempts.
pub(crate) const RETRY_CAP: Duration = Duration::from_secs(30);

/// Maximum number of attempts for an email. Relays can defer email for minutes or hours, and a late email is still
/// informative.
pub(crate) const EMAIL_ATTEMPTS_MAX: u32 = 250;

/// Maximum time from the first to the last attempt to send an email.
pub(crate) const EMAIL_RETRY_AGE_MAX: Duration = Duration::from_secs(12 * 3600);

/// Maximum delay between attempts to send an email.
pub(crate) const EMAIL_RETRY_CAP: Duration = Duration::from_secs(600);

/// The longest retry delay that a page waits for. If the delay is longer, the page tries the next contact method in
/// the meantime.
pub(crate) const BLOCKING_DELAY_MAX: Duration = Duration::from_secs(5);

/// How long an urgent page waits for a provider before the next contact method is also tried.
pub const SLOW_PROVIDER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a provider may take to report that a message was not delivered.
pub const REPORT_TIMEOUT: Duration = Duration::from_secs(3600);

/// Maximum number of queued messages per event subscriber. Messages beyond this limit fail immediately.
pub(crate) const EVENTS_WAITING_MAX: usize = 4_000;

/// Maximum retry delay that a provider may request.
pub const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);
