//! The channels that deliver messages: a file or directory each, with its settings, how it checks addresses, and how it
//! sends. `Channel` in `domain/channel.rs` lists them.
//!
//! All implement [`Transport`]: one attempt, with a result in bounded time. Only if the provider may have accepted a
//! message without our knowing is the [`Outcome`](pd_pipeline::notify::transport::Outcome) `Unknown`; if it certainly did not,
//! it is `Retry` or `Permanent`.

pub mod answers;
mod buttons;
pub mod console;
mod content;
pub mod email;
mod event_details;
pub mod forward;
pub mod forwarding;
pub mod gateway;
pub mod http_client;
mod message_template;
pub mod ntfy;
mod poll_pause;
pub mod preview;
mod provider_client;
mod provider_order;
pub mod providers;
pub mod pushover;
pub mod receivers;
pub mod slack;
mod summary;
pub mod teams;
pub mod telegram;
mod text;
pub mod twilio;
pub mod webhook;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pd_base::address::{self, AddressError};
use pd_base::clock::SharedClock;
use pd_base::config::Section;
use pd_domain::channel::Channel;
use pd_domain::user::CONSOLE_ADDRESS;
use pd_pipeline::notify::transport::{SentMessages, Transport};
use url::Url;

use self::answers::{Callbacks, Polled};
use self::console::Console;
use self::email::Email;
use self::gateway::Gateways;
use self::message_template::{MessageTemplate, Templated};
use self::ntfy::Ntfy;
use self::providers::{Provider, Providers};
use self::pushover::Pushover;
use self::teams::Teams;
use self::telegram::Telegram;
use self::webhook::Webhook;

/// Timeout of a text message or a call, all providers together.
const PROVIDERS_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings of the channels: `[deliver]`.
#[derive(Clone, PartialEq, Debug)]
pub struct Settings {
    /// Without them, no e-mail is sent.
    pub email: Option<email::Settings>,
    pub webhook: receivers::Settings,
    pub ntfy: ntfy::Settings,
    pub twilio: Option<twilio::Settings>,
    /// The providers of text messages, and of calls: their names, in the order in which they are tried.
    pub sms: Vec<String>,
    pub phone: Vec<String>,
    pub pushover: Option<pushover::Settings>,
    pub telegram: Option<telegram::Settings>,
    pub slack: Option<slack::Settings>,
    pub teams: receivers::Settings,
    /// In order of name.
    pub gateways: Vec<gateway::Settings>,
    /// The files with what messages say instead of the built-in text.
    pub templates: BTreeMap<Channel, PathBuf>,
}

impl Settings {
    /// `public_url` is where others reach this installation.
    pub fn read(deliver: &mut Section<'_, '_>, public_url: Option<&Url>) -> Self {
        let twilio = twilio::Settings::read(&mut deliver.section(twilio::NAME), public_url);
        // The names of those that are configured.
        let (mut sms, mut phone) = (Vec::new(), Vec::new());
        if let Some(twilio) = &twilio {
            sms.extend(twilio.from.as_ref().map(|_| twilio::NAME));
            phone.extend(twilio.voice_from.as_ref().map(|_| twilio::NAME));
        }
        let gateways = gateway::read_all(deliver);
        for gateway in &gateways {
            sms.extend(gateway.serves(Channel::Sms).then_some(gateway.name.as_str()));
            phone.extend(gateway.serves(Channel::Phone).then_some(gateway.name.as_str()));
        }
        let webhook = receivers::Settings::read(&mut deliver.section(Channel::Webhook.name()));
        let mut templates = BTreeMap::new();
        let mut section = |channel| message_template::section(deliver, channel, &mut templates);
        let mut settings = Self {
            email: email::Settings::read(&mut section(Channel::Email)),
            webhook,
            ntfy: ntfy::Settings::read(&mut section(Channel::Ntfy)),
            twilio,
            sms: provider_order::read(&mut section(Channel::Sms), &sms),
            phone: provider_order::read(&mut section(Channel::Phone), &phone),
            pushover: pushover::Settings::read(&mut section(Channel::Pushover)),
            telegram: telegram::Settings::read(&mut section(Channel::Telegram)),
            slack: slack::Settings::read(&mut section(Channel::Slack)),
            teams: receivers::Settings::read(&mut section(Channel::Teams)),
            gateways,
            templates: BTreeMap::new(),
        };
        settings.templates = templates;
        deliver.finish();
        settings
    }
}

/// Why a channel cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("messages cannot be sent by {}: {reason}", channel.name())]
pub struct Error {
    channel: Channel,
    reason: String,
}

/// The transports of a process.
pub struct Transports {
    pub by_channel: BTreeMap<Channel, Arc<dyn Transport>>,
    /// The one for e-mail, which has more uses.
    pub email: Option<Arc<Email>>,
    /// The providers of channels that can have several.
    pub providers: BTreeMap<Channel, Arc<Providers>>,
    /// Providers that pass on answers at `/answers/NAME`.
    pub callbacks: Vec<Arc<dyn Callbacks>>,
    /// Providers that can be asked for answers.
    pub polled: Vec<Arc<dyn Polled>>,
    /// Providers that can change messages after they were sent.
    pub sent: BTreeMap<Channel, Arc<dyn SentMessages>>,
}

impl Transports {
    pub fn new(settings: &Settings, clock: &SharedClock) -> Result<Self, Error> {
        let error = |channel| move |reason: String| Error { channel, reason };
        let email = settings.email.as_ref().map(|email| Email::from_settings(email, Arc::clone(clock)));
        let email = email.transpose().map_err(error(Channel::Email))?.map(Arc::new);
        let mut by_channel = BTreeMap::new();
        for channel in Channel::ALL.iter().copied() {
            let clock = Arc::clone(clock);
            let transport: Result<Arc<dyn Transport>, String> = match channel {
                Channel::Email => match &email {
                    Some(email) => Ok(Arc::clone(email) as Arc<dyn Transport>),
                    None => continue,
                },
                // Each has connections of its own.
                Channel::Webhook | Channel::Subscription => {
                    made(Webhook::new(settings.webhook.clone(), clock))
                }
                Channel::Ntfy => made(Ntfy::new(&settings.ntfy, clock)),
                Channel::Teams => made(Teams::new(settings.teams.clone(), clock)),
                Channel::Console => made(Console::new(console::terminal(), clock)),
                Channel::Sms
                | Channel::Phone
                | Channel::Push
                | Channel::Pushover
                | Channel::Slack
                | Channel::Telegram
                | Channel::Gateway => continue,
            };
            by_channel.insert(channel, transport.map_err(error(channel))?);
        }
        let (providers, sent) = (BTreeMap::new(), BTreeMap::new());
        let mut all = Self { by_channel, email, providers, callbacks: Vec::new(), polled: Vec::new(), sent };
        let mut sms: Vec<Arc<dyn Provider>> = Vec::new();
        let mut phone: Vec<Arc<dyn Provider>> = Vec::new();
        if let Some(twilio) = &settings.twilio {
            let twilio = twilio::connect(twilio, clock).map_err(error(Channel::Sms))?;
            sms.extend(twilio.sms);
            phone.extend(twilio.phone);
            all.callbacks.extend(twilio.callbacks);
            all.polled.extend(twilio.polled);
        }
        let gateways = Gateways::new(&settings.gateways, clock).map_err(error(Channel::Gateway))?;
        sms.extend(gateways.providers(Channel::Sms));
        phone.extend(gateways.providers(Channel::Phone));
        all.add(Channel::Gateway, gateways.providers(Channel::Gateway), clock);
        all.callbacks.extend(gateways.callbacks());
        all.add(Channel::Sms, provider_order::arrange(sms, &settings.sms), clock);
        all.add(Channel::Phone, provider_order::arrange(phone, &settings.phone), clock);
        if let Some(settings) = &settings.pushover {
            let pushover = Pushover::new(settings, Arc::clone(clock)).map_err(error(Channel::Pushover))?;
            let pushover = Arc::new(pushover);
            all.polled.push(Arc::clone(&pushover) as Arc<dyn Polled>);
            all.add(Channel::Pushover, vec![pushover], clock);
        }
        if let Some(settings) = &settings.telegram {
            let telegram = Telegram::new(settings, Arc::clone(clock)).map_err(error(Channel::Telegram))?;
            let telegram = Arc::new(telegram);
            all.polled.push(Arc::clone(&telegram) as Arc<dyn Polled>);
            all.sent.insert(Channel::Telegram, Arc::clone(&telegram) as Arc<dyn SentMessages>);
            all.add(Channel::Telegram, vec![telegram], clock);
        }
        if let Some(settings) = &settings.slack {
            let slack = slack::connect(settings, clock).map_err(error(Channel::Slack))?;
            all.callbacks.extend(slack.callbacks);
            all.polled.extend(slack.polled);
            all.sent.insert(Channel::Slack, slack.sent);
            all.add(Channel::Slack, vec![slack.provider], clock);
        }
        for (channel, file) in &settings.templates {
            all.use_template(MessageTemplate::read(*channel, file).map_err(error(*channel))?, *channel);
        }
        Ok(all)
    }

    /// Adds a channel, if it has providers.
    fn add(&mut self, channel: Channel, providers: Vec<Arc<dyn Provider>>, clock: &SharedClock) {
        if !providers.is_empty() {
            let providers = Arc::new(Providers::new(providers, PROVIDERS_TIMEOUT, Arc::clone(clock)));
            self.by_channel.insert(channel, Arc::clone(&providers) as Arc<dyn Transport>);
            self.providers.insert(channel, providers);
        }
    }

    /// Puts a template in front of a channel, if it is set up.
    fn use_template(&mut self, template: MessageTemplate, channel: Channel) {
        if let Some(transport) = self.by_channel.remove(&channel) {
            let templated = Templated { template: template.clone(), channel: transport };
            self.by_channel.insert(channel, Arc::new(templated));
        }
        if let Some(sent) = self.sent.remove(&channel) {
            self.sent.insert(channel, Arc::new(Templated { template, channel: sent }));
        }
    }

    /// The channels by which messages can be sent. Without a terminal, the console is none of them.
    pub fn usable(&self) -> BTreeSet<Channel> {
        let is_usable = |channel: &Channel| *channel != Channel::Console || console::has_terminal();
        self.by_channel.keys().copied().filter(is_usable).collect()
    }
}

fn made<T: Transport>(transport: Result<T, impl ToString>) -> Result<Arc<dyn Transport>, String> {
    transport.map(|it| Arc::new(it) as Arc<dyn Transport>).map_err(|error| error.to_string())
}

/// A valid address of a contact method.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ContactAddress {
    pub address: String,
    /// Of a telephone number, if it is known.
    pub country_code: Option<u16>,
}

impl ContactAddress {
    /// A telephone number as older releases stored it: including the country's code.
    pub fn with_country_code(&self) -> Option<String> {
        Some(format!("+{}{}", self.country_code?, self.address))
    }
}

/// Checks an address; `country_code` was given separately.
///
/// # Errors
/// It is invalid for this channel.
pub fn check_address(
    channel: Channel,
    text: &str,
    country_code: Option<u16>,
) -> Result<ContactAddress, AddressError> {
    let address = match channel {
        // An exported drill stays one when it is applied again.
        _ if channel.spec().canary == Some(text.trim()) => text.trim().to_owned(),
        Channel::Email => address::email(text)?,
        Channel::Webhook | Channel::Subscription => address::url(text)?,
        Channel::Ntfy => ntfy::check_address(text)?,
        Channel::Console => CONSOLE_ADDRESS.to_owned(),
        Channel::Pushover => pushover::check_address(text)?,
        Channel::Telegram => telegram::check_address(text)?,
        Channel::Push => address::device(text)?,
        Channel::Slack => slack::check_address(text)?,
        Channel::Teams => teams::check_address(text)?,
        Channel::Gateway => gateway::check_address(text)?,
        Channel::Sms | Channel::Phone => {
            let read = address::phone(text, country_code)?;
            return Ok(ContactAddress { address: read.number, country_code: read.country_code });
        }
    };
    Ok(ContactAddress { address, country_code: None })
}

/// Checks the address of a team channel.
///
/// # Errors
/// It is invalid for this channel.
pub fn check_team_address(channel: Channel, text: &str) -> Result<String, AddressError> {
    if channel == Channel::Slack {
        return slack::check_channel(text);
    }
    check_address(channel, text, None).map(|checked| checked.address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_checked_by_channel() {
        for (channel, text, kept) in [
            (Channel::Email, " ann@example.com ", Some("ann@example.com")),
            (Channel::Email, "ann", None),
            (Channel::Webhook, "https://example.com/x?y", Some("https://example.com/x?y")),
            (Channel::Webhook, "file:///etc/passwd", None),
            (Channel::Console, "", Some("console")),
            (Channel::Console, "drill", Some("drill")),
            (Channel::Sms, "+49 (170) 123-456", Some("170123456")),
            (Channel::Phone, "call me", None),
        ] {
            let read = check_address(channel, text, None);
            assert_eq!(read.ok().map(|it| it.address).as_deref(), kept, "{text}");
        }
        let code = check_address(Channel::Phone, "+49 170 123456", None).ok().and_then(|it| it.country_code);
        assert_eq!(code, Some(49));
    }
}
