//! Web Push, from the server's encryption to the button in the notification.

use std::time::Duration;

use pd_kit::doubles::http::Reply;
use pd_kit::doubles::web_push::Subscription;
use pd_kit::rig::browser::{Browser, Page};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;

use super::app::{office, status};
use super::in_chromium::{send, sign_in_as_bob};
use super::sign_in::signed_in;
use super::{LIMIT, Office};

#[test]
fn a_push_is_shown_and_its_button_acknowledges_or_says_that_it_has_not() {
    let Some(browser) = &mut Chromium::start() else { return };
    let (mut office, subscription) = (office(), Subscription::start());
    browser.call("Browser.grantPermissions", json!({"permissions": ["notifications"]}));
    browser.call("ServiceWorker.enable", json!({}));
    sign_in_as_bob(&office, browser);
    browser.open(&office.url("/app/me"));
    // The real one would ask the browser's maker.
    browser.evaluate(&format!(
        "PushManager.prototype.getSubscription = async () => window.made;
        PushManager.prototype.subscribe = async ({{applicationServerKey}}) => {{
            const given = {}; window.key = applicationServerKey;
            return window.made = {{...given, toJSON: () => given}};
        }}",
        subscription.to_json()
    ));
    send(browser, "Turn push on", "Push is on");
    office.trigger("shop", "disk full");
    let request = subscription.service.wait_for(1, LIMIT).remove(0);
    assert_eq!(request.header("urgency"), "high");
    let data = subscription.read(&request, browser.evaluate("key").as_str().unwrap()).to_string();
    let registration = browser
        .events
        .iter()
        .find_map(|event| event["params"]["registrations"][0].get("registrationId"))
        .cloned();
    browser.call(
        "ServiceWorker.deliverPushMessage",
        json!({"origin": office.url(""), "registrationId": registration, "data": data}),
    );

    let shown = |browser: &mut Chromium, title: &str| {
        // One that is asked for while it is being shown vanishes.
        std::thread::sleep(Duration::from_secs(2));
        let all = "navigator.serviceWorker.ready.then((it) => it.getNotifications())";
        browser.wait_for(&format!(
            "{all}.then(([it]) => it.title.includes('{title}') && it.actions.map((it) => it.title))"
        ))
    };
    let acknowledge = |browser: &mut Chromium| {
        browser.evaluate_in_worker(
            "(async () => {
                self.first ??= (await registration.getNotifications())[0];
                const event = new NotificationEvent('notificationclick', {notification: first, action: first.actions[0].action});
                await new Promise((done) => dispatchEvent(Object.assign(event, {waitUntil: done})));
            })()",
        )
    };
    assert_eq!(shown(browser, "disk full")[0], "Acknowledge");
    office.rig.wait_until_idle();
    office.rig.kill9();
    acknowledge(browser);
    shown(browser, "NOT acknowledged");
    office.rig.up();
    assert_eq!(status(&office, 1), "triggered");
    acknowledge(browser);
    assert_eq!(status(&office, 1), "acknowledged");
}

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
    let before = subscription.service.requests().len();
    office.trigger("shop", "queue grows");
    office.told("bob", "queue grows");
    office.rig.wait_until_idle();
    assert_eq!(subscription.service.requests().len(), before);
}
