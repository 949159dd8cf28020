//! Tests the notification channels against mock servers, checking the delivery outcome for each way a receiver can
//! behave.
#![allow(clippy::unwrap_used, reason = "tests")]

mod email;
mod email_oauth;
mod tls;
mod webhook;

use std::sync::Arc;

use pd_base::clock::{SharedClock, SystemClock};
use pd_pipeline::notify::transport::Outcome;

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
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
