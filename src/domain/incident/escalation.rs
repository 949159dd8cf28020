//! How far an incident has escalated, and the pages of its current level.

use pd_base::fields::is_default;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::paged_levels::PagedLevels;
use super::unreached::ReportWait;
use super::{Acknowledgement, Assignment};
use crate::id::UserId;
use crate::notification::purpose::Purpose;

/// Progress of an escalation.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Escalation {
    /// The level that was paged last, starting at 1. It is 0 if no level has been paged.
    pub level: u8,
    /// The levels that were paged in the current round. Since format 7.
    #[serde(default, skip_serializing_if = "PagedLevels::is_empty")]
    pub paged: PagedLevels,
    /// Number of completed rounds through all levels.
    pub round: u8,
    /// When the next level is paged. `None` if the incident is acknowledged or resolved, or the escalation is
    /// exhausted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    /// Whether all rounds are completed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exhausted: bool,
    /// Whether the current level reached no one. If this is still set when a decision ends, the whole round reached
    /// no one, and the next round starts at `next_at`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreached: bool,
    /// The pages of the current level.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pages: Vec<LevelPage>,
    /// Whether the escalation has waited for a level's timeout in the current round. Levels that reach no one are
    /// skipped immediately.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waited: bool,
    /// Whether a provider accepted a message since the escalation began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reached: bool,
    /// Whether the assignees were chosen manually. If so, the policy stops escalating, unless none of the assignees
    /// can be reached.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_hand: bool,
    /// Number of times that the assignees of a manual page have been paged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub attempts: u8,
    /// Whether the last resort was paged in the current round.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fallback: bool,
    /// Users who were sent a message with an unknown delivery outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsure: Vec<UnconfirmedDelivery>,
    /// Set while the assignees are waiting to be paged. Paging is deferred when the decision that chose the
    /// assignees has no budget left to page them. Since format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferred: Option<Box<DeferredPaging>>,
    /// Whether this escalation started because the previous one reached no one. Since format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retry: bool,
    /// Set while a retry is waiting for delivery reports. Since format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report_wait: Option<Box<ReportWait>>,
    /// Set when the incident is resolved during a snooze, so that reopening it can resume the snooze. Since format
    /// 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_resolve: Option<Box<SnoozedResponse>>,
}

impl Escalation {
    /// Whether the policy has no level left to page, at least until its next round.
    pub fn is_out_of_levels(&self) -> bool {
        self.exhausted || self.unreached
    }
}

/// The assignees and escalation progress of a snoozed incident, saved when the incident is resolved. See
/// [`Escalation::before_resolve`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SnoozedResponse {
    pub assignments: Vec<Assignment>,
    pub acknowledgements: Vec<Acknowledgement>,
    pub hand_over_at: Option<Timestamp>,
    pub level: u8,
    pub paged: PagedLevels,
    pub round: u8,
    pub by_hand: bool,
}

/// Paging that was postponed to a later decision. See [`Escalation::deferred`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeferredPaging {
    pub purpose: Purpose,
    pub since: Timestamp,
}

/// A user who was sent a message with an unknown delivery outcome.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UnconfirmedDelivery {
    pub user: UserId,
    /// Whether the user has since been sent another page that was marked as a possible duplicate.
    pub again: bool,
}

/// A user who was paged for the current level.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LevelPage {
    pub id: PageId,
    pub user: UserId,
    pub state: PageState,
    /// When the user was paged. Notification rule delays are measured from this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
}

/// A page ID that stays unique across restores. Pages are numbered sequentially within an epoch, and each restore
/// starts a new epoch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct PageId {
    epoch: u32,
    n: u64,
}

impl PageId {
    pub const fn new(epoch: u32, n: u64) -> Self {
        Self { epoch, n }
    }

    /// Returns the epoch in which the page was created. It is 0 until the first restore from a backup.
    pub const fn epoch(self) -> u32 {
        self.epoch
    }

    /// Whether a server created the page without the database. It then counts from far above any stored number.
    pub const fn is_local(self) -> bool {
        self.n >= 1 << 48
    }

    /// Returns the page's sequence number, starting at 1.
    pub const fn n(self) -> u64 {
        self.n
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PageState {
    /// Notifications are planned or being sent.
    Pending,
    /// A provider accepted at least one message.
    Reached,
    /// Every notification ended without reaching the user.
    Unreached,
}

/// Why a level was paged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EscalateReason {
    /// The incident was opened (or triggered again).
    Opened,
    /// No one on the previous level acknowledged in time.
    Timeout,
    /// The previous level reached nobody.
    NobodyReached,
    /// Escalated by a command.
    Requested,
    /// The incident triggered again after its acknowledgment ended.
    Unacknowledged,
    /// The incident had been resolved and triggered again.
    Reopened,
    /// Someone else is now on call for the level.
    ShiftEnded,
    /// The escalation restarted because the previous attempt reached no one. Since format 8.
    Retry,
}

impl EscalateReason {
    /// Whether entering a level for this reason starts a new escalation instead of continuing the current one.
    pub fn starts_escalation(self) -> bool {
        !matches!(self, Self::Timeout | Self::NobodyReached)
    }
}

/// Why a level reached nobody.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreachedReason {
    /// The level's targets do not resolve to any user.
    NobodyOnCall,
    /// The level's users have no notification rule and no contact method for this urgency.
    NoContactMethod,
    /// Every notification failed, was deferred by its provider, or has an unknown outcome.
    EveryMessageFailed,
}
