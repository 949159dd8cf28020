//! Activity records, which each process writes about once a minute, outside the event path. They show how many
//! events were accepted and rejected, when the process was down, and which tokens were used.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{HeartbeatId, TokenId};
use crate::incident::outage_page::OutagePageReport;
use crate::span::Span;

/// The maximum number of hourly event counts to keep. This is enough for more than three years.
const HOURS_MAX: usize = 30_000;
const DISRUPTIONS_MAX: usize = 5_000;
/// Rejections with the same cause are merged into one disruption if the gap between them is at most this long.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// Number of recent disruptions to search when checking whether a new disruption continues an earlier one.
const CONTINUED_MAX: usize = 32;
const HOUR_MILLIS: i64 = 3_600_000;

/// A process's activity since its previous record.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Activity {
    pub at: Timestamp,
    /// Number of events accepted.
    pub accepted: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "lapses")]
    pub disruptions: Vec<Disruption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub token_uses: Vec<(TokenId, Timestamp)>,
    /// For each heartbeat, the latest success ping that could not be stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected_pings: Vec<(HeartbeatId, Timestamp)>,
    /// Pages that were sent from the outage buffer. They are added to their incidents' timelines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outage_pages: Vec<OutagePageReport>,
}

impl Activity {
    pub fn needs_format_7(&self) -> bool {
        !self.rejected_pings.is_empty()
            || !self.outage_pages.is_empty()
            || self.disruptions.iter().any(|disruption| disruption.kind.needs_format_7())
    }

    /// Drops the data that a server limited to format 6 could not read.
    pub fn restrict_to_format_6(&mut self) {
        self.rejected_pings.clear();
        self.outage_pages.clear();
        self.disruptions.retain(|disruption| !disruption.kind.needs_format_7());
    }
}

/// A period during which service to alert sources was disrupted.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Disruption {
    pub span: Span,
    /// The server that detected the disruption, or an empty string if the state machine detected it.
    pub node: Arc<str>,
    pub kind: DisruptionKind,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DisruptionKind {
    /// No process was running.
    #[serde(rename = "away")]
    Down(DowntimeCause),
    /// Alert sources were told to retry later.
    #[serde(rename = "refused")]
    Rejected {
        cause: RejectionCause,
        /// Number of rejected requests.
        count: u64,
        /// The error returned for the first rejected request.
        reason: Arc<str>,
    },
    /// Servers were running, but none could store events.
    Unavailable { reason: Arc<str> },
    /// A server could not reach the database, and kept events in its outage buffer.
    Buffered {
        events: u64,
        outage_pages: u64,
        /// Whether the pages are recorded as ordinary messages, which replies can refer to. Since format 8.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_merged: bool,
    },
    /// No server processed timers, for example because the machine was suspended.
    Stalled,
    /// Work stalled on one server until another server took it over.
    Failover,
    /// The store was restored or recovered. Anything accepted during this period may have been lost.
    DataLoss,
}

impl DisruptionKind {
    /// Whether this is a total outage, during which any request from any client may have been lost.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Down(_) | Self::Unavailable { .. } | Self::Stalled | Self::DataLoss => true,
            Self::Rejected { .. } | Self::Buffered { .. } | Self::Failover => false,
        }
    }

    fn needs_format_7(&self) -> bool {
        match self {
            Self::Down(_) | Self::Rejected { .. } => false,
            Self::Unavailable { .. }
            | Self::Buffered { .. }
            | Self::Stalled
            | Self::Failover
            | Self::DataLoss => true,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DowntimeCause {
    Stopped,
    /// The process exited without a clean shutdown.
    Crashed,
    /// The cause cannot be determined, because the data directory is new or the store is a cluster.
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectionCause {
    Overload,
    Store,
    Shutdown,
}

/// The activity of all processes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Ledger {
    /// The period for which the records are complete, up to the latest record. `None` if there are no records.
    pub covered: Option<Span>,
    /// Number of accepted events per hour, keyed by the start of the hour.
    pub accepted: OrdMap<Timestamp, u64>,
    /// The disruptions, in the order in which they were recorded.
    pub disruptions: Vector<Disruption>,
    pub token_uses: OrdMap<TokenId, Timestamp>,
}

impl Ledger {
    pub(crate) fn add(&mut self, activity: &Activity) {
        let at = activity.at;
        let mut covered = self.covered.unwrap_or(Span { start: at, end: at });
        covered.end = covered.end.max(at);
        if activity.accepted > 0 {
            *self.accepted.entry(hour_of(at)).or_default() += activity.accepted;
        }
        if self.accepted.len() > HOURS_MAX
            && let Some((oldest, _)) = self.accepted.get_min().copied()
        {
            self.accepted.remove(&oldest);
            covered.start = covered.start.max(oldest.plus(Duration::from_secs(3600)));
        }
        self.covered = Some(covered);
        for disruption in &activity.disruptions {
            self.add_disruption(disruption);
        }
        for (token, used_at) in &activity.token_uses {
            let last_used = self.token_uses.entry(*token).or_insert(*used_at);
            *last_used = (*last_used).max(*used_at);
        }
    }

    pub(crate) fn add_disruption(&mut self, new: &Disruption) {
        let mut latest = self.disruptions.iter().enumerate().rev().take(CONTINUED_MAX);
        match latest.find_map(|(index, old)| Some((index, old.continued_by(new)?))) {
            Some((index, longer)) => _ = self.disruptions.set(index, longer),
            None => self.disruptions.push_back(new.clone()),
        }
        if self.disruptions.len() > DISRUPTIONS_MAX
            && let Some(oldest) = self.disruptions.pop_front()
            && let Some(covered) = &mut self.covered
        {
            covered.start = covered.start.max(oldest.span.end);
        }
    }
}

impl Disruption {
    /// Merges `later` into this disruption if both are part of the same series of rejections. Returns `None`
    /// otherwise.
    fn continued_by(&self, later: &Self) -> Option<Self> {
        let (
            DisruptionKind::Rejected { cause, count, reason },
            DisruptionKind::Rejected { cause: later_cause, count: later_count, .. },
        ) = (&self.kind, &later.kind)
        else {
            return None;
        };
        let follows =
            later.span.start >= self.span.start && later.span.start.since(self.span.end) <= PAUSE_MAX;
        (follows && cause == later_cause && self.node == later.node).then(|| Self {
            span: Span { start: self.span.start, end: self.span.end.max(later.span.end) },
            node: Arc::clone(&self.node),
            kind: DisruptionKind::Rejected {
                cause: *cause,
                count: count + later_count,
                reason: Arc::clone(reason),
            },
        })
    }
}

/// Returns the start of the hour that contains `at`.
pub fn hour_of(at: Timestamp) -> Timestamp {
    Timestamp::from_millis(at.as_millis() - at.as_millis().rem_euclid(HOUR_MILLIS))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    fn rejected(node: &str, cause: RejectionCause, start: i64, end: i64) -> Activity {
        let kind = DisruptionKind::Rejected { cause, count: 2, reason: "later".into() };
        let disruption =
            Disruption { span: Span { start: at(start), end: at(end) }, node: node.into(), kind };
        Activity { at: at(end), disruptions: vec![disruption], ..Activity::default() }
    }

    #[test]
    fn consecutive_rejections_merge_into_one_disruption() {
        let mut ledger = Ledger::default();
        for activity in [
            rejected("a", RejectionCause::Store, 0, 60),
            rejected("b", RejectionCause::Store, 10, 70),
            rejected("a", RejectionCause::Overload, 61, 62),
            rejected("a", RejectionCause::Store, 61, 120),
            rejected("a", RejectionCause::Store, 241, 242),
        ] {
            ledger.add(&activity);
        }
        let spans: Vec<_> = ledger
            .disruptions
            .iter()
            .map(|disruption| (disruption.span.start, disruption.span.end))
            .collect();
        assert_eq!(
            spans,
            [(0, 120), (10, 70), (61, 62), (241, 242)].map(|(start, end)| (at(start), at(end)))
        );
        assert!(matches!(ledger.disruptions[0].kind, DisruptionKind::Rejected { count: 4, .. }));
    }

    #[test]
    fn dropping_old_disruptions_shrinks_covered_period() {
        let mut ledger = Ledger::default();
        for start in (0..).step_by(1000).take(DISRUPTIONS_MAX + 2) {
            ledger.add(&rejected("a", RejectionCause::Overload, start, start + 1));
        }
        assert_eq!(
            (ledger.disruptions.len(), ledger.covered.map(|span| span.start)),
            (DISRUPTIONS_MAX, Some(at(1001)))
        );
    }
}
