//! A stage's status, as shown to users and exported as metrics.

use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_store::journal::Seq;

use super::WorkKind;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// The slot for the stage's next entry.
    pub next: Seq,
    /// When the oldest pending work was accepted or became due, or `None` if nothing is pending.
    pub oldest_pending: Option<Timestamp>,
    /// Number of inputs that have been read but not yet decided.
    pub waiting: usize,
    /// When this process last appended an entry.
    pub appended_at: Option<Timestamp>,
    /// Entries appended by this process.
    pub appends: u64,
    /// Inputs decided by this process.
    pub inputs: u64,
    /// Inputs quarantined by this process.
    pub poisoned: u64,
    /// The kinds of work that this process owns, or `None` if it is the only process and does everything.
    pub works_on: Option<Vec<WorkKind>>,
    /// When this process was last known to be caught up with the stage's journal, or `None` if it is the only
    /// process.
    pub followed_at: Option<Timestamp>,
    /// How long work had been stalled before this process's most recent takeover.
    pub last_failover: Option<Span>,
    /// Whether the state is still loading, in which case the published state is empty or partial.
    pub loading: bool,
    /// Why the stage cannot start even though its state was loaded.
    pub start_blocker: Option<String>,
    /// Why the stage is currently unable to continue.
    pub blocked: Option<String>,
    /// Whether an append has failed, and is being retried.
    pub is_append_failing: bool,
    /// Why due work keeps failing, even in the smallest possible step.
    pub stuck: Option<String>,
    /// Whether the stage has stopped permanently and needs an operator.
    pub stopped: bool,
}
