//! Tests that previews say what would happen, and that errors point to the next step.

use pd_kit::office::{assert_contains_all, office, office_at};

/// Each line has a command and the start of its dry run's output.
const PREVIEWS: &str = "\
urgency 1 low => would set low urgency on #1 disk full
priority 1 p2 => would set priority P2 on #1 disk full
priority 1 none => #1 disk full: has no priority; nothing changed
assign 1 dan => would assign #1 disk full to dan
assign 1 --policy ops => #1 disk full: already uses escalation policy ops; nothing changed
urgency 1 high => #1 disk full: already high urgency; nothing changed
bridge 1 meet.example.org/a => would set the bridge of #1 disk full to https://meet.example.org/a
bridge 1 --clear => no need to remove the bridge of #1 disk full; nothing changed
integration add shop grafana => would add the integration grafana
maintenance create --service sho --weekly fri --at 6:00 --for 2h --if true => would create a maintenance window for shop every Fri at 06:00 Europe/Berlin for 2h if true
escalate 1 --level 2 => would escalate #1 disk full to level 2
snooze 1 --until '2038-01-05 09:00' => would snooze #1 disk full until Tue 5 Jan 2038 09:00 Europe/Berlin";

/// Each line has an exit code, a command and part of its error.
const HINTS: &str = "\
5 user show kenij => did you mean `Kenji Sato`?
5 user show kenji@exmaple.org => did you mean `kenji@example.org`?
5 page kenij help => did you mean `Kenji Sato`?
5 policy create late primry => did you mean `primary`?
5 policy create late bbo => did you mean `bob`?
5 policy create late stoer => did you mean `store`?
2 user offboard kenji --yes => use the full name or the email address
2 exec --heartbeat nightly -- true => `pd heartbeat show nightly`
2 exec --heartbeat 0123456789abcdef0123456789abcde -- true => `pd heartbeat list -o wide`
2 escalate 1 --level 0 => 0 is not between 1 and 20
0 audit --since tomorrow --until yesterday => --until is before --since
1 report services --since 4000d => the time range must be at most 400 days
5 drill report 99 => `pd drill report`
2 silence shop => 'pd maintenance create'
2 mute shop => 'pd maintenance create'
2 service downtime shop => 'pd maintenance create'
2 maintenance create m --service shop --at 22:00 --for 2h => use --start for a one-time window
2 cover ask 'friday evening' --user bob => 'friday 18:00..23:00'
2 trigger '-5 degrees' => as a value
5 trigger down --service edge => `pd integration add edge events`";

/// The test clock only moves forward, so this must be in the future.
const MONDAY: Option<&str> = Some("2038-01-04T10:00:00Z");

#[test]
fn previews_name_the_new_value() {
    let office = office_at(MONDAY);
    office.trigger("shop", "disk full");
    for case in PREVIEWS.lines() {
        let (command, expected) = case.split_once(" => ").unwrap();
        let output = office.run(&format!("TZ=Europe/Berlin pd {command} --dry-run"));
        assert!(output.starts_with(expected), "{command}: {output}");
    }
}

#[test]
fn set_commands_count_levels_from_one_except_in_json() {
    let office = office();
    let command = "pd policy level set ops 1 --wait 10s --dry-run";
    assert_contains_all(&office.run(command), &["    level 1 delay: "]);
    assert_eq!(office.run(&format!("{command} --jq '.changes[0].fields[0].path'")), "levels[0].delay\n");
    assert_contains_all(
        &office.run("pd schedule layer set primary --daily carol,bob --dry-run"),
        &["    layer \""],
    );
}

#[test]
fn mistakes_get_a_useful_hint() {
    let office = office();
    office.run(
        "pd user create 'Kenji Sato <kenji@example.org>'
        pd service create edge --escalation-policy ops; pd integration delete edge 'Events API v2' --yes",
    );
    for case in HINTS.lines() {
        let (command, hint) = case.split_once(" => ").unwrap();
        let (code, command) = command.split_once(' ').unwrap();
        assert_contains_all(
            &office.run_with_exit_code(code.parse().unwrap(), &format!("pd {command}")),
            &[hint],
        );
    }
    office.run("pd integration add edge events; pd trigger down --service edge");
    let output = office.run_with_exit_code(2, "pd user test bob --dry-run");
    assert!(output.contains("unexpected argument") && !output.contains("as a value"), "{output}");
}

#[test]
fn maintenance_commands_say_which_incidents_page() {
    let office = office();
    office.trigger("shop", "disk full");
    for times in ["--for 1h", "--weekly tue --at 22:00 --zone UTC --for 1h"] {
        let preview = office.run(&format!("pd maintenance create --service shop {times} --dry-run"));
        assert_contains_all(&preview, &["the window does not silence", "#1 can still page"]);
    }
    office.run("pd maintenance create 'new disk' --service shop --for 1h");
    assert!(!office.run("pd maintenance end 'new disk' --dry-run").contains("page"));
    office.run("pd trigger slow --service shop; until pd show 2; do sleep 0.1; done");
    assert_contains_all(
        &office.run_with_exit_code(5, "pd maintenance end shop"),
        &["`pd maintenance end 'new disk'`"],
    );
    assert_contains_all(
        &office.run("pd maintenance end 'new disk' --dry-run"),
        &["holds #2, which would page"],
    );
    assert_contains_all(&office.run("pd maintenance end 'new disk'"), &["held #2, which will page now"]);
}

#[test]
fn maintenance_times_are_shown_in_the_local_zone() {
    let office = office_at(MONDAY);
    let create = "TZ=Europe/Berlin pd maintenance create deploy --service shop --start 'today 20:00'";
    let reversed = format!("{create} --end 'today 19:00'");
    assert_contains_all(&office.run_with_exit_code(1, &reversed), &["Mon 4 Jan 2038 19:00 Europe/Berlin"]);
    assert_contains_all(
        &office.run_with_exit_code(1, &format!("{reversed} -o json")),
        &["2038-01-04T18:00:00Z"],
    );

    office.run(&format!("{create} --for 2h"));
    let set = "TZ=Europe/Berlin pd maintenance set deploy --start 'today 12:00'";
    let times = "10h, from Mon 4 Jan 2038 12:00 to Mon 4 Jan 2038 22:00 Europe/Berlin";
    assert_contains_all(&office.run(&format!("{set} --dry-run")), &[&format!("would last {times}")]);
    assert_contains_all(&office.run(set), &[&format!("lasts {times}")]);
}

#[test]
fn explanation_can_be_limited_to_one_user() {
    let office = office();
    office.run("pd user create 'eve <eve@example.org>'");
    office.trigger("shop", "disk full");
    for user in ["--user carol", "carol"] {
        let output = office.run(&format!("pd explain 1 {user}"));
        assert!(output.contains("\ncarol: ") && !output.contains("\nbob: "), "{output}");
    }
    assert_eq!(office.run("pd explain 1 --user bob --jq '.people[].user.summary'"), "bob\n");
    assert_contains_all(
        &office.run("pd explain 1 --user eve"),
        &["eve: not paged", "did not include this user"],
    );
}

#[test]
fn dry_run_of_a_repeated_command_reports_no_change() {
    let office = office();
    office.trigger("shop", "disk full");
    office.trigger("shop", "slow");
    for command in ["responder add 1 dan", "merge 2 --into 1", "priority P1 1", "urgency low 1"] {
        let preview = format!("pd {command} --dry-run");
        assert_contains_all(&office.run(&preview), &["would "]);
        office.run(&format!("pd {command}"));
        let output = office.run(&preview);
        assert!(output.contains("nothing changed") && !output.contains("would "), "{command}: {output}");
    }
    assert_contains_all(&office.run("pd responder add 1 dan carol --dry-run"), &["would ask"]);
    assert_contains_all(&office.run("pd priority none 1 --dry-run"), &["would clear the priority of #1"]);
}

#[test]
fn update_on_a_merged_incident_points_to_the_target() {
    let office = office();
    office.trigger("shop", "disk full");
    office.trigger("shop", "slow");
    let output = office.run("pd merge 2 --into 1; pd update 2 hello");
    assert!(output.contains("`pd update 1 TEXT`") && !output.contains("pd subscribe 2"), "{output}");
}

#[test]
fn swap_warns_when_it_picks_a_later_shift() {
    let office = office_at(MONDAY);
    office.run("pd schedule create desk --weekly bob,carol --at 'monday 9:00' --zone UTC");
    let swap = "pd override swap desk --user bob --with carol --dry-run";
    assert_contains_all(
        &office.run(&format!("{swap} --on '13 jan' --their '20 jan'")),
        &[
            "bob is not on call at the requested time; using their next shift, from Mon 18 Jan",
            "carol is not on call at the requested time; using their next shift, from Mon 25 Jan",
        ],
    );
    for times in ["", "--on today", "--on '18 jan' --their '27 jan'"] {
        let output = office.run(&format!("{swap} {times}"));
        assert!(!output.contains("not on call at"), "{times}: {output}");
    }
}

#[test]
fn override_list_explains_overlaps() {
    let office = office_at(MONDAY);
    let create = "pd override create primary --zone UTC --for 2h";
    office.run(&format!(
        "{create} --user bob --start '6 jan 10:00'; {create} --user dan --start '6 jan 12:00'"
    ));
    assert!(!office.run("pd override list primary").contains("overlap"));
    office.run(&format!("{create} --user carol --start '6 jan 11:00'"));
    assert_contains_all(&office.run("pd override list primary"), &["newest", "`pd schedule show primary`"]);
    assert!(!office.run("pd override list primary -q").contains("overlap"));
}

#[test]
fn heartbeat_show_has_the_key_and_the_schedule() {
    let office = office();
    office.run("pd heartbeat create nightly --service shop --cron '0 3 * * *' --zone Europe/Berlin");
    let key = office.run("pd heartbeat show nightly --jq .key");
    let output = office.run("pd heartbeat show nightly");
    assert_contains_all(
        &output,
        &[
            "cron         0 3 * * *",
            "time zone    Europe/Berlin",
            "grace        5m",
            &format!("key          {key}"),
        ],
    );
    assert!(!output.contains("period"), "{output}");
}

#[test]
fn rule_commands_report_their_result() {
    let office = office();
    office.trigger("shop", "disk full");
    assert_contains_all(
        &office.run("pd rule try --if \"severity == 'warn'\" --drop"),
        &["check the condition of the rule", "the rule matches no alerts"],
    );
    office.run("pd rule add noise --if \"source == 'x'\" --drop");
    for (command, result) in [("disable", "disabled"), ("enable", "enabled"), ("remove", "removed")] {
        let confirmation = format!("{result} the rule noise");
        assert!(!office.run(&format!("pd rule {command} noise --dry-run")).contains(&confirmation));
        assert_contains_all(&office.run(&format!("pd rule {command} noise >/dev/null")), &[&confirmation]);
    }
}
