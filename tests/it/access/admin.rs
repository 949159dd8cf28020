//! Tests that the last administrator cannot be removed by accident, and that a lost token can be replaced on the
//! server's host.

use std::time::Duration;

use pd_kit::rig::Rig;
use pd_kit::rig::http::{Connection, Response};
use serde_json::{Value, json};

fn request_as(rig: &Rig, token: &str, method: &str, path: &str, body: Option<&Value>) -> Response {
    let body = body.map(|body| body.to_string().into_bytes());
    Connection::open(&rig.context().address).unwrap().request(method, path, token, body.as_deref()).unwrap()
}

#[test]
fn admin_token_command_recovers_lost_access() {
    let mut rig = Rig::start();
    let data = rig.data().display().to_string();
    let me = rig.rest("GET", "/users/me", None)["user"].clone();
    let id = me["id"].as_str().unwrap();
    let name = me["name"].as_str().unwrap();
    let path = format!("/users/{id}");
    let observer = json!({"user": {"type": "user", "role": "observer"}});
    let first = rig.list("/tokens", "tokens")[0]["id"].as_str().unwrap().to_owned();

    // Every attempt to remove the last administrator is rejected.
    let file = format!("[[users]]\nemail = {}\nname = {}\nrole = \"user\"\n", me["email"], me["name"]);
    std::fs::write(rig.home().join("users.toml"), file).unwrap();
    let token = rig.context().token.clone();
    for message in [
        request_as(&rig, &token, "PUT", &path, Some(&observer)).to_string(),
        String::from_utf8(rig.pd(&["key", "delete", &first, "--confirm", "first token"]).stderr).unwrap(),
        String::from_utf8(rig.pd(&["apply", "-f", "users.toml"]).stderr).unwrap(),
    ] {
        let cause = format!("`{name}` is the last owner or admin with a valid token");
        assert!(message.contains(&cause) && message.contains("pd key create"), "{message}");
    }

    // Create a token while the server is running.
    let new_token = rig.ok(&["admin", "token", "-q", "--data", &data]);
    let new_token = new_token.trim();
    assert_eq!(
        request_as(&rig, new_token, "PUT", "/event_rules", Some(&json!({"event_rules": []}))).status,
        200
    );
    let audited = rig.rest("GET", "/audit/records?root_resource_types[]=tokens", None);
    let record = &audited["records"][0];
    assert_eq!(record["root_resource"]["summary"], "pd admin token", "{audited}");

    // A token that is created while the server is stopped takes effect at the next start. The server then deletes
    // the request, so later starts do not apply it again.
    assert_eq!(rig.term(), Some(0));
    let later = rig.pd(&["admin", "token", "--data", &data, "--label", "after a fire"]);
    let message = String::from_utf8(later.stderr).unwrap();
    assert!(later.status.success() && message.contains("no server is running"), "{message}");
    let later = String::from_utf8(later.stdout).unwrap();
    rig.up();
    let works = || request_as(&rig, later.trim(), "GET", "/tokens", None).status == 200;
    rig.wait_until("the token works", Duration::from_secs(20), works);
    assert!(!rig.data().join("asked-tokens").exists());

    // No token is created if the data directory has no installation.
    let nowhere = rig.pd(&["admin", "token", "--data", "nowhere"]);
    assert!(String::from_utf8(nowhere.stderr).unwrap().contains("no installation found"));
}
