//! The timeline of an incident: its length is limited, and repeats are counted.

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::incident::{EscalateReason, Incident, LogEntry, LogEntryKind};

/// Maximum number of entries in a timeline.
pub const TIMELINE_MAX: usize = 1_000;
/// Number of earliest entries that are always kept.
const EARLIEST_KEPT: usize = 100;
/// Number of latest entries that are kept when it is truncated. Low enough that not every further entry truncates it
/// again, and that the maximum of notes, links and status updates fits as well.
const LATEST_KEPT: usize = 450;

/// Appends an entry; truncates the timeline when it is too long.
pub(super) fn write(incident: &mut Incident, at: Timestamp, agent: Agent, what: LogEntryKind) {
    // Timelines are most of the state, and most are short: one that doubled would be a third empty.
    if incident.timeline.len() == incident.timeline.capacity() {
        incident.timeline.reserve_exact(1 + incident.timeline.len() / 8);
    }
    incident.timeline.push(LogEntry { at, agent, what });
    if incident.timeline.len() > TIMELINE_MAX {
        truncate(&mut incident.timeline);
    }
}

/// Appends an entry about what the service's own rules did.
pub(super) fn write_as_service(incident: &mut Incident, at: Timestamp, what: LogEntryKind) {
    write(incident, at, Agent::Service(incident.service), what);
}

/// Replaces an entry's content; its position, author and time stay.
pub(super) fn replace(incident: &mut Incident, index: u32, what: LogEntryKind) {
    let place = incident.log_entries().position(|(known, _)| known == index);
    if let Some(entry) = place.and_then(|place| incident.timeline.get_mut(place)) {
        entry.what = what;
    }
}

/// Adds repeats of an alert to its entry, or creates the entry.
pub(super) fn record_repeats(
    incident: &mut Incident,
    alert: u32,
    more: u64,
    first: Timestamp,
    last: Timestamp,
) {
    let Some(events) = incident.alerts.get(alert as usize) else { return };
    let integration = events.integration;
    // At an alert's second event there is no entry yet, which spares the search in the most common case.
    let known = events.events > 1 + more;
    let entry = known
        .then(|| incident.timeline.iter_mut().rev().find_map(|entry| repeat_entry(entry, alert)))
        .flatten();
    if let Some((count, last_at)) = entry {
        *count = count.saturating_add(more);
        *last_at = (*last_at).max(last);
        return;
    }
    let what = LogEntryKind::Repeated { alert, count: more, last_at: last };
    write(incident, first, Agent::Integration(integration), what);
}

fn repeat_entry(entry: &mut LogEntry, of: u32) -> Option<(&mut u64, &mut Timestamp)> {
    match &mut entry.what {
        LogEntryKind::Repeated { alert, count, last_at } if *alert == of => Some((count, last_at)),
        _ => None,
    }
}

/// Leaves out the entries of the latest retry, so that an outage of hours shows only its first and its current attempt.
pub(super) fn omit_last_retry(incident: &mut Incident) {
    let is_start = |entry: &LogEntry| matches!(entry.what, LogEntryKind::Escalated { reason, .. } if reason.starts_escalation());
    let timeline = &mut incident.timeline;
    let Some(start) = timeline.iter().rposition(is_start) else { return };
    if !matches!(timeline[start].what, LogEntryKind::Escalated { reason: EscalateReason::Retry, .. }) {
        return;
    }
    for entry in timeline.split_off(start) {
        let is_part_of_retry = matches!(
            entry.what,
            LogEntryKind::Escalated { .. }
                | LogEntryKind::PathRepeated { .. }
                | LogEntryKind::PathExhausted
                | LogEntryKind::FallbackPaged { .. }
                | LogEntryKind::NobodyReached { .. }
                | LogEntryKind::Notified { .. }
                | LogEntryKind::AttemptFailed { .. }
                | LogEntryKind::NotificationsCancelled { .. }
                | LogEntryKind::Omitted { .. }
        );
        if is_part_of_retry {
            push_omitted(timeline, entry);
        } else {
            timeline.push(entry);
        }
    }
}

/// Counts an entry instead of keeping it, so that later entries keep their indices.
fn push_omitted(timeline: &mut Vec<LogEntry>, entry: LogEntry) {
    let more = entry.what.index_count();
    match timeline.last_mut().map(|last| &mut last.what) {
        Some(LogEntryKind::Omitted { count }) => *count = count.saturating_add(more),
        _ => timeline.push(LogEntry { what: LogEntryKind::Omitted { count: more }, ..entry }),
    }
}

/// Removes entries that are neither early nor late nor written by users. One entry counts each run of them.
fn truncate(timeline: &mut Vec<LogEntry>) {
    let latest = timeline.split_off(timeline.len() - LATEST_KEPT);
    for entry in timeline.split_off(EARLIEST_KEPT) {
        match entry.what {
            LogEntryKind::Annotated { .. }
            | LogEntryKind::Linked { .. }
            | LogEntryKind::StatusUpdated { .. } => {
                timeline.push(entry);
            }
            _ => push_omitted(timeline, entry),
        }
    }
    timeline.extend(latest);
}
