//! A team handles an outage in the terminal UI, from the first page to the postmortem. Each person has their own
//! 80x24 terminal and their own mailbox.

use std::process::Command;
use std::time::Duration;

use pd_kit::office::{LIMIT, Office, assert_contains_all};
use pd_kit::rig::screen::Screen;
use serde_json::json;

const BRIDGE: &str = "https://meet.example.org/outage";
const ESCAPE: &str = "\x1b";
const SELECT_ALL: &str = "\x01";
const CLEAR_LINE: &str = "\x15";

#[test]
fn team_handles_outage_from_first_page_to_postmortem() {
    let office = team();
    office.run("pd user create sue@example.org; pd subscribe --service payments --user sue");
    raise_alerts(&office);
    let bob = terminal(&office, "bob");
    triage(&office, &bob);
    gather_responders(&office, &bob);
    post_updates(&office, &bob);
    let cleo = hand_off(&office, &bob);

    cleo.type_keys("rr");
    cleo.wait_for_text("resolved #2");
    office.wait_for_email("sue", "Resolved");
    bob.wait_until_gone("P1!");
    drop((bob, cleo));
    write_postmortem(&office);
}

#[test]
fn user_can_page_others_decline_help_requests_and_cover_shifts() {
    let office = team();
    let bob = terminal(&office, "bob");
    choose(&bob, "P", "checkout (service)", "dan\r");
    bob.type_keys("The replica is stuck\r");
    wait_for_words(&bob, "paging dan (email dan@example.org)");
    assert_contains_all(&office.wait_for_email("dan", "The replica is stuck"), &["Bob is paging you"]);

    bob.wait_for_text("#1 The replica is stuck");
    choose(&bob, "p", "(none)", "2\r");
    bob.wait_for_text("set the priority of #1 to P2");
    bob.type_keys(&format!("t{CLEAR_LINE}Replication has stopped\r"));
    bob.wait_for_text("renamed #1 to Replication has stopped");
    bob.type_keys("u");
    bob.wait_for_text("Nobody will be notified");
    bob.type_keys("Investigating\r");
    bob.wait_for_text("! posted a status update on #1; nobody was notified");
    choose(&bob, "i", "(escalation policy)", "cleo\r\r");
    bob.wait_for_text("asked cleo to help with #1");
    let cleo = terminal(&office, "cleo");
    cleo.wait_for_text("bob needs you on #1");
    cleo.type_keys("D");
    cleo.wait_for_text("declined to help with #1");

    bob.type_keys("7");
    bob.wait_for_text("on call now for primary until Mon 14 Jan 09:00, then cleo");
    bob.type_keys("cI am sick\r");
    wait_for_words(&bob, "asked cleo to cover primary");
    office.wait_for_email("cleo", "Can you cover for bob");
    choose(&cleo, "C", "bob on primary", "\r");
    wait_for_words(&cleo, "you are on call for primary instead of bob");
    bob.wait_for_text("Off call; next ");
}

/// Sets up a team on a Tuesday, with Bob on call and Cleo next in the rotation.
fn team() -> Office {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    for name in ["bob", "cleo", "dan", "eve"] {
        office.add_signed_in_user(name, "--zone UTC");
    }
    office.run("pd schedule create primary --weekly bob,cleo --at 'monday 9:00' --zone UTC; pd policy create ops primary");
    let integrations = |service: &str| json!([{"name": "events", "key": routing_key(service)}]);
    let priority = |name: &str| json!([{"name": "priority", "when": "severity != 'info'", "priority": name}]);
    office.rig.apply(&json!({"services": [
        {
            "name": "checkout", "escalation_policy": "ops", "integrations": integrations("checkout"),
            "event_rules": priority("P1"), "grouping": {"fields": ["class"], "within": "1h"},
        },
        {"name": "payments", "escalation_policy": "ops", "integrations": integrations("payments")},
        {
            "name": "batch", "escalation_policy": "ops", "integrations": integrations("batch"),
            "event_rules": priority("P4"), "urgency": "low",
        },
    ]}));
    office
}

fn routing_key(service: &str) -> String {
    format!("{service:0>32}")
}

fn alert(office: &Office, service: &str, source: &str, summary: &str) {
    let payload =
        json!({"summary": summary, "source": source, "severity": "critical", "class": "availability"});
    let event = json!({
        "routing_key": routing_key(service), "event_action": "trigger", "dedup_key": source, "payload": payload,
    });
    assert_eq!(office.rig.post_event(&event).status, 202);
}

fn wait_for_count(office: &Office, name: &str, expected: u64) {
    let counted = || office.rig.get("/status").json()["status"]["incidents"][name] == expected;
    office.rig.wait_until(&format!("{expected} incidents are {name}"), LIMIT, counted);
}

/// Starts the terminal UI as the user `name`. The UI uses the same clock as the server.
fn terminal(office: &Office, name: &str) -> Screen {
    let pd = office.rig.command();
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{}exec \"$0\" tui", office.rig.share_clock())]).arg(pd.get_program());
    shell.envs(pd.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("XDG_CONFIG_HOME", office.rig.home().join("homes").join(name)).env("TZ", "UTC");
    let screen = Screen::run(shell.current_dir(office.rig.home()));
    screen.wait_for_text("live");
    screen
}

/// Opens a list with `key`, waits until it has loaded, and types `keys` into it.
fn choose(screen: &Screen, key: &str, loaded_entry: &str, keys: &str) {
    screen.type_keys(key);
    screen.wait_for_text("type to filter");
    screen.wait_for_text(loaded_entry);
    screen.type_keys(keys);
}

/// Waits for `words` to appear on the screen, even if they wrap across lines.
fn wait_for_words(screen: &Screen, words: &str) {
    screen.wait(words, || screen.text().split_whitespace().collect::<Vec<_>>().join(" ").contains(words));
}

/// Opens the scenario's incidents. #1 is an earlier occurrence of the outage, #2 is the P1, #3 is a symptom of the
/// P1 in another service, and the next 50 are minor.
fn raise_alerts(office: &Office) {
    alert(office, "checkout", "web-1", "Checkout is returning 500s");
    wait_for_count(office, "opened", 1);
    let resolved = json!({"incident": {"status": "resolved", "resolution": "Restarted the pool"}});
    office.rig.rest("PUT", "/incidents/1", Some(&resolved));
    office.run("pd change add 'Deploy checkout 2.4.1' --service checkout");
    for host in 1..=12 {
        alert(office, "checkout", &format!("web-{host}"), "Checkout is returning 500s");
    }
    alert(office, "payments", "pay-1", "Card payments are failing");
    for job in 1..=50 {
        alert(office, "batch", &format!("job-{job}"), &format!("Export job {job} is late"));
    }
    wait_for_count(office, "opened", 53);
}

fn triage(office: &Office, bob: &Screen) {
    bob.wait_for_text("▸  ●T ▲ P1! #2  Checkout is returning 500s (12 alerts)");
    bob.wait_for_text("1/52");
    office.wait_for_email("bob", "Checkout is returning 500s");
    bob.type_keys(&format!("{SELECT_ALL}a"));
    bob.wait_for_text("acknowledge 52 incidents, including P1 #2?");
    bob.type_keys(&format!("n{SELECT_ALL}a"));
    bob.wait_for_text("acknowledged #2 (z to undo)");
    bob.type_keys("j gmm");
    bob.wait_for_text("merged #3 into #2, which has 13 alerts and priority P1");

    bob.type_keys("\r");
    for text in
        ["12 open", "and 10 more", "Card payments are failing", "Deploy checkout 2.4.1", "Restarted the pool"]
    {
        wait_for_words(bob, text);
    }
}

fn gather_responders(office: &Office, bob: &Screen) {
    choose(bob, "L", "(none)", "\r");
    bob.wait_for_text("bob is the lead of #2");
    bob.type_keys(&format!("b{BRIDGE}\r"));
    bob.wait_for_text(&format!("bridge for #2: {BRIDGE}"));
    choose(bob, "i", "(escalation policy)", "dan\teve\t\rCheck the database\r");
    bob.wait_for_text("asked dan, eve to help with #2");
    for name in ["dan", "eve"] {
        assert_contains_all(&office.wait_for_email(name, "#2"), &["Check the database", BRIDGE]);
        let responder = terminal(office, name);
        responder.wait_for_text("bob needs you on #2: Check the database");
        responder.type_keys("J");
        responder.wait_for_text("joined #2 as a responder");
        responder.wait_until_gone("needs you");
        responder.type_keys("M");
        responder.wait_until_gone("Export job");
        responder.wait_for_text("P1! #2");
    }
    bob.wait_for_text("joined: dan, eve");
}

/// Posts status updates. They reach Sue even though she subscribed only to the service of the incident that was
/// merged into the P1.
fn post_updates(office: &Office, bob: &Screen) {
    for message in ["We suspect the 2.4.1 deploy", "The rollback has started"] {
        bob.type_keys("u");
        bob.wait_for_text("Audience: sue (email sue@example.org)");
        bob.type_keys(&format!("{message}\r"));
        bob.wait_for_text(&format!("bob: {message}"));
        wait_for_words(bob, "posted a status update on #2; notifying sue (email sue@example.org)");
        assert_contains_all(&office.wait_for_email("sue", "Update"), &[message]);
        office.skip_bundling_window();
    }
}

/// Hands the shift over to Cleo. Returns her terminal, which shows the details of the P1.
fn hand_off(office: &Office, bob: &Screen) -> Screen {
    bob.type_keys("7");
    bob.wait_for_text("on call now for primary");
    bob.type_keys("NWatch the error rate\r");
    bob.wait_for_text("saved the handoff note for the next shift on primary");
    bob.type_keys("1");
    // Advance the clock first. Only incidents that were opened before a shift starts are handed over, and override
    // start times have one-second resolution.
    office.wait(Duration::from_secs(60));

    let cleo = terminal(office, "cleo");
    choose(&cleo, "O", "> primary", "\r8h\r");
    cleo.wait_for_text("cleo is on call for primary");
    assert_contains_all(
        &office.wait_for_email("cleo", "You are now on call for primary"),
        &["Watch the error rate"],
    );
    cleo.wait_for_text("handoff  51 incidents; note from bob: Watch the error rate");
    cleo.type_keys("7");
    cleo.wait_for_text("handoff note from bob");
    wait_for_words(&cleo, "Checkout is returning 500s (13 alerts) handed over");
    cleo.type_keys("1\r");
    for text in ["handed over to you", "lead     bob", BRIDGE, "bob: The rollback has started"] {
        cleo.wait_for_text(text);
    }
    cleo
}

fn write_postmortem(office: &Office) {
    office.wait(Duration::from_hours(48));
    // Any input makes the server notice that the clock has advanced.
    alert(office, "batch", "job-1", "Export job 1 is late");
    wait_for_count(office, "resolved", 0);

    let bob = terminal(office, "bob");
    bob.type_keys("R");
    bob.wait_for_text("loaded 3 resolved incidents");
    bob.type_keys("/^#2 .*checkout\r");
    bob.wait_for_text("✓R ▲ P1  #2");
    bob.type_keys("w");
    bob.wait_for_text("# Postmortem: Checkout is returning 500s");
    bob.type_keys("w");
    bob.wait_for_text("saved the draft as ./postmortem-2.md");
    let draft = std::fs::read_to_string(office.rig.home().join("postmortem-2.md")).unwrap();
    assert_contains_all(
        &draft,
        &["**Lead:** bob", "dan", "eve", "The rollback has started", "Deploy checkout", "## Root cause"],
    );
    bob.type_keys("w");
    bob.wait_for_text("./postmortem-2.md already exists");
    bob.type_keys(ESCAPE);
    bob.wait_until_gone("# Postmortem");

    bob.type_keys("uThe cause was a connection leak\r");
    wait_for_words(&bob, "notifying sue (email sue@example.org)");
    office.wait_for_email("sue", "The cause was a connection leak");
}
