//! Seeded fuzzing of the parsers that read untrusted input. They must not panic on any input.

use proptest::prelude::*;

/// Generates random sequences of `fragments`, with some arbitrary text between them.
fn text_from(fragments: &'static [&'static str]) -> impl Strategy<Value = String> {
    let piece = prop_oneof![9 => prop::sample::select(fragments).prop_map(str::to_owned), 1 => "\\PC{0,4}"];
    prop::collection::vec(piece, 0..60).prop_map(|pieces| pieces.concat())
}

mod calendars {
    use pd_base::time::Timestamp;
    use pd_base::zone::Zone;

    use super::*;

    const FRAGMENTS: &[&str] = &[
        "\nBEGIN:VCALENDAR",
        "\nBEGIN:VEVENT",
        "\nBEGIN:VTIMEZONE\nTZID:z",
        "\nBEGIN:STANDARD",
        "\nEND:VEVENT",
        "\nEND:STANDARD",
        "\nEND:VTIMEZONE",
        "\nDTSTART:20260310T090000",
        "\nDTSTART;TZID=z:20260310T090000",
        "\nDTSTART;VALUE=DATE:99991231",
        "\nDTSTART:00000101",
        "\nDTEND:20260311",
        "\nDURATION:P1D",
        "\nDURATION:P99999999999W",
        "\nDURATION:-PT1H",
        "\nRRULE:FREQ=DAILY",
        "\nRRULE:FREQ=YEARLY",
        "\nRRULE:FREQ=MONTHLY",
        ";INTERVAL=0",
        ";INTERVAL=4294967295",
        ";COUNT=99999999",
        ";BYDAY=-53SU",
        ";BYSETPOS=-366",
        ";BYMONTHDAY=-31",
        ";BYMONTH=2",
        ";UNTIL=99999999",
        "\nEXDATE:20260311,",
        "\nRDATE:20260312/PT1H",
        "\nRECURRENCE-ID:20260310T090000",
        "\nUID:1",
        "\nTZOFFSETFROM:+9999",
        "\nTZOFFSETTO:-0100",
        "\n ",
        "\r",
        "\"",
        ":",
    ];

    proptest! {
        #[test]
        fn arbitrary_ical_file_never_yields_an_empty_time_span(text in text_from(FRAGMENTS)) {
            let zone = Zone::named_or_utc("Pacific/Apia");
            let now = Timestamp::from_millis(1_772_323_200_000);
            if let Ok(file) = pd_ical::read(&format!("BEGIN:VCALENDAR\nBEGIN:VEVENT{text}"), &zone, now) {
                prop_assert!(file.spans(&zone).iter().all(|span| span.start < span.end));
            }
        }
    }
}

mod forms {
    use super::*;
    use crate::rest::query::Query;

    const FRAGMENTS: &[&str] = &[
        "&",
        "=",
        "&n=",
        "&n[]=",
        "&n%5B0%5D=",
        "&limit=",
        "&offset=",
        "&since=",
        "&time_zone=",
        "Asia/Tokyo",
        "9999-12-31",
        "-009999-01-01",
        "T23:59",
        "+",
        "%",
        "%FF",
        "%00",
        "18446744073709551616",
        "1",
        ",",
    ];

    proptest! {
        #[test]
        fn arbitrary_query_string_yields_values_or_a_short_error(text in text_from(FRAGMENTS)) {
            let form = Query::parse(&text);
            let errors = [form.page().err(), form.time("since").err(), form.parse_all::<u64>("n", "a number").err()];
            for error in errors.into_iter().flatten() {
                prop_assert!(error.is_invalid() && error.text().chars().count() <= 1_000);
            }
        }
    }
}
