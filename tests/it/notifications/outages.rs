//! Tests providers that fail or are missing.

use std::time::Duration;

use pd_kit::provider_failures::{self, LONG_OUTAGE};
use pd_kit::rig::Rig;

#[test]
fn every_channel_escalates_during_outage_and_recovers_afterward() {
    provider_failures::for_each(&[Duration::ZERO, LONG_OUTAGE], |failure| failure.run("", || ()));
}

#[test]
fn creating_team_channel_without_provider_prints_warning() {
    let rig = Rig::start();
    let created = rig.pd(&["channel", "create", "ops", "slack", "C012AB3CD"]);
    let warning = String::from_utf8_lossy(&created.stderr);
    assert!(created.status.success() && warning.contains("no provider is configured for slack"), "{warning}");
}
