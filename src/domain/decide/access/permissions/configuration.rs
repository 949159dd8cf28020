//! Permissions for configuration changes, found by comparing two states.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;

use super::{check_incident, require, shifts};
use crate::access::Access::{self, Administer, Configure};
use crate::command::Rejection;
use crate::event::rule::RuleScope;
use crate::id::{CalendarId, MaintenanceWindowId, ObjectId, PolicyId, ServiceId, TeamId};
use crate::map_diff::changed_keys;
use crate::object::tag::Tag;
use crate::query::access::authorization::{Denial, Principal, authorize};
use crate::query::global_scope::rules_from_first_change;
use crate::query::ownership::Teams;
use crate::service::Service;
use crate::service::business_service::BusinessService;
use crate::service::maintenance::MaintenanceWindow;
use crate::state::State;
use crate::state::tables::InState;
use crate::user::team::TeamRole;

/// Checks that the principal may turn the `old` configuration into the `new` one.
///
/// # Errors
/// Returns a denial for the first change that is not allowed.
pub fn authorize_configuration(
    old: &State,
    new: &State,
    principal: Principal,
    now: Timestamp,
) -> Result<(), Rejection> {
    if principal.is_admin() {
        return Ok(());
    }
    let change = Comparison { old, new, principal, now };
    change.check_admin_settings()?;
    if !old.has_protected_teams() {
        return Ok(());
    }
    for (kind, id) in new.changed_objects(old) {
        change.check_object(kind, id)?;
    }
    changed_keys(&old.rules, &new.rules).try_for_each(|scope| change.check_rules(scope))
}

struct Comparison<'a> {
    old: &'a State,
    new: &'a State,
    principal: Principal,
    now: Timestamp,
}

impl Comparison<'_> {
    /// Memberships are those before the change, so that joining a team cannot authorize the same command.
    fn require(&self, needed: Access, teams: &Teams, action: &str) -> Result<(), Rejection> {
        require(self.old, self.principal, action, |caller| authorize(self.old, caller, needed, teams))
    }

    fn check_admin_settings(&self) -> Result<(), Rejection> {
        for id in changed_keys(&self.old.teams, &self.new.teams) {
            let default_role =
                |state: &State| state.teams.get(&id).map_or(TeamRole::Manager, |team| team.default_role);
            if default_role(self.old) != default_role(self.new) {
                let verb = if self.new.teams.contains_key(&id) {
                    "change the default role of"
                } else {
                    "delete the protected"
                };
                self.require(Administer, &Teams::new(), &self.action(verb, Kind::Team, id.object_id()))?;
            }
        }
        let [old_rules, new_rules] = [self.old, self.new]
            .map(|state| state.global_rules().iter().filter(|rule| rule.include_protected_teams));
        if !old_rules.eq(new_rules) {
            self.require(Administer, &Teams::new(), "change a rule that includes protected teams")?;
        }
        for id in changed_keys(&self.old.windows, &self.new.windows) {
            let mut versions = [self.old, self.new].into_iter().filter_map(|state| state.windows.get(&id));
            if versions.any(|window| window.include_protected_teams && !window.is_past(self.now)) {
                self.require(Administer, &Teams::new(), "change maintenance that includes protected teams")?;
            }
        }
        Ok(())
    }

    fn check_object(&self, kind: Kind, id: ObjectId) -> Result<(), Rejection> {
        if self.only_lost_deleted_objects(kind, id) {
            return Ok(());
        }
        match kind {
            Kind::Team => self.check_team(id.into()),
            Kind::Window => self.check_window(id.into()),
            Kind::Calendar => self.check_calendar(id.into()),
            Kind::Policy => self.check_owners(kind, id).and_then(|()| self.check_targets(id.into())),
            Kind::Service => self.check_owners(kind, id).and_then(|()| self.check_deletion(id.into())),
            Kind::Schedule
            | Kind::TeamChannel
            | Kind::Heartbeat
            | Kind::Forward
            | Kind::Webhook
            | Kind::BusinessService
            | Kind::Tag => self.check_owners(kind, id),
            // Team roles give no access to the routes that change these.
            Kind::User | Kind::Feed | Kind::Token | Kind::EventRule | Kind::Priority => Ok(()),
        }
    }

    /// Checks both the old and the new owners, which differ if the object moves between teams.
    fn check_owners(&self, kind: Kind, id: ObjectId) -> Result<(), Rejection> {
        let existed = self.old.object(kind, id).is_some();
        let exists = self.new.object(kind, id).is_some();
        if !exists {
            return self.check_existing("delete", kind, id);
        }
        let teams = self.new.affected_teams(kind, id);
        let can_name_team =
            teams.is_empty() && matches!(kind, Kind::Schedule | Kind::Policy | Kind::TeamChannel);
        let (verb, hint) = match (existed, can_name_team) {
            _ if self.authorize_existing(self.principal, kind, id).is_err() => ("change", ""),
            (true, true) => ("move", " out of its team"),
            (true, false) => ("move", ""),
            (false, true) => ("create", " without `--team`"),
            (false, false) => ("create", ""),
        };
        require(self.old, self.principal, &(self.action(verb, kind, id) + hint), |caller| {
            self.authorize_existing(caller, kind, id)?;
            authorize(self.old, caller, Configure, &teams)
        })
    }

    fn check_existing(&self, verb: &str, kind: Kind, id: ObjectId) -> Result<(), Rejection> {
        require(self.old, self.principal, &self.action(verb, kind, id), |caller| {
            self.authorize_existing(caller, kind, id)
        })
    }

    fn authorize_existing(&self, caller: Principal, kind: Kind, id: ObjectId) -> Result<(), Denial> {
        if self.old.object(kind, id).is_none() {
            return Ok(());
        }
        // Using another team's object gives a protected team a veto, but no permission to change it.
        authorize(self.old, caller, Configure, &self.old.owners(kind, id))?;
        authorize(self.old, caller, Configure, &self.old.affected_teams(kind, id))
    }

    fn check_team(&self, id: TeamId) -> Result<(), Rejection> {
        let old = self.old.teams.get(&id);
        let new = self.new.teams.get(&id);
        // Moves come first, because their denials name people whom both teams allow.
        for policy in added_or_removed(old.map(|team| &*team.policies), new.map(|team| &*team.policies)) {
            self.check_owners(Kind::Policy, policy.object_id())?;
            self.check_targets(policy)?;
        }
        for schedule in added_or_removed(old.map(|team| &*team.schedules), new.map(|team| &*team.schedules)) {
            self.check_owners(Kind::Schedule, schedule.object_id())?;
        }
        let verb = if old.is_some() { "change" } else { "create" };
        self.require(Configure, &Teams::from([id]), &self.action(verb, Kind::Team, id.object_id()))?;
        if old.zip(new).is_some_and(|(old, new)| !old.active_members().eq(new.active_members())) {
            // Other teams' policies may page this team.
            self.check_existing("change the members of", Kind::Team, id.object_id())?;
        }
        Ok(())
    }

    /// Whatever a protected team's policy uses becomes protected as well. Only someone who may change it can do that,
    /// or a team could take over another team's schedule just by paging it.
    fn check_targets(&self, id: PolicyId) -> Result<(), Rejection> {
        let Some(policy) = self.new.policies.get(&id) else { return Ok(()) };
        let protecting = self.new.protected(self.new.policy_teams(id));
        for (kind, target) in policy.dependencies() {
            if !protecting.is_subset(&self.old.affected_teams(kind, target)) {
                self.check_existing("make a protected team depend on", kind, target)?;
            }
        }
        Ok(())
    }

    /// Deleting a service resolves its incidents, including those that were reassigned to another team.
    fn check_deletion(&self, id: ServiceId) -> Result<(), Rejection> {
        if self.new.services.contains_key(&id) {
            return Ok(());
        }
        let mut open =
            self.old.incidents.values().filter(|incident| incident.service == id && incident.is_open());
        open.try_for_each(|incident| check_incident(self.old, self.principal, incident.number))
    }

    fn check_window(&self, id: MaintenanceWindowId) -> Result<(), Rejection> {
        // Past windows hold nothing, and creating a window may evict one.
        if self.old.windows.get(&id).is_some_and(|window| window.is_past(self.now)) {
            return Ok(());
        }
        let old = self.old.windows.get(&id).map(|window| &**window);
        let new = self.new.windows.get(&id).map(|window| &**window);
        if old.iter().chain(&new).any(|window| window.services.is_empty()) {
            self.require(Configure, &Teams::new(), "change maintenance for all services")?;
        }
        let services = match old.zip(new) {
            // A team can take its services out of a shared window without the other teams' permission.
            Some((old, new))
                if *new == (MaintenanceWindow { services: new.services.clone(), ..old.clone() }) =>
            {
                added_or_removed(Some(&*old.services), Some(&*new.services))
            }
            _ => old.iter().chain(&new).flat_map(|window| &window.services).copied().collect(),
        };
        let is_shared = old.is_some_and(|window| window.services.len() > 1);
        for service in services {
            match self.check_existing("change maintenance for", Kind::Service, service.object_id()) {
                Err(denial) if is_shared => {
                    let hint = "to take only your own services out, list the others with `pd maintenance set --service`";
                    return Err(Rejection::Denied { reason: format!("{denial}; {hint}").into() });
                }
                result => result?,
            }
        }
        Ok(())
    }

    fn check_calendar(&self, id: CalendarId) -> Result<(), Rejection> {
        let versions = [self.old, self.new].into_iter().filter_map(|state| state.calendars.get(&id));
        let users: BTreeSet<_> = versions.flat_map(|calendar| &calendar.users).collect();
        users.into_iter().try_for_each(|user| shifts::check_time_off(self.old, self.principal, *user))
    }

    fn check_rules(&self, scope: RuleScope) -> Result<(), Rejection> {
        if let RuleScope::Service(id) = scope {
            return self.check_existing("change the rules of", Kind::Service, id.object_id());
        }
        self.require(Configure, &Teams::new(), "change a global rule")?;
        for rule in rules_from_first_change(self.old, self.new) {
            if let Some(service) = rule.actions.route {
                let verb = format!("change the global rules up to `{}`, which routes events to", rule.name);
                self.check_existing(&verb, Kind::Service, service.object_id())?;
            }
        }
        Ok(())
    }

    /// Whether the object changed only because a deleted object was removed from its dependencies or its tagged
    /// objects. Those references do not affect paging, and must not keep a team from deleting what it owns.
    fn only_lost_deleted_objects(&self, kind: Kind, id: ObjectId) -> bool {
        let exists = |other: &ObjectId| Kind::ALL.iter().any(|kind| self.new.object(*kind, *other).is_some());
        let remaining = |ids: &[ObjectId]| -> Vec<ObjectId> { ids.iter().copied().filter(exists).collect() };
        match kind {
            Kind::Service => self.versions::<Service>(id).is_some_and(|(old, new)| {
                *new == Service { depends_on: remaining(&old.depends_on), ..old.clone() }
            }),
            Kind::BusinessService => self.versions::<BusinessService>(id).is_some_and(|(old, new)| {
                *new == BusinessService { depends_on: remaining(&old.depends_on), ..old.clone() }
            }),
            Kind::Tag => self
                .versions::<Tag>(id)
                .is_some_and(|(old, new)| *new == Tag { entities: remaining(&old.entities), ..old.clone() }),
            _ => false,
        }
    }

    fn versions<T: InState>(&self, id: ObjectId) -> Option<(&T, &T)> {
        let id = T::Id::from(id);
        Some((&**T::table(self.old).get(&id)?, &**T::table(self.new).get(&id)?))
    }

    /// Describes a change, such as "delete service `shop`".
    fn action(&self, verb: &str, kind: Kind, id: ObjectId) -> String {
        let object = self.old.object(kind, id).or_else(|| self.new.object(kind, id));
        format!("{verb} {} `{}`", kind.names().label, object.map(|object| object.name()).unwrap_or_default())
    }
}

fn added_or_removed<T: Ord + Copy>(old: Option<&[T]>, new: Option<&[T]>) -> BTreeSet<T> {
    let [old, new] = [old, new].map(|ids| ids.unwrap_or_default().iter().copied().collect::<BTreeSet<T>>());
    old.symmetric_difference(&new).copied().collect()
}
