//! Limits the screens to the selected team. The model keeps every team's data, so switching teams is instant.

use std::collections::BTreeSet;

use pd_client::names::including_other_teams;

use super::Model;
use super::action_queue::Target;
use super::data::{Counts, LogLine, OnCallEntry, Service};

impl Model {
    pub(crate) fn team_counts(&self) -> Counts {
        if self.list.team.is_none() {
            return self.data.counts;
        }
        let mut counts = Counts::default();
        for incident in self.data.incidents.values().filter(|incident| self.list.is_in_scope(incident)) {
            counts.add(incident, 1);
        }
        counts
    }

    pub(crate) fn team_services(&self) -> impl Iterator<Item = &Service> {
        self.data.services.iter().filter(|service| self.list.includes_team(&service.teams))
    }

    /// Returns who is on call for the team's services.
    pub(crate) fn team_oncalls(&self) -> impl Iterator<Item = &OnCallEntry> {
        let policies: Option<BTreeSet<&String>> =
            self.list.team.as_ref().map(|_| self.team_services().map(|service| &service.policy.id).collect());
        self.data
            .oncalls
            .iter()
            .filter(move |entry| policies.as_ref().is_none_or(|ids| ids.contains(&entry.policy.id)))
    }

    /// Whether to show a log entry. It is hidden only if its incident is known to be out of scope.
    pub(crate) fn is_entry_in_scope(&self, line: &LogLine) -> bool {
        let incident = line.number.and_then(|number| self.data.incidents.get(&number));
        incident.is_none_or(|incident| self.list.is_in_scope(incident))
            || line.notification.as_ref().is_some_and(|sent| Some(sent.user.id.as_str()) == self.data.me())
    }

    /// Whether the user was a member of the team when the UI connected.
    pub(crate) fn is_member_of(&self, team_id: &str) -> bool {
        let teams = self.data.hello.as_ref().and_then(|hello| hello.user.as_ref()?["teams"].as_array());
        teams.into_iter().flatten().any(|team| team["id"] == team_id)
    }

    /// Returns the part of a bulk action's prompt that names other teams' incidents.
    pub(crate) fn other_teams(&self, targets: &[Target]) -> String {
        if targets.len() < 2 {
            return String::new();
        }
        let incidents = targets.iter().filter_map(|target| self.data.incidents.get(&target.number));
        let others =
            incidents.filter(|incident| !incident.teams.iter().any(|team| self.is_member_of(&team.id)));
        including_other_teams(
            others
                .flat_map(|incident| incident.teams.iter().map(|team| (team.name.as_str(), incident.number))),
        )
    }
}
