//! Commands for overrides.

use pd_base::time::Timestamp;

use super::schedule::{ENDED_KEPT_FOR, check_time};
use crate::command::Rejection;
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::{OverrideId, ScheduleId};
use crate::on_call::schedule::changes::NewOverride;
use crate::on_call::schedule::{Override, Schedule};
use crate::span::Span;
use crate::user::User;

/// Maximum number of overrides per schedule, including those that have ended.
const OVERRIDES_MAX: usize = 1_000;

/// Creates an override. The past cannot be changed, so a start time in the past is moved to now. An override that
/// has already ended is rejected.
pub(crate) fn create(draft: &mut Draft, id: ScheduleId, new: &NewOverride) -> Result<Override, Rejection> {
    let schedule = check::find::<Schedule>(draft, id)?;
    let NewOverride { user, start, end } = *new;
    let now = draft.now;
    let mut errors = Errors::default();
    errors.exists::<User>(draft, "override.user", user);
    check_time("override.start", start, &mut errors);
    check_time("override.end", end, &mut errors);
    errors.unless(end > start, || "override.end must be after override.start".to_owned());
    errors
        .unless(end > now, || "override.end is in the past: overrides cannot change past shifts".to_owned());
    let cutoff = now.minus(ENDED_KEPT_FOR);
    errors.into_invalid()?;
    check_limit(&schedule, now)?;
    for entry in schedule.overrides.iter().filter(|entry| entry.end <= cutoff) {
        draft.emit(Fact::OverrideRemoved { schedule: id, id: entry.id });
    }
    // Users cannot delete overrides that have ended, so those must not block new overrides. Evict the shortest
    // ended override, which matters least to the history.
    let kept = || schedule.overrides.iter().filter(|entry| entry.end > cutoff);
    if kept().count() >= OVERRIDES_MAX
        && let Some(shortest) =
            kept().filter(|entry| entry.end <= now).min_by_key(|entry| entry.end.since(entry.start))
    {
        draft.emit(Fact::OverrideRemoved { schedule: id, id: shortest.id });
    }
    let object = OverrideId::from(check::next_object_id(draft)?);
    // API responses show times in whole seconds, so round the start down. Otherwise a schedule rendered from the
    // reported start time would briefly show someone else on call.
    let start = start.max(now.whole_second());
    let entry = Override { id: object, user, start, end, created_at: now };
    draft.emit(Fact::OverrideSet { schedule: id, entry: entry.clone() });
    Ok(entry)
}

/// Returns an override that already has the effect of `new`, so that repeating a request does not create a
/// duplicate.
pub(super) fn find_same(draft: &Draft, id: ScheduleId, new: &NewOverride) -> Option<OverrideId> {
    let overrides = &draft.state.schedules.get(&id)?.overrides;
    let now = draft.now;
    let remaining = |start: Timestamp, end| Span { start: start.max(now), end };
    let requested = remaining(new.start, new.end);
    // The newest override wins, so an older match may itself have been overridden.
    let newest = overrides.iter().rfind(|entry| !entry.span().intersection(requested).is_empty())?;
    (newest.user == new.user && remaining(newest.start, newest.end) == requested).then_some(newest.id)
}

/// Checks that there is room for another override.
pub(super) fn check_limit(schedule: &Schedule, now: Timestamp) -> Result<(), Rejection> {
    let mut errors = Errors::default();
    errors.unless(schedule.overrides.iter().filter(|entry| entry.end > now).count() < OVERRIDES_MAX, || {
        format!("the schedule already has {OVERRIDES_MAX} overrides: use a layer instead")
    });
    errors.into_invalid()
}

pub(crate) fn delete(draft: &mut Draft, schedule: ScheduleId, id: OverrideId) -> Result<(), Rejection> {
    let stored = check::find::<Schedule>(draft, schedule)?;
    let entry = stored.overrides.iter().find(|entry| entry.id == id);
    let entry = entry.ok_or_else(|| check::not_found("override", id))?;
    if entry.end <= draft.now {
        return Err(check::invalid("the override has already ended and cannot be changed"));
    }
    if entry.start >= draft.now {
        draft.emit(Fact::OverrideRemoved { schedule, id });
    } else {
        let entry = Override { end: draft.now, ..entry.clone() };
        draft.emit(Fact::OverrideSet { schedule, entry });
    }
    Ok(())
}
