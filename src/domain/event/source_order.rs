//! The order that a sender gives to the events of an alert. Retries, several instances and slow jobs deliver them in another
//! one.

use std::sync::Arc;
use std::time::Duration;

use imbl::{OrdMap, OrdSet};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::event::DedupKey;
use crate::id::IntegrationId;

/// Number of dedup keys whose latest event is remembered, and for how long.
const MARKS_MAX: usize = 50_000;
const MARKS_KEPT_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// A time that is further ahead comes from a wrong clock, and would make all later events look old.
const AHEAD_MAX: Duration = Duration::from_secs(5 * 60);

/// Where an event stands among those of its alert.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceOrder {
    /// The problem lasts from `start`; a resolve may say until when.
    Period {
        start: Timestamp,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        end: Option<Timestamp>,
    },
    /// When the state changed to this one.
    Changed(Timestamp),
    /// A number that grows, such as that of a run, and the step within it.
    Numbered(u64, u64),
}

impl SourceOrder {
    pub(crate) fn is_plausible(self, accepted_at: Timestamp) -> bool {
        match self {
            Self::Period { start: at, .. } | Self::Changed(at) => at <= accepted_at.plus(AHEAD_MAX),
            Self::Numbered(..) => true,
        }
    }

    /// `false` also if they cannot be compared.
    fn is_before(self, other: Self) -> bool {
        match (self, other) {
            // Two instances of a sender may disagree on the start of one problem. Then the periods overlap.
            (Self::Period { start, end }, Self::Period { start: next, .. }) => {
                start < next && end.is_none_or(|end| end <= next)
            }
            (Self::Changed(at), Self::Changed(next)) => at < next,
            (Self::Numbered(number, step), Self::Numbered(next, next_step)) => {
                (number, step) < (next, next_step)
            }
            (Self::Period { .. } | Self::Changed(_) | Self::Numbered(..), _) => false,
        }
    }

    /// Whether this resolve ends the problem that the trigger reports.
    fn ends(self, trigger: Self) -> bool {
        match (self, trigger) {
            (Self::Period { start, .. }, Self::Period { start: began, .. }) => began <= start,
            _ => trigger.is_before(self),
        }
    }

    /// For how long after this resolve an older trigger counts as late. After that it pages.
    fn trusted_for(self) -> Duration {
        Duration::from_secs(match self {
            // Two instances of a sender may disagree on the start of a problem that comes back.
            Self::Period { .. } => 10 * 60,
            // A clock can be put back.
            Self::Changed(_) => 60 * 60,
            Self::Numbered(..) => 24 * 60 * 60,
        })
    }
}

/// The latest event of a dedup key, by its sender's order.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Mark {
    pub integration: IntegrationId,
    /// As its sender gave it.
    pub dedup_key: DedupKey,
    pub order: SourceOrder,
    pub resolves: bool,
    pub accepted_at: Timestamp,
    /// Of a trigger that continues a resolved period: the end that the resolve gave. From format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resumed_after: Option<Timestamp>,
}

/// An event compared with the latest one of its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Position {
    /// The sender does not say which is later, so the order of acceptance counts.
    Unknown,
    Latest,
    /// A trigger that a later one has overtaken. The problem goes on, so it counts.
    Overtaken,
    /// It is about a state that is over, and changes nothing.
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

    /// The value of [`Self::resumed_after`] if this event follows `latest`.
    pub(crate) fn resumed_period_end(&self, latest: &Self) -> Option<Timestamp> {
        let SourceOrder::Period { end, .. } = latest.order else { return None };
        end.filter(|_| !self.resolves && latest.resolves && self.may_resume(latest))
    }

    /// Whether the alert has fired again since this resolve, which is therefore a duplicate.
    fn has_resumed_after(&self, resolve: SourceOrder) -> bool {
        let SourceOrder::Period { end: Some(end), .. } = resolve else { return false };
        self.resumed_after.is_some_and(|resumed_after| end <= resumed_after)
    }

    /// Whether this trigger may continue the period that `resolve` ended. Alertmanager resolves an alert when Prometheus
    /// stops sending it, and reports the same start when it comes back. That looks exactly like a late duplicate.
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

    /// What expires depends on the newest mark only, so the order of insertion does not matter.
    pub(crate) fn insert(&mut self, mark: Arc<Mark>) {
        let (integration, key) = (mark.integration, mark.dedup_key.clone());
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

/// Maximum clock difference between processes. Events that two of them accepted within this time have no order.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_bounded_by_number_and_age() {
        let integration = crate::id::ObjectId::FIRST.into();
        let mark = |n: usize, accepted_at| {
            let (dedup_key, order) = (DedupKey::new(n.to_string()), SourceOrder::Numbered(1, 1));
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
