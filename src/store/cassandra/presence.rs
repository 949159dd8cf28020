//! Stores each process's status report. All reports are in one partition.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;
use scylla::statement::prepared::PreparedStatement;

use super::{OpenError, Store};
use crate::journal::Error;
use crate::shared::{Presence, ProcessReport};

const PARTITION: i32 = 0;

pub(crate) struct CassandraPresence {
    store: Arc<Store>,
    report: PreparedStatement,
    reports: PreparedStatement,
}

impl CassandraPresence {
    pub(crate) async fn open(store: Arc<Store>) -> Result<Self, OpenError> {
        let report = "INSERT INTO KS.processes (shelf, node, at, said) VALUES (?, ?, ?, ?)";
        let report = store.prepare(report).await?;
        let reports = store.prepare("SELECT at, said FROM KS.processes WHERE shelf = ?").await?;
        Ok(Self { store, report, reports })
    }
}

impl Presence for CassandraPresence {
    fn report<'a>(&'a self, node: &'a str, report: ProcessReport) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.store.write(&self.report, (PARTITION, node, report.at.as_millis(), report.text)).await?;
            Ok(())
        })
    }

    fn reports(&self) -> BoxFuture<'_, Result<Vec<ProcessReport>, Error>> {
        Box::pin(async move {
            let rows: Vec<(i64, String)> = self.store.read(&self.reports, (PARTITION,)).await?.rows()?;
            Ok(rows
                .into_iter()
                .map(|(at, text)| ProcessReport { at: Timestamp::from_millis(at), text })
                .collect())
        })
    }
}
