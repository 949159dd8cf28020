//! Tests the `/check`, `/simulate` and `/explanation` endpoints.

use serde_json::{Value, json};

use super::fixture::{Fixture, routing_key};

fn event(summary: &str) -> Value {
    json!({"routing_key": routing_key().to_string(), "event_action": "trigger",
        "payload": {"summary": summary, "source": "host", "severity": "critical"}})
}

#[tokio::test]
async fn configuration_check_covers_requested_number_of_weeks() {
    let fixture = Fixture::new();
    let clean = fixture.get("/check").await["check"].take();
    assert_eq!((&clean["ok"], &clean["policies"]), (&json!(true), &json!(1)), "{clean}");
    assert_eq!(clean["until"], "2026-01-29T00:00:00Z", "the check should cover four weeks by default");
    // Create a schedule without layers, and a policy whose only target is that schedule.
    let new = json!({"configuration": {
        "schedules": [{"name": "empty", "time_zone": "UTC", "layers": []}],
        "escalation_policies": [{"name": "dead", "levels": [{"delay": "5m", "targets": [{"schedule": "empty"}]}]}],
        "services": [{"name": "api", "escalation_policy": "dead"}],
    }});
    fixture.call("POST", "/configuration", Some(new)).await.expect(200);
    let check = fixture.get("/check?weeks=1").await["check"].take();
    assert_eq!((&check["ok"], check["until"].as_str()), (&json!(false), Some("2026-01-08T00:00:00Z")));
    let kinds: Vec<&str> = check["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|finding| finding["type"].as_str().unwrap())
        .collect();
    // The policy, level, service and schedule all have the same gap, which is reported only once.
    assert_eq!(kinds, ["policy_reaches_nobody", "service_without_integration"], "{check}");
    for weeks in ["0", "27", "soon"] {
        let (_, error) = fixture.call("GET", &format!("/check?weeks={weeks}"), None).await.error(400);
        assert!(error.contains("is not a number from 1 to 26"), "{error}");
    }
}

#[tokio::test]
async fn simulation_returns_plan_without_opening_incident() {
    let fixture = Fixture::new();
    let body = json!({"event": event("disk full"), "at": "2026-01-02T03:00:00Z"});
    let simulation = fixture.call("POST", "/simulate", Some(body)).await.expect(200)["simulation"].take();
    assert_eq!(simulation["at"], "2026-01-02T03:00:00Z");
    let messages: Vec<&Value> =
        simulation["plan"].as_array().unwrap().iter().filter(|step| step["type"] == "message").collect();
    assert_eq!(messages[0]["message"]["user"]["summary"], "eve", "{simulation}");
    assert_eq!(messages[0]["after_seconds"], 0);
    assert!(fixture.get("/incidents?date_range=all").await["incidents"].as_array().unwrap().is_empty());
    for (body, expected) in [
        (json!({"event": event("x"), "at": "2025-01-01T00:00:00Z"}), "at: must not be in the past"),
        (json!({"event": event("x"), "at": "2027-01-01T00:00:00Z"}), "at: must be within the next 26 weeks"),
        (json!({"event": event("x"), "at": "soon"}), "at: expected an ISO 8601 timestamp"),
        (
            json!({"event": {"routing_key": "0".repeat(32), "event_action": "trigger",
            "payload": {"summary": "x", "source": "h", "severity": "info"}}}),
            "Invalid routing key",
        ),
    ] {
        let (_, error) = fixture.call("POST", "/simulate", Some(body.clone())).await.error(400);
        assert!(error.contains(expected), "{body}: {error}");
    }
}

#[tokio::test]
async fn incident_explanation_mentions_who_was_paged() {
    let fixture = Fixture::new();
    let incident = fixture.create_incident("broken").await;
    let explanation = fixture.get(&format!("/incidents/{incident}/explanation")).await;
    assert!(explanation.to_string().contains("eve"), "{explanation}");
    fixture.call("GET", "/incidents/Q000000000000X/explanation", None).await.error(404);
}

#[tokio::test]
async fn message_preview_renders_each_requested_channel() {
    let fixture = Fixture::new();
    let incident = fixture.create_incident("broken").await;
    let path = format!("/incidents/{incident}/message_preview");
    let previews = fixture.get(&format!("{path}?channel=sms&channel=email")).await["message_previews"].take();
    let channels: Vec<_> =
        previews.as_array().unwrap().iter().map(|preview| (&preview["channel"], &preview["text"])).collect();
    assert_eq!(channels, [(&json!("sms"), &json!("broken")), (&json!("email"), &json!("broken"))]);
    let (_, error) = fixture.call("GET", &format!("{path}?channel=pigeon"), None).await.error(400);
    assert!(error.starts_with("channel: `pigeon` is not one of "), "{error}");
    fixture.call("GET", "/incidents/Q000000000000X/message_preview", None).await.error(404);
}
