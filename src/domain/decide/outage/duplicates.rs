//! Handles an alert or request for which servers that could not reach each other have opened separate incidents.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use super::reconcile::{accepts_snooze, is_urgent, keep_snooze, response_rank};
use super::timelines;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::incidents::acknowledgement;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::fact::Fact;
use crate::id::{AlertPosition, IncidentNumber};
use crate::incident::patch::IncidentPatch;
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind, ResolveReason, Status};
use crate::state::State;

/// Returns the other open incidents that have one of this incident's keys.
pub(super) fn find(state: &State, incident: &Incident) -> BTreeSet<IncidentNumber> {
    let by_alert = |alert: &Alert| state.open_alerts.get(&(alert.integration, alert.dedup_key.clone()));
    let by_key = incident.incident_key.clone().and_then(|key| state.open_keys.get(&(incident.service, key)));
    let numbers = incident.alerts.iter().filter_map(by_alert).chain(by_key);
    numbers.copied().filter(|number| *number != incident.number).collect()
}

/// Leaves at most one open incident for each key of `theirs`, which has just been merged with the entries `added`.
pub(super) fn settle(
    draft: &mut Draft,
    theirs: &Incident,
    added: &[LogEntry],
    others: &BTreeSet<IncidentNumber>,
    archived: &[Incident],
) {
    let all = || others.iter().copied().chain([theirs.number]);
    for number in all() {
        resolve_finished_alerts(draft, number, theirs, archived);
    }
    for other in others {
        combine(draft, theirs.number, *other);
    }
    // The incidents shared entries in the indexes, so closing one may have removed the other's.
    for number in all() {
        if let Some(incident) =
            draft.open_incident(number).filter(|incident| !is_indexed(&draft.state, incident))
        {
            replace(draft, Incident::clone(incident));
        }
    }
    if let Some(acted_at) =
        timelines::last_intervention(added).filter(|_| theirs.status == Status::Acknowledged)
    {
        acknowledge_merge_target(draft, theirs, acted_at);
    }
}

/// Whether the other side has closed as a duplicate the very incident that our side has kept. Accepting both
/// decisions would leave no incident open.
pub(super) fn is_opposite_merge(state: &State, theirs: &Incident) -> bool {
    theirs.duplicate_of().is_some_and(|into| state.without_duplicates(&[into]) == [theirs.number])
}

/// Whether the other side has closed the incident as a duplicate without knowing of a response on our side. The two
/// incidents are ranked again when the one that they kept is merged.
pub(super) fn overlooks_response(state: &State, ours: &Incident, theirs: &Incident) -> bool {
    theirs.duplicate_of().is_some_and(|into| !state.incidents.contains_key(&into))
        && timelines::last_intervention(&timelines::difference(&ours.timeline, &theirs.timeline)).is_some()
}

/// Copies what responders have added to their version of an incident, and changes nothing else.
pub(super) fn copy_responses(draft: &mut Draft, ours: &Incident, theirs: &Incident) {
    let mut responses = timelines::difference(&theirs.timeline, &ours.timeline);
    responses.retain(|entry| entry.agent.user().is_some());
    if !responses.is_empty() {
        replace(
            draft,
            Incident { timeline: timelines::combine(&ours.timeline, &[], &responses), ..ours.clone() },
        );
    }
}

/// Whether the other side has moved the alert into an incident that our side resolved without knowing of the alert's
/// latest trigger, or that our side has moved it out of. Following that move would lose the trigger.
pub(super) fn is_stranded(state: &State, alert: &Alert) -> bool {
    let Some(position) = alert.moved else { return false };
    let Some(target) = state.incidents.get(&position.number) else { return false };
    let Some(twin) = target.alerts.iter().rfind(|twin| has_same_key(twin, alert)) else {
        return !target.is_open();
    };
    let is_moved_back = twin
        .moved
        .and_then(|position| state.alert(position))
        .is_some_and(|(_, moved)| moved.is_open() && moved.created_at == alert.created_at);
    is_moved_back
        || (twin.latest_at < alert.latest_at
            && twin
                .resolved_at
                .is_some_and(|resolved_at| resolved_at <= alert.latest_at.plus(CLOCK_SKEW_MAX)))
}

pub(super) fn take_back_stranded_alerts(state: &State, duplicate: &mut Incident) {
    for alert in duplicate.alerts.iter_mut().filter(|alert| is_stranded(state, alert)) {
        alert.moved = None;
        // Closing the duplicate has also marked its alerts as resolved.
        alert.resolved_at.take_if(|at| *at == duplicate.status_changed_at);
    }
}

fn is_indexed(state: &State, incident: &Incident) -> bool {
    let has_key = |key| state.open_keys.get(&(incident.service, key)) == Some(&incident.number);
    let has_alert = |alert: &Alert| {
        state.open_alerts.get(&(alert.integration, alert.dedup_key.clone())) == Some(&incident.number)
    };
    incident.incident_key.clone().is_none_or(has_key)
        && incident.alerts.iter().filter(|alert| alert.is_open()).all(has_alert)
}

fn resolve_finished_alerts(
    draft: &mut Draft,
    number: IncidentNumber,
    theirs: &Incident,
    archived: &[Incident],
) {
    let Some(incident) = draft.open_incident(number).cloned() else { return };
    for (index, alert) in (0..).zip(&incident.alerts).filter(|(_, alert)| alert.is_open()) {
        let other = Some(theirs).filter(|theirs| theirs.number != number);
        let Some((by, at)) = resolved_elsewhere(&draft.state, archived, alert, other) else { continue };
        // Keep the original time. The current time would make the resolve apply to later triggers, too.
        draft.emit(Fact::AlertResolved { number, alert: index, by, at, event: None });
        if draft.open_incident(number).is_some_and(|incident| !incident.alerts.iter().any(Alert::is_open)) {
            let reason =
                if by.user().is_some() { ResolveReason::Requested } else { ResolveReason::AlertsResolved };
            draft.emit(Fact::IncidentResolved { number, by, reason, at });
        }
    }
}

/// Returns who resolved the alert through another server and when, if that was after its latest trigger.
fn resolved_elsewhere(
    state: &State,
    archived: &[Incident],
    alert: &Alert,
    other: Option<&Incident>,
) -> Option<(Agent, Timestamp)> {
    let certainly_later = alert.latest_at.plus(CLOCK_SKEW_MAX);
    let event = state.recent_closes.get(&(alert.integration, alert.dedup_key.clone()));
    if let Some(event) = event.filter(|event| event.resolves && event.accepted_at > certainly_later) {
        return Some((Agent::Integration(alert.integration), event.accepted_at));
    }
    let has_alert = |incident: &&Incident| {
        !state.incidents.contains_key(&incident.number)
            && incident.alerts.iter().any(|twin| has_same_key(twin, alert))
    };
    let recent = state.closed_incidents(alert.integration, &alert.dedup_key).map(|incident| &**incident);
    let closed: Vec<_> = archived.iter().filter(has_alert).chain(recent).collect();
    let resolve_in = |incident: &Incident| {
        let twin = incident.alerts.iter().rfind(|twin| has_same_key(twin, alert) && twin.moved.is_none())?;
        let (by, at) = (incident.status_changed_by, twin.resolved_at?);
        let has_seen_trigger = twin.latest_at == alert.latest_at || twin.latest_at > certainly_later;
        let is_later_action =
            by.user().is_some() && at > certainly_later && !is_successor(&closed, alert, twin);
        (!incident.is_open() && (has_seen_trigger || is_later_action)).then_some((by, at))
    };
    closed.iter().copied().chain(other).find_map(resolve_in)
}

/// Whether some server resolved the alert between the starts of `earlier` and `alert`. The later one is then a new
/// problem, which resolving the earlier one through another server must not close.
fn is_successor(closed: &[&Incident], alert: &Alert, earlier: &Alert) -> bool {
    let between = earlier.created_at.minus(CLOCK_SKEW_MAX)..=alert.created_at.plus(CLOCK_SKEW_MAX);
    closed.iter().flat_map(|incident| &incident.timeline).any(|entry| {
        let is_resolve = match entry.what {
            LogEntryKind::Resolved { reason } => !matches!(reason, ResolveReason::Merged { .. }),
            LogEntryKind::AlertResolved { .. } => true,
            _ => false,
        };
        is_resolve && between.contains(&entry.at)
    })
}

pub(super) fn has_same_key(first: &Alert, second: &Alert) -> bool {
    (first.integration, &first.dedup_key) == (second.integration, &second.dedup_key)
}

/// Moves the alerts that two open incidents share to the one whose response has come further.
fn combine(draft: &mut Draft, first: IncidentNumber, second: IncidentNumber) {
    let (Some(first), Some(second)) = (draft.open_incident(first), draft.open_incident(second)) else {
        return;
    };
    let [mut duplicate, mut kept] = rank(first, second);
    let mut moved = 0;
    for alert in duplicate.alerts.iter_mut().filter(|alert| alert.is_open()) {
        let twin = (0..).zip(&mut kept.alerts).find(|(_, twin)| twin.is_open() && has_same_key(twin, alert));
        let Some((index, twin)) = twin else { continue };
        twin.other_intake_at = twin.other_intake_at.max(Some(alert.latest_at));
        twin.latest_at = twin.latest_at.max(alert.latest_at);
        alert.moved = Some(AlertPosition { number: kept.number, index });
        moved += 1;
    }
    if moved == 0 && (kept.incident_key.is_none() || kept.incident_key != duplicate.incident_key) {
        return;
    }
    store_combined(draft, duplicate, kept, moved);
}

/// Merges the incidents that two sides have opened for one request, such as a `pd page` as the database failed.
pub(super) fn combine_requested(draft: &mut Draft, ours: IncidentNumber, theirs: IncidentNumber) {
    let [first, second] = draft.state.without_duplicates(&[ours, theirs])[..] else { return };
    let (Some(first), Some(second)) = (draft.incident(first), draft.incident(second)) else { return };
    // If their incident was renumbered, its number now belongs to an unrelated one.
    let is_same_request = (first.service, &first.title) == (second.service, &second.title);
    let [duplicate, kept] = rank(first, second);
    if is_same_request && duplicate.is_open() {
        store_combined(draft, duplicate, kept, 0);
    }
}

/// Returns the incident to close as a duplicate, and the one to keep.
fn rank(first: &Incident, second: &Incident) -> [Incident; 2] {
    let mut both = [first.clone(), second.clone()];
    both.sort_by_cached_key(|incident| {
        // Each side ranks the two at a different moment, so the ranking ignores details that change often.
        (
            !incident.is_open(),
            is_urgent(incident),
            response_rank(incident, &incident.timeline),
            Reverse((incident.created_at, incident.number)),
        )
    });
    both
}

/// Stores both incidents after `moved` alerts have moved, and closes the duplicate if it has no others.
fn store_combined(draft: &mut Draft, duplicate: Incident, mut kept: Incident, moved: u32) {
    let (number, into, by) = (duplicate.number, kept.number, Agent::Service(duplicate.service));
    let is_empty = !duplicate.alerts.iter().any(Alert::is_open);
    keep_snooze(&mut kept, &duplicate);
    replace(draft, duplicate);
    if is_empty {
        events::resolve(draft, number, by, ResolveReason::Merged { into });
        let what = LogEntryKind::MergedFrom { number, alerts: moved };
        if !kept.timeline.iter().any(|entry| entry.what == what) {
            kept.timeline.push(LogEntry { at: draft.now, agent: by, what });
        }
    }
    replace(draft, kept);
}

/// Applies an acknowledgment of an incident that our side has merged into another one, unless someone has acted on
/// that one since.
fn acknowledge_merge_target(draft: &mut Draft, theirs: &Incident, acted_at: Timestamp) {
    let status = draft.incident(theirs.number).map(|ours| &ours.status);
    let Some(&Status::Resolved { reason: ResolveReason::Merged { into }, .. }) = status else { return };
    // With three servers, the target may itself have turned out to be a duplicate.
    let into = draft.state.without_duplicates(&[into]).pop().unwrap_or(into);
    let snoozed_until = theirs.unacknowledge_at.filter(|_| theirs.snoozed);
    let is_same_problem = draft.open_incident(into).is_some_and(|target| {
        let was_seen = |alert: &Alert| theirs.alerts.iter().any(|seen| has_same_key(seen, alert));
        let is_untouched = target.status == Status::Triggered
            && target.status_changed_at <= acted_at
            && timelines::last_intervention(&target.timeline) < Some(acted_at);
        let lacks_snooze = snoozed_until.is_some_and(|until| accepts_snooze(target, until));
        (is_untouched || lacks_snooze)
            && target.urgency == theirs.urgency
            && target.alerts.iter().all(was_seen)
    });
    if !is_same_problem {
        return;
    }
    match snoozed_until {
        Some(until) => acknowledgement::snooze(draft, into, theirs.status_changed_by, until),
        None => acknowledgement::acknowledge(draft, into, theirs.status_changed_by),
    }
}

pub(super) fn replace(draft: &mut Draft, new: Incident) {
    let old = draft.incident(new.number).cloned();
    for patch in IncidentPatch::between(old.as_deref(), new) {
        draft.emit(Fact::IncidentPatched(Box::new(patch)));
    }
}
