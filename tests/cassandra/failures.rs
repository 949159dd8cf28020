//! The failure scenarios that are part of the regular test run.

use std::io::Write as _;
use std::time::Duration;

use pd_domain::format::NEWEST;
use pd_kit::cluster::alone;
use pd_kit::database_outage::{Timing, Variant, on_cassandra};
use pd_kit::datacenter::installation::status;
use pd_kit::datacenter::{Failure, Installation, Pace, drill, run};

/// The timing of the scenarios. The durations are short, because none of these checks needs a long outage.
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
fn datacenter_and_server_failures_do_not_lose_or_duplicate_alerts() {
    let cluster = alone();
    let mut installation = Installation::start(&cluster);
    // Run the drill first, because it must be the only failure in progress.
    let (report, passed) = drill(&installation, 0, &["datacenter", "--for", "6s"]);
    let _ = writeln!(std::io::stderr(), "{report}");
    assert!(passed, "{report}\n{}", installation.output());
    // Inject the failures that are slow to recover from last. This test then does not have to wait for the
    // recovery; the next test does.
    let failures =
        [Failure::DatacenterFrozen, Failure::ServerKilled, Failure::QuorumFrozen, Failure::DatacenterKilled];
    for failure in failures {
        let figures = run(&cluster, &mut installation, failure, &PACE);
        // Write to stderr directly, because the test harness captures `eprintln!` and the figures are useful even
        // when the test passes.
        let _ = writeln!(std::io::stderr(), "{figures}");
        assert_eq!(figures.violated_guarantees(), Vec::<String>::new(), "{}", installation.output());
    }
}

#[test]
fn three_servers_page_escalate_and_take_responses_while_the_cluster_is_frozen() {
    for report in on_cassandra(&alone(), &[Variant::AllCutOff], Timing::SHORT) {
        let _ = writeln!(std::io::stderr(), "{report}");
        report.assert_guarantees();
    }
}

#[test]
#[ignore = "needs the binary of an earlier release in PD_PREVIOUS_PROGRAM"]
fn rolling_upgrade_does_not_lose_or_duplicate_alerts() {
    let cluster = alone();
    let mut installation =
        Installation::start_with_binary(&cluster, &std::env::var("PD_PREVIOUS_PROGRAM").unwrap());
    let format = |installation: &Installation| status(&installation.servers[0]).unwrap().format;
    assert!(format(&installation) < NEWEST, "the earlier release should use an earlier storage format");
    let figures = run(&cluster, &mut installation, Failure::Upgrade, &PACE);
    assert_eq!(format(&installation), NEWEST);
    let _ = writeln!(std::io::stderr(), "{figures}");
    assert_eq!(figures.violated_guarantees(), Vec::<String>::new(), "{}", installation.output());
    for server in &installation.servers {
        let slo = server.get("/reports/promise").json()["promise"].take();
        assert!(slo["events_accepted"].as_u64() > Some(0) && slo["away_seconds"] == 0.0, "{slo}");
    }
}
