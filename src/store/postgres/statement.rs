//! SQL statements with bound parameters, and helpers for reading columns.

use std::borrow::Cow;

use tokio_postgres::Row;
use tokio_postgres::types::{FromSql, ToSql, Type};
use uuid::Uuid;

use crate::journal::{Error, Seq};

/// Builds a fence that is written only if the SQL condition holds.
///
/// The fence table has few rows, which limits the number of backends that can be waiting for a standby. While one
/// fence waits, it holds its row's lock, so a later fence on the same row fails when its `lock_timeout` expires.
macro_rules! fence_if {
    ($condition:literal) => {
        concat!(
            "INSERT INTO fence SELECT pg_backend_pid() % 8, 0 WHERE ",
            $condition,
            " ON CONFLICT (lane) DO UPDATE SET passed = fence.passed + 1"
        )
    };
}
pub(super) use fence_if;

pub(super) struct Statement {
    pub(super) sql: Cow<'static, str>,
    values: Vec<(Box<dyn ToSql + Send + Sync>, Type)>,
}

impl Statement {
    pub(super) fn new(sql: impl Into<Cow<'static, str>>) -> Self {
        Self { sql: sql.into(), values: Vec::new() }
    }

    /// Returns an unconditional fence. It must be the last statement of its transaction, so that the row is locked
    /// only during the commit.
    pub(super) fn fence() -> Self {
        Self::new(fence_if!("true"))
    }

    /// Binds the next parameter (`$1`, `$2`, …).
    pub(super) fn with<T: Value>(mut self, value: T) -> Self {
        self.values.push((Box::new(value), T::TYPE));
        self
    }

    pub(super) fn with_slot(self, slot: Seq) -> Self {
        self.with(i64::try_from(slot.0).unwrap_or(i64::MAX))
    }

    pub(super) fn values(&self) -> Vec<(&(dyn ToSql + Sync), Type)> {
        self.values.iter().map(|(value, of_type)| (&**value as _, of_type.clone())).collect()
    }
}

/// A parameter that is sent along with its type. Sending the type saves the round trip that preparing the statement
/// would take.
pub(super) trait Value: ToSql + Send + Sync + 'static {
    const TYPE: Type;
}

macro_rules! values {
    ($($rust:ty => $sql:ident,)+) => { $(impl Value for $rust { const TYPE: Type = Type::$sql; })+ };
}

values! {
    bool => BOOL,
    i32 => INT4,
    i64 => INT8,
    String => TEXT,
    Uuid => UUID,
    Vec<u8> => BYTEA,
    Vec<i32> => INT4_ARRAY,
    Vec<i64> => INT8_ARRAY,
    Vec<Uuid> => UUID_ARRAY,
    Vec<Vec<u8>> => BYTEA_ARRAY,
}

pub(super) fn column<'a, T: FromSql<'a>>(row: &'a Row, name: &str) -> Result<T, Error> {
    row.try_get(name).map_err(|error| Error::Damaged(format!("column {name}: {error}")))
}

/// Reads a `bigint` column that is never negative.
pub(super) fn unsigned(row: &Row, name: &str) -> Result<u64, Error> {
    column(row, name).map(i64::cast_unsigned)
}
