//! Commands for maintenance windows, including recurring ones.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::access::actor::Agent;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors, TEXT_MAX};
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::id::MaintenanceWindowId;
use crate::incident::{Hold, HoldReason};
use crate::service::Service;
use crate::service::maintenance::{MaintenanceWindow, WEEKLY_DURATION_MAX, Weekly, WindowChange};
use crate::state::State;

/// Maximum number of current and future windows.
const WINDOWS_MAX: usize = 1_000;
const SERVICES_MAX: usize = 500;
const LENGTH_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);

pub(crate) fn create(
    draft: &mut Draft,
    by: Agent,
    change: &WindowChange,
) -> Result<CommandOutput, Rejection> {
    let object = check::next_object_id(draft)?;
    let now = draft.now;
    let bare = MaintenanceWindow {
        id: MaintenanceWindowId::from(object),
        description: "".into(),
        services: Vec::new(),
        include_protected_teams: false,
        condition: None,
        start: now,
        end: now,
        weekly: None,
        created_by: by,
        created_at: now,
    };
    let mut errors = Errors::default();
    let open = draft.state.window_ends.range((now, MaintenanceWindowId::from(crate::id::ObjectId::FIRST))..);
    errors.unless(open.count() < WINDOWS_MAX, || {
        format!("there are already {WINDOWS_MAX} maintenance windows: delete one first")
    });
    let has_services = change.services.as_ref().is_some_and(|has_services| !has_services.is_empty());
    errors.unless(has_services || matches!(change.condition, Some(Some(_))), || {
        "services cannot be empty: list the services, or add a condition that selects alerts".to_owned()
    });
    errors.unless(change.end.is_some() || matches!(change.weekly, Some(Some(_))), || {
        "end_time cannot be empty: specify an end time, or set `recurrence`".to_owned()
    });
    errors.into_invalid()?;
    let window = apply_change(draft, &bare, change)?;
    draft.emit(Fact::WindowSet { window: Box::new(window), at: now });
    Ok(CommandOutput::Object(object))
}

pub(crate) fn update(
    draft: &mut Draft,
    id: MaintenanceWindowId,
    change: &WindowChange,
) -> Result<CommandOutput, Rejection> {
    let old = check::find::<MaintenanceWindow>(draft, id)?;
    if old.is_past(draft.now) {
        return Err(check::invalid("the maintenance window has ended: create a new one"));
    }
    let new = apply_change(draft, &old, change)?;
    if new != *old {
        draft.emit(Fact::WindowSet { window: Box::new(new), at: draft.now });
    }
    Ok(CommandOutput::Changed)
}

fn apply_change(
    draft: &Draft,
    old: &MaintenanceWindow,
    change: &WindowChange,
) -> Result<MaintenanceWindow, Rejection> {
    let WindowChange { description, services, include_protected_teams, condition, start, end, weekly } =
        change.clone();
    let changes_times = start.is_some() || end.is_some() || weekly.is_some();
    let mut window = old.clone();
    window.description = description.unwrap_or(window.description);
    window.services = services.unwrap_or(window.services);
    window.include_protected_teams = include_protected_teams.unwrap_or(window.include_protected_teams);
    window.condition = condition.unwrap_or(window.condition);
    window.start = start.unwrap_or(window.start);
    window.end = end.unwrap_or(window.end);
    window.weekly = weekly.unwrap_or(window.weekly);
    let mut errors = Errors::default();
    errors.text("description", &window.description, TEXT_MAX);
    check_services(draft, &window, &mut errors);
    if let Some(invalid) = window.condition.as_ref().and_then(|condition| condition.error()) {
        errors.add(format!("condition: {invalid}"));
    }
    match &window.weekly {
        Some(weekly) => check_weekly(weekly, &mut errors),
        None if changes_times => check_times(draft, &window, &mut errors),
        None => {}
    }
    errors.into_invalid()?;
    if changes_times && let Some(weekly) = &window.weekly {
        let next = weekly.next(draft.now, earliest_occurrence(old, start, draft.now));
        (window.start, window.end) = next.ok_or_else(|| {
            check::invalid("recurrence.until is before the first occurrence: choose a later time")
        })?;
        window.end = occurrence_end(old, &window, end, draft.now);
    }
    Ok(window)
}

/// Returns the earliest time at which an occurrence may start after a change to `old`. An edit must not restore
/// occurrences that were skipped on purpose, since a restored occurrence would suppress pages unexpectedly.
fn earliest_occurrence(old: &MaintenanceWindow, start: Option<Timestamp>, now: Timestamp) -> Timestamp {
    if let Some(start) = start.filter(|start| *start > now) {
        return start.min(now.plus(LENGTH_MAX));
    }
    match &old.weekly {
        Some(weekly) if !old.is_running(now) => {
            let starts_later = weekly.next(now, now).is_some_and(|(regular, _)| regular < old.start);
            if starts_later && start.is_none() { old.start } else { now }
        }
        // Look back far enough to include an occurrence that has already begun.
        Some(_) | None => now.minus(WEEKLY_DURATION_MAX),
    }
}

/// Returns when the current occurrence of `new` should end. The start and end of `new` must already be set to the
/// occurrence's regular times. If the requested end is in the past, the occurrence ends now.
fn occurrence_end(
    old: &MaintenanceWindow,
    new: &MaintenanceWindow,
    requested: Option<Timestamp>,
    now: Timestamp,
) -> Timestamp {
    let duration = |window: &MaintenanceWindow| window.weekly.as_ref().map(|weekly| weekly.duration);
    if new.start != old.start || duration(new) != duration(old) {
        return new.end;
    }
    // Clients send back times that they read earlier, so honor the requested end only if it falls within this
    // occurrence.
    let is_within = |end: &Timestamp| *end > new.start && end.since(new.start) <= WEEKLY_DURATION_MAX;
    requested.filter(is_within).map_or(old.end, |end| end.max(now))
}

fn check_services(draft: &Draft, window: &MaintenanceWindow, errors: &mut Errors) {
    errors.unless(window.services.len() <= SERVICES_MAX, || {
        format!("too many services: {} (maximum {SERVICES_MAX})", window.services.len())
    });
    errors.unless(!window.services.is_empty() || window.condition.is_some(), || {
        "services cannot be empty without a condition: that would silence everything".to_owned()
    });
    errors.unless(window.services.is_empty() || !window.include_protected_teams, || {
        "include_protected_teams applies only to a window without services: remove one of the two".to_owned()
    });
    for (index, service) in window.services.iter().enumerate() {
        errors.exists::<Service>(draft, format_args!("services[{index}]"), *service);
    }
}

fn check_times(draft: &Draft, window: &MaintenanceWindow, errors: &mut Errors) {
    errors.unless(window.end > window.start, || {
        format!("end_time ({}) must be after start_time ({})", window.end, window.start)
    });
    errors.unless(window.end > draft.now, || format!("end_time ({}) is in the past", window.end));
    errors.unless(window.end.since(window.start) <= LENGTH_MAX, || {
        "end_time is more than a year after start_time: disable the service instead".to_owned()
    });
}

fn check_weekly(weekly: &Weekly, errors: &mut Errors) {
    errors.unless(Zone::named(&weekly.time_zone).is_some(), || {
        format!(
            "recurrence.time_zone: unknown time zone `{}`; use a name such as Europe/Berlin",
            weekly.time_zone
        )
    });
    let has_valid_days = !weekly.days.is_empty() && weekly.days.iter().all(|day| (1..=7).contains(day));
    errors.unless(has_valid_days, || {
        "recurrence.days_of_week must be days from 1 (Monday) to 7 (Sunday)".to_owned()
    });
    errors.unless(weekly.minute < 24 * 60, || {
        "recurrence.start_time_of_day must be between 00:00 and 23:59".to_owned()
    });
    errors.duration(
        "recurrence.duration_seconds",
        weekly.duration,
        Duration::from_secs(60),
        WEEKLY_DURATION_MAX,
    );
}

/// Ends an active window. A recurring window moves to its next occurrence.
pub(crate) fn end(draft: &mut Draft, id: MaintenanceWindowId) -> Result<CommandOutput, Rejection> {
    let old = check::find::<MaintenanceWindow>(draft, id)?;
    if !old.is_running(draft.now) {
        let when = if old.weekly.is_some() {
            "is not in progress; deleting it would cancel all its future occurrences"
        } else if old.start > draft.now {
            "has not started: delete it instead"
        } else {
            "has already ended"
        };
        return Err(check::invalid(format!("the maintenance window {when}")));
    }
    let mut new = (*old).clone();
    // Search from the end of the current occurrence, so that the same occurrence does not start again.
    let next = old.weekly.as_ref().and_then(|weekly| weekly.next(old.end, old.end));
    match next {
        Some((start, end)) => (new.start, new.end) = (start, end),
        None => (new.end, new.weekly) = (draft.now, None),
    }
    draft.emit(Fact::WindowSet { window: Box::new(new), at: draft.now });
    Ok(CommandOutput::Changed)
}

/// Deletes a window. As in PagerDuty, an active window is ended, a future window is removed, and a past window
/// cannot be deleted.
pub(crate) fn delete(draft: &mut Draft, id: MaintenanceWindowId) -> Result<CommandOutput, Rejection> {
    let old = check::find::<MaintenanceWindow>(draft, id)?;
    let at = draft.now;
    if old.is_past(at) {
        return Err(check::invalid("cannot delete a maintenance window that has already ended"));
    }
    if old.is_running(at) && old.start < at {
        let ended = MaintenanceWindow { end: at, weekly: None, ..(*old).clone() };
        draft.emit(Fact::WindowSet { window: Box::new(ended), at });
    } else {
        draft.emit(Fact::WindowDeleted { id, at });
    }
    Ok(CommandOutput::Changed)
}

/// Ends the holds that a global window has on services that have just become protected.
pub(crate) fn release_protected(draft: &mut Draft, before: &State) {
    let state = &draft.state;
    if state.teams.ptr_eq(&before.teams) && state.services.ptr_eq(&before.services) {
        return;
    }
    let mut windows = BTreeMap::new();
    for incident in state.held.iter().filter_map(|number| state.incidents.get(number)) {
        if let Some(Hold { reason: HoldReason::Maintenance(id), .. }) = incident.hold
            && let Some(window) = state.windows.get(&id)
            && incident.scopes().any(|(service, _)| state.is_exempt_from_window(window, service))
        {
            windows.insert(id, Arc::clone(window));
        }
    }
    // Storing a window reschedules its holds, which takes one fact however many incidents there are.
    for window in windows.into_values() {
        draft.emit(Fact::WindowSet { window: Box::new((*window).clone()), at: draft.now });
    }
}

/// Moves recurring windows that have ended to their next occurrence.
pub(crate) fn process_due_windows(draft: &mut Draft) {
    let now = draft.now;
    let timers = draft.state.window_timers.clone();
    let due = timers.iter().take_while(|(at, _)| *at <= now);
    draft.budget.for_each(draft, due, |draft, (_, id)| {
        let Some(old) = draft.state.windows.get(id).cloned() else { return };
        let mut new = (*old).clone();
        match old.weekly.as_ref().and_then(|weekly| weekly.next(now, old.end)) {
            Some((start, end)) => (new.start, new.end) = (start, end),
            None => new.weekly = None,
        }
        draft.emit(Fact::WindowSet { window: Box::new(new), at: now });
    });
}
