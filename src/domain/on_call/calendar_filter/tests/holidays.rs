//! Holidays, and the events that only resemble them.

use super::*;

#[test]
fn public_holidays_apply_to_everyone_even_if_they_resemble_a_name() {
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
fn a_holiday_is_everyones_only_if_its_title_or_its_feed_shows_it() {
    let titles = ["Christmas Day", "Founders Day", "Karfreitag", "Matariki"];
    let everyones = |publisher: &str, titles: &[&str]| {
        let feed = FeedContent {
            publisher: publisher.to_owned(),
            events: titles.iter().copied().map(day).collect(),
        };
        let decisions = decide(&feed, &auto(), &Directory::default(), &[id(0), id(1)]).events;
        decisions.iter().filter(|decision| matches!(decision, Decision::Everyone(_))).count()
    };
    assert_eq!(everyones("Holidays in New Zealand", &titles), 4);
    assert_eq!(everyones("NZ holidays", &titles), 3);
    assert_eq!(everyones("Team holidays", &titles), 3);
    assert_eq!(everyones("Company holidays", &titles), 3);
    assert_eq!(everyones("", &titles), 3);
    assert_eq!(everyones("Holidays", &["Yara", "Zed", "Yara Christmas", "Boxing Day"]), 1);
}

/// Holidays and observances change how the rest of a feed is read, so every combination of them is tried.
#[test]
fn holidays_in_a_team_calendar_do_not_make_personal_events_apply_to_everyone() {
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
                let is_everyones = matches!(decision, Decision::Everyone(_));
                let is_holiday = !personal.contains(title) && *title != "Valentine's Day";
                assert_eq!(is_everyones, is_holiday, "{title} among {titles:?} in `{publisher}`");
            }
        }
    }
}

#[test]
fn a_holiday_feed_with_personal_events_is_not_trusted_with_unknown_titles() {
    let observance = described("Halloween", "Observance");
    check(&auto(), EVERYONE, &[(observance.clone(), "Observance"), (day("Matariki"), "everyone")]);
    for (personal, whose, unknown) in
        [("Ann", "Ann Lee", "unknown Yara"), ("Annie OOO", "unknown Annie", "NotEveryones")]
    {
        let cases = [
            (observance.clone(), "Observance"),
            (day("Christmas Day"), "everyone"),
            (day(personal), whose),
            (day("Yara"), unknown),
        ];
        check(&auto(), EVERYONE, &cases);
    }
}

#[test]
fn a_title_that_ends_with_day_is_not_enough_for_a_holiday() {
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
fn a_holiday_of_one_site_or_person_is_not_everyones() {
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
