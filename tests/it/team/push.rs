//! Web Push, from the server's encryption to the button in the notification.

use std::time::Duration;

use pd_kit::doubles::http::Reply;
use pd_kit::doubles::web_push::Subscription;
use pd_kit::office::{office, signed_in};
use pd_kit::rig::browser::{Browser, Page};

use super::{LIMIT, Office};

/// Sends what the script sends.
fn subscribe(office: &Office, browser: &mut Browser) -> Subscription {
    let (subscription, own) = (Subscription::start(), browser.open(&office.url("/app/me")));
    let given = subscription.to_json();
    let [endpoint, public, auth] =
        ["/endpoint", "/keys/p256dh", "/keys/auth"].map(|it| given.pointer(it).unwrap().as_str().unwrap());
    let form = Page {
        html: own.html.replace("<button class=\"main\">Turn", "<input name=\"address\"><button>Turn"),
        ..own
    };
    browser
        .press(&form, "Turn push on", &[("address", &format!("{endpoint}#{public}.{auth}"))])
        .shows(200, &["Push to"]);
    subscription
}

#[test]
fn a_throttled_push_is_sent_again_and_an_ended_subscription_is_told() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let subscription = subscribe(&office, &mut bob);
    subscription.service.reply_once_with(Reply::Status(406));
    subscription.service.reply_with(Reply::Status(410));
    office.trigger("shop", "disk full");
    office.told("bob", "disk full");
    subscription.service.wait_for(2, LIMIT);
    office.told("bob", "ush");
    bob.open(&office.url("/app/me")).shows(200, &["the browser has ended its subscription"]);
    subscribe(&office, &mut bob);
    assert!(!bob.open(&office.url("/app/me")).text().contains("has ended its subscription"));
}

#[test]
fn push_outlasts_signing_in_again_and_ends_with_the_session() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let subscription = subscribe(&office, &mut bob);
    let again = bob.open(office.run("pd user login bob --jq .url").trim());
    bob.press(&again, "Sign in", &[]);
    office.trigger("shop", "disk full");
    subscription.service.wait_for(1, LIMIT);
    office.run("pd resolve 1; pd session end --user bob");
    office.rig.wait_until_idle();
    // Ends the first page's bundling window.
    office.wait(Duration::from_secs(30));
    let before = subscription.service.requests().len();
    office.trigger("shop", "queue grows");
    office.told("bob", "queue grows");
    office.rig.wait_until_idle();
    assert_eq!(subscription.service.requests().len(), before);
}
