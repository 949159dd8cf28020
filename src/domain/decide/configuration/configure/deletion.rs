//! Deletes objects that are no longer desired. Rejects the whole command if one of them is in use: a service with open
//! incidents, a schedule with current or future overrides, a team that owns something, a heartbeat with an open
//! incident, or a running window.

use super::super::object;
use crate::access::actor::Agent;
use crate::command::desired::Deletion;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::on_call::{policy, schedule};
use crate::decide::services::{heartbeat, integration, maintenance, service};
use crate::decide::users::{team, user};
use crate::event::DedupKey;
use crate::id::{HeartbeatId, MaintenanceWindowId, ScheduleId, ServiceId, TeamId};
use crate::on_call::policy::{EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::service::Service;
use crate::service::heartbeat::Heartbeat;
use crate::service::maintenance::MaintenanceWindow;
use crate::state::OpenCount;
use crate::user::team::Team;

pub(super) fn delete(draft: &mut Draft, by: Agent, gone: Deletion) -> Result<(), Rejection> {
    let done: Result<CommandOutput, Rejection> = match gone {
        Deletion::User(id) => user::delete(draft, id),
        Deletion::ContactMethod(id, method) => user::delete_method(draft, id, method),
        Deletion::Team(id) => check_owns_nothing(draft, id).and_then(|()| team::delete(draft, id)),
        Deletion::Schedule(id) => check_no_policy(draft, id)
            .and_then(|()| check_no_override(draft, id))
            .and_then(|()| schedule::delete(draft, id)),
        Deletion::Policy(id) => policy::delete(draft, id),
        Deletion::Service(id) => check_no_incident(draft, id).and_then(|()| service::delete(draft, by, id)),
        Deletion::Integration(id, it) => integration::delete(draft, id, it),
        Deletion::Heartbeat(id) => {
            check_no_heartbeat_incident(draft, id).and_then(|()| heartbeat::delete(draft, by, id))
        }
        Deletion::Object(kind, id) => object::delete(draft, kind, id),
        Deletion::Window(id) => check_not_running(draft, id).and_then(|()| maintenance::delete(draft, id)),
    };
    done.map(|_| ())
}

/// Otherwise its policies and schedules would lose their owner without notice.
fn check_owns_nothing(draft: &Draft, id: TeamId) -> Result<(), Rejection> {
    let known = check::find::<Team>(draft, id)?;
    let policies = known.policies.iter().filter_map(|it| draft.state.policies.get(it));
    let policies = policies.map(|it| format!("escalation policy `{}`", it.name));
    let schedules = known.schedules.iter().filter_map(|it| draft.state.schedules.get(it));
    let mut errors = Errors::default();
    for what in policies.chain(schedules.map(|it| format!("schedule `{}`", it.name))) {
        errors.add(format!(
            "team `{}` still owns {what}: change its `teams` to another team first",
            known.name
        ));
    }
    errors.into_in_use()
}

/// Like the check in [`schedule::delete`], but with the policies' names, which that text must not contain.
fn check_no_policy(draft: &Draft, id: ScheduleId) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    for policy in draft.state.policies.referrers(id) {
        let pages = |rule: &EscalationRule| rule.targets.contains(&Target::Schedule(id));
        for (n, _) in policy.rules.iter().enumerate().filter(|(_, rule)| pages(rule)) {
            let (name, level) = (&policy.name, n + 1);
            errors.add(format!(
                "Schedule can't be deleted because escalation policy `{name}` uses it on level {level}"
            ));
        }
    }
    errors.into_in_use()
}

fn check_no_override(draft: &Draft, id: ScheduleId) -> Result<(), Rejection> {
    let known = check::find::<Schedule>(draft, id)?;
    ensure_unused(known.overrides.iter().all(|it| it.end <= draft.now), || {
        format!("schedule `{}` has current or upcoming overrides: delete them first", known.name)
    })
}

fn check_no_heartbeat_incident(draft: &Draft, id: HeartbeatId) -> Result<(), Rejection> {
    let known = check::find::<Heartbeat>(draft, id)?;
    let open = draft.state.open_keys.get(&(known.service, DedupKey::for_heartbeat(id)));
    ensure_unused(open.is_none(), || {
        format!("heartbeat `{}` has an open incident: resolve it first", known.name)
    })
}

fn check_no_incident(draft: &Draft, id: ServiceId) -> Result<(), Rejection> {
    let known = check::find::<Service>(draft, id)?;
    let open = draft.state.open_counts.get(&id).copied().unwrap_or_default();
    ensure_unused(open == OpenCount::default(), || {
        format!("service `{}` has open incidents: resolve them first", known.name)
    })
}

fn check_not_running(draft: &Draft, id: MaintenanceWindowId) -> Result<(), Rejection> {
    let known = check::find::<MaintenanceWindow>(draft, id)?;
    ensure_unused(!known.is_running(draft.now), || {
        format!("maintenance window `{}` is in progress: end it first", known.description)
    })
}

fn ensure_unused(unused: bool, error: impl FnOnce() -> String) -> Result<(), Rejection> {
    if unused { Ok(()) } else { Err(Rejection::InUse { errors: vec![error()] }) }
}
