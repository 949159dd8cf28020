//! The settings that `pd setup` asks for and writes when run on the server host: the public URL, the
//! notification providers and the outage buffer.

use std::fs::{self, Permissions};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use pd_base::config::Relay;
use pd_base::{address, disk, encoding};
use pd_commands::error::CliError;
use pd_commands::output::escape;
use pd_commands::session::Session;
use pd_server::config::Config;
use pd_wire::configuration::User;
use toml_edit::{Array, DocumentMut, Item, Table, Value};
use url::Url;

use super::ask::{ask, ask_secret, has_more_answers};

const NONE: &str = "none";

/// Pending edits to the configuration file. Comments and unrelated keys are preserved.
pub(super) struct ServerSettings {
    pub(super) file: PathBuf,
    before: String,
    document: DocumentMut,
    /// A human-readable line for each change.
    changes: Vec<String>,
    secrets: Vec<(PathBuf, String)>,
}

impl ServerSettings {
    /// Asks for the settings that are missing from the file.
    pub(super) fn ask(session: &mut Session, file: PathBuf, person: &User) -> anyhow::Result<Self> {
        let config = Config::load(&file)?;
        let before = encoding::read_file(&file)?;
        let mut settings =
            Self { document: before.parse()?, file, before, changes: Vec::new(), secrets: Vec::new() };
        if !has_more_answers() {
            return Ok(settings);
        }
        let address_of = |kind: &str| {
            person
                .contact_methods
                .iter()
                .flatten()
                .find(|method| method.kind == kind)
                .map(|method| &method.address)
        };
        if config.public_url.is_none() {
            settings.ask_address(session, &config)?;
        }
        let topic = address_of("ntfy").and_then(|topic| Url::parse(topic).ok());
        if let Some(topic) = &topic {
            settings.allow_ntfy(topic);
        }
        if address_of("sms").is_some() && config.deliver.twilio.is_none() {
            settings.ask_twilio(session)?;
        }
        if config.deliver.email.is_none() {
            settings.ask_relay(session, &person.email)?;
        }
        if let Some(topic) = topic.filter(|_| config.watch.clock_url.is_none()) {
            settings.set(&["watch"], "clock_url", topic.origin().ascii_serialization());
        }
        settings.config()?;
        Ok(settings)
    }

    /// Enables the outage buffer on PostgreSQL or Cassandra, unless the file already configures it.
    pub(super) fn enable_buffer(&mut self) -> anyhow::Result<()> {
        if self.config()?.store.are_shared() && !self.document.contains_key("buffer") {
            self.set(&["buffer"], "enabled", true);
            self.changes.push(
                "(keeps paging during a database outage; set it on your other servers as well)".to_owned(),
            );
        }
        Ok(())
    }

    pub(super) fn config(&self) -> Result<Config, pd_base::config::Error> {
        Config::parse(&self.file.display().to_string(), &self.document.to_string())
    }

    /// Describes the pending changes, or returns `None` if there are none.
    pub(super) fn describe(&self) -> Option<String> {
        let lines: String = self.changes.iter().map(|line| format!("\n  {}", escape(line))).collect();
        (!lines.is_empty()).then(|| format!("Changes to {}:{lines}", self.file.display()))
    }

    pub(super) fn write(&self) -> anyhow::Result<()> {
        for (path, secret) in &self.secrets {
            self.replace(path, secret, 0o640)?;
        }
        self.replace(&self.file, &self.document.to_string(), 0o777)
    }

    pub(super) fn roll_back(&self) -> anyhow::Result<()> {
        self.replace(&self.file, &self.before, 0o777)
    }

    /// Replaces the file at `path`. The new file gets the same owner and permissions as the configuration file, so
    /// that the server can read it. Permission bits outside `mask` are cleared.
    fn replace(&self, path: &Path, text: &str, mask: u32) -> anyhow::Result<()> {
        let write = || {
            let metadata = fs::metadata(&self.file)?;
            disk::replace(path, text.as_bytes())?;
            chown(path, Some(metadata.uid()), Some(metadata.gid()))?;
            fs::set_permissions(path, Permissions::from_mode(metadata.mode() & mask))
        };
        write().with_context(|| format!("cannot write {}", path.display()))
    }

    fn ask_address(&mut self, session: &mut Session, config: &Config) -> anyhow::Result<()> {
        let question = "What public URL will phones and alert sources use to reach this server? (e.g. \
             https://pd.example.com)";
        let Some(url) = ask(session, question, NONE, |input| unless_none(input, public_url))? else {
            return Ok(());
        };
        self.set(&[], "public_url", url.as_str().trim_end_matches('/'));
        if config.tls.is_some() {
            return Ok(());
        }
        let is_https = url.scheme() == "https";
        let can_serve = url.path() == "/" && (!is_https || url.domain().is_some());
        let question = if is_https {
            "What handles HTTPS: `pd` (uses Let's Encrypt and accepts its terms of service) or a \
                 reverse `proxy`?"
        } else {
            "What serves this URL: `pd` (unencrypted) or a reverse `proxy`?"
        };
        let is_served_by_pd = can_serve
            && ask(session, question, "pd", |input| match &*input.to_lowercase() {
                "pd" => Ok(true),
                "proxy" | "a proxy" | "nginx" | "caddy" | "haproxy" => Ok(false),
                _ => Err(CliError::usage(format!("invalid choice `{}`", escape(input)), "enter pd or proxy")
                    .into()),
            })?;
        match (is_served_by_pd, is_https) {
            (true, true) => self.set(&["tls"], "acme", "letsencrypt"),
            (true, false) => {
                let port = url.port_or_known_default().unwrap_or(config.listen.port());
                self.set(&[], "listen", SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).to_string());
            }
            (false, _) if config.trusted_proxies.is_empty() => {
                self.set(&[], "trusted_proxies", Array::from_iter(["127.0.0.1", "::1"]))
            }
            (false, _) => {}
        }
        Ok(())
    }

    /// Adds the ntfy server's private IP addresses to the allowlist, because `pd` blocks private addresses by
    /// default.
    fn allow_ntfy(&mut self, topic: &Url) {
        let addresses =
            topic.socket_addrs(|| None).unwrap_or_default().into_iter().map(|address| address.ip());
        let private: Vec<IpAddr> = addresses.filter(|address| !pd_server::is_public(*address)).collect();
        let has_list =
            self.document.get("deliver").and_then(|deliver| deliver.get("ntfy")?.get("allow")).is_some();
        if !private.is_empty() && !has_list {
            self.set(
                &["deliver", "ntfy"],
                "allow",
                private.iter().map(ToString::to_string).collect::<Array>(),
            );
        }
    }

    fn ask_twilio(&mut self, session: &mut Session) -> anyhow::Result<()> {
        let question = "SMS and voice calls require a provider. What is your Twilio account SID?";
        let account = ask(session, question, NONE, |input| {
            unless_none(input, |sid| {
                if sid.len() == 34 && sid.starts_with("AC") {
                    Ok(sid.to_owned())
                } else {
                    Err(CliError::usage(
                        "invalid account SID",
                        "an account SID starts with AC and is 34 characters long",
                    )
                    .into())
                }
            })
        })?;
        let Some(account) = account else { return Ok(()) };
        let token = ask_secret(session, "Twilio auth token:")?;
        let from = ask(session, "Twilio phone number:", "", parse_international_number)?;
        let table = ["deliver", "twilio"];
        self.set(&table, "account", account);
        self.set_secret(&table, "token_file", "twilio-token", token)?;
        self.set(&table, "from", from);
        Ok(())
    }

    fn ask_relay(&mut self, session: &mut Session, person: &str) -> anyhow::Result<()> {
        let question = "Which SMTP server should send email? (e.g. smtp+starttls://smtp.example.com)";
        let read = |text: &str| {
            text.parse::<Relay>().map_err(|hint| CliError::usage("invalid SMTP relay", hint).into())
        };
        let Some(relay) = ask(session, question, NONE, |input| unless_none(input, read))? else {
            return Ok(());
        };
        let default_from = format!("pd@{}", person.rsplit('@').next().unwrap_or_default());
        let from = ask(session, "Sender address:", &default_from, |input| Ok(address::email(input)?))?;
        let table = ["deliver", "email"];
        self.set(&table, "relays", Array::from_iter([relay.to_string()]));
        self.set(&table, "from", from);
        let login =
            ask(session, "SMTP username:", NONE, |input| unless_none(input, |name| Ok(name.to_owned())))?;
        if let Some(name) = login {
            let password = ask_secret(session, "SMTP password:")?;
            self.set(&table, "username", name);
            self.set_secret(&table, "password_file", "smtp-password", password)?;
        }
        Ok(())
    }

    fn set_secret(&mut self, tables: &[&str], key: &str, name: &str, secret: String) -> anyhow::Result<()> {
        let path = std::path::absolute(self.file.with_file_name(name))?;
        self.set(tables, key, path.display().to_string());
        self.secrets.push((path, secret));
        Ok(())
    }

    fn set(&mut self, tables: &[&str], key: &str, value: impl Into<Value>) {
        let mut item = self.document.as_item_mut();
        for name in tables {
            item = &mut item[name];
            if item.is_none() {
                let mut table = Table::new();
                table.set_implicit(true);
                *item = Item::Table(table);
            }
        }
        let value = value.into();
        let prefix = if tables.is_empty() { String::new() } else { format!("[{}] ", tables.join(".")) };
        self.changes.push(format!("{prefix}{key} = {value}"));
        item[key] = Item::Value(value);
    }
}

fn unless_none<T>(input: &str, read: impl Fn(&str) -> anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    if [NONE, "no", "-"].contains(&&*input.to_lowercase()) { Ok(None) } else { read(input).map(Some) }
}

/// Parses a public URL, defaulting to HTTPS if it has no scheme.
fn public_url(input: &str) -> anyhow::Result<Url> {
    let scheme = if input.contains("://") { "" } else { "https://" };
    Ok(Url::parse(&address::url(&format!("{scheme}{input}"))?)?)
}

fn parse_international_number(input: &str) -> anyhow::Result<String> {
    let address::PhoneNumber { country_code, number } = address::phone(input, None)?;
    let code = country_code.ok_or_else(|| {
        CliError::usage("the phone number has no country code", "start with + and the country code")
    })?;
    Ok(format!("+{code}{number}"))
}
