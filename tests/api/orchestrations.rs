//! Service event orchestrations over REST, and next to event rules and configuration files.

use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{ApiResponse, Fixture};

async fn path(world: &Fixture) -> String {
    format!("/event_orchestrations/services/{}", world.first_id("services").await)
}

async fn put(world: &Fixture, sets: Value, catch_all: Value) -> ApiResponse {
    let body =
        json!({"orchestration_path": {"sets": sets, "catch_all": {"actions": catch_all}}, "warnings": null});
    world.call("PUT", &path(world).await, Some(body)).await
}

fn start_set(expression: &str, actions: Value) -> Value {
    json!([{"id": "start", "rules": [{"conditions": [{"expression": expression}], "actions": actions}]}])
}

/// Triggers an alert with this key, and returns whether its incident pages.
fn pages(world: &Fixture, key: &str) -> bool {
    world.send_event(EventAction::Trigger, key);
    world.state().incidents.values().next_back().unwrap().hold.is_none()
}

#[tokio::test]
async fn an_orchestration_is_returned_as_given_and_runs_while_active() {
    let world = Fixture::new();
    let path = path(&world).await;
    let empty = world.get(&path).await;
    assert_eq!(empty["orchestration_path"]["catch_all"], json!({"actions": {}}));

    let expression = "event.summary  matches part 'LAB'";
    let as_terraform = json!({"suppress": true, "drop_event": false, "route_to": "", "suspend": null, "priority": "",
        "severity": "", "event_action": "", "variables": [], "escalation_policy": null});
    let stored = put(&world, start_set(expression, as_terraform), json!({})).await.expect(200);
    assert_eq!(stored["warnings"], json!([]));
    assert_eq!(
        world.get(&path).await["orchestration_path"]["sets"][0]["rules"],
        json!([{"id": "start-1", "conditions": [{"expression": expression}], "actions": {"suppress": true}}])
    );
    assert!(!pages(&world, "lab-1") && pages(&world, "db-1"));

    let (active, inactive) = (format!("{path}/active"), json!({"active": false}));
    assert_eq!(world.get(&active).await, json!({"active": true}));
    assert_eq!(world.call("PUT", &active, Some(inactive.clone())).await.expect(200), inactive);
    assert!(pages(&world, "lab-2"));

    put(&world, json!([{"id": "start", "rules": []}]), Value::Null).await.expect(200);
    assert_eq!(world.get(&path).await, empty);
}

#[tokio::test]
async fn what_cannot_be_translated_is_rejected_by_name() {
    let world = Fixture::new();
    let fine = "event.group exists";
    let unbalanced = json!([{"expression": "(event.group exists"}, {"expression": "event.class exists)"}]);
    for (sets, reason) in [
        (
            start_set("event.source matches regex 'db-[0-9]'", json!({})),
            "conditions: cannot translate a regular expression",
        ),
        (start_set("now in Mon 09:00:00 to 17:00:00 Etc/UTC", json!({})), "a condition on time"),
        (json!([{"id": "start", "rules": [{"conditions": unbalanced}]}]), "cannot be parsed"),
        (json!([{"id": "start", "rules": [{"condition": fine}]}]), "unknown field `condition`"),
        (
            start_set(fine, json!({"escalation_policy": "P000001"})),
            "rules[0].actions.escalation_policy: this action is not",
        ),
        (start_set(fine, json!({"event_action": "resolve"})), "actions.event_action"),
        (start_set(fine, json!({"extractions": [{"target": "dedup_key"}]})), "actions.extractions"),
        (start_set(fine, json!({"annotate": "on {{event.source}}"})), "actions.annotate: placeholders"),
        (start_set(fine, json!({"priority": "P000001"})), "priority `P000001` not found"),
        (start_set(fine, json!({"suspend": 90_000})), "actions.suspend must be between"),
        (start_set(fine, json!({"route_to": "next"})), "no set has the ID `next`"),
        (start_set(fine, json!({"route_to": "start"})), "would create a loop"),
        (json!([{"id": "first", "rules": []}]), "one set must have the ID `start`"),
    ] {
        let (_, error) = put(&world, sets, json!({})).await.error(400);
        assert!(error.contains(reason), "{reason}: {error}");
    }
}

#[tokio::test]
async fn event_rules_and_configuration_files_leave_an_orchestration_alone() {
    let world = Fixture::new();
    let rules_path = format!("/services/{}/event_rules", world.first_id("services").await);
    let own = json!([{"name": "own", "condition": "severity == 'info'", "actions": {"suppress": true}}]);
    world.call("PUT", &rules_path, Some(json!({"event_rules": own}))).await.expect(200);
    let actions = json!({"severity": "info", "priority": world.first_id("priorities").await});
    let stored =
        put(&world, start_set("event.summary matches part 'lab'", actions), json!({})).await.expect(200);
    assert!(stored["warnings"][0]["message"].as_str().unwrap().contains("also has event rules"));
    assert!(!pages(&world, "lab"), "the service's rules see the orchestration's changes");

    let exported = world.get("/configuration").await;
    let in_file = &exported["configuration"]["services"][0]["orchestration"];
    assert_eq!(in_file["sets"][0]["rules"][0]["actions"]["priority"], "P1");
    let plan = world.call("POST", "/configuration", Some(exported.clone())).await.expect(200);
    assert_eq!(plan["plan"]["changes"], json!([]));
    let service = json!({"name": "default", "escalation_policy": "default", "event_rules": []});
    world
        .call("POST", "/configuration", Some(json!({"configuration": {"services": [service]}})))
        .await
        .expect(200);
    assert_eq!(world.get(&path(&world).await).await["orchestration_path"], stored["orchestration_path"]);
}
