//! How outages, restarts and failovers affect heartbeats and the SLO report.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_kit::bench::server::page_by_webhook;
use pd_kit::mocks::http;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{Server, shared};
use pd_kit::rig::Rig;
use serde_json::Value;

use super::{TIMEOUT, configuration, open_incident, triggered};

fn prepare(node: &str, url: &str) -> Rig {
    let config = format!(
        "node = {node:?}\n{}[deliver.webhook]\nallow = '127.0.0.1'\ntimeout = '30s'\n",
        configuration(url)
    );
    let mut rig = Rig::prepare(&config);
    rig.add_arguments(&["--init"]);
    rig
}

pub(super) fn join(second: &mut Rig, first: &Rig) {
    second.add_arguments(&["--key-file", first.data().join("key").to_str().unwrap()]);
    second.use_credentials_of(first.context());
    second.up();
}

fn report(rig: &Rig) -> Value {
    rig.get("/reports/promise").json()["promise"].take()
}

/// Creates a heartbeat, pings it once, and returns its ping path.
fn start_job(rig: &Rig, name: &str, period: &str) -> String {
    let options = ["--service", "default", "--period", period, "--grace", "5m", "--jq", ".key"];
    let path =
        format!("/heartbeat/{}", rig.ok(&[&["heartbeat", "create", name][..], &options].concat()).trim());
    assert_eq!(rig.request("POST", &path, None).unwrap().status, 200);
    rig.wait_until("the ping is processed", TIMEOUT, || !due_at(rig, name).is_null());
    path
}

fn due_at(rig: &Rig, name: &str) -> Value {
    let heartbeats = rig.list("/heartbeats", "heartbeats");
    heartbeats.iter().find(|heartbeat| heartbeat["name"] == name).unwrap()["due_at"].clone()
}

/// Advances the clock in small steps, because a large jump looks like a stalled server.
fn pass_minutes(rig: &Rig, minutes: u32) {
    for _ in 0..4 * minutes {
        rig.advance_clock(Duration::from_secs(15));
        assert_eq!(rig.trigger("tick").status, 202);
        rig.ok(&["note", "1", "tick"]);
    }
}

#[test]
fn starting_second_server_does_not_delay_missed_heartbeat_alert() {
    let url = shared().new_url();
    let mut first = prepare("one", &url);
    first.control_clock();
    first.up();
    open_incident(&first, "tick");
    start_job(&first, "dead", "1h");
    first.advance_clock(Duration::from_mins(60));
    let mut second = prepare("two", &url);
    second.control_clock();
    second.advance_clock(Duration::from_mins(60));
    // Wait for a new status report from the first server, so that its report still counts as recent after the clock
    // jump.
    let reported_at = |rig: &Rig| rig.get("/status").json()["status"]["processes"][0]["told_at"].take();
    let before_jump = reported_at(&first);
    first.wait_until("the first server publishes a new status report", TIMEOUT, || {
        reported_at(&first) != before_jump
    });
    join(&mut second, &first);
    assert_eq!(second.term(), Some(0));

    pass_minutes(&first, 6);
    first.wait_until("the missed heartbeat opens an incident", TIMEOUT, || {
        triggered(&first).contains("heartbeat dead is missing")
    });
    assert_eq!(report(&first)["away_seconds"], 0.0);
}

#[test]
fn database_outage_extends_deadlines_only_for_affected_heartbeats() {
    let database = Server::start();
    let mut rig = prepare("one", &database.new_url());
    rig.control_clock();
    rig.up();
    open_incident(&rig, "tick");
    let rejected = start_job(&rig, "rejected", "1d");
    start_job(&rig, "during", "1h");
    start_job(&rig, "later", "2h");
    let first_deadlines = ["rejected", "during"].map(|name| due_at(&rig, name));

    rig.advance_clock(Duration::from_mins(60));
    database.crash();
    rig.wait_until("the outage is noticed", TIMEOUT, || rig.get("/health?check=intake").status == 503);
    assert_eq!(rig.request("POST", &rejected, None).unwrap().status, 503);
    // Give the server time to check its own status, which it does once per second.
    std::thread::sleep(Duration::from_secs(2));
    rig.advance_clock(Duration::from_mins(1));
    database.up();
    rig.wait_until("the outage is recorded", TIMEOUT, || {
        rig.get("/reports/promise").to_string().contains("no server could store events")
    });
    assert_ne!(due_at(&rig, "rejected"), first_deadlines[0]);

    pass_minutes(&rig, 5);
    rig.wait_until("the deadline is extended", TIMEOUT, || due_at(&rig, "during") != first_deadlines[1]);
    assert!(!triggered(&rig).contains("heartbeat"), "{}", triggered(&rig));
    rig.advance_clock(Duration::from_mins(58));
    pass_minutes(&rig, 2);
    rig.wait_until("the later job alerts on time", TIMEOUT, || triggered(&rig).contains("heartbeat later"));
}

#[test]
fn heartbeat_due_during_database_outage_opens_no_incident() {
    let database = Server::start();
    let mut rig = prepare("one", &database.new_url());
    rig.control_clock();
    rig.up();
    open_incident(&rig, "tick");
    let ping = start_job(&rig, "alive", "1h");
    let first_deadline = due_at(&rig, "alive");
    // Fire a timer so that this server becomes responsible for timers, as it would after any earlier escalation.
    rig.ok(&["snooze", "1", "--for", "1m"]);
    rig.advance_clock(Duration::from_mins(60));
    rig.wait_until("the snooze ends", TIMEOUT, || triggered(&rig).contains("tick"));

    database.crash();
    rig.wait_until("the outage is noticed", TIMEOUT, || rig.get("/health?check=intake").status == 503);
    assert_eq!(rig.request("POST", &ping, None).unwrap().status, 503);
    // Give the stage time to catch up, so that it reaches the deadline on time, as it would with a real clock.
    std::thread::sleep(Duration::from_secs(2));
    let mut remaining = Timestamp::parse(first_deadline.as_str().unwrap()).unwrap().since(server_time(&rig));
    remaining += Duration::from_secs(1);
    rig.advance_clock(remaining);
    std::thread::sleep(Duration::from_secs(2));
    database.up();
    rig.wait_until("the deadline is extended", TIMEOUT, || due_at(&rig, "alive") != first_deadline);
    let all = rig.ok(&["list", "--all"]);
    assert!(!all.contains("heartbeat"), "{all}");
}

fn server_time(rig: &Rig) -> Timestamp {
    Timestamp::parse(rig.get("/status").json()["status"]["now"].as_str().unwrap()).unwrap()
}

#[test]
fn rejected_event_count_survives_crash_during_outage() {
    let database = Server::start();
    let mut rig = prepare("one", &database.new_url());
    rig.up();
    open_incident(&rig, "before");
    assert_eq!(report(&rig)["counts_incomplete"], false);

    database.crash();
    for _ in 0..40 {
        assert_eq!(rig.trigger("rejected").status, 503);
    }
    rig.wait_until("the count is saved", TIMEOUT, || {
        std::fs::read_to_string(rig.data().join("unrecorded.json"))
            .is_ok_and(|text| text.contains("\"count\":40"))
    });
    rig.kill9();
    rig.listen().unwrap();
    database.up();
    rig.wait_until("the count is recorded", TIMEOUT, || report(&rig)["events_refused"] == 40);
    assert_contains_all(&rig.ok(&["report", "promise"]), &["1 of 41; may be incomplete due to an outage"]);

    rig.wait_until("the file is removed", TIMEOUT, || !rig.data().join("unrecorded.json").exists());
    rig.restart();
    assert_eq!(report(&rig)["events_refused"], 40);
}

#[test]
fn page_delayed_by_killed_server_is_attributed_to_failover() {
    let url = shared().new_url();
    let pager = http::Server::start();
    let mut first = prepare("one", &url);
    first.up();
    page_by_webhook(&first, &pager.url());
    open_incident(&first, "warm-up");
    pager.wait_for(1, TIMEOUT);
    let mut second = prepare("two", &url);
    join(&mut second, &first);

    // Kill the first server while it is sending. A takeover alone is fast enough to meet the five-second SLO, so
    // wait four seconds before the kill to make the page late.
    pager.reply_with(http::Reply::Hang);
    let sent = pager.requests().len();
    open_incident(&first, "delayed");
    pager.wait_for(sent + 1, TIMEOUT);
    pager.reply_with(http::Reply::Normal);
    std::thread::sleep(std::time::Duration::from_secs(4));
    first.kill9();
    second.wait_until("the report attributes the delay to the failover", TIMEOUT, || {
        let misses = report(&second)["misses"].take();
        misses.as_array().unwrap().iter().any(|miss| {
            miss["incident_number"] == 2 && miss["cause"].as_str().unwrap().contains("had to take over")
        })
    });
}
