//! Tests how a server monitors its own disk space and clock skew, and how one server monitors another.

use std::time::Duration;

use pd_kit::mocks::http;
use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::{own_incident, write_certificate};
use pd_kit::rig::Rig;
use pd_kit::rig::system::SECOND_LOOPBACK;

use crate::support::shell::run;

#[test]
fn full_disk_sends_page_even_though_events_are_rejected() {
    let webhooks = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n";
    let mut rig = Rig::start_with(webhooks);
    let phone = http::Server::start();
    run(&rig, &format!("pd user contact add me webhook {}; pd user rule add me webhook", phone.url()));
    assert_eq!(rig.term(), Some(0));
    rig.configure(&format!("{webhooks}[limits]\nfree_disk = \"1000000GiB\"\n"));
    rig.keep_address();
    rig.spawn();
    let is_paged =
        || phone.requests().iter().any(|request| String::from_utf8_lossy(&request.body).contains("is full"));
    rig.wait_until("the page reaches the phone", LIMIT, is_paged);
    assert_eq!(rig.trigger("refused").status, 503);
    assert_contains_all(
        &String::from_utf8_lossy(&rig.get("/metrics").body),
        &["\npd_disk_free_bytes", "\npd_disk_reserve_bytes"],
    );
    rig.ok(&["ack", "1"]);
}

#[test]
fn clock_skew_opens_incident() {
    let other = Rig::start();
    let mut rig = Rig::prepare(&format!("[watch]\nclock_url = \"{}\"\n", other.url()));
    rig.control_clock();
    rig.up();
    let metrics = || String::from_utf8_lossy(&rig.get("/metrics").body).into_owned();
    rig.wait_until("the clocks agree", LIMIT, || metrics().contains("\npd_clock_error_seconds 0"));
    rig.advance_clock(Duration::from_secs(600));
    assert_contains_all(&own_incident(&rig, "triggered", "the clock on"), &["is off by 59"]);
}

#[test]
fn monitoring_server_opens_incident_when_peer_dies() {
    let watcher = Rig::start();
    let url = run(&watcher, "pd heartbeat create pd-2 --service pd --period 10s --grace 1s --jq .url");
    let mut watched = Rig::start_with(&format!(
        "[watch]\nheartbeat = \"{}\"\nheartbeat_every = \"1s\"\n",
        url.lines().next().unwrap()
    ));
    let status = || watcher.list("/heartbeats", "heartbeats").remove(0)["status"].take();
    watcher.wait_until("the first ping arrives", LIMIT, || status() == "up");
    watched.kill9();
    own_incident(&watcher, "triggered", "pd-2");
    watched.up();
    watcher.wait_until("the heartbeat is up again", LIMIT, || status() == "up");
}

#[test]
fn alert_rules_and_dashboard_use_only_exported_metrics() {
    let mut rig = Rig::prepare("");
    let other = Rig::start();
    let relay = pd_kit::mocks::smtp::Server::start();
    write_certificate(&rig, 4000);
    let tls = format!("[tls]\ncert = 'cert.pem'\nkey = 'key.pem'\nlisten = '{SECOND_LOOPBACK}:0'");
    rig.configure(&format!(
        "{}{tls}\n[watch]\nclock_url = '{}'\n[backup]\ndir = '{}/b'",
        relay.config(),
        other.url(),
        rig.home().display()
    ));
    rig.up();
    let files = [
        include_str!("../../../docs/monitoring/rules.yml"),
        include_str!("../../../docs/monitoring/dashboard.json"),
    ];
    let text = files.concat().replace('\\', "");
    let selector = regex::Regex::new(r"\b(pd_[a-z_]+)(?:\{([^}]*)\})?").unwrap();
    let label = regex::Regex::new(r#"(\w+)(?:=|=~|!=)"([\w|]+)""#).unwrap();
    let mut missing = Vec::new();
    for found in selector.captures_iter(&text) {
        let name = found[1].to_owned();
        missing.push((name.clone(), String::new()));
        for pair in label.captures_iter(found.get(2).map_or("", |labels| labels.as_str())) {
            missing
                .extend(pair[2].split('|').map(|value| (name.clone(), format!("{}=\"{value}\"", &pair[1]))));
        }
    }
    assert!(missing.len() > 30, "{missing:?}");
    pd_kit::rig::poll(LIMIT, || {
        rig.trigger("so that a message is counted");
        let metrics = String::from_utf8_lossy(&rig.get("/metrics").body).into_owned();
        missing.retain(|(name, label)| {
            !metrics.lines().any(|line| line.split(['{', ' ']).next() == Some(name) && line.contains(label))
        });
        missing.is_empty()
    });
    assert_eq!(missing, []);
}
