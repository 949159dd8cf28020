//! Tests how the CLI parses and prints times, and which time zone it uses. These tests run against a real server.

use base64::Engine as _;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::Rig;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::support::fixture::SOON;

/// Runs a shell command in the Berlin time zone, and asserts that it succeeds.
fn run_in_berlin(rig: &Rig, line: &str) -> String {
    let output = rig.shell(&format!("export TZ=Europe/Berlin; {line}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    assert!(output.status.success(), "{line}: {}", text(&output.stderr));
    text(&output.stdout)
}

fn create_window(rig: &Rig, options: &str) -> Value {
    let line = format!("pd maintenance create x --service default {options} -o json");
    serde_json::from_str(&run_in_berlin(rig, &line)).unwrap()
}

fn instant(window: &Value, name: &str) -> Timestamp {
    window[name].as_str().unwrap().parse().unwrap()
}

fn now() -> Timestamp {
    Timestamp::from_millisecond(SystemClock::new().now().as_millis()).unwrap()
}

/// Converts a timestamp to local time in Berlin.
fn to_berlin(at: Timestamp) -> DateTime {
    TimeZone::get("Europe/Berlin").unwrap().to_datetime(at)
}

#[test]
fn maintenance_window_starts_at_requested_time() {
    let rig = Rig::start();
    let window = create_window(&rig, "--start 3h --for 4h");
    let ahead = instant(&window, "start_time").as_second() - now().as_second();
    assert!((10_740..=10_800).contains(&ahead), "{ahead}");
    assert_eq!(instant(&window, "end_time").duration_since(instant(&window, "start_time")).as_hours(), 4);

    for (start, iso) in [
        ("'2099-12-19 22:00'", "2099-12-19T21:00:00Z"),
        ("2099-12-19T22:00", "2099-12-19T21:00:00Z"),
        ("19.12.2099\\ 10pm", "2099-12-19T21:00:00Z"),
        ("'2099-12-19 22:00' --zone America/New_York", "2099-12-20T03:00:00Z"),
        ("2099-12-19T22:00:00Z", "2099-12-19T22:00:00Z"),
    ] {
        assert_eq!(create_window(&rig, &format!("--start {start} --for 1h"))["start_time"], iso, "{start}");
    }

    // A time without a date means its next occurrence in Berlin.
    for (start, hour) in [("20:00", 20), ("8pm", 20), ("'tomorrow 9:00'", 9), ("'monday 09:00'", 9)] {
        let start_time = instant(&create_window(&rig, &format!("--start {start} --for 1h")), "start_time");
        let shown = to_berlin(start_time);
        assert_eq!((shown.hour(), shown.minute()), (hour, 0), "{start}: {shown}");
        let within = if start.contains("monday") { 7 * 25 } else { 49 };
        let ahead = start_time.duration_since(now()).as_hours();
        assert!((0..within).contains(&ahead), "{start}: {shown}");
    }

    let line = "pd maintenance create 'move' --service default --start '2099-12-19 22:00' --end 2:00";
    let span = "from Sat 19 Dec 2099 22:00 to Sun 20 Dec 2099 02:00 Europe/Berlin";
    assert!(run_in_berlin(&rig, line).contains(span));
    assert!(run_in_berlin(&rig, &format!("{line} --dry-run")).contains(span));
    let weekly = "pd maintenance create --service default --weekly tue --at 10pm --for 3h -o json";
    let weekly: Value = serde_json::from_str(&run_in_berlin(&rig, weekly)).unwrap();
    assert_eq!(weekly["recurrence"]["time_zone"], "Europe/Berlin");
    assert_eq!(to_berlin(instant(&weekly, "start_time")).hour(), 22);
}

#[test]
fn invalid_times_are_rejected_with_hints() {
    let rig = Rig::start();
    for (line, expected) in [
        ("pd list --since 01/02/2026", "`01/02/2026` is an ambiguous date"),
        ("pd list --since 01/02/2026", "use 2026-02-01 or 2026-01-02"),
        ("pd oncall --at '2027-03-28 2:30'", "on 2027-03-28 the clocks jump from 02:00 to 03:00"),
        ("pd snooze 1 --until 'yesterday 8:00'", " 08:00 Europe/Berlin is in the past"),
        ("pd audit --since soon", "invalid time `soon`"),
        ("pd simulate --summary x --at '22:00 CET'", "Europe/Berlin"),
        ("pd maintenance create --service default --for 90", "use 90m for minutes"),
        ("pd list --since 9:00 --zone Europe/Berln", "unknown time zone `Europe/Berln`"),
        ("TZ=Europe/Berln pd list --since 9:00", "unknown time zone `Europe/Berln` in TZ"),
    ] {
        let output = rig.shell(&format!("export TZ=Europe/Berlin; {line}"));
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{line}: {error}");
        assert!(error.contains(expected), "{line}: {error}");
    }
}

#[test]
fn snooze_and_list_commands_accept_local_times() {
    let rig = Rig::start();
    assert_eq!(rig.trigger("disk").status, 202);
    rig.wait_until("the incident is opened", SOON, || !rig.list("/incidents", "incidents").is_empty());
    assert!(run_in_berlin(&rig, "pd list --since today").contains("#1"));
    assert!(run_in_berlin(&rig, "pd list --since 1h").contains("#1"));
    assert_eq!(run_in_berlin(&rig, "pd list --all --since 'last monday' --until yesterday"), "");
    let snoozed = run_in_berlin(&rig, "pd snooze 1 --until 'tomorrow 9:00'");
    assert!(snoozed.contains(" 09:00 Europe/Berlin"), "{snoozed}");
    let until = rig.list("/incidents", "incidents")[0]["snoozed_until"].as_str().unwrap().parse().unwrap();
    assert_eq!((to_berlin(until).hour(), to_berlin(until).minute()), (9, 0));
}

#[test]
fn times_are_shown_in_the_viewers_time_zone() {
    let rig = Rig::start();
    assert_eq!(rig.trigger("disk").status, 202);
    rig.wait_until("the incident is opened", SOON, || !rig.list("/incidents", "incidents").is_empty());
    run_in_berlin(&rig, "pd snooze 1 --until 'tomorrow 9:00'");
    // Use Kathmandu, because its +05:45 offset cannot be confused with UTC.
    for command in ["pd show 1", "pd log 1", "pd list", "pd explain 1"] {
        let output = run_in_berlin(&rig, &format!("TZ=Asia/Kathmandu {command}"));
        let is_utc =
            |at: usize| output[..at].get(at.saturating_sub(3)..).is_some_and(|end| end.starts_with(':'));
        let utc = output.match_indices('Z').any(|(at, _)| is_utc(at));
        assert!(!utc && output.contains("+05:45"), "{command}: {output}");
    }
    let log = run_in_berlin(&rig, "TZ=Asia/Kathmandu pd log 1");
    // 9:00 in Berlin is 13:45 in Kathmandu in winter, and 12:45 in summer.
    let is_nine =
        |text: &str, end: &str| [" 13:45", " 12:45"].iter().any(|at| text.contains(&format!("{at}{end}")));
    assert!(log.contains("Snoozed by ") && is_nine(&log, "\n"), "{log}");
    // JSON output always uses UTC.
    let json: Value = serde_json::from_str(&run_in_berlin(&rig, "pd log 1 -o json")).unwrap();
    let snoozed = json.as_array().unwrap().iter().find(|entry| entry["type"] == "snooze_log_entry").unwrap();
    assert!(snoozed["summary"].as_str().unwrap().ends_with(":00Z"), "{snoozed}");
    assert!(snoozed["created_at"].as_str().unwrap().ends_with('Z'), "{snoozed}");

    // In a browser, a script reloads the page with the reader's time zone.
    let url = rig.list("/incidents", "incidents")[0]["html_url"].as_str().unwrap().to_owned();
    let path = &url[url.find("/i/").unwrap()..];
    let page = |path: &str| {
        let response = rig.request("GET", path, None).unwrap();
        (response.headers["content-security-policy"].clone(), String::from_utf8(response.body).unwrap())
    };
    let (policy, plain) = page(path);
    assert!(plain.contains(" UTC</dd>"), "{plain}");
    let script = plain.split("<script>").nth(1).unwrap().split("</script>").next().unwrap();
    let hash = base64::engine::general_purpose::STANDARD.encode(Sha256::digest(script));
    assert!(
        policy.contains(&format!("script-src 'sha256-{hash}'")),
        "the CSP {policy} should allow the script hash {hash}"
    );
    let (_, local) = page(&format!("{path}&time_zone=Asia/Kathmandu"));
    assert!(local.contains(" Asia/Kathmandu</dd>") && is_nine(&local, "</li>"), "{local}");
}

#[test]
fn override_takes_effect_exactly_at_its_start_time() {
    let rig = Rig::start();
    let user = |name: &str| {
        let body =
            json!({"user": {"name": name, "email": format!("{name}@example.org"), "time_zone": "UTC"}});
        rig.rest("POST", "/users", Some(&body))["user"]["id"].as_str().unwrap().to_owned()
    };
    let ann = user("ann");
    let bob = user("bob");
    let first = "2026-01-05T09:00:00Z";
    let schedule = json!({"schedule": {"name": "Primary", "time_zone": "Europe/Berlin", "schedule_layers": [
        {"name": "All", "start": first, "rotation_virtual_start": first, "rotation_turn_length_seconds": 86_400,
         "users": [{"user": {"id": ann, "type": "user_reference"}}]}]}});
    let id = rig.rest("POST", "/schedules", Some(&schedule))["schedule"]["id"].as_str().unwrap().to_owned();
    let output = run_in_berlin(&rig, "pd override create primary --user bob --for 4h -o json");
    let created: Value = serde_json::from_str(&output).unwrap();
    let start: Timestamp = instant(&created, "start");

    let read = |since: Timestamp, until: Timestamp| {
        let response = rig.rest("GET", &format!("/schedules/{id}?since={since}&until={until}"), None);
        let entries = &response["schedule"]["final_schedule"]["rendered_schedule_entries"];
        let user_and_end =
            |rendered: &Value| (rendered["user"]["id"].as_str().unwrap().to_owned(), rendered["end"].clone());
        entries.as_array().unwrap().iter().map(user_and_end).collect::<Vec<_>>()
    };
    let day = jiff::SignedDuration::from_hours(24);
    let on_call: Vec<_> = read(start, start + day).into_iter().map(|(user_id, _)| user_id).collect();
    assert_eq!(on_call, [bob.clone(), ann.clone()]);
    // A zero-length range returns who is on call at that instant, and until when.
    assert_eq!(read(start, start), [(bob.clone(), created["end"].clone())]);
    assert_eq!(read(start - day, start - day)[0].0, ann);
    let at = format!("since={start}&until={start}");
    let users = rig.rest("GET", &format!("/schedules/{id}/users?{at}"), None);
    assert_eq!(users["users"][0]["id"], bob.as_str());
    let overrides = rig.rest("GET", &format!("/schedules/{id}/overrides?{at}"), None);
    assert_eq!(overrides["overrides"][0]["end"], created["end"]);
}
