//! `[deliver.email]`: the relays, and how `pd` introduces itself to them.

use std::path::PathBuf;
use std::time::Duration;

use lettre::message::Mailbox;
use pd_base::config::{self, Section, helo, mailbox, non_empty, path, timeout};
use pd_base::encoding;

use super::{EmailConfig, Login, Password, Relay, ReplyAddress};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// Tried in this order; never empty.
    pub relays: Vec<config::Relay>,
    /// The sender of all mails.
    pub from: Mailbox,
    /// `None`: pages cannot be answered by mail.
    pub reply_to: Option<ReplyAddress>,
    /// The user name, and the file with the password.
    pub login: Option<(String, PathBuf)>,
    /// This machine's name in SMTP; `None`: it is detected.
    pub helo: Option<String>,
    /// Timeout of one attempt, all relays together.
    pub timeout: Duration,
}

impl Settings {
    /// `None`: there are no relays, or they cannot be used.
    pub(crate) fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        let relays = section.texts("relays", str::parse);
        let from = section.text("from", mailbox);
        let reply_to = section.text("reply_to", str::parse);
        let username = section.text("username", non_empty);
        let password = section.text("password_file", path);
        let helo = section.text("helo", helo);
        let timeout = section.text("timeout", timeout).unwrap_or(Duration::from_secs(30));
        section.finish();
        if section.is_present() && !(section.has("relays") && section.has("from")) {
            let hint = "expected `relays = [\"smtp://HOST:PORT\"]` and `from = \"pd@example.com\"`";
            section.report_key("relays", "[deliver.email] is incomplete", hint);
        }
        if relays.as_ref().is_some_and(Vec::is_empty) {
            let hint = "expected at least one relay, such as \"smtp://HOST:PORT\"";
            section.report_key("relays", "`relays` is empty", hint);
        }
        section.require_both("username", "password_file");
        Some(Self { relays: relays?, from: from?, reply_to, login: username.zip(password), helo, timeout })
    }

    /// With the password. Fails if its file cannot be read.
    pub(super) fn with_password(&self) -> Result<EmailConfig, String> {
        let login = self.login.as_ref().map(|(user, path)| {
            let text = encoding::read_file(path)
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            Ok::<_, String>(Login { user: user.clone(), password: Password::from_file_text(&text) })
        });
        let login = login.transpose()?;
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
