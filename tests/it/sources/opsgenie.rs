//! Tests of the Opsgenie-compatible Alert and Heartbeat APIs.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::rig::Rig;
use pd_kit::rig::http::{Connection, Response};
use serde_json::{Value, json};

use super::{add_team, expect_incidents, expect_ingest_records, expect_output, post};

const KEY: &str = "0a1b2c3d-0000-4000-8000-00000000cafe";

struct Client<'a>(&'a Rig, &'a str);

impl Client<'_> {
    /// Sends a request. `request` is the method and the path, separated by a space.
    fn send(&self, request: &str, body: &Value) -> Response {
        let (method, path) = request.split_once(' ').unwrap();
        let header = format!("authorization: GenieKey {}\r\n", self.1);
        let body = (!body.is_null()).then(|| body.to_string().into_bytes());
        Connection::open(&self.0.context().address)
            .unwrap()
            .request_with(method, path, &header, body.as_deref())
            .unwrap()
    }

    fn get(&self, path: &str) -> Value {
        let response = self.send(&format!("GET /v2/{path}"), &Value::Null);
        assert_eq!(response.status, 200, "{path}: {response}");
        response.json()["data"].take()
    }

    /// Sends a request and immediately fetches its result, without polling.
    fn result(&self, method: &str, path: &str, body: Value) -> Value {
        let response = self.send(&format!("{method} /v2/alerts/{path}"), &body);
        assert_eq!(response.status, 202, "{path}: {response}");
        self.get(&format!("alerts/requests/{}", response.json()["requestId"].as_str().unwrap()))
    }

    /// Sends a request, asserts that it succeeded, and returns the alert's ID.
    fn succeed(&self, method: &str, path: &str, body: Value) -> String {
        let result = self.result(method, path, body);
        assert_eq!(result["success"], true, "{path}: {result}");
        result["alertId"].as_str().unwrap().to_owned()
    }
}

fn start() -> Rig {
    let rig = Rig::start();
    rig.add_integration(&["opsgenie", "--key", KEY]);
    rig
}

#[test]
fn request_id_from_create_response_can_be_used_as_alert_id() {
    let rig = start();
    let client = Client(&rig, KEY);
    for alert in [json!({"message": "disk"}), json!({"message": "fan", "alias": "fan"})] {
        let created = client.send("POST /v2/alerts", &alert).json();
        let id = created["requestId"].as_str().unwrap();
        client.succeed("POST", &format!("{id}/close?identifierType=id"), json!({"note": "over"}));
    }
    client.send("POST /v2/alerts", &json!({"message": "disk"}));
    assert_eq!(client.result("POST", &format!("{KEY}/close?identifierType=id"), json!({}))["success"], false);
    expect_incidents(&rig, &["resolved disk", "resolved fan", "triggered disk"]);
}

#[test]
fn alert_can_be_created_updated_read_and_closed() {
    let rig = start();
    let client = Client(&rig, KEY);
    let alert = json!({
        "message": "disk", "alias": "db 1/größe", "priority": "P2", "tags": ["", "a"], "details": {"free": 2, "tags": "own"},
        "responders": [{"type": "team", "name": ""}], "note": "first", "user": "",
    });
    let id = client.succeed("POST", "", alert.clone());
    assert_eq!(client.succeed("POST", "", alert), id);
    let until = SystemClock::new().now().plus(Duration::from_secs(3600)).to_iso_millis();
    for (method, action, body, field, expected) in [
        ("POST", "acknowledge", Value::Null, "acknowledged", json!(true)),
        ("POST", "unacknowledge", json!({}), "acknowledged", json!(false)),
        ("POST", "snooze", json!({"endTime": until}), "snoozedUntil", json!(until)),
        ("POST", "notes", json!({"note": "second", "user": "cron"}), "priority", json!("P2")),
        ("PUT", "priority", json!({"priority": "P1"}), "priority", json!("P1")),
        ("PUT", "message", json!({"message": "disk full"}), "message", json!("disk full")),
        ("PUT", "description", json!({"description": "very"}), "description", json!("very")),
        ("POST", "tags", json!({"tags": ["b"]}), "tags", json!(["a", "b"])),
        ("DELETE", "tags", Value::Null, "tags", json!(["b"])),
        (
            "POST",
            "details",
            json!({"details": {"x": "y"}}),
            "details",
            json!({"free": "2", "tags": "own", "x": "y"}),
        ),
        ("DELETE", "details", Value::Null, "details", json!({"x": "y"})),
        ("POST", "actions/restart", Value::Null, "count", json!(2)),
    ] {
        client.succeed(
            method,
            &format!("db%201%2Fgr%C3%B6%C3%9Fe/{action}/?identifierType=alias&tags=a&keys=free,tags"),
            body,
        );
        assert_eq!(client.get(&format!("alerts/{id}"))[field], expected, "{method} {action}");
    }
    let notes = client.get("alerts/1/notes?identifierType=tiny&order=asc");
    assert_eq!(
        notes.as_array().unwrap().iter().map(|note| &note["note"]).collect::<Vec<_>>(),
        ["first", "cron: second", "Action: restart"]
    );
    client.succeed("POST", "", json!({"message": "other", "priority": "urgent"}));
    assert_eq!(client.get("alerts?query=status:open+AND+tag:b")[0]["id"], id);
    assert_eq!(client.get("alerts/count?query=priority:P3")["count"], 1);
    let page = client.send("GET /jsm/ops/integration/v2/alerts?limit=1", &Value::Null).json();
    assert!(page["paging"]["next"].as_str().unwrap().ends_with("offset=1"), "{page}");
    client.succeed("POST", &format!("{id}/close"), json!({}));
    // The ID of a closed alert does not refer to a later alert with the same alias.
    client.succeed("POST", "", json!({"message": "again", "alias": "db 1/größe"}));
    assert_eq!(client.result("POST", &format!("{id}/close"), json!({}))["success"], false);
    expect_incidents(&rig, &["resolved disk full", "triggered other", "triggered again"]);
}

#[test]
fn aliases_are_shared_only_among_opsgenie_integrations() {
    let mut rig = start();
    rig.ok(&["service", "create", "shop", "--policy", "default"]);
    let other = rig.ok(&["integration", "add", "shop", "opsgenie", "--jq", ".integration_key"]);
    rig.trigger("a");
    let id = Client(&rig, KEY).succeed("POST", "", json!({"message": "one", "alias": "a"}));
    rig.restart();
    let other = Client(&rig, other.trim());
    assert_eq!(other.succeed("POST", "", json!({"message": "two", "alias": "a"})), id);
    other.succeed("POST", "a/close?identifierType=alias", Value::Null);
    for path in ["a/close?identifierType=alias", "1/close?identifierType=tiny"] {
        assert_eq!(other.result("POST", path, Value::Null)["success"], false);
    }
    assert_eq!(other.send("GET /v2/alerts/1?identifierType=tiny", &Value::Null).status, 404);
    assert_eq!(
        other.send("GET /v2/alerts/requests/1", &Value::Null).header("x-opsgenie-errortype"),
        "RequestNotProcessed"
    );
    for (key, status) in [("wrong", 401), (&rig.context().routing_key, 403)] {
        let response = Client(&rig, key).send("GET /v2/alerts", &Value::Null);
        assert!(response.status == status && response.json()["requestId"].is_string(), "{response}");
    }
    expect_incidents(&rig, &["triggered disk of a is full", "resolved one"]);
}

#[test]
fn alert_responders_determine_who_is_paged() {
    let relay = pd_kit::mocks::smtp::Server::start();
    let rig = Rig::start_with(&relay.config());
    rig.add_integration(&["opsgenie", "--key", KEY]);
    add_team(&rig);
    let client = Client(&rig, KEY);
    let night = json!({"type": "escalation", "name": "Night"});
    let ann = json!({"type": "user", "username": "ann@example.org"});
    for (n, responders, expected) in [
        (1, json!([night, ann]), ["Level 1 paged bob", "asked ann to help"]),
        (2, json!([ann]), ["Assigned to ann", "Assigned"]),
        (3, json!([{"type": "team", "name": "gone"}]), ["Level 1 paged ann", "team gone"]),
    ] {
        client.succeed("POST", "", json!({"message": "disk", "responders": responders}));
        expect_output(&rig, &format!("log {n}"), &expected);
    }
    client.succeed("POST", "3/escalate?identifierType=tiny", json!({"escalation": night}));
    client.succeed("POST", "3/assign?identifierType=tiny", json!({"owner": ann}));
    expect_output(&rig, "log 3", &["paged bob because integration opsgenie requested it", "Assigned to ann"]);
}

#[test]
fn heartbeats_are_pinged_by_name() {
    let rig = start();
    rig.apply(&json!({"heartbeats": [{"name": "night job", "service": "default", "period": "1h"}]}));
    for name in ["night%20job", "typo"] {
        assert_eq!(post(&rig, &format!("/v2/heartbeats/{name}/ping?apiKey={KEY}"), "", "").status, 202);
    }
    assert!(Client(&rig, KEY).get("heartbeats")["heartbeats"][0]["lastPingTime"].is_string());
    assert_eq!(Client(&rig, KEY).send("DELETE /v2/heartbeats/night%20job", &Value::Null).status, 403);
    expect_ingest_records(&rig, &["ping: typo", "heartbeat not found"]);
}

#[test]
fn api_key_scope_limits_access_to_own_or_team_alerts() {
    let rig = start();
    let keys = ["1", "2", "3"].map(|digit| KEY.replace("cafe", &digit.repeat(4)));
    let [own, team, colleague] = &keys;
    let output = rig.shell(&format!(
        "pd team create web; for name in shop cart; do pd policy create $name ann --team web; pd service create $name --policy $name; done
         echo 'scope = \"own\"' > own.toml; echo 'scope = \"team\"' > team.toml
         pd integration add shop opsgenie --name own --key {own} --settings own.toml
         pd integration add shop opsgenie --name team --key {team} --settings team.toml
         pd integration add cart opsgenie --key {colleague}
         pd heartbeat create backup --service default --period 1h"
    ));
    assert!(output.status.success(), "{output:?}");
    let elsewhere = Client(&rig, KEY).succeed("POST", "", json!({"message": "elsewhere", "alias": "a"}));
    Client(&rig, colleague).succeed("POST", "", json!({"message": "in the team", "alias": "b"}));
    for (key, alerts, heartbeats) in [(KEY, 2, 1), (team, 1, 0), (own, 0, 0)] {
        assert_eq!(Client(&rig, key).get("alerts/count")["count"], alerts, "{key}");
        assert_eq!(Client(&rig, key).get("heartbeats")["heartbeats"].as_array().unwrap().len(), heartbeats);
    }
    for (key, path) in
        [(team, "a/close?identifierType=alias"), (team, &format!("{elsewhere}/close")), (own, "b/close")]
    {
        assert_eq!(Client(&rig, key).result("POST", path, json!({}))["success"], false, "{path}");
    }
    // A new alert must still page even if an alert outside the key's scope already uses its alias.
    Client(&rig, own).succeed("POST", "", json!({"message": "own", "alias": "a"}));
    Client(&rig, team).succeed("POST", "b/close", json!({}));
    Client(&rig, own).succeed("POST", "", json!({"message": "own too", "alias": "c"}));
    Client(&rig, KEY).succeed("POST", "", json!({"message": "unlimited", "alias": "c"}));
    assert_eq!(Client(&rig, own).send("GET /v2/heartbeats/backup/ping", &Value::Null).status, 403);
    let open = ["triggered own", "triggered own too", "triggered unlimited"];
    expect_incidents(&rig, &[&["triggered elsewhere", "resolved in the team"][..], &open].concat());
}
