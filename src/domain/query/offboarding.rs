//! Lists a departing user's duties and proposes a successor.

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

/// Returns the user's duties, in the order in which they are handed over.
pub fn duties(state: &State, user: UserId, now: Timestamp) -> Vec<Duty> {
    let mut found = Vec::from_iter((state.last_resort() == Some(user)).then_some(Duty::LastResort));
    for schedule in state.schedules.referrers(user) {
        let layers = schedule
            .layers
            .iter()
            .filter(|layer| layer.users.contains(&user) && layer.end.is_none_or(|end| end > now));
        found.extend(layers.map(|layer| Duty::Layer(schedule.id, layer.id)));
        let overrides = schedule.overrides.iter().filter(|entry| entry.user == user && entry.end > now);
        found.extend(overrides.map(|entry| Duty::Override(schedule.id, entry.id)));
    }
    for (policy, _) in state.permanent_levels(user) {
        // A level that targets the user's team needs no handover, unless the user is the team's only responder.
        let levels = policy.rules.iter().filter(|rule| {
            rule.targets.contains(&Target::User(user))
                || state.direct_targets(rule).eq([DirectTarget::User(user)])
        });
        found.extend(levels.map(|rule| Duty::Level(policy.id, rule.id)));
    }
    let assigned = state.incidents.values().filter(|incident| {
        incident.is_open() && incident.assignments.iter().any(|assignment| assignment.user == user)
    });
    found.extend(assigned.map(|incident| Duty::Incident(incident.number)));
    let led = state.incidents.values().filter(|incident| incident.is_open() && incident.lead == Some(user));
    found.extend(led.map(|incident| Duty::Lead(incident.number)));
    found.sort();
    found
}

impl Duty {
    /// Whether the duty would be left uncovered unless someone replaces the user.
    pub fn needs_successor(self, state: &State, user: UserId, now: Timestamp) -> bool {
        match self {
            Self::LastResort => true,
            Self::Layer(..) | Self::Level(..) => {
                self.targets(state).iter().all(|target| *target == DirectTarget::User(user))
            }
            Self::Override(schedule, id) => state.schedules.get(&schedule).is_some_and(|schedule| {
                let (own, overrides): (Vec<_>, _) =
                    schedule.overrides.iter().cloned().partition(|entry| entry.user == user);
                let rest = own
                    .iter()
                    .find(|entry| entry.id == id)
                    .map(|entry| Span { start: entry.start.max(now), end: entry.end });
                let without = Schedule { overrides, ..(**schedule).clone() };
                rest.is_some_and(|rest| {
                    !gaps(&state.resolve_schedule(&without).shifts(rest), rest).is_empty()
                })
            }),
            Self::Incident(_) | Self::Lead(_) => false,
        }
    }

    /// Whether `user` is already in this duty's layer or level.
    pub fn has(self, state: &State, user: UserId) -> bool {
        self.targets(state).contains(&DirectTarget::User(user))
    }

    fn targets(self, state: &State) -> Vec<DirectTarget> {
        match self {
            Self::Layer(schedule, id) => {
                let layer = state.schedules.get(&schedule).and_then(|schedule| schedule.layer(id));
                layer.into_iter().flat_map(|layer| &layer.users).copied().map(DirectTarget::User).collect()
            }
            Self::Level(policy, id) => {
                let levels = state.policies.get(&policy).into_iter().flat_map(|policy| &policy.rules);
                levels.filter(|rule| rule.id == id).flat_map(|rule| state.direct_targets(rule)).collect()
            }
            Self::LastResort | Self::Override(..) | Self::Incident(_) | Self::Lead(_) => Vec::new(),
        }
    }
}

/// Proposes a successor for `user` from among the users who can be paged. The criteria, in order of priority, are
/// being reachable, being a teammate, not being on time off, and being the requester.
pub fn propose(
    state: &State,
    user: UserId,
    requester: Option<UserId>,
    channels: &BTreeSet<Channel>,
    now: Timestamp,
) -> Option<UserId> {
    let is_colleague = |other| {
        state.teams.referrers(user).any(|team| team.members.iter().any(|member| member.user == other))
    };
    let candidates = state.users.values().filter(|candidate| {
        candidate.id != user && !candidate.contact_methods.is_empty() && may_respond(state, candidate.id)
    });
    candidates
        .min_by_key(|candidate| {
            let is_reachable = reachability(candidate, Urgency::High, channels).is_reachable();
            (
                !is_reachable,
                !is_colleague(candidate.id),
                state.absences.is_absent(candidate.id, now),
                Some(candidate.id) != requester,
                candidate.created_at,
            )
        })
        .map(|candidate| candidate.id)
}
