//! The scenario for [`Mode::Providers`](super::Mode::Providers). Providers fail completely, in every possible way,
//! for anywhere from seconds to hours. Meanwhile, incidents are opened and no one acknowledges them.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::user::Channel;

use super::installation::installation;
use super::providers::ProviderFaults;
use super::rng::Rng;
use super::simulation_run::SimulationRun;
use super::{monitoring, process};

/// The name of each service, with one channel per escalation level. The user at each level can be reached only on
/// that channel.
pub(super) const SERVICES: [(&str, &[Channel]); 4] = [
    ("shop", &[Channel::Email]),
    ("wiki", &[Channel::Webhook]),
    ("mail", &[Channel::Sms]),
    ("billing", &[Channel::Email, Channel::Webhook, Channel::Sms]),
];

/// The number of alerts that are sent individually, outside of a storm. The number is low enough that no SMS is
/// delayed by the hourly limit.
const SINGLE_ALERTS: u32 = 12;
/// Time allowed after a crash for the servers to restart and their claims to expire. Crashes happen at least this
/// long before the providers recover.
const CRASH_MARGIN: Duration = Duration::from_secs(120);

/// Returns how long the providers fail. Long outages are rare because they are slow to simulate.
pub(super) fn outage_duration(rng: &Rng) -> Duration {
    let seconds_max = match rng.below(100) {
        0..30 => 30,
        30..94 => 300,
        94..99 => 1_800,
        _ => 4 * 3_600,
    };
    Duration::from_secs(10 + rng.below(seconds_max))
}

pub(super) fn start(simulation: &Arc<SimulationRun>) {
    for channel in simulation.plan.channels() {
        tokio::spawn(fail_provider(Arc::clone(simulation), simulation.rng.fork(), *channel));
    }
    for number in 0..SINGLE_ALERTS {
        tokio::spawn(send_alerts(
            Arc::clone(simulation),
            simulation.rng.fork(),
            simulation.rng.index(SERVICES.len()),
            number..number + 1,
        ));
    }
    if simulation.rng.permille(400) {
        let storm = SINGLE_ALERTS..SINGLE_ALERTS + 60;
        tokio::spawn(send_alerts(
            Arc::clone(simulation),
            simulation.rng.fork(),
            simulation.rng.index(2),
            storm,
        ));
    }
    if simulation.plan.heals_at > CRASH_MARGIN && simulation.rng.permille(400) {
        tokio::spawn(crash_all(Arc::clone(simulation), simulation.rng.fork()));
    }
}

async fn fail_provider(simulation: Arc<SimulationRun>, rng: Rng, channel: Channel) {
    // The console always fails. It is the last-resort user's only channel, so if it worked, every incident would
    // trivially reach someone.
    let is_console = channel == Channel::Console;
    if !is_console && rng.permille(200) {
        return;
    }
    let healthy = ProviderFaults::default();
    let faults = match rng.below(if channel == Channel::Sms { 6 } else { 5 }) {
        0 => ProviderFaults { transient_failures: 1000, ..healthy },
        1 => {
            ProviderFaults { transient_failures: 1000, retry_after: Some(Duration::from_secs(30)), ..healthy }
        }
        2 => ProviderFaults { rejects: 1000, ..healthy },
        3 => ProviderFaults { hangs: 1000, ..healthy },
        4 => {
            ProviderFaults { transient_failures: 400, rejects: 200, hangs: 300, longest_ms: 3_000, ..healthy }
        }
        _ => ProviderFaults { loses_messages: true, ..healthy },
    };
    if !is_console {
        simulation.clock.sleep(rng.millis(0, 10_000)).await;
    }
    simulation.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {faults:?}"));
    simulation.set_provider_faults(channel, faults);
    simulation.check(|check, _| check.deliveries.provider_fails(channel));
    let remaining = simulation.plan.heals_at.saturating_sub(simulation.elapsed());
    simulation.clock.sleep(if is_console || rng.permille(700) { remaining } else { remaining / 2 }).await;
    simulation.trace.log("provider", channel as u8, || format!("of {channel:?} works again"));
    simulation.set_provider_faults(channel, healthy);
    let now = simulation.elapsed();
    simulation.check(|check, _| check.deliveries.provider_recovers(channel, now));
}

/// Triggers these alerts back to back, starting at a random time.
async fn send_alerts(simulation: Arc<SimulationRun>, rng: Rng, service: usize, alerts: std::ops::Range<u32>) {
    // The first key belongs to the default service.
    let routing_key = installation(simulation.plan.mode).keys[service + 1];
    simulation.clock.sleep(random_time_before(&rng, simulation.plan.events_until)).await;
    for alert in alerts {
        monitoring::trigger(&simulation, &rng, routing_key, alert).await;
    }
}

async fn crash_all(simulation: Arc<SimulationRun>, rng: Rng) {
    simulation
        .clock
        .sleep(random_time_before(&rng, simulation.plan.heals_at.saturating_sub(CRASH_MARGIN)))
        .await;
    for machine in 0..simulation.plan.machines {
        process::crash(&simulation, machine);
    }
    let back_at = simulation.elapsed() + CRASH_MARGIN;
    simulation.check(|check, _| check.deliveries.servers_return_by(back_at));
}

fn random_time_before(rng: &Rng, end: Duration) -> Duration {
    rng.millis(0, end.as_secs() * 1000)
}
