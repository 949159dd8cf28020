//! What processes record of their own work, about once a minute and beside the way of events: how many events they
//! accepted and refused, when they were away, and which tokens were used.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{HeartbeatId, TokenId};
use crate::incident::outage_page::OutagePageReport;
use crate::span::Span;

/// Hours with accepted events that are kept: more than three years.
const HOURS_MAX: usize = 30_000;
const DISRUPTIONS_MAX: usize = 5_000;
/// Refusals for one cause with a shorter pause between them are one lapse.
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// Only so many of the latest lapses are searched for one that a new one continues.
const CONTINUED_MAX: usize = 32;
const HOUR_MILLIS: i64 = 3_600_000;

/// What one process did since its last record.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Activity {
    pub at: Timestamp,
    /// Number of events.
    pub accepted: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "lapses")]
    pub disruptions: Vec<Disruption>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub token_uses: Vec<(TokenId, Timestamp)>,
    /// The latest success ping of each heartbeat that could not be stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected_pings: Vec<(HeartbeatId, Timestamp)>,
    /// Pages that were sent from the outage buffer. They go into the timelines of their incidents.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outage_pages: Vec<OutagePageReport>,
}

impl Activity {
    pub fn needs_format_7(&self) -> bool {
        !self.rejected_pings.is_empty()
            || !self.outage_pages.is_empty()
            || self.disruptions.iter().any(|disruption| disruption.kind.needs_format_7())
    }

    /// Drops what a server of the previous release could not read.
    pub fn restrict_to_format_6(&mut self) {
        self.rejected_pings.clear();
        self.outage_pages.clear();
        self.disruptions.retain(|disruption| !disruption.kind.needs_format_7());
    }
}

/// A time in which senders were not served.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Disruption {
    pub span: Span,
    /// The server that noticed it; empty if the rules did.
    pub node: Arc<str>,
    pub kind: DisruptionKind,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DisruptionKind {
    /// No process ran.
    #[serde(rename = "away")]
    Down(DowntimeCause),
    /// Senders were told to try again later.
    #[serde(rename = "refused")]
    Rejected {
        cause: RejectionCause,
        /// Of requests.
        count: u64,
        /// What the first of them was told.
        reason: Arc<str>,
    },
    /// Servers were running, but none could store events.
    Unavailable { reason: Arc<str> },
    /// A server could not reach the database, and kept events in its outage buffer.
    Buffered { events: u64, outage_pages: u64 },
    /// No server processed timers, as when the machine was suspended.
    Stalled,
    /// Work waited until a server took it over from another.
    Failover,
    /// The store was restored or recovered. Whatever was accepted in this time may be gone.
    DataLoss,
}

impl DisruptionKind {
    /// Whether a request that was sent in this time may never have been stored, whoever sent it.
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
    /// The process ended without a shutdown.
    Crashed,
    /// The data directory is a new one, or the stores are a cluster.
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
    /// From the time since which nothing is missing, to the latest record; `None`: there is none.
    pub covered: Option<Span>,
    /// Accepted events, by the start of their hour.
    pub accepted: OrdMap<Timestamp, u64>,
    /// In the order in which they were recorded.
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
            let known = self.token_uses.entry(*token).or_insert(*used_at);
            *known = (*known).max(*used_at);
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
    /// Both as one, if the later one continues these refusals.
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

/// The start of its hour.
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
    fn refusals_that_go_on_are_one_lapse() {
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
        let spans: Vec<_> = ledger.disruptions.iter().map(|it| (it.span.start, it.span.end)).collect();
        assert_eq!(
            spans,
            [(0, 120), (10, 70), (61, 62), (241, 242)].map(|(start, end)| (at(start), at(end)))
        );
        assert!(matches!(ledger.disruptions[0].kind, DisruptionKind::Rejected { count: 4, .. }));
    }

    #[test]
    fn a_time_whose_lapses_are_forgotten_is_not_covered() {
        let mut ledger = Ledger::default();
        for start in (0..).step_by(1000).take(DISRUPTIONS_MAX + 2) {
            ledger.add(&rejected("a", RejectionCause::Overload, start, start + 1));
        }
        assert_eq!(
            (ledger.disruptions.len(), ledger.covered.map(|it| it.start)),
            (DISRUPTIONS_MAX, Some(at(1001)))
        );
    }
}
