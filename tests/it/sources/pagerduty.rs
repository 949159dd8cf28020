//! Events API v1, the Nagios plugin, and change events.

use pd_kit::rig::{Rig, event};
use serde_json::json;

use super::{expect_incidents, expect_ingest_records, expect_output, post};

#[test]
fn events_v1_and_nagios_endpoints_accept_events_v2_routing_key() {
    let rig = Rig::start();
    let key = &rig.context().routing_key;
    let send = |key: &str, action: &str| {
        let body = json!({
            "service_key": key, "event_type": action, "incident_key": "k", "description": "disk full", "details": {"free": "2 %"},
            "event_action": "", "payload": null, "contexts": [{"type": "link", "href": "https://example.org/disk"}],
        });
        post(&rig, "/generic/2010-04-15/create_event.json", "", &body.to_string())
    };
    let response = send(key, "trigger");
    assert_eq!((response.status, &response.json()["incident_key"]), (200, &json!("k")));
    assert_eq!(
        [send("short", "trigger"), send(&"0".repeat(32), "trigger"), send(key, "explode")]
            .map(|response| response.status),
        [400; 3]
    );
    assert!(!expect_output(&rig, "show k", &["2 %", "https://example.org/disk"]).contains("adjusted"));
    assert_eq!(post(&rig, &format!("/x-ere/{key}"), "", &event("", "resolve", "k").to_string()).status, 202);
    for (kind, service) in [
        ("PROBLEM", "load"),
        ("PROBLEM", "swap"),
        ("FLAPPINGSTART", "ping"),
        ("ACKNOWLEDGEMENT", "load"),
        ("RECOVERY", "swap"),
    ] {
        let form = format!(
            "CONTACTPAGER={key}&NOTIFICATIONTYPE={kind}&HOSTNAME=db&SERVICEDESC={service}&SERVICESTATE=CRITICAL&SERVICEOUTPUT=too+high"
        );
        assert_eq!(post(&rig, "/nagios/2010-04-15/create_event", "", &form).status, 200);
    }
    expect_incidents(
        &rig,
        &[
            "resolved disk full",
            "acknowledged load on db is CRITICAL: too high",
            "resolved swap on db is CRITICAL: too high",
        ],
    );
    rig.ok(&["show", "event_source=service;host_name=db;service_desc=load"]);
}

#[test]
fn nagios_custom_notification_does_not_mask_later_problem() {
    let rig = Rig::start();
    let send = |key: &str, kind: &str, state: &str| {
        let form = format!(
            "CONTACTPAGER={key}&NOTIFICATIONTYPE={kind}&NOTIFICATIONCOMMENT=hello&HOSTNAME=db&HOSTSTATE={state}&HOSTOUTPUT=ping"
        );
        post(&rig, "/nagios/2010-04-15/create_event", "", &form).status
    };
    let key = &rig.context().routing_key;
    assert_eq!(
        [send(&"0".repeat(32), "CUSTOM", "UP"), send(key, "CUSTOM", "UP"), send(key, "CUSTOM", "DOWN")],
        [400, 200, 200]
    );
    expect_incidents(&rig, &["triggered Notice (CUSTOM): db is DOWN: hello"]);
    rig.ok(&["ack", "1"]);
    assert_eq!(send(key, "PROBLEM", "DOWN"), 200);
    expect_incidents(
        &rig,
        &["acknowledged Notice (CUSTOM): db is DOWN: hello", "triggered db is DOWN: ping"],
    );
    expect_ingest_records(&rig, &["CUSTOM hello", "db is UP, which is not a problem state"]);
}

#[test]
fn change_event_is_shown_on_later_incidents() {
    let mut rig = Rig::start();
    let key = rig.add_integration(&["events"]);
    rig.trigger("before");
    expect_incidents(&rig, &["triggered disk of before is full"]);
    let old =
        json!({"routing_key": key, "payload": {"summary": "long ago", "timestamp": "2020-01-01T00:00:00Z"}})
            .to_string();
    for _ in 0..2 {
        assert_eq!(post(&rig, "/v2/change/enqueue", "idempotency-key: 1\r\n", &old).status, 202);
    }
    rig.ok(&["change", "add", "deployed 2.4.1", "--link", "https://ci.example.org/7"]);
    rig.restart();
    rig.trigger("after");
    assert!(
        !expect_output(&rig, "log after", &["before this incident: deployed 2.4.1 https://ci.example.org/7"])
            .contains("long ago")
    );
    assert!(!rig.ok(&["log", "before"]).contains("deployed"));
    assert_eq!(
        rig.ok(&["change", "list", "--service", "default", "--jq", ".[].summary"]),
        "deployed 2.4.1\nlong ago\n"
    );
    for (path, count) in [
        ("/incidents/2/related_change_events", 1),
        ("/change_events?until=2021-01-01", 1),
        ("/change_events?team_ids[]=PAAAAAA", 0),
    ] {
        assert_eq!(rig.list(path, "change_events").len(), count, "{path}");
    }
}

#[test]
fn vendor_integration_accepts_events_v1_and_v2_payloads() {
    let rig = Rig::start();
    let key = "c".repeat(32);
    let integration = json!({"name": "AWS", "vendor": "Amazon CloudWatch", "key": key});
    rig.apply(&json!({"services": [{"name": "aws", "escalation_policy": "default", "integrations": [integration]}]}));
    let v1 = |title: &str| json!({"service_key": key, "event_type": "trigger", "description": title});
    let v2 = |title: &str| {
        let payload = json!({"summary": title, "source": "host", "severity": "error"});
        json!({"routing_key": key, "event_action": "trigger", "payload": payload})
    };
    let webhook = format!("/integration/{key}/enqueue");
    for (path, body) in [
        ("/generic/2010-04-15/create_event.json", v1("a")),
        ("/v2/enqueue", v2("b")),
        (&webhook, v1("c")),
        (&webhook, v2("d")),
    ] {
        let response = post(&rig, path, "", &body.to_string());
        assert!(response.status < 300, "{path}: {response}");
    }
    expect_incidents(&rig, &["triggered a", "triggered b", "triggered c", "triggered d"]);
}
