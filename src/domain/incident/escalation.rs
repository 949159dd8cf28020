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
    /// The level that was paged last, from 1; 0: none.
    pub level: u8,
    /// From format 7.
    #[serde(default, skip_serializing_if = "PagedLevels::is_empty")]
    pub paged: PagedLevels,
    /// Number of completed rounds through all levels.
    pub round: u8,
    /// When the next level is paged; `None`: acknowledged, resolved or exhausted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    /// Whether all rounds are completed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exhausted: bool,
    /// Whether the present level reached nobody. Outside a decision, this means that the whole round did, and that the
    /// next one starts at `next_at`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreached: bool,
    /// Pages of the present level.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pages: Vec<LevelPage>,
    /// Whether a level of the present round was waited for. Levels that reach nobody are left at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waited: bool,
    /// Whether a provider accepted a message since the escalation began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reached: bool,
    /// Whether its assignees were chosen by hand. Then the policy waits, unless none of them can be reached.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_hand: bool,
    /// How often the assignees of a manual page have been paged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub attempts: u8,
    /// Whether the last resort was paged in the present round.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fallback: bool,
    /// Users to whom the outcome of a message is unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsure: Vec<UnconfirmedDelivery>,
    /// Set until the assignees are paged, if that did not fit into the decision that chose them. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deferred: Option<Box<DeferredPaging>>,
    /// Whether it began because the previous escalation reached nobody. From format 8.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retry: bool,
    /// Set while a retry waits for delivery reports. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report_wait: Option<Box<ReportWait>>,
    /// Set by a resolve during a snooze, so that a reopening can resume the snooze. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_resolve: Option<Box<SnoozedResponse>>,
}

impl Escalation {
    /// Whether the policy has no level left to page, at least until its next round.
    pub fn is_out_of_levels(&self) -> bool {
        self.exhausted || self.unreached
    }
}

/// Who was responsible for a snoozed incident, and where its escalation stood. See [`Escalation::before_resolve`].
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

/// See [`Escalation::deferred`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeferredPaging {
    pub purpose: Purpose,
    pub since: Timestamp,
}

/// A user to whom the outcome of a message is unknown.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UnconfirmedDelivery {
    pub user: UserId,
    /// Whether the user was paged again since, by a page marked as a possible repeat.
    pub again: bool,
}

/// A user who was paged for the present level.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LevelPage {
    pub id: PageId,
    pub user: UserId,
    pub state: PageState,
    /// When the user was paged. The delays of notification rules count from here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
}

/// Identifies a page for ever: pages are counted, and a restored installation starts a new epoch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct PageId {
    epoch: u32,
    n: u64,
}

impl PageId {
    pub const fn new(epoch: u32, n: u64) -> Self {
        Self { epoch, n }
    }

    /// Number of restores from a backup.
    pub const fn epoch(self) -> u32 {
        self.epoch
    }

    /// 1, 2, 3, … in order of paging.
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
    /// The previous level did not acknowledge in time.
    Timeout,
    /// The previous level reached nobody.
    NobodyReached,
    /// By a command.
    Requested,
    /// The incident triggered again after its acknowledgement ended.
    Unacknowledged,
    /// The incident had been resolved and triggered again.
    Reopened,
    /// Somebody else is now on call for the level.
    ShiftEnded,
    /// The whole escalation reached nobody. From format 8.
    Retry,
}

impl EscalateReason {
    /// Whether the level starts an escalation, instead of continuing one.
    pub fn starts_escalation(self) -> bool {
        !matches!(self, Self::Timeout | Self::NobodyReached)
    }
}

/// Why a level reached nobody.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreachedReason {
    /// The level's targets lead to no user.
    NobodyOnCall,
    /// Its users have no notification rule and no contact method for this urgency.
    NoContactMethod,
    /// Every notification failed, was deferred by its provider, or has an unknown outcome.
    EveryMessageFailed,
}
