//! Microsoft Teams: how workflow responses are interpreted, and that a page is posted only once.

use std::time::Duration;

use pd_domain::user::channel::Channel;
use pd_kit::mocks::teams::{Failure, Server};
use pd_kit::rig::Rig;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::Outcome;

use super::outcome_text;
use super::paging::{SOON, outcomes, page_by, transports};

const CONFIG: &str = "[deliver.teams]\nallow = [\"127.0.0.0/8\"]\n";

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
        let transports =
            transports(&(CONFIG.to_owned() + &super::timeout_setting(failure == Some(Failure::Hang))));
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

#[test]
fn a_page_is_posted_once() {
    let server = Server::start();
    let rig = Rig::start_with(CONFIG);
    // The card is accepted but the response is lost, so it is not retried.
    server.fail_once(Failure::PostedAndReset);
    for (n, status) in [(1, "unknown"), (2, "success")] {
        // Use a new address each time, because a second page to the same address would be delayed for bundling.
        let address = format!("{}&n={n}", server.url());
        page_by(&rig, "teams_contact_method", &format!("user-{n}"), &address, None);
        assert_eq!(rig.trigger(&n.to_string()).status, 202);
        rig.wait_until("the outcome is known", SOON, || outcomes(&rig, "teams", n).len() == 1);
        assert_eq!(outcomes(&rig, "teams", n)[0].0, status);
    }
    let cards = server.cards();
    assert_eq!(cards.len(), 2);
    let reply_url = cards[1]["actions"][0]["url"].as_str().unwrap();
    assert!(reply_url.starts_with(&format!("{}/a/", rig.url())), "{reply_url}");
    assert!(cards[1]["body"].to_string().contains("disk of 2 is full"), "{}", cards[1]);
}

#[test]
fn a_retired_url_gets_a_warning_when_it_is_added_changed_or_checked() {
    const WARNING: &str = "retired Teams workflow URLs on logic.azure.com";
    let retired =
        "https://prod-05.westeurope.logic.azure.com/workflows/6f/triggers/manual/paths/invoke?sig=x";
    let current =
        "https://default1a.environment.api.powerplatform.com/workflows/6f/triggers/manual/paths/invoke?sig=x";
    // Nothing is sent to these hosts, because no rule uses the contact method and methods added by an admin get no
    // verification code.
    let rig = Rig::start();
    let warns = |arguments: &[&str]| {
        let output = rig.pd(arguments);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(WARNING)
    };
    rig.ok(&["user", "create", "bob@example.com", "--name", "bob"]);
    assert!(warns(&["user", "contact", "add", "bob", "teams", retired]));
    assert!(warns(&["check"]));
    assert!(!warns(&["user", "contact", "set", "bob", "teams", current]));
    assert!(!warns(&["check"]));
    assert!(warns(&["user", "contact", "set", "bob", "teams", &format!("{retired}#shared")]));
}
