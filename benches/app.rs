//! Measures the web app under load, using the real binary: the latency of each screen with 10,000 open incidents,
//! and how 200 open apps affect paging and acknowledgment latency during an alert storm.
//!
//! `cargo bench --bench app` prints the times, and fails if a bound is exceeded.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, Load, Plan, Template};
use pd_kit::bench::server;
use pd_kit::mocks::http::Server;
use pd_kit::rig::Rig;
use pd_kit::rig::browser::Browser;
use pd_kit::rig::http::{Connection, Response};
use serde_json::json;

const INCIDENTS: u64 = 10_000;
const SCREEN_MAX: Duration = Duration::from_millis(50);
const SCREENS: &str = "/app/ /app/incidents /app/incidents?q=disk+77 /app/incidents?of=me /app/incidents?priority=P1 \
    /app/incidents/5000 /app/on_call /app/page /app/services \
    /app/policies /app/check /app/reports /app/reports?of=services /app/reports?of=noise /app/reports?of=promise /app/me";
const APPS: u32 = 200;
/// The refresh interval that the app's script uses.
const REFRESH: Duration = Duration::from_secs(2);
/// The time between new incidents during the storm.
const PACE: Duration = Duration::from_millis(5);
const ROUND: Duration = Duration::from_secs(8);
const ROUNDS: u64 = 3;
const RATIO_MAX: f64 = 1.25;
const TIMEOUT: Duration = Duration::from_secs(120);
const STORM_KEY: &str = "storm000000000000000000000000000";

struct Bench {
    address: String,
    cookie: String,
}

impl Bench {
    fn get(&self, connection: &mut Connection, path: &str, shown: Option<&str>) -> Response {
        let shown = shown.map(|version| format!("pd-shown: {version}\r\n")).unwrap_or_default();
        let headers = format!("cookie: pd={}\r\naccept-encoding: gzip\r\n{shown}", self.cookie);
        connection.request_with("GET", path, &headers, None).unwrap()
    }

    fn storm(&self, keys_from: u64, end: End, connections: usize, every: Duration) {
        let address = self.address.clone();
        let template = Template::trigger(&self.address, STORM_KEY);
        load::run(&Plan {
            address,
            template,
            connections,
            end,
            keys_from: Some(keys_from),
            pause: PACE,
            every,
        });
    }

    /// Simulates an open app that keeps refreshing until `has_ended` is set. Each full response increments `pages`.
    fn keep_open(&self, app: u32, has_ended: &AtomicBool, pages: &AtomicU32) {
        let mut connection = Connection::open(&self.address).unwrap();
        let mut shown = "0".to_owned();
        std::thread::sleep(REFRESH * app / APPS);
        while !has_ended.load(Ordering::Relaxed) {
            let response = self.get(
                &mut connection,
                if app.is_multiple_of(2) { "/app/" } else { "/app/incidents" },
                Some(&shown),
            );
            if response.status == 200 {
                response.header("pd-shown").clone_into(&mut shown);
                pages.fetch_add(1, Ordering::Relaxed);
            }
            std::thread::sleep(REFRESH);
        }
    }
}

fn timed(work: impl FnOnce()) -> Duration {
    let clock = SystemClock::new();
    work();
    clock.monotonic()
}

fn main() -> ExitCode {
    let rig = Rig::start_with("[deliver.webhook]\nallow = '127.0.0.1'");
    let pager = Server::start();
    let others = Server::start();
    rig.apply(&json!({
        "users": [{
            "email": "bob@example.org", "name": "bob", "contact_methods": [{"type": "webhook", "address": others.url()}],
            "notification_rules": [{"urgency": "high", "contact_method": "webhook"}],
        }],
        "escalation_policies": [{"name": "ops", "levels": [{"delay": "30m", "targets": [{"user": "bob@example.org"}]}]}],
        "services": [{"name": "shop", "escalation_policy": "ops", "integrations": [{"name": "events", "key": STORM_KEY}]}],
    }));
    server::page_by_webhook(&rig, &pager.url());
    let mut bob = Browser::default();
    let link = bob.open(rig.ok(&["user", "login", "bob", "--jq", ".url"]).trim());
    bob.press(&link, "Sign in", &[]);
    let bench = Bench { address: rig.context().address.clone(), cookie: bob.cookies["pd"].clone() };
    bench.storm(0, End::Accepted(INCIDENTS), 16, Duration::ZERO);
    server::wait_opened(&rig, INCIDENTS, TIMEOUT).and(server::wait_done(&rig, TIMEOUT)).unwrap();
    let screens_passed = time_screens(&bench);
    if time_storm(&bench, &rig, &pager) && screens_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn time_screens(bench: &Bench) -> bool {
    println!(
        "{INCIDENTS} open incidents, which all wait for the reader; medians of 15, at most {SCREEN_MAX:?}"
    );
    let mut connection = Connection::open(&bench.address).unwrap();
    let mut passed = true;
    for path in SCREENS.split_whitespace() {
        let times = (0..15).map(|_| timed(|| assert_eq!(bench.get(&mut connection, path, None).status, 200)));
        let median = Load::of(times.collect(), Duration::ZERO).latency(0.5);
        println!("{path:<28} {median:>8.1?}");
        passed &= median <= SCREEN_MAX;
    }
    passed
}

/// Runs alternating rounds with and without open apps. Returns whether the apps' effect on latency is within
/// bounds.
fn time_storm(bench: &Bench, rig: &Rig, pager: &Server) -> bool {
    let mut pages = [Vec::new(), Vec::new()];
    let mut acknowledgements = [Vec::new(), Vec::new()];
    let refreshes = &AtomicU32::new(0);
    for round in 0..2 * ROUNDS {
        let side = usize::from(round % 2 == 1);
        let has_ended = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            for app in (0..APPS).filter(|_| side == 1) {
                scope.spawn(move || bench.keep_open(app, has_ended, refreshes));
            }
            let storm = scope
                .spawn(move || bench.storm((round + 1) * INCIDENTS, End::After(REFRESH + ROUND), 1, PACE));
            std::thread::sleep(REFRESH);
            while !storm.is_finished() {
                let (page, acknowledgement) = probe(rig, pager);
                pages[side].push(page);
                acknowledgements[side].push(acknowledgement);
            }
            has_ended.store(true, Ordering::Relaxed);
        });
    }
    let mut passed = true;
    println!(
        "a new incident every {PACE:?}; without and with {APPS} apps, which got {refreshes:?} pages; medians at most {RATIO_MAX}"
    );
    for (what, times) in [("event to page", pages), ("acknowledging", acknowledgements)] {
        let loads = times.map(|times| Load::of(times, Duration::ZERO));
        let ratios = [0.5, 0.9].map(|quantile| {
            let [without, with] = loads.each_ref().map(|load| load.latency(quantile));
            let ratio = with.div_duration_f64(without);
            println!("{what}, p{:<12} {without:>8.1?} {with:>8.1?} {ratio:>6.2}", quantile * 100.0);
            ratio
        });
        passed &= ratios[0] <= RATIO_MAX;
    }
    passed
}

/// Returns the latency from an event to its page, and the latency of the request that acknowledges the incident.
fn probe(rig: &Rig, pager: &Server) -> (Duration, Duration) {
    let before = pager.requests().len();
    let sent_at = SystemClock::new().now();
    assert_eq!(rig.trigger(&format!("probe{before}")).status, 202);
    let page = pager.wait_for(before + 1, TIMEOUT).remove(before);
    let path = format!("/incidents/{}", page.json()["event"]["data"]["id"].as_str().unwrap());
    let body = json!({"incident": {"status": "acknowledged"}});
    let acknowledging = timed(|| drop(rig.rest("PUT", &path, Some(&body))));
    std::thread::sleep(10 * PACE);
    (page.received_at.since(sent_at), acknowledging)
}
