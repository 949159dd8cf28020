//! Tests the notification channels against mock servers, checking the delivery outcome for each kind of response or
//! failure.
#![allow(clippy::unwrap_used, reason = "tests")]

mod email;
mod email_oauth;
mod gateway;
mod ntfy;
mod proxy;
mod pushover;
mod slack;
mod teams;
mod telegram;
mod tls;
mod twilio;
mod webhook;

use std::sync::Arc;

use pd_base::clock::{SharedClock, SystemClock};
use pd_base::config::Reader;
use pd_channels::{Settings, Transports};
use pd_kit::mocks::channel_timeout;
use pd_pipeline::notify::transport::Outcome;

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

/// Returns a one-word name for the outcome, along with the receipt or failure reason.
fn outcome_text(outcome: &Outcome) -> (&'static str, String) {
    match outcome {
        Outcome::Sent { receipt, .. } => ("sent", receipt.clone()),
        Outcome::Retry { reason, .. } | Outcome::Deferred { reason, .. } => ("retry", reason.clone()),
        Outcome::Permanent { reason } => ("permanent", reason.clone()),
        Outcome::Unknown { reason } => ("unknown", reason.clone()),
    }
}

/// Returns the channel timeout as a configuration line.
fn timeout_setting(hangs: bool) -> String {
    format!("timeout = \"{}s\"\n", channel_timeout(hangs).as_secs())
}

/// Builds the transports for the given configuration text.
fn transports(config: &str) -> Transports {
    let settings = Reader::new("pd.toml", config)
        .read(|top| Settings::read(&mut top.section("deliver"), None))
        .unwrap_or_else(|error| panic!("{error}"));
    Transports::new(&settings, &clock()).unwrap()
}
