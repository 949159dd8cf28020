//! Lists of people.

use super::check_all;
use crate::spreadsheet::TableOptions;
use crate::spreadsheet::people::{Person, read};

#[test]
fn the_usual_columns_are_read() {
    let file = "Staff list\n\nVorname;Name;E-Mail;Mobile;Time zone;Role;Team;Desk\n\
                Ann;Sample;ann@example.org;'+49 151 2345678;Europe/Berlin;Responder;web, db;4";
    let found = read(file.as_bytes(), &TableOptions::default(), None).unwrap();
    let expected = Person {
        email: "ann@example.org".to_owned(),
        name: Some("Ann Sample".to_owned()),
        phone: Some("+491512345678".to_owned()),
        time_zone: Some("Europe/Berlin".to_owned()),
        role: Some("limited_user".to_owned()),
        job_title: None,
        teams: vec!["web".to_owned(), "db".to_owned()],
    };
    assert_eq!(found.people, [expected]);
    assert_eq!(found.notes, ["ignored columns: `Desk`"]);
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
        ("", None, "no phone"),
    ];
    check_all(cases.map(|(cell, country_code, expected)| {
        let file = format!("Email;Phone\nann@example.org;{cell}");
        let got = match read(file.as_bytes(), &TableOptions::default(), country_code) {
            Ok(found) => found.people[0].phone.clone().unwrap_or_else(|| "no phone".to_owned()),
            Err(problems) => problems.lines().join("\n"),
        };
        let passed = if expected.starts_with('+') { got == expected } else { got.contains(expected) };
        (file, got, passed)
    }));
}

#[test]
fn every_invalid_cell_is_reported() {
    let file = "Email,Name,Role\nann@example.org,Ann,\nANN@example.org,Anna,\n,Bob,SRE\ncleo,#REF!,";
    let lines = read(file.as_bytes(), &TableOptions::default(), None).unwrap_err().lines();
    let places: Vec<_> = lines.iter().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(
        places,
        ["row 3, column A", "row 4, column A", "row 4, column C", "row 5, column A", "row 5, column B"]
    );
}
