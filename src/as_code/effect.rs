//! How schedule changes affect users: who replaces whom on call, and when no one is on call.

use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::schedule::Schedule;
use pd_domain::on_call::schedule::moves::{Move, moves};
use pd_domain::span::{Span, merge_spans};
use pd_domain::state::State;
use pd_wire::configuration::ShiftChange;

use super::{ConfigContext, schedule_notes};

/// How far ahead schedules are compared.
const HORIZON: Duration = Duration::from_secs(4 * 7 * 24 * 60 * 60);
/// Maximum number of shift changes that are reported per schedule.
const MOVES_MAX: usize = 10;
/// Maximum total cost of rendering schedules, in the units of [`Schedule::cost`].
const COST_MAX: u64 = 20_000_000;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Effects {
    /// The shift changes, ordered by schedule and then by time.
    pub moves: Vec<ShiftChange>,
    /// For each existing schedule, the periods in which a different user is on call.
    pub changed: Vec<(ScheduleId, Vec<Span>)>,
    pub notes: Vec<String>,
}

/// Compares the schedules of two states over the next four weeks. For a new schedule, only gaps are reported.
pub fn effects(before: &State, after: ConfigContext<'_>) -> Effects {
    let range = Span { start: after.now, end: after.now.plus(HORIZON) };
    let mut effects = Effects::default();
    let mut budget = COST_MAX;
    let mut changed: Vec<(ScheduleId, &Schedule)> = Vec::new();
    for (id, schedule) in &after.state.schedules {
        if before.schedules.get(id).is_none_or(|old| old != schedule) {
            changed.push((*id, schedule));
        }
    }
    changed.sort_by_cached_key(|(_, schedule)| schedule.name.to_lowercase());
    for (id, schedule) in changed {
        let old = before.schedules.get(&id);
        let cost = after.state.render_cost(id, range) + before.render_cost(id, range);
        let Some(rest) = budget.checked_sub(cost) else {
            let name = &schedule.name;
            effects.notes.push(format!(
                "schedules[\"{name}\"]: on-call changes were not computed because it would take too long"
            ));
            continue;
        };
        budget = rest;
        effects.notes.extend(schedule_notes::notes(before, after.state, schedule, after.now));
        let new = after.state.resolve_schedule(schedule).shifts(range);
        let previous = match old {
            Some(old) => before.resolve_schedule(old).shifts(range),
            // The schedule is new, so it has no previous shifts.
            None => Vec::new(),
        };
        let moves = moves(&previous, &new, range);
        let reported = if old.is_some() {
            // Leave out gaps, because the plan already lists them as shift changes.
            let covered = moves.iter().filter(|moved| moved.to.is_some()).map(|moved| moved.span);
            effects.changed.push((id, merge_spans(covered.collect())));
            moves
        } else {
            let gaps = pd_domain::on_call::schedule::gaps(&new, range).into_iter();
            gaps.map(|span| Move { span, from: None, to: None }).collect()
        };
        effects.moves.extend(to_wire(before, after.state, schedule, &reported));
    }
    effects
}

pub fn to_wire(before: &State, after: &State, schedule: &Schedule, moves: &[Move]) -> Vec<ShiftChange> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let name = |id: UserId| {
        let user = after.users.get(&id).or_else(|| before.users.get(&id));
        user.map_or_else(|| id.to_string(), |user| user.name.to_string())
    };
    let mut changes: Vec<ShiftChange> = moves
        .iter()
        .take(MOVES_MAX)
        .map(|moved| ShiftChange {
            schedule: schedule.name.to_string(),
            time_zone: zone.name().to_owned(),
            start: zone.to_iso(moved.span.start),
            end: zone.to_iso(moved.span.end),
            from: moved.from.map(name),
            to: moved.to.map(name),
            from_id: moved.from.map(|id| id.to_string()),
            to_id: moved.to.filter(|id| before.users.contains_key(id)).map(|id| id.to_string()),
            more: 0,
        })
        .collect();
    if let Some(last) = changes.last_mut() {
        last.more = moves.len().saturating_sub(MOVES_MAX);
    }
    changes
}
