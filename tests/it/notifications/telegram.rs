//! Tests Telegram messages with buttons: who may press the buttons, and how the messages are updated afterward.

use std::time::Duration;

use pd_kit::mocks::telegram::{Server, TOKEN};
use pd_kit::office::LIMIT;
use pd_kit::rig::Rig;
use serde_json::json;

use super::paging::{outcomes, page_by, status};

const ANN: i64 = 5_000_000_042;

/// Starts a server that pages Ann through the mock bot, and waits until the page for the first incident has been
/// sent.
fn paging_ann(server: &Server) -> Rig {
    let mut rig = Rig::prepare("");
    let token = rig.secret_file("telegram-token", TOKEN);
    rig.configure(&server.config(token.as_ref(), ""));
    rig.control_clock();
    rig.up();
    page_by(&rig, "telegram_contact_method", "ann", &ANN.to_string(), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "telegram", 1).len() == 1);
    rig
}

#[test]
fn button_press_acknowledges_incident() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let token = rig.home().join("telegram-token");
    std::fs::write(&token, TOKEN).unwrap();
    rig.configure(&server.config(&token, ""));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    // The bot replies with the chat ID to use as the contact address.
    server.write(ANN, "/start");
    rig.wait_until("the bot answers", LIMIT, || server.messages().len() == 1);
    assert!(server.messages()[0]["text"].as_str().unwrap().contains(&ANN.to_string()));

    page_by(&rig, "telegram_contact_method", "ann", &ANN.to_string(), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "telegram", 1).len() == 1);
    assert_eq!(outcomes(&rig, "telegram", 1)[0].0, "success");
    server.press(ANN + 1, 1, "Acknowledge");
    rig.wait_until("a stranger is refused", LIMIT, || server.notices().len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    server.press(ANN, 1, "Acknowledge");
    rig.wait_until("it is acknowledged", LIMIT, || status(&rig, 1) == "acknowledged");
    rig.wait_until("its user is told", LIMIT, || server.notices().len() == 2);
    assert!(server.notices()[1].contains("by you"), "{:?}", server.notices());
    let shown = || server.messages()[1].to_string();
    rig.wait_until("the message shows it", LIMIT, || shown().contains("cknowledged by ann"));
    assert!(!shown().contains("Acknowledge\""), "{}", shown());
    rig.wait_until("all is confirmed", LIMIT, || server.unconfirmed() == 0);

    // A button pressed while the server is down is not lost, and nothing is processed twice.
    rig.kill9();
    server.press(ANN, 1, "Resolve");
    rig.up();
    rig.wait_until("it is resolved", LIMIT, || status(&rig, 1) == "resolved");
    rig.wait_until("all is confirmed", LIMIT, || server.unconfirmed() == 0);
    assert_eq!(server.messages().len(), 2);
    assert_eq!(rig.output().lines().find(|line| line.contains(TOKEN)), None);
}

#[test]
fn reply_acts_on_the_incident_in_the_quoted_message() {
    let server = Server::start();
    let rig = paging_ann(&server);
    // Advance the clocks so that the second page is not delayed for bundling.
    rig.advance_clock(Duration::from_secs(60));
    server.advance_clock(Duration::from_secs(62));
    assert_eq!(rig.trigger("second").status, 202);
    rig.wait_until("it is sent", LIMIT, || outcomes(&rig, "telegram", 2).len() == 1);
    server.reply(ANN, 0, "resolve");
    rig.wait_until("the bot replies", LIMIT, || server.messages().len() == 3);
    assert_eq!([status(&rig, 1), status(&rig, 2)], ["resolved", "triggered"]);
    let reply = server.messages()[2]["text"].as_str().unwrap().to_owned();
    assert!(reply.starts_with("#1 ") && reply.contains("Still unacknowledged: #2"), "{reply}");
}

#[test]
fn message_flood_from_unknown_chats_does_not_block_replies() {
    let server = Server::start();
    let mut rig = paging_ann(&server);
    rig.kill9();
    for stranger in 1..=40 {
        server.write(stranger, &"💥".repeat(4_096));
        server.write(41, "/start");
    }
    server.write(ANN, "ack");
    rig.up();
    rig.wait_until("all is confirmed", LIMIT, || server.unconfirmed() == 0);
    assert_eq!(status(&rig, 1), "acknowledged");
    assert_eq!(server.messages().iter().filter(|message| message["chat"]["id"] != ANN).count(), 3);
}

#[test]
fn malformed_poll_response_appears_in_status() {
    let server = Server::start();
    server.garble_updates(json!({"ok": true}));
    let rig = paging_ann(&server);
    let line = "provider telegram (answers): the response is not a list of updates";
    rig.wait_until("the status shows it", LIMIT, || rig.ok(&["status"]).contains(line));
    assert!(rig.ok(&["status"]).contains("provider telegram: ok"));
}

#[test]
fn cli_accepts_topic_in_chat_address() {
    let server = Server::start();
    let rig = paging_ann(&server);
    rig.ok(&["user", "contact", "add", "me", "telegram", "-1001234/14", "--label", "ops"]);
    rig.ok(&["channel", "create", "ops", "telegram", "-1001234/15"]);
    rig.ok(&["channel", "test", "ops"]);
    assert!(
        server.messages().iter().any(|message| message["message_thread_id"] == 15),
        "{:?}",
        server.messages()
    );
}
