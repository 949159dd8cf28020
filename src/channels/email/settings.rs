//! The `[deliver.email]` section: the relays, and how `pd` identifies itself to them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lettre::message::Mailbox;
use pd_base::clock::SharedClock;
use pd_base::config::{self, Section, helo, mailbox, non_empty, path, timeout};
use pd_base::encoding;

use super::oauth::{OAuthSettings, TokenSource};
use super::{EmailConfig, Login, Password, Relay, ReplyAddress};
use crate::Proxy;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The relays, in the order in which they are tried. Never empty.
    pub relays: Vec<config::Relay>,
    /// The `From` address of all emails.
    pub from: Mailbox,
    /// The address for replies, or `None` if users cannot reply to pages by email.
    pub reply_to: Option<ReplyAddress>,
    /// The username and credentials for logging in to the relays.
    pub login: Option<(String, Credentials)>,
    /// The host name to send with `EHLO`. Detected automatically if `None`.
    pub helo: Option<String>,
    /// Timeout for one attempt, across all relays.
    pub timeout: Duration,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Credentials {
    PasswordFile(PathBuf),
    OAuth(Box<OAuthSettings>),
}

impl Settings {
    /// Parses the section. Returns `None` if no relays are configured or the settings are unusable.
    pub(crate) fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        let relays = section.texts("relays", str::parse);
        let from = section.text("from", mailbox);
        let reply_to = section.text("reply_to", str::parse);
        let username = section.text("username", non_empty);
        let password = section.text("password_file", path);
        let helo = section.text("helo", helo);
        let timeout = section.text("timeout", timeout).unwrap_or(Duration::from_secs(30));
        let oauth = OAuthSettings::read(&mut section.section("oauth"));
        section.finish();
        if section.is_present() && !(section.has("relays") && section.has("from")) {
            let hint = "expected `relays = [\"smtp://HOST:PORT\"]` and `from = \"pd@example.com\"`";
            section.report_key("relays", "[deliver.email] is incomplete", hint);
        }
        if relays.as_ref().is_some_and(Vec::is_empty) {
            let hint = "expected at least one relay, such as \"smtp://HOST:PORT\"";
            section.report_key("relays", "`relays` is empty", hint);
        }
        if !section.has("oauth") {
            section.require_both("username", "password_file");
        } else if section.has("password_file") {
            let message = "`password_file` and [deliver.email.oauth] cannot be used together";
            section.report_key("password_file", message, "remove `password_file` to use OAuth");
        }
        let from = from?;
        let login = match oauth {
            Some(oauth) => {
                let user = username.unwrap_or_else(|| from.email.to_string());
                Some((user, Credentials::OAuth(Box::new(oauth))))
            }
            None => username.zip(password.map(Credentials::PasswordFile)),
        };
        Some(Self { relays: relays?, from, reply_to, login, helo, timeout })
    }

    /// Builds the channel's configuration, loading its secrets. Fails if a secret file is unusable.
    pub(super) fn with_secrets(&self, proxy: &Proxy, clock: &SharedClock) -> Result<EmailConfig, String> {
        let login = match self.login.clone() {
            None => None,
            Some((user, Credentials::PasswordFile(path))) => {
                let text = encoding::read_file(&path)
                    .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
                Some(Login::Password { user, password: Password::from_file_text(&text) })
            }
            Some((user, Credentials::OAuth(settings))) => {
                // Keep the token request timeout short. If the request hangs, there must still be time to send the
                // email with the previous token.
                let timeout = self.timeout / 6;
                let tokens = TokenSource::new(*settings, user.clone(), timeout, proxy, Arc::clone(clock))?;
                Some(Login::OAuth { user, tokens: Arc::new(tokens) })
            }
        };
        let relay = |url: &config::Relay| Relay { url: url.clone(), login: login.clone() };
        Ok(EmailConfig {
            relays: self.relays.iter().map(relay).collect(),
            from: self.from.clone(),
            reply_to: self.reply_to.clone(),
            helo: self.helo.clone(),
            timeout: self.timeout,
            ca_pem: None,
        })
    }
}
