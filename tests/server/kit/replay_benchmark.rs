//! The counting of the benchmark `replay`, which needs no cluster.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_kit::datacenter::Intake;

#[test]
fn the_share_of_refusals_leaves_out_the_calm_phases() {
    let at = |second| Timestamp::EPOCH.plus(Duration::from_secs(second));
    let during = Intake::of(&[9, 10, 11, 11, 12].map(at), &[10, 13].map(at), at(10)..at(12));
    assert_eq!((during.offered, during.goodput, during.rejected_percent), (2.0, 1.5, 25.0));
}
