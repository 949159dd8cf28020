//! What a user who leaves is responsible for, and who is proposed to take it over.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;

use crate::id::UserId;
use crate::on_call::duty::Duty;
use crate::on_call::policy::{DirectTarget, Target};
use crate::on_call::schedule::{Schedule, gaps};
use crate::query::on_call::cover::may_respond;
use crate::query::reachability::reachability;
use crate::span::Span;
use crate::state::State;
use crate::user::{Channel, Urgency};

/// In order.
pub fn duties(state: &State, user: UserId, now: Timestamp) -> Vec<Duty> {
    let mut found = Vec::from_iter((state.last_resort() == Some(user)).then_some(Duty::LastResort));
    for schedule in state.schedules.referrers(user) {
        let layers = schedule
            .layers
            .iter()
            .filter(|it| it.users.contains(&user) && it.end.is_none_or(|end| end > now));
        found.extend(layers.map(|layer| Duty::Layer(schedule.id, layer.id)));
        let overrides = schedule.overrides.iter().filter(|it| it.user == user && it.end > now);
        found.extend(overrides.map(|entry| Duty::Override(schedule.id, entry.id)));
    }
    for (policy, _) in state.permanent_levels(user) {
        // A team simply loses a member, unless it has no other responder.
        let levels = policy.rules.iter().filter(|rule| {
            rule.targets.contains(&Target::User(user))
                || state.direct_targets(rule).eq([DirectTarget::User(user)])
        });
        found.extend(levels.map(|rule| Duty::Level(policy.id, rule.id)));
    }
    let assigned =
        state.incidents.values().filter(|it| it.is_open() && it.assignments.iter().any(|it| it.user == user));
    found.extend(assigned.map(|incident| Duty::Incident(incident.number)));
    let led = state.incidents.values().filter(|incident| incident.is_open() && incident.lead == Some(user));
    found.extend(led.map(|incident| Duty::Lead(incident.number)));
    found.sort();
    found
}

impl Duty {
    /// Whether nobody would have it, unless somebody takes the user's place.
    pub fn needs_successor(self, state: &State, user: UserId, now: Timestamp) -> bool {
        match self {
            Self::LastResort => true,
            Self::Layer(..) | Self::Level(..) => {
                self.targets(state).iter().all(|target| *target == DirectTarget::User(user))
            }
            Self::Override(schedule, id) => state.schedules.get(&schedule).is_some_and(|schedule| {
                let (own, overrides): (Vec<_>, _) =
                    schedule.overrides.iter().cloned().partition(|it| it.user == user);
                let rest = own
                    .iter()
                    .find(|it| it.id == id)
                    .map(|it| Span { start: it.start.max(now), end: it.end });
                let without = Schedule { overrides, ..(**schedule).clone() };
                rest.is_some_and(|rest| {
                    !gaps(&state.resolve_schedule(&without).shifts(rest), rest).is_empty()
                })
            }),
            Self::Incident(_) | Self::Lead(_) => false,
        }
    }

    /// Whether this user is in that layer or level already.
    pub fn has(self, state: &State, user: UserId) -> bool {
        self.targets(state).contains(&DirectTarget::User(user))
    }

    fn targets(self, state: &State) -> Vec<DirectTarget> {
        match self {
            Self::Layer(schedule, id) => {
                let layer = state.schedules.get(&schedule).and_then(|it| it.layer(id));
                layer.into_iter().flat_map(|layer| &layer.users).copied().map(DirectTarget::User).collect()
            }
            Self::Level(policy, id) => {
                let levels = state.policies.get(&policy).into_iter().flat_map(|it| &it.rules);
                levels.filter(|rule| rule.id == id).flat_map(|rule| state.direct_targets(rule)).collect()
            }
            Self::LastResort | Self::Override(..) | Self::Incident(_) | Self::Lead(_) => Vec::new(),
        }
    }
}

/// Who is proposed where somebody must take over: a user who can be paged, at best of the same team, there now, and the one
/// who asks.
pub fn propose(
    state: &State,
    user: UserId,
    asker: Option<UserId>,
    channels: &BTreeSet<Channel>,
    now: Timestamp,
) -> Option<UserId> {
    let is_colleague =
        |other| state.teams.referrers(user).any(|team| team.members.iter().any(|it| it.user == other));
    let able = state
        .users
        .values()
        .filter(|it| it.id != user && !it.contact_methods.is_empty() && may_respond(state, it.id));
    able.min_by_key(|it| {
        let is_reachable = reachability(it, Urgency::High, channels).is_reachable();
        (
            !is_reachable,
            !is_colleague(it.id),
            state.absences.is_absent(it.id, now),
            Some(it.id) != asker,
            it.created_at,
        )
    })
    .map(|it| it.id)
}
