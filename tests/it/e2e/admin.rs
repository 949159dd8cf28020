//! Administrators: the last one cannot be removed by accident; a lost token is replaced on the server's machine.

use std::time::Duration;

use pd_kit::rig::Rig;
use pd_kit::rig::http::{Connection, Response};
use serde_json::{Value, json};

fn request_as(rig: &Rig, token: &str, method: &str, path: &str, body: Option<&Value>) -> Response {
    let body = body.map(|body| body.to_string().into_bytes());
    Connection::open(&rig.context().address).unwrap().request(method, path, token, body.as_deref()).unwrap()
}

#[test]
fn whoever_lost_all_tokens_gets_one_on_the_machine() {
    let mut rig = Rig::start();
    let data = rig.data().display().to_string();
    let me = rig.rest("GET", "/users/me", None)["user"].clone();
    let (id, name) = (me["id"].as_str().unwrap(), me["name"].as_str().unwrap());
    let path = format!("/users/{id}");
    let observer = json!({"user": {"type": "user", "role": "observer"}});
    let first = rig.list("/tokens", "tokens")[0]["id"].as_str().unwrap().to_owned();

    // Nothing can remove the last administrator.
    let file = format!("[[users]]\nemail = {}\nname = {}\nrole = \"user\"\n", me["email"], me["name"]);
    std::fs::write(rig.home().join("users.toml"), file).unwrap();
    let token = rig.context().token.clone();
    for said in [
        request_as(&rig, &token, "PUT", &path, Some(&observer)).to_string(),
        String::from_utf8(rig.pd(&["key", "delete", &first, "--confirm", "first token"]).stderr).unwrap(),
        String::from_utf8(rig.pd(&["apply", "-f", "users.toml"]).stderr).unwrap(),
    ] {
        let cause = format!("`{name}` is the last owner or admin with a valid token");
        assert!(said.contains(&cause) && said.contains("pd key create"), "{said}");
    }

    // While the server runs.
    let made = rig.ok(&["admin", "token", "-q", "--data", &data]);
    let made = made.trim();
    assert_eq!(request_as(&rig, made, "PUT", "/event_rules", Some(&json!({"event_rules": []}))).status, 200);
    let audited = rig.rest("GET", "/audit/records?root_resource_types[]=tokens", None);
    let record = &audited["records"][0];
    assert_eq!(record["root_resource"]["summary"], "pd admin token", "{audited}");

    // While it is stopped: the token works after the next start, and stays the same after a further one.
    assert_eq!(rig.term(), Some(0));
    let later = rig.pd(&["admin", "token", "--data", &data, "--label", "after a fire"]);
    let said = String::from_utf8(later.stderr).unwrap();
    assert!(later.status.success() && said.contains("no server is running"), "{said}");
    let later = String::from_utf8(later.stdout).unwrap();
    rig.up();
    let works = || request_as(&rig, later.trim(), "GET", "/tokens", None).status == 200;
    rig.wait_until("the token works", Duration::from_secs(20), works);
    assert!(!rig.data().join("asked-tokens").exists());

    // Without an installation there is no token.
    let nowhere = rig.pd(&["admin", "token", "--data", "nowhere"]);
    assert!(String::from_utf8(nowhere.stderr).unwrap().contains("no installation found"));
}
