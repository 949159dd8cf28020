//! Finds a schedule's peers: the schedules on other levels of the same policy. For example, a primary and a
//! secondary schedule are peers.

use std::collections::BTreeSet;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;

use crate::id::{PolicyId, ScheduleId};
use crate::on_call::policy::{EscalationRule, Target};
use crate::on_call::schedule::Schedule;
use crate::span::Span;
use crate::state::State;

/// Maximum number of peers that are checked when a stand-in is chosen.
const PEERS_MAX: usize = 4;

impl State {
    /// Returns the schedules on the other levels of each policy that uses schedule `id`. Only levels whose sole
    /// target is a schedule are considered, including the level of `id` itself. A level with several targets is
    /// ignored, because it has someone else to page.
    pub(crate) fn schedules_on_other_levels(&self, id: ScheduleId) -> Vec<(PolicyId, ScheduleId)> {
        let only_schedule = |rule: &EscalationRule| match rule.targets[..] {
            [Target::Schedule(schedule)] => Some(schedule),
            _ => None,
        };
        let mut found = Vec::new();
        for policy in self.policies.referrers(id) {
            let mut schedules: BTreeSet<ScheduleId> = policy.rules.iter().filter_map(only_schedule).collect();
            if schedules.remove(&id) {
                found.extend(schedules.into_iter().map(|other| (policy.id, other)));
            }
        }
        found
    }

    /// Returns the schedules whose on-call users are avoided when choosing a stand-in for schedule `id`. The list
    /// is empty before format 7, so that all servers page the same person during a rolling upgrade.
    pub fn peer_schedules(&self, id: ScheduleId) -> Vec<ScheduleId> {
        if !self.has_format_7() {
            return Vec::new();
        }
        let mut others = self.schedules_on_other_levels(id);
        if !others.is_empty() {
            // Anyone can put a schedule in a policy. That must not change who stands in for a protected team.
            let teams = self.affected_teams(Kind::Schedule, id.object_id());
            others.retain(|(policy, _)| self.is_trusted_by(*policy, &teams));
        }
        let peers = others.into_iter().map(|(_, other)| other);
        BTreeSet::from_iter(peers).into_iter().take(PEERS_MAX).collect()
    }

    /// Adds the peers of `schedules` to the set, because a peer's choice of stand-ins may depend on those
    /// schedules.
    pub(crate) fn add_peers(&self, schedules: &mut BTreeSet<ScheduleId>) {
        if !self.absences.is_empty() {
            let peers: Vec<_> = schedules.iter().flat_map(|id| self.schedules_on_other_levels(*id)).collect();
            schedules.extend(peers.into_iter().map(|(_, peer)| peer));
        }
    }

    /// Whether the schedule's stand-ins after `now` may differ from those in `old` because its peers have changed.
    pub(crate) fn stand_ins_may_differ(&self, old: &State, schedule: &Schedule, now: Timestamp) -> bool {
        if !schedule.has_absences(&self.absences, Span { start: now, end: Timestamp::MAX }) {
            return false;
        }
        let peers = self.peer_schedules(schedule.id);
        let has_changed = |id: &ScheduleId| {
            self.schedules.get(id) != old.schedules.get(id) || !self.absences.ptr_eq(&old.absences)
        };
        peers != old.peer_schedules(schedule.id) || peers.iter().any(has_changed)
    }
}
