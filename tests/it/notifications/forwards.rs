//! Tests event forwarding: formats, ordering, failures and loops.

use pd_kit::mocks::http::{Reply, Server};
use pd_kit::office::assert_contains_all;
use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

use crate::support::LIMIT;
use crate::support::server::{incident, start};
use crate::support::shell::{run, run_expecting};

fn forward(rig: &Rig, to: &str, url: &str, key: &str) {
    run(rig, &format!("echo {key} | pd forward create default {to} {url} --key-file -"));
}

fn wait_for(rig: &Rig, field: &str, count: u64) -> Value {
    rig.wait_until(field, LIMIT, || rig.list("/forwards", "forwards")[0][field] == count);
    rig.list("/forwards", "forwards").remove(0)
}

#[test]
fn incident_lifecycle_is_forwarded_to_pagerduty_and_opsgenie() {
    let rig = start();
    let other = start();
    let opsgenie_key = other.add_integration(&["opsgenie"]);
    forward(&rig, "pagerduty", &other.url(), &other.context().routing_key);
    forward(&rig, "opsgenie", &format!("{}/v2/alerts/", other.url()), &opsgenie_key);
    rig.trigger("db/1 ü");
    for (command, status) in
        [("true", "triggered"), ("pd ack 1", "acknowledged"), ("pd resolve 1", "resolved")]
    {
        run(&rig, command);
        other.wait_until(status, LIMIT, || [1, 2].iter().all(|n| incident(&other, *n)["status"] == status));
    }
    assert_eq!(incident(&other, 2)["title"], "disk of db/1 ü is full");
    let file = run(&rig, "pd export | tee all.toml; pd apply -f all.toml");
    assert_contains_all(&file, &["[[forwards]]", "nothing to do"]);
    assert!(!file.contains(&opsgenie_key));
    assert_contains_all(
        &run_expecting(&rig, 1, "sed s,/v2/alerts,/mine, all.toml | pd apply -f -"),
        &["must be provided again when the URL changes"],
    );
}

#[test]
fn forwarding_backlog_survives_crash_without_blocking_paging() {
    let mut rig = start();
    let receiver = Server::start();
    receiver.reply_with(Reply::Hang);
    forward(&rig, "url", &receiver.url(), "token");
    let actions = ["trigger", "resolve", "trigger", "acknowledge"];
    for action in actions {
        rig.post_event(&event(&rig.context().routing_key, action, "a"));
    }
    rig.trigger("b");
    rig.wait_until("a page is sent", LIMIT, || {
        rig.get("/incidents/3/log_entries").to_string().contains("notify_log_entry")
    });
    assert_eq!(wait_for(&rig, "waiting", 5)["sent"], 0);
    rig.kill9();
    receiver.reply_with(Reply::Normal);
    [Reply::Status(500), Reply::TooMany(1), Reply::Reset]
        .into_iter()
        .for_each(|reply| receiver.reply_once_with(reply));
    rig.up();
    assert_eq!(wait_for(&rig, "sent", 5)["problem"], Value::Null);
    let bodies: Vec<_> = receiver.requests().iter().map(|request| request.json()).collect();
    let mut seen: Vec<_> = bodies
        .iter()
        .filter(|body| body["dedup_key"] == "a")
        .map(|body| body["event_action"].clone())
        .collect();
    seen.dedup();
    assert_eq!(seen, actions);
    assert!(!json!(bodies).to_string().contains(&rig.context().routing_key));
}

#[test]
fn poison_event_blocks_only_events_with_same_dedup_key() {
    let rig = start();
    let receiver = Server::start();
    receiver.reply_with(Reply::StatusFor(500, "poison"));
    forward(&rig, "url", &receiver.url(), "token");
    let resolve = |key: &str| rig.post_event(&event(&rig.context().routing_key, "resolve", key));
    for number in 0..9 {
        rig.trigger(&format!("poison-{number}"));
    }
    resolve("poison-0");
    rig.trigger("good");
    resolve("good");
    let forward = wait_for(&rig, "sent", 2);
    assert_eq!(forward["waiting"], 10);
    assert_contains_all(forward["problem"].as_str().unwrap(), &["events are queued", "500"]);
    let overtakes = |body: Value| body["dedup_key"] == "poison-0" && body["event_action"] == "resolve";
    assert!(!receiver.requests().iter().any(|request| overtakes(request.json())));
    receiver.reply_with(Reply::Normal);
    assert_eq!(wait_for(&rig, "sent", 12)["problem"], Value::Null);
}

#[test]
fn rejected_event_is_reported_and_skipped() {
    let rig = start();
    let receiver = Server::start();
    receiver.reply_once_with(Reply::Status(400));
    forward(&rig, "url", &receiver.url(), "token");
    rig.trigger("a");
    rig.post_event(&event(&rig.context().routing_key, "resolve", "a"));
    assert_eq!(wait_for(&rig, "sent", 1)["skipped"], 1);
    assert_contains_all(&run(&rig, "pd check || true"), &["forward default-url", "400"]);
    run(&rig, "pd forward delete default-url");
}

#[test]
fn forwarding_loop_terminates() {
    let rig = start();
    let other = start();
    // The other server forwards events back through a different integration, so they create a new alert on the
    // first server.
    forward(&rig, "pagerduty", &other.url(), &other.context().routing_key);
    forward(&other, "pagerduty", &rig.url(), &rig.add_integration(&["events"]));
    rig.trigger("a");
    incident(&rig, 2);
    assert_eq!(wait_for(&rig, "waiting", 0)["sent"], 1);
}

#[test]
fn alertmanager_alerts_are_not_forwarded_back_to_alertmanager() {
    let rig = start();
    let receiver = Server::start();
    forward(&rig, "alertmanager", &receiver.url(), "token");
    let own = br#"{"alerts": [{"status": "firing", "labels": {"alertname": "Own"}}]}"#;
    rig.request("POST", &format!("/integration/{}/enqueue", rig.context().routing_key), Some(own)).unwrap();
    rig.trigger("a");
    incident(&rig, 2);
    run(&rig, "pd ack 1 2; pd resolve 1; pd resolve 2");
    wait_for(&rig, "waiting", 0);
    let [firing, resolved] = &receiver.requests()[..] else { panic!("{:?}", receiver.requests()) };
    assert_eq!(firing.path, "/hook/api/v2/alerts");
    assert_eq!(firing.json()[0]["labels"], resolved.json()[0]["labels"]);
    assert!(firing.json()[0]["endsAt"].as_str() > resolved.json()[0]["endsAt"].as_str());
}
