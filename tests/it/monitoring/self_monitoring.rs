//! Self-monitoring with the real binary: the incidents that `pd` opens about itself, the outgoing heartbeat, and
//! the outage alert.

use std::time::Duration;

use pd_kit::office::LIMIT;
use serde_json::{Value, json};

use pd_kit::bench::load::{self, End, Plan};
use pd_kit::bench::server;
use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use pd_kit::rig::disk_faults::DiskFaults;

struct Fixture {
    rig: Rig,
    email: smtp::Server,
    hook: http::Server,
    heartbeat_receiver: http::Server,
    /// The directory for the intake journals, which is separate from the data directory.
    _intakes: tempfile::TempDir,
}

impl Fixture {
    /// Configures a server with thresholds of a few seconds, without starting it. Its intake journals are on a
    /// separate disk, so it still accepts events when the data directory fails.
    fn prepare(watch: impl Fn(&str) -> String) -> Self {
        let email = smtp::Server::start();
        let hook = http::Server::start();
        let heartbeat_receiver = http::Server::start();
        let intakes = tempfile::Builder::new().prefix("pd-doors").tempdir().unwrap();
        let config = format!(
            "[store]\ndoors = \"sqlite:{}/doors.db\"\n\
             [deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"1s\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n\
             [watch]\nlate = \"3s\"\nresolve_after = \"3s\"\nheartbeat = \"{}\"\nheartbeat_every = \"1s\"\n\
             blind_after = \"4s\"\n{}",
            intakes.path().display(),
            email.address(),
            heartbeat_receiver.url(),
            watch(&hook.url()),
        );
        Self { rig: Rig::prepare(&config), email, hook, heartbeat_receiver, _intakes: intakes }
    }

    /// Returns the title of each incident on the `pd` service with the given key, and whether the incident is open.
    fn own_incidents(&self, key: &str) -> Vec<(String, bool)> {
        let all =
            "/incidents?statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved&date_range=all";
        let incidents = self.rig.list(all, "incidents");
        let matching = incidents
            .iter()
            .filter(|incident| incident["service"]["summary"] == "pd" && incident["incident_key"] == key);
        matching.map(|incident| (text(&incident["title"]), incident["status"] != "resolved")).collect()
    }

    fn job(&self, name: &str) -> Value {
        let jobs: Value = serde_json::from_str(&self.rig.ok(&["status", "--jobs", "-o", "json"])).unwrap();
        jobs.as_array().unwrap().iter().find(|job| job["name"] == name).cloned().unwrap_or_default()
    }

    /// Gives the first user an email address and a notification rule that emails them immediately.
    fn add_email(&self) {
        let user = text(&self.rig.list("/users", "users")[0]["id"]);
        let method = json!({"contact_method": {
            "type": "email_contact_method", "address": "ann@example.com", "label": "mail",
        }});
        let created = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule", "start_delay_in_minutes": 0, "urgency": "high",
            "contact_method": {"id": created["contact_method"]["id"], "type": "email_contact_method"},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}")).to_owned()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn stalled_stage_stops_heartbeat_and_sends_outage_alert() {
    let mut fixture = Fixture::prepare(|hook| {
        format!("contact_email = \"ops@example.com\"\ncontact_webhook = \"{hook}\"\n")
    });
    let faults = DiskFaults::install(&mut fixture.rig);
    fixture.rig.up();
    // The self-monitoring service exists from startup, and a healthy server sends no outage alert.
    let services = fixture.rig.list("/services", "services");
    assert!(services.iter().any(|service| service["name"] == "pd"), "{services:?}");
    fixture.heartbeat_receiver.wait_for(3, LIMIT);
    assert!(fixture.hook.requests().is_empty() && fixture.email.emails().is_empty());

    // The stages' disk rejects writes, while the intake disk keeps working.
    faults.read_only();
    assert_eq!(fixture.rig.trigger("waits").status, 202);
    let emails = fixture.email.wait_for(1, LIMIT);
    assert!(
        emails[0].to == ["ops@example.com"] && emails[0].subject().contains(" cannot page"),
        "{emails:?}"
    );
    assert!(emails[0].raw.replace("=\r\n", "").contains("random delay"), "{emails:?}");
    let alert = fixture.hook.wait_for(1, LIMIT)[0].json();
    assert!(alert["event"] == "pd.blind" && text(&alert["text"]).contains("read-only"), "{alert}");
    fixture.rig.wait_until("the status says why no heartbeat is sent", LIMIT, || {
        fixture.job("heartbeat")["waits_for"].as_str().is_some_and(|reason| reason.contains("withheld"))
    });
    fixture.rig.wait_until("the health check fails", LIMIT, || fixture.rig.get("/health").status == 503);
    assert_eq!(fixture.rig.get("/health?check=intake").status, 200);
    let heartbeats = fixture.heartbeat_receiver.requests().len();
    std::thread::sleep(Duration::from_secs(4));
    assert_eq!(
        fixture.heartbeat_receiver.requests().len(),
        heartbeats,
        "no heartbeat should be sent while the store is failing"
    );

    faults.recover();
    fixture.heartbeat_receiver.wait_for(heartbeats + 1, LIMIT);
    let late = "pd/late/incidents";
    fixture.rig.wait_until("there is an incident about the late work", LIMIT, || {
        !fixture.own_incidents(late).is_empty()
    });
    fixture.rig.wait_until("it resolves by itself", LIMIT, || {
        fixture.own_incidents(late).iter().all(|(_, open)| !open)
    });
    assert!(
        fixture.own_incidents(late)[0].0.contains("the incidents stage is"),
        "{:?}",
        fixture.own_incidents(late)
    );
    assert_eq!(fixture.hook.wait_for(2, LIMIT)[1].json()["event"], "pd.recovered");
    assert!(fixture.email.wait_for(2, LIMIT)[1].subject().contains("pd has recovered"));
    assert_eq!(
        (fixture.email.emails().len(), fixture.hook.requests().len()),
        (2, 2),
        "alerted more than once"
    );
    assert_eq!(fixture.rig.term(), Some(0));
}

#[test]
fn slow_webhook_opens_incident_even_if_pd_service_was_deleted() {
    let mut fixture = Fixture::prepare(|_| String::new());
    fixture.rig.up();
    fixture.rig.ok(&["service", "delete", "pd", "--yes"]);
    server::page_by_webhook(&fixture.rig, &fixture.hook.url());
    fixture.hook.reply_with(http::Reply::Delayed(Duration::from_secs(3)));
    load::run(&Plan {
        address: fixture.rig.context().address.clone(),
        template: server::template(&fixture.rig),
        connections: 64,
        end: End::Accepted(1_500),
        keys_from: Some(1),
        pause: Duration::from_millis(20),
        every: Duration::ZERO,
    });

    fixture.rig.wait_until("the status names the receiver", LIMIT, || {
        let status = String::from_utf8(fixture.rig.pd(&["status"]).stdout).unwrap();
        status.contains("the webhook of user ann is not keeping up")
    });
    fixture.rig.wait_until("there is an incident about the late pages", LIMIT, || {
        !fixture.rig.list("/incidents?incident_key=pd/late/notify", "incidents").is_empty()
    });
    fixture.rig.wait_until("the server is ready", LIMIT, || fixture.rig.get("/health").status == 200);
}

#[test]
fn status_hint_names_user_incident_instead_of_self_monitoring_incident() {
    let mut fixture = Fixture::prepare(|_| String::new());
    fixture.rig.up();
    server::page_by_webhook(&fixture.rig, &fixture.hook.url());
    fixture.hook.reply_with(http::Reply::Status(404));
    let status = || String::from_utf8(fixture.rig.pd(&["status"]).stdout).unwrap();
    assert_eq!(fixture.rig.trigger("disk full").status, 202);
    fixture.rig.wait_until("the first incident is unreached", LIMIT, || status().contains("incident #1"));
    assert_eq!(fixture.rig.trigger("pd/provider/example").status, 202);
    fixture.rig.wait_until("the hint names the first of several incidents", LIMIT, || {
        status().contains("nobody could be notified of incident #1 and ")
    });
}

#[test]
fn status_warns_about_undelivered_page_until_webhook_recovers() {
    let mut fixture = Fixture::prepare(|_| String::new());
    fixture.rig.up();
    server::page_by_webhook(&fixture.rig, &fixture.hook.url());
    fixture.hook.reply_with(http::Reply::Status(404));
    assert_eq!(fixture.rig.trigger("disk full").status, 202);
    let printed = |command: &str| {
        let output = fixture.rig.pd(&[command]);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let names_incident = || {
        let status = printed("status");
        let has_hint = status.contains("nobody could be notified of incident #1");
        assert_eq!(has_hint, status.contains("(1 unreached)"), "{status}");
        has_hint
    };
    fixture.rig.wait_until("the status names the incident", LIMIT, names_incident);
    let status = printed("status");
    assert!(status.contains("nobody could be notified of incident #1 ("), "{status}");
    assert!(status.contains("404") && status.contains("1 triggered (1 unreached)"), "{status}");
    assert!(printed("doctor").contains("high-urgency incidents that have reached nobody: 1"));
    assert!(!fixture.rig.pd(&["doctor"]).status.success());
    assert!(printed("list").contains("nobody has been reached for #1"));
    let metrics = String::from_utf8(fixture.rig.get("/metrics").body).unwrap();
    assert!(metrics.contains("pd_unreached_incidents 1"), "{metrics}");
    assert_eq!(fixture.rig.get("/health").status, 200);

    fixture.hook.reply_with(http::Reply::Status(200));
    fixture.rig.wait_until("the page is sent", LIMIT, || {
        fixture.rig.ok(&["explain", "1"]).contains("webhook notification sent")
    });
    fixture.rig.wait_until("the hint is gone", LIMIT, || !names_incident());
}

#[test]
fn self_monitoring_incident_stays_open_until_failing_webhook_recovers() {
    let mut fixture = Fixture::prepare(|_| String::new());
    fixture.rig.up();
    server::page_by_webhook(&fixture.rig, &fixture.hook.url());
    fixture.hook.reply_with(http::Reply::Status(500));
    assert_eq!(fixture.rig.trigger("disk full").status, 202);

    let key = format!("pd/receivers/{}", text(&fixture.rig.list("/users", "users")[0]["id"]));
    let problem = "the webhook of user ann has undelivered pages";
    let prints = |arguments: &[&str], expected: &str| {
        String::from_utf8(fixture.rig.pd(arguments).stdout).unwrap().contains(expected)
    };
    fixture.rig.wait_until("the status names the receiver", LIMIT, || prints(&["status"], problem));
    fixture.rig.wait_until("the explanation has the error", LIMIT, || {
        prints(&["explain", "1"], "failed and was retried: the endpoint returned 500")
    });
    fixture.rig.wait_until("there is an incident", LIMIT, || !fixture.own_incidents(&key).is_empty());
    let (title, _) = fixture.own_incidents(&key).remove(0);
    assert!(title.starts_with(problem) && title.contains("the endpoint returned 500"), "{title}");

    fixture.hook.reply_with(http::Reply::Status(200));
    // Acknowledging cancels the queued retries, which could otherwise wait for a minute or two.
    fixture.rig.ok(&["ack", "1", "2"]);
    fixture.rig.wait_until("the incident is resolved", LIMIT, || {
        fixture.own_incidents(&key).iter().all(|(_, is_open)| !is_open)
    });
}

#[test]
fn self_monitoring_incident_stays_open_until_unresponsive_provider_recovers() {
    let mut fixture = Fixture::prepare(|_| "provider_failures = 3\n".to_owned());
    fixture.rig.up();
    fixture.add_email();
    fixture.email.set_behavior(smtp::Phase::Ehlo, smtp::Behavior::Hang);
    for n in 0..3 {
        assert_eq!(fixture.rig.trigger(&format!("unheard-{n}")).status, 202);
    }
    let key = "pd/provider/e-mail";
    let opened = || fixture.own_incidents(key).iter().any(|(_, open)| *open);
    fixture.rig.wait_until("the incident opens", LIMIT, opened);
    assert!(
        fixture.own_incidents(key)[0].0.contains("email delivery is failing"),
        "{:?}",
        fixture.own_incidents(key)
    );
    fixture.email.accept_all();
    fixture.email.wait_for(2, LIMIT);
    // Recovery takes two successes, and one that is sampled together with the last failure does not count.
    assert_eq!(fixture.rig.trigger("heard").status, 202);
    fixture.rig.wait_until("it is resolved", LIMIT, || !opened());
    assert_eq!(
        fixture.own_incidents(key).len(),
        1,
        "the incident should not flap: {:?}",
        fixture.own_incidents(key)
    );
    assert_eq!(fixture.rig.term(), Some(0));
}

#[test]
fn heartbeat_stops_while_sole_channel_is_failing() {
    let mut fixture =
        Fixture::prepare(|hook| format!("provider_failures = 3\ncontact_webhook = \"{hook}\"\n"));
    fixture.rig.up();
    fixture.add_email();
    fixture.email.set_behavior(smtp::Phase::Ehlo, smtp::Behavior::Reply("421 4.3.2 shutting down"));
    for n in 0..3 {
        assert_eq!(fixture.rig.trigger(&format!("unheard-{n}")).status, 202);
    }
    let reason = "every notification channel is failing (email)";
    fixture.rig.wait_until("the heartbeat is withheld", LIMIT, || {
        fixture.rig.get("/status").to_string().contains(&format!("withheld: {reason}"))
    });
    assert_eq!(fixture.rig.get("/health").status, 503);
    assert_eq!(fixture.rig.get("/health?check=intake").status, 200);
    assert!(text(&fixture.hook.wait_for(1, LIMIT)[0].json()["text"]).contains(reason));

    let heartbeats = fixture.heartbeat_receiver.requests().len();
    fixture.email.accept_all();
    fixture.heartbeat_receiver.wait_for(heartbeats + 1, LIMIT);
}
