//! Tests that import a fictional account and check what happens when alerts run through the imported rules.
#![allow(clippy::unwrap_used, reason = "tests")]

mod account;
mod alerts;
mod objects;

use pd_base::time::Timestamp;
use pd_domain::incident::HoldReason;
use serde_json::Value;

use super::{Account, Keys, translate};
use crate::TranslatedAccount;
use crate::rehearsal::Rehearsal;
use crate::routing::{PastAlert, Reached, incidents};

struct Imported {
    account: TranslatedAccount,
    rehearsal: Rehearsal,
}

fn now() -> Timestamp {
    Timestamp::parse(account::NOW).unwrap()
}

fn import(account: Value) -> Imported {
    let mut account = translate(&Account(account.into()), &Keys::default(), now());
    let rehearsal = Rehearsal::settle(&mut account, now());
    Imported { rehearsal: rehearsal.unwrap_or_else(|| panic!("{:#?}", account.skipped)), account }
}

impl Imported {
    /// Describes an alert's outcome: `nobody` if it is suppressed, a delay such as `in 10m`, or the users who are
    /// paged. An auto-close timeout is appended, as in `closes 15m`.
    fn outcome(&self, integration: &str, body: Value, at: Timestamp) -> String {
        let mut services = self.account.configuration.services.iter().flatten();
        let service = services
            .find(|service| {
                service.integrations.iter().flatten().any(|candidate| candidate.name == integration)
            })
            .unwrap();
        let service = service.name.clone();
        let integration = integration.to_owned();
        let alert =
            PastAlert { service, integration, title: String::new(), at, body, reached: Reached::Nobody };
        let sandbox = &self.rehearsal.sandbox;
        let incident = incidents(sandbox, &alert).remove(0);
        let minutes = |until: Timestamp| until.since(at).as_secs() / 60;
        let users = incident
            .assignments
            .iter()
            .map(|assignment| assignment.user)
            .chain(incident.responders.iter().map(|responder| responder.user));
        let mut words: Vec<_> = users.map(|user| sandbox.email(user).replace("@example.org", "")).collect();
        words.sort();
        match &incident.hold {
            Some(hold) if hold.reason == HoldReason::Suppressed => return "nobody".to_owned(),
            Some(hold) => words.push(format!("in {}m", minutes(hold.until.unwrap()))),
            None => {}
        }
        words.extend(incident.auto_resolve_at.map(|end| format!("closes {}m", minutes(end))));
        words.join(" ")
    }

    /// Whether some line in the list of skipped items contains all of `parts`.
    fn lists(&self, parts: &[&str]) -> bool {
        self.account.skipped.iter().any(|line| parts.iter().all(|part| line.contains(part)))
    }

    #[track_caller]
    fn assert_lists(&self, parts: &[&str]) {
        assert!(self.lists(parts), "expected {parts:?} among the skipped items: {:#?}", self.account.skipped);
    }
}
