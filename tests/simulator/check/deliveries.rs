//! Checks that every open incident reaches a person. The check knows only which incidents are open, which providers
//! work, and which messages were actually delivered. It does not use the engine's escalation state.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::fact::Fact;
use pd_domain::id::ServiceId;
use pd_domain::incident::opening::Cause;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::Message;

use crate::monitoring::Attempt;
use crate::provider_outages::SERVICES;

/// Maximum time until a message is delivered, once all providers are working.
const AFTER_RECOVERY_MAX: Duration = Duration::from_secs(90);
/// Maximum time until a message is delivered when only one level's provider is working. It is longer because every
/// earlier level has to fail first.
const PAST_FAILING_LEVELS_MAX: Duration = Duration::from_secs(180);

#[derive(Clone, Default)]
pub(crate) struct DeliveryChecks {
    /// The keys of open alerts for which no message has been delivered, with the time each one opened and its responders'
    /// channels.
    undelivered: BTreeMap<String, (Duration, &'static [Channel])>,
    delivered: BTreeSet<String>,
    /// When each failed provider recovered, or `None` if it is still failing.
    recovered_at: BTreeMap<Channel, Option<Duration>>,
    servers_up_at: Duration,
}

impl DeliveryChecks {
    pub(crate) fn provider_fails(&mut self, channel: Channel) {
        self.recovered_at.insert(channel, None);
    }

    pub(crate) fn provider_recovers(&mut self, channel: Channel, now: Duration) {
        self.recovered_at.insert(channel, Some(now));
    }

    pub(crate) fn servers_return_by(&mut self, at: Duration) {
        self.servers_up_at = at;
    }

    pub(crate) fn record_delivery(&mut self, message: &Message) {
        for key in message.about().iter().filter_map(|about| about.incident.key()) {
            self.undelivered.remove(key.as_str());
            self.delivered.insert(key.to_string());
        }
    }

    /// Tracks newly opened incidents. Incidents are never acknowledged or resolved in this mode.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact, now: Duration) {
        if let Fact::IncidentOpened(opened) = fact
            && let Cause::Event { dedup_key, .. } = &opened.cause
        {
            self.expect(state, opened.service, dedup_key.as_str(), now);
        }
    }

    /// Tracks an alert that must reach someone even though the database does not have it.
    pub(super) fn record_buffered(&mut self, state: &State, attempt: &Attempt) {
        self.expect(state, state.routing_keys[&attempt.routing_key].0, &attempt.dedup_key, attempt.ended_at);
    }

    fn expect(&mut self, state: &State, service: ServiceId, key: &str, since: Duration) {
        let service = &state.services[&service];
        let channels =
            SERVICES.iter().find(|(name, _)| **name == *service.name).map(|(_, channels)| *channels);
        if !self.delivered.contains(key) {
            self.undelivered.entry(key.to_owned()).or_insert((since, channels.unwrap_or_default()));
        }
    }

    pub(super) fn overdue(&self, now: Duration, heals_at: Duration) -> Vec<String> {
        let mut violations = Vec::new();
        for (key, (opened_at, channels)) in &self.undelivered {
            let works_since =
                |channel| self.recovered_at.get(channel).copied().unwrap_or(Some(Duration::ZERO));
            let reachable_since = channels.iter().filter_map(works_since).min();
            let owed_since = reachable_since.map(|since| since.max(*opened_at).max(self.servers_up_at));
            if now > heals_at.max(*opened_at) + AFTER_RECOVERY_MAX {
                violations
                    .push(format!("{key} has reached nobody {AFTER_RECOVERY_MAX:?} after all faults ended"));
            } else if owed_since.is_some_and(|since| now > since + PAST_FAILING_LEVELS_MAX) {
                violations.push(format!("{key} has reached nobody, although a responder's provider works"));
            }
        }
        violations
    }
}
