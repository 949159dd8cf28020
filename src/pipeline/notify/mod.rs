//! The notify stage: plans the notifications for pages, claims them, sends each one once, and records the outcomes.
//!
//! Suggested reading order:
//!
//! 1. [`transport`]: the trait that channels implement.
//! 2. [`compose`]: writes the messages.
//! 3. `breaker`, `destinations`, `send_capacity` and [`metrics`]: limits and counters.
//! 4. [`dispatcher`]: the task that runs send attempts.
//! 5. [`updates`]: the task that updates messages that were already sent.

mod attempt;
pub(crate) mod breaker;
mod claim;
pub mod compose;
mod deferred;
mod destinations;
pub mod dispatcher;
pub mod events;
mod explanation;
#[cfg(any(test, feature = "testing"))]
pub mod fixture;
pub mod metrics;
mod notices;
pub mod preview;
pub mod recent_events;
mod recipient;
mod redaction;
pub(crate) mod send_capacity;
pub mod stage;
mod stage_progress;
pub mod transport;
pub mod updates;

pub use stage_progress::stage_progress;
