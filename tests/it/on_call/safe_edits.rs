//! Tests policy and shift edits that could cause a missed page.

use std::time::Duration;

use pd_kit::office::{Office, assert_contains_all};

fn office() -> Office {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    office.run("for name in bob cleo dan; do pd user create $name@example.org --zone UTC; done");
    office
}

#[test]
fn incident_still_escalates_after_its_current_level_is_removed() {
    let office = office();
    office.run("pd policy create ops bob cleo; pd service create shop --policy ops");
    office.trigger("shop", "checkout is down");
    office.wait_for_email("bob", "checkout is down");
    office.run("pd policy level remove ops 1 --yes");
    office.wait(Duration::from_mins(31));
    office.wait_for_email("cleo", "checkout is down");
}

#[test]
fn override_swap_and_check_commands_warn_about_conflicts() {
    let office = office();
    office.run(
        "pd schedule create primary --weekly bob,cleo --zone UTC; pd schedule create backup --weekly cleo,bob --zone UTC
         pd policy create ops primary backup; pd service create shop --policy ops
         pd away 'Jan 10-11' --user dan --yes",
    );
    let during_time_off = "schedule primary: dan is on call during their time off";
    assert_contains_all(
        &office.run("pd override create primary --user dan --start 'jan 11 9:00' --for 2d 2>&1"),
        &[&format!("{during_time_off} from Fri 11 Jan 2041 09:00 to Sat 12 Jan 2041 00:00")],
    );
    assert_contains_all(&office.run("pd check || true"), &[during_time_off]);
    assert_contains_all(
        &office.run("pd override swap backup --user bob --with cleo --dry-run 2>&1"),
        &["is also on call for primary, which puts them on two levels of policy ops"],
    );
}

#[test]
fn edits_and_offboarding_do_not_change_past_on_call_hours() {
    let office = office();
    office.run(
        "pd user set bob --zone Asia/Tokyo
         pd schedule create primary --daily bob,cleo --zone UTC
         pd policy create ops primary dan; pd service create shop --policy ops",
    );
    office.trigger("shop", "checkout is down");
    office.wait_for_email("bob", "checkout is down");
    office.run("pd resolve 1 --yes");
    office.wait(Duration::from_hours(6 * 24));
    let report = "pd report people --since 2041-01-08 --until 2041-01-14 -o csv";
    let on_call = "pd api '/oncalls?since=2041-01-08T13:00:00Z&until=2041-01-08T13:00:00Z' --jq '.oncalls[].user.summary'";
    let before = (office.run(report), office.run(on_call));
    assert_contains_all(&before.0, &["bob", "cleo"]);

    for edit in [
        "pd export > all.toml; sed -i 's/users = \\[\"bob@example.org\", /users = [\"dan@example.org\", \"bob@example.org\", /' all.toml; pd apply -f all.toml",
        "pd schedule set primary --zone America/Los_Angeles",
        "printf 'BEGIN:VCALENDAR\\nBEGIN:VEVENT\\nUID:1\\nSUMMARY:Vacation\\nDTSTART;VALUE=DATE:20410109\\nDTEND;VALUE=DATE:20410120\\nEND:VEVENT\\nEND:VCALENDAR\\n' > leave.ics
         pd calendar import leave.ics --name leave --user cleo",
        "pd user set bob --zone Europe/Lisbon",
        "pd user offboard bob --yes",
        "pd policy level remove ops 1 --yes; pd schedule delete primary --confirm primary",
    ] {
        office.run(edit);
        assert_eq!((office.run(report), office.run(on_call)), before, "after {edit}");
        office.wait(Duration::from_secs(5));
    }
    assert_contains_all(&office.run("pd log 1"), &["bob"]);
}

#[test]
fn level_targeting_a_team_notifies_its_current_members() {
    let office = office();
    office.run(
        "pd team create ops; pd team set ops --add bob; pd schedule create ops --weekly dan --zone UTC
         pd policy create ops team/ops ops; pd service create shop --policy ops
         pd team set ops --add cleo",
    );
    assert_contains_all(&office.run("pd policy show ops"), &["level 1  team ops", "level 2  schedule ops"]);
    assert_contains_all(
        &office.run("pd export > all.toml; cat all.toml; pd apply -f all.toml 2>&1"),
        &["team = \"ops\"", "nothing to do"],
    );
    office.trigger("shop", "checkout is down");
    office.wait_for_email("bob", "checkout is down");
    office.wait_for_email("cleo", "checkout is down");

    office.run("pd team set ops --remove bob,cleo");
    assert_contains_all(&office.run("pd check || true"), &["team ops has no responders"]);
    assert_contains_all(
        &office.run("pd team delete ops --confirm ops 2>&1 || true"),
        &["escalation policy `ops` pages it"],
    );
}

#[test]
fn team_channel_announces_handoffs() {
    let office = office();
    office.run(
        "pd schedule create primary --daily bob,cleo --at 9:00 --zone Europe/Berlin
         pd channel create room email room@example.org --handoffs primary",
    );
    assert_contains_all(
        &office.run("pd export > all.toml; cat all.toml; pd apply -f all.toml 2>&1"),
        &["handoffs = [\"primary\"]", "nothing to do"],
    );
    office.wait(Duration::from_mins(20 * 60 + 1));
    office.wait_for_email("room", "cleo is now on call for primary until Thu 10 Jan 09:00 (previously bob)");
}

#[test]
fn plans_warn_about_side_effects_of_schedule_edits() {
    let office = office();
    assert_contains_all(
        &office
            .run("pd schedule create desk --daily bob,cleo,dan --days mon-fri --hours 9-19 --zone UTC 2>&1"),
        &["also advances on weekends", "--working-days"],
    );
    office.run(
        "pd schedule create primary --weekly bob,cleo --at 'monday 10:00' --zone UTC
         pd schedule create backup --weekly cleo,bob --at 'monday 10:00' --zone UTC
         pd policy create ops primary backup",
    );
    let reorder = r#"pd export | sed 's/^users = \["bob@example.org", "cleo@example.org"\]/users = ["cleo@example.org", "bob@example.org"]/' | pd apply -f - --dry-run 2>&1"#;
    assert_contains_all(&office.run(reorder), &["changes who is on call now", "on two levels of policy ops"]);

    office.run("pd override swap primary --user cleo --with bob");
    let earlier = office.run("pd schedule layer set primary --weekly bob,cleo --at 'monday 9:00' 2>&1");
    assert_contains_all(&earlier, &["2 of them will no longer match the handoffs"]);
    assert!(!earlier.contains("already ended"), "{earlier}");
}

#[test]
fn policy_and_team_edits_warn_about_conflicts() {
    let office = office();
    office.run(
        "pd schedule create primary --weekly bob --zone UTC
         pd schedule create backup --weekly bob --zone UTC
         pd team create dba cleo",
    );
    assert_contains_all(
        &office.run("pd policy create ops primary backup team/dba 2>&1"),
        &["on two levels of policy ops"],
    );
    assert_contains_all(
        &office.run("pd team set dba --remove cleo 2>&1"),
        &["level 3 of policy ops pages nobody"],
    );
}

#[test]
fn shift_history_survives_schedule_deletion_and_offboarding() {
    let office = office();
    let created = office.run(
        r#"pd apply -f - --yes 2>&1 <<'END'
[[teams]]
name = "dba"
[[schedules]]
name = "legacy"
time_zone = "UTC"
teams = ["dba"]
[[schedules.layers]]
name = "weekly"
start = "2020-01-06T09:00"
rotation_start = "2020-01-06T09:00"
turn = "7d"
users = ["dan@example.org"]
END"#,
    );
    assert_contains_all(&created, &["the schedule is backdated"]);
    office.run("pd schedule delete legacy --yes; pd user offboard dan --yes");
    for filter in ["--user dan", "--schedule legacy", "--team dba"] {
        assert_contains_all(
            &office.run(&format!("pd shifts last week {filter} -o csv")),
            &["legacy,dan,shift"],
        );
    }
    assert_contains_all(
        &office.run("pd report people --month last --schedule legacy 2>&1"),
        &["dan", "backdated layers"],
    );
}

#[test]
fn time_off_warns_when_nobody_can_cover() {
    let office = office();
    office.run("pd schedule create primary --weekly bob,cleo --zone UTC");
    assert!(!office.run("pd away 'Jan 10-12' --user bob --yes 2>&1").contains("everyone is on time off"));
    assert_contains_all(&office.run("pd away 'Jan 11' --user cleo --yes 2>&1"), &["everyone is on time off"]);
}

#[test]
fn swapped_turn_is_swapped_again_as_a_whole() {
    let office = office();
    office.run(
        "pd user create eva@example.org
         pd schedule create desk --weekly eva,bob,cleo,dan --hours 6-18 --at 'monday 06:00' --zone UTC",
    );
    let swap = |other: &str| {
        let output = office.run(&format!("pd override swap desk --user bob --with {other}"));
        ["bob", other]
            .map(|name| output.lines().filter(|line| line.starts_with(&format!("  {name} "))).count())
    };
    assert_eq!(swap("cleo"), [7, 7]);
    assert_eq!(swap("dan"), [7, 7]);
    assert_eq!(swap("eva"), [7, 7]);

    office.run(
        "for day in 10 12; do pd override create desk --user bob --start \"jan $day 6:00\" --for 12h; done",
    );
    assert_eq!(swap("cleo"), [7, 1], "separate overrides are not a turn");
}
