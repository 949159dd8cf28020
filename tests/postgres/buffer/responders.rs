//! What responders receive and can do while the database is down.

use std::time::Duration;

use pd_kit::database_outage::wait_for_recovery;
use pd_kit::mocks::twilio;
use pd_kit::office::{assert_contains_all, link};
use pd_kit::postgres::Server;
use pd_kit::rig::Rig;
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::paging::{ANN, entries, incident, user};
use pd_kit::rig::screen::Screen;
use serde_json::Value;

use super::{BUFFER, Setup};
use crate::{TIMEOUT, open_incident};

/// Returns the type, author and time of each action in an incident's timeline.
fn actions(rig: &Rig, number: u64) -> Vec<[Value; 3]> {
    let kinds = ["acknowledge", "snooze", "escalate", "annotate", "resolve"];
    let entries = kinds.into_iter().flat_map(|kind| entries(rig, number, kind));
    entries
        .map(|entry| [&entry["type"], &entry["agent"]["summary"], &entry["created_at"]].map(Value::clone))
        .collect()
}

/// The button and text for each action, on a link's page and in the web app.
fn buttons(save_note: &'static str) -> [(&'static str, &'static [(&'static str, &'static str)]); 5] {
    [
        ("Page level 2 now", &[]),
        ("Acknowledge", &[]),
        ("30 minutes", &[]),
        (save_note, &[("text", "rotating logs")]),
        ("Yes, resolve", &[]),
    ]
}

fn press_on_link(url: &str, button: &str, fields: &[(&str, &str)]) -> Page {
    let mut browser = new_browser();
    let page = browser.open(url);
    let page = browser.press(&page, button, fields);
    if page.text().contains("Tap again to confirm") { browser.press(&page, "", &[]) } else { page }
}

fn new_browser() -> Browser {
    Browser { headers: "accept: text/html\r\n".to_owned(), ..Browser::default() }
}

#[test]
fn actions_from_every_client_take_effect_and_are_kept_after_recovery() {
    let database = Server::start();
    let setup = Setup::new(database.new_url(), BUFFER);
    let rig = &setup.rig;
    setup.run(
        "pd user create 'Eve <eve@example.org>'; pd policy create both dana eve
        pd service set default --policy both",
    );
    let mut browser = setup.sign_in("dana");

    database.crash();
    let by_link = setup.open_buffered("link");
    let url = link(&setup.wait_for_email("disk of link").text(), "/a/");
    for (button, fields) in buttons("Add note") {
        press_on_link(&url, button, fields).shows(200, &[]);
    }

    let by_tui = setup.open_buffered("tui");
    let editor = ("EDITOR", "sed -i.bak '1s/^/rotating logs/'");
    let screen = Screen::run_pd(rig, 120, 30, &["tui"], &[editor, ("TMPDIR", ".")]);
    screen.wait_for_text("disk of tui");
    screen.wait_for_text("The database is unavailable");
    for (keys, result) in [
        ("gee", "escalated"),
        ("a", "acknowledged"),
        ("s\r", "snoozed"),
        ("n", "added a note to"),
        ("rr", "resolved"),
    ] {
        screen.type_keys(keys);
        screen.wait_for_text(&format!("{result} #{by_tui}"));
    }

    let by_app = setup.open_buffered("app");
    for (button, fields) in buttons("Save note") {
        let page = browser.open(&format!("{}/app/incidents/{by_app}", rig.url()));
        browser.press(&page, button, fields).shows(200, &[]);
    }

    let by_cli = setup.open_buffered("cli");
    setup.run(&format!("pd escalate {by_cli}"));
    rig.wait_until("level 2 is paged", TIMEOUT, || {
        setup.emails("disk of cli").iter().any(|email| email.to == ["eve@example.org"])
    });
    setup.run(&format!(
        "pd ack {by_cli}; pd snooze {by_cli} 1h; pd note {by_cli} 'disk added'; pd resolve {by_cli}"
    ));

    assert_contains_all(
        &setup.try_run("pd team create storage || echo failed"),
        &[
            "the database is unavailable, so you can respond to incidents but cannot make this change",
            "failed",
        ],
    );
    let numbers = [by_link, by_tui, by_app, by_cli];
    let statuses = || numbers.map(|number| incident(rig, number)["status"].take());
    let expected = ["resolved"; 4];
    assert_eq!(statuses(), expected);
    let during = numbers.map(|number| actions(rig, number));
    assert_eq!(during.each_ref().map(Vec::len), [5; 4], "{during:?}");
    assert_eq!(during.each_ref().map(|actions| actions[0][1].clone()), ["Dana", "ann", "Dana", "ann"]);

    database.up();
    wait_for_recovery(rig);
    assert_eq!(statuses(), expected);
    assert_eq!(numbers.map(|number| actions(rig, number)), during);
    assert!(!setup.run("pd team list").contains("storage"));
    // The TUI was open throughout, and follows the database again.
    open_incident(rig, "afterward");
    screen.wait_for_text("disk of afterward");
}

#[test]
fn sms_reply_applies_to_the_latest_page_during_and_after_an_outage() {
    let database = Server::start();
    let twilio = twilio::Server::start();
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), twilio::TOKEN).unwrap();
    let provider = twilio.config(&token.path().display().to_string());
    // Without a public URL, the server polls Twilio for replies.
    let setup = Setup::new(database.new_url(), &format!("{BUFFER}{provider}"));
    let rig = &setup.rig;
    user(rig, "ann", &[("sms", ANN, 0)]);
    // A service's first page is not delayed for bundling.
    setup.run(
        "pd policy create texts ann@example.com dana
        for name in earlier first second; do
            pd service create $name --policy texts; pd integration add $name events
        done",
    );
    let page = |name: &str| {
        setup.run(&format!("pd trigger '{name} is down' --service {name} --dedup-key {name} --no-spool"));
        let number = setup.wait_for_incident(name);
        rig.wait_until("the SMS is sent", TIMEOUT, || !entries(rig, number, "notify").is_empty());
        number
    };
    let acknowledge = |number: u64| {
        // Twilio's timestamps have one-second resolution, and the reply must be later than the page.
        std::thread::sleep(Duration::from_secs(1));
        twilio.receive(ANN, "4");
        rig.wait_until(&format!("#{number} is acknowledged"), TIMEOUT, || {
            incident(rig, number)["status"] == "acknowledged"
        });
    };
    let earlier = page("earlier");

    database.crash();
    let first = page("first");
    acknowledge(first);
    for (reply, kind) in [
        ("note rotating logs", "annotate"),
        ("snooze 1h", "snooze"),
        ("escalate", "escalate"),
        (&format!("resolve {first}"), "resolve"),
    ] {
        twilio.receive(ANN, reply);
        rig.wait_until(reply, TIMEOUT, || entries(rig, first, kind).len() == 1);
    }
    let during = actions(rig, first);
    let second = page("second");

    database.up();
    wait_for_recovery(rig);
    assert_eq!(incident(rig, second)["status"], "triggered");
    assert_eq!(actions(rig, first), during);
    acknowledge(second);
    assert_eq!([earlier, first, second].map(|number| entries(rig, number, "acknowledge").len()), [0, 1, 1]);
    let sent = twilio.sent_to(ANN);
    assert_eq!(sent.iter().filter(|sms| sms.get("Body").contains("Reply 4")).count(), 3, "{sent:?}");
}

#[test]
fn provider_that_was_never_polled_is_polled_during_an_outage() {
    let database = Server::start();
    let twilio = twilio::Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    database.crash();
    setup.open_buffered("db1");

    let provider = twilio.config(&setup.rig.secret_file("twilio", twilio::TOKEN));
    setup.configure(&format!("{BUFFER}{provider}"));
    setup.rig.restart_without_database();
    setup.rig.wait_until("the server polls for replies", TIMEOUT, || !twilio.polls().is_empty());
}

#[test]
fn links_work_and_sign_in_is_readable_after_a_restart_during_an_outage() {
    let database = Server::start();
    let mut setup = Setup::new(database.new_url(), BUFFER);
    let mut signed_in = setup.sign_in("dana");
    let sign_in_link = setup.run("pd user login dana --jq .url");
    open_incident(&setup.rig, "db1");
    let reply_link = link(&setup.wait_for_email("disk of db1").text(), "/a/");
    let assert_readable = |page: &Page| {
        assert!(page.html.contains("<html"), "{page:?}");
        assert!(!page.html.contains(&database.address.to_string()), "{}", page.text());
    };

    database.crash();
    setup.open_buffered("db2");
    setup.rig.restart_without_database();
    let mut browser = new_browser();
    assert_readable(&browser.open(&reply_link));
    setup.wait_for_output("pd status", "one is paging without it");
    press_on_link(&reply_link, "Acknowledge", &[]).shows(200, &["acknowledged by you"]);
    signed_in.open(&format!("{}/app/", setup.rig.url())).shows(200, &["disk of db1", "disk of db2"]);

    // Another server may have created this session just before the outage.
    let mut unknown = Browser { headers: "cookie: pd=unknown\r\n".to_owned(), ..Browser::default() };
    unknown.open(&format!("{}/app/", setup.rig.url())).shows(503, &["cannot verify your session"]);

    let page = browser.open(&format!("{}/login", setup.rig.url()));
    assert_readable(&browser.press(&page, "Send code by email", &[("email", "dana@example.org")]));
    let page = browser.open(sign_in_link.trim());
    assert_readable(browser.press(&page, "Sign in", &[]).shows(503, &["database"]));
}

#[test]
fn heartbeat_missed_during_an_outage_pages_and_posts_to_the_team_channel() {
    let database = Server::start();
    let setup = Setup::new(database.new_url(), BUFFER);
    setup.run("pd channel create room email room@example.org; pd policy level set ops 1 --channel room");
    let key = setup.run("pd heartbeat create collector --service default --period 10s --grace 1s --jq .key");
    let ping = || setup.rig.request("POST", &format!("/heartbeat/{}", key.trim()), None).unwrap().status;
    let recipients = || {
        let mut recipients: Vec<_> =
            setup.emails("collector").into_iter().flat_map(|email| email.to).collect();
        recipients.sort();
        recipients
    };

    database.crash();
    assert_eq!(ping(), 200);
    setup.rig.wait_until("both messages arrive", TIMEOUT, || recipients().len() >= 2);

    database.up();
    wait_for_recovery(&setup.rig);
    setup.wait_for_later_page();
    assert_eq!(recipients(), ["dana@example.org", "room@example.org"]);
    let open = || crate::triggered(&setup.rig).matches("collector").count();
    assert_eq!(open(), 1, "replaying the earlier ping must not resolve the incident");
    setup.rig.wait_until("a new ping resolves the incident", TIMEOUT, || ping() == 200 && open() == 0);
}
