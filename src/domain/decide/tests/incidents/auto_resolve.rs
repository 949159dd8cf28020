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
fn incident_pages_after_downtime_that_outlasts_its_hold_and_timeout() {
    for scenario in ["auto-pause 15m; 0m trigger db", "window 1m 30m; 2m trigger db"] {
        let (mut world, _) = run(&format!("auto-resolve 10m; {scenario}"));
        world.now = world.now.plus(Duration::from_hours(1));
        let facts = [world.decide(&[]), world.decide(&[])].concat();
        assert!(facts.iter().any(|fact| matches!(fact, Fact::UserPaged(_))), "{scenario}: {facts:?}");
        assert!(world.state.incidents.values().all(|incident| incident.is_open()), "{scenario}: {facts:?}");
    }
}
