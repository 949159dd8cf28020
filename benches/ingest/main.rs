//! Measures how fast the real binary accepts and processes events over loopback.
//!
//! `cargo bench --bench ingest [-- PART…] [--seconds N] [--rounds N] [--idle N] [--connections N]` prints one
//! result per line. The parts are `accept`, `retry`, `overload`, `webhook`, `doors`, `mail` and `idle`, and all of
//! them run by default. Three parts have bounds, and the exit code is 1 if a bound is exceeded.
//!
//! `--store cassandra` runs different measurements on five Cassandra nodes instead. It compares ingestion alone and
//! the complete pipeline with plain inserts, counts statements and tombstones, and measures idle load for `--idle`
//! seconds (60 by default in this mode).
//!
//! `--store postgres` runs on a primary with a synchronous standby. It compares ingestion with plain inserts, and
//! measures the size of the tables under a steady load.
//!
//! `--buffer` compares the throughput on a healthy PostgreSQL with and without the outage buffer.
//!
//! `--against PROGRAM` compares end-to-end performance with another release, and with Alertmanager if it is
//! installed. With `--instructions`, it compares the instructions per event instead, which needs valgrind.
//!
//! The server has the configuration of a fresh installation: one user, whose only contact method is the console.
//! `pd serve` runs on a terminal, so each incident's page is printed there. For comparison, the server is also run
//! without a terminal. In that case each page fails immediately and its incident escalates through all levels,
//! which is more than twice the work.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a benchmark")]
#![allow(clippy::cast_precision_loss, reason = "figures for people")]

mod comparator;
mod compare;
mod instructions;
mod overload;
mod postgres;
mod quorum;
mod receiver;
mod senders;

use std::fmt::Display;
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, Load, Plan, Template};
use pd_kit::bench::median;
use pd_kit::bench::server;
use pd_kit::rig::Rig;

use comparator::Comparator;
use receiver::Receiver;

const CONNECTIONS: u64 = 64;
/// Number of connections to use with Cassandra. Requests take longer on Cassandra, so more connections are needed.
const CLUSTER_CONNECTIONS: u64 = 256;
const RETRYING_CONNECTIONS: usize = 256;
/// Maximum time to wait for the server to work through its backlog.
const TIMEOUT: Duration = Duration::from_secs(120);
const WEBHOOKS_ALLOWED: &str = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n";

struct Options {
    parts: Vec<String>,
    seconds: Duration,
    rounds: usize,
    idle: Duration,
    /// Number of concurrent clients, each with one event in flight at a time.
    connections: usize,
    cassandra: bool,
}

impl Options {
    fn read(arguments: &[String]) -> Self {
        let number = |name: &str, default: u64| {
            let at = arguments.iter().position(|argument| argument == name);
            at.and_then(|at| arguments.get(at + 1)?.parse().ok()).unwrap_or(default)
        };
        let cassandra = arguments.windows(2).any(|pair| pair == ["--store", "cassandra"]);
        let parts = ["accept", "retry", "overload", "webhook", "doors", "mail", "idle"].map(str::to_owned);
        let requested: Vec<_> = parts.iter().filter(|part| arguments.contains(part)).cloned().collect();
        Self {
            parts: if requested.is_empty() { parts.to_vec() } else { requested },
            seconds: Duration::from_secs(number("--seconds", 4)),
            rounds: usize::try_from(number("--rounds", 3)).unwrap_or(3),
            idle: Duration::from_secs(number("--idle", if cassandra { 60 } else { 10 })),
            connections: usize::try_from(number(
                "--connections",
                if cassandra { CLUSTER_CONNECTIONS } else { CONNECTIONS },
            ))
            .unwrap_or(1)
            .max(1),
            cassandra,
        }
    }

    fn has(&self, part: &str) -> bool {
        self.parts.iter().any(|requested| requested == part)
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if arguments.first().is_some_and(|first| first == comparator::ARGUMENT) {
        comparator::run(arguments.get(1).map(PathBuf::from));
        return ExitCode::SUCCESS;
    }
    let options = Options::read(&arguments);
    if let Some(against) = arguments.windows(2).find(|pair| pair[0] == "--against") {
        if arguments.iter().any(|argument| argument == "--instructions") {
            instructions::run(&options, &against[1]);
        } else {
            compare::run(&options, &against[1]);
        }
        return ExitCode::SUCCESS;
    }
    if arguments.iter().any(|argument| argument == "--buffer") {
        return if postgres::buffer_overhead(&options) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if arguments.windows(2).any(|pair| pair == ["--store", "postgres"]) {
        return if postgres::run(&options) { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if options.cassandra {
        quorum::run(&options);
        return ExitCode::SUCCESS;
    }
    if options.has("accept") {
        disk();
        accept(&options);
    }
    if options.has("retry") {
        retry(&options);
    }
    let mut passed = !options.has("overload") || overload::run(options.seconds);
    if options.has("webhook") {
        webhook(options.connections);
    }
    passed &= !options.has("doors") || senders::endpoints(&options);
    passed &= !options.has("mail") || senders::email();
    if options.has("idle") {
        idle(options.idle);
    }
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn figure(name: &str, value: impl Display) {
    println!("{name}: {value}");
}

fn millis(duration: Duration) -> String {
    format!("{:.2} ms", duration.as_secs_f64() * 1000.0)
}

/// Measures how long the disk takes to sync a small write.
fn disk() {
    let folder = tempfile::tempdir().unwrap();
    let mut file = File::create(folder.path().join("sync")).unwrap();
    let clock = SystemClock::new();
    let mut took: Vec<Duration> = (0..200)
        .map(|_| {
            let before = clock.monotonic();
            file.write_all(&[1; 4096]).unwrap();
            file.sync_data().unwrap();
            clock.monotonic() - before
        })
        .collect();
    took.sort_unstable();
    figure("disk, 4 KiB written and synced, p50", millis(took[100]));
    figure("disk, 4 KiB written and synced, p99", millis(took[198]));
}

fn plan(connections: usize, address: &str, template: Template, end: End) -> Plan {
    Plan {
        address: address.to_owned(),
        template,
        connections,
        end,
        keys_from: Some(1),
        pause: Duration::from_millis(20),
        every: Duration::ZERO,
    }
}

/// The results of one round for three targets: a comparator that stores nothing, a comparator that stores one row
/// per event, and the server.
struct Round {
    stack: Load,
    store: Load,
    server: Load,
    until_incident: Option<Duration>,
    until_done: Option<Duration>,
    one_key: Load,
    one_key_done: Option<Duration>,
    failing_pages: Load,
    failing_pages_done: Option<Duration>,
}

/// Runs a load, and records the CPU time that process `pid` used for it.
fn measured(pid: u32, plan: &Plan) -> Load {
    let before = server::cpu_time(pid);
    let mut load = load::run(plan);
    load.used = server::cpu_time(pid) - before;
    load
}

fn round(options: &Options) -> Round {
    let compare = |comparator: &Comparator| {
        let template = Template::trigger(&comparator.address, &"0".repeat(32));
        let end = End::After(options.seconds);
        measured(comparator.pid(), &plan(options.connections, &comparator.address, template, end))
    };
    let folder = tempfile::tempdir().unwrap();
    let stack = compare(&Comparator::without_store());
    let store = compare(&Comparator::with_store(folder.path()));
    let run = |rig: &Rig, keys_from| {
        let end = End::After(options.seconds);
        let plan = plan(options.connections, &rig.context().address, server::template(rig), end);
        measured(rig.pid(), &Plan { keys_from, ..plan })
    };
    let rig = Rig::start_on_terminal();
    let server = run(&rig, Some(1));
    let until_incident = server::wait_opened(&rig, server.accepted, TIMEOUT);
    let until_done = until_incident.and_then(|took| Some(took + server::wait_done(&rig, TIMEOUT)?));
    drop(rig);
    let rig = Rig::start_on_terminal();
    let one_key = run(&rig, None);
    let one_key_done = server::wait_done(&rig, TIMEOUT);
    drop(rig);
    let rig = Rig::start();
    let failing_pages = run(&rig, Some(1));
    let failing_pages_done = server::wait_done(&rig, TIMEOUT);
    Round {
        stack,
        store,
        server,
        until_incident,
        until_done,
        one_key,
        one_key_done,
        failing_pages,
        failing_pages_done,
    }
}

/// A display name and a getter for one of a round's loads.
type NamedLoad = (&'static str, fn(&Round) -> &Load);
/// A display name and a getter for one of a round's durations. The getter returns `None` if the server did not
/// finish.
type NamedTime = (&'static str, fn(&Round) -> Option<Duration>);

fn accept(options: &Options) {
    let rounds: Vec<Round> = (0..options.rounds.max(1)).map(|_| round(options)).collect();
    let median_of = |value: &dyn Fn(&Round) -> f64| median(rounds.iter().map(value).collect());
    let loads: [NamedLoad; 5] = [
        ("(a) the HTTP stack alone", |round| &round.stack),
        ("(b) a row an event in SQLite", |round| &round.store),
        ("pd, every event an incident", |round| &round.server),
        ("pd, one dedup key", |round| &round.one_key),
        ("pd, every page fails", |round| &round.failing_pages),
    ];
    for (name, load) in loads {
        figure(
            &format!("{name}, events accepted a second"),
            format!("{:.0}", median_of(&|round| load(round).rate())),
        );
        for (quantile, label) in [(0.5, "p50"), (0.99, "p99")] {
            let latency = median_of(&|round| load(round).latency(quantile).as_secs_f64());
            figure(&format!("{name}, {label}"), millis(Duration::from_secs_f64(latency)));
        }
        let used = median_of(&|round| load(round).used.as_secs_f64() / load(round).accepted as f64);
        figure(&format!("{name}, processor time an event"), format!("{:.1} us", used * 1e6));
        figure(&format!("{name}, refused"), rounds.iter().map(|round| load(round).rejected).sum::<u64>());
    }
    for (name, load) in &loads[2..] {
        for (limit, other) in [("(a)", loads[0].1), ("(b)", loads[1].1)] {
            let rate = median_of(&|round| load(round).rate() / other(round).rate());
            figure(&format!("{name}, events a second, of {limit}"), format!("{rate:.2}"));
            for (quantile, label) in [(0.5, "p50"), (0.99, "p99")] {
                let latency = |load: &Load| load.latency(quantile).as_secs_f64();
                let ratio = median_of(&|round| latency(load(round)) / latency(other(round)));
                figure(&format!("{name}, {label}, of {limit}"), format!("{ratio:.1}"));
            }
        }
    }
    println!("(aim: 0.5 of (b) or more events a second)");
    let drain_times: [NamedTime; 4] = [
        ("pd, from the end of the load until the last event is an incident (aim: under 1 s)", |round| {
            round.until_incident
        }),
        ("pd, from the end of the load until all pages are done with", |round| round.until_done),
        ("pd, one dedup key, from the end of the load until all is done", |round| round.one_key_done),
        ("pd, every page fails, from the end of the load until all is done", |round| {
            round.failing_pages_done
        }),
    ];
    for (name, took) in drain_times {
        let took = median_of(&|round| took(round).map_or(f64::INFINITY, |took| took.as_secs_f64()));
        figure(name, format!("{took:.2} s"));
    }
}

/// Measures throughput with many clients that retry rejected events immediately.
fn retry(options: &Options) {
    let rig = Rig::start_on_terminal();
    let end = End::After(options.seconds);
    let first = plan(options.connections, &rig.context().address, server::template(&rig), end);
    let peak = load::run(&first);
    server::wait_done(&rig, TIMEOUT);
    let many = load::run(&Plan {
        connections: RETRYING_CONNECTIONS,
        keys_from: Some(1 << 40),
        pause: Duration::ZERO,
        ..first
    });
    figure(
        &format!("{} connections, events accepted a second", options.connections),
        format!("{:.0}", peak.rate()),
    );
    figure("256 connections that retry at once, events accepted a second", format!("{:.0}", many.rate()));
    figure("256 connections that retry at once, refused", many.rejected);
    figure("256 connections that retry at once, p99", millis(many.latency(0.99)));
    let goodput = many.rate() / peak.rate().max(many.rate());
    figure("256 connections that retry at once, goodput of the peak (aim: 0.7)", format!("{goodput:.2}"));
}

/// Measures the latency from event to webhook, for single events and for a burst of 10,000.
fn webhook(connections: usize) {
    const SINGLE_EVENTS: u64 = 100;
    const BURST: u64 = 10_000;
    let receiver = Receiver::start();
    let rig = Rig::start_with(WEBHOOKS_ALLOWED);
    server::page_by_webhook(&rig, &receiver.url);
    let mut took = Vec::new();
    for number in 1..=SINGLE_EVENTS {
        std::thread::sleep(Duration::from_millis(30));
        let sent_at = receiver.clock.monotonic();
        assert_eq!(rig.trigger(&format!("alone {number}")).status, 202);
        let seen = receiver.wait(number, TIMEOUT).expect("a webhook for every event");
        took.push(seen.last - sent_at);
    }
    took.sort_unstable();
    figure(
        "one event on an idle system, until its webhook, p50 (aim: under 10 ms)",
        millis(took[took.len() / 2]),
    );
    figure("one event on an idle system, until its webhook, p99", millis(took[took.len() - 2]));
    let began = receiver.clock.monotonic();
    let all = plan(connections, &rig.context().address, server::template(&rig), End::Accepted(BURST));
    let load = load::run(&all);
    let last = receiver.wait(SINGLE_EVENTS + load.accepted, TIMEOUT);
    figure("10,000 events at once, until all are accepted", format!("{:.2} s", load.took.as_secs_f64()));
    match last {
        Some(seen) => {
            let took = format!("{:.2} s", (seen.last - began).as_secs_f64());
            figure("10,000 events at once, until the last webhook (aim: under 5 s)", took);
        }
        None => {
            figure("10,000 events at once, webhooks that came in time", receiver.seen().count - SINGLE_EVENTS)
        }
    }
    server::wait_done(&rig, TIMEOUT);
    let duplicates = receiver.seen().count.saturating_sub(SINGLE_EVENTS + load.accepted);
    figure("10,000 events at once, webhooks that came twice", duplicates);
}

/// Measures the resource use of an idle server.
fn idle(time: Duration) {
    let rig = Rig::start();
    server::settle(&rig);
    std::thread::sleep(Duration::from_secs(3));
    let calls = server::write_calls(rig.pid());
    let used = server::cpu_time(rig.pid());
    let written = server::written(rig.pid());
    std::thread::sleep(time);
    let calls = server::write_calls(rig.pid()) - calls;
    let used = server::cpu_time(rig.pid()).saturating_sub(used);
    let written = server::written(rig.pid()) - written;
    let name = format!("idle for {} s", time.as_secs());
    figure(&format!("{name}, bytes written to the disk (aim: 0 in 60 s)"), written);
    figure(&format!("{name}, write calls, which wake the process's own threads"), calls);
    figure(&format!("{name}, processor time (aim: near zero)"), millis(used));
    let megabytes = server::resident(rig.pid()) as f64 / 1e6;
    figure(&format!("{name}, resident memory (aim: under 30 MB)"), format!("{megabytes:.1} MB"));
}
