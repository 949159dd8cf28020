//! The failures that the ordinary test run includes.

use std::io::Write as _;
use std::time::Duration;

use pd_domain::format::{FIRST, NEWEST};
use pd_kit::cluster::alone;
use pd_kit::datacenter::installation::status;
use pd_kit::datacenter::{Failure, Installation, Pace, drill, run};

/// Short: this test checks nothing that needs a long failure.
const PACE: Pace = Pace {
    clients: 2,
    pause: Duration::from_millis(250),
    before: Duration::from_secs(2),
    during: Duration::from_secs(8),
    freeze_duration: Duration::from_secs(10),
    after: Duration::from_secs(4),
    needs_sole_worker: false,
};

#[test]
fn nothing_is_lost_or_repeated_when_a_datacenter_or_a_server_fails() {
    let cluster = alone();
    let mut installation = Installation::start(&cluster);
    // First, while nothing else fails: a drill must be the only failure.
    let (report, passed) = drill(&installation, 0, &["datacenter", "--for", "6s"]);
    let _ = writeln!(std::io::stderr(), "{report}");
    assert!(passed, "{report}\n{}", installation.output());
    // Failures that are slow to repair come last: the next test waits for the repair, not this one.
    let failures =
        [Failure::DatacenterFrozen, Failure::ServerKilled, Failure::QuorumFrozen, Failure::DatacenterKilled];
    for failure in failures {
        let figures = run(&cluster, &mut installation, failure, &PACE);
        // Not by a macro: the figures are of interest when the test passes, too.
        let _ = writeln!(std::io::stderr(), "{figures}");
        assert_eq!(figures.violated_guarantees(), Vec::<String>::new(), "{}", installation.output());
    }
}

#[test]
#[ignore = "needs the binary of 0.3.0 in PD_PREVIOUS_PROGRAM"]
fn nothing_is_lost_or_repeated_in_a_rolling_upgrade() {
    let cluster = alone();
    let mut installation =
        Installation::start_with_binary(&cluster, &std::env::var("PD_PREVIOUS_PROGRAM").unwrap());
    let format = |installation: &Installation| status(&installation.servers[0]).unwrap().format;
    assert_eq!(format(&installation), FIRST, "0.3.0 creates Cassandra installations in the first format");
    let figures = run(&cluster, &mut installation, Failure::Upgrade, &PACE);
    assert_eq!(format(&installation), NEWEST);
    let _ = writeln!(std::io::stderr(), "{figures}");
    assert_eq!(figures.violated_guarantees(), Vec::<String>::new(), "{}", installation.output());
    for server in &installation.servers {
        let slo = server.get("/reports/promise").json()["promise"].take();
        assert!(slo["events_accepted"].as_u64() > Some(0) && slo["away_seconds"] == 0.0, "{slo}");
    }
}
