//! Overload control: how much may be queued, whose requests are rejected first and for how long, and which work is
//! canceled.
//!
//! This module is pure. Callers pass in the current time (from [`pd_base::clock::Clock::monotonic`]) and report
//! each event, and the types here return decisions. This keeps each rule in one place, and lets the simulation
//! exercise it.
//!
//! - [`Limit`]: adapts the size of the append queue to the queueing delay.
//! - [`SourceQuota`]: tracks queued inputs per alert source, and decides whether a source may queue another.
//! - [`Backlog`]: tracks accepted inputs that have not been processed yet, and decides whether to accept more.
//! - [`PipelineProgress`]: tracks how far the stages have gotten.
//! - [`Throughput`]: measures how fast inputs become durable, and decides when a rejected client should retry.
//! - [`RetryBudget`]: limits retries to a share of all attempts.
//! - [`Latency`]: tracks current and typical append latency.
//! - [`Pressure`]: decides which requests are rejected first.
//! - [`pace`]: decides when scheduled work pauses.
//! - [`Ticket`]: keeps work from starting once its caller has stopped waiting.

mod backlog;
mod latency;
mod limit;
pub mod pace;
mod pipeline_progress;
mod pressure;
mod retry_budget;
mod source_quota;
mod throughput;
mod ticket;

pub use backlog::Backlog;
pub use latency::Latency;
pub use limit::{Bound, Limit};
pub use pipeline_progress::{PipelineProgress, StageProgress};
pub use pressure::{LoadSignals, Pressure, reads_allowed};
pub use retry_budget::{RetryBudget, RetryPermit};
pub use source_quota::{QuotaExceeded, SourceId, SourceQuota};
pub use throughput::{RETRY_AFTER_MAX, Throughput};
pub use ticket::Ticket;
