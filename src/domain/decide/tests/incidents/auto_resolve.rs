//! Tests that the auto-resolve timeout leaves an incident time to page.

use std::time::Duration;

use crate::decide::tests::script::run;
use crate::fact::Fact;

#[test]
fn timeout_counts_from_when_the_incident_starts_paging() {
    for (scenario, resolved_at) in [
        ("0m trigger db; 1m ann ack 1", 10),
        ("auto-pause 15m; 0m trigger db; 16m ann ack 1", 25),
        ("auto-pause 8m; 0m trigger db; 9m ann ack 1", 18),
        ("window 1m 200m; 2m trigger db; 201m ann ack 1", 210),
        ("severity-based; 0m trigger db severity=warning; 8m trigger db severity=critical; 9m ann ack 1", 18),
        ("rule quiet then suppress; 0m trigger db", 10),
    ] {
        let (_, description) = run(&format!("auto-resolve 10m; {scenario}; 5h"));
        let expected = format!("{resolved_at}m: #1 resolved (AutoResolveTimeout)");
        assert_eq!(description.lines().last(), Some(&*expected), "{scenario}\n{description}");
    }
}

#[test]
fn pages_that_fell_due_during_downtime_are_not_canceled_by_the_timeout() {
    let just_past_timeout = Duration::from_secs(10 * 60 + 5);
    for (scenario, downtime) in [
        ("auto-pause 15m; 0m trigger db", Duration::from_hours(1)),
        ("window 1m 30m; 2m trigger db", Duration::from_hours(1)),
        ("policy ann 5m / bob 5m; 0m trigger db", just_past_timeout),
        ("ack-timeout 5m; 0m trigger db; 0m ann ack 1", just_past_timeout),
    ] {
        let (mut world, _) = run(&format!("auto-resolve 10m; {scenario}"));
        world.now = world.now.plus(downtime);
        let facts = [world.decide(&[]), world.decide(&[])].concat();
        assert!(facts.iter().any(|fact| matches!(fact, Fact::UserPaged(_))), "{scenario}: {facts:?}");
        assert!(world.state.incidents.values().all(|incident| incident.is_open()), "{scenario}: {facts:?}");
    }
}
