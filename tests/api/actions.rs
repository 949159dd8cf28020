//! Tests incident actions in the REST API: snooze, merge, responders, status updates, notes, links, support hours,
//! and undo.

use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{Fixture, TOKEN};

fn reference(id: &str) -> Value {
    json!({"id": id, "type": "incident_reference"})
}

async fn incident(fixture: &Fixture, id: &str) -> Value {
    fixture.get(&format!("/incidents/{id}")).await["incident"].clone()
}

async fn summaries(fixture: &Fixture, id: &str) -> Vec<String> {
    let log = fixture.get(&format!("/incidents/{id}/log_entries")).await;
    log["log_entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["summary"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test]
async fn snooze_returns_201_with_pending_action() {
    let fixture = Fixture::new();
    let id = fixture.create_incident("slow").await;
    let path = format!("/incidents/{id}/snooze");
    let snoozed = fixture.call("POST", &path, Some(json!({"duration": 3600}))).await.expect(201);
    let snoozed = &snoozed["incident"];
    assert_eq!(
        (&snoozed["status"], &snoozed["snoozed_until"]),
        (&json!("acknowledged"), &json!("2026-01-01T01:00:00Z"))
    );
    assert_eq!(snoozed["pending_actions"][0], json!({"type": "unacknowledge", "at": "2026-01-01T01:00:00Z"}));
    for duration in [0, 604_801] {
        let (code, message) =
            fixture.call("POST", &path, Some(json!({"duration": duration}))).await.error(400);
        assert!(code == 1013 && message.contains("duration"), "{code} {message}");
    }
    let (code, message) = fixture.call("POST", &path, Some(json!({}))).await.error(400);
    assert!(code == 2001 && message.contains("duration"), "{code} {message}");
    assert_eq!(
        fixture.call("POST", "/incidents/99/snooze", Some(json!({"duration": 1}))).await.error(404).0,
        2100
    );
    assert!(summaries(&fixture, &id).await[0].starts_with("Snoozed by eve until 2026-01-01T01:00:00"));
    fixture
        .call("PUT", &format!("/incidents/{id}"), Some(json!({"incident": {"status": "resolved"}})))
        .await
        .expect(200);
    assert_eq!(fixture.call("POST", &path, Some(json!({"duration": 1}))).await.error(400).0, 1001);
}

#[tokio::test]
async fn bulk_action_with_if_open_flag_skips_resolved_incidents() {
    let fixture = Fixture::new();
    let one = fixture.create_incident("one").await;
    let two = fixture.create_incident("two").await;
    fixture
        .call("PUT", &format!("/incidents/{two}"), Some(json!({"incident": {"status": "resolved"}})))
        .await
        .expect(200);
    let body = |if_open: bool| json!({"duration": 60, "if_open": if_open, "incidents": [reference(&one), reference(&two)]});
    assert_eq!(fixture.call("POST", "/incidents/snooze", Some(body(false))).await.error(400).0, 1001);
    assert_eq!(incident(&fixture, &one).await["status"], "triggered");
    let snoozed = fixture.call("POST", "/incidents/snooze", Some(body(true))).await.expect(200);
    let statuses: Vec<_> =
        snoozed["incidents"].as_array().unwrap().iter().map(|incident| incident["status"].clone()).collect();
    assert_eq!(statuses, ["acknowledged", "resolved"]);
    let many: Vec<_> = (0..251).map(|_| reference(&one)).collect();
    let too_many = json!({"duration": 60, "incidents": many});
    fixture.call("POST", "/incidents/snooze", Some(too_many)).await.error(413);
    let change =
        |if_open: bool| json!({"incidents": [{"id": two, "status": "acknowledged", "if_open": if_open}]});
    assert_eq!(fixture.call("PUT", "/incidents", Some(change(false))).await.error(400).0, 1001);
    let unchanged = fixture.call("PUT", "/incidents", Some(change(true))).await.expect(200);
    assert_eq!(unchanged["incidents"][0]["status"], "resolved");
}

#[tokio::test]
async fn merge_moves_alerts_to_target_incident() {
    let fixture = Fixture::new();
    fixture.send_event(EventAction::Trigger, "a");
    fixture.send_event(EventAction::Trigger, "b");
    let one = incident(&fixture, "1").await;
    let two = incident(&fixture, "2").await;
    let one = one["id"].as_str().unwrap();
    let two = two["id"].as_str().unwrap();
    let alert = fixture.get("/incidents/2/alerts").await["alerts"][0]["id"].as_str().unwrap().to_owned();
    let merge = |source: &str| Some(json!({"source_incidents": [reference(source)]}));
    let path = format!("/incidents/{one}/merge");
    let target = fixture.call("PUT", &path, merge(two)).await.expect(200)["incident"].clone();
    assert_eq!(target["alert_counts"], json!({"all": 2, "triggered": 2, "resolved": 0}));
    let source = incident(&fixture, two).await;
    assert_eq!((&source["status"], &source["is_mergeable"]), (&json!("resolved"), &json!(false)));
    assert_eq!(source["resolve_reason"]["type"], "merge_resolve_reason");
    assert_eq!(source["resolve_reason"]["incident"]["id"], one);
    assert_eq!(source["alert_counts"]["all"], 0);
    assert_eq!(fixture.get("/incidents/2/alerts").await["alerts"], json!([]));
    let (_, message) = fixture.call("GET", &format!("/incidents/2/alerts/{alert}"), None).await.error(404);
    assert!(message.contains("incident #1"), "{message}");
    // Repeating the merge succeeds. It is an error to merge the source into a different incident, to merge into an
    // incident that was itself merged, or to merge an incident into itself.
    fixture.call("PUT", &path, merge(two)).await.expect(200);
    let three = fixture.create_incident("three").await;
    assert_eq!(
        fixture.call("PUT", &format!("/incidents/{three}/merge"), merge(two)).await.error(400).0,
        1019
    );
    assert_eq!(fixture.call("PUT", &format!("/incidents/{two}/merge"), merge(one)).await.error(400).0, 1001);
    let (_, message) = fixture.call("PUT", &path, merge(one)).await.error(400);
    assert!(message.contains("cannot merge incident #1 into itself"), "{message}");
    // The source's dedup key has moved to the target, so the target resolves once both keys are resolved.
    fixture.send_event(EventAction::Resolve, "b");
    fixture.send_event(EventAction::Resolve, "a");
    assert_eq!(incident(&fixture, one).await["status"], "resolved");
}

#[tokio::test]
async fn responder_request_can_be_created_accepted_and_canceled() {
    let fixture = Fixture::new();
    let id = fixture.create_incident("slow").await;
    let eve = fixture.first_id("users").await;
    let path = format!("/incidents/{id}/responder_requests");
    let target = |id: &str, kind: &str| json!({"responder_request_target": {"id": id, "type": kind}});
    let request_body = |requester: &str, target: Value| {
        Some(
            json!({"requester_id": requester, "message": "the replica", "responder_request_targets": [target]}),
        )
    };
    let (code, message) =
        fixture.call("POST", &path, request_body("PNOBODY", target(&eve, "user_reference"))).await.error(400);
    assert!(code == 1008 && message.contains("requester_id"), "{code} {message}");
    let (_, message) =
        fixture.call("POST", &path, request_body(&eve, target("PNOBODY", "user_reference"))).await.error(400);
    assert!(message.contains("responder_request_targets"), "{message}");
    let created =
        fixture.call("POST", &path, request_body(&eve, target(&eve, "user_reference"))).await.expect(200);
    assert_eq!(created.as_object().unwrap().len(), 1);
    let request = &created["responder_request"];
    assert_eq!((&request["message"], &request["requester"]["id"]), (&json!("the replica"), &json!(eve)));
    assert_eq!(incident(&fixture, &id).await["incidents_responders"][0]["state"], "pending");
    let reply = |state: &str| Some(json!({"state": state}));
    fixture.call("PUT", &format!("{path}/reply"), reply("perhaps")).await.error(400);
    fixture.call("PUT", &format!("{path}/reply"), reply("joined")).await.expect(200);
    assert_eq!(incident(&fixture, &id).await["incidents_responders"][0]["state"], "joined");
    let log = summaries(&fixture, &id).await;
    assert!(
        log.iter().any(|summary| summary == "eve joined as a responder")
            && log.iter().any(|summary| summary == "eve asked eve to help: the replica"),
        "{log:?}"
    );
    fixture.call("PUT", &format!("{path}/cancel"), Some(json!({}))).await.expect(200);
}

#[tokio::test]
async fn subscribers_receive_status_updates() {
    let fixture = Fixture::new();
    let id = fixture.create_incident("slow").await;
    let eve = fixture.first_id("users").await;
    let path = format!("/incidents/{id}/status_updates");
    let subscribers =
        |id: &str| Some(json!({"subscribers": [{"subscriber_id": id, "subscriber_type": "user"}]}));
    let subscribed =
        fixture.call("POST", &format!("{path}/subscribers"), subscribers(&eve)).await.expect(200);
    assert_eq!(subscribed["subscriptions"][0]["result"], "success");
    fixture.call("POST", &format!("{path}/subscribers"), subscribers("PNOBODY")).await.error(400);
    assert_eq!(
        fixture.get(&format!("{path}/subscribers")).await["subscribers"][0]["subscriber_id"],
        json!(eve)
    );
    let pages = fixture.state().pages_total;
    let posted =
        fixture.call("POST", &path, Some(json!({"message": "soon", "subject": "shop"}))).await.expect(200);
    assert_eq!(posted["status_update"]["message"], "soon");
    assert_eq!(fixture.state().pages_total, pages + 1);
    assert_eq!(fixture.get(&path).await["status_updates"][0]["sender"]["id"], json!(eve));
    fixture.call("POST", &path, Some(json!({"message": " "}))).await.error(400);
    let unsubscribed =
        fixture.call("POST", &format!("{path}/unsubscribe"), subscribers(&eve)).await.expect(200);
    assert_eq!(unsubscribed, json!({"deleted_count": 1, "unauthorized_count": 0, "non_existent_count": 0}));
}

#[tokio::test]
async fn notes_and_links_can_be_added_and_deleted() {
    let fixture = Fixture::new();
    let id = fixture.create_incident("slow").await;
    let note = fixture
        .call("POST", &format!("/incidents/{id}/notes"), Some(json!({"note": {"content": "a fuse"}})))
        .await
        .expect(200);
    let path = format!("/incidents/{id}/notes/{}", note["note"]["id"].as_str().unwrap());
    let edited =
        fixture.call("PUT", &path, Some(json!({"note": {"content": "two fuses"}}))).await.expect(200);
    assert_eq!(
        (edited["note"]["content"].as_str(), &edited["note"]["id"]),
        (Some("two fuses"), &note["note"]["id"])
    );
    assert!(summaries(&fixture, &id).await.contains(&"Note by eve (edited): two fuses".to_owned()));
    fixture.call("DELETE", &path, None).await.expect(204);
    fixture.call("DELETE", &path, None).await.error(404);
    assert_eq!(fixture.get(&format!("/incidents/{id}/notes")).await["notes"], json!([]));
    let links = format!("/incidents/{id}/links");
    let link = |href: &str| Some(json!({"link": {"href": href, "text": "runbook"}}));
    let added = fixture.call("POST", &links, link("https://wiki/db")).await.expect(201);
    let (_, message) = fixture.call("POST", &links, link("wiki")).await.error(400);
    assert!(message.contains("href"), "{message}");
    assert_eq!(fixture.get(&links).await["links"][0]["href"], "https://wiki/db");
    let path = format!("{links}/{}", added["link"]["id"].as_str().unwrap());
    fixture.call("DELETE", &path, None).await.expect(204);
    fixture.call("DELETE", &path, None).await.error(404);
}

#[tokio::test]
async fn undo_reverts_the_users_last_override_change() {
    let fixture = Fixture::new();
    let schedule =
        json!({"schedule": {"name": "primary", "time_zone": "Europe/Berlin", "schedule_layers": []}});
    let created = fixture.call("POST", "/schedules", Some(schedule)).await.expect(201);
    let path = format!("/schedules/{}/overrides", created["schedule"]["id"].as_str().unwrap());
    let user = fixture.first_id("users").await;
    let new = json!({"override": {"start": "2026-01-01T09:00:00+01:00", "end": "2026-01-01T17:00:00+01:00",
        "user": {"id": user, "type": "user_reference"}}});
    let created = fixture.call("POST", &path, Some(new)).await.expect(201)["override"].take();
    let override_ids = async || {
        let listed = fixture.get(&format!("{path}?since=2026-01-01&until=2026-01-02")).await;
        listed["overrides"].as_array().unwrap().iter().map(|entry| entry["id"].clone()).collect::<Vec<_>>()
    };
    let last = fixture.get("/undo").await["last_action"].clone();
    assert_eq!((&last["action"], &last["incidents"]), (&json!("create_override"), &json!([])));
    assert_eq!(
        (&last["override"]["id"], &last["override"]["start"]),
        (&created["id"], &json!("2026-01-01T09:00:00+01:00"))
    );
    assert_eq!(
        (&last["override"]["schedule"]["summary"], &last["override"]["user"]["id"]),
        (&json!("primary"), &json!(user))
    );
    fixture.call("DELETE", &format!("{path}/{}", created["id"].as_str().unwrap()), None).await.expect(204);
    assert_eq!(override_ids().await, Vec::<Value>::new());
    assert_eq!(fixture.get("/undo").await["last_action"]["action"], "delete_override");
    let undone = fixture.call("POST", "/undo", None).await.expect(200)["undo"].clone();
    assert_eq!((&undone["action"], &undone["override"]["id"]), (&json!("delete_override"), &created["id"]));
    assert_eq!(override_ids().await, [created["id"].clone()]);
    fixture.call("POST", "/undo", None).await.error(409);
}

#[tokio::test]
async fn undo_reverts_the_users_last_incident_action() {
    let fixture = Fixture::new();
    let id = fixture.create_incident("slow").await;
    let acknowledge =
        json!({"incidents": [{"id": id, "type": "incident_reference", "status": "acknowledged"}]});
    let before = incident(&fixture, &id).await;
    fixture.call("PUT", "/incidents", Some(acknowledge)).await.expect(200);
    let last = fixture.get("/undo").await["last_action"].clone();
    assert_eq!(
        (&last["action"], &last["undoable_until"]),
        (&json!("acknowledge"), &json!("2026-01-01T00:10:00Z"))
    );
    fixture.advance(60);
    let undone = fixture.call("POST", "/undo", None).await.expect(200)["undo"].clone();
    assert_eq!((&undone["action"], &undone["incidents"][0]["id"]), (&json!("acknowledge"), &json!(id)));
    let after = incident(&fixture, &id).await;
    for field in ["status", "assignments", "acknowledgements", "pending_actions", "last_status_change_at"] {
        assert_eq!(after[field], before[field], "{field}");
    }
    let (_, message) = fixture.call("POST", "/undo", None).await.error(409);
    assert!(message.contains("nothing to undo"), "{message}");
    fixture.call("GET", "/undo", None).await.error(404);
    // A repeated request with the same idempotency key gets the same response; nothing is undone twice.
    fixture.call("POST", &format!("/incidents/{id}/snooze"), Some(json!({"duration": 60}))).await.expect(201);
    let token = format!("Token token={TOKEN}");
    let headers = [("authorization", token.as_str()), ("idempotency-key", "once")];
    let first = fixture.send("POST", "/undo", &headers, None).await.expect(200);
    assert_eq!(fixture.send("POST", "/undo", &headers, None).await.expect(200), first);
    fixture
        .call("PUT", &format!("/incidents/{id}"), Some(json!({"incident": {"status": "resolved"}})))
        .await
        .expect(200);
    let (_, message) = fixture.call("POST", "/undo", None).await.error(409);
    assert!(message.contains("resolve, which cannot be undone"), "{message}");
}

#[tokio::test]
async fn support_hours_and_reminder_settings_are_configurable() {
    let fixture = Fixture::new();
    let path = format!("/services/{}", fixture.first_id("services").await);
    let hours = json!({"type": "fixed_time_per_day", "time_zone": "Europe/Berlin", "days_of_week": [1, 2, 3, 4, 5],
        "start_time": "09:00:00", "end_time": "17:00:00"});
    let rule = json!({"type": "use_support_hours", "during_support_hours": {"type": "constant", "urgency": "high"},
        "outside_support_hours": {"type": "constant", "urgency": "low"}});
    let actions = json!([{"type": "urgency_change", "at": {"type": "named_time", "name": "support_hours_start"}, "to_urgency": "high"}]);
    let put = async |service: Value| fixture.call("PUT", &path, Some(json!({ "service": service }))).await;
    let (_, message) = put(json!({"incident_urgency_rule": rule})).await.error(400);
    assert!(message.contains("support_hours"), "{message}");
    let mut invalid = hours.clone();
    invalid["time_zone"] = "Europe/Atlantis".into();
    let (_, message) = put(json!({"support_hours": invalid})).await.error(400);
    assert!(message.contains("support_hours.time_zone"), "{message}");
    let settings = json!({"incident_urgency_rule": rule, "support_hours": hours, "scheduled_actions": actions,
        "reminder_interval": 900, "reopen_within": 600, "hand_over_acknowledged": true});
    let service = put(settings.clone()).await.expect(200)["service"].clone();
    for (field, value) in settings.as_object().unwrap() {
        assert_eq!(&service[field], value, "{field}");
    }
    // The service that the API returned can be sent back unchanged.
    assert_eq!(put(service.clone()).await.expect(200)["service"], service);
    let id = fixture.create_incident("slow").await;
    let opened = incident(&fixture, &id).await;
    assert_eq!(opened["urgency"], "low");
    let change = json!({"type": "urgency_change", "at": "2026-01-01T08:00:00Z", "to": "high"});
    assert!(opened["pending_actions"].as_array().unwrap().contains(&change), "{opened}");
    let (_, message) = put(json!({"reminder_interval": 5})).await.error(400);
    assert!(message.contains("reminder_interval"), "{message}");
}
