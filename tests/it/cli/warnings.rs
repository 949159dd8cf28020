//! Tests that commands warn about valid input that would keep a page from arriving as intended.

use pd_kit::office::{LIMIT, assert_contains_all, office};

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
