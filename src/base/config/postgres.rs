//! Configuration of the PostgreSQL store: its URL and the `[store.postgres]` section.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::section::Section;
use super::store::{TlsFiles, format_hosts, is_identifier, parse_hosts, tls_files};
use super::value::path;

const PORT: u16 = 5432;
/// The default name of both the role and the schema.
const DEFAULT_NAME: &str = "pd";

/// The characters that are percent-encoded when a URL is printed.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

const NO_PASSWORD: &str = "the URL must not contain a password: use `password_file` in [store.postgres]";

/// A URL of the form `postgres://user@host[:port],host,…/database?schema=pd&sslmode=disable`. The URL is shown in
/// output, so it must not contain a password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostgresUrl {
    pub user: String,
    /// The hosts that may be the primary. Never empty. A name that starts with `/` is a Unix socket directory.
    pub hosts: Vec<(String, u16)>,
    pub database: String,
    /// The schema name, which is safe to use in SQL without escaping.
    pub schema: String,
    pub ssl_mode: Option<SslMode>,
    /// Whether the URL has `sslrootcert=system`. If so, the system's CAs are trusted even if `ca` is configured.
    pub uses_system_roots: bool,
    pub channel_binding: ChannelBinding,
    pub connect_timeout: Option<Duration>,
    pub application_name: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum ChannelBinding {
    Disable,
    #[default]
    Prefer,
    Require,
}

/// How strictly the database's TLS certificate is verified.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum TlsVerify {
    /// Verify the issuer and the host name.
    #[default]
    Full,
    /// Verify only the issuer.
    Ca,
    /// Skip verification. The connection is encrypted, but the database is not authenticated.
    None,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum SslMode {
    Disable,
    VerifyCa,
    VerifyFull,
}

/// The `[store.postgres]` section.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Postgres {
    /// The file that contains the password. Leading and trailing whitespace is ignored.
    pub password_file: Option<PathBuf>,
    /// The TLS files. If `ca` is not set, the system's CAs are trusted.
    pub tls: TlsFiles,
    /// Overrides the verification that the URL's `sslmode` selects.
    pub tls_verify: Option<TlsVerify>,
    pub replication: Replication,
    /// Whether to create the tables. Set by `pd serve --init`, not by the configuration file.
    pub creates_tables: bool,
}

/// How the database is replicated. The operator declares this, because it cannot always be detected through SQL.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Replication {
    /// A commit waits for a PostgreSQL synchronous standby.
    #[default]
    Standby,
    /// A commit waits for replicated disks, or for a provider's own replication.
    Storage,
    /// A commit does not wait for any other machine.
    None,
}

pub(super) fn postgres(section: &mut Section<'_, '_>) -> Postgres {
    let password_file = section.text("password_file", path);
    let tls = tls_files(section);
    let replication = section.text("replication", |text| {
        text.parse()
            .map_err(|_| "expected \"standby\" (a synchronous standby), \"storage\" or \"none\"".to_owned())
    });
    let tls_verify = section.text("tls_verify", |text| {
        text.parse().map_err(|_| "expected \"full\", \"ca\" or \"none\"".to_owned())
    });
    section.finish();
    // Without `ca`, the public CAs are trusted. Anyone can get a certificate from one of them, so checking only the
    // issuer would prove nothing.
    if tls_verify == Some(TlsVerify::Ca) && !section.has("ca") {
        section.report_key(
            "tls_verify",
            "tls_verify = \"ca\" requires `ca`",
            "set `ca` to the PEM file of the database's CA",
        );
    }
    Postgres {
        password_file,
        tls,
        tls_verify,
        replication: replication.unwrap_or_default(),
        creates_tables: false,
    }
}

impl PostgresUrl {
    /// Parses the part of the URL after the scheme.
    pub(super) fn parse(rest: &str) -> Result<Self, String> {
        // Search the whole string, not just the query. If a password follows `&` instead of `?`, it would become
        // part of the database name and be logged.
        if rest.to_ascii_lowercase().contains("password=") {
            return Err(NO_PASSWORD.to_owned());
        }
        const EXPECTED: &str = "expected \"postgres://USER@HOST[:PORT],HOST/DATABASE\"";
        let (user, rest) = rest.rsplit_once('@').unwrap_or((DEFAULT_NAME, rest));
        if user.contains([':', '=']) {
            return Err(NO_PASSWORD.to_owned());
        }
        let (authority, path) = rest.split_once('/').ok_or(EXPECTED)?;
        let (database, query) = path.split_once('?').unwrap_or((path, ""));
        let mut url = Self {
            user: decode(user).ok_or(EXPECTED)?,
            hosts: Vec::new(),
            database: decode(database).ok_or(EXPECTED)?,
            schema: DEFAULT_NAME.to_owned(),
            ssl_mode: None,
            uses_system_roots: false,
            channel_binding: ChannelBinding::default(),
            connect_timeout: None,
            application_name: None,
        };
        let mut hosts = decode(authority);
        let mut port = PORT;
        for option in query.split('&').filter(|option| !option.is_empty()) {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            let value = decode(value).ok_or("expected NAME=VALUE for each URL parameter")?;
            match name {
                "host" => hosts = Some(value),
                "port" => port = parse_port(&value).ok_or("expected a `port` from 1 to 65535")?,
                _ => url.set_option(name, value)?,
            }
        }
        for host in hosts.ok_or(EXPECTED)?.split(',') {
            url.hosts.push(parse_host(host, port).ok_or(EXPECTED)?);
        }
        if url.uses_system_roots && *url.ssl_mode.get_or_insert(SslMode::VerifyFull) == SslMode::Disable {
            return Err("`sslrootcert=system` conflicts with `sslmode=disable`: remove one".to_owned());
        }
        Ok(url)
    }

    fn set_option(&mut self, name: &str, value: String) -> Result<(), &'static str> {
        match (name, value.as_str()) {
            ("schema", schema) if is_identifier(schema) => self.schema = value,
            ("schema", _) => {
                return Err(
                    "expected a schema name of 1 to 48 characters (a-z, 0-9 and `_`) that starts with a letter",
                );
            }
            ("sslmode", "disable") => self.ssl_mode = Some(SslMode::Disable),
            ("sslmode", "verify-ca") => self.ssl_mode = Some(SslMode::VerifyCa),
            ("sslmode", "require" | "verify-full") => self.ssl_mode = Some(SslMode::VerifyFull),
            ("sslmode", _) => {
                return Err("expected `sslmode=verify-full` or `disable`: pd never falls back to plaintext");
            }
            ("sslrootcert", "system") => self.uses_system_roots = true,
            ("sslrootcert" | "sslcert" | "sslkey", _) => {
                return Err("set these files with `ca`, `cert` and `key` in [store.postgres]");
            }
            ("channel_binding", mode) => {
                self.channel_binding =
                    mode.parse().map_err(|_| "expected `channel_binding=require`, `prefer` or `disable`")?;
            }
            // pd always looks for the primary.
            ("target_session_attrs", "any" | "read-write" | "primary") => {}
            ("target_session_attrs", _) => {
                return Err("pd must connect to the primary: use `target_session_attrs=read-write`");
            }
            // In libpq, 0 means no timeout. Use the default timeout instead, because failover requires one.
            ("connect_timeout", "0") => self.connect_timeout = None,
            ("connect_timeout", seconds) => {
                let seconds: u16 = seconds.parse().map_err(|_| "expected `connect_timeout` in seconds")?;
                self.connect_timeout = Some(Duration::from_secs(seconds.into()));
            }
            ("application_name", _) => self.application_name = Some(value),
            ("user", _) => self.user = value,
            ("password", _) => return Err(NO_PASSWORD),
            _ => {
                return Err(
                    "unknown URL parameter: expected schema, sslmode, sslrootcert, channel_binding, \
                            target_session_attrs, connect_timeout, application_name, host, port or user",
                );
            }
        }
        Ok(())
    }

    /// Whether to connect with TLS. Unless `sslmode` is set, TLS is skipped only if all hosts are local and no TLS
    /// files are configured.
    pub fn uses_tls(&self, files: &TlsFiles) -> bool {
        let is_local = |(host, _): &(String, u16)| {
            host.starts_with('/')
                || host == "localhost"
                || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        match self.ssl_mode {
            Some(mode) => mode != SslMode::Disable,
            None => *files != TlsFiles::default() || !self.hosts.iter().all(is_local),
        }
    }

    /// How strictly to verify the certificate. `verify-ca` skips the host name only if `ca` is set, because anyone
    /// can get a certificate from one of the system's CAs.
    pub fn tls_verify(&self, settings: &Postgres) -> TlsVerify {
        let skips_name = self.ssl_mode == Some(SslMode::VerifyCa) && settings.tls.ca.is_some();
        settings.tls_verify.unwrap_or(if skips_name { TlsVerify::Ca } else { TlsVerify::Full })
    }

    /// Formats the host at index `host` as it appears in the URL.
    pub fn host_name(&self, host: usize) -> String {
        format_hosts(&self.hosts[host..=host], PORT)
    }
}

/// Percent-decodes `text`. Returns `None` if the result is empty or not printable.
fn decode(text: &str) -> Option<String> {
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    (!decoded.is_empty() && !decoded.contains(char::is_control)).then(|| decoded.into_owned())
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn parse_port(text: &str) -> Option<u16> {
    text.parse().ok().filter(|port| *port > 0)
}

fn parse_host(text: &str, default_port: u16) -> Option<(String, u16)> {
    if !text.starts_with('/') {
        return parse_hosts(text, default_port)?.pop();
    }
    // Cloud SQL's socket directories contain colons, so treat the text after the last colon as a port only if it is
    // a number.
    let with_port = text.rsplit_once(':').and_then(|(directory, port)| Some((directory, parse_port(port)?)));
    let (directory, port) = with_port.unwrap_or((text, default_port));
    Some((directory.to_owned(), port))
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut hosts = self.hosts.clone();
        for (host, _) in hosts.iter_mut().filter(|(host, _)| host.starts_with('/')) {
            *host = encode(host);
        }
        write!(
            f,
            "postgres://{}@{}/{}",
            encode(&self.user),
            format_hosts(&hosts, PORT),
            encode(&self.database)
        )?;
        let options = [
            (self.schema != DEFAULT_NAME).then(|| format!("schema={}", self.schema)),
            self.ssl_mode.map(|mode| format!("sslmode={mode}")),
            self.uses_system_roots.then(|| "sslrootcert=system".to_owned()),
            (self.channel_binding != ChannelBinding::Prefer)
                .then(|| format!("channel_binding={}", self.channel_binding)),
            self.connect_timeout.map(|timeout| format!("connect_timeout={}", timeout.as_secs())),
            self.application_name.as_ref().map(|name| format!("application_name={}", encode(name))),
        ];
        for (index, option) in options.iter().flatten().enumerate() {
            write!(f, "{}{option}", if index == 0 { '?' } else { '&' })?;
        }
        Ok(())
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn tls_is_the_default_except_for_local_hosts() {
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
