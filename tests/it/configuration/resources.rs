//! Tests commands that refer to services, users, policies, teams, tokens and incidents by name. These tests run
//! against a real server.

use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::command_line::{pd, run};
use crate::support::fixture::SOON;

#[test]
fn service_can_be_created_disabled_enabled_and_deleted() {
    let rig = Rig::start();
    let policy = pd(&rig, "policy list --columns name").lines().next().unwrap().to_owned();
    let key =
        pd(&rig, &format!("service create 'web shop' --policy '{policy}' --urgency low --resolve-after 4h"));
    let key = key.trim();
    assert_eq!(key.len(), 32, "{key}");
    let shown = pd(&rig, "service show 'web s'");
    for part in ["web shop", "active, escalation policy", "incidents auto-resolve after 4h", key] {
        assert!(shown.contains(part), "expected {part} in {shown}");
    }
    assert!(pd(&rig, &format!("trigger 'cart is empty' -k cart --routing-key {key}")).contains("cart"));
    rig.wait_until("the incident is opened", SOON, || pd(&rig, "list --service web -q").lines().count() == 1);

    assert_eq!(pd(&rig, "service disable web --dry-run"), "would disable web shop\n");
    assert!(pd(&rig, "service list shop --columns status").contains("critical"));
    assert_eq!(pd(&rig, "service disable web"), "disabled web shop\n");
    assert_eq!(pd(&rig, "service list shop --columns name,status"), "web shop\tdisabled\n");
    assert_eq!(pd(&rig, "service enable 'WEB SHOP'"), "enabled web shop\n");

    let (_, stderr, code) = run(&rig, "service delete web");
    assert!(code == 2 && stderr.contains("--confirm 'web shop'"), "{code} {stderr}");
    let (_, stderr, code) = run(&rig, "service delete web --confirm web");
    assert!(code == 2 && stderr.contains("does not match the name"), "{code} {stderr}");
    let (out, stderr, _) = run(&rig, "service delete web --dry-run");
    assert_eq!(out, "would delete service web shop\n");
    assert!(stderr.starts_with("deleting web shop will resolve 1 open incident: #"), "{stderr}");
    assert!(stderr.ends_with(" cart is empty\n"), "{stderr}");
    assert_eq!(pd(&rig, "service delete web --confirm 'web shop'"), "deleted service web shop\n");
    let (_, stderr, code) = run(&rig, "service show web");
    assert!(
        code == 5 && stderr.contains("run `pd service list` to see what is available"),
        "{code} {stderr}"
    );
}

#[test]
fn show_command_prints_user_team_and_policy_details() {
    let rig = Rig::start();
    let bob = json!({"user": {"name": "bob", "email": "bob@example.org", "time_zone": "UTC"}});
    let bob = rig.rest("POST", "/users", Some(&bob))["user"]["id"].as_str().unwrap().to_owned();
    let team = rig.rest("POST", "/teams", Some(&json!({"team": {"name": "platform"}})))["team"]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    rig.request("PUT", &format!("/teams/{team}/users/{bob}"), Some(br#"{"role":"manager"}"#)).unwrap();
    assert!(pd(&rig, "user list bob -o wide").starts_with("bob\tbob@example.org\t"));
    let shown = pd(&rig, "user show bob@");
    for part in [
        "bob <bob@example.org>",
        "time zone UTC",
        "email bob@example.org",
        "high urgency, immediately: email",
    ] {
        assert!(shown.contains(part), "expected {part} in {shown}");
    }
    assert!(pd(&rig, "team show plat").contains("bob, manager"));
    let id = pd(&rig, "policy list -q").lines().next().unwrap().to_owned();
    assert!(pd(&rig, &format!("policy show {id}")).contains("level 1"));
    // The community PagerDuty CLI's commands and options also work.
    assert_eq!(pd(&rig, "user list -e bob -p").trim(), bob);
    assert_eq!(pd(&rig, "ep list -p").trim(), id);
    assert_eq!(pd(&rig, "team list -p").trim(), team);
    let json: Value = serde_json::from_str(&pd(&rig, "rest get -e /users/me")).unwrap();
    assert!(json["user"]["id"].is_string());
}

#[test]
fn read_only_token_allows_only_reads_until_it_is_deleted() {
    let rig = Rig::start();
    let token = pd(&rig, "key create dashboard --read -q");
    let token = token.trim();
    assert_eq!(token.len(), 20, "{token}");
    let run_with_token = |args: &[&str]| {
        let mut command = rig.command();
        command.env("PD_URL", rig.url()).env("PD_TOKEN", token).args(args);
        command.stdin(std::process::Stdio::null()).output().unwrap().status.code()
    };
    assert_eq!(run_with_token(&["list"]), Some(0));
    assert_eq!(
        run_with_token(&["key", "create", "other"]),
        Some(4),
        "a read-only token should not be able to create keys"
    );
    assert!(pd(&rig, "key list --columns label,scope --filter label=dash").contains("dashboard\tread"));
    let (_, stderr, code) = run(&rig, "key delete dash");
    assert!(code == 2 && stderr.contains("--confirm dashboard"), "{code} {stderr}");
    assert_eq!(pd(&rig, "key delete dash --confirm dashboard"), "deleted API token dashboard\n");
    assert_eq!(run_with_token(&["list"]), Some(4));
}

#[test]
fn ack_with_me_flag_acknowledges_all_assigned_incidents() {
    let rig = Rig::start();
    rig.trigger("one");
    rig.trigger("two");
    rig.wait_until("both incidents are assigned to the current user", SOON, || {
        pd(&rig, "list --me -q").lines().count() == 2
    });
    assert_eq!(pd(&rig, "incident ack -m"), "acknowledged 2 incidents\n");
    assert_eq!(pd(&rig, "incident list -m -s triggered -p"), "");
    assert_eq!(pd(&rig, "list --me --sort -number --columns status"), "acknowledged\nacknowledged\n");
    let id = pd(&rig, "list -q").lines().next().unwrap().to_owned();
    assert_eq!(
        pd(&rig, &format!("show {} -q", &id[..13])).trim(),
        id,
        "an ID prefix should identify the incident"
    );
    assert!(pd(&rig, "open one --print").starts_with("http"));
    let (_, stderr, code) = run(&rig, "override delete nowhere NOPE");
    assert!(code == 5 && stderr.contains("`pd schedule list`"), "{code} {stderr}");
}

#[test]
fn undo_without_previous_action_shows_hint() {
    let rig = Rig::start();
    let (_, stderr, code) = run(&rig, "undo --show");
    assert!(code == 5 && stderr.contains("there is nothing to undo"), "{code} {stderr}");
    assert!(stderr.contains("hint: you can undo an action for 10 minutes"), "{stderr}");
}
