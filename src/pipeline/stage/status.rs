//! A stage's status, for users and metrics.

use pd_base::time::Timestamp;
use pd_domain::span::Span;
use pd_store::journal::Seq;

use super::WorkKind;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// The slot that its next entry goes to.
    pub next: Seq,
    /// When the oldest pending work was accepted or due; `None`: nothing is pending.
    pub oldest_pending: Option<Timestamp>,
    /// Inputs that were read and are not decided yet.
    pub waiting: usize,
    /// When this process last appended an entry.
    pub appended_at: Option<Timestamp>,
    /// Entries appended by this process.
    pub appends: u64,
    /// Inputs decided by this process.
    pub inputs: u64,
    /// Inputs quarantined by this process.
    pub poisoned: u64,
    /// What this process works on; `None`: it is the only process, and does everything.
    pub works_on: Option<Vec<WorkKind>>,
    /// When the stage's journal was last known to have nothing newer; `None`: this is the only process.
    pub followed_at: Option<Timestamp>,
    /// How long work waited before this process last took it over from another.
    pub last_failover: Option<Span>,
    /// The state is still to be loaded: the published one is empty, or only a part.
    pub loading: bool,
    /// Why the stage does not start, although its state could be loaded.
    pub start_blocker: Option<String>,
    /// Why it cannot continue at present.
    pub blocked: Option<String>,
    /// Why work that is due cannot be done, even in the smallest step.
    pub stuck: Option<String>,
    /// It has stopped for good and needs an operator.
    pub stopped: bool,
}
