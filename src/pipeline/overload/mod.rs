//! The rules of overload: how much may wait, whose requests are rejected first and for how long, and what is cancelled.
//!
//! Pure: values that are given the time (of [`pd_base::clock::Clock::monotonic`]) and what happened, and decide what
//! follows. So each rule has one place, and a simulation can run it.
//!
//! - [`Limit`]: how much may wait for the next append, from how long inputs have to wait.
//! - [`SourceQuota`]: what waits, and whether one more input of this sender may.
//! - [`Backlog`]: what was accepted and is not processed yet, and whether more may come; [`PipelineProgress`]: how far
//!   the stages are.
//! - [`Throughput`]: how fast inputs become durable, and when a rejected sender should retry.
//! - [`RetryBudget`]: how many retries there may be, as a share of all attempts.
//! - [`Latency`]: what an append takes at present, and what it usually takes.
//! - [`Pressure`]: what is rejected first; [`pace`]: when scheduled work rests.
//! - [`Ticket`]: work that nobody waits for any more is not started.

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
