//! The connections to one host.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use pd_base::clock::within;
use pd_base::mutex::Mutex;
use tokio::sync::Semaphore;
use tokio_postgres::config::TargetSessionAttrs;

use super::connection::{Connection, Connector, Request, ResultSets, TRANSACTION_MAX};
use super::failure::{Cause, Failure};
use crate::journal::FailureKind::NotDone;

/// Two doors and two stages append while the stages read and a job runs.
const CONNECTIONS_MAX: usize = 8;

pub(super) struct Pool {
    /// Its place in the URL.
    pub(super) host: usize,
    /// Used in turn, so that one to a server which the host's name no longer means is noticed.
    idle: Mutex<VecDeque<Connection>>,
    permits: Semaphore,
    /// How many there may be: fewer while the server has no free ones.
    limit: AtomicUsize,
}

impl Pool {
    pub(super) fn new(host: usize, first: Connection) -> Self {
        let (turns, limit) = (Semaphore::new(CONNECTIONS_MAX), AtomicUsize::new(CONNECTIONS_MAX));
        Self { host, idle: Mutex::new([first].into()), permits: turns, limit }
    }

    pub(super) async fn run(
        &self,
        connector: &Connector,
        request: Request<'_>,
    ) -> Result<ResultSets, Failure> {
        loop {
            let turn =
                within(&*connector.clock, TRANSACTION_MAX, self.permits.acquire()).await.and_then(Result::ok);
            let turn =
                turn.ok_or_else(|| Failure::new("all connections are busy", NotDone, Cause::Rejected))?;
            let mut connection = match self.connection(connector).await {
                Err(failure) if failure.cause == Cause::NoFreeConnection && self.shrink() => {
                    turn.forget();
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
        self.limit.fetch_update(Relaxed, Relaxed, |limit| (limit > 1).then(|| limit - 1)).is_ok()
    }

    /// Allows one more connection, if the server has refused some.
    pub(super) fn grow(&self) {
        if self
            .limit
            .fetch_update(Relaxed, Relaxed, |limit| (limit < CONNECTIONS_MAX).then(|| limit + 1))
            .is_ok()
        {
            self.permits.add_permits(1);
        }
    }
}
