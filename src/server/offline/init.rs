//! Creates the keyspaces or schemas of an installation.

use std::sync::Arc;

use pd_base::clock::SystemClock;
use pd_base::config::{StoreUrl, Stores};
use pd_store::cassandra::{self, Access, Replication, default_replication};
use pd_store::postgres;
use serde::Serialize;

use super::Error;

/// The result of initializing one store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct InitResult {
    /// The store's URL.
    pub store: String,
    /// Whether the keyspace was created.
    pub keyspace: bool,
    /// The tables that were created. Empty if they all existed, or if the store is SQLite.
    pub tables: Vec<String>,
    /// The number of replicas in each datacenter. `None` for PostgreSQL and SQLite. A SQLite file is created by the
    /// server instead.
    pub replication: Option<String>,
}

/// Creates any missing keyspaces and tables, and leaves existing ones unchanged. If `replication` is `None`, five
/// replicas are spread across the cluster's datacenters.
///
/// # Errors
/// Returns an error if a cluster cannot be used or its existing keyspace does not match. That cluster is left
/// unchanged.
pub fn init<'a>(
    stores: &'a Stores,
    replication: Option<&'a Replication>,
) -> super::Work<'a, Vec<InitResult>> {
    Box::pin(async move {
        let mut done: Vec<InitResult> = Vec::new();
        for (_, url) in stores.all() {
            let store = url.to_string();
            if done.iter().any(|done| done.store == store) {
                continue;
            }
            let cassandra_url = match url {
                StoreUrl::Cassandra(cassandra_url) => cassandra_url,
                StoreUrl::Sqlite(_) => {
                    done.push(InitResult { store, keyspace: false, tables: Vec::new(), replication: None });
                    continue;
                }
                StoreUrl::Postgres(url) => {
                    let access = postgres::Access { url: url.clone(), settings: stores.postgres.clone() };
                    let tables = postgres::init(access, Arc::new(SystemClock::new())).await?;
                    done.push(InitResult { store, keyspace: false, tables, replication: None });
                    continue;
                }
            };
            let access = Access { url: cassandra_url.clone(), cassandra: stores.cassandra.clone() };
            let session = cassandra::connect(&access).await?;
            let replication = replication.cloned().unwrap_or_else(|| default_replication(&session));
            let created = cassandra::init(&session, &cassandra_url.keyspace, &replication)
                .await
                .map_err(|reason| Error::Init { store: store.clone(), reason })?;
            let tables = created.tables.into_iter().map(str::to_owned).collect();
            let replication = Some(replication.to_string());
            done.push(InitResult { store, keyspace: created.keyspace, tables, replication });
        }
        Ok(done)
    })
}
