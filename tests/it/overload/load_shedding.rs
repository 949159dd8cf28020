//! Tests load shedding with a slow store. Reads are throttled before events are, and an event is not stored if its
//! request has timed out.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event};
use serde_json::json;

const LONG: Duration = Duration::from_secs(180);
/// The number of clients that send large events. Together, their events exceed the queue limit.
const WRITERS: usize = 96;
/// Number of clients that read from the slow store.
const READERS: usize = 24;

/// Starts a drill that adds 2 s to each append and read, and waits until it takes effect. Returns the drill's ID.
fn slow_down_store(rig: &Rig) -> String {
    let drill = json!({"drill": {"kind": "slow-store", "seconds": 600, "by_ms": 2000}});
    let created = rig.rest("POST", "/drills", Some(&drill));
    let id = created["drill"]["id"].as_str().unwrap().to_owned();
    rig.wait_until("the store is slow", LONG, || metric(rig, "pd_drill{drill=\"slow-store\"} ") == Some(1));
    id
}

fn metric(rig: &Rig, name: &str) -> Option<u64> {
    let metrics = String::from_utf8_lossy(&rig.get("/metrics").body).into_owned();
    metrics.split_once(name)?.1.lines().next()?.parse().ok()
}

#[test]
fn reads_are_throttled_before_low_volume_alert_source() {
    let rig = Rig::start_alone("[limits]\nwaiting = \"1MiB\"\n");
    assert_eq!(rig.trigger("read").status, 202);
    rig.wait_until("the event has opened an incident", LONG, || {
        rig.list("/incidents", "incidents").len() == 1
    });
    let id = rig.list("/incidents", "incidents")[0]["id"].as_str().unwrap().to_owned();
    // The low-volume source uses a separate service, so that it gets its own share of the queue.
    let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
    let service = json!({"service": {"type": "service", "name": "quiet", "escalation_policy":
        {"id": policy, "type": "escalation_policy_reference"}}});
    let service = rig.rest("POST", "/services", Some(&service))["service"]["id"].as_str().unwrap().to_owned();
    let integration = json!({"integration": {"type": "events_api_v2_inbound_integration", "name": "quiet"}});
    let created = rig.rest("POST", &format!("/services/{service}/integrations"), Some(&integration));
    let quiet = created["integration"]["integration_key"].as_str().unwrap().to_owned();

    slow_down_store(&rig);
    let address = rig.context().address.clone();
    let token = rig.context().token.clone();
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
        let mut attempts = Vec::new();
        let seen = pd_kit::rig::poll(LONG, || {
            let throttled = count_throttled();
            // The low-volume source sends its event while the writers are still running. Each writer retries
            // several times during a single store operation.
            let accepted = rig.post_event(&event(&quiet, "trigger", "quiet")).status == 202;
            attempts.push((throttled, accepted));
            throttled > 0 && accepted
        });
        stop.store(true, Ordering::Relaxed);
        assert!(
            seen,
            "readers should be throttled while the quiet source is accepted, got (throttled, accepted): {attempts:?}"
        );
    });
    assert_eq!(rig.get("/health").status, 200, "health checks should succeed during load shedding");
    rig.ok(&["drill", "stop"]);
}

/// Number of large events to send. Each one fills a whole journal entry, so the last one would be written long
/// after its request has timed out.
const LARGE_EVENTS: usize = 14;

#[test]
fn timed_out_events_are_not_stored() {
    let rig = Rig::start_alone("");
    let id = slow_down_store(&rig);
    let key = rig.context().routing_key.clone();
    let address = rig.context().address.clone();
    let body = |n: usize| {
        let mut event = event(&key, "trigger", &format!("huge {n}"));
        event["payload"]["custom_details"] = json!({"text": "z".repeat(400 << 10)});
        event.to_string()
    };
    let responses: Vec<_> = std::thread::scope(|scope| {
        let clients: Vec<_> = (0..LARGE_EVENTS)
            .map(|n| {
                let body = body(n);
                let address = &address;
                scope.spawn(move || {
                    let mut connection = Connection::open(address).unwrap();
                    connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).unwrap()
                })
            })
            .collect();
        clients.into_iter().map(|client| client.join().unwrap()).collect()
    });
    rig.ok(&["drill", "stop"]);
    let failed_with = |n: &usize, text: &str| {
        let response = &responses[*n];
        response.status == 503
            && response.json()["errors"][0].as_str().is_some_and(|message| message.contains(text))
    };
    let timed_out: Vec<usize> = (0..LARGE_EVENTS).filter(|n| failed_with(n, "not stored: ")).collect();
    let accepted: Vec<usize> = (0..LARGE_EVENTS).filter(|n| responses[*n].status == 202).collect();
    assert!(!timed_out.is_empty() && !accepted.is_empty(), "{responses:?}");
    rig.wait_until("the drill is over", LONG, || {
        !rig.rest("GET", &format!("/drills/{id}"), None)["drill"]["ended_at"].is_null()
    });
    // The metric counts the timed-out events once they have reached the front of the queue and been skipped.
    rig.wait_until("the timed-out events are counted", LONG, || {
        metric(&rig, "pd_events_given_up_total ") == Some(timed_out.len() as u64)
    });
    let is_stored = |n: &usize| {
        let incidents = rig.list("/incidents", "incidents");
        incidents.iter().any(|incident| incident["incident_key"] == format!("huge {n}"))
    };
    rig.wait_until("the accepted events are stored", LONG, || accepted.iter().all(is_stored));
    let stored: Vec<_> = timed_out.iter().filter(|n| is_stored(n)).collect();
    assert!(stored.is_empty(), "{stored:?} were stored even though their requests were rejected");
}
