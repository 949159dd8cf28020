//! A single connection. Each transaction is pipelined, so it takes one round trip.
//!
//! There is no background task. The caller that awaits a transaction drives the connection, and so sees each
//! warning before the response that follows it. A connection is dropped if its transaction fails or is abandoned.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{OptionFuture, join_all, join3};
use pd_base::clock::{SharedClock, within};
use pd_base::config::{ChannelBinding, Postgres, PostgresUrl, TlsFiles, TlsVerify};
use pd_base::mutants::{self, Mutant};
use tokio_postgres::config::{ChannelBinding as Binding, SslMode, TargetSessionAttrs};
use tokio_postgres::error::Severity;
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::{AsyncMessage, Client, Config, Row, Socket};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::failure::{Cause, Failure};
use super::statement::Statement;
use crate::journal::FailureKind::{NotDone, Unknown};
use crate::shared::{FileError, credentials};

/// Default timeout for connecting, including name resolution, TLS and authentication.
const CONNECT_MAX: Duration = Duration::from_secs(4);
/// Timeout for a transaction. This timeout is the only way to detect a frozen server, because the server's kernel
/// keeps the TCP connection alive.
pub(super) const TRANSACTION_MAX: Duration = Duration::from_secs(5);

/// Settings that each transaction applies, overriding the role's and the server's defaults. The idle timeout is
/// shorter than the lock timeout. If a process freezes in a transaction, its locks are therefore released before
/// other processes time out waiting for them.
const SETTINGS: &str = "SET LOCAL synchronous_commit = on; SET LOCAL client_min_messages = warning; \
    SET LOCAL lock_timeout = '3s'; SET LOCAL statement_timeout = '10s'; \
    SET LOCAL idle_in_transaction_session_timeout = '2s'";

/// The rows returned by each statement.
pub(super) type ResultSets = Vec<Vec<Row>>;

#[derive(Clone, Copy)]
pub(super) enum Request<'a> {
    Transaction(&'a [Statement]),
    /// A single read that runs outside a transaction, because applying the transaction settings would cost more
    /// than a small read itself. The statement must qualify table names with the schema.
    Peek(&'a Statement),
}

#[derive(Clone, Debug)]
pub struct Access {
    pub url: PostgresUrl,
    pub settings: Postgres,
}

/// Opens connections for one store.
pub(super) struct Connector {
    pub(super) access: Access,
    pub(super) clock: SharedClock,
    tls: MakeRustlsConnect,
    /// The SQL that begins a transaction. It uses `READ COMMITTED`, so each statement sees everything that was
    /// committed before the statement started.
    begin: Arc<str>,
}

impl Connector {
    pub(super) fn new(access: Access, clock: SharedClock) -> Result<Self, FileError> {
        let tls = if access.url.uses_system_roots {
            credentials::tls(&TlsFiles { ca: None, ..access.settings.tls.clone() }, TlsVerify::Full)?
        } else if access.url.uses_tls(&access.settings.tls) {
            credentials::tls(&access.settings.tls, access.url.tls_verify(&access.settings))?
        } else {
            credentials::tls_builder()
                .with_root_certificates(rustls::RootCertStore::empty())
                .with_no_client_auth()
        };
        let schema = &access.url.schema;
        let begin =
            format!("BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path = \"{schema}\"; {SETTINGS}");
        Ok(Self { access, clock, tls: MakeRustlsConnect::new(tls), begin: begin.into() })
    }

    /// Connects to one of the URL's hosts. The host name is resolved and the password is read each time, because
    /// both can change.
    pub(super) async fn connect(
        &self,
        host: usize,
        target: TargetSessionAttrs,
    ) -> Result<Connection, Failure> {
        let Access { url, settings } = &self.access;
        let (name, port) = &url.hosts[host];
        let mut config = Config::new();
        config.host(name).port(*port).user(&url.user).dbname(&url.database);
        config.application_name(url.application_name.as_deref().unwrap_or("pd"));
        config.channel_binding(match url.channel_binding {
            ChannelBinding::Disable => Binding::Disable,
            ChannelBinding::Prefer => Binding::Prefer,
            ChannelBinding::Require => Binding::Require,
        });
        config.target_session_attrs(target);
        // PostgreSQL does not offer TLS on a Unix socket.
        let uses_tls = url.uses_tls(&settings.tls) && !name.starts_with('/');
        config.ssl_mode(if uses_tls { SslMode::Require } else { SslMode::Disable });
        if let Some(file) = &settings.password_file {
            let unreadable = |error: FileError| Failure::new(error.to_string(), NotDone, Cause::Disconnected);
            config.password(credentials::password(file).map_err(unreadable)?);
        }
        let timeout = url.connect_timeout.unwrap_or(CONNECT_MAX);
        let connected = within(&*self.clock, timeout, config.connect(self.tls.clone())).await;
        let timed_out =
            || Failure::new(format!("no response within {} s", timeout.as_secs()), NotDone, Cause::Stalled);
        let (client, socket) =
            connected.ok_or_else(timed_out)?.map_err(|error| Failure::of(&error, NotDone))?;
        let clock = Arc::clone(&self.clock);
        let begin = Arc::clone(&self.begin);
        let mut connection = Connection { client, driver: Box::new(socket), clock, begin };
        // This check also drains startup warnings, such as those about collations, so that they are not attributed
        // to a transaction.
        if connection.is_open() {
            Ok(connection)
        } else {
            Err(Failure::new("connection closed", NotDone, Cause::Disconnected))
        }
    }
}

type Driver = tokio_postgres::Connection<Socket, <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream>;

pub(super) struct Connection {
    client: Client,
    driver: Box<Driver>,
    clock: SharedClock,
    begin: Arc<str>,
}

impl Connection {
    /// Whether the connection is still open. The server may have closed it while it was idle.
    pub(super) fn is_open(&mut self) -> bool {
        drive(&mut self.driver, &mut None).now_or_never().is_none()
    }

    /// Runs the statements as one transaction. Its rows are returned only after the commit.
    pub(super) async fn transact(&mut self, statements: &[Statement]) -> Result<ResultSets, Failure> {
        let begin = Arc::clone(&self.begin);
        self.exchange(Some(&begin), statements, Some("COMMIT")).await
    }

    pub(super) async fn run(&mut self, request: Request<'_>) -> Result<ResultSets, Failure> {
        match request {
            Request::Transaction(statements) => self.transact(statements).await,
            Request::Peek(statement) => self.exchange(None, std::slice::from_ref(statement), None).await,
        }
    }

    /// Begins a transaction, runs the script in it, and leaves it open.
    pub(super) async fn begin_with(&mut self, script: &str) -> Result<(), Failure> {
        let script = format!("{}; {script}", self.begin);
        self.exchange(Some(&script), &[], None).await.map(drop)
    }

    /// Sends `before`, `statements` and `after` in that order, and only then waits for the responses.
    pub(super) async fn exchange(
        &mut self,
        before: Option<&str>,
        statements: &[Statement],
        after: Option<&str>,
    ) -> Result<ResultSets, Failure> {
        let Self { client, driver, clock, .. } = self;
        let client = &*client;
        let script = |sql: Option<&'_ str>| {
            let sql = sql.map(str::to_owned);
            OptionFuture::from(sql.map(|sql| async move { client.batch_execute(&sql).await }))
        };
        let values: Vec<_> = statements.iter().map(Statement::values).collect();
        let queries = statements
            .iter()
            .zip(&values)
            .map(|(statement, values)| client.query_typed(&statement.sql, values));
        let responses = join3(script(before), join_all(queries), script(after));
        let mut warning = None;
        let completed = within(&**clock, TRANSACTION_MAX, async {
            tokio::select! {
                biased;
                responses = responses => Ok(responses),
                failure = drive(driver, &mut warning) => Err(failure),
            }
        });
        let (begun, rows, ended) = completed.await.ok_or_else(|| Failure::stalled(Unknown))??;
        begun.transpose().map_err(|error| Failure::of(&error, Unknown))?;
        // A statement that the server rejects aborts the whole transaction, so nothing was applied.
        let rejected = |error: tokio_postgres::Error| {
            Failure::of(&error, if error.as_db_error().is_some() { NotDone } else { Unknown })
        };
        let rows = rows.into_iter().collect::<Result<ResultSets, _>>().map_err(rejected)?;
        ended.transpose().map_err(|error| Failure::of(&error, Unknown))?;
        match warning.filter(|_| !mutants::is(Mutant::WarningIgnored)) {
            Some(warning) => Err(Failure::new(warning, Unknown, Cause::Disconnected)),
            None => Ok(rows),
        }
    }
}

/// Drives the connection until it closes, recording the latest warning in `warning`.
async fn drive(driver: &mut Driver, warning: &mut Option<String>) -> Failure {
    poll_fn(|context| {
        loop {
            match ready!(driver.poll_message(context)) {
                Some(Ok(AsyncMessage::Notice(notice))) => {
                    if notice.parsed_severity().is_none_or(|severity| severity == Severity::Warning) {
                        *warning = Some(notice.message().to_owned());
                    }
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => return Poll::Ready(Failure::of(&error, Unknown)),
                None => return Poll::Ready(Failure::new("connection closed", Unknown, Cause::Disconnected)),
            }
        }
    })
    .await
}
