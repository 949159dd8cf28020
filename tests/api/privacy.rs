//! Tests who can see keys and private data in responses. Also checks that redacted data can be written back
//! unchanged.

use std::fmt::Write as _;

use http_body_util::BodyExt as _;
use pd_api::deps::Settings;
use pd_domain::event::EventAction;
use serde_json::{Value, json};

use super::audit;
use super::fixture::{ApiResponse, Fixture, routing_key};

const PHONE: &str = "15123456789";
const HOOK: &str = "T0/B0/hush";
const EMAIL: &str = "bob.at.home@example.net";
const INBOX: &str = "shop-3fa9c1d07e@pd.example.org";
const OPSGENIE_KEY: &str = "eb243592-faa2-4ba2-a551-a1afdf565c88";
/// Every value that `include[]` accepts.
const INCLUDE: [&str; 12] = [
    "integrations",
    "contact_methods",
    "notification_rules",
    "users",
    "services",
    "escalation_policies",
    "assignees",
    "acknowledgers",
    "agents",
    "incidents",
    "teams",
    "channels",
];

/// Creates a user with the given role. Returns the user's ID, and their token without the `Bearer` prefix.
async fn create_user(fixture: &Fixture, name: &str, role: &str) -> (String, String) {
    let (id, token) = audit::create_user(fixture, name, role, None).await;
    (id, token.strip_prefix("Bearer ").unwrap().to_owned())
}

async fn send(fixture: &Fixture, token: &str, request: &str, body: Option<Value>) -> ApiResponse {
    let (method, path) = request.split_once(' ').unwrap();
    let token = format!("Bearer {token}");
    fixture.send(method, path, &[("authorization", &token)], body.map(|body| body.to_string())).await
}

/// Creates a heartbeat, a user named Bob, and an incident. Bob has a phone number, a webhook and a private email
/// address. The incident's event contains the service's keys and email address. Returns Bob's ID, his token and the
/// heartbeat's key.
async fn create_private_data(fixture: &Fixture) -> (String, String, String) {
    let (bob, token) = create_user(fixture, "bob", "limited_user").await;
    for (kind, address) in [
        ("sms_contact_method", format!("+49{PHONE}")),
        ("webhook_contact_method", format!("https://hooks.example.org/{HOOK}")),
        ("email_contact_method", EMAIL.to_owned()),
    ] {
        let method = json!({"contact_method": {"type": kind, "label": kind, "address": address}});
        fixture.call("POST", &format!("/users/{bob}/contact_methods"), Some(method)).await.expect(201);
    }
    let service = fixture.first_id("services").await;
    let beat = json!({"heartbeat": {"name": "backup", "period": 3600, "service": {"id": service}}});
    let beat = fixture.call("POST", "/heartbeats", Some(beat)).await.expect(201);
    let beat = beat["heartbeat"]["key"].as_str().unwrap().to_owned();
    for integration in [
        json!({"type": "generic_email_inbound_integration", "integration_email": INBOX}),
        json!({"type": "opsgenie_inbound_integration", "key": OPSGENIE_KEY}),
    ] {
        let path = format!("/services/{service}/integrations");
        fixture.call("POST", &path, Some(json!({ "integration": integration }))).await.expect(201);
    }
    fixture.send_event(EventAction::Trigger, &format!("{}/{beat} {INBOX} {OPSGENIE_KEY}", routing_key()));
    (bob, token, beat)
}

/// Returns the paths of all GET routes except `/stream`, whose response never ends.
fn routes() -> impl Iterator<Item = &'static str> {
    let gets = pd_api::table().into_iter().filter(|route| route.method == "GET");
    gets.map(|route| route.path).filter(|path| *path != "/stream").chain(["/health", "/metrics"])
}

/// Fills in the path's parameters with the IDs of existing objects. Returns `None` if there is no object of a
/// required kind.
async fn path_with_real_ids(fixture: &Fixture, path: &str) -> Option<String> {
    let mut resolved = String::new();
    for part in path.split('/').skip(1) {
        if part.starts_with('{') {
            let list = fixture.call("GET", &resolved, None).await;
            let list: Value = serde_json::from_str(&list.text).ok()?;
            let first = list.as_object()?.values().find_map(Value::as_array)?.first()?;
            let _ = write!(resolved, "/{}", first["id"].as_str()?);
        } else {
            let _ = write!(resolved, "/{part}");
        }
    }
    Some(resolved)
}

#[tokio::test]
async fn no_route_leaks_private_data() {
    let fixture = Fixture::new();
    let (_, bob, beat) = create_private_data(&fixture).await;
    let key = routing_key().to_string();
    let secrets = [key.as_str(), &beat, INBOX, OPSGENIE_KEY, HOOK, PHONE, EMAIL];
    let include: String = INCLUDE.iter().map(|name| format!("&include[]={name}")).collect();
    let mut paths = Vec::new();
    for route in routes() {
        paths.extend(
            path_with_real_ids(&fixture, route).await.map(|path| format!("GET {path}?total=true{include}")),
        );
    }
    assert!(paths.len() > 45, "{paths:?}");
    let mut readers = vec![("bob himself", bob, [false, false, false, false, true, true, true])];
    let agent = json!({"token": {"label": "assistant", "scope": "agent"}});
    let agent = fixture.call("POST", "/tokens", Some(agent)).await.expect(201);
    readers.push(("agent", agent["token"]["token"].as_str().unwrap().to_owned(), [false; 7]));
    for (role, visible) in [
        ("observer", [false; 7]),
        ("restricted_access", [false; 7]),
        ("limited_user", [false; 7]),
        ("user", [true, true, true, true, false, false, false]),
        ("admin", [true; 7]),
    ] {
        readers.push((role, create_user(&fixture, role, role).await.1, visible));
    }
    for (role, token, visible) in readers {
        let mut found = [None; 7];
        for path in &paths {
            let response = send(&fixture, &token, path, None).await;
            for (secret, found) in secrets.iter().zip(&mut found) {
                if response.text.contains(secret) {
                    found.get_or_insert(path);
                }
            }
        }
        assert_eq!(
            found.map(|path| path.is_some()),
            visible,
            "wrong visibility of private data for {role}, found at {found:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn integration_keys_are_redacted_from_incident_web_page_and_stream() {
    let fixture = Fixture::with_streams(Settings::default());
    let (_, _, beat) = create_private_data(&fixture).await;
    let keys = [routing_key().to_string(), beat, INBOX.to_owned(), OPSGENIE_KEY.to_owned()];
    let incident = fixture.get("/incidents").await["incidents"][0].take();
    let page = incident["html_url"].as_str().unwrap().split_once("/i/").unwrap().1.to_owned();
    let page = fixture.send("GET", &format!("/i/{page}"), &[], None).await.text;
    let (_, observer) = create_user(&fixture, "olga", "observer").await;
    let mut stream = fixture.open_stream("/stream", &observer, &[]).await.into_body();
    let mut streamed = String::new();
    while !streamed.contains("log_entry") || !streamed.contains("is down") {
        let part = stream.frame().await.unwrap().unwrap().into_data().unwrap();
        streamed += std::str::from_utf8(&part).unwrap();
    }
    for text in [page, streamed] {
        assert!(text.contains("(hidden P") && text.contains("is down"), "{text}");
        assert!(!keys.iter().any(|key| text.contains(key)), "{text}");
    }
}

#[tokio::test]
async fn redacted_data_can_be_written_back_unchanged() {
    let fixture = Fixture::new();
    let (bob, ..) = create_private_data(&fixture).await;
    let (_, manager) = create_user(&fixture, "mia", "user").await;
    let (_, observer) = create_user(&fixture, "olga", "observer").await;
    let before = fixture.get("/configuration").await;
    for collection in ["services", "heartbeats"] {
        let path = format!("/{collection}/{}", fixture.first_id(collection).await);
        let shown =
            send(&fixture, &manager, &format!("GET {path}?include[]=integrations"), None).await.expect(200);
        send(&fixture, &manager, &format!("PUT {path}"), Some(shown)).await.expect(200);
    }
    assert_eq!(fixture.get("/configuration").await, before);

    // An administrator can apply a redacted configuration that another user exported.
    for reader in [&manager, &observer] {
        let mut file =
            send(&fixture, reader, "GET /configuration", None).await.expect(200)["configuration"].take();
        assert!(file.to_string().contains("https://hooks.example.org/(hidden P"), "{file}");
        let apply = json!({"configuration": file, "dry_run": true});
        let plan = fixture.call("POST", "/configuration", Some(apply)).await.expect(200);
        assert_eq!(plan["plan"]["changes"], json!([]));
        // A redacted address cannot be given to another user.
        let users = file["users"].as_array_mut().unwrap();
        let bobs_methods =
            users.iter().find(|user| user["name"] == "bob").unwrap()["contact_methods"].clone();
        users.iter_mut().find(|user| user["name"] == "olga").unwrap()["contact_methods"] = bobs_methods;
        let error =
            fixture.call("POST", "/configuration", Some(json!({"configuration": file}))).await.error(400).1;
        assert!(
            error.contains("users[\"olga@example.org\"].contact_methods[1]: the address is redacted"),
            "{error}"
        );
    }

    let methods = format!("/users/{bob}/contact_methods");
    let shown = send(&fixture, &manager, &format!("GET {methods}"), None).await.expect(200);
    for method in shown["contact_methods"].as_array().unwrap() {
        let path = format!("{methods}/{}", method["id"].as_str().unwrap());
        fixture.call("PUT", &path, Some(json!({"contact_method": method}))).await.expect(200);
        if method["address"].as_str().unwrap().contains("(hidden") {
            let response = fixture.call("POST", &methods, Some(json!({"contact_method": method}))).await;
            assert!(response.error(400).1.contains("provide the actual address"));
        }
    }
    assert_eq!(fixture.get("/configuration").await, before);
}

#[tokio::test]
async fn responder_can_send_events_without_seeing_routing_key() {
    let fixture = Fixture::new();
    let service = fixture.first_id("services").await;
    let path = format!("/services/{service}/events");
    let (_, responder) = create_user(&fixture, "rob", "limited_user").await;
    let (_, observer) = create_user(&fixture, "olga", "observer").await;
    // The stub for the event routes echoes the routing key that it received.
    let sent = send(&fixture, &responder, &format!("POST {path}"), Some(json!({}))).await;
    assert_eq!(sent.status.as_u16(), 202);
    assert!(sent.text.starts_with("came by (hidden P"), "{}", sent.text);
    assert_eq!(
        send(&fixture, &observer, &format!("POST {path}"), Some(json!({}))).await.status.as_u16(),
        403
    );

    // Dry runs also accept the redacted key.
    let shown =
        send(&fixture, &observer, &format!("GET /services/{service}/integrations"), None).await.expect(200);
    let event = json!({"event_action": "trigger", "routing_key": shown["integrations"][0]["integration_key"],
        "payload": {"summary": "s", "source": "h", "severity": "info"}});
    for route in ["POST /simulate", "POST /event_rules/test"] {
        send(&fixture, &observer, route, Some(json!({ "event": event }))).await.expect(200);
    }
}

#[tokio::test]
async fn contact_details_are_shared_within_a_policy_only_if_enabled() {
    for enabled in [false, true] {
        let fixture = Fixture::with(Settings { on_call_contacts: enabled, ..Settings::default() });
        let (bob, ..) = create_private_data(&fixture).await;
        let (ann, ann_token) = create_user(&fixture, "ann", "limited_user").await;
        let (_, cid_token) = create_user(&fixture, "cid", "limited_user").await;
        let target = |id: &str| json!({"id": id, "type": "user_reference"});
        let level = |id: &str| json!({"escalation_delay_in_minutes": 10, "targets": [target(id)]});
        let policy =
            json!({"escalation_policy": {"name": "both", "escalation_rules": [level(&ann), level(&bob)]}});
        fixture.call("POST", "/escalation_policies", Some(policy)).await.expect(201);
        for (token, visible) in [(&ann_token, enabled), (&cid_token, false)] {
            let shown = send(&fixture, token, &format!("GET /users/{bob}/contact_methods"), None).await.text;
            assert_eq!(
                [PHONE, EMAIL, HOOK].map(|address| shown.contains(address)),
                [visible, visible, false],
                "{shown}"
            );
        }
    }
}
