//! Tests that webhook subscriptions sign incident events, deliver them in order, and retry them until they arrive.

use std::time::Duration;

use pd_kit::mocks::http::{Reply, Request, Server};
use pd_kit::rig::{Rig, poll};
use serde_json::Value;

use crate::support::fixture::SOON;
use crate::support::webhook::signature;

fn start() -> Rig {
    start_with_timeout(crate::support::fixture::TIMEOUT)
}

/// Starts a server with the given webhook timeout. Tests with hanging receivers use a short timeout.
fn start_with_timeout(timeout: &str) -> Rig {
    Rig::start_with(&format!("[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"{timeout}\"\n"))
}

fn subscribe(rig: &Rig, receiver: &Server, extra_args: &[&str]) -> Value {
    let url = receiver.url();
    let args = [&["webhook", "create", url.as_str(), "-o", "json"][..], extra_args].concat();
    serde_json::from_str(&rig.ok(&args)).unwrap()
}

fn types(requests: &[Request]) -> Vec<String> {
    let name = |request: &Request| request.json()["event"]["event_type"].as_str().unwrap().to_owned();
    requests.iter().map(name).collect()
}

#[test]
fn subscribed_events_are_signed_and_delivered_in_order() {
    let rig = start();
    let all = Server::start();
    let few = Server::start();
    // Leave escalation events out of the subscription. They would occur here because the server has no terminal to
    // print pages on: the first level reaches no one, so the incident escalates immediately.
    let chosen = ["triggered", "acknowledged", "annotated", "resolved"]
        .map(|event_type| ["--event", event_type])
        .concat();
    let named = ["--description", "all", "--header", "X-Token: abc"];
    let subscription = subscribe(&rig, &all, &[&named[..], &chosen].concat());
    subscribe(&rig, &few, &["--description", "few", "--event", "resolved"]);
    rig.trigger("db1");
    all.wait_for(1, SOON);
    rig.ok(&["ack", "1"]);
    rig.ok(&["note", "1", "looking"]);
    rig.ok(&["resolve", "1"]);
    let requests = all.wait_for(4, SOON);
    let expected = ["triggered", "acknowledged", "annotated", "resolved"]
        .map(|event_type| format!("incident.{event_type}"));
    assert_eq!(types(&requests), expected);
    let secret = subscription["delivery_method"]["secret"].as_str().unwrap();
    for request in &requests {
        assert_eq!(request.header("x-pagerduty-signature"), signature(secret, &request.body));
        assert_eq!(request.header("x-token"), "abc");
        assert_eq!(request.header("x-webhook-subscription"), subscription["id"].as_str().unwrap());
    }
    assert_eq!(requests[2].json()["event"]["data"]["content"], "looking");
    let resolved = few.wait_for(1, SOON);
    assert_eq!(types(&resolved), ["incident.resolved"]);
    assert_eq!(
        resolved[0].json()["event"]["id"],
        requests[3].json()["event"]["id"],
        "an event should have the same ID for every subscription"
    );

    let shown: Value = serde_json::from_str(&rig.ok(&["webhook", "show", "all", "-o", "json"])).unwrap();
    assert_eq!(shown["delivery_method"]["secret"], Value::Null);
    assert_eq!(shown["delivery_method"]["custom_headers"][0]["value"], "-- redacted --");
    rig.ok(&["webhook", "ping", "few"]);
    assert_eq!(types(&few.wait_for(2, SOON)[1..]), ["pagey.ping"]);
    rig.ok(&["webhook", "disable", "few"]);
    rig.ok(&["webhook", "delete", "few"]);
    assert!(!rig.ok(&["webhook", "list"]).contains("few"));
}

#[test]
fn failing_receiver_is_retried_without_delaying_others() {
    let rig = start_with_timeout("3s");
    let slow = Server::start();
    let busy = Server::start();
    let broken = Server::start();
    let healthy = Server::start();
    for receiver in [&slow, &busy, &broken, &healthy] {
        subscribe(&rig, receiver, &["--event", "triggered"]);
    }
    slow.reply_once_with(Reply::Hang);
    busy.reply_once_with(Reply::TooMany(2));
    broken.reply_once_with(Reply::Status(500));
    rig.trigger("db1");
    healthy.wait_for(1, SOON);
    for receiver in [&slow, &busy, &broken] {
        let requests = receiver.wait_for(2, SOON);
        assert_eq!(requests[0].header("x-webhook-id"), requests[1].header("x-webhook-id"));
        assert_eq!(requests[0].json()["event"]["id"], requests[1].json()["event"]["id"]);
    }
    let busy = busy.requests();
    let pause = busy[1].received_at.since(busy[0].received_at);
    assert!(pause >= Duration::from_secs(2), "{pause:?}");
    assert_eq!(healthy.requests().len(), 1);
}

#[test]
fn repeated_rejections_disable_subscription_until_reenabled() {
    let rig = start();
    let receiver = Server::start();
    subscribe(&rig, &receiver, &["--description", "gone", "--event", "triggered"]);
    receiver.reply_with(Reply::Status(410));
    for key in ["a", "b", "c"] {
        rig.trigger(key);
    }
    receiver.wait_for(3, SOON);
    assert!(poll(SOON, || rig.ok(&["webhook", "list"]).contains("failed")), "{}", rig.output());
    receiver.reply_with(Reply::Normal);
    rig.trigger("d");
    rig.wait_until("the fourth incident is opened", SOON, || rig.list("/incidents", "incidents").len() >= 4);
    rig.ok(&["webhook", "enable", "gone"]);
    rig.trigger("e");
    let requests = receiver.wait_for(4, SOON);
    assert!(requests[3].json()["event"]["data"]["incident_key"] == "e", "{}", requests[3].json());
}

#[test]
fn pending_delivery_is_retried_after_crash() {
    let mut rig = start_with_timeout("1s");
    let receiver = Server::start();
    subscribe(&rig, &receiver, &["--event", "triggered"]);
    receiver.reply_with(Reply::Hang);
    rig.trigger("db1");
    let first = receiver.wait_for(1, SOON)[0].clone();
    rig.kill9();
    receiver.reply_with(Reply::Normal);
    let seen = receiver.requests().len();
    rig.up();
    let last = receiver.wait_for(seen + 1, SOON).pop().unwrap();
    assert_eq!(last.header("x-webhook-id"), first.header("x-webhook-id"));
}
