//! The slash commands, and who may use them.

use pd_kit::mocks::slack::{APP_TOKEN, Server, TOKEN};
use pd_kit::mocks::slack_workspace::member_id;
use pd_kit::office::{assert_contains_all, status};
use serde_json::json;

use super::{OPS, Team, text_of};

#[test]
fn responder_works_an_incident_with_commands() {
    let team = Team::start("");
    team.office.trigger("shop", "disk full");
    for (command, expected) in [
        ("help", &["/pd ack 12", "You are bob in pd"][..]),
        ("oncall shop", &["Level 1: bob (primary)", "Level 2: carol (backup)"]),
        ("list", &["#1 disk full", "triggered · shop · bob"]),
        ("ack 1", &["#1 disk full: acknowledged by you"]),
        ("note 1 it's the log volume", &["Note added: it's the log volume"]),
        ("update 1 orders are slow", &["Status update added", "channel ops"]),
        ("snooze 1 2h", &["snoozed"]),
        ("resolve 1 -m rotated the logs", &["resolved by you"]),
        ("page carol can you check the replica?", &["Opened #2 can you check the replica?", "Paging carol"]),
        ("override create primary --user carol --for 2h", &["carol is on call in primary"]),
        ("oncall shop", &["Level 1: carol (primary)"]),
    ] {
        assert_contains_all(&team.command("bob", command), expected);
    }
    let timeline = team.office.run("pd show 1");
    assert_contains_all(&timeline, &["it's the log volume", "orders are slow", "rotated the logs"]);
    team.office.wait_for_email("carol", "can you check the replica?");
    assert_eq!(team.slack.rejected(), [""; 0]);
}

#[test]
fn unclear_command_changes_nothing() {
    let team = Team::start("");
    team.office.trigger("shop", "disk full");
    for (command, fix) in [
        ("akc 1", "did you mean ack?"),
        ("ack", "waiting for you: #1"),
        ("ack 1 99", "99"),
        ("resolve --all", "repeat it with -y"),
        ("resolve 1 fixed it", "fixed is not an incident"),
        ("snooze 1 30", "write 30m for minutes"),
        ("page carl help", "did you mean carol?"),
        ("page carol and bob help", "a page has one target"),
        ("page carol @olga help", "a page has one target"),
        ("page carol, shop is down", "a page has one target"),
        ("page carol cc shop", "a page has one target"),
        ("note 1", "the text is missing"),
    ] {
        assert_contains_all(&team.command("bob", command), &["Nothing was done", fix]);
    }
    assert_eq!(status(&team.office, 1), "triggered");
    assert_eq!(team.office.run("pd list --jq length").trim(), "1");
}

#[test]
fn retried_command_acts_once() {
    let mut team = Team::start("");
    team.office.trigger("shop", "disk full");
    let commands =
        ["note 1 restarted it", "page carol please help", "override primary --user carol --for 1h"];
    let requests = commands.map(|text| team.command_fields("bob", OPS, text));
    requests.iter().for_each(|request| _ = team.send_command(request));
    team.office.rig.restart();
    for request in &requests {
        let reply = team.send_command(request);
        assert!(!reply.contains("Nothing was done"), "{reply}");
    }
    assert_eq!(team.office.run("pd show 1").matches("restarted it").count(), 1);
    assert_eq!(team.office.run("pd list --jq length").trim(), "2");
    assert_eq!(team.office.run("pd override list primary --jq length").trim(), "1");
}

#[test]
fn member_has_only_the_permissions_of_the_user_with_their_verified_address() {
    let team = Team::start("");
    team.slack.workspace(|workspace| {
        for (name, field, value) in
            [("new", "is_email_confirmed", json!(false)), ("vendor", "team_id", json!("T0002"))]
        {
            let member = workspace.add_member(name);
            member["profile"]["email"] = json!("bob@example.org");
            member[field] = value;
        }
    });
    team.office.run(&format!("pd user contact add bob slack {}", member_id("gus")));
    team.office.trigger("shop", "disk full");
    let changes = ["ack 1", "resolve 1", "snooze 1", "note 1 hi", "update 1 hi", "page bob hi", "channel 1"];
    for (name, reason) in [
        ("olga", "role"),
        ("gus", "no pd account has your Slack email address, gus@example.org"),
        ("new", "no verified email address"),
        ("vendor", "no verified email address"),
    ] {
        for command in changes.into_iter().chain(["override primary --user carol --for 1h"]) {
            assert_contains_all(&team.command(name, command), &["Nothing was done", reason]);
        }
    }
    assert_contains_all(&team.command("olga", "list"), &["disk full"]);
    for command in ["list", "oncall"] {
        assert_contains_all(&team.command("gus", command), &["no pd account"]);
    }
    team.office.run(
        "pd team create payments carol; pd policy set store --team payments
        pd schedule create spare --weekly carol; pd policy create cards spare --team payments
        pd service create cards --policy cards; pd team set payments --default-role observer",
    );
    team.office.trigger("cards", "cards fail");
    assert_contains_all(&team.command("bob", "ack 2"), &["protected team payments"]);
    assert_eq!([status(&team.office, 1), status(&team.office, 2)], ["triggered"; 2]);
}

#[test]
fn settings_let_members_without_account_look_up_and_page() {
    let team = Team::start("guest_commands = ['oncall', 'page']");
    team.slack.workspace(|workspace| workspace.add_member("temp")["is_restricted"] = json!(true));
    assert_contains_all(&team.command("gus", "oncall"), &["Level 1: bob"]);
    assert_contains_all(&team.command("gus", "page shop checkout hangs"), &["Opened #1", "Paging", "bob"]);
    team.office.wait_for_email("bob", "checkout hangs (from gus in Slack)");
    for (name, command) in [("gus", "ack 1"), ("gus", "list"), ("temp", "oncall"), ("temp", "page shop hi")] {
        assert_contains_all(&team.command(name, command), &["Nothing was done", "no pd account"]);
    }
}

#[test]
fn commands_and_shared_buttons_work_in_socket_mode() {
    let team = Team::start_with(Server::start(), &[("token_file", TOKEN), ("app_token_file", APP_TOKEN)], "");
    team.office.trigger("shop", "disk full");
    team.wait_for_first_message(OPS, "Resolve");
    team.slack.send_envelope("slash_commands", team.command_fields("bob", OPS, "ack 1"));
    let has_reply = |text: &str| team.slack.replies().iter().any(|reply| text_of(reply).contains(text));
    team.wait_until("the command is answered", || has_reply("acknowledged by you"));

    let mut press = team.slack.button_payload(0, "Resolve");
    press["user"]["id"] = json!(member_id("carol"));
    team.slack.send_envelope("interactive", press);
    team.wait_for_first_message(OPS, "esolved by carol");
    team.wait_until("both envelopes are acknowledged", || team.slack.confirmed().len() == 2);
}
