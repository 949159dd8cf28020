//! Creates the keyspaces or schemas of an installation.

use std::sync::Arc;

use pd_base::clock::SystemClock;
use pd_base::config::{StoreUrl, Stores};
use pd_store::cassandra::{self, Access, Replication, default_replication};
use pd_store::postgres;
use serde::Serialize;

use super::Error;

/// What was done for one store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct InitResult {
    /// URL.
    pub store: String,
    /// Whether the keyspace was created.
    pub keyspace: bool,
    /// Tables created; empty if all existed, and for a file.
    pub tables: Vec<String>,
    /// Replicas per datacenter; `None` for a file, which the server creates, and on PostgreSQL.
    pub replication: Option<String>,
}

/// Creates missing keyspaces and tables; existing ones stay. Without `replication`, five replicas are spread over the
/// cluster's datacenters.
///
/// # Errors
/// A cluster cannot be used, or its keyspace differs; then it is left unchanged.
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
            let of = match url {
                StoreUrl::Cassandra(of) => of,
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
            let access = Access { url: of.clone(), cassandra: stores.cassandra.clone() };
            let session = cassandra::connect(&access).await?;
            let replication = replication.cloned().unwrap_or_else(|| default_replication(&session));
            let made = cassandra::init(&session, &of.keyspace, &replication)
                .await
                .map_err(|reason| Error::Init { store: store.clone(), reason })?;
            let tables = made.tables.into_iter().map(str::to_owned).collect();
            let replication = Some(replication.to_string());
            done.push(InitResult { store, keyspace: made.keyspace, tables, replication });
        }
        Ok(done)
    })
}
