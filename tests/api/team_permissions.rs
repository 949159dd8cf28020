//! Sends a valid request to each route on which teams count, for each role and team relation, and compares the result
//! with the permissions reference.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use pd_api::rest::team_routes::RoleScope;
use pd_domain::event::EventAction;
use pd_domain::query::access::authorization::Principal;
use pd_domain::user::Role;
use pd_domain::user::team::TeamRole::{self, Manager, Observer, Responder};
use pd_wire::endpoint::Route;
use serde_json::{Value, json};

use super::audit::{create_user, send};
use super::fixture::{Fixture, routing_key};

/// These also depend on who wrote or received something, or on a second owner.
const WITH_FURTHER_CONDITIONS: [&str; 9] = [
    "POST /cover_requests",
    "DELETE /cover_requests/{id}",
    "PUT /incidents/{id}/notes/{note_id}",
    "DELETE /incidents/{id}/notes/{note_id}",
    "PUT /incidents/{id}/responder_requests/reply",
    "DELETE /teams/{id}",
    "PUT /teams/{id}/escalation_policies/{policy_id}",
    "PUT /teams/{id}/schedules/{schedule_id}",
    "POST /undo",
];

/// An account in which the team `payments` owns one object of each kind.
struct Account {
    fixture: Fixture,
    /// Object IDs, mostly by collection.
    ids: BTreeMap<&'static str, String>,
}

impl Account {
    async fn new() -> Self {
        let fixture = Fixture::with_chat();
        let mut ids = BTreeMap::from([("services", fixture.first_id("services").await)]);
        ids.insert("users", create_user(&fixture, "pat", "user", None).await.0);
        ids.insert("colleague", create_user(&fixture, "sam", "user", None).await.0);
        ids.insert("helper", create_user(&fixture, "kim", "user", None).await.0);
        let levels = json!([{"delay": "30m", "targets": [{"user": "pat@example.org"}]}]);
        let layer = json!({"name": "all", "users": ["pat@example.org"], "turn": "7d", "rotation_start": "2026-01-01T00:00:00Z"});
        let configuration = json!({
            "teams": [{"name": "payments", "members": [{"user": "pat@example.org"}]}],
            "team_channels": [{"name": "room", "type": "email", "address": "room@example.org", "team": "payments"}],
            "schedules": [{"name": "rota", "time_zone": "UTC", "layers": [layer], "teams": ["payments"]}],
            "escalation_policies": [
                {"name": "default", "levels": levels, "teams": ["payments"]},
                {"name": "spare", "levels": levels, "teams": ["payments"]},
            ],
            "services": [
                {"name": "jobs", "escalation_policy": "default"},
                {"name": "unused", "escalation_policy": "default"},
            ],
            "heartbeats": [{"name": "backup", "service": "jobs", "period": "1h"}],
            "maintenance_windows": [{"description": "move", "services": ["jobs"], "end": "2026-03-01T00:00:00Z"}],
            "forwards": [{"name": "copy", "service": "jobs", "to": "alertmanager", "url": "https://example.org"}],
        });
        fixture
            .call("POST", "/configuration", Some(json!({"configuration": configuration})))
            .await
            .expect(200);
        fixture.send_event(EventAction::Trigger, "first");
        fixture.send_event(EventAction::Trigger, "second");
        for collection in
            ["teams", "team_channels", "schedules", "heartbeats", "maintenance_windows", "forwards"]
        {
            ids.insert(collection, fixture.first_id(collection).await);
        }
        ids.insert("handoffs", ids["schedules"].clone());
        let mut account = Self { fixture, ids };
        for (name, request) in [
            ("jobs", "GET /services?query=jobs"),
            ("unused", "GET /services?query=unused"),
            ("escalation_policies", "GET /escalation_policies?query=spare"),
            ("integrations", "GET /services/{id}/integrations"),
            ("incidents", "GET /incidents/1"),
            ("alerts", "GET /incidents/1/alerts"),
            ("links", r#"POST /incidents/1/links {"link": {"href": "https://example.org"}}"#),
            (
                "calendars",
                r#"POST /calendars {"calendar": {"name": "leave", "users": [{"id": "$users"}], "absences": []}}"#,
            ),
            (
                "cover_requests",
                r#"POST /cover_requests {"cover_request":
                {"schedule": {"id": "$schedules"}, "user": {"id": "$users"}, "ask": [{"id": "$colleague"}],
                 "within": {"start": "2026-02-10T00:00:00Z", "end": "2026-02-11T00:00:00Z"}}}"#,
            ),
            (
                "overrides",
                r#"POST /schedules/{id}/overrides {"override":
                {"start": "2026-02-03T00:00:00Z", "end": "2026-02-04T00:00:00Z", "user": {"id": "$colleague"}}}"#,
            ),
            (
                "dependency",
                r#"POST /service_dependencies/associate {"relationships":
                [{"dependent_service": {"id": "$services"}, "supporting_service": {"id": "$jobs"}}]}"#,
            ),
        ] {
            let response = account.as_admin(request).await;
            let mut contents = response.as_object().unwrap().values();
            let id = contents.find_map(|content| content["id"].as_str().or(content[0]["id"].as_str()));
            account.ids.insert(name, id.expect(request).to_owned());
        }
        let request = r#"POST /incidents/1/responder_requests {"message": "help", "responder_request_targets":
            [{"responder_request_target": {"id": "$helper", "type": "user_reference"}}]}"#;
        account.as_admin(request).await;
        account
    }

    /// Returns the method, the path and the body of a line such as those in `team_requests.txt`.
    fn parse(&self, line: &str) -> (String, String, Value) {
        let mut line = line.to_owned();
        for (name, id) in &self.ids {
            line = line.replace(&format!("${name}"), id);
        }
        let words: Vec<&str> = line.splitn(3, ' ').collect();
        let mut segments: Vec<&str> = words[1].split('/').collect();
        for index in 1..segments.len() {
            if segments[index].starts_with('{') {
                segments[index] = &self.ids[segments[index - 1]];
            }
        }
        (
            words[0].to_owned(),
            segments.join("/"),
            serde_json::from_str(words.get(2).unwrap_or(&"{}")).unwrap(),
        )
    }

    async fn as_admin(&self, line: &str) -> Value {
        let (method, path, body) = self.parse(line);
        let response = self.fixture.call(&method, &path, Some(body)).await;
        assert!(response.status.is_success(), "{line}: {}", response.text);
        response.expect(response.status.as_u16())
    }

    /// Returns the token of a new user.
    async fn add_user(&self, role: Role, team_role: Option<TeamRole>, token_role: Option<&str>) -> String {
        let name = format!("user{}", self.fixture.state().users.len());
        let (id, token) = create_user(&self.fixture, &name, json!(role).as_str().unwrap(), token_role).await;
        if let Some(role) = team_role {
            self.as_admin(&format!("PUT /teams/$teams/users/{id} {}", json!({"role": role}))).await;
        }
        token
    }

    async fn set_default_role(&self, role: TeamRole) {
        self.as_admin(&format!("PUT /teams/$teams {}", json!({"team": {"default_role": role}}))).await;
    }

    /// Returns the routes on which the token does not get the expected result. Nothing is changed.
    async fn mismatches(&self, token: &str, is_allowed: impl Fn(&Route) -> bool) -> Vec<String> {
        let mut found = Vec::new();
        for (route, line) in REQUESTS.iter() {
            let (method, path, body) = self.parse(line);
            // The fixture discards events anyway.
            let prefix = if path.ends_with("/events") { "" } else { "/dry_run" };
            let response = send(&self.fixture, token, &format!("{method} {prefix}{path}"), body).await;
            let is_expected =
                if is_allowed(route) { response.status.is_success() } else { response.status == 403 };
            if !is_expected {
                found.push(format!("{method} {}: {} {}", route.path, response.status, response.text));
            }
        }
        found
    }
}

static REQUESTS: LazyLock<Vec<(Route, String)>> = LazyLock::new(|| {
    let table = pd_api::table();
    let with_route = |line: &str| {
        let is_requested = |route: &&Route| line.split([' ', '?']).take(2).eq([route.method, route.path]);
        (*table.iter().find(is_requested).expect(line), line.to_owned())
    };
    let text = std::fs::read_to_string(pd_kit::in_repository("tests/api/team_requests.txt")).unwrap();
    text.lines().filter(|line| !line.starts_with('#')).map(with_route).collect()
});

#[test]
fn every_team_route_has_a_request() {
    let name = |route: &Route| format!("{} {}", route.method, route.path);
    let mut known: BTreeSet<String> = REQUESTS.iter().map(|(route, _)| name(route)).collect();
    known.extend(WITH_FURTHER_CONDITIONS.map(str::to_owned));
    let routes = pd_api::table();
    let routes = routes.iter().filter(|route| RoleScope::of(route) != RoleScope::Account).map(name).collect();
    assert_eq!(&known ^ &routes, BTreeSet::new());
}

#[tokio::test]
async fn routes_enforce_the_documented_role_for_each_team_relation() {
    let account = Account::new().await;
    for role in [Role::Admin, Role::User, Role::LimitedUser, Role::Observer, Role::ReadOnlyUser] {
        for team_role in [None, Some(Manager), Some(Responder), Some(Observer)] {
            let token = account.add_user(role, team_role, None).await;
            for default_role in [Manager, Responder, Observer] {
                account.set_default_role(default_role).await;
                let in_team = Principal::of_role(role).access_as(team_role, default_role);
                let granted = |route: &Route| match RoleScope::of(route) {
                    // Every team starts like this after an upgrade, so nothing but the account role may count.
                    _ if default_role == Manager => role.access(),
                    RoleScope::Account => role.access(),
                    RoleScope::Team => in_team,
                    RoleScope::AccountAndTeam => in_team.min(role.access()),
                    RoleScope::Anywhere => in_team.max(role.access()),
                };
                let found = account.mismatches(&token, |route| granted(route) >= route.access).await;
                assert!(
                    found.is_empty(),
                    "{role:?}, {team_role:?} in a team with {default_role:?}: {found:#?}"
                );
            }
        }
    }
}

#[tokio::test]
async fn team_role_grants_nothing_in_other_teams() {
    let account = Account::new().await;
    for role in [Role::User, Role::LimitedUser, Role::Observer] {
        let name = json!(role).as_str().unwrap().to_owned();
        let (_, token) = create_user(&account.fixture, &name, &name, None).await;
        let own = json!({"name": name, "default_role": "observer", "members": [{"user": format!("{name}@example.org")}]});
        account
            .as_admin(&format!("POST /configuration {}", json!({"configuration": {"teams": [own]}})))
            .await;
        let is_allowed =
            |route: &Route| role.access() >= route.access || RoleScope::of(route) == RoleScope::Anywhere;
        assert_eq!(account.mismatches(&token, is_allowed).await, [""; 0], "{role:?}");
    }
}

#[tokio::test]
async fn token_role_limits_a_team_manager() {
    let account = Account::new().await;
    account.set_default_role(Observer).await;
    let token = account.add_user(Role::Observer, Some(Manager), Some("limited_user")).await;
    assert_eq!(account.mismatches(&token, |route| route.access == Responder.access()).await, [""; 0]);
}

#[tokio::test]
async fn routing_keys_are_visible_to_those_who_manage_the_team() {
    let account = Account::new().await;
    let outsider = account.add_user(Role::User, None, None).await;
    let manager = account.add_user(Role::LimitedUser, Some(Manager), None).await;
    for (default_role, token, is_visible) in [
        (Manager, &outsider, true),
        (Manager, &manager, false),
        (Responder, &outsider, false),
        (Responder, &manager, true),
    ] {
        account.set_default_role(default_role).await;
        let export = send(&account.fixture, token, "GET /configuration", json!({})).await;
        assert_eq!(export.text.contains(routing_key().as_str()), is_visible, "{default_role:?}");
    }
}
