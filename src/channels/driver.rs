//! The driver that each channel module provides. It defines the channel's address validation, previews and setup.

use std::fmt;
use std::sync::Arc;

use pd_base::address::AddressError;
use pd_base::clock::SharedClock;
use pd_base::config::Section;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Transport};

use crate::Settings;
use crate::chat::ChatApp;
use crate::email::Email;
use crate::preview::Preview;
use crate::providers::Provider;
use crate::receivers::AddressPolicy;
use crate::replies::{Callbacks, Polled};

pub(crate) struct Driver {
    pub(crate) channel: Channel,
    pub(crate) addresses: Addresses,
    /// Renders what the channel would send. Requires no settings.
    pub(crate) preview: fn(&Message) -> Preview,
    pub(crate) setup: Setup,
}

/// Validates an address and returns it in its stored form.
type Check = fn(&str) -> Result<String, AddressError>;

#[derive(Clone, Copy)]
pub(crate) enum Addresses {
    /// One check that applies to both users and team channels.
    Text(Check),
    Separate {
        user: Check,
        team: Check,
    },
    /// A phone number. The country code may be given in a separate field.
    Phone,
}

/// How a channel is configured and connected. Connecting fails if the channel cannot load the system's certificates
/// or a file named in its settings.
#[derive(Clone, Copy)]
pub(crate) enum Setup {
    /// Reads the `[deliver.NAME]` section, except for `template_file`. The function also receives the settings that
    /// all channels share, and returns `None` if the channel is not configured.
    Section(fn(&mut Section<'_, '_>, &Settings) -> Option<Configured>),
    /// Connects using only the shared settings.
    Shared(fn(&Deps<'_>) -> Result<Connection, String>),
}

type Connect = dyn Fn(&Deps<'_>) -> Result<Connection, String> + Send + Sync;

/// A channel whose configuration section has been parsed. Its secrets are read only when it connects.
#[derive(Clone)]
pub(crate) struct Configured(Arc<Connect>);

impl Configured {
    pub(crate) fn new<S: Send + Sync + 'static>(
        settings: S,
        connect: fn(&S, &Deps<'_>) -> Result<Connection, String>,
    ) -> Self {
        Self(Arc::new(move |deps| connect(&settings, deps)))
    }

    pub(crate) fn connect(&self, deps: &Deps<'_>) -> Result<Connection, String> {
        self.0(deps)
    }
}

impl fmt::Debug for Configured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Configured")
    }
}

/// The dependencies that a channel needs in order to connect.
pub(crate) struct Deps<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) clock: &'a SharedClock,
    pub(crate) email: Option<&'a Arc<Email>>,
    /// The Twilio and gateway providers. Each can serve more than one channel.
    pub(crate) providers: &'a [(Channel, Provider)],
}

impl Deps<'_> {
    pub(crate) fn providers_of(&self, channel: Channel) -> Vec<Provider> {
        let matching = self.providers.iter().filter(|(served, _)| *served == channel);
        matching.map(|(_, provider)| provider.clone()).collect()
    }
}

/// How a channel sends messages and receives replies.
pub(crate) struct Connection {
    pub(crate) route: Route,
    pub(crate) callbacks: Vec<Arc<dyn Callbacks>>,
    pub(crate) polled: Vec<Arc<dyn Polled>>,
    pub(crate) chat: Option<ChatApp>,
    /// Whether addresses must include a server URL. This is the case if no default server is configured.
    pub(crate) needs_url: bool,
    /// The policy on which hosts may be contacted. Set only for channels whose addresses are user-supplied URLs.
    pub(crate) policy: Option<AddressPolicy>,
}

pub(crate) enum Route {
    /// Sends directly to each receiver. A failure at one address says nothing about other addresses.
    Direct(Arc<dyn Transport>),
    /// Sends through the first provider that works. Provider problems appear in the server status and in
    /// self-monitoring. A channel with no providers cannot be used.
    Providers(Vec<Provider>),
}

impl Connection {
    pub(crate) fn direct(transport: Result<impl Transport, impl ToString>) -> Result<Self, String> {
        Ok(Self::with_route(Route::Direct(Arc::new(transport.map_err(|error| error.to_string())?))))
    }

    pub(crate) fn providers(providers: Vec<Provider>) -> Self {
        Self::with_route(Route::Providers(providers))
    }

    pub(crate) fn with_route(route: Route) -> Self {
        Self { route, callbacks: Vec::new(), polled: Vec::new(), chat: None, needs_url: false, policy: None }
    }
}
