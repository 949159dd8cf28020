//! Tests Slack's reply buttons, and how messages are updated to show the incident's status.

use std::time::Duration;

use pd_kit::mocks::slack::{APP_TOKEN, Failure, SIGNING_SECRET, Server, TOKEN, call_back};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

use super::paging::{outcomes, page_by, status};

const ANN: &str = "U012AB3CD";

#[test]
fn page_is_delivered_only_once() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&server.config(rig.home(), &[("token_file", TOKEN)]));
    rig.up();
    for (n, failure, status) in [
        (1, None, "success"),
        // The message was posted but the response was lost, so it is not retried.
        (2, Some(Failure::SentAndReset), "unknown"),
        // The message was definitely not posted, so it is retried.
        (3, Some(Failure::TooMany(1)), "success"),
        (4, Some(Failure::Error("channel_not_found")), "failed"),
    ] {
        // Use a new user each time, because a second page to the same user would be delayed for bundling.
        page_by(&rig, "slack_contact_method", &format!("user-{n}"), &format!("{ANN}{n}"), None);
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        assert_eq!(rig.trigger(&n.to_string()).status, 202);
        rig.wait_until("the outcome is known", LIMIT, || outcomes(&rig, "slack", n).len() == 1);
        assert_eq!(outcomes(&rig, "slack", n)[0].0, status, "{failure:?}");
    }
    let pages = server.messages();
    assert_eq!(pages.len(), 3);
    // Without a signing secret or app token, pd cannot receive button presses, so the message only links to a web
    // page with the buttons.
    let buttons = pages[0]["blocks"].as_array().unwrap().last().unwrap()["elements"].clone();
    let reply_url = buttons[0]["url"].as_str().unwrap();
    assert!(buttons.as_array().unwrap().len() == 1 && reply_url.contains("/a/"), "{buttons}");
}

#[test]
fn button_press_updates_both_incident_and_message() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let secrets = [("token_file", TOKEN), ("signing_secret_file", SIGNING_SECRET)];
    rig.configure(&server.config(rig.home(), &secrets));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    page_by(&rig, "slack_contact_method", "ann", "https://acme.slack.com/team/U012AB3CD", None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "slack", 1).len() == 1);
    assert_eq!(outcomes(&rig, "slack", 1)[0].0, "success");
    assert_eq!(server.messages().len(), 1);

    let address = rig.context().address.clone();
    let now = Duration::ZERO;
    let acknowledge = server.button_payload(0, "Acknowledge");
    assert_eq!(call_back(&address, &acknowledge, "another secret", now), 403);
    assert_eq!(call_back(&address, &acknowledge, SIGNING_SECRET, Duration::from_secs(600)), 403);
    // A button press in a shared channel is rejected, because anyone in the channel could have pressed the button.
    let mut shared = acknowledge.clone();
    shared["container"]["channel_id"] = json!("C012AB3CD");
    assert_eq!(call_back(&address, &shared, SIGNING_SECRET, now), 200);
    rig.wait_until("the reason is told", LIMIT, || server.replies().len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    // The server responds to Slack only after the action is stored.
    assert_eq!(call_back(&address, &acknowledge, SIGNING_SECRET, now), 200);
    assert_eq!(status(&rig, 1), "acknowledged");
    let shown = || server.messages()[0]["blocks"].to_string();
    rig.wait_until("the message shows it", LIMIT, || shown().contains("cknowledged by ann"));
    assert!(!shown().contains("\"Acknowledge\""), "{}", shown());
    // Slack opens a link button's URL itself, but still sends a callback for the press.
    assert_eq!(call_back(&address, &server.button_payload(0, "Open"), SIGNING_SECRET, now), 200);

    // The alert source resolves the incident.
    assert_eq!(
        rig.post_event(&pd_kit::rig::event(&rig.context().routing_key, "resolve", "first")).status,
        202
    );
    rig.wait_until("the message shows it", LIMIT, || shown().contains("esolved by the alert source"));
    assert!(!shown().contains("\"Resolve\""), "{}", shown());

    // A user who presses an invalid button gets an explanation.
    let mut invalid = acknowledge;
    invalid["actions"][0]["value"] = json!("aaaaaaaa");
    invalid["actions"][0]["action_ts"] = json!("1548426417.999999");
    assert_eq!(call_back(&address, &invalid, SIGNING_SECRET, now), 200);
    rig.wait_until("the reason is told", LIMIT, || server.replies().len() == 2);
    let reply = server.replies().remove(1);
    assert_eq!((&reply["response_type"], &reply["replace_original"]), (&json!("ephemeral"), &json!(false)));
    assert_eq!((server.messages().len(), server.rejected()), (1, Vec::new()));
    let log = rig.output();
    for secret in [TOKEN, SIGNING_SECRET] {
        assert_eq!(log.lines().find(|line| line.contains(secret)), None, "{secret} is in the log");
    }
}

#[test]
fn buttons_work_in_socket_mode() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let secrets = [("token_file", TOKEN), ("app_token_file", APP_TOKEN)];
    rig.configure(&server.config(rig.home(), &secrets));
    rig.up();
    page_by(&rig, "slack_contact_method", "ann", ANN, None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || server.messages().len() == 1);
    rig.wait_until("the socket is open", LIMIT, || server.sockets() == 1);
    server.send_envelope("interactive", server.button_payload(0, "Acknowledge"));
    rig.wait_until("it is confirmed", LIMIT, || server.confirmed().len() == 1);
    // An action is confirmed to Slack only after it is stored.
    assert_eq!(status(&rig, 1), "acknowledged");

    // Slack periodically asks the client to reconnect.
    server.send_envelope("disconnect", Value::Null);
    rig.wait_until("there is a new socket", LIMIT, || server.sockets() == 2);
    server.send_envelope("interactive", server.button_payload(0, "Resolve"));
    rig.wait_until("it is resolved", LIMIT, || status(&rig, 1) == "resolved");
    rig.wait_until("it is confirmed", LIMIT, || server.confirmed().len() == 2);
    let shown = || server.messages()[0]["blocks"].to_string();
    rig.wait_until("the message shows it", LIMIT, || shown().contains("esolved by ann"));
}

#[test]
fn socket_connection_failure_appears_in_status() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&server.config(rig.home(), &[("token_file", TOKEN), ("app_token_file", "xapp-wrong")]));
    rig.up();
    let reports_cause =
        |line: &str| line.contains("provider slack (answers): ") && line.contains("`app_token_file`");
    rig.wait_until("the status shows it", LIMIT, || rig.ok(&["status"]).lines().any(reports_cause));
}
