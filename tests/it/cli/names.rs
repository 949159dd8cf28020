//! Tests how commands resolve names, and the errors they report when an object is still in use.

use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::command_line::{pd, run};
use crate::support::fixture::SOON;

/// Creates an object through the REST API and returns its ID. Used for objects that the CLI cannot create.
fn create(rig: &Rig, collection: &str, key: &str, object: &Value) -> String {
    let response = rig.rest("POST", collection, Some(&json!({ key: object })));
    response[key]["id"].as_str().unwrap_or_else(|| panic!("{response}")).to_owned()
}

/// Starts a server with two extra users, and a schedule whose name looks like an ID.
fn server_with_users() -> Rig {
    let rig = Rig::start();
    for (name, email) in [("Ann Lee", "Ann.Lee@Example.org"), ("Anna Bo", "bo@example.org")] {
        create(&rig, "/users", "user", &json!({"name": name, "email": email, "time_zone": "UTC"}));
    }
    let ann = pd(&rig, "user list ann.lee -q").trim().to_owned();
    let layer = json!({"start": "2026-01-05T09:00:00Z", "rotation_virtual_start": "2026-01-05T09:00:00Z",
        "rotation_turn_length_seconds": 86400, "users": [{"user": {"id": ann, "type": "user_reference"}}]});
    create(
        &rig,
        "/schedules",
        "schedule",
        &json!({"name": "PRIMARY", "time_zone": "UTC", "schedule_layers": [layer]}),
    );
    rig
}

#[test]
fn user_can_be_specified_as_me_or_by_prefix_or_email() {
    let rig = server_with_users();
    let me = pd(&rig, "user show me --jq .name").trim().trim_matches('"').to_owned();
    let stdout = pd(&rig, "override create PRIMARY --user me --for 5m");
    assert!(stdout.starts_with(&format!("{me} is on call in PRIMARY")), "{stdout}");
    assert!(pd(&rig, "override create primary --user ANN.LEE@example.ORG --for 5m").starts_with("Ann Lee "));
    assert!(
        pd(&rig, "override create prim --user 'Ann Lee <ann.lee@example.org>' --for 5m").contains("Ann Lee")
    );
    assert_eq!(pd(&rig, "oncall --user me --schedule primary --columns user").trim(), "");
    pd(&rig, "feed create --user me");
    pd(&rig, "key create mine --user me");
    rig.trigger("x");
    rig.wait_until("the incident is opened", SOON, || pd(&rig, "list -q").lines().count() == 1);
    assert!(pd(&rig, "assign x --to 'ann l'").ends_with(" to Ann Lee\n"));
    assert!(pd(&rig, "assign x --to me").contains(&format!(" to {me}\n")));
    pd(&rig, "subscribe x --user me");
    pd(&rig, "responder add x --user bo@");
    // `pd` does not guess when a name is ambiguous.
    let (_, stderr, code) = run(&rig, "assign x --to an");
    assert!(
        code == 2 && stderr.contains("is ambiguous (3 matches)") && stderr.contains("Ann.Lee@Example.org"),
        "{stderr}"
    );
}

#[test]
fn deletion_requires_the_full_name() {
    let rig = server_with_users();
    let service = pd(&rig, "service list --columns name").lines().next().unwrap().to_owned();
    pd(&rig, &format!("heartbeat create backup --service '{service}' --period 1d"));
    pd(&rig, &format!("heartbeat create 'backup of db' --service '{service}' --period 1d"));
    pd(&rig, "heartbeat delete BACKUP");
    let (_, stderr, code) = run(&rig, "heartbeat delete backup");
    assert!(code == 2 && stderr.contains("only partially matches `backup of db`"), "{stderr}");
    pd(&rig, "heartbeat delete 'Backup of DB'");

    pd(&rig, &format!("maintenance create 'new disk' --service '{service}' --for 1h"));
    assert!(pd(&rig, "maintenance end 'New disk'").starts_with("ended "));
    pd(&rig, "rule add 'test machines' --if 'source == \"x\"' --drop");
    let (_, stderr, code) = run(&rig, "rule remove test");
    assert!(code == 2 && stderr.contains("only partially matches `test machines`"), "{stderr}");
    let (_, stderr, code) = run(&rig, "rule remove tests");
    assert!(code == 5 && stderr.contains("event rule `tests` not found"), "{stderr}");
    pd(&rig, "rule remove 'TEST machines'");
}

#[test]
fn service_can_be_specified_by_name_even_while_server_is_down() {
    let mut rig = server_with_users();
    let policy = pd(&rig, "policy list --columns name").lines().next().unwrap().to_owned();
    pd(&rig, &format!("service create 'web shop' --policy '{policy}'"));
    pd(&rig, "trigger 'cart is empty' -k cart --service web");
    let (_, stderr, code) = run(&rig, "trigger 'cart is empty' --service wep");
    assert!(code == 5 && stderr.contains("service `wep` not found"), "{stderr}");
    assert!(pd(&rig, "simulate --summary x --service 'WEB shop'").contains("web shop"));
    pd(&rig, "route test x --service web --expect web");
    let (_, stderr, code) = run(&rig, "route test x --expect web");
    assert!(code == 1 && stderr.contains("not web"), "{stderr}");

    rig.keep_address();
    rig.term();
    assert_eq!(run(&rig, "trigger 'pay is slow' -k pay --service web --retry 0s").2, 8);
    rig.up();
    pd(&rig, "spool flush");
    rig.wait_until("both incidents are open", SOON, || {
        pd(&rig, "list --service web -q").lines().count() == 2
    });
    pd(&rig, "resolve --event pay --service web");
    rig.wait_until("one incident is resolved", SOON, || {
        pd(&rig, "list --service web -q").lines().count() == 1
    });
}

#[test]
fn error_for_deleting_referenced_object_names_its_dependents() {
    let rig = server_with_users();
    let schedule = pd(&rig, "schedule list -q").trim().to_owned();
    let me = pd(&rig, "user show me -q").trim().to_owned();
    let rule = |id: &str, kind: &str| json!({"escalation_delay_in_minutes": 5, "targets": [{"id": id, "type": kind}]});
    let rules = [rule(&me, "user_reference"), rule(&schedule, "schedule_reference")];
    let policy = json!({"type": "escalation_policy", "name": "shop", "escalation_rules": rules});
    create(&rig, "/escalation_policies", "escalation_policy", &policy);
    for line in ["schedule delete primary --confirm PRIMARY", "schedule delete primary --dry-run"] {
        let (_, stderr, code) = run(&rig, line);
        assert!(
            code == 1 && stderr.contains("`PRIMARY` is used by escalation policy `shop`, level 2"),
            "{stderr}"
        );
    }
    pd(&rig, "service create till --policy shop");
    let (_, stderr, code) = run(&rig, "policy delete shop --confirm shop");
    assert!(code == 1 && stderr.contains("service `till`"), "{stderr}");
    pd(&rig, "service delete till --confirm till");
    pd(&rig, "policy delete shop --confirm shop");
    pd(&rig, "schedule delete primary --confirm PRIMARY");
}
