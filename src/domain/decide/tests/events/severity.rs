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
fn a_repeat_that_is_worse_than_before_pages_anew() {
    for (events, expected) in [
        // Once: then it is no worse than before.
        (
            "5m trigger db severity=critical; 6m trigger db severity=critical",
            format!("5m: #1 repeated 1, {RAISED}\n6m: #1 repeated 1"),
        ),
        ("5m trigger db severity=error", format!("5m: #1 repeated 1, {RAISED}")),
        (
            "5m trigger db severity=warning; 6m trigger db severity=info",
            "5m: #1 repeated 1\n6m: #1 repeated 1".into(),
        ),
        // It never falls by itself.
        (
            "5m trigger db severity=critical; 6m trigger db severity=info",
            format!("5m: #1 repeated 1, {RAISED}\n6m: #1 repeated 1"),
        ),
        // What somebody has lowered stays low, until it gets worse still.
        (
            "5m trigger db severity=error; 6m bob urgency 1 low; 7m trigger db severity=error; \
             8m trigger db severity=critical",
            format!(
                "5m: #1 repeated 1, {RAISED}\n6m: #1 is low\n7m: #1 repeated 1\n8m: #1 repeated 1, {RAISED}"
            ),
        ),
        // In one batch: the repeats before it are counted, and the page at its end is the only one.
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
fn an_alert_that_joins_and_is_worse_than_all_before_pages_anew() {
    check(
        "severity-based; group time; 0m trigger a severity=warning; 1m trigger b severity=critical; \
         2m trigger c severity=critical; 3m trigger a severity=critical",
        &format!("{LOW}\n1m: b joined #1, {RAISED}\n2m: c joined #1\n3m: #1 repeated 1"),
    );
    // By itself the alert would be held, so it opens an incident of its own, which later ones join.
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
fn where_the_urgency_does_not_follow_the_severity_it_stays() {
    check(
        "0m trigger db severity=warning; 1m ann urgency 1 low; 2m trigger db severity=critical",
        "0m: #1 opened, #1 level 1 ann, page ann\n1m: #1 is low\n2m: #1 repeated 1",
    );
    // Support hours that ignore the severity: the urgency rises when they begin, not before.
    check(
        "hours 8 17; 0m trigger db severity=warning; 1m trigger db severity=critical",
        &format!("{LOW}\n1m: #1 repeated 1"),
    );
}

#[test]
fn who_acknowledged_is_told_once_and_it_stays_acknowledged() {
    let told = format!("{LOW}\n1m: #1 acknowledged\n");
    let start = "severity-based; 0m trigger db severity=warning; 1m bob ack 1; ";
    check(
        &format!("{start} 2m trigger db severity=critical; 3m trigger db severity=critical; 5h"),
        &format!("{told}2m: #1 repeated 1, #1 is high, remind bob\n3m: #1 repeated 1"),
    );
    // The reminder interval restarts.
    check(
        &format!("reminders 20m; {start} 11m trigger db severity=critical; 32m"),
        &format!("{told}11m: #1 repeated 1, #1 is high, remind bob\n31m: remind bob"),
    );
    // A snooze ends, so that the page escalates if it is missed.
    check(
        &format!("reminders 20m; {start} 2m bob snooze 1 1h; 3m trigger db severity=critical; 34m"),
        &format!(
            "{told}2m: #1 snoozed until 62m
             3m: #1 repeated 1, #1 is high, #1 triggered again, #1 level 1 ann, page ann
             33m: #1 level 2 bob, page bob"
        ),
    );
}

#[test]
fn an_undone_acknowledgement_pages_what_got_worse_meanwhile() {
    let story = "severity-based; 0m trigger db severity=warning; 0m page 1 reached; 1m ann ack 1; ";
    let told = format!("{LOW}\n1m: #1 acknowledged\n");
    check(
        &format!("{story} 2m trigger db severity=critical; 3m ann undo"),
        &format!(
            "{told}2m: #1 repeated 1, #1 is high, remind ann\n3m: #1 as before, pages of #1 called back, page ann"
        ),
    );
    check(
        &format!("{story} 2m trigger db severity=warning; 3m ann undo"),
        &format!("{told}2m: #1 repeated 1\n3m: #1 as before"),
    );
}

#[test]
fn what_is_held_back_comes_out_with_the_new_urgency() {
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
    // A suppressed event does not raise the urgency of an incident that pages; the next one that is not suppressed
    // does.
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
fn a_rule_says_how_bad_it_is() {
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
fn a_policy_that_was_gone_through_begins_anew() {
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
fn a_trigger_that_reopens_may_be_worse_than_before() {
    check(
        "severity-based; reopen 10m; 0m trigger db severity=warning; 1m resolve db; 2m trigger db severity=critical",
        &format!(
            "{LOW}\n1m: #1 alert over, #1 resolved (AlertsResolved)
             2m: #1 reopened, #1 is high, #1 level 1 ann, page ann"
        ),
    );
}

#[test]
fn an_alert_is_as_bad_as_the_worst_of_its_events_and_keeps_what_people_wrote() {
    let (mut world, _) = run("severity-based; rule title if severity == 'warning' then set summary=S; \
         0m trigger db severity=warning; 1m trigger db severity=critical; 2m trigger db severity=info");
    let incident =
        |world: &crate::decide::tests::world::World| world.state.incidents[&IncidentNumber::new(1)].clone();
    let alert = &incident(&world).alerts[0];
    // That title was for a warning. One that a rule writes for all events stays.
    assert_eq!((alert.severity(), alert.summary(), alert.events), (Severity::Critical, "db is broken", 3));
    assert_eq!(alert.digest.severity, Severity::Warning);
    world =
        run("rule title then set summary=S; 0m trigger db severity=warning; 1m trigger db severity=critical")
            .0;
    assert_eq!(&*incident(&world).title, "S");
    // A user's title stays, although the alert's own is set again with the severity.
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
    let mut story = format!("severity-based; {set_up}");
    let mut minute = 0;
    for (later, step) in steps {
        minute += later;
        story.push_str(&format!("; {minute}m {step}"));
    }
    format!("{story}; {}m", minute + 60)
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
    fn without_people_the_urgency_is_that_of_the_worst_event(
        set_up in set_up(),
        steps in proptest::collection::vec((0..6u64, step()), 0..24),
    ) {
        let (world, told) = run(&build_scenario(set_up, &steps));
        check_state(&world.state);
        let expected = |incident: &Incident| {
            let worst = incident.alerts.iter().map(crate::incident::Alert::severity).min();
            if worst <= Some(Severity::Error) { Urgency::High } else { Urgency::Low }
        };
        for incident in world.state.incidents.values() {
            prop_assert_eq!(incident.urgency, expected(incident), "{}", told);
        }
    }

    #[test]
    fn only_people_lower_the_urgency(
        set_up in set_up(),
        steps in proptest::collection::vec(
            (0..6u64, prop_oneof![4 => step(), 1 => Just("bob urgency 1 low".to_owned())]), 0..24
        ),
    ) {
        let (world, told) = run(&build_scenario(set_up, &steps));
        for (_, fact) in &world.log {
            if let Fact::UrgencyChanged { urgency: Urgency::Low, by, .. } = fact {
                prop_assert_eq!(*by, Agent::User(world.user("bob")), "{}", told);
            }
        }
    }
}
