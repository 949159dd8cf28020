//! Web Push in the browser: the notification and its button.

use pd_kit::mocks::web_push::Subscription;
use pd_kit::office::LIMIT;
use pd_kit::office::{office, status};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;
use std::time::Duration;

use crate::{sign_in_as_bob, submit};

#[test]
fn a_push_is_shown_and_its_button_acknowledges_or_says_that_it_has_not() {
    let browser = &mut Chromium::start();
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
    submit(browser, "Turn on push", "Push is on");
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

    let repeat = format!("showPush({{json: () => ({data})}}).then(() => registration.getNotifications())");
    assert_eq!(browser.evaluate_in_worker(&format!("{repeat}.then(([shown]) => shown.silent)")), true);

    let renewed = Subscription::start();
    browser.evaluate_in_worker(&format!(
        "(async () => {{
            PushManager.prototype.subscribe = async ({{applicationServerKey}}) => applicationServerKey && {{toJSON: () => ({})}};
            await new Promise((done) => dispatchEvent(Object.assign(new Event('pushsubscriptionchange'), {{waitUntil: done}})));
        }})()",
        renewed.to_json()
    ));
    office.run("pd user test bob");
    renewed.service.wait_for(1, LIMIT);
}
