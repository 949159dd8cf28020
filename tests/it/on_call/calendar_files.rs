//! Tests importing holidays and time off from third-party calendar files, and how the imported time off affects
//! schedules.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::Rig;
use pd_kit::rig::system::IS_LINUX;
use serde_json::{Value, json};

use crate::support::command_line::{pd, run};

/// Returns the year after the current one. Tests put their absences in that year, because the server does not keep
/// past absences.
fn next_year() -> u16 {
    SystemClock::new().now().to_iso()[..4].parse::<u16>().unwrap() + 1
}

/// Creates a user in the given time zone and returns their ID.
fn create_user(rig: &Rig, name: &str, zone: &str) -> Value {
    let body = json!({"user": {"name": name, "email": format!("{name}@example.org"), "time_zone": zone}});
    rig.rest("POST", "/users", Some(&body))["user"]["id"].clone()
}

/// Writes a calendar file with these lines; `YYYY` is replaced by the next year.
fn write_calendar(rig: &Rig, name: &str, lines: &str) {
    let lines: Vec<_> = lines.lines().map(str::trim).collect();
    let text = format!("BEGIN:VCALENDAR\r\nVERSION:2.0\r\n{}\r\nEND:VCALENDAR\r\n", lines.join("\r\n"));
    std::fs::write(rig.home().join(name), text.replace("YYYY", &next_year().to_string())).unwrap();
}

/// Returns the start and end of each absence in an import's JSON output, with the year removed.
fn absences(imported: &str) -> Vec<String> {
    let imported: Value = serde_json::from_str(imported).unwrap();
    let year = format!("{}-", next_year());
    let at = |absence: &Value, field: &str| absence[field].as_str().unwrap().replace(&year, "");
    imported["absences"]
        .as_array()
        .unwrap()
        .iter()
        .map(|absence| format!("{} {}", at(absence, "start"), at(absence, "end")))
        .collect()
}

const HOLIDAYS: &str = "PRODID:-//example//holidays//EN
    BEGIN:VEVENT\nUID:1@example\nSUMMARY:Labour Day\nDTSTART;VALUE=DATE:YYYY0501\nDTEND;VALUE=DATE:YYYY0501\nEND:VEVENT
    BEGIN:VEVENT\nUID:2@example\nSUMMARY:New Moon\nDTSTART:YYYY0412T023100Z\nEND:VEVENT
    BEGIN:VEVENT\nUID:3@example\nSUMMARY:old custom\nDTSTART;VALUE=DATE:20091127\nDTEND;VALUE=DATE:20091128
    RRULE:FREQ=YEARLY;UNTIL=20091106\nEND:VEVENT";

const LEAVE: &str = "PRODID:-//example//leave//EN
    BEGIN:VTIMEZONE\nTZID:Customized Time Zone
    BEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100
    RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD
    BEGIN:DAYLIGHT\nDTSTART:16010101T020000\nTZOFFSETFROM:+0100\nTZOFFSETTO:+0200
    RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT\nEND:VTIMEZONE
    BEGIN:VEVENT\nUID:4@example\nSUMMARY:away\nDTSTART;TZID=\"Customized Time Zone\":YYYY0706T080000
    DTEND;TZID=\"Customized Time Zone\":YYYY0709T180000\nEND:VEVENT";

#[test]
fn third_party_calendars_are_imported_with_skipped_events_reported() {
    let rig = Rig::start();
    create_user(&rig, "mia", "Europe/Berlin");
    create_user(&rig, "yui", "Asia/Tokyo");
    write_calendar(&rig, "holidays.ics", HOLIDAYS);
    write_calendar(&rig, "leave.ics", LEAVE);
    let output = pd(&rig, "calendar import holidays.ics --name holidays --user mia");
    for part in [
        "1 event in holidays for mia",
        "New Moon has no duration, so it does not count as time off",
        "old custom stops recurring before its start date",
    ] {
        assert!(output.contains(part), "expected `{part}` in {output}");
    }
    let import = |file: &str, user: &str| {
        absences(&pd(&rig, &format!("calendar import {file} --name away --user {user} -o json")))
    };
    assert_eq!(
        import("holidays.ics", "mia"),
        ["04-30T22:00:00Z 05-01T22:00:00Z"],
        "an all-day event should use Mia's time zone"
    );
    assert_eq!(
        import("holidays.ics", "yui"),
        ["04-30T15:00:00Z 05-01T15:00:00Z"],
        "an all-day event should use Yui's time zone"
    );
    assert_eq!(import("leave.ics", "mia"), ["07-06T06:00:00Z 07-09T16:00:00Z"]);
    assert_eq!(
        import("leave.ics", "yui"),
        ["07-06T06:00:00Z 07-09T16:00:00Z"],
        "an event with an explicit time zone should be the same for every user"
    );

    // Import the same file in each of the encodings that Windows applications use.
    let text = std::fs::read_to_string(rig.home().join("holidays.ics")).unwrap().replace("Labour", "Läbour");
    let wide = |to_bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>();
    for (name, bytes) in [
        ("bom", [b"\xef\xbb\xbf", text.as_bytes()].concat()),
        ("utf-16", [b"\xff\xfe".to_vec(), wide(u16::to_le_bytes)].concat()),
        ("utf-16be", [b"\xfe\xff".to_vec(), wide(u16::to_be_bytes)].concat()),
        ("latin-1", text.chars().map(|c| u8::try_from(c).unwrap()).collect()),
    ] {
        std::fs::write(rig.home().join("other.ics"), bytes).unwrap();
        assert_eq!(import("other.ics", "mia"), ["04-30T22:00:00Z 05-01T22:00:00Z"], "{name}");
    }

    std::fs::write(rig.home().join("page.ics"), "<!DOCTYPE html><html>Sign in</html>").unwrap();
    let (_, stderr, code) = run(&rig, "calendar import page.ics --name away --user mia");
    assert!(code != 0 && stderr.contains("this is a web page"), "{stderr}");
}

/// The layer's two users are in different time zones but have the same holiday.
#[test]
fn import_warns_when_everyone_in_a_layer_is_on_time_off() {
    let rig = Rig::start();
    let users = [create_user(&rig, "mia", "Europe/Berlin"), create_user(&rig, "yui", "Asia/Tokyo")];
    let members: Vec<_> =
        users.iter().map(|id| json!({"user": {"id": id, "type": "user_reference"}})).collect();
    let day = SystemClock::new().now().plus(Duration::from_secs(10 * 86_400)).to_iso()[..10].to_owned();
    // Put the handoff at the end of the holiday, so that one user is on call throughout the holiday.
    let first = "2026-01-05T09:00:00Z";
    let handoff = format!("{day}T23:30:00Z");
    let schedule = json!({"schedule": {"name": "Primary", "time_zone": "UTC", "schedule_layers": [
        {"name": "Days", "start": first, "rotation_virtual_start": handoff, "rotation_turn_length_seconds": 604_800,
         "users": members}]}});
    let schedule = rig.rest("POST", "/schedules", Some(&schedule))["schedule"]["id"].clone();
    let policy = rig.list("/escalation_policies", "escalation_policies").remove(0);
    let rules = json!({"escalation_policy": {"escalation_rules": [{"escalation_delay_in_minutes": 30,
        "targets": [{"id": schedule, "type": "schedule_reference"}]}]}});
    rig.rest("PUT", &format!("/escalation_policies/{}", policy["id"].as_str().unwrap()), Some(&rules));

    write_calendar(
        &rig,
        "day.ics",
        &format!(
            "BEGIN:VEVENT\nSUMMARY:Company holiday\nDTSTART;VALUE=DATE:{}\nEND:VEVENT",
            day.replace('-', "")
        ),
    );
    let import = "calendar import day.ics --name holidays --user mia --user yui";
    for _ in 0..2 {
        let output = pd(&rig, import);
        for part in [
            "1 event in holidays for mia\n",
            "1 event in holidays for yui\n",
            "everyone is on time off in Days of Primary",
        ] {
            assert!(output.contains(part), "expected `{part}` in {output}");
        }
        assert!(output.contains("stays in the schedule, but is paged only if nobody else"), "{output}");
    }
    assert_eq!(pd(&rig, "calendar list --columns name,users"), "holidays\tmia\nholidays\tyui\n");

    let shown = rig.rest(
        "GET",
        &format!("/schedules/{}?since={day}&until={day}T23:00Z", schedule.as_str().unwrap()),
        None,
    );
    let absent = &shown["schedule"]["final_schedule"]["absent_layers"];
    assert_eq!(
        absent[0]["end"],
        format!("{day}T15:00:00Z"),
        "the period when both are off should end with Yui's holiday, which ends first: {absent}"
    );
    let chart = pd(&rig, &format!("schedule show primary --since {day} --days 1 --width 80"));
    assert!(chart.contains("everyone is on time off in Days from "), "{chart}");
    let (found, _, _) = run(&rig, "check");
    assert!(found.contains("schedule Primary: everyone in layer Days is off at the same time; "), "{found}");
}

/// A short recurrence rule is enough to describe an event that repeats every second forever.
#[test]
fn recurrence_bomb_does_not_exhaust_server_memory() {
    let rig = Rig::start();
    create_user(&rig, "mia", "UTC");
    let all = |to: u8| (0..to).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
    let rule = format!(
        "FREQ=YEARLY;BYDAY=MO,TU,WE,TH,FR,SA,SU;BYHOUR={};BYMINUTE={1};BYSECOND={1}",
        all(24),
        all(60)
    );
    let event = |lines: &str| format!("BEGIN:VEVENT\nSUMMARY:always\n{lines}\nEND:VEVENT\n");
    let always = event(&format!("DTSTART:20260101T000000Z\nDURATION:PT1S\nRRULE:{rule}"));
    write_calendar(&rig, "bomb.ics", &format!("{always}{}", event("DTSTART:YYYY0501")));
    let output = pd(&rig, "calendar import bomb.ics --name away --user mia");
    assert!(output.contains("always recurs too often: 86400 times a day"), "{output}");
    if IS_LINUX {
        let kilobytes = pd_kit::bench::server::resident_peak(rig.pid()) / 1024;
        assert!(kilobytes < 1_000_000, "the server took {kilobytes} kB");
    }
}
