//! Tests for the server checks of `pd doctor`.

#![allow(clippy::unwrap_used, reason = "tests")]
use super::super::State;
use super::*;
use pd_wire::tolerant::read;
use serde_json::json;

fn states(findings: &[Finding]) -> Vec<(&str, State)> {
    findings.iter().map(|finding| (finding.what, finding.state)).collect()
}

#[test]
fn healthy_server_passes_all_checks() {
    let status = json!({"ready": true, "node": "a", "stages": [{"name": "incidents", "oldest_undone_seconds": 0.1}],
        "stores": [{"name": "doors", "url": "sqlite:a.db"}], "load": {"pressure": "none"}});
    assert_eq!(
        states(&status_findings(&read(&status).unwrap())),
        [("ready", State::Ok), ("work", State::Ok), ("store", State::Ok)]
    );
}

#[test]
fn backlog_that_is_not_yet_overdue_causes_only_a_warning() {
    let status = json!({"ready": true, "stages": [{"name": "notify", "oldest_undone_seconds": 12.0}]});
    assert_eq!(
        states(&status_findings(&read(&status).unwrap())),
        [("ready", State::Ok), ("work", State::Warn)]
    );
}

#[test]
fn every_problem_in_server_status_is_reported() {
    let status = json!({"ready": false, "why_not": ["the disk is full"], "hints": ["the clock is off"],
        "stages": [{"name": "notify", "oldest_undone_seconds": 61.0}, {"name": "incidents", "stopped": "because"}],
        "stores": [{"name": "doors", "url": "c", "error": "gone"}, {"name": "archive", "url": "c", "margin": 0},
            {"name": "notify", "url": "c", "margin": 1, "nodes": [{"address": "10.0.0.1", "up": false}]}],
        "load": {"pressure": "busy"}, "jobs": [{"name": "purge", "failure": "x"}], "quarantine": {"total": 2}});
    assert_eq!(
        states(&status_findings(&read(&status).unwrap())),
        [
            ("ready", State::Fail),
            ("work", State::Fail),
            ("work", State::Fail),
            ("store", State::Fail),
            ("store", State::Fail),
            ("store", State::Warn),
            ("load", State::Warn),
            ("job", State::Warn),
            ("quarantine", State::Warn),
            ("hint", State::Warn),
        ]
    );
}

#[test]
fn provider_problem_fails_the_check_only_when_no_fallback_exists() {
    let provider =
        |channel, name, problem: Option<&str>| json!({"channel": channel, "name": name, "problem": problem});
    let status = json!({"providers": [provider("email", "smtp://mx:25", Some("denied")), provider("sms", "a", None),
        provider("sms", "b", Some("no balance")), provider("phone", "a", Some("no balance"))]});
    let found = providers(&read::<Status>(&status).unwrap().providers());
    assert_eq!(states(&found), [("provider", State::Warn), ("provider", State::Fail)]);
    assert_eq!(found[0].says, "b (sms): no balance");
}

#[test]
fn provider_problem_from_another_server_names_that_server() {
    let sms = |problem: Option<&str>| json!([{"channel": "sms", "name": "twilio", "problem": problem}]);
    let status = json!({"node": "east", "providers": sms(None),
        "processes": [{"node": "west", "providers": sms(Some("no balance"))}]});
    let found = providers(&read::<Status>(&status).unwrap().providers());
    assert_eq!(found[0].says, "twilio (sms): no balance (reported by west)");
}

#[test]
fn coverage_findings_keep_their_severity() {
    let check = json!({"problems": 1, "warnings": 1, "more": 2,
        "findings": [{"severity": "problem", "summary": "a gap"}, {"severity": "warning", "summary": "one mail only"}]});
    let found = states(&policy_findings(&read(&check).unwrap()))
        .into_iter()
        .map(|(_, state)| state)
        .collect::<Vec<_>>();
    assert_eq!(found, [State::Fail, State::Warn, State::Warn]);
    assert_eq!(states(&policy_findings(&Check::default())), [("reach", State::Ok)]);
}

#[test]
fn clock_skew_is_reported_with_size_and_direction() {
    let at = |text: &str| Timestamp::parse(text).unwrap();
    let before = at("2026-11-27T20:00:00Z");
    let after = at("2026-11-27T20:00:01Z");
    for (now, state, expected) in [
        ("2026-11-27T20:00:00.600Z", State::Ok, "100 ms ahead"),
        ("2026-11-27T20:00:10.500Z", State::Warn, "10 s ahead"),
        ("2026-11-27T19:59:30.500Z", State::Warn, "30 s behind"),
    ] {
        let finding = clock(&read(&json!({"now": now})).unwrap(), before, after).unwrap();
        assert!(finding.state == state && finding.says.contains(expected), "{finding:?}");
    }
}

#[test]
fn shared_database_risk_is_reported_once() {
    let store = |name| json!({"name": name, "url": "postgres://db/pd", "risk": "no synchronous standby"});
    let status = json!({"stores": [store("doors"), store("incidents"), store("notify"), store("archive")]});
    assert_eq!(states(&status_findings(&read(&status).unwrap())), [("store", State::Fail)]);
}
