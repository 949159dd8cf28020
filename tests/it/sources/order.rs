//! Tests how out-of-order, duplicate and very large webhooks are handled, and how to find out why an event had no
//! effect.

use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

use super::webhooks::{body, send};
use super::{expect_incidents, expect_output};

#[test]
fn reason_for_ignoring_out_of_order_event_survives_restart() {
    let mut rig = Rig::start();
    let [prometheus, github] = ["alertmanager", "github"].map(|kind| rig.add_integration(&[kind]));
    let alert = |name: &str, status: &str, hour: u8| {
        let start = format!("2026-01-05T{hour:02}:00:00Z");
        let end = format!("2026-01-05T{hour:02}:30:00Z");
        let labels =
            json!({"alertname": name, "severity": if name == "Watchdog" { "none" } else { "critical" }});
        let alert = json!({"status": status, "labels": labels, "startsAt": start, "endsAt": end});
        json!({"status": status, "alerts": [alert]}).to_string()
    };
    let run =
        |number: &str, conclusion: &str| body("github").replace("812", number).replace("failure", conclusion);
    for (key, body) in [
        (&prometheus, alert("live", "firing", 8)),
        (&prometheus, alert("over", "firing", 7)),
        (&prometheus, alert("over", "resolved", 7)),
        (&prometheus, alert("Watchdog", "firing", 7)),
        (&github, run("42", "failure")),
    ] {
        assert_eq!(send(&rig, key, "", &body), 202);
    }
    rig.restart();
    for (key, body) in [
        (&prometheus, alert("live", "resolved", 7)),
        (&prometheus, alert("over", "firing", 6)),
        (&github, run("41", "success")),
    ] {
        assert_eq!(send(&rig, key, "", &body), 202);
    }
    assert_eq!(rig.post_event(&event(&prometheus, "resolve", "unknown")).status, 202);
    rig.trigger("last");
    let workflow = "triggered Workflow Nightly failed on main of example/shop";
    expect_incidents(&rig, &["triggered live", "resolved over", workflow, "triggered disk of last is full"]);

    let ignored_reasons = |rig: &Rig| {
        let output =
            expect_output(rig, "integration watch default --since 1h --once -o json", &["resolve: unknown"]);
        let all: Vec<Value> = serde_json::from_str(&output).unwrap();
        let results =
            all.iter().map(|record| record["result"].as_str().unwrap().split(':').next().unwrap().to_owned());
        results.filter(|result| !result.contains('#')).collect::<Vec<_>>()
    };
    let reasons = [
        "this alert always fires",
        "out of order",
        "out of order",
        "out of order",
        "no open alert has this dedup key",
    ];
    assert_eq!(ignored_reasons(&rig), reasons);
    rig.restart();
    assert_eq!(ignored_reasons(&rig), reasons);
    assert!(!rig.ok(&["integration", "watch", "pd", "--since", "1h", "--once"]).contains("Watchdog"));
}

#[test]
fn huge_alert_group_is_capped_and_fully_resolved() {
    let rig = Rig::start();
    let key = rig.add_integration(&["alertmanager"]);
    rig.apply(&json!({"services": [{"name": "default", "escalation_policy": "default", "urgency": "low"}]}));
    let group = |status: &str| {
        let alert = |n: usize| {
            let mut labels =
                json!({"alertname": "Down", "instance": format!("db-{n}"), "severity": "critical"});
            (0..16).for_each(|label| labels[format!("label{label}")] = "a value".into());
            json!({"status": status, "labels": labels, "fingerprint": format!("{n:016x}"), "startsAt": "2026-01-05T07:00:00Z"})
        };
        json!({"status": status, "groupKey": "all", "alerts": (0..12_500).map(alert).collect::<Value>()})
            .to_string()
    };
    assert_eq!(send(&rig, &key, "", &group("firing")), 202);
    expect_output(
        &rig,
        "list --service default --limit 3",
        &["more alerts from Alertmanager", "Down on db-"],
    );
    assert_eq!(send(&rig, &key, "", &group("resolved")), 202);
    rig.trigger("last");
    let open = expect_output(&rig, "list --service default -o json", &["disk of last"]);
    assert_eq!(serde_json::from_str::<Vec<Value>>(&open).unwrap().len(), 1);
}
