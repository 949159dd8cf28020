//! Tests that parse calendars in the forms that real programs export.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

use super::*;

/// The current time in these tests: 2026-03-01.
const NOW: Timestamp = Timestamp::from_millis(1_772_323_200_000);

fn calendar(lines: &str) -> String {
    let lines: Vec<_> = lines.lines().map(str::trim).collect();
    format!("BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:x\r\n{}\r\nEND:VCALENDAR\r\n", lines.join("\r\n"))
}

fn in_zone(text: &str, zone: &str) -> FileAbsences {
    read(text, &Zone::named(zone).unwrap(), NOW).unwrap()
}

/// Describes the time off and the skipped events in a calendar, for a user in Berlin.
fn describe(lines: &str) -> Vec<String> {
    let berlin = Zone::named("Europe/Berlin").unwrap();
    let found = match read(&calendar(lines), &berlin, NOW) {
        Ok(found) => found,
        Err(error) => return vec![error.replace("no readable events: the first event", "x")],
    };
    let local = |at| berlin.civil(at).strftime("%Y-%m-%d %H:%M").to_string();
    let mut output: Vec<_> = found
        .spans(&berlin)
        .iter()
        .map(|span| format!("{} to {}", local(span.start), local(span.end)))
        .collect();
    output.extend(found.skipped.iter().map(|(event, reason)| format!("{event} {reason}")));
    output
}

/// Describes a calendar that has a single event with these lines.
fn event(lines: &str) -> Vec<String> {
    describe(&format!("BEGIN:VEVENT\nUID:1\nSUMMARY:x\n{lines}\nEND:VEVENT"))
}

#[test]
fn all_date_and_time_formats_are_parsed() {
    for (lines, expected) in [
        ("DTSTART;VALUE=DATE:20270501", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART;VALUE=DATE:20270501\nDTEND;VALUE=DATE:20270501", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART;VALUE=DATE:20270501\nDTEND;VALUE=DATE:20270430", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART;VALUE=DATE:20270501\nDTEND;VALUE=DATE:20270503", "2027-05-01 00:00 to 2027-05-03 00:00"),
        ("DTSTART:20270501\nDURATION:P2D", "2027-05-01 00:00 to 2027-05-03 00:00"),
        ("DTSTART:20270501\nDURATION:PT36H", "2027-05-01 00:00 to 2027-05-03 00:00"),
        ("DTSTART:20270501\nDURATION:P1W", "2027-05-01 00:00 to 2027-05-08 00:00"),
        ("DTSTART:2027-05-01\nDTEND:2027-05-02", "2027-05-01 00:00 to 2027-05-02 00:00"),
        // All-day events written with times instead of dates.
        ("DTSTART:20270501T000000\nDTEND:20270501T000000", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART:20270501T000000\nDTEND:20270501T240000", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART:20270501T000000Z\nDTEND:20270502T000000Z", "2027-05-01 00:00 to 2027-05-02 00:00"),
        ("DTSTART;VALUE=DATE:20270501\nDTEND:20270501T235959", "2027-05-01 00:00 to 2027-05-02 00:00"),
        (
            "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE\nDTSTART;TZID=Tokyo Standard Time:20270501T000000\n\
             DTEND;TZID=Tokyo Standard Time:20270502T000000",
            "2027-05-01 00:00 to 2027-05-02 00:00",
        ),
        (
            "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE\nDTSTART:20270430T220000Z\nDTEND:20270501T220000Z",
            "2027-05-01 00:00 to 2027-05-02 00:00",
        ),
        // Timed events.
        ("DTSTART:20270501T090000\nDTEND:20270501T100000", "2027-05-01 09:00 to 2027-05-01 10:00"),
        ("DTSTART:20270501T090000Z\nDTEND:20270501T100000Z", "2027-05-01 11:00 to 2027-05-01 12:00"),
        ("DTSTART:2027-05-01T09:00:00+01:00\nDURATION:PT1H", "2027-05-01 10:00 to 2027-05-01 11:00"),
        (
            "DTSTART;TZID=America/New_York:20270501T090000\nDURATION:PT2H",
            "2027-05-01 15:00 to 2027-05-01 17:00",
        ),
        (
            "DTSTART;TZID=\"US Eastern Standard Time\":20270501T090000\nDURATION:P1DT1H",
            "2027-05-01 15:00 to 2027-05-02 16:00",
        ),
        (
            "DTSTART;TZID=/mozilla.org/20050126_1/Asia/Tokyo:20270501T090000\nDURATION:PT2H",
            "2027-05-01 02:00 to 2027-05-01 04:00",
        ),
        // An event that is in progress is included.
        ("DTSTART:20260101\nDTEND:20270101", "2026-01-01 00:00 to 2027-01-01 00:00"),
    ] {
        assert_eq!(event(lines), [expected], "{lines}");
    }
}

#[test]
fn floating_times_use_the_users_time_zone() {
    let text = calendar(
        "BEGIN:VEVENT\nDTSTART;VALUE=DATE:20270706\nEND:VEVENT
         BEGIN:VEVENT\nDTSTART:20270801T090000\nDTEND:20270801T100000\nEND:VEVENT",
    );
    let found = in_zone(&text, "Europe/Berlin");
    for (zone, first, second) in [
        ("Europe/Berlin", "2027-07-05T22:00:00Z", "2027-08-01T07:00:00Z"),
        ("Asia/Tokyo", "2027-07-05T15:00:00Z", "2027-08-01T00:00:00Z"),
        ("America/New_York", "2027-07-06T04:00:00Z", "2027-08-01T13:00:00Z"),
    ] {
        let spans = found.spans(&Zone::named(zone).unwrap());
        assert_eq!([spans[0].start.to_iso(), spans[1].start.to_iso()], [first, second]);
    }
    // A calendar can set a default zone for its times.
    let text = text.replace("PRODID:x", "X-WR-TIMEZONE:Asia/Tokyo");
    assert_eq!(in_zone(&text, "Europe/Berlin").spans(&Zone::utc())[1].start.to_iso(), "2027-08-01T00:00:00Z");
}

/// Returns a `VTIMEZONE` with this name, in the form that Outlook writes.
fn zone_definition(name: &str) -> String {
    let part = |kind: &str, from: &str, to: &str, month: u8| {
        format!(
            "BEGIN:{kind}\nDTSTART:16010101T020000\nTZOFFSETFROM:{from}\nTZOFFSETTO:{to}\n\
             RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH={month}\nEND:{kind}\n"
        )
    };
    let winter = part("STANDARD", "-0300", "-0400", 10);
    let summer = part("DAYLIGHT", "-0400", "-0300", 3);
    format!("BEGIN:VTIMEZONE\nTZID:{name}\n{winter}{summer}END:VTIMEZONE\n")
}

#[test]
fn time_zone_definitions_in_the_file_take_precedence() {
    for (name, used) in [
        ("Customized Time Zone", "\"Customized Time Zone\""),
        ("\"(UTC-04:00) Somewhere\"", "(UTC-04:00) Somewhere"),
        ("(UTC-04:00) Somewhere", "\"(UTC-04:00) Somewhere\""),
        // The file's definition wins even over a Windows or IANA zone with the same name.
        ("W. Europe Standard Time", "W. Europe Standard Time"),
        ("Europe/Berlin", "europe/berlin"),
    ] {
        let zone = zone_definition(name);
        let times = |day: &str| {
            describe(&format!(
                "BEGIN:VEVENT\nDTSTART;TZID={used}:{day}T080000\nDTEND;TZID={used}:{day}T180000\nEND:VEVENT\n{zone}"
            ))
        };
        assert_eq!(times("20270706"), ["2027-07-06 13:00 to 2027-07-06 23:00"], "{name}");
        assert_eq!(times("20270106"), ["2027-01-06 13:00 to 2027-01-06 23:00"], "{name}");
    }
    // An outdated or partial definition of an IANA zone must not shift times by an hour.
    let short = "BEGIN:VTIMEZONE\nTZID:Europe/Berlin\nBEGIN:STANDARD\nDTSTART:19701101T020000\nTZOFFSETFROM:+0200\n\
                 TZOFFSETTO:+0100\nEND:STANDARD\nEND:VTIMEZONE\n";
    let summer = "BEGIN:VEVENT\nDTSTART;TZID=Europe/Berlin:20270706T080000\nDURATION:PT1H\nEND:VEVENT";
    assert_eq!(describe(&format!("{short}{summer}")), ["2027-07-06 08:00 to 2027-07-06 09:00"]);
}

#[test]
fn zone_definitions_are_scoped_to_their_calendar() {
    let with_offset = |offset: &str| {
        calendar(&format!(
            "BEGIN:VTIMEZONE\nTZID:Local\nBEGIN:STANDARD\nDTSTART:19700101T000000\nTZOFFSETFROM:{offset}\nTZOFFSETTO:{offset}\n\
             END:STANDARD\nEND:VTIMEZONE\nBEGIN:VEVENT\nDTSTART;TZID=Local:20270706T080000\nDURATION:PT1H\nEND:VEVENT"
        ))
    };
    let spans =
        in_zone(&format!("{}{}", with_offset("+0100"), with_offset("-0500")), "UTC").spans(&Zone::utc());
    let starts: Vec<_> = spans.iter().map(|span| span.start.to_iso()).collect();
    assert_eq!(starts, ["2027-07-06T07:00:00Z", "2027-07-06T13:00:00Z"]);
}

#[test]
fn recurring_events_are_expanded_two_years_ahead() {
    // Occurrences keep their wall-clock time across a DST change. One is excluded, one is moved and one is
    // canceled, and `RDATE` adds more.
    assert_eq!(
        describe("BEGIN:VEVENT\nUID:a\nDTSTART;TZID=Europe/Berlin:20260306T180000\nDTEND;TZID=Europe/Berlin:20260306T200000
              RRULE:FREQ=WEEKLY;BYDAY=FR;UNTIL=20260410T160000Z
              EXDATE;TZID=Europe/Berlin:20260313T180000\nRDATE;TZID=Europe/Berlin:20260501T120000
              RDATE;VALUE=PERIOD:20260601T120000Z/PT30M,20260602T120000Z/20260602T124500Z\nEND:VEVENT
              BEGIN:VEVENT\nUID:a\nRECURRENCE-ID;TZID=Europe/Berlin:20260320T180000
              DTSTART;TZID=Europe/Berlin:20260321T100000\nDURATION:PT1H\nEND:VEVENT
              BEGIN:VEVENT\nUID:a\nSUMMARY:b\nSTATUS:CANCELLED\nRECURRENCE-ID:20260327T170000Z
              DTSTART;TZID=Europe/Berlin:20260327T180000\nDURATION:PT1H\nEND:VEVENT"),
        [
            "2026-03-06 18:00 to 2026-03-06 20:00",
            "2026-03-21 10:00 to 2026-03-21 11:00",
            "2026-04-03 18:00 to 2026-04-03 20:00",
            "2026-04-10 18:00 to 2026-04-10 20:00",
            "2026-05-01 12:00 to 2026-05-01 14:00",
            "2026-06-01 14:00 to 2026-06-01 14:30",
            "2026-06-02 14:00 to 2026-06-02 14:45",
            "b is canceled",
        ]
    );
    for (lines, expected) in [
        // This rule started long ago. Occurrences in the past or beyond two years are omitted.
        (
            "DTSTART:20000101\nRRULE:FREQ=YEARLY",
            &["2027-01-01 00:00 to 2027-01-02 00:00", "2028-01-01 00:00 to 2028-01-02 00:00"][..],
        ),
        (
            "DTSTART:20260227\nRRULE:FREQ=DAILY;COUNT=3",
            &["2026-02-28 00:00 to 2026-03-01 00:00", "2026-03-01 00:00 to 2026-03-02 00:00"],
        ),
        (
            "DTSTART:20260302\nRRULE:FREQ=DAILY;UNTIL=20260303\nEXDATE:20260302T000000",
            &["2026-03-03 00:00 to 2026-03-04 00:00"],
        ),
        // The first Monday of every September since 1950.
        (
            "DTSTART:19500904\nRRULE:FREQ=YEARLY;BYMONTH=9;BYDAY=1MO",
            &["2026-09-07 00:00 to 2026-09-08 00:00", "2027-09-06 00:00 to 2027-09-07 00:00"],
        ),
        (
            "DTSTART:20091127\nDTEND:20091128\nRRULE:FREQ=YEARLY;UNTIL=20091106",
            &["x stops recurring before its start date"],
        ),
        (
            "DTSTART:20310706\nRRULE:FREQ=YEARLY",
            &[
                "x does not start recurring until 2031-07-06; import the calendar again within two years of that date",
            ],
        ),
        ("DTSTART:20240301\nRRULE:FREQ=YEARLY;INTERVAL=5", &["x does not recur in the next two years"]),
        ("DTSTART:20100101\nRRULE:FREQ=WEEKLY;UNTIL=20120101", &[]),
        ("DTSTART:20100101\nDTEND:20100102", &[]),
        ("DTSTART:20100101T100000", &[]),
    ] {
        assert_eq!(event(lines), expected, "{lines}");
    }
    assert_eq!(event("DTSTART:20200103\nRRULE:FREQ=WEEKLY").len(), 104);
}

#[test]
fn event_that_is_not_time_off_is_skipped_with_a_reason() {
    let times = "DTSTART:20270501T090000\nDTEND:20270501T170000";
    for (lines, expected) in [
        (format!("{times}\nSTATUS:CANCELLED"), "x is canceled"),
        (format!("{times}\nTRANSP:TRANSPARENT"), "x is marked as free"),
        (format!("{times}\nX-MICROSOFT-CDO-BUSYSTATUS:FREE"), "x is marked as free"),
        (format!("{times}\nX-MICROSOFT-CDO-BUSYSTATUS:WORKINGELSEWHERE"), "x is marked as working elsewhere"),
        (
            format!("{times}\nTRANSP:TRANSPARENT\nX-MICROSOFT-CDO-BUSYSTATUS:OOF"),
            "2027-05-01 09:00 to 2027-05-01 17:00",
        ),
        ("DTSTART:20270412T023100Z".to_owned(), "x has no duration, so it does not count as time off"),
        // Most programs mark all-day events as free by default, even vacations.
        ("DTSTART:20270501\nTRANSP:TRANSPARENT".to_owned(), "2027-05-01 00:00 to 2027-05-02 00:00"),
        (
            "DTSTART:20270501\nX-MICROSOFT-CDO-BUSYSTATUS:FREE".to_owned(),
            "2027-05-01 00:00 to 2027-05-02 00:00",
        ),
    ] {
        assert_eq!(event(&lines), [expected], "{lines}");
    }
    // If some all-day events in an Outlook calendar are marked as busy, `FREE` on the others is deliberate.
    assert_eq!(
        describe("BEGIN:VEVENT\nDTSTART:20270501\nX-MICROSOFT-CDO-BUSYSTATUS:OOF\nEND:VEVENT
              BEGIN:VEVENT\nSUMMARY:Birthday of\\, well\nDTSTART:20270502\nX-MICROSOFT-CDO-BUSYSTATUS:FREE\nEND:VEVENT"),
        ["2027-05-01 00:00 to 2027-05-02 00:00", "Birthday of, well is marked as free"]
    );
    // A later cancellation message removes the event.
    let text = calendar("BEGIN:VEVENT\nUID:1\nDTSTART:20270501\nEND:VEVENT");
    let both = format!("{text}{}", text.replace("PRODID:x", "METHOD:CANCEL"));
    assert!(in_zone(&both, "UTC").spans(&Zone::utc()).is_empty());
}

#[test]
fn invalid_event_does_not_affect_other_events() {
    let good = "BEGIN:VEVENT\nDTSTART:20270501\nEND:VEVENT";
    for (lines, expected) in [
        ("SUMMARY:x", "has no DTSTART"),
        ("DTSTART:soon", "has an invalid DTSTART: soon"),
        ("DTSTART;TZID=Mars:20270105T090000\nDURATION:PT1H", "uses time zone `Mars`, which is not defined"),
        ("DTSTART:20270105T090000Z\nDTEND:20270104T090000Z", "ends before it begins"),
        ("DTSTART:20270105T090000Z\nDURATION:long", "has an invalid DURATION: long"),
        ("DTSTART:20270105\nRRULE:FREQ=NOW", "has an invalid recurrence rule: FREQ=NOW"),
        ("DTSTART:20270105\nRRULE:FREQ=YEARLY;BYMONTH=13", "has an invalid recurrence rule"),
        ("DTSTART:20270105\nRRULE:RSCALE=HEBREW;FREQ=YEARLY", "recurs on the unsupported HEBREW calendar"),
        ("DTSTART:20270105\nRRULE:FREQ=DAILY;UNTIL=never", "has an invalid UNTIL: NEVER"),
        ("DTSTART:20270105\nRDATE:20270106,soon", "has an invalid RDATE: soon"),
        (
            "DTSTART:20270105\nRECURRENCE-ID;RANGE=THISANDFUTURE:20270105",
            "modifies this and all future occurrences",
        ),
        ("DTSTART:25000105", "is not between the years 1970 and 2200"),
    ] {
        let bad = format!("BEGIN:VEVENT\nUID:1\nSUMMARY:odd\n{lines}\nEND:VEVENT");
        let found = describe(&format!("{bad}\n{good}"));
        assert_eq!(found[0], "2027-05-01 00:00 to 2027-05-02 00:00", "{lines}");
        assert!(found.len() == 2 && found[1].contains(expected), "{found:?}");
        let error = read(&calendar(&bad), &Zone::utc(), NOW).unwrap_err();
        assert!(
            error.starts_with("no readable events: the first event ") && !error.contains("`odd`"),
            "{error}"
        );
        assert!(error.contains(expected), "{error}");
    }
    let truncated = calendar(good).replace("END:VCALENDAR", "BEGIN:VEVENT\r\nDTSTART:20270601");
    let found = in_zone(&truncated, "UTC");
    assert_eq!((found.spans(&Zone::utc()).len(), found.skipped[0].0.as_str()), (2, "the end of the file"));
}

#[test]
fn non_calendar_input_is_rejected() {
    for (text, expected) in [
        ("hello", "not an iCalendar file"),
        ("", "not an iCalendar file: the file is empty"),
        ("<!DOCTYPE html>\n<html>", "not an iCalendar file: this is a web page"),
    ] {
        let error = read(text, &Zone::utc(), NOW).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
    assert!(
        read("BEGIN:VCALENDAR\nEND:VCALENDAR", &Zone::utc(), NOW).unwrap().spans(&Zone::utc()).is_empty()
    );
}

/// Without limits, each of these inputs would take minutes or gigabytes to parse.
#[test]
fn pathological_input_is_parsed_in_bounded_time() {
    let all = |to: u8| (0..to).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
    let every_second = format!(
        "DTSTART:20260101T000000Z\nDURATION:PT1S\nRRULE:FREQ=YEARLY;BYDAY=MO,TU,WE,TH,FR,SA,SU;BYHOUR={};BYMINUTE={};BYSECOND={}",
        all(24),
        all(60),
        all(60)
    );
    assert_eq!(event(&every_second), ["x recurs too often: 86400 times a day"]);
    for (rule, expected) in [
        ("FREQ=SECONDLY", "x recurs too often: secondly"),
        ("FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30", "x does not recur in the next two years"),
    ] {
        assert_eq!(event(&format!("DTSTART:00010101\nRRULE:{rule}")), [expected], "{rule}");
    }
    let one = "BEGIN:VEVENT\nDTSTART:20000101\nRRULE:FREQ=DAILY\nEND:VEVENT\n";
    let found = in_zone(&calendar(&one.repeat(5_000)), "UTC");
    assert!(
        (730..=732).contains(&found.spans(&Zone::utc()).len()),
        "expected one span per day for two years"
    );
    assert!(found.more_skipped > 1_000, "recurrence rules beyond the work limit should be skipped");
    let deep = "BEGIN:VEVENT\nBEGIN:VALARM\n".repeat(100_000);
    assert!(read(&deep, &Zone::utc(), NOW).is_err());
}

#[test]
fn oversized_event_is_skipped_without_storing_its_lines() {
    for line in ["A:\n", "BEGIN:A\nEND:A\n"] {
        let text = format!("BEGIN:VEVENT\nSUMMARY:x\n{}END:VEVENT", line.repeat(100_000));
        let event = Components::new(&text).next().unwrap();
        assert!(event.properties.len() + event.parts.len() <= LINES_MAX);
        assert_eq!(describe(&text), ["x has more than 20000 lines"]);
    }
}

#[test]
fn parser_accepts_escaped_zone_names_and_empty_recurrence_rules() {
    let name = r"(UTC+07:00) Bangkok\, Hanoi\, Jakarta";
    let definition = format!(
        "BEGIN:VTIMEZONE\nTZID:{name}\nBEGIN:STANDARD\nDTSTART:16010101T000000\nTZOFFSETFROM:+0700\nTZOFFSETTO:+0700\n\
         RRULE:\nEND:STANDARD\nEND:VTIMEZONE"
    );
    for zone in [name.to_owned(), format!("\"{}\"", name.replace('\\', ""))] {
        let times = format!("DTSTART;TZID={zone}:20270501T090000\nDTEND;TZID={zone}:20270501T170000");
        let expected = ["2027-05-01 04:00 to 2027-05-01 12:00"];
        assert_eq!(describe(&format!("{definition}\nBEGIN:VEVENT\n{times}\nEND:VEVENT")), expected, "{zone}");
        assert_eq!(event(&times), expected, "{zone}");
    }
    assert_eq!(event("DTSTART;VALUE=DATE:20270501\nRRULE:"), ["2027-05-01 00:00 to 2027-05-02 00:00"]);
}
