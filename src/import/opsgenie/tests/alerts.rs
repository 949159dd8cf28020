//! Whom alerts page after an import. The right results are model-labelled, from Opsgenie's documents.

use std::time::Duration;

use serde_json::{Value, json};

use super::account::{NOW, account, reference, with};
use super::{import, now};
use crate::routing::misrouted;

fn to(responders: &[Value], more: Value) -> Value {
    with(json!({"responders": responders}), more)
}

fn team(name: &str) -> Value {
    json!({"type": "team", "name": name})
}

#[test]
fn alerts_page_whom_they_paged_there() {
    let (imported, plain, p1) = (import(account()), || json!({}), || json!({"priority": "P1"}));
    let cases = [
        // Routing rules: the first that fits.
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
        // Actions and switches of integrations come before them.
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
        // So do alert policies: the global ones, then the team's; of each the first that fits, unless it continues.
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
        // A team's key has its team as the only responder.
        ("core", to(&[team("shop")], p1()), "ann"),
        ("core", to(&[reference("user", "eve")], plain()), "nobody"),
        ("fixed", to(&[team("shop")], plain()), "gil"),
        // A global key gets the routing and the policies of the team that it names.
        ("global", to(&[team("Core")], p1()), "ann"),
        ("global", to(&[reference("team", "core")], json!({"message": "outage"})), "ann"),
        ("global", to(&[reference("team", "core")], plain()), "nobody"),
        ("global", json!({"teams": [{"name": "shop"}], "entity": "db-2"}), "dan"),
        ("global", to(&[team("calm")], json!({"tags": ["test"]})), "nobody"),
        ("global", to(&[team("calm")], plain()), "cy closes 15m"),
        ("global", to(&[reference("escalation", "dan")], plain()), "dan"),
        ("global", to(&[reference("user", "eve")], plain()), "eve"),
        // With several teams each routes, and none's policies apply.
        ("global", to(&[team("core"), team("shop")], p1()), "ann bob"),
        ("global", to(&[team("core"), team("shop")], json!({"message": "outage"})), "bob"),
        ("global", to(&[team("calm"), team("core")], json!({"tags": ["test"]})), "cy"),
        ("global", to(&[team("core"), reference("user", "eve")], plain()), "eve"),
        ("global", to(&[team("core"), reference("user", "eve")], p1()), "ann eve"),
        ("also", plain(), "bob"),
        ("also", to(&[team("core")], p1()), "ann bob"),
        // Escalations.
        ("holiday", plain(), "ida"),
        ("relay", plain(), "cy"),
        ("relay", json!({"tags": ["it's", "BÜRO 1/Ä"]}), "hal"),
    ];
    let wrong = cases.into_iter().filter_map(|(integration, body, right)| {
        let here = imported.outcome(integration, with(json!({"message": "m"}), body.clone()), now());
        (here != right).then(|| format!("{integration} {body}: {here}, not {right}"))
    });
    assert_eq!(Vec::from_iter(wrong), Vec::<String>::new());
    let back = now().plus(Duration::from_secs(7 * 86_400));
    assert_eq!(imported.outcome("holiday", json!({"message": "m"}), back), "away");
}

#[test]
fn what_is_not_understood_pages_and_is_listed() {
    let imported = import(account());
    for (integration, body, there, here, line) in [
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
            here,
            "{integration} {body}, there {there}"
        );
        imported.assert_lists(&line);
    }
    let unread = imported.account.skipped.iter().filter(|line| line.contains("with the unsupported field `"));
    assert_eq!(unread.count(), 1, "{:#?}", imported.account.skipped);
}

#[test]
fn nothing_is_silenced_after_what_could_not_be_read() {
    let spoilers: [fn(&mut Value); 4] = [
        |account| account["refused"] = json!(["policies"]),
        |account| account["integrations"][0]["details"] = Value::Null,
        |account| account["integrations"][0]["type"] = json!("CloudWatch"),
        |account| account["alertPolicies"][0]["escalateTo"] = json!("somebody"),
    ];
    for (number, spoil) in spoilers.into_iter().enumerate() {
        let mut account = account();
        spoil(&mut account);
        let imported = import(account);
        assert_eq!(imported.outcome("no-tags", json!({"message": "m"}), now()), "boss", "{number}");
        imported.assert_lists(&["pages immediately", "`core`"]);
    }
}

#[test]
fn past_alerts_that_would_reach_others_are_found() {
    let past = |integration: &str, message: &str, told: &[&str], more: Value| {
        let at = |minute: usize| format!("2026-01-07T12:0{minute}:00Z");
        let told = told.iter().enumerate().map(
            |(n, name)| json!({"user": {"username": format!("{name}@example.org")}, "createdAt": at(n)}),
        );
        let from = json!({"id": format!("integration-{integration}")});
        with(
            json!({"message": message, "integration": from, "createdAt": NOW, "recipients": Value::from_iter(told)}),
            more,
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
        Vec::from_iter(
            kinds.iter().map(|it| format!("{} {}: {} > {}", it.count, it.example, it.in_source, it.in_pd))
        ),
        [
            "1 lost: cy@example.org > NOBODY",
            "2 db-1: ann@example.org > policy `Not routed` with high urgency",
            "1 louder: nobody > policy `eve` with high urgency",
        ]
    );
}
