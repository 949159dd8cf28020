//! Checks the delivery guarantees by comparing the accepted events with the server's incidents and with the
//! messages that reached the mock receivers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_kit::rig::load::SentEvent;
use serde_json::Value;

use super::fixture::Fixture;

/// How long processing may take after the last restart. This includes waiting for the claims of dead processes to
/// expire.
const SETTLE: Duration = Duration::from_secs(90);

impl Fixture {
    /// Waits until every accepted event has an incident and every incident has a message. Then checks that no dedup
    /// key has a second incident, no email was sent twice, and no webhook was repeated with a different ID.
    pub(super) fn check_guarantees(&self, sent: &[SentEvent]) {
        let accepted: BTreeSet<&str> =
            sent.iter().filter(|sent| sent.accepted()).map(|sent| sent.dedup_key.as_str()).collect();
        assert!(!accepted.is_empty(), "nothing was accepted: {:?}", sent.first());
        #[expect(clippy::print_stderr, reason = "shown when the test fails, or when asked for")]
        {
            eprintln!("{} events sent, {} accepted", sent.len(), accepted.len());
        }
        let incidents = self.settled(&accepted);
        self.one_incident_per_key(&incidents, sent);
        self.no_email_twice();
        self.repeated_webhooks_share_an_id();
        self.all_are_notified(&incidents);
    }

    /// Waits until every accepted key has an incident and no notifications are pending, then returns the incidents.
    fn settled(&self, accepted: &BTreeSet<&str>) -> Vec<Value> {
        let mut incidents = Vec::new();
        self.rig.wait_until("every accepted event has an incident", SETTLE, || {
            incidents = self.incidents();
            let keys: BTreeSet<&str> = incidents.iter().map(key).collect();
            accepted.iter().all(|key| keys.contains(key))
        });
        let mut unnotified = Vec::new();
        let is_settled = pd_kit::rig::poll(SETTLE, || {
            unnotified = self.unnotified(&incidents);
            unnotified.is_empty()
        });
        assert!(
            is_settled,
            "incidents without a message or a reason: {unnotified:#?}\n{}",
            self.rig.output()
        );
        incidents
    }

    fn one_incident_per_key(&self, incidents: &[Value], sent: &[SentEvent]) {
        let mut count: BTreeMap<&str, usize> = BTreeMap::new();
        // Ignore the incidents that the server itself opens to report a full disk.
        for incident in incidents.iter().filter(|incident| !key(incident).starts_with("pd/disk")) {
            *count.entry(key(incident)).or_default() += 1;
        }
        let twice: Vec<_> = count.iter().filter(|(_, count)| **count > 1).collect();
        assert!(twice.is_empty(), "several incidents for one key: {twice:?}\n{}", self.rig.output());
        let known: BTreeSet<&str> = sent.iter().map(|sent| sent.dedup_key.as_str()).collect();
        let unexpected: Vec<_> = count.keys().filter(|key| !known.contains(*key)).collect();
        assert!(unexpected.is_empty(), "incidents without an event: {unexpected:?}");
        // Incident numbers are consecutive.
        let numbers: BTreeSet<u64> = incidents.iter().map(number).collect();
        assert_eq!(numbers.len(), incidents.len(), "an incident number was assigned twice");
        assert_eq!(
            numbers.last().copied(),
            Some(incidents.len() as u64),
            "incident numbers should have no gaps"
        );
    }

    fn no_email_twice(&self) {
        let mut seen = BTreeSet::new();
        for email in self.email.emails() {
            let id = email.message_id();
            assert!(seen.insert(id.clone()), "{id} was emailed twice; server output:\n{}", self.rig.output());
        }
    }

    /// Checks that all webhook requests for an incident's page have the same ID. A webhook may be sent more than
    /// once, as long as the receiver can deduplicate it.
    fn repeated_webhooks_share_an_id(&self) {
        let mut ids: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
        for request in self.hook.requests() {
            let id = request.header("x-webhook-id").to_owned();
            assert_eq!(request.json()["event"]["id"], id.as_str(), "header and body have different ids");
            ids.entry(request.json()["event"]["data"]["number"].as_u64().unwrap()).or_default().insert(id);
        }
        for (number, ids) in ids {
            assert_eq!(
                ids.len(),
                1,
                "incident {number} arrived with several ids: {ids:?}\n{}",
                self.rig.output()
            );
        }
    }

    fn all_are_notified(&self, incidents: &[Value]) {
        assert_eq!(self.unnotified(incidents), Vec::<String>::new());
    }

    /// Returns the keys of triggered incidents for which no message was received, unless the incident's timeline
    /// explains why.
    fn unnotified(&self, incidents: &[Value]) -> Vec<String> {
        let notified: BTreeSet<u64> = self
            .hook
            .requests()
            .iter()
            .filter_map(|request| request.json()["event"]["data"]["number"].as_u64())
            .collect();
        let silent = incidents.iter().filter(|incident| incident["status"] == "triggered");
        let silent = silent.filter(|incident| !notified.contains(&number(incident)));
        silent
            .filter(|incident| !self.is_explained(incident))
            .map(|incident| key(incident).to_owned())
            .collect()
    }

    /// Returns whether the incident's timeline shows a message that failed, has an unknown outcome, or was
    /// canceled.
    fn is_explained(&self, incident: &Value) -> bool {
        let id = incident["id"].as_str().unwrap();
        let entries = self.rig.list(&format!("/incidents/{id}/log_entries"), "log_entries");
        let status = |entry: &Value| entry["channel"]["notification"]["status"].as_str().map(str::to_owned);
        entries.iter().filter_map(status).any(|status| matches!(&*status, "failed" | "unknown" | "cancelled"))
    }
}

fn key(incident: &Value) -> &str {
    incident["incident_key"].as_str().unwrap_or_default()
}

fn number(incident: &Value) -> u64 {
    incident["incident_number"].as_u64().unwrap()
}
