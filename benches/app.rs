//! Measures the web app under load, using the real binary: the latency of each screen with 10,000 open incidents
//! or 1,000 services, and how 200 open apps affect paging and acknowledgment latency during an alert storm.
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
use serde_json::{Value, json};

const INCIDENTS: u64 = 10_000;
const SCREEN_MAX: Duration = Duration::from_millis(50);
const SCREENS: &str = "/app/ /app/incidents /app/incidents?q=disk+77 /app/incidents?of=me /app/incidents?priority=P1 \
    /app/incidents/5000 /app/on_call /app/page /app/services \
    /app/policies /app/check /app/reports /app/reports?of=people /app/reports?of=services /app/reports?of=noise /app/reports?of=promise /app/me";
const SERVICES: usize = 1_000;
const TEAMS: usize = 200;
const SETUP_SCREENS: &str = "/app/services /app/policies /app/schedules /app/teams /app/users /app/check /app/start \
    /app/on_call /app/page /app/incidents /app/incidents/declare /app/reports /app/reports?of=people /app/services/SERVICE \
    /app/schedules/SCHEDULE?view=month /app/on_call/shift?schedule=SCHEDULE /app/edit/schedules?id=SCHEDULE \
    /app/edit/services?id=SERVICE /app/edit/escalation_policies /app/edit/maintenance_windows /app/delete/services?id=SERVICE";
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
    fn signed_in(rig: &Rig, user: &str) -> Self {
        let mut browser = Browser::default();
        let link = browser.open(rig.ok(&["user", "login", user, "--jq", ".url"]).trim());
        browser.press(&link, "Sign in", &[]);
        Self { address: rig.context().address.clone(), cookie: browser.cookies["pd"].clone() }
    }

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
    let setup_passed = time_large_account();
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
    let bench = Bench::signed_in(&rig, "bob");
    bench.storm(0, End::Accepted(INCIDENTS), 16, Duration::ZERO);
    server::wait_opened(&rig, INCIDENTS, TIMEOUT).and(server::wait_done(&rig, TIMEOUT)).unwrap();
    println!("{INCIDENTS} open incidents, which all wait for the reader");
    let screens_passed = time_screens(&bench, SCREENS);
    let storm_passed = time_storm(&bench, &rig, &pager);
    if setup_passed && screens_passed && storm_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn time_large_account() -> bool {
    let rig = Rig::start_with("[deliver.webhook]\nallow = '127.0.0.1'");
    let pager = Server::start();
    let emails = Vec::from_iter((0..5 * TEAMS).map(|number| format!("user{number}@example.org")));
    let user = |email: &String| json!({"email": email, "name": email.replace('@', " "), "contact_methods": [{"type": "webhook", "address": pager.url()}]});
    let per_team = |object: fn(String, &[String]) -> Value| {
        Value::from_iter(
            emails.chunks(5).enumerate().map(|(number, members)| object(format!("team{number}"), members)),
        )
    };
    let service = |number| json!({"name": format!("service{number}"), "escalation_policy": format!("team{}", number % TEAMS), "integrations": [{"name": "events"}]});
    rig.apply(&json!({
        "users": Value::from_iter(emails.iter().map(user)),
        "teams": per_team(|name, members| json!({"name": name, "members": Value::from_iter(members.iter().map(|user| json!({"user": user})))})),
        "schedules": per_team(|name, members| json!({
            "name": name, "teams": [name], "time_zone": "Europe/Berlin",
            "layers": [{"name": "daily", "users": members, "turn": "1d", "rotation_start": "2026-01-05T09:00"}],
        })),
        "escalation_policies": per_team(|name, _| json!({"name": name, "teams": [name], "levels": [{"delay": "10m", "targets": [{"schedule": name}]}]})),
        "services": Value::from_iter((0..SERVICES).map(service)),
    }));
    let id = |kind, name| rig.ok(&[kind, "show", name, "--jq", ".id"]).trim().to_owned();
    let screens = SETUP_SCREENS
        .replace("SCHEDULE", &id("schedule", "team0"))
        .replace("SERVICE", &id("service", "service0"));
    println!("{SERVICES} services, and {TEAMS} teams with a schedule and a policy each");
    time_screens(&Bench::signed_in(&rig, &emails[0]), &screens)
}

fn time_screens(bench: &Bench, screens: &str) -> bool {
    println!("medians of 15, at most {SCREEN_MAX:?}");
    let mut connection = Connection::open(&bench.address).unwrap();
    let mut passed = true;
    for path in screens.split_whitespace() {
        let times = (0..15).map(|_| timed(|| assert_eq!(bench.get(&mut connection, path, None).status, 200)));
        let median = Load::of(times.collect(), Duration::ZERO).latency(0.5);
        println!("{path:<40} {median:>8.1?}");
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
