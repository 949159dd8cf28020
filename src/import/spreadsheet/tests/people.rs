//! Tests for lists of people.

use super::check_all;
use crate::spreadsheet::people::{Membership, Options, Person, read};

#[test]
fn common_user_columns_are_recognized() {
    let file = "Staff list\n\nVorname;Name;E-Mail;Mobile;Time zone;Role;Team;Desk\n\
                Ann;Sample;ann@example.org;'+49 151 2345678;Europe/Berlin;Responder;web, db;4";
    let found = read(file.as_bytes(), &Options::default()).unwrap();
    let expected = Person {
        email: "ann@example.org".to_owned(),
        name: Some("Ann Sample".to_owned()),
        phone: Some("+491512345678".to_owned()),
        time_zone: Some("Europe/Berlin".to_owned()),
        role: Some("limited_user".to_owned()),
        job_title: None,
        slack: None,
        teams: ["web", "db"].map(|team| Membership { team: team.to_owned(), role: None }).to_vec(),
    };
    assert_eq!(found.people, [expected]);
    assert_eq!(found.notes, ["ignored columns: `Desk`", "ignored rows: 1 (`Staff list`)"]);
}

#[test]
fn mangled_phone_numbers_are_rejected() {
    let cases = [
        (
            "4.9151E+11",
            Some(49),
            "row 2, column B: the spreadsheet converted this phone number to `4.9151E+11`",
        ),
        ("4,9151E+11", None, "the spreadsheet converted"),
        ("-2544", Some(1), "the spreadsheet converted"),
        ("491510000000", None, "has no country code"),
        ("491510000000", Some(49), "lost its +"),
        ("447700900102", Some(49), "lost its +"),
        ("07700 900102", None, "has no country code"),
        ("07700 900102", Some(44), "+447700900102"),
        ("(415) 555-0100", Some(1), "+14155550100"),
        ("=\"+447700900102\"", None, "+447700900102"),
        ("0044 7700 900102", None, "+447700900102"),
        ("(415) 555-0100", Some(49), "does not look like a number of country code 49"),
        ("07700 900102", Some(1), "does not look like a number of country code 1"),
        ("+49 30 1234578 / 79", None, "looks like two numbers"),
        ("+49 30 / 1234578", None, "+49301234578"),
        ("+1 415 555 267", None, "must have ten digits"),
        ("718-555-0111", Some(44), "does not look like a number of country code 44"),
        ("", None, "no phone"),
    ];
    check_all(cases.map(|(cell, country_code, expected)| {
        let file = format!("Email;Phone\nann@example.org;{cell}");
        let got = match read(file.as_bytes(), &Options { country_code, ..Options::default() }) {
            Ok(found) => found.people[0].phone.clone().unwrap_or_else(|| "no phone".to_owned()),
            Err(problems) => problems.lines().join("\n"),
        };
        let passed = if expected.starts_with('+') { got == expected } else { got.contains(expected) };
        (file, got, passed)
    }));
}

#[test]
fn country_code_option_is_rejected_if_file_lists_several_countries() {
    let file = "Email,Country,Phone\nann@example.org,UK,07700 900123\nbob@example.org,US,415-555-2671";
    let options = Options { country_code: Some(44), ..Options::default() };
    assert!(read(file.as_bytes(), &options).unwrap_err().lines()[0].contains("several countries"));
}

#[test]
fn country_code_option_is_rejected_if_time_zones_suggest_different_countries() {
    let read_with = |code, rows: &str| {
        let options = Options { country_code: Some(code), ..Options::default() };
        read(format!("Email,Phone,Time zone\n{rows}").as_bytes(), &options)
    };
    let rows = "ann@example.org,07700 900123,Europe/London\nbob@example.org,0171 2345678,Europe/Berlin";
    let problems = read_with(44, rows).unwrap_err().lines();
    assert!(problems[0].starts_with("row 3, column B: --country-code 44 may not fit"), "{problems:?}");
    assert!(read_with(44, &rows.replace("0171", "+49 171")).is_ok());
    let rows = "ann@example.org,212-555-0100,America/New_York\nbob@example.org,312-555-0100,America/Chicago";
    assert!(read_with(1, rows).is_ok());
}

#[test]
fn duplicate_phone_number_produces_a_note() {
    let file = "Email,Phone\nann@example.org,+447700900123\nbob@example.org,+44 7700 900123";
    let notes = read(file.as_bytes(), &Options::default()).unwrap().notes;
    assert_eq!(notes, ["`ann@example.org` and `bob@example.org` have the same phone number"]);
}

#[test]
fn every_invalid_cell_is_reported() {
    let file = "Email,Name,Role\nann@example.org,Ann,\nANN@example.org,Anna,\n,Bob,SRE\ncleo,#REF!,";
    let lines = read(file.as_bytes(), &Options::default()).unwrap_err().lines();
    let places: Vec<_> = lines.iter().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(
        places,
        ["row 3, column A", "row 4, column A", "row 4, column C", "row 5, column A", "row 5, column B"]
    );
}

#[test]
fn every_column_is_either_imported_or_reported() {
    let cases = [
        ("country_code,phone_number", "44,7700900123", "+447700900123"),
        ("country_code,phone_number", "+91,9123456789", "+919123456789"),
        ("country_code,phone_number", "44,+49 151 2345678", "contradicts the country code 44"),
        ("country_code,phone_number", "GB,07700 900123", "`GB` is not a calling code"),
        ("phone,sms", "+447700900123,+447700900123", "+447700900123"),
        ("phone,sms", "+447700900123,+447700900124", "`sms` means the same as `phone`"),
        ("Mobile (+44)", "07700 900123", "+447700900123"),
        ("Mobile (manager)", "+44 7700 900123", "`manager` in the header is not understood"),
        (
            "UserName,personal_mobile",
            "Ann Sample,+44 7700 900123",
            "Ann Sample\"), phone: Some(\"+447700900123",
        ),
        ("Pager", "+44 7700 900123", "seems to hold phone numbers; read it with --column 'Pager=phone'"),
        ("Slack ID", "<@U012AB3CD>", "slack: Some(\"U012AB3CD\")"),
        ("Slack", "@ann", "ignored columns: `Slack`"),
        ("Time zone", "EST", "did you mean America/New_York?"),
        ("Access", "Admin", "seems to hold roles"),
        ("Status", "Suspended", "whether a person has left"),
        ("Team", "paymnets", "row 2, column B: team `paymnets` not found; did you mean `payments`?"),
        ("Team,Team role", "payments-eu,Observer", "team: \"payments-eu\", role: Some(\"observer\")"),
    ];
    let teams = vec!["payments".to_owned(), "payments-us".to_owned()];
    let options = Options { country_code: Some(1), teams, ..Options::default() };
    check_all(cases.map(|(header, cells, expected)| {
        let file = format!("Email,{header}\nann@example.org,{cells}");
        let got = match read(file.as_bytes(), &options) {
            Ok(found) => format!("{found:?}"),
            Err(problems) => problems.lines().join("\n"),
        };
        let passed = got.contains(expected);
        (file, got, passed)
    }));
}
