//! Prepared statements that run at `QUORUM` or `SERIAL` consistency, and their result types.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use scylla::client::session::Session;
use scylla::errors::ExecutionError;
use scylla::response::query_result::{QueryResult, QueryRowsResult};
use scylla::response::{PagingState, PagingStateResponse};
use scylla::serialize::row::SerializeRow;
use scylla::statement::batch::{Batch, BatchStatement, BatchType};
use scylla::statement::prepared::PreparedStatement;

use super::call::StatementKind;
use super::error::{Failure, FailureKind};
use super::route::Route;
use super::session::{CONSISTENCY, SERIAL};
use super::{OpenError, Store};

/// A page of rows, and the paging state for the next page.
pub(crate) type Page = (Response, PagingStateResponse);

pub(crate) struct Response(Option<QueryRowsResult>);

impl Response {
    fn of(result: QueryResult) -> Self {
        // An unconditional write returns no rows.
        Self(result.into_rows_result().ok())
    }

    pub(crate) fn rows<R>(&self) -> Result<Vec<R>, Failure>
    where
        R: for<'a> scylla::deserialize::row::DeserializeRow<'a, 'a>,
    {
        let Some(rows) = &self.0 else { return Ok(Vec::new()) };
        let rows = rows.rows::<R>().map_err(Failure::unreadable)?;
        rows.collect::<Result<Vec<R>, _>>().map_err(Failure::unreadable)
    }

    pub(crate) fn first<R>(&self) -> Result<Option<R>, Failure>
    where
        R: for<'a> scylla::deserialize::row::DeserializeRow<'a, 'a>,
    {
        Ok(self.rows::<R>()?.into_iter().next())
    }

    /// Returns the existing row if a conditional statement was rejected, or `None` if it was applied. The row's
    /// columns depend on the statement.
    pub(crate) fn rejected(&self) -> Result<Option<Columns>, Failure> {
        let row =
            self.0.as_ref().ok_or_else(|| Failure::unreadable("a conditional write returned no result"))?;
        let names: Vec<String> = row.column_specs().iter().map(|spec| spec.name().to_owned()).collect();
        let values = row.first_row::<scylla::value::Row>().map_err(Failure::unreadable)?.columns;
        let columns = Columns(names.into_iter().zip(values).collect());
        let applied = columns.get("[applied]").and_then(scylla::value::CqlValue::as_boolean);
        match applied {
            Some(true) => Ok(None),
            Some(false) => Ok(Some(columns)),
            None => Err(Failure::unreadable("a conditional write did not report whether it was applied")),
        }
    }
}

/// A row with named columns.
#[derive(Debug)]
pub(crate) struct Columns(Vec<(String, Option<scylla::value::CqlValue>)>);

impl Columns {
    /// Returns a column's value, or `None` if the column is null or missing.
    pub(crate) fn get(&self, name: &str) -> Option<&scylla::value::CqlValue> {
        self.0.iter().find(|(column, _)| column == name).and_then(|(_, value)| value.as_ref())
    }
}

/// Converts a column's value with `read`. Fails if the value is missing or `read` returns `None`.
pub(crate) fn column<'a, T>(
    row: &'a Columns,
    name: &str,
    read: impl FnOnce(&'a scylla::value::CqlValue) -> Option<T>,
) -> Result<T, Failure> {
    row.get(name).and_then(read).ok_or_else(|| Failure::unreadable(format!("row is missing column `{name}`")))
}

fn strict_batch(statements: Vec<PreparedStatement>) -> Batch {
    let statements = statements.into_iter().map(BatchStatement::PreparedStatement).collect();
    let mut batch = Batch::new_with_statements(BatchType::Unlogged, statements);
    batch.set_consistency(CONSISTENCY);
    batch.set_serial_consistency(Some(SERIAL));
    batch
}

pub(super) async fn prepare(
    session: &Session,
    cql: &str,
) -> Result<PreparedStatement, scylla::errors::PrepareError> {
    let mut statement = session.prepare(cql).await?;
    statement.set_consistency(CONSISTENCY);
    statement.set_serial_consistency(Some(SERIAL));
    Ok(statement)
}

impl Store {
    /// Prepares a statement, replacing the `KS.` prefix in `cql` with the keyspace.
    pub(crate) async fn prepare(&self, cql: &str) -> Result<PreparedStatement, OpenError> {
        let cql = cql.replace("KS.", &format!("{}.", self.keyspace()));
        prepare(self.session(), &cql).await.map_err(|error| OpenError::Failed {
            store: self.name().to_owned(),
            failure: Failure {
                reason: super::error::explain(&error),
                kind: FailureKind::NotDone,
                retryable: true,
            },
        })
    }

    /// Creates a conditional batch of statements on a single partition.
    pub(crate) fn batch(statements: &[&PreparedStatement]) -> Batch {
        strict_batch(statements.iter().map(|statement| (*statement).clone()).collect())
    }

    /// Reads all rows without paging. Use this only for small results.
    pub(crate) async fn read(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<Response, Failure> {
        self.execute(StatementKind::Read, statement, &values).await
    }

    /// Executes a write. The write may be applied more than once, and may even be applied after this call returns.
    /// See [`FailureKind`].
    pub(crate) async fn write(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<Response, Failure> {
        self.execute(StatementKind::Write, statement, &values).await
    }

    async fn execute<V: SerializeRow + Sync>(
        &self,
        kind: StatementKind,
        statement: &PreparedStatement,
        values: &V,
    ) -> Result<Response, Failure> {
        self.caller
            .call(kind, |route| {
                let statement = routed(statement, route);
                let request: BoxFuture<'_, Result<QueryResult, ExecutionError>> =
                    Box::pin(async move { self.session().execute_unpaged(&statement, values).await });
                request
            })
            .await
            .map(Response::of)
    }

    pub(crate) async fn page(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
        rows: i32,
        from: PagingState,
    ) -> Result<Page, Failure> {
        let values = &values;
        let from = &from;
        let (result, state) = self
            .caller
            .call(StatementKind::Read, |route| {
                let mut statement = routed(statement, route);
                statement.set_page_size(rows);
                let request: BoxFuture<'_, Result<(QueryResult, PagingStateResponse), ExecutionError>> =
                    Box::pin(async move {
                        self.session().execute_single_page(&statement, values, from.clone()).await
                    });
                request
            })
            .await?;
        Ok((Response::of(result), state))
    }

    pub(crate) async fn write_batch<V: scylla::serialize::batch::BatchValues + Sync>(
        &self,
        batch: &Batch,
        values: V,
    ) -> Result<Response, Failure> {
        let values = &values;
        self.caller
            .call(StatementKind::Write, |route| {
                let mut batch = batch.clone();
                batch.set_load_balancing_policy(Some(route));
                let request: BoxFuture<'_, Result<QueryResult, ExecutionError>> =
                    Box::pin(async move { self.session().batch(&batch, values).await });
                request
            })
            .await
            .map(Response::of)
    }
}

fn routed(statement: &PreparedStatement, route: Arc<Route>) -> PreparedStatement {
    let mut statement = statement.clone();
    statement.set_load_balancing_policy(Some(route));
    statement
}

#[cfg(test)]
mod tests {
    use super::*;
    use scylla::frame::types::{Consistency, SerialConsistency};

    #[test]
    fn batch_uses_quorum_and_serial_consistency() {
        let batch = strict_batch(Vec::new());
        assert_eq!(batch.get_consistency(), Some(Consistency::Quorum));
        assert_eq!(batch.get_serial_consistency(), Some(SerialConsistency::Serial));
        assert_eq!(batch.get_type(), BatchType::Unlogged);
    }
}
