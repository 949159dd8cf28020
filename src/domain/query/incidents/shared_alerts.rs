//! Determines which alerts and heartbeats an Opsgenie integration's key can access. Keys of other integration types
//! can access only their own alerts.

use pd_base::integration::settings::KeyScope;

use crate::event::DedupKey;
use crate::id::{AlertPosition, IntegrationId, PolicyId};
use crate::incident::{Alert, Incident};
use crate::service::Service;
use crate::service::heartbeat::Heartbeat;
use crate::state::State;

impl State {
    /// Whether the key of integration `by` may read and change this alert.
    pub fn may_share(&self, by: IntegrationId, incident: &Incident, alert: &Alert) -> bool {
        if !self.sharing_keys.contains(&alert.integration) {
            return false;
        }
        alert.integration == by || self.is_in_scope(by, incident.policy)
    }

    /// Whether the key of integration `by` can access other integrations' alerts that use this policy.
    fn is_in_scope(&self, by: IntegrationId, policy: PolicyId) -> bool {
        self.scope_of(by).is_some_and(|(service, scope)| {
            let is_included = match scope {
                KeyScope::All => true,
                KeyScope::Team => self.have_same_team(service.escalation_policy, policy),
                KeyScope::Own => false,
            };
            // Any manager can create a key, so no scope extends into a protected team from outside.
            is_included && self.is_trusted_by(service.escalation_policy, &self.policy_teams(policy))
        })
    }

    /// Whether two integrations deduplicate against each other's alerts. Each key's scope must include the other
    /// integration. Without that requirement, another team's event could be merged into an alert that was meant to
    /// stay separate.
    fn shares_dedup_key(&self, by: IntegrationId, incident: &Incident, other: IntegrationId) -> bool {
        let own_policy = self.scope_of(by).map(|(service, _)| service.escalation_policy);
        self.is_in_scope(by, incident.policy)
            && own_policy.is_some_and(|policy| self.is_in_scope(other, policy))
    }

    /// Whether the key of integration `by` may read and ping this heartbeat.
    pub fn may_ping(&self, by: IntegrationId, heartbeat: &Heartbeat) -> bool {
        let is_own = self.scope_of(by).is_some_and(|(service, _)| service.id == heartbeat.service);
        let service = self.services.get(&heartbeat.service);
        is_own || service.is_some_and(|service| self.is_in_scope(by, service.escalation_policy))
    }

    /// Follows an alert through any merges and returns its current position, if the key of integration `by` may
    /// access the alert.
    pub fn shared_alert(&self, by: IntegrationId, at: AlertPosition) -> Option<AlertPosition> {
        let moves = std::iter::successors(Some(at), |at| self.alert(*at)?.1.moved);
        let at = moves.take(self.incidents.len()).last()?;
        let (incident, alert) = self.alert(at)?;
        self.may_share(by, incident, alert).then_some(at)
    }

    /// Returns the open alert with this dedup key. Searches the integration's own alerts first, then those of
    /// integrations that it shares dedup keys with.
    pub fn open_alert(&self, integration_id: IntegrationId, key: &DedupKey) -> Option<AlertPosition> {
        let others =
            self.sharing_keys.contains(&integration_id).then_some(&self.sharing_keys).into_iter().flatten();
        std::iter::once(&integration_id).chain(others).find_map(|integration| {
            let number = *self.open_alerts.get(&(*integration, key.clone()))?;
            let incident = self.incidents.get(&number)?;
            let is_match = |alert: &Alert| {
                alert.is_open() && alert.integration == *integration && alert.dedup_key == *key
            };
            let index = incident.alerts.iter().position(is_match)?;
            let is_in_scope = *integration == integration_id
                || self.shares_dedup_key(integration_id, incident, *integration);
            is_in_scope.then_some(AlertPosition { number, index: u32::try_from(index).ok()? })
        })
    }

    fn scope_of(&self, id: IntegrationId) -> Option<(&Service, KeyScope)> {
        let (service, integration) = self.integration(id)?;
        Some((service, integration.settings.scope.unwrap_or_default()))
    }

    fn have_same_team(&self, policy: PolicyId, other: PolicyId) -> bool {
        policy == other || self.teams.referrers(policy).any(|team| team.policies.contains(&other))
    }
}
