//! Tests that the auto-resolve timeout leaves an incident time to page.

use crate::decide::tests::script::run;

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
