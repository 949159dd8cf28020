//! An open database. Runs transactions, tracks the state of the primary, and halts after data loss.
//!
//! Only entry IDs can prove that the database lost entries, because PostgreSQL's timeline and WAL position can
//! change even when nothing is lost. The process that detects a loss records it in the `installation` table. From
//! then on, no process can append, even one that starts later, until a recovery begins a new generation. Each
//! process belongs to the generation in which it started.

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::config::Replication;
use pd_base::ids::SharedIds;
use pd_base::latency_window::LatencyWindow;
use pd_base::mutex::Mutex;
use tokio::sync::watch;
use tokio_postgres::Row;
use uuid::Uuid;

use super::connection::{Access, Connection, Connector, Request, ResultSets};
use super::failure::{Cause, Failure, OpenError};
use super::primary::{Link, Primary, find};
use super::report::Report;
use super::statement::{Statement, column};
use crate::journal::Error;
use crate::journal::FailureKind::NotDone;

/// The version of `schema.sql`.
const SCHEMA_VERSION: i32 = 1;
/// How often the primary is probed with a fence.
const PROBE_EVERY: Duration = Duration::from_secs(2);

/// What a store is opened for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    Serving,
    /// Repairs the store. The store stays usable even when data loss has halted all other processes.
    Repairing,
    /// Reads a consistent snapshot over a single connection. The snapshot shows the data as it was when the store
    /// was opened. The only write is a fence that is committed during opening.
    Reading,
}

/// Why a process has stopped using the database.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Halt {
    #[error(
        "pd has stopped because the database lost entries: {0}. Run `pd recover --apply` to continue with the \
         remaining data"
    )]
    Lost(String),
    #[error("the database was recovered or restored, so this server must restart")]
    Replaced,
}

pub struct Store {
    pub(crate) clock: SharedClock,
    pub(crate) ids: SharedIds,
    pub(super) purpose: Purpose,
    primary: Primary,
    /// The open transaction for [`Purpose::Reading`], or `None` once it has failed.
    read_transaction: tokio::sync::Mutex<Option<Connection>>,
    generation: OnceLock<Uuid>,
    report: Mutex<Report>,
    halt: watch::Sender<Option<Halt>>,
    pub(super) appends: Mutex<LatencyWindow<256>>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.primary.connector.access.url.fmt(f)
    }
}

impl Store {
    /// Finds the primary and checks its settings and tables. A store that has lost entries opens in the halted
    /// state.
    pub fn open(
        access: Access,
        purpose: Purpose,
        clock: SharedClock,
        ids: SharedIds,
    ) -> BoxFuture<'static, Result<Arc<Self>, OpenError>> {
        Box::pin(async move {
            let name = access.url.to_string();
            let store = Self {
                primary: Primary::new(Connector::new(access, Arc::clone(&clock))?, Arc::clone(&ids)),
                clock,
                ids,
                purpose,
                read_transaction: tokio::sync::Mutex::default(),
                generation: OnceLock::new(),
                report: Mutex::default(),
                halt: watch::Sender::new(None),
                appends: Mutex::default(),
            };
            store.begin().await.map_err(|failure| failure.while_opening(name))?;
            Ok(Arc::new(store))
        })
    }

    async fn begin(&self) -> Result<(), Failure> {
        if self.purpose == Purpose::Reading {
            // A fence distinguishes the primary from a demoted one. Fall back to connecting without one, so that a
            // primary that has lost its standby can still be backed up.
            let (_, mut connection) = match find(&self.primary.connector, &[Statement::fence()]).await {
                Ok(found) => found,
                Err(_) => find(&self.primary.connector, &[]).await?,
            };
            let settings = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY; \
                          SET LOCAL idle_in_transaction_session_timeout = '10min'";
            connection.begin_with(settings).await?;
            *self.read_transaction.lock().await = Some(connection);
        }
        self.probe().await?;
        let declared = self.primary.connector.access.settings.replication;
        if self.purpose == Purpose::Serving && declared == Replication::Storage && !self.report().fsync {
            tracing::warn!("`fsync` is off in PostgreSQL; relying on its storage layer, as configured");
        }
        let rejection = self.report().rejection(declared).filter(|_| self.purpose != Purpose::Reading);
        rejection.map_or(Ok(()), |reason| Err(Failure::new(reason, NotDone, Cause::Rejected)))
    }

    /// Runs the statements as one transaction, unless the store has halted.
    pub(super) async fn transact(
        &self,
        statements: Vec<Statement>,
        fence: Option<Statement>,
    ) -> Result<ResultSets, Error> {
        self.check_running()?;
        Ok(self.run(statements, fence).await?)
    }

    /// Runs a statement without a fence and returns its rows. Omitting the fence is safe in three cases: nothing
    /// depends on the result, the statement reads only data that a proven entry refers to, or only the statement's
    /// write matters (a commit that writes already waits for the standby).
    pub(super) async fn query(&self, statement: Statement) -> Result<Vec<Row>, Error> {
        Ok(self.transact(vec![statement], None).await?.swap_remove(0))
    }

    /// Runs a small, schema-qualified read outside a transaction. Returns `None` if the store was opened for
    /// reading, because peeking would save nothing in that mode.
    pub(super) async fn peek(&self, statement: Statement) -> Result<Option<Vec<Row>>, Error> {
        self.check_running()?;
        if self.purpose == Purpose::Reading {
            return Ok(None);
        }
        Ok(self.primary.run(Request::Peek(&statement)).await?.pop())
    }

    pub(super) fn schema(&self) -> &str {
        &self.primary.connector.access.url.schema
    }

    /// Runs the statements as one transaction that ends with a fence.
    pub(super) async fn fenced(&self, statements: Vec<Statement>) -> Result<ResultSets, Error> {
        self.transact(statements, Some(Statement::fence())).await
    }

    async fn run(
        &self,
        mut statements: Vec<Statement>,
        fence: Option<Statement>,
    ) -> Result<ResultSets, Failure> {
        if self.purpose != Purpose::Reading {
            statements.extend(fence);
            return self.primary.run(Request::Transaction(&statements)).await;
        }
        let mut transaction = self.read_transaction.lock().await;
        let ended =
            || Failure::new("the connection was lost while reading the store", NotDone, Cause::Disconnected);
        let mut connection = transaction.take().ok_or_else(ended)?;
        let results = connection.exchange(None, &statements, None).await?;
        *transaction = Some(connection);
        Ok(results)
    }

    pub(super) fn check_running(&self) -> Result<(), Error> {
        let halt = self.halt().filter(|_| self.purpose == Purpose::Serving);
        halt.map_or(Ok(()), |halt| Err(Error::unavailable(halt, NotDone)))
    }

    /// Commits a fence and refreshes the primary's settings. Also records in the database any data loss that this
    /// process detected, and halts if another process has recorded a loss.
    pub(super) async fn probe(&self) -> Result<(), Failure> {
        let mut statements =
            vec![Report::statement(), Statement::new("SELECT version, generation, loss FROM installation")];
        if let Some(Halt::Lost(loss)) = self.halt() {
            let record =
                Statement::new("UPDATE installation SET loss = $1 WHERE generation = $2 AND loss IS NULL");
            statements.push(record.with(loss).with(self.generation()));
        }
        let sent_at = self.clock.now();
        let results = self.run(statements, Some(Statement::fence())).await?;
        let learn = || {
            *self.report.lock() = Report::read(&results[0], sent_at, self.clock.now())?;
            let row = results[1]
                .first()
                .ok_or_else(|| Error::Damaged("the `installation` table is empty".to_owned()))?;
            Ok((column::<i32>(row, "version")?, column::<Uuid>(row, "generation")?, column(row, "loss")?))
        };
        let rejected = |reason: String| Failure::new(reason, NotDone, Cause::Rejected);
        let (version, generation, loss) = learn().map_err(|error: Error| rejected(error.to_string()))?;
        if version != SCHEMA_VERSION {
            return Err(rejected(
                "the database schema is from a newer release of pd: upgrade this server".to_owned(),
            ));
        }
        if generation != *self.generation.get_or_init(|| generation) {
            self.halt.send_replace(Some(Halt::Replaced));
        } else if let Some(loss) = loss {
            self.stop(loss);
        }
        Ok(())
    }

    fn stop(&self, loss: String) {
        self.halt.send_if_modified(|halt| {
            let is_new = halt.is_none();
            if is_new && self.purpose == Purpose::Serving {
                tracing::error!("{}", Halt::Lost(loss.clone()));
            }
            halt.get_or_insert(Halt::Lost(loss));
            is_new
        });
    }

    /// Reports data loss. This process halts immediately, and all others halt once the loss is recorded in the
    /// database. Returns the error for the caller to propagate.
    pub(super) async fn report_loss(&self, loss: String) -> Error {
        self.stop(loss.clone());
        // If this fails, the next probe records the loss.
        let _ = self.probe().await;
        Error::unavailable(self.halt().unwrap_or(Halt::Lost(loss)), NotDone)
    }

    /// Halts all processes with the given reason, unless they are already halted.
    pub fn stop_processes(&self, reason: String) -> BoxFuture<'_, Result<(), Error>> {
        self.stop(reason);
        Box::pin(async move { Ok(self.probe().await?) })
    }

    /// Begins a new generation, which makes any running processes restart.
    pub fn resume(&self) -> BoxFuture<'_, Result<(), Error>> {
        let resume = Statement::new("UPDATE installation SET generation = gen_random_uuid(), loss = NULL");
        Box::pin(async move { self.fenced(vec![resume]).await.map(drop) })
    }

    /// Deletes all of the installation's data.
    pub fn clear(&self) -> BoxFuture<'_, Result<(), Error>> {
        let clear = "TRUNCATE journal, entry, snapshot, snapshot_part, archived, archived_key, archived_event, process";
        Box::pin(async move { self.fenced(vec![Statement::new(clear)]).await.map(drop) })
    }

    /// Probes the primary periodically for as long as the future is polled. Otherwise, an idle process would never
    /// disconnect from a demoted primary.
    pub fn watch(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                self.clock.sleep(PROBE_EVERY).await;
                if let Err(failure) = self.probe().await {
                    tracing::debug!(reason = failure.reason, "database fence check failed");
                }
                if let Link::Found(pool) = &*self.primary.link.borrow() {
                    pool.grow();
                }
            }
        })
    }

    /// Returns the reason, if any, why the store cannot currently accept writes.
    pub fn problem(&self) -> Option<String> {
        let outage = || match &*self.primary.link.borrow() {
            Link::Down(failure) => Some(Error::from(failure.clone()).to_string()),
            Link::Found(_) | Link::Unknown => None,
        };
        self.halt().map(|halt| halt.to_string()).or_else(outage)
    }

    /// Calls `changed` immediately, and then whenever [`problem`](Self::problem) or [`halt`](Self::halt) may have
    /// changed. Never completes.
    pub fn follow_problem<'a>(&'a self, changed: &'a (dyn Fn() + Sync)) -> BoxFuture<'a, ()> {
        let mut link = self.primary.link.subscribe();
        let mut halt = self.halt.subscribe();
        Box::pin(async move {
            loop {
                changed();
                tokio::select! {
                    _ = link.changed() => {}
                    _ = halt.changed() => {}
                }
            }
        })
    }

    /// Completes when the database has begun a new generation.
    pub fn replaced(&self) -> BoxFuture<'_, ()> {
        Box::pin(
            async move { drop(self.halt.subscribe().wait_for(|halt| *halt == Some(Halt::Replaced)).await) },
        )
    }

    pub fn halt(&self) -> Option<Halt> {
        self.halt.borrow().clone()
    }

    /// Returns the name of the host in use, if any.
    pub fn primary(&self) -> Option<String> {
        let Link::Found(pool) = &*self.primary.link.borrow() else { return None };
        Some(self.primary.connector.access.url.host_name(pool.host))
    }

    /// Returns the primary's report from the last probe.
    pub fn report(&self) -> Report {
        self.report.lock().clone()
    }

    /// Returns the reason, if any, why accepted events are less durable than declared.
    pub fn risk(&self) -> Option<String> {
        self.report().risk(self.primary.connector.access.settings.replication)
    }

    pub fn write_p99(&self) -> Duration {
        self.appends.lock().percentile(99)
    }

    pub(super) fn generation(&self) -> Uuid {
        self.generation.get().copied().unwrap_or_default()
    }
}
