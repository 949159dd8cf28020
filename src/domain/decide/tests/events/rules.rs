//! Tests of event rules and grouping.

use crate::command::{CommandOutput, CommandResult, Operation, Rejection};
use crate::decide::tests::script::{check, run};
use crate::decide::tests::script_steps::{assert_rejected, rule, service_id};
use crate::decide::tests::world::World;
use crate::event::Severity;
use crate::event::rule::{Actions, Rule, RuleScope};
use crate::evolve::snapshot;
use crate::id::ServiceId;
use crate::incident::LogEntryKind;

#[test]
fn event_rule_suppresses_or_drops_only_matching_triggers() {
    check(
        "rule noise if severity == 'info' then suppress; 0m trigger a severity=info; 1m trigger b; 2h",
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1m: #2 opened, #2 level 1 ann, page ann
         31m: #2 level 2 bob, page bob
         61m: #2 last resort eve, #2 exhausted, page eve",
    );
    check(
        "rule test if source is startingwith('test') then drop; \
         0m trigger a source=test-1 + trigger b source=test-2; 1m trigger c source=prod",
        "0m: test dropped 2
         1m: #1 opened, #1 level 1 ann, page ann",
    );
    // Acknowledge and resolve events are never dropped, so an open alert can always be closed.
    check(
        "rule test if source == 'gone' then drop; 0m trigger a; 1m resolve a source=gone",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    // A suppressed incident that is never resolved does not stay open forever.
    check(
        "rule noise then suppress; 0m trigger a; 25h",
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1440m: #1 resolved (AutoResolveTimeout)",
    );
}

#[test]
fn suppressed_alert_pages_when_severity_increases() {
    check(
        "rule mild if severity != 'critical' then suppress; \
         0m trigger a severity=warning; 1m trigger a severity=warning; 2m trigger a severity=critical",
        "0m: #1 opened, #1 mild: suppressed, #1 suppressed
         1m: #1 repeated 1
         2m: #1 repeated 1, #1 released (NotSuppressed), #1 level 1 ann, page ann",
    );
}

#[test]
fn repeat_is_paused_no_longer_than_it_would_be_on_its_own() {
    let start = "rule slow if source == 'slow' then pause 1h; rule brief if source == 'brief' then pause 5m; \
                 rule lab if source == 'lab' then suppress; 0m trigger a source=slow";
    for (source, expected) in [
        ("prod", ", #1 released (NotPaused), #1 level 1 ann, page ann"),
        ("brief", ", #1 paused until 6m"),
        ("slow", ""),
        ("lab", ""),
    ] {
        check(
            &format!("{start}; 1m trigger a source={source}"),
            &format!(
                "0m: #1 opened, #1 slow: paused 3600s, #1 paused until 60m\n1m: #1 repeated 1{expected}"
            ),
        );
    }
}

#[test]
fn paused_alert_pages_only_if_still_firing() {
    check(
        "rule flap if component == 'link' then pause 5m; 0m trigger a component=link; 4m resolve a; 2h",
        "0m: #1 opened, #1 flap: paused 300s, #1 paused until 5m
         4m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    check(
        "auto-pause 5m; 0m trigger a; 3m trigger a; 6m",
        "0m: #1 opened, #1 paused until 5m
         3m: #1 repeated 1
         5m: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    // The pause is measured from when the event was accepted, so time spent in a backlog counts toward it.
    check("auto-pause 5m; 9m trigger a late=6m", "9m: #1 opened, #1 level 1 ann, page ann");
    // An incident that is acknowledged while paused does not page when the pause ends.
    check(
        "auto-pause 5m; 0m trigger a; 1m ann ack 1; 1h",
        "0m: #1 opened, #1 paused until 5m
         1m: #1 acknowledged",
    );
}

#[test]
fn later_rules_see_changes_made_by_earlier_rules() {
    check(
        "severity-based; rule a if severity == 'info' then severity error; \
         rule b if severity == 'error' then set summary=worse: {{ summary }}, note look at {{ source }}; \
         rule c if summary is startingwith('worse') then stop; rule d then suppress; \
         0m trigger k severity=info source=db-1",
        "0m: #1 opened, #1 a: severity error, #1 b: summary=worse: k is broken and noted look at db-1, \
         #1 level 1 ann, page ann",
    );
    let (world, _) = run(
        "severity-based; rule a then severity info, set summary=S, note N, set class={{ custom_details.c }}; \
         0m trigger k severity=critical c=x",
    );
    let incident = world.state.incidents.values().next().unwrap();
    let alert = &incident.alerts[0];
    assert_eq!((incident.title.as_ref(), incident.urgency.as_str()), ("S", "low"));
    assert_eq!(alert.digest.summary.as_ref(), "k is broken", "rules should not modify the received digest");
    assert_eq!(alert.digest.severity, Severity::Critical);
    assert_eq!((alert.summary(), alert.severity()), ("S", Severity::Info));
    assert_eq!(alert.amended.as_ref().unwrap().class.as_deref(), Some("x"));
    assert!(incident.timeline.iter().any(
        |entry| matches!(&entry.what, LogEntryKind::Annotated { content, .. } if content.as_ref() == "N")
    ));
}

#[test]
fn global_rule_can_route_event_to_another_service() {
    let start = "service db cid; global db if source is startingwith('db-') then route db; \
                 global last then note not reached; rule own then severity info; ";
    check(
        &format!("{start}0m trigger a source=db-1; 1m trigger b source=web-1; 2m resolve a"),
        "0m: #1 opened, #1 db: routed to db, #1 level 1 cid, page cid
         1m: #2 opened, #2 last: noted not reached, #2 own: severity info, #2 level 1 ann, page ann
         2m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    let (mut world, _) = run("service db cid");
    let db = service_id(&world, "db");
    let set = |scope, actions: Actions| Operation::SetRules {
        scope,
        rules: vec![Rule {
            shadow: false,
            include_protected_teams: false,
            name: "r".into(),
            condition: None,
            disabled: false,
            stop: false,
            actions,
        }],
    };
    let route = |to| Actions { route: Some(to), ..Actions::default() };
    assert_rejected(&mut world, set(RuleScope::Service(db), route(db)), "only global rules can route");
    let gone = "P0GONE0".parse::<ServiceId>().unwrap();
    assert_rejected(&mut world, set(RuleScope::Global, route(gone)), "no service with ID P0GONE0");
    assert!(matches!(
        world.submit(None, set(RuleScope::Global, route(db))),
        CommandResult::Done(CommandOutput::Changed)
    ));
    assert!(matches!(
        world.submit(None, set(RuleScope::Global, route(db))),
        CommandResult::Done(CommandOutput::Unchanged)
    ));
    let verdict = world.submit(None, Operation::DeleteService { id: db });
    assert!(
        matches!(&verdict, CommandResult::Rejected(Rejection::InUse { errors }) if errors[0].contains("routes to this service"))
    );
}

#[test]
fn events_are_deduplicated_by_rewritten_dedup_key() {
    check(
        "rule host if custom_details.host is defined then set dedup_key=host/{{ custom_details.host }}; \
         0m trigger a host=h1; 1m trigger b host=h1; 2m resolve b host=h1; 3m trigger c; 4m resolve c host=h9",
        "0m: #1 opened, #1 host: dedup_key=host/h1, #1 level 1 ann, page ann
         1m: #1 repeated 1
         2m: #1 alert over, #1 resolved (AlertsResolved)
         3m: #2 opened, #2 level 1 ann, page ann
         4m: #2 alert over, #2 resolved (AlertsResolved)",
    );
}

#[test]
fn rule_that_fails_to_evaluate_is_skipped_and_counted() {
    check(
        "rule odd if summary + 1 == 2 then suppress; rule empty then set source={{ custom_details.none }}; 0m trigger a",
        "0m: #1 opened, #1 level 1 ann, empty failed 1, odd failed 1, page ann",
    );
    let (world, _) = run("rule odd if summary + 1 == 2 then suppress; 0m trigger a + trigger b");
    let count = world.state.rule_counts.values().next().unwrap();
    assert_eq!(count.failed, 2);
    assert!(count.last_failure.as_ref().unwrap().contains("operation"), "{count:?}");
}

#[test]
fn error_for_invalid_rule_includes_its_name_and_position() {
    let mut world = World::new();
    let mut check = |text: &str, expected: &str| {
        let good = rule(&world, "good then suppress");
        let rules = vec![good, rule(&world, text)];
        assert_rejected(&mut world, Operation::SetRules { scope: RuleScope::Global, rules }, expected);
    };
    check(
        "bad if sevrity == 'x' then suppress",
        "event_rules[1] (`bad`).condition: unknown name `sevrity` at character 1",
    );
    check("bad if severity == then suppress", "event_rules[1] (`bad`).condition: ");
    check("bad then set source={{ sorce }}", "event_rules[1] (`bad`).actions.source: unknown name `sorce`");
    check("bad then note {{ x", "event_rules[1] (`bad`).actions.note: ");
    check("bad then drop, severity info", "`drop` cannot be combined with other actions");
    check("good then stop", "event_rules[1].name: duplicate rule name `good`");
    check(" then stop", "event_rules[1].name cannot be empty");
    check(
        "bad then pause 48h",
        "event_rules[1] (`bad`).actions.pause must be between 1 second and 1 day (got 2 days)",
    );
    assert!(world.state.rules.is_empty(), "a rejected change should not be partially applied");
}

#[test]
fn alerts_are_grouped_by_time() {
    check(
        "group time 5m; 0m trigger a; 4m trigger b; 6m trigger c; 7m resolve a; 8m resolve b",
        "0m: #1 opened, #1 level 1 ann, page ann
         4m: b joined #1
         6m: #2 opened, #2 level 1 ann, page ann
         7m: #1 alert over
         8m: #1 alert over, #1 resolved (AlertsResolved)",
    );
    check(
        "group time; 0m trigger a; 1m ann ack 1; 20m trigger b; 21m ann resolve 1; 22m trigger c",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: #1 acknowledged
         20m: b joined #1
         21m: #1 resolved (Requested)
         22m: #2 opened, #2 level 1 ann, page ann",
    );
}

#[test]
fn alerts_are_grouped_by_fields() {
    check(
        "group all source,custom_details.dc 10m; 0m trigger a source=s dc=x; 9m trigger b source=s dc=x; \
         10m trigger c source=s dc=y; 18m trigger d source=s dc=x; 19m trigger e source=s",
        "0m: #1 opened, #1 level 1 ann, page ann
         9m: b joined #1
         10m: #2 opened, #2 level 1 ann, page ann
         18m: d joined #1
         19m: #3 opened, #3 level 1 ann, page ann",
    );
    check(
        "group any source,component 10m; 0m trigger a source=s component=c; 1m trigger b source=t component=c; \
         2m trigger d source=t component=z",
        "0m: #1 opened, #1 level 1 ann, page ann
         1m: b joined #1
         2m: #2 opened, #2 level 1 ann, page ann",
    );
    // Rules apply before grouping, so grouping uses the rewritten fields and skips suppressed alerts.
    check(
        "group all source 10m; rule one if source is startingwith('db') then set source=db; \
         rule mild if severity == 'info' then suppress; \
         0m trigger a source=db-1; 1m trigger b source=db-2; 2m trigger c source=db-3 severity=info",
        "0m: #1 opened, #1 one: source=db, #1 level 1 ann, page ann
         1m: b joined #1, #1 one: source=db
         2m: #2 opened, #2 one: source=db, #2 mild: suppressed, #2 suppressed",
    );
    let (world, _) = run("group time; 0m trigger a; 1m trigger b");
    let restored = snapshot::restore(snapshot::records(&world.state));
    assert_eq!(restored, world.state);
}
