//! Two teams on one server: protection, notices about outside changes, and each team's own configuration file.

use pd_kit::mocks::http;
use pd_kit::office::{Office, assert_contains_all, signed_in, status};
use pd_kit::rig::screen::Screen;

const DENIED: &str = "in the protected team `payments`, and you are not a member; ask pat or an admin";
const DROP_CRITICAL: &str = "pd rule add quiet --if \"severity == 'critical'\" --drop";

/// Pat is a responder who manages team payments. Mia is a manager who manages team platform.
fn office() -> Office {
    let office = Office::open("");
    office.add_signed_in_user("pat", "--role responder");
    office.add_signed_in_user("mia", "--role manager");
    office.run(
        "team() {
            pd team create $1 $2; pd schedule create $1 --weekly $2 --team $1
            pd policy create $1 schedule/$1 --team $1; pd service create $3 --policy $1
        }
        team payments pat checkout; team platform mia network",
    );
    office
}

fn protected_office() -> Office {
    let office = office();
    office.run("pd team set payments --default-role observer");
    office
}

#[test]
fn protecting_a_team_first_shows_who_gains_and_loses_permissions() {
    let office = office();
    office.run(DROP_CRITICAL);
    office.run("as mia pd maintenance create both --service network --service checkout --for 1d");
    assert_contains_all(
        &office.run("! as mia pd team set platform --default-role observer"),
        &["needs the admin role"],
    );
    assert_contains_all(
        &office.run("! pd team set payments --default-role none"),
        &["`none` is not supported"],
    );
    let mut screen =
        Screen::run_pd(&office.rig, 140, 30, &["team", "set", "payments", "--default-role", "observer"], &[]);
    screen.wait_for_text("Apply these changes?");
    assert_contains_all(
        &screen.text(),
        &[
            "pat gains permission to change its configuration",
            "mia loses permission",
            "global rule `quiet` no longer applies",
            "maintenance window `both` still holds the alerts of its services",
        ],
    );
    assert!(!office.run("pd team show payments").contains("protected"));
    screen.type_keys("y\r");
    assert_eq!(screen.exit_code(), Some(0));
    // A file that does not mention the setting must not end the protection.
    office.run("echo 'teams = [{ name = \"payments\" }]' | pd apply -f -");
    assert_contains_all(&office.run("pd team show payments"), &["non-members are at most observers"]);
    assert_contains_all(&office.run("! as pat pd maintenance end both"), &["`pd maintenance set --service`"]);
    office.run("as pat pd maintenance set both --service network");
    assert_contains_all(
        &office.run("as pat pd key create ci --role manager"),
        &["in protected teams, their team role also counts"],
    );
}

#[test]
fn protected_team_is_paged_whatever_another_teams_manager_does() {
    let mut office = protected_office();
    office.rig.keep_address();
    office.rig.restart();
    for command in [DROP_CRITICAL, "pd maintenance create all --if \"severity == 'critical'\" --for 1d"] {
        assert_contains_all(
            &office.run(&format!("as mia {command}")),
            &["skips the services of protected team payments"],
        );
    }
    office.run("as mia pd trigger 'cards fail' --service checkout --severity critical");
    office.wait_for_email("pat", "cards fail");
    for command in [
        "ack 1",
        "ack --all --yes",
        "maintenance create quiet --service checkout --for 30d",
        "policy set payments --repeat 2",
        "service delete checkout --confirm checkout",
        "team set payments --add mia",
    ] {
        assert_contains_all(&office.run(&format!("! as mia pd {command}")), &[DENIED]);
    }
    // Pat cannot help with these, which also need permissions in team platform.
    for command in ["policy set payments --team platform", "service set checkout --policy platform"] {
        let denial = office.run(&format!("! as mia pd {command}"));
        assert_contains_all(&denial, &["team `payments`, and you are not a member; ask an admin (ann)"]);
    }
    assert_eq!(status(&office, 1), "triggered");
    office.run("as pat pd ack 1; as pat pd policy set payments --repeat 2");
    assert_contains_all(&office.run("! as pat pd away tomorrow --user mia"), &["not only in a team"]);
    assert_contains_all(
        &office.run("! as pat pd policy set platform --repeat 2"),
        &["team `platform`", "ask mia"],
    );
}

#[test]
fn merged_warning_pages_when_it_becomes_critical() {
    for (default_role, target_urgency) in [("observer", "high"), ("manager", "low")] {
        let office = office();
        office.run(&format!(
            "pd team set payments --default-role {default_role}
            pd service set checkout --urgency severity; pd service set network --urgency {target_urgency}"
        ));
        let trigger = "pd trigger 'cards fail' --service checkout --dedup-key cards --severity";
        office.run(&format!("{trigger} warning"));
        office.wait_for_email("pat", "cards fail");
        office.trigger("network", "packet loss");
        office.wait_for_email("mia", "packet loss");
        office.run("as pat pd merge 1 --into 2; as mia pd snooze 2 --for 7d");
        office.skip_bundling_window();
        office.run(&format!("{trigger} critical"));
        office.wait_for_email("mia", "packet loss");
        assert_eq!(status(&office, 2), "triggered");
    }
}

#[test]
fn incident_pages_again_when_the_user_who_silenced_it_declines() {
    let office = protected_office();
    office.trigger("checkout", "cards fail");
    office.wait_for_email("pat", "cards fail");
    office.run("as pat pd responder add 1 mia; as mia pd snooze 1 --for 7d");
    office.skip_bundling_window();
    assert_contains_all(&office.run("as mia pd responder decline 1"), &["is paging again"]);
    office.wait_for_email("pat", "cards fail");
    for (commands, expected) in [
        ("as mia pd snooze 1 --for 7d; as pat pd snooze 1 --for 1h", "acknowledged"),
        ("as mia pd snooze 1 --for 7d", "triggered"),
        ("as mia pd assign 1 --to mia; as mia pd ack 1", "triggered"),
    ] {
        office.run(&format!("as mia pd responder join 1; {commands}; as mia pd responder decline 1"));
        assert_eq!(status(&office, 1), expected, "{commands}");
    }
}

#[test]
fn snooze_warns_of_auto_resolve_unless_a_protected_team_took_the_incident() {
    let office = protected_office();
    office.run("pd service set network --resolve-after 1h");
    office.trigger("network", "packet loss");
    assert_contains_all(&office.run("as mia pd snooze 1 --for 2h"), &["#1 auto-resolves at"]);
    let output = office.run("as mia pd assign 1 --policy payments; as pat pd snooze 1 --for 2h");
    assert!(!output.contains("auto-resolves"), "{output}");
}

#[test]
fn plan_warns_when_a_service_loses_its_protection() {
    let office = protected_office();
    for command in ["policy set payments --team platform", "service set checkout --policy default"] {
        assert_contains_all(
            &office.run(&format!("pd {command} --dry-run")),
            &["protection ends for checkout"],
        );
    }
}

#[test]
fn past_override_does_not_decide_which_team_owns_a_page() {
    let office = office();
    office.run("pd user create obi@example.org; pd override create platform --user obi --for 1h");
    office.wait(std::time::Duration::from_hours(2));
    assert_contains_all(&office.run("as pat pd page obi help --no-wait"), &["on service checkout"]);
}

#[test]
fn sender_can_add_details_to_a_page() {
    let office = protected_office();
    office.run("as mia pd page pat help --no-wait; as mia pd note 1 only in Berlin");
    assert_contains_all(&office.run("as pat pd show 1"), &["only in Berlin"]);
}

#[test]
fn moving_a_service_into_a_protected_team_names_what_changes_and_what_stays() {
    let office = protected_office();
    office.trigger("network", "packet loss");
    office.run(
        "pd rule add urgent --severity critical; pd maintenance create patch --service network --for 1d",
    );
    office.run("pd rule add mute --service network --if \"source == 'lab'\" --drop");
    assert_contains_all(
        &office.run("pd service set network --policy payments"),
        &[
            "global rule `urgent` no longer applies to network",
            "maintenance window `patch` still holds the alerts of network",
            "`mute` can drop the alerts of network",
            "move #1 with `pd assign --policy`",
        ],
    );
}

#[test]
fn page_to_a_member_belongs_to_their_protected_team() {
    let office = protected_office();
    office.run("pd policy level add platform schedule/payments; pd policy create direct pat --team payments; pd service set checkout --policy direct");
    assert_contains_all(&office.run("pd page pat help --no-wait"), &["on service checkout"]);
}

#[test]
fn unprotected_team_hears_about_outside_changes_and_reads_its_audit_log() {
    let office = office();
    assert_contains_all(
        &office.run(&format!("as mia {DROP_CRITICAL}")),
        &["can drop the alerts of checkout (team payments)"],
    );
    office.wait_for_email("pat", "Team payments: mia changed the global event rules");
    for (command, subject, detail) in [
        (
            "maintenance create move --service checkout --for 30d",
            "mia created maintenance window move",
            "incidents on checkout page no one",
        ),
        (
            "policy set payments --repeat 2",
            "mia changed escalation policy payments",
            "pd audit --team payments",
        ),
        ("policy set default --team payments", "mia changed team payments", "Changed: policies"),
        ("service disable checkout", "mia changed service checkout", "disabled (now true)"),
        ("service enable checkout", "mia changed service checkout", "disabled (now false)"),
        ("service delete checkout --confirm checkout", "mia deleted service checkout", "not a member"),
    ] {
        office.run(&format!("as mia pd {command}"));
        office.skip_bundling_window();
        assert_contains_all(&office.wait_for_email("pat", subject), &[detail]);
    }
    office.run("as mia pd policy set platform --repeat 2");
    office.skip_bundling_window();
    assert!(
        office.unread_subjects().iter().all(|subject| !subject.contains("Team ")),
        "{:?}",
        office.unread_subjects()
    );

    let log = office.run("as pat pd audit --team payments");
    assert_contains_all(&log, &["event rules global", "maintenance window move", "service checkout"]);
    assert!(!log.contains("platform"), "{log}");
    assert_contains_all(
        &office.run("! as mia pd audit --team payments"),
        &["only members of team `payments`"],
    );
}

#[test]
fn webhook_notice_says_what_an_outsider_changed() {
    let office = office();
    let receiver = http::Server::start();
    office.run(&format!(
        "pd user contact add pat webhook {}; pd user rule add pat webhook --urgency low
        as mia pd service disable checkout",
        receiver.url()
    ));
    office.skip_bundling_window();
    office.rig.wait_until("the notice names the change", std::time::Duration::from_mins(1), || {
        let mut details = receiver
            .requests()
            .into_iter()
            .map(|request| request.json()["event"]["data"]["details"].to_string());
        details.any(|text| text.contains("disabled (now true)"))
    });
}

#[test]
fn team_hears_when_another_teams_protection_locks_its_schedule() {
    let office = office();
    office.run(
        "as mia pd policy level add platform schedule/payments; pd team set platform --default-role observer",
    );
    assert_contains_all(
        &office.wait_for_email("pat", "changed team platform"),
        &["that you share with platform"],
    );
}

#[test]
fn team_hears_when_a_protected_team_starts_to_page_its_schedule() {
    for command in ["level add platform schedule/payments", "create backup schedule/payments --team platform"]
    {
        let office = office();
        office.run(&format!("pd team set platform --default-role observer; as mia pd policy {command}"));
        assert_contains_all(
            &office.wait_for_email("pat", "Team payments: mia"),
            &["that you share with platform"],
        );
        assert_contains_all(&office.run("as pat pd audit --team payments --limit 1"), &["mia"]);
    }
}

#[test]
fn denial_that_involves_two_teams_names_only_people_whom_both_allow() {
    let office = protected_office();
    office
        .run("pd policy level add platform schedule/payments; pd team set platform --default-role observer");
    for command in [
        "pat pd schedule layer set payments --add mia",
        "mia pd schedule layer set payments --add mia",
        "pat pd service set checkout --policy platform",
        "mia pd service set checkout --policy platform",
        "mia pd override create payments --user mia --for 1h",
    ] {
        let denial = office.run(&format!("! as {command}"));
        assert_contains_all(&denial, &["ask an admin ("]);
    }
}

#[test]
fn demoting_the_last_manager_of_a_protected_team_warns() {
    let plan = protected_office().run("as pat pd team set payments --add pat --role responder --dry-run");
    assert_contains_all(&plan, &["team payments: no manager is left"]);
}

#[test]
fn check_and_lists_show_the_global_rules_and_windows_that_reach_a_team() {
    let office = protected_office();
    office.run(DROP_CRITICAL);
    office.run("pd maintenance create quiet --if \"source == 'lab'\" --for 1d; pd channel create quiet email room@example.org --team platform");
    for command in ["check", "rule list", "maintenance list", "channel list"] {
        let shows =
            |team| office.run(&format!("pd {command} --team {team} || test $? = 9")).contains("quiet");
        assert_eq!(["platform", "payments"].map(shows), [true, false], "pd {command}");
    }
}

#[test]
fn team_manager_applies_and_prunes_only_the_teams_own_file() {
    let office = protected_office();
    let file = office.run("as pat pd export --team payments | tee $HOME/payments.toml");
    assert!(file.contains("checkout") && !file.contains("network") && !file.contains("hidden"), "{file}");
    office.run_with_exit_code(
        3,
        "as pat pd apply -f $HOME/payments.toml --team payments --prune --error-unchanged",
    );
    assert_contains_all(
        &office.run("! as pat pd apply -f $HOME/payments.toml"),
        &["`pd apply --team payments`"],
    );

    office.run(
        "pd service create old --policy payments; pd maintenance create patch --service network --for 1d",
    );
    let apply = |text: &str| format!("as pat pd apply -f - --team payments --prune --yes <<< '{text}'");
    office.run(&apply(r#"
        escalation_policies = [{ name = "cards", levels = [{ delay = "5m", targets = [{ schedule = "payments" }] }] }]
        services = [{ name = "checkout", escalation_policy = "cards" }]
        maintenance_windows = [{ description = "patch", services = ["checkout"], start = "2099-01-01T00:00", end = "2099-01-02T00:00" }]"#));
    let names = office
        .run("pd service list --jq '.[].name' | sort | xargs; pd policy list --jq '.[].name' | sort | xargs");
    assert_eq!(names, "checkout default network pd\ncards default platform\n");
    assert_contains_all(&office.run("pd maintenance list"), &["network", "checkout"]);

    let before = office.run("pd export");
    for (text, error) in [
        (r#"services = [{ name = "network", escalation_policy = "cards" }]"#, "belongs to team `platform`"),
        (
            r#"services = [{ name = "checkout", escalation_policy = "default" }]"#,
            "would belong to the account",
        ),
        (
            r#"escalation_policies = [{ name = "cards", teams = [], levels = [{ delay = "5m", targets = [{ schedule = "payments" }] }] }]"#,
            "would belong to the account",
        ),
        (r#"teams = [{ name = "platform", members = [] }]"#, "affects team `platform`"),
        ("event_rules = []", "belongs to the account"),
    ] {
        assert_contains_all(&office.run(&format!("! {}", apply(text))), &[error]);
    }
    assert_eq!(office.run("pd export"), before);
}

#[test]
fn web_app_offers_only_what_the_user_may_do_in_each_team() {
    let office = protected_office();
    office.run("pd user default-role observer");
    office.run(DROP_CRITICAL);
    office.trigger("checkout", "cards fail");
    let mut mia = signed_in(&office, "mia");
    let invitation = mia.open(&office.url("/app/invite")).html;
    assert!(
        invitation.contains(r#"value="observer" selected"#) && !invitation.contains("payments"),
        "{invitation}"
    );
    assert!(!mia.open(&office.url("/app/incidents/1")).html.contains(r#"value="acknowledge""#));
    assert!(
        signed_in(&office, "pat")
            .open(&office.url("/app/incidents/1"))
            .html
            .contains(r#"value="acknowledge""#)
    );
    assert_contains_all(&mia.open(&office.url("/app/services?q=network")).html, &["quiet (silences alerts)"]);
}

#[test]
fn self_monitoring_service_is_never_pruned() {
    let office = Office::open("");
    let output =
        office.run("printf 'services = []\\nescalation_policies = []' | pd apply -f - --prune --yes");
    assert_contains_all(&output, &["not pruned", "service `pd`, escalation policy `default`"]);
    assert_eq!(office.run("pd service list --jq '.[].name'"), "pd\n");
    let file = r#"services = [{ name = "pd", escalation_policy = "default", integrations = [] }]"#;
    office.run(&format!("pd apply -f - --prune --yes <<< '{file}'"));
    assert_contains_all(&office.run("pd export"), &["Self-monitoring"]);
}
