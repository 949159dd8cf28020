//! Sends the server several times as many events as it can handle. Most of the load comes from one noisy alert
//! source that ignores `Retry-After`, and the rest from a few quiet sources. Measures whether the quiet sources are
//! affected, how many events are accepted, and how quickly excess events are rejected.

use std::time::Duration;

use pd_kit::bench::load::{self, End, Load, Plan, Template};
use pd_kit::bench::server;
use pd_kit::rig::Rig;
use serde_json::json;

use crate::{TIMEOUT, figure, millis, plan};

/// Sets a small limit on queued events, so that the store is the bottleneck rather than the CPU.
const CONFIG: &str = "[limits]\nwaiting = \"1MiB\"\n";

/// Padding per event, in bytes. Large events reach the queue limit without using much CPU.
const PADDING_BYTES: usize = 16 << 10;
/// Number of connections used to measure peak throughput. This is enough to fill two batches and keep the store
/// busy.
const PEAK_CONNECTIONS: usize = 32;
/// Number of connections from the noisy source, each with one event in flight at a time.
const NOISY_CONNECTIONS: usize = 256;
/// Number of quiet sources. Each has its own routing key and sends one event every `QUIET_EVERY`.
const QUIET_SOURCES: usize = 4;
const QUIET_EVERY: Duration = Duration::from_millis(50);
/// How long the noisy source pauses after a rejection, regardless of `Retry-After`. Without a pause, the load
/// generator's own CPU use would be mistaken for server load.
const NOISY_PAUSE: Duration = Duration::from_millis(100);

const GOODPUT: f64 = 0.9;
const QUIET_REJECTED: f64 = 0.001;
const REJECTION_P99: Duration = Duration::from_millis(1500);
const RECOVERY: Duration = Duration::from_secs(60);

struct OverloadResult {
    peak: Load,
    noisy: Load,
    quiet: Vec<Load>,
    recovered: Option<Duration>,
}

/// Runs the benchmark, prints the results, and returns whether all bounds were met.
pub(crate) fn run(seconds: Duration) -> bool {
    let result = measure(seconds);
    let goodput =
        (result.noisy.rate() + result.quiet.iter().map(Load::rate).sum::<f64>()) / result.peak.rate();
    let (accepted, rejected) = result.quiet.iter().fold((0, 0), |(a, r), l| (a + l.accepted, r + l.rejected));
    let quiet_rejected = rejected as f64 / (accepted + rejected).max(1) as f64;
    let offered = (result.noisy.accepted + result.noisy.rejected) as f64 / result.noisy.took.as_secs_f64();
    let slowest = result.quiet.iter().map(|load| load.latency(0.99)).max().unwrap_or_default();
    let rejection = result.noisy.rejection_latency(0.99);
    figure("32 connections, events accepted a second", format!("{:.0}", result.peak.rate()));
    figure("256 connections of one sender, requests a second", format!("{offered:.0}"));
    figure("256 connections of one sender, refused", result.noisy.rejected);
    figure("offered, of the peak", format!("{:.1}", offered / result.peak.rate()));
    figure("goodput, of the peak (bound: at least 0.90)", format!("{goodput:.2}"));
    figure(
        "quiet senders, share refused (bound: at most 0.001)",
        format!("{quiet_rejected:.4} of {}", accepted + rejected),
    );
    figure("quiet senders, p99", millis(slowest));
    figure("refusals, p50", millis(result.noisy.rejection_latency(0.5)));
    figure("refusals, p99 (bound: at most 1500 ms)", millis(rejection));
    let recovered =
        result.recovered.map_or("never".to_owned(), |took| format!("{:.2} s", took.as_secs_f64()));
    figure("until all is done and the pressure is 0 (bound: under 60 s)", recovered);
    let bounds = [
        ("goodput", goodput >= GOODPUT),
        ("the noisy sender was never refused: there was no overload", result.noisy.rejected > 0),
        ("quiet senders were refused", quiet_rejected <= QUIET_REJECTED),
        ("refusals are slow", rejection <= REJECTION_P99),
        ("the server does not recover", result.recovered.is_some_and(|took| took < RECOVERY)),
    ];
    for (name, _) in bounds.iter().filter(|(_, passed)| !passed) {
        figure("BROKEN", name);
    }
    bounds.iter().all(|(_, passed)| *passed)
}

fn measure(seconds: Duration) -> OverloadResult {
    let rig = Rig::start_with(CONFIG);
    let keys: Vec<String> = (0..QUIET_SOURCES).map(|n| create_service(&rig, &format!("quiet-{n}"))).collect();
    let address = rig.context().address.clone();
    // Use one dedup key per source, because this benchmark measures the intake rather than paging.
    let plan = |template, connections| Plan {
        keys_from: None,
        ..plan(connections, &address, template, End::After(seconds))
    };
    let peak = load::run(&plan(large_event(&rig), PEAK_CONNECTIONS));
    server::wait_done(&rig, TIMEOUT);
    let noisy = Plan { pause: NOISY_PAUSE, ..plan(large_event(&rig), NOISY_CONNECTIONS) };
    let quiet: Vec<Plan> = keys
        .iter()
        .map(|key| Plan { every: QUIET_EVERY, ..plan(Template::trigger(&address, key), 1) })
        .collect();
    let (noisy, quiet) = std::thread::scope(|scope| {
        let noisy = scope.spawn(|| load::run(&noisy));
        let quiet: Vec<_> = quiet.iter().map(|plan| scope.spawn(|| load::run(plan))).collect();
        let quiet = quiet.into_iter().map(|load| load.join().unwrap()).collect();
        (noisy.join().unwrap(), quiet)
    });
    let recovered = server::recovered(&rig, TIMEOUT);
    OverloadResult { peak, noisy, quiet, recovered }
}

fn large_event(rig: &Rig) -> Template {
    Template::trigger_with(&rig.context().address, &rig.context().routing_key, PADDING_BYTES)
}

/// Creates a service with an integration, and returns its routing key.
fn create_service(rig: &Rig, name: &str) -> String {
    let policy = rig.list("/escalation_policies", "escalation_policies")[0]["id"].clone();
    let new = json!({"service": {
        "type": "service", "name": name,
        "escalation_policy": {"id": policy, "type": "escalation_policy_reference"},
    }});
    let created = rig.rest("POST", "/services", Some(&new));
    let id = created["service"]["id"].as_str().unwrap().to_owned();
    let new = json!({"integration": {"type": "events_api_v2_inbound_integration", "name": name}});
    let created = rig.rest("POST", &format!("/services/{id}/integrations"), Some(&new));
    created["integration"]["integration_key"].as_str().unwrap().to_owned()
}
