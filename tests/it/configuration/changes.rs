//! Tests the `set`, `edit` and `delete` commands, shift swaps, and long-lived subscriptions.

use std::collections::BTreeSet;

use pd_kit::office::assert_contains_all;

use crate::support::office::office;

#[test]
fn every_object_kind_supports_set_rename_edit_and_delete() {
    let office = office();
    office.run(
        "pd channel create list email ops@example.org; pd heartbeat create backup --service shop --period 1d
         pd maintenance create move --service shop --start 'saturday 22:00' --for 2h
         pd webhook create http://127.0.0.1:9/hook --description tickets
         pd forward create shop alertmanager http://127.0.0.1:9 --name copy",
    );
    // The cases are ordered so that each object is deleted only after the objects that refer to it.
    for (kind, name, options, in_file) in [
        ("forward", "copy", "--address http://127.0.0.1:19", "127.0.0.1:19"),
        ("webhook", "tickets", "--event resolved --service shop", "[\"incident.resolved\"]"),
        ("maintenance", "move", "--until 'sunday 23:00' --zone UTC", "01-13T23:00"),
        ("heartbeat", "backup", "--period 12h --paused yes", "period = \"12h\""),
        ("channel", "list", "--address all@example.org", "all@example.org"),
        ("service", "shop", "--urgency low --group-by class --group-within 7m", "within = \"7m\""),
        ("policy", "ops", "--repeat 3", "num_loops = 3"),
        ("schedule", "primary", "--description nights", "nights"),
        ("team", "ops", "--add dan --role observer", "observer"),
    ] {
        let set = format!("pd {kind} set {name} {options}");
        let before = office.run("pd export");
        assert_contains_all(&office.run(&format!("{set} --dry-run")), &["1 to change", "(dry run)"]);
        assert_eq!(office.run("pd export"), before, "{kind}");
        assert!(!before.contains(in_file), "{kind}: {before}");
        assert_contains_all(&office.run(&format!("{set}; pd export")), &[in_file]);
        assert_contains_all(&office.run(&set), &["no changes\n"]);
        let ids =
            || BTreeSet::from_iter(office.run(&format!("pd {kind} list -q")).lines().map(str::to_owned));
        let known = ids();
        office.run(&format!(
            "pd {kind} set {name} --name second; TMPDIR=$HOME EDITOR='sed -i.bak s/second/third/' pd {kind} edit second"
        ));
        assert_eq!(ids(), known, "{kind}: renaming should keep the same ID");
        let needs_confirm = office.run(&format!("pd {kind} delete --help")).contains("--confirm");
        office.run(&format!("pd {kind} delete third {}", if needs_confirm { "--confirm third" } else { "" }));
        assert!(!office.run("pd export").contains("third"), "{kind}");
    }
}

#[test]
fn policy_levels_team_members_and_layers_are_editable_via_cli() {
    let office = office();
    let levels = "pd policy show ops --jq '[.escalation_rules[] | [.escalation_delay_in_minutes, .targets[].summary]] | tojson'";
    office.run("pd policy level add ops cleo --at 2 --wait 5m; pd policy level set ops 3 --add dan --remove bob --wait 7m");
    assert_contains_all(&office.run(levels).to_lowercase(), &[r#""primary"],[5,"cleo"],[7,"dan"]]"#]);
    assert_contains_all(
        &office.run(&format!("pd policy level remove ops 1 -q; {levels}")).to_lowercase(),
        &[r#"[[5,"cleo"],[7,"dan"]]"#],
    );
    assert_contains_all(
        &office.run_with_exit_code(5, "pd policy level remove ops 3"),
        &["level 3 not found"],
    );
    let members = office
        .run("pd team set ops --remove bob -q >/dev/null; pd team show ops --jq '.members[].user.summary'");
    assert_eq!(members, "cleo\n");
    let weeks = || {
        let script =
            "pd schedule show primary --since 2041-01-08T13:00 --days 21 | grep ^final | cut -f 4 | xargs";
        office.run(script).trim().to_lowercase()
    };
    assert_contains_all(
        &office.run("pd schedule layer set primary --remove cleo --dry-run"),
        &["moves from", "no changes were made"],
    );
    assert_eq!(weeks(), "bob cleo dan bob");
    office.run("pd schedule layer set primary --order dan,cleo,bob");
    assert_eq!(weeks(), "bob dan cleo bob");
    office.run("pd schedule layer set primary --remove dan");
    assert_eq!(weeks(), "bob cleo bob cleo");
}

#[test]
fn failed_edit_is_saved_as_draft_instead_of_applied() {
    let office = office();
    let output = office
        .run_with_exit_code(1, "TMPDIR=$HOME EDITOR='sed -i.bak s/cleo@/nobody@/' pd schedule edit primary");
    assert_contains_all(&output, &["nobody@example.org", "your edits are saved in"]);
    assert_contains_all(&office.run("cat pd-*.toml; pd export --only schedules"), &["nobody@", "cleo@"]);
    assert_contains_all(
        &office.run_with_exit_code(2, "EDITOR=false pd team edit ops"),
        &["no changes were made"],
    );
}

#[test]
fn users_can_edit_their_profile_but_not_their_role() {
    let office = office();
    office.add_signed_in_user("eva", "--role limited_user");
    assert_contains_all(
        &office.run("as eva pd user set me --zone tokyo --name 'Eva Lin'; pd user show eva"),
        &["Eva Lin", "Asia/Tokyo"],
    );
    office.run_with_exit_code(4, "as eva pd user set me --role admin");
    office.run_with_exit_code(4, "as eva pd service set shop --urgency low");
    office.run_with_exit_code(4, "as eva pd away tomorrow --user bob");
    assert_contains_all(
        &office.run(
            "TMPDIR=$HOME EDITOR='sed -i.bak s/limited_user/observer/' pd user edit eva; pd user show eva",
        ),
        &["observer"],
    );
    assert_contains_all(
        &office.run_with_exit_code(1, "pd user delete bob --confirm bob"),
        &["pd user offboard"],
    );
    office.run("pd user delete eva --confirm 'Eva Lin'");
}

#[test]
fn undoing_shift_swap_notifies_affected_users() {
    let office = office();
    office.trigger("shop", "disk full");
    office.run("pd ack 1; pd override swap primary --user bob --with cleo");
    office.wait_for_email("cleo", "You are on call for primary from now");
    office.wait_for_email("bob", "You are no longer on call for primary from now");
    assert_contains_all(&office.run("pd undo"), &["swap"]);
    office.wait_for_email("bob", "You are on call for primary from now");
    assert_eq!(
        office.run("pd show 1 --jq .status; pd override list primary --since tomorrow -q"),
        "acknowledged\n"
    );
}

#[test]
fn observer_gets_status_updates_and_weekly_report() {
    let office = office();
    office.add_signed_in_user("boss", "--role observer --zone UTC");
    office.run("as boss pd subscribe --service shop; pd service create lab --policy ops");
    office.trigger("shop", "disk full");
    office.trigger("lab", "a fan");
    office.wait_for_email("bob", "disk full");
    office.run("pd update 2 'it is loud'; pd update 1 'orders are slow'; pd ack 1 2");
    assert_contains_all(&office.wait_for_email("boss", "disk full"), &["orders are slow"]);
    office.run("as boss pd subscribe --report --service shop");
    office.wait_for_email("boss", "Week of 31 December: 0 incidents");
    office.go_to("2041-01-14T08:01:00Z");
    assert_contains_all(
        &office.wait_for_email("boss", "Week of 7 January: 1 incident"),
        &["shop: 1 incident, acknowledged after", "1 interruption"],
    );
    office.run("as boss pd subscribe --service shop --remove; pd update 1 'all is well'");
    assert_eq!(office.unread_subjects().iter().find(|email| email.starts_with("boss")), None);
}
