//! Tests Telegram's API responses, polling for updates, and editing sent messages.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_channels::Transports;
use pd_channels::replies::{Awaited, Poll, Received};
use pd_domain::id::IncidentNumber;
use pd_domain::incident::Status;
use pd_domain::notification::reply::ReplyGrant;
use pd_domain::user::channel::Channel;
use pd_kit::mocks::telegram::{BLOCKED, Failure, GROUP, MOVED, OTHER_TOKEN, Server, TOKEN};
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Message, Outcome};
use serde_json::json;

use crate::{outcome_text, timeout_setting, transports};

const ANN: i64 = 5_000_000_042;

fn bot(server: &Server, token: &str) -> Transports {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token");
    std::fs::write(&file, token).unwrap();
    transports(&server.config(&file, ""))
}

async fn poll(bot: &Transports, position: Option<&str>) -> Poll {
    bot.polled[0].next(&Awaited { position, messages: &Vec::new }).await
}

#[tokio::test]
async fn telegram_response_determines_outcome() {
    let folder = tempfile::tempdir().unwrap();
    let [right, wrong] = [("right", TOKEN), ("wrong", "1:wrong")].map(|(name, token)| {
        let file = folder.path().join(name);
        std::fs::write(&file, token).unwrap();
        file
    });
    for (failure, token, chat, expected, after) in [
        (None, &right, ANN, "sent", None),
        (None, &right, GROUP, "sent", None),
        (None, &right, BLOCKED, "permanent", None),
        (None, &wrong, ANN, "retry", None),
        (Some(Failure::TooMany(7)), &right, ANN, "retry", Some(7)),
        (Some(Failure::SentAndFailed), &right, ANN, "unknown", None),
        (Some(Failure::SentAndReset), &right, ANN, "unknown", None),
        (Some(Failure::Hang), &right, ANN, "unknown", None),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let transports = transports(&server.config(token, &timeout_setting(failure == Some(Failure::Hang))));
        let message = fixture::message_to(chat.to_string());
        let outcome = transports.by_channel[&Channel::Telegram].send(&message).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        if let (Outcome::Retry { after: got, .. }, Some(seconds)) = (&outcome, after) {
            assert_eq!(*got, Some(Duration::from_secs(seconds)));
        }
        if chat == GROUP {
            assert_eq!(server.messages()[0]["chat"]["id"], MOVED);
        }
    }
}

#[tokio::test]
async fn acknowledge_button_is_included_even_for_large_incident_numbers() {
    let server = Server::start();
    let transports = bot(&server, TOKEN);
    // The token's length depends on both the incident number and the epoch.
    let cases = [(1, u32::MAX), (12_345, u32::MAX), ((1 << 28) - 1, u32::MAX), ((1 << 38) - 1, 100_000)];
    for (n, (number, epoch)) in cases.into_iter().enumerate() {
        let grant = ReplyGrant {
            contact_method: "PZZZZZZ".parse().unwrap(),
            incidents: vec![IncidentNumber::new(number)],
            sent_at: Timestamp::from_millis(4_200_000_000_000),
            epoch: Some(epoch),
        };
        let token = Some(Keyring::new([7; 32]).sign_reply_token(&grant));
        let message = Message { token, ..fixture::message_to(ANN.to_string()) };
        let outcome = transports.by_channel[&Channel::Telegram].send(&message).await;
        assert_eq!(outcome_text(&outcome).0, "sent", "{number}");
        let rows = server.messages()[n]["reply_markup"]["inline_keyboard"].clone();
        assert_eq!(rows[0][0]["text"], "Acknowledge", "{number}");
    }
}

#[tokio::test]
async fn malformed_poll_response_counts_as_failure() {
    let has_failed = async |body| {
        let server = Server::start();
        server.garble_updates(body);
        poll(&bot(&server, TOKEN), None).await.has_failed
    };
    let bodies = [json!("<html>"), json!({"ok": true}), json!({"ok": true, "result": [{}]})];
    assert_eq!(futures_util::future::join_all(bodies.map(has_failed)).await, [true; 3]);
}

#[tokio::test]
async fn new_bot_does_not_reuse_old_bots_offset_or_message_ids() {
    let server = Server::start();
    let old = bot(&server, TOKEN);
    let new = bot(&server, OTHER_TOKEN);
    let page = fixture::message_to(ANN.to_string());
    let (_, receipt) = outcome_text(&old.by_channel[&Channel::Telegram].send(&page).await);
    server.write(ANN, "ack");
    let first = poll(&old, None).await;

    // The new bot's updates are numbered from the start. Polling with the old bot's offset would skip this message,
    // and giving it the same ID as the old bot's message would make it look like a duplicate.
    server.reset_update_queue();
    server.write(ANN, "resolve");
    let second = poll(&new, first.position.as_deref()).await;
    let ([Received::Text { id: old_id, .. }], [Received::Text { id, text, .. }]) =
        (&first.received[..], &second.received[..])
    else {
        panic!("{first:?} {second:?}")
    };
    assert!(text == "resolve" && id != old_id, "{second:?}");

    // With the new bot, the old message ID refers to a different message, which must not be edited.
    new.by_channel[&Channel::Telegram].update(&receipt, &acknowledged(page)).await;
    assert!(!server.messages()[0]["text"].as_str().unwrap().contains("acknowledged"));
}

fn acknowledged(mut message: Message) -> Message {
    Arc::make_mut(&mut message.about_mut()[0].incident).status = Status::Acknowledged;
    message
}

#[tokio::test]
async fn messages_in_topics_and_migrated_groups_can_be_edited() {
    for (address, topic) in
        [(GROUP.to_string(), None), (format!("{MOVED}/15"), Some(15)), (format!("{MOVED}/1"), None)]
    {
        let server = Server::start();
        let telegram = Arc::clone(&bot(&server, TOKEN).by_channel[&Channel::Telegram]);
        let message = fixture::message_to(&address);
        let (outcome_kind, receipt) = outcome_text(&telegram.send(&message).await);
        assert_eq!(outcome_kind, "sent", "{address}: {receipt}");
        telegram.update(&receipt, &acknowledged(message)).await;
        let post = server.messages().remove(0);
        assert_eq!((post["chat"]["id"].as_i64(), post["message_thread_id"].as_i64()), (Some(MOVED), topic));
        assert!(post["text"].as_str().unwrap().contains("acknowledged"), "{address}: {post}");
    }
}
