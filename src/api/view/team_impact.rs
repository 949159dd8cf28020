//! Describes how a configuration change affects teams, for dry runs and plans: who gains and loses permissions, and
//! whose alerts a global rule or window can silence.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::event::rule::{Rule, RuleScope};
use pd_domain::id::{MaintenanceWindowId, ObjectId, PolicyId, ScheduleId, ServiceId, TeamId};
use pd_domain::query::access::authorization::Principal;
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_domain::user::team::Team;

const NAMES_MAX: usize = 20;
/// Maximum number of objects whose impact is described. Each description reads all users or all services.
const OBJECTS_MAX: usize = 20;

/// Returns one line per effect.
pub(crate) fn describe(before: &State, after: &State, now: Timestamp) -> Vec<String> {
    let objects = after.changed_objects(before).map(|(kind, id)| match kind {
        Kind::Team => {
            let mut lines = protection(before, after, id.into(), now);
            lines.extend(lost_last_manager(before, after, id.into()));
            lines
        }
        Kind::Policy => newly_shared(before, after, id.into()),
        Kind::Schedule => Vec::from_iter(shared_rotation(before, after, id)),
        Kind::Window => window_scope(after, id.into(), now),
        _ => Vec::new(),
    });
    let new_rules = after.global_rules().iter().filter(|rule| !before.global_rules().contains(rule));
    let mut all =
        objects.chain(new_rules.map(|rule| rule_scope(after, rule))).filter(|lines| !lines.is_empty());
    let mut lines = moved_services(before, after, now);
    lines.extend(all.by_ref().take(OBJECTS_MAX).flatten());
    if all.next().is_some() {
        lines.push("more changes affect teams than can be listed; preview fewer at a time".to_owned());
    }
    lines
}

/// Describes the effects of moving services into or out of a protected team, directly or with their policy.
fn moved_services(before: &State, after: &State, now: Timestamp) -> Vec<String> {
    let mut lines = Vec::new();
    let mut exposed = Vec::new();
    let mut protected = Vec::new();
    for id in services_with_new_owners(before, after) {
        if after.is_protected_service(id) {
            protected.push(id);
        } else if before.is_protected_service(id) {
            exposed.push(id);
        }
    }
    let names = |ids: &[ServiceId]| {
        some_of(ids.iter().filter_map(|id| Some(&after.services.get(id)?.name)), NAMES_MAX)
    };
    if !exposed.is_empty() {
        lines.push(format!("protection ends for {}; any manager can then stop the pages", names(&exposed)));
        lines.extend(side_effects(before, after, &exposed, &names(&exposed), now));
    }
    if !protected.is_empty() {
        lines.extend(side_effects(before, after, &protected, &names(&protected), now));
        lines.extend(inherited_rules(after, &protected));
        lines.extend(incidents_left_behind(after, &protected));
    }
    lines
}

/// Names the services' own rules that affect paging, because the new team did not write them.
fn inherited_rules(state: &State, services: &[ServiceId]) -> Option<String> {
    let mut found = Vec::new();
    for service in services.iter().filter_map(|id| state.services.get(id)) {
        let Some(rules) = state.rules.get(&RuleScope::Service(service.id)) else { continue };
        for rule in rules.iter().filter(|rule| rule.is_active()) {
            if let Some(verb) = paging_effect(rule) {
                found.push(format!("`{}` can {verb} the alerts of {}", rule.name, service.name));
            }
        }
    }
    (!found.is_empty()).then(|| format!("service rules stay in place: {}", some_of(found, NAMES_MAX)))
}

/// `services` must be sorted.
fn incidents_left_behind(state: &State, services: &[ServiceId]) -> Option<String> {
    let left = state.incidents.values().filter(|incident| {
        incident.is_open()
            && services.binary_search(&incident.service).is_ok()
            && state.policy_teams(incident.policy) != state.service_teams(incident.service)
    });
    let numbers = some_of(left.map(|incident| format!("#{}", incident.number)), NAMES_MAX);
    (!numbers.is_empty()).then(|| {
        format!("open incidents keep their policy and team; move {numbers} with `pd assign --policy`")
    })
}

fn services_with_new_owners(before: &State, after: &State) -> BTreeSet<ServiceId> {
    let mut candidates = BTreeSet::new();
    for (kind, id) in after.changed_objects(before) {
        if kind == Kind::Service {
            candidates.insert(ServiceId::from(id));
        }
        for team in [before, after].into_iter().filter_map(|state| state.teams.get(&TeamId::from(id))) {
            let services = team.policies.iter().flat_map(|policy| before.services.referrers(*policy));
            candidates.extend(services.map(|service| service.id));
        }
    }
    candidates.retain(|id| {
        let exists = before.services.contains_key(id) && after.services.contains_key(id);
        exists && before.service_teams(*id) != after.service_teams(*id)
    });
    candidates
}

fn protection(before: &State, after: &State, id: TeamId, now: Timestamp) -> Vec<String> {
    let Some(new) = after.teams.get(&id) else { return Vec::new() };
    let old_role = before.teams.get(&id).map(|old| old.default_role).unwrap_or_default();
    if old_role == new.default_role {
        return Vec::new();
    }
    let old = before.teams.get(&id);
    let mut lines = permission_changes(after, old.map(|old| &**old), new);
    if new.is_protected() != old.is_some_and(|old| old.is_protected()) {
        let services = new.policies.iter().flat_map(|policy| after.services.referrers(*policy));
        let services: Vec<ServiceId> = services.map(|service| service.id).collect();
        lines.extend(side_effects(before, after, &services, "its services", now));
    }
    let mut lines: Vec<_> = lines.iter().map(|line| format!("team {}: {line}", new.name)).collect();
    lines.extend(new.policies.iter().flat_map(|policy| newly_shared(before, after, *policy)));
    lines
}

fn lost_last_manager(before: &State, after: &State, id: TeamId) -> Option<String> {
    let has_manager = |state: &State, team: &Team| {
        team.members.iter().any(|member| {
            let principal = state.users.get(&member.user).map(|user| Principal::of_user(user));
            principal.is_some_and(|principal| {
                principal.access_as(Some(member.role), team.default_role) > Access::Respond
            })
        })
    };
    let new = after.teams.get(&id).filter(|team| team.is_protected())?;
    let is_lost = has_manager(before, before.teams.get(&id)?) && !has_manager(after, new);
    is_lost.then(|| {
        format!("team {}: no manager is left, so only admins can change its configuration", new.name)
    })
}

fn permission_changes(state: &State, old: Option<&Team>, new: &Team) -> Vec<String> {
    let users = state.users.by_name().filter_map(|id| state.users.get(&id));
    let users = users.map(|user| (user.name.to_string(), Principal::of_user(user)));
    // A token that has a lower role than its admin user is not exempt, which is easy to overlook.
    let tokens = state.tokens.values().filter(|token| {
        token.user.and_then(|id| state.users.get(&id)).is_none_or(|user| Principal::of_user(user).is_admin())
    });
    let tokens = tokens.map(|token| (format!("token {}", token.label), Principal::of_token(state, token)));
    let mut changes: BTreeMap<(Access, Access), Vec<String>> = BTreeMap::new();
    for (name, principal) in users.chain(tokens) {
        let from = old.map_or(principal.account, |old| principal.access_in(old));
        let to = principal.access_in(new);
        if from != to {
            changes.entry((from, to)).or_default().push(name);
        }
    }
    if changes.is_empty() {
        return vec!["no one gains or loses permissions".to_owned()];
    }
    let line = |((from, to), names): ((Access, Access), Vec<String>)| {
        let what = match (from.min(to), from.max(to)) {
            (Access::Respond, _) => "change its configuration",
            (_, Access::Respond) => "act on its incidents and shifts",
            _ => "change its configuration or act on its incidents and shifts",
        };
        let verb = if to > from { "gain" } else { "lose" };
        let ending = if names.len() == 1 { "s" } else { "" };
        format!("{} {verb}{ending} permission to {what}", some_of(names, NAMES_MAX))
    };
    changes.into_iter().map(line).collect()
}

/// Lists what starts or stops applying to services that gain or lose protection. `label` names them.
fn side_effects(
    before: &State,
    after: &State,
    services: &[ServiceId],
    label: &str,
    now: Timestamp,
) -> Vec<String> {
    let is_protected = services.iter().all(|id| after.is_protected_service(*id));
    let applies = if is_protected { "no longer applies" } else { "applies again" };
    let mut lines = Vec::new();
    for rule in after.global_rules().iter().filter(|rule| !rule.disabled) {
        if services.iter().any(|id| before.rule_applies_to(rule, *id) != after.rule_applies_to(rule, *id)) {
            lines.push(format!("global rule `{}` {applies} to {label}", rule.name));
        }
    }
    for window in after.windows.values().filter(|window| !window.is_past(now)) {
        if services.iter().any(|id| before.window_covers(window, *id) != after.window_covers(window, *id)) {
            lines.push(format!("maintenance window `{}` {applies} to {label}", window.description));
        } else if is_protected && services.iter().any(|id| after.window_covers(window, *id)) {
            lines.push(format!(
                "maintenance window `{}` still holds the alerts of {label}; see `pd maintenance list`",
                window.description
            ));
        }
    }
    if is_protected && services.iter().any(|id| before.services.contains_key(id)) {
        lines
            .push("routing keys that others have already seen keep working until you rotate them".to_owned());
        let mut opsgenie = after.sharing_keys.iter().filter_map(|id| after.integration(*id));
        if opsgenie.any(|(service, _)| !services.contains(&service.id)) {
            lines.push(format!(
                "other teams' Opsgenie keys can no longer update the alerts or ping the heartbeats of {label}"
            ));
        }
    }
    lines
}

/// Points out other teams' objects that become protected because the policy uses them.
fn newly_shared(before: &State, after: &State, id: PolicyId) -> Vec<String> {
    let protecting = after.protected(after.policy_teams(id));
    let Some(policy) = after.policies.get(&id).filter(|_| !protecting.is_empty()) else { return Vec::new() };
    let line = |kind: Kind, target: ObjectId| {
        let name = after.object(kind, target)?.name();
        let others = after.teams_locked_out(before, id, kind, target);
        (!others.is_empty()).then(|| {
            format!(
                "{} `{name}` is shared with {}; changing it now needs permission in {}",
                kind.names().label,
                team_names(after, &others),
                team_names(after, &protecting)
            )
        })
    };
    policy.dependencies().filter_map(|(kind, target)| line(kind, target)).collect()
}

fn shared_rotation(before: &State, after: &State, id: ObjectId) -> Option<String> {
    let old = before.schedules.get(&ScheduleId::from(id))?;
    let new = after
        .schedules
        .get(&old.id)
        .filter(|new| (&new.layers, &new.time_zone) != (&old.layers, &old.time_zone))?;
    let teams = after.affected_teams(Kind::Schedule, id);
    (teams.len() > 1).then(|| format!("schedule `{}` is shared by {}", new.name, team_names(after, &teams)))
}

fn window_scope(state: &State, id: MaintenanceWindowId, now: Timestamp) -> Vec<String> {
    let window = state.windows.get(&id).filter(|window| window.services.is_empty() && !window.is_past(now));
    let Some(window) = window else { return Vec::new() };
    let subject = format!("maintenance window `{}`", window.description);
    scope(state, &subject, Some("hold"), |service| state.window_covers(window, service))
}

fn rule_scope(state: &State, rule: &Rule) -> Vec<String> {
    if !rule.is_active() {
        return Vec::new();
    }
    scope(state, &format!("global rule `{}`", rule.name), paging_effect(rule), |service| {
        state.rule_applies_to(rule, service)
    })
}

/// Returns what the rule does to an alert, if that can change who is paged or when.
fn paging_effect(rule: &Rule) -> Option<&'static str> {
    let actions = &rule.actions;
    let effects = [
        (actions.drop, "drop"),
        (actions.suppress, "suppress"),
        (actions.pause.is_some(), "delay"),
        (actions.route.is_some(), "reroute"),
        (actions.severity.is_some() || !actions.set.is_empty(), "rewrite"),
    ];
    effects.into_iter().find(|(is_set, _)| *is_set).map(|(_, verb)| verb)
}

fn scope(
    state: &State,
    subject: &str,
    verb: Option<&str>,
    applies_to: impl Fn(ServiceId) -> bool,
) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(verb) = verb
        && let Some(services) = team_services(state, &applies_to)
    {
        lines.push(format!("{subject} can {verb} the alerts of {services}"));
    }
    let exempt = state.services.keys().filter(|service| !applies_to(**service));
    let exempt = state.protected(exempt.flat_map(|service| state.service_teams(*service)).collect());
    if !exempt.is_empty() {
        lines.push(format!(
            "{subject} skips the services of protected {}; an admin can add --include-protected-teams",
            team_names(state, &exempt)
        ));
    }
    lines
}

/// Lists the selected services with their teams, such as `checkout (team payments)`. Returns `None` unless the account
/// has several teams and one of them owns a selected service.
pub(crate) fn team_services(state: &State, is_selected: impl Fn(ServiceId) -> bool) -> Option<String> {
    let mut owned = Vec::new();
    let mut unowned = Vec::new();
    for service in
        state.services.by_name().filter(|id| is_selected(*id)).filter_map(|id| state.services.get(&id))
    {
        let teams = state.service_teams(service.id);
        if teams.is_empty() {
            unowned.push(service.name.to_string());
        } else {
            owned.push(format!("{} ({})", service.name, team_names(state, &teams)));
        }
    }
    (state.teams.len() > 1 && !owned.is_empty()).then(|| some_of(owned.iter().chain(&unowned), NAMES_MAX))
}

fn team_names(state: &State, teams: &Teams) -> String {
    let label = if teams.len() == 1 { "team" } else { "teams" };
    format!(
        "{label} {}",
        some_of(teams.iter().filter_map(|id| state.teams.get(id)).map(|team| &team.name), NAMES_MAX)
    )
}
