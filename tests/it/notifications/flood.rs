//! Tests what a responder gets from a quiet service while another service floods their phone.

use std::time::Duration;

use pd_domain::user::Channel;
use pd_kit::mocks::twilio::{Server, TOKEN};
use pd_kit::rig::Rig;
use pd_kit::rig::paging::{ANN, outcomes};
use serde_json::json;

use crate::support::LIMIT;

/// A user who is paged by SMS for the services `noisy` and `quiet`.
struct Responder {
    rig: Rig,
    sms: Server,
    incidents: u64,
}

impl Responder {
    fn start() -> Self {
        let sms = Server::start();
        let mut rig = Rig::prepare("");
        let settings = sms.config(&rig.secret_file("twilio", TOKEN));
        rig.configure(&format!("{settings}callbacks = true\n"));
        rig.control_clock();
        rig.up();
        let email = "leo@example.com";
        rig.apply(&json!({
            "users": [{
                "email": email, "name": "leo",
                "contact_methods": [{"type": "sms", "address": ANN}],
                "notification_rules": [{"urgency": "high", "contact_method": "sms"}],
            }],
            "escalation_policies": [{"name": "ops", "levels": [{"delay": "60m", "targets": [{"user": email}]}]}],
            "services": (["noisy", "quiet"].map(|name| json!({
                "name": name, "escalation_policy": "ops", "integrations": [{"name": "events"}],
            }))),
        }));
        Self { rig, sms, incidents: 0 }
    }

    /// Opens an incident and returns its number.
    fn trigger(&mut self, service: &str, title: &str) -> u64 {
        self.rig.ok(&["trigger", title, "--service", service, "--severity", "critical"]);
        self.rig.wait_until_idle();
        self.incidents += 1;
        self.incidents
    }

    /// Lets a bundling window pass.
    fn wait(&self) {
        self.rig.advance_clock(Duration::from_secs(31));
        // Overdue timers fire only when the next input arrives.
        self.rig.ok(&["note", "1", "still looking"]);
    }

    /// Waits until the incident's page is sent, and returns the latest SMS.
    fn text_about(&self, number: u64) -> String {
        self.rig.wait_until("the page is sent", LIMIT, || !outcomes(&self.rig, number).is_empty());
        self.sms.sent_to(ANN).last().unwrap().get("Body").to_owned()
    }
}

#[test]
fn quiet_service_pages_immediately_after_a_flood_reaches_the_hourly_limit() {
    let mut responder = Responder::start();
    for _ in 0..Channel::Sms.spec().hourly_max.unwrap() {
        let number = responder.trigger("noisy", "noise");
        responder.text_about(number);
        responder.wait();
    }
    let held = responder.trigger("noisy", "more noise");
    let quiet = responder.trigger("quiet", "database down");

    let text = responder.text_about(quiet);
    assert!(text.contains("database down") && !text.contains("more"), "{text}");
    assert_eq!(outcomes(&responder.rig, held), []);
    let hint = "of user leo has reached its hourly limit (high-urgency pages waiting for the next bundle: 1)";
    responder
        .rig
        .wait_until("the status names the limit", LIMIT, || responder.rig.ok(&["status"]).contains(hint));
}

#[test]
fn bundle_names_the_quiet_service_among_equally_important_incidents() {
    let mut responder = Responder::start();
    for service in ["quiet", "noisy"] {
        let first = responder.trigger(service, "first page");
        responder.text_about(first);
    }
    responder.trigger("noisy", "noise");
    let quiet = responder.trigger("quiet", "database down");
    responder.trigger("noisy", "noise");
    responder.wait();

    let text = responder.text_about(quiet);
    assert!(text.contains("database down (quiet, critical) +2 more"), "{text}");
}
