//! Tests the requests sent by tools that were written for PagerDuty. Each request is either honored, or rejected
//! with an error that names the unsupported field.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use pd_base::clock::SystemClock;
use pd_base::ids::SystemIds;
use pd_client::{Client, Secret, Target, Timeouts};
use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{Fixture, TOKEN, routing_key};

async fn create(fixture: &Fixture, kind: &str, object: Value) -> String {
    let created = fixture.call("POST", &format!("/{kind}s"), Some(json!({kind: object}))).await.expect(201);
    created[kind]["id"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn services_are_found_by_id_or_exact_routing_key() {
    let fixture = Fixture::new();
    let policy = json!({"id": fixture.first_id("escalation_policies").await});
    let shop = create(&fixture, "service", json!({"name": "shop", "escalation_policy": policy})).await;
    let key = routing_key().to_string();
    for (query, expected) in [
        (format!("query={key}"), json!(["default"])),
        (format!("query={}", &key[..31]), json!([])),
        (format!("id%5B%5D={shop}&id%5B%5D=PZZZZZZ"), json!(["shop"])),
        ("id[]=nonsense".to_owned(), json!([])),
    ] {
        let found = fixture.get(&format!("/services?{query}")).await;
        let names: Value =
            found["services"].as_array().unwrap().iter().map(|service| service["name"].clone()).collect();
        assert_eq!(names, expected, "{query}");
    }
}

#[tokio::test]
async fn canceling_responder_requests_reports_result_per_target() {
    let fixture = Fixture::new();
    let eve = fixture.first_id("users").await;
    let policy = fixture.first_id("escalation_policies").await;
    let bob = create(&fixture, "user", json!({"name": "bob", "email": "bob@example.org"})).await;
    let cy = create(&fixture, "user", json!({"name": "cy", "email": "cy@example.org"})).await;
    let path = format!("/incidents/{}/responder_requests", fixture.create_incident("slow").await);
    let user = |id: &str| json!({"type": "user_reference", "id": id});
    let policy = json!({"type": "escalation_policy_reference", "id": policy});
    let targets = [user(&bob), policy.clone()].map(|target| json!({"responder_request_target": target}));
    fixture.call("POST", &path, Some(json!({"responder_request_targets": targets}))).await.expect(200);

    for (target, result, states) in [
        (user(&cy), "not_found", ["pending", "pending"]),
        (policy, "cancelled", ["pending", "cancelled"]),
        (user(&bob), "cancelled", ["cancelled", "cancelled"]),
    ] {
        let body = json!({"requester_id": eve, "responder_request_targets": [target]});
        let response = fixture.call("PUT", &format!("{path}/cancel"), Some(body)).await.expect(200);
        let expected = json!([{"type": target["type"], "id": target["id"], "result": result}]);
        assert_eq!(response["responder_request_targets"], expected);
        let responders = &fixture.get("/incidents/1").await["incident"]["incidents_responders"];
        assert_eq!([&responders[0]["state"], &responders[1]["state"]], states, "{target}");
    }
}

#[tokio::test]
async fn error_names_the_unsupported_field() {
    let fixture = Fixture::new();
    let service = format!("/services/{}", fixture.first_id("services").await);
    fixture.create_incident("slow").await;
    let user =
        |field: &str| json!({"user": {"name": "bob", "email": "bob@example.org", field: [{"id": "P1"}]}});
    let webhook = json!({"webhook_subscription": {
        "delivery_method": {"url": "https://example.org"}, "filter": {"type": "account_reference"}, "oauth_client_id": "A1",
    }});
    for (method, path, body, field) in [
        (
            "PUT",
            service.as_str(),
            json!({"service": {"response_play": {"id": "P1"}}}),
            "service.response_play",
        ),
        ("PUT", &service, json!({"service": {"alert_grouping": "intelligent"}}), "service.alert_grouping"),
        ("PUT", "/incidents/1", json!({"incident": {"service": {"id": "PZZZZZZ"}}}), "incident.service"),
        ("POST", "/users", user("contact_methods"), "user.contact_methods"),
        ("POST", "/users", user("notification_rules"), "user.notification_rules"),
        ("POST", "/webhook_subscriptions", webhook, "oauth_client_id"),
    ] {
        let (_, error) = fixture.call(method, path, Some(body)).await.error(400);
        assert!(error.starts_with(field), "{error}");
    }

    let by_time = json!({"service": {"alert_grouping": "time", "alert_grouping_timeout": 5}});
    let grouped = fixture.call("PUT", &service, Some(by_time)).await.expect(200);
    assert_eq!(
        grouped["service"]["alert_grouping_parameters"],
        json!({"type": "time", "config": {"timeout": 5}})
    );
    // Clients send objects back exactly as they received them, and such updates must be accepted.
    for path in [service, format!("/users/{}", fixture.first_id("users").await), "/incidents/1".to_owned()] {
        fixture.call("PUT", &path, Some(fixture.get(&path).await)).await.expect(200);
    }
}

#[tokio::test]
async fn incidents_opened_during_pagination_do_not_cause_duplicate_rows() {
    let fixture = Arc::new(Fixture::new());
    for number in 1..=150 {
        fixture.send_event(EventAction::Trigger, &format!("key-{number}"));
    }
    let serve = async |State(fixture): State<Arc<Fixture>>, request: Request| {
        let page = fixture.get(&request.uri().to_string()).await;
        fixture.send_event(EventAction::Trigger, &format!("after-{}", page["offset"]));
        axum::Json(page)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    tokio::spawn(
        axum::serve(listener, axum::Router::new().fallback(serve).with_state(fixture)).into_future(),
    );

    let target = Target {
        context: None,
        urls: vec![url],
        token: Some(Secret::new(TOKEN)),
        routing_key: None,
        from: None,
        server: None,
    };
    let timeouts = Timeouts { attempt: Duration::from_secs(60), total: Duration::ZERO };
    let client = Client::new(target, timeouts, Arc::new(SystemClock::new()), Arc::new(SystemIds)).unwrap();
    let listed = client.list(&pd_client::incidents::newest_first(), 120).await.unwrap();
    let numbers: Vec<u64> = listed.items.iter().map(|incident| incident.incident_number).collect();
    assert_eq!(numbers, Vec::from_iter((31..=150).rev()));
}
