//! Store configuration: the URL of each store, and how to connect to a cluster.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use super::postgres::{Postgres, PostgresUrl, postgres};
use super::section::Section;
use super::value::{non_empty, path};

const CQL_PORT: u16 = 9042;

/// The store for each component. Each store is configured separately, so that components can use different
/// clusters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stores {
    pub intakes: StoreUrl,
    pub incidents: StoreUrl,
    pub notify: StoreUrl,
    /// The store for closed incidents and event bodies.
    pub archive: StoreUrl,
    /// Connection settings shared by all Cassandra stores.
    pub cassandra: Cassandra,
    pub postgres: Postgres,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreUrl {
    /// A SQLite file. A relative path is resolved against the data directory.
    Sqlite(PathBuf),
    /// A keyspace in a Cassandra cluster.
    Cassandra(CassandraUrl),
    /// A schema in a PostgreSQL database.
    Postgres(PostgresUrl),
}

/// A URL of the form `cassandra://host[:port],host,…/keyspace?dc=dc1`. The URL is shown in output, so it must not
/// contain credentials.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CassandraUrl {
    /// The contact points, as host names or IP addresses without brackets. Never empty. The driver discovers the
    /// other nodes.
    pub hosts: Vec<(String, u16)>,
    pub keyspace: String,
    /// The datacenter whose nodes are preferred, or `None` to treat all nodes equally.
    pub datacenter: Option<String>,
}

/// The `[store.cassandra]` section: how to connect to the cluster, and what durability it must guarantee.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cassandra {
    /// The values of `username` and `password_file`. Leading and trailing whitespace in the password is ignored.
    pub login: Option<(String, PathBuf)>,
    /// The TLS files. Setting `ca` enables TLS, and each node's certificate must then include its address.
    pub tls: TlsFiles,
    /// The durability that nodes must provide before they acknowledge a write.
    pub commitlog_sync: CommitlogSync,
}

/// The PEM files for TLS connections to a database.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TlsFiles {
    /// The certificate of the trusted CA.
    pub ca: Option<PathBuf>,
    /// The client certificate and its key, from `cert` and `key`.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// The `commitlog_sync` modes that Cassandra nodes are allowed to use.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum CommitlogSync {
    /// `"batch-or-group"`: a node acknowledges a write only once it is on disk, so quorum writes survive a power
    /// failure.
    #[default]
    BatchOrGroup,
    /// `"any"`: also allows `periodic`, Cassandra's default, which acknowledges a write up to ten seconds before it
    /// is on disk. Writes in that window are lost if a quorum of nodes loses power at the same time.
    Any,
}

/// Reads `[store]`.
pub fn stores(section: &mut Section<'_, '_>) -> Stores {
    let default = section.text("default", str::parse).unwrap_or(StoreUrl::Sqlite(PathBuf::from("pd.db")));
    let intakes = section.text("doors", str::parse).unwrap_or_else(|| default.sibling("doors"));
    let mut store_url = |key| section.text(key, str::parse).unwrap_or_else(|| default.clone());
    let incidents = store_url("incidents");
    let notify = store_url("notify");
    let archive = store_url("archive");
    let cassandra = cassandra(&mut section.section("cassandra"));
    let postgres = postgres(&mut section.section("postgres"));
    section.finish();
    Stores { intakes, incidents, notify, archive, cassandra, postgres }
}

pub(super) fn tls_files(section: &mut Section<'_, '_>) -> TlsFiles {
    let ca = section.text("ca", path);
    let cert = section.text("cert", path);
    let key = section.text("key", path);
    section.require_both("cert", "key");
    TlsFiles { ca, identity: cert.zip(key) }
}

fn cassandra(section: &mut Section<'_, '_>) -> Cassandra {
    let username = section.text("username", non_empty);
    let password = section.text("password_file", path);
    let tls = tls_files(section);
    let commitlog_sync = section.text("commitlog_sync", str::parse).unwrap_or_default();
    section.finish();
    section.require_both("username", "password_file");
    if section.has("cert") && !section.has("ca") {
        let hint = "set `ca` to the PEM file of the CA that signed the nodes' certificates";
        section.report_key("cert", "`cert` requires `ca`", hint);
    }
    Cassandra { login: username.zip(password), tls, commitlog_sync }
}

impl Stores {
    /// Returns the stores for a configuration that sets only `default`.
    pub fn from_default(default: StoreUrl) -> Self {
        let intakes = default.sibling("doors");
        let incidents = default.clone();
        let notify = default.clone();
        Self {
            intakes,
            incidents,
            notify,
            archive: default,
            cassandra: Cassandra::default(),
            postgres: Postgres::default(),
        }
    }

    /// Whether any of the stores can be shared by several processes.
    pub fn are_shared(&self) -> bool {
        self.all().iter().any(|(_, url)| !matches!(url, StoreUrl::Sqlite(_)))
    }

    pub fn has_cassandra(&self) -> bool {
        self.all().iter().any(|(_, url)| matches!(url, StoreUrl::Cassandra(_)))
    }

    pub fn are_on_postgres(&self) -> bool {
        self.all().iter().all(|(_, url)| matches!(url, StoreUrl::Postgres(_)))
    }

    /// Returns the stores that hold journals, each with the name of its component.
    pub fn journals(&self) -> [(&'static str, &StoreUrl); 3] {
        [("doors", &self.intakes), ("incidents", &self.incidents), ("notify", &self.notify)]
    }

    /// Returns all stores, each with the name of its component.
    pub fn all(&self) -> [(&'static str, &StoreUrl); 4] {
        let [intakes, incidents, notify] = self.journals();
        [intakes, incidents, notify, ("archive", &self.archive)]
    }
}

impl StoreUrl {
    /// Derives a component's store from this default store. With SQLite, the component gets a separate file next to
    /// the default file, so that an intake does not wait for the stages' writes. With any other database, the
    /// component uses the default store.
    fn sibling(&self, component: &str) -> Self {
        match self {
            Self::Sqlite(path) => {
                let stem = path.file_stem().unwrap_or_default().to_string_lossy();
                Self::Sqlite(path.with_file_name(format!("{stem}-{component}.db")))
            }
            Self::Cassandra(_) | Self::Postgres(_) => self.clone(),
        }
    }
}

impl FromStr for StoreUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(path) = text.strip_prefix("sqlite:").filter(|path| !path.is_empty()) {
            return Ok(Self::Sqlite(PathBuf::from(path)));
        }
        if let Some(rest) = text.strip_prefix("postgres://").or_else(|| text.strip_prefix("postgresql://")) {
            return PostgresUrl::parse(rest).map(Self::Postgres);
        }
        match text.strip_prefix("cassandra://") {
            Some(rest) => cassandra_url(rest).map(Self::Cassandra),
            None => Err("expected \"sqlite:PATH\" (relative to the data directory), \
                 \"postgres://USER@HOST,HOST/DATABASE\" or \"cassandra://HOST,HOST/KEYSPACE?dc=DATACENTER\""
                .to_owned()),
        }
    }
}

fn cassandra_url(rest: &str) -> Result<CassandraUrl, String> {
    const EXPECTED: &str = "expected \"cassandra://HOST[:PORT],HOST/KEYSPACE?dc=DATACENTER\"";
    if rest.contains('@') {
        return Err(
            "the URL must not contain credentials: use `username` and `password_file` in [store.cassandra]"
                .to_owned(),
        );
    }
    let (hosts, path) = rest.split_once('/').ok_or(EXPECTED)?;
    let (keyspace, query) = path.split_once('?').map_or((path, None), |(path, query)| (path, Some(query)));
    let hosts = parse_hosts(hosts, CQL_PORT).ok_or(EXPECTED)?;
    if !is_identifier(keyspace) {
        return Err(
            "expected a keyspace after the slash: 1 to 48 characters (a-z, 0-9 and `_`), starting with a letter".to_owned()
        );
    }
    let datacenter =
        match query {
            None => None,
            Some(query) => Some(query.strip_prefix("dc=").filter(|name| is_name(name)).ok_or(
                "the only supported URL parameter is `dc=`, followed by a Cassandra datacenter name",
            )?),
        };
    Ok(CassandraUrl { hosts, keyspace: keyspace.to_owned(), datacenter: datacenter.map(str::to_owned) })
}

/// Whether a name needs no escaping in a URL.
pub(super) fn is_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

/// Whether a name can be used in a SQL or CQL statement without quoting.
pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.len() <= 48
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}

pub(super) fn parse_hosts(list: &str, default_port: u16) -> Option<Vec<(String, u16)>> {
    list.split(',').map(|text| host(text, default_port)).collect()
}

/// The inverse of [`parse_hosts`].
pub(super) fn format_hosts(hosts: &[(String, u16)], default_port: u16) -> String {
    let format_host = |(host, port): &(String, u16)| {
        let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
        if *port == default_port { host } else { format!("{host}:{port}") }
    };
    hosts.iter().map(format_host).collect::<Vec<_>>().join(",")
}

fn host(text: &str, default_port: u16) -> Option<(String, u16)> {
    let (name, port) = match text.strip_prefix('[') {
        Some(rest) => {
            let (address, port) = rest.split_once(']')?;
            address.parse::<std::net::Ipv6Addr>().ok()?;
            (address, if port.is_empty() { None } else { Some(port.strip_prefix(':')?) })
        }
        None => text.split_once(':').map_or((text, None), |(name, port)| (name, Some(port))),
    };
    let valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | ':');
    if name.is_empty() || !name.chars().all(valid) {
        return None;
    }
    let port = port.map_or(Some(default_port), |port| port.parse().ok().filter(|port| *port > 0))?;
    Some((name.to_owned(), port))
}

impl fmt::Display for StoreUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sqlite(path) => write!(f, "sqlite:{}", path.display()),
            Self::Cassandra(url) => url.fmt(f),
            Self::Postgres(url) => url.fmt(f),
        }
    }
}

impl fmt::Display for CassandraUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cassandra://{}/{}", format_hosts(&self.hosts, CQL_PORT), self.keyspace)?;
        self.datacenter.as_ref().map_or(Ok(()), |name| write!(f, "?dc={name}"))
    }
}

impl FromStr for CommitlogSync {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "batch-or-group" => Ok(Self::BatchOrGroup),
            "any" => Ok(Self::Any),
            _ => Err("expected \"batch-or-group\", or \"any\" to allow nodes that acknowledge writes before syncing \
                 them to disk"
                .to_owned()),
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn store_urls_are_parsed_and_printed() {
        for (text, printed) in [
            ("sqlite:pd.db", None),
            ("postgres://pd@azure@a/pd", Some("postgres://pd%40azure@a/pd")),
            ("postgres://pd%40azure@%2Frun%2Fpg:5433/pd", None),
            ("postgres:///pd?host=/cloudsql/a:b&user=ops", Some("postgres://ops@%2Fcloudsql%2Fa%3Ab/pd")),
            ("postgres://a/pd?target_session_attrs=read-write&port=6432", Some("postgres://pd@a:6432/pd")),
            ("postgres://pd@a/pd?channel_binding=require&connect_timeout=9&application_name=pd%201", None),
            (
                "postgres://a/pd?sslrootcert=system",
                Some("postgres://pd@a/pd?sslmode=verify-full&sslrootcert=system"),
            ),
            ("cassandra://a/pd", None),
            ("cassandra://a,b:9043,10.0.0.1/pd?dc=dc1", None),
            ("cassandra://[::1],[::2]:9043/pd_2?dc=eu-west", None),
            ("cassandra://a:9042/pd", Some("cassandra://a/pd")),
            ("postgres://pd@a,[::1]:6432/ops?schema=pager&sslmode=disable", None),
            ("postgresql://a:5432/Ops-1?schema=pd", Some("postgres://pd@a/Ops-1")),
            ("postgres://b.c@a/pd?sslmode=require", Some("postgres://b.c@a/pd?sslmode=verify-full")),
        ] {
            assert_eq!(text.parse::<StoreUrl>().unwrap().to_string(), printed.unwrap_or(text));
        }
        for (text, hint) in [
            ("sqlite:", "sqlite:PATH"),
            ("mysql://a/pd", "cassandra://HOST"),
            ("postgres://pd:secret@a/pd", "password_file"),
            ("postgres://a/pd?password=secret", "password_file"),
            ("postgres://a/pd?sslrootcert=ca.pem", "`ca`"),
            ("postgres://a/pd?sslmode=prefer", "verify-full"),
            ("postgres://a/pd?schema=a;b", "schema"),
            ("postgres://a", "DATABASE"),
            ("postgres:///pd", "HOST"),
            ("postgres://a/pd?target_session_attrs=standby", "primary"),
            ("postgres://a/pd?sslrootcert=system&sslmode=disable", "conflicts"),
            ("postgres://a/pd?channel_binding=yes", "`prefer`"),
            ("cassandra://pd:secret@a/pd", "password_file"),
            ("cassandra://a", "KEYSPACE"),
            ("cassandra://a,/pd", "HOST"),
            ("cassandra://a:0/pd", "PORT"),
            ("cassandra://::1/pd", "HOST"),
            ("cassandra://a/", "keyspace"),
            ("cassandra://a/Pd", "keyspace"),
            ("cassandra://a/pd?dc=", "dc="),
            ("cassandra://a/pd?rack=1", "dc="),
            ("cassandra://a/pd?dc=a&dc=b", "dc="),
        ] {
            let error = text.parse::<StoreUrl>().unwrap_err();
            assert!(error.contains(hint), "{text}: {error}");
        }
    }

    #[test]
    fn only_sqlite_uses_a_separate_intake_store() {
        let url: StoreUrl = "cassandra://a/pd".parse().unwrap();
        assert_eq!(url.sibling("doors"), url);
        assert_eq!(
            "sqlite:x/pd.db".parse::<StoreUrl>().unwrap().sibling("doors").to_string(),
            "sqlite:x/pd-doors.db"
        );
    }
}
