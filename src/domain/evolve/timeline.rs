//! Writes an incident's timeline, limiting its length and collapsing repeated triggers into a count.

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::incident::{EscalateReason, Incident, LogEntry, LogEntryKind};

/// Maximum number of entries in a timeline.
pub const TIMELINE_MAX: usize = 1_000;
/// Number of earliest entries that are always kept.
const EARLIEST_KEPT: usize = 100;
/// Number of most recent entries that are kept when the timeline is truncated. The value leaves enough headroom to
/// avoid another truncation on every new entry, even if the timeline holds the maximum number of notes, links and
/// status updates.
const LATEST_KEPT: usize = 450;

/// Appends an entry, and truncates the timeline if it has become too long.
pub(super) fn write(incident: &mut Incident, at: Timestamp, agent: Agent, kind: LogEntryKind) {
    // Grow the vector in small steps. Timelines make up most of the state and are usually short, so doubling their
    // capacity would waste a third of that memory.
    if incident.timeline.len() == incident.timeline.capacity() {
        incident.timeline.reserve_exact(1 + incident.timeline.len() / 8);
    }
    incident.timeline.push(LogEntry { at, agent, what: kind });
    if incident.timeline.len() > TIMELINE_MAX {
        truncate(&mut incident.timeline);
    }
}

/// Appends an entry for an automatic action, attributing it to the incident's service.
pub(super) fn write_as_service(incident: &mut Incident, at: Timestamp, kind: LogEntryKind) {
    write(incident, at, Agent::Service(incident.service), kind);
}

/// Replaces an entry's content but keeps its position, author and time.
pub(super) fn replace(incident: &mut Incident, index: u32, kind: LogEntryKind) {
    let position = incident.log_entries().position(|(known, _)| known == index);
    if let Some(entry) = position.and_then(|place| incident.timeline.get_mut(place)) {
        entry.what = kind;
    }
}

/// Adds repeated triggers to the alert's `Repeated` entry, creating the entry if necessary.
pub(super) fn record_repeats(
    incident: &mut Incident,
    alert: u32,
    repeats: u64,
    first: Timestamp,
    last: Timestamp,
) {
    let Some(events) = incident.alerts.get(alert as usize) else { return };
    let integration = events.integration;
    // An alert has no `Repeated` entry until its second event. A first repeat is the most common case, so avoid
    // searching the timeline for an entry that cannot exist.
    let has_repeated_before = events.events > 1 + repeats;
    let entry = has_repeated_before
        .then(|| incident.timeline.iter_mut().rev().find_map(|entry| repeat_entry(entry, alert)))
        .flatten();
    if let Some((count, last_at)) = entry {
        *count = count.saturating_add(repeats);
        *last_at = (*last_at).max(last);
        return;
    }
    let kind = LogEntryKind::Repeated { alert, count: repeats, last_at: last };
    write(incident, first, Agent::Integration(integration), kind);
}

fn repeat_entry(entry: &mut LogEntry, alert_index: u32) -> Option<(&mut u64, &mut Timestamp)> {
    match &mut entry.what {
        LogEntryKind::Repeated { alert, count, last_at } if *alert == alert_index => Some((count, last_at)),
        _ => None,
    }
}

/// Replaces the entries of the latest retry with a placeholder. Even after hours of retries during an outage, the
/// timeline then shows only the first attempt and the current one.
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

/// Appends an `Omitted` placeholder in place of `entry`, or extends the previous placeholder. Placeholders count
/// the entries they replace, so later entries keep their indexes.
fn push_omitted(timeline: &mut Vec<LogEntry>, entry: LogEntry) {
    let omitted = entry.what.index_count();
    match timeline.last_mut().map(|last| &mut last.what) {
        Some(LogEntryKind::Omitted { count }) => *count = count.saturating_add(omitted),
        _ => timeline.push(LogEntry { what: LogEntryKind::Omitted { count: omitted }, ..entry }),
    }
}

/// Removes entries from the middle of the timeline, except those written by users. Each run of removed entries is
/// replaced with one `Omitted` entry.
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
