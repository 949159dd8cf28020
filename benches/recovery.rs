//! Measures how soon paging resumes after a failure. When the failure occurs, 100,000 incidents are open, and every
//! channel is sending full bundles of notifications.
//!
//! `cargo bench --bench recovery [-- kill|freeze|database…]` runs the named scenarios, or all of them. `kill` and
//! `freeze` kill or freeze a server that runs on SQLite, and `database` crashes the server's PostgreSQL database.
//! The exit code is 1 if a bound is exceeded, and 2 if a scenario is unknown. `PD_BENCH_LOGS=1` prints the server's
//! log.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_domain::user::channel::Channel;
use pd_kit::bench::load::{self, End, Plan, Template};
use pd_kit::bench::server::{metric, opened, wait_done, wait_opened};
use pd_kit::mocks::every_channel::{CHANNELS, Failure, Providers};
use pd_kit::mocks::http;
use pd_kit::postgres;
use pd_kit::rig::paging::user;
use pd_kit::rig::{Rig, event, poll};
use rustix::process::Signal;
use serde_json::{Value, json};

const OPEN_INCIDENTS: u64 = 100_000;
const USERS_PER_CHANNEL: usize = 8;
/// Number of alerts that fill one user's bundle.
const BUNDLE_SIZE: u64 = 200;
/// The bundle window, which is the minimum time between two messages to a user. Phone calls use a window twice as
/// long.
const BUNDLE_WINDOW: Duration = Duration::from_secs(30);
/// The longest provider timeout that all channels allow.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(8);
const RESUMED_MAX: Duration = Duration::from_secs(10);
/// The timeout for every wait in the benchmark.
const TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
enum Scenario {
    Kill,
    Freeze,
    Database,
}

/// A user with one contact method, and a service that pages only this user.
struct Responder {
    channel: Channel,
    routing_key: String,
}

struct Installation {
    rig: Rig,
    providers: Providers,
    database: Option<postgres::Server>,
    responders: Vec<Responder>,
    /// One additional responder per channel. These responders are paged only after the failure.
    probes: Vec<Responder>,
}

fn main() -> ExitCode {
    let names = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let Ok(mut scenarios) = names.map(|name| name.parse()).collect::<Result<Vec<Scenario>, _>>() else {
        println!("unknown scenario: use kill, freeze or database");
        return ExitCode::from(2);
    };
    if scenarios.is_empty() {
        scenarios = vec![Scenario::Kill, Scenario::Freeze, Scenario::Database];
    }
    let failed = scenarios.into_iter().filter(|scenario| !run(*scenario)).count();
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs a scenario, prints the results, and returns whether they are within bounds.
fn run(scenario: Scenario) -> bool {
    let mut installation = Installation::start(scenario);
    installation.open_incidents();
    installation.fill_bundles();
    let open = opened(&installation.rig);
    let clock = installation.interrupt(scenario);
    let resumed = installation.page_every_channel(&clock);
    let caught_up = installation.wait_until_caught_up(&clock);
    let quarantined = installation.rig.output().matches("quarantined").count();

    let seconds = |time: Option<Duration>| {
        time.map_or_else(|| "never".to_owned(), |time| format!("{:.1} s", time.as_secs_f64()))
    };
    let channels: Vec<_> =
        resumed.iter().map(|(channel, time)| format!("{} {}", channel.name(), seconds(*time))).collect();
    println!("{scenario}, with {open} open incidents");
    println!("  new incident paged (at most {} s): {}", RESUMED_MAX.as_secs(), channels.join(", "));
    println!("  no incident unreached: {}; quarantined inputs: {quarantined}", seconds(caught_up));
    if std::env::var_os("PD_BENCH_LOGS").is_some() {
        println!("{}", installation.rig.output());
    }
    let has_resumed = resumed.values().all(|time| time.is_some_and(|time| time <= RESUMED_MAX));
    has_resumed && caught_up.is_some() && quarantined == 0
}

impl Installation {
    fn start(scenario: Scenario) -> Self {
        let providers = Providers::start(Failure::Hangs);
        providers.recover();
        let mut rig = Rig::prepare("");
        let mut config = providers.config(&rig, PROVIDER_TIMEOUT);
        let database = (scenario == Scenario::Database).then(postgres::Server::start);
        if let Some(database) = &database {
            let url = database.new_url();
            rig.ok(&["store", "init", &url]);
            config = format!("[store]\ndefault = {url:?}\n[store.postgres]\nreplication = 'none'\n{config}");
        }
        rig.configure(&config);
        rig.up();
        let mut numbers = 1..;
        let mut add = |channel: Channel| {
            let number = numbers.next().unwrap();
            let routing_key = add_responder(&rig, number, channel, &providers.address(channel, number));
            Responder { channel, routing_key }
        };
        let responders = CHANNELS.repeat(USERS_PER_CHANNEL).into_iter().map(&mut add).collect();
        let probes = CHANNELS.into_iter().map(add).collect();
        Self { rig, providers, database, responders, probes }
    }

    /// Opens most of the incidents, and waits until their pages have been sent by webhook.
    fn open_incidents(&self) {
        let receiver = http::Server::start();
        let routing_key = add_responder(&self.rig, 0, Channel::Webhook, &receiver.url());
        self.trigger(&routing_key, OPEN_INCIDENTS);
        wait_opened(&self.rig, OPEN_INCIDENTS, TIMEOUT).expect("the incidents are opened");
        wait_done(&self.rig, TIMEOUT).expect("the incidents are paged");
    }

    /// Makes the providers hang, and queues enough pages that every channel is stuck sending full bundles.
    fn fill_bundles(&self) {
        let trigger_each = |count: u64, includes: &dyn Fn(Channel) -> bool| {
            for responder in self.responders.iter().filter(|responder| includes(responder.channel)) {
                self.trigger(&responder.routing_key, count);
            }
        };
        // The first page to a user starts that user's bundle window. Phone windows are twice as long, so page the
        // phone users first. That way, all windows end together.
        trigger_each(1, &|channel| channel == Channel::Phone);
        sleep(BUNDLE_WINDOW);
        let clock = SystemClock::new();
        trigger_each(1, &|channel| channel != Channel::Phone);
        wait_done(&self.rig, TIMEOUT).expect("the first pages are sent");
        self.providers.fail();
        trigger_each(BUNDLE_SIZE, &|channel| channel.spec().bundles);
        sleep(BUNDLE_WINDOW.checked_sub(clock.monotonic()).expect("the alerts arrive within the window"));
        trigger_each(BUNDLE_SIZE, &|channel| !channel.spec().bundles);
        sleep(Duration::from_secs(2));
        let is_sending = |channel: &Channel| self.providers.connections(*channel) > 0;
        assert!(
            poll(PROVIDER_TIMEOUT / 2, || CHANNELS.iter().all(is_sending)),
            "every channel should be sending"
        );
    }

    /// Opens `count` incidents on the service with this routing key.
    fn trigger(&self, routing_key: &str, count: u64) {
        let address = self.rig.context().address.clone();
        load::run(&Plan {
            template: Template::trigger(&address, routing_key),
            address,
            connections: count.min(32) as usize,
            end: End::Accepted(count),
            // Each service receives two batches of different sizes. Deriving the first key from `count` therefore
            // keeps their dedup keys from overlapping.
            keys_from: Some(count * 10),
            pause: Duration::from_millis(50),
            every: Duration::ZERO,
        });
    }

    /// Injects the failure, and lets the providers recover halfway through it. Returns a clock that starts when the
    /// failure ends.
    fn interrupt(&mut self, scenario: Scenario) -> SystemClock {
        // The failure lasts long enough for every claim to expire.
        let duration = Duration::from_secs(if scenario == Scenario::Database { 600 } else { 75 });
        match scenario {
            Scenario::Kill => self.rig.kill9(),
            Scenario::Freeze => self.rig.signal(Signal::STOP),
            Scenario::Database => self.database.as_ref().unwrap().crash(),
        }
        sleep(duration / 2);
        self.providers.recover();
        sleep(duration / 2);
        if let Some(database) = &self.database {
            database.up();
        }
        let clock = SystemClock::new();
        match scenario {
            Scenario::Kill => self.rig.listen().unwrap(),
            Scenario::Freeze => self.rig.signal(Signal::CONT),
            Scenario::Database => {}
        }
        clock
    }

    /// Opens an incident for each probe responder. Returns the time at which each channel's page was recorded as
    /// sent.
    fn page_every_channel(&self, clock: &SystemClock) -> BTreeMap<Channel, Option<Duration>> {
        let dedup_key = |channel: Channel| format!("probe-{}", channel.name());
        for probe in &self.probes {
            let trigger = event(&probe.routing_key, "trigger", &dedup_key(probe.channel));
            assert!(poll(TIMEOUT, || self.rig.post_event(&trigger).status == 202), "{}", self.rig.output());
        }
        let mut paged: BTreeMap<_, _> = CHANNELS.into_iter().map(|channel| (channel, None)).collect();
        poll(TIMEOUT, || {
            sleep(Duration::from_millis(200));
            for (channel, time) in paged.iter_mut().filter(|(_, time)| time.is_none()) {
                *time = self.has_paged(&dedup_key(*channel)).then(|| clock.monotonic());
            }
            paged.values().all(Option::is_some)
        });
        paged
    }

    fn has_paged(&self, dedup_key: &str) -> bool {
        let incidents = self.rig.get(&format!("/incidents?incident_key={dedup_key}")).json();
        let Some(id) = incidents["incidents"][0]["id"].as_str() else { return false };
        let timeline = self.rig.get(&format!("/incidents/{id}/log_entries")).json();
        let is_sent = |entry: &Value| entry["channel"]["notification"]["status"] == "success";
        timeline["log_entries"].as_array().is_some_and(|entries| entries.iter().any(is_sent))
    }

    /// Returns the time at which the last unreached incident was paged, or `None` on timeout.
    ///
    /// The unreached count must stay at zero for a while. A single reading of zero is not enough, because the
    /// incidents in an interrupted bundle count as unreached only after their claims expire.
    fn wait_until_caught_up(&self, clock: &SystemClock) -> Option<Duration> {
        let mut unreached_at = clock.monotonic();
        let has_caught_up = poll(TIMEOUT, || {
            sleep(Duration::from_millis(500));
            if metric(&self.rig, "pd_unreached_incidents") > 0.0 {
                unreached_at = clock.monotonic();
            }
            clock.monotonic() > unreached_at + BUNDLE_WINDOW
        });
        has_caught_up.then_some(unreached_at)
    }
}

/// Creates a responder and a service that pages them. Returns the service's routing key.
fn add_responder(rig: &Rig, number: usize, channel: Channel, address: &str) -> String {
    let name = format!("responder{number}");
    let routing_key = format!("{number:a>32}");
    user(rig, &name, &[(channel.name(), address, 0)]);
    let level = json!({"delay": "2h", "targets": [{"user": format!("{name}@example.com")}]});
    let integration = json!({"name": "events", "key": routing_key});
    rig.apply(&json!({
        "escalation_policies": [{"name": name, "levels": [level]}],
        "services": [{"name": name, "escalation_policy": name, "integrations": [integration]}],
    }));
    routing_key
}
