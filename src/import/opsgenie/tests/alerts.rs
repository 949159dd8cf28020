//! Tests which users are paged for an alert after an import. The expected results are model-labelled, based on
//! Opsgenie's documentation.

use std::time::Duration;

use serde_json::{Value, json};

use super::account::{NOW, account, reference, with};
use super::{import, now};
use crate::routing::misrouted;

fn to(responders: &[Value], extra: Value) -> Value {
    with(json!({"responders": responders}), extra)
}

fn team(name: &str) -> Value {
    json!({"type": "team", "name": name})
}

#[test]
fn same_users_are_paged_as_in_opsgenie() {
    let imported = import(account());
    let plain = || json!({});
    let p1 = || json!({"priority": "P1"});
    let cases = [
        // The first matching routing rule applies.
        ("core", p1(), "ann"),
        ("core", json!({"priority": "P1", "tags": ["page"]}), "ann"),
        ("core", json!({"tags": ["a", "PAGE"]}), "bob"),
        ("core", json!({"tags": ["pager"]}), "nobody"),
        ("core", plain(), "nobody"),
        ("shop", json!({"priority": "P2", "details": {"env": "PROD"}}), "cy"),
        ("shop", json!({"details": {"env": "prod"}}), "bob"),
        ("shop", json!({"priority": "P1", "details": {"env": 7}}), "bob"),
        ("shop", json!({"entity": "DB-1"}), "dan"),
        ("shop", json!({"source": "web.lab"}), "dan"),
        ("shop", json!({"details": {"customer": "x"}}), "eve"),
        ("shop", json!({"priority": "P5", "description": "why"}), "fay"),
        ("shop", json!({"priority": "P5"}), "bob"),
        ("shop", json!({"alias": "quiet"}), "nobody"),
        ("shop", json!({"message": "Bare"}), "gil"),
        ("shop", json!({"message": "bare", "tags": ["a"]}), "bob"),
        // Integration actions and settings apply before routing rules.
        ("sets-p1", json!({"priority": "P5"}), "ann"),
        ("sorting", json!({"message": "Fire in the hall"}), "ann"),
        ("sorting", json!({"message": "fire", "priority": "P1"}), "ann"),
        ("sorting", p1(), "nobody"),
        ("sorting", json!({"entity": "shop"}), "bob"),
        ("sorting", json!({"entity": "shop", "priority": "P1"}), "nobody"),
        ("basic-tag", plain(), "bob"),
        ("no-tags", json!({"tags": ["page"]}), "nobody"),
        ("prod", p1(), "cy"),
        ("no-details", json!({"details": {"customer": "x"}}), "bob"),
        ("muted", json!({"entity": "db-1"}), "nobody"),
        ("ignoring", json!({"message": "a DEBUG line", "entity": "db-1"}), "nobody"),
        ("ignoring", json!({"entity": "db-1"}), "dan"),
        // Alert policies also apply before routing rules: global policies first, then the team's. In each list,
        // processing stops at the first matching policy, unless that policy is set to continue.
        ("core", json!({"message": "Outage"}), "ann"),
        ("core", json!({"tags": ["breach"]}), "ann"),
        ("no-tags", json!({"tags": ["breach"]}), "nobody"),
        ("sorting", json!({"message": "outage", "priority": "P1"}), "ann"),
        ("shop", json!({"message": "outage", "details": {"env": "prod"}}), "bob"),
        ("chain", json!({"source": "cron"}), "bob"),
        ("chain", json!({"priority": "P2"}), "ann"),
        ("chain", json!({"tags": ["breach", "job"]}), "bob"),
        ("chain", plain(), "cy"),
        // At most one notification policy applies.
        ("calm", p1(), "in 10m"),
        ("calm", json!({"tags": ["breach", "test"]}), "in 10m"),
        ("calm", json!({"tags": ["test"], "entity": "db"}), "nobody"),
        ("calm", plain(), "cy closes 15m"),
        ("calm", json!({"entity": "db"}), "dan closes 15m"),
        // If an alert is sent with a team's key, that team is the only responder.
        ("core", to(&[team("shop")], p1()), "ann"),
        ("core", to(&[reference("user", "eve")], plain()), "nobody"),
        ("fixed", to(&[team("shop")], plain()), "gil"),
        // If an alert is sent with a global key, the team that it names handles it with its own routing rules and
        // policies.
        ("global", to(&[team("Core")], p1()), "ann"),
        ("global", to(&[reference("team", "core")], json!({"message": "outage"})), "ann"),
        ("global", to(&[reference("team", "core")], plain()), "nobody"),
        ("global", json!({"teams": [{"name": "shop"}], "entity": "db-2"}), "dan"),
        ("global", to(&[team("calm")], json!({"tags": ["test"]})), "nobody"),
        ("global", to(&[team("calm")], plain()), "cy closes 15m"),
        ("global", to(&[reference("escalation", "dan")], plain()), "dan"),
        ("global", to(&[reference("user", "eve")], plain()), "eve"),
        // If an alert names several teams, each team's routing rules apply, but their policies do not.
        ("global", to(&[team("core"), team("shop")], p1()), "ann bob"),
        ("global", to(&[team("core"), team("shop")], json!({"message": "outage"})), "bob"),
        ("global", to(&[team("calm"), team("core")], json!({"tags": ["test"]})), "cy"),
        ("global", to(&[team("core"), reference("user", "eve")], plain()), "eve"),
        ("global", to(&[team("core"), reference("user", "eve")], p1()), "ann eve"),
        ("also", plain(), "bob"),
        ("also", to(&[team("core")], p1()), "ann bob"),
        // Cases that depend on how escalations are translated.
        ("holiday", plain(), "ida"),
        ("relay", plain(), "cy"),
        ("relay", json!({"tags": ["it's", "BÜRO 1/Ä"]}), "hal"),
    ];
    let mismatches = cases.into_iter().filter_map(|(integration, body, expected)| {
        let actual = imported.outcome(integration, with(json!({"message": "m"}), body.clone()), now());
        (actual != expected).then(|| format!("{integration} {body}: {actual}, not {expected}"))
    });
    assert_eq!(Vec::from_iter(mismatches), Vec::<String>::new());
    let after_forwarding = now().plus(Duration::from_secs(7 * 86_400));
    assert_eq!(imported.outcome("holiday", json!({"message": "m"}), after_forwarding), "away");
}

#[test]
fn unsupported_rule_is_reported_without_suppressing_alerts() {
    let imported = import(account());
    for (integration, body, in_opsgenie, in_pd, line) in [
        (
            "regex",
            json!({"message": "db-1"}),
            "ann",
            "boss",
            ["regular expressions", "`regex / message matches"],
        ),
        ("regex", json!({"message": "other"}), "nobody", "boss", ["pages immediately", "`regex`"]),
        (
            "office",
            json!({"tags": ["desk"]}),
            "ann",
            "bob",
            ["routes with time restrictions", "`office / tags"],
        ),
        ("office", json!({"message": "m"}), "in 5m", "bob", ["pages immediately", "`office`"]),
        (
            "vague",
            json!({"message": "xx"}),
            "in 1m",
            "eve",
            ["notification policies with regular", "`pattern`"],
        ),
        ("vague", json!({"message": "m"}), "nobody", "eve", ["pages immediately", "`rest`"]),
        ("template", json!({"message": "P1 down"}), "ann", "boss", ["templated priorities", "`template`"]),
        (
            "novel",
            json!({"tags": ["x"]}),
            "unknown",
            "gil",
            ["teams with the unsupported field `routes.unless`", "`novel`"],
        ),
        ("helped", json!({"tags": ["vip"]}), "fay", "boss", ["responders added or replaced", "`help`"]),
        ("global", json!({"message": "m"}), "nobody", "boss", ["without a team", "`global`"]),
        (
            "global",
            to(&[team("core"), team("gone")], json!({})),
            "nobody",
            "boss",
            ["without a team", "`global`"],
        ),
        (
            "global",
            to(&[reference("user", "away")], json!({})),
            "ida",
            "away",
            ["directly to the user", "`away@"],
        ),
    ] {
        assert_eq!(
            imported.outcome(integration, body.clone(), now()),
            in_pd,
            "{integration} {body}, there {in_opsgenie}"
        );
        imported.assert_lists(&line);
    }
    let unread = imported.account.skipped.iter().filter(|line| line.contains("with the unsupported field `"));
    assert_eq!(unread.count(), 1, "{:#?}", imported.account.skipped);
}

#[test]
fn unreadable_settings_disable_suppression() {
    let mutations: [fn(&mut Value); 4] = [
        |account| account["refused"] = json!(["policies"]),
        |account| account["integrations"][0]["details"] = Value::Null,
        |account| account["integrations"][0]["type"] = json!("CloudWatch"),
        |account| account["alertPolicies"][0]["escalateTo"] = json!("somebody"),
    ];
    for (number, mutate) in mutations.into_iter().enumerate() {
        let mut account = account();
        mutate(&mut account);
        let imported = import(account);
        assert_eq!(imported.outcome("no-tags", json!({"message": "m"}), now()), "boss", "{number}");
        imported.assert_lists(&["pages immediately", "`core`"]);
    }
}

#[test]
fn replay_finds_past_alerts_that_would_be_misrouted() {
    let past = |integration: &str, message: &str, notified: &[&str], extra: Value| {
        let at = |minute: usize| format!("2026-01-07T12:0{minute}:00Z");
        let notified = notified.iter().enumerate().map(
            |(n, name)| json!({"user": {"username": format!("{name}@example.org")}, "createdAt": at(n)}),
        );
        let from = json!({"id": format!("integration-{integration}")});
        with(
            json!({"message": message, "integration": from, "createdAt": NOW, "recipients": Value::from_iter(notified)}),
            extra,
        )
    };
    let mut account = account();
    account["alerts"] = json!([
        past("core", "same", &["ann", "bob"], json!({"priority": "P1"})),
        past("core", "same silence", &[], json!({})),
        past(
            "global",
            "same team",
            &["dan"],
            to(&[reference("team", "shop"), reference("user", "eve")], json!({"entity": "db-1"}))
        ),
        past("regex", "db-1", &["ann"], json!({})),
        past("regex", "db-2", &["ann", "boss"], json!({})),
        past("core", "lost", &["cy"], json!({})),
        past("vague", "louder", &[], json!({})),
    ]);
    let imported = import(account);
    let kinds = misrouted(&imported.rehearsal, &imported.account.alerts);
    assert_eq!(
        Vec::from_iter(kinds.iter().map(|mismatch| format!(
            "{} {}: {} > {}",
            mismatch.count, mismatch.example, mismatch.in_source, mismatch.in_pd
        ))),
        [
            "1 lost: cy@example.org > NOBODY",
            "2 db-1: ann@example.org > policy `Not routed` with high urgency",
            "1 louder: nobody > policy `eve` with high urgency",
        ]
    );
}
