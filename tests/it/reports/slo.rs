//! Tests what the SLO report (`pd report promise`) shows after each kind of failure.

use std::time::Duration;

use pd_kit::mocks::http;
use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::shell::run;

const WEBHOOKS: &str = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n";

fn report(rig: &Rig) -> Value {
    serde_json::from_str(&rig.ok(&["report", "promise", "--since", "1d", "-o", "json"])).unwrap()
}

#[test]
fn each_slo_miss_is_listed_with_its_cause() {
    let mut rig = Rig::prepare(WEBHOOKS);
    let phone = http::Server::start();
    // The clock is stopped so that a busy machine cannot make a page late.
    let restart_at = |rig: &mut Rig, second: u64, config: &str| {
        rig.stop_clock_at(&(1_800_000_000 + second).to_string());
        rig.configure(config);
        rig.keep_address();
        rig.up();
    };
    rig.stop_clock_at("1800000000");
    rig.up();
    let slo = |rig: &Rig| rig.get("/reports/promise?since=2027-01-01T00:00:00Z").json()["promise"].take();
    assert_eq!(rig.trigger("reaches nobody").status, 202);
    rig.wait_until_idle();
    run(&rig, &format!("pd user contact add me webhook {}; pd user rule add me webhook", phone.url()));
    assert_eq!(rig.trigger("in time").status, 202);
    phone.wait_for(1, LIMIT);
    let metrics = || String::from_utf8_lossy(&rig.get("/metrics").body).into_owned();
    rig.wait_until("the page is counted", LIMIT, || {
        metrics().contains("pd_promise_first_pages_total{result=\"in_time\"} 1")
    });
    assert_contains_all(&metrics(), &["pd_promise_events_total{result=\"accepted\"} 2"]);
    assert_eq!(rig.term(), Some(0));

    restart_at(&mut rig, 100, WEBHOOKS);
    rig.wait_until("the stop is recorded", LIMIT, || slo(&rig)["away_seconds"] == 100.0);
    rig.wait_until("the liveness file is rewritten", LIMIT, || {
        std::fs::read_to_string(rig.data().join("alive")).is_ok_and(|text| text.trim() == "running")
    });
    rig.kill9();
    restart_at(&mut rig, 130, WEBHOOKS);
    rig.wait_until("the crash is recorded", LIMIT, || slo(&rig)["away_seconds"] == 130.0);
    phone.wait_for(2, LIMIT);
    rig.wait_until("the retry is recorded", LIMIT, || slo(&rig).to_string().contains("paged late"));
    let found = slo(&rig);
    assert_eq!((&found["events_accepted"], &found["in_time_share"]), (&json!(2), &json!(0.5)), "{found}");
    let misses: Vec<_> = found["misses"]
        .as_array()
        .unwrap()
        .iter()
        .map(|miss| format!("{} {}", miss["summary"], miss["cause"]))
        .collect();
    assert_contains_all(
        &misses.join("\n"),
        &[
            "#1 was paged late",
            "not running in a terminal",
            "the server was stopped",
            "the server was killed",
        ],
    );
    assert_eq!(misses.len(), 3, "{misses:?}");
}

#[test]
fn events_rejected_on_full_disk_count_against_slo() {
    let mut rig = Rig::start();
    assert_eq!(rig.trigger("accepted").status, 202);
    assert_eq!(rig.post_event(&json!({"routing_key": "wrong"})).status, 400);
    assert_eq!(rig.term(), Some(0));
    rig.configure("[limits]\nfree_disk = \"1000000GiB\"\n");
    rig.keep_address();
    rig.spawn();
    rig.wait_until("the server rejects events", Duration::from_secs(60), || {
        rig.request("GET", "/health", None).is_ok_and(|response| response.status == 503)
    });
    assert_eq!([(); 3].map(|()| rig.trigger("refused").status), [503; 3]);
    rig.wait_until("the rejections are recorded", LIMIT, || report(&rig)["events_refused"] == 3);
    assert_contains_all(
        &rig.ok(&["report", "promise", "--since", "1d"]),
        &["events accepted", "rejected 3 requests", "the disk is nearly full"],
    );
}
