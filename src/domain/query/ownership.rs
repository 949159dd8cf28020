//! Finds the teams that own an object, and the teams whose pages depend on it.

use std::collections::BTreeSet;

use pd_base::kind::Kind;

use crate::access::Access;
use crate::id::{
    CalendarId, HeartbeatId, IncidentNumber, MaintenanceWindowId, ObjectId, PolicyId, ServiceId, TeamId,
    UserId,
};
use crate::incident::Incident;
use crate::query::access::authorization::{Principal, authorize};
use crate::service::Service;
use crate::state::State;
use crate::system::config_source::ConfigItem;
use crate::user::team::Team;

pub type Teams = BTreeSet<TeamId>;

impl State {
    /// Returns the teams that an object belongs to. A schedule or channel that no team has claimed belongs to the
    /// teams that use it.
    pub fn owners(&self, kind: Kind, id: ObjectId) -> Teams {
        let declared = match kind {
            Kind::Team => self.teams.get(&TeamId::from(id)).map(|team| Teams::from([team.id])),
            Kind::Policy | Kind::Schedule => Some(self.teams.referrers(id).map(|team| team.id).collect()),
            Kind::Service => Some(self.service_teams(id.into())),
            Kind::TeamChannel => self.team_channels.get(&id).map(|channel| Teams::from_iter(channel.team)),
            Kind::Forward => self.forwards.get(&id).map(|forward| self.service_teams(forward.service)),
            Kind::Heartbeat => self
                .heartbeats
                .get(&HeartbeatId::from(id))
                .map(|heartbeat| self.service_teams(heartbeat.service)),
            Kind::Window => self.windows.get(&MaintenanceWindowId::from(id)).map(|window| {
                window.services.iter().flat_map(|service| self.service_teams(*service)).collect()
            }),
            Kind::User
            | Kind::EventRule
            | Kind::Webhook
            | Kind::BusinessService
            | Kind::Tag
            | Kind::Calendar
            | Kind::Feed
            | Kind::Token
            | Kind::Priority => None,
        };
        match declared {
            Some(teams) if teams.is_empty() => self.dependent_teams(kind, id),
            teams => teams.unwrap_or_default(),
        }
    }

    /// Returns the teams that a change to the object affects: its owners, and the teams that use it.
    pub fn affected_teams(&self, kind: Kind, id: ObjectId) -> Teams {
        let mut teams = self.owners(kind, id);
        teams.extend(self.dependent_teams(kind, id));
        teams
    }

    /// Whether the principal may change an existing item. Each change is still authorized by its effects.
    pub fn may_configure(&self, principal: Principal, item: ConfigItem) -> bool {
        let allows = |teams: Teams| authorize(self, principal, Access::Configure, &teams).is_ok();
        match item {
            ConfigItem::Object(kind, id) => {
                allows(self.owners(kind, id)) && allows(self.affected_teams(kind, id))
            }
            ConfigItem::GlobalRules => allows(Teams::new()),
        }
    }

    fn dependent_teams(&self, kind: Kind, id: ObjectId) -> Teams {
        let mut teams: Teams =
            self.policies.referrers(id).flat_map(|policy| self.policy_teams(policy.id)).collect();
        if kind == Kind::TeamChannel
            && let Some(channel) = self.team_channels.get(&id)
        {
            for schedule in channel.handoffs.iter().chain(channel.on_call_schedules()) {
                teams.extend(self.owners(Kind::Schedule, schedule.object_id()));
            }
        }
        if kind == Kind::Calendar
            && let Some(calendar) = self.calendars.get(&CalendarId::from(id))
        {
            teams.extend(calendar.users.iter().flat_map(|user| self.teams_paging(*user)));
        }
        teams
    }

    pub fn policy_teams(&self, policy: PolicyId) -> Teams {
        self.teams.referrers(policy).map(|team| team.id).collect()
    }

    pub fn service_teams(&self, service: ServiceId) -> Teams {
        let service = self.services.get(&service);
        service.map(|service| self.policy_teams(service.escalation_policy)).unwrap_or_default()
    }

    /// Returns the teams that have the user in a schedule or on an escalation level.
    pub(crate) fn teams_paging(&self, user: UserId) -> Teams {
        let mut teams = Teams::new();
        for schedule in self.schedules.referrers(user) {
            teams.extend(self.affected_teams(Kind::Schedule, schedule.id.object_id()));
        }
        for (policy, _) in self.permanent_levels(user) {
            teams.extend(self.policy_teams(policy.id));
        }
        teams
    }

    /// Returns the other teams whose control of this object has been limited since `before`, because it is now used
    /// by a protected team's `policy`.
    pub fn teams_locked_out(&self, before: &Self, policy: PolicyId, kind: Kind, id: ObjectId) -> Teams {
        let protecting = self.protected(self.policy_teams(policy));
        if protecting.is_empty() || protecting.is_subset(&before.protected(before.affected_teams(kind, id))) {
            return Teams::new();
        }
        &self.affected_teams(kind, id) - &protecting
    }

    pub fn has_protected_teams(&self) -> bool {
        self.teams.values().any(|team| team.is_protected())
    }

    /// Keeps only the protected teams.
    pub fn protected(&self, mut teams: Teams) -> Teams {
        teams.retain(|id| self.teams.get(id).is_some_and(|team| team.is_protected()));
        teams
    }

    pub fn is_protected_service(&self, service: ServiceId) -> bool {
        self.services.get(&service).is_some_and(|service| {
            self.teams.referrers(service.escalation_policy).any(|team| team.is_protected())
        })
    }

    /// Whether a protected team's incident is on a service that others manage, or was merged into an incident there.
    pub(crate) fn has_foreign_service(&self, incident: &Incident) -> bool {
        let service = self.services.get(&incident.service);
        service.is_some_and(|service| {
            let teams = incident.scopes().flat_map(|(_, policy)| self.policy_teams(policy)).collect();
            !self.is_trusted_by(service.escalation_policy, &teams)
        })
    }

    /// Whether the service's new alerts may go to this incident. Non-members who may act on one incident must not
    /// thereby silence every alert of a protected team that joins it.
    pub(crate) fn may_receive_alerts(&self, number: IncidentNumber, service: &Service) -> bool {
        let Some(incident) = self.incidents.get(&number) else { return false };
        let mut teams = self.teams.referrers(service.escalation_policy);
        teams.all(|team| !team.is_protected() || is_handled_by(self, team, incident))
    }

    /// Whether whoever may edit `policy` may also influence these teams, because every protected one owns it.
    pub(crate) fn is_trusted_by(&self, policy: PolicyId, teams: &Teams) -> bool {
        let mut teams = teams.iter().filter_map(|id| self.teams.get(id));
        teams.all(|team| !team.is_protected() || team.policies.contains(&policy))
    }
}

/// Whether the incident follows the team's policy, and only its members or those on call for it have handled it.
///
/// This deliberately ignores what an outsider did and whether it still has an effect. Their snooze can resume, and
/// their merge can put alerts under a member's snooze. The worst result of a false alarm is one more incident.
fn is_handled_by(state: &State, team: &Team, incident: &Incident) -> bool {
    let (assignments, by_hand) = match &incident.escalation.before_resolve {
        Some(snoozed) if !incident.is_open() => (&snoozed.assignments, snoozed.by_hand),
        _ => (&incident.assignments, incident.escalation.by_hand),
    };
    let assignees = || assignments.iter().map(|assignment| assignment.user);
    let is_member = |user| team.role_of(user).is_some();
    let is_on_call = |user| !by_hand && assignees().any(|assignee| assignee == user);
    let may_respond = |id| {
        state.users.get(&id).is_some_and(|user| Principal::of_user(user).access_in(team) >= Access::Respond)
    };
    // Acknowledgments from before format 8 are not in `handled_by`.
    let acknowledgers =
        incident.acknowledgements.iter().filter_map(|acknowledgement| acknowledgement.by.user());
    let mut handlers = incident.handled_by.iter().copied().chain(acknowledgers);
    team.policies.contains(&incident.policy)
        && (!by_hand || assignees().any(is_member))
        && handlers.all(|user| is_member(user) || is_on_call(user) || may_respond(user))
}
