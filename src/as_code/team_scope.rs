//! Limits a configuration file to one team's objects.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::text::some_of;
use pd_domain::id::{MaintenanceWindowId, ObjectId};
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_wire::configuration::Configuration;

use super::ConfigContext;
use super::reader::path_of;

/// The kinds of objects that a team's file can contain.
const TEAM_KINDS: [Kind; 8] = [
    Kind::Team,
    Kind::TeamChannel,
    Kind::Schedule,
    Kind::Policy,
    Kind::Service,
    Kind::Heartbeat,
    Kind::Window,
    Kind::Forward,
];
const OWNERS_SHOWN_MAX: usize = 3;

impl ConfigContext<'_> {
    pub(super) fn includes_kind(self, kind: Kind) -> bool {
        self.team.is_none() || TEAM_KINDS.contains(&kind)
    }

    /// Whether an existing object belongs in the file.
    pub(super) fn includes(self, kind: Kind, id: ObjectId) -> bool {
        if let Some(only) = self.only {
            return only.contains(&id);
        }
        let Some(team) = self.team else { return true };
        // A window that also covers other teams' services belongs in no team's file.
        let services = self.state.windows.get(&MaintenanceWindowId::from(id)).map(|window| &window.services);
        self.state.owners(kind, id).contains(&team.id)
            && services
                .into_iter()
                .flatten()
                .all(|service| self.state.service_teams(*service).contains(&team.id))
    }

    /// A team's file prunes neither the team itself nor anything that it shares with another team.
    pub(super) fn may_prune(self, kind: Kind, id: ObjectId) -> bool {
        self.only.is_none()
            && self.team.is_none_or(|team| {
                kind != Kind::Team
                    && self.includes(kind, id)
                    && self.state.affected_teams(kind, id) == Teams::from([team.id])
            })
    }
}

/// Rejects what does not belong in a team's file, and makes the team the owner of new objects that name no owner.
pub(super) fn prepare(cx: ConfigContext<'_>, file: &mut Configuration) -> Result<(), Vec<String>> {
    let Some(team) = cx.team else { return Ok(()) };
    let mut errors = account_sections(file);
    let mut is_new = |kind: Kind, name: &str| {
        let existing = cx.state.table(kind).and_then(|table| table.ids_by_name(name).pop());
        if let Some(id) = existing.filter(|id| !cx.includes(kind, *id)) {
            let owners = describe_owners(cx.state, kind, id);
            errors.push(format!(
                "{}: already exists and belongs to {owners}, not to team `{}`; rename it or remove it from the file",
                path_of(kind, name),
                team.name
            ));
        }
        existing.is_none()
    };
    for schedule in file.schedules.iter_mut().flatten() {
        if is_new(Kind::Schedule, &schedule.name) {
            schedule.teams.get_or_insert_with(|| vec![team.name.to_string()]);
        }
    }
    for policy in file.escalation_policies.iter_mut().flatten() {
        if is_new(Kind::Policy, &policy.name) {
            policy.teams.get_or_insert_with(|| vec![team.name.to_string()]);
        }
    }
    for channel in file.team_channels.iter_mut().flatten() {
        if is_new(Kind::TeamChannel, &channel.name) {
            channel.team.get_or_insert_with(|| team.name.to_string());
        }
    }
    // Check services here as well, because their event rules can change while the service itself does not.
    for service in file.services.iter().flatten() {
        is_new(Kind::Service, &service.name);
    }
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}

fn account_sections(file: &Configuration) -> Vec<String> {
    let sections = [
        (Kind::User, file.users.is_some()),
        (Kind::EventRule, file.event_rules.is_some()),
        (Kind::Webhook, file.webhook_subscriptions.is_some()),
        (Kind::BusinessService, file.business_services.is_some()),
        (Kind::Tag, file.tags.is_some()),
    ];
    let present = sections.into_iter().filter(|(_, is_present)| *is_present);
    let error = |kind: Kind| {
        format!(
            "{}: belongs to the account; move it to a file that an admin applies without --team",
            kind.names().plural
        )
    };
    present.map(|(kind, _)| error(kind)).collect()
}

/// Returns an error for each object that a team's file would change or leave outside the team. `after` must be the
/// state before pruning, because a deletion also removes other objects' references.
pub fn changes_outside_team(before: ConfigContext<'_>, after: &State) -> Vec<String> {
    let Some(team) = before.team else { return Vec::new() };
    let mut errors = Vec::new();
    // Ownership is stored in the team, so a policy or schedule can leave it without changing.
    let policies = team.policies.iter().map(|id| (Kind::Policy, id.object_id()));
    let schedules = team.schedules.iter().map(|id| (Kind::Schedule, id.object_id()));
    let candidates: BTreeSet<_> =
        after.changed_objects(before.state).chain(policies).chain(schedules).collect();
    for (kind, id) in candidates {
        // Creating a window can evict a past one.
        let Some(object) = after.object(kind, id) else { continue };
        let is_outside = |state: &State| {
            state.object(kind, id).is_some() && !ConfigContext { state, ..before }.includes(kind, id)
        };
        let effect = if is_outside(before.state) {
            format!("this affects {}", describe_owners(before.state, kind, id))
        } else if is_outside(after) {
            format!("this would belong to {}", describe_owners(after, kind, id))
        } else {
            continue;
        };
        errors.push(format!(
            "{}: a file for team `{}` can change only what that team owns, but {effect}",
            path_of(kind, object.name()),
            team.name
        ));
    }
    errors
}

fn describe_owners(state: &State, kind: Kind, id: ObjectId) -> String {
    let owners = state.owners(kind, id);
    if owners.is_empty() {
        return "the account".to_owned();
    }
    let names =
        owners.iter().filter_map(|id| state.teams.get(id)).map(|team| format!("team `{}`", team.name));
    some_of(names, OWNERS_SHOWN_MAX)
}
