//! Every open incident reaches a person. This knows only which incidents are open, which providers work, and which messages
//! really arrived. It uses nothing of the engine's escalation state.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_domain::fact::Fact;
use pd_domain::id::IncidentNumber;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_pipeline::notify::transport::Message;

use crate::provider_outages::SERVICES;

/// The time to a delivery once all providers work.
const AFTER_RECOVERY_MAX: Duration = Duration::from_secs(90);
/// The same while only some level's provider works. Each level before it has to fail first.
const PAST_FAILING_LEVELS_MAX: Duration = Duration::from_secs(180);

#[derive(Clone, Default)]
pub(crate) struct DeliveryChecks {
    /// Open incidents about which nothing has arrived: when each opened, and the channels of its responders.
    undelivered: BTreeMap<IncidentNumber, (Duration, &'static [Channel])>,
    /// Since when each provider that has failed works again; `None` while it fails.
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
        for about in message.about() {
            self.undelivered.remove(&about.incident.number);
        }
    }

    /// Nobody acknowledges or resolves in this mode.
    pub(super) fn record_fact(&mut self, state: &State, fact: &Fact, now: Duration) {
        let Fact::IncidentOpened(opened) = fact else { return };
        let service = &state.services[&opened.service];
        let channels =
            SERVICES.iter().find(|(name, _)| **name == *service.name).map(|(_, channels)| *channels);
        self.undelivered.insert(opened.number, (now, channels.unwrap_or_default()));
    }

    pub(super) fn overdue(&self, now: Duration, heals_at: Duration) -> Vec<String> {
        let mut found = Vec::new();
        for (number, (opened_at, channels)) in &self.undelivered {
            let works_since =
                |channel| self.recovered_at.get(channel).copied().unwrap_or(Some(Duration::ZERO));
            let reachable_since = channels.iter().filter_map(works_since).min();
            let owed_since = reachable_since.map(|since| since.max(*opened_at).max(self.servers_up_at));
            if now > heals_at.max(*opened_at) + AFTER_RECOVERY_MAX {
                found.push(format!(
                    "#{number} has reached nobody {AFTER_RECOVERY_MAX:?} after all faults ended"
                ));
            } else if owed_since.is_some_and(|since| now > since + PAST_FAILING_LEVELS_MAX) {
                found.push(format!("#{number} has reached nobody, although a responder's provider works"));
            }
        }
        found
    }
}
