//! Tests filtering, sorting and pagination of incident lists that span open and archived incidents.

use pd_domain::event::EventAction;
use pd_domain::id::IncidentNumber;
use serde_json::{Value, json};

use super::fixture::Fixture;

fn numbers(list: &Value) -> Vec<u64> {
    list["incidents"]
        .as_array()
        .unwrap()
        .iter()
        .map(|incident| incident["incident_number"].as_u64().unwrap())
        .collect()
}

/// Creates a fixture with six incidents:
///
/// - #1, #2 and #3 are archived, and were resolved in the order 2, 1, 3.
/// - #4 is resolved and copied to the archive, but is still in the state.
/// - #5 is acknowledged.
/// - #6 was triggered manually, with low urgency.
async fn six_incidents() -> Fixture {
    let fixture = Fixture::new();
    for key in ["a", "b", "c", "d", "e"] {
        fixture.send_event(EventAction::Trigger, key);
        fixture.advance(60);
    }
    let service = fixture.first_id("services").await;
    let low = json!({"incident": {"title": "f", "service": {"id": service}, "urgency": "low"}});
    fixture.call("POST", "/incidents", Some(low)).await.expect(201);
    for key in ["b", "a", "c", "d"] {
        fixture.send_event(EventAction::Resolve, key);
        fixture.advance(60);
    }
    fixture.send_event(EventAction::Acknowledge, "e");
    for number in 1..=3 {
        fixture.archive_incident(number).await;
    }
    fixture.copy_to_archive(IncidentNumber::new(4)).await;
    fixture
}

#[tokio::test]
async fn incident_list_is_filtered_and_sorted() {
    let fixture = six_incidents().await;
    let service = fixture.first_id("services").await;
    let user = fixture.first_id("users").await;
    for (query, expected) in [
        (String::new(), vec![1, 2, 3, 4, 5, 6]),
        ("?sort_by=created_at:desc".to_owned(), vec![6, 5, 4, 3, 2, 1]),
        ("?sort_by=resolved_at:asc&statuses[]=resolved".to_owned(), vec![2, 1, 3, 4]),
        ("?sort_by=urgency:desc".to_owned(), vec![6, 5, 4, 3, 2, 1]),
        ("?statuses[]=triggered&statuses[]=acknowledged".to_owned(), vec![5, 6]),
        ("?statuses%5B%5D=triggered&urgencies%5B%5D=low".to_owned(), vec![6]),
        ("?urgencies=low".to_owned(), vec![6]),
        (format!("?service_ids[]={service}&limit=2"), vec![1, 2]),
        ("?service_ids[]=P000000".to_owned(), vec![]),
        (format!("?user_ids[]={user}"), vec![5, 6]),
        ("?team_ids[]=P000000".to_owned(), vec![]),
        ("?incident_key=b".to_owned(), vec![2]),
        ("?since=2026-01-01T00:01:00Z&until=2026-01-01T00:04:00Z".to_owned(), vec![2, 3, 4]),
        ("?since=2026-01-01T00:01:00Z&date_range=all".to_owned(), vec![1, 2, 3, 4, 5, 6]),
    ] {
        assert_eq!(numbers(&fixture.get(&format!("/incidents{query}")).await), expected, "{query}");
    }
}

#[tokio::test]
async fn incident_list_is_paginated() {
    let fixture = six_incidents().await;
    for (query, expected, more) in [
        ("limit=2", vec![1, 2], true),
        ("limit=2&offset=2", vec![3, 4], true),
        ("limit=2&offset=4", vec![5, 6], false),
        ("limit=2&offset=6", vec![], false),
        ("limit=100&offset=9900", vec![], false),
        ("limit=3&offset=1&sort_by=created_at:desc", vec![5, 4, 3], true),
    ] {
        let list = fixture.get(&format!("/incidents?{query}")).await;
        assert_eq!(numbers(&list), expected, "{query}");
        assert_eq!(list["more"], json!(more), "{query}");
        assert_eq!(list["total"], Value::Null, "{query}");
        assert!(list["limit"].is_u64() && list["offset"].is_u64(), "{query}");
    }
    let counted = fixture.get("/incidents?total=true&statuses[]=triggered&statuses[]=acknowledged").await;
    assert_eq!(counted["total"], json!(2));
    let clamped = fixture.get("/incidents?limit=1000").await;
    assert_eq!(clamped["limit"], json!(100));
    let deep = fixture.call("GET", "/incidents?limit=100&offset=9901", None).await.error(400);
    assert_eq!(deep.0, 2001);
}

#[tokio::test]
async fn open_incidents_are_listed_while_archive_is_unavailable() {
    let fixture = six_incidents().await;
    fixture.archive.fail_with(Some(pd_store::journal::Error::Unavailable {
        reason: "away".to_owned(),
        kind: pd_store::journal::FailureKind::NotDone,
    }));
    let open = fixture.get("/incidents?statuses[]=triggered&statuses[]=acknowledged").await;
    assert_eq!(numbers(&open), [5, 6]);
    fixture.get("/services").await;
    let response = fixture.call("GET", "/incidents", None).await;
    assert_eq!(response.error(503).1, "the store is unavailable: away; try again later");
    assert!(response.headers.contains_key("retry-after"));
}
