//! Tests for rotas that are stored as calendar events.

use super::*;

fn calendar(events: &[&str]) -> String {
    let events: String = events.iter().map(|event| format!("BEGIN:VEVENT\n{event}\nEND:VEVENT\n")).collect();
    format!("BEGIN:VCALENDAR\nVERSION:2.0\n{events}END:VCALENDAR\n").replace('\n', "\r\n")
}

const WEEK: &str = "DTSTART;VALUE=DATE:20270111\nDTEND;VALUE=DATE:20270118";

#[test]
fn person_is_read_from_event_title_or_attendee() {
    let titles = [
        "Ann",
        "On call: Ann Sample (ops)",
        "Ann on call",
        "ON-CALL - ann@example.org",
        "[ops] Sample\\, Ann",
        "Ann ops",
        "On call\nATTENDEE;CN=Ann:MAILTO:ann@example.org",
    ];
    check_all(titles.map(|title| {
        let got = read(calendar(&[&format!("{WEEK}\nSUMMARY:{title}")]), &into_ops());
        let passed = got == "ops 27-01-11 00:00 27-01-18 00:00 ann";
        (title.to_owned(), got, passed)
    }));
}

#[test]
fn recurring_and_transparent_events_are_imported_but_not_canceled_ones() {
    let file = calendar(&[
        &format!("{WEEK}\nRRULE:FREQ=WEEKLY;INTERVAL=2;COUNT=2\nSUMMARY:ops: Ann"),
        "DTSTART:20270119T000000Z\nDTEND:20270120T000000Z\nTRANSP:TRANSPARENT\nSUMMARY:On call: Jörg (ops)",
        &format!("{WEEK}\nSTATUS:CANCELLED\nSUMMARY:ops: Jörg"),
        "DTSTART;VALUE=DATE:20260111\nSUMMARY:ops: Left Long Ago",
    ]);
    assert_eq!(
        read(file, &Options { handoff: Some(9 * 3600), ..Options::default() }),
        "ops 27-01-11 09:00 27-01-18 09:00 ann\nops 27-01-19 01:00 27-01-20 01:00 joerg\n\
         ops 27-01-25 09:00 27-02-01 09:00 ann\n1 ended"
    );
}

#[test]
fn non_shift_events_are_rejected_unless_filtered_out() {
    let events =
        ["Ann on call", "Team lunch", "Jörg: vacation"].map(|title| format!("{WEEK}\nSUMMARY:{title}"));
    let file = calendar(&events.each_ref().map(String::as_str));
    let report = read(&file, &into_ops());
    assert!(report.contains("event on 2027-01-11: `Team lunch` names no user"), "{report}");
    assert!(report.contains("`Jörg: vacation` may not be a whole shift"), "{report}");
    let filtered = Options { title_filter: Some("On Call".to_owned()), ..into_ops() };
    assert_eq!(read(&file, &filtered), "ops 27-01-11 00:00 27-01-18 00:00 ann");
    for title in ["Canceled: On call: Ann", "On call: Ann (nights)"] {
        let report = read(calendar(&[&format!("{WEEK}\nSUMMARY:{title}")]), &filtered);
        assert!(report.contains("may not be a whole shift"), "{report}");
    }
    assert!(read(file.replace("END:VCALENDAR", ""), &filtered).contains("truncated"));
}

#[test]
fn event_with_generic_title_is_assigned_to_its_attendee() {
    let event = |title: &str, login: &str| {
        format!("{WEEK}\nSUMMARY:{title}\nATTENDEE;CN=X:mailto:{login}@example.org")
    };
    let one = |title, login| read(calendar(&[&event(title, login)]), &into_ops());
    assert_eq!(one("Caretaker", "ann"), "ops 27-01-11 00:00 27-01-18 00:00 ann");
    assert!(one("Caretaker", "zed").contains("user `zed@example.org` not found"));
    let declined = event("On call", "ann").replace("CN=X", "PARTSTAT=DECLINED");
    assert!(read(calendar(&[&declined]), &into_ops()).contains("no single attendee who accepted"));
    assert!(one("Vacation", "ann").contains("looks like time off"));
    let mixed = read(calendar(&[&event("Caretaker", "ann"), &event("Dentist", "joerg")]), &into_ops());
    assert!(mixed.contains("--match"), "{mixed}");
}
