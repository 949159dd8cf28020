//! Compares this binary with another release on the path from event to notification, in alternating rounds. Prints
//! the median for each binary, and the median and range of the per-round ratios.

use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, KEY, Plan, Template};
use pd_kit::bench::server;
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event, poll};
use serde_json::json;

use crate::comparator::Comparator;
use crate::receiver::Receiver;
use crate::{Options, TIMEOUT, WEBHOOKS_ALLOWED, figure, median, plan};

const SINGLE_EVENTS: u64 = 50;
const BURST: u64 = 10_000;
const OPEN_INCIDENTS: u64 = 100_000;
const BURST_RATE: &str = "webhooks a second in a burst";

/// The server's components, and the names of their threads.
const COMPONENTS: [(&str, &[&str]); 3] = [
    ("HTTP and sending", &["tokio"]),
    ("the stages", &["pd-stage"]),
    ("SQLite", &["pd-write", "pd-read", "pd-checkpoint"]),
];

type Figures = Vec<(String, f64)>;

pub(crate) fn run(options: &Options, against: &str) {
    let programs = [pd_kit::program(), against.to_owned()];
    let mut rounds = [Vec::new(), Vec::new()];
    let mut alertmanager_rates = Vec::new();
    for _ in 0..options.rounds.max(1) {
        for (program, rounds) in programs.iter().zip(&mut rounds) {
            rounds.push(
                [accepting(program, options), webhooks(program, options), many_open(program, options)]
                    .concat(),
            );
        }
        alertmanager_rates.extend(alertmanager(options));
    }
    for (index, (name, _)) in rounds[0][0].iter().enumerate() {
        let [ours, theirs] =
            rounds.each_ref().map(|rounds| rounds.iter().map(|round| round[index].1).collect::<Vec<_>>());
        figure(name, comparison(&ours, &theirs));
        if name == BURST_RATE && !alertmanager_rates.is_empty() {
            figure("  against Alertmanager", comparison(&ours, &alertmanager_rates));
        }
    }
}

/// Formats a comparison of two series, each with one value per round.
pub(crate) fn comparison(ours: &[f64], theirs: &[f64]) -> String {
    let ratios: Vec<f64> = ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect();
    format!(
        "{} against {}, ratio {}",
        median_and_range(ours),
        median_and_range(theirs),
        median_and_range(&ratios)
    )
}

fn median_and_range(values: &[f64]) -> String {
    let lowest = values.iter().copied().fold(f64::INFINITY, f64::min);
    let highest = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    format!("{:.2} ({lowest:.2} to {highest:.2})", median(values.to_vec()))
}

fn prepare(program: &str, configuration: &str) -> Rig {
    let mut rig = Rig::prepare(configuration);
    rig.set_program(program);
    rig
}

fn start(mut rig: Rig) -> Rig {
    rig.up();
    server::wait_done(&rig, TIMEOUT);
    rig
}

fn load_on(rig: &Rig, options: &Options, end: End) -> Plan {
    plan(options.connections, &rig.context().address, server::template(rig), end)
}

/// Measures ingest rates relative to a baseline server that only group-commits events.
fn accepting(program: &str, options: &Options) -> Figures {
    let end = End::After(options.seconds);
    let measure_baseline = || {
        let folder = tempfile::tempdir().unwrap();
        let comparator = Comparator::with_store(folder.path());
        let template = Template::trigger(&comparator.address, &"0".repeat(32));
        load::run(&plan(options.connections, &comparator.address, template, end)).rate()
    };
    // Measure the baseline again each time, because the speed of a shared machine varies from second to second.
    let measure = |name: &str, rig: Rig, keys_from| {
        let baseline = measure_baseline();
        let load = load::run(&Plan { keys_from, ..load_on(&rig, options, end) });
        [vec![(format!("accepting, {name}"), load.rate() / baseline)], profile(name, &rig, load.accepted)]
            .concat()
    };
    let in_maintenance = start(prepare(program, ""));
    in_maintenance.ok(&["maintenance", "create", "--service", "default", "--for", "1h"]);
    [
        measure("no pages", in_maintenance, Some(1)),
        // Without a terminal for console notifications, each page fails immediately and the incident escalates to
        // the next level.
        measure("two levels", start(prepare(program, "")), Some(1)),
        measure("one key", start(prepare(program, "")), None),
    ]
    .concat()
}

/// Waits until all events are fully processed, and returns each component's CPU time per event.
fn profile(name: &str, rig: &Rig, events: u64) -> Figures {
    server::wait_done(rig, TIMEOUT);
    let micros = |threads| server::thread_cpu_time(rig.pid(), threads).as_secs_f64() * 1e6 / events as f64;
    COMPONENTS.map(|(part, threads)| (format!("  {name}, us an event in {part}"), micros(threads))).into()
}

fn named<const N: usize>(figures: [(&str, f64); N]) -> Figures {
    figures.map(|(name, value)| (name.to_owned(), value)).into()
}

fn webhooks(program: &str, options: &Options) -> Figures {
    let receiver = Receiver::start();
    let rig = start(prepare(program, WEBHOOKS_ALLOWED));
    let idle = server::resident(rig.pid()) as f64 / 1e6;
    let anonymous = server::resident_anonymous(rig.pid()) as f64 / 1e6;
    server::page_by_webhook(&rig, &receiver.url);
    let mut connection = Connection::open(&rig.context().address).unwrap();
    let single_latency = |number| {
        std::thread::sleep(Duration::from_millis(20));
        let body = event(&rig.context().routing_key, "trigger", &format!("alone {number}")).to_string();
        let sent_at = receiver.clock.monotonic();
        connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes())).unwrap();
        (receiver.wait(number, TIMEOUT).unwrap().last - sent_at).as_secs_f64() * 1000.0
    };
    let latency = median((1..=SINGLE_EVENTS).map(single_latency).collect());
    let rate = burst(&receiver, &load_on(&rig, options, End::Accepted(BURST)));
    let figures = [("one event to its webhook, p50, ms", latency), (BURST_RATE, rate)];
    let memory = [("idle memory, MB", idle), ("  of that, not pages of files", anonymous)];
    [named(memory), named(figures), profile("burst", &rig, SINGLE_EVENTS + BURST)].concat()
}

/// Returns the webhooks per second, measured from the first event to the last webhook.
fn burst(receiver: &Receiver, plan: &Plan) -> f64 {
    let before = receiver.seen().count;
    let began = receiver.clock.monotonic();
    let accepted = load::run(plan).accepted;
    accepted as f64 / (receiver.wait(before + accepted, TIMEOUT).unwrap().last - began).as_secs_f64()
}

/// Opens many incidents and lets them escalate through two levels. Measures their storage and memory cost, and how
/// long the server then takes to start.
fn many_open(program: &str, options: &Options) -> Figures {
    let mut rig = start(prepare(program, ""));
    let idle = server::resident(rig.pid());
    let count = load::run(&load_on(&rig, options, End::Accepted(OPEN_INCIDENTS))).accepted as f64;
    server::wait_done(&rig, TIMEOUT).unwrap();
    let memory = |rig: &Rig| (server::resident(rig.pid()) - idle) as f64 / count / 1000.0;
    let after_storm = memory(&rig);
    rig.keep_address();
    rig.term();
    let stored = |file: &str| {
        let store = rusqlite::Connection::open(rig.data().join(file)).unwrap();
        store.query_row("SELECT total(length(body)) FROM entry", [], |row| row.get::<_, f64>(0)).unwrap()
    };
    let journals = (stored("pd.db") + stored("pd-doors.db")) / count / 1000.0;
    let body = event(&rig.context().routing_key, "trigger", "first").to_string();
    let clock = SystemClock::new();
    rig.spawn();
    let until = |method, path, body, status| {
        assert!(poll(TIMEOUT, || rig
            .request(method, path, body)
            .is_ok_and(|response| response.status == status)));
        clock.monotonic().as_secs_f64()
    };
    named([
        ("an incident in the journals, KB", journals),
        ("an incident in memory after the storm, KB", after_storm),
        ("start, until an event is accepted, s", until("POST", "/v2/enqueue", Some(body.as_bytes()), 202)),
        ("start, until all is loaded, s", until("GET", "/users/me", None, 200)),
        ("an incident in memory after the start, KB", memory(&rig)),
    ])
}

/// Returns how many webhooks per second Alertmanager sends when each alert is its own group. Returns `None` if
/// Debian's Alertmanager package is not installed.
fn alertmanager(options: &Options) -> Option<f64> {
    let folder = tempfile::tempdir().unwrap();
    let receiver = Receiver::start();
    let configuration = json!({
        "route": {"receiver": "hook", "group_by": ["..."], "group_wait": "0s"},
        "receivers": [{"name": "hook", "webhook_configs": [{"url": receiver.url}]}],
    });
    std::fs::write(folder.path().join("alertmanager.yml"), configuration.to_string()).unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let mut command = Command::new("prometheus-alertmanager");
    command.args(["--config.file=alertmanager.yml", "--storage.path=.", "--cluster.listen-address="]);
    command.arg(format!("--web.listen-address={address}")).current_dir(folder.path()).stderr(Stdio::null());
    let mut process = command.spawn().ok()?;
    assert!(poll(TIMEOUT, || Connection::open(&address).is_ok()));
    let alert = json!([{
        "labels": {"alertname": "disk", "key": KEY, "instance": "db-7.example.com", "severity": "critical"},
        "annotations": {"summary": "the disk of the database is nearly full: 97 % of 512 GB are used"},
    }]);
    let template = Template::post(&address, "/api/v2/alerts", &alert.to_string());
    let rate = burst(&receiver, &plan(options.connections, &address, template, End::Accepted(BURST)));
    process.kill().and_then(|()| process.wait()).unwrap();
    Some(rate)
}
