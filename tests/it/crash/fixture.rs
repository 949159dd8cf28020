//! A server with a user who has e-mail and a webhook, receivers for both, and load.

use std::time::Duration;

use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use pd_kit::rig::load::{Load, SentEvent};
use pd_kit::rig::rng::Rng;
use serde_json::{Value, json};

/// How often a test starts and ends the server.
pub(super) const RESTARTS: u64 = 20;
/// How long the server runs each time: minimum and maximum.
const UPTIME_MS: (u64, u64) = (30, 700);
const CLIENTS: usize = 4;
/// Between two events of a sender: some dozens for each start, because this is no test of the receivers.
const PAUSE: Duration = Duration::from_millis(25);

pub(super) struct Fixture {
    pub(super) rig: Rig,
    pub(super) email: smtp::Server,
    pub(super) hook: http::Server,
}

impl Fixture {
    /// A server that is not started yet. `extra` is added to its configuration.
    pub(super) fn prepare(extra: &str) -> Self {
        let (email, hook) = (smtp::Server::start(), http::Server::start());
        let config = format!(
            "[deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"5s\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"5s\"\n{extra}",
            email.address()
        );
        Self { rig: Rig::prepare(&config), email, hook }
    }

    /// Gives the first user an e-mail address and a webhook, used at once. The server must be running.
    pub(super) fn add_contact_methods(&self) {
        let user = self.rig.list("/users", "users")[0]["id"].as_str().unwrap().to_owned();
        self.contact(&user, "email_contact_method", "ann@example.com");
        self.contact(&user, "webhook_contact_method", &self.hook.url());
    }

    fn contact(&self, user: &str, kind: &str, address: &str) {
        let method = json!({"contact_method": {"type": kind, "address": address, "label": kind}});
        let made = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule",
            "start_delay_in_minutes": 0,
            "urgency": "high",
            "contact_method": {"id": made["contact_method"]["id"], "type": kind},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }

    /// Starts the server with `begin` and ends it with `end` at a random moment, `RESTARTS` times under load. Afterwards
    /// the server is running, and the load has ended.
    pub(super) fn restart_under_load(
        &mut self,
        chance: &mut Rng,
        mut end: impl FnMut(&mut Rig, &mut Rng),
        mut begin: impl FnMut(&mut Rig),
    ) -> Vec<SentEvent> {
        let context = self.rig.context().clone();
        let load = Load::start(&context.address, &context.routing_key, "crash", CLIENTS, PAUSE);
        for life in 0..RESTARTS {
            let before = load.accepted();
            let (least, most) = UPTIME_MS;
            std::thread::sleep(Duration::from_millis(least + chance.below(most - least)));
            // At least every third time, wait for an accepted event, however slow the machine is.
            if life % 3 == 0 {
                self.rig
                    .wait_until("an event is accepted", Duration::from_secs(30), || load.accepted() > before);
            }
            end(&mut self.rig, chance);
            begin(&mut self.rig);
            load.redirect(&self.rig.context().address);
        }
        load.finish()
    }

    pub(super) fn incidents(&self) -> Vec<Value> {
        let statuses = "statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved";
        self.rig.list(&format!("/incidents?{statuses}&date_range=all"), "incidents")
    }
}
