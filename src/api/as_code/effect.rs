//! Effects of changed schedules on users: who is on call instead of whom, and when nobody is.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::incidents::state::State;
use pd_domain::schedule::{Schedule, Shift, Span, join_by_user};
use pd_wire::configuration::ShiftChange;

use super::ConfigContext;

/// How far ahead schedules are compared.
const AHEAD: Duration = Duration::from_secs(4 * 7 * 24 * 60 * 60);
/// Maximum number of moves that are reported for a schedule.
const MOVES_MAX: usize = 10;
/// Maximum cost of all rendering, in the units of [`Schedule::cost`].
const COST_MAX: u64 = 20_000_000;

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Effects {
    /// By schedule, then by time.
    pub moves: Vec<ShiftChange>,
    /// Schedules that were skipped, because rendering them would take too long.
    pub skipped: Vec<String>,
}

/// A span in which another user is on call than before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Move {
    span: Span,
    from: Option<UserId>,
    to: Option<UserId>,
}

/// Compares the schedules of two states for four weeks from now. For a new schedule only gaps are reported.
pub(crate) fn effects(before: &State, after: ConfigContext<'_>) -> Effects {
    let range = Span { start: after.now, end: after.now.plus(AHEAD) };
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
        let cost = schedule.cost(range) + old.map_or(0, |old| old.cost(range));
        let Some(rest) = left.checked_sub(cost) else {
            effects.skipped.push(schedule.name.to_string());
            continue;
        };
        left = rest;
        let new = after.state.resolve_schedule(schedule).shifts(range);
        let was = match old {
            Some(old) => before.resolve_schedule(old).shifts(range),
            // Before a new schedule nobody was on call.
            None => Vec::new(),
        };
        let moves = moves(&was, &new, range);
        let told = if old.is_some() {
            moves
        } else {
            let gaps = pd_domain::schedule::gaps(&new, range).into_iter();
            gaps.map(|span| Move { span, from: None, to: None }).collect()
        };
        effects.moves.extend(to_wire(before, after, schedule, &told));
    }
    effects
}

/// The spans in which the two differ; adjacent ones with the same users are merged.
fn moves(before: &[Shift], after: &[Shift], range: Span) -> Vec<Move> {
    let (before, after) = (join_by_user(before), join_by_user(after));
    let mut edges: Vec<Timestamp> = vec![range.start, range.end];
    for (span, _) in before.iter().chain(&after) {
        edges.extend([span.start, span.end]);
    }
    edges.sort_unstable();
    edges.dedup();
    let mut moves: Vec<Move> = Vec::new();
    let (mut old, mut new) = (before.iter().peekable(), after.iter().peekable());
    for pair in edges.windows(2) {
        let span = Span { start: pair[0], end: pair[1] };
        let (from, to) = (at(&mut old, span.start), at(&mut new, span.start));
        if from == to {
            continue;
        }
        match moves.last_mut().filter(|it| it.span.end == span.start && (it.from, it.to) == (from, to)) {
            Some(last) => last.span.end = span.end,
            None => moves.push(Move { span, from, to }),
        }
    }
    moves
}

/// The user on call at `now`, which must never decrease.
fn at<'a>(
    shifts: &mut std::iter::Peekable<impl Iterator<Item = &'a (Span, UserId)>>,
    now: Timestamp,
) -> Option<UserId> {
    while shifts.peek().is_some_and(|(span, _)| span.end <= now) {
        shifts.next();
    }
    shifts.peek().filter(|(span, _)| span.contains(now)).map(|(_, user)| *user)
}

fn to_wire(
    before: &State,
    after: ConfigContext<'_>,
    schedule: &Schedule,
    moves: &[Move],
) -> Vec<ShiftChange> {
    let zone = Zone::named_or_utc(&schedule.time_zone);
    let name = |id: UserId| {
        let user = after.state.users.get(&id).or_else(|| before.users.get(&id));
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;
    use pd_domain::id::LayerId;
    use pd_domain::schedule::{OnCall, OnCallSource};

    /// `a0-5 b5-9`: whom, from when until when.
    fn shifts(text: &str) -> Vec<Shift> {
        let shift = |part: &str| {
            let (user, times) = part.split_at(1);
            let (start, end) = times.split_once('-').unwrap();
            let at = |text: &str| Timestamp::from_millis(text.parse().unwrap());
            let user = format!("PUSER0{}", user.to_uppercase()).parse::<UserId>().unwrap();
            let by = OnCallSource::Layer("PLAYER1".parse::<LayerId>().unwrap());
            let on_call = OnCall { user, by, instead_of: None, although_absent: false };
            Shift { span: Span { start: at(start), end: at(end) }, on_call }
        };
        text.split_whitespace().map(shift).collect()
    }

    #[test]
    fn moves_are_where_the_two_differ_and_nowhere_else() {
        let check = |before: &str, after: &str, expected: &str| {
            let range = Span { start: Timestamp::EPOCH, end: Timestamp::from_millis(9) };
            let name =
                |user: Option<UserId>| user.map_or("-".to_owned(), |it| it.to_string()[6..].to_lowercase());
            let found = moves(&shifts(before), &shifts(after), range);
            let told = |it: &Move| {
                let (start, end) = (it.span.start.as_millis(), it.span.end.as_millis());
                format!("{start}-{end} {}>{}", name(it.from), name(it.to))
            };
            let found: Vec<_> = found.iter().map(told).collect();
            assert_eq!(found.join(", "), expected, "{before} | {after}");
        };
        check("a0-9", "a0-9", "");
        check("a0-9", "b0-9", "0-9 a>b");
        check("a0-5 b5-9", "a0-3 b3-9", "3-5 a>b");
        check("a0-5 b5-9", "b0-5 a5-9", "0-5 a>b, 5-9 b>a");
        check("a0-9", "a0-3", "3-9 a>-");
        check("", "a2-4", "2-4 ->a");
        check("a0-4 a4-9", "b0-2 b2-9", "0-9 a>b");
        check("a0-3 b3-6 a6-9", "a0-9", "3-6 b>a");
    }
}
