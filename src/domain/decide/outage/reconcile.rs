//! Combines two versions of one incident.
//!
//! Usually one version continues the other, and replaces it. If both have changed, the timelines and alerts are
//! combined, and the status and escalation come from one side. In order of precedence, that is the side with a
//! resolve, a raised urgency, the latest action by a responder, or the higher level. A resolve never applies to a
//! trigger that came after it, or to an alert that it did not know.

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::duplicates::has_same_key;
use super::reopening::{self, Reopening, was_still_firing};
use super::timelines;
use crate::access::actor::Agent;
use crate::decide::incidents::urgency::max_severity;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind, NotifyOutcome, Status};
use crate::notification::progress::ReplacedPages;
use crate::user::Urgency;

pub(super) struct Reconciled {
    pub(super) incident: Incident,
    /// The timeline entries that are new to our side.
    pub(super) added: Vec<LogEntry>,
    /// For each of their alerts, its index in the result. An alert cannot join an incident that stays resolved, so
    /// it is left to the replay.
    pub(super) alert_indexes: Vec<Option<u32>>,
    pub(super) replaced_pages: ReplacedPages,
    pub(super) reopening: Option<Reopening>,
    /// Acknowledgments and snoozes from the losing side that have yet to be applied.
    pub(super) responses: Vec<LogEntry>,
    /// Set if webhook subscribers were told a status that the merge has overruled.
    pub(super) overruled_event: Option<OverruledEvent>,
}

#[derive(Clone, Copy)]
pub(super) enum OverruledEvent {
    /// It came before the winning side's last event, although it may still be delivered after it.
    Earlier,
    Latest,
}

pub(super) fn reconcile(ours: Option<&Incident>, theirs: &Incident) -> Reconciled {
    let Some(ours) = ours else {
        return Reconciled {
            incident: theirs.clone(),
            added: theirs.timeline.clone(),
            alert_indexes: (0..).map(Some).take(theirs.alerts.len()).collect(),
            replaced_pages: ReplacedPages::All,
            reopening: None,
            responses: Vec::new(),
            overruled_event: None,
        };
    };
    let (mut alerts, alert_indexes) = combine_alerts(ours, theirs);
    let theirs = Incident {
        timeline: timelines::align(&theirs.timeline, &alert_indexes, &ours.timeline),
        ..theirs.clone()
    };
    let only_ours = timelines::difference(&ours.timeline, &theirs.timeline);
    let only_theirs = timelines::difference(&theirs.timeline, &ours.timeline);

    let reopening = reopening::find(ours, &theirs, &alerts);
    let takes_theirs = match (ours.is_open(), theirs.is_open()) {
        (true, false) => reopening.is_none() && !has_seen_resolve(ours, theirs.status_changed_at),
        (false, true) => reopening.is_some() || has_seen_resolve(&theirs, ours.status_changed_at),
        _ if only_ours.is_empty() => !only_theirs.is_empty() || theirs.updated_at > ours.updated_at,
        (true, true) if became_urgent(&theirs, &only_theirs, ours) => true,
        (true, true) if became_urgent(ours, &only_ours, &theirs) => false,
        (true, true) => {
            !only_theirs.is_empty() && progress(&theirs, &only_theirs) > progress(ours, &only_ours)
        }
        (false, false) => false,
    };
    let (winner, only_winner, loser, only_loser) = if takes_theirs {
        (&theirs, &only_theirs, ours, &only_ours)
    } else {
        (ours, &only_ours, &theirs, &only_theirs)
    };

    let mut incident = Incident {
        timeline: timelines::combine(&winner.timeline, &loser.timeline, only_loser),
        revision: ours.revision,
        ..winner.clone()
    };
    for entry in only_loser.iter().filter(|entry| !timelines::is_superseded(entry, only_winner)) {
        copy_edit(&mut incident, loser, entry);
    }
    if !only_loser.is_empty() {
        for user in &loser.handled_by {
            incident.add_handler(*user);
        }
    }
    if became_urgent(winner, only_winner, loser) {
        incident.urgency = winner.urgency;
    }
    if only_loser.iter().any(|entry| matches!(entry.what, LogEntryKind::Snoozed { .. })) {
        keep_snooze(&mut incident, loser);
    }
    if !incident.is_open() {
        for alert in alerts.iter_mut().filter(|alert| alert.is_open()) {
            alert.resolved_at = Some(incident.status_changed_at);
        }
    }
    incident.alerts = alerts;
    if incident != *ours {
        incident.updated_at = ours.updated_at.max(theirs.updated_at);
    }
    let replaced_pages = match (takes_theirs, only_ours.is_empty()) {
        (false, _) => ReplacedPages::None,
        (true, false) => ReplacedPages::Escalation,
        (true, true) => ReplacedPages::All,
    };
    let statuses_differ = winner.status.as_str() != loser.status.as_str();
    let overruled_event = timelines::last_status_event(only_loser).filter(|_| statuses_differ).map(|at| {
        if Some(at.plus(CLOCK_SKEW_MAX)) > timelines::last_status_event(only_winner) {
            OverruledEvent::Latest
        } else {
            OverruledEvent::Earlier
        }
    });
    let responses =
        reopening::responses_to_restore((winner, only_winner), (loser, only_loser), reopening.as_ref());
    Reconciled {
        incident,
        added: only_theirs,
        alert_indexes,
        replaced_pages,
        reopening,
        responses,
        overruled_event,
    }
}

/// Whether the incident is urgent because of one of `entries`, which `other` does not have. Whoever responded to
/// `other` saw a lesser problem.
pub(super) fn became_urgent(incident: &Incident, entries: &[LogEntry], other: &Incident) -> bool {
    // The highest severity sorts first.
    let is_more_severe = max_severity(incident) < max_severity(other);
    let is_cause = |entry: &LogEntry| match entry.what {
        // Both sides follow the service's support hours on their own.
        LogEntryKind::UrgencyChanged { urgency: Urgency::High } => {
            !matches!(entry.agent, Agent::Service(_))
                && (is_more_severe || !timelines::is_superseded(entry, &other.timeline))
        }
        LogEntryKind::Released { .. } => other.hold.is_some(),
        _ => false,
    };
    is_urgent(incident) && !is_urgent(other) && entries.iter().any(is_cause)
}

pub(super) fn is_urgent(incident: &Incident) -> bool {
    incident.urgency == Urgency::High && incident.hold.is_none()
}

/// An acknowledgment does not cancel a snooze, so whoever snoozed `other` still expects to be paged again.
pub(super) fn keep_snooze(incident: &mut Incident, other: &Incident) {
    let Some(until) = other.unacknowledge_at.filter(|_| other.snoozed) else { return };
    if accepts_snooze(incident, until) {
        incident.unacknowledge_at = Some(until);
        incident.snoozed = true;
        incident.remind_at = None;
    }
}

/// Whether the incident was acknowledged before a snooze ends, and would stay quiet beyond that time.
pub(super) fn accepts_snooze(incident: &Incident, until: Timestamp) -> bool {
    incident.status == Status::Acknowledged
        && !incident.snoozed
        && incident.acknowledgements.iter().all(|acknowledgment| acknowledgment.at < until)
        && incident.unacknowledge_at.is_none_or(|at| at > until)
}

/// Ranks how far the response has come. `entries` are those that the other side does not have.
pub(super) fn response_rank(incident: &Incident, entries: &[LogEntry]) -> impl Ord + use<> {
    let escalation = &incident.escalation;
    // An acknowledgment that an earlier merge has overruled says nothing in favor of this side.
    let is_overruled = |entry: &LogEntry| {
        matches!(entry.what, LogEntryKind::Acknowledged | LogEntryKind::Snoozed { .. })
            && incident.status == Status::Triggered
            && entry.at > incident.status_changed_at
    };
    let effective: Vec<_> = entries.iter().filter(|entry| !is_overruled(entry)).cloned().collect();
    (
        timelines::last_intervention(&effective).filter(|_| !mutants::is(Mutant::MergeIgnoresActions)),
        (escalation.round, escalation.level, escalation.reached),
    )
}

/// Like [`response_rank`], but breaks ties by the latest activity.
fn progress(incident: &Incident, entries: &[LogEntry]) -> impl Ord + use<> {
    let last_message = entries.iter().rfind(|entry| matches!(entry.what, LogEntryKind::Notified { .. }));
    // A later failure must not outrank a sent message, which the other side's pages would send again.
    let last_sent = entries.iter().rfind(|entry| {
        matches!(
            entry.what,
            LogEntryKind::Notified {
                outcome: NotifyOutcome::Sent { .. } | NotifyOutcome::Undelivered { .. },
                ..
            }
        )
    });
    (
        response_rank(incident, entries),
        incident.acted.as_ref().map(|acted| acted.at),
        last_sent.map(|entry| entry.at),
        last_message.map(|entry| entry.at),
    )
}

/// Whether the incident's timeline has the resolve at this time. If the incident is open, it has been reopened.
pub(super) fn has_seen_resolve(incident: &Incident, at: Timestamp) -> bool {
    incident.timeline.iter().any(|entry| {
        entry.at == at
            && matches!(entry.what, LogEntryKind::Resolved { .. } | LogEntryKind::AlertResolved { .. })
    })
}

/// Returns the alerts of both sides, and the index that each of their alerts has among them.
fn combine_alerts(ours: &Incident, theirs: &Incident) -> (Vec<Alert>, Vec<Option<u32>>) {
    let accepts_alerts = ours.is_open()
        || has_seen_resolve(theirs, ours.status_changed_at)
        || theirs.alerts.iter().any(|alert| was_still_firing(alert, ours));
    let mut alerts = ours.alerts.clone();
    let mut indexes = Vec::new();
    for (their_index, their_alert) in theirs.alerts.iter().enumerate() {
        let mut index = find_counterpart(&alerts, their_alert, their_index);
        match index {
            Some(index) => update_alert(&mut alerts[index], their_index, ours, theirs),
            None if accepts_alerts || !their_alert.is_open() => {
                index = Some(alerts.len());
                alerts.push(their_alert.clone());
            }
            None => {}
        }
        indexes.push(index.and_then(|index| u32::try_from(index).ok()));
    }
    (alerts, indexes)
}

/// Returns the index of our version of their alert. If both sides received it separately, its start times differ.
fn find_counterpart(alerts: &[Alert], theirs: &Alert, likely_index: usize) -> Option<usize> {
    let find = |is_match: &dyn Fn(&Alert) -> bool| {
        let mut indexes = std::iter::once(likely_index).chain(0..alerts.len());
        indexes
            .find(|index| alerts.get(*index).is_some_and(|ours| has_same_key(ours, theirs) && is_match(ours)))
    };
    let outlasts_start = |alert: &Alert, other: &Alert| {
        alert.moved.is_none() && alert.resolved_at.is_none_or(|at| at > other.created_at.plus(CLOCK_SKEW_MAX))
    };
    find(&|ours| ours.created_at == theirs.created_at || (ours.is_open() && theirs.is_open()))
        .or_else(|| find(&|ours| outlasts_start(ours, theirs) && outlasts_start(theirs, ours)))
}

fn update_alert(alert: &mut Alert, their_index: usize, ours: &Incident, theirs: &Incident) {
    let their_alert = &theirs.alerts[their_index];
    let is_reopened =
        their_alert.is_open() && !ours.is_open() && has_seen_resolve(theirs, ours.status_changed_at);
    match (alert.resolved_at, their_alert.resolved_at) {
        _ if alert.moved.is_some() && !is_reopened => return,
        (Some(at), None) if has_seen_resolve(theirs, at) && (ours.is_open() || is_reopened) => {
            alert.resolved_at = None
        }
        // Their later triggers are left to the replay, which opens a new incident for them.
        (Some(at), None)
            if their_alert.moved.is_some() || their_alert.latest_at.plus(CLOCK_SKEW_MAX) >= at =>
        {
            return;
        }
        (None, Some(first_at)) => {
            // Their side may have merged a later resolve event that another server received.
            let at = timelines::last_resolve_event(&theirs.timeline, their_index)
                .map_or(first_at, |at| at.max(first_at));
            let has_fired_again = alert.latest_at > their_alert.latest_at
                && alert.latest_at.plus(CLOCK_SKEW_MAX) >= at
                && !mutants::is(Mutant::MergedResolveIgnoresTriggers);
            if has_fired_again || has_seen_resolve(ours, at) {
                return;
            }
            alert.resolved_at = Some(at);
        }
        // The incident that they moved the alert to does not know our latest trigger.
        (None, None) if their_alert.moved.is_some() && alert.latest_at > their_alert.latest_at => return,
        (None, None) | (Some(_), _) => {}
    }
    alert.moved = their_alert.moved;
    alert.events = alert.events.max(their_alert.events);
    let is_later = their_alert.latest_at > alert.latest_at;
    // An alert keeps its highest severity, which sorts first.
    if their_alert.severity() < alert.severity() || (is_later && their_alert.severity() == alert.severity()) {
        alert.amended = their_alert.amended.clone().or(alert.amended.take());
    }
    if is_later {
        alert.latest = their_alert.latest;
        alert.latest_at = their_alert.latest_at;
    }
}

/// Copies the edit that a timeline entry records, if it is independent of the status and the escalation.
fn copy_edit(incident: &mut Incident, from: &Incident, entry: &LogEntry) {
    match &entry.what {
        LogEntryKind::TitleChanged { .. } => incident.title.clone_from(&from.title),
        LogEntryKind::PriorityChanged { .. } => incident.priority = from.priority,
        LogEntryKind::UrgencyChanged { .. } if entry.agent.user().is_some() => {
            incident.urgency = from.urgency
        }
        LogEntryKind::LeadChanged { .. } => incident.lead = from.lead,
        LogEntryKind::BridgeChanged { .. } => incident.conference_bridge.clone_from(&from.conference_bridge),
        LogEntryKind::MergedFrom { .. } => incident.merged.clone_from(&from.merged),
        LogEntryKind::SubscribersChanged { added, removed } => {
            incident.subscribers.retain(|user| !added.contains(user) && !removed.contains(user));
            incident.subscribers.extend(added);
        }
        LogEntryKind::RespondersRequested { .. } | LogEntryKind::ResponderReplied { .. } => {
            for responder in &from.responders {
                if entry.users().any(|(user, _)| user == responder.user) {
                    incident.responders.retain(|known| known.user != responder.user);
                    incident.responders.push(responder.clone());
                }
            }
        }
        _ => {}
    }
}
