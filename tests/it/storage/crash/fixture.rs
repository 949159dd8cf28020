//! The crash test fixture: a server, a user with email and webhook contact methods, mock receivers for both, and a
//! load generator.

use std::time::Duration;

use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use pd_kit::rig::load::{Load, SentEvent};
use pd_kit::rig::rng::Rng;
use serde_json::{Value, json};

/// Number of times a test stops and restarts the server.
pub(super) const RESTARTS: u64 = 20;
/// The minimum and maximum time that the server runs between restarts.
const UPTIME_MS: (u64, u64) = (30, 700);
const CLIENTS: usize = 4;
/// The delay between a client's events. It limits each run to a few dozen events, because the crash tests are not
/// meant to load test the receivers.
const PAUSE: Duration = Duration::from_millis(25);

pub(super) struct Fixture {
    pub(super) rig: Rig,
    pub(super) email: smtp::Server,
    pub(super) hook: http::Server,
}

impl Fixture {
    /// Prepares a server without starting it. `extra` is appended to its configuration.
    pub(super) fn prepare(extra: &str) -> Self {
        let email = smtp::Server::start();
        let hook = http::Server::start();
        let config = format!(
            "[deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"5s\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"5s\"\n{extra}",
            email.address()
        );
        Self { rig: Rig::prepare(&config), email, hook }
    }

    /// Gives the first user an email address and a webhook, both notified immediately. The server must be running.
    pub(super) fn add_contact_methods(&self) {
        let user = self.rig.list("/users", "users")[0]["id"].as_str().unwrap().to_owned();
        self.contact(&user, "email_contact_method", "ann@example.com");
        self.contact(&user, "webhook_contact_method", &self.hook.url());
    }

    fn contact(&self, user: &str, kind: &str, address: &str) {
        let method = json!({"contact_method": {"type": kind, "address": address, "label": kind}});
        let created = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule",
            "start_delay_in_minutes": 0,
            "urgency": "high",
            "contact_method": {"id": created["contact_method"]["id"], "type": kind},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }

    /// Repeatedly restarts the server at random moments while it is under load, using `stop` and `start`. On
    /// return, the server is running and the load has stopped.
    pub(super) fn restart_under_load(
        &mut self,
        rng: &mut Rng,
        mut stop: impl FnMut(&mut Rig, &mut Rng),
        mut start: impl FnMut(&mut Rig),
    ) -> Vec<SentEvent> {
        let context = self.rig.context().clone();
        let load = Load::start(&context.address, &context.routing_key, "crash", CLIENTS, PAUSE);
        for round in 0..RESTARTS {
            let before = load.accepted();
            let (least, most) = UPTIME_MS;
            std::thread::sleep(Duration::from_millis(least + rng.below(most - least)));
            // On every third round, wait for an event to be accepted, so that the test has some accepted events
            // even on a slow machine.
            if round % 3 == 0 {
                self.rig
                    .wait_until("an event is accepted", Duration::from_secs(30), || load.accepted() > before);
            }
            stop(&mut self.rig, rng);
            start(&mut self.rig);
            load.redirect(&self.rig.context().address);
        }
        load.finish()
    }

    pub(super) fn incidents(&self) -> Vec<Value> {
        let statuses = "statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved";
        self.rig.list(&format!("/incidents?{statuses}&date_range=all"), "incidents")
    }
}
