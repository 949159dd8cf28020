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
const LAPSES_MAX: usize = 5_000;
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
    pub lapses: Vec<Lapse>,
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
            || self.lapses.iter().any(|lapse| lapse.kind.needs_format_7())
    }

    /// Drops what a server of the previous release could not read.
    pub fn restrict_to_format_6(&mut self) {
        self.rejected_pings.clear();
        self.outage_pages.clear();
        self.lapses.retain(|lapse| !lapse.kind.needs_format_7());
    }
}

/// A time in which senders were not served.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Lapse {
    pub span: Span,
    /// The server that noticed it; empty if the rules did.
    pub node: Arc<str>,
    pub kind: LapseKind,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LapseKind {
    /// No process ran.
    Away(AwayCause),
    /// Senders were told to try again later.
    Refused {
        cause: RefusalCause,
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

impl LapseKind {
    /// Whether a request that was sent in this time may never have been stored, whoever sent it.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Away(_) | Self::Unavailable { .. } | Self::Stalled | Self::DataLoss => true,
            Self::Refused { .. } | Self::Buffered { .. } | Self::Failover => false,
        }
    }

    fn needs_format_7(&self) -> bool {
        match self {
            Self::Away(_) | Self::Refused { .. } => false,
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
pub enum AwayCause {
    Stopped,
    /// The process ended without a shutdown.
    Crashed,
    /// The data directory is a new one, or the stores are a cluster.
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalCause {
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
    pub lapses: Vector<Lapse>,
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
        for lapse in &activity.lapses {
            self.add_lapse(lapse);
        }
        for (token, used_at) in &activity.token_uses {
            let known = self.token_uses.entry(*token).or_insert(*used_at);
            *known = (*known).max(*used_at);
        }
    }

    pub(crate) fn add_lapse(&mut self, new: &Lapse) {
        let mut latest = self.lapses.iter().enumerate().rev().take(CONTINUED_MAX);
        match latest.find_map(|(index, old)| Some((index, old.continued_by(new)?))) {
            Some((index, longer)) => _ = self.lapses.set(index, longer),
            None => self.lapses.push_back(new.clone()),
        }
        if self.lapses.len() > LAPSES_MAX
            && let Some(oldest) = self.lapses.pop_front()
            && let Some(covered) = &mut self.covered
        {
            covered.start = covered.start.max(oldest.span.end);
        }
    }
}

impl Lapse {
    /// Both as one, if the later one continues these refusals.
    fn continued_by(&self, later: &Self) -> Option<Self> {
        let (
            LapseKind::Refused { cause, count, reason },
            LapseKind::Refused { cause: later_cause, count: later_count, .. },
        ) = (&self.kind, &later.kind)
        else {
            return None;
        };
        let follows =
            later.span.start >= self.span.start && later.span.start.since(self.span.end) <= PAUSE_MAX;
        (follows && cause == later_cause && self.node == later.node).then(|| Self {
            span: Span { start: self.span.start, end: self.span.end.max(later.span.end) },
            node: Arc::clone(&self.node),
            kind: LapseKind::Refused {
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

    fn refused(node: &str, cause: RefusalCause, start: i64, end: i64) -> Activity {
        let kind = LapseKind::Refused { cause, count: 2, reason: "later".into() };
        let lapse = Lapse { span: Span { start: at(start), end: at(end) }, node: node.into(), kind };
        Activity { at: at(end), lapses: vec![lapse], ..Activity::default() }
    }

    #[test]
    fn refusals_that_go_on_are_one_lapse() {
        let mut ledger = Ledger::default();
        for activity in [
            refused("a", RefusalCause::Store, 0, 60),
            refused("b", RefusalCause::Store, 10, 70),
            refused("a", RefusalCause::Overload, 61, 62),
            refused("a", RefusalCause::Store, 61, 120),
            refused("a", RefusalCause::Store, 241, 242),
        ] {
            ledger.add(&activity);
        }
        let spans: Vec<_> = ledger.lapses.iter().map(|it| (it.span.start, it.span.end)).collect();
        assert_eq!(
            spans,
            [(0, 120), (10, 70), (61, 62), (241, 242)].map(|(start, end)| (at(start), at(end)))
        );
        assert!(matches!(ledger.lapses[0].kind, LapseKind::Refused { count: 4, .. }));
    }

    #[test]
    fn a_time_whose_lapses_are_forgotten_is_not_covered() {
        let mut ledger = Ledger::default();
        for start in (0..).step_by(1000).take(LAPSES_MAX + 2) {
            ledger.add(&refused("a", RefusalCause::Overload, start, start + 1));
        }
        assert_eq!((ledger.lapses.len(), ledger.covered.map(|it| it.start)), (LAPSES_MAX, Some(at(1001))));
    }
}
