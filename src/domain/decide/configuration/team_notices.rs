//! Notifies a team when a non-member changes something that affects its pages.

use std::collections::BTreeMap;

use pd_base::kind::Kind;

use super::audit::teams_locked_out_by;
use crate::access::actor::Actor;
use crate::command::{Command, Operation};
use crate::decide::draft::Draft;
use crate::decide::paging::page;
use crate::id::{CalendarId, MaintenanceWindowId, ObjectId, ServiceId, TeamId, UserId};
use crate::notification::notice::{Notice, OutsideChange};
use crate::query::access::authorization::Principal;
use crate::query::global_scope::rules_from_first_change;
use crate::query::ownership::Teams;
use crate::state::State;
use crate::system::audit::{AuditAction, Change, Field};
use crate::user::team::{Team, TeamRole};

/// Maximum number of people, and of channels, that are notified in each team.
const RECIPIENTS_MAX: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Addressee {
    User(UserId),
    Channel(ObjectId),
}

/// Sends the notices for a command whose audit records have been emitted.
pub(crate) fn notify(draft: &mut Draft, before: &State, command: &Command) {
    let author = Principal::of_actor(before, command.actor);
    let is_own_time_off =
        matches!(command.operation, Operation::GoAway { user, .. } if Some(user) == author.user);
    // An import sends a command for each override, and the people on those shifts already know about them.
    let is_import = author.is_admin() && matches!(command.operation, Operation::ImportOverride { .. });
    if command.actor == Actor::SERVER || is_own_time_off || is_import {
        return;
    }
    let mut notices = Vec::new();
    for (id, changes) in changes_by_team(before, &draft.state, author) {
        // Use the earlier members, so that joining a team or removing its managers does not go unnoticed.
        let Some(team) = before.teams.get(&id).filter(|team| author.role_in(team).is_none()) else {
            continue;
        };
        let notice = Notice::TeamAffected(OutsideChange {
            team: id,
            record: changes[0].number,
            more: u16::try_from(changes.len() - 1).unwrap_or(u16::MAX),
        });
        let ranked = addressees(before, team).into_iter().enumerate();
        notices.extend(ranked.map(|(rank, addressee)| (rank, addressee, notice)));
    }
    // If there are too many notices, every team's first manager comes before any team's second.
    notices.sort();
    for (_, addressee, notice) in notices.into_iter().take(page::NOTICES_MAX) {
        match addressee {
            Addressee::User(user) => page::notify(draft, user, notice),
            Addressee::Channel(id) => {
                if let Some(channel) = draft.state.team_channels.get(&id).cloned() {
                    page::notify_team(draft, &channel, notice);
                }
            }
        }
    }
}

/// Groups the new audit records that affect paging by team. No list is empty.
fn changes_by_team<'a>(old: &State, new: &'a State, author: Principal) -> BTreeMap<TeamId, Vec<&'a Change>> {
    let mut by_team: BTreeMap<TeamId, Vec<&Change>> = BTreeMap::new();
    for change in (old.audit_total + 1..=new.audit_total).filter_map(|number| new.audit.get(number)) {
        // Even a new policy matters to a team that can no longer change what the policy uses.
        let mut teams = change.object.map(|id| teams_locked_out_by(old, new, id)).unwrap_or_default();
        if affects_paging(change)
            && !only_adds_objects(old, new, change)
            && !is_own_calendar(old, new, change, author)
        {
            teams.extend(&change.teams);
            if change.is_global {
                teams.extend(teams_in_global_scope(old, new, change));
            }
        }
        for team in teams {
            by_team.entry(team).or_default().push(change);
        }
    }
    by_team
}

fn affects_paging(change: &Change) -> bool {
    match change.action {
        // Other new objects have no effect on existing pages until something is changed to use them.
        AuditAction::Create => {
            [Kind::Window, Kind::EventRule, Kind::Calendar].iter().any(|kind| change.is_about(*kind))
        }
        AuditAction::Update => {
            change.fields.iter().any(|field| !matches!(&*field.name, "description" | "depends_on" | "parent"))
        }
        AuditAction::Delete => true,
    }
}

/// Whether the change only adds new policies or schedules to a team, or integrations to a service.
fn only_adds_objects(old: &State, new: &State, change: &Change) -> bool {
    let is_list = |field: &Field| matches!(&*field.name, "policies" | "schedules" | "integrations");
    let Some(id) = change.object.filter(|_| change.fields.iter().all(is_list)) else { return false };
    if let [Some(before), Some(after)] = [old, new].map(|state| state.teams.get(&TeamId::from(id))) {
        return after.policies.iter().filter(|id| old.policies.contains_key(*id)).eq(&before.policies)
            && after.schedules.iter().filter(|id| old.schedules.contains_key(*id)).eq(&before.schedules);
    }
    let versions = [old, new].map(|state| state.services.get(&ServiceId::from(id)));
    matches!(versions, [Some(old), Some(new)] if new.integrations.starts_with(&old.integrations))
}

fn is_own_calendar(old: &State, new: &State, change: &Change, author: Principal) -> bool {
    let Some(id) = change.object.filter(|_| change.is_about(Kind::Calendar)) else { return false };
    let mut versions = [old, new].into_iter().filter_map(|state| state.calendars.get(&CalendarId::from(id)));
    versions.all(|calendar| calendar.users == author.user.as_slice())
}

/// Returns the teams whose services a changed global window or rule applies to, or routes events to.
fn teams_in_global_scope(old: &State, new: &State, change: &Change) -> Teams {
    let services = new.services.keys().copied();
    let reached: Vec<_> = if let Some(id) = change.object.map(MaintenanceWindowId::from) {
        let versions: Vec<_> = [old, new].into_iter().filter_map(|state| state.windows.get(&id)).collect();
        services.filter(|service| versions.iter().any(|window| new.window_covers(window, *service))).collect()
    } else {
        let mut rules: Vec<_> = rules_from_first_change(old, new).collect();
        rules.retain(|rule| rule.is_active());
        services.filter(|service| rules.iter().any(|rule| new.rule_applies_to(rule, *service))).collect()
    };
    reached.into_iter().flat_map(|service| new.service_teams(service)).collect()
}

/// Returns the team's managers, or its responders if it has no managers, followed by its channels.
fn addressees(state: &State, team: &Team) -> Vec<Addressee> {
    let managers = team.members.iter().filter(|member| member.role == TeamRole::Manager);
    let mut users: Vec<UserId> = managers.map(|member| member.user).collect();
    if users.is_empty() {
        users.extend(team.active_members());
    }
    let users = users.into_iter().map(Addressee::User).take(RECIPIENTS_MAX);
    let channels = state.team_channels.referrers(team.id).map(|channel| Addressee::Channel(channel.id));
    users.chain(channels.take(RECIPIENTS_MAX)).collect()
}
