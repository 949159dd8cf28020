//! `/shift_imports`: sets the shifts of several schedules in one command. This is a `pd` extension to PagerDuty's
//! API.

use std::collections::BTreeSet;

use pd_as_code::shift_changes;
use pd_base::address;
use pd_base::zone::Zone;
use pd_domain::command::Operation;
use pd_domain::command::desired::{Desired, DesiredSchedule};
use pd_domain::object::fold_name;
use pd_domain::on_call::schedule::Schedule;
use pd_domain::on_call::schedule::changes::NewOverride;
use pd_domain::on_call::schedule::moves::moves;
use pd_domain::span::{Span, clip};
use pd_domain::state::State;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::shift_import::{
    ImportedSchedule, SCHEDULES_MAX, SHIFTS_MAX, ScheduleShifts, ShiftImport, ShiftImportCreate,
};
use pd_wire::rest::shifts::Effect;

use super::shift_import_warnings::{
    cover_warnings, extend_to_neighbors, former_namesake_warnings, kept_override_warning,
    unused_schedule_warning,
};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::id_of;
use crate::rest::ranges::parse_time;
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::IMPORT_SHIFTS, import)
}

async fn import(mut cx: RequestContext, One(request): One<ShiftImportCreate>) -> ApiResult<One<ShiftImport>> {
    check_size(&request)?;
    let mut desired = Vec::new();
    let mut ranges = Vec::new();
    for (index, schedule) in request.schedules.iter().enumerate() {
        ranges.push(parse(&cx.state, &format!("schedules[{index}]"), schedule, &mut desired)?);
    }
    let operation = Operation::Configure(desired);
    let (Effect { unchanged, .. }, after) = cx.dry_run(operation.clone())?;

    // Unlike other changes, an import reports its effect over the whole imported range. The report also covers any
    // schedules that the import creates.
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
        result.effect.warnings.extend(unused_schedule_warning(&after, new));
    }
    result.effect.warnings.extend(former_namesake_warnings(&after, &assigned));
    if !cx.query.flag("dry_run")? {
        cx.submit(operation, None).await?;
        result.effect.applied = true;
    }
    Ok(One(result))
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
