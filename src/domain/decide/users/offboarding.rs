//! Offboarding, which hands over a user's duties and then deletes the user.

use super::user;
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::decide::incidents::{acknowledgement, incident, lead};
use crate::decide::on_call::{overrides, rotation};
use crate::decide::paging::{escalation, page};
use crate::fact::Fact;
use crate::id::{EscalationRuleId, IncidentNumber, LayerId, OverrideId, PolicyId, ScheduleId, UserId};
use crate::incident::{EscalateReason, Status, UnacknowledgeReason};
use crate::notification::notice::Notice;
use crate::on_call::duty::Duty;
use crate::on_call::policy::{EscalationPolicy, Target};
use crate::on_call::schedule::rotation::RotationChange;
use crate::on_call::schedule::{Override, Schedule};
use crate::query::offboarding::duties;
use crate::query::on_call::cover::may_respond;
use crate::query::on_call::level;
use crate::user::User;
use crate::user::team::Team;

/// Maximum number of duties in one offboarding. The limit ensures that the resulting facts fit into one journal
/// entry.
const DUTIES_MAX: usize = 300;

/// The user who is leaving, and their successor.
#[derive(Clone, Copy)]
struct Succession {
    from: UserId,
    to: Option<UserId>,
}

pub(crate) fn offboard(
    draft: &mut Draft,
    by: Agent,
    from: UserId,
    successors: &[(Duty, Option<UserId>)],
) -> Result<CommandOutput, Rejection> {
    check_successors(draft, from, successors)?;
    leave_teams(draft, from);
    for &(duty, to) in successors {
        let succession = Succession { from, to };
        let notice = match duty {
            Duty::LastResort => to
                .map(|to| user::choose_last_resort(draft, to))
                .transpose()?
                .map(|_| Notice::TookOverLastResort),
            Duty::Layer(schedule, id) => hand_over_layer(draft, schedule, id, succession).map(|()| None)?,
            Duty::Override(schedule, id) => hand_over_override(draft, schedule, id, to).map(|()| None)?,
            Duty::Level(policy, id) => hand_over_level(draft, policy, id, succession)
                .map(|()| Some(Notice::TookOverLevel(policy)))?,
            Duty::Incident(number) => hand_over_incident(draft, by, number, succession).map(|()| None)?,
            Duty::Lead(number) => lead::set(draft, by, number, to).map(|()| None)?,
        };
        if let Some((to, notice)) = to.zip(notice).filter(|(to, _)| by.user() != Some(*to)) {
            page::notify(draft, to, notice);
        }
    }
    user::delete(draft, from)
}

/// Removes the user from all teams. This must happen first, or a level that pages one of those teams would assign
/// incidents to the user again.
fn leave_teams(draft: &mut Draft, user: UserId) {
    let teams: Vec<Team> = draft.state.teams.referrers(user).map(|team| (**team).clone()).collect();
    for mut team in teams {
        team.members.retain(|member| member.user != user);
        draft.emit(Fact::TeamSet(Box::new(team)));
    }
}

fn check_successors(
    draft: &Draft,
    from: UserId,
    successors: &[(Duty, Option<UserId>)],
) -> Result<(), Rejection> {
    let name = check::find::<User>(draft, from)?.name.clone();
    let mut errors = Errors::default();
    let is_complete = successors.iter().map(|(duty, _)| *duty).eq(duties(&draft.state, from, draft.now));
    errors.unless(is_complete, || format!("{name}'s duties have changed in the meantime: review them again"));
    errors.unless(successors.len() <= DUTIES_MAX, || {
        format!("{name} has more than {DUTIES_MAX} duties: reassign or resolve incidents first")
    });
    let is_eligible =
        |to| to != from && may_respond(&draft.state, to) && level::is_reachable(&draft.state, to);
    errors.unless(successors.iter().all(|(_, to)| to.is_none_or(is_eligible)), || {
        "the successor must be a different user who has a contact method and permission to act on incidents"
            .to_owned()
    });
    errors.unless(
        successors
            .iter()
            .all(|(duty, to)| to.is_some() || !duty.needs_successor(&draft.state, from, draft.now)),
        || format!("{name} has on-call duties that nobody else covers: specify a successor"),
    );
    errors.into_invalid()
}

fn hand_over_layer(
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

/// Deletes an override and, if there is a successor, replaces it with an override for the successor. The
/// replacement takes the same position in the list, so that later overrides still take precedence.
fn hand_over_override(
    draft: &mut Draft,
    schedule: ScheduleId,
    id: OverrideId,
    to: Option<UserId>,
) -> Result<(), Rejection> {
    let current = check::find::<Schedule>(draft, schedule)?;
    let old = current.overrides.iter().zip(0..).find(|(entry, _)| entry.id == id);
    overrides::delete(draft, schedule, id)?;
    if let Some(((old, position), user)) = old.zip(to) {
        let id = OverrideId::from(check::next_object_id(draft)?);
        let entry = Override { id, user, start: old.start.max(draft.now), ..old.clone() };
        draft.emit(Fact::OverrideRestored { schedule, entry, place: position, fresh: true });
    }
    Ok(())
}

fn hand_over_level(
    draft: &mut Draft,
    policy: PolicyId,
    id: EscalationRuleId,
    Succession { from, to }: Succession,
) -> Result<(), Rejection> {
    let mut policy = (*check::find::<EscalationPolicy>(draft, policy)?).clone();
    for rule in policy.rules.iter_mut().filter(|rule| rule.id == id) {
        let successor = to.map(Target::User).filter(|to| !rule.targets.contains(to));
        match rule.targets.iter().position(|target| *target == Target::User(from)) {
            Some(index) => {
                rule.targets.splice(index..index, successor);
                rule.targets.retain(|target| *target != Target::User(from));
            }
            // The user is not a direct target, but was the last responder in the teams that this level pages. Add
            // the successor as a direct target.
            None => rule.targets.extend(successor),
        }
    }
    draft.emit(Fact::PolicyUpdated(Box::new(policy)));
    Ok(())
}

/// Hands over an open incident. If the departing user was the only one working on it, the incident pages again.
fn hand_over_incident(
    draft: &mut Draft,
    by: Agent,
    number: IncidentNumber,
    Succession { from, to }: Succession,
) -> Result<(), Rejection> {
    let incident = check::incident(draft, number)?;
    let others: Vec<_> =
        incident.assignments.iter().map(|assignment| assignment.user).filter(|user| *user != from).collect();
    let is_kept = incident.status == Status::Triggered || acknowledgement::acknowledgers(&incident) != [from];
    if to.is_none() && is_kept && !others.is_empty() {
        draft.emit(Fact::AssigneeRemoved { number, user: from, at: draft.now });
        return Ok(());
    }
    acknowledgement::end_acknowledgement(draft, number, by, UnacknowledgeReason::Requested);
    if let Some(to) = to.filter(|_| incident.escalation.by_hand) {
        incident::assign(draft, by, number, &[others, vec![to]].concat());
    } else {
        // A manual assignment would pause the escalation, so page the successor as part of the escalation level
        // instead.
        let level =
            if incident.escalation.by_hand { 1 } else { escalation::current_level(&draft.state, &incident) };
        escalation::enter_level_with(
            draft,
            number,
            level,
            0,
            EscalateReason::Requested,
            by,
            Vec::from_iter(to),
        );
    }
    Ok(())
}
