//! Deletes objects that are no longer in the desired configuration. The whole command is rejected if any of them is
//! in use: a service with open incidents, a schedule with current or future overrides, a team that owns other
//! objects, a heartbeat with an open incident, or an active maintenance window.

use pd_base::text::some_of;

use super::super::object;
use crate::access::actor::Agent;
use crate::command::desired::Deletion;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::on_call::{policy, schedule};
use crate::decide::services::{heartbeat, integration, maintenance, service};
use crate::decide::users::{team, user};
use crate::id::{HeartbeatId, MaintenanceWindowId, ScheduleId, ServiceId, TeamId};
use crate::on_call::policy::{EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::service::Service;
use crate::service::heartbeat::Heartbeat;
use crate::service::maintenance::MaintenanceWindow;
use crate::state::OpenCount;
use crate::user::team::Team;

pub(super) fn delete(draft: &mut Draft, by: Agent, target: Deletion) -> Result<(), Rejection> {
    let result: Result<CommandOutput, Rejection> = match target {
        Deletion::User(id) => user::delete(draft, id),
        Deletion::ContactMethod(id, method) => user::delete_method(draft, id, method),
        Deletion::Team(id) => check_owns_nothing(draft, id).and_then(|()| team::delete(draft, id)),
        Deletion::Schedule(id) => check_no_policy(draft, id)
            .and_then(|()| check_no_override(draft, id))
            .and_then(|()| schedule::delete(draft, id)),
        Deletion::Policy(id) => policy::delete(draft, id),
        Deletion::Service(id) => check_no_incident(draft, id).and_then(|()| service::delete(draft, by, id)),
        Deletion::Integration(id, integration_id) => integration::delete(draft, id, integration_id),
        Deletion::Heartbeat(id) => {
            check_no_heartbeat_incident(draft, id).and_then(|()| heartbeat::delete(draft, by, id))
        }
        Deletion::Object(kind, id) => object::delete(draft, kind, id),
        Deletion::Window(id) => check_not_running(draft, id).and_then(|()| maintenance::delete(draft, id)),
    };
    result.map(|_| ())
}

/// Rejects the deletion of a team that owns policies or schedules. Deleting the team would silently leave them
/// without an owner.
fn check_owns_nothing(draft: &Draft, id: TeamId) -> Result<(), Rejection> {
    let team = check::find::<Team>(draft, id)?;
    let policies = team.policies.iter().filter_map(|policy_id| draft.state.policies.get(policy_id));
    let policies = policies.map(|policy| format!("escalation policy `{}`", policy.name));
    let schedules = team.schedules.iter().filter_map(|schedule_id| draft.state.schedules.get(schedule_id));
    let mut errors = Errors::default();
    for asset in policies.chain(schedules.map(|schedule| format!("schedule `{}`", schedule.name))) {
        errors.add(format!(
            "team `{}` still owns {asset}: change its `teams` to another team first",
            team.name
        ));
    }
    errors.into_in_use()
}

/// Rejects the deletion of a schedule that an escalation policy uses, with an error that names the policies.
/// [`schedule::delete`] has the same check, but its error must not name them.
fn check_no_policy(draft: &Draft, id: ScheduleId) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    for policy in draft.state.policies.referrers(id) {
        let pages = |rule: &EscalationRule| rule.targets.contains(&Target::Schedule(id));
        for (n, _) in policy.rules.iter().enumerate().filter(|(_, rule)| pages(rule)) {
            let name = &policy.name;
            let level = n + 1;
            errors.add(format!(
                "Schedule can't be deleted because escalation policy `{name}` uses it on level {level}"
            ));
        }
    }
    errors.into_in_use()
}

fn check_no_override(draft: &Draft, id: ScheduleId) -> Result<(), Rejection> {
    let schedule = check::find::<Schedule>(draft, id)?;
    ensure_unused(schedule.overrides.iter().all(|entry| entry.end <= draft.now), || {
        format!("schedule `{}` has current or upcoming overrides: delete them first", schedule.name)
    })
}

fn check_no_heartbeat_incident(draft: &Draft, id: HeartbeatId) -> Result<(), Rejection> {
    let heartbeat = check::find::<Heartbeat>(draft, id)?;
    ensure_unused(draft.state.heartbeat_incident(&heartbeat).is_none(), || {
        format!("heartbeat `{}` has an open incident: resolve it first", heartbeat.name)
    })
}

fn check_no_incident(draft: &Draft, id: ServiceId) -> Result<(), Rejection> {
    let service = check::find::<Service>(draft, id)?;
    let open = draft.state.open_counts.get(&id).copied().unwrap_or_default();
    ensure_unused(open == OpenCount::default(), || {
        // Name them, because lists and bulk actions skip held incidents.
        let open =
            draft.state.incidents.values().filter(|incident| incident.service == id && incident.is_open());
        let numbers = some_of(open.map(|incident| format!("#{}", incident.number)), 5);
        format!("service `{}` has open incidents: resolve them first ({numbers})", service.name)
    })
}

fn check_not_running(draft: &Draft, id: MaintenanceWindowId) -> Result<(), Rejection> {
    let window = check::find::<MaintenanceWindow>(draft, id)?;
    ensure_unused(!window.is_running(draft.now), || {
        format!("maintenance window `{}` is in progress: end it first", window.description)
    })
}

fn ensure_unused(unused: bool, error: impl FnOnce() -> String) -> Result<(), Rejection> {
    if unused { Ok(()) } else { Err(Rejection::InUse { errors: vec![error()] }) }
}
