//! Tests that commands warn about valid input that would keep a page from arriving as intended.

use pd_kit::office::{LIMIT, assert_contains_all, office, office_at};

#[test]
fn failing_provider_is_named_instead_of_a_missing_one() {
    let office = office();
    // The server has no SMS provider, and responds to the webhook with 404.
    office.run(&format!(
        "pd user contact remove dan email
        pd user contact add dan sms +491511234567; pd user rule add dan sms
        pd user contact add dan webhook {}; pd user rule add dan webhook --after 2m
        pd policy create solo dan; pd service create lab --policy solo; pd user last-resort dan",
        office.url("/nowhere")
    ));
    assert_contains_all(&office.run("pd page dan help --dry-run"), &["would page dan (webhook)"]);

    office.trigger("lab", "disk full");
    office.rig.wait_until("the status names the webhook's error", LIMIT, || {
        let status = office.run("pd status || true");
        status.lines().any(|line| line.contains("nobody could be notified") && line.contains("404"))
    });
    assert_contains_all(&office.run("pd page dan help --dry-run"), &["would page dan (webhook [failing])"]);
}

#[test]
fn user_who_cannot_be_paged_gets_a_warning() {
    let office = office();
    office.run("pd user contact add dan sms +491511234567");
    for command in ["user contact remove dan email", "user last-resort dan"] {
        for option in ["--dry-run", ""] {
            assert_contains_all(
                &office.run(&format!("pd {command} {option}")),
                &["dan has no ", "that can be paged"],
            );
        }
    }
}

#[test]
fn likely_mistakes_get_a_warning() {
    let office = office();
    let file = r#"
        escalation_policies = [{ name = "fast", levels = [{ delay = 10, targets = [{ user = "bob@example.org" }] }] }]
        event_rules = [{ name = "noise", when = "'Noisy'", drop = true }]"#;
    std::fs::write(office.rig.home().join("mistakes.toml"), file).unwrap();
    for (command, warning) in [
        (
            r#"maintenance create --for 1h --if "source == 'db1' or 'db2'""#,
            "'db2' on its own is true for every alert",
        ),
        ("schedule create desk --weekly bob --hours 9-5", "for 5 p.m., write 17"),
        ("rule add all --drop", "the rule all has no condition, so it silences every alert"),
        ("apply -f mistakes.toml --dry-run", "1 to remove"),
        ("apply -f mistakes.toml --dry-run", "10 means 10 seconds"),
        ("apply -f mistakes.toml", "'Noisy' on its own is true for every alert"),
    ] {
        assert_contains_all(&office.run(&format!("pd {command}")), &[warning]);
    }
    assert!(!office.run("pd schedule create nights --weekly bob --hours 22-6").contains("p.m."));
}

#[test]
fn offboarding_a_stand_in_warns_about_uncovered_time_off() {
    let office = office_at(Some("2038-01-04T10:00:00Z"));
    office.run("pd schedule create desk --weekly bob,carol --zone UTC; pd away 'next week' --user carol");
    assert_contains_all(
        &office.run("pd user offboard bob --to carol --dry-run"),
        &[
            "schedule desk: everyone is on time off, so carol is on call anyway",
            "carol already shares this duty",
        ],
    );
}
