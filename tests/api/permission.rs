//! Checks that every route enforces its declared access level for every role, and that
//! `docs/reference/permissions.md` matches the routes. Set `PD_UPDATE_ACCESS=1` to update the page.

use std::collections::BTreeMap;

use futures_util::FutureExt as _;
use pd_api::rest::team_routes::RoleScope;
use pd_api::table;
use pd_app::page_table;
use pd_domain::access::Access;
use pd_domain::query::access::authorization::Principal;
use pd_domain::user::Role;
use pd_domain::user::team::TeamRole;
use pd_wire::endpoint::{Route, SelfService};
use serde_json::{Value, json};

use super::audit::{create_user, send};
use super::fixture::Fixture;

/// Returns every role with its serialized name.
fn roles() -> Vec<(String, Role)> {
    let roles = [
        Role::Owner,
        Role::Admin,
        Role::User,
        Role::LimitedUser,
        Role::Observer,
        Role::ReadOnlyUser,
        Role::ReadOnlyLimitedUser,
        Role::RestrictedAccess,
    ];
    roles.map(|role| (serde_json::to_value(role).unwrap().as_str().unwrap().to_owned(), role)).to_vec()
}

/// Returns the route's path with every parameter replaced by an ID that does not exist.
fn path_with_unknown_ids(route: &str) -> String {
    let part = |part: &str| if part.starts_with('{') { "PNOBODY".to_owned() } else { part.to_owned() };
    route.split('/').map(part).collect::<Vec<_>>().join("/")
}

#[tokio::test]
async fn every_route_enforces_its_declared_access_level() {
    let fixture = Fixture::new();
    let mut callers = Vec::new();
    for (name, role) in roles() {
        callers.push((create_user(&fixture, &name, &name, None).await.1, role.access(), name.clone()));
        // A read-only token only allows reading, regardless of its user's role.
        let read_only_token =
            create_user(&fixture, &format!("{name}-looks"), &name, Some("observer")).await.1;
        callers.push((read_only_token, Access::Observe, format!("{name} who looks")));
    }
    for Route { method, path: route, access, self_service, .. } in table() {
        for (token, granted, name) in &callers {
            let path = path_with_unknown_ids(route);
            let status = if route == "/stream" {
                // A stream response never ends, and does not start until the hub is running. This test does not run
                // the hub, so treat a pending response as a success.
                let key = token.strip_prefix("Bearer ").unwrap();
                fixture
                    .open_stream(&path, key, &[])
                    .now_or_never()
                    .map_or(200, |response| response.status().as_u16())
            } else {
                send(&fixture, token, &format!("{method} {path}"), json!({})).await.status.as_u16()
            };
            let request = format!("{method} {route} as {name}");
            assert!(status != 401 && status != 405 && status != 500, "{request}: {status}");
            // Some self-service routes leave the access check to the handler. The next test covers those routes.
            if !matches!(self_service, Some(SelfService::CheckedByHandler(_)))
                || granted < &Access::ManageSelf
            {
                assert_eq!(status == 403, *granted < access, "{request}: {status}");
            }
        }
    }
}

#[tokio::test]
async fn self_service_routes_allow_access_only_to_own_data() {
    let fixture = Fixture::new();
    let (ann, _) = create_user(&fixture, "ann", "limited_user", None).await;
    let incident = fixture.create_incident("broken").await;
    let schedule = fixture
        .call(
            "POST",
            "/schedules",
            Some(json!({"schedule": {"name": "s", "time_zone": "UTC", "schedule_layers": []}})),
        )
        .await
        .expect(201);
    for role in ["observer", "restricted_access", "read_only_user", "limited_user"] {
        let (me, token) = create_user(&fixture, role, role, None).await;
        let feed = |id: &str, kind: &str| json!({"feed": {"of": {"id": id, "type": kind}}});
        let subscribers = |ids: &[&str]| {
            let subscriber = |id: &&str| json!({"subscriber_id": id, "subscriber_type": "user"});
            json!({"subscribers": ids.iter().map(subscriber).collect::<Vec<_>>()})
        };
        let change = |fields: Value| json!({"user": fields});
        let method = json!({"contact_method":
            {"type": "email_contact_method", "label": "w", "address": format!("{role}@home.example")}});
        let token_for =
            |id: &str| json!({"token": {"label": "mine", "user": {"id": id, "type": "user_reference"}}});
        let updates = format!("/incidents/{incident}/status_updates");
        let can_respond = role == "limited_user";
        for (request, body, expected) in [
            (format!("PUT /users/{me}"), change(json!({"name": role, "time_zone": "Asia/Tokyo"})), 200),
            // Clients send back fields that they have read, so an unchanged role and email must be accepted.
            (
                format!("PUT /users/{me}"),
                change(json!({"role": role, "email": format!("{role}@example.org")})),
                200,
            ),
            (format!("PUT /users/{me}"), change(json!({"role": "admin"})), 403),
            (format!("PUT /users/{me}"), change(json!({"email": "eve@example.com"})), 403),
            (format!("PUT /users/{ann}"), change(json!({"name": "bob"})), 403),
            (format!("POST /users/{me}/contact_methods"), method.clone(), 201),
            (format!("POST /users/{ann}/contact_methods"), method, 403),
            ("POST /feeds".to_owned(), feed(&me, "user_reference"), 201),
            ("POST /feeds".to_owned(), feed(&ann, "user_reference"), 403),
            (
                "POST /feeds".to_owned(),
                feed(schedule["schedule"]["id"].as_str().unwrap(), "schedule_reference"),
                403,
            ),
            (format!("POST {updates}/subscribers"), subscribers(&[&me]), 200),
            (
                format!("POST {updates}/subscribers"),
                subscribers(&[&me, &ann]),
                if can_respond { 200 } else { 403 },
            ),
            (format!("POST {updates}/unsubscribe"), subscribers(&[&me]), 200),
            ("POST /tokens".to_owned(), token_for(&me), 201),
            ("POST /tokens".to_owned(), token_for(&ann), 403),
            (
                format!("POST /incidents/{incident}/notes"),
                json!({"note": {"content": "n"}}),
                if can_respond { 201 } else { 403 },
            ),
        ] {
            let response = send(&fixture, &token, &request, body.clone()).await;
            let status = response.status.as_u16();
            let is_expected = status == expected || (expected / 100 == 2 && status / 100 == 2);
            assert!(is_expected, "{role}: {request} {body}: {status} {}", response.text);
        }
        // A user who was asked to respond may reply, regardless of role.
        let target = json!({"responder_request_target": {"id": me, "type": "user_reference"}});
        let responder_request = json!({"message": "help", "responder_request_targets": [target]});
        let requests = format!("/incidents/{incident}/responder_requests");
        fixture.call("POST", &requests, Some(responder_request)).await.expect(200);
        let response =
            send(&fixture, &token, &format!("PUT {requests}/reply"), json!({"state": "declined"})).await;
        response.expect(200);
    }
}

#[tokio::test]
async fn user_cannot_manage_another_users_personal_settings() {
    let fixture = Fixture::new();
    let (ann, _) = create_user(&fixture, "ann", "limited_user", None).await;
    let time_off = json!({"absence": {"start": "2026-02-01T00:00:00Z", "end": "2026-02-02T00:00:00Z"}});
    let (me, token) = create_user(&fixture, "bob", "limited_user", None).await;
    for (method, path, body, status) in [
        ("POST", "absences", time_off, 200),
        ("DELETE", "absences", json!({}), 200),
        ("PUT", "preferences", json!({"preferences": {}}), 200),
        ("POST", "sign_in_codes", json!({}), 201),
    ] {
        send(&fixture, &token, &format!("{method} /users/{me}/{path}"), body.clone()).await.expect(status);
        send(&fixture, &token, &format!("{method} /users/{ann}/{path}"), body).await.error(403);
    }
    let schedule = json!({"schedule": {"name": "s", "time_zone": "UTC", "schedule_layers": []}});
    let schedule =
        fixture.call("POST", "/schedules", Some(schedule)).await.expect(201)["schedule"]["id"].take();
    let request_for_ann = json!({"cover_request": {"schedule": {"id": schedule}, "user": {"id": ann}}});
    send(&fixture, &token, "POST /cover_requests", request_for_ann).await.error(403);
    let (_, manager) = create_user(&fixture, "cleo", "user", None).await;
    let promotion =
        json!({"configuration": {"users": [{"email": "cleo@example.org", "name": "cleo", "role": "admin"}]}});
    let (_, error) =
        send(&fixture, &manager, "POST /configuration/without_users", promotion).await.error(400);
    assert!(error.contains("users are not accepted by this endpoint"), "{error}");
}

#[tokio::test]
async fn token_cannot_create_more_privileged_token() {
    let fixture = Fixture::new();
    let eve = fixture.first_id("users").await;
    let (me, first) = create_user(&fixture, "ann", "admin", Some("limited_user")).await;
    // If `user` is omitted, the new token belongs to the caller. The new token inherits the role of the token that
    // created it, even if the user's own role is higher.
    let created = send(&fixture, &first, "POST /tokens", json!({"token": {"label": "b"}})).await.expect(201);
    assert_eq!(
        (&created["token"]["user"]["id"], &created["token"]["role"]),
        (&json!(me), &json!("limited_user"))
    );
    let second = format!("Bearer {}", created["token"]["token"].as_str().unwrap());
    send(&fixture, &second, "POST /services", json!({})).await.error(403);
    for (token, expected) in [
        (json!({"label": "c", "role": "admin"}), "token.role"),
        (json!({"label": "c", "role": "user"}), "token.role"),
    ] {
        let (_, error) = send(&fixture, &second, "POST /tokens", json!({ "token": token })).await.error(400);
        assert!(error.contains(expected), "{error}");
    }
    let token_for_eve = json!({"token": {"label": "c", "user": {"id": eve, "type": "user_reference"}}});
    send(&fixture, &second, "POST /tokens", token_for_eve).await.error(403);
    // An expiring token cannot create a token that outlives it.
    let expires_at = "2026-01-08T00:00:00Z";
    let body = json!({"token": {"label": "d", "expires_at": expires_at}});
    let created = send(&fixture, &second, "POST /tokens", body).await.expect(201);
    let third = format!("Bearer {}", created["token"]["token"].as_str().unwrap());
    let created = send(&fixture, &third, "POST /tokens", json!({"token": {"label": "e"}})).await.expect(201);
    assert_eq!(created["token"]["expires_at"], expires_at);
    let later = json!({"token": {"label": "f", "expires_at": "2026-02-08T00:00:00Z"}});
    let (_, error) = send(&fixture, &third, "POST /tokens", later).await.error(400);
    assert!(error.contains("token.expires_at"), "{error}");
    // Users may delete their own tokens, but not other users' tokens.
    let own = created["token"]["id"].as_str().unwrap();
    assert_eq!(send(&fixture, &second, &format!("DELETE /tokens/{own}"), json!({})).await.status, 204);
    let all = fixture.get("/tokens").await;
    let others =
        all["tokens"].as_array().unwrap().iter().find(|token| token["label"] == "first token").unwrap();
    let others = others["id"].as_str().unwrap();
    send(&fixture, &second, &format!("DELETE /tokens/{others}"), json!({})).await.error(403);
    // A read-only token cannot create tokens.
    let (_, read_only_token) = create_user(&fixture, "bob", "admin", Some("observer")).await;
    send(&fixture, &read_only_token, "POST /tokens", json!({"token": {"label": "g"}})).await.error(403);
}

/// Renders the permissions table for the documentation. The table has one row per path and one column per access
/// level. Each cell lists the HTTP methods that require that level.
fn access_table() -> String {
    let columns = [Access::Observe, Access::Respond, Access::Configure, Access::Administer];
    let mut paths: BTreeMap<&str, (Vec<Vec<String>>, Vec<String>)> = BTreeMap::new();
    for route @ Route { method, path, access, self_service, .. } in table().into_iter().chain(page_table()) {
        let scope = scope_mark(&route);
        let (methods, own_data) = paths.entry(path).or_insert_with(|| (vec![Vec::new(); 4], Vec::new()));
        match columns.iter().position(|level| *level == access) {
            Some(column) => methods[column].push(format!("{method}{scope}")),
            None => own_data.push(method.to_owned()),
        }
        if let Some(SelfService::OwnPath(description) | SelfService::CheckedByHandler(description)) =
            self_service
        {
            own_data.push(format!("{method}: {description}"));
        }
    }
    let mut page = "| path | all users | own data, except with read-only tokens | responders | managers | administrators |\n\
                    |---|---|---|---|---|---|\n"
        .to_owned();
    for (path, (methods, own_data)) in paths {
        let cells: Vec<String> = methods.iter().map(|methods| methods.join(", ")).collect();
        let [everybody, responders, managers, administrators] = cells.as_slice() else { unreachable!() };
        let own_data_cell = own_data.join("; ");
        let line = format!(
            "| `{path}` | {everybody} | {own_data_cell} | {responders} | {managers} | {administrators} |\n"
        );
        page += &line.replace("|  |", "| |").replace("|  |", "| |");
    }
    page
}

/// Renders the endpoint behind each chat command and button, and the role that it needs.
fn chat_table() -> String {
    let mut table = "| in chat | endpoint | role |\n|---|---|---|\n".to_owned();
    for (name, route) in pd_chat::permissions() {
        let mut role = format!("{}{}", route.access.role_name(), scope_mark(&route));
        if let Some(SelfService::OwnPath(whose) | SelfService::CheckedByHandler(whose)) = route.self_service {
            role += &format!("; any user for {whose}");
        }
        table += &format!("| {name} | `{} {}` | {role} |\n", route.method, route.path);
    }
    table
}

fn scope_mark(route: &Route) -> &'static str {
    match RoleScope::of(route) {
        RoleScope::Account => "",
        RoleScope::Team => " (team)",
        RoleScope::AccountAndTeam => " (both)",
        RoleScope::Anywhere => " (any)",
    }
}

/// Renders the role that a user has in a team, for each account role and each relation to the team.
fn team_role_table() -> String {
    use TeamRole::{Manager, Observer, Responder};
    let relations = [
        ("unprotected team", None, Manager),
        ("team manager", Some(Manager), Observer),
        ("team responder", Some(Responder), Observer),
        ("team observer", Some(Observer), Observer),
        ("non-member, default role `responder`", None, Responder),
        ("non-member, default role `observer`", None, Observer),
    ];
    let headings = relations.map(|(heading, ..)| heading).join(" | ");
    let mut table = format!("| account role | {headings} |\n|---|{}\n", "---|".repeat(relations.len()));
    for (name, role) in roles() {
        let cells = relations.map(|(_, team_role, default_role)| {
            Principal::of_role(role).access_as(team_role, default_role).role_name()
        });
        table += &format!("| `{name}` | {} |\n", cells.join(" | "));
    }
    table
}

#[test]
fn permissions_reference_is_up_to_date() {
    const BEGIN: &str = "<!-- written by a test from the routes in src/api -->\n";
    const END: &str = "<!-- end -->\n";
    let file = pd_kit::in_repository("docs/reference/permissions.md");
    let page = std::fs::read_to_string(&file).unwrap();
    let (before, rest) = page.split_once(BEGIN).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    let fresh =
        format!("{before}{BEGIN}{}\n{}\n{}{END}{after}", team_role_table(), access_table(), chat_table());
    if std::env::var_os("PD_UPDATE_ACCESS").is_some() {
        std::fs::write(&file, &fresh).unwrap();
    }
    assert!(
        page == fresh || std::env::var_os("PD_UPDATE_ACCESS").is_some(),
        "docs/reference/permissions.md is stale: rerun with PD_UPDATE_ACCESS=1 to regenerate it"
    );
}
