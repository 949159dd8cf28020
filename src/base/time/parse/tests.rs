//! Tests for parsing user-entered times, ranges and durations.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use jiff::tz::TimeZone;

use super::instant::read;
use super::{Direction, TimeError, TimeParser, length, time_of_day};
use crate::time::Timestamp;
use crate::zone::Zone;

/// The current time in these tests: a Friday, at 18:48 in Berlin.
const FRIDAY: &str = "2026-12-18T17:48:00Z";

fn berlin() -> TimeZone {
    TimeZone::get("Europe/Berlin").unwrap()
}

fn at(iso: &str) -> Timestamp {
    Timestamp::parse(iso).unwrap()
}

/// Parses `typed` relative to `now`, and formats the result.
fn parse_and_format(typed: &str, now: &str, is_ahead: bool) -> Result<String, TimeError> {
    let now = at(now);
    let toward = if is_ahead { Direction::Ahead(now) } else { Direction::Back };
    read(typed, now, &berlin(), toward).map(|at| Zone::from(berlin()).format(at))
}

#[test]
fn start_time_resolves_to_next_occurrence() {
    for (typed, expected) in [
        ("now", "Fri 18 Dec 2026 18:48"),
        ("20:00", "Fri 18 Dec 2026 20:00"),
        ("18:00", "Sat 19 Dec 2026 18:00"),
        ("Mondays 9am", "Mon 21 Dec 2026 09:00"),
        ("8pm", "Fri 18 Dec 2026 20:00"),
        ("9 AM", "Sat 19 Dec 2026 09:00"),
        ("9\u{202f}a.m.", "Sat 19 Dec 2026 09:00"),
        ("12am", "Sat 19 Dec 2026 00:00"),
        ("at 9", "Sat 19 Dec 2026 09:00"),
        ("noon", "Sat 19 Dec 2026 12:00"),
        ("midnight", "Sat 19 Dec 2026 00:00"),
        ("24:00", "Sat 19 Dec 2026 00:00"),
        ("tonight", "Fri 18 Dec 2026 20:00"),
        ("tonight 22:30", "Fri 18 Dec 2026 22:30"),
        ("tonight at 9", "Fri 18 Dec 2026 21:00"),
        ("tonight 2:00", "Sat 19 Dec 2026 02:00"),
        ("tonight midnight", "Sat 19 Dec 2026 00:00"),
        ("today 23:00", "Fri 18 Dec 2026 23:00"),
        ("today 24:00", "Sat 19 Dec 2026 00:00"),
        ("tomorrow", "Sat 19 Dec 2026 00:00"),
        ("tomorrow 9:00", "Sat 19 Dec 2026 09:00"),
        ("Tomorrow, 9", "Sat 19 Dec 2026 09:00"),
        ("9:30 tomorrow", "Sat 19 Dec 2026 09:30"),
        ("monday 09:00", "Mon 21 Dec 2026 09:00"),
        ("Mon 9am", "Mon 21 Dec 2026 09:00"),
        ("next monday 9:00", "Mon 21 Dec 2026 09:00"),
        ("friday 20:00", "Fri 18 Dec 2026 20:00"),
        ("friday 9:00", "Fri 25 Dec 2026 09:00"),
        ("24 dec", "Thu 24 Dec 2026 00:00"),
        ("Dec 24th 18:00", "Thu 24 Dec 2026 18:00"),
        ("24.12. 18:00", "Thu 24 Dec 2026 18:00"),
        ("1 may 8:00", "Sat 1 May 2027 08:00"),
        ("29 feb", "Tue 29 Feb 2028 00:00"),
        ("3h", "Fri 18 Dec 2026 21:48"),
        ("in 3h", "Fri 18 Dec 2026 21:48"),
        ("in 3 hours", "Fri 18 Dec 2026 21:48"),
        ("+90m", "Fri 18 Dec 2026 20:18"),
        ("1h30m", "Fri 18 Dec 2026 20:18"),
        ("1 week", "Fri 25 Dec 2026 18:48"),
        ("yesterday 9:00", "Thu 17 Dec 2026 09:00"),
        ("2h ago", "Fri 18 Dec 2026 16:48"),
    ] {
        assert_eq!(parse_and_format(typed, FRIDAY, true).as_deref(), Ok(expected), "{typed}");
    }
}

#[test]
fn search_time_resolves_to_most_recent_occurrence() {
    for (typed, expected) in [
        ("now", "Fri 18 Dec 2026 18:48"),
        ("3h", "Fri 18 Dec 2026 15:48"),
        ("-1h", "Fri 18 Dec 2026 17:48"),
        ("7d", "Fri 11 Dec 2026 18:48"),
        ("in 3h", "Fri 18 Dec 2026 21:48"),
        ("18:00", "Fri 18 Dec 2026 18:00"),
        ("20:00", "Thu 17 Dec 2026 20:00"),
        ("today", "Fri 18 Dec 2026 00:00"),
        ("yesterday", "Thu 17 Dec 2026 00:00"),
        ("yesterday 22:00", "Thu 17 Dec 2026 22:00"),
        ("monday", "Mon 14 Dec 2026 00:00"),
        ("friday", "Fri 18 Dec 2026 00:00"),
        ("last friday", "Fri 11 Dec 2026 00:00"),
        ("24 dec", "Wed 24 Dec 2025 00:00"),
    ] {
        assert_eq!(parse_and_format(typed, FRIDAY, false).as_deref(), Ok(expected), "{typed}");
    }
    // In a search that may include the future, a date resolves to its nearest occurrence.
    let near = |typed: &str| read(typed, at(FRIDAY), &berlin(), Direction::Near).unwrap().to_iso();
    assert_eq!([near("24 dec"), near("1 dec")], ["2026-12-23T23:00:00Z", "2026-11-30T23:00:00Z"]);
    assert_eq!(near("7d"), "2026-12-11T17:48:00Z");
}

#[test]
fn parses_common_date_and_zone_formats() {
    for (typed, iso) in [
        ("2026-12-19 22:00", "2026-12-19T21:00:00Z"),
        ("2026-12-19T22:00", "2026-12-19T21:00:00Z"),
        ("2026-12-19t22:00:30.250", "2026-12-19T21:00:30Z"),
        ("2026-12-19", "2026-12-18T23:00:00Z"),
        ("2026/12/19 22:00", "2026-12-19T21:00:00Z"),
        ("20261219T220000", "2026-12-19T21:00:00Z"),
        ("19.12.2026 22:00", "2026-12-19T21:00:00Z"),
        ("19/12/2026 22:00", "2026-12-19T21:00:00Z"),
        ("12/19/2026 10pm", "2026-12-19T21:00:00Z"),
        ("02/02/2027", "2027-02-01T23:00:00Z"),
        ("19 Dec 2026, 22:00", "2026-12-19T21:00:00Z"),
        ("December 19, 2026 10:00 PM", "2026-12-19T21:00:00Z"),
        ("2026-12", "2026-11-30T23:00:00Z"),
        // A zone in the input overrides the user's zone.
        ("2026-12-19T22:00:00Z", "2026-12-19T22:00:00Z"),
        ("2026-12-19t22:00z", "2026-12-19T22:00:00Z"),
        ("2026-12-19 22:00 +0100", "2026-12-19T21:00:00Z"),
        ("2026-12-19T22:00:00-05:00", "2026-12-20T03:00:00Z"),
        ("2026-12-19T22:00+01:00[Europe/Berlin]", "2026-12-19T21:00:00Z"),
        ("2026-12-19T22:00[America/Port-au-Prince]", "2026-12-20T03:00:00Z"),
        ("2026-12-19 22:00 America/New_York", "2026-12-20T03:00:00Z"),
        ("tomorrow 9:00 Asia/Tokyo", "2026-12-19T00:00:00Z"),
        ("22:00 UTC", "2026-12-18T22:00:00Z"),
        ("22:00 GMT+1", "2026-12-18T21:00:00Z"),
        // The output of `date`, `date -R` and `date +%s`, and Go's default format.
        ("Sat Dec 19 21:00:00 UTC 2026", "2026-12-19T21:00:00Z"),
        ("Sat, 19 Dec 2026 22:00:00 +0100", "2026-12-19T21:00:00Z"),
        ("1797714000", "2026-12-19T21:00:00Z"),
        ("@1797714000", "2026-12-19T21:00:00Z"),
        ("1797714000000", "2026-12-19T21:00:00Z"),
        ("2026-12-19 21:00:00 +0000 UTC", "2026-12-19T21:00:00Z"),
    ] {
        let now = at(FRIDAY);
        let parsed = read(typed, now, &berlin(), Direction::Ahead(now));
        assert_eq!(parsed.map(Timestamp::to_iso).as_deref(), Ok(iso), "{typed}");
    }
}

#[test]
fn ambiguous_or_invalid_time_is_rejected_with_hint() {
    for (typed, message, hint) in [
        ("01/02/2027", "`01/02/2027` is an ambiguous date", "use 2027-02-01 or 2027-01-02"),
        ("1/2 9:00", "`1/2` is an ambiguous date", "use 1 february or 2 january"),
        ("19.12.26", "the year in `19.12.26` is ambiguous", "use a four-digit year"),
        ("9", "`9` could be a time or a duration", "use 9:00 for a time of day, or 9h for hours"),
        ("next friday", "`next friday` is an ambiguous date", "use"),
        ("friday midnight", "could mean the start or the end of that day", "24:00"),
        ("sunday 19 dec 2026", "2026-12-19 is a Saturday, not a Sunday", "only the date"),
        ("2027-02-30", "invalid date `2027-02-30`", "2027-01-05"),
        ("31 june", "invalid date `31 june`", "2027-01-05"),
        ("22:00 CET", "the time zone abbreviation CET is ambiguous", "Europe/Berlin"),
        ("22:00 Europe/Berln", "unknown time zone `europe/berln`", "Europe/Berlin"),
        ("in 2 months", "months and years vary in length", "20:00"),
        ("tonight 13:00", "is not in the evening or at night", "tomorrow 9:00"),
        ("", "invalid time", "tomorrow 9:00"),
        ("soon", "invalid time `soon`", "tomorrow 9:00"),
        ("25:00", "invalid time", "tomorrow 9:00"),
        ("13pm", "invalid time", "tomorrow 9:00"),
        ("monday tuesday", "invalid time", "tomorrow 9:00"),
        ("now 9:00", "invalid time", "tomorrow 9:00"),
        ("--until", "invalid time", "tomorrow 9:00"),
        ("é:00", "invalid time", "tomorrow 9:00"),
    ] {
        // The current day is a Wednesday, so this week's Friday is still ahead.
        let error = parse_and_format(typed, "2026-12-16T17:48:00Z", true).expect_err(typed);
        assert!(error.message.contains(message), "{typed}: {}", error.message);
        assert!(error.hint.contains(hint), "{typed}: {}", error.hint);
    }
}

#[test]
fn parser_accounts_for_skipped_and_repeated_dst_hours() {
    // The clocks go from 02:00 to 03:00 on 28 March, and from 03:00 back to 02:00 on 31 October.
    for typed in ["2027-03-28 02:30", "tomorrow 2:30", "2:30", "sunday 2:30"] {
        let error = parse_and_format(typed, "2027-03-27T11:00:00Z", true).expect_err(typed);
        let expected = format!("`{typed}` does not exist: on 2027-03-28 the clocks jump from 02:00 to 03:00");
        assert_eq!(error.message, expected);
    }
    let next = |typed: &str, now: &str| {
        let now = at(now);
        read(typed, now, &berlin(), Direction::Ahead(now)).unwrap().to_iso()
    };
    assert_eq!(next("tomorrow 9:00", "2027-03-27T11:00:00Z"), "2027-03-28T07:00:00Z");
    assert_eq!(next("24h", "2027-03-27T11:00:00Z"), "2027-03-28T11:00:00Z");
    assert_eq!(next("2027-10-31 02:30", "2027-10-30T11:00:00Z"), "2027-10-31T00:30:00Z");
    // The first 02:30 has passed, but that time repeats an hour later.
    assert_eq!(next("2:30", "2027-10-31T00:40:00Z"), "2027-10-31T01:30:00Z");
    // Where clocks go forward at midnight, the day begins an hour later.
    let santiago = TimeZone::get("America/Santiago").unwrap();
    let now = at("2026-09-05T12:00:00Z");
    let day_start = read("tomorrow", now, &santiago, Direction::Ahead(now)).unwrap();
    assert_eq!(Zone::from(santiago).format(day_start), "Sun 6 Sep 2026 01:00");
}

#[test]
fn formatted_time_can_be_parsed_back() {
    for zone in ["Europe/Berlin", "America/New_York", "Asia/Kolkata", "UTC"] {
        let zone = Zone::named(zone).unwrap();
        let parser = TimeParser::new(zone.clone(), at(FRIDAY));
        for iso in ["2027-01-05T09:30:00Z", "2027-07-31T23:00:00Z", "2026-12-18T17:48:00Z"] {
            let formatted = zone.format_with_zone(at(iso));
            assert_eq!(parser.start(&formatted).unwrap().to_iso(), iso, "{formatted}");
        }
    }
}

#[test]
fn end_time_is_interpreted_relative_to_start_time() {
    let zone = Zone::from(berlin());
    let parser = TimeParser::new(zone.clone(), at(FRIDAY));
    for (start, end, span) in [
        ("tomorrow 22:00", "2:00", "from Sat 19 Dec 2026 22:00 to Sun 20 Dec 2026 02:00 Europe/Berlin"),
        ("monday 9:00", "friday 17:00", "from Mon 21 Dec 2026 09:00 to Fri 25 Dec 2026 17:00 Europe/Berlin"),
        ("now", "4h", "from Fri 18 Dec 2026 18:48 to Fri 18 Dec 2026 22:48 Europe/Berlin"),
        ("18:48", "18:48", "from Fri 18 Dec 2026 18:48 to Sat 19 Dec 2026 18:48 Europe/Berlin"),
    ] {
        let start = parser.start(start).unwrap();
        assert_eq!(zone.format_span(start, parser.end(end, start).unwrap()), span);
    }
}

#[test]
fn parses_common_duration_formats() {
    for (typed, minutes) in [
        ("90m", 90),
        ("1h30m", 90),
        ("1h 30m", 90),
        ("1 hour and 30 minutes", 90),
        ("1.5h", 90),
        ("2 Hours", 120),
        ("15 min", 15),
        ("2d", 2880),
        ("1 week", 10_080),
        ("PT2H", 120),
        ("0s", 0),
    ] {
        assert_eq!(length(typed), Ok(Duration::from_secs(minutes * 60)), "{typed}");
    }
    for (typed, message) in [
        ("90", "missing unit: use 90m for minutes or 90h for hours"),
        ("2 months", "months and years vary in length"),
        ("-2h", "expected a duration"),
        ("12:00", "expected a duration"),
        ("", "expected a duration"),
        ("long", "expected a duration"),
    ] {
        assert!(length(typed).unwrap_err().contains(message), "{typed}");
    }
}

#[test]
fn time_of_day_parser_rejects_dates_and_time_zones() {
    for (typed, expected) in [("22:00", "22:00"), ("10pm", "22:00"), ("10 PM", "22:00"), ("7", "07:00")] {
        assert_eq!(time_of_day(typed).unwrap().strftime("%H:%M").to_string(), expected);
    }
    for typed in ["24:00", "22:00Z", "monday", "22:00 tomorrow", ""] {
        assert!(time_of_day(typed).is_err(), "{typed}");
    }
}

#[test]
fn date_range_includes_entire_last_day_unless_time_is_given() {
    let zone = Zone::from(berlin());
    let parser = TimeParser::new(zone.clone(), at(FRIDAY));
    for (typed, expected) in [
        ("dec 28..jan 3", "Mon 28 Dec 00:00, Mon 4 Jan 00:00"),
        ("Dec 28 – Jan 3", "Mon 28 Dec 00:00, Mon 4 Jan 00:00"),
        ("2026-12-28 to 2027-01-03", "Mon 28 Dec 00:00, Mon 4 Jan 00:00"),
        ("dec 14..dec 20", "Mon 14 Dec 00:00, Mon 21 Dec 00:00"),
        ("tomorrow", "Sat 19 Dec 00:00, Sun 20 Dec 00:00"),
        ("monday..wednesday", "Mon 21 Dec 00:00, Thu 24 Dec 00:00"),
        ("monday 18:00..23:00", "Mon 21 Dec 18:00, Mon 21 Dec 23:00"),
        ("monday 22:00..2:00", "Mon 21 Dec 22:00, Tue 22 Dec 02:00"),
        ("Jan 4-8", "Mon 4 Jan 00:00, Sat 9 Jan 00:00"),
        ("4-8 jan", "Mon 4 Jan 00:00, Sat 9 Jan 00:00"),
        ("mon-wed", "Mon 21 Dec 00:00, Thu 24 Dec 00:00"),
        ("2026-12-28", "Mon 28 Dec 00:00, Tue 29 Dec 00:00"),
        ("Next week", "Mon 21 Dec 00:00, Mon 28 Dec 00:00"),
        ("wed 2pm-6pm", "Wed 23 Dec 14:00, Wed 23 Dec 18:00"),
        ("wed 14:00-18:00", "Wed 23 Dec 14:00, Wed 23 Dec 18:00"),
        ("jan 8..jan 4 2028", "Fri 8 Jan 00:00, Wed 5 Jan 00:00"),
        ("..sunday", "Fri 18 Dec 18:48, Mon 21 Dec 00:00"),
    ] {
        let (start, end) = parser.range(typed).unwrap_or_else(|error| panic!("{typed}: {error:?}"));
        assert_eq!(format!("{}, {}", zone.format_short(start), zone.format_short(end)), expected, "{typed}");
    }
    for typed in ["monday 18:00", "2027-01-03..2026-12-28", "soon", "jan 8..jan 4", "Jan 8-4", "wed 2-6pm"] {
        assert!(parser.range(typed).is_err(), "{typed}");
    }
    for typed in ["tonight", "today 9:00"] {
        let error = parser.range(typed).unwrap_err().message;
        assert!(error.contains("a start time but no end"), "{error}");
    }
}

#[test]
fn reversed_range_swaps_start_and_end() {
    let parser = TimeParser::new(Zone::from(berlin()), at(FRIDAY));
    for typed in ["jan 8..jan 4", "Jan 8-4", "2027-01-08 to 2027-01-04"] {
        assert_eq!(parser.reversed_range(typed), parser.range("jan 4..jan 8").ok(), "{typed}");
    }
    for typed in ["soon", "soon..later", "monday 18:00", "wed 2-6pm"] {
        assert_eq!(parser.reversed_range(typed), None, "{typed}");
    }
}
