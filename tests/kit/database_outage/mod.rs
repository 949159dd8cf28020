//! Three servers behind a load balancer page, escalate and take responses through a database outage.
//!
//! The tests run a short outage and check only what must hold on any machine. `datacenter --outage` runs a long
//! one, and also checks the time bounds.

mod report;
mod scenario;
mod servers;

use std::time::Duration;

pub use report::Report;
use scenario::Scenario;
pub use servers::{Servers, buffer_status, wait_for_recovery};

use crate::cluster::{Cluster, Datacenter, Member, NODES};
use crate::mocks::proxy::Front;
use crate::postgres;

/// A generous timeout for every wait, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(120);
const LEVELS: u32 = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Variant {
    /// No server reaches the database.
    AllCutOff,
    /// In addition, the server that pages is killed, and restarted during the outage.
    PagingServerKilled,
    /// The servers reach neither the database nor each other.
    Isolated,
    /// Only the first server loses the database.
    OneCutOff,
}

impl Variant {
    pub const ALL: [Self; 4] = [Self::AllCutOff, Self::PagingServerKilled, Self::Isolated, Self::OneCutOff];

    pub fn name(self) -> &'static str {
        match self {
            Self::AllCutOff => "all-cut-off",
            Self::PagingServerKilled => "paging-server-killed",
            Self::Isolated => "isolated",
            Self::OneCutOff => "one-cut-off",
        }
    }
}

#[derive(Clone, Copy)]
pub struct Timing {
    /// The minimum length of the outage. It lasts until some alerts have escalated through every level.
    pub outage: Duration,
    level_delay: Duration,
    alert_interval: Duration,
    /// Extra lines for the `[buffer]` section.
    settings: &'static str,
}

impl Timing {
    pub const SHORT: Self = Self {
        outage: Duration::ZERO,
        level_delay: Duration::from_secs(4),
        alert_interval: Duration::from_secs(1),
        settings: "page_after = '1s'",
    };
    pub const FULL: Self = Self {
        outage: Duration::from_mins(5),
        level_delay: Duration::from_secs(30),
        alert_interval: Duration::from_secs(4),
        settings: "",
    };
}

/// Runs the variants concurrently, each on its own PostgreSQL server.
pub fn on_postgres(variants: &[Variant], timing: Timing) -> Vec<Report> {
    let reports = concurrently(variants.to_vec(), |variant| {
        let database = postgres::Server::start();
        let link = Front::start();
        let servers = Servers::on_postgres(&database, &link);
        let scenario = vec![Scenario::start(servers, variant, timing)];
        if variant == Variant::OneCutOff {
            run(scenario, || link.cut(), || link.forward_to(&database.origin()))
        } else {
            run(scenario, || database.crash(), || database.up())
        }
    });
    reports.into_iter().flatten().collect()
}

/// Runs the variants concurrently while every node is frozen. [`Variant::OneCutOff`] runs afterward, because it
/// needs a working cluster. It also needs network namespaces.
pub fn on_cassandra(cluster: &Cluster, variants: &[Variant], timing: Timing) -> Vec<Report> {
    let nodes: Vec<_> = NODES.collect();
    let together: Vec<_> = variants
        .iter()
        .filter(|variant| **variant != Variant::OneCutOff)
        .map(|variant| Scenario::start(Servers::on_cassandra(cluster), *variant, timing))
        .collect();
    let mut reports = run(together, || cluster.freeze(&nodes), || cluster.thaw(&nodes));
    if variants.contains(&Variant::OneCutOff) {
        cluster.repair();
        let servers = Servers::on_cassandra(cluster).in_datacenters(cluster);
        let scenario = vec![Scenario::start(servers, Variant::OneCutOff, timing)];
        let members: Vec<_> = NODES.map(Member::Node).collect();
        let cut = || cluster.partition(&[Member::Place(Datacenter::One)], &members);
        reports.extend(run(scenario, cut, || cluster.heal()));
    }
    reports
}

fn run(mut scenarios: Vec<Scenario>, cut: impl FnOnce(), restore: impl FnOnce()) -> Vec<Report> {
    concurrently(&mut scenarios, Scenario::before_outage);
    cut();
    concurrently(&mut scenarios, Scenario::during_outage);
    restore();
    concurrently(scenarios, Scenario::after_outage)
}

fn concurrently<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    std::thread::scope(|scope| {
        let threads: Vec<_> = items.into_iter().map(|item| scope.spawn(|| work(item))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}
