//! Self-monitoring of `pd`, by the real program: its own incidents, the heartbeat, and the outage alert.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use serde_json::{Value, json};

use pd_kit::bench::load::{self, End, Plan};
use pd_kit::bench::server;
use pd_kit::mocks::{http, smtp};
use pd_kit::rig::Rig;
use pd_kit::rig::disk_faults::DiskFaults;

/// A generous limit: the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(90);

struct Fixture {
    rig: Rig,
    email: smtp::Server,
    hook: http::Server,
    heartbeat_receiver: http::Server,
    /// The directory of the doors, separate from the rest.
    _intakes: tempfile::TempDir,
}

impl Fixture {
    /// A server with thresholds of seconds, not started yet. Its doors are on a separate disk, so that it still accepts
    /// events when `data` fails.
    fn prepare(watch: impl Fn(&str) -> String) -> Self {
        let (email, hook, beats) = (smtp::Server::start(), http::Server::start(), http::Server::start());
        let intakes = tempfile::Builder::new().prefix("pd-doors").tempdir().unwrap();
        let config = format!(
            "[store]\ndoors = \"sqlite:{}/doors.db\"\n\
             [deliver.email]\nrelays = [\"smtp://{}\"]\nfrom = \"pd@example.com\"\ntimeout = \"1s\"\n\
             [deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n\
             [watch]\nlate = \"3s\"\nresolve_after = \"3s\"\nheartbeat = \"{}\"\nheartbeat_every = \"1s\"\n\
             blind_after = \"4s\"\n{}",
            intakes.path().display(),
            email.address(),
            beats.url(),
            watch(&hook.url()),
        );
        Self { rig: Rig::prepare(&config), email, hook, heartbeat_receiver: beats, _intakes: intakes }
    }

    /// The incidents of the service `pd` with this key: title, and whether it is open.
    fn own_incidents(&self, key: &str) -> Vec<(String, bool)> {
        let all =
            "/incidents?statuses[]=triggered&statuses[]=acknowledged&statuses[]=resolved&date_range=all";
        let incidents = self.rig.list(all, "incidents");
        let of_pd =
            incidents.iter().filter(|it| it["service"]["summary"] == "pd" && it["incident_key"] == key);
        of_pd.map(|it| (text(&it["title"]), it["status"] != "resolved")).collect()
    }

    fn job(&self, name: &str) -> Value {
        let jobs: Value = serde_json::from_str(&self.rig.ok(&["status", "--jobs", "-o", "json"])).unwrap();
        jobs.as_array().unwrap().iter().find(|job| job["name"] == name).cloned().unwrap_or_default()
    }

    /// Gives the first user an e-mail address that is used at once.
    fn add_email(&self) {
        let user = text(&self.rig.list("/users", "users")[0]["id"]);
        let method = json!({"contact_method": {
            "type": "email_contact_method", "address": "ann@example.com", "label": "mail",
        }});
        let made = self.rig.rest("POST", &format!("/users/{user}/contact_methods"), Some(&method));
        let rule = json!({"notification_rule": {
            "type": "assignment_notification_rule", "start_delay_in_minutes": 0, "urgency": "high",
            "contact_method": {"id": made["contact_method"]["id"], "type": "email_contact_method"},
        }});
        self.rig.rest("POST", &format!("/users/{user}/notification_rules"), Some(&rule));
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("no text: {value}")).to_owned()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn late_work_withholds_the_heartbeat_calls_for_help_and_leaves_an_incident() {
    let mut world = Fixture::prepare(|hook| {
        format!("contact_email = \"ops@example.com\"\ncontact_webhook = \"{hook}\"\n")
    });
    let switch = DiskFaults::install(&mut world.rig);
    world.rig.up();
    // The service exists before it is needed, and no alert is sent.
    let services = world.rig.list("/services", "services");
    assert!(services.iter().any(|service| service["name"] == "pd"), "{services:?}");
    world.heartbeat_receiver.wait_for(3, TIMEOUT);
    assert!(world.hook.requests().is_empty() && world.email.emails().is_empty());

    // The stages' disk refuses writes; the doors' disk works.
    switch.read_only();
    assert_eq!(world.rig.trigger("waits").status, 202);
    let emails = world.email.wait_for(1, TIMEOUT);
    assert!(
        emails[0].to == ["ops@example.com"] && emails[0].subject().contains(" cannot page"),
        "{emails:?}"
    );
    assert!(emails[0].raw.replace("=\r\n", "").contains("random delay"), "{emails:?}");
    let told = world.hook.wait_for(1, TIMEOUT)[0].json();
    assert!(told["event"] == "pd.blind" && text(&told["text"]).contains("read-only"), "{told}");
    world.rig.wait_until("the status says why no heartbeat is sent", TIMEOUT, || {
        world.job("heartbeat")["waits_for"].as_str().is_some_and(|why| why.contains("withheld"))
    });
    world.rig.wait_until("the health check fails", TIMEOUT, || world.rig.get("/health").status == 503);
    assert_eq!(world.rig.get("/health?check=intake").status, 200);
    let beats = world.heartbeat_receiver.requests().len();
    std::thread::sleep(Duration::from_secs(4));
    assert_eq!(
        world.heartbeat_receiver.requests().len(),
        beats,
        "a heartbeat was sent although nothing can be stored"
    );

    switch.recover();
    world.heartbeat_receiver.wait_for(beats + 1, TIMEOUT);
    let late = "pd/late/incidents";
    world.rig.wait_until("there is an incident about the late work", TIMEOUT, || {
        !world.own_incidents(late).is_empty()
    });
    world.rig.wait_until("it resolves by itself", TIMEOUT, || {
        world.own_incidents(late).iter().all(|(_, open)| !open)
    });
    assert!(
        world.own_incidents(late)[0].0.contains("the incidents stage is"),
        "{:?}",
        world.own_incidents(late)
    );
    assert_eq!(world.hook.wait_for(2, TIMEOUT)[1].json()["event"], "pd.recovered");
    assert!(world.email.wait_for(2, TIMEOUT)[1].subject().contains("pd has recovered"));
    assert_eq!((world.email.emails().len(), world.hook.requests().len()), (2, 2), "alerted more than once");
    assert_eq!(world.rig.term(), Some(0));
}

#[test]
fn a_slow_webhook_is_named_and_opens_an_incident_even_if_the_service_was_deleted() {
    let mut world = Fixture::prepare(|_| String::new());
    world.rig.up();
    world.rig.ok(&["service", "delete", "pd", "--yes"]);
    server::page_by_webhook(&world.rig, &world.hook.url());
    world.hook.reply_with(http::Reply::Delayed(Duration::from_secs(3)));
    load::run(&Plan {
        address: world.rig.context().address.clone(),
        template: server::template(&world.rig),
        connections: 64,
        end: End::Accepted(1_500),
        keys_from: Some(1),
        pause: Duration::from_millis(20),
        every: Duration::ZERO,
    });

    world.rig.wait_until("the status names the receiver", TIMEOUT, || {
        let status = String::from_utf8(world.rig.pd(&["status"]).stdout).unwrap();
        status.contains("the webhook of user ann is not keeping up")
    });
    world.rig.wait_until("there is an incident about the late pages", TIMEOUT, || {
        !world.rig.list("/incidents?incident_key=pd/late/notify", "incidents").is_empty()
    });
    world.rig.wait_until("the server is ready", TIMEOUT, || world.rig.get("/health").status == 200);
}

#[test]
fn the_unreached_hint_prefers_a_users_incident_to_one_about_pd() {
    let mut world = Fixture::prepare(|_| String::new());
    world.rig.up();
    server::page_by_webhook(&world.rig, &world.hook.url());
    world.hook.reply_with(http::Reply::Status(404));
    let status = || String::from_utf8(world.rig.pd(&["status"]).stdout).unwrap();
    assert_eq!(world.rig.trigger("disk full").status, 202);
    world.rig.wait_until("the first incident is unreached", TIMEOUT, || status().contains("incident #1"));
    assert_eq!(world.rig.trigger("pd/provider/example").status, 202);
    world.rig.wait_until("the hint names the first of several incidents", TIMEOUT, || {
        status().contains("nobody could be notified of incident #1 and ")
    });
}

#[test]
fn an_unreached_incident_is_shown_everywhere_and_paged_once_the_receiver_works() {
    let mut world = Fixture::prepare(|_| String::new());
    world.rig.up();
    server::page_by_webhook(&world.rig, &world.hook.url());
    world.hook.reply_with(http::Reply::Status(404));
    assert_eq!(world.rig.trigger("disk full").status, 202);
    let printed = |command: &str| {
        let output = world.rig.pd(&[command]);
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let names_incident = || {
        let status = printed("status");
        let has_hint = status.contains("nobody could be notified of incident #1");
        assert_eq!(has_hint, status.contains("(1 unreached)"), "{status}");
        has_hint
    };
    world.rig.wait_until("the status names the incident", TIMEOUT, names_incident);
    let status = printed("status");
    assert!(status.contains("nobody could be notified of incident #1 ("), "{status}");
    assert!(status.contains("404") && status.contains("1 triggered (1 unreached)"), "{status}");
    assert!(printed("doctor").contains("high-urgency incidents that have reached nobody: 1"));
    assert!(!world.rig.pd(&["doctor"]).status.success());
    assert!(printed("list").contains("nobody has been reached for #1"));
    let metrics = String::from_utf8(world.rig.get("/metrics").body).unwrap();
    assert!(metrics.contains("pd_unreached_incidents{} 1"), "{metrics}");
    assert_eq!(world.rig.get("/health").status, 200);

    world.hook.reply_with(http::Reply::Status(200));
    world.rig.wait_until("the page is sent", TIMEOUT, || {
        world.rig.ok(&["explain", "1"]).contains("webhook notification sent")
    });
    world.rig.wait_until("the hint is gone", TIMEOUT, || !names_incident());
}

#[test]
fn a_failing_webhook_is_named_with_its_error_and_is_an_incident_until_it_recovers() {
    let mut world = Fixture::prepare(|_| String::new());
    world.rig.up();
    server::page_by_webhook(&world.rig, &world.hook.url());
    world.hook.reply_with(http::Reply::Status(500));
    assert_eq!(world.rig.trigger("disk full").status, 202);

    let key = format!("pd/receivers/{}", text(&world.rig.list("/users", "users")[0]["id"]));
    let problem = "the webhook of user ann has undelivered pages";
    let prints = |arguments: &[&str], expected: &str| {
        String::from_utf8(world.rig.pd(arguments).stdout).unwrap().contains(expected)
    };
    world.rig.wait_until("the status names the receiver", TIMEOUT, || prints(&["status"], problem));
    world.rig.wait_until("the explanation has the error", TIMEOUT, || {
        prints(&["explain", "1"], "failed and was retried: the endpoint returned 500")
    });
    world.rig.wait_until("there is an incident", TIMEOUT, || !world.own_incidents(&key).is_empty());
    let (title, _) = world.own_incidents(&key).remove(0);
    assert!(title.starts_with(problem) && title.contains("the endpoint returned 500"), "{title}");

    world.hook.reply_with(http::Reply::Status(200));
    // Acknowledging cancels the queued retries, which could otherwise wait for a minute or two.
    world.rig.ok(&["ack", "1", "2"]);
    world.rig.wait_until("the incident is resolved", TIMEOUT, || {
        world.own_incidents(&key).iter().all(|(_, is_open)| !is_open)
    });
}

#[test]
fn a_provider_that_does_not_answer_is_an_incident_until_it_does() {
    let mut world = Fixture::prepare(|_| "provider_failures = 3\n".to_owned());
    world.rig.up();
    world.add_email();
    world.email.set_behavior(smtp::Phase::Ehlo, smtp::Behavior::Hang);
    for n in 0..3 {
        assert_eq!(world.rig.trigger(&format!("unheard-{n}")).status, 202);
    }
    let key = "pd/provider/e-mail";
    let opened = || world.own_incidents(key).iter().any(|(_, open)| *open);
    world.rig.wait_until("the incident opens", TIMEOUT, opened);
    assert!(
        world.own_incidents(key)[0].0.contains("email delivery is failing"),
        "{:?}",
        world.own_incidents(key)
    );
    world.email.accept_all();
    world.email.wait_for(2, TIMEOUT);
    world.rig.wait_until("it is resolved", TIMEOUT, || !opened());
    assert_eq!(world.own_incidents(key).len(), 1, "it flapped: {:?}", world.own_incidents(key));
    assert_eq!(world.rig.term(), Some(0));
}

#[test]
fn the_heartbeat_stops_while_the_only_channel_is_failing() {
    let mut world = Fixture::prepare(|hook| format!("provider_failures = 3\ncontact_webhook = \"{hook}\"\n"));
    world.rig.up();
    world.add_email();
    world.email.set_behavior(smtp::Phase::Ehlo, smtp::Behavior::Reply("421 4.3.2 shutting down"));
    for n in 0..3 {
        assert_eq!(world.rig.trigger(&format!("unheard-{n}")).status, 202);
    }
    let reason = "every notification channel is failing (email)";
    world.rig.wait_until("the heartbeat is withheld", TIMEOUT, || {
        world.rig.get("/status").to_string().contains(&format!("withheld: {reason}"))
    });
    assert_eq!(world.rig.get("/health").status, 503);
    assert_eq!(world.rig.get("/health?check=intake").status, 200);
    assert!(text(&world.hook.wait_for(1, TIMEOUT)[0].json()["text"]).contains(reason));

    let heartbeats = world.heartbeat_receiver.requests().len();
    world.email.accept_all();
    world.heartbeat_receiver.wait_for(heartbeats + 1, TIMEOUT);
}
