//! The scenario of [`Mode::Providers`](super::Mode::Providers): providers fail completely, in every way, for seconds to
//! hours, while incidents open that nobody acknowledges.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::user::Channel;

use super::installation::installation;
use super::providers::ProviderFaults;
use super::rng::Rng;
use super::simulation_run::SimulationRun;
use super::{monitoring, process};

/// Each service, and the only channel of the user at each of its levels.
pub(super) const SERVICES: [(&str, &[Channel]); 4] = [
    ("shop", &[Channel::Email]),
    ("wiki", &[Channel::Webhook]),
    ("mail", &[Channel::Sms]),
    ("billing", &[Channel::Email, Channel::Webhook, Channel::Sms]),
];

/// Few enough that no SMS waits for the hourly limit.
const SINGLE_ALERTS: u32 = 12;
/// The servers are back at least this long before the providers, so that their lost claims have expired by then.
const CRASH_MARGIN: Duration = Duration::from_secs(120);

/// How long the providers fail. Long runs are rare because they are slow.
pub(super) fn outage_duration(chance: &Rng) -> Duration {
    let seconds_max = match chance.below(100) {
        0..30 => 30,
        30..94 => 300,
        94..99 => 1_800,
        _ => 4 * 3_600,
    };
    Duration::from_secs(10 + chance.below(seconds_max))
}

pub(super) fn start(town: &Arc<SimulationRun>) {
    for channel in town.plan.channels() {
        tokio::spawn(fail_provider(Arc::clone(town), town.rng.fork(), *channel));
    }
    for number in 0..SINGLE_ALERTS {
        tokio::spawn(send_alerts(
            Arc::clone(town),
            town.rng.fork(),
            town.rng.index(SERVICES.len()),
            number..number + 1,
        ));
    }
    if town.rng.permille(400) {
        let storm = SINGLE_ALERTS..SINGLE_ALERTS + 60;
        tokio::spawn(send_alerts(Arc::clone(town), town.rng.fork(), town.rng.index(2), storm));
    }
    if town.plan.heals_at > CRASH_MARGIN && town.rng.permille(400) {
        tokio::spawn(crash_all(Arc::clone(town), town.rng.fork()));
    }
}

async fn fail_provider(town: Arc<SimulationRun>, chance: Rng, channel: Channel) {
    // The last resort has only the console. If that worked, every incident would reach someone.
    let is_console = channel == Channel::Console;
    if !is_console && chance.permille(200) {
        return;
    }
    let healthy = ProviderFaults::default();
    let faults = match chance.below(if channel == Channel::Sms { 6 } else { 5 }) {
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
        town.clock.sleep(chance.millis(0, 10_000)).await;
    }
    town.trace.log("provider", channel as u8, || format!("of {channel:?} becomes {faults:?}"));
    town.set_provider_faults(channel, faults);
    town.check(|check, _| check.deliveries.provider_fails(channel));
    let left = town.plan.heals_at.saturating_sub(town.elapsed());
    town.clock.sleep(if is_console || chance.permille(700) { left } else { left / 2 }).await;
    town.trace.log("provider", channel as u8, || format!("of {channel:?} works again"));
    town.set_provider_faults(channel, healthy);
    let now = town.elapsed();
    town.check(|check, _| check.deliveries.provider_recovers(channel, now));
}

/// Triggers these alerts in a row, at a random time.
async fn send_alerts(town: Arc<SimulationRun>, chance: Rng, service: usize, alerts: std::ops::Range<u32>) {
    // The first key belongs to the default service.
    let routing_key = installation(town.plan.mode).keys[service + 1];
    town.clock.sleep(random_time_before(&chance, town.plan.events_until)).await;
    for alert in alerts {
        monitoring::trigger(&town, &chance, routing_key, alert).await;
    }
}

async fn crash_all(town: Arc<SimulationRun>, chance: Rng) {
    town.clock.sleep(random_time_before(&chance, town.plan.heals_at.saturating_sub(CRASH_MARGIN))).await;
    for machine in 0..town.plan.machines {
        process::crash(&town, machine);
    }
    let back_at = town.elapsed() + CRASH_MARGIN;
    town.check(|check, _| check.deliveries.servers_return_by(back_at));
}

fn random_time_before(chance: &Rng, end: Duration) -> Duration {
    chance.millis(0, end.as_secs() * 1000)
}
