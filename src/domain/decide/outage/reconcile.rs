//! Combines two versions of one incident.
//!
//! Usually one version continues the other, and replaces it. If both have changed, the timelines and alerts are
//! combined, and the status and escalation come from one side: a resolve wins over a responder's other actions, and
//! those win over timers. A resolve never applies to a trigger that came after it, or to an alert that it did not know.

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use super::duplicates::has_same_key;
use super::timelines;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::incident::{Alert, Incident, LogEntry, LogEntryKind, NotifyOutcome, ResolveReason, Status};
use crate::notification::progress::ReplacedPages;

pub(super) struct Reconciled {
    pub(super) incident: Incident,
    /// The timeline entries that are new to our side.
    pub(super) added: Vec<LogEntry>,
    /// For each of their alerts, its index in the result. An alert cannot join an incident that stays resolved, so
    /// it is left to the replay.
    pub(super) alert_indexes: Vec<Option<u32>>,
    pub(super) replaced_pages: ReplacedPages,
    pub(super) reopening: Option<Reopening>,
    /// Set if webhook subscribers were told a status that the merge has overruled.
    pub(super) overruled_event: Option<OverruledEvent>,
}

/// One side has resolved the incident, but the other side has an alert that keeps it open.
pub(super) struct Reopening {
    pub(super) alert: u32,
    pub(super) cause: ReopenCause,
    /// The status on the side that resolved the incident.
    pub(super) overruled_status: Status,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReopenCause {
    /// The alert triggered after the resolve, or the responder who resolved the incident never saw it.
    NewTrigger,
    /// The alert had joined the group before the other alerts were resolved. With the database, the incident would
    /// never have closed.
    StillFiring,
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

    let reopening = find_reopening(ours, &theirs, &alerts);
    let takes_theirs = match (ours.is_open(), theirs.is_open()) {
        (true, false) => reopening.is_none() && !has_seen_resolve(ours, theirs.status_changed_at),
        (false, true) => reopening.is_some() || has_seen_resolve(&theirs, ours.status_changed_at),
        _ if only_ours.is_empty() => !only_theirs.is_empty() || theirs.updated_at > ours.updated_at,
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
    let overruled_event = timelines::last_event(only_loser).filter(|_| statuses_differ).map(|at| {
        if Some(at.plus(CLOCK_SKEW_MAX)) > timelines::last_event(only_winner) {
            OverruledEvent::Latest
        } else {
            OverruledEvent::Earlier
        }
    });
    Reconciled { incident, added: only_theirs, alert_indexes, replaced_pages, reopening, overruled_event }
}

/// `alerts` are the combined alerts of both sides.
fn find_reopening(ours: &Incident, theirs: &Incident, alerts: &[Alert]) -> Option<Reopening> {
    let (open, closed) = if ours.is_open() { (ours, theirs) } else { (theirs, ours) };
    if !open.is_open() || closed.is_open() || has_seen_resolve(open, closed.status_changed_at) {
        return None;
    }
    let open_alerts = || (0..).zip(alerts).filter(|(_, alert)| alert.is_open());
    let (alert, cause) = match open_alerts().find(|(_, alert)| was_still_firing(alert, closed)) {
        Some((index, _)) => (index, ReopenCause::StillFiring),
        None if ours.is_open() => (open_alerts().next()?.0, ReopenCause::NewTrigger),
        // Their new triggers are left to the replay.
        None => return None,
    };
    Some(Reopening { alert, cause, overruled_status: closed.status.clone() })
}

/// Whether the incident closed for lack of open alerts only because its side did not know this one.
fn was_still_firing(alert: &Alert, closed: &Incident) -> bool {
    let is_same_alert = |known: &Alert| {
        has_same_key(known, alert)
            && known.resolved_at.is_none_or(|at| at.plus(CLOCK_SKEW_MAX) >= alert.created_at)
    };
    matches!(closed.status, Status::Resolved { reason: ResolveReason::AlertsResolved, .. })
        && alert.is_open()
        && alert.created_at.plus(CLOCK_SKEW_MAX) < closed.status_changed_at
        && !closed.alerts.iter().any(is_same_alert)
}

/// An acknowledgment does not cancel a snooze, so whoever snoozed `other` still expects to be paged again.
pub(super) fn keep_snooze(incident: &mut Incident, other: &Incident) {
    let Some(until) = other.unacknowledge_at.filter(|_| other.snoozed) else { return };
    let pages_sooner = incident.unacknowledge_at.is_some_and(|at| at <= until);
    if incident.status == Status::Acknowledged && !incident.snoozed && !pages_sooner {
        incident.unacknowledge_at = Some(until);
        incident.snoozed = true;
        incident.remind_at = None;
    }
}

/// Ranks how far the response has come. `entries` are those that the other side does not have.
pub(super) fn response_rank(incident: &Incident, entries: &[LogEntry]) -> impl Ord + use<> {
    let escalation = &incident.escalation;
    (
        timelines::last_intervention(entries).filter(|_| !mutants::is(Mutant::MergeIgnoresActions)),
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
fn has_seen_resolve(incident: &Incident, at: Timestamp) -> bool {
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
            Some(index) => update_alert(&mut alerts[index], their_alert, ours, theirs),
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

fn update_alert(alert: &mut Alert, their_alert: &Alert, ours: &Incident, theirs: &Incident) {
    let is_reopened =
        their_alert.is_open() && !ours.is_open() && has_seen_resolve(theirs, ours.status_changed_at);
    match (alert.resolved_at, their_alert.resolved_at) {
        _ if alert.moved.is_some() && !is_reopened => return,
        // Their later triggers are left to the replay, which opens a new incident for them.
        (Some(at), None) if !has_seen_resolve(theirs, at) => return,
        (Some(_), None) => alert.resolved_at = None,
        (None, Some(at)) => {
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
        (None, None) | (Some(_), Some(_)) => {}
    }
    alert.moved = their_alert.moved;
    alert.events = alert.events.max(their_alert.events);
    if their_alert.latest_at > alert.latest_at {
        alert.latest = their_alert.latest;
        alert.latest_at = their_alert.latest_at;
        alert.amended = their_alert.amended.clone().or(alert.amended.take());
    }
}

/// Copies the edit that a timeline entry records, if it is independent of the status and the escalation.
fn copy_edit(incident: &mut Incident, from: &Incident, entry: &LogEntry) {
    match &entry.what {
        LogEntryKind::TitleChanged { .. } => incident.title.clone_from(&from.title),
        LogEntryKind::PriorityChanged { .. } => incident.priority = from.priority,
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
