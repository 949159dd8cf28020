//! Creates the keyspace and its tables.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use scylla::client::session::Session;
use scylla::statement::Statement;

use super::schema::{TABLES, Table};
use super::session::CONSISTENCY;

/// Default number of replicas.
const REPLICAS: usize = 5;
/// Timeout for a schema change. It is long because the change must propagate to every node.
const CHANGE_MAX: Duration = Duration::from_secs(60);

/// Number of replicas in each datacenter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replication(pub BTreeMap<String, usize>);

impl Replication {
    /// Returns the default replication: five replicas, or one per node in a smaller cluster. A four-node cluster
    /// gets three, because a fourth replica would not tolerate any more failures. Replicas are assigned to the
    /// datacenters round-robin in name order, so three datacenters get 2 + 2 + 1.
    pub(crate) fn default_for(nodes: &BTreeMap<String, usize>) -> Self {
        let all: usize = nodes.values().sum();
        let desired = match all {
            4 => 3,
            few => few.min(REPLICAS),
        };
        let mut assigned: BTreeMap<String, usize> = BTreeMap::new();
        let mut left = desired;
        while left > 0 {
            for (name, nodes) in nodes {
                let replicas = assigned.entry(name.clone()).or_default();
                if left > 0 && *replicas < *nodes {
                    *replicas += 1;
                    left -= 1;
                }
            }
        }
        assigned.retain(|_, replicas| *replicas > 0);
        Self(assigned)
    }

    pub fn total(&self) -> usize {
        self.0.values().sum()
    }

    /// Returns the quorum size, which is a majority of all replicas.
    pub fn quorum(&self) -> usize {
        self.total() / 2 + 1
    }

    /// Returns instructions for applying this replication to an existing keyspace.
    pub fn alter_advice(&self, keyspace: &str) -> String {
        format!(
            "run `ALTER KEYSPACE {keyspace} WITH replication = {}`, then `nodetool repair --full {keyspace}` on each node",
            self.cql()
        )
    }

    fn cql(&self) -> String {
        let each = self.0.iter().map(|(name, count)| format!(", '{name}': {count}"));
        format!("{{'class': 'NetworkTopologyStrategy'{}}}", each.collect::<String>())
    }

    /// Parses the replication options that the cluster reports. Returns `None` unless the class is
    /// `NetworkTopologyStrategy`.
    pub(super) fn from_options(options: &BTreeMap<String, String>) -> Option<Self> {
        let class = options.get("class")?;
        if !class.ends_with("NetworkTopologyStrategy") {
            return None;
        }
        let counts = options.iter().filter(|(name, _)| *name != "class");
        counts.map(|(name, count)| Some((name.clone(), count.parse().ok()?))).collect::<Option<_>>().map(Self)
    }
}

impl FromStr for Replication {
    type Err = String;

    /// Parses text such as `dc1=2,dc2=2,dc3=1`.
    fn from_str(text: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected datacenters with replica counts, such as dc1=2,dc2=2,dc3=1";
        let mut counts = BTreeMap::new();
        for part in text.split(',') {
            let (name, count) = part.split_once('=').ok_or(EXPECTED)?;
            let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
            let count: usize = count.parse().map_err(|_| EXPECTED)?;
            if name.is_empty() || !name.chars().all(is_name) || count == 0 {
                return Err(EXPECTED.to_owned());
            }
            if counts.insert(name.to_owned(), count).is_some() {
                return Err(format!("datacenter `{name}` is listed twice"));
            }
        }
        Ok(Self(counts))
    }
}

impl fmt::Display for Replication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let each: Vec<String> = self.0.iter().map(|(name, count)| format!("{name} {count}")).collect();
        f.write_str(&each.join(", "))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum InitError {
    #[error(
        "the keyspace `{keyspace}` exists with different replication ({present}): nothing was changed. To change it, {advice}"
    )]
    OtherReplication { keyspace: String, present: String, advice: String },
    /// A table does not belong to `pd`, or was created by a different release.
    #[error("the keyspace `{keyspace}` exists and {difference}: nothing was changed")]
    OtherTables { keyspace: String, difference: String },
    /// The datacenter does not exist, or has fewer nodes than replicas.
    #[error("cannot place {count} replicas in `{datacenter}`, which has only {nodes} nodes")]
    TooFewNodes { datacenter: String, count: usize, nodes: usize },
    #[error("cannot create the keyspace: {0}")]
    Failed(String),
}

fn failed(error: impl ToString) -> InitError {
    InitError::Failed(error.to_string())
}

/// Returns the number of nodes in each datacenter.
pub(super) fn nodes(session: &Session) -> BTreeMap<String, usize> {
    let mut nodes = BTreeMap::new();
    for node in session.get_cluster_state().get_nodes_info() {
        *nodes.entry(node.datacenter.clone().unwrap_or_default()).or_default() += 1;
    }
    nodes
}

/// Returns the default replication for this cluster, counting nodes that are down.
pub fn default_replication(session: &Session) -> Replication {
    Replication::default_for(&nodes(session))
}

/// The schema objects that were missing and have been created.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Created {
    pub keyspace: bool,
    pub tables: Vec<&'static str>,
}

/// Creates the keyspace and its tables. Anything that already exists is left unchanged, so an interrupted call can
/// safely be repeated.
///
/// # Errors
/// Returns an error, without changing anything, if the keyspace or a table exists with a different definition. Also
/// fails if the cluster cannot apply the change.
pub fn init<'a>(
    session: &'a Session,
    keyspace: &'a str,
    replication: &'a Replication,
) -> BoxFuture<'a, Result<Created, InitError>> {
    Box::pin(async move {
        let mut created = Created::default();
        let nodes = nodes(session);
        for (datacenter, count) in &replication.0 {
            let nodes = nodes.get(datacenter).copied().unwrap_or_default();
            if *count > nodes {
                return Err(InitError::TooFewNodes { datacenter: datacenter.clone(), count: *count, nodes });
            }
        }
        match keyspace_of(session, keyspace).await.map_err(failed)?.map(|existing| existing.replication) {
            None => {
                let cql = format!(
                    "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {}",
                    replication.cql()
                );
                change(session, &cql).await?;
                created.keyspace = true;
            }
            Some(present) if Replication::from_options(&present).as_ref() == Some(replication) => {}
            Some(present) => {
                let present =
                    present.iter().map(|(name, value)| format!("{name} {value}")).collect::<Vec<_>>();
                let keyspace = keyspace.to_owned();
                let present = present.join(", ");
                let advice = replication.alter_advice(&keyspace);
                return Err(InitError::OtherReplication { keyspace, present, advice });
            }
        }
        let present = tables_of(session, keyspace).await.map_err(failed)?;
        if let Some(difference) = foreign(&present).or_else(|| altered(&present)) {
            return Err(InitError::OtherTables { keyspace: keyspace.to_owned(), difference });
        }
        for table in TABLES.iter().filter(|table| !present.contains_key(table.name)) {
            change(session, &table.create(keyspace)).await?;
            created.tables.push(table.name);
        }
        session.await_schema_agreement().await.map_err(failed)?;
        Ok(created)
    })
}

async fn change(session: &Session, cql: &str) -> Result<(), InitError> {
    execute_on_all(session, cql).await.map_err(failed)
}

/// Runs a statement that involves every node, using a long timeout.
#[expect(clippy::result_large_err, reason = "the driver's error")]
pub(super) async fn execute_on_all(
    session: &Session,
    cql: &str,
) -> Result<(), scylla::errors::ExecutionError> {
    let mut statement = Statement::new(cql);
    statement.set_consistency(CONSISTENCY);
    statement.set_request_timeout(Some(CHANGE_MAX));
    session.query_unpaged(statement, ()).await.map(drop)
}

pub(super) struct Keyspace {
    pub(super) replication: BTreeMap<String, String>,
    /// Whether writes go to the commit log (`durable_writes`).
    pub(super) durable: bool,
}

/// Reads a keyspace's settings. Returns `None` if the keyspace does not exist.
pub(super) async fn keyspace_of(
    session: &Session,
    keyspace: &str,
) -> Result<Option<Keyspace>, Box<dyn std::error::Error + Send + Sync>> {
    let cql = "SELECT replication, durable_writes FROM system_schema.keyspaces WHERE keyspace_name = ?";
    let statement = super::statement::prepare(session, cql).await?;
    let rows = session.execute_unpaged(&statement, (keyspace,)).await?.into_rows_result()?;
    let listed = rows.maybe_first_row::<(BTreeMap<String, String>, bool)>()?;
    Ok(listed.map(|(replication, durable)| Keyspace { replication, durable }))
}

/// The columns of each existing table, in the format of [`Table::listed`].
pub(super) type ExistingTables = BTreeMap<String, Vec<(String, String, String)>>;

pub(super) async fn tables_of(
    session: &Session,
    keyspace: &str,
) -> Result<ExistingTables, Box<dyn std::error::Error + Send + Sync>> {
    let cql = "SELECT table_name, column_name, kind, type FROM system_schema.columns WHERE keyspace_name = ?";
    let statement = super::statement::prepare(session, cql).await?;
    let rows = session.execute_unpaged(&statement, (keyspace,)).await?.into_rows_result()?;
    let mut tables = ExistingTables::new();
    for row in rows.rows::<(String, String, String, String)>()? {
        let (table, column, kind, cql_type) = row?;
        tables.entry(table).or_default().push((column, kind, cql_type));
    }
    tables.values_mut().for_each(|columns| columns.sort());
    Ok(tables)
}

fn foreign(present: &ExistingTables) -> Option<String> {
    let ours = |name: &String| TABLES.iter().any(|table| table.name == *name);
    present.keys().find(|name| !ours(name)).map(|name| format!("has a table `{name}` that pd did not create"))
}

/// Describes the first table, if any, whose columns differ from what this release expects.
pub(super) fn altered(present: &ExistingTables) -> Option<String> {
    let differs = |table: &&Table| present.get(table.name).is_some_and(|columns| *columns != table.listed());
    TABLES.iter().find(differs).map(|table| format!("its table `{}` has different columns", table.name))
}

/// Returns the name of the first missing table, if any.
pub(super) fn missing(present: &ExistingTables) -> Option<&'static str> {
    TABLES.iter().find(|table| !present.contains_key(table.name)).map(|table| table.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(counts: &[(&str, usize)]) -> BTreeMap<String, usize> {
        counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
    }

    #[test]
    fn default_replicas_are_spread_across_datacenters() {
        for (cluster, expected) in [
            (&[("dc1", 2), ("dc2", 2), ("dc3", 1)][..], "dc1 2, dc2 2, dc3 1"),
            (&[("dc1", 9), ("dc2", 9), ("dc3", 9)], "dc1 2, dc2 2, dc3 1"),
            (&[("dc1", 3), ("dc2", 3)], "dc1 3, dc2 2"),
            (&[("dc1", 1), ("dc2", 4)], "dc1 1, dc2 4"),
            (&[("dc1", 7)], "dc1 5"),
            (&[("dc1", 4)], "dc1 3"),
            (&[("dc1", 2), ("dc2", 2)], "dc1 2, dc2 1"),
            (&[("dc1", 1), ("dc2", 1), ("dc3", 1)], "dc1 1, dc2 1, dc3 1"),
            (&[("dc1", 2)], "dc1 2"),
            (&[("dc1", 1)], "dc1 1"),
        ] {
            let replication = Replication::default_for(&nodes(cluster));
            assert_eq!(replication.to_string(), expected, "{cluster:?}");
        }
        let five = Replication::default_for(&nodes(&[("dc1", 2), ("dc2", 2), ("dc3", 1)]));
        assert_eq!((five.total(), five.quorum()), (5, 3));
        assert_eq!(five.cql(), "{'class': 'NetworkTopologyStrategy', 'dc1': 2, 'dc2': 2, 'dc3': 1}");
    }

    #[test]
    fn only_valid_replication_strings_are_accepted() {
        for (text, expected) in [
            ("dc1=2,dc2=2,dc3=1", Ok("dc1 2, dc2 2, dc3 1")),
            ("eu-west=3", Ok("eu-west 3")),
            ("", Err("expected")),
            ("dc1", Err("expected")),
            ("dc1=0", Err("expected")),
            ("dc1=2,", Err("expected")),
            ("dc'1=2", Err("expected")),
            ("dc1=2,dc1=1", Err("twice")),
        ] {
            match (text.parse::<Replication>(), expected) {
                (Ok(read), Ok(expected)) => assert_eq!(read.to_string(), expected),
                (Err(message), Err(expected)) => assert!(message.contains(expected), "{text}: {message}"),
                (read, _) => panic!("{text}: {read:?}"),
            }
        }
    }

    #[test]
    fn schema_mismatch_error_mentions_the_table() {
        let mut present: ExistingTables =
            TABLES.iter().map(|table| (table.name.to_owned(), table.listed())).collect();
        assert_eq!((foreign(&present), altered(&present), missing(&present)), (None, None, None));
        present.remove("journal");
        assert_eq!(missing(&present), Some("journal"));
        present.insert("users".to_owned(), Vec::new());
        assert!(foreign(&present).is_some_and(|message| message.contains("`users`")));
        present.insert("archived".to_owned(), Vec::new());
        assert!(altered(&present).is_some_and(|message| message.contains("`archived`")));
    }
}
