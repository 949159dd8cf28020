//! Compares and combines the timelines of two versions of an incident.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::Duration;

use pd_base::time::Timestamp;

use crate::access::actor::Agent;
use crate::incident::event_type::EventType;
use crate::incident::{LogEntry, LogEntryKind as Kind, ResolveReason, UnacknowledgeReason};

/// If each side has the same note within this time, a client has retried one request through another server.
/// Both sides also find the same duplicates when they reconnect.
const RETRY_WITHIN: Duration = Duration::from_mins(2);
/// Servers that overrule the same resolve do so within this time. A flapping alert can reopen again soon after.
const SAME_REOPENING_WITHIN: Duration = Duration::from_secs(3);

/// Rewrites their timeline in our terms: with our alert indexes, and with our version of each note, link and merge.
pub(super) fn align(theirs: &[LogEntry], alert_indexes: &[Option<u32>], ours: &[LogEntry]) -> Vec<LogEntry> {
    let align_entry = |entry: &LogEntry| {
        let mut entry = entry.clone();
        if let Kind::Repeated { alert, .. }
        | Kind::AlertAdded { alert }
        | Kind::AlertResolved { alert }
        | Kind::Reopened { alert } = &mut entry.what
        {
            *alert = (*alert_indexes.get(*alert as usize)?)?;
        }
        if !may_have_versions(&entry) || ours.contains(&entry) {
            return Some(entry);
        }
        let our_version = ours.iter().find(|known| is_version_of(known, &entry) && !theirs.contains(known));
        Some(our_version.cloned().unwrap_or(entry))
    };
    theirs.iter().filter_map(align_entry).collect()
}

/// Whether the entry can be edited, or be written by both sides for one cause.
fn may_have_versions(entry: &LogEntry) -> bool {
    matches!(
        entry.what,
        Kind::Annotated { .. }
            | Kind::Linked { .. }
            | Kind::StatusUpdated { .. }
            | Kind::MergedFrom { .. }
            | Kind::Resolved { reason: ResolveReason::Merged { .. } }
            | Kind::Reopened { .. }
    )
}

/// Whether our entry is their entry after an edit, or comes from the same request.
fn is_version_of(ours: &LogEntry, theirs: &LogEntry) -> bool {
    let distance = ours.at.since(theirs.at).max(theirs.at.since(ours.at));
    let is_edited = matches!(
        ours.what,
        Kind::Annotated { edited: Some(_), .. } | Kind::NoteDeleted { .. } | Kind::LinkRemoved { .. }
    );
    let is_new_trigger = matches!((&ours.what, ours.agent), (Kind::Reopened { .. }, Agent::Integration(_)));
    let distance_max = if is_new_trigger { SAME_REOPENING_WITHIN } else { RETRY_WITHIN };
    ours.agent == theirs.agent
        && ((is_edited && distance.is_zero()) || (ours.what == theirs.what && distance < distance_max))
}

/// Returns the entries of `timeline` that `other` has never had. Counts of repeated triggers are ignored.
pub(super) fn difference(timeline: &[LogEntry], other: &[LogEntry]) -> Vec<LogEntry> {
    let mut by_time: BTreeMap<Timestamp, Vec<&LogEntry>> = BTreeMap::new();
    for entry in other {
        by_time.entry(entry.at).or_default().push(entry);
    }
    let gaps = other.windows(2).filter(|pair| matches!(pair[0].what, Kind::Omitted { .. }));
    let gaps: Vec<_> = gaps.map(|pair| pair[0].at..=pair[1].at).collect();
    let is_missing = |entry: &&LogEntry| {
        let was_omitted = entry.agent.user().is_none() && gaps.iter().any(|gap| gap.contains(&entry.at));
        let is_present = by_time.get(&entry.at).is_some_and(|entries| entries.contains(entry));
        !matches!(entry.what, Kind::Repeated { .. } | Kind::Omitted { .. }) && !was_omitted && !is_present
    };
    timeline.iter().filter(is_missing).cloned().collect()
}

/// Adds `only_other` to a timeline, and keeps the higher count of each alert's repeated triggers.
pub(super) fn combine(timeline: &[LogEntry], other: &[LogEntry], only_other: &[LogEntry]) -> Vec<LogEntry> {
    let repeats = |entry: &LogEntry| match entry.what {
        Kind::Repeated { alert, count, .. } => Some((alert, count)),
        _ => None,
    };
    let mut combined = timeline.to_vec();
    for entry in only_other {
        insert(&mut combined, entry.clone());
    }
    for entry in other {
        let Some((alert, _)) = repeats(entry) else { continue };
        match combined.iter_mut().find(|known| repeats(known).is_some_and(|(known, _)| known == alert)) {
            Some(known) if repeats(known) < repeats(entry) => known.what = entry.what.clone(),
            Some(_) => {}
            None => insert(&mut combined, entry.clone()),
        }
    }
    combined
}

fn insert(timeline: &mut Vec<LogEntry>, entry: LogEntry) {
    // The entry that opened the incident stays first, whatever the clocks say.
    let later = timeline.iter().skip(1).rev().take_while(|known| known.at > entry.at).count();
    timeline.insert(timeline.len() - later, entry);
}

/// Whether `others` sets the same field later.
pub(super) fn is_superseded(entry: &LogEntry, others: &[LogEntry]) -> bool {
    let sets_field = matches!(
        entry.what,
        Kind::TitleChanged { .. }
            | Kind::PriorityChanged { .. }
            | Kind::UrgencyChanged { .. }
            | Kind::LeadChanged { .. }
            | Kind::BridgeChanged { .. }
    );
    sets_field
        && others
            .iter()
            .any(|other| discriminant(&other.what) == discriminant(&entry.what) && other.at > entry.at)
}

/// Returns the time of the last webhook event that carried the incident's status.
pub(super) fn last_status_event(entries: &[LogEntry]) -> Option<Timestamp> {
    use EventType::{Annotated, ResponderAdded, ResponderReplied, StatusUpdatePublished};
    let has_status = |entry: &&LogEntry| {
        !matches!(
            EventType::of(&entry.what),
            None | Some(Annotated | ResponderAdded | ResponderReplied | StatusUpdatePublished)
        )
    };
    entries.iter().filter(has_status).map(|entry| entry.at).max()
}

/// Returns when the alert's source last resolved it.
pub(super) fn last_resolve_event(entries: &[LogEntry], index: usize) -> Option<Timestamp> {
    let is_resolve = |entry: &&LogEntry| {
        matches!(entry.agent, Agent::Integration(_))
            && matches!(entry.what, Kind::AlertResolved { alert } if alert as usize == index)
    };
    entries.iter().filter(is_resolve).map(|entry| entry.at).max()
}

/// Returns the acknowledgments and snoozes that are in effect after `entries`, or else the entry that ended them.
pub(super) fn final_responses(entries: &[LogEntry]) -> Vec<LogEntry> {
    let (mut in_effect, mut ended_by) = (Vec::new(), None);
    for entry in entries {
        match entry.what {
            Kind::Acknowledged | Kind::Snoozed { .. } => in_effect.push(entry.clone()),
            Kind::Unacknowledged { .. } | Kind::Undone { .. } => {
                in_effect.clear();
                ended_by = Some(entry.clone()).filter(is_intervention);
            }
            _ => {}
        }
    }
    if in_effect.is_empty() { Vec::from_iter(ended_by) } else { in_effect }
}

pub(super) fn last_intervention(entries: &[LogEntry]) -> Option<Timestamp> {
    // The end of a snooze counts only if the other side does not know the snooze, and so would not end it.
    let since_snooze = entries.iter().skip_while(|entry| !matches!(entry.what, Kind::Snoozed { .. }));
    let snooze_ends = since_snooze.filter(|entry| {
        matches!(entry.what, Kind::Unacknowledged { reason: UnacknowledgeReason::SnoozeEnded, .. })
    });
    entries.iter().filter(|entry| is_intervention(entry)).chain(snooze_ends).map(|entry| entry.at).max()
}

/// Whether a responder or an alert source changed who is paged. The other side's timers would not do the same.
fn is_intervention(entry: &LogEntry) -> bool {
    match entry.what {
        Kind::Acknowledged
        | Kind::Snoozed { .. }
        | Kind::Undone { .. }
        | Kind::PolicyChanged { .. }
        | Kind::Unacknowledged {
            reason: UnacknowledgeReason::FiredAgain | UnacknowledgeReason::LateResolve,
            ..
        } => true,
        Kind::Reopened { .. } => !matches!(entry.agent, Agent::Service(_)),
        Kind::Escalated { .. } | Kind::Assigned { .. } | Kind::Unacknowledged { .. } => {
            entry.agent.user().is_some()
        }
        _ => false,
    }
}
