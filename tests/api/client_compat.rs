//! Tests details of the API that unmodified PagerDuty clients depend on.

use pd_api::deps::Settings;
use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::fixture::{Fixture, TOKEN};

/// Calls `visit` with the key and value of every string field in a body, including each `id` and `self`.
fn visit_ids_and_links(value: &Value, visit: &mut impl FnMut(&str, &str)) {
    match value {
        Value::Object(map) => {
            for (key, value) in map {
                if let Some(text) = value.as_str() {
                    visit(key, text);
                }
                visit_ids_and_links(value, visit);
            }
        }
        Value::Array(list) => list.iter().for_each(|value| visit_ids_and_links(value, visit)),
        _ => {}
    }
}

async fn all_responses(fixture: &Fixture) -> Vec<Value> {
    let service = fixture.first_id("services").await;
    let user = fixture.first_id("users").await;
    let mut bodies = Vec::new();
    for path in [
        "/incidents?include[]=services&include[]=users".to_owned(),
        "/incidents/1".to_owned(),
        "/incidents/1/alerts".to_owned(),
        "/incidents/1/log_entries".to_owned(),
        "/incidents/1/notes".to_owned(),
        "/incidents/1/events".to_owned(),
        "/log_entries".to_owned(),
        "/services".to_owned(),
        format!("/services/{service}?include[]=integrations&include[]=auto_pause_notifications_parameters"),
        "/users".to_owned(),
        format!("/users/{user}/contact_methods"),
        format!("/users/{user}/notification_rules"),
        format!("/users/{user}/license"),
        "/escalation_policies".to_owned(),
        "/oncalls".to_owned(),
        "/priorities".to_owned(),
        "/vendors".to_owned(),
        "/tokens".to_owned(),
        "/licenses".to_owned(),
    ] {
        bodies.push(fixture.get(&path).await);
    }
    bodies
}

async fn fixture_with_objects(settings: Settings) -> Fixture {
    let fixture = Fixture::with(settings);
    fixture.send_event(EventAction::Trigger, "db");
    fixture.call("POST", "/incidents/1/notes", Some(json!({"note": {"content": "x"}}))).await.expect(200);
    fixture
}

#[tokio::test]
async fn ids_and_self_links_match_pagerduty_format() {
    let fixture = fixture_with_objects(Settings::default()).await;
    for body in all_responses(&fixture).await {
        visit_ids_and_links(&body, &mut |key, text| match key {
            "id" => {
                let rest = text.strip_prefix(['P', 'Q']).unwrap_or_else(|| panic!("id {text}"));
                assert!(
                    (6..=13).contains(&rest.len()) && rest.bytes().all(|b| b.is_ascii_alphanumeric()),
                    "{text}"
                );
            }
            "self" => assert!(text.starts_with("http://pd.test/"), "{text}"),
            _ => {}
        });
    }
}

#[tokio::test]
async fn self_links_can_be_fetched() {
    let fixture = fixture_with_objects(Settings::default()).await;
    let mut links = std::collections::BTreeSet::new();
    for body in all_responses(&fixture).await {
        visit_ids_and_links(&body, &mut |key, text| {
            if key == "self" {
                links.insert(text.strip_prefix("http://pd.test").unwrap().to_owned());
            }
        });
    }
    assert!(links.len() > 10);
    for link in links {
        // Licenses can be listed, but not fetched individually.
        if !link.starts_with("/licenses/") {
            fixture.get(&link).await;
        }
    }
}

#[tokio::test]
async fn response_shapes_match_client_expectations() {
    let fixture = fixture_with_objects(Settings::default()).await;
    for body in all_responses(&fixture).await {
        let map = body.as_object().unwrap();
        assert!(map.len() == 1 || map.contains_key("limit"), "{map:?}");
    }
    let incident = &fixture.get("/incidents/1").await["incident"];
    for list in ["teams", "assignments", "acknowledgements", "pending_actions", "incidents_responders"] {
        assert!(incident[list].is_array(), "{list}");
    }
}

#[tokio::test]
async fn extra_slashes_are_accepted_without_redirect() {
    let fixture = Fixture::new();
    for path in ["/users/", "//users", "/users//?limit=1", "//users///?", "/users?"] {
        let response = fixture.call("GET", path, None).await;
        assert_eq!(response.status.as_u16(), 200, "{path}: {}", response.text);
    }
}

#[tokio::test]
async fn request_body_is_ignored_for_get_and_delete() {
    let fixture = Fixture::new();
    let authorization = format!("Token token={TOKEN}");
    let headers = [
        ("authorization", authorization.as_str()),
        ("content-type", "application/json"),
        ("accept", "application/vnd.pagerduty+json;version=2"),
    ];
    fixture.send("GET", "/services", &headers, Some("{}".to_owned())).await.expect(200);
    fixture.send("DELETE", "/services/P000000", &headers, Some("{}".to_owned())).await.error(404);
    fixture.send("GET", "/services", &headers, Some("not json".to_owned())).await.expect(200);
}

#[tokio::test]
async fn error_responses_have_standard_headers_and_body() {
    let fixture = Fixture::new();
    for (method, path, status, code) in [
        ("GET", "/nothing", 404, 2100),
        ("PATCH", "/users", 405, 2001),
        ("DELETE", "/incidents", 405, 2001),
        ("GET", "/users/PABCDEF", 404, 2100),
        ("GET", "/users/nobody", 404, 2100),
        ("POST", "/users", 400, 2001),
    ] {
        let response = fixture.call(method, path, None).await;
        assert_eq!(response.error(status).0, code, "{method} {path}");
        assert_eq!(response.headers["content-type"], "application/json; charset=utf-8", "{method} {path}");
        assert!(response.headers.contains_key("x-request-id"), "{method} {path}");
    }
}

#[tokio::test]
async fn oversized_body_is_rejected() {
    let fixture = Fixture::new();
    let long = json!({"user": {"name": "x".repeat(1 << 20)}});
    let error = fixture.call("POST", "/users", Some(long)).await.error(413);
    assert_eq!(error.1, "request body exceeds 1048576 bytes");
}

#[tokio::test]
async fn links_use_configured_public_url_and_html_origin() {
    let public_url = Some("https://pd.example.com".parse().unwrap());
    let html_origin = Some("https://sub.pagerduty.com".parse().unwrap());
    let fixture = Fixture::with(Settings { public_url, html_origin, ..Settings::default() });
    let authorization = format!("Token token={TOKEN}");
    let user = fixture.first_id("users").await;
    for (host, prefix) in
        [("pd.test", "http://pd.test/users/"), ("pd.example.com", "https://pd.example.com/users/")]
    {
        let path = format!("http://{host}/users/{user}");
        let mut request = http::Request::builder().uri(&path).header("authorization", &authorization);
        request = request.header("host", host);
        let body = fixture.send_request(request.body(axum::body::Body::empty()).unwrap()).await.expect(200);
        assert!(body["user"]["self"].as_str().unwrap().starts_with(prefix), "{body}");
        assert_eq!(body["user"]["html_url"], format!("https://sub.pagerduty.com/users/{user}"));
    }
}

#[tokio::test]
async fn only_notes_create_annotate_log_entries() {
    let fixture = fixture_with_objects(Settings::default()).await;
    let priority = json!({"id": fixture.first_id("priorities").await, "type": "priority_reference"});
    let change = json!({"incident": {"title": "other", "priority": priority}});
    fixture.call("PUT", "/incidents/1", Some(change)).await.expect(200);
    fixture.call("POST", "/incidents/1/status_updates", Some(json!({"message": "soon"}))).await.expect(200);
    fixture.send_event(EventAction::Resolve, "db");
    for path in ["/log_entries", "/incidents/1/log_entries"] {
        let entries = fixture.get(path).await["log_entries"].take();
        let notes = |kind: &str| -> Value {
            let all = entries.as_array().unwrap().iter();
            all.filter(|entry| entry["type"] == kind).map(|entry| entry["note"].clone()).collect()
        };
        assert_eq!(notes("annotate_log_entry"), json!(["x"]), "{entries}");
        assert_eq!(notes("status_update_log_entry"), json!(["soon"]));
    }
}

#[tokio::test]
async fn alert_grouping_and_service_rules_are_exposed_in_pagerduty_format() {
    let fixture = Fixture::new();
    for ability in
        ["coordinated_responding", "event_rules", "service_support_hours", "time_based_alert_grouping"]
    {
        fixture.call("GET", &format!("/abilities/{ability}"), None).await.expect(204);
    }
    let rule = json!({"name": "lab", "when": "source == 'lab'", "pause": "5m", "severity": "info"});
    let services = json!([
        {"name": "a", "escalation_policy": "default", "grouping": {"within": "10m"}, "event_rules": [rule]},
        {"name": "b", "escalation_policy": "default", "grouping": {"fields": ["source"], "within": "1h"}},
    ]);
    fixture
        .call("POST", "/configuration", Some(json!({"configuration": {"services": services}})))
        .await
        .expect(200);

    let first = fixture.get("/alert_grouping_settings?limit=1").await;
    let last = fixture
        .get(&format!("/alert_grouping_settings?limit=1&after={}", first["after"].as_str().unwrap()))
        .await;
    assert_eq!(last["after"], Value::Null);
    let mut settings = [first, last].map(|mut page| page["alert_grouping_settings"][0].take());
    settings.sort_by_key(|setting| setting["name"].to_string());
    let [by_time, by_fields] = settings;
    assert_eq!((&by_time["type"], &by_time["config"]), (&json!("time"), &json!({"timeout": 600})));
    assert_eq!(by_fields["config"], json!({"aggregate": "all", "fields": ["source"], "time_window": 3600}));
    let id = by_time["services"][0]["id"].as_str().unwrap();
    let for_service = fixture.get(&format!("/alert_grouping_settings?service_ids[]={id}")).await;
    assert_eq!(for_service["alert_grouping_settings"], json!([by_time]));
    assert_eq!(
        fixture.get(&format!("/alert_grouping_settings/{id}")).await["alert_grouping_setting"],
        by_time
    );

    let rule = fixture.get(&format!("/services/{id}/rules")).await["rules"][0].take();
    let equals = json!({"operator": "equals", "parameters": {"path": "source", "value": "lab"}});
    assert_eq!(rule["conditions"], json!({"operator": "and", "subconditions": [equals]}));
    assert_eq!(rule["actions"]["suspend"]["value"], 300);
    assert_eq!(rule["actions"]["severity"]["value"], "info");
    fixture.call("GET", "/services/PABCDEF/rules", None).await.error(404);
}
