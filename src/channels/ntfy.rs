//! The ntfy channel: push notifications, published as JSON to a topic of an ntfy server.
//!
//! A server publishes a message before it stores it. So after an error of the server, or without an answer, the message may
//! have arrived. It is not sent again: newer apps recognise a repeat by its `sequence_id`, but not all do.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use pd_base::address::{self, AddressError};
use pd_base::clock::SharedClock;
use pd_base::config::{Section, path, url};
use pd_base::encoding;
use pd_domain::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};
use serde::Serialize;
use url::Url;

use super::buttons::{Button, buttons};
use super::content::Content;
use super::driver::{Addresses, Configured, Connection, Driver, Setup};
use super::preview::Preview;
use super::receivers::{self, Receivers, permanent};
use super::summary::suggested_command;

/// Servers turn a text of more than 4,096 bytes into an attachment.
const TEXT_BYTES_MAX: usize = 4_000;
/// Servers read twice as much as the text may have.
const BODY_BYTES_MAX: usize = 8_000;
const ACTIONS_MAX: usize = 3;
const TOPIC_CHARS_MAX: usize = 64;

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Ntfy,
    addresses: Addresses::Text(check_address),
    preview: |message| Preview::titled(message, |_| content(message).plain(TEXT_BYTES_MAX)),
    setup: Setup::Section(|section, _| {
        Some(Configured::new(Settings::read(section), |settings, deps| {
            Connection::direct(Ntfy::new(settings, Arc::clone(deps.clock)))
        }))
    }),
};

/// `[deliver.ntfy]`
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The server of topics that are given by their name alone.
    pub server: Option<Url>,
    /// The file with the access token of that server.
    pub token_file: Option<PathBuf>,
    pub receivers: receivers::Settings,
}

impl Settings {
    pub(super) fn read(section: &mut Section<'_, '_>) -> Self {
        const SERVER: &str = "expected the server's address, such as \"https://ntfy.example.com\"";
        let server = section.text("server", |text| {
            url(text, SERVER).and_then(|url| if is_origin(&url) { Ok(url) } else { Err(SERVER.to_owned()) })
        });
        let token_file = section.text("token_file", path);
        if section.has("token_file") && !section.has("server") {
            section.report_key("token_file", "`token_file` needs `server`", "expected the token's server");
        }
        Self { server, token_file, receivers: receivers::Settings::read(section) }
    }
}

/// The name or the URL of a topic.
fn check_address(text: &str) -> Result<String, AddressError> {
    if is_topic(text.trim()) {
        return Ok(text.trim().to_owned());
    }
    let plain = address::url(text)?;
    match Url::parse(&plain).ok().as_ref().and_then(split) {
        Some(_) => Ok(plain),
        None => Err(AddressError::new(
            text,
            "the URL of a topic",
            "it is not a server's address and a name of 1 to 64 letters, digits, `-` or `_`",
            "give one such as https://ntfy.sh/oncall-x7, and a token as `secret`",
        )),
    }
}

fn is_topic(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
    (1..=TOPIC_CHARS_MAX).contains(&text.len()) && text.chars().all(allowed)
}

fn is_origin(url: &Url) -> bool {
    let plain = url.query().is_none() && url.fragment().is_none();
    plain && url.path() == "/" && url.username().is_empty() && url.password().is_none()
}

/// The server and the name of a topic.
fn split(topic: &Url) -> Option<(Url, String)> {
    let name = topic.path().trim_matches('/').to_owned();
    let mut server = topic.clone();
    server.set_path("/");
    (is_topic(&name) && is_origin(&server)).then_some((server, name))
}

pub struct Ntfy {
    receivers: Receivers,
    server: Option<Url>,
    /// Of that server. Never logged.
    token: Option<String>,
}

impl Ntfy {
    /// Fails if the token cannot be read, or the system's certificates.
    pub fn new(settings: &Settings, clock: SharedClock) -> Result<Self, String> {
        let read = |path: &PathBuf| {
            let text = encoding::read_file(path).map(|text| text.trim().to_owned());
            text.map_err(|error| format!("cannot read {}: {error}", path.display()))
        };
        let receivers = Receivers::new(Channel::Ntfy, settings.receivers.clone(), clock);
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

#[async_trait]
impl Transport for Ntfy {
    fn timeout(&self) -> Duration {
        self.receivers.timeout()
    }

    async fn send(&self, message: &Message) -> Outcome {
        let Some((server, topic)) = self.target(&message.to.address) else {
            return permanent(
                "the topic has no server: set `server` in [deliver.ntfy], or give the topic's URL",
            );
        };
        // The configured token is for its own server only.
        let token = self.token.as_ref().filter(|_| self.server.as_ref() == Some(&server));
        let token = message.to.secret.as_ref().or(token);
        let body = serde_json::to_vec(&Publication::new(topic, message)).expect("texts and numbers");
        let complete = |request: reqwest::RequestBuilder| match token {
            Some(token) => request.bearer_auth(token),
            None => request,
        };
        self.receivers.post(server.as_str(), body, complete).await
    }
}

#[derive(Serialize)]
struct Publication<'a> {
    topic: String,
    /// The same on each attempt.
    sequence_id: String,
    title: String,
    message: String,
    /// From 1 to 5.
    priority: u8,
    /// Apps show it as an emoji.
    tags: [&'static str; 1],
    /// Opened by a tap on the notification.
    click: Option<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    actions: Vec<Action>,
}

/// A button of the notification.
#[derive(Serialize)]
struct Action {
    /// `http`: the app sends a POST; `view`: it opens the URL.
    action: &'static str,
    label: &'static str,
    url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers: Option<FormHeaders>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<String>,
    /// Whether the notification goes away once the request has succeeded.
    clear: bool,
}

#[derive(Serialize)]
struct FormHeaders {
    #[serde(rename = "Content-Type")]
    content_type: &'static str,
}

impl<'a> Publication<'a> {
    fn new(topic: String, message: &'a Message) -> Self {
        let first = message.about().first();
        let (priority, tag) = if message.is_loud() { (5, "rotating_light") } else { (3, "bell") };
        let content = content(message);
        // Topics may be shared by installations, whose messages have the same numbers.
        let installation = first.map_or_else(|| message.to.recipient.to_string(), |about| about.id.clone());
        let mut publication = Self {
            topic,
            sequence_id: format!("{installation}-{}", message.id_text()),
            title: content.headline.clone(),
            message: content.plain(TEXT_BYTES_MAX),
            priority,
            tags: [tag],
            click: first.map(|about| about.html_url.as_str()),
            actions: actions(message),
        };
        if publication.message.is_empty() {
            // The server would show another text instead.
            publication.message.clone_from(&publication.title);
        }
        let size = serde_json::to_vec(&publication).map_or(0, |json| json.len());
        if let Some(excess) = size.checked_sub(BODY_BYTES_MAX) {
            // Each byte of the text is at least one of the body.
            publication.message = content.plain(TEXT_BYTES_MAX.saturating_sub(excess + 3));
        }
        publication
    }
}

/// The buttons have the links, so the text ends with the command for a reader at a terminal.
fn content(message: &Message) -> Content {
    let mut content = Content::of(message);
    for (shown, about) in content.incidents.iter_mut().zip(message.about()) {
        if let Some(suggested) = suggested_command(about) {
            shown.url = suggested.command;
        }
    }
    content
}

/// What the reader can do: the likeliest choices, and the page with all of them.
fn actions(message: &Message) -> Vec<Action> {
    let has_choices = !message.about().is_empty() || message.is_test();
    let Some(url) = message.answer_url().filter(|_| has_choices) else { return Vec::new() };
    let choice = |button: &Button| Action {
        action: "http",
        label: button.label,
        url: url.clone(),
        headers: Some(FormHeaders { content_type: "application/x-www-form-urlencoded" }),
        // Pages take a program's first press for that of a scanner, unless it is sure.
        body: Some(format!("choice={}&sure=yes", button.choice)),
        clear: true,
    };
    let page =
        Action { action: "view", label: "More", url: url.clone(), headers: None, body: None, clear: false };
    buttons(message).iter().take(ACTIONS_MAX - 1).map(choice).chain([page]).collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use pd_pipeline::notify::transport::MessageKind;
    use serde_json::{Value, json};

    use super::*;
    use pd_pipeline::notify::fixture;

    #[test]
    fn topics_are_names_or_urls() {
        for (text, kept) in [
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
            ("https://ann:secret@ntfy.sh/a", None),
        ] {
            assert_eq!(check_address(text).ok().as_deref(), kept, "{text}");
        }
        assert!(check_address(&"x".repeat(65)).is_err());
    }

    fn sent(message: &Message) -> Value {
        serde_json::to_value(Publication::new("t".to_owned(), message)).unwrap()
    }

    #[test]
    fn a_notification_has_buttons() {
        let message = fixture::message();
        let page = sent(&message);
        insta::assert_json_snapshot!(page["actions"], @r#"
        [
          {
            "action": "http",
            "body": "choice=acknowledge&sure=yes",
            "clear": true,
            "headers": {
              "Content-Type": "application/x-www-form-urlencoded"
            },
            "label": "Acknowledge",
            "url": "https://pd.example.com/a/tokenofall"
          },
          {
            "action": "http",
            "body": "choice=escalate&sure=yes",
            "clear": true,
            "headers": {
              "Content-Type": "application/x-www-form-urlencoded"
            },
            "label": "Escalate",
            "url": "https://pd.example.com/a/tokenofall"
          },
          {
            "action": "view",
            "clear": false,
            "label": "More",
            "url": "https://pd.example.com/a/tokenofall"
          }
        ]
        "#);
        assert_eq!(page["click"], "https://pd.example.com/i/7?key=abc&x=1");
        assert_eq!((&page["title"], &page["priority"]), (&json!("[#7] disk full on db1"), &json!(5)));
        assert_eq!(page["sequence_id"], format!("{}-0-12-0", message.about()[0].id));
        let text = page["message"].as_str().unwrap();
        assert!(text.starts_with("Shop: ") && text.ends_with(": pd ack 7"), "{text}");

        assert_eq!(sent(&fixture::test_message(None))["actions"][0]["label"], "It reached me");
    }

    #[test]
    fn a_notification_fits_its_server() {
        let mut message = fixture::message();
        message.may_repeat = true;
        message.kind = MessageKind::Incidents((7..9).map(|n| fixture::about(n, "disk full")).collect());
        let bundle = sent(&message);
        let text = bundle["message"].as_str().unwrap();
        assert!(text.starts_with("This may be a duplicate") && text.ends_with(": pd ack 8"), "{text}");
        for title in ["💥", "\"\\"] {
            message.kind = MessageKind::Incidents(vec![fixture::about(7, &title.repeat(1000)); 50]);
            let sent = sent(&message);
            assert!(sent["title"].as_str().unwrap().len() <= 1024);
            assert!(sent["message"].as_str().unwrap().len() <= 4_096);
            assert!(sent.to_string().len() <= 8_192, "{}", sent.to_string().len());
        }
    }
}
