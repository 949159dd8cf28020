//! Merges incidents. The target incident takes over the alerts and the people from the source incidents, and gets
//! the highest priority and urgency among them. The source incidents are resolved.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::triage::DEFAULT_PRIORITY;

use super::responders::{self, RESPONDERS_MAX};
use super::status_update::SUBSCRIBERS_MAX;
use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::draft::Draft;
use crate::decide::events::group::ALERTS_MAX;
use crate::decide::incidents::{acknowledgement, urgency};
use crate::decide::notifications::information;
use crate::decide::paging::{escalation, hold};
use crate::decide::{check, events};
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::merged_source::{MergedSource, RaisedPriority};
use crate::incident::responder::Responder;
use crate::incident::{
    EscalateReason, HoldReason, Incident, ReleaseReason, ResolveReason, Status, UnacknowledgeReason,
};
use crate::state::State;
use crate::user::Urgency;

/// Maximum number of incidents per merge.
const SOURCES_MAX: usize = 250;
/// Maximum total number of incidents that can be merged into one target.
const MERGED_MAX: usize = 1_000;

pub(crate) fn merge(
    draft: &mut Draft,
    by: Agent,
    into: IncidentNumber,
    sources: &[IncidentNumber],
) -> Result<CommandOutput, Rejection> {
    let target = check::incident(draft, into)?;
    if !target.is_open() {
        return Err(Rejection::AlreadyResolved { number: into });
    }
    if sources.is_empty() || sources.len() > SOURCES_MAX {
        let count = sources.len();
        let error = format!("source_incidents must list 1 to {SOURCES_MAX} incidents (got {count})");
        return Err(check::invalid(error));
    }
    // Only the highest-priority source may raise the target's priority. An undo then restores the original priority
    // regardless of the order in which it processes the sources.
    let open_sources = sources.iter().filter_map(|number| draft.open_incident(*number));
    let prioritized =
        open_sources.filter_map(|source| Some((draft.state.priority_level(source.priority)?, source.number)));
    let most_important = prioritized.min().map(|(_, number)| number);
    let mut merged = Vec::new();
    for number in sources {
        if *number == into {
            return Err(check::invalid(format!("cannot merge incident #{into} into itself")));
        }
        let source = check::incident(draft, *number)?;
        match source.status {
            // Repeating a merge into the same target is not an error.
            Status::Resolved { reason: ResolveReason::Merged { into: merged_into }, .. }
                if merged_into == into => {}
            Status::Resolved { reason: ResolveReason::Merged { into: merged_into }, .. } => {
                return Err(Rejection::AlreadyMerged { number: *number, into: merged_into });
            }
            Status::Resolved { .. } => return Err(Rejection::AlreadyResolved { number: *number }),
            Status::Triggered | Status::Acknowledged => {
                merge_one(draft, by, &source, into)?;
                if draft.state.has_format_7() {
                    carry_over(draft, by, &source, into, most_important == Some(*number))?;
                }
                merged.push(source);
            }
        }
    }
    keep_paging(draft, by, &target, &merged);
    Ok(CommandOutput::Changed)
}

fn is_more_urgent(source: &Incident, target: &Incident) -> bool {
    source.hold.is_none() && source.urgency == Urgency::High && target.urgency == Urgency::Low
}

/// Ensures that merging into a less important incident does not silence a page. The target gets the higher urgency.
/// Its acknowledgment or snooze is ended, because the responder had only seen the less important problem. `target`
/// is the incident as it was before the merge.
fn keep_paging(draft: &mut Draft, by: Agent, target: &Incident, sources: &[Arc<Incident>]) {
    if sources.iter().any(|source| is_more_urgent(source, target)) {
        urgency::change(draft, target.number, by, Urgency::High);
    }
    if sources.iter().any(|source| triggers_again(&draft.state, source, target)) {
        acknowledgement::unacknowledge(draft, target.number, by, UnacknowledgeReason::Requested);
    }
    if sources.iter().any(|source| restarts_escalation(source, target)) {
        escalation::enter_level(draft, target.number, 1, 0, EscalateReason::Requested, by);
    }
}

/// Whether the target must restart its escalation. Merging ends the retries of a source that has reached no one, so
/// the target has to start over if it has no levels left to page.
fn restarts_escalation(source: &Incident, target: &Incident) -> bool {
    source.has_reached_nobody() && target.status == Status::Triggered && target.escalation.is_out_of_levels()
}

fn triggers_again(state: &State, source: &Incident, target: &Incident) -> bool {
    let is_paging = source.status == Status::Triggered && source.hold.is_none();
    let ends_snooze = has_higher_priority(state, source, target) || source.has_reached_nobody();
    let outranks = is_more_urgent(source, target) || (target.snoozed && ends_snooze);
    is_paging && outranks && target.status == Status::Acknowledged
}

/// Whether the merge may end the target's hold or acknowledgment, or restart its escalation. If so, an undo must
/// also restore the target's previous state.
pub(crate) fn wakes_target(state: &State, into: IncidentNumber, sources: &[IncidentNumber]) -> bool {
    let mut sources = sources.iter().filter_map(|number| state.incidents.get(number));
    state.incidents.get(&into).is_some_and(|target| {
        state.held.contains(&into)
            || sources
                .any(|source| triggers_again(state, source, target) || restarts_escalation(source, target))
    })
}

fn has_higher_priority(state: &State, source: &Incident, target: &Incident) -> bool {
    match (state.priority_level(source.priority), state.priority_level(target.priority)) {
        (Some(source), Some(target)) => source < target,
        // A target without a priority sorts as if it had the default priority. Do not adopt a priority below the
        // default, because that would move the target down in every list.
        (Some(source), None) => source <= DEFAULT_PRIORITY,
        (None, _) => false,
    }
}

fn merge_one(draft: &mut Draft, by: Agent, source: &Incident, into: IncidentNumber) -> Result<(), Rejection> {
    let target_alerts = check::incident(draft, into)?.alerts.len();
    if target_alerts + source.alerts.len() > ALERTS_MAX {
        let error = format!(
            "source_incidents: incident #{into} has {target_alerts} alerts and #{} has {}, which together exceed the \
             limit of {ALERTS_MAX}",
            source.number,
            source.alerts.len()
        );
        return Err(check::invalid(error));
    }
    let from = source.number;
    let at = draft.now;
    draft.emit(Fact::AlertsMoved { from, to: into, by, at });
    events::resolve(draft, from, by, ResolveReason::Merged { into });
    // An incident that is paging must not be silenced by being merged into a held one.
    if source.hold.is_none()
        && let Some(target) = draft.open_incident(into).filter(|target| target.hold.is_some()).cloned()
    {
        if source.status == Status::Triggered {
            hold::release_and_page(draft, &target, ReleaseReason::Joined);
        } else {
            hold::release(draft, &target, ReleaseReason::Joined);
        }
    }
    if !mutants::is(Mutant::MergeKeepsLongerHold) {
        keep_shorter_hold(draft, source, into);
    }
    Ok(())
}

/// Makes a held target page no later than a held source would have.
fn keep_shorter_hold(draft: &mut Draft, source: &Incident, into: IncidentNumber) {
    let Some(mut hold) = source.hold.clone().filter(|_| draft.state.has_format_8()) else { return };
    // Extending another service's maintenance window must not hold the target's own alerts.
    if draft.incident(into).is_some_and(|target| target.service != source.service) {
        hold.reason = HoldReason::Paused;
    }
    hold::shorten(draft, into, Some(hold), ReleaseReason::Joined);
}

fn carry_over(
    draft: &mut Draft,
    by: Agent,
    source: &Incident,
    number: IncidentNumber,
    may_raise_priority: bool,
) -> Result<(), Rejection> {
    let target = check::incident(draft, number)?;
    let mut carried = fields_to_carry_over(&draft.state, source, &target);
    carried.priority = carried.priority.filter(|_| may_raise_priority);
    for (what, count, max) in [
        ("merged incidents", target.merged.len() + 1, MERGED_MAX),
        ("subscribers", target.subscribers.len() + carried.subscribers.len(), SUBSCRIBERS_MAX),
        ("responders", target.responders.len() + carried.responders.len(), RESPONDERS_MAX),
    ] {
        if count > max {
            return Err(check::invalid(format!(
                "source_incidents: incident #{number} would have more than {max} {what}"
            )));
        }
    }

    let at = draft.now;
    draft.emit(Fact::MergeCarriedOver { number, source: Arc::new(carried.clone()), at });
    if !carried.subscribers.is_empty() {
        draft.emit(Fact::SubscribersChanged {
            number,
            by,
            added: carried.subscribers,
            removed: Vec::new(),
            at,
        });
    }
    if let Some(raised) = carried.priority {
        draft.emit(Fact::PriorityChanged { number, by, priority: Some(raised.to), at });
    }
    if carried.lead.is_some() {
        draft.emit(Fact::LeadChanged { number, by, lead: carried.lead, at });
    }
    if carried.bridge.is_some() {
        draft.emit(Fact::ConferenceBridgeChanged { number, by, bridge: carried.bridge, at });
    }
    // Page the pending responders again. Resolving the source canceled their pages, and the links in those pages no
    // longer let them join.
    responders::page_pending(draft, number, &carried.responders);
    Ok(())
}

fn fields_to_carry_over(state: &State, source: &Incident, target: &Incident) -> MergedSource {
    let is_active = |responder: &&Responder| responder.reply.is_active();
    let is_known = |user| target.responders.iter().filter(is_active).any(|existing| existing.user == user);
    MergedSource {
        from: source.number,
        scopes: Vec::from_iter(BTreeSet::from_iter(source.scopes())),
        team_channels: Vec::from_iter(information::audience_channels(state, source)),
        subscribers: source
            .subscribers
            .iter()
            .copied()
            .filter(|user| !target.subscribers.contains(user))
            .collect(),
        responders: source
            .responders
            .iter()
            .filter(is_active)
            .filter(|responder| !is_known(responder.user))
            .cloned()
            .collect(),
        priority: source
            .priority
            .filter(|_| has_higher_priority(state, source, target))
            .map(|to| RaisedPriority { from: target.priority, to }),
        raised_urgency: is_more_urgent(source, target),
        lead: source.lead.filter(|_| target.lead.is_none()),
        bridge: source.conference_bridge.clone().filter(|_| target.conference_bridge.is_none()),
        heartbeats: source.heartbeats().filter(|_| state.has_format_8()).collect(),
    }
}

/// Reverts the values that the merge of `from` carried over to the target, as part of an undo. Values that have
/// changed since the merge are kept.
pub(super) fn revert_carry_over(draft: &mut Draft, by: Agent, target: &Incident, from: IncidentNumber) {
    let Some(carried) = target.merged.iter().rfind(|source| source.from == from) else { return };
    let number = target.number;
    let at = draft.now;
    let removed: Vec<_> =
        carried.subscribers.iter().copied().filter(|user| target.subscribers.contains(user)).collect();
    if !removed.is_empty() {
        draft.emit(Fact::SubscribersChanged { number, by, added: Vec::new(), removed, at });
    }
    if let Some(raised) = carried.priority.filter(|raised| target.priority == Some(raised.to)) {
        draft.emit(Fact::PriorityChanged { number, by, priority: raised.from, at });
    }
    if carried.raised_urgency {
        urgency::change(draft, number, by, Urgency::Low);
    }
    if carried.lead.is_some() && carried.lead == target.lead {
        draft.emit(Fact::LeadChanged { number, by, lead: None, at });
    }
    if carried.bridge.is_some() && carried.bridge == target.conference_bridge {
        draft.emit(Fact::ConferenceBridgeChanged { number, by, bridge: None, at });
    }
}
