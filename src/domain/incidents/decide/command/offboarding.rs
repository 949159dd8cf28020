//! Hands the duties of a user over, and deletes the user.

use super::check::{self, Errors};
use super::{incident, overrides, rotation, user};
use crate::command::{CommandOutput, Rejection};
use crate::cover::may_respond;
use crate::id::{EscalationRuleId, IncidentNumber, LayerId, OverrideId, PolicyId, ScheduleId, UserId};
use crate::incident::{Agent, EscalateReason, Status, UnacknowledgeReason};
use crate::incidents::decide::draft::Draft;
use crate::incidents::decide::{acknowledgement, escalation, page};
use crate::incidents::fact::Fact;
use crate::notice::Notice;
use crate::offboarding::{Duty, duties};
use crate::policy::{EscalationPolicy, Target};
use crate::schedule::rotation::RotationChange;
use crate::schedule::{Override, Schedule};
use crate::user::User;

/// So that the facts fit into one journal entry.
const DUTIES_MAX: usize = 300;

/// Who leaves, and who takes their place.
#[derive(Clone, Copy)]
struct Succession {
    from: UserId,
    to: Option<UserId>,
}

pub(super) fn offboard(
    draft: &mut Draft,
    by: Agent,
    from: UserId,
    successors: &[(Duty, Option<UserId>)],
) -> Result<CommandOutput, Rejection> {
    check_successors(draft, from, successors)?;
    for &(duty, to) in successors {
        let succession = Succession { from, to };
        let notice = match duty {
            Duty::LastResort => to
                .map(|to| user::choose_last_resort(draft, to))
                .transpose()?
                .map(|_| Notice::TookOverLastResort),
            Duty::Layer(schedule, id) => layer(draft, schedule, id, succession).map(|()| None)?,
            Duty::Override(schedule, id) => shift(draft, schedule, id, to).map(|()| None)?,
            Duty::Level(policy, id) => {
                level(draft, policy, id, succession).map(|()| Some(Notice::TookOverLevel(policy)))?
            }
            Duty::Incident(number) => open_incident(draft, by, number, succession).map(|()| None)?,
        };
        if let Some((to, notice)) = to.zip(notice).filter(|(to, _)| by.user() != Some(*to)) {
            page::notify(draft, to, notice);
        }
    }
    user::delete(draft, from)
}

fn check_successors(
    draft: &Draft,
    from: UserId,
    successors: &[(Duty, Option<UserId>)],
) -> Result<(), Rejection> {
    let (name, mut errors) = (check::find::<User>(draft, from)?.name.clone(), Errors::default());
    let is_complete = successors.iter().map(|(duty, _)| *duty).eq(duties(&draft.state, from, draft.now));
    errors.unless(is_complete, || format!("the duties of {name} have changed meanwhile: look at them again"));
    errors.unless(successors.len() <= DUTIES_MAX, || {
        format!("{name} has more than {DUTIES_MAX} duties: reassign or resolve incidents first")
    });
    let is_fit = |to| to != from && may_respond(&draft.state, to) && page::is_reachable(&draft.state, to);
    errors.unless(successors.iter().all(|(_, to)| to.is_none_or(is_fit)), || {
        "a successor must be another user, with a contact method and a role that may act on incidents"
            .to_owned()
    });
    errors.unless(
        successors
            .iter()
            .all(|(duty, to)| to.is_some() || !duty.needs_successor(&draft.state, from, draft.now)),
        || format!("some duties are those of {name} alone: name who takes them over"),
    );
    errors.into_invalid()
}

fn layer(
    draft: &mut Draft,
    schedule: ScheduleId,
    id: LayerId,
    Succession { from, to }: Succession,
) -> Result<(), Rejection> {
    let schedule = check::find::<Schedule>(draft, schedule)?;
    let layer = schedule.layer(id).ok_or_else(|| check::not_found("layer", id))?;
    let users = match to {
        Some(to) => layer.users.iter().map(|user| if *user == from { to } else { *user }).collect(),
        None => {
            let change = RotationChange { remove: vec![from], ..RotationChange::default() };
            layer.users_after(&change, draft.state.resolve_schedule(&schedule).zone_of(layer), draft.now)
        }
    };
    rotation::set_users(draft, &schedule, layer, users)
}

/// The successor's override takes the place of the old one, so that later ones still win over it.
fn shift(
    draft: &mut Draft,
    schedule: ScheduleId,
    id: OverrideId,
    to: Option<UserId>,
) -> Result<(), Rejection> {
    let known = check::find::<Schedule>(draft, schedule)?;
    let old = known.overrides.iter().zip(0..).find(|(entry, _)| entry.id == id);
    overrides::delete(draft, schedule, id)?;
    if let Some(((old, place), user)) = old.zip(to) {
        let id = OverrideId::from(check::next_object_id(draft)?);
        let entry = Override { id, user, start: old.start.max(draft.now), ..old.clone() };
        draft.emit(Fact::OverrideRestored { schedule, entry, place, fresh: true });
    }
    Ok(())
}

fn level(
    draft: &mut Draft,
    policy: PolicyId,
    id: EscalationRuleId,
    Succession { from, to }: Succession,
) -> Result<(), Rejection> {
    let mut policy = (*check::find::<EscalationPolicy>(draft, policy)?).clone();
    for rule in policy.rules.iter_mut().filter(|rule| rule.id == id) {
        let to = to.map(Target::User).filter(|to| !rule.targets.contains(to));
        rule.targets = rule
            .targets
            .iter()
            .filter_map(|it| if *it == Target::User(from) { to } else { Some(*it) })
            .collect();
    }
    draft.emit(Fact::PolicyUpdated(Box::new(policy)));
    Ok(())
}

/// An incident that only this user was working on pages again.
fn open_incident(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    Succession { from, to }: Succession,
) -> Result<(), Rejection> {
    let incident = check::incident(draft, number)?;
    let others: Vec<_> = incident.assignments.iter().map(|it| it.user).filter(|user| *user != from).collect();
    let is_kept = incident.status == Status::Triggered || acknowledgement::acknowledgers(&incident) != [from];
    if to.is_none() && is_kept && !others.is_empty() {
        draft.emit(Fact::AssigneeRemoved { number, user: from, at: draft.now });
        return Ok(());
    }
    acknowledgement::end_acknowledgement(draft, number, by, UnacknowledgeReason::Requested);
    match to {
        Some(to) => incident::assign(draft, by, number, &[to]),
        None => {
            let level = if incident.escalation.by_hand {
                1
            } else {
                escalation::current_level(&draft.state, &incident)
            };
            escalation::enter_level(draft, number, level, 0, EscalateReason::Requested, by);
        }
    }
    Ok(())
}
