//! One small row for each process, overwritten now and then: for users, nothing depends on it.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;
use scylla::statement::prepared::PreparedStatement;

use super::error::Failure;
use super::{OpenError, Store};

/// Partition of all rows.
const PARTITION: i32 = 0;

/// What a process reports about itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ProcessReport {
    /// By the process's clock.
    pub at: Timestamp,
    /// In the processes' own format.
    pub text: String,
}

/// The processes' reports about themselves.
#[derive(Debug)]
pub struct Presence {
    store: Arc<Store>,
    report: PreparedStatement,
    reports: PreparedStatement,
}

impl Presence {
    pub fn open(store: Arc<Store>) -> BoxFuture<'static, Result<Self, OpenError>> {
        Box::pin(async move {
            let report = "INSERT INTO KS.processes (shelf, node, at, said) VALUES (?, ?, ?, ?)";
            let report = store.prepare(report).await?;
            let reports = store.prepare("SELECT at, said FROM KS.processes WHERE shelf = ?").await?;
            Ok(Self { store, report, reports })
        })
    }

    /// Replaces the report of the process on this node.
    pub fn report<'a>(
        &'a self,
        node: &'a str,
        at: Timestamp,
        text: &'a str,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            self.store.write(&self.report, (PARTITION, node, at.as_millis(), text)).await.map(|_| ())
        })
    }

    /// All reports, in order of their nodes' names.
    pub fn reports(&self) -> BoxFuture<'_, Result<Vec<ProcessReport>, Failure>> {
        Box::pin(async move {
            let rows: Vec<(i64, String)> = self.store.read(&self.reports, (PARTITION,)).await?.rows()?;
            Ok(rows
                .into_iter()
                .map(|(at, text)| ProcessReport { at: Timestamp::from_millis(at), text })
                .collect())
        })
    }
}
