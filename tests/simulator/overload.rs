//! The overload scenario, in which more events arrive than can be processed. Retries, scheduled jobs and eager
//! takeovers could all make that worse.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::fault_schedule::{freeze_for, heal};
use super::providers::ProviderFaults;
use super::simulation_run::{SimulationRun, machine_name};
use super::store_faults::FaultRates;

/// The period during which everything is slow and the load is high.
pub(super) const OVERLOAD_PERIOD: Range<Duration> = Duration::from_secs(60)..Duration::from_secs(240);
/// The load during that period, as a multiple of the normal load.
pub(super) const LOAD_FACTOR: u32 = 12;

/// Causes the overload, and then heals everything.
pub(super) async fn run(simulation: Arc<SimulationRun>) {
    let rng = simulation.rng.fork();
    let until = |at: Duration| simulation.clock.sleep(at.saturating_sub(simulation.elapsed()));
    until(OVERLOAD_PERIOD.start).await;
    let rates = FaultRates { slow: 1000, delay_max_ms: 300 + rng.below(900), ..FaultRates::default() };
    simulation.trace.log("the store", 0, || format!("becomes slow for everybody: {rates:?}"));
    for machine in 0..simulation.plan.machines {
        simulation.intake_store_faults.set_rates(machine, rates);
        simulation.stage_store_faults.set_rates(machine, rates);
    }
    simulation.clock.sleep(rng.millis(5_000, 20_000)).await;
    let channel = *rng.pick(simulation.plan.channels());
    // Let some messages through, because too many consecutive failures would open the channel's circuit breaker.
    let transient_failures = 500 + rng.below(300);
    let faults = ProviderFaults {
        transient_failures,
        longest_ms: 100 + rng.below(2_000),
        ..ProviderFaults::default()
    };
    simulation.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {faults:?}"));
    simulation.set_provider_faults(channel, faults);
    simulation.clock.sleep(rng.millis(5_000, 20_000)).await;
    let machine = rng.index(simulation.plan.machines);
    freeze_for(&simulation, machine, rng.millis(20_000, 80_000)).await;
    until(OVERLOAD_PERIOD.end).await;
    simulation.trace.log(machine_name(machine), 1, || "is fast again, as everything is".to_owned());
    heal(&simulation, &rng);
}
