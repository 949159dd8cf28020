//! Sets up a process's channels and reports the status of their providers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_base::time::Timestamp;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Transport};
use pd_wire::status;

use crate::chat::ChatApp;
use crate::driver::{Connection, Deps, Route, Setup};
use crate::email::Email;
use crate::gateway::Gateways;
use crate::message_template::{MessageTemplate, Templated};
use crate::preview::Preview;
use crate::providers::{ProviderProblem, Providers};
use crate::receivers::AddressPolicy;
use crate::replies::{Callbacks, PollProblem, Polled};
use crate::{AddressRules, DRIVERS, Settings, console, driver_of, twilio};

/// Why a channel cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot send {} notifications: {reason}", channel.name())]
    Channel { channel: Channel, reason: String },
    #[error("cannot run Mattermost commands: {0}")]
    Mattermost(String),
}

/// The transports of a process.
#[derive(Default)]
pub struct Transports {
    pub by_channel: BTreeMap<Channel, Arc<dyn Transport>>,
    /// The email transport, which is also used outside of notifications.
    pub email: Option<Arc<Email>>,
    /// The providers of each channel that uses providers.
    pub providers: BTreeMap<Channel, Arc<Providers>>,
    /// Providers that deliver replies to `/answers/NAME`.
    pub callbacks: Vec<Arc<dyn Callbacks>>,
    /// Providers that can be polled for replies.
    pub polled: Vec<Arc<dyn Polled>>,
    /// The chat apps through which people work on incidents.
    pub chats: Vec<Arc<ChatApp>>,
    templates: BTreeMap<Channel, MessageTemplate>,
    needs_ntfy_url: bool,
    policies: BTreeMap<Channel, AddressPolicy>,
}

impl Transports {
    pub fn new(settings: &Settings, clock: &SharedClock) -> Result<Self, Error> {
        settings.proxy.log();
        let error = |channel| move |reason: String| Error::Channel { channel, reason };
        let email = settings
            .email
            .as_ref()
            .map(|email| Email::from_settings(email, &settings.proxy, Arc::clone(clock)));
        let email = email.transpose().map_err(error(Channel::Email))?.map(Arc::new);
        let mut transports = Self { email: email.clone(), ..Self::default() };
        let mut providers = Vec::new();
        if let Some(twilio) = &settings.twilio {
            let twilio = twilio::connect(twilio, &settings.proxy, clock).map_err(error(Channel::Sms))?;
            providers.extend(twilio.providers);
            transports.callbacks.extend(twilio.callbacks);
            transports.polled.push(twilio.polled);
        }
        let gateways =
            Gateways::new(&settings.gateways, &settings.proxy, clock).map_err(error(Channel::Gateway))?;
        providers.extend(gateways.providers());
        transports.callbacks.extend(gateways.callbacks());
        if let Some(mattermost) = &settings.mattermost {
            let (callbacks, app) = mattermost.connect(&settings.proxy, clock).map_err(Error::Mattermost)?;
            transports.callbacks.push(callbacks);
            transports.chats.push(Arc::new(app));
        }
        for (channel, file) in &settings.templates {
            transports
                .templates
                .insert(*channel, MessageTemplate::read(*channel, file).map_err(error(*channel))?);
        }
        let deps = Deps { settings, clock, email: email.as_ref(), providers: &providers };
        for driver in &DRIVERS {
            let connected = match (driver.setup, settings.configured.get(&driver.channel)) {
                (Setup::Shared(connect), _) => connect(&deps),
                (Setup::Section(_), Some(configured)) => configured.connect(&deps),
                (Setup::Section(_), None) => continue,
            };
            transports.add(driver.channel, connected.map_err(error(driver.channel))?, clock);
        }
        Ok(transports)
    }

    fn add(&mut self, channel: Channel, connection: Connection, clock: &SharedClock) {
        self.callbacks.extend(connection.callbacks);
        self.polled.extend(connection.polled);
        self.chats.extend(connection.chat.map(Arc::new));
        self.needs_ntfy_url |= connection.needs_url;
        self.policies.extend(connection.policy.map(|policy| (channel, policy)));
        let mut transport: Arc<dyn Transport> = match connection.route {
            Route::Direct(transport) => transport,
            Route::Providers(list) if list.is_empty() => return,
            Route::Providers(list) => {
                let providers = Arc::new(Providers::new(list, Arc::clone(clock)));
                self.providers.insert(channel, Arc::clone(&providers));
                providers
            }
        };
        if let Some(template) = self.templates.get(&channel).cloned() {
            transport = Arc::new(Templated { template, transport });
        }
        self.by_channel.insert(channel, transport);
    }

    /// Returns the channels that can send messages. The console is included only if there is a terminal.
    pub fn usable(&self) -> BTreeSet<Channel> {
        let is_usable = |channel: &Channel| *channel != Channel::Console || console::has_terminal();
        self.by_channel.keys().copied().filter(is_usable).collect()
    }

    pub fn address_rules(&self) -> AddressRules {
        let international = self.providers.iter().filter(|(_, providers)| providers.need_country_code());
        let gateways = self
            .providers
            .get(&Channel::Gateway)
            .into_iter()
            .flat_map(|providers| providers.address_prefixes());
        // Do not warn about email. Every user starts with an email address, and `pd check` already reports a
        // missing SMTP relay once for all users.
        let optional = Channel::for_users().filter(|channel| *channel != Channel::Email);
        AddressRules {
            needs_country_code: international.map(|(channel, _)| *channel).collect(),
            needs_ntfy_url: self.needs_ntfy_url,
            policies: self.policies.clone(),
            gateways: gateways.map(str::to_owned).collect(),
            without_provider: optional.filter(|channel| !self.by_channel.contains_key(channel)).collect(),
        }
    }

    /// Returns the transports whose messages are updated when their incidents change.
    pub fn with_updates(&self) -> BTreeMap<Channel, Arc<dyn Transport>> {
        self.by_channel.clone().into_iter().filter(|(channel, _)| channel.spec().updates).collect()
    }

    /// Returns the phone numbers and email addresses that messages are sent from.
    pub fn senders(&self) -> BTreeMap<Channel, Vec<String>> {
        let senders = self.by_channel.iter().map(|(channel, transport)| (*channel, transport.senders()));
        senders.filter(|(_, senders)| !senders.is_empty()).collect()
    }

    /// Previews what a channel would send, whether or not it is configured.
    pub fn preview(&self, channel: Channel, message: &Message) -> Preview {
        let templated = self.templates.get(&channel).map(|template| template.apply(message));
        (driver_of(channel).preview)(templated.as_ref().unwrap_or(message))
    }

    /// Returns every configured provider with its last known problem. The list ends with an entry for each provider
    /// whose replies cannot be fetched. Those entries use `answers` as the channel name. A chat app whose channels
    /// or user groups are out of date gets an entry with the channel name `chat`.
    pub fn statuses(&self) -> Vec<status::Provider> {
        let relays =
            self.email.iter().flat_map(|email| email.relay_statuses()).map(|relay| status::Provider {
                channel: Channel::Email.name().to_owned(),
                name: relay.relay,
                problem: relay.problem.as_ref().map(|problem| problem.reply.to_string()),
                todo: relay.problem.and_then(|problem| problem.remedy).map(str::to_owned),
                reported_at: None,
            });
        let polls =
            self.polled.iter().filter_map(|polled| polled.problem()).map(|problem| status::Provider {
                channel: "answers".to_owned(),
                name: problem.provider.to_owned(),
                problem: Some(problem.reason.to_string()),
                todo: problem.todo.map(str::to_owned),
                reported_at: None,
            });
        let chats = self.chats.iter().filter_map(|app| {
            Some(status::Provider {
                channel: status::CHAT_CHANNEL.to_owned(),
                name: app.label.to_lowercase(),
                problem: Some(app.sync_problem.lock().clone()?),
                todo: Some("pd keeps trying; pages are not affected".to_owned()),
                reported_at: None,
            })
        });
        relays.chain(self.provider_statuses()).chain(polls).chain(chats).collect()
    }

    /// Returns each provider's name, along with any problem that an administrator must fix. SMTP relays are
    /// reported separately.
    pub fn blocked(&self) -> Vec<(String, Option<String>)> {
        let blocked = |provider: status::Provider| {
            let problem =
                provider.problem.zip(provider.todo).map(|(problem, todo)| format!("{problem}; {todo}"));
            (format!("{}/{}", provider.channel, provider.name), problem)
        };
        self.provider_statuses().map(blocked).collect()
    }

    /// Records a provider status from another server. The status is ignored unless its problem came from a failed
    /// delivery report.
    pub fn note_peer_status(&self, status: &status::Provider) {
        let reported_at = status.reported_at.as_deref().and_then(Timestamp::parse);
        let providers = self.providers.iter().find(|(channel, _)| channel.name() == status.channel);
        if let (Some((_, providers)), Some(reply)) = (providers, &status.problem) {
            let todo = status.todo.as_deref().map(Arc::from);
            providers.note_peer_report(
                &status.name,
                ProviderProblem { reply: reply.as_str().into(), todo, reported_at },
            );
        }
    }

    /// Describes why replies cannot be fetched, or returns `None` if no provider has a polling problem.
    pub fn reply_problem(&self) -> Option<String> {
        let describe = |PollProblem { provider, reason, todo }| match todo {
            Some(todo) => format!("{provider}: {reason}; {todo}"),
            None => format!("{provider}: {reason}"),
        };
        let problems: Vec<_> =
            self.polled.iter().filter_map(|polled| polled.problem()).map(describe).collect();
        (!problems.is_empty()).then(|| problems.join(", "))
    }

    fn provider_statuses(&self) -> impl Iterator<Item = status::Provider> {
        self.providers.iter().flat_map(|(channel, providers)| {
            providers.statuses().into_iter().map(|provider| status::Provider {
                channel: channel.name().to_owned(),
                name: provider.name,
                problem: provider.problem.as_ref().map(|problem| problem.reply.to_string()),
                todo: provider
                    .problem
                    .as_ref()
                    .and_then(|problem| problem.todo.as_deref())
                    .map(str::to_owned),
                reported_at: provider
                    .problem
                    .and_then(|problem| problem.reported_at)
                    .map(Timestamp::to_iso_millis),
            })
        })
    }
}
