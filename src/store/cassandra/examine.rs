//! Inspects a cluster and reports all of its problems, instead of failing on the first one.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::clock::Clock;

use super::error::OpenError;
use super::init::{Replication, default_replication, keyspace_of};
use super::node::{Report, Risk};
use super::open::{check_schema, read_report, risks};
use super::session::{Access, connect};

#[derive(Debug)]
pub struct Examined {
    pub report: Arc<Report>,
    /// The problem with the keyspace or its tables, if any.
    pub schema: Option<OpenError>,
    /// The addresses of unsafe nodes, each with its worst risk.
    pub risks: Vec<(String, Risk)>,
    /// The replication that `pd store init` would choose.
    pub default_replication: Replication,
    /// The replication of `system_auth`, or `None` if it is not datacenter-aware or cannot be read.
    pub auth_replication: Option<Replication>,
}

pub fn examine<'a>(access: &'a Access, clock: &'a dyn Clock) -> BoxFuture<'a, Result<Examined, OpenError>> {
    Box::pin(async move {
        let session = connect(access).await?;
        let schema = check_schema(&session, access).await.err();
        let report = read_report(&session, clock, &access.url.keyspace).await;
        let risks = risks(&report, access.cassandra.commitlog_sync);
        let risks = risks.map(|(node, risk)| (node.address.clone(), risk)).collect();
        let auth = keyspace_of(&session, "system_auth").await.ok().flatten();
        Ok(Examined {
            report: Arc::new(report),
            schema,
            risks,
            default_replication: default_replication(&session),
            auth_replication: auth.and_then(|keyspace| Replication::from_options(&keyspace.replication)),
        })
    })
}
