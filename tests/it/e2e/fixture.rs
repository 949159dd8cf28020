//! A server, a mail server and a webhook receiver, and users with both contact methods.

use std::time::Duration;

use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use serde_json::{Value, json};

/// How long something immediate may take on a busy machine.
pub(super) const SOON: Duration = Duration::from_secs(40);
/// For receivers that answer: it is never reached.
pub(super) const TIMEOUT: &str = "20s";

pub(super) struct Fixture {
    pub(super) rig: Rig,
    pub(super) email: smtp::Server,
    pub(super) webhook: http::Server,
}

/// A contact method, and after how many minutes it is used.
pub(super) enum ContactMethod {
    Email(u64),
    Webhook(u64),
}

impl Fixture {
    pub(super) fn start() -> Self {
        let mut world = Self::prepare("");
        world.rig.up();
        world
    }

    /// Starts a server whose clock can be put forward. It waits for a receiver as long as `timeout` says.
    pub(super) fn start_with_clock(timeout: &str) -> Self {
        let mut world = Self::with_timeout(timeout, "");
        world.rig.control_clock();
        world.rig.up();
        world
    }

    /// Prepares a server with more configuration, without starting it.
    pub(super) fn prepare(more: &str) -> Self {
        Self::with_timeout(TIMEOUT, more)
    }

    fn with_timeout(timeout: &str, more: &str) -> Self {
        let (email, hook) = (smtp::Server::start(), http::Server::start());
        let config = format!(
            "[deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"{timeout}\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"{timeout}\"\n{more}",
            email.address()
        );
        Self { rig: Rig::prepare(&config), email, webhook: hook }
    }

    /// Creates a user with these contact methods and returns the id.
    pub(super) fn create_user(&self, name: &str, ways: &[ContactMethod]) -> String {
        let user = json!({"user": {"type": "user", "name": name, "email": format!("{name}@example.com")}});
        let made = self.rig.rest("POST", "/users", Some(&user));
        let user = made["user"]["id"].as_str().unwrap().to_owned();
        // Removes the contact methods and rules that a new user has.
        for (list, one) in
            [("notification_rules", "notification_rules"), ("contact_methods", "contact_methods")]
        {
            for it in self.rig.list(&format!("/users/{user}/{list}"), one) {
                let id = it["id"].as_str().unwrap();
                self.rig.rest("DELETE", &format!("/users/{user}/{list}/{id}"), None);
            }
        }
        for way in ways {
            match way {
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
        let made = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule",
            "start_delay_in_minutes": after,
            "urgency": "high",
            "contact_method": {"id": made["contact_method"]["id"], "type": kind},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }

    /// Replaces the levels of the default policy. Each has a user, and the minutes until the next level.
    pub(super) fn set_levels(&self, levels: &[(&str, f64)]) {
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

    pub(super) fn trigger(&self, key: &str) {
        let response = self.rig.trigger(key);
        assert_eq!(response.status, 202, "{response}");
    }

    /// The recipients of all accepted mails, in order.
    pub(super) fn email_recipients(&self) -> Vec<String> {
        self.email.emails().into_iter().flat_map(|email| email.to).collect()
    }

    /// Waits until `pd log` of this incident contains all these texts.
    pub(super) fn wait_for_log(&self, incident: &str, texts: &[&str]) {
        let mut log = String::new();
        let said = pd_kit::rig::poll(SOON, || {
            // JSON, since a table wraps long lines.
            log = self.rig.ok(&["log", incident, "-o", "json"]);
            texts.iter().all(|text| log.contains(text))
        });
        let missing: Vec<_> = texts.iter().filter(|text| !log.contains(**text)).collect();
        assert!(said, "pd log does not say {missing:?}:\n{log}\n{}", self.rig.output());
    }
}
