//! Tests on-call agendas, showing times in the viewer's time zone, and creating overrides and invitations in the
//! web app.

use std::process::Command;

use pd_kit::office::{Office, assert_contains_all, link, signed_in};
use pd_kit::rig::screen::Screen;
use serde_json::Value;

const CALIFORNIA: &str = "America/Los_Angeles";

/// Sets up a team, with the clock set to a Tuesday. Bob is on call this week, and Cleo is on call next week. Cleo
/// lives in California. Both are also backups at level 2.
fn office() -> Office {
    let office = Office::open_at(Some("2041-01-08T12:00:00Z"), "");
    office.add_signed_in_user("bob", "--zone Europe/London");
    office.add_signed_in_user("cleo", &format!("--zone {CALIFORNIA}"));
    office.add_signed_in_user("dan", "--zone UTC --role responder");
    office.run(
        "pd team create ops bob cleo
         pd schedule create primary --weekly bob,cleo,dan --at 'monday 17:00' --zone Europe/London
         pd policy create ops primary bob,cleo --team ops; pd service create shop --policy ops",
    );
    office
}

fn as_cleo(office: &Office, line: &str) -> String {
    office.run(&format!("export TZ={CALIFORNIA}; as cleo pd {line}"))
}

/// Runs a `pd` command in Cleo's terminal, which stays open after the command exits.
fn terminal(office: &Office, line: &str) -> Screen {
    let pd = office.rig.command();
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{}\"$0\" {line}; read _", office.rig.share_clock())]).arg(pd.get_program());
    shell.envs(pd.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("XDG_CONFIG_HOME", office.rig.home().join("homes/cleo")).env("TZ", CALIFORNIA);
    Screen::with_size(shell.current_dir(office.rig.home()), 200, 30)
}

#[test]
fn shifts_are_listed_by_day_in_viewer_time_zone() {
    let office = office();
    as_cleo(&office, "away 'jan 19-20'");
    office.run("pd override create primary --user bob --start 2041-01-16T20:00Z --for 4h");
    let expected = "\
Off call; next Mon 09:00
backup at level 2 of policy ops

Mon 14 Jan – Sun 20 Jan (times in America/Los_Angeles)

Mon 14 Jan
  from 09:00   primary

Tue 15 Jan
  all day      primary

Wed 16 Jan
  until 12:00  primary
  12:00–16:00  primary (covered by bob)
  from 16:00   primary

Thu 17 Jan – Fri 18 Jan
  all day      primary

Sat 19 Jan – Sun 20 Jan
  all day      primary (covered by dan)
  all day      time off
";
    assert_eq!(as_cleo(&office, "shifts next week"), expected);
    assert_contains_all(
        &as_cleo(&office, "me"),
        &["Off call; next Mon 09:00\n  backup at level 2 of policy ops"],
    );
    assert_contains_all(
        &as_cleo(&office, "shifts --team ops --zone Asia/Tokyo"),
        &[
            "Thu 17 Jan\n",
            "05:00–09:00  primary: bob (override, for cleo)",
            "cleo (time off)",
            "dan (for cleo, who is on time off)",
        ],
    );
    let json: Value = serde_json::from_str(&as_cleo(&office, "shifts jan 16 --user bob -o json")).unwrap();
    assert_eq!([&json[0]["type"], &json[0]["start"]], ["override", "2041-01-16T20:00:00Z"]);
    assert_contains_all(
        &as_cleo(&office, "shifts -o csv"),
        &["2041-01-14T17:00:00Z,2041-01-16T20:00:00Z,primary,cleo,shift"],
    );
    office.run("pd schedule create desk --weekly dan --hours 9-17 --zone UTC");
    assert_contains_all(
        &office.run("pd shifts tomorrow --schedule desk --zone UTC"),
        &["until 09:00  desk (nobody is on call)"],
    );
}

#[test]
fn tables_show_dates_in_viewer_time_zone() {
    let office = office();
    assert_contains_all(
        &as_cleo(&office, "away 'jan 21..jan 25'"),
        &["on Mon 21 Jan – Fri 25 Jan (America/Los_Angeles)"],
    );
    terminal(&office, "away").wait_for_text("Mon 21 Jan  Fri 25 Jan");
    terminal(&office, "oncall --user me --until 28d").wait_for_text("Mon 14 Jan 09:00  Mon 21 Jan 00:00");
    as_cleo(&office, "cover ask 'jan 16 2pm-6pm'");
    terminal(&office, "cover list").wait_for_text("Wed 16 Jan 14:00  Wed 16 Jan 18:00");
    assert_contains_all(&as_cleo(&office, "cover list"), &["2041-01-16T14:00:00-08:00"]);
    assert_contains_all(&as_cleo(&office, "cover list -o csv"), &["2041-01-16T22:00:00Z"]);
}

#[test]
fn cli_prompts_on_ambiguous_zone_or_reversed_range() {
    let office = office();
    let create = "override create primary --user me --start 'thursday 9am' --for 2h";
    assert_contains_all(
        &as_cleo(&office, &format!("{create} --dry-run")),
        &[
            "09:00 to Thu 10 Jan 2041 11:00 Europe/London (Thu 10 Jan 01:00 to Thu 10 Jan 03:00 America/Los_Angeles)",
        ],
    );
    for (answer, result) in [("\r", "no time zone was chosen"), ("2\r", "cleo is on call")] {
        let screen = terminal(&office, create);
        screen.wait_for_text("2) Thu 10 Jan 09:00 to Thu 10 Jan 11:00 America/Los_Angeles");
        screen.type_keys(answer);
        screen.wait_for_text(result);
    }
    assert_eq!(office.run("pd override list primary --jq '.[].start'").trim(), "2041-01-10T17:00:00Z");

    let screen = terminal(&office, "away 'jan 25..jan 21'");
    screen.wait_for_text("Did you mean Mon 21 Jan – Fri 25 Jan?");
    screen.type_keys("y\r");
    screen.wait_for_text("Continue?");
    screen.type_keys("y\r");
    screen.wait_for_text("applied the changes above");
    assert_contains_all(
        &office.run_with_exit_code(2, "as cleo pd away 'jan 25..jan 21'"),
        &["put the earlier date first"],
    );
}

#[test]
fn omitted_schedule_is_inferred_from_the_users_shifts() {
    let office = office();
    office.run("pd schedule create database --weekly cleo,bob --at 'monday 17:00' --zone UTC");
    assert_contains_all(
        &office.run("as bob pd handoff --note 'all quiet'"),
        &["schedule primary", "all quiet"],
    );
    assert_contains_all(&as_cleo(&office, "cover ask thursday"), &["to cover for cleo in database"]);
    assert_contains_all(&as_cleo(&office, "cover ask jan 17"), &["to cover for cleo in primary"]);
    assert_contains_all(
        &office.run_with_exit_code(2, "as cleo pd cover ask jan 10-17"),
        &["several schedules", "database, primary"],
    );
}

#[test]
fn future_rotation_change_leaves_earlier_shifts_unchanged() {
    let office = office();
    let shifts = |range: &str| office.run(&format!("pd shifts '{range}' --schedule primary --zone UTC"));
    let before = shifts("jan 9..jan 31");
    assert_contains_all(
        &office.run("pd schedule layer set primary --remove bob --from 'feb 1'"),
        &["from Fri 1 Feb 2041 00:00 Europe/London"],
    );
    assert_eq!(shifts("jan 9..jan 31"), before);
    let after = shifts("feb 1..apr 1");
    assert!(before.contains("bob") && after.contains("cleo") && !after.contains("bob"), "{before}{after}");
    assert_contains_all(
        &office.run_with_exit_code(2, "pd schedule layer set primary --from 'feb 1'"),
        &["--add, --remove or --order"],
    );
}

#[test]
fn app_and_tui_warn_about_override_conflicts() {
    let office = office();
    as_cleo(&office, "away 'jan 8..jan 10'");
    let mut bob = signed_in(&office, "bob");
    let on_call = bob.open(&office.url("/app/on_call"));
    let form = bob.follow(&on_call, "Add override");
    let cleos_id = office.run("pd user show cleo --jq .id");
    let url =
        |until: &str| format!("{}&user={}&from=2041-01-09T18:00&until={until}", form.url, cleos_id.trim());
    bob.open(&url("2041-01-09T17:00")).shows(200, &["The end must be after the start."]);
    let preview = bob.open(&url("2041-01-09T22:00"));
    preview.shows(200, &["Replaces bob", "time off"]);
    bob.press(&preview, "Confirm override", &[]).shows(
        200,
        &[
            "cleo is on call for primary: Wed 9 Jan, 18:00–22:00.",
            "cleo is on call during their time off",
            "18:00–22:00 · override",
        ],
    );
    bob.open(&office.url("/app/on_call")).shows(200, &["covered by cleo"]);

    let screen = terminal(&office, "tui");
    screen.wait_for_text("Off call; next Wed 10:00");
    screen.type_keys("O");
    screen.wait_for_text("take over on call for");
    screen.wait_for_text("primary");
    screen.type_keys("\r90 minutes\r");
    screen.wait_for_text("cleo is on call during their time off");
}

#[test]
fn app_shows_backup_responder_as_off_call() {
    let office = office();
    let mut cleo = signed_in(&office, "cleo");
    for path in ["/app/", "/app/on_call"] {
        let page = cleo.open(&office.url(path));
        page.shows(200, &["Off call; next Mon 09:00", "Backup at level 2 of ops"]);
        assert!(!page.text().contains("You are on call"), "{}", page.text());
    }
    cleo.open(&office.url("/app/on_call")).shows(200, &["Mon 14 Jan\nfrom 09:00 primary"]);
}

#[test]
fn manager_can_only_invite_new_users_with_lower_roles() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let mut dan = signed_in(&office, "dan");
    let form = bob.open(&office.url("/app/invite"));
    let team = office.run("pd team show ops --jq .id");
    let fields = |email, role| [("email", email), ("role", role), ("team", team.trim())];
    dan.press(&form, "Send invitation", &fields("eva@example.org", "observer")).shows(403, &[]);
    bob.press(&form, "Send invitation", &fields("eva@example.org", "user")).shows(403, &["Only an admin"]);
    bob.press(&form, "Send invitation", &fields("Cleo@example.org", "limited_user")).shows(400, &[]);
    let with_token = r#"PD_TOKEN=$(pd key create ci --role manager --jq .token) \
        pd api POST /invitations --input - <<< '{"user": {"name": "eva", "email": "eva@example.org"}}'"#;
    assert_contains_all(&office.run_with_exit_code(4, with_token), &["an API token is not enough"]);
    assert!(!office.run("pd user list").contains("eva"));

    let page = bob.press(&form, "Send invitation", &fields("eva@example.org", "limited_user"));
    assert!(!page.shows(200, &["Sending an invitation to eva@example.org."]).html.contains("/login/"));
    assert_contains_all(&office.run("pd team show ops; pd user show eva"), &["eva", "Europe/London"]);
    let invitation = link(&office.wait_for_email("eva", "invited you"), "/login/");
    office.run(&format!("as eva pd login {invitation}; as eva pd me"));
}

#[test]
fn cover_request_right_after_undoing_an_override_is_for_the_next_shift() {
    let office = office();
    let output = as_cleo(
        &office,
        "override create primary --user cleo --for 1h; as cleo pd undo; as cleo pd cover ask",
    );
    assert_contains_all(&output, &["to cover for cleo in primary", "Mon 14 Jan"]);
}
