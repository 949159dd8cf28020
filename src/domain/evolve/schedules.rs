//! Changes to schedules, overrides and calendars.

use std::sync::Arc;

use super::config::{self, set_calendar, upsert};
use crate::id::{OverrideId, ScheduleId};
use crate::on_call::schedule::{Calendar, Override, Schedule};
use crate::state::State;

pub(super) fn delete(state: &mut State, id: ScheduleId) {
    state.schedules.remove(&id);
    state.handoff_notes.remove(&id);
    config::remove_from_teams(state, id.object_id());
}

pub(super) fn set_override(state: &mut State, schedule: ScheduleId, entry: &Override) {
    let set = |schedule: &mut Schedule| upsert(&mut schedule.overrides, entry, |existing| existing.id);
    state.objects_total += state.schedules.change(&schedule, set).unwrap_or_default();
}

pub(super) fn remove_override(state: &mut State, schedule: ScheduleId, id: OverrideId) {
    state.schedules.change(&schedule, |schedule| schedule.overrides.retain(|entry| entry.id != id));
}

pub(super) fn restore_override(
    state: &mut State,
    schedule: ScheduleId,
    entry: &Override,
    position: u32,
    has_new_id: bool,
) {
    let restored = state.schedules.change(&schedule, |schedule| {
        let position = (position as usize).min(schedule.overrides.len());
        schedule.overrides.insert(position, entry.clone());
    });
    state.objects_total += u64::from(restored.is_some() && has_new_id);
}

pub(super) fn save_calendar(state: &mut State, calendar: &Calendar) {
    state.objects_total += u64::from(!state.calendars.contains_key(&calendar.id));
    set_calendar(state, Arc::new(calendar.clone()));
}
