//! Tests that an event with a higher severity raises an incident's urgency, and that responders are then paged
//! according to their notification rules for the new urgency.

use serde_json::{Value, json};

use crate::support::fixture::{ContactMethod, Fixture, SOON};

#[test]
fn critical_event_after_warning_triggers_high_urgency_notifications() {
    let fixture = Fixture::start();
    // Ann has no notification rule for low urgency, so a low-urgency incident uses only her first contact method.
    let ann = fixture.create_user("ann-smith", &[ContactMethod::Email(0), ContactMethod::Webhook(0)]);
    fixture.set_levels(&[(&ann, 60.0)]);
    let service = fixture.rig.list("/services", "services")[0]["id"].as_str().unwrap().to_owned();
    let rule = json!({"type": "constant", "urgency": "severity_based"});
    let change = json!({"service": {"type": "service", "incident_urgency_rule": rule}});
    fixture.rig.rest("PUT", &format!("/services/{service}"), Some(&change));
    let send = |severity: &str| {
        let mut event = pd_kit::rig::event(&fixture.rig.context().routing_key, "trigger", "db1");
        event["payload"]["severity"] = severity.into();
        assert_eq!(fixture.rig.post_event(&event).status, 202);
    };

    send("warning");
    fixture.email.wait_for(1, SOON);
    fixture.wait_for_log("1", &["Notified ann-smith by email"]);
    assert_eq!(fixture.webhook.requests().len(), 0);
    send("critical");
    let payload = fixture.webhook.wait_for(1, SOON)[0].json();
    assert_eq!(payload["event"]["data"]["urgency"], "high");
    let email = fixture.email.wait_for(2, SOON)[1].text();
    assert!(email.contains("a more severe event raised the urgency"), "{email}");
    fixture.wait_for_log(
        "1",
        &[
            "Urgency raised to high: integration ",
            "sent an event with a higher severity",
            "Notified ann-smith by webhook",
        ],
    );
    let shown: Value = serde_json::from_str(&fixture.rig.ok(&["show", "1", "-o", "json"])).unwrap();
    assert_eq!((&shown["urgency"], &shown["alerts"][0]["severity"]), (&json!("high"), &json!("critical")));

    // After a user lowers the urgency, repeating the critical event neither raises the urgency again nor pages
    // anyone.
    fixture.rig.ok(&["urgency", "low", "1"]);
    send("critical");
    fixture.wait_for_log("1", &["Triggered 2 more times"]);
    let shown: Value = serde_json::from_str(&fixture.rig.ok(&["show", "1", "-o", "json"])).unwrap();
    assert_eq!(shown["urgency"], "low");
    assert_eq!(fixture.webhook.requests().len(), 1);
}
