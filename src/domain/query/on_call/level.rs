//! Resolves an escalation level at a point in time, to find its users and the schedules that put them on call.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::incident::UnreachedReason;
use crate::notification::page::usable_methods;
use crate::on_call::policy::{DirectTarget, EscalationPolicy, EscalationRule, Strategy};
use crate::on_call::schedule::{LevelOnCall, ScheduleOnCall};
use crate::query::on_call::level;
use crate::state::State;

/// The users of a level at an instant.
#[derive(PartialEq, Debug, Default)]
pub(crate) struct LevelUsers {
    /// The users, without duplicates.
    pub(crate) users: Vec<UserId>,
    pub(crate) on_call: LevelOnCall,
    /// For a round-robin level, the index of the target to page next time.
    pub(crate) next_target: Option<u32>,
}

/// How a level treats users who are on time off.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AbsentUsers {
    LeftOut,
    Paged,
}

impl AbsentUsers {
    /// Decides how these levels treat users on time off. Returns `LeftOut` if the levels have another user who can
    /// be paged and is not in `unreached`, and `Paged` otherwise.
    pub(crate) fn in_levels(
        state: &State,
        rules: &[EscalationRule],
        unreached: &[UserId],
        now: Timestamp,
    ) -> Self {
        if state.absences.is_empty() {
            return Self::Paged;
        }
        let mut present = rules
            .iter()
            .flat_map(|rule| resolve_targets(state, state.direct_targets(rule), Self::LeftOut, now).users);
        let is_available = |user| !unreached.contains(&user) && self::is_reachable(state, user);
        if present.any(is_available) { Self::LeftOut } else { Self::Paged }
    }
}

/// Returns the users that a level pages at `now`. A round-robin level pages the users of the next reachable target.
/// If no target is reachable, the users of all targets are returned, so that the caller can record why no one was
/// reached.
pub(crate) fn resolve(
    state: &State,
    rule: &EscalationRule,
    absent_users: AbsentUsers,
    now: Timestamp,
) -> LevelUsers {
    if rule.strategy == Strategy::RoundRobin {
        let targets: Vec<DirectTarget> = state.direct_targets(rule).collect();
        let len = targets.len().max(1);
        let first = state.round_robin.get(&rule.id).map_or(0, |next| *next as usize) % len;
        for step in 0..targets.len() {
            let index = (first + step) % len;
            let level = resolve_targets(state, [targets[index]], absent_users, now);
            if unreachable_reason(state, &level.users).is_none() {
                let next = u32::try_from((index + 1) % len).unwrap_or(0);
                return LevelUsers { next_target: Some(next), ..level };
            }
        }
    }
    resolve_targets(state, state.direct_targets(rule), absent_users, now)
}

/// Whether any level of the policy pages this user at `now`.
pub(crate) fn pages_user(
    state: &State,
    policy: &EscalationPolicy,
    user: UserId,
    absent_users: AbsentUsers,
    now: Timestamp,
) -> bool {
    policy.rules.iter().any(|rule| {
        resolve_targets(state, state.direct_targets(rule), absent_users, now).users.contains(&user)
    })
}

/// Returns the users on call for a level at `now`. For a round-robin level, this includes the users of every
/// target, not just the next one. Responders keep their incidents for as long as they are on call, so they must
/// still count as on call after their round-robin turn has passed.
pub(crate) fn on_call(state: &State, rule: &EscalationRule, now: Timestamp) -> Vec<UserId> {
    let absent_users = AbsentUsers::in_levels(state, std::slice::from_ref(rule), &[], now);
    resolve_targets(state, state.direct_targets(rule), absent_users, now).users
}

/// Returns the next time after `now` at which a level's on-call users may change, or `None` if they never do.
pub(crate) fn next_change(state: &State, rule: &EscalationRule, now: Timestamp) -> Option<Timestamp> {
    let change = |target| match target {
        DirectTarget::User(user) => {
            Some(state.absences.around(user, now).1.end).filter(|end| *end < Timestamp::MAX)
        }
        DirectTarget::Schedule(id) => state.resolve_schedule(state.schedules.get(&id)?).next_change(now),
    };
    state.direct_targets(rule).filter_map(change).min()
}

/// Resolves the targets to users, in target order and without duplicates.
fn resolve_targets(
    state: &State,
    targets: impl IntoIterator<Item = DirectTarget>,
    absent_users: AbsentUsers,
    now: Timestamp,
) -> LevelUsers {
    let mut seen = BTreeSet::new();
    let mut left_out = BTreeSet::new();
    let mut level = LevelUsers::default();
    for target in targets {
        let user = match &target {
            DirectTarget::User(user) => Some((*user, state.absences.is_absent(*user, now))),
            DirectTarget::Schedule(id) => {
                let on_call = state
                    .schedules
                    .get(id)
                    .and_then(|schedule| state.resolve_schedule(schedule).on_call(now));
                match on_call.filter(|on_call| state.users.contains_key(&on_call.user)) {
                    Some(on_call) => level.on_call.found.push(ScheduleOnCall { schedule: *id, on_call }),
                    None => level.on_call.gaps.push(*id),
                }
                on_call.map(|on_call| (on_call.user, on_call.although_absent))
            }
        };
        match user.filter(|(user, _)| state.users.contains_key(user)) {
            Some((user, true)) if absent_users == AbsentUsers::LeftOut => left_out.extend([user]),
            Some((user, _)) if seen.insert(user) => level.users.push(user),
            Some(_) | None => {}
        }
    }
    // An override applies even if its user is on time off.
    level.on_call.absent = left_out.difference(&seen).copied().collect();
    level.on_call.found.retain(|found| seen.contains(&found.on_call.user));
    level
}

/// Whether the user has a contact method.
pub(crate) fn is_reachable(state: &State, user: UserId) -> bool {
    state.users.get(&user).is_some_and(|user| usable_methods(user).next().is_some())
}

/// Whether a policy's levels would skip this user because the user is on time off.
pub fn is_left_out(state: &State, policy: &EscalationPolicy, user: UserId, now: Timestamp) -> bool {
    state.absences.is_absent(user, now)
        && !level::pages_user(
            state,
            policy,
            user,
            AbsentUsers::in_levels(state, &policy.rules, &[], now),
            now,
        )
}

/// Returns why paging these users would reach no one, or `None` if it may reach someone.
pub(crate) fn unreachable_reason(state: &State, users: &[UserId]) -> Option<UnreachedReason> {
    if users.is_empty() {
        return Some(UnreachedReason::NobodyOnCall);
    }
    let nobody = !users.iter().any(|user| self::is_reachable(state, *user));
    nobody.then_some(UnreachedReason::NoContactMethod)
}
