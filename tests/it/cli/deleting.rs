//! Tests confirmation prompts, `--yes` and dry runs for the delete commands.

use pd_kit::office::{assert_contains_all, office};
use pd_kit::rig::screen::Screen;

#[test]
fn delete_asks_for_confirmation_on_terminal_but_not_in_scripts() {
    let office = office();
    office.run(
        "for name in one two three; do pd heartbeat create $name --service shop --period 1d; done
         pd rule add noise --drop",
    );
    let on_terminal =
        |line: &str| Screen::run_pd(&office.rig, 100, 24, &line.split(' ').collect::<Vec<_>>(), &[]);
    let before = office.run("pd export");
    for (line, question) in [
        ("heartbeat delete one", "delete the heartbeat one?"),
        ("rule delete noise", "remove the rule noise?"),
        ("policy level delete ops 2", "remove level 2 of ops?"),
        ("schedule layer delete primary Rotation", "remove layer Rotation from primary?"),
        ("user contact delete bob email", "remove email bob@example.org"),
    ] {
        let mut screen = on_terminal(line);
        screen.wait_for_text(question);
        screen.type_keys("\n");
        assert_eq!(screen.exit_code(), Some(1), "{line}");
    }
    assert_eq!(office.run("pd export"), before);

    let mut confirmed = on_terminal("heartbeat remove one");
    confirmed.wait_for_text("[y/N]");
    confirmed.type_keys("y\n");
    assert_eq!(confirmed.exit_code(), Some(0));
    assert_eq!(on_terminal("heartbeat delete two --yes").exit_code(), Some(0));
    assert_eq!(office.run("pd heartbeat delete three; pd heartbeat list"), "deleted three\nno heartbeats\n");
}

#[test]
fn yes_flag_skips_confirmation_only_for_exact_name() {
    let office = office();
    assert_contains_all(&office.run_with_exit_code(2, "pd service delete shop"), &["add --yes"]);
    assert_contains_all(
        &office.run_with_exit_code(2, "pd service delete sho --yes"),
        &["only partially matches"],
    );
    assert_contains_all(&office.run("pd service remove shop -y"), &["deleted service shop"]);
}

#[test]
fn apply_rejects_empty_input() {
    let office = office();
    for script in
        ["touch empty.yaml; pd apply -f empty.yaml --prune --yes", "echo '# nothing' | pd apply -f -"]
    {
        assert_contains_all(&office.run_with_exit_code(2, script), &["the input contains no configuration"]);
    }
}

#[test]
fn dry_run_fails_with_same_error_as_real_deletion() {
    let office = office();
    office.run(
        r#"pd heartbeat create backup --service shop --period 1d; pd team create sales; pd team create idle
        pd channel create list email ops@example.org; pd policy level set ops 1 --channel list
        pd apply -f - <<'END'
teams = [{ name = "web", parent = "store" }]
business_services = [{ name = "Checkout", team = "sales", depends_on = [{ service = "shop" }] }]
END"#,
    );
    let before = office.run("pd export");
    for (object, blocker) in [
        ("team delete store", "subteam `web`"),
        ("team delete sales", "Checkout"),
        ("user delete bob", "schedule `primary`"),
        ("service delete shop", "heartbeat `backup`"),
        ("channel delete list", "`ops`"),
    ] {
        let dry_run = office.run_with_exit_code(1, &format!("pd {object} --dry-run"));
        assert_contains_all(&dry_run, &[blocker]);
        assert_eq!(dry_run, office.run_with_exit_code(1, &format!("pd {object} --yes")));
    }
    assert_contains_all(
        &office.run_with_exit_code(5, "pd override delete primary P1A2B3C --dry-run"),
        &["override P1A2B3C not found"],
    );
    assert_eq!(office.run("pd team delete idle --dry-run"), "would delete team idle\n");
    assert_eq!(office.run("pd export"), before);
    assert_contains_all(
        &office.run("pd heartbeat delete backup; pd service delete shop --dry-run"),
        &["remove it from the dependencies of Checkout (business service)", "would delete service shop"],
    );
}
