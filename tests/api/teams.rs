//! Tests teams in the REST API: members, ownership, and filtering lists by team.

use serde_json::{Value, json};

use super::fixture::Fixture;

#[tokio::test]
async fn team_can_be_created_updated_and_deleted() {
    let fixture = Fixture::new();
    let new = json!({"team": {"type": "team", "name": "web", "description": "the front"}});
    let created = fixture.call("POST", "/teams", Some(new.clone())).await.expect(201);
    let team = created["team"]["id"].as_str().unwrap().to_owned();
    assert_eq!(
        (&created["team"]["default_role"], &created["team"]["parent"]),
        (&json!("manager"), &Value::Null)
    );
    let (_, error) = fixture.call("POST", "/teams", Some(new)).await.error(400);
    assert!(error.contains("a team named `web` already exists"), "{error}");

    let user = fixture.first_id("users").await;
    let policy = fixture.first_id("escalation_policies").await;
    let member = format!("/teams/{team}/users/{user}");
    fixture.call("PUT", &member, Some(json!({"role": "responder"}))).await.expect(204);
    let members = fixture.get(&format!("/teams/{team}/members")).await;
    assert_eq!(members["members"][0]["role"], "responder");
    assert_eq!(members["members"][0]["user"]["id"], json!(user));
    let (_, error) = fixture.call("PUT", &member, Some(json!({"role": "boss"}))).await.error(400);
    assert!(error.contains("role: `boss` is not one of manager"), "{error}");

    let incident = fixture.create_incident("broken").await;
    let count = async |list: &str, team: &str| {
        let listed = fixture.get(&format!("/{list}?team_ids[]={team}")).await;
        listed[list].as_array().unwrap().len()
    };
    assert_eq!((count("incidents", &team).await, count("users", &team).await), (0, 1));
    let ownership_path = format!("/teams/{team}/escalation_policies/{policy}");
    fixture.call("PUT", &ownership_path, None).await.expect(204);
    for list in ["incidents", "services", "escalation_policies"] {
        assert_eq!((count(list, &team).await, count(list, "PNOBODY").await), (1, 0), "{list}");
    }
    let shown = fixture.get(&format!("/incidents/{incident}")).await;
    assert_eq!(shown["incident"]["teams"][0]["summary"], "web");

    fixture.call("DELETE", &ownership_path, None).await.expect(204);
    assert_eq!(count("services", &team).await, 0);
    fixture.call("DELETE", &member, None).await.expect(204);
    fixture.call("DELETE", &member, None).await.error(404);
    let rename = json!({"team": {"type": "team", "name": "front"}});
    fixture.call("PUT", &format!("/teams/{team}"), Some(rename)).await.expect(200);
    assert_eq!(fixture.get("/teams?query=fro").await["teams"][0]["description"], "the front");
    fixture.call("DELETE", &format!("/teams/{team}"), None).await.expect(204);
    fixture.call("GET", &format!("/teams/{team}"), None).await.error(404);
}

#[tokio::test]
async fn teams_can_be_set_on_schedules_and_policies() {
    let fixture = Fixture::new();
    let mut teams = Vec::new();
    for name in ["web", "db"] {
        let created = fixture.call("POST", "/teams", Some(json!({"team": {"name": name}}))).await.expect(201);
        teams.push(json!({"id": created["team"]["id"], "type": "team_reference"}));
    }
    let user = json!({"id": fixture.first_id("users").await, "type": "user_reference"});
    let schedule = json!({"schedule": {"name": "primary", "time_zone": "UTC", "schedule_layers": []}});
    let policy = json!({"escalation_policy": {"name": "p", "escalation_rules": [
        {"escalation_delay_in_minutes": 5, "targets": [user]}]}});
    let cases = [("schedule", "/schedules", schedule), ("escalation_policy", "/escalation_policies", policy)];
    for (kind, path, mut body) in cases {
        let names = |response: &Value| {
            let teams = response[kind]["teams"].as_array().unwrap();
            let mut names: Vec<_> =
                teams.iter().map(|team| team["summary"].as_str().unwrap().to_owned()).collect();
            names.sort();
            names.join(" ")
        };
        body[kind]["teams"] = json!([{"id": "PNOBODY", "type": "team_reference"}]);
        let (_, error) = fixture.call("POST", path, Some(body.clone())).await.error(400);
        assert!(error.contains("teams[0]: no team with ID PNOBODY"), "{error}");
        body[kind]["teams"] = json!([{"id": "?", "type": "team"}]);
        let (_, error) = fixture.call("POST", path, Some(body.clone())).await.error(400);
        assert!(error.contains(&format!("{kind}.teams[0].id: ")), "{error}");
        body[kind]["teams"] = json!(teams);
        let created = fixture.call("POST", path, Some(body.clone())).await.expect(201);
        assert_eq!(names(&created), "db web");
        let path = format!("{path}/{}", created[kind]["id"].as_str().unwrap());
        // An absent or null `teams` field changes nothing, whereas a list replaces all teams.
        for (teams_field, expected) in [
            (None, "db web"),
            (Some(json!([teams[0]])), "web"),
            (Some(Value::Null), "web"),
            (Some(json!([])), ""),
        ] {
            let mut update = body.clone();
            update[kind].as_object_mut().unwrap().remove("teams");
            if let Some(teams_field) = teams_field {
                update[kind]["teams"] = teams_field;
            }
            let response = fixture.call("PUT", &path, Some(update)).await.expect(200);
            assert_eq!(names(&response), expected, "{response}");
        }
        assert_eq!(names(&fixture.get(&path).await), "");
    }
}

#[tokio::test]
async fn deleted_user_is_removed_from_teams() {
    let fixture = Fixture::new();
    let created = fixture.call("POST", "/teams", Some(json!({"team": {"name": "web"}}))).await.expect(201);
    let team = created["team"]["id"].as_str().unwrap().to_owned();
    let user = json!({"user": {"name": "Ann", "email": "ann@example.org"}});
    let created = fixture.call("POST", "/users", Some(user)).await.expect(201);
    let user = created["user"]["id"].as_str().unwrap().to_owned();
    fixture.call("PUT", &format!("/teams/{team}/users/{user}"), None).await.expect(204);
    fixture.call("DELETE", &format!("/users/{user}"), None).await.expect(204);
    assert_eq!(fixture.get(&format!("/teams/{team}/members")).await["members"], json!([]));
}

#[tokio::test]
async fn dry_run_parameter_never_makes_a_change() {
    let fixture = Fixture::new();
    let create = async |query: &str, name: &str| {
        fixture.call("POST", &format!("/teams?{query}"), Some(json!({"team": {"name": name}}))).await
    };
    for query in ["dry_run=true", "dry_run", "dry_run=", "dry-run=true"] {
        assert_eq!(create(query, "web").await.expect(200)["dry_run"]["unchanged"], false);
    }
    create("dry_run=true", "").await.error(400);
    let (_, error) = create("dry_run=yes", "web").await.error(400);
    assert!(error.contains("dry_run: expected true or false"), "{error}");
    assert_eq!(fixture.get("/teams?dry_run=true").await["teams"], json!([]));

    create("dry_run=false", "web").await.expect(201);
    let path = format!("/teams/{}", fixture.first_id("teams").await);
    fixture.call("DELETE", &format!("{path}?dry_run=true"), None).await.expect(200);
    assert_eq!(fixture.get(&path).await["team"]["name"], "web");
}

#[tokio::test]
async fn every_spelling_of_dry_run_previews_an_offboarding() {
    let fixture = Fixture::new();
    let bob = json!({"user": {"name": "bob", "email": "bob@example.org"}});
    let bob = fixture.call("POST", "/users", Some(bob)).await.expect(201);
    let path = format!("/users/{}", bob["user"]["id"].as_str().unwrap());
    for query in ["dry_run=true", "dry_run", "dry_run=", "dry-run", "dry-run=1", "dryRun=true", "dry%5Frun"] {
        let body = json!({"offboarding": {}});
        fixture.call("POST", &format!("{path}/offboarding?{query}"), Some(body)).await.expect(200);
        assert_eq!(fixture.get(&path).await["user"]["name"], "bob", "{query}");
    }
}

#[tokio::test]
async fn dry_run_field_in_the_body_never_makes_a_change() {
    let fixture = Fixture::new();
    for body in [
        json!({"team": {"name": "web"}, "dry_run": true}),
        json!({"team": {"name": "web"}, "dryRun": "true"}),
        json!({"team": {"name": "web", "dry_run": 1}}),
    ] {
        fixture.call("POST", "/teams", Some(body)).await.expect(200);
    }
    assert_eq!(fixture.get("/teams").await["teams"], json!([]));
    let real = json!({"team": {"name": "dry_run"}, "dry_run": false});
    fixture.call("POST", "/teams", Some(real)).await.expect(201);
}
