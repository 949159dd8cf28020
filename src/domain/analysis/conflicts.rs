//! Finds conflicts in a schedule's shifts. Used both when shifts are changed and by `pd check`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::id::{PolicyId, ScheduleId, UserId};
use crate::on_call::policy::DirectTarget;
use crate::on_call::schedule::{OnCallSource, Schedule, Shift, gaps};
use crate::query::reachability::reachability;
use crate::span::{Span, clip, merge_spans};
use crate::state::State;
use crate::user::{Channel, Urgency};

/// Maximum cost of rendering another level's schedule for one range, in the units of [`Schedule::cost`].
const COST_MAX: u64 = 100_000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Conflict {
    /// Nobody is on call.
    Gap,
    /// The user has an override during their time off.
    TimeOff(UserId),
    /// The user is their own backup: they are also the only person on call in schedule `other`, which another level
    /// of the policy targets.
    TwoLevels { user: UserId, policy: PolicyId, other: ScheduleId },
    /// An override or a stand-in shift makes the user their own backup, because another level of the policy also
    /// targets them, directly or through their team. `level` is 1-based.
    OwnBackup { user: UserId, policy: PolicyId, level: usize },
    /// No provider can deliver a high-urgency page to the user.
    Unreachable(UserId),
}

/// Returns each conflict within `ranges`, with the spans in which it applies.
pub fn conflicts(
    state: &State,
    schedule: &Schedule,
    ranges: &[Span],
    channels: &BTreeSet<Channel>,
) -> BTreeMap<Conflict, Vec<Span>> {
    let resolved = state.resolve_schedule(schedule);
    let mut found = Vec::new();
    for &range in ranges {
        let shifts = resolved.shifts(range);
        found.extend(gaps(&shifts, range).into_iter().map(|gap| (Conflict::Gap, gap)));
        for Shift { span, on_call } in &shifts {
            if let Some(user) = state.users.get(&on_call.user)
                && !reachability(user, Urgency::High, channels).is_reachable()
            {
                found.push((Conflict::Unreachable(user.id), *span));
            }
        }
        let shifts_of = |other| Some(Cow::Owned(state.resolve_schedule_by_id(other)?.shifts(range)));
        found.extend(double_bookings(state, schedule.id, range, &shifts, shifts_of));
    }
    by_conflict(found)
}

/// Returns when the users in `shifts` are also on time off or on another level. `shifts_of` returns another schedule's
/// shifts in `range`, so that a caller who has rendered every schedule does not render them again.
pub(super) fn double_bookings<'a>(
    state: &State,
    schedule: ScheduleId,
    range: Span,
    shifts: &[Shift],
    shifts_of: impl Fn(ScheduleId) -> Option<Cow<'a, [Shift]>>,
) -> Vec<(Conflict, Span)> {
    let sole_users = sole_users_on_other_levels(state, schedule);
    let mut found = Vec::new();
    for &Shift { span, on_call } in shifts {
        let user = on_call.user;
        // Skip regular layer shifts. A layer keeps a user on call during time off only if all of the layer's users
        // are off, and that case is reported separately.
        if matches!(on_call.by, OnCallSource::Layer(_)) || !state.users.contains_key(&user) {
            continue;
        }
        for overlap in state.absences.of(user).iter().filter_map(|absence| clip(*absence, span)) {
            found.push((Conflict::TimeOff(user), overlap));
        }
        // A team lead who is the fixed backup for a rotation often has regular shifts in that rotation too, so this
        // conflict is reported only for overrides and stand-ins.
        for &(_, policy, level) in sole_users.iter().filter(|(sole, ..)| *sole == user) {
            found.push((Conflict::OwnBackup { user, policy, level }, span));
        }
    }
    for (policy, other) in state.schedules_on_other_levels(schedule) {
        if state.render_cost(other, range) > COST_MAX {
            continue;
        }
        for (user, overlap) in shared_shifts(shifts, &shifts_of(other).unwrap_or_default()) {
            found.push((Conflict::TwoLevels { user, policy, other }, overlap));
        }
    }
    found
}

pub(super) fn by_conflict(found: Vec<(Conflict, Span)>) -> BTreeMap<Conflict, Vec<Span>> {
    let mut grouped: BTreeMap<Conflict, Vec<Span>> = BTreeMap::new();
    for (conflict, span) in found {
        grouped.entry(conflict).or_default().push(span);
    }
    grouped.into_iter().map(|(conflict, spans)| (conflict, merge_spans(spans))).collect()
}

/// Returns the levels that page a single fixed user. Only policies in which this schedule is the sole target of a
/// level are considered.
fn sole_users_on_other_levels(state: &State, schedule: ScheduleId) -> Vec<(UserId, PolicyId, usize)> {
    let mut found = Vec::new();
    for policy in state.policies.referrers(schedule) {
        let levels = policy.rules.iter().map(|rule| Vec::from_iter(state.direct_targets(rule).take(2)));
        let levels = Vec::from_iter(levels);
        if !levels.iter().any(|targets| targets[..] == [DirectTarget::Schedule(schedule)]) {
            continue;
        }
        for (level, targets) in (1..).zip(&levels) {
            if let [DirectTarget::User(user)] = targets[..] {
                found.push((user, policy.id, level));
            }
        }
    }
    found
}

/// Returns the spans in which the same user is on call in both lists. Both lists must be sorted.
fn shared_shifts(mut first: &[Shift], mut second: &[Shift]) -> Vec<(UserId, Span)> {
    let mut shared = Vec::new();
    while let ([one, first_rest @ ..], [other, second_rest @ ..]) = (first, second) {
        if one.on_call.user == other.on_call.user {
            shared.extend(clip(one.span, other.span).map(|overlap| (one.on_call.user, overlap)));
        }
        if one.span.end <= other.span.end {
            first = first_rest;
        } else {
            second = second_rest;
        }
    }
    shared
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::decide::tests::script::run;
    use crate::decide::tests::world::hours;

    /// Returns the conflicts in the `ops` schedule on the first day.
    fn find_conflicts(story: &str) -> Vec<(String, Vec<Span>)> {
        let world = run(&format!("schedule ops ann,bob 12h; schedule backup bob,ann 12h; {story}")).0;
        let schedule = &world.state.schedules[&world.schedule_id("ops")];
        let channels = world.state.users.values().flat_map(|user| &user.contact_methods);
        let channels = channels.map(|method| method.channel).collect();
        let describe = |conflict| match conflict {
            Conflict::Gap => "gap".to_owned(),
            Conflict::TimeOff(user) => format!("{} is off", world.name(user)),
            Conflict::TwoLevels { user, .. } | Conflict::OwnBackup { user, .. } => {
                format!("{} twice", world.name(user))
            }
            Conflict::Unreachable(user) => format!("{} unreachable", world.name(user)),
        };
        let all = conflicts(&world.state, schedule, &[hours(0, 24)], &channels);
        all.into_iter().map(|(conflict, spans)| (describe(conflict), spans)).collect()
    }

    #[test]
    fn conflicts_are_reported_with_their_time_ranges() {
        let two_levels = "policy @ops 10m / @backup 10m";
        for (story, expected) in [
            (two_levels.to_owned(), None),
            (format!("{two_levels}; override ops bob 2h 5h"), Some(("bob twice", hours(2, 5)))),
            (format!("{two_levels}; away ann 3h 4h"), Some(("bob twice", hours(3, 4)))),
            ("policy @ops 10m / @backup,cid 10m; override ops bob 2h 5h".to_owned(), None),
            (
                "policy @ops 10m / cid 10m; override ops cid 2h 5h".to_owned(),
                Some(("cid twice", hours(2, 5))),
            ),
            ("policy @ops 10m / cid,ann 10m; override ops cid 2h 5h".to_owned(), None),
            ("policy @ops 10m / ann 10m".to_owned(), None),
            ("away cid 4h 9h; override ops cid 2h 5h".to_owned(), Some(("cid is off", hours(4, 5)))),
            ("silent bob".to_owned(), Some(("bob unreachable", hours(12, 24)))),
        ] {
            let expected = Vec::from_iter(expected.map(|(conflict, span)| (conflict.to_owned(), vec![span])));
            assert_eq!(find_conflicts(&story), expected, "{story}");
        }
    }
}
