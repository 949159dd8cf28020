//! Overload: refusals are clear, and the server does not accept fewer events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event};
use serde_json::json;

const LOAD_DURATION: Duration = Duration::from_secs(3);
/// Minimum goodput with many senders that never wait, compared with a few senders. On a quiet machine nearly all
/// remains; here the senders compete with the server for the processor.
const MIN_GOODPUT_PERCENT: u64 = 35;

/// Responses by status.
#[derive(Default)]
struct ResponseCounts {
    accepted: AtomicU64,
    throttled: AtomicU64,
    unavailable: AtomicU64,
    stop: AtomicBool,
}

/// Sends events without a pause on so many connections, for [`LOAD_DURATION`].
fn send_load(rig: &Rig, connections: u32, body: &Arc<str>) -> Arc<ResponseCounts> {
    let told = Arc::new(ResponseCounts::default());
    let clients: Vec<_> = (0..connections)
        .map(|_| {
            let (told, body) = (Arc::clone(&told), Arc::clone(body));
            let mut connection = Connection::open(&rig.context().address).unwrap();
            std::thread::spawn(move || {
                while !told.stop.load(Ordering::Relaxed) {
                    let response =
                        connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).unwrap();
                    let count = match response.status {
                        202 => &told.accepted,
                        429 => &told.throttled,
                        503 => &told.unavailable,
                        _ => panic!("{response}"),
                    };
                    if response.status != 202 {
                        let after: u64 = response.header("retry-after").parse().unwrap();
                        assert!((1..=60).contains(&after), "{after}");
                        assert!(response.json()["errors"][0].is_string(), "{response}");
                    }
                    count.fetch_add(1, Ordering::Relaxed);
                }
            })
        })
        .collect();
    std::thread::sleep(LOAD_DURATION);
    told.stop.store(true, Ordering::Relaxed);
    for client in clients {
        client.join().expect("an unexpected response, or none");
    }
    told
}

#[test]
fn impatient_senders_get_clear_refusals_and_goodput_stays() {
    // There is room for some sixty events of this size, and four times as many senders.
    let rig = Rig::start_alone("[limits]\nwaiting = \"1MiB\"\n");
    let mut event = event(&rig.context().routing_key, "trigger", "same");
    event["payload"]["custom_details"] = json!({"text": "z".repeat(16 << 10)});
    let body: Arc<str> = event.to_string().into();
    let some = send_load(&rig, 16, &body);
    let peak = some.accepted.load(Ordering::Relaxed);
    let many = send_load(&rig, 256, &body);
    let [kept, throttled, later] =
        [&many.accepted, &many.throttled, &many.unavailable].map(|it| it.load(Ordering::Relaxed));
    assert!(throttled > 0, "nobody was refused: {kept} accepted, {later} told to come later");
    assert!(
        kept * 100 >= peak * MIN_GOODPUT_PERCENT,
        "{peak} accepted of 16 senders, {kept} of 256; {throttled} refused"
    );
    assert_eq!(rig.trigger("after").status, 202);
    // All events belong to one incident.
    rig.wait_until("the backlog is done", Duration::from_secs(60), || {
        rig.list("/incidents", "incidents").len() == 2
    });
}
