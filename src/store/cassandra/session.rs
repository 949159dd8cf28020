//! Creates and configures the driver's session.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::config::{Cassandra, CassandraUrl, TlsVerify};
use scylla::authentication::{AuthenticatorProvider, AuthenticatorSession, PlainTextAuthenticator};
use scylla::client::PoolSize;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::frame::types::{Consistency, SerialConsistency};
use scylla::policies::retry::FallthroughRetryPolicy;

use super::error::OpenError;
use super::route::order;
use crate::shared::{FileError, credentials};

/// Consistency level of every statement: a majority of the replicas across all datacenters.
pub(super) const CONSISTENCY: Consistency = Consistency::Quorum;
/// Serial consistency level of conditional statements, which involves the replicas in all datacenters.
pub(super) const SERIAL: SerialConsistency = SerialConsistency::Serial;

/// Time limit for one attempt.
pub(super) const REQUEST_MAX: Duration = Duration::from_secs(3);
/// How long a node may be silent before it is probed.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(1);
/// How long a node has to respond to a probe. After that, its connections are closed and other nodes are used.
const KEEPALIVE_MAX: Duration = Duration::from_secs(2);
/// Time that it takes to detect an unresponsive node.
pub(super) const SILENCE_MAX: Duration = KEEPALIVE_EVERY.saturating_add(KEEPALIVE_MAX);
const CONNECTING_MAX: Duration = Duration::from_secs(3);
/// Number of connections per node. There are two so that one stays free while the other carries a large body.
const CONNECTIONS: std::num::NonZeroUsize = std::num::NonZeroUsize::new(2).expect("two is not zero");

#[derive(Clone, Debug)]
pub struct Access {
    /// The contact points, keyspace and preferred datacenter.
    pub url: CassandraUrl,
    /// Credentials, TLS settings and node requirements.
    pub cassandra: Cassandra,
}

/// Connects to the cluster. The keyspace does not need to exist.
pub fn connect(access: &Access) -> BoxFuture<'_, Result<Session, OpenError>> {
    Box::pin(async move {
        let url = &access.url;
        let known = url.hosts.iter().map(|(host, port)| {
            if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
        });
        let mut builder = SessionBuilder::new()
            .known_nodes(known)
            .default_execution_profile_handle(profile(url.datacenter.as_deref()).into_handle())
            .pool_size(PoolSize::PerHost(CONNECTIONS))
            .connection_timeout(CONNECTING_MAX)
            .keepalive_interval(KEEPALIVE_EVERY)
            .keepalive_timeout(KEEPALIVE_MAX)
            .tcp_nodelay(true)
            .fetch_full_schema_metadata(false)
            .tls_context(tls(&access.cassandra)?);
        if let Some((user, file)) = &access.cassandra.login {
            credentials::password(file)?;
            let login = Login { user: user.clone(), password_file: file.clone() };
            builder = builder.authenticator_provider(Arc::new(login));
        }
        builder.build().await.map_err(|error| OpenError::Unreachable {
            store: url.to_string(),
            reason: super::error::explain(&error),
        })
    })
}

/// An authenticator that rereads the password file for each new connection.
struct Login {
    user: String,
    password_file: PathBuf,
}

/// The initial authentication message, and the handler for the rest of the exchange.
type LoginStart = (Option<Vec<u8>>, Box<dyn AuthenticatorSession>);

impl AuthenticatorProvider for Login {
    fn start_authentication_session<'login, 'name, 'future>(
        &'login self,
        name: &'name str,
    ) -> BoxFuture<'future, Result<LoginStart, String>>
    where
        'login: 'future,
        'name: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            let password = credentials::password(&self.password_file).map_err(|error| error.to_string())?;
            PlainTextAuthenticator::new(self.user.clone(), password).start_authentication_session(name).await
        })
    }
}

/// Builds the execution profile. The driver's retries and speculative execution are disabled, because `Caller` does
/// its own retrying and hedging within a budget.
fn profile(datacenter: Option<&str>) -> ExecutionProfile {
    ExecutionProfile::builder()
        .consistency(CONSISTENCY)
        .serial_consistency(Some(SERIAL))
        .request_timeout(Some(REQUEST_MAX))
        .load_balancing_policy(order(datacenter))
        .retry_policy(Arc::new(FallthroughRetryPolicy::new()))
        .speculative_execution_policy(None)
        .build()
}

fn tls(cassandra: &Cassandra) -> Result<Option<Arc<rustls::ClientConfig>>, FileError> {
    cassandra
        .tls
        .ca
        .as_ref()
        .map(|_| credentials::tls(&cassandra.tls, TlsVerify::Full).map(Arc::new))
        .transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_uses_global_quorum_without_driver_retries() {
        for datacenter in [None, Some("dc1")] {
            let profile = profile(datacenter);
            assert_eq!(profile.get_consistency(), Consistency::Quorum);
            assert_eq!(profile.get_serial_consistency(), Some(SerialConsistency::Serial));
            assert_eq!(profile.get_request_timeout(), Some(REQUEST_MAX));
            assert!(profile.get_speculative_execution_policy().is_none());
            assert!(format!("{:?}", profile.get_retry_policy()).contains("Fallthrough"));
            let order = format!("{:?}", profile.get_load_balancing_policy());
            assert!(datacenter.is_none() || order.contains("permit_dc_failover: true"), "{order}");
        }
    }
}
