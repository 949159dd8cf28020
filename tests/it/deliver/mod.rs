//! The notification channels against mock servers: the outcome of an attempt, whatever the receiver does.

mod gateway;
mod notices;
mod ntfy;
mod outages;
mod paging;
mod proxy;
mod pushover;
mod slack;
mod teams;
mod telegram;
pub(crate) mod twilio;

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, SystemClock};
use pd_pipeline::notify::transport::Outcome;

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

/// A channel's timeout: short only where it is meant to be reached, else the longest that Slack's may be.
fn timeout(hangs: bool) -> Duration {
    Duration::from_secs(if hangs { 2 } else { 8 })
}

/// The same as a line of configuration.
fn timeout_setting(hangs: bool) -> String {
    format!("timeout = \"{}s\"\n", timeout(hangs).as_secs())
}

/// The outcome in one word, and its text.
fn outcome_text(outcome: &Outcome) -> (&'static str, String) {
    match outcome {
        Outcome::Sent { receipt, .. } => ("sent", receipt.clone()),
        Outcome::Retry { reason, .. } | Outcome::Deferred { reason, .. } => ("retry", reason.clone()),
        Outcome::Permanent { reason } => ("permanent", reason.clone()),
        Outcome::Unknown { reason } => ("unknown", reason.clone()),
    }
}
