//! Preserves on-call history. When a command changes an object in a way that would alter who was on call in the
//! past, the object's previous version is kept.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

use crate::decide::draft::{Draft, Savepoint};
use crate::fact::Fact;
use crate::id::{PolicyId, ScheduleId, TeamId, UserId};
use crate::object::Object as _;
use crate::on_call::history::{HISTORY_KEPT_FOR, NewVersions};
use crate::span::Span;
use crate::state::State;

pub(crate) fn keep_past(draft: &mut Draft, before: &Savepoint) {
    let old = before.state();
    let new = &draft.state;
    if !new.has_format_7() || mutants::is(Mutant::PastRewritten) {
        return;
    }
    // Round down to the whole second, to match overrides and time off that start now.
    let until = draft.now.whole_second();
    let Changed { schedules, policies, users } = Changed::between(old, new);
    let time_off_differs =
        |user: &UserId| old.time_off_before(*user, until) != new.time_off_before(*user, until);
    let versions = NewVersions {
        until,
        expired_before: until.minus(HISTORY_KEPT_FOR),
        schedules: schedules.into_iter().filter_map(|id| schedule_to_keep(old, new, id, until)).collect(),
        policies: policies.into_iter().filter(|id| policy_differs(old, new, *id, until)).collect(),
        users: users.into_iter().filter(|id| user_differs(old, new, *id, until)).collect(),
        time_off: new.absences.changed_since(&old.absences).filter(time_off_differs).collect(),
    };
    if versions.is_empty() {
        return;
    }
    let fact = Fact::VersionsKept(Box::new(versions));
    if old.has_format_7() {
        draft.emit_first(before, fact);
    } else {
        // This command is the upgrade to format 7. Emit the fact last, because no fact in the new format may
        // precede the upgrade. Emitting it last is safe, because the upgrade changes only how stand-ins are chosen.
        draft.emit(fact);
    }
}

/// The objects whose on-call history may have changed. Each set may also contain the IDs of other kinds of objects.
#[derive(Default)]
struct Changed {
    schedules: BTreeSet<ScheduleId>,
    policies: BTreeSet<PolicyId>,
    users: BTreeSet<UserId>,
}

impl Changed {
    fn between(old: &State, new: &State) -> Self {
        let mut changed = Self::default();
        if old.format != new.format {
            changed.schedules.extend(old.schedules.keys());
        }
        for (kind, id) in new.changed_objects(old) {
            if kind == Kind::Schedule {
                changed.schedules.insert(id.into());
            } else if kind == Kind::Policy {
                changed.policies.insert(id.into());
                let versions = [old, new].map(|state| state.policies.get(&PolicyId::from(id)));
                let targets = versions.into_iter().flatten().flat_map(|policy| policy.references());
                changed.schedules.extend(targets.map(ScheduleId::from));
            } else if kind == Kind::Team {
                changed.policies.extend(old.policies.referrers(id).map(|policy| policy.id));
                // Protection determines which peers a schedule has.
                let versions = [old, new].map(|state| state.teams.get(&TeamId::from(id)));
                for team in versions.into_iter().flatten().filter(|team| team.is_protected()) {
                    let policies = team.policies.iter().filter_map(|policy| old.policies.get(policy));
                    changed
                        .schedules
                        .extend(policies.flat_map(|policy| policy.references()).map(ScheduleId::from));
                    changed.schedules.extend(&team.schedules);
                }
            } else if kind == Kind::User {
                changed.users.insert(id.into());
                // A user's role determines whether they are paged as a member of their teams.
                let policies = old.teams.referrers(id).flat_map(|team| old.policies.referrers(team.id));
                changed.policies.extend(policies.map(|policy| policy.id));
            }
        }
        changed
    }
}

/// Returns the schedule's ID and its previous peer schedules, if its past shifts would render differently in the
/// new state.
fn schedule_to_keep(
    old: &State,
    new: &State,
    id: ScheduleId,
    until: Timestamp,
) -> Option<(ScheduleId, Vec<ScheduleId>)> {
    let span = Span { start: old.history.schedule_since(id), end: until };
    let before = old.schedules.get(&id).filter(|_| !span.is_empty())?.clipped_to(span);
    // Peer schedules affect only the choice of stand-ins.
    let has_stand_ins = before.has_absences(&old.absences, span);
    let peers = |state: &State| if has_stand_ins { state.peer_schedules(id) } else { Vec::new() };
    let is_same = new.schedules.get(&id).map(|after| after.clipped_to(span)).is_some_and(|after| {
        (&after.time_zone, &after.layers, &after.overrides)
            == (&before.time_zone, &before.layers, &before.overrides)
            && peers(new) == peers(old)
    });
    (!is_same).then(|| (id, peers(old)))
}

fn policy_differs(old: &State, new: &State, id: PolicyId, until: Timestamp) -> bool {
    let levels = |state: &State| state.policies.get(&id).map(|policy| state.direct_levels(policy));
    old.history.policy_since(id) < until && levels(old).is_some_and(|before| Some(before) != levels(new))
}

fn user_differs(old: &State, new: &State, id: UserId, until: Timestamp) -> bool {
    let zone = |state: &State| state.users.get(&id).map(|user| user.time_zone.clone());
    old.history.user_since(id) < until && zone(old).is_some_and(|before| Some(before) != zone(new))
}
