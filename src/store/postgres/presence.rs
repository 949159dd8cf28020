//! Stores each process's status report. Text is stored as bytes, so that the database's encoding does not matter.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;

use super::statement::{Statement, column};
use super::store::Store;
use crate::journal::Error;
use crate::shared::{Presence, ProcessReport};

pub(crate) struct PostgresPresence(pub(crate) Arc<Store>);

impl Presence for PostgresPresence {
    fn report<'a>(&'a self, node: &'a str, report: ProcessReport) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let put = Statement::new(
                "INSERT INTO process VALUES ($1, $2, $3) ON CONFLICT (node) DO UPDATE SET at = $2, report = $3",
            );
            let put =
                put.with(node.as_bytes().to_vec()).with(report.at.as_millis()).with(report.text.into_bytes());
            self.0.query(put).await.map(drop)
        })
    }

    fn reports(&self) -> BoxFuture<'_, Result<Vec<ProcessReport>, Error>> {
        Box::pin(async move {
            let rows = self.0.query(Statement::new("SELECT at, report FROM process ORDER BY node")).await?;
            let report = |row| {
                let text = String::from_utf8_lossy(column(row, "report")?).into_owned();
                Ok(ProcessReport { at: Timestamp::from_millis(column(row, "at")?), text })
            };
            rows.iter().map(report).collect()
        })
    }
}
