//! From an event to the responders: levels, acknowledgements, failures, unknown outcomes, restarts.

use std::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_kit::mocks::relay::{RelayKind, Restriction};
use pd_kit::mocks::smtp::{Behavior, Email, Phase};
use pd_kit::rig::http::Connection;
use pd_pipeline::keyring::links::LinkGrant;
use sha2::Sha256;

use super::fixture::{ContactMethod, Fixture, SOON, TIMEOUT};

/// An escalation delay in minutes: 3 s, for which a test can wait.
const SHORT_DELAY_MINUTES: f64 = 0.05;
/// One that passes only when a test puts the clock forward by [`LONG_DELAY`].
const LONG_DELAY_MINUTES: f64 = 5.0;
const LONG_DELAY: Duration = Duration::from_secs(5 * 60);

/// Lets the long delay pass, and waits for the page of a second incident: all that was due comes before it.
fn pass_long_delay(world: &Fixture) {
    let then = SystemClock::new().now().plus(LONG_DELAY).whole_second();
    world.rig.advance_clock(LONG_DELAY);
    world.trigger("later");
    world.rig.wait_until("there is a second incident", SOON, || world.rig.get("/incidents/2").status == 200);
    world.wait_for_log("2", &["Notified ann-smith by email"]);
    let later = world.rig.get("/incidents/2").json();
    assert!(Timestamp::parse(later["incident"]["created_at"].as_str().unwrap()) >= Some(then), "{later}");
}

#[test]
fn the_second_level_is_paged_after_its_delay_and_nobody_after_an_ack() {
    let world = Fixture::start_with_clock(TIMEOUT);
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(0)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = world.create_user("eve", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, SHORT_DELAY_MINUTES), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    world.trigger("db1");

    let hook = &world.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.header("x-pagerduty-signature"), signature("s3cret", &hook.body));
    let told = &hook.json()["event"];
    assert_eq!(told["event_type"], "incident.triggered");
    assert_eq!(told["data"]["title"], "disk of db1 is full");
    assert_eq!(told["data"]["assignees"][0]["summary"], "ann-smith");

    let emails = world.email.wait_for(2, SOON);
    assert_eq!(world.email_recipients(), ["ann-smith@example.com", "bob@example.com"]);
    assert!(emails[0].subject().contains("disk of db1 is full"), "{}", emails[0].subject());
    world.wait_for_log(
        "1",
        &[
            "Triggered by integration",
            "Level 1 paged ann-smith because the incident was triggered",
            "Notified ann-smith by webhook",
            "Level 2 paged bob because nobody at level 1 acknowledged in time",
            "Notified bob by email",
        ],
    );
    let paged = |level: &str| {
        let entries: serde_json::Value =
            serde_json::from_str(&world.rig.ok(&["log", "1", "-o", "json"])).unwrap();
        let entries = entries.as_array().cloned().unwrap_or_else(|| panic!("{entries}"));
        let entry = entries.iter().find(|it| it["summary"].as_str().unwrap().starts_with(level)).unwrap();
        pd_base::time::Timestamp::parse(entry["created_at"].as_str().unwrap()).unwrap()
    };
    let delay = paged("Level 2").since(paged("Level 1"));
    assert!(delay >= Duration::from_secs(2), "timelines are in whole seconds: {delay:?}");

    world.rig.ok(&["ack", "1"]);
    // The second incident stays at its first level.
    world.set_levels(&[(&ann, 60.0), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    pass_long_delay(&world);
    assert_eq!(
        world.email_recipients(),
        ["ann-smith@example.com", "bob@example.com", "ann-smith@example.com"]
    );
    assert!(!world.rig.ok(&["log", "1", "-o", "json"]).contains("Level 3"));
    world.wait_for_log("1", &["Acknowledged by "]);
    let hooks = world.webhook.wait_for(2, SOON);
    let titles: Vec<_> = hooks.iter().map(|hook| hook.json()["event"]["data"]["title"].take()).collect();
    assert_eq!(titles, ["disk of db1 is full", "disk of later is full"]);
}

#[test]
fn an_ack_before_the_delay_stops_the_escalation() {
    let world = Fixture::start_with_clock(TIMEOUT);
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, LONG_DELAY_MINUTES), (&bob, 1.0)]);
    world.trigger("db1");
    world.email.wait_for(1, SOON);
    world.wait_for_log("1", &["Notified ann-smith by email"]);
    world.rig.ok(&["ack", "db1"]);
    let acknowledged = world.rig.ok(&["list", "--status", "acknowledged"]);
    assert!(acknowledged.contains("disk of db1 is full"), "{acknowledged}");
    pass_long_delay(&world);
    assert_eq!(world.email_recipients(), ["ann-smith@example.com"; 2], "one for each incident");
    assert!(!world.rig.ok(&["log", "1", "-o", "json"]).contains("Level 2"));
}

#[test]
fn a_level_that_reaches_nobody_is_left_at_once() {
    let world = Fixture::start();
    let none = world.create_user("none", &[]);
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = world.create_user("bob", &[ContactMethod::Webhook(0)]);
    world.set_levels(&[(&none, 60.0), (&ann, 60.0), (&bob, 60.0)]);
    world.email.set_behavior(Phase::Rcpt, Behavior::Reply("550 5.1.1 no such mailbox"));
    world.trigger("db1");
    let hook = &world.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.json()["event"]["data"]["assignees"][0]["summary"], "bob");
    world.wait_for_log(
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
    assert_eq!(world.email_recipients(), Vec::<String>::new());
}

#[test]
fn a_mail_whose_fate_is_unknown_is_not_repeated_and_the_next_way_goes_at_once() {
    let world = Fixture::start_with_clock("3s");
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(30)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 60.0), (&bob, 60.0)]);
    world.email.set_behavior(Phase::End, Behavior::Hang);
    world.trigger("db1");
    world.webhook.wait_for(1, SOON);
    world.wait_for_log(
        "1",
        &[
            "Delivery to ann-smith by email is unconfirmed and will not be retried",
            "Notified ann-smith by webhook",
        ],
    );
    // She was reached, so nobody else is paged; and the mail server gets nothing again once it works.
    world.email.accept_all();
    world.rig.advance_clock(LONG_DELAY);
    assert_eq!(world.email_recipients(), ["ann-smith@example.com"]);

    // Without another contact method, the incident escalates at once.
    world.set_levels(&[(&bob, 60.0), (&ann, 60.0)]);
    world.email.set_behavior_times(Phase::End, Behavior::Hang, 1);
    world.trigger("db2");
    world.email.wait_for(3, SOON);
    assert_eq!(
        world.email_recipients(),
        ["ann-smith@example.com", "bob@example.com", "ann-smith@example.com"]
    );
    world.wait_for_log(
        "2",
        &[
            "Delivery to bob by email is unconfirmed",
            "Level 1 reached nobody: all notifications failed, were deferred, or are unconfirmed",
            "Level 2 paged ann-smith because level 1 reached nobody",
        ],
    );
    assert!(world.email.counts().values().all(|count| *count == 1), "{:?}", world.email.counts());
}

#[test]
fn a_mail_that_is_put_off_holds_up_nobody() {
    let world = Fixture::start();
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(30)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = world.create_user("eve", &[ContactMethod::Webhook(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    world.email.restrict(RelayKind::Postfix, Restriction::Greylisting);
    world.trigger("db1");
    // The next contact method is used half an hour early.
    let hook = &world.webhook.wait_for(1, SOON)[0];
    assert_eq!(hook.json()["event"]["data"]["title"], "disk of db1 is full");

    // Without another contact method, the incident escalates at once.
    world.set_levels(&[(&bob, 60.0), (&eve, 60.0)]);
    world.trigger("db2");
    let hook = &world.webhook.wait_for(2, SOON)[1];
    assert_eq!(hook.json()["event"]["data"]["assignees"][0]["summary"], "eve");
    world
        .wait_for_log("2", &["Level 1 reached nobody: ", "Level 2 paged eve because level 1 reached nobody"]);
    assert_eq!(world.email_recipients(), Vec::<String>::new());
}

#[test]
fn a_relay_that_refuses_us_is_found_by_doctor_and_opens_an_incident_that_says_what_to_change() {
    let world = Fixture::start();
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    let ran = |arguments: &[&str]| {
        let output = world.rig.command().args(arguments).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (_, well) = ran(&["doctor"]);
    assert!(well.contains("1 of 1 relays accept email from the server"), "{well}");

    world.email.restrict(RelayKind::Postfix, Restriction::Relaying);
    world.trigger("db1");
    let cure = "allow this host to send through the relay";
    let mut told = String::new();
    pd_kit::rig::poll(SOON, || {
        told = world.rig.ok(&["list", "-o", "json"]);
        told.contains(cure)
    });
    assert!(told.contains(cure), "{told}");
    assert!(told.contains("Relay access denied"), "{told}");

    world.email.set_behavior(Phase::Ehlo, Behavior::Reply("504 5.5.2 <pd>: need fully-qualified hostname"));
    let (code, told) = ran(&["doctor"]);
    assert_eq!(code, Some(1), "{told}");
    assert!(told.contains("-> set `helo` in [deliver.email]"), "{told}");
    let (code, told) = ran(&["check"]);
    assert_eq!(code, Some(9), "{told}");
    assert!(told.contains("need fully-qualified hostname"), "{told}");
    assert_eq!(world.email_recipients(), Vec::<String>::new(), "trying a relay sends nothing");
}

#[test]
fn escalation_goes_on_after_restarts() {
    let mut world = Fixture::start_with_clock(TIMEOUT);
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    let bob = world.create_user("bob", &[ContactMethod::Email(0)]);
    let eve = world.create_user("eve", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 0.1), (&bob, LONG_DELAY_MINUTES), (&eve, 60.0)]);
    world.trigger("db1");
    world.email.wait_for(1, SOON);
    world.wait_for_log("1", &["Notified ann-smith by email"]);
    world.rig.kill9();
    world.rig.up();
    world.email.wait_for(2, SOON);
    world.wait_for_log("1", &["Notified bob by email"]);
    assert_eq!(world.rig.term(), Some(0));
    // The delay passes while the server is down: it escalates after the next start.
    world.rig.advance_clock(LONG_DELAY);
    world.rig.up();
    world.email.wait_for(3, SOON);
    world.wait_for_log("1", &["Level 3 paged eve because nobody at level 2 acknowledged in time"]);
    assert_eq!(
        world.email_recipients(),
        ["ann-smith", "bob", "eve"].map(|name| format!("{name}@example.com"))
    );
    assert!(world.email.counts().values().all(|count| *count == 1), "{:?}", world.email.counts());
}

#[test]
fn the_link_in_a_mail_opens_the_incidents_page_and_no_other() {
    let world = Fixture::start();
    let ann = world.create_user("ann-smith", &[ContactMethod::Email(0)]);
    world.set_levels(&[(&ann, 60.0)]);
    let mut event = pd_kit::rig::event(&world.rig.context().routing_key, "trigger", "db1");
    event["payload"]["summary"] = "<script>alert(1)</script> & more".into();
    assert_eq!(world.rig.post_event(&event).status, 202);
    let link = link(&world.email.wait_for(1, SOON)[0]);
    let path = link.strip_prefix(&world.rig.url()).unwrap_or_else(|| panic!("{link}"));
    let get = |path: &str| {
        let opened = Connection::open(&world.rig.context().address).unwrap();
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
    let mut connection = Connection::open(&world.rig.context().address).unwrap();
    assert_eq!(connection.request("POST", path, "", Some(b"{}")).unwrap().status, 405);
    // A valid link whose incident is no longer kept leads to a page that says so.
    let keyring = pd_pipeline::keyring::Keyring::load(&world.rig.data().join("key")).unwrap();
    let pass = LinkGrant::new(SystemClock::new().now(), Timestamp::EPOCH, false);
    let signed = keyring.sign_link(pd_domain::id::IncidentNumber::new(77), &pass);
    assert_eq!(get(&format!("/i/77?s={signed}")).status, 404);
}

/// The first link to an incident's page in a mail.
fn link(email: &Email) -> String {
    // Decodes quoted-printable: soft line breaks, and `=3D` for `=`.
    let text = email.raw.replace("=\r\n", "").replace("=3D", "=");
    let at = text.find("/i/").unwrap_or_else(|| panic!("no link in {text}"));
    let start = text[..at].rfind("http://").unwrap();
    let end = text[start..].find(|c: char| c.is_whitespace() || "\"<>)&".contains(c)).unwrap();
    text[start..start + end].to_owned()
}

/// The signature of a webhook, in PagerDuty's format.
pub(super) fn signature(secret: &str, body: &[u8]) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
    mac.update(body);
    let hex: String = mac.finalize().into_bytes().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("v1={hex}")
}
