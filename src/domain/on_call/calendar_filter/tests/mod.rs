//! Tests with event titles and properties in the formats that HR tools, Outlook and Google publish.
#![allow(clippy::unwrap_used, reason = "tests")]

mod holidays;

use super::*;

const PEOPLE: [(&str, &str); 7] = [
    ("Ann Lee", "ann@example.org"),
    ("Bob O'Brien", "bob@example.org"),
    ("José Núñez", "jose@example.org"),
    ("Sam Hill", "sam.hill@example.org"),
    ("Sam Park", "sam.park@example.org"),
    ("May", "may@example.org"),
    ("cleo", "cleo.fox@example.org"),
];
const EVERYONE: &[usize] = &[0, 1, 2, 3, 4, 5, 6];
const ANN: &[usize] = &[0];

fn id(index: usize) -> UserId {
    format!("PUSER0{index}").parse().unwrap()
}

fn directory() -> Directory {
    let mut directory = Directory::default();
    for (index, (name, email)) in PEOPLE.iter().enumerate() {
        directory.add(id(index), name, email);
    }
    directory
}

fn day(title: &str) -> CalendarEvent {
    CalendarEvent { title: title.to_owned(), length: EventLength::Days, ..CalendarEvent::default() }
}

fn hour(title: &str) -> CalendarEvent {
    CalendarEvent { length: EventLength::Hours, ..day(title) }
}

fn shown(show_as: ShowAs, event: CalendarEvent) -> CalendarEvent {
    CalendarEvent { show_as, ..event }
}

fn described(title: &str, description: &str) -> CalendarEvent {
    CalendarEvent { description: description.to_owned(), ..day(title) }
}

fn invited(title: &str, organizer: &str, attendees: &[&str]) -> CalendarEvent {
    let email = |name: &str| format!("{name}@example.org");
    let attendees = attendees.iter().map(|name| email(name)).collect();
    CalendarEvent { organizer: Some(email(organizer)), attendees, ..day(title) }
}

/// Processes the events as one feed. Each case gives the expected result for its event: either the absent users, or
/// the reason why the event is ignored.
#[track_caller]
fn check(filter: &CalendarFilter, users: &[usize], cases: &[(CalendarEvent, &str)]) {
    let events = cases.iter().map(|(event, _)| event.clone()).collect();
    let users: Vec<UserId> = users.iter().copied().map(id).collect();
    let decisions = decide(&FeedContent { publisher: String::new(), events }, filter, &directory(), &users);
    let names = |users: &[UserId]| {
        let named = (0..PEOPLE.len()).filter(|index| users.contains(&id(*index)));
        named.map(|index| PEOPLE[index].0).collect::<Vec<_>>().join(", ")
    };
    let mut mismatches = Vec::new();
    for ((event, expected), decision) in cases.iter().zip(decisions.events) {
        let actual = match decision {
            Decision::Everyone(_) => "everyone".to_owned(),
            Decision::Users(_, users) => names(&users),
            Decision::Ignored(IgnoreReason::UnknownName(name)) => format!("unknown {name}"),
            Decision::Ignored(IgnoreReason::AmbiguousName(_, users)) => format!("one of {}", names(&users)),
            Decision::Ignored(IgnoreReason::OtherUsers(users)) => format!("unlisted {}", names(&users)),
            Decision::Ignored(reason) => format!("{reason:?}"),
        };
        if actual != *expected {
            mismatches.push(format!("{}: {actual}, expected {expected}", event.title));
        }
    }
    assert!(mismatches.is_empty(), "{mismatches:#?}");
}

fn auto() -> CalendarFilter {
    CalendarFilter::default()
}

#[test]
fn company_feed_applies_each_event_to_the_person_it_names() {
    let cases = [
        (day("Ann Lee (Time off - 3 days)"), "Ann Lee"),
        (hour("Ann Lee (Doctor - 4 hours)"), "Ann Lee"),
        (day("Bob O’Brien (Vacation - 0.5 days)"), "Bob O'Brien"),
        (day("Ann Lee (Work From Home - 1 day)"), "WorkingElsewhere"),
        (day("Ann Lee (Birthday Leave - 1 day)"), "Ann Lee"),
        (day("Ann Lee - Birthday"), "Celebration"),
        (day("Company Holiday - Thanksgiving"), "everyone"),
        (day("[Paid vacation] Jose Nunez"), "José Núñez"),
        (day("[Sick days] Cleo Fox ½ first day"), "cleo"),
        (day("[Overtime Compensation] Ann Lee"), "Ann Lee"),
        (day("[Home office] Ann Lee"), "WorkingElsewhere"),
        (day("[Probation period end] Ann Lee"), "Meeting"),
        (day("[Public holiday Germany] Unity Day"), "RegionalHoliday"),
        (day("Vacation: Lee, Ann"), "Ann Lee"),
        (day("Ann's vacation"), "Ann Lee"),
        (day("Ann & Bob OOO"), "Ann Lee, Bob O'Brien"),
        (day("Ann OOO (Bob covers)"), "Ann Lee"),
        (day("Ann on vacation with Bob"), "Ann Lee"),
        (day("Ann Lee"), "Ann Lee"),
        (day("Sam OOO"), "one of Sam Hill, Sam Park"),
        (day("Zed Stone (Vacation - 2 days)"), "unknown Zed Stone"),
        (day("Mary Ann Lee (Vacation - 2 days)"), "unknown Mary Ann Lee"),
        (day("Ann Stone - Vacation"), "unknown Ann Stone"),
        (day("Vacation"), "NoName"),
    ];
    check(&auto(), EVERYONE, &cases);
}

#[test]
fn single_user_calendar_ignores_colleagues_in_company_feed() {
    let cases = [
        (day("Ann Lee (Vacation - 3 days)"), "Ann Lee"),
        (day("Bob O'Brien (Vacation - 3 days)"), "unlisted Bob O'Brien"),
        (day("[Vacation] Zed Stone"), "unknown Zed Stone"),
        (day("Zed Stone"), "unknown Zed Stone"),
    ];
    check(&auto(), ANN, &cases);
    check(&auto(), ANN, &[(day("Zed Stone (Vacation - 2 days)"), "unknown Zed Stone")]);
    let team = [("Ann Lee", "Ann Lee"), ("Zed Stone", "unknown Zed Stone")];
    check(&auto(), ANN, &team.map(|(title, expected)| (shown(ShowAs::OutOfOffice, day(title)), expected)));
    check(&auto(), EVERYONE, &[(day("Zed Stone: Vacation"), "unknown Zed Stone")]);
}

#[test]
fn leave_calendar_ignores_unapproved_requests_and_work_events() {
    let cases = [
        (day("Ann Lee (Vacation - 3 days)"), "Ann Lee"),
        (day("Ann Lee - Vacation request (approved)"), "Ann Lee"),
        (day("Ann Lee - Vacation (denied)"), "Canceled"),
        (day("Ann Lee: Urlaub (abgelehnt)"), "Canceled"),
        (day("Ann Lee - Vacation (pending)"), "Tentative"),
        (day("Ann vacation?"), "Tentative"),
        (day("Ann frei"), "Ann Lee"),
        (day("Ann – Skiurlaub"), "Ann Lee"),
        (day("Ann Lee Rufbereitschaft"), "Meeting"),
        (day("Ann Lee back from vacation"), "Meeting"),
        (day("Covering for Ann Lee's vacation"), "Meeting"),
        (day("Ann Lee (Office)"), "WorkingElsewhere"),
        (day("Ann Lee: Customer visit"), "NotMarked"),
    ];
    check(&auto(), EVERYONE, &cases);
    check(&auto(), ANN, &[(invited("Vacation", "zed", &["ann", "bob"]), "unknown zed@example.org")]);
}

#[test]
fn email_addresses_identify_the_absent_person() {
    let cases = [
        (invited("Vacation", "hr", &["BOB"]), "Bob O'Brien"),
        (invited("Vacation", "ann", &["bob", "jose"]), "Ann Lee"),
        (invited("Sam OOO", "sam.park", &[]), "Sam Park"),
        (invited("Annie Lee (Vacation)", "hr", &["ann"]), "Ann Lee"),
        (invited("Zed Stone (Vacation)", "ann", &[]), "unknown Zed Stone"),
        (invited("Vacation", "ann", &["bob"]), "one of Ann Lee, Bob O'Brien"),
        (invited("Vacation", "hr", &["zed"]), "unknown zed@example.org"),
    ];
    check(&auto(), EVERYONE, &cases);
}

#[test]
fn only_explicit_time_off_counts_in_personal_calendar() {
    let tentative = CalendarEvent { status: EventStatus::Tentative, ..day("Vacation") };
    let canceled = CalendarEvent { status: EventStatus::Canceled, ..day("Vacation") };
    let cases = [
        (shown(ShowAs::Busy, hour("Busy")), "Meeting"),
        (shown(ShowAs::Busy, day("Busy")), "Meeting"),
        (shown(ShowAs::Busy, hour("Vacation policy")), "Meeting"),
        (shown(ShowAs::Busy, day("Release 2.0")), "NotMarked"),
        (shown(ShowAs::OutOfOffice, hour("Away")), "Ann Lee"),
        (shown(ShowAs::OutOfOffice, day("New York")), "Ann Lee"),
        (shown(ShowAs::OutOfOffice, day("WFH")), "WorkingElsewhere"),
        (shown(ShowAs::WorkingElsewhere, day("Lisbon")), "WorkingElsewhere"),
        (shown(ShowAs::Free, day("Vacation")), "Free"),
        (described("Dentist", "This is an out-of-office event, which can only be edited"), "Ann Lee"),
        (hour("Out of office"), "Ann Lee"),
        (day("Summer vacation in Spain"), "Ann Lee"),
        (day("Zed OOO"), "unknown Zed"),
        (day("Bob OOO"), "unlisted Bob O'Brien"),
        (hour("Leave for the airport"), "Meeting"),
        (hour("Holiday lunch"), "Meeting"),
        (day("Project kick-off"), "Meeting"),
        (day("Home"), "WorkingElsewhere"),
        (tentative, "Tentative"),
        (canceled, "Canceled"),
    ];
    check(&auto(), ANN, &cases);
}

#[test]
fn explicit_filters_override_automatic_classification() {
    let terms = |term: &str| vec![term.to_owned()];
    let filter = CalendarFilter {
        include: terms("scotland"),
        exclude: terms("SICK"),
        aliases: BTreeMap::from([("sam".to_owned(), id(4)), ("Annie Lee".to_owned(), id(0))]),
        ..auto()
    };
    let cases = [
        (described("St Andrew's Day", "Public holiday in Scotland"), "everyone"),
        (day("[Sick days] Ann Lee"), "Excluded"),
        (day("Sam OOO"), "Sam Park"),
        (day("Annie Lee (Vacation - 1 day)"), "Ann Lee"),
    ];
    check(&filter, EVERYONE, &cases);
    let only = CalendarFilter { only: terms("🌴"), ..auto() };
    check(&only, ANN, &[(hour("🌴"), "everyone"), (day("Vacation"), "NotIncluded")]);
    let cases = [(hour("Standup"), "everyone"), (day("Ann Lee (Vacation - 1 day)"), "everyone")];
    check(&CalendarFilter::unfiltered(), EVERYONE, &cases);
    let named = CalendarFilter { people: PeopleMode::Named, ..auto() };
    check(&named, ANN, &[(day("Vacation"), "NoName")]);
}

#[test]
fn personal_leave_never_takes_everyone_off_call() {
    for cases in [
        &[("Ann - AL", "Ann Lee"), ("Yara - AL", "unknown Yara")][..],
        &[("Annie OOO", "unknown Annie")],
        &[("Ann AL", "Ann Lee")],
        &[("Ann (A/L)", "Ann Lee")],
        &[("Zed Unknown - Holiday", "unknown Zed Unknown")],
        &[("Yara - Study", "unknown Yara"), ("Zed - Study", "unknown Zed")],
        &[("Ann - Public holiday", "Ann Lee")],
        &[("Yara - Vacation", "unknown Yara"), ("Yara - Bank holiday", "unknown Yara")],
    ] {
        let cases: Vec<_> = cases.iter().map(|(title, expected)| (day(title), *expected)).collect();
        check(&auto(), EVERYONE, &cases);
        check(&auto(), ANN, &cases);
    }
    for (title, expected) in [
        ("Vacation", "NoName"),
        ("Holiday", "NoName"),
        ("Yara", "NotEveryones"),
        ("Yara Half Day", "NotEveryones"),
    ] {
        check(&auto(), EVERYONE, &[(day(title), expected)]);
        check(&CalendarFilter { all_users: true, ..auto() }, ANN, &[(day(title), expected)]);
    }
    let all_events = CalendarFilter { events: EventMode::All, ..auto() };
    check(&all_events, EVERYONE, &[(hour("Yara dentist"), "NotEveryones")]);
}

#[test]
fn event_naming_someone_else_does_not_apply_to_calendar_owner() {
    let cases =
        [(day("Ann"), "Ann Lee"), (day("Yara"), "unknown Yara"), (day("Zed Stone"), "unknown Zed Stone")];
    check(&auto(), ANN, &cases);
}

#[test]
fn user_mentioned_in_passing_stays_on_call() {
    for (event, expected) in [
        (day("Ann covers Bob's vacation"), "Meeting"),
        (day("Ann for Bob (holiday)"), "Meeting"),
        (day("Ann's last day before PTO"), "Meeting"),
        (day("Holiday cover: Bob"), "Meeting"),
        (day("Sick leave: Zed (manager: Ann Lee)"), "unknown Zed"),
        (day("Sick leave: Zed (Ann Lee)"), "unknown Zed"),
        (day("Zed OOO, approved by Ann Lee"), "unknown Zed"),
        (day("Urlaub Zed"), "unknown Zed"),
        (invited("OOO: Zed", "ann", &[]), "unknown Zed"),
        (invited("Out of office", "zed", &["ann"]), "unknown zed@example.org"),
        (invited("Sick: Carl", "hr", &["ann"]), "unknown Carl"),
        (day("Ann's manager OOO"), "Meeting"),
        (day("Carl Jones - Public Holiday"), "unknown Carl Jones"),
        (day("[Public holiday] Carl Jones"), "unknown Carl Jones"),
        (day("Bank holiday (Priya)"), "unknown Priya"),
        (day("Diwali (India office)"), "RegionalHoliday"),
        (day("Heilige Drei Könige (BW, BY, ST)"), "RegionalHoliday"),
        (day("Groundhog Day"), "Observance"),
        (day("Ann Lee - Personal Day"), "Ann Lee"),
        (day("Ann OOO - bank holiday"), "Ann Lee"),
        (day("Dave PTO (public holiday)"), "unknown Dave"),
        (day("Dave bank holiday"), "unknown Dave"),
        (day("Bob working bank holiday"), "Meeting"),
        (day("Spring bank holiday"), "everyone"),
        (day("Vacation for Ann"), "Ann Lee"),
        (day("Medical leave: Ann Lee"), "Ann Lee"),
        (day("Company holiday party"), "Meeting"),
        (day("Company Holiday - India"), "RegionalHoliday"),
        (day("Berlin office closed"), "RegionalHoliday"),
        (day("Company Holiday - Australia Day"), "everyone"),
    ] {
        check(&auto(), EVERYONE, &[(event.clone(), expected)]);
        check(&auto(), ANN, &[(event, expected)]);
    }
    check(&auto(), EVERYONE, &[(day("Ann Lee - Vacation"), "Ann Lee"), (day("Christmas Day"), "everyone")]);
}

#[test]
fn calendar_owner_stays_on_call_when_a_colleague_is_on_leave() {
    for (event, expected) in [
        (day("Zed OOO"), "unknown Zed"),
        (invited("Zed in Spain", "zed", &["ann"]), "unknown zed@example.org"),
        (day("Bob in Lisbon"), "unlisted Bob O'Brien"),
        (invited("Zed Stone - Vacation", "zed", &[]), "unknown Zed Stone"),
        (invited("Vacation", "zed", &[]), "unknown zed@example.org"),
        (invited("Vacation", "bob", &[]), "unlisted Bob O'Brien"),
        (invited("Vacation", "ann", &["zed"]), "Ann Lee"),
        (invited("Customer visit", "zed", &["ann", "bob"]), "Ann Lee"),
        (day("OOO dentist"), "Ann Lee"),
    ] {
        check(&auto(), ANN, &[(shown(ShowAs::OutOfOffice, event), expected)]);
    }
}

#[test]
fn mentioning_leave_or_a_closure_does_not_make_an_event_time_off() {
    for title in ["Vacation requests due", "PTO blackout", "Urlaub buchen", "Leave for airport"] {
        check(&auto(), EVERYONE, &[(invited(title, "ann", &[]), "NotMarked")]);
        check(&auto(), ANN, &[(day(title), "NotMarked")]);
    }
    for title in ["Office closed due to snow", "Office closed for renovation", "Office closed - power outage"]
    {
        check(&auto(), ANN, &[(day(title), "NotEveryones")]);
        check(&auto(), EVERYONE, &[(day(title), "NotEveryones")]);
    }
    check(&auto(), EVERYONE, &[(day("Office closed for Christmas"), "everyone")]);
    check(&auto(), ANN, &[(day("Sick - flu"), "Ann Lee"), (day("Off work today"), "Ann Lee")]);
    let included = CalendarFilter { include: vec!["dentist".to_owned()], ..auto() };
    check(&included, ANN, &[(day("OOO dentist"), "Ann Lee")]);
}

#[test]
fn ambiguous_leave_is_not_assigned_to_organizer_or_similarly_named_user() {
    for (event, expected) in [
        (invited("PTO (zed)", "ann", &[]), "NotMarked"),
        (invited("Parental leave", "ann", &["zed"]), "unknown zed@example.org"),
        (invited("Ann OOO", "ann.kowalski", &[]), "unknown ann.kowalski@example.org"),
        (invited("Ann OOO", "ann.lee", &[]), "Ann Lee"),
        (invited("Ann OOO", "zed", &[]), "Ann Lee"),
        (day("May, Zed OOO"), "unknown May Zed"),
        (day("May, Bob (Vacation - 1 day)"), "unknown May Bob"),
    ] {
        check(&auto(), EVERYONE, &[(event, expected)]);
    }
}

#[test]
fn date_in_a_title_is_not_treated_as_a_name() {
    for title in ["OOO May 3-7", "OOO 30/4 - 4 May", "Vacation Feb 1-5", "OOO Mon-Fri", "PTO (Thu-Fri)"] {
        check(&auto(), EVERYONE, &[(invited(title, "ann", &[]), "Ann Lee")]);
        check(&auto(), ANN, &[(day(title), "Ann Lee")]);
    }
    for (event, expected) in [
        (day("Vacation May 3-7"), "NoName"),
        (day("May OOO 3-7"), "May"),
        (day("PTO May 3 days"), "May"),
        (day("Bob OOO May 3"), "Bob O'Brien"),
        (day("Bob OOO from Monday"), "Bob O'Brien"),
        (day("Bob 7-8 Jan"), "Bob O'Brien"),
        (day("Bob May 6"), "Bob O'Brien"),
        (invited("Vacation (May)", "ann", &[]), "one of Ann Lee, May"),
        (day("May half term holiday"), "Meeting"),
    ] {
        check(&auto(), EVERYONE, &[(event, expected)]);
    }
}

#[test]
fn user_named_as_backup_stays_on_call() {
    for (title, expected) in [
        ("Zed OOO (Ann)", "unknown Zed"),
        ("Zed OOO / Ann", "unknown Zed"),
        ("Zed - PTO - Ann", "unknown Zed"),
        ("Primary: Ann (Bob is OOO)", "NoName"),
        ("Ann (Zed OOO)", "NoName"),
        ("Ann - Bob's PTO", "NoName"),
        ("Ann - Garden leave", "Ann Lee"),
        ("Ann OOO / Bob", "Ann Lee"),
        ("Ann OOO & Bob OOO", "Ann Lee, Bob O'Brien"),
        ("OOO, Ann is backup", "NoName"),
        ("OOO Ann covering", "NoName"),
        ("PTO Ann, covered by Bob", "Ann Lee"),
        ("Study leave - Ann", "Ann Lee"),
    ] {
        check(&auto(), EVERYONE, &[(day(title), expected)]);
    }
    let filter = CalendarFilter { include: vec!["PTO".to_owned()], ..auto() };
    check(
        &filter,
        EVERYONE,
        &[(day("PTO (Bob on call)"), "NoName"), (day("Ann PTO (Bob on call)"), "Ann Lee")],
    );
}

#[test]
fn include_term_is_not_treated_as_a_name() {
    let filter = CalendarFilter { include: vec!["Hawaii".to_owned(), "OOO".to_owned()], ..auto() };
    check(&auto(), ANN, &[(day("PTO - Hawaii"), "unknown Hawaii")]);
    check(&filter, ANN, &[(day("PTO - Hawaii"), "Ann Lee"), (day("Zed OOO"), "unknown Zed")]);
}

#[test]
fn unlabeled_event_in_mixed_calendar_is_ignored() {
    check(&auto(), ANN, &[(day("Vacation"), "Ann Lee"), (day("Dentist"), "NotMarked")]);
    check(&auto(), EVERYONE, &[(day("Sprint planning"), "Meeting"), (day("Ann"), "NotMarked")]);
    check(&auto(), EVERYONE, &[(day("Bob PTO"), "Bob O'Brien"), (day("Ann"), "NotMarked")]);
}

#[test]
fn title_can_list_several_people() {
    for title in ["Ann, Bob OOO", "Ann/Bob OOO", "Ann, Bob and Zed OOO"] {
        check(&auto(), EVERYONE, &[(day(title), "Ann Lee, Bob O'Brien")]);
    }
    check(&auto(), EVERYONE, &[(day("Stone, Ann OOO"), "unknown Stone Ann")]);
}
