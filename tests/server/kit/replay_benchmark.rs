//! Tests the statistics of the `replay` benchmark, which can be computed without a cluster.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_kit::datacenter::Intake;

#[test]
fn intake_rates_count_only_events_within_phase() {
    let at = |second| Timestamp::EPOCH.plus(Duration::from_secs(second));
    let during = Intake::of(&[9, 10, 11, 11, 12].map(at), &[10, 13].map(at), at(10)..at(12));
    assert_eq!((during.offered, during.goodput, during.rejected_percent), (2.0, 1.5, 25.0));
}
