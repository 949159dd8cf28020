//! Tests service event orchestrations in the REST API, and how they interact with event rules and configuration
//! files.

use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{ApiResponse, Fixture};

async fn path(fixture: &Fixture) -> String {
    format!("/event_orchestrations/services/{}", fixture.first_id("services").await)
}

async fn put(fixture: &Fixture, sets: Value, catch_all: Value) -> ApiResponse {
    let body =
        json!({"orchestration_path": {"sets": sets, "catch_all": {"actions": catch_all}}, "warnings": null});
    fixture.call("PUT", &path(fixture).await, Some(body)).await
}

fn start_set(expression: &str, actions: Value) -> Value {
    json!([{"id": "start", "rules": [{"conditions": [{"expression": expression}], "actions": actions}]}])
}

/// Triggers an alert with this dedup key, and returns whether the resulting incident pages rather than being held.
fn pages(fixture: &Fixture, key: &str) -> bool {
    fixture.send_event(EventAction::Trigger, key);
    fixture.state().incidents.values().next_back().unwrap().hold.is_none()
}

#[tokio::test]
async fn stored_orchestration_applies_only_while_active() {
    let fixture = Fixture::new();
    let path = path(&fixture).await;
    let empty = fixture.get(&path).await;
    assert_eq!(empty["orchestration_path"]["catch_all"], json!({"actions": {}}));

    let expression = "event.summary  matches part 'LAB'";
    let as_terraform = json!({"suppress": true, "drop_event": false, "route_to": "", "suspend": null, "priority": "",
        "severity": "", "event_action": "", "variables": [], "escalation_policy": null});
    let stored = put(&fixture, start_set(expression, as_terraform), json!({})).await.expect(200);
    assert_eq!(stored["warnings"], json!([]));
    assert_eq!(
        fixture.get(&path).await["orchestration_path"]["sets"][0]["rules"],
        json!([{"id": "start-1", "conditions": [{"expression": expression}], "actions": {"suppress": true}}])
    );
    assert!(!pages(&fixture, "lab-1") && pages(&fixture, "db-1"));

    let (active, inactive) = (format!("{path}/active"), json!({"active": false}));
    assert_eq!(fixture.get(&active).await, json!({"active": true}));
    assert_eq!(fixture.call("PUT", &active, Some(inactive.clone())).await.expect(200), inactive);
    assert!(pages(&fixture, "lab-2"));

    put(&fixture, json!([{"id": "start", "rules": []}]), Value::Null).await.expect(200);
    assert_eq!(fixture.get(&path).await, empty);
}

#[tokio::test]
async fn untranslatable_orchestration_rule_is_rejected_with_a_reason() {
    let fixture = Fixture::new();
    let valid = "event.group exists";
    let unbalanced = json!([{"expression": "(event.group exists"}, {"expression": "event.class exists)"}]);
    for (sets, reason) in [
        (
            start_set("event.source matches regex 'db-[0-9]'", json!({})),
            "conditions: cannot translate a regular expression",
        ),
        (start_set("now in Mon 09:00:00 to 17:00:00 Etc/UTC", json!({})), "a condition on time"),
        (json!([{"id": "start", "rules": [{"conditions": unbalanced}]}]), "cannot be parsed"),
        (json!([{"id": "start", "rules": [{"condition": valid}]}]), "unknown field `condition`"),
        (
            start_set(valid, json!({"escalation_policy": "P000001"})),
            "rules[0].actions.escalation_policy: this action is not",
        ),
        (start_set(valid, json!({"event_action": "resolve"})), "actions.event_action"),
        (start_set(valid, json!({"extractions": [{"target": "dedup_key"}]})), "actions.extractions"),
        (start_set(valid, json!({"annotate": "on {{event.source}}"})), "actions.annotate: placeholders"),
        (start_set(valid, json!({"priority": "P000001"})), "priority `P000001` not found"),
        (start_set(valid, json!({"suspend": 90_000})), "actions.suspend must be between"),
        (start_set(valid, json!({"route_to": "next"})), "no set has the ID `next`"),
        (start_set(valid, json!({"route_to": "start"})), "would create a loop"),
        (json!([{"id": "first", "rules": []}]), "one set must have the ID `start`"),
    ] {
        let (_, error) = put(&fixture, sets, json!({})).await.error(400);
        assert!(error.contains(reason), "{reason}: {error}");
    }
}

#[tokio::test]
async fn orchestration_coexists_with_event_rules_and_configuration_files() {
    let fixture = Fixture::new();
    let rules_path = format!("/services/{}/event_rules", fixture.first_id("services").await);
    let own = json!([{"name": "own", "condition": "severity == 'info'", "actions": {"suppress": true}}]);
    fixture.call("PUT", &rules_path, Some(json!({"event_rules": own}))).await.expect(200);
    let actions = json!({"severity": "info", "priority": fixture.first_id("priorities").await});
    let stored =
        put(&fixture, start_set("event.summary matches part 'lab'", actions), json!({})).await.expect(200);
    assert!(stored["warnings"][0]["message"].as_str().unwrap().contains("also has event rules"));
    assert!(!pages(&fixture, "lab"), "the service's rules should see the orchestration's changes");

    let exported = fixture.get("/configuration").await;
    let in_file = &exported["configuration"]["services"][0]["orchestration"];
    assert_eq!(in_file["sets"][0]["rules"][0]["actions"]["priority"], "P1");
    let plan = fixture.call("POST", "/configuration", Some(exported.clone())).await.expect(200);
    assert_eq!(plan["plan"]["changes"], json!([]));
    let service = json!({"name": "default", "escalation_policy": "default", "event_rules": []});
    fixture
        .call("POST", "/configuration", Some(json!({"configuration": {"services": [service]}})))
        .await
        .expect(200);
    assert_eq!(fixture.get(&path(&fixture).await).await["orchestration_path"], stored["orchestration_path"]);
}
