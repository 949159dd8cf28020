//! Puts an alert's events in the order that the alert source gives them. Events can arrive out of order because of
//! retries, multiple instances of the source, or slow jobs.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, OrdSet};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::IntegrationId;

/// Maximum number of dedup keys whose latest event is remembered.
const MARKS_MAX: usize = 50_000;
/// How long the latest event of a dedup key is remembered.
const MARKS_KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// How far in the future a source's timestamp may be. A timestamp beyond this limit must come from an incorrect
/// clock, and trusting it would make all later events look stale.
const AHEAD_MAX: Duration = Duration::from_secs(5 * 60);

/// An event's position among the events of its alert, according to the alert source.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceOrder {
    /// The problem began at `start`. A resolve may also report when it ended.
    Period {
        start: Timestamp,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        end: Option<Timestamp>,
    },
    /// The time at which the alert changed to the reported state.
    Changed(Timestamp),
    /// An increasing number, such as a run number, and the step within that run.
    Numbered(u64, u64),
    /// When the newest trigger was created. Only delayed resolves are compared with it. Since format 8.
    Created(Timestamp),
}

impl SourceOrder {
    pub(crate) fn is_plausible(self, accepted_at: Timestamp) -> bool {
        match self {
            Self::Period { start: at, .. } | Self::Changed(at) | Self::Created(at) => {
                at <= accepted_at.plus(AHEAD_MAX)
            }
            Self::Numbered(..) => true,
        }
    }

    /// Whether `self` comes before `other`. Returns `false` if they cannot be compared.
    fn is_before(self, other: Self) -> bool {
        match (self, other) {
            // Two instances of an alert source may disagree on when the same problem started, in which case their
            // periods overlap.
            (Self::Period { start, end }, Self::Period { start: next, .. }) => {
                start < next && end.is_none_or(|end| end <= next)
            }
            (Self::Changed(at), Self::Changed(next)) => at < next,
            (Self::Numbered(number, step), Self::Numbered(next, next_step)) => {
                (number, step) < (next, next_step)
            }
            (Self::Period { .. } | Self::Changed(_) | Self::Numbered(..) | Self::Created(_), _) => false,
        }
    }

    /// Whether this resolve ends the problem reported by `trigger`.
    fn ends(self, trigger: Self) -> bool {
        match (self, trigger) {
            (Self::Period { start, .. }, Self::Period { start: began, .. }) => began <= start,
            _ => trigger.is_before(self),
        }
    }

    /// Returns how long this resolve is trusted. During that time, a trigger with an older position is treated as a
    /// late delivery. Afterward, such a trigger pages.
    fn trusted_for(self) -> Duration {
        Duration::from_secs(match self {
            // Two instances of an alert source may disagree on when a recurring problem started.
            Self::Period { .. } => 10 * 60,
            // The source's clock can be set back.
            Self::Changed(_) | Self::Created(_) => 60 * 60,
            Self::Numbered(..) => 24 * 60 * 60,
        })
    }
}

/// The latest event for a dedup key, according to the alert source's order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Mark {
    pub integration: IntegrationId,
    /// The dedup key as the alert source sent it.
    pub dedup_key: DedupKey,
    pub order: SourceOrder,
    pub resolves: bool,
    pub accepted_at: Timestamp,
    /// If this is a trigger that resumes a resolved period, the end time that the earlier resolve reported.
    /// Requires storage format 8 or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resumed_after: Option<Timestamp>,
}

/// How an event compares with the latest event for its dedup key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Position {
    /// The alert source does not indicate which event is later, so the events are ordered by when they were
    /// accepted.
    Unknown,
    Latest,
    /// A trigger that arrived after a newer trigger. It is still applied, because the problem is ongoing.
    Overtaken,
    /// The event describes a state that has since ended, so it changes nothing.
    Outdated,
}

impl Mark {
    pub(crate) fn position_after(&self, latest: &Self) -> Position {
        let is_earlier = self.order.is_before(latest.order);
        match (self.resolves, latest.resolves) {
            (true, _) if is_earlier || latest.has_resumed_after(self.order) => Position::Outdated,
            (false, false) if is_earlier => Position::Overtaken,
            (false, true) if latest.order.ends(self.order) => {
                let is_trusted = self.accepted_at.since(latest.accepted_at) <= latest.order.trusted_for();
                if is_trusted && !self.may_resume(latest) { Position::Outdated } else { Position::Unknown }
            }
            (true, false) if self.order.ends(latest.order) => Position::Latest,
            _ if latest.order.is_before(self.order) => Position::Latest,
            _ => Position::Unknown,
        }
    }

    /// Returns the value that [`Self::resumed_after`] should have if this event follows `latest`.
    pub(crate) fn resumed_period_end(&self, latest: &Self) -> Option<Timestamp> {
        let SourceOrder::Period { end, .. } = latest.order else { return None };
        end.filter(|_| !self.resolves && latest.resolves && self.may_resume(latest))
    }

    /// Whether the alert has fired again since the end time in `resolve`. If it has, `resolve` is a duplicate.
    fn has_resumed_after(&self, resolve: SourceOrder) -> bool {
        let SourceOrder::Period { end: Some(end), .. } = resolve else { return false };
        self.resumed_after.is_some_and(|resumed_after| end <= resumed_after)
    }

    /// Whether this trigger may continue the period that `resolve` ended.
    ///
    /// Alertmanager resolves an alert when Prometheus stops sending it, and reports the original start time if the
    /// alert returns. Such a trigger is indistinguishable from a late duplicate.
    fn may_resume(&self, resolve: &Self) -> bool {
        let has_same_start = matches!(
            (self.order, resolve.order),
            (SourceOrder::Period { start, .. }, SourceOrder::Period { start: resolved, .. }) if start == resolved
        );
        has_same_start && self.accepted_at.plus(CLOCK_SKEW_MAX) >= resolve.accepted_at
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Marks {
    by_key: OrdMap<(IntegrationId, DedupKey), Arc<Mark>>,
    by_time: OrdSet<(Timestamp, IntegrationId, DedupKey)>,
}

impl Marks {
    pub(crate) fn get(&self, integration: IntegrationId, key: &DedupKey) -> Option<&Arc<Mark>> {
        self.by_key.get(&(integration, key.clone()))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Mark>> {
        self.by_key.values()
    }

    /// Inserts a mark and evicts old ones. A mark's age is measured relative to the newest mark, so the order of
    /// insertion does not matter.
    pub(crate) fn insert(&mut self, mark: Arc<Mark>) {
        let integration = mark.integration;
        let key = mark.dedup_key.clone();
        let time = (mark.accepted_at, integration, key.clone());
        if let Some(old) = self.by_key.insert((integration, key.clone()), mark) {
            self.by_time.remove(&(old.accepted_at, integration, key));
        }
        self.by_time.insert(time);
        let since =
            self.by_time.get_max().map_or(Timestamp::MIN, |(newest, ..)| newest.minus(MARKS_KEPT_FOR));
        while self.by_time.get_min().is_some_and(|(at, ..)| *at < since || self.by_time.len() > MARKS_MAX)
            && let Some((_, integration, key)) = self.by_time.remove_min()
        {
            self.by_key.remove(&(integration, key));
        }
    }
}

/// Maximum clock skew between processes. If two processes accept events within this interval of each other, the
/// order of those events is undefined.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordering_marks_are_bounded_by_count_and_age() {
        let integration = crate::id::ObjectId::FIRST.into();
        let mark = |n: usize, accepted_at| {
            let dedup_key = DedupKey::new(n.to_string());
            let order = SourceOrder::Numbered(1, 1);
            Arc::new(Mark {
                integration,
                dedup_key,
                order,
                resolves: false,
                accepted_at,
                resumed_after: None,
            })
        };
        let mut marks = Marks::default();
        (0..=MARKS_MAX).for_each(|n| marks.insert(mark(n, Timestamp::EPOCH)));
        assert_eq!((marks.by_key.len(), marks.by_time.len()), (MARKS_MAX, MARKS_MAX));
        marks.insert(mark(7, Timestamp::from_millis(1).plus(MARKS_KEPT_FOR)));
        assert_eq!((marks.by_key.len(), marks.by_time.len()), (1, 1));
    }
}
