//! Explains the filter's decision for each event in a feed, for imports and previews.

use std::collections::BTreeMap;

use pd_domain::id::UserId;
use pd_domain::on_call::calendar_filter::{Decision, IgnoreReason, TimeOffKind};
use pd_ical::{FileEvent, SKIPPED_MAX};
use pd_wire::rest::feed as wire;

use super::selection::{Audience, Selection};
use crate::view::View;

/// The maximum number of events in a preview. It also limits the number of unmatched names in a response.
const LISTED_MAX: usize = 2_000;

pub(super) fn import(view: &View<'_>, selection: &Selection) -> wire::Import {
    let file = &selection.file;
    // Problems come first, because a long list of meetings would hide them.
    let problems = file.skipped.iter().cloned().map(|(event, reason)| wire::Skipped { event, reason });
    let ignored = selection.events().filter_map(|(event, decision)| match decision {
        Decision::Ignored(reason) if event.problem.is_none() => {
            Some(wire::Skipped { event: event.title.clone(), reason: ignore_reason(view, reason) })
        }
        _ => None,
    });
    let mut skipped = problems.chain(ignored);
    wire::Import {
        past: file.past,
        skipped: skipped.by_ref().take(SKIPPED_MAX + 1).collect(),
        more_skipped: file.more_skipped + skipped.count(),
        unmatched: unmatched(view, selection),
        doubtful_events: selection.doubtful_events.filter(|count| *count > 0),
        warnings: warnings(selection),
        ..wire::Import::default()
    }
}

pub(super) fn preview(view: &View<'_>, selection: &Selection, audience: &Audience) -> wire::CalendarPreview {
    let zone = audience.first_zone(view.state);
    let mut events: Vec<_> = selection.events().collect();
    events.sort_by_cached_key(|(event, _)| event.spans(&zone).min());
    let describe = |(event, decision): &(&FileEvent, &Decision)| {
        let users: &[UserId] = match decision {
            Decision::Users(_, users) if event.problem.is_none() => users,
            _ => &[],
        };
        let zone = users.first().map_or(zone.clone(), |user| audience.zone_of(view.state, *user));
        let (time_off, reason) = match (&event.problem, decision) {
            (Some(problem), _) => (false, problem.clone()),
            (None, Decision::Ignored(reason)) => (false, ignore_reason(view, reason)),
            (None, Decision::Everyone(kind) | Decision::Users(kind, _)) => {
                (true, time_off_reason(*kind).to_owned())
            }
        };
        let first = event.spans(&zone).min();
        wire::PreviewEvent {
            title: event.title.clone(),
            start: first.map(|span| zone.to_iso(span.start)),
            end: first.map(|span| zone.to_iso(span.end)),
            recurring: event.spans(&zone).nth(1).is_some(),
            time_off,
            all_users: time_off && users.is_empty(),
            users: users.iter().map(|user| view.reference(*user)).collect(),
            reason,
        }
    };
    wire::CalendarPreview {
        events: events.iter().take(LISTED_MAX).map(describe).collect(),
        more: events.len().saturating_sub(LISTED_MAX),
        past: selection.file.past,
        truncated: selection.file.is_truncated,
        unmatched: unmatched(view, selection),
        warnings: warnings(selection),
    }
}

/// Removes everything from a preview except the periods of time off, which every user can see anyway.
pub(super) fn hide_details(preview: &mut wire::CalendarPreview) {
    preview.unmatched.clear();
    preview.events.retain(|event| event.time_off);
    for event in &mut preview.events {
        event.title = "(private)".to_owned();
        event.reason = "only admins and the user who added the calendar can see details".to_owned();
    }
}

/// Returns warnings about events that were ignored because it is unclear whether they are time off or who they
/// apply to. Each warning names the options that would include those events.
fn warnings(selection: &Selection) -> Vec<String> {
    let count = |reasons: &[IgnoreReason]| {
        let is_counted =
            |decision: &Decision| matches!(decision, Decision::Ignored(reason) if reasons.contains(reason));
        selection.events().filter(|(_, decision)| is_counted(decision)).count()
    };
    let mut warnings = Vec::new();
    let has_time_off = selection.events().any(|(_, decision)| !matches!(decision, Decision::Ignored(_)));
    if !has_time_off && count(&[IgnoreReason::Meeting, IgnoreReason::NotMarked]) > 0 {
        warnings
            .push("no upcoming event looks like time off; to count some, add --include TEXT, or to count every event, add --events all".to_owned());
    }
    let unassigned = count(&[IgnoreReason::NoName, IgnoreReason::NotEveryones]);
    if unassigned > 0 {
        let is_personal = |decision: &Decision| {
            matches!(decision, Decision::Users(..) | Decision::Ignored(IgnoreReason::OtherUsers(_)))
        };
        // If some events are personal, do not suggest `--people all`: it would take everyone off call for one
        // person's leave.
        let fix = if selection.events().any(|(_, decision)| is_personal(decision)) {
            "import days off for everyone as a separate calendar"
        } else {
            "if every event is for all of the calendar's users, add --people all"
        };
        warnings
            .push(format!("events that take nobody off call because they name no user: {unassigned}; {fix}"));
    }
    warnings
}

fn unmatched(view: &View<'_>, selection: &Selection) -> Vec<wire::UnmatchedName> {
    let mut names: BTreeMap<&str, wire::UnmatchedName> = BTreeMap::new();
    for (_, decision) in selection.events() {
        let (name, candidates) = match decision {
            Decision::Ignored(IgnoreReason::UnknownName(name)) => (name, &[][..]),
            Decision::Ignored(IgnoreReason::AmbiguousName(name, users)) if !name.is_empty() => {
                (name, &users[..])
            }
            _ => continue,
        };
        let entry = names.entry(name).or_insert_with(|| wire::UnmatchedName {
            name: name.clone(),
            events: 0,
            candidates: candidates.iter().map(|user| view.reference(*user)).collect(),
        });
        entry.events += 1;
    }
    names.into_values().take(LISTED_MAX).collect()
}

fn time_off_reason(kind: TimeOffKind) -> &'static str {
    match kind {
        TimeOffKind::OutOfOffice => "is marked as out of office",
        TimeOffKind::Leave => "is personal time off",
        TimeOffKind::PublicHoliday => "is a public or company holiday",
        TimeOffKind::Holiday => "is a holiday",
        TimeOffKind::Unlabeled => "is in a calendar that lists only time off",
        TimeOffKind::Included => "is included by the filter",
        TimeOffKind::Unfiltered => "counts because the calendar counts all events",
    }
}

fn ignore_reason(view: &View<'_>, reason: &IgnoreReason) -> String {
    let text = match reason {
        IgnoreReason::Canceled => "was canceled or declined",
        IgnoreReason::Tentative => "is tentative or not yet approved",
        IgnoreReason::Excluded => "is excluded by the filter",
        IgnoreReason::NotIncluded => "does not match the filter",
        IgnoreReason::Free => "is marked as free",
        IgnoreReason::WorkingElsewhere => "is marked as working elsewhere",
        IgnoreReason::Meeting => "looks like a meeting or other work",
        IgnoreReason::Celebration => "is a birthday or anniversary",
        IgnoreReason::Observance => "is an observance, not a public holiday",
        IgnoreReason::RegionalHoliday => {
            "is a holiday in some regions only; add --include REGION to count it"
        }
        IgnoreReason::NotMarked => "is not marked as time off",
        IgnoreReason::NoName => "does not say who is off",
        IgnoreReason::NotEveryones => "names no user, and is not clearly a holiday for everyone",
        IgnoreReason::UnknownName(name) => return format!("is for {name}, who is not a user"),
        IgnoreReason::AmbiguousName(_, users) => {
            return format!("could belong to several users: {}", view.user_names(users));
        }
        IgnoreReason::OtherUsers(users) => {
            return format!("belongs to {}, who is not in this calendar", view.user_names(users));
        }
    };
    text.to_owned()
}
