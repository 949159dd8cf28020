//! Notification channels, replies, and webhooks, against mock providers.

mod addresses;
mod contact_method_edits;
mod contact_methods;
mod forwards;
mod gateway;
mod message_preview;
mod notices;
mod ntfy;
mod outages;
mod paging;
mod proxy;
mod pushover;
mod reply_links;
mod slack;
mod teams;
mod telegram;
pub(crate) mod twilio;
mod web_push;
mod webhook_subscriptions;

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, SystemClock};
use pd_pipeline::notify::transport::Outcome;

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

/// Returns a channel timeout: a short one if the test expects to hit it, and otherwise the longest that Slack's
/// channel allows.
fn timeout(hangs: bool) -> Duration {
    Duration::from_secs(if hangs { 2 } else { 8 })
}

/// Returns the channel timeout as a configuration line.
fn timeout_setting(hangs: bool) -> String {
    format!("timeout = \"{}s\"\n", timeout(hangs).as_secs())
}

/// Returns the kind of outcome as one word, along with its receipt or failure reason.
fn outcome_text(outcome: &Outcome) -> (&'static str, String) {
    match outcome {
        Outcome::Sent { receipt, .. } => ("sent", receipt.clone()),
        Outcome::Retry { reason, .. } | Outcome::Deferred { reason, .. } => ("retry", reason.clone()),
        Outcome::Permanent { reason } => ("permanent", reason.clone()),
        Outcome::Unknown { reason } => ("unknown", reason.clone()),
    }
}
