//! Gateways are providers that are defined in the configuration, either as templates for an HTTP API or as a
//! program to run.
//!
//! There are two kinds of gateway. One sends to phone numbers alongside the built-in providers. The other sends to
//! gateway contact methods, whose addresses have the form `NAME:ADDRESS`.
//!
//! - `settings` parses and validates `[deliver.gateway.NAME]`.
//! - `template` compiles templates and conditions, and `fields` provides the message data that they can use.
//! - `http` and `exec` send a message with an HTTP request or a program, and report the outcome.
//! - `replies` handles the replies and delivery reports that gateways forward.

mod exec;
pub(super) mod fields;
mod http;
mod replies;
mod settings;
pub(super) mod template;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_base::address::AddressError;
use pd_base::clock::SharedClock;
use pd_base::time::Timestamp;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use self::exec::Program;
use self::fields::Request;
use self::http::Http;
use self::settings::{Readers, Target};
use super::content::Content;
use super::driver::{Addresses, Connection, Driver, Setup};
use super::preview::Preview;
use super::provider_client::read_secret;
use super::providers::{Provider, Serves};
use super::replies::Callbacks;
use super::shared_room::read_only;
use crate::Proxy;

pub(crate) use self::settings::Settings;
pub(super) use self::settings::read_all;

const NAME_CHARS_MAX: usize = 32;
const ADDRESS_CHARS_MAX: usize = 500;
/// Minimum length of a secret that is redacted. A shorter secret would also match inside unrelated words.
const SECRET_CHARS_MIN: usize = 4;

pub(crate) const DRIVER: Driver = Driver {
    channel: Channel::Gateway,
    addresses: Addresses::Text(check_address),
    // Each gateway has its own templates, so show a generic preview of the content that is available to them.
    preview: |message| Preview::titled(message, |content| content.plain(4096)),
    setup: Setup::Shared(|deps| {
        let mut providers = deps.providers_of(Channel::Gateway);
        if !providers.is_empty() {
            let missing = Provider::new("not configured", Arc::new(MissingGateway));
            providers.push(Provider { serves: Serves::Rest, ..missing });
        }
        Ok(Connection::providers(providers))
    }),
};

fn is_name(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.chars().all(allowed)
}

/// Validates a `NAME:ADDRESS` pair. Whether the gateway is configured is only checked when a message is sent.
fn check_address(text: &str) -> Result<String, AddressError> {
    let error = |why| {
        let hint = "use the gateway name followed by the recipient, such as matrix:!room:example.org";
        AddressError::new(text, "a gateway address", why, hint)
    };
    let text = text.trim();
    let (name, address) = text.split_once(':').ok_or_else(|| error("the `:` separator is missing"))?;
    if !is_name(name) {
        return Err(error("the gateway name must be 1 to 32 lowercase letters, digits, `-` or `_`"));
    }
    let address = address.trim();
    if !(1..=ADDRESS_CHARS_MAX).contains(&address.chars().count()) || address.chars().any(char::is_control) {
        return Err(error("the part after `:` must be 1 to 500 characters long"));
    }
    Ok(format!("{name}:{address}"))
}

/// All configured gateways.
pub(super) struct Gateways(Vec<Arc<Gateway>>);

impl Gateways {
    /// Creates the configured gateways. Fails if a secret cannot be read.
    pub(super) fn new(settings: &[Settings], proxy: &Proxy, clock: &SharedClock) -> Result<Self, String> {
        let new = |settings| {
            Gateway::new(settings, proxy, clock)
                .map(Arc::new)
                .map_err(|reason| format!("{}: {reason}", settings.name))
        };
        settings.iter().map(new).collect::<Result<_, _>>().map(Self)
    }

    /// Returns a provider for each channel that each gateway serves, ordered by gateway name.
    pub(crate) fn providers(&self) -> Vec<(Channel, Provider)> {
        let mut providers = Vec::new();
        for gateway in &self.0 {
            for channel in Channel::ALL.iter().copied().filter(|channel| gateway.settings.serves(*channel)) {
                let transport = Arc::new(GatewayTransport { gateway: Arc::clone(gateway), channel });
                let serves = if channel == Channel::Gateway { Serves::Named } else { Serves::All };
                providers
                    .push((channel, Provider { name: gateway.settings.name.clone(), transport, serves }));
            }
        }
        providers
    }

    /// Returns the callback handlers, or an empty list if no gateway forwards replies.
    pub(super) fn callbacks(&self) -> Vec<Arc<dyn Callbacks>> {
        let source = |gateway: &Arc<Gateway>| {
            let settings = gateway.settings.replies.clone()?;
            let secret = gateway.callback_secret.clone()?;
            let channels = gateway.settings.channels.clone();
            let channels = if channels.is_empty() { vec![Channel::Gateway] } else { channels };
            Some((gateway.settings.name.clone(), replies::Source { settings, secret, channels }))
        };
        let sources: BTreeMap<_, _> = self.0.iter().filter_map(source).collect();
        if sources.is_empty() {
            return Vec::new();
        }
        let replies = Arc::new(replies::Replies(sources));
        vec![Arc::new(replies::Reports(Arc::clone(&replies))), replies]
    }
}

struct Gateway {
    settings: Settings,
    sender: Sender,
    /// Secrets that templates can use as `secrets.NAME`. Never logged.
    secrets: BTreeMap<String, String>,
    /// The secret with which the gateway authenticates its callbacks. Never logged.
    callback_secret: Option<String>,
    /// The strings to redact: every secret, in each encoding in which a response might echo it.
    redactions: Vec<String>,
    started_at: Timestamp,
}

enum Sender {
    Http(Box<Http>),
    Program(Program),
}

impl Gateway {
    fn new(settings: &Settings, proxy: &Proxy, clock: &SharedClock) -> Result<Self, String> {
        let secrets = settings.secret_files.iter().map(|(name, file)| Ok((name.clone(), read_secret(file)?)));
        let secrets = secrets.collect::<Result<BTreeMap<_, _>, String>>()?;
        let callback_secret =
            settings.replies.as_ref().map(|replies| read_secret(&replies.secret_file)).transpose()?;
        let started_at = clock.now();
        let timeout = settings.timeout;
        let clock = Arc::clone(clock);
        let sender = match &settings.target {
            Target::Http(request) => {
                Sender::Http(Box::new(Http::new(request, timeout, &secrets, proxy, clock)?))
            }
            Target::Program(program) => Sender::Program(Program::new(program, timeout, clock)),
        };
        let password = match &sender {
            Sender::Http(http) => http.password().map(str::to_owned),
            Sender::Program(_) => None,
        };
        let report_key = callback_secret.as_ref().map(|secret| replies::report_key(&settings.name, secret));
        let all = secrets.values().cloned().chain(callback_secret.clone()).chain(report_key).chain(password);
        let long = all.filter(|secret| secret.chars().count() >= SECRET_CHARS_MIN);
        let redactions = long.flat_map(|secret| [template::url_encode(&secret), secret]).collect();
        Ok(Self { settings: settings.clone(), sender, secrets, callback_secret, redactions, started_at })
    }

    /// Removes secrets and the recipient's address from text that the gateway returned.
    fn redact(&self, text: &str, to: &str) -> String {
        let secrets = self.redactions.iter().map(|secret| (secret.as_str(), "(secret)"));
        let addresses = [to, to.trim_start_matches('+')]
            .into_iter()
            .filter(|address| address.chars().count() >= SECRET_CHARS_MIN);
        let replacements = secrets.chain(addresses.map(|address| (address, "(address)")));
        replacements
            .fold(text.to_owned(), |text, (sensitive, placeholder)| text.replace(sensitive, placeholder))
    }

    async fn send(&self, message: &Message, channel: Channel) -> Outcome {
        let message = &match self.settings.readers {
            Readers::Recipient => message.clone(),
            Readers::Room => read_only(message),
        };
        let to = match channel {
            Channel::Gateway => message.to.address.split_once(':').map_or("", |(_, address)| address),
            _ => &message.to.address,
        };
        let replies = self.settings.replies.as_ref();
        let secret = replies.and_then(|replies| replies.secret_query()).zip(self.callback_secret.as_deref());
        let name = &self.settings.name;
        let report_url = self
            .callback_secret
            .as_ref()
            .map(|secret| replies::report_url(&message.public_url, name, secret));
        let short_url = report_url.clone().filter(|_| self.settings.needs_short_callback());
        let callback_url =
            &short_url.or_else(|| fields::callback_url(message, name, secret)).unwrap_or_default();
        let id = &fields::unique_id(message, self.started_at);
        let report_url = &report_url.unwrap_or_default();
        let request = Request { message, id, channel, to, callback_url, report_url };
        let content = Arc::new(Content::of(message));
        let document = fields::document(request, &content);
        let values = fields::values(&document, &content, &self.secrets);
        let outcome = match &self.sender {
            Sender::Http(http) => http.send(&values).await,
            Sender::Program(program) => {
                program.send(&values, &fields::complete_document(request, &content)).await
            }
        };
        match outcome {
            sent @ Outcome::Sent { .. } => sent,
            Outcome::Permanent { reason } => Outcome::Permanent { reason: self.redact(&reason, to) },
            Outcome::Unknown { reason } => Outcome::Unknown { reason: self.redact(&reason, to) },
            Outcome::Deferred { reason, after } => {
                Outcome::Deferred { reason: self.redact(&reason, to), after }
            }
            Outcome::Retry { reason, after, todo } => {
                Outcome::Retry { reason: self.redact(&reason, to), after, todo }
            }
        }
    }
}

/// Adapts a gateway to act as a provider for one channel.
struct GatewayTransport {
    gateway: Arc<Gateway>,
    channel: Channel,
}

impl Transport for GatewayTransport {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move { self.gateway.send(message, self.channel).await })
    }

    fn senders(&self) -> Vec<String> {
        self.gateway.settings.senders.clone()
    }
}

/// Handles messages that are addressed to a gateway that is not configured.
struct MissingGateway;

impl Transport for MissingGateway {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let name = message.to.address.split(':').next().unwrap_or_default();
            let todo =
                "add [deliver.gateway.NAME] to the server configuration, or fix the contact method's address";
            let reason = format!("gateway `{name}` is not configured");
            Outcome::Retry { reason, after: None, todo: Some(todo) }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_requires_gateway_name_and_recipient() {
        for (text, expected) in [
            (" matrix:!room:example.org ", Some("matrix:!room:example.org")),
            ("46elks: +4670", Some("46elks:+4670")),
            ("gotify:AbC.d-e", Some("gotify:AbC.d-e")),
            ("matrix", None),
            ("matrix:", None),
            (":x", None),
            ("Matrix:x", None),
            ("a b:x", None),
            ("a:b\nc", None),
        ] {
            assert_eq!(check_address(text).ok().as_deref(), expected, "{text}");
        }
        assert!(check_address(&format!("a:{}", "x".repeat(500))).is_ok());
        assert!(check_address(&format!("a:{}", "x".repeat(501))).is_err());
        assert!(check_address(&format!("{}:x", "a".repeat(33))).is_err());
    }
}
