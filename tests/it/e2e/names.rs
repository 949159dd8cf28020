//! Names as users type them, in every command that takes one, and the errors when an object is in use.

use pd_kit::rig::Rig;
use serde_json::{Value, json};

use super::fixture::SOON;
use super::resources::{pd, run};

/// Creates an object for which the command line has no command.
fn create(rig: &Rig, collection: &str, one: &str, thing: &Value) -> String {
    let response = rig.rest("POST", collection, Some(&json!({ one: thing })));
    response[one]["id"].as_str().unwrap_or_else(|| panic!("{response}")).to_owned()
}

/// A server with two more users, and a schedule whose name looks like an id.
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
fn a_user_is_me_or_a_beginning_or_an_address_everywhere() {
    let rig = server_with_users();
    let me = pd(&rig, "user show me --jq .name").trim().trim_matches('"').to_owned();
    let said = pd(&rig, "override create PRIMARY --user me --for 5m");
    assert!(said.starts_with(&format!("{me} is on call in PRIMARY")), "{said}");
    assert!(pd(&rig, "override create primary --user ANN.LEE@example.ORG --for 5m").starts_with("Ann Lee "));
    assert!(
        pd(&rig, "override create prim --user 'Ann Lee <ann.lee@example.org>' --for 5m").contains("Ann Lee")
    );
    assert_eq!(pd(&rig, "oncall --user me --schedule primary --columns user").trim(), "");
    pd(&rig, "feed create --user me");
    pd(&rig, "key create mine --user me");
    rig.trigger("x");
    rig.wait_until("the incident is there", SOON, || pd(&rig, "list -q").lines().count() == 1);
    assert!(pd(&rig, "assign x --to 'ann l'").ends_with(" to Ann Lee\n"));
    assert!(pd(&rig, "assign x --to me").contains(&format!(" to {me}\n")));
    pd(&rig, "subscribe x --user me");
    pd(&rig, "responder add x --user bo@");
    // The name is ambiguous: `pd` does not guess.
    let (_, said, code) = run(&rig, "assign x --to an");
    assert!(
        code == 2 && said.contains("is ambiguous (3 matches)") && said.contains("Ann.Lee@Example.org"),
        "{said}"
    );
}

#[test]
fn what_begins_alike_is_not_removed_by_a_part_of_its_name() {
    let rig = server_with_users();
    let service = pd(&rig, "service list --columns name").lines().next().unwrap().to_owned();
    pd(&rig, &format!("heartbeat create backup --service '{service}' --period 1d"));
    pd(&rig, &format!("heartbeat create 'backup of db' --service '{service}' --period 1d"));
    pd(&rig, "heartbeat delete BACKUP");
    let (_, said, code) = run(&rig, "heartbeat delete backup");
    assert!(code == 2 && said.contains("only partially matches `backup of db`"), "{said}");
    pd(&rig, "heartbeat delete 'Backup of DB'");

    pd(&rig, &format!("maintenance create 'new disk' --service '{service}' --for 1h"));
    assert!(pd(&rig, "maintenance end 'New disk'").starts_with("ended "));
    pd(&rig, "rule add 'test machines' --if 'source == \"x\"' --drop");
    let (_, said, code) = run(&rig, "rule remove test");
    assert!(code == 2 && said.contains("only partially matches `test machines`"), "{said}");
    let (_, said, code) = run(&rig, "rule remove tests");
    assert!(code == 5 && said.contains("event rule `tests` not found"), "{said}");
    pd(&rig, "rule remove 'TEST machines'");
}

#[test]
fn an_event_finds_its_service_by_name_although_the_server_is_away() {
    let mut rig = server_with_users();
    let policy = pd(&rig, "policy list --columns name").lines().next().unwrap().to_owned();
    pd(&rig, &format!("service create 'web shop' --policy '{policy}'"));
    pd(&rig, "trigger 'cart is empty' -k cart --service web");
    let (_, said, code) = run(&rig, "trigger 'cart is empty' --service wep");
    assert!(code == 5 && said.contains("service `wep` not found"), "{said}");
    assert!(pd(&rig, "simulate --summary x --service 'WEB shop'").contains("web shop"));
    pd(&rig, "route test x --service web --expect web");
    let (_, said, code) = run(&rig, "route test x --expect web");
    assert!(code == 1 && said.contains("not web"), "{said}");

    rig.keep_address();
    rig.term();
    assert_eq!(run(&rig, "trigger 'pay is slow' -k pay --service web --retry 0s").2, 8);
    rig.up();
    pd(&rig, "spool flush");
    rig.wait_until("both are there", SOON, || pd(&rig, "list --service web -q").lines().count() == 2);
    pd(&rig, "resolve --event pay --service web");
    rig.wait_until("one is over", SOON, || pd(&rig, "list --service web -q").lines().count() == 1);
}

#[test]
fn a_refusal_names_what_stands_in_the_way() {
    let rig = server_with_users();
    let schedule = pd(&rig, "schedule list -q").trim().to_owned();
    let me = pd(&rig, "user show me -q").trim().to_owned();
    let rule = |id: &str, kind: &str| json!({"escalation_delay_in_minutes": 5, "targets": [{"id": id, "type": kind}]});
    let rules = [rule(&me, "user_reference"), rule(&schedule, "schedule_reference")];
    let policy = json!({"type": "escalation_policy", "name": "shop", "escalation_rules": rules});
    create(&rig, "/escalation_policies", "escalation_policy", &policy);
    for line in ["schedule delete primary --confirm PRIMARY", "schedule delete primary --dry-run"] {
        let (_, said, code) = run(&rig, line);
        assert!(
            code == 1 && said.contains("`PRIMARY` is used by escalation policy `shop`, level 2"),
            "{said}"
        );
    }
    pd(&rig, "service create till --policy shop");
    let (_, said, code) = run(&rig, "policy delete shop --confirm shop");
    assert!(code == 1 && said.contains("service `till`"), "{said}");
    pd(&rig, "service delete till --confirm till");
    pd(&rig, "policy delete shop --confirm shop");
    pd(&rig, "schedule delete primary --confirm PRIMARY");
}
