//! Gateways: providers that the configuration describes, by templates for an HTTP API or by a program.
//!
//! A gateway serves telephone numbers beside the providers that `pd` knows, or contact methods of its own, whose addresses
//! are `NAME:ADDRESS`.
//!
//! - `settings`: reads and checks `[deliver.gateway.NAME]`.
//! - `template`: templates and conditions; `fields`: what they can use of a message.
//! - `http`, `exec`: send by a request or a program, and say what became of it.
//! - `answers`: what gateways pass on.

mod answers;
mod exec;
pub(super) mod fields;
mod http;
mod settings;
pub(super) mod template;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;

use self::exec::Program;
use self::fields::Request;
use self::http::Http;
pub use self::settings::Settings;
use self::settings::Target;
pub(super) use self::settings::read_all;
use pd_base::address::AddressError;
use pd_base::clock::SharedClock;
use pd_domain::channel::Channel;
use pd_pipeline::notify::transport::Message;

use super::answers::Callbacks;
use super::content::Content;
use super::provider_client::read_secret;
use super::providers::{Attempt, Provider};

const NAME_CHARS_MAX: usize = 32;
const ADDRESS_CHARS_MAX: usize = 500;
/// A shorter secret would be found in words that have nothing to do with it.
const SECRET_CHARS_MIN: usize = 4;

fn is_name(text: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    (1..=NAME_CHARS_MAX).contains(&text.len()) && text.chars().all(allowed)
}

/// The name of a gateway and an address there. Whether the gateway is configured shows when a message is sent.
pub(super) fn check_address(text: &str) -> Result<String, AddressError> {
    let error = |why| {
        let cure = "give the gateway's name and the address there, such as matrix:!room:example.org";
        AddressError::new(text, "an address at a gateway", why, cure)
    };
    let text = text.trim();
    let (name, address) = text.split_once(':').ok_or_else(|| error("it has no `:`"))?;
    if !is_name(name) {
        return Err(error("a name has 1 to 32 small letters, digits, `-` or `_`"));
    }
    let address = address.trim();
    if !(1..=ADDRESS_CHARS_MAX).contains(&address.chars().count()) || address.chars().any(char::is_control) {
        return Err(error("after the `:` stand 1 to 500 characters"));
    }
    Ok(format!("{name}:{address}"))
}

/// All gateways of the configuration.
pub(super) struct Gateways(Vec<Arc<Gateway>>);

impl Gateways {
    /// Fails if a secret cannot be read.
    pub(super) fn new(settings: &[Settings], clock: &SharedClock) -> Result<Self, String> {
        let new = |settings| {
            Gateway::new(settings, clock)
                .map(Arc::new)
                .map_err(|reason| format!("{}: {reason}", settings.name))
        };
        settings.iter().map(new).collect::<Result<_, _>>().map(Self)
    }

    /// Those of one channel, in order of name.
    pub(super) fn providers(&self, channel: Channel) -> Vec<Arc<dyn Provider>> {
        let of_channel = |gateway: &&Arc<Gateway>| gateway.settings.serves(channel);
        let provider = |gateway: &Arc<Gateway>| {
            Arc::new(GatewayProvider { gateway: Arc::clone(gateway), channel }) as Arc<dyn Provider>
        };
        let mut found: Vec<_> = self.0.iter().filter(of_channel).map(provider).collect();
        if channel == Channel::Gateway && !found.is_empty() {
            let known = found.iter().map(|provider| provider.name().to_owned()).collect();
            found.push(Arc::new(MissingGateway { known }));
        }
        found
    }

    /// `None`: no gateway passes on answers.
    pub(super) fn callbacks(&self) -> Option<Arc<dyn Callbacks>> {
        let source = |gateway: &Arc<Gateway>| {
            let (settings, secret) = (gateway.settings.answers.clone()?, gateway.answers_secret.clone()?);
            let channel = gateway.settings.channels.first().copied().unwrap_or(Channel::Gateway);
            Some((gateway.settings.name.clone(), answers::Source { settings, secret, channel }))
        };
        let sources: BTreeMap<_, _> = self.0.iter().filter_map(source).collect();
        (!sources.is_empty()).then(|| Arc::new(answers::Answers(sources)) as Arc<dyn Callbacks>)
    }
}

struct Gateway {
    settings: Settings,
    sender: Sender,
    /// Templates use them as `secrets.NAME`. Never logged.
    secrets: BTreeMap<String, String>,
    /// The gateway proves itself by it. Never logged.
    answers_secret: Option<String>,
    /// All secrets, as replies may quote them.
    hidden: Vec<String>,
}

enum Sender {
    Http(Box<Http>),
    Program(Program),
}

impl Gateway {
    fn new(settings: &Settings, clock: &SharedClock) -> Result<Self, String> {
        let secrets = settings.secret_files.iter().map(|(name, file)| Ok((name.clone(), read_secret(file)?)));
        let secrets = secrets.collect::<Result<BTreeMap<_, _>, String>>()?;
        let answers_secret = settings.answers.as_ref().map(|it| read_secret(&it.secret_file)).transpose()?;
        let (timeout, clock) = (settings.timeout, Arc::clone(clock));
        let sender = match &settings.target {
            Target::Http(request) => Sender::Http(Box::new(Http::new(request, timeout, &secrets, clock)?)),
            Target::Program(program) => Sender::Program(Program::new(program, timeout, clock)),
        };
        let password = match &sender {
            Sender::Http(http) => http.password().map(str::to_owned),
            Sender::Program(_) => None,
        };
        let all = secrets.values().cloned().chain(answers_secret.clone()).chain(password);
        let long = all.filter(|secret| secret.chars().count() >= SECRET_CHARS_MIN);
        let hidden = long.flat_map(|secret| [template::url_encode(&secret), secret]).collect();
        Ok(Self { settings: settings.clone(), sender, secrets, answers_secret, hidden })
    }

    /// What the gateway said, without secrets and without the recipient's address.
    fn shown(&self, text: &str, to: &str) -> String {
        let secrets = self.hidden.iter().map(|secret| (secret.as_str(), "(secret)"));
        let addresses =
            [to, to.trim_start_matches('+')].into_iter().filter(|it| it.chars().count() >= SECRET_CHARS_MIN);
        let hidden = secrets.chain(addresses.map(|address| (address, "(address)")));
        hidden.fold(text.to_owned(), |text, (hidden, instead)| text.replace(hidden, instead))
    }

    async fn send(&self, message: &Message, channel: Channel) -> Attempt {
        let to = match channel {
            Channel::Gateway => message.to.address.split_once(':').map_or("", |(_, address)| address),
            _ => &message.to.address,
        };
        let answers = self.settings.answers.as_ref();
        let secret = answers.and_then(|answers| answers.secret_query()).zip(self.answers_secret.as_deref());
        let callback_url = fields::callback_url(message, &self.settings.name, secret).unwrap_or_default();
        let request = Request { message, channel, to, callback_url: &callback_url };
        let content = Arc::new(Content::of(message));
        let document = fields::document(request, &content);
        let values = fields::values(&document, &content, &self.secrets);
        let attempt = match &self.sender {
            Sender::Http(http) => http.send(&values).await,
            Sender::Program(program) => {
                program.send(&values, &fields::complete_document(request, &content)).await
            }
        };
        match attempt {
            sent @ Attempt::Sent { .. } => sent,
            Attempt::Refused { reason } => Attempt::Refused { reason: self.shown(&reason, to) },
            Attempt::Unknown { reason } => Attempt::Unknown { reason: self.shown(&reason, to) },
            Attempt::Unavailable { reason, after, todo } => {
                Attempt::Unavailable { reason: self.shown(&reason, to), after, todo }
            }
        }
    }
}

/// A gateway in the list of one channel.
struct GatewayProvider {
    gateway: Arc<Gateway>,
    channel: Channel,
}

#[async_trait]
impl Provider for GatewayProvider {
    fn name(&self) -> &str {
        &self.gateway.settings.name
    }

    fn serves(&self, address: &str) -> bool {
        self.channel != Channel::Gateway || address.split(':').next() == Some(self.name())
    }

    async fn send(&self, message: &Message) -> Attempt {
        self.gateway.send(message, self.channel).await
    }

    fn senders(&self) -> Vec<String> {
        self.gateway.settings.senders.clone()
    }
}

/// Gets the messages for gateways that are not configured.
struct MissingGateway {
    known: BTreeSet<String>,
}

#[async_trait]
impl Provider for MissingGateway {
    fn name(&self) -> &str {
        "not configured"
    }

    fn serves(&self, address: &str) -> bool {
        !address.split(':').next().is_some_and(|name| self.known.contains(name))
    }

    fn is_configured(&self) -> bool {
        false
    }

    async fn send(&self, message: &Message) -> Attempt {
        let name = message.to.address.split(':').next().unwrap_or_default();
        let todo = "add [deliver.gateway.NAME] to the server's configuration, or correct the contact method's address";
        let reason = format!("there is no gateway `{name}`");
        Attempt::Unavailable { reason, after: None, todo: Some(todo) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_its_gateway() {
        for (text, kept) in [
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
            assert_eq!(check_address(text).ok().as_deref(), kept, "{text}");
        }
        assert!(check_address(&format!("a:{}", "x".repeat(500))).is_ok());
        assert!(check_address(&format!("a:{}", "x".repeat(501))).is_err());
        assert!(check_address(&format!("{}:x", "a".repeat(33))).is_err());
    }
}
