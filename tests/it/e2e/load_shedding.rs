//! A slow store: reads are refused before events, and an event whose sender has given up is not stored.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event};
use serde_json::json;

const LONG: Duration = Duration::from_secs(180);
/// More senders of large events than the limit allows.
const WRITERS: usize = 96;
/// Clients that read from the slow store.
const READERS: usize = 24;

/// Starts a drill that adds 2 s to each append and read, and waits until it has an effect.
fn slow_down_store(rig: &Rig) -> String {
    let drill = json!({"drill": {"kind": "slow-store", "seconds": 600, "by_ms": 2000}});
    let made = rig.rest("POST", "/drills", Some(&drill));
    let id = made["drill"]["id"].as_str().unwrap().to_owned();
    rig.wait_until("the store is slow", LONG, || metric(rig, "pd_drill{drill=\"slow-store\"} ") == Some(1));
    id
}

fn metric(rig: &Rig, name: &str) -> Option<u64> {
    let metrics = String::from_utf8_lossy(&rig.get("/metrics").body).into_owned();
    metrics.split_once(name)?.1.lines().next()?.parse().ok()
}

#[test]
fn readers_are_turned_away_before_a_quiet_sender_is() {
    let rig = Rig::start_alone("[limits]\nwaiting = \"1MiB\"\n");
    assert_eq!(rig.trigger("read").status, 202);
    rig.wait_until("it is an incident", LONG, || rig.list("/incidents", "incidents").len() == 1);
    let id = rig.list("/incidents", "incidents")[0]["id"].as_str().unwrap().to_owned();
    // The quiet sender uses its own service, so that it has its own share of the queue.
    let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
    let service = json!({"service": {"type": "service", "name": "quiet", "escalation_policy":
        {"id": policy, "type": "escalation_policy_reference"}}});
    let service = rig.rest("POST", "/services", Some(&service))["service"]["id"].as_str().unwrap().to_owned();
    let integration = json!({"integration": {"type": "events_api_v2_inbound_integration", "name": "quiet"}});
    let made = rig.rest("POST", &format!("/services/{service}/integrations"), Some(&integration));
    let quiet = made["integration"]["integration_key"].as_str().unwrap().to_owned();

    slow_down_store(&rig);
    let (address, token) = (rig.context().address.clone(), rig.context().token.clone());
    let mut large = event(&rig.context().routing_key, "trigger", "same");
    large["payload"]["custom_details"] = json!({"text": "z".repeat(16 << 10)});
    let large = large.to_string();
    let stop = AtomicBool::new(false);
    let path = format!("/incidents/{id}/events");
    std::thread::scope(|scope| {
        for _ in 0..WRITERS {
            scope.spawn(|| {
                let mut connection = Connection::open(&address).unwrap();
                while !stop.load(Ordering::Relaxed) {
                    let status =
                        connection.request("POST", "/v2/enqueue", "", Some(large.as_bytes())).unwrap().status;
                    assert!([202, 429, 503].contains(&status), "{status}");
                    std::thread::sleep(Duration::from_millis(100));
                }
            });
        }
        let count_throttled = || {
            let readers: Vec<_> = (0..READERS)
                .map(|_| {
                    scope.spawn(|| {
                        let mut connection = Connection::open(&address).unwrap();
                        connection.request("GET", &path, &token, None).unwrap()
                    })
                })
                .collect();
            let responses = readers.into_iter().map(|reader| reader.join().unwrap());
            responses
                .filter(|response| response.status == 429 && !response.header("retry-after").is_empty())
                .count()
        };
        let mut told = Vec::new();
        let seen = pd_kit::rig::poll(LONG, || {
            let throttled = count_throttled();
            // The store takes several times as long as a sender's pause between two attempts.
            let taken = rig.post_event(&event(&quiet, "trigger", "quiet")).status == 202;
            told.push((throttled, taken));
            throttled > 0 && taken
        });
        stop.store(true, Ordering::Relaxed);
        assert!(seen, "refused readers, and whether the quiet sender was accepted: {told:?}");
    });
    assert_eq!(rig.get("/health").status, 200, "health checks always get a response");
    rig.ok(&["drill", "stop"]);
}

/// Each event fills its own entry, so the last would be written long after its sender's timeout.
const LARGE_EVENTS: usize = 14;

#[test]
fn what_nobody_waits_for_any_more_is_not_stored() {
    let rig = Rig::start_alone("");
    let id = slow_down_store(&rig);
    let (key, address) = (rig.context().routing_key.clone(), rig.context().address.clone());
    let body = |n: usize| {
        let mut event = event(&key, "trigger", &format!("huge {n}"));
        event["payload"]["custom_details"] = json!({"text": "z".repeat(400 << 10)});
        event.to_string()
    };
    let responses: Vec<_> = std::thread::scope(|scope| {
        let clients: Vec<_> = (0..LARGE_EVENTS)
            .map(|n| {
                let (body, address) = (body(n), &address);
                scope.spawn(move || {
                    let mut connection = Connection::open(address).unwrap();
                    connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).unwrap()
                })
            })
            .collect();
        clients.into_iter().map(|client| client.join().unwrap()).collect()
    });
    rig.ok(&["drill", "stop"]);
    let told = |n: &usize, text: &str| {
        let response = &responses[*n];
        response.status == 503
            && response.json()["errors"][0].as_str().is_some_and(|said| said.contains(text))
    };
    let given_up: Vec<usize> = (0..LARGE_EVENTS).filter(|n| told(n, "not stored: ")).collect();
    let accepted: Vec<usize> = (0..LARGE_EVENTS).filter(|n| responses[*n].status == 202).collect();
    assert!(!given_up.is_empty() && !accepted.is_empty(), "{responses:?}");
    rig.wait_until("the drill is over", LONG, || {
        !rig.rest("GET", &format!("/drills/{id}"), None)["drill"]["ended_at"].is_null()
    });
    // The queue has reached these events and skipped them.
    rig.wait_until("what was given up is counted", LONG, || {
        metric(&rig, "pd_events_given_up_total{} ") == Some(given_up.len() as u64)
    });
    let is_there = |n: &usize| {
        let incidents = rig.list("/incidents", "incidents");
        incidents.iter().any(|it| it["incident_key"] == format!("huge {n}"))
    };
    rig.wait_until("what was accepted is there", LONG, || accepted.iter().all(is_there));
    let stored: Vec<_> = given_up.iter().filter(|n| is_there(n)).collect();
    assert!(stored.is_empty(), "{stored:?} were stored after their senders were told that they are not");
}
