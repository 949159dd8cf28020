//! Tests vendors, business services, dependencies, tags, parent teams and conference bridges in the REST API.

use serde_json::{Value, json};

use super::fixture::Fixture;

async fn create(fixture: &Fixture, path: &str, kind: &str, fields: Value) -> Value {
    let response = fixture.call("POST", path, Some(json!({ kind: fields }))).await;
    assert!(response.status.is_success(), "{}", response.text);
    response.json()[kind].take()
}

async fn assert_rejected(fixture: &Fixture, method: &str, path: &str, body: Option<Value>, reason: &str) {
    let (_, error) = fixture.call(method, path, body).await.error(400);
    assert!(error.contains(reason), "{error}");
}

fn id(object: &Value) -> &str {
    object["id"].as_str().unwrap()
}

#[tokio::test]
async fn integration_type_is_inferred_from_vendor() {
    let fixture = Fixture::new();
    let path = format!("/services/{}/integrations", fixture.first_id("services").await);
    for (vendor, requested_type, name, expected) in [
        ("PZQ6AUS", json!("service_integration"), json!("Amazon CloudWatch"), "aws_cloudwatch"),
        ("PAM4FGS", Value::Null, json!("Datadog"), "datadog"),
        ("PRO19CT", Value::Null, json!("Backstage"), "events_api_v2"),
        ("PKAPG94", json!("events_api_v2_inbound_integration"), json!("Sentry"), "events_api_v2"),
        ("P8JX75F", json!("service_integration"), Value::Null, "events_api_v2"),
    ] {
        let fields = json!({"name": "alerts", "type": requested_type, "vendor": {"id": vendor}});
        let created = create(&fixture, &path, "integration", fields).await;
        assert_eq!(created["type"], format!("{expected}_inbound_integration"));
        assert_eq!((id(&created["vendor"]), &created["vendor"]["summary"]), (vendor, &name));
    }
}

#[tokio::test]
async fn dependency_is_listed_on_both_services_until_either_is_deleted() {
    let fixture = Fixture::new();
    let service = fixture.first_id("services").await;
    let mut business = Vec::new();
    for name in ["Checkout", "Shop"] {
        let created =
            create(&fixture, "/business_services", "business_service", json!({"name": name, "team": {}}))
                .await;
        assert_eq!((&created["team"], &created["html_url"]), (&Value::Null, &Value::Null));
        business.push(id(&created).to_owned());
    }
    let body = |dependent: &str, supporting: &str| {
        let relationship =
            json!({"dependent_service": {"id": dependent}, "supporting_service": {"id": supporting}});
        Some(json!({"relationships": [relationship]}))
    };
    let add = "/service_dependencies/associate";
    let remove = "/service_dependencies/disassociate";
    let list = async |path: String| {
        fixture.get(&format!("/service_dependencies/{path}")).await["relationships"].take()
    };
    let checkout = || list(format!("business_services/{}", business[0]));

    let first =
        fixture.call("POST", add, body(&business[0], &service)).await.expect(200)["relationships"].take();
    assert_eq!(first[0]["supporting_service"]["type"], "technical_service_reference");
    assert_eq!(first[0]["dependent_service"]["type"], "business_service_reference");
    fixture.call("POST", add, body(&business[0], &service)).await.expect(200);
    assert_eq!(list(format!("technical_services/{service}")).await, first);
    assert_rejected(&fixture, "POST", add, body(&service, &service), "cannot depend on itself").await;
    assert_rejected(&fixture, "POST", add, body(&service, "P000000"), "service P000000 not found").await;

    fixture.call("POST", add, body(&business[1], &business[0])).await.expect(200);
    assert_eq!(checkout().await.as_array().unwrap().len(), 2);
    fixture.call("POST", remove, body(&business[1], &business[0])).await.expect(200);
    fixture.call("POST", add, body(&service, &business[1])).await.expect(200);
    fixture.call("DELETE", &format!("/business_services/{}", business[1]), None).await.expect(204);
    assert_eq!(list(format!("technical_services/{service}")).await, first);
    fixture.call("DELETE", &format!("/services/{service}"), None).await.expect(204);
    assert_eq!(checkout().await, json!([]));

    let audit = fixture.get("/audit/records?root_resource_types[]=business_services").await;
    assert_eq!(audit["records"][0]["details"]["fields"][0]["name"], "depends_on");
}

#[tokio::test]
async fn partial_business_service_update_keeps_omitted_fields() {
    let fixture = Fixture::new();
    let team = create(&fixture, "/teams", "team", json!({"name": "web"})).await;
    let fields = json!({"name": "Checkout", "point_of_contact": "Ann", "team": {"id": team["id"]}});
    let created = create(&fixture, "/business_services", "business_service", fields).await;
    let path = format!("/business_services/{}", id(&created));
    assert_rejected(
        &fixture,
        "DELETE",
        &format!("/teams/{}", id(&team)),
        None,
        "business service `Checkout`",
    )
    .await;
    for (fields, contact) in [
        (json!({"name": "Pay"}), json!("Ann")),
        (json!({"name": "Pay", "self": created["self"]}), Value::Null),
    ] {
        let updated = fixture.call("PUT", &path, Some(json!({"business_service": fields}))).await.expect(200);
        assert_eq!(updated["business_service"]["point_of_contact"], contact);
    }
}

#[tokio::test]
async fn tags_can_be_assigned_by_id_or_label() {
    let fixture = Fixture::new();
    let tag = create(&fixture, "/tags", "tag", json!({"label": "prod"})).await;
    assert_rejected(&fixture, "POST", "/tags", Some(json!({"tag": {"label": "PROD"}})), "already exists")
        .await;
    let team = format!("/teams/{}", id(&create(&fixture, "/teams", "team", json!({"name": "web"})).await));
    let user = format!("/users/{}", fixture.first_id("users").await);
    let count = async |path: String, key: &str| fixture.get(&path).await[key].as_array().unwrap().len();
    for entity in [&team, &user] {
        let add =
            json!({"add": [{"type": "tag_reference", "id": tag["id"]}, {"type": "tag", "label": "eu"}]});
        fixture.call("POST", &format!("{entity}/change_tags"), Some(add)).await.expect(200);
        assert_eq!(count(format!("{entity}/tags"), "tags").await, 2);
    }
    assert_eq!(count(format!("/tags/{}/teams", id(&tag)), "teams").await, 1);
    fixture.call("DELETE", &team, None).await.expect(204);
    assert_eq!(count(format!("/tags/{}/teams", id(&tag)), "teams").await, 0);
    let remove = json!({"remove": [{"id": tag["id"]}]});
    let remaining = fixture.call("POST", &format!("{user}/change_tags"), Some(remove)).await.expect(200);
    assert_eq!(remaining["tags"], fixture.get("/tags?query=eu").await["tags"]);
    assert_eq!(count("/tags".to_owned(), "tags").await, 2);
}

#[tokio::test]
async fn invalid_team_hierarchies_and_private_teams_are_rejected() {
    let fixture = Fixture::new();
    let private = json!({"team": {"name": "secret", "default_role": "none"}});
    assert_rejected(&fixture, "POST", "/teams", Some(private), "team.default_role: `none` is not supported")
        .await;
    let parent = create(&fixture, "/teams", "team", json!({"name": "all"})).await;
    let child =
        create(&fixture, "/teams", "team", json!({"name": "web", "parent": {"id": parent["id"]}})).await;
    assert_eq!(child["parent"]["summary"], "all");
    let [parent_path, child_path] = [&parent, &child].map(|team| format!("/teams/{}", id(team)));
    for team in [&parent, &child] {
        let cycle = json!({"team": {"parent": {"id": team["id"]}}});
        assert_rejected(&fixture, "PUT", &parent_path, Some(cycle), "cannot be a subteam of itself").await;
    }
    assert_rejected(&fixture, "DELETE", &parent_path, None, "has the subteam `web`").await;
    for (fields, is_kept) in
        [(json!({"name": "www"}), true), (json!({"id": child["id"], "name": "www"}), false)]
    {
        let updated = fixture.call("PUT", &child_path, Some(json!({"team": fields}))).await.expect(200);
        assert_eq!(updated["team"]["parent"].is_object(), is_kept);
    }
    fixture.call("DELETE", &parent_path, None).await.expect(204);
}

#[tokio::test]
async fn conference_bridge_is_kept_after_archiving() {
    let fixture = Fixture::new();
    let bridge = json!({"conference_number": "+1 415-555-1212,,,,1234#", "conference_url": null});
    let service = json!({"id": fixture.first_id("services").await});
    let fields = json!({"title": "down", "service": service, "conference_bridge": bridge});
    let created = create(&fixture, "/incidents", "incident", fields).await;
    assert_eq!(created["conference_bridge"], bridge);
    let path = format!("/incidents/{}", id(&created));
    let cleared = fixture.call("PUT", &path, Some(json!({"incident": {"conference_bridge": null}}))).await;
    assert_eq!(cleared.expect(200)["incident"]["conference_bridge"], Value::Null);

    let bridge = json!({"conference_number": null, "conference_url": "https://meet.example.org/1"});
    let bulk = json!({"incidents": [{"id": created["id"], "conference_bridge": bridge}]});
    fixture.call("PUT", "/incidents", Some(bulk)).await.expect(200);
    fixture.call("PUT", &path, Some(json!({"incident": {"status": "resolved"}}))).await.expect(200);
    fixture.archive_incident(1).await;
    assert_eq!(fixture.get(&path).await["incident"]["conference_bridge"], bridge);
}

#[tokio::test]
async fn adding_login_email_as_contact_method_reuses_the_default_one() {
    let fixture = Fixture::new();
    let user = create(&fixture, "/users", "user", json!({"name": "Ann", "email": "ann@example.org"})).await;
    let path = format!("/users/{}/contact_methods", id(&user));
    let fields = json!({"type": "email_contact_method", "label": "Work", "address": "ann@example.org"});
    let adopted = create(&fixture, &path, "contact_method", fields.clone()).await;
    assert_eq!((id(&adopted), &adopted["label"]), (id(&user["contact_methods"][0]), &json!("Work")));
    assert_eq!(fixture.get(&path).await["contact_methods"].as_array().unwrap().len(), 1);
    assert_rejected(&fixture, "POST", &path, Some(json!({"contact_method": fields})), "must be unique").await;
}

#[tokio::test]
async fn schedule_preserves_team_order() {
    let fixture = Fixture::new();
    let mut teams = Vec::new();
    for name in ["web", "db"] {
        teams.push(create(&fixture, "/teams", "team", json!({"name": name})).await);
    }
    for name in ["forward", "backward"] {
        let fields = json!({"name": name, "time_zone": "UTC", "schedule_layers": [], "teams": teams});
        let path = format!("/schedules/{}", id(&create(&fixture, "/schedules", "schedule", fields).await));
        fixture.call("POST", "/configuration", Some(fixture.get("/configuration").await)).await.expect(200);
        assert_eq!(fixture.get(&path).await["schedule"]["teams"][0]["id"], teams[0]["id"], "{name}");
        teams.reverse();
    }
}
