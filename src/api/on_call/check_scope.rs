//! Limits `GET /check` to the objects that a team's pages depend on.

use std::collections::BTreeSet;

use pd_domain::id::{ObjectId, ScheduleId, TeamId};
use pd_domain::object::{Object, Table};
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;

/// The objects to report on, or `None` for all of them.
pub(super) struct CheckScope(Option<BTreeSet<ObjectId>>);

impl CheckScope {
    /// Selects what the teams in `team_ids[]` own and everything that their policies page. A gap in another team's
    /// schedule matters as much as a gap in their own, if they escalate to it.
    pub(super) fn parse(cx: &RequestContext) -> Result<Self, Error> {
        let teams: Vec<TeamId> = cx.query.parse_all("team_ids", "a team ID")?;
        if teams.is_empty() {
            return Ok(Self(None));
        }
        let state = &cx.state;
        let mut ids = BTreeSet::new();
        for id in BTreeSet::from_iter(teams) {
            // An empty scope would pass the check, so an unknown team must be an error.
            let team =
                state.teams.get(&id).ok_or_else(|| Error::not_found(format!("team {id} not found")))?;
            ids.insert(id.object_id());
            ids.extend(team.references());
            for policy in team.policies.iter().filter_map(|id| state.policies.get(id)) {
                ids.extend(state.services.referrers(policy.id).map(|service| service.id.object_id()));
                for target in policy.references() {
                    ids.insert(target);
                    ids.extend(state.team_responders(target.into()).map(|user| user.object_id()));
                }
            }
        }
        let schedules = ids.iter().filter_map(|id| state.schedules.get(&ScheduleId::from(*id)));
        let scheduled_users = Vec::from_iter(schedules.flat_map(|schedule| schedule.references()));
        ids.extend(scheduled_users);
        let calendars = ids.iter().flat_map(|id| state.calendars.referrers(*id));
        let calendars = Vec::from_iter(calendars.map(|calendar| calendar.id.object_id()));
        ids.extend(calendars);
        Ok(Self(Some(ids)))
    }

    /// Whether to report a finding. Findings about the account, such as its last resort, affect every team.
    pub(super) fn includes(&self, kind: &str, subject: Option<&Reference>) -> bool {
        let Some(ids) = &self.0 else { return true };
        let id = subject.and_then(|subject| subject.id.parse::<ObjectId>().ok());
        kind.starts_with("last_resort") || id.is_none_or(|id| ids.contains(&id))
    }

    /// Counts the table's objects that are in scope.
    pub(super) fn count<T: Object>(&self, table: &Table<T>) -> usize {
        match &self.0 {
            Some(ids) => ids.iter().filter(|id| table.contains_key(&T::Id::from(**id))).count(),
            None => table.len(),
        }
    }
}
