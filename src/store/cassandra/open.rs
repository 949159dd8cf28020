//! Opens a store after checking its tables and nodes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::config::CommitlogSync;
use pd_base::ids::SharedIds;
use scylla::client::session::Session;
use tokio::sync::watch;

use super::call::Caller;
use super::error::{Failure, OpenError};
use super::init::{Keyspace, Replication, altered, keyspace_of, missing, nodes, tables_of};
use super::node::{Node, Report, Risk, query_nodes};
use super::route::{IsolatedDatacenter, order};
use super::session::{Access, connect};

/// How often the nodes are queried.
const WATCH_EVERY: Duration = Duration::from_secs(30);
/// How often the nodes are queried while there is no quorum. This interval is shorter so that the status reflects a
/// recovery promptly.
const OUTAGE_WATCH_EVERY: Duration = Duration::from_secs(2);

/// A validated keyspace. The journals and archives that are opened on it share its session and retry budget.
#[derive(Debug)]
pub struct Store {
    session: Session,
    keyspace: String,
    allowed: CommitlogSync,
    preferred: Option<String>,
    pub(super) caller: Caller,
    report: watch::Sender<Arc<Report>>,
}

impl Store {
    /// Connects to the cluster, then checks the tables and every node that responds. A node that is down is not an
    /// error, although it reduces the failure margin. [`watch_nodes`](Self::watch_nodes) checks that node once it
    /// is back up.
    ///
    /// # Errors
    /// Returns an error if the cluster is unreachable, lacks the expected tables, or has an unsafe node.
    pub fn open(
        access: &Access,
        clock: SharedClock,
        ids: SharedIds,
    ) -> BoxFuture<'_, Result<Arc<Self>, OpenError>> {
        Box::pin(async move {
            let session = connect(access).await?;
            let store = access.url.to_string();
            if let Some(preferred) = &access.url.datacenter {
                let known = nodes(&session);
                if !known.contains_key(preferred) {
                    return Err(OpenError::NoDatacenter { store, known: known.into_keys().collect() });
                }
            }
            check_schema(&session, access).await?;
            let report = read_report(&session, clock.as_ref(), &access.url.keyspace).await;
            let allowed = access.cassandra.commitlog_sync;
            if let Some((node, risk)) = risks(&report, allowed).next() {
                return Err(OpenError::Node { store, node: node.address.clone(), risk });
            }
            if report.nodes.iter().all(|node| node.info.is_none()) {
                return Err(OpenError::Unreachable {
                    store,
                    reason: "no node reported its settings".to_owned(),
                });
            }
            warn_about_nodes(&report);
            let caller = Caller::new(store, order(access.url.datacenter.as_deref()), clock, ids);
            caller.variants.learn(&report);
            Ok(Arc::new(Self {
                preferred: access.url.datacenter.clone(),
                keyspace: access.url.keyspace.clone(),
                caller,
                session,
                allowed,
                report: watch::Sender::new(Arc::new(report)),
            }))
        })
    }

    /// Queries the nodes every 30 seconds, or every 2 seconds while there is no quorum. Runs for as long as the
    /// future is polled. An unsafe node that has joined since startup is logged and included in the report.
    pub fn watch_nodes(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                let has_quorum = self.report.borrow().margin().is_none_or(|margin| margin >= 0);
                self.caller.clock.sleep(if has_quorum { WATCH_EVERY } else { OUTAGE_WATCH_EVERY }).await;
                let report = self.refresh_report().await;
                for (node, risk) in risks(&report, self.allowed) {
                    tracing::error!(store = self.name(), node = node.address, %risk, "unsafe node");
                }
            }
        })
    }

    /// Deletes all of the installation's data. Cassandra requires every node to be up for this.
    pub fn clear(&self) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(async move {
            // Truncate the journals last, so that the keyspace does not look empty if this is interrupted.
            for table in super::schema::TABLES.iter().rev() {
                let truncated = super::init::execute_on_all(
                    &self.session,
                    &format!("TRUNCATE {}.{}", self.keyspace, table.name),
                )
                .await;
                truncated.map_err(|error| OpenError::Failed {
                    store: self.name().to_owned(),
                    failure: super::error::classify(&error, false),
                })?;
            }
            Ok(())
        })
    }

    /// Queries the nodes now, and publishes the report.
    pub fn refresh_report(&self) -> BoxFuture<'_, Arc<Report>> {
        Box::pin(async move {
            let report =
                Arc::new(read_report(&self.session, self.caller.clock.as_ref(), &self.keyspace).await);
            self.caller.variants.learn(&report);
            self.report.send_replace(Arc::clone(&report));
            report
        })
    }

    /// Returns the latest report. Nodes in an isolated datacenter are shown as not responding.
    pub fn report(&self) -> Arc<Report> {
        let report = self.report.borrow().clone();
        let isolated = self.caller.isolated.borrow().clone();
        match isolated {
            Some(isolated) => Arc::new(report.without(&isolated.datacenter)),
            None => report,
        }
    }

    /// Starts simulating a network partition from `datacenter`, or ends the simulation if `datacenter` is `None`.
    ///
    /// Statements sent to the datacenter's nodes get no response for as long as it would take to detect a real
    /// outage. After that, other nodes are used. The datacenter's replicas still take part in statements that other
    /// nodes coordinate.
    pub fn isolate_datacenter(&self, datacenter: Option<&str>) {
        let since = self.caller.clock.monotonic();
        let isolated =
            datacenter.map(|name| Arc::new(IsolatedDatacenter { datacenter: name.to_owned(), since }));
        self.caller.isolated.send_replace(isolated);
    }

    /// Returns the preferred datacenter and the names of all datacenters.
    pub fn datacenters(&self) -> (Option<String>, BTreeSet<String>) {
        let names = self.report.borrow().nodes.iter().map(|node| node.datacenter.clone()).collect();
        (self.preferred.clone(), names)
    }

    /// Returns the unsafe nodes in `report`, each with its risk.
    pub fn risks<'a>(&self, report: &'a Report) -> impl Iterator<Item = (&'a Node, Risk)> + use<'a> {
        risks(report, self.allowed)
    }

    /// Returns the p99 latency of recent writes, or zero if there have been none.
    pub fn write_p99(&self) -> Duration {
        self.caller.writes.lock().percentile(99)
    }

    /// Removes the limit on retries and hedges, to demonstrate the effect of the budget.
    pub fn lift_budget(&self) {
        self.caller.budget.lift();
    }

    /// Returns the remaining fraction of the retry and hedge budget, from 0 to 1.
    pub fn budget_remaining(&self) -> f64 {
        self.caller.budget.remaining()
    }

    /// The store's address.
    pub fn name(&self) -> &str {
        &self.caller.name
    }

    pub(super) fn session(&self) -> &Session {
        &self.session
    }

    pub(super) fn keyspace(&self) -> &str {
        &self.keyspace
    }

    pub(crate) fn clock(&self) -> &SharedClock {
        &self.caller.clock
    }

    pub(crate) fn ids(&self) -> &SharedIds {
        &self.caller.ids
    }
}

pub(super) async fn check_schema(session: &Session, access: &Access) -> Result<(), OpenError> {
    let store = access.url.to_string();
    let keyspace = access.url.keyspace.as_str();
    let failed = |reason: Box<dyn std::error::Error + Send + Sync>| OpenError::Failed {
        store: store.clone(),
        failure: Failure { reason: reason.to_string(), kind: super::FailureKind::NotDone, retryable: true },
    };
    match keyspace_of(session, keyspace).await.map_err(&failed)? {
        None => return Err(OpenError::NoSchema { store, missing: format!("keyspace `{keyspace}`") }),
        Some(Keyspace { durable: false, .. }) if access.cassandra.commitlog_sync != CommitlogSync::Any => {
            return Err(OpenError::Volatile { store, keyspace: keyspace.to_owned() });
        }
        Some(_) => {}
    }
    let present = tables_of(session, keyspace).await.map_err(&failed)?;
    if let Some(difference) = altered(&present) {
        return Err(OpenError::OtherSchema { store, difference });
    }
    match missing(&present) {
        Some(table) => Err(OpenError::NoSchema { store, missing: format!("table `{table}`") }),
        None => Ok(()),
    }
}

pub(super) async fn read_report(
    session: &Session,
    clock: &dyn pd_base::clock::Clock,
    keyspace: &str,
) -> Report {
    let nodes = query_nodes(session, clock).await;
    let listed = keyspace_of(session, keyspace).await.ok().flatten();
    let replication = listed.and_then(|settings| Replication::from_options(&settings.replication));
    let schema_agrees = session.check_schema_agreement().await.is_ok_and(|version| version.is_some());
    Report { nodes, replication, schema_agrees }
}

pub(super) fn risks(
    report: &Report,
    allowed: CommitlogSync,
) -> impl Iterator<Item = (&Node, Risk)> + use<'_> {
    report.nodes.iter().filter_map(move |node| Some((node, node.info.as_ref()?.risk(allowed)?)))
}

fn warn_about_nodes(report: &Report) {
    for node in &report.nodes {
        match &node.info {
            Some(info) if info.paxos != "v2" => tracing::warn!(
                node = node.address,
                paxos_variant = info.paxos,
                "set `paxos_variant: v2` in cassandra.yaml to save two round trips per append"
            ),
            Some(_) => {}
            None => {
                tracing::warn!(
                    node = node.address,
                    "node is not responding; it will be checked when it is back"
                )
            }
        }
    }
}
