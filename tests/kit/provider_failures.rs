//! Tests every channel against each kind of provider failure, using the real binary. Checks who is paged and what
//! `pd status` reports.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_domain::user::channel::Channel;
use serde_json::{Value, json};

use crate::mocks::every_channel::{CHANNELS, Failure, Providers};
use crate::mocks::{channel_timeout, http, twilio};
use crate::rig::paging::user;
use crate::rig::{Rig, event, poll};

const LIMIT: Duration = Duration::from_secs(150);
/// How often a test checks its condition. After each check, the server's clock is advanced by `CLOCK_STEP` so that
/// retries happen sooner.
const CHECK_EVERY: Duration = Duration::from_secs(1);
const CLOCK_STEP: Duration = Duration::from_secs(3);
/// The length of a long outage. It exceeds the retry period of any page.
pub const LONG_OUTAGE: Duration = Duration::from_mins(12);

/// The provider failures to test, each paired with text that `pd status` must show as the cause. The text is empty
/// if the wording varies by provider.
const FAILURES: [(Failure, &str); 5] = [
    (Failure::RefusesConnections, "refused"),
    (Failure::Returns5xx, ""),
    (Failure::RejectsCredentials, ""),
    (Failure::Hangs, ""),
    (Failure::ReportsUndelivered, "not registered"),
];

/// One way in which all providers fail, and for how long.
pub struct ProviderFailure {
    failure: Failure,
    cause: &'static str,
    outage: Duration,
}

/// Calls `test` concurrently for each kind of failure and each outage length.
pub fn for_each(lengths: &[Duration], test: fn(ProviderFailure)) {
    std::thread::scope(|scope| {
        for (failure, cause) in FAILURES {
            for &outage in lengths {
                let thread = std::thread::Builder::new().name(format!("{failure:?}, {outage:?}"));
                thread.spawn_scoped(scope, move || test(ProviderFailure { failure, cause, outage })).unwrap();
            }
        }
    });
}

/// Returns the start of a channel's line in `pd status`, or `None` if the channel has no configured provider.
fn status_line(channel: Channel) -> Option<&'static str> {
    match channel {
        Channel::Email => Some("provider smtp://"),
        Channel::Sms => Some("provider twilio (sms)"),
        Channel::Phone => Some("provider twilio (phone)"),
        Channel::Gateway => Some("provider pager (gateway)"),
        Channel::Slack => Some("provider slack:"),
        Channel::Telegram => Some("provider telegram:"),
        Channel::Pushover => Some("provider pushover:"),
        _ => None,
    }
}

impl ProviderFailure {
    /// Runs the failure on a single server with all channels. Each channel gets two incidents: one whose policy has
    /// a working second level, and one whose policy has no second level.
    ///
    /// `config` is added to the server's configuration. `before_alerts` is called once the services exist.
    pub fn run(self, config: &str, before_alerts: impl FnOnce()) {
        let Self { failure, cause, outage } = self;
        let applies = |channel: &Channel| failure != Failure::ReportsUndelivered || channel.spec().reports;
        let channels: Vec<_> = CHANNELS.into_iter().filter(applies).collect();
        let status_lines: Vec<_> = channels.iter().copied().filter_map(status_line).collect();
        let mut case = Case::start(failure, config);
        let (covered, alone) = case.open_incidents(&channels, before_alerts);

        case.wait_until("level 2 is paged for every channel", |case| {
            let requests = case.second_level.requests();
            let pages: Vec<_> =
                requests.iter().map(|request| String::from_utf8_lossy(&request.body)).collect();
            covered.iter().all(|name| pages.iter().any(|page| page.contains(name.as_str())))
        });
        // If the clock jumped before the response was recorded, the page would count as unconfirmed, and the
        // escalation would start again at level 1.
        case.wait_until("the pages to level 2 are confirmed", |case| {
            covered.iter().all(|name| case.has_reached(name, &case.backup))
        });
        case.rig.advance_clock(outage);
        case.wait_until("the incidents without a level 2 are marked as unreached", |case| {
            case.unreached() >= alone.len() as u64 && alone.iter().all(|name| !case.has_paged(name))
        });
        case.wait_until("the status names each failing provider", |case| {
            let status = case.status();
            let is_failing = |start: &&str| {
                let line = status.lines().find(|line| line.starts_with(start));
                line.is_some_and(|line| !line.ends_with(": ok") && line.to_lowercase().contains(cause))
            };
            status.contains("unreached") && status_lines.iter().all(is_failing)
        });
        assert!(
            covered.iter().all(|name| !case.has_paged(name)),
            "level 1 should not have been reached during the outage"
        );

        case.recover();
        case.wait_until("level 1 is paged on every channel", |case| {
            alone.iter().all(|name| case.has_paged(name))
        });
        case.wait_until("no incident is unreached", |case| case.unreached() == 0);
        // A provider that reported messages as undelivered is still shown as failing. The fact that it accepts new
        // messages does not prove that it delivers them.
        let expects_ok = failure != Failure::ReportsUndelivered;
        case.wait_until("the status shows the recovery", |case| {
            let status = case.status();
            let is_ok = |start: &&str| {
                status.lines().find(|line| line.starts_with(start)).map(|line| line.ends_with(": ok"))
            };
            status_lines.iter().all(|start| is_ok(start) == Some(expects_ok))
        });
    }
}

struct Case {
    rig: Rig,
    providers: Providers,
    second_level: http::Server,
    /// The ID of the level 2 user.
    backup: String,
    /// Whether to report accepted messages as undelivered.
    reports_failure: bool,
    /// The messages that have already been reported as undelivered.
    reported: BTreeSet<(Channel, String)>,
    /// The ID, channel and address of each level 1 user, keyed by name. A user's service and alert have the same
    /// name as the user.
    responders: BTreeMap<String, (String, Channel, String)>,
}

impl Case {
    fn start(failure: Failure, extra_config: &str) -> Self {
        let providers = Providers::start(failure);
        let mut rig = Rig::prepare("");
        let config = providers.config(&rig, channel_timeout(failure == Failure::Hangs));
        rig.configure(&(config + extra_config));
        rig.control_clock();
        rig.up();
        // Make the last resort unreachable so that it cannot end the escalation. Also disable the self-monitoring
        // service, so that its incidents are not counted.
        let admin = rig.list("/users", "users")[0]["id"].as_str().unwrap().to_owned();
        for list in ["notification_rules", "contact_methods"] {
            for item in rig.list(&format!("/users/{admin}/{list}"), list) {
                rig.rest("DELETE", &format!("/users/{admin}/{list}/{}", item["id"].as_str().unwrap()), None);
            }
        }
        rig.wait_until("the server's own service is disabled", LIMIT, || {
            rig.pd(&["service", "disable", "pd"]).status.success()
        });
        let second_level = http::Server::start();
        let backup = user(&rig, "backup", &[("webhook", &second_level.url(), 0)]);
        Self {
            rig,
            providers,
            second_level,
            backup,
            reports_failure: failure == Failure::ReportsUndelivered,
            reported: BTreeSet::new(),
            responders: BTreeMap::new(),
        }
    }

    /// Opens the incidents and returns their names in two lists: those whose policy has a second level, and those
    /// whose policy does not.
    fn open_incidents(
        &mut self,
        channels: &[Channel],
        before_alerts: impl FnOnce(),
    ) -> (Vec<String>, Vec<String>) {
        let level = |name: &str| json!({"delay": "2h", "targets": [{"user": format!("{name}@example.com")}]});
        let mut covered = Vec::new();
        let mut alone = Vec::new();
        let mut policies = Vec::new();
        let mut services = Vec::new();
        let mut triggers = Vec::new();
        for &channel in channels {
            for (kind, names) in [("covered", &mut covered), ("alone", &mut alone)] {
                let name = format!("{}-{kind}", channel.name());
                let n = self.responders.len();
                let address = self.providers.address(channel, n);
                let id = user(&self.rig, &name, &[(channel.name(), &address, 0)]);
                let mut levels = vec![level(&name)];
                if kind == "covered" {
                    levels.push(level("backup"));
                }
                let key = format!("{n:a>32}");
                let integrations = [json!({"name": "events", "key": key})];
                policies.push(json!({"name": name, "levels": levels}));
                services.push(json!({"name": name, "escalation_policy": name, "integrations": integrations}));
                triggers.push(event(&key, "trigger", &name));
                self.responders.insert(name.clone(), (id, channel, address));
                names.push(name);
            }
        }
        self.rig.apply(&json!({"escalation_policies": policies, "services": services}));
        before_alerts();
        for trigger in &triggers {
            assert_eq!(self.rig.post_event(trigger).status, 202);
        }
        (covered, alone)
    }

    fn wait_until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        let is_met = poll(LIMIT, || {
            self.report_failures();
            if condition(self) {
                return true;
            }
            std::thread::sleep(CHECK_EVERY);
            self.rig.advance_clock(CLOCK_STEP);
            false
        });
        let paged: Vec<_> = self.responders.keys().filter(|name| !is_met && self.has_paged(name)).collect();
        assert!(
            is_met,
            "timed out waiting until {what}; paged: {paged:?}; status: {}; server output:\n{}",
            self.status(),
            self.rig.output()
        );
    }

    fn report_failures(&mut self) {
        for (_, channel, address) in self.responders.values().filter(|_| self.reports_failure) {
            let account =
                if *channel == Channel::Gateway { &self.providers.pager } else { &self.providers.twilio };
            for sent in account.sent_to(address.trim_start_matches("pager:")) {
                let status = if sent.is_call() { "failed" } else { "undelivered" };
                if self.reported.insert((*channel, sent.sid.clone())) {
                    assert_eq!(twilio::report(&sent, status, Some(30034)), 200);
                }
            }
        }
    }

    fn recover(&mut self) {
        self.report_failures();
        self.reports_failure = false;
        self.providers.recover();
    }

    /// Returns whether the incident has reached level 1.
    fn has_paged(&self, name: &str) -> bool {
        let (user, ..) = &self.responders[name];
        self.has_reached(name, user)
    }

    /// Returns whether the incident's timeline shows a message to the user that was accepted and not reported as
    /// undelivered.
    fn has_reached(&self, name: &str, user: &str) -> bool {
        let incidents = self.rig.list(&format!("/incidents?incident_key={name}"), "incidents");
        let Some(id) = incidents.first().and_then(|incident| incident["id"].as_str()) else { return false };
        let entries = self.rig.list(&format!("/incidents/{id}/log_entries"), "log_entries");
        let count = |status: &str| {
            let matches = |entry: &&Value| {
                entry["user"]["id"] == user && entry["channel"]["notification"]["status"] == status
            };
            entries.iter().filter(matches).count()
        };
        count("success") > count("undelivered")
    }

    fn unreached(&self) -> u64 {
        self.rig.get("/status").json()["status"]["incidents"]["unreached"].as_u64().unwrap()
    }

    /// Returns the output of `pd status`. The exit code depends on the server's health, so it is ignored.
    fn status(&self) -> String {
        String::from_utf8_lossy(&self.rig.pd(&["status"]).stdout).into_owned()
    }
}
