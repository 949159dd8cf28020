//! The dependencies that the rest of the process provides to the API.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_channels::chat::ChatApp;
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
use pd_wire::buffer::Mode;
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
    /// Reads the incidents replica together with its journal position. The result is at least as recent as
    /// `incidents`.
    pub state_reader: Arc<dyn StateReader>,
    pub archive: Arc<dyn Archive>,
    /// Reads events in the form in which they were received.
    pub events: Arc<dyn EventSource>,
    pub commands: Arc<dyn Commands>,
    /// The routes that accept events.
    pub event_routes: Router,
    pub sources: Arc<dyn AlertSources>,
    /// Encrypts and decrypts contact data, and signs links.
    pub keyring: Arc<Keyring>,
    /// Generates tokens, routing keys and request IDs.
    pub ids: SharedIds,
    pub clock: SharedClock,
    pub settings: Settings,
    /// The status of this process.
    pub process: watch::Receiver<Arc<Process>>,
    /// Status reports from the installation's processes. Empty if the store supports only one process.
    pub peers: watch::Receiver<Arc<Vec<ProcessReport>>>,
    /// Triggers an immediate reload of `peers` from the store.
    pub refresh_peers: Arc<tokio::sync::Notify>,
    pub drills: Arc<dyn Drills>,
    pub token_uses: Arc<TokenUses>,
    pub recorder: Arc<dyn ActivityRecorder>,
    pub email_relays: Arc<dyn EmailRelays>,
    pub previews: Arc<dyn MessagePreviews>,
    /// Downloads calendars.
    pub downloads: pd_channels::receivers::Downloads,
    /// The providers that forward users' replies.
    pub callbacks: Vec<Arc<dyn Callbacks>>,
    pub chats: Vec<Arc<ChatApp>>,
    /// The notification providers for each channel. Delivery reports are passed on to them.
    pub providers: BTreeMap<Channel, Arc<pd_channels::Providers>>,
    /// Renders the metrics in the Prometheus text format.
    pub metrics: Arc<dyn Fn() -> String + Send + Sync>,
}

/// How long a failed read of the archive waits for the server to notice a database outage.
const OUTAGE_WAIT: std::time::Duration = std::time::Duration::from_secs(3);

impl Deps {
    /// Whether the archive can be expected to respond. During a database outage, the views that responders need
    /// leave out archived incidents instead of failing.
    pub fn has_archive(&self) -> bool {
        let is_relayed =
            self.process.borrow().buffer.as_ref().is_some_and(|buffer| buffer.mode == Mode::Relayed);
        !is_relayed && !self.incidents.borrow().outages.is_local()
    }

    /// Waits for a read of the archive, but returns an empty result if an outage begins meanwhile.
    pub(crate) async fn unless_outage<T: Default, E>(
        &self,
        read: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut incidents = self.incidents.clone();
        let outage = async { incidents.wait_for(|state| state.outages.is_local()).await.is_ok() };
        let read = async {
            let result = read.await;
            if result.is_err() && self.process.borrow().buffer.is_some() {
                self.clock.sleep(OUTAGE_WAIT).await;
            }
            result
        };
        tokio::select! {
            result = read => result,
            true = outage => Ok(T::default()),
        }
    }
}

impl std::fmt::Debug for Deps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Parts").field("settings", &self.settings).finish_non_exhaustive()
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Settings {
    /// The URL at which clients reach this installation, which is also the prefix of `html_url`. If a request is
    /// for the same host, links in the response use this URL's scheme.
    pub public_url: Option<Url>,
    /// Overrides the prefix of `html_url`, for clients that require a particular format.
    pub html_origin: Option<Url>,
    /// Whether the listener itself serves TLS.
    pub tls: bool,
    /// The rate limit per token, or `None` if there is no limit.
    pub requests_per_minute: Option<u32>,
    /// Maximum number of connections to `GET /stream`.
    pub streams_max: usize,
    /// Whether users who are on call together see each other's contact data.
    pub on_call_contacts: bool,
    /// The names or IDs of the teams whose members follow SSO groups.
    pub sso_teams: Vec<Arc<str>>,
    /// The channels for which a provider is configured.
    pub channels: BTreeSet<Channel>,
    /// The phone numbers and email addresses that messages are sent from.
    pub senders: BTreeMap<Channel, Vec<String>>,
    /// The configured providers' requirements for addresses.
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
            sso_teams: Vec::new(),
            channels: BTreeSet::from([Channel::Console, Channel::Webhook, Channel::Email]),
            senders: BTreeMap::new(),
            address_rules: pd_channels::AddressRules::default(),
        }
    }
}

/// Reads the replica of the incidents stage together with its journal position.
pub trait StateReader: Send + Sync + 'static {
    fn current(&self) -> StateAt;

    /// Waits until the state includes every event that any server has accepted so far. Returns `false` if that takes
    /// too long, as it can during a flood.
    fn wait_for_events(&self) -> BoxFuture<'_, bool>;
}

/// A state of the incidents stage, together with its journal position.
#[derive(Clone, Debug)]
pub struct StateAt {
    /// The slot of the next entry.
    pub next_slot: u64,
    /// The state after all entries before that slot.
    pub state: Arc<State>,
}

/// Reads complete events.
pub trait EventSource: Send + Sync + 'static {
    /// Returns the event at this address from the intake journal or the archive, or `None` if it has expired.
    fn event(&self, address: EventAddress) -> BoxFuture<'_, Result<Option<StoredEvent>, journal::Error>>;
}

pub trait Commands: Send + Sync + 'static {
    /// Stores the command durably, and returns its result once the replica in [`Deps::incidents`] includes it, so
    /// that the caller reads its own write. If the actor's token has already used the idempotency key, the earlier
    /// result is returned.
    fn submit(
        &self,
        actor: Actor,
        idempotency_key: Option<Arc<str>>,
        operation: Operation,
    ) -> BoxFuture<'_, Result<CommandResult, SubmitError>>;
}

pub trait ActivityRecorder: Send + Sync + 'static {
    /// Waits until the activity that this process has seen so far is recorded in the state. Gives up after a
    /// timeout.
    fn catch_up(&self) -> BoxFuture<'_, ()>;
}

/// Access to the endpoints that alert sources send to.
pub trait AlertSources: Send + Sync + 'static {
    /// Returns this process's ingest records that follow the record with ID `after`.
    fn ingest_records(&self, after: u64) -> Vec<Arrival>;

    /// Returns this process's ingest records since `since`. The result also includes events that had no effect,
    /// regardless of which process received them. If `service` is given, records for other services are omitted.
    fn ingest_records_since(&self, since: Timestamp, service: Option<&str>) -> Vec<Arrival>;

    /// Accepts an incoming email, and returns once its events are durable.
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

/// Runs drills, which are failures that this process injects into itself.
pub trait Drills: Send + Sync + 'static {
    /// All recorded drills, oldest first.
    fn all(&self) -> Vec<Drill>;

    /// Returns every kind of drill. If a kind cannot be started, its entry includes the reason.
    fn kinds(&self) -> BoxFuture<'_, Result<Vec<DrillKind>, DrillRequestError>>;

    /// Returns the error that starting the drill would return.
    fn check(&self, new: NewDrill) -> BoxFuture<'_, Result<(), DrillRequestError>>;

    /// Starts a drill, and returns once it is recorded.
    fn start(&self, new: NewDrill) -> BoxFuture<'_, Result<Drill, DrillRequestError>>;

    /// Stops the injected failure.
    fn stop(&self, id: String) -> BoxFuture<'_, Result<Drill, DrillRequestError>>;
}

pub trait EmailRelays: Send + Sync + 'static {
    /// Returns the last known status of each relay.
    fn statuses(&self) -> Vec<MailRelay>;

    /// Connects to each relay without sending an email.
    fn test(&self) -> BoxFuture<'_, Vec<MailRelay>>;
}

/// Renders messages without sending them.
pub trait MessagePreviews: Send + Sync + 'static {
    /// Returns the message that a user would receive about an incident, or `None` if the user does not exist.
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

/// The reason why submitting a command produced no result.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SubmitError {
    /// The store failed. The command was not stored; it can be sent again later.
    #[error("the command could not be stored: {reason}")]
    Unavailable { reason: String, retry_after: Duration },
    /// The server is working without its database, which this command needs.
    #[error("{reason}")]
    NeedsDatabase { reason: &'static str, retry_after: Duration },
    /// Too many commands are waiting. The command was not stored; it can be sent again later.
    #[error("too many requests are queued")]
    Overloaded { retry_after: Duration },
    /// Either the command is durable but was not processed before the request timed out, or the store did not
    /// confirm in time that it is durable.
    #[error("command {id} was accepted but has not been processed yet")]
    Pending { id: Uuid },
}
