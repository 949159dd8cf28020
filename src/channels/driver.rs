//! What the file of a channel declares: how its addresses are checked, what its previews show, and how it is set up.

use std::fmt;
use std::sync::Arc;

use pd_base::address::AddressError;
use pd_base::clock::SharedClock;
use pd_base::config::Section;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::{Message, Transport};

use crate::Settings;
use crate::email::Email;
use crate::preview::Preview;
use crate::providers::Provider;
use crate::receivers::AddressPolicy;
use crate::replies::{Callbacks, Polled};

pub(crate) struct Driver {
    pub(crate) channel: Channel,
    pub(crate) addresses: Addresses,
    /// What the channel would send. It works without any settings.
    pub(crate) preview: fn(&Message) -> Preview,
    pub(crate) setup: Setup,
}

/// Returns an address as it is stored.
type Check = fn(&str) -> Result<String, AddressError>;

#[derive(Clone, Copy)]
pub(crate) enum Addresses {
    /// The same for users and for team channels.
    Text(Check),
    Separate {
        user: Check,
        team: Check,
    },
    /// Telephone numbers, whose country code may be given separately.
    Phone,
}

/// Connecting fails if a file that the settings name cannot be used, or the system's certificates.
#[derive(Clone, Copy)]
pub(crate) enum Setup {
    /// Reads `[deliver.NAME]`, except for `template_file`; it also gets the settings that channels share. `None`: the
    /// channel is not configured.
    Section(fn(&mut Section<'_, '_>, &Settings) -> Option<Configured>),
    /// Connects by the shared settings alone.
    Shared(fn(&Deps<'_>) -> Result<Connection, String>),
}

type Connect = dyn Fn(&Deps<'_>) -> Result<Connection, String> + Send + Sync;

/// A channel whose section was read. Its secrets are read only when it connects.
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

/// What a channel connects with.
pub(crate) struct Deps<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) clock: &'a SharedClock,
    pub(crate) email: Option<&'a Arc<Email>>,
    /// Those of Twilio and of the gateways, which serve several channels.
    pub(crate) providers: &'a [(Channel, Provider)],
}

impl Deps<'_> {
    pub(crate) fn providers_of(&self, channel: Channel) -> Vec<Provider> {
        let of_channel = self.providers.iter().filter(|(served, _)| *served == channel);
        of_channel.map(|(_, provider)| provider.clone()).collect()
    }
}

/// How a channel sends, and how answers come back.
pub(crate) struct Connection {
    pub(crate) route: Route,
    pub(crate) callbacks: Vec<Arc<dyn Callbacks>>,
    pub(crate) polled: Vec<Arc<dyn Polled>>,
    /// Whether addresses must name their server, because there is no default one.
    pub(crate) needs_url: bool,
    /// Which hosts may be reached, if users enter URLs.
    pub(crate) policy: Option<AddressPolicy>,
}

pub(crate) enum Route {
    /// Straight to a receiver, whose failures say nothing about other addresses.
    Direct(Arc<dyn Transport>),
    /// By the first provider that works; the status and self-monitoring report their problems. Without any, the channel
    /// cannot be used.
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
        Self { route, callbacks: Vec::new(), polled: Vec::new(), needs_url: false, policy: None }
    }
}
