//! Webhook subscriptions: events of incidents at URLs, signed, in order, and repeated until they arrive.

use std::time::Duration;

use pd_kit::mocks::http::{Reply, Request, Server};
use pd_kit::rig::{Rig, poll};
use serde_json::Value;

use super::fixture::SOON;
use super::paging::signature;

fn start() -> Rig {
    start_with_timeout(super::fixture::TIMEOUT)
}

/// A short one is for receivers that hang.
fn start_with_timeout(timeout: &str) -> Rig {
    Rig::start_with(&format!("[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"{timeout}\"\n"))
}

fn subscribe(rig: &Rig, receiver: &Server, more: &[&str]) -> Value {
    let url = receiver.url();
    let line = [&["webhook", "create", url.as_str(), "-o", "json"][..], more].concat();
    serde_json::from_str(&rig.ok(&line)).unwrap()
}

fn types(requests: &[Request]) -> Vec<String> {
    let name = |request: &Request| request.json()["event"]["event_type"].as_str().unwrap().to_owned();
    requests.iter().map(name).collect()
}

#[test]
fn a_receiver_gets_the_events_that_it_chose_signed_and_in_order() {
    let (rig, all, few) = (start(), Server::start(), Server::start());
    // Without a terminal the first level reaches nobody, so the incident is escalated at once.
    let chosen = ["triggered", "acknowledged", "annotated", "resolved"].map(|it| ["--event", it]).concat();
    let named = ["--description", "all", "--header", "X-Token: abc"];
    let made = subscribe(&rig, &all, &[&named[..], &chosen].concat());
    subscribe(&rig, &few, &["--description", "few", "--event", "resolved"]);
    rig.trigger("db1");
    all.wait_for(1, SOON);
    rig.ok(&["ack", "1"]);
    rig.ok(&["note", "1", "looking"]);
    rig.ok(&["resolve", "1"]);
    let got = all.wait_for(4, SOON);
    let expected = ["triggered", "acknowledged", "annotated", "resolved"].map(|it| format!("incident.{it}"));
    assert_eq!(types(&got), expected);
    let secret = made["delivery_method"]["secret"].as_str().unwrap();
    for request in &got {
        assert_eq!(request.header("x-pagerduty-signature"), signature(secret, &request.body));
        assert_eq!(request.header("x-token"), "abc");
        assert_eq!(request.header("x-webhook-subscription"), made["id"].as_str().unwrap());
    }
    assert_eq!(got[2].json()["event"]["data"]["content"], "looking");
    let resolved = few.wait_for(1, SOON);
    assert_eq!(types(&resolved), ["incident.resolved"]);
    assert_eq!(resolved[0].json()["event"]["id"], got[3].json()["event"]["id"], "an event has one id");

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
fn a_receiver_that_fails_gets_the_event_again_and_delays_no_other() {
    let rig = start_with_timeout("3s");
    let (slow, busy, broken, fine) = (Server::start(), Server::start(), Server::start(), Server::start());
    for receiver in [&slow, &busy, &broken, &fine] {
        subscribe(&rig, receiver, &["--event", "triggered"]);
    }
    slow.reply_once_with(Reply::Hang);
    busy.reply_once_with(Reply::TooMany(2));
    broken.reply_once_with(Reply::Status(500));
    rig.trigger("db1");
    fine.wait_for(1, SOON);
    for receiver in [&slow, &busy, &broken] {
        let got = receiver.wait_for(2, SOON);
        assert_eq!(got[0].header("x-webhook-id"), got[1].header("x-webhook-id"));
        assert_eq!(got[0].json()["event"]["id"], got[1].json()["event"]["id"]);
    }
    let busy = busy.requests();
    let pause = busy[1].received_at.since(busy[0].received_at);
    assert!(pause >= Duration::from_secs(2), "{pause:?}");
    assert_eq!(fine.requests().len(), 1);
}

#[test]
fn a_receiver_that_refuses_everything_is_disabled_until_somebody_enables_it() {
    let (rig, receiver) = (start(), Server::start());
    subscribe(&rig, &receiver, &["--description", "gone", "--event", "triggered"]);
    receiver.reply_with(Reply::Status(410));
    for key in ["a", "b", "c"] {
        rig.trigger(key);
    }
    receiver.wait_for(3, SOON);
    assert!(poll(SOON, || rig.ok(&["webhook", "list"]).contains("failed")), "{}", rig.output());
    receiver.reply_with(Reply::Normal);
    rig.trigger("d");
    rig.wait_until("its incident opens", SOON, || rig.list("/incidents", "incidents").len() >= 4);
    rig.ok(&["webhook", "enable", "gone"]);
    rig.trigger("e");
    let got = receiver.wait_for(4, SOON);
    assert!(got[3].json()["event"]["data"]["incident_key"] == "e", "{}", got[3].json());
}

#[test]
fn an_event_outlives_a_crash() {
    let (mut rig, receiver) = (start_with_timeout("1s"), Server::start());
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
