//! The calendar, major incidents, the team switcher, and links that lead through sign-in.

use std::collections::BTreeMap;
use std::sync::Barrier;

use pd_kit::office::{assert_contains_all, link, office, office_at, signed_in, status};
use pd_kit::rig::browser::Browser;

#[test]
fn calendar_shift_is_overridden_restored_and_swapped() {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    let bob = &mut signed_in(&office, "bob");
    let on_call_at = |time: &str| {
        office.run(&format!("pd oncall --schedule primary --at {time} --jq '.[0].user.summary'"))
    };
    let id = office.run("pd schedule show primary --jq .id");
    let calendar = bob.open(&office.url(&format!("/app/schedules/{}?view=month&zone=Asia/Tokyo", id.trim())));
    let shift = bob.follow(calendar.shows(200, &["January 2041", "Final schedule"]), "carol");
    let preview = bob.press(
        &shift,
        "Preview override",
        &[("user", "dan"), ("from", "2041-01-17T09:00"), ("until", "2041-01-17T10:00")],
    );
    assert!(!preview.html.contains("datetime-local"), "edits beside the preview would not be saved");
    assert_contains_all(&bob.follow(&preview, "Back to editing").html, &["value=\"2041-01-17T10:00\""]);
    let overridden = bob.press(&preview, "Confirm override", &[]);
    assert_contains_all(&on_call_at("2041-01-17T00:30Z"), &["dan"]);
    let added = bob.follow(overridden.shows(200, &["09:00–10:00 · override"]), "dan");
    bob.press(&preview, "Confirm override", &[]).shows(409, &["changed since the preview"]);
    bob.press(added.shows(200, &["On call instead: carol."]), "Remove override", &[])
        .shows(200, &["Override removed. On call instead: carol."]);

    let swap = bob.press(&shift, "Preview swap", &[]);
    bob.press(&swap, "Confirm swap", &[]).shows(200, &["Swapped the shifts of carol and bob."]);
    bob.press(&swap, "Confirm swap", &[]).shows(409, &[]);
    assert_contains_all(&on_call_at("2041-01-17T00:30Z"), &["bob"]);
    assert_contains_all(&on_call_at("2041-01-10T00:30Z"), &["carol"]);
}

#[test]
fn cover_is_requested_for_part_of_a_shift_in_the_calendars_zone() {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    let bob = &mut signed_in(&office, "bob");
    let id = office.run("pd schedule show primary --jq .id");
    let shift = bob.open(&office.url(&format!("/app/on_call/shift?zone=Asia/Tokyo&schedule={}", id.trim())));
    bob.press(&shift, "Send request", &[("from", "2041-01-09T18:00"), ("until", "2041-01-09T17:00")])
        .shows(400, &["The end must be after the start"]);
    bob.press(&shift, "Send request", &[("from", "2041-01-09T18:00"), ("until", "2041-01-09T22:00")])
        .shows(200, &["Wed 9 Jan, 18:00–22:00 (Asia/Tokyo)", "Wed 9 Jan, 09:00–13:00"]);
}

#[test]
fn previews_tell_people_with_the_same_name_apart() {
    let office = office_at(Some("2041-01-08T12:00:00Z"));
    office.run("pd user set carol@example.org --name Alex; pd user set dan@example.org --name Alex");
    let bob = &mut signed_in(&office, "bob");
    let schedules = bob.open(&office.url("/app/schedules"));
    let calendar = bob.follow(&schedules, "primary");
    let form = bob.follow(&calendar, "Edit");
    bob.press(&form, "Review changes", &[("layers.0.users.1", "dan@example.org")])
        .shows(200, &["Alex <dan@example.org> instead of Alex <carol@example.org>"]);
    let month = bob.follow(&calendar, "Month");
    let shift = bob.follow(&month, "Alex");
    bob.press(&shift, "Preview override", &[("user", "dan@example.org")])
        .shows(200, &["Replaces Alex <carol@example.org>"]);
    bob.press(&shift, "Preview swap", &[]).shows(200, &["Alex <carol@example.org>"]);
}

#[test]
fn one_form_declares_a_major_incident_and_a_range_merges_into_it() {
    let office = office();
    for title in ["first", "second", "third", "fourth"] {
        office.trigger("shop", title);
    }
    let bob = &mut signed_in(&office, "bob");
    let incident = bob.open(&office.url("/app/incidents/1"));
    let form = bob.follow(&incident, "Declare major incident");
    let typo = bob.press(
        &form,
        "Declare",
        &[
            ("title", "shop down"),
            ("bridge", "meet.example/1"),
            ("person0", "carl"),
            ("message", "we are on it"),
        ],
    );
    assert_eq!(office.run("pd show 1 --jq .title").trim(), "first");
    let declared = bob.press(typo.shows(400, &["did you mean carol?"]), "Declare", &[("person0", "carol")]);
    declared.shows(
        200,
        &["#1 is now a P1 incident, led by bob. Paging carol", "https://meet.example/1", "we are on it"],
    );
    office.wait_for_email("carol", "shop down");
    let dan = &mut signed_in(&office, "dan");
    let outdated = dan.press(&form, "Declare", &[("lead", "dan")]);
    dan.press(outdated.shows(409, &["bob has become the lead"]), "Declare", &[])
        .shows(200, &["#1 shop down", "led by bob"]);
    office.run("pd resolve 3");
    bob.press(&declared, "Merge into", &[("text", "2-40")]).shows(400, &["no incident #40"]);
    bob.press(&declared, "Merge into", &[("text", "1 - 4")]).shows(200, &["Merged #2, #4 into P1 #1"]);
    assert_eq!(status(&office, 4), "resolved");
    office.trigger("default", "of another team");
    let list = bob.open(&office.url("/app/incidents"));
    for (page, field) in [(&declared, ("text", "1-5")), (&declared, ("text", "5")), (&list, ("n", "1,5"))] {
        bob.press(page, "Merge into", &[field]).shows(400, &["other teams (#5)"]);
    }
    bob.press(&declared, "Merge into", &[("text", "1-5"), ("value", "all_teams")]).shows(200, &["Merged #5"]);
}

#[test]
fn outdated_major_incident_form_keeps_a_colleagues_priority_and_bridge() {
    let office = office();
    office.trigger("shop", "database down");
    let bob = &mut signed_in(&office, "bob");
    let form = bob.open(&office.url("/app/incidents/declare?n=1"));
    let p2 = office.rig.list("/priorities", "priorities")[1]["id"].as_str().unwrap().to_owned();
    signed_in(&office, "carol").press(
        &form,
        "Declare",
        &[("lead", ""), ("priority", &p2), ("bridge", "meet.example/first")],
    );
    let outdated = bob.press(&form, "Declare", &[("bridge", "meet.example/second")]);
    outdated.shows(409, &["the priority is now P2, and the bridge is now https://meet.example/first"]);
    bob.press(&outdated, "Declare", &[])
        .shows(200, &["now a P2 incident, led by bob", "https://meet.example/first"]);
}

#[test]
fn only_one_of_two_simultaneous_declarations_succeeds() {
    let office = office();
    let mut browsers = ["bob", "carol"].map(|name| (name, signed_in(&office, name)));
    for number in 1..=5 {
        office.trigger("shop", &format!("outage {number}"));
        let url = office.url(&format!("/app/incidents/declare?n={number}"));
        let both_opened = Barrier::new(2);
        let declare = |(name, browser): &mut (&str, Browser)| {
            let form = browser.open(&url);
            both_opened.wait();
            browser.press(&form, "Declare", &[("bridge", &format!("meet.example/{name}"))]).status
        };
        let statuses = std::thread::scope(|scope| {
            browsers.each_mut().map(|user| scope.spawn(|| declare(user))).map(|thread| thread.join().unwrap())
        });
        assert!(matches!(statuses, [200, 409] | [409, 200]), "{statuses:?}");
    }
}

#[test]
fn bulk_merge_keeps_the_major_incident() {
    let office = office();
    for title in ["old warning", "database down", "new warning"] {
        office.trigger("shop", title);
    }
    let bob = &mut signed_in(&office, "bob");
    let form = bob.open(&office.url("/app/incidents/declare?n=2"));
    bob.press(&form, "Declare", &[]);
    office.run("pd ack 2");
    let list = bob.open(&office.url("/app/incidents"));
    bob.press(&list, "Merge into", &[("n", "1,2,3")])
        .shows(200, &["Merged #1, #3 into P1 #2", "no longer page anyone"]);
}

#[test]
fn team_switcher_limits_lists_but_not_the_users_own_pages() {
    let office = office();
    office.run("pd team create search dan");
    office.trigger("shop", "disk full");
    let bob = &mut signed_in(&office, "bob");
    let all = bob.open(&office.url("/app/incidents"));
    let limited = bob.press(&all, "search", &[]);
    limited.shows(200, &["Open 0", "No incidents in search"]);
    bob.open(&office.url("/app/services")).shows(200, &["No services"]);
    bob.open(&office.url("/app/")).shows(200, &["disk full"]);
    bob.press(&limited, "All teams", &[]).shows(200, &["disk full"]);
}

#[test]
fn payroll_download_has_emails_and_each_sites_holidays() {
    let office = office_at(Some("2041-01-01T12:00:00Z"));
    office.run("pd user set dan --zone America/New_York");
    office.go_to("2041-01-05T12:00:00Z");
    let bob = &mut signed_in(&office, "bob");
    let report = bob.open(&office.url("/app/reports?of=people&period=2041-01"));
    let rejected = bob.press(&report, "Download CSV", &[("holidays", "02/01/2041")]);
    assert_contains_all(&rejected.shows(400, &["is not a date"]).html, &["value=\"02/01/2041\""]);
    bob.press(&report, "Show", &[("holidays", "2041-01-02, 2040-01-03")])
        .shows(200, &["24 on holidays", "2040-01-03 is outside this period"]);

    let download =
        bob.press(&report, "Download CSV", &[("holidays", "2041-01-02 America/New_York = 2041-01-03")]);
    let mut reader = csv::Reader::from_reader(download.html.as_bytes());
    let rows = reader.deserialize::<BTreeMap<String, String>>().map(Result::unwrap);
    let hours = Vec::from_iter(rows.map(|row| format!("{} {}", row["email"], row["holiday_hours"])));
    assert_eq!(hours, ["bob@example.org 24.0", "dan@example.org 48.0"]);
}

#[test]
fn emailed_sign_in_link_arrives_at_the_requested_page() {
    let office = office();
    let mut browser = Browser::default();
    let destination = office.url("/app/incidents?q=db.example,disk");
    let sign_in = browser.open(&destination);
    browser.press(&sign_in, "Send code by email", &[("email", "bob@example.org")]);
    let confirmation = browser.open(&link(&office.wait_for_email("bob", "Sign in"), "/login/link/"));
    assert_eq!(browser.press(&confirmation, "Sign in", &[]).url.as_str(), destination);
}

#[test]
fn rejected_address_comes_back_in_its_form() {
    let office = office();
    let bob = &mut signed_in(&office, "bob");
    for (path, button, field) in [
        ("/app/me", "Add method", "address"),
        ("/app/me", "Update address", "address"),
        ("/app/invite", "Send invitation", "email"),
    ] {
        let form = bob.open(&office.url(path));
        let rejected = bob.press(&form, button, &[(field, "erin at example")]);
        assert_contains_all(&rejected.shows(400, &[button]).html, &["value=\"erin at example\""]);
    }
}

#[test]
fn merged_incidents_are_folded_in_the_postmortem_the_list_and_the_cli() {
    let office = office();
    office.run("for n in $(seq 59); do pd trigger \"alert $n\" --service shop; done");
    office.trigger("shop", "last alert");
    let bob = &mut signed_in(&office, "bob");
    let incident = bob.open(&office.url("/app/incidents/1"));
    bob.press(&incident, "Merge into", &[("text", "2-60")]);
    assert_contains_all(&office.run("pd postmortem 1"), &["59 incidents merged", "11 and 49 more"]);
    office.run("pd resolve 1");
    let resolved = bob.open(&office.url("/app/incidents?status=resolved"));
    assert_eq!(resolved.shows(200, &["#1 60 alerts"]).html.matches("data-row").count(), 1);
    let shown = office.run("pd show 1");
    assert_eq!(shown.to_lowercase().matches("merged").count(), 1, "{shown}");
}
