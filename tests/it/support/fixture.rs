//! The end-to-end fixture. It consists of a server, a mock SMTP server and a webhook receiver, and has helpers to
//! create users who are paged by email or webhook.

use std::time::Duration;

use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use serde_json::{Value, json};

/// How long a normally instant operation may take on a busy machine.
pub(crate) const SOON: Duration = Duration::from_secs(40);
/// The delivery timeout for tests in which the receivers respond. It is long enough that it never expires.
pub(crate) const TIMEOUT: &str = "20s";

pub(crate) struct Fixture {
    pub(crate) rig: Rig,
    pub(crate) email: smtp::Server,
    pub(crate) webhook: http::Server,
}

/// A contact method, with the delay in minutes before it is notified.
pub(crate) enum ContactMethod {
    Email(u64),
    Webhook(u64),
}

impl Fixture {
    pub(crate) fn start() -> Self {
        let mut fixture = Self::prepare("");
        fixture.rig.up();
        fixture
    }

    /// Starts a server whose clock can be advanced. `timeout` is how long the server waits for a receiver to
    /// respond.
    pub(crate) fn start_with_clock(timeout: &str) -> Self {
        let mut fixture = Self::with_timeout(timeout, "");
        fixture.rig.control_clock();
        fixture.rig.up();
        fixture
    }

    /// Prepares a server with extra configuration, without starting it.
    pub(crate) fn prepare(more: &str) -> Self {
        Self::with_timeout(TIMEOUT, more)
    }

    fn with_timeout(timeout: &str, more: &str) -> Self {
        let email = smtp::Server::start();
        let hook = http::Server::start();
        let config = format!(
            "[deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"{timeout}\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"{timeout}\"\n{more}",
            email.address()
        );
        Self { rig: Rig::prepare(&config), email, webhook: hook }
    }

    /// Creates a user with these contact methods and returns the user's ID.
    pub(crate) fn create_user(&self, name: &str, methods: &[ContactMethod]) -> String {
        let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
        let created = self.rig.rest("POST", "/users", Some(&user));
        let user = created["user"]["id"].as_str().unwrap().to_owned();
        // Remove the contact methods and notification rules that a new user gets by default.
        for (list, key) in
            [("notification_rules", "notification_rules"), ("contact_methods", "contact_methods")]
        {
            for item in self.rig.list(&format!("/users/{user}/{list}"), key) {
                let id = item["id"].as_str().unwrap();
                self.rig.rest("DELETE", &format!("/users/{user}/{list}/{id}"), None);
            }
        }
        for method in methods {
            match method {
                ContactMethod::Email(after) => {
                    self.add_contact_method(
                        &user,
                        "email_contact_method",
                        &format!("{name}@example.com"),
                        *after,
                    );
                }
                ContactMethod::Webhook(after) => {
                    self.add_contact_method(&user, "webhook_contact_method", &self.webhook.url(), *after)
                }
            }
        }
        user
    }

    fn add_contact_method(&self, user: &str, kind: &str, address: &str, after: u64) {
        let mut method = json!({"contact_method": {"type": kind, "address": address, "label": kind}});
        if kind.starts_with("webhook") {
            method["contact_method"]["secret"] = json!("s3cret");
        }
        let created = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule",
            "start_delay_in_minutes": after,
            "urgency": "high",
            "contact_method": {"id": created["contact_method"]["id"], "type": kind},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }

    /// Replaces the levels of the default policy. Each level is a user ID and the delay in minutes before the next
    /// level.
    pub(crate) fn set_levels(&self, levels: &[(&str, f64)]) {
        let rules: Vec<Value> = levels
            .iter()
            .map(|(user, minutes)| {
                json!({
                    "escalation_delay_in_minutes": minutes,
                    "targets": [{"id": user, "type": "user_reference"}],
                })
            })
            .collect();
        let policy = self.rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
        let change = json!({"escalation_policy": {"type": "escalation_policy", "escalation_rules": rules}});
        self.rig.rest("PUT", &format!("/escalation_policies/{}", policy.as_str().unwrap()), Some(&change));
    }

    pub(crate) fn trigger(&self, key: &str) {
        let response = self.rig.trigger(key);
        assert_eq!(response.status, 202, "{response}");
    }

    /// Returns the recipients of all accepted emails, in order.
    pub(crate) fn email_recipients(&self) -> Vec<String> {
        self.email.emails().into_iter().flat_map(|email| email.to).collect()
    }

    /// Waits until the incident's `pd log` output contains all of `texts`.
    pub(crate) fn wait_for_log(&self, incident: &str, texts: &[&str]) {
        let mut log = String::new();
        let found = pd_kit::rig::poll(SOON, || {
            // Use JSON, because table output wraps long lines.
            log = self.rig.ok(&["log", incident, "-o", "json"]);
            texts.iter().all(|text| log.contains(text))
        });
        let missing: Vec<_> = texts.iter().filter(|text| !log.contains(**text)).collect();
        assert!(found, "expected {missing:?} in pd log: {log}; server output:\n{}", self.rig.output());
    }
}
