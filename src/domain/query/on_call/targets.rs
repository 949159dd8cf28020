//! Expands teams and escalation targets into the users and schedules behind them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};

use crate::id::{PolicyId, TeamId, UserId};
use crate::incident::Incident;
use crate::on_call::policy::{DirectTarget, EscalationPolicy, EscalationRule, Target};
use crate::query::on_call::cover::may_respond;
use crate::state::State;

impl State {
    /// Returns a level's targets in order, with each team expanded into its responders. Responders who are already
    /// in the level are not added again, so that each is paged only once per round-robin cycle.
    pub fn direct_targets(&self, rule: &EscalationRule) -> impl Iterator<Item = DirectTarget> {
        let mut members = BTreeSet::new();
        rule.targets.iter().flat_map(move |target| {
            let (direct, mut responders) = match *target {
                Target::User(id) => (Some(DirectTarget::User(id)), Vec::new()),
                Target::Schedule(id) => (Some(DirectTarget::Schedule(id)), Vec::new()),
                Target::Team(id) => (None, self.team_responders(id).collect()),
            };
            responders.retain(|user| !rule.targets.contains(&Target::User(*user)) && members.insert(*user));
            direct.into_iter().chain(responders.into_iter().map(DirectTarget::User))
        })
    }

    /// Returns the policies that page the user directly or through a team, rather than through a schedule. Each
    /// policy is paired with the index of the first level that pages the user in this way.
    pub fn permanent_levels(&self, user: UserId) -> impl Iterator<Item = (&Arc<EscalationPolicy>, usize)> {
        let by_team = self.teams.referrers(user).flat_map(|team| self.policies.referrers(team.id));
        let policies: BTreeMap<PolicyId, _> =
            self.policies.referrers(user).chain(by_team).map(|policy| (policy.id, policy)).collect();
        let pages_user = move |rule: &EscalationRule| {
            self.direct_targets(rule).any(|target| target == DirectTarget::User(user))
        };
        policies
            .into_values()
            .filter_map(move |policy| Some((policy, policy.rules.iter().position(pages_user)?)))
    }
}

impl State {
    /// Returns the users who are paged when a level targets the team. A user's account role does not matter,
    /// because anyone who is paged may respond. Before format 8, however, users with a read-only role are excluded,
    /// so that all servers page the same users during a rolling upgrade.
    pub fn team_responders(&self, team: TeamId) -> impl Iterator<Item = UserId> {
        let members = self.teams.get(&team).into_iter().flat_map(|team| team.active_members());
        members.filter(|user| self.has_format_8() || may_respond(self, *user))
    }

    /// The team, its parent, and so on up to the root.
    pub fn team_lineage(&self, team: TeamId) -> impl Iterator<Item = TeamId> {
        std::iter::successors(Some(team), |id| self.teams.get(id)?.parent).take(self.teams.len() + 1)
    }
}

impl State {
    /// Returns the incident's current level in the latest version of its policy, or 0 if the first level has not
    /// been paged. The next escalation pages the following level.
    pub fn escalation_level(&self, incident: &Incident) -> u8 {
        let escalation = &incident.escalation;
        match self.policies.get(&incident.policy).filter(|_| !mutants::is(Mutant::LevelByPosition)) {
            Some(policy) if incident.is_open() && !escalation.by_hand && !escalation.paged.is_empty() => {
                escalation.paged.count_leading(&policy.rules)
            }
            // Before format 7, only the level number was stored.
            _ => escalation.level,
        }
    }
}
