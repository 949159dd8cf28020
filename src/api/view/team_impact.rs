//! Describes how a configuration change affects teams, for dry runs and plans: who gains and loses permissions, and
//! whose alerts a global rule or window can silence.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::event::rule::Rule;
use pd_domain::id::{MaintenanceWindowId, ObjectId, PolicyId, ScheduleId, ServiceId, TeamId};
use pd_domain::object::Object;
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
        Kind::Team => protection(before, after, id.into(), now),
        Kind::Policy => newly_shared(before, after, id.into()),
        Kind::Schedule => Vec::from_iter(shared_rotation(before, after, id)),
        Kind::Window => window_scope(after, id.into(), now),
        _ => Vec::new(),
    });
    let new_rules = after.global_rules().iter().filter(|rule| !before.global_rules().contains(rule));
    let mut all =
        objects.chain(new_rules.map(|rule| rule_scope(after, rule))).filter(|lines| !lines.is_empty());
    let mut lines = Vec::from_iter(lost_protection(before, after));
    lines.extend(all.by_ref().take(OBJECTS_MAX).flatten());
    if all.next().is_some() {
        lines.push("more changes affect teams than can be listed; preview fewer at a time".to_owned());
    }
    lines
}

/// Names the services that leave a protected team, directly or with their policy, and that no other team protects.
fn lost_protection(before: &State, after: &State) -> Option<String> {
    let mut candidates = BTreeSet::new();
    for (kind, id) in after.changed_objects(before) {
        if kind == Kind::Service {
            candidates.insert(ServiceId::from(id));
        } else if let Some(team) = before.teams.get(&TeamId::from(id)) {
            let services = team.policies.iter().flat_map(|policy| before.services.referrers(*policy));
            candidates.extend(services.map(|service| service.id));
        }
    }
    candidates.retain(|id| before.is_protected_service(*id) && !after.is_protected_service(*id));
    let names = some_of(candidates.iter().filter_map(|id| Some(&after.services.get(id)?.name)), NAMES_MAX);
    (!names.is_empty()).then(|| format!("protection ends for {names}; any manager can then stop the pages"))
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
        lines.extend(side_effects(before, after, new, now));
    }
    let mut lines: Vec<_> = lines.iter().map(|line| format!("team {}: {line}", new.name)).collect();
    lines.extend(new.policies.iter().flat_map(|policy| newly_shared(before, after, *policy)));
    lines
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

/// Lists what starts or stops applying to the team's services.
fn side_effects(before: &State, after: &State, team: &Team, now: Timestamp) -> Vec<String> {
    let services = team.policies.iter().flat_map(|policy| after.services.referrers(*policy));
    let services: Vec<ServiceId> = services.map(|service| service.id).collect();
    let applies = if team.is_protected() { "no longer applies" } else { "applies again" };
    let mut lines = Vec::new();
    for rule in after.global_rules().iter().filter(|rule| !rule.disabled) {
        if services.iter().any(|id| before.rule_applies_to(rule, *id) != after.rule_applies_to(rule, *id)) {
            lines.push(format!("global rule `{}` {applies} to its services", rule.name));
        }
    }
    for window in after.windows.values().filter(|window| !window.is_past(now)) {
        if services.iter().any(|id| before.window_covers(window, *id) != after.window_covers(window, *id)) {
            lines.push(format!("maintenance window `{}` {applies} to its services", window.description));
        } else if team.is_protected() && services.iter().any(|id| after.window_covers(window, *id)) {
            lines.push(format!(
                "maintenance window `{}` still holds its alerts; see `pd maintenance list`",
                window.description
            ));
        }
    }
    if team.is_protected() && services.iter().any(|id| before.services.contains_key(id)) {
        lines
            .push("routing keys that others have already seen keep working until you rotate them".to_owned());
        let mut opsgenie = after.sharing_keys.iter().filter_map(|id| after.integration(*id));
        if opsgenie.any(|(service, _)| !services.contains(&service.id)) {
            lines.push(
                "other teams' Opsgenie keys can no longer update its alerts or ping its heartbeats"
                    .to_owned(),
            );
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
        let was_protected = protecting.is_subset(&before.protected(before.affected_teams(kind, target)));
        let others = &after.affected_teams(kind, target) - &protecting;
        (!was_protected && !others.is_empty()).then(|| {
            format!(
                "{} `{name}` is shared with {}; changing it now needs permission in {}",
                kind.names().label,
                team_names(after, &others),
                team_names(after, &protecting)
            )
        })
    };
    let mut lines = Vec::new();
    for target in policy.references() {
        lines.extend(
            [Kind::Schedule, Kind::TeamChannel, Kind::Team].iter().find_map(|kind| line(*kind, target)),
        );
    }
    lines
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
            "{subject} does not apply to protected {}; an admin can add --include-protected-teams",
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
