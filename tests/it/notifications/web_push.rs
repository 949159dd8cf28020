//! Tests Web Push end to end, from encryption on the server to the button in the notification.

use std::time::Duration;

use pd_kit::mocks::http::Reply;
use pd_kit::mocks::web_push::Subscription;
use pd_kit::office::{LIMIT, Office, assert_contains_all, office, signed_in};
use pd_kit::rig::browser::{Browser, Page};

/// Subscribes to push notifications by posting the same form as the page's script.
fn subscribe(office: &Office, browser: &mut Browser) -> Subscription {
    let subscription = Subscription::start();
    let profile = browser.open(&office.url("/app/me"));
    let json = subscription.to_json();
    let [endpoint, public, auth] = ["/endpoint", "/keys/p256dh", "/keys/auth"]
        .map(|pointer| json.pointer(pointer).unwrap().as_str().unwrap());
    let form = Page {
        html: profile.html.replace("<button class=\"main\">Turn", "<input name=\"address\"><button>Turn"),
        ..profile
    };
    browser
        .press(&form, "Turn on push", &[("address", &format!("{endpoint}#{public}.{auth}"))])
        .shows(200, &["Push to"]);
    subscription
}

#[test]
fn expired_subscription_is_reported_after_throttled_push_is_retried() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let subscription = subscribe(&office, &mut bob);
    subscription.service.reply_once_with(Reply::Status(406));
    subscription.service.reply_with(Reply::Status(410));
    office.trigger("shop", "disk full");
    office.wait_for_email("bob", "disk full");
    subscription.service.wait_for(2, LIMIT);
    assert_contains_all(
        &office.wait_for_email("bob", "cannot send push notifications"),
        &["the browser has ended its subscription"],
    );
    assert!(!office.run("pd user show bob -o json").contains("web_push"));
    subscribe(&office, &mut bob);
}

#[test]
fn push_is_retried_after_5xx_with_same_id_and_vapid_token() {
    for status in [500, 502, 504] {
        let office = office();
        let subscription = subscribe(&office, &mut signed_in(&office, "bob"));
        subscription.service.reply_once_with(Reply::Status(status));
        office.trigger("shop", "disk full");
        let requests = subscription.service.wait_for(2, LIMIT);
        let authorization = requests[0].header("authorization");
        assert_eq!(requests[1].header("authorization"), authorization);
        let key = authorization.split_once(", k=").unwrap().1;
        let [first, retry] = [0, 1].map(|index| subscription.read(&requests[index], key)["id"].take());
        assert!(first.is_string() && first == retry);
    }
}

#[test]
fn push_rejection_reason_is_logged() {
    let office = office();
    let subscription = subscribe(&office, &mut signed_in(&office, "bob"));
    subscription.service.reply_with(Reply::Error(403, r#"{"reason":"BadJwtToken"}"#));
    office.trigger("shop", "disk full");
    office.wait_for_email("bob", "cannot send push notifications");
    assert_contains_all(&office.rig.output(), &["BadJwtToken"]);
}

#[test]
fn push_is_delivered_after_applying_stale_config_and_resubscribing() {
    let office = office();
    office.run("pd export > team.toml");
    let mut bob = signed_in(&office, "bob");
    subscribe(&office, &mut bob);
    office.run("pd apply -f team.toml --yes");
    office.wait(Duration::from_hours(1));
    let renewed = subscribe(&office, &mut bob);
    office.trigger("shop", "disk full");
    renewed.service.wait_for(1, LIMIT);
}

#[test]
fn evicting_a_session_removes_its_push_subscription() {
    let office = office();
    subscribe(&office, &mut signed_in(&office, "bob"));
    office.wait(Duration::from_hours(48));
    for _ in 0..20 {
        signed_in(&office, "bob");
    }
    office.wait_for_email("bob", "turned off push notifications");
    assert!(!office.run("pd user show bob -o json").contains("web_push"));
}

#[test]
fn push_subscription_survives_new_sign_in_but_not_session_revocation() {
    let office = office();
    let mut bob = signed_in(&office, "bob");
    let subscription = subscribe(&office, &mut bob);
    let again = bob.open(office.run("pd user login bob --jq .url").trim());
    bob.press(&again, "Sign in", &[]);
    office.trigger("shop", "disk full");
    subscription.service.wait_for(1, LIMIT);
    office.run("pd resolve 1; pd session end --user bob");
    office.rig.wait_until_idle();
    // Let the first page's bundling window elapse.
    office.wait(Duration::from_secs(30));
    let before = subscription.service.requests().len();
    office.trigger("shop", "queue grows");
    office.wait_for_email("bob", "queue grows");
    office.rig.wait_until_idle();
    assert_eq!(subscription.service.requests().len(), before);
}
