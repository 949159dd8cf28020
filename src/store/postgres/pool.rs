//! A connection pool for one host.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use pd_base::clock::within;
use pd_base::mutex::Mutex;
use tokio::sync::Semaphore;
use tokio_postgres::config::TargetSessionAttrs;

use super::connection::{Connection, Connector, Request, ResultSets, TRANSACTION_MAX};
use super::failure::{Cause, Failure};
use crate::journal::FailureKind::NotDone;

/// Maximum number of connections. This is enough for two intake journals and two stages to append while the stages
/// read and a job runs.
const CONNECTIONS_MAX: usize = 8;

pub(super) struct Pool {
    /// Index of the host in the URL.
    pub(super) host: usize,
    /// Idle connections. They are used round-robin so that each one is exercised regularly. This exposes a
    /// connection that went stale because the host name now points to another server.
    idle: Mutex<VecDeque<Connection>>,
    permits: Semaphore,
    /// The current connection limit, which is lowered while the server has no free connections.
    limit: AtomicUsize,
}

impl Pool {
    pub(super) fn new(host: usize, first: Connection) -> Self {
        let permits = Semaphore::new(CONNECTIONS_MAX);
        let limit = AtomicUsize::new(CONNECTIONS_MAX);
        Self { host, idle: Mutex::new([first].into()), permits, limit }
    }

    pub(super) async fn run(
        &self,
        connector: &Connector,
        request: Request<'_>,
    ) -> Result<ResultSets, Failure> {
        loop {
            let permit =
                within(&*connector.clock, TRANSACTION_MAX, self.permits.acquire()).await.and_then(Result::ok);
            let permit =
                permit.ok_or_else(|| Failure::new("all connections are busy", NotDone, Cause::Rejected))?;
            let mut connection = match self.connection(connector).await {
                Err(failure) if failure.cause == Cause::NoFreeConnection && self.shrink() => {
                    permit.forget();
                    continue;
                }
                connection => connection?,
            };
            let results = connection.run(request).await?;
            self.idle.lock().push_back(connection);
            return Ok(results);
        }
    }

    async fn connection(&self, connector: &Connector) -> Result<Connection, Failure> {
        loop {
            let Some(mut connection) = self.idle.lock().pop_front() else { break };
            if connection.is_open() {
                return Ok(connection);
            }
        }
        connector.connect(self.host, TargetSessionAttrs::ReadWrite).await
    }

    fn shrink(&self) -> bool {
        self.limit.try_update(Relaxed, Relaxed, |limit| (limit > 1).then(|| limit - 1)).is_ok()
    }

    /// Raises the connection limit by one if it had been lowered.
    pub(super) fn grow(&self) {
        if self
            .limit
            .try_update(Relaxed, Relaxed, |limit| (limit < CONNECTIONS_MAX).then(|| limit + 1))
            .is_ok()
        {
            self.permits.add_permits(1);
        }
    }
}
