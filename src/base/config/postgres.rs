//! A store on PostgreSQL: its URL, and `[store.postgres]`.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

use super::section::Section;
use super::store::{TlsFiles, format_hosts, is_identifier, is_name, parse_hosts, tls_files};
use super::value::path;

const PORT: u16 = 5432;
/// Of the role and of the schema.
const DEFAULT_NAME: &str = "pd";

/// `postgres://user@host[:port],host,…/database?schema=pd&sslmode=disable`. Without a password, because it is printed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostgresUrl {
    pub user: String,
    /// Those that may be the primary; never empty.
    pub hosts: Vec<(String, u16)>,
    pub database: String,
    /// Needs no escaping in a statement.
    pub schema: String,
    pub ssl_mode: Option<SslMode>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum SslMode {
    Disable,
    VerifyFull,
}

/// `[store.postgres]`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Postgres {
    /// White space at the ends of the password is ignored.
    pub password_file: Option<PathBuf>,
    /// Without `ca`, the system's authorities are trusted.
    pub tls: TlsFiles,
    pub replication: Replication,
}

/// How the operator says that the database is replicated: SQL cannot show all of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Replication {
    /// A commit waits for a standby of PostgreSQL's own.
    #[default]
    Standby,
    /// A commit waits for replicated disks, or for a provider's own replication.
    Storage,
    /// A commit waits for no other machine.
    None,
}

pub(super) fn postgres(section: &mut Section<'_, '_>) -> Postgres {
    let password_file = section.text("password_file", path);
    let tls = tls_files(section);
    let replication = section.text("replication", |text| {
        text.parse()
            .map_err(|_| "expected \"standby\" (a synchronous one), \"storage\" or \"none\"".to_owned())
    });
    section.finish();
    Postgres { password_file, tls, replication: replication.unwrap_or_default() }
}

impl PostgresUrl {
    /// Reads what follows the scheme.
    pub(super) fn parse(rest: &str) -> Result<Self, String> {
        const EXPECTED: &str = "expected \"postgres://USER@HOST[:PORT],HOST/DATABASE\"";
        const NO_PASSWORD: &str =
            "the store's password goes into `password_file` of [store.postgres], never into its address";
        let (user, rest) = rest.rsplit_once('@').unwrap_or((DEFAULT_NAME, rest));
        if user.contains([':', '=']) {
            return Err(NO_PASSWORD.to_owned());
        }
        let (hosts, path) = rest.split_once('/').ok_or(EXPECTED)?;
        let (database, query) = path.split_once('?').unwrap_or((path, ""));
        if !is_name(user) || !is_name(database) {
            return Err(EXPECTED.to_owned());
        }
        let mut url = Self {
            user: user.to_owned(),
            hosts: parse_hosts(hosts, PORT).ok_or(EXPECTED)?,
            database: database.to_owned(),
            schema: DEFAULT_NAME.to_owned(),
            ssl_mode: None,
        };
        for option in query.split('&').filter(|option| !option.is_empty()) {
            match option.split_once('=').unwrap_or((option, "")) {
                ("schema", name) if is_identifier(name) => name.clone_into(&mut url.schema),
                ("schema", _) => Err("expected a schema of 1 to 48 of a-z, 0-9 and `_`, a letter first")?,
                ("sslmode", "disable") => url.ssl_mode = Some(SslMode::Disable),
                ("sslmode", "require" | "verify-ca" | "verify-full") => {
                    url.ssl_mode = Some(SslMode::VerifyFull)
                }
                ("sslmode", _) => {
                    Err("expected `sslmode=verify-full` or `sslmode=disable`: TLS is never left to chance")?
                }
                ("password", _) => Err(NO_PASSWORD)?,
                ("sslrootcert" | "sslcert" | "sslkey", _) => {
                    Err("these files go into `ca`, `cert` and `key` of [store.postgres]")?;
                }
                _ => Err("after the question mark, expected only `schema=` and `sslmode=`")?,
            }
        }
        Ok(url)
    }

    /// Unless `sslmode` says, only connections within this machine go without TLS, and only if no files for it are named.
    pub fn uses_tls(&self, files: &TlsFiles) -> bool {
        let is_local = |(host, _): &(String, u16)| {
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        match self.ssl_mode {
            Some(mode) => mode == SslMode::VerifyFull,
            None => *files != TlsFiles::default() || !self.hosts.iter().all(is_local),
        }
    }

    /// One of the hosts, as it is written in the URL.
    pub fn host_name(&self, host: usize) -> String {
        format_hosts(&self.hosts[host..=host], PORT)
    }
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "postgres://{}@{}/{}", self.user, format_hosts(&self.hosts, PORT), self.database)?;
        let schema = (self.schema != DEFAULT_NAME).then(|| format!("schema={}", self.schema));
        let options = schema.into_iter().chain(self.ssl_mode.map(|mode| format!("sslmode={mode}")));
        options.zip(["?", "&"]).try_for_each(|(option, separator)| write!(f, "{separator}{option}"))
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn only_this_machine_is_reached_without_tls_unless_that_is_asked_for() {
        let with_ca = TlsFiles { ca: Some("ca.pem".into()), identity: None };
        for (url, files, expected) in [
            ("localhost,127.0.0.2,[::1]/pd", &TlsFiles::default(), false),
            ("localhost/pd", &with_ca, true),
            ("localhost/pd?sslmode=require", &TlsFiles::default(), true),
            ("localhost,db/pd", &TlsFiles::default(), true),
            ("db/pd?sslmode=disable", &with_ca, false),
        ] {
            assert_eq!(PostgresUrl::parse(url).unwrap().uses_tls(files), expected, "{url}");
        }
    }
}
