//! Tests request fields that were added after 0.3.0. Version 0.3.0 ignored these fields, so empty, null and partial
//! values must still be accepted.

use serde_json::{Value, json};

use super::fixture::Fixture;

fn empty_values() -> [Value; 8] {
    [
        Value::Null,
        json!(""),
        json!({}),
        json!([]),
        json!([{}]),
        json!({"id": ""}),
        json!({"id": null, "type": ""}),
        json!({"type": "some_reference"}),
    ]
}

#[tokio::test]
async fn empty_null_and_partial_values_are_accepted() {
    let fixture = Fixture::new();
    let [service, user, policy] = [
        json!({"id": fixture.first_id("services").await}),
        json!({"id": fixture.first_id("users").await}),
        json!({"id": fixture.first_id("escalation_policies").await}),
    ];
    let start = "2036-01-06T00:00:00Z";
    let end = "2036-01-07T00:00:00Z";
    let webhook =
        json!({"delivery_method": {"url": "https://example.org"}, "filter": {"type": "account_reference"}});
    // Each row has four columns: the object's kind, a body that creates the object, the new fields that are
    // accepted on creation, and the new fields that are accepted only on update.
    let table: [(&str, Value, &[&str], &[&str]); 8] = [
        (
            "incident",
            json!({"type": "incident", "title": "NAME", "service": service}),
            &["conference_bridge"],
            &["service", "lead"],
        ),
        (
            "service",
            json!({"name": "NAME", "escalation_policy": policy}),
            &["type", "alert_grouping", "alert_grouping_timeout", "response_play"],
            &[],
        ),
        (
            "user",
            json!({"name": "NAME", "email": "NAME@example.org"}),
            &["contact_methods", "notification_rules"],
            &[],
        ),
        ("team", json!({"name": "NAME"}), &["id", "parent", "default_role"], &[]),
        (
            "team_channel",
            json!({"name": "NAME", "channel": "email", "address": "NAME@example.org"}),
            &["handoffs"],
            &[],
        ),
        (
            "maintenance_window",
            json!({"description": "NAME", "services": [service], "start_time": start, "end_time": end}),
            &["type"],
            &[],
        ),
        (
            "calendar",
            json!({"name": "NAME", "users": [user], "absences": [{"start": start, "end": end}]}),
            &["all_users", "filter", "user_agent"],
            &[],
        ),
        ("webhook_subscription", webhook, &["type", "oauth_client_id", "delivery_method.type"], &[]),
    ];
    let mut names = (0..).map(|number| format!("name{number}"));
    for (kind, object, fields, update_only_fields) in table {
        // Use a new fixture for each kind, because a fixture's command IDs start to repeat after many requests. The
        // IDs in the table stay valid, because every fixture has the same object IDs.
        let fixture = Fixture::new();
        // Test all fields in one request rather than one request per field, because the number of objects that can
        // be created is limited.
        for value in empty_values() {
            let with_fields = |mut object: Value, fields: &[&str]| {
                for field in fields {
                    *field.split('.').fold(&mut object, |object, name| &mut object[name]) = value.clone();
                }
                json!({ kind: object })
            };
            let named = object.to_string().replace("NAME", &names.next().unwrap());
            let body = with_fields(serde_json::from_str(&named).unwrap(), fields);
            let created = fixture.call("POST", &format!("/{kind}s"), Some(body.clone())).await;
            assert_eq!(created.status.as_u16() / 100, 2, "{body}: {}", created.text);

            let path = format!("/{kind}s/{}", created.json()[kind]["id"].as_str().unwrap());
            let change = if kind == "incident" { json!({"status": "resolved"}) } else { json!({}) };
            let body = with_fields(change, &[fields, update_only_fields].concat());
            let updated = fixture.call("PUT", &path, Some(body.clone())).await;
            assert_eq!(updated.status.as_u16(), 200, "{body}: {}", updated.text);
            if kind == "incident" {
                assert_eq!(updated.json()["incident"]["status"], "resolved", "{body}");
            }
        }
    }
}

#[tokio::test]
async fn incident_lead_is_removed_only_by_explicit_null() {
    let fixture = Fixture::new();
    let path = format!("/incidents/{}", fixture.create_incident("slow").await);
    let user = fixture.first_id("users").await;
    for (lead, expected) in [
        (json!({"id": user}), json!(user)),
        (json!({"summary": ""}), json!(user)),
        (Value::Null, Value::Null),
    ] {
        let updated = fixture.call("PUT", &path, Some(json!({"incident": {"lead": lead}}))).await.expect(200);
        assert_eq!(updated["incident"]["lead"]["id"], expected, "{lead}");
    }
}
