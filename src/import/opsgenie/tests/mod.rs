//! Imports a made-up account, and asks the real rules what would happen.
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
    /// `nobody`, `in 10m`, or the users who are paged; and `closes 15m`.
    fn outcome(&self, integration: &str, body: Value, at: Timestamp) -> String {
        let mut services = self.account.configuration.services.iter().flatten();
        let service =
            services.find(|it| it.integrations.iter().flatten().any(|it| it.name == integration)).unwrap();
        let (service, integration) = (service.name.clone(), integration.to_owned());
        let alert =
            PastAlert { service, integration, title: String::new(), at, body, reached: Reached::Nobody };
        let sandbox = &self.rehearsal.sandbox;
        let incident = incidents(sandbox, &alert).remove(0);
        let minutes = |until: Timestamp| until.since(at).as_secs() / 60;
        let users =
            incident.assignments.iter().map(|it| it.user).chain(incident.responders.iter().map(|it| it.user));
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

    /// Whether a line of the list has all these parts.
    fn lists(&self, parts: &[&str]) -> bool {
        self.account.skipped.iter().any(|line| parts.iter().all(|part| line.contains(part)))
    }

    #[track_caller]
    fn assert_lists(&self, parts: &[&str]) {
        assert!(self.lists(parts), "no {parts:?} in {:#?}", self.account.skipped);
    }
}
