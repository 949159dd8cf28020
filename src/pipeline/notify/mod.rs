//! The notify stage: plans the notifications of pages, claims them, sends each once, and records the outcomes.
//!
//! Reading order: [`transport`], the trait that channels implement; [`compose`], which writes messages; `breaker`,
//! `destinations`, `send_capacity` and [`metrics`], the limits and counts; [`dispatcher`], the task that sends, one
//! attempt at a time; [`updates`], the task that changes what was sent.

mod attempt;
pub(crate) mod breaker;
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
