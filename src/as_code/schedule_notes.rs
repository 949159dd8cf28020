//! Adds notes to a plan when a schedule edit has side effects that are probably unintended.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::on_call::schedule::{Layer, Schedule};
use pd_domain::query::on_call::ResolvedSchedule;
use pd_domain::span::Span;
use pd_domain::state::State;

const DAY: Duration = Duration::from_hours(24);

/// Returns the notes for `schedule`, which is new or changed in `after`.
pub(super) fn notes(before: &State, after: &State, schedule: &Schedule, now: Timestamp) -> Vec<String> {
    let old = before.schedules.get(&schedule.id);
    let old_layer = |layer: &Layer| old.and_then(|old| old.layer(layer.id));
    let mut notes = Vec::new();
    for layer in &schedule.layers {
        if old_layer(layer) != Some(layer) && rotates_through_weekends(layer) {
            notes.push(format!(
                "layer `{}` also advances on weekends, when it is inactive, so some users' days are skipped; to count \
                 only Monday to Friday, use `--working-days` or `working_days = true`",
                layer.name
            ));
        }
    }
    let start = schedule.layers.iter().map(|layer| layer.start).min();
    if let Some(start) = start.filter(|start| old.is_none() && now.since(*start) > DAY) {
        notes.push(format!(
            "the schedule is backdated to {}, which permanently adds on-call hours to past reports; to avoid that, omit \
             `start` from its layers",
            Zone::named_or_utc(&schedule.time_zone).format_with_zone(start)
        ));
    }
    if let Some(old) = old {
        let previous = before.resolve_schedule(old);
        let current = after.resolve_schedule(schedule);
        let only_users_differ = |layer: &Layer| {
            old_layer(layer).is_some_and(|old| {
                old.users != layer.users && Layer { users: layer.users.clone(), ..old.clone() } == *layer
            })
        };
        if let Some((from, to)) = previous.on_call(now).zip(current.on_call(now))
            && from.user != to.user
            && schedule.includes_user(from.user, now)
            && schedule.layers.iter().any(only_users_differ)
        {
            notes.push(
                "the new list of users changes who is on call now; to keep the current shift, use `pd schedule layer set` \
                 with --add or --remove"
                    .to_owned(),
            );
        }
        let upcoming = schedule.overrides.iter().filter(|entry| entry.end > now);
        let has_moved =
            |at: &Timestamp| *at > now && is_handoff(&previous, *at) && !is_handoff(&current, *at);
        let count = upcoming.filter(|entry| [entry.start, entry.end].iter().any(has_moved)).count();
        if count > 0 {
            notes.push(format!(
                "overrides and swaps keep their times, and {count} of them will no longer match the handoffs; review them \
                 with `pd override list`"
            ));
        }
    }
    notes.into_iter().map(|note| format!("schedules[\"{}\"]: {note}", schedule.name)).collect()
}

fn rotates_through_weekends(layer: &Layer) -> bool {
    let days: BTreeSet<Option<u8>> =
        layer.restrictions.iter().map(|restriction| restriction.day_of_week).collect();
    let is_daily = layer.turn == DAY && !layer.working_days && layer.users.len() > 1;
    is_daily
        && days.into_iter().eq((1..=5).map(Some))
        && layer
            .restrictions
            .iter()
            .all(|restriction| u64::from(restriction.duration_seconds) <= DAY.as_secs())
}

fn is_handoff(schedule: &ResolvedSchedule<'_>, at: Timestamp) -> bool {
    let second = Duration::from_secs(1);
    let user_from = |start: Timestamp| {
        schedule
            .rotation_shifts(Span { start, end: start.plus(second) })
            .first()
            .map(|shift| shift.on_call.user)
    };
    user_from(at.minus(second)) != user_from(at)
}
