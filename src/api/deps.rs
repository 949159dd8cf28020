//! What the API needs from the rest of the process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_channels::replies::Callbacks;
use pd_domain::access::actor::Actor;
use pd_domain::command::{CommandResult, Operation};
use pd_domain::event::EventAddress;
use pd_domain::id::UserId;
use pd_domain::incident::{Incident, StoredEvent};
use pd_domain::notify;
use pd_domain::state::State;
use pd_domain::user::Channel;
use pd_pipeline::ingest::RejectReason;
use pd_pipeline::keyring::Keyring;
use pd_store::archive::Archive;
use pd_store::journal;
use pd_wire::rest::drill::{Drill, DrillKind, NewDrill};
use pd_wire::rest::email_relay::MailRelay;
use pd_wire::rest::integration::Arrival;
use pd_wire::rest::message_preview::MessagePreview;
use pd_wire::status::{Process, ProcessReport};
use tokio::sync::watch;
use url::Url;
use uuid::Uuid;

use crate::inbound::Inbound;
use crate::inbound::email::Replies;
use crate::token_uses::TokenUses;

#[derive(Clone)]
pub struct Deps {
    /// This process's replica of the incidents stage.
    pub incidents: watch::Receiver<Arc<State>>,
    /// This process's replica of the notify stage.
    pub notify: watch::Receiver<Arc<notify::state::State>>,
    /// Reads the same replica with its position; at least as recent.
    pub state_reader: Arc<dyn StateReader>,
    pub archive: Arc<dyn Archive>,
    /// Events as they were received.
    pub events: Arc<dyn EventSource>,
    pub commands: Arc<dyn Commands>,
    /// The routes that take events.
    pub event_routes: Router,
    pub sources: Arc<dyn AlertSources>,
    /// Opens and seals contact data, signs links.
    pub keyring: Arc<Keyring>,
    /// Generates tokens, routing keys and request ids.
    pub ids: SharedIds,
    pub clock: SharedClock,
    pub settings: Settings,
    /// The status of this process.
    pub process: watch::Receiver<Arc<Process>>,
    /// Reports of the installation's processes; empty where there can be only one.
    pub peers: watch::Receiver<Arc<Vec<ProcessReport>>>,
    /// Makes the server read `peers` from the store now.
    pub refresh_peers: Arc<tokio::sync::Notify>,
    pub drills: Arc<dyn Drills>,
    pub token_uses: Arc<TokenUses>,
    pub recorder: Arc<dyn ActivityRecorder>,
    pub email_relays: Arc<dyn EmailRelays>,
    pub previews: Arc<dyn MessagePreviews>,
    /// Reads calendars.
    pub downloads: pd_channels::receivers::Downloads,
    /// Providers that pass on what people answered.
    pub callbacks: Vec<Arc<dyn Callbacks>>,
    /// The notification providers of each channel, which learn from delivery reports.
    pub providers: BTreeMap<Channel, Arc<pd_channels::Providers>>,
    /// The metrics in Prometheus' text format.
    pub metrics: Arc<dyn Fn() -> String + Send + Sync>,
}

impl std::fmt::Debug for Deps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Parts").field("settings", &self.settings).finish_non_exhaustive()
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// Where clients reach this installation. A request for the same host gets links with its scheme; `html_url` begins
    /// with it.
    pub public_url: Option<Url>,
    /// Replaces the beginning of `html_url`, for clients that insist on a certain form.
    pub html_origin: Option<Url>,
    /// Whether the listener itself serves TLS.
    pub tls: bool,
    /// For each token; `None`: no limit.
    pub requests_per_minute: Option<u32>,
    /// Maximum number of connections to `GET /stream`.
    pub streams_max: usize,
    /// Whether users who are on call together see each other's contact data.
    pub on_call_contacts: bool,
    /// The channels for which a provider is configured.
    pub channels: BTreeSet<Channel>,
    /// The telephone numbers and mail addresses that messages come from.
    pub senders: BTreeMap<Channel, Vec<String>>,
    /// What the configured providers require of addresses.
    pub address_rules: pd_channels::AddressRules,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            public_url: None,
            html_origin: None,
            tls: false,
            requests_per_minute: None,
            streams_max: 200,
            on_call_contacts: false,
            channels: BTreeSet::from([Channel::Console, Channel::Webhook, Channel::Email]),
            senders: BTreeMap::new(),
            address_rules: pd_channels::AddressRules::default(),
        }
    }
}

/// Reads the replica of the incidents stage with its position.
pub trait StateReader: Send + Sync + 'static {
    fn current(&self) -> StateAt;
}

/// A state with its position in the incidents' journal.
#[derive(Clone, Debug)]
pub struct StateAt {
    /// The slot of the next entry.
    pub next_slot: u64,
    /// The state after all entries before that slot.
    pub state: Arc<State>,
}

/// Reads complete events.
pub trait EventSource: Send + Sync + 'static {
    /// The event at this address, from the door's journal or from the archive; `None` if it has expired.
    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, journal::Error>>;
}

pub trait Commands: Send + Sync + 'static {
    /// Stores the command durably, and returns its result once the replica in [`Deps::incidents`] includes it, so that
    /// the caller reads its own write. An idempotency key that this actor's token has used before returns the earlier
    /// result.
    fn submit(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        ask: Operation,
    ) -> BoxFuture<'_, Result<CommandResult, SubmitError>>;
}

pub trait ActivityRecorder: Send + Sync + 'static {
    /// Returns once the state has this process's activity so far, or when that takes long.
    fn catch_up(&self) -> BoxFuture<'_, ()>;
}

/// The endpoints for senders.
pub trait AlertSources: Send + Sync + 'static {
    /// What came to this process after the arrival with this id.
    fn ingest_records(&self, after: u64) -> Vec<Arrival>;

    /// The same since a time, with what had no effect on any process; without what is for other services.
    fn ingest_records_since(&self, since: Timestamp, service: Option<&str>) -> Vec<Arrival>;

    /// Returns once the mail's events are durable.
    fn accept_email<'a>(
        &'a self,
        raw: &'a [u8],
        from: Option<String>,
        to: &'a [String],
        replies: &'a dyn Replies,
    ) -> BoxFuture<'a, Result<(), RejectReason>>;
}

impl AlertSources for Inbound {
    fn ingest_records(&self, after: u64) -> Vec<Arrival> {
        self.intake().ingest_records(after)
    }

    fn ingest_records_since(&self, since: Timestamp, service: Option<&str>) -> Vec<Arrival> {
        self.intake().ingest_records_since(since, service)
    }

    fn accept_email<'a>(
        &'a self,
        raw: &'a [u8],
        from: Option<String>,
        to: &'a [String],
        replies: &'a dyn Replies,
    ) -> BoxFuture<'a, Result<(), RejectReason>> {
        Box::pin(Inbound::accept_email(self, raw, from, to, replies))
    }
}

/// Failures that this process injects into itself.
pub trait Drills: Send + Sync + 'static {
    /// All recorded drills, oldest first.
    fn all(&self) -> Vec<Drill>;

    /// The kinds of drills, and why some cannot be started.
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<DrillKind>, DrillRequestError>>;

    /// Returns once the drill is recorded.
    fn start(&self, new: NewDrill) -> BoxFuture<'_, Result<Drill, DrillRequestError>>;

    /// Ends the injected failure.
    fn stop(&self, id: String) -> BoxFuture<'_, Result<Drill, DrillRequestError>>;
}

pub trait EmailRelays: Send + Sync + 'static {
    /// Their last known status.
    fn statuses(&self) -> Vec<MailRelay>;

    /// Connects to each relay without sending mail.
    fn test(&self) -> BoxFuture<'_, Vec<MailRelay>>;
}

/// Writes messages without sending them.
pub trait MessagePreviews: Send + Sync + 'static {
    /// What a user would be sent about an incident; `None`: the user does not exist.
    fn preview<'a>(
        &'a self,
        state: &'a State,
        user: UserId,
        incident: &'a Arc<Incident>,
        channel: Channel,
    ) -> BoxFuture<'a, Option<MessagePreview>>;
}

/// Why a request for a drill failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DrillRequestError {
    #[error("{0}")]
    Invalid(String),
    /// Not possible in the current state.
    #[error("{0}")]
    Conflict(String),
    #[error("drill {0} not found")]
    NotFound(String),
}

/// Why a command has no result.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SubmitError {
    /// The store failed. The command was not stored; it can be sent again later.
    #[error("the command could not be stored: {reason}")]
    Unavailable { reason: String, retry_after: Duration },
    /// Too many commands are waiting. The command was not stored; it can be sent again later.
    #[error("too many requests are queued")]
    Overloaded { retry_after: Duration },
    /// The command is durable but was not processed within the time that a client is kept waiting; or the store did not
    /// confirm in time that it is durable.
    #[error("command {id} was accepted but has not been processed yet")]
    Pending { id: Uuid },
}
