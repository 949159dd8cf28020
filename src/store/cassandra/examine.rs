//! Inspects a cluster without rejecting it, to report everything that is wrong, not only the first problem.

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
    /// What is wrong with the keyspace and its tables; `None`: nothing.
    pub schema: Option<OpenError>,
    /// The addresses of unsafe nodes, each with its worst risk.
    pub risks: Vec<(String, Risk)>,
    /// The replication that `pd store init` would choose.
    pub default_replication: Replication,
    /// The replication of `system_auth`; `None` if it ignores datacenters or cannot be read.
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
