//! Creates and deletes overrides as undoable actions, and undoes them. See `docs/guides/incidents.md` for the
//! rules.

use super::overrides;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::incidents::undo::cannot_undo;
use crate::fact::Fact;
use crate::id::{OverrideId, ScheduleId, UserId};
use crate::incident::action::{ActionKind, LastAction, OverrideChange, UndoResult};
use crate::on_call::schedule::changes::NewOverride;
use crate::on_call::schedule::{Override, Schedule};
use crate::span::Span;

const CHANGED: &str = "the override has since been changed or deleted";

/// Creates an override, and records the action so that it can be undone.
pub(crate) fn create(
    draft: &mut Draft,
    by: Option<UserId>,
    schedule: ScheduleId,
    new: &NewOverride,
) -> Result<CommandOutput, Rejection> {
    if let Some(id) = overrides::find_same(draft, schedule, new) {
        return Ok(CommandOutput::Object(id.object_id()));
    }
    let before = draft.savepoint();
    let entry = overrides::create(draft, schedule, new)?;
    let id = entry.id.object_id();
    let cover = OverrideChange {
        schedule,
        entry,
        left: None,
        under: Vec::new(),
        over: Vec::new(),
        others: Vec::new(),
    };
    record(draft, &before, by, ActionKind::CreateOverride, cover);
    Ok(CommandOutput::Object(id))
}

/// Creates all overrides for a swap, and records the action so that it can be undone.
pub(crate) fn swap(
    draft: &mut Draft,
    by: Option<UserId>,
    schedule: ScheduleId,
    requested: &[NewOverride],
) -> Result<CommandOutput, Rejection> {
    let before = draft.savepoint();
    let mut created = Vec::new();
    for new in requested {
        if overrides::find_same(draft, schedule, new).is_none() {
            created.push(overrides::create(draft, schedule, new)?);
        }
    }
    if let Some((entry, others)) = created.split_first() {
        let entry = entry.clone();
        let others = others.to_vec();
        let cover =
            OverrideChange { schedule, entry, left: None, under: Vec::new(), over: Vec::new(), others };
        record(draft, &before, by, ActionKind::Swap, cover);
    }
    Ok(CommandOutput::Changed)
}

/// Deletes an override, and records the action so that it can be undone.
pub(crate) fn delete(
    draft: &mut Draft,
    by: Option<UserId>,
    schedule: ScheduleId,
    id: OverrideId,
) -> Result<CommandOutput, Rejection> {
    let before = draft.savepoint();
    overrides::delete(draft, schedule, id)?;
    let all = before.state().schedules.get(&schedule).map(|stored| stored.overrides.as_slice());
    let all = all.unwrap_or_default();
    if let Some(place) = all.iter().position(|entry| entry.id == id) {
        let entry = all[place].clone();
        let freed = Span { start: entry.start.max(draft.now), end: entry.end };
        let ids =
            |entries: &[Override]| overlapping(entries, freed, id).map(|other| other.id).collect::<Vec<_>>();
        let under = ids(&all[..place]);
        let over = ids(&all[place..]);
        let left = draft.state.schedules.get(&schedule).and_then(|stored| find(stored, id)).cloned();
        let cover = OverrideChange { schedule, entry, left, under, over, others: Vec::new() };
        record(draft, &before, by, ActionKind::DeleteOverride, cover);
    }
    Ok(CommandOutput::Changed)
}

fn record(
    draft: &mut Draft,
    before: &Savepoint,
    by: Option<UserId>,
    what: ActionKind,
    cover: OverrideChange,
) {
    if let Some(by) = by {
        let incidents = Vec::new();
        let at = draft.now;
        let cover = Some(Box::new(cover));
        draft.emit_before(before, by, Fact::ActionBegun { by, what, incidents, at, cover });
    }
}

/// Returns the overrides, other than `id`, that overlap the span.
fn overlapping(all: &[Override], span: Span, id: OverrideId) -> impl Iterator<Item = &Override> {
    all.iter().filter(move |other| other.id != id && other.start < span.end && span.start < other.end)
}

fn find(schedule: &Schedule, id: OverrideId) -> Option<&Override> {
    schedule.overrides.iter().find(|entry| entry.id == id)
}

pub(crate) fn undo(
    draft: &mut Draft,
    action: &LastAction,
    cover: &OverrideChange,
) -> Result<CommandOutput, Rejection> {
    let schedule = draft.state.schedules.get(&cover.schedule).cloned();
    let schedule = schedule.ok_or_else(|| nothing_undone("the schedule was deleted"))?;
    let entry = if action.what == ActionKind::DeleteOverride {
        if find(&schedule, cover.entry.id) != cover.left.as_ref() {
            return Err(nothing_undone(CHANGED));
        }
        if cover.entry.end <= draft.now {
            return Err(nothing_undone("the override would have ended by now"));
        }
        restore(draft, &schedule, cover)?
    } else {
        delete_created(draft, &schedule, cover)?;
        cover.entry.clone()
    };
    draft.emit(Fact::ActionUndone { by: action.by, at: draft.now });
    let restored = Vec::new();
    let left = Vec::new();
    let entry = Some((cover.schedule, entry));
    Ok(CommandOutput::Undone(Box::new(UndoResult {
        what: action.what,
        at: action.at,
        restored,
        left,
        cover: entry,
    })))
}

fn delete_created(draft: &mut Draft, schedule: &Schedule, cover: &OverrideChange) -> Result<(), Rejection> {
    let created = || std::iter::once(&cover.entry).chain(&cover.others);
    if created().any(|entry| find(schedule, entry.id) != Some(entry)) {
        return Err(nothing_undone(CHANGED));
    }
    let now = draft.now;
    if created().all(|entry| entry.end <= now) {
        return Err(nothing_undone("the override has already ended"));
    }
    created()
        .filter(|entry| entry.end > now)
        .try_for_each(|entry| overrides::delete(draft, schedule.id, entry.id))
}

fn nothing_undone(why: &str) -> Rejection {
    cannot_undo(format!("nothing was undone: {why}"))
}

/// Restores a deleted override for the rest of its time span, with its previous precedence among overlapping
/// overrides.
fn restore(draft: &mut Draft, schedule: &Schedule, cover: &OverrideChange) -> Result<Override, Rejection> {
    let OverrideChange { schedule: id, entry, left, under, over, others: _ } = cover;
    let start = entry.start.max(draft.now.whole_second());
    let remaining = Span { start, end: entry.end };
    let mut competing = overlapping(&schedule.overrides, remaining, entry.id);
    if competing.any(|other| !under.contains(&other.id) && !over.contains(&other.id)) {
        return Err(nothing_undone("another override has since been created for that time"));
    }
    if !draft.state.users.contains_key(&entry.user) {
        return Err(nothing_undone("the override's user was deleted"));
    }
    overrides::check_limit(schedule, draft.now)?;
    match left {
        Some(left) if left.end >= draft.now => {
            draft.emit(Fact::OverrideSet { schedule: *id, entry: entry.clone() });
            Ok(entry.clone())
        }
        left => {
            let restored_id =
                if left.is_some() { OverrideId::from(check::next_object_id(draft)?) } else { entry.id };
            let entry = Override { id: restored_id, start, ..entry.clone() };
            let place = restored_index(schedule, cover);
            draft.emit(Fact::OverrideRestored {
                schedule: *id,
                entry: entry.clone(),
                place,
                fresh: left.is_some(),
            });
            Ok(entry)
        }
    }
}

/// Returns the index at which to restore an override. If part of the override has already elapsed, it goes right
/// after that part. Otherwise it is placed in order of creation. In either case it goes before the overrides that
/// took precedence over it.
fn restored_index(schedule: &Schedule, cover: &OverrideChange) -> u32 {
    let all = &schedule.overrides;
    let left = cover.left.as_ref().and_then(|left| all.iter().position(|entry| entry.id == left.id));
    let preferred = left.map_or_else(
        || all.iter().take_while(|entry| entry.created_at <= cover.entry.created_at).count(),
        |place| place + 1,
    );
    let winner = all.iter().position(|entry| cover.over.contains(&entry.id)).unwrap_or(all.len());
    u32::try_from(preferred.min(winner)).unwrap_or(u32::MAX)
}
