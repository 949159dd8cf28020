//! Tests that more severe events raise the urgency of an open incident.

use proptest::prelude::*;

use crate::access::actor::Agent;
use crate::decide::tests::script::{check, run};
use crate::decide::tests::system::properties::check_state;
use crate::event::Severity;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::Incident;
use crate::user::Urgency;

const LOW: &str = "0m: #1 opened, #1 level 1 ann, page ann (low)";
const RAISED: &str = "#1 is high, pages of #1 called back, page ann";

#[test]
fn repeated_alert_pages_again_when_severity_increases() {
    for (events, expected) in [
        // The incident pages again only once, because the second repeat is no more severe than the first.
        (
            "5m trigger db severity=critical; 6m trigger db severity=critical",
            format!("5m: #1 repeated 1, {RAISED}\n6m: #1 repeated 1"),
        ),
        ("5m trigger db severity=error", format!("5m: #1 repeated 1, {RAISED}")),
        (
            "5m trigger db severity=warning; 6m trigger db severity=info",
            "5m: #1 repeated 1\n6m: #1 repeated 1".into(),
        ),
        // The urgency is never lowered automatically.
        (
            "5m trigger db severity=critical; 6m trigger db severity=info",
            format!("5m: #1 repeated 1, {RAISED}\n6m: #1 repeated 1"),
        ),
        // An urgency that a user lowered stays low until the severity increases further.
        (
            "5m trigger db severity=error; 6m bob urgency 1 low; 7m trigger db severity=error; \
             8m trigger db severity=critical",
            format!(
                "5m: #1 repeated 1, {RAISED}\n6m: #1 is low\n7m: #1 repeated 1\n8m: #1 repeated 1, {RAISED}"
            ),
        ),
        // Within one batch, the earlier repeats are counted and only one page is sent, at the end.
        (
            "5m trigger db severity=info + trigger db severity=error + trigger db severity=critical",
            "5m: #1 repeated 2, #1 is high, pages of #1 called back, #1 repeated 1, page ann".into(),
        ),
    ] {
        check(
            &format!("severity-based; 0m trigger db severity=warning; {events}"),
            &format!("{LOW}\n{expected}"),
        );
    }
    check(
        "severity-based; 0m trigger db severity=warning + trigger db severity=critical",
        "0m: #1 opened, #1 level 1 ann, #1 repeated 1, #1 is high, page ann",
    );
}

#[test]
fn incident_pages_again_when_more_severe_alert_joins_its_group() {
    check(
        "severity-based; group time; 0m trigger a severity=warning; 1m trigger b severity=critical; \
         2m trigger c severity=critical; 3m trigger a severity=critical",
        &format!("{LOW}\n1m: b joined #1, {RAISED}\n2m: c joined #1\n3m: #1 repeated 1"),
    );
    // During the maintenance window, the critical alert `c` opens a separate, held incident instead of raising the
    // urgency of #1. Later alerts join that incident.
    check(
        "severity-based; group time; window 10m 30m; 0m trigger a severity=warning; 9m ann urgency 1 low; \
         11m trigger b severity=info; 12m trigger c severity=critical; 13m trigger d severity=critical; 30m",
        &format!(
            "{LOW}\n11m: b joined #1\n12m: #2 opened, #2 in maintenance until 30m\n13m: d joined #2
             30m: #1 level 2 bob, #2 released (MaintenanceEnded), #2 level 1 ann, page bob (low), page ann"
        ),
    );
}

#[test]
fn severity_affects_urgency_only_on_severity_based_services() {
    check(
        "0m trigger db severity=warning; 1m ann urgency 1 low; 2m trigger db severity=critical",
        "0m: #1 opened, #1 level 1 ann, page ann\n1m: #1 is low\n2m: #1 repeated 1",
    );
    // With support hours that ignore severity, the urgency is not raised until those hours begin.
    check(
        "hours 8 17; 0m trigger db severity=warning; 1m trigger db severity=critical",
        &format!("{LOW}\n1m: #1 repeated 1"),
    );
}

#[test]
fn acknowledger_gets_one_reminder_when_urgency_is_raised() {
    let acknowledged = format!("{LOW}\n1m: #1 acknowledged\n");
    let start = "severity-based; 0m trigger db severity=warning; 1m bob ack 1; ";
    check(
        &format!("{start} 2m trigger db severity=critical; 3m trigger db severity=critical; 5h"),
        &format!("{acknowledged}2m: #1 repeated 1, #1 is high, remind bob\n3m: #1 repeated 1"),
    );
    // The immediate reminder also restarts the regular reminder interval.
    check(
        &format!("reminders 20m; {start} 11m trigger db severity=critical; 32m"),
        &format!("{acknowledged}11m: #1 repeated 1, #1 is high, remind bob\n31m: remind bob"),
    );
    // Raising the urgency cancels a snooze, so that the page escalates if it is missed.
    check(
        &format!("reminders 20m; {start} 2m bob snooze 1 1h; 3m trigger db severity=critical; 34m"),
        &format!(
            "{acknowledged}2m: #1 snoozed until 62m
             3m: #1 repeated 1, #1 is high, #1 triggered again, #1 level 1 ann, page ann
             33m: #1 level 2 bob, page bob"
        ),
    );
}

/// Returns what a scenario did at this minute.
fn effects_at(minute: &str, scenario: &str) -> String {
    run(scenario).1.lines().filter(|line| line.starts_with(minute)).collect()
}

#[test]
fn first_critical_event_ends_a_snooze_even_if_a_user_already_raised_the_urgency() {
    let start = "severity-based; group time; reopen 10m; 0m trigger db severity=warning; 1m ann snooze 1 8h; \
                 2m bob urgency 1 high";
    for event in ["4m trigger db", "4m trigger cache", "3m resolve db; 4m trigger db"] {
        let scenario =
            format!("{start}; {event} severity=error; 5m ann snooze 1 8h; 6m trigger db severity=critical");
        assert!(effects_at("4m", &scenario).ends_with("#1 level 1 ann, page ann"), "{event}");
        assert!(!effects_at("6m", &scenario).contains("page"), "{event}");
    }
}

#[test]
fn merged_low_urgency_alert_does_not_hide_a_later_critical_event() {
    let start = "severity-based; 0m trigger db severity=warning; 0m trigger cache severity=critical; \
                 1m ann urgency 2 low; 2m ann merge 1 2";
    let critical = "4m trigger db severity=critical";
    assert!(effects_at("4m", &format!("{start}; {critical}")).ends_with(RAISED));
    let lowered_again = format!("{start}; 3m ann urgency 1 high; 3m ann urgency 1 low; {critical}");
    assert!(!effects_at("4m", &lowered_again).contains("page"));
}

#[test]
fn undoing_acknowledgment_sends_new_page_if_severity_increased() {
    let scenario = "severity-based; 0m trigger db severity=warning; 0m page 1 reached; 1m ann ack 1; ";
    let acknowledged = format!("{LOW}\n1m: #1 acknowledged\n");
    check(
        &format!("{scenario} 2m trigger db severity=critical; 3m ann undo"),
        &format!(
            "{acknowledged}2m: #1 repeated 1, #1 is high, remind ann\n3m: #1 as before, pages of #1 called back, page ann"
        ),
    );
    check(
        &format!("{scenario} 2m trigger db severity=warning; 3m ann undo"),
        &format!("{acknowledged}2m: #1 repeated 1\n3m: #1 as before"),
    );
}

#[test]
fn held_incident_is_released_with_raised_urgency() {
    check(
        "severity-based; auto-pause 5m; 0m trigger db severity=warning; 1m trigger db severity=critical; 5m",
        "0m: #1 opened, #1 paused until 5m
         1m: #1 repeated 1, #1 is high
         5m: #1 released (StillFiring), #1 level 1 ann, page ann",
    );
    check(
        "severity-based; window 0m 30m; 1m trigger db severity=info; 2m trigger db severity=error; 30m",
        "1m: #1 opened, #1 in maintenance until 30m
         2m: #1 repeated 1, #1 is high
         30m: #1 released (MaintenanceEnded), #1 level 1 ann, page ann",
    );
    // A suppressed event does not raise the urgency of an incident that is already paging. The next unsuppressed
    // event does.
    let rule = "severity-based; rule noise if custom_details.noise == 'yes' then suppress; ";
    check(
        &format!(
            "{rule} 0m trigger db severity=warning; 1m trigger db severity=critical noise=yes; \
             2m trigger db severity=critical"
        ),
        &format!("{LOW}\n1m: #1 repeated 1\n2m: #1 repeated 1, {RAISED}"),
    );
    check(
        &format!(
            "{rule} 0m trigger db severity=warning noise=yes; 1m trigger db severity=critical noise=yes; \
             2m trigger db severity=info"
        ),
        "0m: #1 opened, #1 noise: suppressed, #1 suppressed
         1m: #1 repeated 1, #1 is high
         2m: #1 repeated 1, #1 released (NotSuppressed), #1 level 1 ann, page ann",
    );
}

#[test]
fn severity_set_by_rule_determines_urgency() {
    check(
        "severity-based; rule disk if custom_details.full == 'yes' then severity critical; \
         0m trigger db severity=warning; 1m trigger db severity=warning full=yes",
        &format!("{LOW}\n1m: #1 repeated 1, #1 disk: severity critical, {RAISED}"),
    );
    check(
        "severity-based; rule test if custom_details.test == 'yes' then severity info; \
         0m trigger db severity=warning; 1m trigger db severity=critical test=yes",
        &format!("{LOW}\n1m: #1 repeated 1"),
    );
}

#[test]
fn raised_urgency_restarts_exhausted_escalation() {
    check(
        "severity-based; policy ann 5m / bob 5m; 0m trigger db severity=warning; 0m page 1 reached; 11m; \
         12m trigger db severity=critical; 17m",
        &format!(
            "{LOW}\n5m: #1 level 2 bob, page bob (low)\n10m: #1 exhausted
             12m: #1 repeated 1, #1 is high, pages of #1 called back, #1 level 1 ann, page ann
             17m: #1 level 2 bob, page bob"
        ),
    );
}

#[test]
fn trigger_that_reopens_incident_can_raise_its_urgency() {
    check(
        "severity-based; reopen 10m; 0m trigger db severity=warning; 1m resolve db; 2m trigger db severity=critical",
        &format!(
            "{LOW}\n1m: #1 alert over, #1 resolved (AlertsResolved)
             2m: #1 reopened, #1 is high, #1 level 1 ann, page ann"
        ),
    );
}

#[test]
fn raising_alert_severity_does_not_overwrite_title_set_by_user() {
    let (mut world, _) = run("severity-based; rule title if severity == 'warning' then set summary=S; \
         0m trigger db severity=warning; 1m trigger db severity=critical; 2m trigger db severity=info");
    let incident =
        |world: &crate::decide::tests::world::World| world.state.incidents[&IncidentNumber::new(1)].clone();
    let alert = &incident(&world).alerts[0];
    // The rule sets the title only for warnings, so the critical event replaces that title. In the next scenario,
    // the rule applies to all events and its title is kept.
    assert_eq!((alert.severity(), alert.summary(), alert.events), (Severity::Critical, "db is broken", 3));
    assert_eq!(alert.digest.severity, Severity::Warning);
    world =
        run("rule title then set summary=S; 0m trigger db severity=warning; 1m trigger db severity=critical")
            .0;
    assert_eq!(&*incident(&world).title, "S");
    // A title set by a user is kept, even though the alert's summary is updated along with its severity.
    world = run(
        "severity-based; rule title if severity == 'warning' then set summary=S; 0m trigger db severity=warning",
    )
    .0;
    let mut change = crate::decide::tests::script::change(1);
    change.title = Some("ours".into());
    world.submit(Some("ann"), crate::command::Operation::UpdateIncidents(vec![change]));
    let mut event = world.event(crate::event::EventAction::Trigger, "db", 1, std::time::Duration::ZERO);
    crate::decide::tests::script_steps::set_event_fields(&mut event, &["severity=critical"]);
    world.decide(&[event]);
    let incident = incident(&world);
    assert_eq!((&*incident.title, incident.urgency), ("ours", Urgency::High));
    assert_eq!(incident.alerts[0].severity(), Severity::Critical);
}

/// A random step of a scenario, without its time.
fn step() -> impl Strategy<Value = String> {
    let event = ("[abc]", proptest::sample::select(vec!["critical", "error", "warning", "info"]))
        .prop_map(|(key, severity)| format!("trigger {key} severity={severity}"));
    let other = proptest::sample::select(vec![
        "resolve a",
        "resolve b",
        "ack c",
        "ann ack 1",
        "ann unack 1",
        "ann resolve 1",
        "bob snooze 2 20m",
    ]);
    prop_oneof![5 => event, 1 => other.prop_map(str::to_owned)]
}

fn build_scenario(set_up: &str, steps: &[(u64, String)]) -> String {
    let mut scenario = format!("severity-based; {set_up}");
    let mut minute = 0;
    for (delay, step) in steps {
        minute += delay;
        scenario.push_str(&format!("; {minute}m {step}"));
    }
    format!("{scenario}; {}m", minute + 60)
}

fn set_up() -> impl Strategy<Value = &'static str> {
    proptest::sample::select(vec![
        "auto-resolve 9h",
        "group time",
        "group time; auto-pause 3m",
        "group time; window 5m 30m; reopen 30m",
        "reopen 20m; ack-timeout 10m; policy ann 5m / bob 5m x1",
    ])
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn urgency_follows_most_severe_event_unless_user_changes_it(
        set_up in set_up(),
        steps in proptest::collection::vec((0..6u64, step()), 0..24),
    ) {
        let (world, description) = run(&build_scenario(set_up, &steps));
        check_state(&world.state);
        let expected = |incident: &Incident| {
            let worst = incident.alerts.iter().map(crate::incident::Alert::severity).min();
            if worst <= Some(Severity::Error) { Urgency::High } else { Urgency::Low }
        };
        for incident in world.state.incidents.values() {
            prop_assert_eq!(incident.urgency, expected(incident), "{}", description);
        }
    }

    #[test]
    fn urgency_is_never_lowered_automatically(
        set_up in set_up(),
        steps in proptest::collection::vec(
            (0..6u64, prop_oneof![4 => step(), 1 => Just("bob urgency 1 low".to_owned())]), 0..24
        ),
    ) {
        let (world, description) = run(&build_scenario(set_up, &steps));
        for (_, fact) in &world.log {
            if let Fact::UrgencyChanged { urgency: Urgency::Low, by, .. } = fact {
                prop_assert_eq!(*by, Agent::User(world.user("bob")), "{}", description);
            }
        }
    }
}
