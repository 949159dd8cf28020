//! Tests the PagerDuty-compatible analytics endpoints.

use std::time::Duration;

use pd_domain::event::EventAction;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{NotifyOutcome, PageId};
use pd_domain::notification::id::NotificationId;
use pd_domain::notify;
use serde_json::{Value, json};

use super::fixture::Fixture;

const HOUR: i64 = 3600;

/// Creates a fixture with three incidents, starting on Thursday, January 1 at midnight UTC. The team `ops` owns the
/// escalation policy, and every level of the policy pages the fixture's only user.
///
/// - #1 pages at 00:00, is acknowledged after 60 s, gets priority P1, and is resolved manually after 600 s.
/// - #2 opens a day later, is acknowledged and snoozed after 121 s, and is resolved by its source 79 s after that.
/// - #3 opens at 10:00 that day with low urgency, and stays open.
async fn three_incidents() -> Fixture {
    let fixture = Fixture::new();
    let team = fixture.call("POST", "/teams", Some(json!({"team": {"name": "ops"}}))).await.expect(201);
    let policy = fixture.first_id("escalation_policies").await;
    let path = format!("/teams/{}/escalation_policies/{policy}", team["team"]["id"].as_str().unwrap());
    assert_eq!(fixture.call("PUT", &path, None).await.status, 204);
    let update = async |number: u64, incident: Value| {
        fixture
            .call("PUT", &format!("/incidents/{number}"), Some(json!({"incident": incident})))
            .await
            .expect(200);
    };

    fixture.send_event(EventAction::Trigger, "disk");
    let user = fixture.state().users.values().next().unwrap().clone();
    fixture.notify(notify::Fact::NotificationEnded {
        id: NotificationId::new(PageId::new(0, 1000), 0),
        number: Some(IncidentNumber::new(1)),
        recipient: user.id.into(),
        channel: user.contact_methods[0].channel,
        contact_method: user.contact_methods[0].id,
        outcome: NotifyOutcome::Sent { receipt: "1".into() },
        at: fixture.state().incidents[&IncidentNumber::new(1)].created_at.plus(Duration::from_secs(1)),
        informs: false,
    });
    fixture.advance(60);
    update(1, json!({"status": "acknowledged", "priority": {"id": fixture.first_id("priorities").await}}))
        .await;
    fixture.advance(540);
    update(1, json!({"status": "resolved"})).await;
    fixture.archive_incident(1).await;

    fixture.advance(24 * HOUR - 600);
    fixture.send_event(EventAction::Trigger, "cpu");
    fixture.advance(121);
    update(2, json!({"status": "acknowledged"})).await;
    fixture.call("POST", "/incidents/2/snooze", Some(json!({"duration": 3600}))).await.expect(201);
    fixture.advance(79);
    fixture.send_event(EventAction::Resolve, "cpu");

    fixture.advance(10 * HOUR - 200);
    fixture.create_incident("slow").await;
    update(3, json!({"urgency": "low"})).await;
    fixture
}

async fn rows(fixture: &Fixture, endpoint: &str, body: Value) -> Vec<Value> {
    let response =
        fixture.call("POST", &format!("/analytics/metrics/{endpoint}"), Some(body)).await.expect(200);
    response["data"].as_array().unwrap().clone()
}

#[track_caller]
fn assert_fields(row: &Value, expected: &Value) {
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(&row[field], value, "{field} in {row:#}");
    }
}

#[tokio::test]
async fn incident_metrics_cover_open_resolved_and_archived_incidents() {
    let fixture = three_incidents().await;
    let two_days =
        json!({"filters": {"created_at_start": "2026-01-01T00:00:00Z", "created_at_end": "2026-01-03"}});
    let expected = json!({
        "total_incident_count": 3, "total_high_urgency_incidents": 2, "total_major_incidents": 1,
        "total_incidents_acknowledged": 2, "total_incidents_auto_resolved": 1, "total_snoozed_seconds": 79,
        "mean_seconds_to_first_ack": 91, "p50_seconds_to_first_ack": 60, "p95_seconds_to_resolve": 600,
        "mean_seconds_to_resolve": 400, "total_engaged_seconds": 540 + 79, "mean_seconds_to_engage": null,
        "total_notifications": 1, "total_interruptions": 1, "total_sleep_hour_interruptions": 1,
    });
    for endpoint in ["incidents/all", "incidents/services", "incidents/teams"] {
        let [row] = &rows(&fixture, endpoint, two_days.clone()).await[..] else { panic!("{endpoint}") };
        assert_fields(row, &expected);
        assert_eq!(row["team_name"] == "ops", endpoint != "incidents/all", "{endpoint}");
        assert_eq!(row["service_name"] == "default", endpoint == "incidents/services", "{endpoint}");
    }
    let first_hour = json!({"filters": {"created_at_start": "2026-01-01T00:00:00Z", "created_at_end": "2026-01-01T00:40:00Z"}});
    assert_eq!(rows(&fixture, "incidents/services", first_hour).await[0]["up_time_pct"], 75.0);
}

#[tokio::test]
async fn date_range_end_has_millisecond_precision() {
    let fixture = three_incidents().await;
    // Backstage sends the current time, with milliseconds.
    for (end, count) in [("2026-01-02T10:00:00.000Z", 2), ("2026-01-02T10:00:00.250Z", 3)] {
        let rows = rows(&fixture, "incidents/all", json!({"filters": {"created_at_end": end}})).await;
        assert_eq!(rows[0]["total_incident_count"], count, "{end}");
    }
}

#[tokio::test]
async fn aggregation_respects_time_zone_and_sort_order() {
    let fixture = three_incidents().await;
    for (zone, order, expected) in [
        ("UTC", "desc", [("2026-01-02T00:00:00", 2), ("2026-01-01T00:00:00", 1)].as_slice()),
        ("UTC", "asc", &[("2026-01-01T00:00:00", 1), ("2026-01-02T00:00:00", 2)]),
        (
            "America/New_York",
            "asc",
            &[("2025-12-31T00:00:00", 1), ("2026-01-01T00:00:00", 1), ("2026-01-02T00:00:00", 1)],
        ),
    ] {
        let body = json!({"aggregate_unit": "day", "time_zone": zone, "order": order, "order_by": "total_incident_count"});
        let rows = rows(&fixture, "incidents/all", body).await;
        let days: Vec<_> = rows
            .iter()
            .map(|row| (row["range_start"].as_str().unwrap(), row["total_incident_count"].as_u64().unwrap()))
            .collect();
        assert_eq!(days, expected, "{zone} {order}");
    }
}

#[tokio::test]
async fn filters_are_validated_before_being_applied() {
    let fixture = three_incidents().await;
    for (filters, expected) in [
        (json!({"urgency": "low"}), 1),
        (json!({"priority_names": ["p1"]}), 1),
        (json!({"major": false}), 2),
        (json!({"min_ackowledgements": 1}), 2),
        (json!({"min_timeout_escalations": 1}), 0),
        (json!({"team_ids": [fixture.first_id("teams").await]}), 3),
        (json!({"team_ids": ["PZZZZZZ"]}), 0),
        (json!({"service_ids": ["PZZZZZZ"]}), 0),
        (json!({"escalation_policy_ids": ["PZZZZZZ"]}), 0),
        (json!({"created_at_start": "2026-01-02T01:00:00.000+01:00"}), 2),
    ] {
        let rows = rows(&fixture, "incidents/all", json!({"filters": filters})).await;
        assert_eq!(
            rows.first().map_or(0, |row| row["total_incident_count"].as_u64().unwrap()),
            expected,
            "{filters}"
        );
    }
    for (body, expected) in [
        (json!({"filters": {"urgencies": ["low"]}}), "urgencies"),
        (json!({"filters": {"priority_names": ["P9"]}}), "P9"),
        (json!({"filters": {"created_at_start": "2024-01-01"}}), "a year"),
        (json!({"filters": {"created_at_start": "last week"}}), "created_at_start"),
        (json!({"order_by": "speed"}), "speed"),
        (json!({"filter": {"urgency": "low"}}), "filter"),
    ] {
        let (_, error) =
            fixture.call("POST", "/analytics/metrics/incidents/all", Some(body)).await.error(400);
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn responder_metrics_include_escalations_and_on_call_time() {
    let fixture = three_incidents().await;
    let bob = json!({"user": {"name": "bob", "email": "bob@example.org"}});
    let bob = fixture.call("POST", "/users", Some(bob)).await.expect(201)["user"]["id"].clone();
    fixture.advance(60);
    let reassign = json!({"incident": {"assignments": [{"assignee": {"id": bob}}]}});
    fixture.call("PUT", "/incidents/3", Some(reassign)).await.expect(200);

    let range = json!({"filters": {"date_range_start": "2026-01-01T00:00:00Z", "date_range_end": "2026-01-02T10:01:00Z"}});
    let [bob, eve] = &rows(&fixture, "responders/teams", range.clone()).await[..] else { panic!() };
    assert_fields(
        bob,
        &json!({"responder_name": "bob", "total_incidents_reassigned_to": 1, "total_seconds_on_call": 0}),
    );
    let expected = json!({
        "team_name": "ops", "total_incident_count": 3, "total_incidents_acknowledged": 2,
        "mean_time_to_acknowledge_seconds": 91, "total_incidents_reassigned_from": 1,
        "total_seconds_on_call": 34 * HOUR + 60, "total_seconds_on_call_level_2_plus": 34 * HOUR + 60,
    });
    assert_fields(eve, &expected);
    let [total] = &rows(&fixture, "responders/all", range).await[..] else { panic!() };
    assert_fields(total, &json!({"responder_id": null, "total_incident_count": 4, "total_interruptions": 1}));
}
