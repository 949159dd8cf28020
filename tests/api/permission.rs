//! Checks every route with every role against the access that it declares, and that `docs/reference/permissions.md` shows this access.
//! `PD_UPDATE_ACCESS=1` writes the page.

use std::collections::BTreeMap;

use futures_util::FutureExt as _;
use pd_api::table;
use pd_app::page_table;
use pd_domain::access::Access;
use pd_domain::user::Role;
use pd_wire::endpoint::{Route, SelfService};
use serde_json::{Value, json};

use super::audit::{create_user, send};
use super::fixture::Fixture;

/// Every role with its name.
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

/// The route's path, with ids of objects that do not exist.
fn path_with_unknown_ids(route: &str) -> String {
    let part = |part: &str| if part.starts_with('{') { "PNOBODY".to_owned() } else { part.to_owned() };
    route.split('/').map(part).collect::<Vec<_>>().join("/")
}

#[tokio::test]
async fn every_route_lets_those_in_whom_the_table_names() {
    let world = Fixture::new();
    let mut callers = Vec::new();
    for (name, role) in roles() {
        callers.push((create_user(&world, &name, &name, None).await.1, role.access(), name.clone()));
        // A read-only token allows no more, whatever the role of its user.
        let looks = create_user(&world, &format!("{name}-looks"), &name, Some("observer")).await.1;
        callers.push((looks, Access::Observe, format!("{name} who looks")));
    }
    for Route { method, path: route, access, self_service: own, .. } in table() {
        for (token, may, name) in &callers {
            let path = path_with_unknown_ids(route);
            let status = if route == "/stream" {
                // The response never ends, and starts only when changes are sent, which this test does not do.
                let key = token.strip_prefix("Bearer ").unwrap();
                world
                    .open_stream(&path, key, &[])
                    .now_or_never()
                    .map_or(200, |response| response.status().as_u16())
            } else {
                send(&world, token, &format!("{method} {path}"), json!({})).await.status.as_u16()
            };
            let request = format!("{method} {route} as {name}");
            assert!(status != 401 && status != 405 && status != 500, "{request}: {status}");
            // The handler checks access to own data; see the next test.
            if !matches!(own, Some(SelfService::CheckedByHandler(_))) || may < &Access::ManageSelf {
                assert_eq!(status == 403, *may < access, "{request}: {status}");
            }
        }
    }
}

#[tokio::test]
async fn everybody_looks_after_themselves_and_nobody_else() {
    let world = Fixture::new();
    let (ann, _) = create_user(&world, "ann", "limited_user", None).await;
    let incident = world.create_incident("broken").await;
    let schedule = world
        .call(
            "POST",
            "/schedules",
            Some(json!({"schedule": {"name": "s", "time_zone": "UTC", "schedule_layers": []}})),
        )
        .await
        .expect(201);
    for role in ["observer", "restricted_access", "read_only_user", "limited_user"] {
        let (me, token) = create_user(&world, role, role, None).await;
        let feed = |id: &str, kind: &str| json!({"feed": {"of": {"id": id, "type": kind}}});
        let subscribers = |ids: &[&str]| {
            let one = |id: &&str| json!({"subscriber_id": id, "subscriber_type": "user"});
            json!({"subscribers": ids.iter().map(one).collect::<Vec<_>>()})
        };
        let change = |what: Value| json!({"user": what});
        let method = json!({"contact_method":
            {"type": "email_contact_method", "label": "w", "address": format!("{role}@home.example")}});
        let of = |id: &str| json!({"token": {"label": "mine", "user": {"id": id, "type": "user_reference"}}});
        let updates = format!("/incidents/{incident}/status_updates");
        let acts = role == "limited_user";
        for (request, body, expected) in [
            (format!("PUT /users/{me}"), change(json!({"name": role, "time_zone": "Asia/Tokyo"})), 200),
            // Clients send back what they have read.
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
            (format!("POST {updates}/subscribers"), subscribers(&[&me, &ann]), if acts { 200 } else { 403 }),
            (format!("POST {updates}/unsubscribe"), subscribers(&[&me]), 200),
            ("POST /tokens".to_owned(), of(&me), 201),
            ("POST /tokens".to_owned(), of(&ann), 403),
            (
                format!("POST /incidents/{incident}/notes"),
                json!({"note": {"content": "n"}}),
                if acts { 201 } else { 403 },
            ),
        ] {
            let response = send(&world, &token, &request, body.clone()).await;
            let status = response.status.as_u16();
            let is_fine = status == expected || (expected / 100 == 2 && status / 100 == 2);
            assert!(is_fine, "{role}: {request} {body}: {status} {}", response.text);
        }
        // A user who was asked to respond may answer.
        let target = json!({"responder_request_target": {"id": me, "type": "user_reference"}});
        let ask = json!({"message": "help", "responder_request_targets": [target]});
        let requests = format!("/incidents/{incident}/responder_requests");
        world.call("POST", &requests, Some(ask)).await.expect(200);
        let response =
            send(&world, &token, &format!("PUT {requests}/reply"), json!({"state": "declined"})).await;
        response.expect(200);
    }
}

#[tokio::test]
async fn absences_subscriptions_codes_and_cover_are_ones_own() {
    let world = Fixture::new();
    let (ann, _) = create_user(&world, "ann", "limited_user", None).await;
    let time_off = json!({"absence": {"start": "2026-02-01T00:00:00Z", "end": "2026-02-02T00:00:00Z"}});
    let (me, token) = create_user(&world, "bob", "limited_user", None).await;
    for (method, path, body, status) in [
        ("POST", "absences", time_off, 200),
        ("DELETE", "absences", json!({}), 200),
        ("PUT", "preferences", json!({"preferences": {}}), 200),
        ("POST", "sign_in_codes", json!({}), 201),
    ] {
        send(&world, &token, &format!("{method} /users/{me}/{path}"), body.clone()).await.expect(status);
        send(&world, &token, &format!("{method} /users/{ann}/{path}"), body).await.error(403);
    }
    let schedule = json!({"schedule": {"name": "s", "time_zone": "UTC", "schedule_layers": []}});
    let schedule =
        world.call("POST", "/schedules", Some(schedule)).await.expect(201)["schedule"]["id"].take();
    let of_ann = json!({"cover_request": {"schedule": {"id": schedule}, "user": {"id": ann}}});
    send(&world, &token, "POST /cover_requests", of_ann).await.error(403);
    let (_, manager) = create_user(&world, "cleo", "user", None).await;
    let promotion =
        json!({"configuration": {"users": [{"email": "cleo@example.org", "name": "cleo", "role": "admin"}]}});
    let (_, error) = send(&world, &manager, "POST /configuration/without_users", promotion).await.error(400);
    assert!(error.contains("users are not accepted by this endpoint"), "{error}");
}

#[tokio::test]
async fn a_token_makes_none_that_may_more() {
    let world = Fixture::new();
    let eve = world.first_id("users").await;
    let (me, first) = create_user(&world, "ann", "admin", Some("limited_user")).await;
    // Without `user`, the token is for its creator. Its role is the creator's, even if the user's own role is higher.
    let made = send(&world, &first, "POST /tokens", json!({"token": {"label": "b"}})).await.expect(201);
    assert_eq!((&made["token"]["user"]["id"], &made["token"]["role"]), (&json!(me), &json!("limited_user")));
    let second = format!("Bearer {}", made["token"]["token"].as_str().unwrap());
    send(&world, &second, "POST /services", json!({})).await.error(403);
    for (token, says) in [
        (json!({"label": "c", "role": "admin"}), "token.role"),
        (json!({"label": "c", "role": "user"}), "token.role"),
    ] {
        let (_, error) = send(&world, &second, "POST /tokens", json!({ "token": token })).await.error(400);
        assert!(error.contains(says), "{error}");
    }
    let of = json!({"token": {"label": "c", "user": {"id": eve, "type": "user_reference"}}});
    send(&world, &second, "POST /tokens", of).await.error(403);
    // A token that expires cannot create one that expires later.
    let ends = "2026-01-08T00:00:00Z";
    let made = json!({"token": {"label": "d", "expires_at": ends}});
    let made = send(&world, &second, "POST /tokens", made).await.expect(201);
    let third = format!("Bearer {}", made["token"]["token"].as_str().unwrap());
    let made = send(&world, &third, "POST /tokens", json!({"token": {"label": "e"}})).await.expect(201);
    assert_eq!(made["token"]["expires_at"], ends);
    let later = json!({"token": {"label": "f", "expires_at": "2026-02-08T00:00:00Z"}});
    let (_, error) = send(&world, &third, "POST /tokens", later).await.error(400);
    assert!(error.contains("token.expires_at"), "{error}");
    // Users may delete their own tokens, but not those of others.
    let own = made["token"]["id"].as_str().unwrap();
    assert_eq!(send(&world, &second, &format!("DELETE /tokens/{own}"), json!({})).await.status, 204);
    let all = world.get("/tokens").await;
    let others = all["tokens"].as_array().unwrap().iter().find(|it| it["label"] == "first token").unwrap();
    let others = others["id"].as_str().unwrap();
    send(&world, &second, &format!("DELETE /tokens/{others}"), json!({})).await.error(403);
    // A read-only token cannot create tokens.
    let (_, looks) = create_user(&world, "bob", "admin", Some("observer")).await;
    send(&world, &looks, "POST /tokens", json!({"token": {"label": "g"}})).await.error(403);
}

/// The table as on the page: a line for each path, with its methods in the columns.
fn access_table() -> String {
    let columns = [Access::Observe, Access::Respond, Access::Configure, Access::Administer];
    let mut paths: BTreeMap<&str, (Vec<Vec<&str>>, Vec<String>)> = BTreeMap::new();
    for Route { method, path, access, self_service: own, .. } in table().into_iter().chain(page_table()) {
        let (methods, for_oneself) = paths.entry(path).or_insert_with(|| (vec![Vec::new(); 4], Vec::new()));
        match columns.iter().position(|it| *it == access) {
            Some(column) => methods[column].push(method),
            None => for_oneself.push(method.to_owned()),
        }
        if let Some(SelfService::OwnPath(what) | SelfService::CheckedByHandler(what)) = own {
            for_oneself.push(format!("{method}: {what}"));
        }
    }
    let mut page = "| path | all users | own data, except with read-only tokens | responders | managers | administrators |\n\
                    |---|---|---|---|---|---|\n"
        .to_owned();
    for (path, (methods, for_oneself)) in paths {
        let cells: Vec<String> = methods.iter().map(|methods| methods.join(", ")).collect();
        let [everybody, responders, managers, administrators] = cells.as_slice() else { unreachable!() };
        let oneself = for_oneself.join("; ");
        let line = format!(
            "| `{path}` | {everybody} | {oneself} | {responders} | {managers} | {administrators} |\n"
        );
        page += &line.replace("|  |", "| |").replace("|  |", "| |");
    }
    page
}

#[test]
fn the_page_about_access_shows_the_table() {
    const BEGIN: &str = "<!-- written by a test from the routes in src/api -->\n";
    const END: &str = "<!-- end -->\n";
    let file = pd_kit::in_repository("docs/reference/permissions.md");
    let page = std::fs::read_to_string(&file).unwrap();
    let (before, rest) = page.split_once(BEGIN).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    let fresh = format!("{before}{BEGIN}{}{END}{after}", access_table());
    if std::env::var_os("PD_UPDATE_ACCESS").is_some() {
        std::fs::write(&file, &fresh).unwrap();
    }
    assert!(
        page == fresh || std::env::var_os("PD_UPDATE_ACCESS").is_some(),
        "docs/reference/permissions.md is stale: PD_UPDATE_ACCESS=1 writes it"
    );
}
