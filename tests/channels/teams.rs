//! Tests the contents of Microsoft Teams cards, and how workflow responses are interpreted.

use std::time::Duration;

use pd_domain::user::channel::Channel;
use pd_kit::mocks::teams::{CONFIG, Failure, Server};
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Outcome;

use crate::{outcome_text, timeout_setting, transports};

#[tokio::test]
async fn workflow_response_determines_outcome() {
    for (failure, expected, part) in [
        (None, "sent", "202 Accepted by the workflow"),
        (Some(Failure::TooMany(7)), "retry", "429"),
        (Some(Failure::Disabled), "permanent", "turned off"),
        (Some(Failure::Forbidden), "permanent", "allow anyone to trigger the workflow"),
        (Some(Failure::Deleted), "permanent", "create a new one"),
        (Some(Failure::PostedAndFailed), "unknown", "502"),
        (Some(Failure::PostedAndReset), "unknown", ""),
        (Some(Failure::Hang), "unknown", ""),
    ] {
        let server = Server::start();
        failure.into_iter().for_each(|failure| server.fail_once(failure));
        let transports = transports(&(CONFIG.to_owned() + &timeout_setting(failure == Some(Failure::Hang))));
        let message = fixture::message_to(server.url());
        let outcome = transports.by_channel[&Channel::Teams].send(&message).await;
        let (outcome_kind, detail) = outcome_text(&outcome);
        assert_eq!(outcome_kind, expected, "{failure:?}: {detail}");
        assert!(detail.contains(part) && !detail.contains("sig="), "{failure:?}: {detail}");
        if let Outcome::Retry { after, .. } = outcome {
            assert_eq!(after, Some(Duration::from_secs(7)));
        }
    }
}

#[tokio::test]
async fn long_card_is_truncated_to_fit_size_limit() {
    let server = Server::start();
    let long = "💥\"".repeat(1_000);
    let mut message = fixture::message_about((1..=6).map(|n| fixture::about(n, &long)).collect());
    message.to.address = server.url();
    for about in message.about_mut() {
        about.service_name = long.as_str().into();
        about.explanation = Some(long.clone());
    }
    transports(CONFIG).by_channel[&Channel::Teams].send(&message).await;
    assert!(server.cards()[0].to_string().contains("more: run `pd list`"));
}

#[tokio::test]
async fn shared_room_gets_no_action_links() {
    let server = Server::start();
    let message = fixture::message_to(server.url() + "#shared");
    transports(CONFIG).by_channel[&Channel::Teams].send(&message).await;
    let card = server.cards().remove(0);
    assert_eq!(card["actions"][0]["url"], message.about()[0].html_url);
    assert!(!card.to_string().contains("/a/"), "{card}");
}
