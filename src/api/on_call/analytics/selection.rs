//! Selects the incidents that an analytics request covers.

use std::str::FromStr;
use std::time::Duration;

use futures_util::stream::BoxStream;
use pd_base::zone::Zone;
use pd_domain::analysis::report::analytics::{History, Transfer};
use pd_domain::id::{PolicyId, PriorityId, ServiceId, TeamId, UserId};
use pd_domain::incident::Incident;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_wire::rest::analytics::{AnalyticsFilters, AnalyticsRequest};

use crate::incidents::{LoadedIncident, history};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{time_zone, urgency_of};
use crate::rest::ranges::parse_precise_time;

const DAY: Duration = Duration::from_hours(24);
const DEFAULT_DAYS: u32 = 30;
const DAYS_MAX: u32 = 366;
/// The number of priorities, counting from the highest, that mark an incident as major.
const MAJOR_PRIORITIES: usize = 2;

pub(super) struct Selection {
    pub(super) zone: Zone,
    pub(super) range: Span,
    filters: AnalyticsFilters,
    services: Vec<ServiceId>,
    teams: Vec<TeamId>,
    policies: Vec<PolicyId>,
    responders: Vec<UserId>,
    priorities: Vec<PriorityId>,
    major_priorities: Vec<PriorityId>,
}

impl Selection {
    pub(super) fn parse(cx: &RequestContext, request: &AnalyticsRequest) -> Result<Self, Error> {
        let filters = request.filters.clone();
        let zone =
            Zone::named_or_utc(&time_zone("time_zone", request.time_zone.as_deref().unwrap_or("UTC"))?);
        let known = cx.view()?.priorities();
        let mut priorities = ids("priority_ids", &filters.priority_ids)?;
        for name in filters.priority_names.iter().flatten() {
            let found = known.iter().find(|priority| priority.name.eq_ignore_ascii_case(name));
            let id = found.and_then(|priority| priority.head.id.parse().ok());
            priorities.push(id.ok_or_else(|| {
                Error::invalid(format!("filters.priority_names: priority `{name}` not found"))
            })?);
        }
        Ok(Self {
            range: range(cx, &zone, &filters)?,
            services: ids("service_ids", &filters.service_ids)?,
            teams: ids("team_ids", &filters.team_ids)?,
            policies: ids("escalation_policy_ids", &filters.escalation_policy_ids)?,
            responders: ids("responder_ids", &filters.responder_ids)?,
            priorities,
            major_priorities: known
                .iter()
                .take(MAJOR_PRIORITIES)
                .filter_map(|priority| priority.head.id.parse().ok())
                .collect(),
            zone,
            filters,
        })
    }

    /// Returns the incidents in the selected time range and services. [`Self::matches`] applies the other filters.
    pub(super) async fn candidates<'a>(
        &self,
        cx: &'a RequestContext,
    ) -> Result<BoxStream<'a, Result<LoadedIncident, Error>>, Error> {
        history::incidents_for_services(&cx.state, &*cx.deps().archive, self.services.clone(), self.range)
            .await
    }

    pub(super) fn matches(&self, state: &State, incident: &Incident, history: &History) -> bool {
        let filters = &self.filters;
        let acknowledgments =
            history.responders.values().filter(|responder| responder.acknowledged_at.is_some()).count();
        !self.teams_of(state, incident.policy).is_empty()
            && (self.responders.is_empty()
                || self.responders.iter().any(|user| history.responders.contains_key(user)))
            && (self.priorities.is_empty()
                || incident.priority.is_some_and(|id| self.priorities.contains(&id)))
            && filters.urgency.is_none_or(|urgency| urgency_of(urgency) == incident.urgency)
            && filters.major.is_none_or(|major| major == self.is_major(incident, history))
            && filters.pd_advance_used != Some(true)
            && acknowledgments as u64 >= filters.min_ackowledgements.unwrap_or(0)
            && history.count(Transfer::TimeoutEscalation) >= filters.min_timeout_escalations.unwrap_or(0)
            && history.count(Transfer::ManualEscalation) >= filters.min_manual_escalations.unwrap_or(0)
    }

    pub(super) fn is_major(&self, incident: &Incident, history: &History) -> bool {
        incident.priority.is_some_and(|id| self.major_priorities.contains(&id))
            || history.engagements().len() > 1
    }

    pub(super) fn includes_responder(&self, user: UserId) -> bool {
        self.responders.is_empty() || self.responders.contains(&user)
    }

    /// Returns the selected teams that own a policy, or `[None]` if no team owns it. The result is empty if the
    /// filters exclude the policy.
    pub(super) fn teams_of(&self, state: &State, policy: PolicyId) -> Vec<Option<TeamId>> {
        if !self.policies.is_empty() && !self.policies.contains(&policy) {
            return Vec::new();
        }
        let owners = state.teams.referrers(policy).map(|team| team.id);
        let teams: Vec<_> =
            owners.filter(|team| self.teams.is_empty() || self.teams.contains(team)).map(Some).collect();
        if teams.is_empty() && self.teams.is_empty() { vec![None] } else { teams }
    }
}

fn ids<T: FromStr>(filter: &str, values: &Option<Vec<String>>) -> Result<Vec<T>, Error> {
    let parse = |id: &String| {
        id.parse().map_err(|_| Error::invalid(format!("filters.{filter}: `{id}` is not an ID")))
    };
    values.iter().flatten().map(parse).collect()
}

fn range(cx: &RequestContext, zone: &Zone, filters: &AnalyticsFilters) -> Result<Span, Error> {
    let time =
        |edge: &str, created_at: &Option<String>, date_range: &Option<String>| match (created_at, date_range)
        {
            (Some(text), _) => {
                parse_precise_time(zone, &format!("filters.created_at_{edge}"), text).map(Some)
            }
            (None, Some(text)) => {
                parse_precise_time(zone, &format!("filters.date_range_{edge}"), text).map(Some)
            }
            (None, None) => Ok(None),
        };
    let now = cx.deps().clock.now();
    // The end is exclusive, so add a millisecond to include an incident that opened this very instant.
    let present = now.plus(Duration::from_millis(1));
    let end = time("end", &filters.created_at_end, &filters.date_range_end)?.unwrap_or(present);
    let start = time("start", &filters.created_at_start, &filters.date_range_start)?
        .unwrap_or(end.minus(DEFAULT_DAYS * DAY));
    if end < start {
        return Err(Error::invalid("filters: the end of the time range is before its start"));
    }
    if end.since(start) > DAYS_MAX * DAY {
        return Err(Error::invalid("filters: the time range cannot be longer than a year"));
    }
    Ok(Span { start, end: end.min(present).max(start) })
}
