//! Compares what was promised with what the server and the receivers have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_kit::rig::load::SentEvent;
use serde_json::Value;

use super::fixture::Fixture;

/// How long it may take to process everything after the last start: claims of dead processes must expire first.
const SETTLE: Duration = Duration::from_secs(90);

impl Fixture {
    /// Waits until every accepted event has its incident and every incident its message. Then checks that there is no
    /// second incident for a key, no repeated mail, and no repeated webhook with a different id.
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

    /// The incidents, once all accepted keys have one and nothing is pending for any.
    fn settled(&self, accepted: &BTreeSet<&str>) -> Vec<Value> {
        let mut incidents = Vec::new();
        self.rig.wait_until("every accepted event has an incident", SETTLE, || {
            incidents = self.incidents();
            let keys: BTreeSet<&str> = incidents.iter().map(key).collect();
            accepted.iter().all(|key| keys.contains(key))
        });
        let mut untold = Vec::new();
        let quiet = pd_kit::rig::poll(SETTLE, || {
            untold = self.unnotified(&incidents);
            untold.is_empty()
        });
        assert!(quiet, "incidents without a message or a reason: {untold:#?}\n{}", self.rig.output());
        incidents
    }

    fn one_incident_per_key(&self, incidents: &[Value], sent: &[SentEvent]) {
        let mut count: BTreeMap<&str, usize> = BTreeMap::new();
        // The server tells of a full disk by events of its own.
        for incident in incidents.iter().filter(|incident| !key(incident).starts_with("pd/disk")) {
            *count.entry(key(incident)).or_default() += 1;
        }
        let twice: Vec<_> = count.iter().filter(|(_, count)| **count > 1).collect();
        assert!(twice.is_empty(), "several incidents for one key: {twice:?}\n{}", self.rig.output());
        let known: BTreeSet<&str> = sent.iter().map(|sent| sent.dedup_key.as_str()).collect();
        let foreign: Vec<_> = count.keys().filter(|key| !known.contains(*key)).collect();
        assert!(foreign.is_empty(), "incidents without an event: {foreign:?}");
        // Numbers are consecutive.
        let numbers: BTreeSet<u64> = incidents.iter().map(number).collect();
        assert_eq!(numbers.len(), incidents.len(), "a number is used twice");
        assert_eq!(numbers.last().copied(), Some(incidents.len() as u64), "a number is missing");
    }

    fn no_email_twice(&self) {
        let mut seen = BTreeSet::new();
        for email in self.email.emails() {
            let id = email.message_id();
            assert!(seen.insert(id.clone()), "{id} was mailed twice\n{}", self.rig.output());
        }
    }

    /// A webhook may be repeated if its receiver can detect that: one incident and page has one id.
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

    /// Incidents without an acknowledgement, a message at a receiver, or a timeline entry that says why not.
    fn unnotified(&self, incidents: &[Value]) -> Vec<String> {
        let told: BTreeSet<u64> = self
            .hook
            .requests()
            .iter()
            .filter_map(|request| request.json()["event"]["data"]["number"].as_u64())
            .collect();
        let silent = incidents.iter().filter(|incident| incident["status"] == "triggered");
        let silent = silent.filter(|incident| !told.contains(&number(incident)));
        silent
            .filter(|incident| !self.is_explained(incident))
            .map(|incident| key(incident).to_owned())
            .collect()
    }

    /// Whether the timeline has a message that failed, has an unknown outcome, or was not needed.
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
