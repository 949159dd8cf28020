//! The `[deliver.twilio]` section: the account, and the numbers that SMS and calls are sent from.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use pd_base::address;
use pd_base::config::{Section, path, timeout, url};
use pd_domain::user::channel::Channel;
use url::{Host, Url};

const API: &str = "https://api.twilio.com";
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The account SID: `AC` followed by 32 hex digits.
    pub account: String,
    /// The file that contains the account's auth token, which is also used to sign callbacks.
    pub token_file: PathBuf,
    /// An API key SID (`SK` followed by 32 hex digits) and the file that contains its secret. If `None`, the
    /// account's auth token is used.
    pub key: Option<(String, PathBuf)>,
    /// The SMS sender, or `None` if SMS is disabled.
    pub from: Option<Sender>,
    /// The caller ID, or `None` if calls are disabled.
    pub voice_from: Option<String>,
    pub url: Url,
    pub timeout: Duration,
    /// Whether Twilio can send callbacks to this installation. If not, `pd` polls for replies. Delivery reports are
    /// polled either way.
    pub callbacks: bool,
}

/// The sender of SMS messages.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Sender {
    /// A phone number with a country code, or a short code.
    Number(String),
    /// The SID of a messaging service (`MG` followed by 32 hex digits). The service chooses which of its numbers to
    /// send from.
    Service(String),
}

impl Settings {
    pub(crate) fn serves(&self, channel: Channel) -> bool {
        (channel == Channel::Sms && self.from.is_some())
            || (channel == Channel::Phone && self.voice_from.is_some())
    }

    /// Parses the section. Returns `None` if it is missing or incomplete.
    pub(crate) fn read(section: &mut Section<'_, '_>, public_url: Option<&Url>) -> Option<Self> {
        let account = section.text("account", |text| sid(text, "AC"));
        let token_file = section.text("token_file", path);
        let key = section.text("key", |text| sid(text, "SK"));
        let secret_file = section.text("secret_file", path);
        let from = section.text("from", sender);
        let voice_from = section.text("voice_from", number);
        let url = section.text("url", origin);
        let timeout = section.text("timeout", timeout).unwrap_or(TIMEOUT);
        let callbacks = section.boolean("callbacks");
        section.finish();
        if !section.is_present() {
            return None;
        }
        section.require_both("key", "secret_file");
        if !(section.has("account") && section.has("token_file")) {
            let hint =
                "expected `account` (the account SID) and `token_file` (a file containing the auth token)";
            section.report_key("account", "[deliver.twilio] is incomplete", hint);
        }
        if !(section.has("from") || section.has("voice_from")) {
            let hint = "expected one of the account's phone numbers, such as `from = \"+15550100100\"`";
            section.report_key("from", "[deliver.twilio] has no `from`", hint);
        }
        let voice_from = voice_from.or_else(|| match &from {
            Some(Sender::Number(number)) if number.starts_with('+') => Some(number.clone()),
            _ => None,
        });
        Some(Self {
            account: account?,
            token_file: token_file?,
            key: key.zip(secret_file),
            from,
            voice_from,
            url: url.unwrap_or_else(|| Url::parse(API).expect("a valid URL")),
            timeout,
            callbacks: callbacks.unwrap_or_else(|| public_url.is_some_and(is_public)),
        })
    }
}

/// Validates a Twilio SID with the given prefix.
fn sid(text: &str, prefix: &str) -> Result<String, String> {
    let digits = text.strip_prefix(prefix).unwrap_or_default();
    if digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        Ok(text.to_owned())
    } else {
        Err(format!("expected {prefix} followed by 32 hex digits, as shown in the Twilio Console"))
    }
}

fn sender(text: &str) -> Result<Sender, String> {
    if text.starts_with("MG") {
        return sid(text, "MG").map(Sender::Service);
    }
    let is_short_code = (3..=8).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_short_code { Ok(Sender::Number(text.to_owned())) } else { number(text).map(Sender::Number) }
}

/// Parses a phone number with a country code, such as `+15550100100`.
fn number(text: &str) -> Result<String, String> {
    const EXPECTED: &str = "expected a phone number with a country code, such as \"+15550100100\"";
    let parsed = address::phone(text, None).map_err(|error| format!("{}: {EXPECTED}", error.why))?;
    let code = parsed.country_code.ok_or(EXPECTED)?;
    Ok(format!("+{code}{}", parsed.number))
}

fn origin(text: &str) -> Result<Url, String> {
    const EXPECTED: &str = "expected the Twilio API URL, such as \"https://api.twilio.com\"";
    let url = url(text, EXPECTED)?;
    let is_plain = url.path() == "/" && url.query().is_none() && url.username().is_empty();
    if is_plain { Ok(url) } else { Err(EXPECTED.to_owned()) }
}

/// Whether the URL is likely to be reachable from the internet.
fn is_public(url: &Url) -> bool {
    const PRIVATE: [&str; 7] =
        [".local", ".localhost", ".internal", ".lan", ".home.arpa", ".test", ".invalid"];
    match url.host() {
        Some(Host::Domain(name)) => {
            let name = name.trim_end_matches('.');
            // Twilio rejects every message whose callback URL has an underscore in its host name.
            name.contains('.') && !name.contains('_') && !PRIVATE.iter().any(|suffix| name.ends_with(suffix))
        }
        Some(Host::Ipv4(ip)) => {
            !(ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_unspecified())
        }
        Some(Host::Ipv6(ip)) => {
            let ip = IpAddr::V6(ip).to_canonical();
            !(ip.is_loopback() || ip.is_unspecified() || matches!(ip, IpAddr::V6(ip) if ip.is_unique_local()))
        }
        None => false,
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use pd_base::config::Reader;

    use super::*;

    const ACCOUNT: &str = "account = \"AC00000000000000000000000000000001\"\ntoken_file = \"/t\"\n";

    fn read(text: &str, public_url: Option<&str>) -> Result<Settings, String> {
        let public_url = public_url.map(|url| url.parse().unwrap());
        let text = format!("[twilio]\n{text}");
        let read = Reader::new("pd.toml", &text)
            .read(|top| Settings::read(&mut top.section("twilio"), public_url.as_ref()));
        read.map(Option::unwrap).map_err(|error| error.to_string())
    }

    #[test]
    fn sms_sender_and_caller_id_are_parsed() {
        let number = |text: &str| Some(Sender::Number(text.to_owned()));
        let service = "MG0000000000000000000000000000000a";
        for (keys, from, voice_from) in [
            ("from = \"+1 555 010 0100\"", number("+15550100100"), Some("+15550100100")),
            ("from = \"12345\"", number("12345"), None),
            (&format!("from = \"{service}\""), Some(Sender::Service(service.to_owned())), None),
            ("from = \"12345\"\nvoice_from = \"+15550100100\"", number("12345"), Some("+15550100100")),
            ("voice_from = \"+15550100100\"", None, Some("+15550100100")),
        ] {
            let read = read(&format!("{ACCOUNT}{keys}"), None).unwrap();
            assert_eq!((read.from, read.voice_from.as_deref()), (from, voice_from), "{keys}");
        }
    }

    #[test]
    fn invalid_settings_are_rejected() {
        for (text, expected) in [
            ("account = \"AC1\"", "expected AC followed by 32 hex digits"),
            (ACCOUNT, "has no `from`"),
            ("from = \"+15550100100\"", "is incomplete"),
            (&format!("{ACCOUNT}from = \"0555 010 0100\""), "country code"),
            (&format!("{ACCOUNT}from = \"MG7\""), "expected MG followed by 32 hex digits"),
            (&format!("{ACCOUNT}from = \"12345\"\nsecret_file = \"/s\""), "must be set together"),
            (&format!("{ACCOUNT}from = \"12345\"\nurl = \"https://a.example/v1\""), "the Twilio API URL"),
        ] {
            let error = read(text, None).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn callbacks_are_enabled_by_default_only_for_public_urls() {
        for (url, expected) in [
            (Some("https://pd.example.com"), true),
            (Some("https://203.0.113.7/pd"), true),
            (Some("http://localhost:7433"), false),
            (Some("http://pd:7433"), false),
            (Some("https://on_call.example.com"), false),
            (Some("https://pd.corp.internal"), false),
            (Some("http://10.0.0.7"), false),
            (Some("http://[::1]:7433"), false),
            (None, false),
        ] {
            let keys = format!("{ACCOUNT}from = \"12345\"\n");
            assert_eq!(read(&keys, url).unwrap().callbacks, expected, "{url:?}");
            assert!(read(&format!("{keys}callbacks = true"), url).unwrap().callbacks);
        }
    }
}
