//! What each role may do, and the audit record.

use serde_json::{Value, json};

use super::fixture::{ApiResponse, Fixture};

/// Creates a user with this role, and a token that acts as this user.
pub(super) async fn create_user(
    world: &Fixture,
    name: &str,
    role: &str,
    token_role: Option<&str>,
) -> (String, String) {
    let new = json!({"user": {"name": name, "email": format!("{name}@example.org"), "role": role}});
    let made = world.call("POST", "/users", Some(new)).await.expect(201);
    let id = made["user"]["id"].as_str().unwrap().to_owned();
    let mut token = json!({"token": {"label": name, "user": {"id": id, "type": "user_reference"}}});
    if let Some(role) = token_role {
        token["token"]["role"] = json!(role);
    }
    let made = world.call("POST", "/tokens", Some(token)).await.expect(201);
    (id, format!("Bearer {}", made["token"]["token"].as_str().unwrap()))
}

pub(super) async fn send(world: &Fixture, token: &str, request: &str, body: Value) -> ApiResponse {
    let (method, path) = request.split_once(' ').unwrap();
    world.send(method, path, &[("authorization", token)], Some(body.to_string())).await
}

#[tokio::test]
async fn nobody_acts_as_somebody_else() {
    let world = Fixture::new();
    let owner = world.get("/users/me").await["user"]["id"].clone();
    let (zoe, _) = create_user(&world, "zoe", "limited_user", None).await;
    // The role of the user and of the token, and who the requester is when `From` names the owner.
    for (name, role, token_role, acts_as) in [
        ("ann", "limited_user", None, "ann"),
        ("bob", "user", None, "bob"),
        ("cid", "admin", Some("limited_user"), "cid"),
        ("dan", "admin", None, "eve"),
    ] {
        let (_, token) = create_user(&world, name, role, token_role).await;
        let headers = [("authorization", token.as_str()), ("from", "eve@example.org")];
        let id = world.create_incident(name).await;
        let ack = json!({"incident": {"type": "incident", "status": "acknowledged"}}).to_string();
        let acked = world.send("PUT", &format!("/incidents/{id}"), &headers, Some(ack)).await.expect(200);
        assert_eq!(acked["incident"]["acknowledgements"][0]["acknowledger"]["summary"], acts_as, "{name}");
        // `requester_id` in the body does not change the requester either.
        let request = json!({"requester_id": owner, "message": "help", "responder_request_targets": [
            {"responder_request_target": {"id": zoe, "type": "user_reference"}}]});
        let path = format!("/incidents/{id}/responder_requests");
        let asked = world.send("POST", &path, &headers, Some(request.to_string())).await.expect(200);
        assert_eq!(asked["responder_request"]["requester"]["summary"], acts_as, "{asked}");
    }
}

#[tokio::test]
async fn roles_bound_what_users_and_their_tokens_may() {
    let world = Fixture::new();
    let incident = world.create_incident("broken").await;
    let ack = json!({"incident": {"type": "incident", "status": "acknowledged"}});
    let service = world.first_id("services").await;
    let rename = json!({"service": {"type": "service", "description": "d"}});
    let method =
        json!({"contact_method": {"type": "email_contact_method", "label": "w", "address": "x@example.org"}});
    // Roles of user and token, and what is allowed: act on incidents, change own data, configure, administer.
    for (n, (role, token_role, may)) in [
        ("admin", None, [true, true, true, true]),
        ("user", None, [true, true, true, false]),
        ("limited_user", None, [true, true, false, false]),
        // All users may change their own data.
        ("observer", None, [false, true, false, false]),
        ("restricted_access", None, [false, true, false, false]),
        ("admin", Some("limited_user"), [true, true, false, false]),
        ("limited_user", Some("admin"), [true, true, false, false]),
        ("admin", Some("observer"), [false; 4]),
    ]
    .into_iter()
    .enumerate()
    {
        let (id, token) = create_user(&world, &format!("u{n}"), role, token_role).await;
        let own = format!("POST /users/{id}/contact_methods");
        let requests = [
            (format!("PUT /incidents/{incident}"), ack.clone()),
            (own, method.clone()),
            (format!("PUT /services/{service}"), rename.clone()),
            (format!("PUT /users/{id}"), json!({"user": {"type": "user", "role": "owner"}})),
        ];
        for ((request, body), may) in requests.into_iter().zip(may) {
            let status = send(&world, &token, &request, body).await.status.as_u16();
            assert_eq!(status != 403, may, "{role} {token_role:?}: {request}: {status}");
        }
        world.send("GET", "/services", &[("authorization", token.as_str())], None).await.expect(200);
    }
    let (_, token) = create_user(&world, "last", "limited_user", None).await;
    let denied = send(&world, &token, &format!("DELETE /services/{service}"), json!({})).await;
    assert_eq!(denied.error(403).1, "the token `last` can only act on incidents and overrides");
    // A lower role takes effect at once.
    let (id, token) = create_user(&world, "demoted", "admin", None).await;
    send(&world, &token, "PUT /event_rules", json!({"event_rules": []})).await.expect(200);
    world
        .call("PUT", &format!("/users/{id}"), Some(json!({"user": {"type": "user", "role": "observer"}})))
        .await
        .expect(200);
    send(&world, &token, "PUT /event_rules", json!({"event_rules": []})).await.error(403);
}

#[tokio::test]
async fn changes_are_recorded_with_who_before_and_after() {
    let world = Fixture::new();
    assert_eq!(world.get("/audit/records").await["records"], json!([]), "the founding is the beginning");
    let (_, token) = create_user(&world, "ann", "admin", None).await;
    let service = world.first_id("services").await;
    let change = json!({"service": {"type": "service", "description": "the front door"}});
    send(&world, &token, &format!("PUT /services/{service}"), change.clone()).await.expect(200);
    // Repeating a change is not recorded, since it changes nothing.
    send(&world, &token, &format!("PUT /services/{service}"), change).await.expect(200);
    let all = world.get("/audit/records").await;
    let records = all["records"].as_array().unwrap();
    let heads: Vec<String> = records
        .iter()
        .map(|it| {
            format!("{} {} {}", it["actors"][0]["summary"], it["action"], it["root_resource"]["summary"])
        })
        .collect();
    assert_eq!(
        heads,
        ["\"ann\" \"update\" \"default\"", "\"eve\" \"create\" \"ann\"", "\"eve\" \"create\" \"ann\""],
        "{all}"
    );
    assert_eq!(records[0]["details"]["fields"], json!([{"name": "description", "value": "the front door"}]));
    assert_eq!(records[0]["method"], json!({"type": "api_token", "description": "ann"}));
    assert_eq!(records[0]["root_resource"]["id"], json!(service));
    // The record contains neither contact data nor keys.
    let text = all.to_string();
    assert!(!text.contains("ann@example.org") && text.contains("(sealed)"), "{text}");

    let page = world.get("/audit/records?limit=2").await;
    assert_eq!(page["next_cursor"], "2");
    let rest = world.get("/audit/records?limit=2&cursor=2").await;
    assert_eq!((rest["records"][0]["id"].as_str(), &rest["next_cursor"]), (Some("1"), &Value::Null));
    let some = world.get("/audit/records?root_resource_types[]=services&actions[]=update").await;
    assert_eq!(some["records"].as_array().unwrap().len(), 1);
    for (query, expected) in [
        ("limit=0", "limit: `0` is not"),
        ("cursor=x", "cursor: `x` is not"),
        ("actions[]=burn", "actions[]: `burn` is not one of"),
        ("root_resource_types[]=cars", "root_resource_types[]: `cars` is not one of users"),
        ("since=monday", "since: `monday` is not an ISO 8601 timestamp"),
    ] {
        let (_, error) = world.call("GET", &format!("/audit/records?{query}"), None).await.error(400);
        assert!(error.contains(expected), "{query}: {error}");
    }
}

#[tokio::test]
async fn what_is_applied_is_recorded_object_by_object() {
    let world = Fixture::new();
    let body = json!({"configuration": {
        "users": [{"email": "ann@example.org", "name": "Ann"}],
        "schedules": [{"name": "primary", "time_zone": "UTC", "layers": []}],
    }});
    world.call("POST", "/configuration", Some(body.clone())).await.expect(200);
    world.call("POST", "/configuration", Some(body)).await.expect(200);
    let all = world.get("/audit/records").await;
    let names: Vec<&str> = all["records"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["root_resource"]["summary"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["primary", "Ann"]);
}
