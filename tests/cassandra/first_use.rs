//! Tests that every feature is available on a new cluster without an upgrade step. The test runs from `pd setup` to
//! the acknowledgment of an Alertmanager alert.

use std::net::TcpListener;
use std::process::{Command, Stdio};

use pd_kit::cluster::{Datacenter, shared};
use pd_kit::mocks::{ntfy, smtp};
use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::production::Running;
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use serde_json::json;

#[test]
fn invited_user_acknowledges_alertmanager_alert_on_new_cluster() {
    let cluster = shared();
    let store = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let phone = ntfy::Server::start();
    let relay = smtp::Server::start();
    let mut rig = Rig::prepare(&format!(
        "[store]\ndefault = '{store}'\n[deliver.ntfy]\nallow = '127.0.0.1'\n{}",
        relay.config()
    ));
    rig.wait_until("the tables exist", LIMIT * 3, || rig.pd(&["store", "init", &store]).status.success());
    rig.up();
    assert_contains_all(&rig.ok(&["store", "upgrade"]), &["already"]);

    let answers = format!("\nUTC\neve@example.org\n{}/eve-on-call\n\n\n\n\nshop\nalertmanager", phone.url());
    run(&rig, &format!("echo '{answers}' | pd setup"));
    run(
        &rig,
        "link=$(pd user invite 'Bob <bob@example.org>' --print --jq .url); PD_CONFIG=bob.toml pd login $link",
    );

    let key = run(&rig, "pd service show shop --jq '.integrations[0].integration_key'");
    let (_alertmanager, address) = start_alertmanager(&rig, key.trim());
    let alerts = json!([{"labels": {"alertname": "DiskFull", "severity": "critical"}}]).to_string();
    rig.wait_until("Alertmanager accepts the alert", LIMIT, || {
        Connection::open(&address)
            .and_then(|mut connection| {
                connection.request("POST", "/api/v2/alerts", "", Some(alerts.as_bytes()))
            })
            .is_ok_and(|response| response.status == 200)
    });
    rig.wait_until("Eve is paged", LIMIT, || {
        phone.published().iter().any(|message| message.to_string().contains("DiskFull"))
    });

    let number = run(&rig, "pd list --service shop --jq '.[0].incident_number'");
    run(&rig, &format!("PD_CONFIG=bob.toml pd ack {number}"));
    assert_contains_all(&rig.ok(&["log", number.trim()]), &["Acknowledged by Bob"]);
}

#[track_caller]
fn run(rig: &Rig, script: &str) -> String {
    let output = rig.shell(script);
    assert!(output.status.success(), "{script}: {output:?}\n{}", rig.output());
    String::from_utf8(output.stdout).unwrap()
}

/// Starts an Alertmanager that sends all alerts to the given integration. Returns the process and its address.
fn start_alertmanager(rig: &Rig, key: &str) -> (Running, String) {
    let webhook = format!("{}/integration/{key}/enqueue", rig.url());
    let config = json!({
        "route": {"receiver": "pd", "group_wait": "0s"},
        "receivers": [{"name": "pd", "webhook_configs": [{"url": webhook}]}],
    });
    std::fs::write(rig.home().join("alertmanager.yml"), config.to_string()).unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let process = Command::new("prometheus-alertmanager")
        .args(["--config.file=alertmanager.yml", "--storage.path=alertmanager", "--cluster.listen-address="])
        .arg(format!("--web.listen-address={address}"))
        .current_dir(rig.home())
        .stderr(Stdio::null())
        .spawn();
    (
        Running(process.expect("`prometheus-alertmanager` must be installed: see docs/design/testing.md")),
        address,
    )
}
