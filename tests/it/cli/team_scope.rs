//! `--team`, a context's default team, and bulk actions that span teams, against a real server.

use pd_kit::mocks::http;
use pd_kit::office::{Office, assert_contains_all, status};
use pd_kit::rig::screen::Screen;

/// Pat is in team payments, which has incidents 1 and 2. Sam is in team search, which has incident 3. Team idle owns
/// nothing, and the admin is in no team.
fn office() -> Office {
    let office = Office::open("");
    office.add_signed_in_user("pat", "");
    office.add_signed_in_user("sam", "");
    office.run(
        "team() {
            pd team create $1 $2; pd schedule create $1-rotation --weekly $2 --team $1
            pd policy create $1-policy $1-rotation --team $1; pd service create $1-api --policy $1-policy
            pd heartbeat create $1-job --service $1-api --period 1d; pd change add deploy --service $1-api
        }
        team payments pat; team search sam; pd team create idle",
    );
    office.trigger("payments-api", "refunds fail");
    office.trigger("payments-api", "cards fail");
    office.trigger("search-api", "index is stale");
    office.wait(std::time::Duration::from_secs(5));
    office
}

fn terminal(office: &Office, user: &str, arguments: &[&str]) -> Screen {
    let home = office.rig.home().join("homes").join(user);
    Screen::with_size(office.rig.command().args(arguments).env("XDG_CONFIG_HOME", home), 140, 30)
}

fn statuses(office: &Office) -> [String; 3] {
    [1, 2, 3].map(|number| status(office, number))
}

#[test]
fn lists_reports_and_check_are_limited_to_the_given_or_default_team() {
    let office = office();
    let receiver = http::Server::start();
    for (team, member, other) in [("payments", "pat", "sam"), ("search", "sam", "pat")] {
        office.run(&format!(
            "pd integration add {team}-api alertmanager; pd forward create {team}-api alertmanager {}
            as {member} pd cover ask tomorrow --to {other}",
            receiver.url()
        ));
    }
    assert_contains_all(&office.run("pd context set --team pay"), &["now defaults to team payments"]);
    for (command, payments, search) in [
        ("list", "refunds", "index"),
        ("service list", "payments-api", "search-api"),
        ("schedule list", "payments-rotation", "search-rotation"),
        ("policy list", "payments-policy", "search-policy"),
        ("user list", "pat@", "sam@"),
        ("heartbeat list", "payments-job", "search-job"),
        ("integration list", "payments-api", "search-api"),
        ("forward list", "payments-api", "search-api"),
        ("cover list", "payments-rotation", "search-rotation"),
        ("change list", "payments-api", "search-api"),
        ("oncall", "payments-policy", "search-policy"),
        ("check", "payments-job", "search-job"),
        ("report people --since 1d", "pat", "sam"),
        ("report services", "payments-api", "search-api"),
        ("report noise", "refunds", "index"),
    ] {
        for (options, expected) in [
            ("", [true, false, true]),
            ("--team search", [false, true, false]),
            ("--team idle", [false, false, false]),
            ("--team search,payments", [true, true, false]),
            ("-A", [true, true, false]),
        ] {
            let output = office.run(&format!("pd {command} {options} || test $? = 9"));
            let found =
                [payments, search, "limited to default team payments"].map(|text| output.contains(text));
            assert_eq!(found, expected, "pd {command} {options}\n{output}");
        }
    }
    for command in ["show 3", "list --service search-api", "service list search", "oncall --user sam"] {
        let output = office.run(&format!("pd {command}"));
        assert!(output.contains("search-") && !output.contains("limited"), "{output}");
    }
    assert_contains_all(&office.run_with_exit_code(5, "pd list --team serch"), &["did you mean `search`?"]);
    assert_contains_all(&office.run("pd incident list -t idle"), &["no incidents for team idle"]);
    assert_contains_all(
        &office.run("pd policy level add payments-policy search-rotation; pd check || test $? = 9"),
        &["for team payments; checked 1 policy, 1 service, 2 schedules and 2 users"],
    );
    assert!(!office.run("pd context set -A; pd list").contains("limited"));
}

#[test]
fn slo_report_counts_only_the_teams_pages() {
    let office = office();
    office.run("pd context set --team payments");
    office.wait(std::time::Duration::from_mins(1));
    for (options, pages) in [("", "2"), ("--team idle", "0"), ("--service search-api", "1"), ("-A", "3")] {
        let output = office.run(&format!("pd report slo --since 1d {options} --jq .urgent_first_pages"));
        assert!(output.lines().any(|line| line == pages), "{options}: {output}");
        assert_eq!(output.contains("for the whole installation"), options != "-A", "{options}: {output}");
    }
}

#[test]
fn log_follows_only_the_teams_incidents() {
    let office = office();
    office.run("as sam pd context set --team search; pd note 3 reindexing; pd note 1 refunding");
    let default_team = terminal(&office, "sam", &["log", "-f", "-n", "3"]);
    let other_team = terminal(&office, "sam", &["log", "-f", "--team", "payments"]);
    let one_incident = terminal(&office, "sam", &["log", "-f", "1"]);
    default_team.wait_for_text("reindexing");
    other_team.wait_for_text("refunding");
    office.run("pd note 1 refunded; pd note 3 reindexed; pd note 1 verified");
    default_team.wait_for_text("reindexed");
    other_team.wait_for_text("verified");
    one_incident.wait_for_text("verified");
    assert!(!default_team.text().contains("refund"), "{}", default_team.text());
    assert!(!other_team.text().contains("reindex"), "{}", other_team.text());
    office.run_with_exit_code(2, "pd log 1 --team search");
}

#[test]
fn default_team_never_hides_the_users_own_incidents() {
    let office = office();
    office.run("as sam pd context set --team search");
    let watch = terminal(&office, "sam", &["watch"]);
    let live = terminal(&office, "sam", &["list", "--watch"]);
    watch.wait_for_text("1 open incident");
    live.wait_for_text("1 incident for team search");
    office.run("pd assign 1 --to sam");
    watch.wait_for_text("refunds fail");
    live.wait_for_text("refunds fail");
    assert_contains_all(&office.run("as sam pd list"), &["and your own incidents", "refunds", "index"]);
    office.run("as sam pd resolve --all");
    assert_eq!(statuses(&office), ["resolved", "triggered", "resolved"]);
    watch.wait("both resolutions are printed", || watch.text().matches("resolved").count() == 2);
    assert!(!watch.text().contains("cards") && !live.text().contains("cards"));
}

#[test]
fn creating_an_object_outside_the_default_team_warns() {
    let office = office();
    office.run("pd context set --team search");
    for command in ["pd schedule create backup --weekly sam", "pd policy create backup sam"] {
        assert!(!office.run(&format!("{command} --team search --dry-run")).contains("default team"));
        assert_contains_all(&office.run(command), &["does not own new objects; pass `--team search`"]);
    }
}

#[test]
fn renamed_default_team_widens_views_but_not_bulk_actions() {
    let office = office();
    office.run(
        "pd context set --team search; pd context rename local work; pd team set search --name search-2",
    );
    assert_contains_all(&office.run("pd context show"), &["team\tsearch"]);
    assert_contains_all(&office.run("pd list"), &["`search` not found, so all teams are shown", "refunds"]);
    assert_contains_all(&office.run_with_exit_code(5, "pd ack --all"), &["pd context set --team"]);
    assert_eq!(statuses(&office), ["triggered"; 3]);
}

#[test]
fn bulk_action_names_other_teams_and_follows_reassignments() {
    let office = office();
    let mut prompt = terminal(&office, "sam", &["ack", "--all"]);
    prompt.wait_for_text("acknowledge 3 incidents (other teams: payments #1, #2)?");
    prompt.type_keys("n\r");
    assert_eq!(prompt.exit_code(), Some(1));
    office.run_with_exit_code(2, "pd ack 1 --team search");
    office.run_with_exit_code(2, "pd ack --team search");
    office.run(
        "pd assign 2 --policy search-policy; pd resolve --all --team payments; pd ack --all --team search",
    );
    assert_eq!(statuses(&office), ["resolved", "acknowledged", "acknowledged"]);
}

#[test]
fn partly_denied_bulk_action_changes_the_permitted_incidents() {
    let office = office();
    office.run("pd user set pat --role observer");
    for (command, result) in [
        ("ack --all --dry-run", "would acknowledge 2 incidents"),
        ("snooze --all", "snoozed 2 incidents; 1 incident not changed"),
        ("snooze 1-3", "snoozed #2"),
        ("resolve --all", "resolved 2 incidents; 1 incident not changed"),
    ] {
        let output = office.run_with_exit_code(7, &format!("as pat pd {command}"));
        assert_contains_all(&output, &["error: #3: ", result]);
    }
    assert_eq!(statuses(&office), ["resolved", "resolved", "triggered"]);
    office.run_with_exit_code(4, "as pat pd ack --all");
}

#[test]
fn tui_switches_teams_and_keeps_own_incidents() {
    let office = office();
    office.run("as sam pd context set --team idle");
    let screen = terminal(&office, "sam", &["tui"]);
    for text in ["team idle", "index is stale", "2 open outside this team"] {
        screen.wait_for_text(text);
    }
    assert!(!screen.text().contains("refunds"));
    screen.type_keys("T");
    screen.wait_for_text("(all teams)");
    screen.type_keys("pay\r");
    screen.wait_for_text("refunds fail");
    for (key, shown, hidden) in
        [("2", "payments-rotation", "search-rotation"), ("3", "payments-api", "search-api")]
    {
        screen.type_keys(key);
        screen.wait_for_text(shown);
        screen.wait_until_gone(hidden);
    }
    screen.type_keys("T");
    screen.wait_for_text("(all teams)");
    screen.type_keys("\r");
    screen.wait_for_text("search-api");
    screen.type_keys("1\x01a");
    screen.wait_for_text("(other teams: payments #2, #1)?");
    terminal(&office, "sam", &["tui", "--team", "search"]).wait_for_text("team search");
}
