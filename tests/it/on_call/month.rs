//! A month-long scenario in which a team manages on-call entirely from the CLI. The team has eight people in two
//! time zones.

use pd_kit::mocks::ntfy;
use pd_kit::office::{LIMIT, Office, assert_contains_all, link};
use pd_kit::rig::browser::Browser;

const BERLIN: [&str; 4] = ["anke", "bob", "cleo", "dan"];
const SINGAPORE: [&str; 4] = ["eva", "fen", "gus", "ida"];

#[test]
fn month_of_team_changes_causes_no_check_failures_or_stray_emails() {
    // The scenario starts on a Monday.
    let office = Office::open_at(Some("2041-01-07T13:00:00Z"), "");
    let phones = ntfy::Server::start();
    set_up(&office, &phones);
    for step in [member_joins, take_time_off, request_cover, hand_off, change_rotation, member_leaves] {
        step(&office, &phones);
        assert_contains_all(&office.run("pd check --strict"), &["ok"]);
        assert_eq!(office.unread_subjects(), [""; 0], "nobody should receive unrelated emails");
    }
}

fn set_up(office: &Office, phones: &ntfy::Server) {
    office.run(
        "pd user set me --name anke --email anke@example.org --zone Europe/Berlin; pd team create ops anke
         pd user contact add me email anke@example.org; pd user contact remove me console
         pd user rule add me email; pd user rule add me email --urgency low; pd user invite anke",
    );
    join(office, phones, "anke");
    for (names, zone) in [(&BERLIN[1..], "Europe/Berlin"), (&SINGAPORE, "Asia/Singapore")] {
        for name in names {
            office.run(&format!("pd user invite {name}@example.org --name {name} --zone {zone} --team ops"));
            join(office, phones, name);
        }
    }
    office.run(
        "pd schedule create sun --team ops --zone Europe/Berlin --weekly anke,bob,cleo,dan --at 'monday 13:00'
         pd schedule layer add sun asia --zone Asia/Singapore --weekly eva,fen,gus,ida --hours 8-20
         pd policy create ops sun bob,fen --wait 10m; pd service create shop --policy ops
         pd service set default --policy ops; pd service set pd --policy ops; pd policy delete default --confirm default",
    );
    assert_contains_all(&office.run("pd check --strict"), &["ok"]);
    assert_eq!(on_call(office, "2041-01-08T07:30+08:00"), "anke");
    assert_eq!(on_call(office, "2041-01-08T08:30+08:00"), "eva");
}

fn on_call(office: &Office, at: &str) -> String {
    let list =
        office.run(&format!("pd oncall --at {at} --jq '.[] | select(.schedule != null) | .user.summary'"));
    list.trim().to_lowercase()
}

/// Checks that each of these users was notified both of shifts that they gained and of shifts that they lost.
fn expect_shift_notices(office: &Office, names: &[&str]) {
    for name in names {
        office.wait_for_email(name, "You are on call for sun");
        office.wait_for_email(name, "You are no longer on call for sun");
    }
}

/// Onboards a user: accepts the invitation, acknowledges a test page, and signs in to the CLI.
fn join(office: &Office, phones: &ntfy::Server, name: &str) {
    assert_contains_all(&office.run("pd check || true"), &[&format!("{name} was invited")]);
    let mut browser = Browser::default();
    let invitation = browser.open(&link(&office.wait_for_email(name, "anke invited you"), "/login/link/"));
    let profile = browser.press(&invitation, "Sign in", &[]);
    let profile = browser.press(
        &profile,
        "Add",
        &[("channel", "ntfy"), ("address", &format!("{}/{name}", phones.url()))],
    );
    assert_contains_all(&office.run("pd check || true"), &["has signed in but not acknowledged a test page"]);
    browser.press(&profile, "Send me a test page", &[]).shows(200, &["A test page is on its way"]);
    office.wait_for_email(name, "est");
    let test_page = || phones.published().into_iter().find(|message| message["topic"] == name);
    office.rig.wait_until("the test page reaches the phone", LIMIT, || test_page().is_some());
    let page = browser.open(test_page().unwrap()["click"].as_str().unwrap());
    browser.press(&page, "Confirm receipt", &[]);
    browser.open(&office.url("/app/me")).shows(200, &["✓ Test page acknowledged at"]);
    office.run(&format!("as {name} pd login $(pd user login {name} --jq .url)"));
}

fn member_joins(office: &Office, phones: &ntfy::Server) {
    office.run("as anke pd user invite 'hana <hana@example.org>' --team ops --zone Europe/Berlin");
    join(office, phones, "hana");
    office.run("as anke pd schedule layer set sun Rotation --add hana");
    assert_eq!(on_call(office, "2041-01-07T20:00Z"), "anke");
    assert_contains_all(
        &office.wait_for_email("hana", "You are on call for sun from Mon 4 Feb 13:00"),
        &["anke made this change"],
    );
    expect_shift_notices(office, &["bob", "cleo", "dan"]);
}

fn take_time_off(office: &Office, _: &ntfy::Server) {
    let shown = office.run("as bob pd away 'jan 14..jan 20' --dry-run");
    assert_contains_all(
        &shown,
        &[
            "moves from bob to cleo",
            "cleo is on call for sun for 14 days in a row without 24 hours off",
            "no changes were made",
        ],
    );
    office.run("as bob pd away 'jan 14..jan 20'");
    office.wait_for_email("cleo", "You are on call for sun from Mon 14 Jan 13:00");
    office.go_to("2041-01-15T14:00:00Z");
    // Level 2 targets Bob directly, but he is on time off, so only Fen is paged.
    office.trigger("shop", "disk full");
    office.wait_for_email("cleo", "disk full");
    office.run("pd escalate 1");
    office.wait_for_email("fen", "disk full");
    assert_contains_all(&office.run("as cleo pd ack 1; pd explain 1"), &["bob", "time off"]);
}

fn request_cover(office: &Office, _: &ntfy::Server) {
    office.run("as cleo pd cover ask 'jan 18 18:00..23:00' --note 'a concert'");
    let requests = ["anke", "dan", "hana", "eva", "fen", "gus", "ida"]
        .map(|name| office.wait_for_email(name, "Can you cover for cleo"));
    assert_contains_all(&requests[1], &["from Fri 18 Jan 18:00", "a concert"]);
    assert_contains_all(&requests[3], &["from Sat 19 Jan 01:00", "Asia/Singapore"]);
    office.go_to("2041-01-15T15:00:00Z");
    let mut browser = Browser::default();
    let [dan, hana] = [1, 2].map(|index| browser.open(&link(&requests[index], "/cover/")));
    browser.press(&dan, "Accept", &[]).shows(200, &["Cover confirmed"]);
    browser.press(&hana, "Accept", &[]).shows(409, &["dan has already taken these shifts"]);
    assert_contains_all(
        &office.run_with_exit_code(1, "as hana pd cover accept 1"),
        &["dan has already taken"],
    );
    office.wait_for_email("cleo", "dan is");
    assert_eq!(on_call(office, "2041-01-18T20:00+01:00"), "dan");
}

fn hand_off(office: &Office, _: &ntfy::Server) {
    office.run("as cleo pd snooze 1 --for 20h; as cleo pd handoff --note 'the disk is ordered'");
    office.go_to("2041-01-16T00:01:00Z");
    assert_contains_all(&office.run("pd oncall"), &["fen"]);
    assert_contains_all(
        &office.wait_for_email("fen", "1 open incident, and cleo left a note"),
        &["the disk is ordered", "#1 snoozed until"],
    );
    office.run("as fen pd resolve 1");
}

fn change_rotation(office: &Office, _: &ntfy::Server) {
    office.go_to("2041-01-22T02:00:00Z");
    let change =
        "as anke pd schedule layer set sun asia --daily ida,eva,fen,gus --hours 8-20 --from 'jan 28 8:00'";
    assert_contains_all(&office.run(&format!("{change} --dry-run")), &["moves from ida to eva", "(dry run)"]);
    office.run(change);
    let days = ["22", "28", "29", "30"].map(|day| on_call(office, &format!("2041-01-{day}T12:00+08:00")));
    assert_eq!(days, ["gus", "ida", "eva", "fen"]);
    expect_shift_notices(office, &SINGAPORE);
}

fn member_leaves(office: &Office, _: &ntfy::Server) {
    office.go_to("2041-02-05T02:00:00Z");
    office.trigger("shop", "queue grows");
    office.wait_for_email("ida", "queue grows");
    office.run("pd assign 2 --to fen");
    office.wait_for_email("fen", "queue grows");
    office.run("as fen pd ack 2");
    let plan = office.run("as anke pd user offboard fen --give 2=gus --dry-run");
    assert_contains_all(
        &plan,
        &[
            "layer asia (P",
            "): the rotation continues without them",
            "level 2 of ops",
            "incident #2 queue grows (2): gus",
            "session P",
        ],
    );
    office.run("as anke pd user offboard fen --give 2=gus --yes");
    assert_eq!(on_call(office, "2041-02-05T12:00+08:00"), "ida");
    office.wait_for_email("gus", "queue grows");
    expect_shift_notices(office, &["eva", "gus", "ida"]);
    assert_contains_all(&office.run_with_exit_code(4, "as fen pd list"), &["token"]);
}
