//! Warnings for cases in which a shift import may not do what the file's author expects.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::id::UserId;
use pd_domain::on_call::schedule::{Schedule, Shift};
use pd_domain::span::{Span, clip};
use pd_domain::state::State;

/// The maximum distance between an override and the imported range for both to count as part of the same rotation.
const NEIGHBOR_DISTANCE_MAX: Duration = Duration::from_hours(90 * 24);
const COVERS_SHOWN_MAX: usize = 10;

/// Warns if no policy uses the schedule. Renaming a header in the file creates a new schedule, while the policy
/// keeps paging the old one.
pub(super) fn unused_schedule_warning(state: &State, schedule: &Schedule) -> Option<String> {
    if state.policies.referrers(schedule.id).next().is_some() {
        return None;
    }
    Some(format!(
        "no escalation policy uses the schedule {}, so it pages nobody; add it to a policy, or import into another schedule",
        schedule.name
    ))
}

/// Warns about shifts that someone else covers because the assigned user is on time off. An imported row that
/// matches the rotation creates no override, so the user's time off still applies to that shift.
pub(super) fn cover_warnings(state: &State, schedule: &Schedule, shifts: &[Shift]) -> Vec<String> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let describe = |shift: &Shift| {
        let absent = state.user_name(shift.on_call.instead_of?)?;
        Some(format!(
            "{absent} is on time off from {} to {}, so {} covers in {}; to keep {absent} on call, add an override",
            zone.format(shift.span.start),
            zone.format_with_zone(shift.span.end),
            state.user_name(shift.on_call.user)?,
            schedule.name
        ))
    };
    let mut covers = shifts.iter().filter_map(describe);
    let mut warnings: Vec<String> = covers.by_ref().take(COVERS_SHOWN_MAX).collect();
    let more = covers.count();
    if more > 0 {
        warnings.push(format!(
            "further shifts in {} that are covered because of time off: {more}",
            schedule.name
        ));
    }
    warnings
}

/// Warns if an assigned user has the same first name as a former user. An old file that refers to the former user
/// by first name would silently assign their shifts to the current user.
pub(super) fn former_namesake_warnings(state: &State, assigned: &BTreeSet<UserId>) -> Vec<String> {
    let first_name = |name: &str| name.split_whitespace().next().map(str::to_lowercase);
    let deleted = state.sign_ins.keys().filter(|id| !state.users.contains_key(*id));
    let former: BTreeMap<_, _> =
        deleted.filter_map(|id| state.user_name(*id)).map(|name| (first_name(name), name)).collect();
    let mut warnings = Vec::new();
    for user in assigned.iter().filter_map(|id| state.users.get(id)) {
        if let Some(namesake) = former.get(&first_name(&user.name)) {
            warnings.push(format!(
                "{} has the same first name as {namesake}, who was offboarded or deleted; check whom the file means",
                user.name
            ));
        }
    }
    warnings
}

/// Warns if an override continues past the imported range. Deleting the last row of a file does not remove that
/// row's shift, because the imported range then ends before the shift starts.
pub(super) fn kept_override_warning(state: &State, schedule: &Schedule, range: Span) -> Option<String> {
    let next = schedule.overrides.iter().find(|entry| entry.span().contains(range.end))?;
    Some(format!(
        "the import into {} ends on {}; the later overrides are kept, starting with {}'s",
        schedule.name,
        Zone::named_or_utc(&schedule.time_zone).format_with_zone(range.end),
        state.users.get(&next.user)?.name
    ))
}

/// Extends the range to the nearest overrides before and after it. This way, a gap between two imported files is
/// also reported.
pub(super) fn extend_to_neighbors(schedule: &Schedule, range: Span, future: Span) -> Span {
    let nearby =
        Span { start: range.start.minus(NEIGHBOR_DISTANCE_MAX), end: range.end.plus(NEIGHBOR_DISTANCE_MAX) };
    let nearby = nearby.intersection(future);
    let spans = || schedule.overrides.iter().filter_map(|entry| clip(entry.span(), nearby));
    let previous_end = spans().filter(|span| span.start < range.start).map(|span| span.end).max();
    let next_start = spans().filter(|span| span.end > range.end).map(|span| span.start).min();
    Span {
        start: previous_end.map_or(range.start, |end| end.min(range.start)),
        end: next_start.map_or(range.end, |start| start.max(range.end)),
    }
}
