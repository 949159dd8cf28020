//! Telegram: messages with buttons, who may press them, and what the messages show afterwards.
#![expect(clippy::unwrap_used, reason = "a test")]

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::answer::AnswerGrant;
use pd_domain::channel::Channel;
use pd_domain::id::IncidentNumber;
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::transport::{Message, Outcome};

use super::outcome_text;
use super::paging::{SOON, outcomes, page_by, status, transports};
use pd_kit::doubles::telegram::{BLOCKED, Failure, GROUP, MOVED, Server, TOKEN};
use pd_kit::rig::Rig;
use pd_pipeline::notify::fixture;

const ANN: i64 = 5_000_000_042;

fn config(server: &Server, token: &std::path::Path, more: &str) -> String {
    format!("[deliver.telegram]\nurl = \"{}\"\ntoken_file = \"{}\"\n{more}", server.url(), token.display())
}

#[tokio::test]
async fn what_an_answer_means() {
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
        let transports =
            transports(&config(&server, token, &super::timeout_setting(failure == Some(Failure::Hang))));
        let message = fixture::message_to(chat.to_string());
        let outcome = transports.by_channel[&Channel::Telegram].send(&message).await;
        let (word, said) = outcome_text(&outcome);
        assert_eq!(word, expected, "{failure:?}: {said}");
        if let (Outcome::Retry { after: got, .. }, Some(seconds)) = (&outcome, after) {
            assert_eq!(*got, Some(Duration::from_secs(seconds)));
        }
        if chat == GROUP {
            assert_eq!(server.messages()[0]["chat"]["id"], MOVED);
        }
    }
}

#[tokio::test]
async fn a_button_names_any_incident() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token");
    std::fs::write(&file, TOKEN).unwrap();
    let server = Server::start();
    let transports = transports(&config(&server, &file, ""));
    for (n, number) in [1, 12_345, (1 << 38) - 1].into_iter().enumerate() {
        let contact = "PZZZZZZ".parse().unwrap();
        let now = Timestamp::from_millis(4_200_000_000_000);
        let grant = AnswerGrant {
            contact_method: contact,
            incidents: vec![IncidentNumber::new(number)],
            sent_at: now,
            epoch: Some(0),
        };
        let token = Some(Keyring::new([7; 32]).sign_answer(&grant));
        let message = Message { token, ..fixture::message_to(ANN.to_string()) };
        let outcome = transports.by_channel[&Channel::Telegram].send(&message).await;
        assert_eq!(outcome_text(&outcome).0, "sent", "{number}");
        let rows = server.messages()[n]["reply_markup"]["inline_keyboard"].clone();
        assert_eq!(rows[0][0]["text"], "Acknowledge", "{number}");
    }
}

#[test]
fn a_button_acknowledges() {
    let server = Server::start();
    let mut rig = Rig::prepare("");
    let token = rig.home().join("telegram-token");
    std::fs::write(&token, TOKEN).unwrap();
    rig.configure(&config(&server, &token, ""));
    rig.set_env("PD_LOG", "trace");
    rig.up();
    // The bot says which address to give.
    server.write(ANN, "/start");
    rig.wait_until("the bot answers", SOON, || server.messages().len() == 1);
    assert!(server.messages()[0]["text"].as_str().unwrap().contains(&ANN.to_string()));

    page_by(&rig, "telegram_contact_method", "ann", &ANN.to_string(), None);
    assert_eq!(rig.trigger("first").status, 202);
    rig.wait_until("it is sent", SOON, || outcomes(&rig, "telegram", 1).len() == 1);
    assert_eq!(outcomes(&rig, "telegram", 1)[0].0, "success");
    server.press(ANN + 1, 1, "Acknowledge");
    rig.wait_until("a stranger is refused", SOON, || server.notices().len() == 1);
    assert_eq!(status(&rig, 1), "triggered");

    server.press(ANN, 1, "Acknowledge");
    rig.wait_until("it is acknowledged", SOON, || status(&rig, 1) == "acknowledged");
    rig.wait_until("its user is told", SOON, || server.notices().len() == 2);
    assert!(server.notices()[1].contains("by you"), "{:?}", server.notices());
    let shown = || server.messages()[1].to_string();
    rig.wait_until("the message shows it", SOON, || shown().contains("cknowledged by ann"));
    assert!(!shown().contains("Acknowledge\""), "{}", shown());
    rig.wait_until("all is confirmed", SOON, || server.unconfirmed() == 0);

    // What was pressed while the server was down is not lost, and nothing is done twice.
    rig.kill9();
    server.press(ANN, 1, "Resolve");
    rig.up();
    rig.wait_until("it is resolved", SOON, || status(&rig, 1) == "resolved");
    rig.wait_until("all is confirmed", SOON, || server.unconfirmed() == 0);
    assert_eq!(server.messages().len(), 2);
    assert_eq!(rig.output().lines().find(|line| line.contains(TOKEN)), None);
}
