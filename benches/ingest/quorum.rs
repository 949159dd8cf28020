//! The ingest benchmark on five Cassandra nodes. Compares the throughput of one server with that of plain inserts
//! of the same bodies. Also measures the statements per event, the tombstones that reads encounter, and the load
//! from three idle servers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::ids::{Ids as _, SystemIds};
use pd_kit::bench::load::{self, End, Load, Template};
use pd_kit::bench::server;
use pd_kit::cluster::{Cluster, Datacenter, Speed};
use pd_kit::datacenter::{Installation, configuration};
use pd_kit::rig::Rig;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::load_balancing::{DefaultPolicy, NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::statement::Consistency;
use scylla::statement::unprepared::Statement;
use scylla::value::{CqlValue, Row};
use tokio::runtime::Runtime;

use crate::{Options, TIMEOUT, figure, millis, plan};

/// The time between events on each connection under the light load. Statements are counted under both the light and
/// the full load.
const SLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How long each load runs before it is measured.
const WARM_UP: Duration = Duration::from_secs(40);
/// How long three servers need to become idle.
const SETTLE_TIME: Duration = Duration::from_secs(20);

pub(crate) fn run(options: &Options) {
    let cluster = match Cluster::start(Speed::Work) {
        Ok(cluster) => cluster,
        Err(missing) => return figure("not run", missing),
    };
    let driver = Driver::connect(&cluster);
    let mut installation = Installation::start_with(&cluster, &[Datacenter::One], 0);
    warm_up(&driver, &installation, options);
    let before = driver.inserts(&installation, options.connections, options.seconds);
    let rates = pipeline(&driver, &installation, options);
    let alone = accepting_alone(&cluster, &mut installation, options);
    let after = driver.inserts(&installation, options.connections, options.seconds);
    print_load("plain inserts at QUORUM", &before);
    print_load("plain inserts at QUORUM, once more", &after);
    print_load("pd, accepting alone", &alone);
    let plain = (before.rate() + after.rate()) / 2.0;
    figure("pd, accepting alone, of plain inserts (aim: above 2)", format!("{:.2}", alone.rate() / plain));
    for (name, rate) in rates {
        let name = format!("{name}, until all is done, of plain inserts (aim: above 1)");
        figure(&name, format!("{:.2}", rate / plain));
    }
    for (table, found) in driver.tombstones(&installation.keyspace) {
        figure(&format!("deleted rows that a read of `{table}` met, at most (aim: 0)"), found);
    }
    drop(installation);
    idle(&driver, &cluster, options.idle);
}

/// Warms up the nodes. JIT compilation takes several minutes, and would dominate any measurement taken before it
/// finishes.
fn warm_up(driver: &Driver, installation: &Installation, options: &Options) {
    driver.inserts(installation, options.connections, WARM_UP);
    let rig = &installation.servers[0];
    let plan = plan(options.connections, &rig.context().address, server::template(rig), End::After(WARM_UP));
    load::run(&load::Plan { keys_from: Some(1 << 41), ..plan });
    server::wait_done(rig, TIMEOUT);
}

/// Measures the complete pipeline under several loads. Returns the end-to-end events per second for each
/// unthrottled load.
fn pipeline(driver: &Driver, installation: &Installation, options: &Options) -> Vec<(&'static str, f64)> {
    let mut rates = Vec::new();
    let rig = &installation.servers[0];
    let end = End::After(options.seconds);
    let full = plan(options.connections, &rig.context().address, server::template(rig), end);
    let slow = load::Plan { every: SLOW_INTERVAL, keys_from: Some(1 << 40), ..full.clone() };
    let one_key = load::Plan { keys_from: None, ..full.clone() };
    let mut opened = server::opened(rig);
    for (name, plan) in [
        ("pd, an event a second and connection", &slow),
        ("pd, every event an incident and a webhook", &full),
        ("pd, one dedup key", &one_key),
    ] {
        let statements = driver.statements();
        let clock = SystemClock::new();
        let load = load::run(plan);
        print_load(name, &load);
        opened += if plan.keys_from.is_some() { load.accepted } else { 1 };
        let all = server::wait_opened(rig, opened, TIMEOUT).and_then(|_| server::wait_done(rig, TIMEOUT));
        let took = clock.monotonic();
        let statements = driver.statements() - statements;
        figure(&format!("{name}, statements an event"), format!("{:.2}", statements / load.accepted as f64));
        match all {
            Some(_) if plan.every.is_zero() => {
                let rate = load.accepted as f64 / took.as_secs_f64();
                figure(&format!("{name}, events a second until all is done"), format!("{rate:.0}"));
                rates.push((name, rate));
            }
            Some(_) => {}
            None => figure(&format!("{name}, until all is done"), "not in time"),
        }
    }
    rates
}

/// Measures ingestion alone. The server's stages cannot run, because their store is unreachable.
fn accepting_alone(cluster: &Cluster, installation: &mut Installation, options: &Options) -> Load {
    let intakes = cluster.url(&installation.keyspace, Datacenter::One);
    // Nothing listens at this address.
    let stores = format!("default = \"cassandra://127.0.0.1:1/nowhere\"\ndoors = \"{intakes}\"");
    let configuration = configuration(Datacenter::One, &stores, &installation.email);
    let rig = &mut installation.servers[0];
    rig.term();
    rig.configure(&configuration);
    start_intake_only(rig);
    let end = End::After(options.seconds);
    load::run(&plan(options.connections, &rig.context().address, server::template(rig), end))
}

/// Starts a server that can store events but not process them. The server never reports that it is ready.
pub(crate) fn start_intake_only(rig: &mut Rig) {
    rig.listen().unwrap();
    // The first event blocks until the journal is open. Send it now, so that the delay is not measured.
    load::run(&plan(1, &rig.context().address, server::template(rig), End::Accepted(1)));
}

pub(crate) fn print_load(name: &str, load: &Load) {
    figure(&format!("{name}, events a second"), format!("{:.0}", load.rate()));
    figure(&format!("{name}, p50"), millis(load.latency(0.5)));
    figure(&format!("{name}, p99"), millis(load.latency(0.99)));
    figure(&format!("{name}, refused"), load.rejected);
}

/// Counts the requests that three idle servers send to the nodes.
fn idle(driver: &Driver, cluster: &Cluster, time: Duration) {
    let installation = Installation::start(cluster);
    std::thread::sleep(SETTLE_TIME);
    let keyspace = &installation.keyspace;
    let entries = driver.entries(keyspace);
    let counts = driver.requests(keyspace);
    std::thread::sleep(time);
    let now = driver.requests(keyspace);
    let name = format!("three servers, idle for {} s", time.as_secs());
    for (what, count) in now {
        let count = count - counts.get(&what).copied().unwrap_or_default();
        figure(&format!("{name}, {what} a second"), format!("{:.2}", count as f64 / time.as_secs_f64()));
    }
    figure(&format!("{name}, entries appended to journals (aim: 0)"), driver.entries(keyspace) - entries);
}

/// A separate Cassandra driver session that runs on the calling thread.
struct Driver {
    runtime: Runtime,
    session: Arc<Session>,
}

impl Driver {
    fn connect(cluster: &Cluster) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let policy = DefaultPolicy::builder().prefer_datacenter(Datacenter::One.name().to_owned()).build();
        let profile = ExecutionProfile::builder()
            .consistency(Consistency::Quorum)
            .request_timeout(Some(Duration::from_secs(30)))
            .load_balancing_policy(policy)
            .build();
        let builder = SessionBuilder::new().known_nodes_addr(cluster.contact_points());
        let builder = builder.default_execution_profile_handle(profile.into_handle());
        let session = Arc::new(runtime.block_on(builder.build()).unwrap());
        Self { runtime, session }
    }

    /// Measures plain inserts, at the same concurrency as the server's load test.
    fn inserts(&self, installation: &Installation, connections: usize, seconds: Duration) -> Load {
        let table = format!("{}_plain.bodies", installation.keyspace);
        let (keyspace, _) = table.split_once('.').expect("just made");
        let rig = &installation.servers[0];
        let body = Template::trigger(&rig.context().address, &rig.context().routing_key).body();
        let replication = pd_kit::cluster::REPLICATION;
        self.runtime.block_on(async {
            for statement in [
                format!("CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {replication}"),
                format!("CREATE TABLE IF NOT EXISTS {table} (id uuid PRIMARY KEY, body blob)"),
            ] {
                self.session.query_unpaged(statement, ()).await.unwrap();
            }
            let insert = format!("INSERT INTO {table} (id, body) VALUES (?, ?)");
            let insert = Arc::new(self.session.prepare(insert).await.unwrap());
            let clock = Arc::new(SystemClock::new());
            let inserting = (0..connections).map(|_| {
                let session = Arc::clone(&self.session);
                let insert = Arc::clone(&insert);
                let clock = Arc::clone(&clock);
                let body = body.clone();
                tokio::spawn(async move {
                    let mut took = Vec::new();
                    while clock.monotonic() < seconds {
                        let before = clock.monotonic();
                        let values = (SystemIds.uuid(clock.now()), body.as_slice());
                        session.execute_unpaged(&insert, values).await.unwrap();
                        took.push(clock.monotonic() - before);
                    }
                    took
                })
            });
            let mut took = Vec::new();
            for task in inserting.collect::<Vec<_>>() {
                took.extend(task.await.unwrap());
            }
            Load::of(took, clock.monotonic())
        })
    }

    /// Runs a node-local query on every node and returns all the rows.
    fn rows_of_all_nodes(&self, cql: &str) -> Vec<Row> {
        self.runtime.block_on(async {
            let mut rows = Vec::new();
            for node in self.session.get_cluster_state().get_nodes_info() {
                let mut statement = Statement::new(cql);
                statement.set_consistency(Consistency::One);
                let target = NodeIdentifier::Node(Arc::clone(node));
                statement.set_load_balancing_policy(Some(SingleTargetLoadBalancingPolicy::new(target, None)));
                let result = self.session.query_unpaged(statement, ()).await.unwrap();
                rows.extend(result.into_rows_result().unwrap().rows::<Row>().unwrap().map(Result::unwrap));
            }
            rows
        })
    }

    /// Returns the number of statements that the nodes have executed since they started, across all clients.
    fn statements(&self) -> f64 {
        let rows = self.rows_of_all_nodes("SELECT name, value FROM system_views.cql_metrics");
        let executed = rows.iter().filter(|row| text(row, 0).contains("executed"));
        executed.map(|row| row.columns[1].as_ref().and_then(CqlValue::as_double).unwrap_or_default()).sum()
    }

    /// The number of reads and plain writes in a keyspace since the nodes started, by kind.
    fn requests(&self, keyspace: &str) -> BTreeMap<String, i64> {
        let views = [("reads", "read"), ("reads of ranges", "scan"), ("writes", "write")];
        let count = |view: &str| {
            let rows = self.rows_of_all_nodes(&format!(
                "SELECT keyspace_name, count FROM system_views.coordinator_{view}_latency"
            ));
            rows.iter().filter(|row| text(row, 0) == keyspace).map(|row| number(row, 1)).sum()
        };
        views.into_iter().map(|(name, view)| (name.to_owned(), count(view))).collect()
    }

    /// Returns the largest number of tombstones that a single read encountered in each table.
    fn tombstones(&self, keyspace: &str) -> BTreeMap<String, i64> {
        let mut found = BTreeMap::new();
        let cql = "SELECT keyspace_name, table_name, max FROM system_views.tombstones_per_read";
        for row in self.rows_of_all_nodes(cql).iter().filter(|row| text(row, 0) == keyspace) {
            let max = found.entry(text(row, 1)).or_default();
            *max = number(row, 2).max(*max);
        }
        found
    }

    /// The number of entries in all journals of a keyspace.
    fn entries(&self, keyspace: &str) -> i64 {
        let cql = format!("SELECT COUNT(entry) FROM {keyspace}.journal");
        self.runtime.block_on(async {
            let result = self.session.query_unpaged(cql, ()).await.unwrap().into_rows_result().unwrap();
            result.first_row::<(i64,)>().unwrap().0
        })
    }
}

fn text(row: &Row, column: usize) -> String {
    row.columns[column].as_ref().and_then(CqlValue::as_text).cloned().unwrap_or_default()
}

fn number(row: &Row, column: usize) -> i64 {
    match &row.columns[column] {
        Some(CqlValue::BigInt(value)) => *value,
        Some(CqlValue::Int(value)) => i64::from(*value),
        Some(CqlValue::Double(value)) => *value as i64,
        other => panic!("no number: {other:?}"),
    }
}
