//! Tests that import a fictional account. The API responses and the expected behavior were recorded from a real
//! Grafana OnCall instance.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use pd_domain::event::expression::{Condition, Fields, Template};
use pd_wire::configuration::{DurationValue, Schedule, Service};
use serde_json::{Value, json};

use super::*;
use crate::layers::seconds;
use crate::rehearsal::Rehearsal;
use crate::routing::{self, PastAlert, Reached};

type Lists = BTreeMap<&'static str, Vec<Value>>;

fn now() -> Timestamp {
    Timestamp::parse("2026-12-26T09:00:00Z").unwrap()
}

fn recorded() -> Lists {
    serde_json::from_str(include_str!("../../../tests/imports/grafana-oncall.json")).unwrap()
}

fn import(lists: Lists, database: Option<&Database>) -> TranslatedAccount {
    translate(&Account::new(lists, Timestamp::parse("2027-02-09T00:00:00Z").unwrap()), database, now())
}

fn first<'a>(lists: &'a mut Lists, name: &str) -> &'a mut Value {
    &mut lists.get_mut(name).unwrap()[0]
}

fn service<'a>(account: &'a TranslatedAccount, name: &str) -> &'a Service {
    account.configuration.services.iter().flatten().find(|service| service.name == name).unwrap()
}

fn schedule<'a>(account: &'a TranslatedAccount, name: &str) -> &'a Schedule {
    account.configuration.schedules.iter().flatten().find(|schedule| schedule.name == name).unwrap()
}

fn is_listed(account: &TranslatedAccount, why: &str, name: &str) -> bool {
    account.skipped.iter().any(|line| line.contains(why) && line.contains(&format!("`{name}`")))
}

#[test]
fn layers_and_overrides_reproduce_fetched_shifts() {
    let mut account = import(recorded(), None);
    let before = account.clone();
    let rehearsal = Rehearsal::settle(&mut account, now()).unwrap();
    assert_eq!(account, before, "the imported account should need no corrections");
    let differences = rehearsal.shifts(&account).concat();
    assert_eq!(differences.iter().find(|difference| difference.time.start < account.shifts_until), None);
    for name in ["viewer above", "viewer in a group", "swap of a swap", "edited daily 1"] {
        assert!(!schedule(&account, name).layers.is_empty(), "{name}");
    }
    assert!(is_listed(&account, "END after a year", "deleted user"));
}

#[test]
fn import_keeps_overrides_swaps_and_end_dates_beyond_fetched_period() {
    let account = import(recorded(), None);
    let starts = |name| {
        Vec::from_iter(
            account.overrides.iter().filter(|entry| entry.schedule == name).map(|entry| &entry.start[..10]),
        )
    };
    assert_eq!(starts("web overrides on api"), ["2027-01-05", "2027-04-05", "2027-07-14", "2028-01-30"]);
    assert_eq!(starts("web overrides switched off"), [""; 0]);
    assert_eq!(starts("swap at day 150"), ["2027-05-25", "2027-06-14"]);
    let end = |name| schedule(&account, name).layers[0].end.as_deref();
    assert_eq!(end("begun at until"), Some("2027-05-10T09:00:00Z"));
    assert_eq!(end("web until"), Some("2027-05-10T09:00:00Z"));
}

/// Imports a chain such as `bob!, wait 5, turns di cy`, where `!` marks an important step.
fn chain(steps: &str, has_database: bool) -> TranslatedAccount {
    let mut lists = recorded();
    let mut database = Database::default();
    let mut api_steps = Vec::new();
    let chain = lists["escalation_chains"][0]["id"].as_str().unwrap().to_owned();
    let id = |name: &&str| {
        let user = lists["users"].iter().find(|user| user["username"] == *name).unwrap();
        user["id"].as_str().unwrap().to_owned()
    };
    for (position, step) in (0..).zip(steps.split(", ")) {
        let important = step.ends_with('!');
        let words = Vec::from_iter(step.trim_end_matches('!').split(' '));
        let ids = |names: &[&str]| Vec::from_iter(names.iter().map(id));
        let mut step = match words.as_slice() {
            ["wait"] => json!({"type": "wait"}),
            ["wait", minutes] => json!({"type": "wait", "duration": minutes.parse::<u64>().unwrap() * 60}),
            ["repeat"] => json!({"type": "repeat_escalation"}),
            ["resolve"] => json!({"type": "resolve"}),
            ["webhook"] => json!({"type": "trigger_webhook", "action_to_trigger": "W"}),
            ["turns", names @ ..] if important => {
                database.round_robins.entry(chain.clone()).or_default().insert(position, ids(names));
                continue;
            }
            ["turns", names @ ..] => {
                json!({"type": "notify_person_next_each_time", "persons_to_notify_next_each_time": ids(names)})
            }
            names => {
                json!({"type": "notify_persons", "persons_to_notify": ids(names), "important": important})
            }
        };
        (step["position"], step["escalation_chain_id"]) = (json!(position), json!(chain));
        api_steps.push(step);
    }
    lists.insert("escalation_policies", api_steps);
    import(lists, has_database.then_some(&database))
}

/// Summarizes the escalation: each user who is paged and after how many minutes, and when the incident is
/// auto-resolved.
fn timeline(account: &TranslatedAccount) -> String {
    let service = service(account, "receiver / route 1");
    let mut policies = account.configuration.escalation_policies.iter().flatten();
    let policy = policies.find(|policy| policy.name == service.escalation_policy).unwrap();
    let minutes = |length: &DurationValue| seconds(length) / 60;
    let mut at = service.auto_pause.as_ref().map_or(0, minutes);
    let mut words = Vec::new();
    for round in 0..=usize::from(policy.num_loops) {
        for level in &policy.levels {
            let all = Vec::from_iter(
                level.targets.iter().filter_map(|target| target.user.as_deref()?.split('@').next()),
            );
            let paged = if level.round_robin { all[round % all.len()].to_owned() } else { all.join("+") };
            words.push(format!("{paged}@{at}"));
            at += minutes(&level.delay);
        }
    }
    words.extend(service.auto_resolve_timeout.iter().map(|after| format!("resolved@{}", minutes(after))));
    words.join(" ")
}

#[test]
fn imported_chain_escalates_with_same_timing_as_grafana_oncall() {
    for (steps, expected) in [
        ("bob!, wait 5, turns di cy!", "bob@0 cy@5"),
        ("turns di cy!, wait 10, bob!", "cy@0 bob@10"),
        ("bob!, wait, cy!", "bob@0 cy@5"),
        ("wait 5, wait 10, bob!", "bob@15"),
        ("bob!, wait 5, cy!, repeat", "bob@0 cy+bob@5 cy+bob@10 cy+bob@15 cy+bob@20 cy+bob@25 cy@30"),
        ("wait 10, bob!, repeat", "bob@10 bob@20 bob@30 bob@40 bob@50 bob@60"),
        ("bob!, wait 5, repeat, cy!", "bob@0 bob@5 bob@10 bob@15 bob@20 bob@25 cy@30"),
        ("turns bob cy di, wait 5, repeat", "bob@0 cy@5 di@10 bob@15 cy@20 di@25"),
        ("turns bob cy di, wait 5, repeat, ed", "bob@0 cy@5 di@10 bob@15 cy@20 di@25 ed@30"),
        ("bob!, wait 5, resolve, cy!", "bob@0 resolved@5"),
        ("wait 5, bob!, wait 10, resolve", "bob@5 resolved@15"),
        ("bob!, wait 5, repeat, resolve", "bob@0 bob@5 bob@10 bob@15 bob@20 bob@25 resolved@30"),
    ] {
        assert_eq!(timeline(&chain(steps, true)), expected, "{steps}");
    }
}

#[test]
fn partly_translated_chain_has_no_initial_delay_or_auto_resolve() {
    for (steps, has_database, expected, why) in [
        ("bob!, wait 5, turns di cy!", false, "bob@0", "appear to have important round-robin steps"),
        ("turns di cy!, wait 10, bob!", false, "bob@0", "delays and auto-close"),
        ("bob!, turns di cy!, wait 5, resolve", false, "bob@0", "delays and auto-close"),
        ("webhook, wait 10, bob!", true, "bob@0", "delays and auto-close"),
        ("bob!, wait 5, cy!, resolve", true, "bob@0 cy@5", "delays and auto-close"),
        ("vic!, wait 5, bob!", true, "vic@0 bob@5", "viewers"),
    ] {
        let account = chain(steps, has_database);
        assert_eq!(timeline(&account), expected, "{steps}");
        assert!(is_listed(&account, why, "bob!"), "{steps}: {:#?}", account.skipped);
    }
    let warns = |has_database| {
        chain("bob!, turns di cy!", has_database).skipped.concat().contains("any chain may end")
    };
    assert_eq!((warns(false), warns(true)), (true, false));
}

/// Pairs of a route condition and its expected results. The results have one digit per test payload, which is `1`
/// if Grafana OnCall matched that payload.
const ROUTES: [(&str, &str); 38] = [
    ("db", "10101"),
    (".*critical.*", "10001"),
    ("(?i)critical", "10101"),
    ("warning|web", "01010"),
    (r#""severity": "critical""#, "10000"),
    (r#""severity":"critical""#, "00000"),
    (r#"\"severity\":\s*\"(critical|warning)\""#, "11000"),
    (r#""db""#, "10100"),
    (r#""message": "Disk"#, "11000"),
    (r"db-1\.example", "00001"),
    ("db.1", "00001"),
    (r#""paging": true"#, "10000"),
    (".*", "11111"),
    (r#"{{ payload.severity == "critical" }}"#, "10000"),
    ("{{ payload['severity'] != 'critical' }}", "01111"),
    (r#"{{ payload.labels.env != "prod" }}"#, "01010"),
    (r#"{{ payload.labels.env == "prod" or payload.n == "7" }}"#, "10000"),
    (r#"{{ payload.n == "7" or payload.labels.env == "prod" }}"#, "10100"),
    (r#"{{ payload.get("labels", {}).get("env", "prod") == "prod" }}"#, "10111"),
    (r#"{{ payload.severity.lower() == "critical" }}"#, "10100"),
    (r#"{{ payload.severity | lower in ["critical", "warning"] }}"#, "11100"),
    (r#"{{ "Disk" in payload.message }}"#, "11000"),
    (r#"{{ "Disk" not in payload.message }}"#, "00101"),
    (r#"{{ "db" in payload.tags }}"#, "00100"),
    (r#"{{ "team" in payload }}"#, "10010"),
    ("{{ payload.n < 3 }}", "01000"),
    ("{{ payload.paging }}", "10000"),
    ("{{ payload.flag }}", "00010"),
    ("{{ payload.team }}", "00000"),
    ("{{ payload.team is defined }}", "10010"),
    (r#"{{ payload.message.startswith("Disk") }}"#, "11000"),
    (r#"{{ payload.tags[0] == "db" }}"#, "00100"),
    ("{{ payload.paging == true }}", "10000"),
    ("{{ True }}", "11111"),
    (r#"{{ payload.get("team") != "db" }}"#, "01111"),
    (r#"{{ payload.message | regex_search("Disk|db") }}"#, "11100"),
    (r#"{{ payload | json_dumps | regex_search("critical") }}"#, "10001"),
    (r#"{% if payload.team == "db" %}True{% endif %}"#, "10000"),
];

fn condition(term: &str) -> Option<String> {
    if term.contains("{{") || term.contains("{%") {
        jinja::condition(term, "event")
    } else {
        patterns::in_json(term, "event")
    }
}

#[test]
fn translated_route_matches_same_payloads_as_grafana_oncall() {
    let bodies = [
        json!({"severity": "critical", "team": "db", "labels": {"env": "prod", "team": "db"}, "n": 5, "message": "Disk isn't fine", "paging": true}),
        json!({"severity": "warning", "labels": {"env": "test"}, "n": 1, "message": "Disk full", "paging": false}),
        json!({"severity": "CRITICAL", "message": "mydb1 größer", "n": "7", "tags": ["db", "eu"]}),
        json!({"team": "web", "message": null, "labels": {}, "flag": "OK"}),
        json!({"note": "said \"severity\": \"critical\"", "host": "db-1.example.org"}),
    ];
    for (term, expected) in ROUTES {
        let condition = Condition::new(&condition(term).unwrap_or_else(|| panic!("{term}")));
        assert_eq!(condition.error(), None, "{condition:?}");
        let holds = |body| condition.holds(&Fields::default().with_event(body)) == Ok(true);
        let actual = String::from_iter(bodies.iter().map(|body| if holds(body) { '1' } else { '0' }));
        assert_eq!(actual, expected, "{term}: {condition:?}");
    }
}

#[test]
fn ambiguous_conditions_are_not_translated() {
    let deep = format!("{{{{ {}", "(".repeat(100_000));
    for term in [
        "null",
        "größer",
        "prod.*db",
        r"db-\d+",
        "^{",
        "(db",
        "dbs?",
        r#"{{ not (payload.labels.env == "prod" and payload.n > 3) }}"#,
        r#"{{ labels.team == "db" }}"#,
        "{{ payload.values.A > 3 }}",
        "{{ payload.a and payload.b }}",
        "{{ payload.a == 1 }} or so",
        &deep,
    ] {
        assert_eq!(condition(term), None, "{term}");
    }
}

#[test]
fn replaying_past_alerts_detects_misrouting() {
    let mut account = import(recorded(), None);
    let rehearsal = Rehearsal::settle(&mut account, now()).unwrap();
    let paged = account.alerts.iter().filter(|alert| alert.reached != Reached::Nobody);
    assert_eq!((account.alerts.len(), paged.count()), (6, 4));
    assert_eq!(routing::misrouted(&rehearsal, &account.alerts), []);

    let mut lists = recorded();
    let route = lists.get_mut("routes").unwrap().iter_mut().find(|route| route["routing_regex"] == "team-db");
    route.unwrap()["routing_regex"] = json!(r"team-\w+");
    let mut account = import(lists, None);
    let misrouted = routing::misrouted(&Rehearsal::settle(&mut account, now()).unwrap(), &account.alerts);
    let kinds = Vec::from_iter(
        misrouted.iter().map(|group| (group.count, group.in_source.as_str(), group.in_pd.as_str())),
    );
    let fallback = "policy `Not routed` with high urgency";
    assert_eq!(kinds, [(3, "policy `bob!` with high urgency", fallback), (1, "nobody", fallback)]);
}

#[test]
fn alerts_are_deduplicated_separately_per_route() {
    let mut account = import(recorded(), None);
    let rehearsal = Rehearsal::settle(&mut account, now()).unwrap();
    let key = |team: &str| {
        let payload =
            json!({"summary": "down", "source": "a", "severity": "error", "custom_details": {"team": team}});
        let body = json!({"event_action": "trigger", "dedup_key": "same", "payload": payload});
        let alert = PastAlert { body, ..account.alerts[0].clone() };
        routing::incidents(&rehearsal.sandbox, &alert)[0].alerts[0].dedup_key.clone()
    };
    assert_ne!(key("team-db"), key("web"));
    assert_eq!(key("shop"), key("web"));
}

#[test]
fn custom_templates_are_translated_or_fall_back_safely() {
    let read = |templates: Value| {
        let mut lists = recorded();
        let integration = first(&mut lists, "integrations");
        (integration["type"], integration["templates"]) = (json!("formatted_webhook"), templates);
        let account = import(lists, None);
        let integration = &service(&account, "receiver").integrations.as_ref().unwrap()[0];
        let templates = integration.settings.clone().unwrap().templates.unwrap();
        let fields = Fields::default()
            .with_event(&json!({"id": 1, "alert_uid": "u", "status": "Closed", "state": "ok"}));
        let key = Template::new(&templates.dedup_key.unwrap()).render(&fields).unwrap().to_string();
        (
            key,
            Condition::new(&templates.resolve_if.unwrap()).holds(&fields).unwrap(),
            is_listed(&account, "templates that", "receiver"),
        )
    };
    let whole = || "{'alert_uid': 'u', 'id': 1, 'state': 'ok', 'status': 'Closed'}".to_owned();
    for (templates, expected) in [
        (
            json!({"grouping_key": "{{ payload.id }}-{{- payload.get('host', 'x') }}"}),
            ("1-x".to_owned(), true, false),
        ),
        (json!({"grouping_key": "{{ payload.labels.host }}"}), (whole(), true, false)),
        (json!({"grouping_key": "{% for k in payload %}{{ k }}{% endfor %}"}), (whole(), true, true)),
        (
            json!({"resolve_signal": "{{ payload.get('status', '').lower() == 'closed' }}"}),
            ("u".to_owned(), true, false),
        ),
        (json!({"resolve_signal": "{{ payload.status == 'over' }}"}), ("u".to_owned(), false, false)),
        (
            json!({"resolve_signal": "{% set s = payload.status %}{{ s == 'x' }}"}),
            ("u".to_owned(), false, true),
        ),
    ] {
        assert_eq!(read(templates.clone()), expected, "{templates}");
    }
}

#[test]
fn unknown_field_is_reported_instead_of_ignored() {
    let unknown = |account: &TranslatedAccount| {
        account.skipped.iter().filter(|line| line.contains("unsupported field `")).count()
    };
    let account = import(recorded(), None);
    assert_eq!(unknown(&account), 0, "{:#?}", account.skipped);
    assert!(service(&account, "receiver").event_rules.as_ref().is_some_and(|rules| rules[0].suppress));
    for name in recorded().into_keys().filter(|name| *name != "alert_groups") {
        let mut lists = recorded();
        lists.get_mut(name).unwrap().iter_mut().for_each(|object| object["novel"] = json!("yes"));
        let account = import(lists, None);
        assert_eq!(unknown(&account), 1, "{name}: {:#?}", account.skipped);
        let is_silent = service(&account, "receiver").event_rules.is_some();
        assert_eq!(is_silent, !["integrations", "routes"].contains(&name), "{name}");
    }
}
