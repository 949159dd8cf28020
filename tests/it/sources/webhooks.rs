//! Webhooks, their signatures, and `pd integration`.

use aws_lc_rs::hmac;
use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::mocks::http::{Reply, Server};
use pd_kit::rig::disk_faults::DiskFaults;
use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

use super::{expect_incidents, expect_ingest_records, expect_output, path, post};
use crate::support::LIMIT;

pub(super) fn body(name: &str) -> String {
    std::fs::read_to_string(path(&format!("tests/payloads/{name}.json"))).unwrap()
}

pub(super) fn send(rig: &Rig, key: &str, headers: &str, body: &str) -> u16 {
    post(rig, &format!("/integration/{key}/enqueue"), headers, body).status
}

#[test]
fn grouped_alerts_survive_restart_and_resolve_individually() {
    let mut rig = Rig::start();
    let key = rig.add_integration(&["Prometheus"]);
    expect_output(
        &rig,
        "integration show default alertmanager",
        &[&format!("url: {}/integration/{key}/enqueue", rig.url())],
    );
    assert_eq!(send(&rig, &key, "", &body("alertmanager")), 202);
    rig.restart();
    assert_eq!(send(&rig, &key, "", &body("alertmanager").replacen("firing", "resolved", 2)), 202);
    expect_incidents(&rig, &["resolved Disk of db-1 is full", "triggered Disk of db-2 is full"]);
    expect_output(&rig, "show 2", &["https://wiki.example.org/disk"]);
    rig.ok(&["integration", "delete", "default", "alertmanager", "--yes"]);
    assert_eq!(send(&rig, &key, "", "{}"), 404);
    assert_eq!(post(&rig, "/v2/enqueue", "", "{").status, 400);
    expect_ingest_records(&rig, &["no integration found for key", "JSON parse error"]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the disk shims require Linux")]
fn alerts_in_one_request_are_stored_atomically() {
    let mut rig = Rig::prepare("");
    let disk = DiskFaults::install(&mut rig);
    rig.up();
    let key = rig.add_integration(&["alertmanager"]);
    let group = |name: &str| {
        let alert =
            |n| json!({"labels": {"alertname": name, "n": n}, "annotations": {"log": "x".repeat(5_000)}});
        json!({"alerts": (0..300).map(alert).collect::<Value>()}).to_string()
    };
    rig.wait_until_idle();
    disk.read_only();
    let rejected = post(&rig, &format!("/integration/{key}/enqueue"), "", &group("refused"));
    assert!(rejected.status == 503 && !rejected.header("retry-after").is_empty(), "{rejected}");
    disk.recover();
    rig.wait_until("it is accepted", LIMIT, || send(&rig, &key, "", &group("stored")) == 202);
    let titles: Vec<_> = (0..300).map(|n| format!("triggered stored [n={n}]")).collect();
    expect_incidents(&rig, &titles.iter().map(String::as_str).collect::<Vec<_>>());
    expect_ingest_records(&rig, &["deferred", "opened #300"]);
}

#[test]
fn integration_with_secret_accepts_only_signed_requests() {
    let mut rig = Rig::start();
    let file = rig.secret_file("secret", "S3cret\n");
    let sign = |secret: &str, text: &str| {
        pd_pipeline::keyring::hex(
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), text.as_bytes()).as_ref(),
        )
    };
    let sources = [
        ("github", "x-hub-signature-256: sha256="),
        ("sentry", "sentry-hook-signature: "),
        ("grafana", "x-grafana-alerting-signature: "),
    ];
    let keys = sources.map(|(kind, _)| rig.add_integration(&[kind, "--secret-file", &file]));
    rig.ok(&["store", "rotate-key", "--data", &rig.data().display().to_string()]);
    rig.restart();
    for ((kind, header), key) in sources.iter().zip(&keys) {
        let body = body(kind);
        let signed = |secret| format!("{header}{}\r\n", sign(secret, &body));
        assert_eq!(
            [String::new(), signed("s3cret"), signed("S3cret")]
                .map(|headers| send(&rig, key, &headers, &body)),
            [401, 401, 202],
            "{kind}"
        );
        assert_eq!(rig.post_event(&event(key, "trigger", "around")).status, 400);
    }
    for (age, status) in [(0, 202), (600, 401)] {
        let at = SystemClock::new().now().as_millis() / 1000 - age;
        let body = body("grafana");
        let headers = format!(
            "x-grafana-alerting-timestamp: {at}\r\n{}{}\r\n",
            sources[2].1,
            sign("S3cret", &format!("{at}:{body}"))
        );
        assert_eq!(send(&rig, &keys[2], &headers, &body), status);
    }
    assert!(!rig.ok(&["export"]).contains("ecret ="));
    rig.ok(&["integration", "set", "default", "github", "--no-secret"]);
    assert_eq!(send(&rig, &keys[0], "", &body("github-deployment").replace("failure", "success")), 202);
    expect_output(&rig, "change list", &["release-bot deployed v2.4.1 to production"]);
    expect_incidents(
        &rig,
        &[
            "triggered Workflow Nightly failed on main of example/shop",
            "triggered KeyError: basket",
            "triggered Slow checkout on checkout",
        ],
    );
}

#[test]
fn sns_message_is_accepted_only_with_valid_signature() {
    let amazon = Server::start();
    amazon.reply_with(Reply::Text(include_str!("../../payloads/sns.pem")));
    amazon.reply_once_with(Reply::Status(500));
    let rig = Rig::start_with(&format!("[cloudwatch]\nsns_url = \"{}\"\n", amazon.url()));
    let key = rig.add_integration(&["cloudwatch"]);
    let alarm = body("cloudwatch");
    for (body, status) in [
        (body("sns-subscribe"), 503),
        (body("sns-subscribe"), 202),
        (body("sns-elsewhere"), 401),
        (alarm.replace("812.0", "1.0"), 401),
        (alarm.replace("amazonaws.com/", "example.invalid/"), 401),
        ("{}".to_owned(), 400),
        (alarm.clone(), 202),
        (body("cloudwatch-ok"), 202),
        // A retry after a lost response does not open another incident.
        (alarm, 202),
    ] {
        assert_eq!(send(&rig, &key, "", &body), status, "{body}");
    }
    rig.trigger("last");
    expect_incidents(&rig, &["resolved Queue is long", "triggered disk of last is full"]);
    let requested: Vec<_> = amazon.requests().into_iter().skip(1).map(|request| request.path).collect();
    assert_eq!(requested, ["/SimpleNotificationService-1.pem", "/?Action=ConfirmSubscription&Token=t"]);
}

#[test]
fn integration_settings_can_be_tested_exported_and_applied() {
    let rig = Rig::start();
    let key = rig.add_integration(&["webhook", "--settings", &path("docs/senders/pingdom.toml")]);
    rig.add_integration(&["email", "--settings", &path("docs/senders/mail-rules.toml")]);
    let test_output = rig.ok(&[
        "integration",
        "test",
        &path("tests/payloads/pingdom.json"),
        "--service",
        "default",
        "--integration",
        "webhook",
    ]);
    assert!(
        test_output.contains("trigger: Shop is down: Timeout")
            && test_output.contains("would open an incident"),
        "{test_output}"
    );
    assert_eq!(send(&rig, &key, "", &body("pingdom")), 202);
    let exported = rig.ok(&["export"]);
    assert_eq!(
        rig.pd(&["apply", "-f", &rig.secret_file("all.toml", &exported), "--error-unchanged"]).status.code(),
        Some(3),
        "{exported}"
    );
    rig.ok(&["apply", "-f", &rig.secret_file("all.toml", &exported.replace("}} is {{", "}} went {{"))]);
    assert_eq!(send(&rig, &key, "", &body("pingdom").replace("31", "32")), 202);
    expect_incidents(&rig, &["triggered Shop is down: Timeout", "triggered Shop went down: Timeout"]);
    let wrong = rig.pd(&[
        "integration",
        "add",
        "default",
        "zabbix",
        "--settings",
        &path("docs/senders/pingdom.toml"),
    ]);
    assert!(
        String::from_utf8_lossy(&wrong.stderr).contains("templates apply only to webhook integrations"),
        "{wrong:?}"
    );
}
