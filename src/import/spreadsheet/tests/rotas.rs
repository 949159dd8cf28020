//! Tests for rotas in CSV files.

use proptest::prelude::*;

use super::*;
use crate::spreadsheet::{DateOrder, FILE_BYTES_MAX, RowLength};

const WEEKS: &str = "ops 27-01-11 00:00 27-01-18 00:00 ann\nops 27-01-18 00:00 27-01-25 00:00 joerg";

#[track_caller]
fn all_read_as(expected: &str, files: &[&str]) {
    check_all(files.iter().map(|file| {
        let got = read(file, &into_ops());
        let passed = got == expected;
        ((*file).to_owned(), got, passed)
    }));
}

#[test]
fn different_weekly_layouts_produce_the_same_shifts() {
    all_read_as(
        WEEKS,
        &[
            "Week,Name\n2027-01-11,Ann\n2027-01-18,Jörg",
            "Date,On-call\n2027-01-18,\"Müller, Jörg\"\n2027-01-11,ANN@example.org\n",
            "W/C;Who\r\n11/01/2027;Ann S.\r\n18/01/2027;J. Müller\r\n",
            "Week,Start,End,Engineer\n2,1/11/27,1/17/27,ann\n3,1/18/27,1/24/27,joerg",
            "From\tTo\tPerson\n11.01.2027\t18.01.2027\tAnn\n18.01.2027\t25.01.2027\tJörg",
            "Week,Name\n2027-01-11,Ann\n2027-01-18,Jo\u{308}rg",
            "Start|ops\n46398|Ann\n46405|Jörg",
            "shift,email\n2027-01-11,ann@example.org\n2027-01-18,joerg@example.org",
            "Week,Name\n2027-W02,Ann\n2027-W03,Jörg",
            "Week,Name\n11 Jan 2027 – 17 Jan 2027,Ann\n18 Jan 2027 – 24 Jan 2027,Jörg",
            "Week of,First name,Last name\n\"Monday, January 11th, 2027\",Ann,Sample\n18-Jan-27,Jörg,Müller",
            "Day,Name\nMon 11 Jan,Ann\nMo. 18. Januar,Jörg",
            "sep=;\nOn-call rota, Q1\n\n;\nWeek;Name;Notes\nJanuary\n2027/01/11; Ann\u{a0};\"a\nb\"\n\nWeek;Name;Notes\n20270118;Jörg\nLast updated by Sam",
            "final\t2027-01-10T23:00:00Z\t2027-01-17T23:00:00Z\tAnn Sample\nlayer A\t2027-01-10T23:00:00Z\t2027-01-17T23:00:00Z\tSam One\n\
             final\t2027-01-17T23:00:00Z\t2027-01-24T23:00:00Z\tJörg Müller\n",
        ],
    );
}

#[test]
fn equivalent_time_formats_produce_the_same_shift() {
    all_read_as(
        "ops 27-01-13 17:30 27-01-14 09:00 ann",
        &[
            "Start,End,Name\n2027-01-13 17:30,2027-01-14T09:00:00,Ann",
            "Start,End,Name\n2027-01-13T16:30:00.000Z,2027-01-14 03:00 -05:00,Ann",
            "Start (UTC),End (UTC),Name\n2027-01-13 16:30,2027-01-14 08:00,Ann",
            "Start,End,Time zone,Name\n1/13/2027 11:30 AM,1/14/2027 3am,America/New_York,Ann",
            "Start;End;Name\n46400,72917;46401,375;Ann",
            "Date,Start,End,Name\n13 Jan 2027,5.30pm,9am,Ann",
            "Date,From,To,Name\n2027-01-13 00:00:00,1730,0.375,Ann",
            "Datum;Uhrzeit;Name\n13.01.2027;17:30-09:00;Ann",
            "Start date,Start time,End date,End time,Name\n13/01/2027,17:30,14/01/2027,09:00,Ann",
        ],
    );
}

#[test]
fn all_encodings_produce_the_same_shifts() {
    let text = "Week;Name\r\n2027-01-11;Ann\r\n2027-01-18;Jörg Müller\r\n";
    let marked = format!("\u{feff}{text}");
    for bytes in [
        marked.clone().into_bytes(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        text.chars().map(|letter| u8::try_from(letter).unwrap()).collect(),
        text.replace("\r\n", "\r").into_bytes(),
    ] {
        assert_eq!(read(&bytes, &into_ops()), WEEKS, "{bytes:?}");
    }
}

#[test]
fn handoff_stays_at_same_local_time_across_dst() {
    let file = "Date,Day,Primary,Secondary,Ticket\n2026-12-01,Tue,Left Long Ago,,\n2027-03-27,Sat,Ann,Jörg,X-1\n2027-03-28,Sun,Jörg,-,";
    let mut options = Options { handoff: Some(9 * 3600), ..Options::default() };
    options.table.renames.push(("primary".to_owned(), "ops".to_owned()));
    assert_eq!(
        read(file, &options),
        "ops 27-03-27 09:00 27-03-28 09:00 ann\nops 27-03-28 09:00 27-03-29 09:00 joerg\n\
         Secondary 27-03-27 09:00 27-03-28 09:00 joerg\n1 ended"
    );
}

#[test]
fn column_renames_are_not_chained() {
    let mut options = Options::default();
    options.table.renames =
        [("a", "b"), ("b", "a")].map(|(from, to)| (from.to_owned(), to.to_owned())).to_vec();
    assert_eq!(
        read("Date,a,b\n2027-01-04,Ann,Jörg", &options),
        "b 27-01-04 00:00 27-01-05 00:00 ann\na 27-01-04 00:00 27-01-05 00:00 joerg"
    );
}

#[test]
fn ambiguous_date_order_is_resolved_by_weekday_or_option() {
    let april = "ops 27-04-03 00:00 27-04-04 00:00 ann";
    assert_eq!(read("Day,Date,Name\nSat,03/04/2027,Ann", &into_ops()), april);
    let options =
        Options { date_order: Some(DateOrder::DayFirst), row_length: Some(RowLength::Day), ..into_ops() };
    assert_eq!(read("Start,Name\n03/04/2027,Ann", &options), april);
}

#[test]
fn each_rejection_reports_location_and_cause() {
    let cases = [
        (
            "Date,Name\n\n03/04/2027,Ann",
            "row 3, column A: `03/04/2027` could be 4 March 2027 or 3 April 2027; add --date-order",
        ),
        ("Date,Name\n27-01-29,Ann", "could be 29 January 2027 or 27 January 2029"),
        (
            "Date,Name\n13/01/2027,Ann\n14/01/2027,Ann\n01/15/2027,Ann",
            "row 4, column A: `01/15/2027` is not a valid date as day/month/year",
        ),
        (
            "Date,Name\n46478,Ann\n13/01/2027,Ann",
            "row 3, column A: `13/01/2027` is text while other dates are date cells",
        ),
        ("Date,Name\n4-Jan,Ann", "row 2, column A: `4-Jan` has no year"),
        ("Date,Name\nTue 2027-01-04,Ann", "is a Monday, not the weekday given"),
        ("Date,Name\n2027-02-30,Ann", "row 2, column A: `2027-02-30` is not a date"),
        ("Date,Name\n,Ann", "row 2, column A: the row has no start date"),
        ("Date,Name\n2027-01-04,Sam", "row 2, column B: `Sam` could be sam1@example.org or sam2@example.org"),
        ("Date,Name\n2027-01-04,Anne Sample", "did you mean Ann Sample"),
        ("Date,Name\n2027-01-04,Ann / Jörg", "names several people"),
        (
            "Date,Name\n2027-01-04,Ann\n2027-01-04,Jörg",
            "row 3, column B: Jörg Müller's shift overlaps Ann Sample's (row 2, column B)",
        ),
        ("Date,Name\n2027-01-04,Müller, Jörg", "row 2, column C: the row has more cells than the header"),
        (
            "Date,Name,Notes\n2027-01-04,Ann,\"oops\n2027-01-05,Ann,",
            "row 2, column C: a quote is never closed",
        ),
        ("Start,End,Name\n2027-01-05,2027-01-03,Ann", "does not end after it starts"),
        ("Start,End,Name\n2027-01-05,,Ann", "row 2, column B: the row has no end"),
        ("Start,End,Name\n2027-01-05 09:00 CST,2027-01-06 09:00,Ann", "row 2, column A"),
        ("Start (PST),Name\n2027-01-05,Ann", "`PST` is not a unique time zone"),
        ("Date,Primary,Backup\n2027-01-05,Ann,Jörg", "the file has several schedules"),
        ("Name,Mon,Tue\nAnn,x,", "no header row found"),
        ("Date,Name\n", "the file has no shifts"),
    ];
    check_all(cases.map(|(file, expected)| {
        let got = read(file, &into_ops());
        let passed = got.contains(expected);
        (file.to_owned(), got, passed)
    }));
}

#[test]
fn all_problems_are_reported_up_to_a_limit() {
    let rows: String = (0..50).map(|number| format!("2027-01-04,Stranger {number}\n")).collect();
    let report = read(format!("Date,Name\nsoon,Ann\n{rows}"), &into_ops());
    assert_eq!(report.lines().count(), 21, "{report}");
    assert!(report.starts_with("row 2, column A") && report.ends_with("and 31 more"), "{report}");
}

#[test]
fn oversized_files_are_rejected() {
    assert!(read(vec![b'x'; FILE_BYTES_MAX + 1], &into_ops()).contains("larger than 32 MiB"));
    assert!(read(format!("Date,Name{}", ",x".repeat(300)), &into_ops()).contains("256 columns"));
}

proptest! {
    /// In every date format, the file is either read correctly or rejected.
    #[test]
    fn dates_are_never_misread(
        first_day in 0..700_i32,
        days in 1..20_i32,
        spelling in prop::sample::select(vec![
            "%d/%m/%Y", "%m/%d/%Y", "%-d/%-m/%y", "%-m/%-d/%y", "%d.%m.%y", "%y-%m-%d", "%y/%m/%d", "%m-%d-%Y",
            "%a %d/%m/%Y", "%d-%b-%y", "%b %-d %Y", "%A %-d %B %Y", "%Y%m%d",
        ]),
    ) {
        let file = |spelling: &str| {
            let dates = (first_day..first_day + days).map(|day| jiff::civil::date(2027, 1, 2) + jiff::Span::new().days(day));
            dates.fold("Date,Name\n".to_owned(), |file, date| format!("{file}{},Ann\n", date.strftime(spelling)))
        };
        let got = read(file(spelling), &into_ops());
        prop_assert!(got == read(file("%F"), &into_ops()) || got.contains("add --date-order"), "{}", got);
    }

    #[test]
    fn arbitrary_cells_do_not_panic(start in "[0-9a-zäé:./ +–-]{0,24}", end in "[0-9apmt:./ +-]{0,12}") {
        let report = read(format!("Start,End,Name\n{start},{end},Ann"), &into_ops());
        prop_assert!(!report.is_empty());
    }
}

#[test]
fn row_with_mismatched_email_or_mistyped_year_is_rejected() {
    let mismatch =
        read("Date,Name,Email\n2027-01-11,Jörg,ann@example.org\n2027-01-12,Ann,ann@example.org", &into_ops());
    assert_eq!(
        mismatch,
        "row 2, column B: `Jörg` does not match the email address ann@example.org; correct one of them"
    );
    let year = read(
        "Start,End,Name\n2027-01-11 09:00,2027-01-12 09:00,Ann\n2029-01-12 09:00,2029-01-13 09:00,Jörg",
        &into_ops(),
    );
    assert!(year.starts_with("row 3") && year.contains("correct the year"), "{year}");
}
