//! Tests Slack's API errors, message size limits, and WebSocket reconnection.

use std::sync::Arc;
use std::time::Duration;

use pd_channels::replies::Awaited;
use pd_domain::incident::Status;
use pd_domain::user::channel::Channel;
use pd_kit::mocks::slack::{APP_TOKEN, DISABLED, Failure, SIGNING_SECRET, Server, TOKEN};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Outcome;
use serde_json::json;

use crate::{clock, outcome_text, timeout_setting, transports};

const ANN: &str = "U012AB3CD";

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
        let config = server.config(folder.path(), &[("token_file", token)])
            + &timeout_setting(failure == Some(Failure::Hang));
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
async fn message_with_rejected_blocks_is_resent_as_plain_text() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start();
    let transports = transports(&server.config(folder.path(), &[("token_file", TOKEN)]));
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
async fn bundle_of_six_incidents_with_long_text_keeps_all_buttons() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start();
    let secrets = [("token_file", TOKEN), ("signing_secret_file", SIGNING_SECRET)];
    let slack = Arc::clone(&transports(&server.config(folder.path(), &secrets)).by_channel[&Channel::Slack]);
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

#[tokio::test]
async fn websocket_limit_error_triggers_backoff() {
    let server = Server::start();
    server.reject_sockets();
    let folder = tempfile::tempdir().unwrap();
    let transports =
        transports(&server.config(folder.path(), &[("token_file", TOKEN), ("app_token_file", APP_TOKEN)]));
    let clock = clock();
    let awaited = Awaited { position: None, messages: &Vec::new };
    for _ in 0..2 {
        transports.polled[0].next(&awaited).await;
    }
    // The nominal backoff delays are 1 s and 2 s. Jitter can halve them, so together they take at least 1.5 s.
    assert!(clock.monotonic() >= Duration::from_millis(1500), "{:?}", clock.monotonic());
    assert_eq!(server.sockets(), 2);
    let status = transports.statuses().pop().unwrap();
    assert!(status.problem.unwrap().contains("too_many_websockets"));
    assert!(status.todo.unwrap().contains("10 connections per app"));
}
