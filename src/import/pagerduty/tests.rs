//! Tests that import fictional accounts in the format of PagerDuty's OpenAPI specification, and check who `pd`
//! pages for their alerts.
#![allow(clippy::unwrap_used, reason = "a test may fail")]

use pd_base::time::Timestamp;
use pd_domain::incident::HoldReason;
use serde_json::{Value, json};

use super::{Account, translate};
use crate::TranslatedAccount;
use crate::rehearsal::Rehearsal;
use crate::routing::{PastAlert, Reached, incidents, misrouted};

const NOW: Timestamp = Timestamp::from_millis(1_800_000_000_000);

fn reference(id: &str, kind: &str) -> Value {
    json!({"id": id, "type": format!("{kind}_reference"), "summary": id, "self": "https://example.org"})
}

fn user(name: &str, role: &str) -> Value {
    let email = format!("{name}@example.org");
    let method = json!({"id": "M", "type": "email_contact_method", "label": "Work", "address": email, "enabled": false});
    json!({
        "id": name, "type": "user", "name": name, "email": email, "role": role, "avatar_url": "a", "billed": true,
        "contact_methods": [method],
        "notification_rules": [{"id": "N", "type": "assignment_notification_rule", "urgency": "high",
            "start_delay_in_minutes": 0, "contact_method": method}],
    })
}

/// An account with the services `web` and `db`, each with a policy of the same name, and an orchestration that has
/// no routes.
fn account() -> Account {
    let policy = |name: &str| {
        json!({"id": name, "type": "escalation_policy", "name": name, "on_call_handoff_notifications": "if_has_services",
            "services": [reference(name, "service")],
            "escalation_rules": [{"id": "L", "escalation_delay_in_minutes": 5, "targets": [reference("ann", "user")]}]})
    };
    let service = |name: &str| {
        json!({
            "id": name, "type": "service", "name": name, "status": "active", "auto_resolve_timeout": 14_400,
            "escalation_policy": reference(name, "escalation_policy"), "alert_creation": "create_alerts_and_incidents",
            "incident_urgency_rule": {"type": "constant", "urgency": "severity_based"},
            "auto_pause_notifications_parameters": {"enabled": false, "timeout": null},
            "integrations": [{"id": name, "type": "events_api_v2_inbound_integration", "name": "Events",
                "integration_key": format!("{name:0>32}"), "service": reference(name, "service")}],
            "active": true, "orchestration": path("service", json!([]), json!({})),
        })
    };
    let orchestration = json!({
        "id": "O", "name": "all", "routes": 2, "version": "v", "created_by": reference("ann", "user"),
        "integrations": [{"id": "I", "label": "Events", "parameters": {"routing_key": format!("R{:031}", 1), "type": "global"}}],
        "global": path("global", json!([]), json!({})),
        "router": path("router", json!([]), json!({"route_to": "unrouted"})),
    });
    Account {
        users: vec![user("ann", "owner")],
        policies: vec![policy("web"), policy("db")],
        services: vec![service("web"), service("db")],
        orchestrations: vec![orchestration],
        priorities: vec![json!({"id": "first", "name": "P1"}), json!({"id": "own", "name": "SEV-1"})],
        ..Account::default()
    }
}

fn path(kind: &str, rules: Value, otherwise: Value) -> Value {
    json!({"type": kind, "parent": reference("P", "service"), "version": "v", "created_at": "2026-01-01T00:00:00Z",
        "sets": [{"id": "start", "rules": rules}], "catch_all": {"actions": otherwise}})
}

fn rule(condition: &str, actions: Value) -> Value {
    json!({"id": "R", "label": "it", "conditions": [{"expression": condition}], "actions": actions})
}

fn translate_with(change: impl FnOnce(&mut Account)) -> TranslatedAccount {
    let mut account = account();
    change(&mut account);
    translate(&account, NOW)
}

/// Asserts that the list of skipped items has the same length as `lines`, and that each of `lines` appears in some
/// item.
#[track_caller]
fn assert_skipped(found: &TranslatedAccount, lines: &[&str]) {
    let has = |words: &&str| found.skipped.iter().any(|line| line.contains(words));
    assert!(found.skipped.len() == lines.len() && lines.iter().all(has), "{lines:?}: {:#?}", found.skipped);
}

/// Runs a critical event through the imported rules. Returns the incident's policy and urgency, or the reason that
/// the incident is held.
fn outcome(found: &TranslatedAccount, service: &str, summary: &str) -> String {
    let mut found = found.clone();
    let rehearsal = Rehearsal::settle(&mut found, NOW).unwrap_or_else(|| panic!("{:?}", found.skipped));
    let details = json!({"env": "Prod", "load": 7, "none": null, "it's": {"tags": ["a", "b"]}});
    let payload =
        json!({"summary": summary, "source": "db-1", "severity": "critical", "custom_details": details});
    let alert = PastAlert {
        service: service.to_owned(),
        integration: "Events".to_owned(),
        title: String::new(),
        at: NOW,
        body: json!({"event_action": "trigger", "payload": payload}),
        reached: Reached::Nobody,
    };
    let incident = incidents(&rehearsal.sandbox, &alert).remove(0);
    match incident.hold.as_ref().map(|hold| hold.reason == HoldReason::Suppressed) {
        Some(true) => "suppressed".to_owned(),
        Some(false) => "paused".to_owned(),
        None => {
            let policy = rehearsal.sandbox.state.policies.get(&incident.policy).unwrap();
            format!("{} {}", policy.name, incident.urgency.as_str())
        }
    }
}

#[test]
fn every_field_is_imported_ignored_or_reported() {
    assert_skipped(&translate_with(|_| {}), &[]);
    let found = translate_with(|account| {
        account.users[0]["contact_methods"][0]["blacklisted"] = json!(true);
        account.users[0]["quiet_hours"] = json!({"from": 22});
        account.policies[0]["escalation_rules"][0]["escalation_rule_assignment_strategy"] =
            json!({"type": "least_busy"});
        account.services[0]["response_play"] = reference("play", "response_play");
        account.services[0]["addons"] = json!([]);
        account.services[0]["integrations"][0]["vendor"] =
            json!({"id": "PUNKNOW", "summary": "Acme Monitor"});
        account.services[1]["integrations"][0]["type"] = json!("pingdom_inbound_integration");
        account.services[1]["rules"] = json!([{"actions": {"suppress": {"value": true}}}]);
        account.teams = vec![json!({"id": "T", "name": "secret", "default_role": "none"})];
        account.services[1]["teams"] = json!([reference("T", "team")]);
        account.shift_based =
            vec![json!({"id": "S", "name": "shifts", "time_zone": "UTC", "rotations": [{"paused": true}]})];
        account.others = vec![("incident_workflows", "call the boss".to_owned())];
    });
    assert_skipped(
        &found,
        &[
            "users with the unsupported field `contact_methods.blacklisted`",
            "users with the unsupported field `quiet_hours`",
            "`escalation_rules.escalation_rule_assignment_strategy.type`",
            "services with the unsupported field `response_play",
            "the vendor `Acme Monitor` of integration `Events`",
            "the payload format of `Events` (pingdom_inbound_integration)",
            "legacy service event rules (pd pages for their alerts): `db`",
            "team `secret`: its private visibility (in pd, all users can see its incidents; to keep non-members",
            "belongs to its escalation policy's teams): `db`",
            "schedules with the unsupported field `rotations.paused`",
            "incident workflows: `call the boss`",
        ],
    );
}

#[test]
fn round_robin_is_imported_or_reported_as_unknown() {
    for (strategy, is_round_robin, listed) in [
        (json!({"type": "round_robin"}), true, &[] as &[&str]),
        (json!("round_robin"), true, &[]),
        (json!({"type": "assign_to_everyone"}), false, &[]),
        (Value::Null, false, &["a level's round-robin setting"]),
    ] {
        let found = translate_with(|account| {
            account.users.push(user("bob", "user"));
            let level = &mut account.policies[0]["escalation_rules"][0];
            level["targets"] = json!([reference("ann", "user"), reference("bob", "user")]);
            level["escalation_rule_assignment_strategy"] = strategy;
        });
        assert_skipped(&found, listed);
        assert_eq!(found.configuration.escalation_policies.unwrap()[0].levels[0].round_robin, is_round_robin);
    }
}

#[test]
fn team_responders_get_a_role_that_can_acknowledge() {
    for (role, in_team, is_paged, expected_role, listed) in [
        ("observer", "responder", true, "limited_user", &["team-level permissions"] as &[&str]),
        (
            "restricted_access",
            "manager",
            false,
            "limited_user",
            &["team-level permissions", "see everything"],
        ),
        ("observer", "observer", true, "observer", &["cannot acknowledge"]),
        ("observer", "observer", false, "observer", &[]),
        ("user", "responder", true, "user", &[]),
    ] {
        let found = translate_with(|account| {
            account.users.push(user("bob", role));
            account.teams = vec![
                json!({"id": "T", "name": "t", "members": [{"user": reference("bob", "user"), "role": in_team}]}),
            ];
            account.policies[0]["escalation_rules"][0]["targets"][0]["id"] =
                json!(if is_paged { "bob" } else { "ann" });
        });
        assert_skipped(&found, listed);
        assert_eq!(found.configuration.users.unwrap()[1].role.as_deref(), Some(expected_role));
    }
}

#[test]
fn unsupported_noise_reduction_setting_never_suppresses_alerts() {
    let found = translate_with(|account| {
        account.services[0]["auto_pause_notifications_parameters"] = json!({"enabled": true, "timeout": 300});
        let config = json!({"aggregate": "all", "fields": ["source"], "time_window": 0});
        account.grouping =
            vec![json!({"name": "clever", "type": "content_based_intelligent", "config": config,
            "services": [{"id": "web", "name": "web"}]})];
        account.services[1]["alert_grouping_parameters"] = json!({"type": "content_based", "config": config});
        account.windows =
            vec![json!({"description": "move", "services": [reference("web", "service")], "only": "disks",
            "start_time": "2030-01-01T00:00:00Z", "end_time": "2030-01-02T00:00:00Z"})];
    });
    assert_skipped(
        &found,
        &[
            "auto-pause for transient",
            "intelligent alert grouping",
            "set to 5 minutes",
            "will not stop alerts from paging",
            "unsupported field `only`",
        ],
    );
    assert_eq!(outcome(&found, "web", "down"), "web high");
    let services = found.configuration.services.unwrap();
    let window = services[1]
        .grouping
        .as_ref()
        .and_then(|grouping| grouping.within.as_ref())
        .map(crate::layers::seconds);
    assert_eq!((&services[0].grouping, window), (&None, Some(300)));
    assert_eq!(found.configuration.maintenance_windows, Some(Vec::new()));
}

#[test]
fn conditions_are_translated_exactly_or_skipped() {
    for (condition, expected) in [
        ("event.summary matches part 'DISK'", Some(true)),
        ("event.summary matches part exactly 'DISK'", Some(false)),
        ("event.summary matches 'disk'", Some(false)),
        ("event.summary matches 'disk FULL' and not event.source == 'DB-1'", Some(true)),
        ("event.source == 'x' and event.group exists or event.severity == 'critical'", Some(true)),
        ("event.source == 'x' and (event.group exists or event.severity == 'critical')", Some(false)),
        ("event.summary matches regex 'memory|.*full.*'", Some(true)),
        (r"event.custom_details['it\'s'].tags[1] matches 'B'", Some(true)),
        ("event.custom_details.load >= 6.5 and event.custom_details.load matches '7'", Some(true)),
        ("event.custom_details.env > 3", Some(false)),
        ("not event.custom_details.missing > 3", Some(true)),
        ("event.custom_details.none matches part 'on'", Some(false)),
        ("event.custom_details.none exists", Some(true)),
        ("event.class matches part 'e'", Some(false)),
        ("event.source matches regex 'db-[0-9]'", None),
        ("event.summary matches ''", None),
        ("raw_event.payload.source exists", None),
        ("event.location == 'US'", None),
        ("event.group exists or trigger_count over 1 minute > 3", None),
        ("now in Mon 09:00:00 to 17:00:00 Etc/UTC", None),
        ("event.summary matches 'open", None),
        ("(event.group exists", None),
    ] {
        let rules = json!([rule(condition, json!({"suppress": true}))]);
        let found = translate_with(|account| {
            account.services[0]["orchestration"] = path("service", rules, json!({}))
        });
        let is_suppressed = outcome(&found, "web", "Disk full") == "suppressed";
        assert_eq!(
            (is_suppressed, found.skipped.len()),
            (expected == Some(true), usize::from(expected.is_none())),
            "{condition}"
        );
    }
}

#[test]
fn unsupported_rule_disables_suppression_in_later_rules() {
    let outcomes = |first: Value, listed: &[&str]| {
        let rules = json!([
            first,
            rule(
                "event.summary matches 'flaps'",
                json!({"suspend": 120, "annotate": "wait", "priority": "first"})
            ),
            rule("event.summary matches 'minor'", json!({"severity": "info"})),
        ]);
        let found = translate_with(|account| {
            account.services[0]["orchestration"] = path("service", rules, json!({"suppress": true}))
        });
        assert_skipped(&found, listed);
        ["real", "flaps", "minor", "other"].map(|summary| outcome(&found, "web", summary))
    };
    let real = "event.summary matches 'real'";
    assert_eq!(outcomes(rule(real, json!({})), &[]), ["web high", "paused", "web low", "suppressed"]);
    for (first, reason) in [
        (
            rule("event.summary matches regex 're+al'", json!({})),
            "with a regular expression other than `word|word`: `web / 1. it`",
        ),
        (rule(real, json!({"suppress": true, "route_to": "next"})), "`sets.rules.actions.route_to`"),
        (rule(real, json!({"priority": "own"})), "`sets.rules.actions.priority`"),
    ] {
        assert_eq!(outcomes(first, &[reason, "pages immediately"]), ["web high"; 4]);
    }
}

#[test]
fn events_sent_to_orchestration_key_are_still_routed() {
    let outcomes = |change: &dyn Fn(&mut Value), listed: &[&str]| {
        let found = translate_with(|account| {
            let routes = ["web", "db"]
                .map(|to| rule(&format!("event.summary matches part '{to}'"), json!({"route_to": to})));
            account.orchestrations[0]["router"]["sets"][0]["rules"] = json!(routes);
            let quiet = json!([rule("event.summary matches part 'test'", json!({"suppress": true}))]);
            account.services[1]["orchestration"] = path("service", quiet, json!({}));
            change(&mut account.orchestrations[0]);
        });
        assert_skipped(&found, listed);
        ["web db", "db", "db test", "other"].map(|summary| outcome(&found, "all", summary))
    };
    assert_eq!(outcomes(&|_| {}, &[]), ["web high", "db high", "suppressed", "suppressed"]);
    let to_web = |orchestration: &mut Value| {
        orchestration["router"]["catch_all"]["actions"]["route_to"] = json!("web")
    };
    assert_eq!(outcomes(&to_web, &[])[3], "web high");
    let dynamic = |orchestration: &mut Value| {
        orchestration["router"]["sets"][0]["rules"][0] =
            json!({"actions": {"dynamic_route_to": {"source": "a"}}})
    };
    let unsure = "pages immediately for these alerts): `all / unrouted`, `db`";
    assert_eq!(
        outcomes(&dynamic, &["a dynamic target service", unsure]),
        ["db high", "db high", "db high", "Not routed high"]
    );
    let global = |orchestration: &mut Value| {
        orchestration["global"]["catch_all"]["actions"]["severity"] = json!("info")
    };
    assert_eq!(
        outcomes(&global, &["global orchestration rules", unsure]),
        ["web high", "db high", "db high", "Not routed high"]
    );

    let ruleset =
        json!({"id": "S", "name": "old", "type": "default_global", "routing_keys": [format!("R{:031}", 2)]});
    let found = translate_with(|account| account.rulesets = vec![ruleset]);
    assert_skipped(&found, &["ruleset rules"]);
    assert_eq!(outcome(&found, "old", "down"), "Not routed high");
}

#[test]
fn replay_finds_past_alerts_that_would_be_misrouted() {
    let incident = |summary: &str, integration: Option<&str>, (service, policy, urgency), log: &str| {
        json!({
            "service": reference(service, "service"), "escalation_policy": reference(policy, "escalation_policy"),
            "urgency": urgency, "log": [{"type": log}],
            "alert": {"summary": summary, "severity": "critical", "created_at": "2027-01-10T00:00:00Z", "alert_key": "k",
                "service": reference(service, "service"), "integration": integration.map(|id| reference(id, "integration")),
                "body": {"cef_details": {"source_origin": "db-1"}, "details": {"env": "prod"}}},
        })
    };
    let mut found = translate_with(|account| {
        account.orchestrations[0]["router"]["sets"][0]["rules"] = json!([
            rule(
                "event.custom_details.env == 'prod' and event.summary matches 'routed'",
                json!({"route_to": "db"})
            ),
            rule("event.source matches regex 'db-[0-9]'", json!({"route_to": "db"})),
        ]);
        account.services[1]["integrations"][0]["integration_key"] = json!("(hidden)");
        account.incidents = vec![
            incident("same", Some("web"), ("web", "web", "high"), ""),
            incident("routed", None, ("db", "db", "high"), ""),
            incident("lowered by hand", Some("web"), ("web", "web", "low"), "urgency_change_log_entry"),
            incident("handed on", Some("web"), ("web", "db", "high"), "delegate_log_entry"),
            incident("of a deleted integration", Some("gone"), ("web", "web", "high"), ""),
            incident("by a pattern", None, ("db", "db", "high"), ""),
            incident("to another policy", Some("web"), ("web", "db", "high"), ""),
            incident("low", Some("web"), ("web", "web", "low"), ""),
            incident("without a key", Some("db"), ("db", "db", "high"), ""),
        ];
    });
    let rehearsal = Rehearsal::settle(&mut found, NOW).unwrap();
    let kinds = misrouted(&rehearsal, &found.alerts);
    let kinds: Vec<_> =
        kinds.iter().map(|mismatch| (mismatch.example.as_str(), mismatch.in_pd.as_str())).collect();
    assert_eq!(found.alerts.len(), 7);
    assert_eq!(
        kinds,
        [
            ("without a key", "NOBODY"),
            ("by a pattern", "policy `Not routed` with high urgency"),
            ("to another policy", "policy `web` with high urgency"),
            ("low", "policy `web` with high urgency"),
        ]
    );
}

#[test]
fn importing_pd_export_warns_about_redacted_and_unsupported_parts() {
    let with_export = |export: Value| {
        translate_with(|account| (account.export, account.orchestrations) = (Some(export), Vec::new()))
    };
    let heartbeat = json!({"name": "backup", "service": "web", "period": "1d", "key": "(hidden PABC123)"});
    let found = with_export(json!({"heartbeats": [heartbeat]}));
    assert_skipped(&found, &["heartbeat keys"]);
    assert_eq!(found.configuration.heartbeats.unwrap()[0].key, None);
    assert_skipped(
        &with_export(json!({"robots": []})),
        &["cannot read the source's export (unknown field `robots`"],
    );

    let web =
        json!({"name": "web", "escalation_policy": "web", "event_rules": [{"name": "quiet", "drop": true}]});
    let found = with_export(json!({"services": [web], "event_rules": [{"name": "away", "route": "gone"}]}));
    assert_skipped(&found, &["global event rules: one of them", "pages immediately"]);
    assert_eq!(outcome(&found, "web", "down"), "web high");

    let found = translate_with(|account| account.others = vec![("calendars", "leave".to_owned())]);
    assert_skipped(&found, &["calendars: `leave`"]);
    assert_eq!(found.shifts_until, NOW, "time off should not cause layers to be imported as overrides");
}

fn with_teams(team: Value, team_refs: Value) -> Account {
    let ann = json!({"id": "U1", "email": "ann@example.org", "name": "Ann"});
    let level =
        json!({"escalation_delay_in_minutes": 5, "targets": [{"id": "U1", "type": "user_reference"}]});
    Account {
        users: vec![ann],
        teams: vec![team, json!({"id": "T2", "name": "WEB"})],
        schedules: vec![json!({"id": "S1", "name": "primary", "time_zone": "UTC", "teams": team_refs})],
        overrides: vec![Vec::new()],
        policies: vec![json!({"id": "E1", "name": "p", "escalation_rules": [level], "teams": team_refs})],
        ..Account::default()
    }
}

#[test]
fn teams_are_imported_with_members_schedules_and_policies() {
    let member = |user: &str, role: &str| json!({"user": {"id": user}, "role": role});
    let check = |members: Value,
                 team_refs: Value,
                 expected: &[(&str, &str)],
                 owners: &[&str],
                 skipped: &[&str]| {
        let team = json!({"id": "T1", "name": "web", "description": "", "parent": null, "members": members});
        let found = translate(&with_teams(team, team_refs), Timestamp::EPOCH);
        let teams = found.configuration.teams.unwrap();
        let members = teams[0].members.as_ref().unwrap().iter();
        let members: Vec<_> =
            members.map(|member| (&*member.user, member.role.as_deref().unwrap())).collect();
        assert_eq!((&*teams[0].name, &teams[0].description, members), ("web", &None, expected.to_vec()));
        let schedules = found.configuration.schedules.unwrap().remove(0).teams.unwrap();
        let owners: Vec<String> = owners.iter().map(|name| (*name).to_owned()).collect();
        let policies = found.configuration.escalation_policies.unwrap().remove(0).teams.unwrap();
        assert_eq!((schedules, policies), (owners.clone(), owners));
        assert_eq!(found.skipped.len(), skipped.len() + 1, "{:?}", found.skipped);
        for words in skipped {
            assert!(found.skipped.iter().any(|line| line.contains(words)), "{words}: {:?}", found.skipped);
        }
    };
    // Every case also reports the duplicate team name, which `check` accounts for.
    let both = json!([{"id": "T1"}, {"id": "T2"}]);
    let ann = ("ann@example.org", "responder");
    check(json!([member("U1", "responder")]), both, &[ann], &["web", "WEB (2)"], &[]);
    check(json!([]), json!([]), &[], &[], &[]);
    check(
        json!([member("U1", "owner"), member("U9", "manager")]),
        json!([{"id": "T9"}]),
        &[("ann@example.org", "observer")],
        &[],
        &[
            "team `web`: the role `owner` for ann@example.org (imported as an observer)",
            "team `web`: a member who no longer exists",
            "schedule `primary`: one of its teams was not imported",
            "escalation policy `p`: one of its teams was not imported",
        ],
    );
    let subteam = json!({"id": "T1", "name": "web", "parent": {"id": "T2"}, "members": []});
    let found = translate(&with_teams(subteam, json!([])), Timestamp::EPOCH);
    assert_eq!(found.configuration.teams.unwrap()[0].parent.as_deref(), Some("WEB (2)"));
}

#[test]
fn fully_supported_orchestration_is_imported_unchanged() {
    let found = translate_with(|account| {
        let route =
            rule("event.source == 'db-1'", json!({"route_to": "db", "priority": "first", "variables": []}));
        let mut orchestration = path("service", json!([route]), json!({"escalation_policy": null}));
        let quiet = rule("event.summary matches 'test'", json!({"suppress": true}));
        orchestration["sets"].as_array_mut().unwrap().push(json!({"id": "db", "rules": [quiet]}));
        account.services[0]["orchestration"] = orchestration;
    });
    assert_skipped(&found, &[]);
    assert_eq!(["test", "real"].map(|summary| outcome(&found, "web", summary)), ["suppressed", "web high"]);
    let services = found.configuration.services.unwrap();
    assert!(services[0].event_rules.is_none() && services[1].orchestration.is_none());
}
