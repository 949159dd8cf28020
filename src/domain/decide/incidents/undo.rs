//! Undoes a user's last action. See `docs/guides/incidents.md` for the rules.

use std::sync::Arc;

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, IncidentChange, Rejection, StatusChange};
use crate::decide::draft::Draft;
use crate::decide::incidents::{responders, urgency};
use crate::decide::on_call::override_actions;
use crate::decide::paging::{escalation, hold, page};
use crate::decide::services::heartbeat_pings;
use crate::decide::{check, events};
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::action::{
    ActionKind, LastAction, NotUndone, NotUndoneReason, UNDO_WITHIN, UndoResult, UndoState,
};
use crate::incident::{
    Incident, LevelPage, LogEntry, LogEntryKind, PageState, ResolveReason, Status, UnreachedReason,
};
use crate::notification::purpose::Purpose;
use crate::user::Urgency;

/// Executes a user's action on incidents, and saves the incidents' previous state so that the action can be undone.
pub(crate) fn act(
    draft: &mut Draft,
    by: Option<UserId>,
    what: ActionKind,
    mut incidents: Vec<IncidentNumber>,
    execute: impl FnOnce(&mut Draft) -> Result<CommandOutput, Rejection>,
) -> Result<CommandOutput, Rejection> {
    let before = draft.savepoint();
    let output = execute(draft)?;
    let Some(by) = by.filter(|_| draft.changed_since(&before)) else { return Ok(output) };
    incidents.retain(|number| what.is_undoable() && draft.incident_changed_since(&before, *number));
    incidents.sort();
    incidents.dedup();
    if !what.is_undoable() || !incidents.is_empty() {
        let at = draft.now;
        draft.emit_before(&before, by, Fact::ActionBegun { by, what, incidents, at, cover: None });
    }
    Ok(output)
}

/// Executes a shift change that cannot be undone. The change is still recorded as the user's last action, so that a
/// later undo is rejected instead of reverting an earlier action.
pub(crate) fn change_shifts(
    draft: &mut Draft,
    by: Option<UserId>,
    execute: impl FnOnce(&mut Draft) -> Result<CommandOutput, Rejection>,
) -> Result<CommandOutput, Rejection> {
    act(draft, by, ActionKind::ChangeShifts, Vec::new(), execute)
}

/// Returns the most significant action among the changes.
pub(crate) fn action_kind(changes: &[IncidentChange]) -> ActionKind {
    let any = |predicate: fn(&IncidentChange) -> bool| changes.iter().any(predicate);
    if any(|change| change.status == Some(StatusChange::Resolved)) {
        ActionKind::Resolve
    } else if any(|change| change.status == Some(StatusChange::Triggered)) {
        ActionKind::Unacknowledge
    } else if any(|change| change.assignees.is_some() || change.policy.is_some()) {
        ActionKind::Assign
    } else if any(|change| change.escalation_level.is_some()) {
        ActionKind::Escalate
    } else if any(|change| change.status == Some(StatusChange::Acknowledged)) {
        ActionKind::Acknowledge
    } else {
        ActionKind::Change
    }
}

pub(crate) fn undo(draft: &mut Draft, by: Agent) -> Result<CommandOutput, Rejection> {
    let user = check::requester(by, "undo an action")?;
    let action = last_action(draft, user)?;
    if let Some(cover) = &action.cover {
        return override_actions::undo(draft, &action, cover);
    }
    let mut restored = Vec::new();
    let mut not_undone = Vec::new();
    let target = merge_target(draft, &action);
    let woken = released_target(draft, &action, target);
    for before in action.before.iter().filter(|before| Some(before.number) != target) {
        match restore(draft, &action, before) {
            Ok(()) => restored.push(before.number),
            Err(why) => not_undone.push(NotUndone { number: before.number, why }),
        }
    }
    if restored.is_empty() {
        let why = not_undone.first().map_or_else(String::new, |first| reason_text(draft, first));
        return Err(cannot_undo(format!("nothing was undone: {why}")));
    }
    // Now that the merge has been undone, restore the target incident's hold or acknowledgment.
    if not_undone.is_empty()
        && let Some(target) = woken
        && draft.open_incident(target.number).is_some()
    {
        draft.emit(Fact::IncidentRestored { number: target.number, by: user, at: draft.now });
        if target.hold.is_some() {
            hold::recheck(draft, target.number);
        }
        restored.push(target.number);
    }
    draft.emit(Fact::ActionUndone { by: user, at: draft.now });
    Ok(CommandOutput::Undone(Box::new(UndoResult {
        what: action.what,
        at: action.at,
        restored,
        left: not_undone,
        cover: None,
    })))
}

/// Returns the incident that the others were merged into, if the action was a merge.
fn merge_target(draft: &Draft, action: &LastAction) -> Option<IncidentNumber> {
    let into = |before: &UndoState| match draft.incident(before.number)?.status {
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } => Some(into),
        _ => None,
    };
    action.before.iter().filter(|_| action.what == ActionKind::Merge).find_map(into)
}

/// Returns the state of the target incident before a merge, if the merge ended its hold or acknowledgment and
/// nobody has changed the incident since.
fn released_target(draft: &Draft, action: &LastAction, target: Option<IncidentNumber>) -> Option<UndoState> {
    let before = action.before.iter().find(|before| Some(before.number) == target)?;
    let incident = draft.open_incident(before.number).filter(|incident| incident.hold.is_none())?;
    check_untouched(incident, action).ok()?;
    check_assignees(draft, before).ok()?;
    Some(before.clone())
}

/// Returns the user's last action if it can be undone.
fn last_action(draft: &Draft, user: UserId) -> Result<Arc<LastAction>, Rejection> {
    let action = draft.state.last_actions.get(&user).cloned();
    let action = action.ok_or_else(|| {
        cannot_undo("nothing to undo: no recent action was found, or it has already been undone".into())
    })?;
    let what = action.what.phrase();
    if !action.what.is_undoable() {
        let error = format!("your last action was to {what}, which cannot be undone");
        return Err(cannot_undo(error));
    }
    if draft.now.since(action.at) > UNDO_WITHIN {
        let minutes = UNDO_WITHIN.as_secs() / 60;
        let error = format!(
            "your last action was to {what} at {}, but actions can only be undone within {minutes} minutes",
            action.at.to_iso()
        );
        return Err(cannot_undo(error));
    }
    Ok(action)
}

pub(crate) fn cannot_undo(reason: String) -> Rejection {
    Rejection::CannotUndo { reason: reason.into() }
}

fn reason_text(draft: &Draft, not_undone: &NotUndone) -> String {
    let number = not_undone.number;
    match not_undone.why {
        NotUndoneReason::ActedSince(Agent::User(id)) => {
            let name = draft.state.user_name(id).map_or("a deleted user", |name| name);
            format!("{name} has since acted on incident #{number}")
        }
        NotUndoneReason::ActedSince(_) => format!("incident #{number} has changed since then"),
        NotUndoneReason::Gone => format!("incident #{number} is archived"),
        NotUndoneReason::TargetClosed(into) => {
            format!("incident #{number} was merged into #{into}, which is no longer open")
        }
        NotUndoneReason::KeyTaken(other) => {
            format!("incident #{other} now has the same dedup key as incident #{number}")
        }
        NotUndoneReason::Removed => {
            format!("a previous assignee or escalation policy of incident #{number} has been deleted")
        }
    }
}

fn restore(draft: &mut Draft, action: &LastAction, before: &UndoState) -> Result<(), NotUndoneReason> {
    let number = before.number;
    let incident = draft.incident(number).cloned().ok_or(NotUndoneReason::Gone)?;
    check_untouched(&incident, action)?;
    check_assignees(draft, before)?;
    check_key(draft, &incident)?;
    if action.what == ActionKind::Merge {
        return_alerts(draft, action, &incident)?;
    }
    draft.emit(Fact::IncidentRestored { number, by: action.by, at: draft.now });
    let all_alerts_resolved = |incident: &Arc<Incident>| {
        let mut own_alerts = incident.alerts.iter().filter(|alert| alert.moved.is_none()).peekable();
        own_alerts.peek().is_some() && own_alerts.all(|alert| !alert.is_open())
    };
    if draft.open_incident(number).is_some_and(all_alerts_resolved) {
        // The alert source has resolved all of the incident's alerts in the meantime.
        let by = Agent::Service(incident.service);
        events::resolve(draft, number, by, ResolveReason::AlertsResolved);
    } else if !incident.is_open()
        && incident.alerts.is_empty()
        && heartbeat_pings::has_recovered(&draft.state, &incident)
    {
        events::resolve(draft, number, Agent::Service(incident.service), ResolveReason::HeartbeatReturned);
    }
    if before.hold.is_some() {
        hold::recheck(draft, number);
    } else {
        page_again(draft, number, before, action.at);
    }
    if action.what == ActionKind::Merge && draft.open_incident(number).is_some() {
        // The merge canceled the pages to this incident's responders and paged them for the target instead. The undo
        // has now withdrawn those requests from the target.
        responders::page_pending(draft, number, &incident.responders);
    }
    Ok(())
}

/// Checks that no other open incident has taken this incident's key.
fn check_key(draft: &Draft, incident: &Incident) -> Result<(), NotUndoneReason> {
    let Some(key) = &incident.incident_key else { return Ok(()) };
    match draft.state.open_keys.get(&(incident.service, key.clone())) {
        Some(other) if *other != incident.number => Err(NotUndoneReason::KeyTaken(*other)),
        Some(_) | None => Ok(()),
    }
}

/// Fails if anyone acted on the incident after `action`. The effects of `action` itself, which share its timestamp,
/// do not count.
fn check_untouched(incident: &Incident, action: &LastAction) -> Result<(), NotUndoneReason> {
    let Some(acted) = incident.acted else { return Ok(()) };
    let is_own_effect = matches!(acted.by, Agent::Service(_)) || acted.by == Agent::User(action.by);
    if acted.at > action.at || (acted.at == action.at && !is_own_effect) {
        return Err(NotUndoneReason::ActedSince(acted.by));
    }
    Ok(())
}

/// Checks that the previous assignees and escalation policy still exist.
fn check_assignees(draft: &Draft, before: &UndoState) -> Result<(), NotUndoneReason> {
    let user = |user| draft.state.users.contains_key(&user);
    let users = before.assignments.iter().all(|assignment| user(assignment.user));
    let policy = draft.state.policies.contains_key(&before.policy);
    if users && policy { Ok(()) } else { Err(NotUndoneReason::Removed) }
}

/// Moves merged alerts back to their source incident. The target keeps its original alerts, and is resolved if none
/// of those alerts is open.
fn return_alerts(draft: &mut Draft, action: &LastAction, source: &Incident) -> Result<(), NotUndoneReason> {
    let Status::Resolved { reason: ResolveReason::Merged { into }, .. } = source.status else {
        return Err(NotUndoneReason::ActedSince(source.status_changed_by));
    };
    let target = draft.open_incident(into).cloned().ok_or(NotUndoneReason::TargetClosed(into))?;
    let to = source.number;
    let by = Agent::User(action.by);
    draft.emit(Fact::AlertsReturned { from: into, to, by, at: draft.now });
    super::merge::revert_carry_over(draft, by, &target, to);
    let own: Vec<_> = match draft.open_incident(into) {
        Some(target) => target.alerts.iter().filter(|alert| alert.moved.is_none()).cloned().collect(),
        None => Vec::new(),
    };
    if !own.is_empty() && own.iter().all(|alert| !alert.is_open()) {
        events::resolve(draft, into, Agent::Service(target.service), ResolveReason::AlertsResolved);
    }
    Ok(())
}

/// Reschedules the messages that the action canceled. Messages that were already sent are not repeated.
fn page_again(draft: &mut Draft, number: IncidentNumber, before: &UndoState, since: Timestamp) {
    let Some(incident) = draft.open_incident(number) else { return };
    if !escalation::is_triggered(incident) {
        return;
    }
    let pages = &before.escalation.pages;
    if pages.is_empty() && !before.escalation.is_out_of_levels() {
        // The incident was acknowledged in the same batch that opened or escalated it, so nobody has been paged
        // yet.
        return draft.page_later(number, Purpose::Triggered);
    }
    let raised = |entry: &LogEntry| entry.what == LogEntryKind::UrgencyChanged { urgency: Urgency::High };
    if incident.timeline.iter().rev().take_while(|entry| entry.at > since).any(raised) {
        // The urgency was raised after the action, so start new pages. The earlier pages used the low-urgency
        // notification rules.
        let incident = incident.clone();
        return urgency::page_again(draft, &incident);
    }
    page::resume(draft, number, pages);
    let may_reach = |page: &LevelPage| page.state != PageState::Unreached;
    let reaches_nobody = |incident: &Arc<Incident>| !incident.escalation.pages.iter().any(may_reach);
    if pages.iter().any(may_reach) && draft.open_incident(number).is_some_and(reaches_nobody) {
        // The users who should be paged no longer have any contact methods.
        escalation::escalate_unreached(draft, number, UnreachedReason::NoContactMethod);
    }
}
