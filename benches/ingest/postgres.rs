//! The ingest benchmark on PostgreSQL. Compares the throughput of one server with that of plain inserts, and checks
//! that truncation reclaims disk space.

use std::time::Duration;

use futures_util::future::join_all;
use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::bench::load::{self, End, Load, Plan};
use pd_kit::bench::server;
use pd_kit::postgres::{PORT, Server, url};
use pd_kit::rig::Rig;

use crate::quorum::{print_load, start_intake_only};
use crate::{Options, TIMEOUT, figure, median, plan};

/// The length of a simulated day in the disk space measurement. Journal retention is set to one simulated day, to
/// mirror the default.
const DAY: Duration = Duration::from_secs(20);
const DAYS: u32 = 7;

/// Runs the benchmark and returns whether all bounds were met.
pub(crate) fn run(options: &Options) -> bool {
    let (primary, _standby) = Server::pair();
    let names = ["pd, accepting alone", "pd, one dedup key", "pd, each event an incident and a page"];
    let mut ratios = [const { Vec::new() }; 3];
    for _ in 0..options.rounds {
        let (mut rig, schema) = start(&primary, "");
        let plain = inserts(&primary, &server::template(&rig).body(), options);
        print_load("plain inserts", &plain);
        let run = |rig: &Rig, keys_from| {
            let all = plan(
                options.connections,
                &rig.context().address,
                server::template(rig),
                End::After(options.seconds),
            );
            load::run(&Plan { keys_from, ..all })
        };
        let one_key = run(&rig, None);
        server::wait_done(&rig, TIMEOUT);
        let paged = run(&rig, Some(1));
        rig.kill9();
        // Measure the intake alone: nothing listens at the default store's address, so the stages cannot run.
        // `--without-controls` keeps the resulting backlog from throttling the intake.
        let intakes = url(&[primary.address], &schema);
        rig.configure(&format!("[store]\ndefault = \"postgres://127.0.0.1:1/nowhere\"\ndoors = {intakes:?}"));
        rig.add_arguments(&["--without-controls"]);
        start_intake_only(&mut rig);
        for ((name, ratios), load) in names.iter().zip(&mut ratios).zip([run(&rig, Some(1)), one_key, paged])
        {
            print_load(name, &load);
            ratios.push(load.rate() / plain.rate());
        }
    }
    let ratios = ratios.map(median);
    for (name, ratio) in names.iter().zip(ratios) {
        figure(&format!("{name}, of plain inserts"), format!("{ratio:.2}"));
    }
    let space = space(&primary);
    figure("largest size of the tables, of their live rows (bound: 3)", format!("{space:.2}"));
    ratios[0] >= 1.0 && space <= 3.0
}

/// Returns whether the outage buffer costs at most 3% of the throughput. Each round measures a pair of servers with
/// the buffer and a pair without, in alternating order. The first server of each pair gets the events.
pub(crate) fn buffer_overhead(options: &Options) -> bool {
    let (primary, _standby) = Server::pair();
    let pairs = ["", "[buffer]\nenabled = true"].map(|config| start_pair(&primary, config));
    let rate = |rig: &Rig| {
        let end = End::After(options.seconds);
        let one_key = plan(options.connections, &rig.context().address, server::template(rig), end);
        let load = load::run(&Plan { keys_from: None, ..one_key });
        server::wait_done(rig, TIMEOUT);
        load.rate()
    };
    let mut ratios = Vec::new();
    for round in 0..options.rounds {
        let mut rates = [0.0; 2];
        for index in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
            rates[index] = rate(&pairs[index][0]);
        }
        figure("events per second, without and with the buffer", format!("{:.0} {:.0}", rates[0], rates[1]));
        ratios.push(rates[1] / rates[0]);
    }
    let ratio = median(ratios);
    figure("with the buffer, of without (bound: 0.97)", format!("{ratio:.3}"));
    ratio >= 0.97
}

/// Starts a server on a new schema, and returns it with the schema's name.
fn start(primary: &Server, extra_config: &str) -> (Rig, String) {
    let schema = primary.new_schema();
    let url = url(&[primary.address], &schema);
    let mut rig = Rig::prepare(&format!("[store]\ndefault = {url:?}\n{extra_config}"));
    rig.ok(&["store", "init", &url]);
    rig.use_terminal();
    rig.up();
    server::wait_done(&rig, TIMEOUT);
    (rig, schema)
}

fn start_pair(primary: &Server, extra_config: &str) -> [Rig; 2] {
    let (first, schema) = start(primary, extra_config);
    let url = url(&[primary.address], &schema);
    let mut second = Rig::prepare(&format!("node = 'second'\n[store]\ndefault = {url:?}\n{extra_config}"));
    second.add_arguments(&["--key-file", first.data().join("key").to_str().unwrap()]);
    second.use_credentials_of(first.context());
    second.use_terminal();
    second.up();
    server::wait_done(&second, TIMEOUT);
    [first, second]
}

/// Measures prepared inserts, one per transaction, using the same number of connections as the server's load test.
fn inserts(primary: &Server, body: &[u8], options: &Options) -> Load {
    let table = format!("{}.bodies", primary.new_schema());
    primary
        .sql(&format!("SET ROLE pd; CREATE TABLE {table} (id bigserial PRIMARY KEY, body bytea NOT NULL)"));
    let target = format!("host={} port={PORT} user=pd dbname=pd", primary.address);
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let mut clients = Vec::new();
        for _ in 0..options.connections {
            let (client, connection) = tokio_postgres::connect(&target, tokio_postgres::NoTls).await.unwrap();
            tokio::spawn(connection);
            clients.push((
                client.prepare(&format!("INSERT INTO {table} (body) VALUES ($1)")).await.unwrap(),
                client,
            ));
        }
        let clock = &SystemClock::new();
        let inserting = clients.iter().map(|(insert, client)| async move {
            let mut took = Vec::new();
            while clock.monotonic() < options.seconds {
                let before = clock.monotonic();
                client.execute(insert, &[&body]).await.unwrap();
                took.push(clock.monotonic() - before);
            }
            took
        });
        Load::of(join_all(inserting).await.concat(), clock.monotonic())
    })
}

/// Measures table bloat at the end of each simulated day, and returns the highest value. Bloat is the size of the
/// tables and their indexes divided by the size of the live rows. Autovacuum runs once a second, which in simulated
/// time is about 70 times less often than the default.
fn space(primary: &Server) -> f64 {
    primary.set("autovacuum_naptime", "1s");
    let (rig, schema) = start(primary, &format!("[retention]\njournal = \"{}s\"\n", DAY.as_secs()));
    let tables = primary.sql(&format!("SELECT tablename FROM pg_tables WHERE schemaname = '{schema}'"));
    let sum = |query: &dyn Fn(&str) -> String| -> f64 {
        tables
            .lines()
            .map(|table| primary.sql(&query(&format!("{schema}.{table}"))).parse::<f64>().unwrap())
            .sum()
    };
    let measure = |day: u32| {
        let steady = Plan {
            every: Duration::from_millis(10),
            ..plan(4, &rig.context().address, server::template(&rig), End::After(DAY))
        };
        let new_alerts = Plan {
            connections: 1,
            every: Duration::from_millis(100),
            keys_from: Some(u64::from(day) << 32),
            ..steady.clone()
        };
        let accepted = std::thread::scope(|scope| {
            let repeats = scope.spawn(|| load::run(&Plan { keys_from: None, ..steady }));
            load::run(&new_alerts).accepted + repeats.join().unwrap().accepted
        });
        let size = sum(&|table| format!("SELECT pg_total_relation_size('{table}')"));
        let live = sum(&|table| format!("SELECT coalesce(sum(pg_column_size(t)), 0) FROM {table} t"));
        figure(
            &format!("day {day}, {accepted} events, tables and live rows"),
            format!("{:.1} MB, {:.1} MB", size / 1e6, live / 1e6),
        );
        size / live
    };
    (1..=DAYS).map(measure).fold(0.0, f64::max)
}
