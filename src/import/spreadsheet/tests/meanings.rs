//! Tests for ambiguous cells, headers and columns.

use super::xlsx::{Cell, workbook};
use super::*;
use crate::spreadsheet::{EndDate, Hours, RowLength};

/// Checks `(file, flags, expected)` cases, where `flags` mimics the options of `pd import rota`. If `expected`
/// starts with `ops`, the output must match it exactly. Otherwise, `expected` is part of an error message, and the
/// output only has to contain it.
#[track_caller]
fn check(cases: &[(&str, &str, &str)]) {
    check_all(cases.iter().map(|(file, flags, expected)| {
        let got = read(file, &options(flags));
        let passed = if expected.starts_with("ops ") { got == *expected } else { got.contains(expected) };
        (format!("{file}\n{flags}"), got, passed)
    }));
}

fn options(flags: &str) -> Options {
    let mut options = into_ops();
    for flag in flags.split("--").skip(1) {
        let (name, value) = flag.trim().split_once(' ').unwrap();
        let pair = value.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        match (name, pair) {
            ("year", _) => options.year = value.parse().ok(),
            ("at", _) => options.handoff = crate::spreadsheet::parse_time_of_day(value),
            ("zone", _) => options.zone = Zone::named(value),
            ("per", _) => {
                options.row_length = Some(if value == "day" { RowLength::Day } else { RowLength::Week })
            }
            ("end-date", _) => options.end_date = Some(EndDate::Excluded),
            ("hours", Some((name, hours))) => options.hours.push((Some(name), Hours::parse(&hours).unwrap())),
            ("hours", None) => options.hours.push((None, Hours::parse(value).unwrap())),
            (_, pair) => options.table.renames.extend(pair),
        }
    }
    options
}

#[test]
fn day_range_is_never_mistaken_for_a_year() {
    let weeks = "ops 27-02-04 00:00 27-02-11 00:00 ann\nops 27-02-11 00:00 27-02-18 00:00 joerg";
    check(&[
        (
            "Week,Name\nFeb 4-10,Ann\nFeb 11-17,Jörg",
            "",
            "row 2, column A: `Feb 4-10` has no year; give the year of the first date with --year",
        ),
        ("Week,Name\nFeb 4-10,Ann\nFeb 11-17,Jörg", "--year 2027", weeks),
        ("Week,Name\n4-10 Feb 2027,Ann\n11-17 Feb,Jörg", "", weeks),
        ("Week (2027),Name\n4.-10.2.,Ann\n11.2.-17.2.,Jörg", "", weeks),
        ("Week,Name\nFeb 22-28,Ann", "--year 2027", "ops 27-02-22 00:00 27-03-01 00:00 ann"),
        ("Week,Name\nDec 28-3,Ann", "--year 2026", "ops 26-12-28 00:00 27-01-04 00:00 ann"),
        ("Date,Name\n\"Feb 26, 27\",Ann", "", "is not a date"),
        ("Date,Name\n4-10/1,Ann", "", "row 2, column A"),
        (
            "Week,Name\n1 Feb,Ann\n25 Jan,Jörg",
            "--year 2027",
            "row 3, column A: `25 Jan` has no year and does not follow",
        ),
    ]);
}

#[test]
fn hours_are_parsed_unless_ambiguous() {
    let night = "ops 27-01-04 18:00 27-01-05 08:00 ann";
    check(&[
        ("Date,Hours,Name\n2027-01-04,6-10pm,Ann", "", "ops 27-01-04 18:00 27-01-04 22:00 ann"),
        ("Date,Hours,Name\n2027-01-04,9-5pm,Ann", "", "ops 27-01-04 09:00 27-01-04 17:00 ann"),
        ("Date,Hours,Name\n2027-01-04,9-5,Ann", "", "row 2, column B: `9-5` could be before or after noon"),
        (
            "Date,Start,End,Name\n2027-01-04,9:00,5:00,Ann",
            "",
            "row 2, column C: `5:00` could be before or after noon",
        ),
        ("Date,Start,End,Name\n2027-01-04,6,10pm,Ann", "", "row 2, column B: `6` could be"),
        ("Date,Hours,Name\n2027-01-04,13:00-17:00,Ann\n2027-01-05,9-5,Ann", "", "`9-5` could be"),
        ("Date,Hours,Name\n2027-01-04,12h,Ann", "", "`12h` is not a range of hours"),
        ("Date,Start time,Name\n2027-01-04,18:00-08:00,Ann", "", night),
        ("Start,Name\n2027-01-04 6pm-8am,Ann", "", night),
        ("Start,Name\n2027-01-04 18:00-08:00,Ann", "", "could be a range or a time with a UTC offset"),
        ("Start,End,Name\n2027-01-04 09:00-08:00,2027-01-04 23:00-08:00,Ann", "", night),
        ("Date,Name\n2027-01-04,Ann", "--hours 18-8", night),
        ("Start,End,Hours,Name\n2027-01-04,2027-01-06,09:00-17:00,Ann", "", "add --per day"),
        (
            "Start,End,Hours,Name\n2027-01-04,2027-01-05,09:00-17:00,Ann",
            "--per day",
            "ops 27-01-04 09:00 27-01-04 17:00 ann\nops 27-01-05 09:00 27-01-05 17:00 ann",
        ),
    ]);
}

#[test]
fn note_in_column_header_is_applied_or_rejected() {
    let file = |remark: &str| format!("Start {remark},End,Name\n2027-01-04 09:00,2027-01-05 09:00,Ann");
    let tokyo = "ops 27-01-04 01:00 27-01-05 01:00 ann";
    check(&[
        (&file("(Tokyo)"), "", tokyo),
        (&file("[Tokyo time]"), "", tokyo),
        (&file("UTC"), "", "ops 27-01-04 10:00 27-01-05 10:00 ann"),
        (
            &file("(Pacific Time)"),
            "",
            "row 1, column A: `Pacific Time` is not a unique time zone; name it with --zone (did you mean America/Los_Angeles?)",
        ),
        (&file("(JST)"), "--zone Asia/Tokyo", tokyo),
        (&file("(head office)"), "", "--column 'Start (head office)=Start'"),
        (
            &file("(head office)"),
            "--column Start (head office)=Start",
            "ops 27-01-04 09:00 27-01-05 09:00 ann",
        ),
        ("Date (mm/dd/yyyy),Name\n03/04/2027,Ann", "", "ops 27-03-04 00:00 27-03-05 00:00 ann"),
        ("Week (from 9am),Name\n2027-01-04,Ann", "", "ops 27-01-04 09:00 27-01-11 09:00 ann"),
        ("Week (Mon-Fri),Name\n2027-01-04,Ann", "", "ops 27-01-04 00:00 27-01-09 00:00 ann"),
        (
            "Start,End (exclusive),Name\n2027-01-08,2027-01-11,Ann",
            "",
            "ops 27-01-08 00:00 27-01-11 00:00 ann",
        ),
        (
            "All times are UTC\nStart,End,Name\n2027-01-04 09:00,2027-01-05 09:00,Ann",
            "",
            "row 1, column A: the text mentions the time zone `UTC`",
        ),
        (
            "Date,Name\n2027-01-04,Ann\nHandover is at 9am",
            "",
            "row 3, column A: `Handover is at 9am` mentions a time",
        ),
    ]);
}

#[test]
fn midnight_added_by_spreadsheet_is_not_an_explicit_time() {
    check(&[
        ("Date,Name\n2027-01-04 00:00:00,Ann", "--at 09:00", "ops 27-01-04 09:00 27-01-05 09:00 ann"),
        (
            "Start,End,Name\n2027-01-04 00:00,2027-01-06 00:00,Ann",
            "",
            "ops 27-01-04 00:00 27-01-06 00:00 ann",
        ),
        ("Start,End,Name\n2027-01-04 00:00:00,2027-01-10 00:00:00,Ann", "", "add --end-date"),
        ("Start,End,Name\n2027-01-04,2027-01-11,Ann", "", "add --end-date"),
        (
            "Start,End,Name\n2027-01-04,2027-01-11,Ann",
            "--end-date excluded",
            "ops 27-01-04 00:00 27-01-11 00:00 ann",
        ),
    ]);
}

#[test]
fn row_is_split_into_shifts_by_weekday_or_shift_name() {
    let day_and_night = "ops 27-01-04 08:00 27-01-04 20:00 ann\nops 27-01-04 20:00 27-01-05 08:00 joerg";
    let hours = "--hours Day=8-20 --hours night=8pm-8am";
    check(&[
        (
            "Week commencing,Mon,Tue,Sun\n2027-01-04,Ann,Jörg,Ann",
            "",
            "ops 27-01-04 00:00 27-01-05 00:00 ann\nops 27-01-05 00:00 27-01-06 00:00 joerg\nops 27-01-10 00:00 27-01-11 00:00 ann",
        ),
        ("Week,Sun,Mon,Tue\n2027-01-04,Ann,Jörg,Ann", "", "later in the week than the first weekday column"),
        (
            "Week,Mon-Fri,Weekend\n2027-01-04,Ann,Jörg",
            "",
            "ops 27-01-04 00:00 27-01-09 00:00 ann\nops 27-01-09 00:00 27-01-11 00:00 joerg",
        ),
        ("Week,Day,Name\n2027-01-04,Tue,Ann", "", "ops 27-01-05 00:00 27-01-06 00:00 ann"),
        ("Date,Day,Name\n2027-01-09,Sat-Sun,Ann", "", "ops 27-01-09 00:00 27-01-11 00:00 ann"),
        (
            "Date,Shift,Name\n2027-01-04,Night,Ann",
            "",
            "row 2, column B: the hours of the shift `Night` are not known; add them with --hours",
        ),
        ("Date,Shift,Name\n2027-01-04,Day,Ann\n2027-01-04,Night,Jörg", hours, day_and_night),
        ("Date,Day,Night\n2027-01-04,Ann,Jörg", "", "the hours of the shift `Day` are not known"),
        ("Date,Day,Night\n2027-01-04,Ann,Jörg", hours, day_and_night),
        ("Date,Day (08:00-20:00),Night 8pm - 8am\n2027-01-04,Ann,Jörg", "", day_and_night),
        (
            "Date,Shift,Start,End,Name\n2027-01-04,A,08:00,20:00,Ann\n2027-01-04,B,20:00,08:00,Jörg",
            "",
            day_and_night,
        ),
        ("Date,Name\n2027-01-04,Ann\n2027-01-18,Jörg", "", "add --per day or --per week"),
    ]);
}

#[test]
fn unused_column_that_may_affect_shifts_is_rejected() {
    let file = |header: &str, value: &str| format!("Date,Name,{header}\n2027-01-04,Ann,{value}");
    let day = "ops 27-01-04 00:00 27-01-05 00:00 ann";
    check(&[
        (&file("Ticket", "4711"), "", day),
        (&file("Last updated", "2026-12-01 10:30"), "", day),
        (
            &file("Cover from", "18:00"),
            "",
            "row 1, column C: the column `Cover from` is not read, but seems to hold times",
        ),
        (&file("Last day", "2027-01-08"), "", "--column 'Last day=end'"),
        (&file("Type", "Night"), "", "seems to hold the names of shifts"),
        (&file("Region", "Asia/Tokyo"), "", "seems to hold time zones"),
        (&file("Days", "3"), "", "how long shifts last"),
        (&file("Status", "Cancelled"), "", "whether a row counts"),
        (&file("Status", "Cancelled"), "--column Status=", day),
        (&file("Swapped with", "Jörg"), "", "may replace others"),
        ("Schedule,Date,Name,Backup\nops,2027-01-04,Ann,Jörg", "", "seems to hold people"),
        ("Date,Start,End,Name\n2027-01-04,2027-01-05 09:00,17:00,Ann", "", "contradicts"),
        ("Date,Name\n2027-01-04,Jörg <ann@example.org>", "", "does not match the email address"),
    ]);
}

#[test]
fn schedule_with_implausible_dates_is_rejected() {
    check(&[
        ("Date,Name\n2010-02-04,Ann", "", "all shifts have ended, the last on Fri 5 Feb 2010"),
        ("Date,Name\n2027-02-04,TBD", "", "no upcoming shift names a person"),
        (
            "Date,Name\n2028-02-22,Ann",
            "",
            "416 days from now; correct the year, or confirm it with --year 2028",
        ),
        ("Date,Name\n2028-02-22,Ann", "--year 2028", "ops 28-02-22 00:00 28-02-23 00:00 ann"),
        (
            "Week,Name\n2027-01-04,Ann\n2026-01-11,Jörg\n2027-01-18,Ann",
            "",
            "row 3, column B: the shift is about a year before",
        ),
        ("Start,End,Name\n2027-01-04,2027-01-10,Ann\n2027-01-11,2028-01-17,Jörg", "", "lasts 372 days"),
    ]);
}

#[test]
fn workbook_with_oversized_sheet_or_crossed_out_name_is_rejected() {
    let rota = |name: Cell| {
        [vec!["Date".into(), "Name".into()], vec![Cell::Date(jiff::civil::date(2027, 1, 4)), name]]
    };
    let year = [vec![Cell::from("x"); 366]];
    let file = workbook(&[("Rota", &rota("Ann".into())), ("Leave", &year)]);
    let error = read(&file, &into_ops());
    assert!(error.starts_with("sheet `Leave` has more than") && error.contains("--sheet"), "{error}");
    let mut chosen = into_ops();
    chosen.table.sheet = Some("rota".to_owned());
    assert_eq!(read(&file, &chosen), "ops 27-01-04 00:00 27-01-05 00:00 ann");
    let crossed_out = read(workbook(&[("Rota", &rota(Cell::CrossedOut("Ann".to_owned())))]), &into_ops());
    assert!(crossed_out.starts_with("row 2, column B: `Ann` is crossed out"), "{crossed_out}");
}

#[test]
fn time_restriction_in_header_is_fully_parsed_or_rejected() {
    let weekend = "ops 27-01-09 00:00 27-01-11 00:00 ann";
    check(&[
        (
            "Week,On call (excl. weekends)\n2027-01-04,Ann",
            "",
            "`excl.` in `(excl. weekends)` is not understood",
        ),
        ("Week,On call (outside 09:00-17:00)\n2027-01-04,Ann", "", "`outside` in"),
        ("Week,ops except weekends\n2027-01-04,Ann", "", "`except` in"),
        ("Week,ops (weekends only)\n2027-01-04,Ann", "", weekend),
        ("Week,Name,Days\n2027-01-04,Ann,Sat-Sun", "", weekend),
        ("Week,ops (Sat - Sun)\n2027-01-04,Ann", "", weekend),
        ("Week,Weekend (Fri-Sat)\n2027-01-04,Ann", "", "ops 27-01-08 00:00 27-01-10 00:00 ann"),
        ("Week,ops (Mon to Wed)\n2027-01-04,Ann", "", "ops 27-01-04 00:00 27-01-07 00:00 ann"),
        ("Week,Weekend (Fri 18:00 - Mon 08:00)\n2027-01-04,Ann", "", "ops 27-01-08 18:00 27-01-11 08:00 ann"),
        (
            "Date,Weeknights (18:00-08:00)\n2027-01-08,Ann\n2027-01-09,",
            "",
            "ops 27-01-08 18:00 27-01-09 08:00 ann",
        ),
        ("Rota - weekends only\nWeek,Name\n2027-01-04,Ann", "", "may limit the shifts"),
        (
            "Week,Name\n2027-01-04,Ann\nDB team\nWeek,Name\n2027-01-11,Jörg",
            "",
            "row 3, column A: `DB team` seems to start another table",
        ),
        ("Week #,Week commencing,Name\n1,2027-01-04,Ann", "", "ops 27-01-04 00:00 27-01-11 00:00 ann"),
        ("Week,Fri 18:00 - Mon 08:00\n2027-01-04,Ann", "", "ops 27-01-08 18:00 27-01-11 08:00 ann"),
        (
            "Date,ops (09:00-17:00 America/New_York)\n2027-01-04,Ann",
            "",
            "ops 27-01-04 15:00 27-01-04 23:00 ann",
        ),
        (
            "Date,Evening (16:00-00:00),Night (00:00-08:00)\n2027-01-04,Ann,Jörg",
            "",
            "ops 27-01-04 16:00 27-01-05 00:00 ann\nops 27-01-05 00:00 27-01-05 08:00 joerg",
        ),
        ("Week ending,Name\nSun 10 Jan 2027,Ann", "", "ops 27-01-04 00:00 27-01-11 00:00 ann"),
        ("Week,Primary,Primary\n2027-01-04,Ann,Jörg", "", "several columns have the header `Primary`"),
    ]);
}

#[test]
fn typo_in_one_row_is_reported_without_affecting_other_rows() {
    check(&[
        (
            "Date,Name\n2027-01-04,Ann\n2027-01-11,Jörg\n2027-01-19,Ann\n2027-01-25,Jörg",
            "",
            "check for a mistyped date",
        ),
        ("Date,Name\nMon 4 Jan,Ann\nMon 12 Jan,Jörg", "", "row 3, column A: `Mon 12 Jan` is a Tuesday"),
        ("Week,Name\nDec 28 - Jan 3,Ann\nJan 4-10,Jörg", "", "such as --year 2026"),
        (
            "Week,ops,Database\n2027-01-04,Ann,Tom",
            "",
            "`Database` is not read, but seems to hold people who are not users",
        ),
        ("Week,ops,Out of office\n2027-01-04,Ann,Jörg", "", "may replace others or be absent"),
    ]);
}

#[test]
fn weekend_days_are_excluded_from_weekday_shifts() {
    let hours = "--hours business hours=09:00-17:00 --hours out of hours=17:00-09:00";
    check(&[
        (
            "Start,End,Business hours,Out of hours\n2027-01-08,2027-01-10,Ann,Jörg",
            hours,
            "ops 27-01-08 09:00 27-01-08 17:00 ann\nops 27-01-08 17:00 27-01-11 09:00 joerg",
        ),
        (
            "Start,End,Night (8pm-8am),Weekend\n2027-01-08,2027-01-10,Ann,Jörg",
            "--at 08:00",
            "ops 27-01-08 20:00 27-01-09 08:00 ann\nops 27-01-09 08:00 27-01-11 08:00 joerg",
        ),
        (
            "Week,Night (8pm-8am),Weekend\n2027-01-04,Ann,Jörg",
            "",
            "from Sat 9 Jan 2027 00:00 to Sat 9 Jan 2027 08:00; correct the times, set the handoff time with --at",
        ),
        (
            "Weekend,Name\n2027-01-09,Ann\n2027-01-16,Jörg",
            "",
            "ops 27-01-09 00:00 27-01-11 00:00 ann\nops 27-01-16 00:00 27-01-18 00:00 joerg",
        ),
        (
            "Date,Shift,Name\n2027-01-04,Weekday,Ann\n2027-01-09,Weekend,Jörg\n2027-01-11,Weekday,Ann",
            "",
            "--per week",
        ),
    ]);
}

#[test]
fn row_is_rejected_if_its_note_might_alter_the_shift() {
    let file = |note| format!("Week,Name,Notes\n2027-01-04,Ann,{note}");
    let shift = "ops 27-01-04 00:00 27-01-11 00:00 ann";
    check(&[
        (
            &file("swapped with Jörg"),
            "",
            "row 2, column C: the note `swapped with Jörg` may change the shift",
        ),
        (&file("handover at 14:00"), "", "ignore the column with --column 'Notes='"),
        (&file("swapped with Jörg"), "--column Notes=", shift),
        (&file("Jörg's birthday"), "", shift),
        (&file("release at 14:00"), "", shift),
    ]);
}

#[test]
fn row_with_mistyped_month_is_rejected() {
    let file = |third| format!("Week,Name\n2027-02-01,Ann\n2027-02-08,Jörg\n{third},Ann\n2027-02-22,Jörg");
    let error = "row 4, column B: the date is out of order";
    check(&[(&file("2027-01-11"), "--per week", error), (&file("2027-03-15"), "--per week", error)]);
    // A week that is appended out of order is accepted if it is adjacent to the others.
    let appended = "Week,Name\n2027-02-01,Ann\n2027-02-08,Jörg\n2027-02-15,Ann\n2027-01-25,Jörg";
    assert!(read(appended, &into_ops()).starts_with("ops 27-01-25"));
}

#[test]
fn weekday_grid_supports_one_row_per_schedule() {
    let file =
        "Week,Role,Mon,Tue,Wed,Thu,Fri\n2027-01-04,Primary,Ann,Jörg,,,\n2027-01-04,Secondary,Jörg,,Ann,,";
    let expected = [
        "Primary 27-01-04 00:00 27-01-05 00:00 ann",
        "Primary 27-01-05 00:00 27-01-06 00:00 joerg",
        "Secondary 27-01-04 00:00 27-01-05 00:00 joerg",
        "Secondary 27-01-06 00:00 27-01-07 00:00 ann",
    ];
    assert_eq!(read(file, &Options::default()), expected.join("\n"));
    assert!(read(file, &into_ops()).contains("--schedule cannot be used"));
}

#[test]
fn month_column_is_not_treated_as_schedule() {
    let mut account = account();
    account.users[0].name = "April Sample".to_owned();
    let now = Timestamp::parse("2027-01-01T12:00:00Z").unwrap();
    let file = "Month,Week,Primary\nApril,2027-04-05,Jörg";
    let problems = rota::read(file.as_bytes(), &account, &Options::default(), now).unwrap_err().lines();
    assert!(problems[0].contains("ignore it with --column 'Month='"), "{problems:?}");
}
