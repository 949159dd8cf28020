//! Plays an alert source and a responder before, during and after the outage, and records what they saw.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use serde_json::{Value, json};

use super::servers::has_recovered;
use super::{LEVELS, Report, Servers, TIMEOUT, Timing, Variant};
use crate::mocks::http;
use crate::rig::paging::{outcomes, user};
use crate::rig::{Rig, event, poll};

const ROUTING_KEY: &str = "0123456789abcdef0123456789abcdef";
/// What the responder does about successive alerts.
const ACTIONS: [Option<Action>; 4] =
    [None, Some(Action::Acknowledge), Some(Action::Note), Some(Action::Resolve)];
const STEP_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Action {
    Acknowledge,
    Resolve,
    Note,
}

pub(super) struct Alert {
    pub(super) key: String,
    pub(super) sent_at: Timestamp,
    pub(super) pages: Vec<Page>,
    pub(super) action: Option<Action>,
    /// When the responder first tried to act.
    pub(super) attempted_at: Option<Timestamp>,
    /// When a server confirmed the action.
    pub(super) confirmed_at: Option<Timestamp>,
    pub(super) last_error: String,
}

/// A request that reached the mock receiver.
pub(super) struct Page {
    pub(super) level: u32,
    pub(super) at: Timestamp,
    pub(super) webhook_id: String,
    pub(super) incident: Value,
}

impl Alert {
    pub(super) fn keeps_escalating(&self) -> bool {
        matches!(self.action, None | Some(Action::Note))
    }

    fn is_finished(&self) -> bool {
        self.action.is_some() == self.confirmed_at.is_some()
            && (!self.keeps_escalating() || self.pages.iter().any(|page| page.level == LEVELS))
    }
}

pub(super) struct Scenario {
    pub(super) variant: Variant,
    pub(super) timing: Timing,
    pub(super) servers: Servers,
    receiver: http::Server,
    requests_read: usize,
    pub(super) alerts: Vec<Alert>,
    is_alerting: bool,
    pub(super) cut_at: Timestamp,
    pub(super) killed_at: Option<Timestamp>,
    pub(super) restored_at: Timestamp,
    pub(super) recovered_at: Timestamp,
    pub(super) violations: Vec<String>,
    pub(super) killed_output: String,
}

impl Scenario {
    pub(super) fn start(mut servers: Servers, variant: Variant, timing: Timing) -> Self {
        if variant == Variant::Isolated {
            servers.add_peer_links();
        }
        let receiver = http::Server::start_at(servers.mock_address);
        servers.start(&format!(
            "{}\n[deliver.webhook]\nallow = ['{}/32']",
            timing.settings, servers.mock_address
        ));
        create_service(&servers.rigs[0], &receiver, timing.level_delay);
        Self {
            variant,
            timing,
            servers,
            receiver,
            requests_read: 0,
            alerts: Vec::new(),
            is_alerting: true,
            cut_at: now(),
            killed_at: None,
            restored_at: now(),
            recovered_at: now(),
            violations: Vec::new(),
            killed_output: String::new(),
        }
    }

    /// Opens incidents that are still escalating when the outage begins.
    pub(super) fn before_outage(&mut self) {
        for _ in ACTIONS {
            self.trigger();
        }
        for page in self.receiver.wait_for(ACTIONS.len(), TIMEOUT) {
            let number = page.json()["event"]["data"]["number"].as_u64().unwrap();
            for rig in &self.servers.rigs {
                rig.wait_until("the page is recorded", TIMEOUT, || !outcomes(rig, number).is_empty());
            }
        }
        self.servers.cut_peer_links();
    }

    pub(super) fn during_outage(&mut self) {
        self.cut_at = now();
        self.finish_a_round("alerts escalate during the outage");
        if self.variant == Variant::PagingServerKilled {
            self.kill_and_restart_paging_server();
        }
        self.run_to(self.cut_at.plus(self.timing.outage));
    }

    fn kill_and_restart_paging_server(&mut self) {
        self.run_until("a server reports that it is paging", |this| this.servers.paging().is_some());
        let Some(index) = self.servers.paging() else { return };
        self.killed_output = self.servers.rigs[index].output();
        self.servers.rigs[index].kill9();
        self.killed_at = Some(now());
        let next = self.alerts.len();
        self.run_until("another server pages", |this| {
            this.alerts[next..].iter().any(|alert| !alert.pages.is_empty())
        });
        self.servers.rigs[index].listen().unwrap();
        self.finish_a_round("alerts escalate after the restart");
    }

    pub(super) fn after_outage(mut self) -> Report {
        self.restored_at = now();
        self.servers.connect_peer_links();
        self.run_until("every server has recovered", |this| this.servers.rigs.iter().all(has_recovered));
        if !self.violations.is_empty() {
            // The logs do not show why a server is unhealthy.
            let health =
                self.servers.rigs.iter().map(|rig| format!("{}/health: {}", rig.url(), rig.get("/health")));
            self.violations.extend(health);
        }
        self.recovered_at = now();
        // While these alerts escalate, any timer that recovery wrongly restarted also fires.
        for _ in ACTIONS {
            self.trigger();
        }
        self.is_alerting = false;
        self.run_until("every alert has escalated", |this| this.alerts.iter().all(Alert::is_finished));
        Report::of(&self)
    }

    /// Runs until the alerts so far, and one more for each action, have had all their pages and responses.
    fn finish_a_round(&mut self, what: &str) {
        let count = self.alerts.len() + ACTIONS.len();
        self.run_until(what, |this| {
            this.alerts.get(..count).is_some_and(|alerts| alerts.iter().all(Alert::is_finished))
        });
    }

    fn run_to(&mut self, end: Timestamp) {
        while now() < end {
            self.step();
        }
    }

    /// Records a timeout instead of panicking, so that the report can show what is missing.
    fn run_until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        let is_met = poll(TIMEOUT + self.timing.level_delay, || {
            self.step();
            condition(self)
        });
        if !is_met {
            self.violations.push(format!("timed out waiting until {what}"));
        }
    }

    fn step(&mut self) {
        let is_due =
            self.alerts.last().is_none_or(|last| now().since(last.sent_at) >= self.timing.alert_interval);
        if self.is_alerting && is_due {
            self.trigger();
        }
        std::thread::sleep(STEP_INTERVAL);
        self.read_pages();
        for alert in self.alerts.iter_mut().filter(|alert| alert.confirmed_at.is_none()) {
            respond(&self.servers, alert);
        }
    }

    /// Sends a new alert once. The source never repeats it.
    fn trigger(&mut self) {
        let key = format!("host-{}", self.alerts.len());
        let sent_at = now();
        if let Err(error) =
            self.servers.request("POST", "/v2/enqueue", "", &event(ROUTING_KEY, "trigger", &key))
        {
            return self.violations.push(format!("{key}: rejected at {}: {error}", sent_at.to_iso_millis()));
        }
        self.alerts.push(Alert {
            key,
            sent_at,
            pages: Vec::new(),
            action: ACTIONS[self.alerts.len() % ACTIONS.len()],
            attempted_at: None,
            confirmed_at: None,
            last_error: String::new(),
        });
    }

    fn read_pages(&mut self) {
        for request in self.receiver.requests().into_iter().skip(self.requests_read) {
            self.requests_read += 1;
            let incident = request.json()["event"]["data"].take();
            let Some(alert) = self.alerts.iter_mut().find(|alert| incident["incident_key"] == alert.key)
            else {
                self.violations.push(format!("unexpected message: {}", request.json()));
                continue;
            };
            alert.pages.push(Page {
                level: request.path.rsplit('/').next().unwrap().parse().unwrap(),
                at: request.received_at,
                webhook_id: request.header("x-webhook-id").to_owned(),
                incident,
            });
        }
    }
}

/// Creates a service with one user per level. Each user's webhook path ends in the level.
fn create_service(rig: &Rig, receiver: &http::Server, level_delay: Duration) {
    let mut levels = Vec::new();
    for level in 1..=LEVELS {
        let name = format!("level{level}");
        user(rig, &name, &[("webhook", &format!("{}/{level}", receiver.url()), 0)]);
        let delay = if level < LEVELS { format!("{}s", level_delay.as_secs()) } else { "2h".to_owned() };
        levels.push(json!({"delay": delay, "targets": [{"user": format!("{name}@example.com")}]}));
    }
    let integrations = [json!({"name": "events", "key": ROUTING_KEY})];
    rig.apply(&json!({
        "escalation_policies": [{"name": "shop", "levels": levels}],
        "services": [{"name": "shop", "escalation_policy": "shop", "integrations": integrations}],
    }));
}

/// Acts on the incident number in the alert's first page, if that has arrived.
fn respond(servers: &Servers, alert: &mut Alert) {
    let (Some(action), Some(page)) = (alert.action, alert.pages.first()) else { return };
    let path = format!("/incidents/{}", page.incident["number"]);
    let change = |status: &str| json!({"incident": {"type": "incident_reference", "status": status}});
    let (method, path, body) = match action {
        Action::Acknowledge => ("PUT", path, change("acknowledged")),
        Action::Resolve => ("PUT", path, change("resolved")),
        Action::Note => ("POST", format!("{path}/notes"), json!({"note": {"content": "looking"}})),
    };
    alert.attempted_at.get_or_insert_with(now);
    // If the servers are isolated, only one of them knows the incident.
    for _ in &servers.rigs {
        match servers.request(method, &path, &format!("idempotency-key: {}\r\n", alert.key), &body) {
            Ok(_) => {
                alert.confirmed_at = Some(now());
                return;
            }
            Err(error) => alert.last_error = error,
        }
    }
}

fn now() -> Timestamp {
    SystemClock::new().now()
}
