//! Starts each kind of store, and measures how much space `pd` uses in it.

use std::path::Path;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use pd_kit::cluster::{Cluster, Datacenter, Speed};
use pd_kit::postgres;
use pd_kit::rig::Rig;
use rusqlite::{Connection, OpenFlags};
use scylla::client::session_builder::SessionBuilder;
use scylla::value::{CqlValue, Row};

const INIT_TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Clone, Copy, Debug, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum StoreKind {
    Sqlite,
    Postgres,
    Cassandra,
}

pub(crate) enum Store {
    Sqlite,
    Postgres { server: postgres::Server, schema: String },
    Cassandra { cluster: Box<Cluster>, keyspace: String },
}

/// Space in bytes. The archive is counted separately, because it grows until its retention of 400 days is reached.
#[derive(Clone, Copy, Default)]
pub(crate) struct DiskUse {
    pub(crate) working: u64,
    pub(crate) archive: u64,
    /// SQLite's write-ahead logs and free pages. They are large enough to hide slow growth of the rest, or to mimic it.
    pub(crate) overhead: u64,
}

impl DiskUse {
    /// Adds a file or a table, whose name shows whether it belongs to the archive. `overhead` is part of `bytes`.
    fn add(&mut self, name: &str, bytes: u64, overhead: u64) {
        if name.contains("archive") || name.starts_with("kept_events") {
            self.archive += bytes;
        } else {
            self.working += bytes - overhead;
            self.overhead += overhead;
        }
    }
}

impl Store {
    pub(crate) fn start(kind: StoreKind) -> Self {
        match kind {
            StoreKind::Sqlite => Self::Sqlite,
            StoreKind::Postgres => {
                let server = postgres::Server::start();
                let schema = server.new_schema();
                Self::Postgres { server, schema }
            }
            StoreKind::Cassandra => {
                let cluster = Box::new(Cluster::start(Speed::Start).unwrap());
                let keyspace = cluster.keyspace();
                Self::Cassandra { cluster, keyspace }
            }
        }
    }

    /// Creates the tables, and returns the `[store]` sections of the server's configuration.
    pub(crate) fn initialize(&self, rig: &Rig) -> String {
        let url = match self {
            Self::Sqlite => return String::new(),
            Self::Postgres { server, schema } => postgres::url(&[server.address], schema),
            Self::Cassandra { cluster, keyspace } => cluster.url(keyspace, Datacenter::One),
        };
        rig.wait_until("the tables exist", INIT_TIMEOUT, || {
            rig.pd(&["store", "init", &url]).status.success()
        });
        format!("[store]\ndefault = '{url}'\n[store.postgres]\nreplication = 'storage'\n")
    }

    /// Measures the server's data directory and its database.
    pub(crate) fn disk_use(&self, data: &Path) -> DiskUse {
        let mut used = DiskUse::default();
        add_files(&mut used, data);
        match self {
            Self::Sqlite => {}
            Self::Postgres { server, schema } => add_postgres_tables(&mut used, server, schema),
            Self::Cassandra { cluster, keyspace } => {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                runtime.block_on(add_cassandra_rows(&mut used, cluster, keyspace));
            }
        }
        used
    }
}

fn add_files(used: &mut DiskUse, directory: &Path) {
    for entry in std::fs::read_dir(directory).unwrap().flatten() {
        // The server may have removed a temporary file in the meantime.
        let Ok(metadata) = entry.metadata() else { continue };
        if metadata.is_dir() {
            add_files(used, &entry.path());
        } else {
            let name = entry.file_name().to_string_lossy().into_owned();
            let (bytes, overhead) = match name.rsplit_once('.') {
                Some((_, "db")) => sqlite_size(&entry.path()),
                Some((_, "db-wal")) => (metadata.len(), metadata.len()),
                _ => (metadata.len(), 0),
            };
            used.add(&name, bytes, overhead);
        }
    }
}

/// Returns the size of a database and of its free pages. The file only has that size after the next checkpoint.
fn sqlite_size(path: &Path) -> (u64, u64) {
    let database = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap();
    let query = "SELECT page_count * page_size, freelist_count * page_size \
                 FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    let (bytes, free): (i64, i64) = database.query_row(query, [], |row| row.try_into()).unwrap();
    (bytes.unsigned_abs(), free.unsigned_abs())
}

fn add_postgres_tables(used: &mut DiskUse, server: &postgres::Server, schema: &str) {
    // Autovacuum runs on real time, in which the whole month takes minutes.
    server.sql("VACUUM");
    let sizes = server.sql(&format!(
        "SELECT relname, pg_total_relation_size(relid) FROM pg_stat_user_tables WHERE schemaname = '{schema}'"
    ));
    for line in sizes.lines() {
        let (table, bytes) = line.split_once('|').unwrap();
        used.add(table, bytes.parse().unwrap(), 0);
    }
}

/// Counts one copy of the live rows. The files would not show what is deleted, because Cassandra keeps tombstones
/// for three days of real time.
async fn add_cassandra_rows(used: &mut DiskUse, cluster: &Cluster, keyspace: &str) {
    let session = SessionBuilder::new().known_nodes_addr(cluster.contact_points()).build().await.unwrap();
    let metadata = session.get_cluster_state();
    for table in metadata.get_keyspace(keyspace).unwrap().tables.keys() {
        let pages = session.query_iter(format!("SELECT * FROM {keyspace}.{table}"), ()).await.unwrap();
        let mut rows = pages.rows_stream::<Row>().unwrap();
        while let Some(row) = rows.try_next().await.unwrap() {
            let bytes: usize = row.columns.iter().flatten().map(value_bytes).sum();
            used.add(table, bytes as u64, 0);
        }
    }
}

fn value_bytes(value: &CqlValue) -> usize {
    match value {
        CqlValue::Blob(bytes) => bytes.len(),
        CqlValue::Text(text) => text.len(),
        CqlValue::Uuid(_) => 16,
        _ => 8,
    }
}
