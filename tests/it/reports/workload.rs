//! Tests workload reports, page ratings, and trying out event rules with `pd rule try` and shadow mode.

use pd_kit::mocks::http::Server;
use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::json;

use crate::support::LIMIT;
use crate::support::server::{incident, start, start_with};
use crate::support::shell::run;

fn page(rig: &Rig, number: u64, key: &str) {
    rig.trigger(key);
    rig.wait_until("the incident has paged someone", LIMIT, || {
        rig.get(&format!("/incidents/{number}/log_entries")).to_string().contains("notify_log_entry")
    });
}

#[test]
fn monthly_report_splits_on_call_hours_by_day_type() {
    let rig = start();
    let layer = json!({"name": "all", "users": ["eve@example.org"], "turn": "7d", "rotation_start": "2026-01-05", "start": "2026-01-05"});
    let eve = json!({"email": "eve@example.org", "name": "Eve", "time_zone": "Europe/Berlin"});
    rig.apply(
        &json!({"users": [eve], "schedules": [{"name": "all", "time_zone": "UTC", "layers": [layer]}]}),
    );
    let holidays = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:a\nDTSTART;VALUE=DATE:20201003\nRRULE:FREQ=YEARLY\nEND:VEVENT\nEND:VCALENDAR";
    let report = format!(
        "echo '{holidays}' > days.ics; pd report people --month 2026-10 --zone Europe/Berlin --holidays days.ics,2026-10-05 -o csv"
    );
    // The month has 21 working days, 8 weekend days (including the hour that repeats when DST ends), and 2
    // holidays.
    assert_contains_all(&run(&rig, &report), &["2026-10,Eve,745.0,168.0,193.0,48.0,0,"]);
    assert_contains_all(
        &run(
            &rig,
            &format!("pd export | sed 's/^start = .*/start = \"2026-10-20\"/' | pd apply -f -; {report}"),
        ),
        &[
            "layers[\"all\"].start",
            "2026-10,Eve,745.0,168.0,193.0,48.0,0,",
            "earlier hours come from backdated layers",
        ],
    );
}

#[test]
fn holidays_apply_to_a_user_team_site_or_calendar() {
    let rig = start();
    for (name, zone) in [("eve", "Europe/Berlin"), ("ned", "America/New_York")] {
        let email = format!("{name}@example.org");
        let layer = json!({"name": "all", "users": [email], "turn": "7d", "rotation_start": "2026-01-05", "start": "2026-01-05"});
        rig.apply(&json!({
            "users": [{"email": email, "name": name, "time_zone": zone}],
            "schedules": [{"name": name, "time_zone": "UTC", "layers": [layer]}],
        }));
    }
    run(&rig, "pd team create east ned");
    let ned = rig.list("/users?query=ned", "users").remove(0);
    let day = json!({"start": "2026-11-26T05:00:00Z", "end": "2026-11-27T05:00:00Z"});
    let calendar = json!({"name": "us", "users": [{"id": ned["id"]}], "absences": [day]});
    rig.rest("POST", "/calendars", Some(&json!({"calendar": calendar})));
    for (options, expected) in [
        ("--holidays 2026-11-26", &["eve,24.0", "ned,24.0"][..]),
        ("--holidays-for America/New_York=2026-11-26", &["eve,0.0", "ned,24.0"]),
        ("--holidays-for team/east=2026-11-26 --holidays 2026-11-02", &["eve,24.0", "ned,48.0"]),
        ("--holidays-for eve=2026-11-18,eve=2026-11-19", &["eve,48.0", "ned,0.0"]),
        ("--holiday-calendar us", &["eve,0.0", "ned,24.0", "calendar `us` may lack holidays before"]),
        ("--holidays-for Asia/Tokyo=2026-11-03", &["time zone Asia/Tokyo apply to nobody"]),
        ("--holidays-for Europe/Berln=2026-11-03 || true", &["error: ", "Europe/Berln"]),
        ("--holidays-for 2026-11-03 || true", &["expected WHO=FILE or WHO=DATE"]),
    ] {
        let report =
            run(&rig, &format!("pd report people --month 2026-11 -o csv --columns user,holiday {options}"));
        assert_contains_all(&report, expected);
    }
}

#[test]
fn recurrence_limit_is_shared_across_holiday_files() {
    let rig = start();
    // This file's recurrence rule starts in the year 1. Expanding it uses about 4% of the recurrence limit for one
    // request. A daily rule would be slow enough to reach the time limit first on a busy machine.
    let file = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART;VALUE=DATE:00010101\nRRULE:FREQ=YEARLY;BYMONTH=1;BYMONTHDAY=1;COUNT=999999\nEND:VEVENT\nEND:VCALENDAR";
    let report = |files: usize| {
        let body = json!({"holidays": vec![file; files]}).to_string();
        rig.request("POST", "/reports/people", Some(body.as_bytes())).unwrap()
    };
    assert_eq!(report(1).status, 200);
    let rejection = report(2_500);
    assert_eq!(rejection.status, 400);
    assert_contains_all(&rejection.to_string(), &["holidays", "recurs too often"]);
}

#[test]
fn archived_incidents_are_included_in_reports_and_rule_try() {
    let rig = start_with("[retention]\nincidents = \"1s\"");
    let phone = Server::start();
    run(
        &rig,
        &format!(
            "pd user contact add me webhook {}; pd user rule add me webhook; pd user contact remove me console",
            phone.url()
        ),
    );
    page(&rig, 1, "db-1");
    run(&rig, "pd ack 1; pd report rate 1 yes; pd report rate 1 no; pd resolve 1");
    page(&rig, 2, "db-1");
    run(&rig, "pd note 2 'cleaned up'; pd report rate 2 yes; pd resolve 2");
    page(&rig, 3, "db-2");
    page(&rig, 4, "web");
    rig.wait_until("the first incident is archived", LIMIT, || {
        String::from_utf8_lossy(&rig.pd(&["rename", "1", "x"]).stderr).contains("archived")
    });
    assert_contains_all(
        &run(&rig, "pd report noise -o csv"),
        &["disk of db-2 is full,default,3,3,1,1,1,1\ndisk of web"],
    );
    assert_contains_all(
        &run(&rig, "pd report services -o csv; pd report people --since 1h -o json"),
        &["default,4,4,1,0:00:", "\"pages\": 4"],
    );
    assert_contains_all(
        &run(&rig, "pd rule try --if \"source is startingwith('db')\" --drop"),
        &["dropped", "matching alerts: 3 of 4", "worth a page: 1"],
    );
    assert_contains_all(&run(&rig, "! pd rule try --if 'sauce == 1'"), &["sauce"]);
}

#[test]
fn shadow_rule_has_no_effect_until_enabled() {
    let rig = start();
    run(&rig, "pd rule add quiet --drop --stop --shadow; pd rule add later --note reached");
    page(&rig, 1, "a");
    assert_contains_all(
        &run(&rig, "pd show 1; pd rule list; pd rule try quiet"),
        &["in shadow mode (not applied: dropped)", "note added: reached", "matched: 1", "1 of 1"],
    );
    run(&rig, "pd rule enable quiet");
    rig.trigger("b");
    rig.wait_until("the rule drops the event", LIMIT, || {
        rig.get("/event_rules").json()["event_rules"][0]["counts"]["dropped"] == 1
    });
}

#[test]
fn page_can_be_rated_with_one_tap() {
    let rig = start();
    let phone = Server::start();
    run(
        &rig,
        &format!(
            "pd user create eve@example.org --ntfy {}; pd policy create p eve; pd service create s --policy p; pd trigger boom --service s",
            phone.url()
        ),
    );
    let link = phone.wait_for(1, LIMIT)[0].json()["actions"][0]["url"].as_str().unwrap().to_owned();
    let path = &link[link.find("/a/").unwrap()..];
    let tap = |choice: &str| {
        let headers = "content-type: application/x-www-form-urlencoded\r\ncookie: pd_answered=1\r\n";
        Connection::open(&rig.context().address)
            .unwrap()
            .request_with("POST", path, headers, Some(format!("choice={choice}").as_bytes()))
            .unwrap();
        String::from_utf8(rig.get(path).body).unwrap().contains("Was this worth being paged for?")
    };
    assert_eq!([tap("acknowledge"), tap("not_worth_it")], [true, false]);
    assert_eq!(incident(&rig, 1)["status"], "acknowledged");
    assert_eq!(rig.get("/reports/noise").json()["report"]["rows"][0]["not_worth_it"], 1);
}
