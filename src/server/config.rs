//! Parses and validates the server's configuration file.
//!
//! An unknown key or an invalid value is always an error; the parser never guesses. Each error gives the location
//! of the problem and says what was expected.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use instant_acme::LetsEncrypt;
use pd_base::config::{
    Cidr, Error, Reader, Section, Stores, http_url, mailbox, path, size, stores, url, within,
};
use pd_base::encoding;
use pd_base::time::parse_time_of_day;
use pd_base::zone::Zone;
use pd_pipeline::buffer;
use url::Url;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const DEFAULT_PORT: u16 = 7433;
pub(crate) const DEFAULT_CONNECTIONS: u64 = 20_000;

/// The server's configuration. [`Config::default`] is equivalent to an empty file.
#[derive(Clone, Debug)]
pub struct Config {
    /// The HTTP listen address, `127.0.0.1:7433` by default.
    pub listen: SocketAddr,
    /// The base URL for links. If unset, the address that the client connected to is used.
    pub public_url: Option<Url>,
    /// Overrides the prefix of the `html_url` field in API responses, for clients that require a particular URL
    /// format.
    pub html_origin: Option<Url>,
    /// The name of this node. Defaults to the hostname.
    pub node: Option<String>,
    /// The data directory. The command line can override it.
    pub data: Option<PathBuf>,
    /// Reverse proxies whose `X-Forwarded-For` header is trusted.
    pub trusted_proxies: Vec<Cidr>,
    /// A certificate that is loaded from files.
    pub tls: Option<Tls>,
    /// A certificate that the server obtains automatically.
    pub acme: Option<Acme>,
    /// A separate address for HTTPS. If set, `listen` serves plain HTTP.
    pub tls_listen: Option<SocketAddr>,
    pub smtp: Smtp,
    /// Where to send requests for Amazon SNS, if this machine cannot reach Amazon directly.
    pub sns_url: Option<Url>,
    pub store: Stores,
    pub deliver: pd_channels::Settings,
    pub retention: Retention,
    pub limits: Limits,
    pub watch: Watch,
    /// The outage buffer.
    pub buffer: buffer::Settings,
    /// The URL at which other servers reach this one during a database outage.
    pub peer_url: Option<Url>,
    /// Settings for daily backups, or `None` if no backups are scheduled.
    pub backup: Option<Backup>,
    /// Whether users who are on call together can see each other's contact details.
    pub on_call_contacts: bool,
    /// The identity provider.
    pub oidc: Option<pd_app::oidc::Settings>,
}

/// Settings for inbound email.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Smtp {
    /// The SMTP listen address. If `None`, email arrives only through `pd ingest mail`.
    pub listen: Option<SocketAddr>,
    /// The certificate for STARTTLS.
    pub tls: Option<Tls>,
    pub email_bytes: u64,
    pub connections: u64,
    /// Maximum number of emails per minute for each integration.
    pub emails_per_minute: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acme {
    /// The URL of the certificate authority's ACME directory.
    pub directory: Url,
    /// The domain of `public_url`.
    pub domain: String,
}

/// A certificate and its key, as PEM files that are reloaded on SIGHUP.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tls {
    /// The certificate chain, leaf first.
    pub cert: PathBuf,
    pub key: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retention {
    /// How long closed incidents stay in the state before they move to the archive.
    pub incidents: Duration,
    /// How long incidents stay in the archive.
    pub archive: Duration,
    /// How long journal entries are kept once every reader has processed them.
    pub journal: Duration,
}

/// Daily backups.
#[derive(Clone, Debug)]
pub struct Backup {
    pub dir: PathBuf,
    pub at: jiff::civil::Time,
    pub time_zone: Zone,
    /// Number of most recent backups to keep.
    pub keep: usize,
}

/// Load limits. When a limit is exceeded, clients are asked to retry later.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    pub connections: u64,
    /// How long the server waits for an idle client, whether between requests or while reading a request's headers
    /// or body.
    pub client_timeout: Duration,
    /// Maximum number of concurrent REST requests.
    pub requests: u64,
    /// The rate limit for each token, or `None` for no limit.
    pub requests_per_minute: Option<u32>,
    /// Maximum number of connections to `GET /stream`.
    pub streams: u64,
    /// Maximum total size of the events and commands that are queued for the next append.
    pub waiting_bytes: u64,
    /// Minimum free disk space. Below it, no new input is accepted.
    pub free_disk_bytes: u64,
}

/// Self-monitoring thresholds and emergency contacts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Watch {
    /// The age at which work counts as overdue.
    pub late: Duration,
    /// Number of failures within five minutes at which a provider is reported as failing. The failures must also
    /// outnumber the provider's successes.
    pub provider_failures: u64,
    /// Maximum clock skew.
    pub clock: Duration,
    /// A web server to use as the clock reference. Defaults to the heartbeat URL.
    pub clock_url: Option<Url>,
    /// A problem is reported when the number of further node failures that a store can tolerate drops to this value
    /// or below.
    pub margin: u32,
    /// How long after a problem clears its self-monitoring incident is resolved.
    pub resolve_after: Duration,
    /// A URL that is pinged regularly while the server is healthy.
    pub heartbeat: Option<Url>,
    pub heartbeat_every: Duration,
    /// How long writes to the store may keep failing before the server notifies the emergency contacts directly.
    pub blind_after: Duration,
    pub contact_email: Option<String>,
    pub contact_webhook: Option<Url>,
}

impl Default for Config {
    fn default() -> Self {
        Self::parse("", "").expect("an empty configuration is valid")
    }
}

impl Config {
    /// Reads and validates a configuration file.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid. The error lists every problem found.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = encoding::read_file(path)
            .map_err(|reason| Error::Unreadable { path: path.to_path_buf(), reason })?;
        Self::parse(&path.display().to_string(), &text)
    }

    /// Parses and validates a configuration. `file` is the name to use in error messages.
    ///
    /// # Errors
    /// Returns an error that lists every problem in the configuration.
    pub fn parse(file: &str, text: &str) -> Result<Self, Error> {
        Reader::new(file, text).read(top)
    }

    /// Returns every address that the server listens on.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        std::iter::once(self.listen).chain(self.tls_listen).chain(self.smtp.listen)
    }

    /// Whether `listen` serves HTTPS.
    pub fn is_https(&self) -> bool {
        self.tls.is_some() && self.tls_listen.is_none()
    }
}

fn top(top: &mut Section<'_, '_>) -> Config {
    let listen = top.text("listen", listen);
    let public_url = top.text("public_url", base_url);
    let html_origin = top.text("html_origin", base_url);
    let node = top.text("node", node);
    let data = top.text("data", absolute_path);
    let trusted_proxies = top.texts("trusted_proxies", str::parse).unwrap_or_default();
    let (tls, acme, tls_listen) = tls(&mut top.section("tls"), public_url.as_ref());
    let smtp = smtp(&mut top.section("smtp"), tls.as_ref());
    let mut cloudwatch = top.section("cloudwatch");
    let sns_url = cloudwatch.text("sns_url", http_url);
    cloudwatch.finish();
    let store = stores(&mut top.section("store"));
    let deliver = pd_channels::Settings::read(&mut top.section("deliver"), public_url.as_ref());
    let retention = retention(&mut top.section("retention"));
    let limits = limits(&mut top.section("limits"));
    let watch = watch(&mut top.section("watch"), deliver.email.is_some());
    let (buffer, peer_url) = outage_buffer(&mut top.section("buffer"), &store);
    let backup = backup(&mut top.section("backup"));
    let listen = listen.unwrap_or(SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), DEFAULT_PORT));
    let mut privacy = top.section("privacy");
    let on_call_contacts = privacy.boolean("on_call_contacts").unwrap_or(false);
    privacy.finish();
    let oidc = pd_app::oidc::Settings::read(&mut top.section("oidc"), public_url.as_ref());
    Config {
        listen,
        public_url,
        html_origin,
        node,
        data,
        trusted_proxies,
        tls,
        acme,
        tls_listen,
        smtp,
        sns_url,
        store,
        deliver,
        retention,
        limits,
        watch,
        buffer,
        peer_url,
        backup,
        on_call_contacts,
        oidc,
    }
}

fn tls(
    section: &mut Section<'_, '_>,
    public_url: Option<&Url>,
) -> (Option<Tls>, Option<Acme>, Option<SocketAddr>) {
    let files =
        section.text("cert", path).zip(section.text("key", path)).map(|(cert, key)| Tls { cert, key });
    let directory = if section.has_boolean("acme") {
        section.boolean("acme").filter(|is_on| *is_on).and_then(|_| authority("letsencrypt").ok())
    } else {
        section.text("acme", authority)
    };
    let address = section.text("listen", listen);
    section.finish();
    let Some(directory) = directory else {
        if section.is_present() && !section.has("acme") && !(section.has("cert") && section.has("key")) {
            let hint = "set `cert` and `key` to the paths of PEM files, or set `acme`";
            section.report_key("cert", "[tls] is incomplete", hint);
        }
        if section.has("acme") {
            section.require_both("cert", "key");
        }
        let address = address.filter(|_| files.is_some());
        return (files, None, address);
    };
    if section.has("cert") || section.has("key") {
        section.report_key(
            "acme",
            "[tls] sets both `acme` and certificate files",
            "remove either `acme`, or `cert` and `key`",
        );
    }
    let public_url = public_url.filter(|url| url.scheme() == "https");
    let Some((domain, port)) = public_url.and_then(|url| url.domain().zip(url.port_or_known_default()))
    else {
        let hint = "set `public_url` to an https URL with a hostname, such as \"https://pd.example.com\"";
        section.report_key("acme", "`acme` requires a hostname for the certificate", hint);
        return (None, None, None);
    };
    let address = address.unwrap_or(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port));
    (None, Some(Acme { directory, domain: domain.to_owned() }), Some(address))
}

fn authority(text: &str) -> Result<Url, String> {
    const EXPECTED: &str =
        "expected \"letsencrypt\", \"letsencrypt-staging\", or the https URL of an ACME directory";
    let address = match text.to_lowercase().replace(['\'', ' '], "").as_str() {
        "letsencrypt" => LetsEncrypt::Production.url(),
        "letsencrypt-staging" => LetsEncrypt::Staging.url(),
        _ => text,
    };
    Url::parse(address).ok().filter(|url| url.scheme() == "https").ok_or_else(|| EXPECTED.to_owned())
}

fn smtp(section: &mut Section<'_, '_>, http_tls: Option<&Tls>) -> Smtp {
    let own = section.text("cert", path).zip(section.text("key", path));
    let smtp = Smtp {
        listen: section.text("listen", listen),
        tls: own.map(|(cert, key)| Tls { cert, key }).or_else(|| http_tls.cloned()),
        email_bytes: section.text("size", at_least_a_megabyte).unwrap_or(64 << 20),
        connections: section.integer("connections", 1..=10_000).unwrap_or(100),
        emails_per_minute: section.integer("mails_per_minute", 1..=10_000_000).unwrap_or(600),
    };
    section.finish();
    section.require_both("cert", "key");
    smtp
}

fn retention(section: &mut Section<'_, '_>) -> Retention {
    let retention = Retention {
        incidents: section.text("incidents", retention_time).unwrap_or(DAY),
        archive: section.text("archive", retention_time).unwrap_or(400 * DAY),
        journal: section.text("journal", retention_time).unwrap_or(DAY),
    };
    section.finish();
    if retention.archive < retention.incidents {
        let hint = "archived incidents would expire immediately: make `archive` longer than `incidents`";
        section.report_key("archive", "`archive` is shorter than `incidents`", hint);
    }
    retention
}

fn limits(section: &mut Section<'_, '_>) -> Limits {
    let limits = Limits {
        connections: section.integer("connections", 1..=1_000_000).unwrap_or(DEFAULT_CONNECTIONS),
        client_timeout: section.text("client_timeout", client_timeout).unwrap_or(Duration::from_secs(20)),
        requests: section.integer("requests", 1..=100_000).unwrap_or(1_024),
        requests_per_minute: section
            .integer("requests_per_minute", 1..=1_000_000)
            .map(|requests| u32::try_from(requests).unwrap_or(u32::MAX)),
        streams: section.integer("streams", 1..=10_000).unwrap_or(200),
        waiting_bytes: section.text("waiting", at_least_a_megabyte).unwrap_or(64 << 20),
        free_disk_bytes: section.text("free_disk", size).unwrap_or(256 << 20),
    };
    section.finish();
    limits
}

fn watch(section: &mut Section<'_, '_>, has_email: bool) -> Watch {
    let watch = Watch {
        late: section.text("late", threshold).unwrap_or(Duration::from_secs(60)),
        provider_failures: section.integer("provider_failures", 1..=1_000_000).unwrap_or(5),
        clock: section.text("clock", threshold).unwrap_or(Duration::from_secs(2)),
        clock_url: section.text("clock_url", http_url),
        margin: section.integer("margin", 0..=100).and_then(|margin| u32::try_from(margin).ok()).unwrap_or(0),
        resolve_after: section.text("resolve_after", threshold).unwrap_or(Duration::from_secs(90)),
        heartbeat: section.text("heartbeat", http_url),
        heartbeat_every: section.text("heartbeat_every", threshold).unwrap_or(Duration::from_secs(60)),
        blind_after: section.text("blind_after", threshold).unwrap_or(Duration::from_secs(120)),
        contact_email: section.text("contact_email", mailbox).map(|mailbox| mailbox.to_string()),
        contact_webhook: section.text("contact_webhook", http_url),
    };
    section.finish();
    if section.has("contact_email") && !has_email {
        let hint = "add [deliver.email] with `relays` and `from`";
        section.report_key("contact_email", "`contact_email` requires an SMTP relay", hint);
    }
    watch
}

fn outage_buffer(section: &mut Section<'_, '_>, stores: &Stores) -> (buffer::Settings, Option<Url>) {
    let page_after = |text: &str| within(text, Duration::from_secs(1), Duration::from_secs(600), "1s to 10m");
    let settings = buffer::Settings {
        is_enabled: section.boolean("enabled").unwrap_or(false),
        bytes_max: section.text("size", at_least_a_megabyte).unwrap_or(256 << 20),
        page_after: section.text("page_after", page_after).unwrap_or(Duration::from_secs(10)),
    };
    let peer_url = section.text("peer_url", base_url);
    section.finish();
    if settings.is_enabled && !stores.are_shared() {
        let hint =
            "SQLite is already on this server's disk: remove [buffer], or configure a database in [store]";
        section.report_key("enabled", "the outage buffer requires PostgreSQL or Cassandra", hint);
    }
    if section.is_present() && !section.has("enabled") {
        section.report_key("enabled", "[buffer] is missing `enabled`", "add `enabled = true`");
    }
    (settings, peer_url)
}

fn backup(section: &mut Section<'_, '_>) -> Option<Backup> {
    let dir = section.text("dir", absolute_path);
    let at = section.text("at", time_of_day).unwrap_or(jiff::civil::Time::constant(3, 30, 0, 0));
    let time_zone = section.text("time_zone", |name| {
        Zone::named(name).ok_or_else(|| "expected a time zone, such as \"Europe/Berlin\"".to_owned())
    });
    let keep = section.integer("keep", 1..=10_000).and_then(|keep| usize::try_from(keep).ok()).unwrap_or(7);
    section.finish();
    if section.is_present() && !section.has("dir") {
        section.report_key("dir", "[backup] is missing `dir`", "set `dir` to the backup directory");
    }
    let time_zone = time_zone.unwrap_or_else(|| Zone::from(jiff::tz::TimeZone::system()));
    Some(Backup { dir: dir?, at, time_zone, keep })
}

fn time_of_day(text: &str) -> Result<jiff::civil::Time, String> {
    let seconds =
        parse_time_of_day(text).ok_or_else(|| "expected a time of day, such as \"03:30\"".to_owned())?;
    Ok(jiff::civil::Time::midnight().wrapping_add(Duration::from_secs(seconds.into())))
}

fn listen(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| {
        "expected an address with a port, such as \"127.0.0.1:7433\" or \"[::]:7433\"".to_owned()
    })
}

fn base_url(text: &str) -> Result<Url, String> {
    const EXPECTED: &str = "expected a base URL, such as \"https://pd.example.com\"";
    let url = url(text, EXPECTED)?;
    let plain = url.query().is_none() && url.fragment().is_none() && url.username().is_empty();
    if plain { Ok(url) } else { Err(EXPECTED.to_owned()) }
}

fn node(text: &str) -> Result<String, String> {
    let valid = (1..=63).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    let expected = "expected 1 to 63 letters, digits, dots, hyphens or underscores, such as \"pd-1\"";
    if valid { Ok(text.to_owned()) } else { Err(expected.to_owned()) }
}

/// Parses an absolute path. Relative paths are rejected, because commands can be run from any directory.
fn absolute_path(text: &str) -> Result<PathBuf, String> {
    let expected = || "expected a path that starts with `/`".to_owned();
    path(text).ok().filter(|path| path.is_absolute()).ok_or_else(expected)
}

fn client_timeout(text: &str) -> Result<Duration, String> {
    within(text, Duration::from_secs(1), Duration::from_secs(600), "1s to 10m")
}

fn retention_time(text: &str) -> Result<Duration, String> {
    within(text, Duration::from_secs(1), 36_500 * DAY, "1s to 36500d")
}

fn threshold(text: &str) -> Result<Duration, String> {
    within(text, Duration::from_secs(1), DAY, "1s to 1d")
}

fn at_least_a_megabyte(text: &str) -> Result<u64, String> {
    let bytes = size(text)?;
    if bytes >= 1 << 20 {
        Ok(bytes)
    } else {
        Err("expected at least 1MiB, the maximum size of one entry".to_owned())
    }
}
