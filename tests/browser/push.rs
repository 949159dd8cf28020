//! Tests Web Push in the browser: showing the notification, and acknowledging from its button.

use pd_kit::mocks::web_push::Subscription;
use pd_kit::office::LIMIT;
use pd_kit::office::{office, status};
use pd_kit::rig::chromium::Chromium;
use serde_json::json;
use std::time::Duration;

use crate::{sign_in_as_bob, submit};

#[test]
fn push_notification_button_reports_whether_incident_was_acknowledged() {
    let browser = &mut Chromium::start();
    let mut office = office();
    let subscription = Subscription::start();
    browser.call("Browser.grantPermissions", json!({"permissions": ["notifications"]}));
    browser.call("ServiceWorker.enable", json!({}));
    sign_in_as_bob(&office, browser);
    browser.open(&office.url("/app/me"));
    // Stub out `PushManager`, because the real one would contact the browser vendor's push service.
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

    let wait_for_notification = |browser: &mut Chromium, title: &str| {
        // Wait first. If a notification is queried before the browser has finished showing it, the notification
        // disappears.
        std::thread::sleep(Duration::from_secs(2));
        let notifications = "navigator.serviceWorker.ready.then((it) => it.getNotifications())";
        browser.wait_for(&format!(
            "{notifications}.then(([it]) => it.title.includes('{title}') && it.actions.map((it) => it.title))"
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
    assert_eq!(wait_for_notification(browser, "disk full")[0], "Acknowledge");
    office.rig.wait_until_idle();
    office.rig.kill9();
    acknowledge(browser);
    wait_for_notification(browser, "NOT acknowledged");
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
