//! Reads objects as they were at an earlier time, including deleted ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use crate::id::{ObjectId, PolicyId, ScheduleId, UserId};
use crate::on_call::history::{PolicyVersion, Versions};
use crate::on_call::policy::{DirectTarget, EscalationPolicy};
use crate::on_call::schedule::Schedule;
use crate::span::{Span, clip};
use crate::state::State;
use crate::user::team::Team;

/// The levels that a policy had during a range of time.
#[derive(Clone, Debug)]
pub struct PolicyLevels<'a> {
    pub id: PolicyId,
    state: &'a State,
    past: Vec<(Span, &'a PolicyVersion)>,
    current: Option<(Span, &'a EscalationPolicy)>,
}

impl<'a> PolicyLevels<'a> {
    /// Returns the policy, provided that it has not changed since the start of the range.
    pub fn unchanged(&self) -> Option<&'a EscalationPolicy> {
        self.current.filter(|_| self.past.is_empty()).map(|(_, policy)| policy)
    }

    pub fn created_at(&self) -> Timestamp {
        let past = self.past.first().map(|(_, version)| version.created_at);
        past.or(self.current.map(|(_, policy)| policy.created_at)).unwrap_or(Timestamp::MAX)
    }

    /// Returns the highest number of levels that the policy had during the range.
    pub fn level_count(&self) -> usize {
        let past = self.past.iter().map(|(_, version)| version.levels.len());
        past.chain(self.current.map(|(_, policy)| policy.rules.len())).max().unwrap_or(0)
    }

    /// Returns the targets of the level at `index` in each version, paired with that version's span.
    pub fn targets(&self, index: usize) -> impl Iterator<Item = (Span, DirectTarget)> {
        let past = self.past.iter().flat_map(move |(span, version)| {
            version.levels.get(index).into_iter().flatten().map(|target| (*span, *target))
        });
        let current = self.current.and_then(|(span, policy)| Some((span, policy.rules.get(index)?)));
        past.chain(
            current
                .into_iter()
                .flat_map(|(span, rule)| self.state.direct_targets(rule).map(move |target| (span, target))),
        )
    }
}

impl State {
    /// Returns the existing policies, oldest first, followed by the policies that were deleted after the start of
    /// `range`.
    pub fn policies_during(&self, range: Span) -> impl Iterator<Item = PolicyLevels<'_>> {
        let deleted =
            self.history.policies.iter().filter(move |(id, versions)| {
                versions.end() > range.start && !self.policies.contains_key(*id)
            });
        self.policies.by_age().chain(deleted.map(|(id, _)| *id)).map(move |id| {
            let versions = self.history.policies.get(&id);
            let span = Span { start: versions.map_or(Timestamp::MIN, Versions::end), end: Timestamp::MAX };
            let is_in_range = span.start < range.end || span.contains(range.start);
            PolicyLevels {
                id,
                state: self,
                past: versions.map(|versions| versions.during(range).collect()).unwrap_or_default(),
                current: self.policies.get(&id).filter(|_| is_in_range).map(|policy| (span, &**policy)),
            }
        })
    }

    /// Returns the existing schedules and the schedules that were deleted after `since`.
    pub fn schedules_since(&self, since: Timestamp) -> impl Iterator<Item = ScheduleId> {
        let deleted = self
            .history
            .schedules
            .iter()
            .filter(move |(id, versions)| versions.end() > since && !self.schedules.contains_key(*id));
        self.schedules.keys().chain(deleted.map(|(id, _)| id)).copied()
    }

    /// Returns the schedules, including deleted ones, that list the user in a layer or an override at any time
    /// after `since`.
    pub fn schedules_of(&self, user: UserId, since: Timestamp) -> BTreeSet<ScheduleId> {
        let current = self.schedules.referrers(user).filter(|schedule| schedule.includes_user(user, since));
        let past = self.history.schedules.iter().filter(|(_, versions)| {
            versions.end() > since
                && versions
                    .during(Span { start: since, end: Timestamp::MAX })
                    .any(|(_, version)| version.schedule.includes_user(user, since))
        });
        current.map(|schedule| schedule.id).chain(past.map(|(id, _)| *id)).collect()
    }

    /// The schedule, or its last version if it was deleted.
    pub fn latest_schedule(&self, id: ScheduleId) -> Option<&Schedule> {
        let deleted = || Some(&self.history.schedules.get(&id)?.latest()?.schedule);
        self.schedules.get(&id).map(|schedule| &**schedule).or_else(deleted)
    }

    /// Returns the schedules that the team owns, the deleted schedules that it owned when they were deleted, and
    /// the schedules that its policies used during `range`.
    pub fn team_schedules(&self, team: &Team, range: Span) -> BTreeSet<ScheduleId> {
        let mut schedules = BTreeSet::from_iter(team.schedules.iter().copied());
        for (id, versions) in &self.history.schedules {
            let was_owned = versions.latest().is_some_and(|version| version.teams.contains(&team.id));
            if was_owned && !self.schedules.contains_key(id) {
                schedules.insert(*id);
            }
        }
        for policy in self.policies_during(range).filter(|policy| team.policies.contains(&policy.id)) {
            for (_, target) in (0..policy.level_count()).flat_map(|index| policy.targets(index)) {
                if let DirectTarget::Schedule(id) = target {
                    schedules.insert(id);
                }
            }
        }
        schedules
    }

    /// The last name that a deleted user, schedule or policy had.
    pub fn former_name(&self, kind: Kind, id: ObjectId) -> Option<&Arc<str>> {
        if kind == Kind::User {
            Some(&self.history.users.get(&UserId::from(id))?.latest()?.name)
        } else if kind == Kind::Schedule {
            Some(&self.history.schedules.get(&ScheduleId::from(id))?.latest()?.schedule.name)
        } else if kind == Kind::Policy {
            Some(&self.history.policies.get(&PolicyId::from(id))?.latest()?.name)
        } else {
            None
        }
    }

    /// The name of a current or former user.
    pub fn user_name(&self, id: UserId) -> Option<&Arc<str>> {
        self.users.get(&id).map(|user| &user.name).or_else(|| self.former_name(Kind::User, id.object_id()))
    }

    /// Returns the time zone that a current or former user had at `at`, or UTC if it is unknown.
    pub fn user_zone_at(&self, id: UserId, at: Timestamp) -> Zone {
        let versions = self.history.users.get(&id);
        let then = versions.and_then(|versions| versions.at(at)?.1).map(|version| &version.time_zone);
        let name = then
            .or_else(|| self.users.get(&id).map(|user| &user.time_zone))
            .or_else(|| Some(&versions?.latest()?.time_zone));
        name.map_or_else(Zone::utc, |name| Zone::named_or_utc(name))
    }

    /// Splits `range` at each change of the user's time zone, and returns each part with its zone.
    pub fn user_zones(&self, id: UserId, range: Span) -> Vec<(Span, Zone)> {
        let versions = self.history.users.get(&id).into_iter().flat_map(Versions::iter);
        let mut start = Timestamp::MIN;
        let mut zones = Vec::new();
        for end in versions.map(|version| version.until).chain([Timestamp::MAX]) {
            if let Some(span) = clip(Span { start, end }, range) {
                zones.push((span, self.user_zone_at(id, span.start)));
            }
            start = end;
        }
        zones
    }
}

impl State {
    pub fn direct_levels(&self, policy: &EscalationPolicy) -> Vec<Vec<DirectTarget>> {
        policy.rules.iter().map(|rule| self.direct_targets(rule).collect()).collect()
    }

    /// Returns the user's time off, clipped to end at `until`.
    pub(crate) fn time_off_before(&self, user: UserId, until: Timestamp) -> Vec<Span> {
        let past = Span { start: Timestamp::MIN, end: until };
        self.absences.of(user).iter().filter_map(|span| clip(*span, past)).collect()
    }
}
