//! Tests for holidays and for events that only resemble holidays.

use super::*;

#[test]
fn public_holiday_applies_to_everyone_even_if_title_resembles_a_name() {
    let observance = "Observance\nTo hide observances, go to Google Calendar Settings > Holidays in Examplia";
    let cases = [
        (day("May Day"), "everyone"),
        (day("Early May Bank Holiday"), "everyone"),
        (day("Labor Day (May)"), "everyone"),
        (day("[US] Independence Day"), "everyone"),
        (day("King's Birthday"), "everyone"),
        (invited("Founders Day", "ann", &[]), "everyone"),
        (described("Guru Nanak's Birthday", "Public holiday"), "everyone"),
        (described("Valentine's Day", observance), "Observance"),
        (described("Muttertag", "Gedenktag\nAusblenden: Google Kalender > Feiertage"), "Observance"),
        (described("St Andrew's Day", "Public holiday in Scotland"), "RegionalHoliday"),
    ];
    check(&auto(), EVERYONE, &cases);
}

#[test]
fn holidays_are_recognized_only_by_title_or_feed_name() {
    let titles = ["Christmas Day", "Founders Day", "Karfreitag", "Matariki"];
    let shared_count = |publisher: &str, titles: &[&str]| {
        let feed = FeedContent {
            publisher: publisher.to_owned(),
            events: titles.iter().copied().map(day).collect(),
        };
        let decisions = decide(&feed, &auto(), &Directory::default(), &[id(0), id(1)]).events;
        decisions.iter().filter(|decision| matches!(decision, Decision::Everyone(_))).count()
    };
    assert_eq!(shared_count("Holidays in New Zealand", &titles), 4);
    assert_eq!(shared_count("NZ holidays", &titles), 3);
    assert_eq!(shared_count("Team holidays", &titles), 3);
    assert_eq!(shared_count("Company holidays", &titles), 3);
    assert_eq!(shared_count("", &titles), 3);
    assert_eq!(shared_count("Holidays", &["Yara", "Zed", "Yara Christmas", "Boxing Day"]), 1);
}

/// Holidays and observances change how the rest of a feed is interpreted, so this test tries every combination of
/// holidays, observances and personal events.
#[test]
fn personal_event_in_holiday_feed_never_applies_to_everyone() {
    let groups: [&[&str]; 6] = [
        &["Valentine's Day"],
        &["Christmas Day", "Boxing Day", "Good Friday", "Easter Monday", "New Year's Day", "Labor Day"],
        &["Company holiday"],
        &["Ann"],
        &["Annie OOO"],
        &["Yara", "Zed Stone", "Ann's Big Day"],
    ];
    let personal = groups[3..].concat();
    let users: Vec<UserId> = EVERYONE.iter().copied().map(id).collect();
    for publisher in ["", "Holidays", "Platform holidays", "Team calendar", "UK team holidays"] {
        for chosen in 0..1 << groups.len() {
            let chosen_groups = groups.iter().enumerate().filter(|(index, _)| chosen >> index & 1 == 1);
            let titles: Vec<&str> = chosen_groups.flat_map(|(_, group)| group.iter().copied()).collect();
            let events = titles.iter().copied().map(day).collect();
            let feed = FeedContent { publisher: publisher.to_owned(), events };
            let decisions = decide(&feed, &auto(), &directory(), &users).events;
            for (title, decision) in titles.iter().zip(decisions) {
                let applies_to_everyone = matches!(decision, Decision::Everyone(_));
                let is_holiday = !personal.contains(title) && *title != "Valentine's Day";
                assert_eq!(
                    applies_to_everyone, is_holiday,
                    "wrong holiday classification for {title} among {titles:?} in `{publisher}`"
                );
            }
        }
    }
}

#[test]
fn unknown_titles_are_ignored_if_holiday_feed_has_personal_events() {
    let observance = described("Halloween", "Observance");
    check(&auto(), EVERYONE, &[(observance.clone(), "Observance"), (day("Matariki"), "everyone")]);
    for (personal, expected, unknown) in
        [("Ann", "Ann Lee", "unknown Yara"), ("Annie OOO", "unknown Annie", "NotEveryones")]
    {
        let cases = [
            (observance.clone(), "Observance"),
            (day("Christmas Day"), "everyone"),
            (day(personal), expected),
            (day("Yara"), unknown),
        ];
        check(&auto(), EVERYONE, &cases);
    }
}

#[test]
fn title_ending_in_day_is_not_necessarily_a_holiday() {
    check(&auto(), EVERYONE, &[(day("Demo Day"), "NotEveryones"), (day("Release Day"), "NotEveryones")]);
    check(
        &auto(),
        EVERYONE,
        &[(day("Good Friday - Yara"), "NotEveryones"), (day("St. Patrick's Day"), "NotEveryones")],
    );
    check(&auto(), EVERYONE, &[(day("Demo Day"), "NotEveryones"), (day("Christmas Day"), "everyone")]);
}

#[test]
fn duty_on_a_holiday_is_not_time_off() {
    for (title, expected) in [
        ("Ann - out of hours", "Meeting"),
        ("Holiday coverage: Ann", "Meeting"),
        ("Ann - holiday shift", "NotMarked"),
        ("Ann Holiday Duty", "NotMarked"),
        ("Ann PTO approval", "NotMarked"),
        ("Good Friday - Ann", "NotMarked"),
        ("Bank Holiday - Ann", "NotMarked"),
        ("Ann Lee (Holiday Worked - 8 hours)", "Meeting"),
        ("Ann Lee (Overtime - 4 hours)", "Meeting"),
        ("Ann/Bob 1:1 - parental leave", "Meeting"),
        ("Ann jury duty", "Ann Lee"),
        ("Ann off sick", "Ann Lee"),
        ("Ann OOO, dentist", "Ann Lee"),
        ("Holiday Ann Lee", "Ann Lee"),
        ("OOO Ann, Bob", "Ann Lee, Bob O'Brien"),
    ] {
        check(&auto(), EVERYONE, &[(day(title), expected)]);
    }
}

#[test]
fn regional_and_personal_holidays_do_not_apply_to_everyone() {
    let at = |location: &str| CalendarEvent { location: location.to_owned(), ..day("Public holiday") };
    let cases = [
        (at("India"), "RegionalHoliday"),
        (at("London office"), "RegionalHoliday"),
        (at(""), "everyone"),
        (CalendarEvent { categories: "India".to_owned(), ..day("Independence Day") }, "RegionalHoliday"),
        (described("Bank holiday", "UK only"), "RegionalHoliday"),
        (day("Fronleichnam (regionaler Feiertag)"), "RegionalHoliday"),
        (described("Heilige Drei Könige", "Gesetzlicher Feiertag in Bayern"), "RegionalHoliday"),
        (day("New Year's Eve - office closed"), "everyone"),
        (invited("Public holiday", "hr", &["bob"]), "Bob O'Brien"),
    ];
    check(&auto(), EVERYONE, &cases);
    check(
        &CalendarFilter { include: vec!["india".to_owned()], ..auto() },
        EVERYONE,
        &[(at("India"), "everyone")],
    );

    let feed = FeedContent { publisher: "India Holidays".to_owned(), events: vec![at("India"), at("India")] };
    let decisions = decide(&feed, &auto(), &directory(), &[id(0), id(1)]).events;
    assert!(decisions.iter().all(|decision| matches!(decision, Decision::Everyone(_))));
}
