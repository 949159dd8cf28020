//! Hands over acknowledged incidents at the end of a shift, or when the on-call users change.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_base::time::Timestamp;

use super::acknowledgement;
use crate::access::actor::Agent;
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::paging::escalation;
use crate::fact::Fact;
use crate::id::{EscalationRuleId, IncidentNumber, UserId};
use crate::incident::{EscalateReason, Incident, Status, UnacknowledgeReason};
use crate::on_call::policy::{EscalationPolicy, EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::query::on_call::level;
use crate::service::Service;
use crate::state::State;
use crate::state::tables::InState;
use crate::user::team::Team;

/// Maximum number of incidents that are rechecked after one change. The limit keeps the facts within one journal
/// entry. Any remaining incidents are checked when the shift was originally due to end.
const RECHECKED_MAX: usize = 4_000;

/// Hands over the incident if the users who acknowledged it are no longer on call for its level, but someone else
/// is. The incident then triggers again and pages the on-call users. Manually assigned incidents are not handed
/// over.
pub(crate) fn check(draft: &mut Draft, number: IncidentNumber) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    let by = Agent::Service(incident.service);
    let on_call = escalation::on_call(&draft.state, &incident, draft.now);
    let enabled = is_enabled(&draft.state, &incident);
    if !enabled || keeps_responders(&incident, &on_call) {
        let next_at = escalation::shift_end(&draft.state, &incident, draft.now).filter(|_| enabled);
        return draft.emit(Fact::HandOverPostponed { number, at: draft.now, next_at });
    }
    let level = escalation::current_level(&draft.state, &incident);
    let round = incident.escalation.round;
    if acknowledgement::end_acknowledgement(draft, number, by, UnacknowledgeReason::ShiftEnded) {
        escalation::enter_level(draft, number, level, round, EscalateReason::ShiftEnded, by);
    }
}

fn is_enabled(state: &State, incident: &Incident) -> bool {
    let service = state.services.get(&incident.service);
    service.is_some_and(|service| service.hand_over) && !incident.escalation.by_hand
}

fn keeps_responders(incident: &Incident, on_call: &[UserId]) -> bool {
    let acknowledgers = acknowledgement::acknowledgers(incident);
    on_call.is_empty() || acknowledgers.is_empty() || acknowledgers.iter().any(|user| on_call.contains(user))
}

/// Schedules an immediate handover check for each acknowledged incident that the command affects. An incident is
/// affected if its on-call users or the end of their shift changed.
pub(crate) fn recheck(draft: &mut Draft, before: &Savepoint) {
    let old = before.state();
    let state = &draft.state;
    let now = draft.now;
    let is_unchanged = old.schedules.ptr_eq(&state.schedules)
        && old.absences.ptr_eq(&state.absences)
        && old.policies.ptr_eq(&state.policies)
        && old.teams.ptr_eq(&state.teams)
        && old.services.ptr_eq(&state.services);
    if is_unchanged || state.open_counts.values().all(|count| count.acknowledged == 0) {
        return;
    }
    // Cache the result per level, because many incidents share the same few levels.
    let mut levels: BTreeMap<EscalationRuleId, (Vec<UserId>, Option<Timestamp>)> = BTreeMap::new();
    let mut needs_check = |incident: &Incident| {
        if incident.status != Status::Acknowledged || !is_enabled(state, incident) {
            return false;
        }
        let Some(rule) = escalation::current_rule(state, incident)
            .filter(|rule| is_affected(old, state, incident, rule, now))
        else {
            return false;
        };
        let (on_call, next) = levels
            .entry(rule.id)
            .or_insert_with(|| (level::on_call(state, rule, now), level::next_change(state, rule, now)));
        !keeps_responders(incident, on_call) || *next != incident.hand_over_at
    };
    let numbers: Vec<_> = state
        .incidents
        .values()
        .filter(|incident| needs_check(incident))
        .map(|incident| incident.number)
        .take(RECHECKED_MAX)
        .collect();
    for number in numbers {
        draft.emit(Fact::HandOverPostponed { number, at: now, next_at: Some(now) });
    }
}

/// Whether the on-call users for this level of the incident may have changed.
fn is_affected(old: &State, new: &State, incident: &Incident, rule: &EscalationRule, now: Timestamp) -> bool {
    fn differs<T: InState>(old: &State, new: &State, id: T::Id) -> bool {
        let object = |state| T::table(state).get(&id).map(Arc::as_ptr);
        object(old) != object(new)
    }
    let has_changed = |target: &Target| match target {
        Target::Schedule(id) => {
            differs::<Schedule>(old, new, *id)
                || new.schedules.get(id).is_some_and(|schedule| new.stand_ins_may_differ(old, schedule, now))
        }
        Target::Team(id) => differs::<Team>(old, new, *id),
        Target::User(_) => false,
    };
    !old.absences.ptr_eq(&new.absences)
        || differs::<EscalationPolicy>(old, new, incident.policy)
        || differs::<Service>(old, new, incident.service)
        || rule.targets.iter().any(has_changed)
}
