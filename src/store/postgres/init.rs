//! Creates the tables. Also inspects each host, without assuming that the host is healthy.

use futures_util::future::{BoxFuture, join_all};
use pd_base::clock::SharedClock;
use tokio_postgres::config::TargetSessionAttrs;

use super::connection::{Access, Connector};
use super::failure::{Cause, Failure, OpenError};
use super::primary::find;
use super::report::Report;
use super::statement::{Statement, column};

const SCHEMA: &str = include_str!("schema.sql");

/// Creates all tables in one transaction, along with the schema if it is missing. Returns the names of the new
/// tables.
pub fn init(access: Access, clock: SharedClock) -> BoxFuture<'static, Result<Vec<String>, OpenError>> {
    Box::pin(async move {
        let store = access.url.to_string();
        let schema = access.url.schema.clone();
        let connector = Connector::new(access, clock)?;
        let create = async {
            let (_, mut connection) = find(&connector, &[]).await?;
            // Take a lock, because several servers may run this concurrently at startup.
            connection
                .begin_with(&format!("SELECT pg_advisory_xact_lock(hashtext('pd init {schema}'))"))
                .await?;
            let present = Statement::new(
                "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = $1 AND tablename = 'installation') AS has_tables \
                 FROM pg_namespace WHERE nspname = $1",
            );
            let present = connection.exchange(None, &[present.with(schema.clone())], None).await?;
            // Avoid `IF NOT EXISTS`, which requires permission to create schemas even if the schema already exists.
            let script = match present[0].first() {
                Some(row) if column(row, "has_tables") == Ok(true) => return Ok(Vec::new()),
                Some(_) => SCHEMA.to_owned(),
                None => format!("CREATE SCHEMA \"{schema}\"; {SCHEMA}"),
            };
            connection.exchange(Some(&script), &[], Some("COMMIT")).await?;
            let tables =
                SCHEMA.lines().filter_map(|line| line.strip_prefix("CREATE TABLE ")?.split(' ').next());
            Ok(tables.map(str::to_owned).collect())
        };
        create.await.map_err(|mut failure: Failure| {
            if failure.cause == Cause::Rejected {
                let user = &connector.access.url.user;
                failure.reason += &format!(
                    "; it needs a schema of its own: GRANT \"{user}\" TO CURRENT_USER; \
                     CREATE SCHEMA {schema} AUTHORIZATION \"{user}\""
                );
            }
            failure.while_opening(store)
        })
    })
}

/// The state of one of the URL's hosts.
#[derive(Debug)]
pub struct HostState {
    pub name: String,
    /// The host's report, or the reason why it did not respond.
    pub report: Result<Report, String>,
}

pub fn examine(access: Access, clock: SharedClock) -> BoxFuture<'static, Result<Vec<HostState>, OpenError>> {
    Box::pin(async move {
        let connector = &Connector::new(access, clock)?;
        let report = |host| async move {
            let mut connection =
                connector.connect(host, TargetSessionAttrs::Any).await.map_err(|failure| failure.reason)?;
            let sent_at = connector.clock.now();
            let results =
                connection.transact(&[Report::statement()]).await.map_err(|failure| failure.reason)?;
            Report::read(&results[0], sent_at, connector.clock.now()).map_err(|error| error.to_string())
        };
        let url = &connector.access.url;
        let state = |host| async move { HostState { name: url.host_name(host), report: report(host).await } };
        Ok(join_all((0..url.hosts.len()).map(state)).await)
    })
}
