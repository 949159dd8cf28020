//! Slack: how API errors are interpreted, reply buttons, and messages that are updated to show the incident's
//! status.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_channels::replies::Awaited;
use pd_domain::incident::Status;
use pd_domain::user::channel::Channel;
use pd_kit::mocks::slack::{APP_TOKEN, DISABLED, Failure, SIGNING_SECRET, Server, TOKEN, call_back};
use pd_kit::rig::Rig;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Outcome;
use serde_json::{Value, json};

use super::outcome_text;
use super::paging::{SOON, outcomes, page_by, status, transports};

const ANN: &str = "U012AB3CD";

/// `secrets` lists the settings that refer to a file, each paired with that file's contents.
fn config(server: &Server, folder: &Path, secrets: &[(&str, &str)]) -> String {
    let file = |(key, secret): &(&str, &str)| {
        let path: PathBuf = folder.join(key);
        std::fs::write(&path, format!("{secret}\n")).unwrap();
        format!("{key} = \"{}\"\n", path.display())
    };
    let secrets: String = secrets.iter().map(file).collect();
    format!("[deliver.slack]\nurl = \"{}\"\n{secrets}", server.url())
}

#[tokio::test]
async fn slack_response_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    for (failure, token, member, expected, todo) in [
        (None, TOKEN, ANN, "sent", ""),
        // Problems with the recipient's address.
        (None, TOKEN, DISABLED, "permanent", ""),
        (Some(Failure::Error("channel_not_found")), TOKEN, ANN, "permanent", ""),
        (Some(Failure::Error("user_not_found")), TOKEN, ANN, "permanent", ""),
        (Some(Failure::Error("not_in_channel")), TOKEN, ANN, "permanent", ""),
        // Problems that an administrator must fix.
        (None, "xoxb-wrong", ANN, "retry", "bot token"),
        (Some(Failure::Error("token_revoked")), TOKEN, ANN, "retry", "bot token"),
        (Some(Failure::Error("missing_scope")), TOKEN, ANN, "retry", "chat:write"),
        (Some(Failure::Error("messages_tab_disabled")), TOKEN, ANN, "retry", "Messages Tab"),
        // Transient failures.
        (Some(Failure::Error("ratelimited")), TOKEN, ANN, "retry", ""),
        (Some(Failure::TooMany(7)), TOKEN, ANN, "retry", ""),
        (Some(Failure::Unavailable), TOKEN, ANN, "retry", ""),
        // Failures after which the message may have been delivered.
        (Some(Failure::Error("fatal_error")), TOKEN, ANN, "unknown", ""),
        (Some(Failure::SentAndFailed(500)), TOKEN, ANN, "unknown", ""),
        (Some(Failure::SentAndReset), TOKEN, ANN, "unknown", ""),
        (Some(Failure::Hang), TOKEN, ANN, "unknown", ""),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let config = config(&server, folder.path(), &[("token_file", token)])
            + &super::timeout_setting(failure == Some(Failure::Hang));
        let transports = transports(&config);
        let message = fixture::message_to(member);
        let outcome = transports.by_channel[&Channel::Slack].send(&message).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?} {member}: {detail}");
        if failure == Some(Failure::Error("not_in_channel")) {
            assert!(detail.contains("not_in_channel: add the Slack app"), "{detail}");
        }
        if failure == Some(Failure::TooMany(7)) {
            assert!(matches!(outcome, Outcome::Retry { after: Some(after), .. } if after.as_secs() == 7));
        }
        let problem = transports.providers[&Channel::Slack].statuses().remove(0).problem;
        let shown = problem.and_then(|problem| problem.todo).unwrap_or_default();
        assert!(shown.contains(todo) && shown.is_empty() == todo.is_empty(), "{failure:?}: {shown}");
    }
}

#[tokio::test]
async fn messages_stay_within_slack_limits() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start();
    let transports = transports(&config(&server, folder.path(), &[("token_file", TOKEN)]));
    let message = fixture::message_to(ANN);
    for _ in 0..5 {
        let outcome = transports.by_channel[&Channel::Slack].send(&message).await;
        assert_eq!(outcome_text(&outcome).0, "sent");
    }
    // A message whose blocks are rejected is resent as short plain text.
    server.fail_once(Failure::Error("invalid_blocks"));
    let outcome = transports.by_channel[&Channel::Slack].send(&message).await;
    assert_eq!(outcome_text(&outcome).0, "sent");
    assert_eq!(server.rejected(), Vec::<String>::new());
    let messages = server.messages();
    assert_eq!(messages.len(), 6);
    assert!(messages[5]["text"].as_str().unwrap().contains("https://pd.example.com/a/"), "{}", messages[5]);
}

#[tokio::test]
async fn six_long_incidents_keep_their_buttons() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start();
    let secrets = [("token_file", TOKEN), ("signing_secret_file", SIGNING_SECRET)];
    let slack =
        Arc::clone(&transports(&config(&server, folder.path(), &secrets)).by_channel[&Channel::Slack]);
    let mut message =
        fixture::message_about((1..=6).map(|n| fixture::about(n, &"disk ".repeat(60))).collect());
    message.to.address = ANN.to_owned();
    for about in message.about_mut() {
        Arc::make_mut(&mut about.incident).details = Some("at <main> & \"friends\"\n".repeat(200).into());
    }
    let count = |text: &str| server.messages()[0]["blocks"].to_string().matches(text).count();
    let (_, receipt) = outcome_text(&slack.send(&message).await);
    assert_eq!((count("\"Acknowledge\""), count("\"Acknowledge all\""), count("```")), (6, 1, 12));

    for about in message.about_mut() {
        Arc::make_mut(&mut about.incident).status = Status::Acknowledged;
        about.explanation = Some("acknowledged by ann ".repeat(100));
    }
    slack.update(&receipt, &message).await;
    assert_eq!((count("\"Acknowledge\""), count("\"Resolve\"")), (0, 6));
    assert_eq!(server.rejected(), Vec::<String>::new());

    // If Slack still rejects an update, the blocks are cleared so that no stale status remains.
    server.reject_update_once("msg_blocks_too_long");
    slack.update(&receipt, &message).await;
    assert_eq!(server.messages()[0]["blocks"], json!([]));
}

#[test]
fn a_page_arrives_once() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&config(&server, rig.home(), &[("token_file", TOKEN)]));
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
        rig.wait_until("the outcome is known", SOON, || outcomes(&rig, "slack", n).len() == 1);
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
fn button_press_acknowledges_incident_and_updates_message() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let secrets = [("token_file", TOKEN), ("signing_secret_file", SIGNING_SECRET)];
    rig.configure(&config(&server, rig.home(), &secrets));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    page_by(&rig, "slack_contact_method", "ann", "https://acme.slack.com/team/U012AB3CD", None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", SOON, || outcomes(&rig, "slack", 1).len() == 1);
    assert_eq!(outcomes(&rig, "slack", 1)[0].0, "success");
    assert_eq!(server.messages().len(), 1);

    let address = rig.context().address.clone();
    let now = Duration::ZERO;
    let acknowledge = server.button_payload(0, "Acknowledge");
    assert_eq!(call_back(&address, &acknowledge, "another secret", now), 403);
    assert_eq!(call_back(&address, &acknowledge, SIGNING_SECRET, Duration::from_secs(600)), 403);
    // A press in a channel is not accepted, because anyone could have made it.
    let mut shared = acknowledge.clone();
    shared["container"]["channel_id"] = json!("C012AB3CD");
    assert_eq!(call_back(&address, &shared, SIGNING_SECRET, now), 200);
    rig.wait_until("the reason is told", SOON, || server.replies().len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    // The server responds to Slack only after the action is stored.
    assert_eq!(call_back(&address, &acknowledge, SIGNING_SECRET, now), 200);
    assert_eq!(status(&rig, 1), "acknowledged");
    let shown = || server.messages()[0]["blocks"].to_string();
    rig.wait_until("the message shows it", SOON, || shown().contains("cknowledged by ann"));
    assert!(!shown().contains("\"Acknowledge\""), "{}", shown());
    // Slack opens links itself, but still reports the button press.
    assert_eq!(call_back(&address, &server.button_payload(0, "Open"), SIGNING_SECRET, now), 200);

    // The alert source resolves the incident.
    assert_eq!(
        rig.post_event(&pd_kit::rig::event(&rig.context().routing_key, "resolve", "first")).status,
        202
    );
    rig.wait_until("the message shows it", SOON, || shown().contains("esolved by the alert source"));
    assert!(!shown().contains("\"Resolve\""), "{}", shown());

    // A user who presses an invalid button gets an explanation.
    let mut invalid = acknowledge;
    invalid["actions"][0]["value"] = json!("aaaaaaaa");
    invalid["actions"][0]["action_ts"] = json!("1548426417.999999");
    assert_eq!(call_back(&address, &invalid, SIGNING_SECRET, now), 200);
    rig.wait_until("the reason is told", SOON, || server.replies().len() == 2);
    let reply = server.replies().remove(1);
    assert_eq!((&reply["response_type"], &reply["replace_original"]), (&json!("ephemeral"), &json!(false)));
    assert_eq!((server.messages().len(), server.rejected()), (1, Vec::new()));
    let log = rig.output();
    for secret in [TOKEN, SIGNING_SECRET] {
        assert_eq!(log.lines().find(|line| line.contains(secret)), None, "{secret} is in the log");
    }
}

#[test]
fn buttons_work_without_a_public_address() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let secrets = [("token_file", TOKEN), ("app_token_file", APP_TOKEN)];
    rig.configure(&config(&server, rig.home(), &secrets));
    rig.up();
    page_by(&rig, "slack_contact_method", "ann", ANN, None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", SOON, || server.messages().len() == 1);
    rig.wait_until("the socket is open", SOON, || server.sockets() == 1);
    server.send_envelope("interactive", server.button_payload(0, "Acknowledge"));
    rig.wait_until("it is confirmed", SOON, || server.confirmed().len() == 1);
    // An action is confirmed to Slack only after it is stored.
    assert_eq!(status(&rig, 1), "acknowledged");

    // Slack periodically asks the client to reconnect.
    server.send_envelope("disconnect", Value::Null);
    rig.wait_until("there is a new socket", SOON, || server.sockets() == 2);
    server.send_envelope("interactive", server.button_payload(0, "Resolve"));
    rig.wait_until("it is resolved", SOON, || status(&rig, 1) == "resolved");
    rig.wait_until("it is confirmed", SOON, || server.confirmed().len() == 2);
    let shown = || server.messages()[0]["blocks"].to_string();
    rig.wait_until("the message shows it", SOON, || shown().contains("esolved by ann"));
}

#[test]
fn status_reports_socket_connection_failure() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    rig.configure(&config(&server, rig.home(), &[("token_file", TOKEN), ("app_token_file", "xapp-wrong")]));
    rig.up();
    let reports_cause =
        |line: &str| line.contains("provider slack (answers): ") && line.contains("`app_token_file`");
    rig.wait_until("the status shows it", SOON, || rig.ok(&["status"]).lines().any(reports_cause));
}

#[tokio::test]
async fn too_many_websockets_is_reported_and_reconnects_back_off() {
    let server = Server::start();
    server.reject_sockets();
    let folder = tempfile::tempdir().unwrap();
    let transports =
        transports(&config(&server, folder.path(), &[("token_file", TOKEN), ("app_token_file", APP_TOKEN)]));
    let clock = super::clock();
    let awaited = Awaited { position: None, messages: &Vec::new };
    for _ in 0..2 {
        transports.polled[0].next(&awaited).await;
    }
    // The two backoff delays are at least half of one second and half of two seconds.
    assert!(clock.monotonic() >= Duration::from_millis(1500), "{:?}", clock.monotonic());
    assert_eq!(server.sockets(), 2);
    let status = transports.statuses().pop().unwrap();
    assert!(status.problem.unwrap().contains("too_many_websockets"));
    assert!(status.todo.unwrap().contains("10 connections per app"));
}
