//! A fictional account with every kind of rule, in the format of Opsgenie's OpenAPI specification.

use serde_json::{Value, json};

pub(super) const NOW: &str = "2026-01-07T12:00:00Z";
const USERS: [&str; 11] = ["boss", "ann", "bob", "cy", "dan", "eve", "fay", "gil", "hal", "ida", "away"];

/// Builds a condition from text such as `priority equals P1`, `not tags contains a` or
/// `extra-properties:env equals prod`.
fn condition(text: &str) -> Value {
    let rest = text.strip_prefix("not ");
    let mut words = rest.unwrap_or(text).splitn(3, ' ');
    let field = words.next().unwrap();
    let (field, key) = field.split_once(':').unwrap_or((field, ""));
    json!({"field": field, "key": key, "not": rest.is_some(), "operation": words.next(), "expectedValue": words.next(), "order": 1})
}

/// Builds a filter from conditions joined by ` & ` or ` | `. An empty string matches all alerts.
pub(super) fn filter(text: &str) -> Value {
    let (kind, separator) =
        if text.contains(" | ") { ("match-any-condition", " | ") } else { ("match-all-conditions", " & ") };
    if text.is_empty() {
        return json!({"type": "match-all", "conditions": []});
    }
    json!({"type": kind, "conditions": Value::from_iter(text.split(separator).map(condition))})
}

pub(super) fn with(mut object: Value, extra: Value) -> Value {
    object.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    object
}

pub(super) fn reference(kind: &str, name: &str) -> Value {
    json!({"type": kind, "id": format!("{kind}-{name}")})
}

pub(super) fn minutes(amount: u64) -> Value {
    json!({"timeAmount": amount, "timeUnit": "minutes"})
}

pub(super) fn user(name: &str) -> Value {
    let role = if name == "boss" { "Owner" } else { "User" };
    json!({
        "id": format!("user-{name}"), "username": format!("{name}@example.org"), "fullName": name, "verified": true,
        "role": {"id": role, "name": role}, "createdAt": NOW, "locale": "en_US", "timeZone": "Europe/Berlin",
    })
}

pub(super) fn step(after: u64, recipient: Value, notify_type: &str) -> Value {
    json!({"condition": "if-not-acked", "notifyType": notify_type, "delay": minutes(after), "recipient": recipient})
}

pub(super) fn escalation(name: &str, rules: &[Value]) -> Value {
    json!({"id": format!("escalation-{name}"), "name": name, "rules": rules})
}

/// Builds a routing rule to the escalation named `to`, or to no one if `to` is `none`.
fn route(when: &str, to: &str) -> Value {
    let notify = if to == "none" { json!({"type": "none"}) } else { reference("escalation", to) };
    json!({"id": "r", "name": when, "isDefault": when.is_empty(), "criteria": filter(when), "notify": notify, "timezone": "UTC"})
}

fn policy(name: &str, when: &str, settings: Value) -> Value {
    with(
        json!({"id": name, "name": name, "type": "alert", "enabled": true, "filter": filter(when)}),
        settings,
    )
}

fn rewrite(name: &str, when: &str, settings: Value) -> Value {
    policy(
        name,
        when,
        with(json!({"message": "{{message}}", "alias": "{{alias}}", "continue": false}), settings),
    )
}

fn team(name: &str, routes: &[Value], extra: Value) -> Value {
    let members =
        json!([{"user": {"id": "user-hal"}, "role": "admin"}, {"user": {"id": "user-ida"}, "role": "user"}]);
    with(json!({"id": format!("team-{name}"), "name": name, "members": members, "routes": routes}), extra)
}

fn action(when: &str, settings: Value) -> Value {
    let filter = filter(when);
    let defaults = json!({
        "name": when, "type": "create", "filter": {"conditionMatchType": filter["type"], "conditions": filter["conditions"]},
        "user": "{{user}}", "note": "{{note}}", "alias": "{{alias}}", "source": "{{source}}", "message": "{{message}}",
        "description": "{{description}}", "entity": "{{entity}}", "appendAttachments": true,
    });
    with(defaults, settings)
}

/// Builds an integration, which is global if `team` is empty.
fn integration(name: &str, team: &str, details: Value, creates: &[Value]) -> Value {
    let team = if team.is_empty() { String::new() } else { format!("team-{team}") };
    let defaults = [action("", json!({}))];
    json!({
        "id": format!("integration-{name}"), "name": name, "type": "API", "enabled": true, "teamId": team,
        "details": with(json!({"isAdvanced": !creates.is_empty(), "allowWriteAccess": true, "type": "API"}), details),
        "actions": {"_parent": {"id": "x"}, "create": if creates.is_empty() { &defaults } else { creates }},
    })
}

fn teams() -> Vec<Value> {
    let urgent = [route("priority equals P1", "ann"), route("tags contains Page", "bob"), route("", "none")];
    let raise = rewrite("raise", "message contains outage", json!({"priority": "P1"}));
    let shop = [
        route("extra-properties:env equals prod & priority greater-than P3", "cy"),
        route("entity starts-with db- | source ends-with .lab", "dan"),
        route("details contains-key customer", "eve"),
        route("not description is-empty & priority less-than P3", "fay"),
        route("alias equals quiet", "none"),
        route("tags is-empty & message equals bare", "gil"),
        route("", "bob"),
    ];
    let calm = [
        policy(
            "delay",
            "priority equals P1",
            json!({"delayAction": {"delayOption": "for-duration", "duration": minutes(10)}}),
        ),
        policy("tests", "tags contains test", json!({"suppress": true})),
        policy("off", "", json!({"enabled": false, "suppress": true})),
        policy("close", "", json!({"autoCloseAction": {"duration": minutes(15)}})),
    ];
    let chain = [
        rewrite("tag", "source equals cron", json!({"tags": ["job"], "continue": true})),
        rewrite("jobs", "tags contains job", json!({"priority": "P2"})),
        rewrite("never after jobs", "priority equals P2", json!({"priority": "P1"})),
    ];
    let hours =
        json!({"timeRestriction": {"type": "time-of-day", "restriction": {"startHour": 9, "endHour": 17}}});
    let vague = [
        policy(
            "pattern",
            "message matches x+",
            json!({"delayAction": {"delayOption": "for-duration", "duration": minutes(1)}}),
        ),
        policy("rest", "", json!({"suppress": true})),
    ];
    let help = rewrite("help", "tags contains vip", json!({"responders": [reference("user", "fay")]}));
    vec![
        team("core", &urgent, json!({"alertPolicies": [raise]})),
        team("shop", &shop, json!({})),
        team("calm", &[route("entity equals db", "dan"), route("", "cy")], json!({"policies": calm})),
        team(
            "chain",
            &[route("priority equals P1", "ann"), route("priority equals P2", "bob"), route("", "cy")],
            json!({"alertPolicies": chain}),
        ),
        team("regex", &[route("message matches db-[0-9]+", "ann"), route("", "none")], json!({})),
        team("office", &[with(route("tags contains desk", "ann"), hours), route("", "late")], json!({})),
        team("vague", &[route("", "eve")], json!({"policies": vague})),
        team("template", &urgent, json!({})),
        team(
            "novel",
            &[with(route("tags contains x", "none"), json!({"unless": "friday"})), route("", "gil")],
            json!({}),
        ),
        team("helped", &[route("", "none")], json!({"alertPolicies": [help]})),
        team("holiday", &[route("", "away")], json!({})),
        team("relay", &[route("tags contains Büro 1/ä", "admins"), route("", "relay")], json!({})),
    ]
}

fn integrations() -> Vec<Value> {
    let none = || json!({});
    let team_names =
        ["core", "shop", "calm", "chain", "regex", "office", "vague", "novel", "helped", "holiday", "relay"];
    let sorting = [
        action("message starts-with fire", json!({"priority": "P1"})),
        action("priority equals P1", json!({"priority": "P4", "tags": ["lowered"]})),
        action("entity equals shop", json!({"tags": ["page"]})),
        action("", none()),
    ];
    let mut ignoring = integration("ignoring", "shop", none(), &[action("", none())]);
    ignoring["actions"]["ignore"] = json!([{"name": "debug", "type": "ignore", "filter": action("message contains debug", none())["filter"]}]);
    let others = [
        integration("sets-p1", "core", none(), &[action("", json!({"priority": "P1"}))]),
        integration("sorting", "core", none(), &sorting),
        integration("basic-tag", "core", json!({"tags": ["page"]}), &[]),
        integration("no-tags", "core", json!({"ignoreTagsFromPayload": true}), &[]),
        integration("prod", "shop", none(), &[action("", json!({"extraProperties": {"env": "Prod"}}))]),
        integration("no-details", "shop", json!({"ignoreExtraPropertiesFromPayload": true}), &[]),
        integration("muted", "shop", json!({"suppressNotifications": true}), &[]),
        ignoring,
        integration(
            "template",
            "template",
            none(),
            &[action("", json!({"customPriority": "{{message.substring(0,2)}}"}))],
        ),
        integration("global", "", none(), &[]),
        integration(
            "fixed",
            "",
            json!({"responders": [reference("escalation", "gil")], "ignoreRespondersFromPayload": true}),
            &[],
        ),
        integration("also", "", json!({"responders": [reference("team", "shop")]}), &[]),
    ];
    team_names.map(|name| integration(name, name, none(), &[])).into_iter().chain(others).collect()
}

pub(super) fn account() -> Value {
    let mut escalations =
        Vec::from_iter(USERS.map(|name| escalation(name, &[step(0, reference("user", name), "default")])));
    escalations.extend([
        escalation("late", &[step(5, reference("user", "bob"), "default")]),
        escalation("relay", &[step(0, reference("team", "chain"), "default")]),
        escalation("admins", &[step(0, reference("team", "chain"), "admins")]),
    ]);
    let forwarding = json!({
        "id": "f", "alias": "trip", "fromUser": {"id": "user-away", "username": "away@example.org"}, "toUser": {"id": "user-ida"},
        "startDate": "2026-01-05T00:00:00Z", "endDate": "2026-01-12T00:00:00Z",
    });
    json!({
        "users": USERS.map(user), "teams": teams(), "integrations": integrations(), "escalations": escalations,
        "forwardings": [forwarding], "heartbeats": [], "schedules": [], "refused": [],
        "alertPolicies": [rewrite("security", "tags contains breach", json!({"priority": "P1"}))],
    })
}
