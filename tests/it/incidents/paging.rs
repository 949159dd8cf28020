//! Tests paging from the incoming event to the responder, including escalation, acknowledgment, delivery failures,
//! unknown outcomes and restarts.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_kit::mocks::relay::{RelayKind, Restriction};
use pd_kit::mocks::smtp::{Behavior, Email, Phase};
use pd_kit::rig::http::Connection;
use pd_pipeline::keyring::links::LinkGrant;

use crate::support::fixture::{ContactMethod, Fixture, SOON, TIMEOUT};
use crate::support::webhook::signature;

/// An escalation delay of 3 s, which is short enough for a test to wait for.
const SHORT_DELAY_MINUTES: f64 = 0.05;
/// An escalation delay that elapses only when a test advances the clock by [`LONG_DELAY`].
const LONG_DELAY_MINUTES: f64 = 5.0;
const LONG_DELAY: Duration = Duration::from_secs(5 * 60);

/// Advances the clock past `LONG_DELAY`, then triggers a second incident and waits for its page. Any notification
/// that became due in the meantime has been sent by the time that page arrives.
fn pass_long_delay(fixture: &Fixture) {
    let advanced_to = SystemClock::new().now().plus(LONG_DELAY).whole_second();
    fixture.rig.advance_clock(LONG_DELAY);
    fixture.trigger("later");
    fixture
        .rig
        .wait_until("the second incident is opened", SOON, || fixture.rig.get("/incidents/2").status == 200);
    fixture.wait_for_log("2", &["Notified ann-smith by email"]);
    let later = fixture.rig.get("/incidents/2").json();
    assert!(
        Timestamp::parse(later["incident"]["created_at"].as_str().unwrap()) >= Some(advanced_to),
        "{later}"
    );
}

#[test]
fn direct_page_is_a_triggered_event_until_the_incident_is_reassigned() {
    let fixture = Fixture::start_with_clock(TIMEOUT);
    let bob = fixture.create_user("bob", &[ContactMethod::Webhook(0)]);
    fixture.create_user("eve", &[ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&bob, 60.0)]);

    fixture.rig.ok(&["page", "bob", "the replica is stuck"]);
    assert_eq!(fixture.webhook.wait_for(1, SOON)[0].json()["event"]["event_type"], "incident.triggered");

    fixture.rig.ok(&["assign", "1", "eve"]);
    assert_eq!(fixture.webhook.wait_for(2, SOON)[1].json()["event"]["event_type"], "incident.reassigned");
}

#[test]
fn incident_escalates_after_delay_until_acknowledged() {
    let fixture = Fixture::start_with_clock(TIMEOUT);
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(0)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = fixture.create_user("eve", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, SHORT_DELAY_MINUTES), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    fixture.trigger("db1");

    let hook = &fixture.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.header("x-pagerduty-signature"), signature("s3cret", &hook.body));
    let event = &hook.json()["event"];
    assert_eq!(event["event_type"], "incident.triggered");
    assert_eq!(event["data"]["title"], "disk of db1 is full");
    assert_eq!(event["data"]["assignees"][0]["summary"], "ann-smith");

    let emails = fixture.email.wait_for(2, SOON);
    assert_eq!(fixture.email_recipients(), ["ann-smith@example.com", "bob@example.com"]);
    assert!(emails[0].subject().contains("disk of db1 is full"), "{}", emails[0].subject());
    fixture.wait_for_log(
        "1",
        &[
            "Triggered by integration",
            "Level 1 paged ann-smith because the incident was triggered",
            "Notified ann-smith by webhook",
            "Level 2 paged bob because nobody at level 1 acknowledged in time",
            "Notified bob by email",
        ],
    );
    let paged_at = |level: &str| {
        let entries: serde_json::Value =
            serde_json::from_str(&fixture.rig.ok(&["log", "1", "-o", "json"])).unwrap();
        let entries = entries.as_array().cloned().unwrap_or_else(|| panic!("{entries}"));
        let entry =
            entries.iter().find(|entry| entry["summary"].as_str().unwrap().starts_with(level)).unwrap();
        pd_base::time::Timestamp::parse(entry["created_at"].as_str().unwrap()).unwrap()
    };
    let delay = paged_at("Level 2").since(paged_at("Level 1"));
    assert!(
        delay >= Duration::from_secs(2),
        "escalation should take at least 2 s (timeline times are in whole seconds): {delay:?}"
    );

    fixture.rig.ok(&["ack", "1"]);
    // Lengthen the first level's delay so that the second incident does not escalate.
    fixture.set_levels(&[(&ann, 60.0), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    pass_long_delay(&fixture);
    assert_eq!(
        fixture.email_recipients(),
        ["ann-smith@example.com", "bob@example.com", "ann-smith@example.com"]
    );
    assert!(!fixture.rig.ok(&["log", "1", "-o", "json"]).contains("Level 3"));
    fixture.wait_for_log("1", &["Acknowledged by "]);
    let hooks = fixture.webhook.wait_for(2, SOON);
    let titles: Vec<_> = hooks.iter().map(|hook| hook.json()["event"]["data"]["title"].take()).collect();
    assert_eq!(titles, ["disk of db1 is full", "disk of later is full"]);
}

#[test]
fn ack_before_delay_prevents_escalation() {
    let fixture = Fixture::start_with_clock(TIMEOUT);
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, LONG_DELAY_MINUTES), (&bob, 1.0)]);
    fixture.trigger("db1");
    fixture.email.wait_for(1, SOON);
    fixture.wait_for_log("1", &["Notified ann-smith by email"]);
    fixture.rig.ok(&["ack", "db1"]);
    let acknowledged = fixture.rig.ok(&["list", "--status", "acknowledged"]);
    assert!(acknowledged.contains("disk of db1 is full"), "{acknowledged}");
    pass_long_delay(&fixture);
    assert_eq!(fixture.email_recipients(), ["ann-smith@example.com"; 2], "expected one email per incident");
    assert!(!fixture.rig.ok(&["log", "1", "-o", "json"]).contains("Level 2"));
}

#[test]
fn level_that_reaches_nobody_escalates_immediately() {
    let fixture = Fixture::start();
    let none = fixture.create_user("none", &[]);
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&none, 60.0), (&ann, 60.0), (&bob, 60.0)]);
    fixture.email.set_behavior(Phase::Rcpt, Behavior::Reply("550 5.1.1 no such mailbox"));
    fixture.trigger("db1");
    let hook = &fixture.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.json()["event"]["data"]["assignees"][0]["summary"], "bob");
    fixture.wait_for_log(
        "1",
        &[
            "Level 1 reached nobody: no contact method is set up for this urgency",
            "Level 2 paged ann-smith because level 1 reached nobody",
            "Could not notify ann-smith by email",
            "no such mailbox",
            "Level 2 reached nobody: all notifications failed",
            "Level 3 paged bob because level 2 reached nobody",
            "Notified bob by webhook",
        ],
    );
    assert_eq!(fixture.email_recipients(), Vec::<String>::new());
}

#[test]
fn unconfirmed_email_causes_immediate_fallback_instead_of_retry() {
    let fixture = Fixture::start_with_clock("3s");
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(30)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0), (&bob, 60.0)]);
    fixture.email.set_behavior(Phase::End, Behavior::Hang);
    fixture.trigger("db1");
    fixture.webhook.wait_for(1, SOON);
    fixture.wait_for_log(
        "1",
        &[
            "Delivery to ann-smith by email is unconfirmed and will not be retried",
            "Notified ann-smith by webhook",
        ],
    );
    // The webhook reached Ann, so no one else is paged. The email is not resent after the mail server recovers.
    fixture.email.accept_all();
    fixture.rig.advance_clock(LONG_DELAY);
    assert_eq!(fixture.email_recipients(), ["ann-smith@example.com"]);

    // Bob has no other contact method to fall back to, so his incident escalates immediately.
    fixture.set_levels(&[(&bob, 60.0), (&ann, 60.0)]);
    fixture.email.set_behavior_times(Phase::End, Behavior::Hang, 1);
    fixture.trigger("db2");
    fixture.email.wait_for(3, SOON);
    assert_eq!(
        fixture.email_recipients(),
        ["ann-smith@example.com", "bob@example.com", "ann-smith@example.com"]
    );
    fixture.wait_for_log(
        "2",
        &[
            "Delivery to bob by email is unconfirmed",
            "Level 1 reached nobody: all notifications failed, were deferred, or are unconfirmed",
            "Level 2 paged ann-smith because level 1 reached nobody",
        ],
    );
    assert!(fixture.email.counts().values().all(|count| *count == 1), "{:?}", fixture.email.counts());
}

#[test]
fn deferred_email_does_not_delay_paging() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(30)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = fixture.create_user("eve", &[ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    fixture.email.restrict(RelayKind::Postfix, Restriction::Greylisting);
    fixture.trigger("db1");
    // Ann's webhook is notified immediately instead of after its 30-minute delay.
    let hook = &fixture.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.json()["event"]["data"]["title"], "disk of db1 is full");

    // Bob has no other contact method to fall back to, so his incident escalates immediately.
    fixture.set_levels(&[(&bob, 60.0), (&eve, 60.0)]);
    fixture.trigger("db2");
    let hook = &fixture.webhook.wait_for(2, SOON)[1];
    assert_eq!(hook.json()["event"]["data"]["assignees"][0]["summary"], "eve");
    fixture
        .wait_for_log("2", &["Level 1 reached nobody: ", "Level 2 paged eve because level 1 reached nobody"]);
    assert_eq!(fixture.email_recipients(), Vec::<String>::new());
}

#[test]
fn relay_rejection_appears_in_incident_and_doctor_output() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let run_pd = |arguments: &[&str]| {
        let output = fixture.rig.command().args(arguments).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (_, healthy_output) = run_pd(&["doctor"]);
    assert!(healthy_output.contains("1 of 1 relays accept email from the server"), "{healthy_output}");

    fixture.email.restrict(RelayKind::Postfix, Restriction::Relaying);
    fixture.trigger("db1");
    let hint = "allow this host to send through the relay";
    let mut incidents = String::new();
    pd_kit::rig::poll(SOON, || {
        incidents = fixture.rig.ok(&["list", "-o", "json"]);
        incidents.contains(hint)
    });
    assert!(incidents.contains(hint), "{incidents}");
    assert!(incidents.contains("Relay access denied"), "{incidents}");

    fixture.email.set_behavior(Phase::Ehlo, Behavior::Reply("504 5.5.2 <pd>: need fully-qualified hostname"));
    let (code, stdout) = run_pd(&["doctor"]);
    assert_eq!(code, Some(1), "{stdout}");
    assert!(stdout.contains("-> set `helo` in [deliver.email]"), "{stdout}");
    let (code, stdout) = run_pd(&["check"]);
    assert_eq!(code, Some(9), "{stdout}");
    assert!(stdout.contains("need fully-qualified hostname"), "{stdout}");
    assert_eq!(fixture.email_recipients(), Vec::<String>::new(), "trying a relay sends nothing");
}

#[test]
fn escalation_continues_after_restarts() {
    let mut fixture = Fixture::start_with_clock(TIMEOUT);
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = fixture.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = fixture.create_user("eve", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 0.1), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    fixture.trigger("db1");
    fixture.email.wait_for(1, SOON);
    fixture.wait_for_log("1", &["Notified ann-smith by email"]);
    fixture.rig.kill9();
    fixture.rig.up();
    fixture.email.wait_for(2, SOON);
    fixture.wait_for_log("1", &["Notified bob by email"]);
    assert_eq!(fixture.rig.term(), Some(0));
    // The delay elapses while the server is down, so the incident escalates after the next start.
    fixture.rig.advance_clock(LONG_DELAY);
    fixture.rig.up();
    fixture.email.wait_for(3, SOON);
    fixture.wait_for_log("1", &["Level 3 paged eve because nobody at level 2 acknowledged in time"]);
    assert_eq!(
        fixture.email_recipients(),
        ["ann-smith", "bob", "eve"].map(|name| format!("{name}@example.com"))
    );
    assert!(fixture.email.counts().values().all(|count| *count == 1), "{:?}", fixture.email.counts());
}

#[test]
fn email_link_opens_only_its_own_incident() {
    let fixture = Fixture::start();
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let mut event = pd_kit::rig::event(&fixture.rig.context().routing_key, "trigger", "db1");
    event["payload"]["summary"] = "<script>alert(1)</script> & more".into();
    assert_eq!(fixture.rig.post_event(&event).status, 202);
    let link = link(&fixture.email.wait_for(1, SOON)[0]);
    let path = link.strip_prefix(&fixture.rig.url()).unwrap_or_else(|| panic!("{link}"));
    let get = |path: &str| {
        let opened = Connection::open(&fixture.rig.context().address).unwrap();
        let mut connection = opened;
        connection.request("GET", path, "", None).unwrap()
    };
    let page = get(path);
    assert_eq!(page.status, 200, "{page}");
    assert!(page.header("content-type").starts_with("text/html"), "{}", page.header("content-type"));
    let html = String::from_utf8(page.body.clone()).unwrap();
    assert!(!html.contains("<script>alert") && html.contains("alert(1)"), "{html}");
    assert!(html.contains("Level 1 paged ann-smith"), "{html}");
    // The signature permits access to this incident's page only.
    let (bare, signature) = path.split_once("?s=").unwrap();
    assert_eq!(bare, "/i/1");
    for denied in [
        bare.to_owned(),
        format!("/i/2?s={signature}"),
        format!("{bare}?s={}", "0".repeat(64)),
        "/i/x".into(),
    ] {
        let response = get(&denied);
        assert_eq!(response.status, 403, "{denied}: {response}");
    }
    // The link does not permit changes.
    let mut connection = Connection::open(&fixture.rig.context().address).unwrap();
    assert_eq!(connection.request("POST", path, "", Some(b"{}")).unwrap().status, 405);
    // A valid link to an incident that is no longer retained leads to a "not found" page.
    let keyring = pd_pipeline::keyring::Keyring::load(&fixture.rig.data().join("key")).unwrap();
    let grant = LinkGrant::new(SystemClock::new().now(), Timestamp::EPOCH, false);
    let signed = keyring.sign_link(pd_domain::id::IncidentNumber::new(77), &grant);
    assert_eq!(get(&format!("/i/77?s={signed}")).status, 404);
}

/// Returns the first link to an incident page in an email.
fn link(email: &Email) -> String {
    // Decode the quoted-printable encoding: remove soft line breaks and replace `=3D` with `=`.
    let text = email.raw.replace("=\r\n", "").replace("=3D", "=");
    let at = text.find("/i/").unwrap_or_else(|| panic!("no link in {text}"));
    let start = text[..at].rfind("http://").unwrap();
    let end = text[start..].find(|c: char| c.is_whitespace() || "\"<>)&".contains(c)).unwrap();
    text[start..start + end].to_owned()
}
