//! Parses `[deliver.gateway.NAME]` and renders its templates with sample data, so that mistakes are caught before
//! they cause a message to be lost.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use pd_base::config::{Section, non_empty, path, timeout};
use pd_domain::user::channel::Channel;
use reqwest::Method;
use reqwest::header::HeaderName;
use url::Url;

use super::http::{self, Format, RESPONSE_NAMES, ResponseRules};
use super::template::{Condition, Escaping, Template};
use super::{exec, fields, is_name, replies};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// The gateways in `docs/gateways/` that always post to a shared room. `shared` defaults to true for these
/// gateways, because a user's copy of the configuration may not set it.
const ROOM_GATEWAYS: [&str; 2] = ["discord", "google-chat"];
/// Keys that only apply to HTTP gateways.
const REQUEST_KEYS: [&str; 10] = [
    "method",
    "url",
    "headers",
    "format",
    "basic_auth",
    "accepted",
    "refused",
    "later",
    "receipt",
    "repeatable",
];

/// The configuration of one gateway.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Settings {
    pub(crate) name: String,
    /// The phone channels that the gateway serves. If empty, it serves `NAME:ADDRESS` contact methods instead.
    pub(super) channels: Vec<Channel>,
    pub(super) readers: Readers,
    /// Timeout for sending one message.
    pub(super) timeout: Duration,
    pub(super) secret_files: Vec<(String, PathBuf)>,
    pub(super) target: Target,
    pub(super) replies: Option<replies::Settings>,
    /// The phone numbers and email addresses that the gateway sends from. They are listed on the contact card.
    pub(super) senders: Vec<String>,
}

/// Who can read the messages that a gateway sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Readers {
    Recipient,
    /// Everyone in a chat room, any of whom could reply on the recipient's behalf.
    Room,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum Target {
    Http(Box<http::Settings>),
    Program(exec::Settings),
}

/// Parses all gateways in `[deliver.gateway]`, ordered by name.
pub(crate) fn read_all(deliver: &mut Section<'_, '_>) -> Vec<Settings> {
    let gateways = deliver.named(Channel::Gateway.name()).into_iter();
    gateways.filter_map(|(name, mut section)| Settings::read(name, &mut section)).collect()
}

impl Settings {
    pub(crate) fn serves(&self, channel: Channel) -> bool {
        match channel {
            Channel::Gateway => self.channels.is_empty(),
            _ => self.channels.contains(&channel),
        }
    }

    /// Whether `callback_url` must be replaced with the short report URL. Vonage rejects long URLs for delivery
    /// reports, but a user's copy of the Vonage configuration may still use `callback_url` for them.
    pub(super) fn needs_short_callback(&self) -> bool {
        self.name == "vonage" && self.channels == [Channel::Sms]
    }

    /// Parses one gateway, reporting any errors to `section`. Returns `None` if the errors make the gateway
    /// unusable.
    fn read(name: String, section: &mut Section<'_, '_>) -> Option<Self> {
        if !is_name(&name) || name == "twilio" {
            let hint = "expected 1 to 32 lowercase letters, digits, `-` or `_`, and not \"twilio\"";
            section.report_key("", format!("invalid gateway name `{name}`"), hint);
        }
        let channels = section.texts("channels", phone_channel);
        let is_shared = section.boolean("shared").unwrap_or(ROOM_GATEWAYS.contains(&name.as_str()));
        let timeout = section.text("timeout", timeout).unwrap_or(DEFAULT_TIMEOUT);
        let senders = section.texts("senders", non_empty).unwrap_or_default();
        let secret_files = section.entries("secret_files", |_, file| path(file));
        let secrets: BTreeMap<_, _> =
            secret_files.iter().map(|(name, _)| (name.clone(), "secret".to_owned())).collect();
        let names = fields::names();
        let target = if section.has("exec") {
            for key in REQUEST_KEYS {
                if !section.has(key) {
                    continue;
                }
                section.ignore(key);
                section.report_key(
                    key,
                    format!("`{key}` cannot be used with `exec`"),
                    "set only one of them",
                );
            }
            program(section, &names).map(Target::Program)
        } else {
            request(section, &names, &secrets).map(|request| Target::Http(Box::new(request)))
        };
        let replies =
            section.has("answers").then(|| replies::Settings::read(&mut section.section("answers")));
        section.finish();
        Some(Self {
            name,
            channels: channels.unwrap_or_default(),
            readers: if is_shared { Readers::Room } else { Readers::Recipient },
            timeout,
            secret_files,
            target: target?,
            replies: replies.flatten(),
            senders,
        })
    }
}

fn phone_channel(text: &str) -> Result<Channel, String> {
    [Channel::Sms, Channel::Phone].into_iter().find(|channel| channel.name() == text).ok_or_else(|| {
        "expected \"sms\" or \"phone\"; omit `channels` for a gateway that contact methods refer to by name".to_owned()
    })
}

fn program(section: &mut Section<'_, '_>, names: &[&str]) -> Option<exec::Settings> {
    // Secrets are not allowed in arguments, because other users on the machine can see a process's command line.
    let public: Vec<&str> = names.iter().copied().filter(|name| *name != "secrets").collect();
    let words = section
        .texts("exec", |text| non_empty(text).and_then(|text| Template::new(&text, Escaping::Text, &public)));
    let stdin = section.text("body", |text| Template::new(text, Escaping::Text, names));
    let processes = section.integer("processes", 1..=100).unwrap_or(4) as usize;
    let mut words = words?.into_iter();
    let program = words.next().and_then(|program| program.render(&fields::sample(&BTreeMap::new())).ok());
    let program = program.map(PathBuf::from).filter(|program| program.is_absolute());
    if program.is_none() {
        let hint =
            "expected a list that starts with the path to a program, such as [\"/usr/local/bin/page\"]";
        section.report_key("exec", "`exec` does not specify a program", hint);
    }
    Some(exec::Settings { program: program?, arguments: words.collect(), stdin, processes })
}

fn request(
    section: &mut Section<'_, '_>,
    names: &[&str],
    secrets: &BTreeMap<String, String>,
) -> Option<http::Settings> {
    if !section.has("url") {
        section.report_key(
            "url",
            "a gateway needs `url` or `exec`",
            "expected the URL of its API or a program to run",
        );
    }
    let method = section.text("method", method).unwrap_or(Method::POST);
    let url = section.text("url", |text| Template::new(text.trim(), Escaping::Url, names));
    let format = section.text("format", Format::named).unwrap_or(Format::Json);
    let headers = section.entries("headers", |name, value| {
        let name = HeaderName::from_bytes(name.as_bytes());
        let name = name.map_err(|_| "expected a header name before `=`".to_owned())?;
        Ok((name, Template::new(value, Escaping::Line, names)?))
    });
    let body = section.text("body", |text| Template::new(&format.source(text), format.escaping(), names));
    let basic_auth = basic_auth(&mut section.section("basic_auth"));
    let condition = |text: &str| Condition::new(text, &RESPONSE_NAMES);
    let request = http::Settings {
        method,
        url: url?,
        headers: headers.into_iter().map(|(_, header)| header).collect(),
        format,
        body,
        basic_auth,
        response_rules: ResponseRules {
            accepted: section.text("accepted", condition),
            rejected: section.text("refused", condition),
            later: section.text("later", condition),
            receipt: section.text("receipt", |text| Template::new(text, Escaping::Line, &RESPONSE_NAMES)),
        },
        repeatable: section.boolean("repeatable").unwrap_or(false),
    };
    check(section, &request, secrets);
    Some(request)
}

/// Renders the templates with sample data and reports any that do not produce a valid request.
fn check(section: &Section<'_, '_>, request: &http::Settings, secrets: &BTreeMap<String, String>) {
    let headers = request.headers.iter().map(|(_, template)| ("headers", template));
    let templates = [("url", &request.url)].into_iter().chain(headers);
    for (key, template) in templates.chain(request.body.iter().map(|body| ("body", body))) {
        for name in template.used_names() {
            if let Some(secret) =
                name.strip_prefix("secrets.").filter(|secret| !secrets.contains_key(*secret))
            {
                let hint =
                    format!("add `{secret}` to `secret_files`, with the path of the file that contains it");
                section.report_key(key, format!("`{key}` uses an unknown secret `{secret}`"), hint);
            }
        }
    }
    let sample = fields::sample(secrets);
    let url = request.url.render(&sample).and_then(|url| Url::parse(&url).map_err(|error| error.to_string()));
    let is_http = |url: &Url| matches!(url.scheme(), "http" | "https") && url.has_host();
    // Skip the check if the template starts with a value, because the whole URL may come from a secret.
    if !request.url.begins_with_value() && !url.as_ref().is_ok_and(is_http) {
        let reason = url.err().unwrap_or_else(|| "the scheme must be http or https".to_owned());
        let hint = "expected a URL such as \"https://api.example.com/messages\"";
        section.report_key("url", format!("`url` is invalid: {reason}"), hint);
    }
    if let Some(Err(reason)) = request.body.as_ref().map(|body| request.format.render_body(body, &sample)) {
        let hint = "put strings in quotes, as in {\"text\": \"{{ title }}\"}, or choose a different `format`";
        section.report_key("body", format!("`body` is invalid: {reason}"), hint);
    }
}

fn method(text: &str) -> Result<Method, String> {
    match text {
        "GET" => Ok(Method::GET),
        "POST" => Ok(Method::POST),
        "PUT" => Ok(Method::PUT),
        _ => Err("expected \"GET\", \"POST\" or \"PUT\"".to_owned()),
    }
}

fn basic_auth(section: &mut Section<'_, '_>) -> Option<(String, PathBuf)> {
    let username = section.text("username", non_empty);
    let password = section.text("password_file", path);
    section.require_both("username", "password_file");
    section.finish();
    username.zip(password)
}
