//! Effects of changed schedules on users: who is on call instead of whom, and when nobody is.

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
/// Maximum number of moves that are reported for a schedule.
const MOVES_MAX: usize = 10;
/// Maximum cost of all rendering, in the units of [`Schedule::cost`].
const COST_MAX: u64 = 20_000_000;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Effects {
    /// By schedule, then by time.
    pub moves: Vec<ShiftChange>,
    /// When someone else is on call, for each existing schedule.
    pub changed: Vec<(ScheduleId, Vec<Span>)>,
    pub notes: Vec<String>,
}

/// Compares the schedules of two states for four weeks from now. For a new schedule only gaps are reported.
pub fn effects(before: &State, after: ConfigContext<'_>) -> Effects {
    let range = Span { start: after.now, end: after.now.plus(HORIZON) };
    let mut effects = Effects::default();
    let mut left = COST_MAX;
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
        let Some(rest) = left.checked_sub(cost) else {
            let name = &schedule.name;
            effects.notes.push(format!(
                "schedules[\"{name}\"]: on-call changes were not computed because it would take too long"
            ));
            continue;
        };
        left = rest;
        effects.notes.extend(schedule_notes::notes(before, after.state, schedule, after.now));
        let new = after.state.resolve_schedule(schedule).shifts(range);
        let was = match old {
            Some(old) => before.resolve_schedule(old).shifts(range),
            // Before a new schedule nobody was on call.
            None => Vec::new(),
        };
        let moves = moves(&was, &new, range);
        let told = if old.is_some() {
            // The plan lists gaps as moves.
            let covered = moves.iter().filter(|moved| moved.to.is_some()).map(|moved| moved.span);
            effects.changed.push((id, merge_spans(covered.collect())));
            moves
        } else {
            let gaps = pd_domain::on_call::schedule::gaps(&new, range).into_iter();
            gaps.map(|span| Move { span, from: None, to: None }).collect()
        };
        effects.moves.extend(to_wire(before, after.state, schedule, &told));
    }
    effects
}

pub fn to_wire(before: &State, after: &State, schedule: &Schedule, moves: &[Move]) -> Vec<ShiftChange> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let name = |id: UserId| {
        let user = after.users.get(&id).or_else(|| before.users.get(&id));
        user.map_or_else(|| id.to_string(), |user| user.name.to_string())
    };
    let mut told: Vec<ShiftChange> = moves
        .iter()
        .take(MOVES_MAX)
        .map(|it| ShiftChange {
            schedule: schedule.name.to_string(),
            time_zone: zone.name().to_owned(),
            start: zone.to_iso(it.span.start),
            end: zone.to_iso(it.span.end),
            from: it.from.map(name),
            to: it.to.map(name),
            more: 0,
        })
        .collect();
    if let Some(last) = told.last_mut() {
        last.more = moves.len().saturating_sub(MOVES_MAX);
    }
    told
}
