//! Filters and sorts incident lists.

use std::cmp::Ordering;
use std::ops::RangeInclusive;

use pd_base::time::Timestamp;

use crate::event::DedupKey;
use crate::id::{IncidentNumber, IntegrationId, PriorityId, ServiceId, UserId};
use crate::incident::{Incident, Status};
use crate::query::incidents::involvement::OwnIncidents;
use crate::state::State;
use crate::user::Urgency;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SortBy {
    /// By incident number, which is also the order of creation.
    #[default]
    Number,
    /// By resolution time, with ties broken by number.
    ResolvedAt,
    /// By urgency, with ties broken by number.
    Urgency,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Sort {
    pub by: SortBy,
    /// Whether the largest values come first.
    pub descending: bool,
    /// The secondary sort key, and whether it is descending.
    pub then: Option<(SortBy, bool)>,
}

impl Sort {
    /// Compares two rows. Rows with different incident numbers never compare as equal.
    #[inline]
    pub fn compare(self, a: &Row, b: &Row) -> Ordering {
        let by = |(by, descending): (SortBy, bool)| {
            let order = match by {
                SortBy::Number => a.number.cmp(&b.number),
                SortBy::ResolvedAt => a.resolved_at.cmp(&b.resolved_at),
                SortBy::Urgency => a.urgency.cmp(&b.urgency),
            };
            if descending { order.reverse() } else { order }
        };
        by((self.by, self.descending))
            .then_with(|| self.then.map_or(Ordering::Equal, by))
            .then_with(|| by((SortBy::Number, self.descending)))
    }
}

/// An incident's sort keys. They allow an archived incident to be sorted together with open incidents without
/// loading it from the archive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Row {
    pub number: IncidentNumber,
    pub urgency: Urgency,
    pub resolved_at: Timestamp,
}

impl Row {
    fn of(incident: &Incident) -> Self {
        let resolved_at = match incident.status {
            Status::Resolved { at, .. } => at,
            Status::Triggered | Status::Acknowledged => Timestamp::from_millis(i64::MAX),
        };
        Self { number: incident.number, urgency: incident.urgency, resolved_at }
    }
}

/// Sorts `rows` and truncates the list to the first `n`.
pub fn keep_first(rows: &mut Vec<Row>, n: usize, sort: Sort) {
    if n < rows.len() {
        rows.select_nth_unstable_by(n, |a, b| sort.compare(a, b));
        rows.truncate(n);
    }
    rows.sort_unstable_by(|a, b| sort.compare(a, b));
}

/// Criteria for listing incidents. A criterion whose list is empty matches every incident.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct IncidentFilter {
    pub statuses: Vec<&'static str>,
    pub services: Vec<ServiceId>,
    pub urgencies: Vec<Urgency>,
    pub priorities: Vec<Option<PriorityId>>,
    pub users: Vec<UserId>,
    /// Matches incidents that these users are involved in, even as non-assignees. If this list is not empty,
    /// `users` is ignored.
    pub involved: Vec<OwnIncidents>,
    pub key: Option<DedupKey>,
    pub since: Option<Timestamp>,
    pub until: Option<Timestamp>,
    pub held: HeldFilter,
    /// Set if nothing can match, for example because the filter names an unknown team.
    pub matches_nothing: bool,
}

impl IncidentFilter {
    /// Returns the matching incidents in the state, ordered by number.
    pub fn rows(&self, state: &State) -> Vec<Row> {
        let matching = state.incidents.values().filter(|incident| self.matches(incident));
        matching.map(|incident| Row::of(incident)).collect()
    }

    fn matches(&self, incident: &Incident) -> bool {
        !self.matches_nothing
            && self.held.matches(incident.hold.is_some())
            && (self.statuses.is_empty() || self.statuses.contains(&incident.status.as_str()))
            && (self.services.is_empty() || self.services.contains(&incident.service))
            && (self.urgencies.is_empty() || self.urgencies.contains(&incident.urgency))
            && (self.priorities.is_empty() || self.priorities.contains(&incident.priority))
            && self.matches_users(incident)
            && self.since.is_none_or(|since| since <= incident.created_at)
            && self.until.is_none_or(|until| incident.created_at < until)
            && self.key.as_ref().is_none_or(|key| has_key(incident, key))
    }

    fn matches_users(&self, incident: &Incident) -> bool {
        if !self.involved.is_empty() {
            return self.involved.iter().any(|own| own.includes(incident));
        }
        self.users.is_empty()
            || incident.assignments.iter().any(|assignment| self.users.contains(&assignment.user))
    }
}

/// Whether to list held incidents, which are not currently paging anyone.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum HeldFilter {
    /// Held incidents are omitted, because clients assume that a triggered incident is paging someone.
    #[default]
    Hidden,
    All,
    Only,
}

impl HeldFilter {
    fn matches(self, held: bool) -> bool {
        match self {
            Self::Hidden => !held,
            Self::All => true,
            Self::Only => held,
        }
    }
}

/// Returns the integration whose alert with this key was open at some time in `period`, unless there are several.
pub fn only_integration_with_alert(
    state: &State,
    key: &DedupKey,
    period: &RangeInclusive<Timestamp>,
) -> Option<IntegrationId> {
    let alerts = state.incidents.values().flat_map(|incident| incident.alerts.iter());
    let mut integrations = alerts
        .filter(|alert| alert.dedup_key == *key && alert.created_at <= *period.end())
        .filter(|alert| alert.resolved_at.is_none_or(|resolved_at| resolved_at >= *period.start()))
        .map(|alert| alert.integration);
    let first = integrations.next()?;
    integrations.all(|other| other == first).then_some(first)
}

fn has_key(incident: &Incident, key: &DedupKey) -> bool {
    incident.incident_key.as_ref() == Some(key) || incident.alerts.iter().any(|alert| alert.dedup_key == *key)
}
