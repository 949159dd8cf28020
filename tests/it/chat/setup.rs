//! `pd setup slack`, `pd doctor`, and apps that have only the scopes for pages.

use pd_kit::mocks::slack::Server;
use pd_kit::mocks::slack_workspace::member_id;
use pd_kit::office::{assert_contains_all, status};
use serde_json::Value;

use super::{OPS, SIGNED, Team};

#[test]
fn app_with_two_scopes_keeps_working_and_doctor_names_the_rest() {
    let slack = Server::start();
    slack.workspace(|workspace| workspace.scopes = Some(vec!["chat:write", "im:write"]));
    let team = Team::start_with(slack, &SIGNED, "");
    let manifest = team.office.rig.ok(&["setup", "slack", "--public-url", "https://pd.example.com"]);
    let manifest: Value = serde_json::from_str(&manifest).unwrap();
    assert_eq!(manifest["features"]["slash_commands"][0]["url"], "https://pd.example.com/answers/slack");
    let scopes = manifest["oauth_config"]["scopes"]["bot"].as_array().unwrap();
    let missing: Vec<_> = scopes[2..].iter().map(|scope| scope.as_str().unwrap()).collect();
    assert_contains_all(&team.office.run("pd doctor || true"), &missing);

    team.office
        .run(&format!("pd user contact add bob slack {}; pd user rule add bob slack", member_id("bob")));
    team.office.trigger("shop", "disk full");
    team.wait_until("the page and the post are sent", || team.slack.messages().len() == 2);
    assert!(!team.messages_in(OPS)[0].to_string().contains("Acknowledge"));
    assert_contains_all(&team.command("bob", "ack 1"), &["Nothing was done", "lacks the scope users:read"]);

    let page = team.slack.messages().iter().position(|message| message["channel"] != OPS).unwrap();
    let press = team.slack.button_payload(page, "Acknowledge");
    let address = &team.office.rig.context().address;
    pd_kit::mocks::slack::call_back(address, &press, SIGNED[1].1, std::time::Duration::ZERO);
    assert_eq!(status(&team.office, 1), "acknowledged");
}

#[test]
fn manifest_needs_https_or_socket_mode() {
    let team = Team::start("");
    assert_contains_all(
        &team.office.run_with_exit_code(2, "pd setup slack"),
        &["only HTTPS", "--socket-mode"],
    );
    let steps = team.office.run("pd setup slack --socket-mode");
    assert_contains_all(&steps, &["\"socket_mode_enabled\": true", "app_token_file"]);
    assert_contains_all(&team.office.run("pd doctor || true"), &["Slack accepts the app's token"]);
}
