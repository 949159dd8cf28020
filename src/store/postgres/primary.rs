//! Finds the primary among the hosts, and disconnects from a primary that has failed.
//!
//! The primary is the host that can commit a fence. All hosts are tried concurrently, so a dead or demoted one
//! causes no delay. While no host is known to work, one caller searches and the others fail fast.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use pd_base::backoff::Backoff;
use pd_base::ids::SharedIds;
use tokio::sync::{Mutex, watch};
use tokio_postgres::config::TargetSessionAttrs;

use super::connection::{Connection, Connector, Request, ResultSets};
use super::failure::{Cause, Failure};
use super::pool::Pool;
use super::statement::Statement;
use crate::journal::FailureKind::NotDone;

/// Backoff between unsuccessful searches.
const SEARCH_PAUSES: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));

pub(super) struct Primary {
    pub(super) connector: Connector,
    ids: SharedIds,
    pub(super) link: watch::Sender<Link>,
    /// Locked by the caller that is searching for the primary.
    search: Mutex<Search>,
}

#[derive(Clone)]
pub(super) enum Link {
    Found(Arc<Pool>),
    /// A connection broke. The primary may still be healthy, so callers wait for the search instead of failing.
    Unknown,
    Down(Failure),
}

struct Search {
    pauses: Backoff,
    /// Earliest time for the next search, on the monotonic clock.
    not_before: Duration,
}

impl Primary {
    pub(super) fn new(connector: Connector, ids: SharedIds) -> Self {
        let search = Mutex::new(Search { pauses: SEARCH_PAUSES, not_before: Duration::ZERO });
        Self { connector, ids, link: watch::Sender::new(Link::Unknown), search }
    }

    pub(super) async fn run(&self, request: Request<'_>) -> Result<ResultSets, Failure> {
        let pool = self.pool().await?;
        pool.run(&self.connector, request).await.map_err(|failure| {
            let failure = on_host(&self.connector, pool.host, failure);
            self.disconnect(&pool, &failure);
            failure
        })
    }

    /// Drops all connections to a primary that has failed, unless a new primary has already been found.
    fn disconnect(&self, pool: &Arc<Pool>, failure: &Failure) {
        let next = match failure.cause {
            Cause::Stalled => Link::Down(Failure { kind: NotDone, ..failure.clone() }),
            Cause::Disconnected | Cause::NoFreeConnection => Link::Unknown,
            Cause::NoTables | Cause::DiskFull | Cause::Rejected => return,
        };
        self.link.send_if_modified(|link| {
            let is_current = matches!(link, Link::Found(current) if Arc::ptr_eq(current, pool));
            if is_current {
                tracing::warn!(reason = failure.reason, "disconnecting from the database primary");
                *link = next;
            }
            is_current
        });
    }

    async fn pool(&self) -> Result<Arc<Pool>, Failure> {
        let link = self.link.borrow().clone();
        let mut search = match link {
            Link::Found(pool) => return Ok(pool),
            Link::Unknown => self.search.lock().await,
            Link::Down(failure) => self.search.try_lock().map_err(|_| failure)?,
        };
        let clock = &self.connector.clock;
        let was_down = match &*self.link.borrow() {
            Link::Found(pool) => return Ok(Arc::clone(pool)),
            Link::Down(failure) if clock.monotonic() < search.not_before => return Err(failure.clone()),
            link => matches!(link, Link::Down(_)),
        };
        match find(&self.connector, &[Statement::fence()]).await {
            Ok((host, connection)) => {
                if was_down {
                    tracing::info!(
                        host = self.connector.access.url.host_name(host),
                        "connected to the database primary"
                    );
                }
                *search = Search { pauses: SEARCH_PAUSES, not_before: Duration::ZERO };
                let pool = Arc::new(Pool::new(host, connection));
                self.link.send_replace(Link::Found(Arc::clone(&pool)));
                Ok(pool)
            }
            Err(failure) => {
                search.not_before = clock.monotonic() + search.pauses.next_pause(&*self.ids);
                self.link.send_replace(Link::Down(failure.clone()));
                Err(failure)
            }
        }
    }
}

/// Returns the first writable host that commits the `proof` statements. If none does, the failure includes each
/// host's reason.
pub(super) async fn find(connector: &Connector, proof: &[Statement]) -> Result<(usize, Connection), Failure> {
    let attempt = |host| async move {
        let proven = async {
            let mut connection = connector.connect(host, TargetSessionAttrs::ReadWrite).await?;
            connection.transact(proof).await.map(|_| connection)
        };
        (host, proven.await)
    };
    let mut attempts: FuturesUnordered<_> = (0..connector.access.url.hosts.len()).map(attempt).collect();
    let mut failures = Vec::new();
    while let Some((host, proven)) = attempts.next().await {
        match proven {
            Ok(connection) => return Ok((host, connection)),
            Err(failure) => failures.push((host, on_host(connector, host, failure))),
        }
    }
    failures.sort_by_key(|(host, _)| *host);
    let reasons: Vec<_> = failures.iter().map(|(_, failure)| failure.reason.as_str()).collect();
    // If a primary rejected the statements, report that as the cause. A rejection is more informative than another
    // host's failure to respond.
    let mut causes = failures.iter().map(|(_, failure)| failure.cause);
    let cause = causes.find(|cause| matches!(cause, Cause::NoTables | Cause::Rejected));
    Err(Failure::new(reasons.join("; "), NotDone, cause.unwrap_or(Cause::Disconnected)))
}

fn on_host(connector: &Connector, host: usize, failure: Failure) -> Failure {
    Failure { reason: format!("{}: {}", connector.access.url.host_name(host), failure.reason), ..failure }
}
