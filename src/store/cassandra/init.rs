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
/// Timeout of a change of the schema, which travels to every node.
const CHANGE_MAX: Duration = Duration::from_secs(60);

/// Number of replicas in each datacenter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replication(pub BTreeMap<String, usize>);

impl Replication {
    /// Five replicas, or as many as there are nodes if they are fewer (three for four nodes: with a fourth replica, no
    /// more of them could be lost), assigned to the datacenters in order of name, one by one: 2 + 2 + 1 over three of
    /// them.
    pub(crate) fn default_for(nodes: &BTreeMap<String, usize>) -> Self {
        let all: usize = nodes.values().sum();
        let desired = match all {
            4 => 3,
            few => few.min(REPLICAS),
        };
        let mut dealt: BTreeMap<String, usize> = BTreeMap::new();
        let mut left = desired;
        while left > 0 {
            for (name, nodes) in nodes {
                let held = dealt.entry(name.clone()).or_default();
                if left > 0 && *held < *nodes {
                    *held += 1;
                    left -= 1;
                }
            }
        }
        dealt.retain(|_, held| *held > 0);
        Self(dealt)
    }

    pub fn total(&self) -> usize {
        self.0.values().sum()
    }

    /// How many replicas must answer.
    pub fn quorum(&self) -> usize {
        self.total() / 2 + 1
    }

    /// How to give an existing keyspace this replication.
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

    /// From the options that the cluster lists; `None` if they are of another class.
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

    /// Reads `dc1=2,dc2=2,dc3=1`.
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
    /// A table is not one of `pd`, or is one of another release.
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

/// Number of nodes in each datacenter.
pub(super) fn nodes(session: &Session) -> BTreeMap<String, usize> {
    let mut nodes = BTreeMap::new();
    for node in session.get_cluster_state().get_nodes_info() {
        *nodes.entry(node.datacenter.clone().unwrap_or_default()).or_default() += 1;
    }
    nodes
}

/// The default replication for the nodes of this cluster, whether they are up or not.
pub fn default_replication(session: &Session) -> Replication {
    Replication::default_for(&nodes(session))
}

/// What was missing and has been created.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Created {
    pub keyspace: bool,
    pub tables: Vec<&'static str>,
}

/// Creates the keyspace and its tables. What exists stays as it is, and is completed if an earlier call was
/// interrupted.
///
/// # Errors
/// If the keyspace or a table exists and differs; nothing is changed then. If the cluster does not do it.
pub fn init<'a>(
    session: &'a Session,
    keyspace: &'a str,
    replication: &'a Replication,
) -> BoxFuture<'a, Result<Created, InitError>> {
    Box::pin(async move {
        let mut made = Created::default();
        let nodes = nodes(session);
        for (datacenter, count) in &replication.0 {
            let nodes = nodes.get(datacenter).copied().unwrap_or_default();
            if *count > nodes {
                return Err(InitError::TooFewNodes { datacenter: datacenter.clone(), count: *count, nodes });
            }
        }
        match keyspace_of(session, keyspace).await.map_err(failed)?.map(|it| it.replication) {
            None => {
                let cql = format!(
                    "CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {}",
                    replication.cql()
                );
                change(session, &cql).await?;
                made.keyspace = true;
            }
            Some(present) if Replication::from_options(&present).as_ref() == Some(replication) => {}
            Some(present) => {
                let present =
                    present.iter().map(|(name, value)| format!("{name} {value}")).collect::<Vec<_>>();
                let (keyspace, present) = (keyspace.to_owned(), present.join(", "));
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
            made.tables.push(table.name);
        }
        session.await_schema_agreement().await.map_err(failed)?;
        Ok(made)
    })
}

async fn change(session: &Session, cql: &str) -> Result<(), InitError> {
    execute_on_all(session, cql).await.map_err(failed)
}

/// Runs a statement that involves every node, and so needs a long timeout.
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
    /// Whether its writes go into the commit log.
    pub(super) durable: bool,
}

/// `None` if there is no such keyspace.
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

/// Columns by table, as in [`Table::listed`].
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
        let (table, column, kind, of) = row?;
        tables.entry(table).or_default().push((column, kind, of));
    }
    tables.values_mut().for_each(|columns| columns.sort());
    Ok(tables)
}

fn foreign(present: &ExistingTables) -> Option<String> {
    let ours = |name: &String| TABLES.iter().any(|table| table.name == *name);
    present.keys().find(|name| !ours(name)).map(|name| format!("has a table `{name}` that pd did not create"))
}

/// Describes a table whose columns are not those of this release.
pub(super) fn altered(present: &ExistingTables) -> Option<String> {
    let differs = |table: &&Table| present.get(table.name).is_some_and(|columns| *columns != table.listed());
    TABLES.iter().find(differs).map(|table| format!("its table `{}` has different columns", table.name))
}

/// The name of a table that is missing.
pub(super) fn missing(present: &ExistingTables) -> Option<&'static str> {
    TABLES.iter().find(|table| !present.contains_key(table.name)).map(|table| table.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(of: &[(&str, usize)]) -> BTreeMap<String, usize> {
        of.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
    }

    #[test]
    fn five_replicas_are_dealt_out() {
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
    fn replication_is_read() {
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
                (Err(said), Err(expected)) => assert!(said.contains(expected), "{text}: {said}"),
                (read, _) => panic!("{text}: {read:?}"),
            }
        }
    }

    #[test]
    fn what_differs_is_named() {
        let mut present: ExistingTables =
            TABLES.iter().map(|table| (table.name.to_owned(), table.listed())).collect();
        assert_eq!((foreign(&present), altered(&present), missing(&present)), (None, None, None));
        present.remove("journal");
        assert_eq!(missing(&present), Some("journal"));
        present.insert("users".to_owned(), Vec::new());
        assert!(foreign(&present).is_some_and(|said| said.contains("`users`")));
        present.insert("archived".to_owned(), Vec::new());
        assert!(altered(&present).is_some_and(|said| said.contains("`archived`")));
    }
}
