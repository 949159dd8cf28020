//! A shared database, either Cassandra or PostgreSQL, which provides the journals, the archive and the process
//! reports.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::config::{StoreUrl, Stores, TlsVerify};
use pd_base::ids::SharedIds;

use super::archive::{ArchiveTables, SharedArchive};
use super::{FileError, Namespace, Presence, SharedJournals, credentials};
use crate::cassandra::journal::CassandraJournalStore;
use crate::cassandra::{CassandraArchiveTables, CassandraPresence};
use crate::postgres::{PostgresArchiveTables, PostgresJournalStore, PostgresPresence};
use crate::{cassandra, journal, postgres};

#[derive(Clone, Debug)]
pub enum Database {
    Cassandra(Arc<cassandra::Store>),
    Postgres(Arc<postgres::Store>),
}

#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Cassandra(#[from] cassandra::OpenError),
    #[error(transparent)]
    Postgres(#[from] postgres::OpenError),
    #[error("cannot read the archive index: {0}")]
    Index(journal::Error),
    #[error("`{0}` is a SQLite file, which cannot be shared between servers")]
    NotShared(String),
}

impl OpenError {
    /// Whether opening failed because `pd store init` has not been run yet.
    pub fn is_missing_schema(&self) -> bool {
        matches!(
            self,
            Self::Cassandra(cassandra::OpenError::NoSchema { .. })
                | Self::Postgres(postgres::OpenError::NoSchema(_))
        )
    }

    /// Whether opening may succeed later. An unreachable store may come back, but one that responds and is unusable
    /// needs an operator.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Cassandra(cassandra::OpenError::Failed { failure, .. }) => failure.retryable,
            Self::Cassandra(error) => matches!(error, cassandra::OpenError::Unreachable { .. }),
            Self::Postgres(error) => matches!(error, postgres::OpenError::Unreachable { .. }),
            Self::Index(error) => matches!(error, journal::Error::Unavailable { .. }),
            Self::NotShared(_) => false,
        }
    }
}

/// Checks that the password and certificate files for these stores are readable. The files are read in the same way
/// as when connecting.
pub fn check_files(stores: &Stores) -> Result<(), FileError> {
    for (_, url) in stores.all() {
        let (password, tls, verify) = match url {
            StoreUrl::Sqlite(_) => continue,
            StoreUrl::Cassandra(_) => {
                let settings = &stores.cassandra;
                (
                    settings.login.as_ref().map(|(_, file)| file),
                    settings.tls.ca.as_ref().map(|_| &settings.tls),
                    TlsVerify::Full,
                )
            }
            StoreUrl::Postgres(url) => {
                let settings = &stores.postgres;
                (
                    settings.password_file.as_ref(),
                    url.uses_tls(&settings.tls).then_some(&settings.tls),
                    url.tls_verify(settings),
                )
            }
        };
        password.map(|file| credentials::password(file)).transpose()?;
        tls.map(|files| credentials::tls(files, verify)).transpose()?;
    }
    Ok(())
}

impl Database {
    /// Connects to `url` with the settings in `stores`, and checks that the database is safe to use. `purpose`
    /// applies only to PostgreSQL.
    pub fn open<'a>(
        url: &'a StoreUrl,
        stores: &'a Stores,
        purpose: postgres::Purpose,
        clock: SharedClock,
        ids: SharedIds,
    ) -> BoxFuture<'a, Result<Self, OpenError>> {
        Box::pin(async move {
            match url {
                StoreUrl::Sqlite(_) => Err(OpenError::NotShared(url.to_string())),
                StoreUrl::Cassandra(url) => {
                    let access = cassandra::Access { url: url.clone(), cassandra: stores.cassandra.clone() };
                    Ok(Self::Cassandra(cassandra::Store::open(&access, clock, ids).await?))
                }
                StoreUrl::Postgres(url) => {
                    let access = postgres::Access { url: url.clone(), settings: stores.postgres.clone() };
                    if access.settings.creates_tables && purpose == postgres::Purpose::Serving {
                        postgres::init(access.clone(), Arc::clone(&clock)).await?;
                    }
                    Ok(Self::Postgres(postgres::Store::open(access, purpose, clock, ids).await?))
                }
            }
        })
    }

    pub fn journals(
        &self,
        namespace: Namespace,
    ) -> BoxFuture<'_, Result<Arc<dyn SharedJournals>, OpenError>> {
        Box::pin(async move {
            let journals: Arc<dyn SharedJournals> = match self {
                Self::Cassandra(store) => {
                    Arc::new(CassandraJournalStore::open(Arc::clone(store), namespace).await?)
                }
                Self::Postgres(store) => Arc::new(PostgresJournalStore::new(Arc::clone(store), namespace)),
            };
            Ok(journals)
        })
    }

    pub fn archive(&self, namespace: Namespace) -> BoxFuture<'_, Result<SharedArchive, OpenError>> {
        Box::pin(async move {
            let (tables, clock, ids): (Box<dyn ArchiveTables>, _, _) = match self {
                Self::Cassandra(store) => {
                    let tables = CassandraArchiveTables::open(Arc::clone(store), namespace).await?;
                    (Box::new(tables), store.clock(), store.ids())
                }
                Self::Postgres(store) => {
                    (Box::new(PostgresArchiveTables(Arc::clone(store))), &store.clock, &store.ids)
                }
            };
            let journal = self.journals(namespace).await?;
            SharedArchive::open(journal, tables, Arc::clone(clock), Arc::clone(ids))
                .await
                .map_err(OpenError::Index)
        })
    }

    pub fn presence(&self) -> BoxFuture<'_, Result<Box<dyn Presence>, OpenError>> {
        Box::pin(async move {
            let presence: Box<dyn Presence> = match self {
                Self::Cassandra(store) => Box::new(CassandraPresence::open(Arc::clone(store)).await?),
                Self::Postgres(store) => Box::new(PostgresPresence(Arc::clone(store))),
            };
            Ok(presence)
        })
    }

    /// Keeps the status of the database servers up to date for as long as the future is polled.
    pub fn watch(&self) -> BoxFuture<'_, ()> {
        match self {
            Self::Cassandra(store) => store.watch_nodes(),
            Self::Postgres(store) => store.watch(),
        }
    }

    /// Returns the p99 latency of recent writes, or zero if there have been none.
    pub fn write_p99(&self) -> Duration {
        match self {
            Self::Cassandra(store) => store.write_p99(),
            Self::Postgres(store) => store.write_p99(),
        }
    }

    /// Returns how far the database's clock is ahead of this process's, in milliseconds.
    pub fn ahead_ms(&self) -> Option<i64> {
        match self {
            Self::Cassandra(store) => store.report().ahead_ms(),
            Self::Postgres(store) => Some(store.report().ahead_ms),
        }
    }

    pub fn cassandra(&self) -> Option<&Arc<cassandra::Store>> {
        match self {
            Self::Cassandra(store) => Some(store),
            Self::Postgres(_) => None,
        }
    }

    pub fn postgres(&self) -> Option<&Arc<postgres::Store>> {
        match self {
            Self::Cassandra(_) => None,
            Self::Postgres(store) => Some(store),
        }
    }
}
