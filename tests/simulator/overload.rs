//! Overload: more events arrive than can be processed, which retries, scheduled jobs and eager takeovers could make
//! worse.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::fault_schedule::{freeze_for, heal};
use super::providers::ProviderFaults;
use super::simulation_run::{SimulationRun, machine_name};
use super::store_faults::FaultRates;

/// When everything is slow and the load is high.
pub(super) const OVERLOAD_PERIOD: Range<Duration> = Duration::from_secs(60)..Duration::from_secs(240);
/// The load at that time, as a multiple of the usual one.
pub(super) const LOAD_FACTOR: u32 = 12;

/// Causes the overload, and then heals everything.
pub(super) async fn run(town: Arc<SimulationRun>) {
    let chance = town.rng.fork();
    let until = |at: Duration| town.clock.sleep(at.saturating_sub(town.elapsed()));
    until(OVERLOAD_PERIOD.start).await;
    let climate = FaultRates { slow: 1000, delay_max_ms: 300 + chance.below(900), ..FaultRates::default() };
    town.trace.log("the store", 0, || format!("becomes slow for everybody: {climate:?}"));
    for machine in 0..town.plan.machines {
        town.intake_store_faults.set_rates(machine, climate);
        town.stage_store_faults.set_rates(machine, climate);
    }
    town.clock.sleep(chance.millis(5_000, 20_000)).await;
    let channel = *chance.pick(town.plan.channels());
    // Not all: after that many failures in a row the channel's circuit breaker would open.
    let transient_failures = 500 + chance.below(300);
    let mood = ProviderFaults {
        transient_failures,
        longest_ms: 100 + chance.below(2_000),
        ..ProviderFaults::default()
    };
    town.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {mood:?}"));
    town.set_provider_faults(channel, mood);
    town.clock.sleep(chance.millis(5_000, 20_000)).await;
    let machine = chance.index(town.plan.machines);
    freeze_for(&town, machine, chance.millis(20_000, 80_000)).await;
    until(OVERLOAD_PERIOD.end).await;
    town.trace.log(machine_name(machine), 1, || "is fast again, as everything is".to_owned());
    heal(&town, &chance);
}
