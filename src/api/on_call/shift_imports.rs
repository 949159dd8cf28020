//! `/shift_imports`: an addition of `pd`. Sets the shifts of several schedules with one command.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::address;
use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::desired::{Desired, DesiredSchedule, fold_name};
use pd_domain::id::UserId;
use pd_domain::incidents::state::State;
use pd_domain::schedule::changes::NewOverride;
use pd_domain::schedule::moves::moves;
use pd_domain::schedule::{Schedule, Shift, Span, clip};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shift_import::{
    ImportedSchedule, SCHEDULES_MAX, SHIFTS_MAX, ScheduleShifts, ShiftImport, ShiftImportCreate,
};
use pd_wire::rest::shifts::Effect;

use crate::as_code::shift_changes;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::id_of;
use crate::rest::ranges::parse_time;
use crate::routes::Routes;

/// Overrides that are further from an import are not part of the same rota.
const NEIGHBOR_DISTANCE_MAX: Duration = Duration::from_hours(90 * 24);
const COVERS_SHOWN_MAX: usize = 10;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::IMPORT_SHIFTS, import)
}

async fn import(mut cx: RequestContext, One(request): One<ShiftImportCreate>) -> Reply<One<ShiftImport>> {
    check_size(&request)?;
    let mut desired = Vec::new();
    let mut ranges = Vec::new();
    for (index, schedule) in request.schedules.iter().enumerate() {
        ranges.push(parse(&cx.state, &format!("schedules[{index}]"), schedule, &mut desired)?);
    }
    let operation = Operation::Configure(desired);
    let (Effect { unchanged, .. }, after) = cx.try_out(operation.clone())?;

    // Unlike other changes, an import is reported for its whole range, and also for schedules that it creates.
    let mut result = ShiftImport { effect: Effect { unchanged, ..Effect::default() }, schedules: Vec::new() };
    let future = Span { start: cx.deps().clock.now(), ..Span::ALWAYS };
    let mut assigned = BTreeSet::new();
    for (requested, range) in request.schedules.iter().zip(ranges) {
        let Some(new) = after.schedules.with_name(&requested.name).next() else { continue };
        let old = cx.state.schedules.get(&new.id).map(|old| &**old);
        result.schedules.push(count_changes(old, new));
        let Some(range) = clip(range, future) else { continue };
        let old_shifts = old.map(|old| cx.state.resolve_schedule(old).shifts(range)).unwrap_or_default();
        let new_shifts = after.resolve_schedule(new).shifts(range);
        let moved = moves(&old_shifts, &new_shifts, range);
        result.effect.warnings.extend(cover_warnings(&after, new, &new_shifts));
        result.effect.moves.extend(shift_changes(&cx.state, &after, new, &moved));
        assigned.extend(moved.iter().filter_map(|change| change.to));
        let checked = extend_to_neighbors(new, range, future);
        result.effect.warnings.extend(cx.conflict_warnings(&after, new, &[checked])?);
        result.effect.warnings.extend(kept_override_warning(&after, new, range));
        if after.policies.referrers(new.id).next().is_none() {
            result.effect.warnings.push(format!(
                "no escalation policy uses the schedule {}, so it pages nobody; add it to a policy, or import into \
                 another schedule",
                new.name
            ));
        }
    }
    result.effect.warnings.extend(former_namesake_warnings(&after, &assigned));
    if !cx.query.flag("dry_run")? {
        cx.submit(operation, None).await?;
        result.effect.applied = true;
    }
    Ok(One(result))
}

/// A row that repeats the rotation creates no override, so time off still applies to it.
fn cover_warnings(state: &State, schedule: &Schedule, shifts: &[Shift]) -> Vec<String> {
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

/// After a user has left, a first name in an old file silently fits their namesake.
fn former_namesake_warnings(state: &State, assigned: &BTreeSet<UserId>) -> Vec<String> {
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

/// Deleting a file's last row does not remove its shift, because the range then ends before it.
fn kept_override_warning(state: &State, schedule: &Schedule, range: Span) -> Option<String> {
    let next = schedule.overrides.iter().find(|entry| entry.span().contains(range.end))?;
    Some(format!(
        "the import into {} ends on {}; the later overrides are kept, starting with {}'s",
        schedule.name,
        Zone::named_or_utc(&schedule.time_zone).format_with_zone(range.end),
        state.users.get(&next.user)?.name
    ))
}

/// Extends the range to the overrides before and after it, so that a gap between two imported files is reported too.
fn extend_to_neighbors(schedule: &Schedule, range: Span, future: Span) -> Span {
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

fn check_size(request: &ShiftImportCreate) -> Result<(), Error> {
    let schedules = &request.schedules;
    let shifts: usize = schedules.iter().map(|schedule| schedule.shifts.len()).sum();
    if schedules.len() > SCHEDULES_MAX || shifts > SHIFTS_MAX {
        return Err(Error::invalid(format!(
            "schedules: an import is limited to {SCHEDULES_MAX} schedules and {SHIFTS_MAX} shifts"
        )));
    }
    let names: BTreeSet<String> = schedules.iter().map(|schedule| fold_name(&schedule.name)).collect();
    if names.len() < schedules.len() {
        return Err(Error::invalid("schedules: a schedule is listed twice"));
    }
    Ok(())
}

/// Adds one schedule's part of the command to `desired`, and returns its range.
fn parse(
    state: &State,
    path: &str,
    schedule: &ScheduleShifts,
    desired: &mut Vec<Desired>,
) -> Result<Span, Error> {
    let zone = address::time_zone(&schedule.time_zone)
        .map_err(|error| Error::invalid(format!("{path}.time_zone: {error}")))?;
    let zone = Zone::named_or_utc(&zone);
    let span = |path: &str, start: &str, end: &str| -> Result<Span, Error> {
        Ok(Span {
            start: parse_time(&zone, &format!("{path}.start"), start)?,
            end: parse_time(&zone, &format!("{path}.end"), end)?,
        })
    };
    let mut shifts = Vec::new();
    for (index, shift) in schedule.shifts.iter().enumerate() {
        let path = format!("{path}.shifts[{index}]");
        let Span { start, end } = span(&path, &shift.start, &shift.end)?;
        shifts.push(NewOverride { user: id_of(&format!("{path}.user"), &shift.user)?, start, end });
    }
    let name = schedule.name.trim();
    if state.schedules.with_name(name).next().is_none() {
        desired.push(Desired::Schedule(Box::new(DesiredSchedule {
            name: name.into(),
            description: None,
            time_zone: zone.name().into(),
            layers: Vec::new(),
            teams: None,
        })));
    }
    let range = span(path, &schedule.start, &schedule.end)?;
    desired.push(Desired::Shifts { schedule: name.into(), range, shifts });
    Ok(range)
}

fn count_changes(old: Option<&Schedule>, new: &Schedule) -> ImportedSchedule {
    let old_overrides = old.map(|old| old.overrides.as_slice()).unwrap_or_default();
    let old_ids: BTreeSet<_> = old_overrides.iter().map(|entry| entry.id).collect();
    let kept: BTreeSet<_> = new.overrides.iter().map(|entry| (entry.id, entry.span())).collect();
    let removed = old_overrides.iter().filter(|entry| !kept.contains(&(entry.id, entry.span())));
    ImportedSchedule {
        name: new.name.to_string(),
        created: old.is_none(),
        overrides_created: new.overrides.iter().filter(|entry| !old_ids.contains(&entry.id)).count(),
        overrides_removed: removed.count(),
    }
}
