//! The ntfy channel, which sends push notifications by publishing JSON to a topic on an ntfy server.
//!
//! An ntfy server publishes a message before storing it, so the message may have arrived even if the server returns
//! an error or does not respond. The message is not resent in those cases, because only newer apps deduplicate by
//! `sequence_id`.

pub(crate) mod publication;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::address::{self, AddressError};
use pd_base::clock::SharedClock;
use pd_base::config::{Section, path, url};
use pd_base::encoding;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use reqwest::{RequestBuilder, StatusCode};
use url::Url;

use self::publication::Publication;
use super::driver::{Addresses, Configured, Connection, Driver, Setup};
use super::preview::Preview;
use super::receivers::{self, Receivers, permanent};
use crate::Proxy;

const TOPIC_CHARS_MAX: usize = 64;

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Ntfy,
    addresses: Addresses::Text(check_address),
    preview: |message| Preview::titled(message, |_| Publication::new(String::new(), message).message),
    setup: Setup::Section(|section, _| {
        Some(Configured::new(Settings::read(section), |settings, deps| {
            let connection =
                Connection::direct(Ntfy::new(settings, &deps.settings.proxy, Arc::clone(deps.clock)))?;
            let policy = Some(settings.receivers.policy(Channel::Ntfy));
            Ok(Connection { needs_url: settings.server.is_none(), policy, ..connection })
        }))
    }),
};

/// The `[deliver.ntfy]` configuration section.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The default server, for topics that are specified by name only.
    pub server: Option<Url>,
    /// Path to a file containing an access token or `USER:PASSWORD` for the default server.
    pub token_file: Option<PathBuf>,
    pub receivers: receivers::Settings,
}

impl Settings {
    pub(super) fn read(section: &mut Section<'_, '_>) -> Self {
        const SERVER: &str = "expected the server URL, such as \"https://ntfy.example.com\"";
        let server = section.text("server", |text| {
            url(text, SERVER).and_then(|url| if is_origin(&url) { Ok(url) } else { Err(SERVER.to_owned()) })
        });
        let token_file = section.text("token_file", path);
        if section.has("token_file") && !section.has("server") {
            section.report_key(
                "token_file",
                "`token_file` requires `server`",
                "set `server` to the ntfy server that issued the token",
            );
        }
        Self { server, token_file, receivers: receivers::Settings::read(section) }
    }
}

/// Validates a topic name or URL. A URL may include a username and password.
fn check_address(text: &str) -> Result<String, AddressError> {
    if is_topic(text.trim()) {
        return Ok(text.trim().to_owned());
    }
    let plain = address::url(text)?;
    match Url::parse(&plain).ok().as_ref().and_then(split) {
        Some(_) => Ok(plain),
        None => Err(AddressError::new(
            text,
            "an ntfy topic URL",
            "expected a server URL followed by a topic name of 1 to 64 letters, digits, `-` or `_`",
            "use a URL such as https://ntfy.sh/oncall-x7, and pass a token or USER:PASSWORD as `secret`",
        )),
    }
}

pub(crate) fn is_topic(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    (1..=TOPIC_CHARS_MAX).contains(&text.len()) && text.chars().all(allowed)
}

fn is_origin(url: &Url) -> bool {
    let plain = url.query().is_none() && url.fragment().is_none();
    plain && url.path() == "/" && url.username().is_empty() && url.password().is_none()
}

/// Splits a topic URL into the server URL, which keeps any credentials, and the topic name.
fn split(topic: &Url) -> Option<(Url, String)> {
    let name = topic.path().trim_matches('/').to_owned();
    let mut server = topic.clone();
    server.set_path("/");
    (is_topic(&name) && is_origin(&without_login(server.clone()))).then_some((server, name))
}

fn without_login(mut url: Url) -> Url {
    // These setters fail only for URLs that cannot contain credentials.
    let _ = (url.set_password(None), url.set_username(""));
    url
}

/// Adds basic authentication for `USER:PASSWORD`, or bearer authentication for a token. The colon distinguishes the
/// two, because neither tokens nor usernames contain one.
fn authorize(request: RequestBuilder, secret: &str) -> RequestBuilder {
    match secret.split_once(':') {
        Some((user, password)) => request.basic_auth(user, Some(password)),
        None => request.bearer_auth(secret),
    }
}

fn explain(status: StatusCode) -> Option<&'static str> {
    match status {
        StatusCode::UNAUTHORIZED => Some("invalid token, username or password"),
        StatusCode::FORBIDDEN => Some("the topic requires a token or USER:PASSWORD with write access"),
        StatusCode::BAD_REQUEST => Some("some topic names, such as `app`, are reserved by the server"),
        _ => None,
    }
}

pub struct Ntfy {
    receivers: Receivers,
    server: Option<Url>,
    /// The credential for the default server. Never logged.
    token: Option<String>,
}

impl Ntfy {
    /// Creates the transport. Fails if the token or the system's certificates cannot be read.
    pub fn new(settings: &Settings, proxy: &Proxy, clock: SharedClock) -> Result<Self, String> {
        let read = |path: &PathBuf| {
            let text = encoding::read_file(path).map(|text| text.trim().to_owned());
            text.map_err(|error| format!("cannot read {}: {error}", path.display()))
        };
        let receivers = Receivers::new(Channel::Ntfy, settings.receivers.clone(), proxy, clock);
        Ok(Self {
            receivers: receivers.map_err(|error| error.to_string())?,
            server: settings.server.clone(),
            token: settings.token_file.as_ref().map(read).transpose()?,
        })
    }

    fn target(&self, address: &str) -> Option<(Url, String)> {
        if is_topic(address) {
            return Some((self.server.clone()?, address.to_owned()));
        }
        split(&Url::parse(address).ok()?)
    }
}

impl Transport for Ntfy {
    fn timeout(&self) -> Duration {
        self.receivers.timeout()
    }

    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some((server, topic)) = self.target(&message.to.address) else {
                return permanent(
                    "the topic has no server: set `server` in [deliver.ntfy], or use the full topic URL",
                );
            };
            // Send the configured token only to the default server.
            let token = self.token.as_ref().filter(|_| self.server.as_ref() == Some(&server));
            let token = message.to.secret.as_ref().or(token);
            let body = serde_json::to_vec(&Publication::new(topic, message)).expect("texts and numbers");
            // Strip the URL's credentials, which the client would otherwise send as a second header.
            let server = if token.is_some() { without_login(server) } else { server };
            let add_auth = |request| match token {
                Some(token) => authorize(request, token),
                None => request,
            };
            self.receivers.post_explained(server.as_str(), body, add_auth, |status, _| explain(status)).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_must_be_topic_name_or_topic_url() {
        for (text, expected) in [
            ("oncall-x7", Some("oncall-x7")),
            (" oncall_x7 ", Some("oncall_x7")),
            ("https://ntfy.sh/oncall-x7", Some("https://ntfy.sh/oncall-x7")),
            ("ntfy.sh/oncall-x7", Some("https://ntfy.sh/oncall-x7")),
            ("http://10.0.0.7:8080/t", Some("http://10.0.0.7:8080/t")),
            ("", None),
            ("on call", None),
            ("https://ntfy.sh", None),
            ("https://ntfy.sh/a/b", None),
            ("https://ntfy.sh/a,b", None),
            ("https://ntfy.sh/a?auth=x", None),
            ("https://ann:secret@ntfy.sh/a", Some("https://ann:secret@ntfy.sh/a")),
        ] {
            assert_eq!(check_address(text).ok().as_deref(), expected, "{text}");
        }
        assert!(check_address(&"x".repeat(65)).is_err());
    }
}
