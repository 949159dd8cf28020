//! Types and traits for the replies and delivery failure reports that providers send back, and for messages that
//! keep ringing until they are acknowledged.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use http::HeaderMap;
use pd_base::time::Timestamp;
use pd_domain::id::UserId;
use pd_domain::notification::reply::Choice;
use pd_domain::user::channel::Channel;
use pd_domain::user::consent::Consent;
use pd_pipeline::notify::transport::Fault;

/// The query string that a mobile app's button adds when it posts to a message's reply page. It makes the server
/// respond with a plain status instead of a page.
pub const APP_QUERY: &str = "app";

/// An inbound HTTP request from a provider.
#[derive(Clone, Copy, Debug)]
pub struct Callback<'a> {
    /// The exact URL that the provider requested, including the query. It is needed to verify the signature.
    pub url: &'a str,
    pub headers: &'a HeaderMap,
    pub body: &'a [u8],
}

/// A reply or report received from a provider.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Received {
    /// A recipient replied with text.
    Text {
        /// The provider's ID for the reply, used to ignore duplicates.
        id: String,
        channel: Channel,
        /// The author's address, in the form used by contact methods.
        from: String,
        text: String,
        /// When the reply was written according to the provider's clock, if reported.
        written_at: Option<Timestamp>,
        /// The receipt of the message being replied to, if the provider knows it.
        reply_to: Option<String>,
    },
    /// A recipient pressed a key or a button.
    Choice {
        id: String,
        /// The token of the original message.
        token: String,
        choice: Choice,
    },
    /// Someone sent a command. The provider knows which message the command refers to, but not who sent it.
    Command {
        id: String,
        /// The token of the original message.
        token: String,
        text: String,
    },
    /// A recipient asked for the current status.
    Question {
        /// The token of the original message.
        token: String,
    },
    /// A recipient opted out of SMS or opted back in. The provider sends the confirmation itself.
    Consent { from: String, consent: Consent, written_at: Option<Timestamp> },
    /// A message that the provider had accepted was not delivered.
    Undelivered {
        /// The token of the original message.
        token: String,
        /// The provider's ID for the message, as recorded in its outcome.
        receipt: String,
        failure: DeliveryFailure,
    },
    /// Like `Undelivered`, but from a provider that cannot attach a token to a message.
    UndeliveredReceipt {
        /// The channels that the provider serves.
        channels: Vec<Channel>,
        receipt: String,
        failure: DeliveryFailure,
    },
}

/// Why a message that a provider had accepted did not arrive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeliveryFailure {
    /// The name of the reporting provider, as shown in the server status.
    pub provider: String,
    pub fault: Fault,
    pub reason: String,
}

impl DeliveryFailure {
    /// Creates a failure that is specific to the recipient and does not reflect on the provider's health.
    pub fn of_recipient(provider: &str, reason: &str) -> Self {
        Self { provider: provider.to_owned(), fault: Fault::Recipient, reason: reason.to_owned() }
    }
}

/// Why a callback was rejected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CallbackError {
    /// The request could not be authenticated as coming from the provider.
    Forged,
    /// The request is malformed.
    Invalid(String),
}

/// The HTTP response to a provider's callback.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CallbackResponse {
    pub content_type: &'static str,
    pub body: String,
}

/// A provider that calls `pd` at `/answers/NAME`.
pub trait Callbacks: Send + Sync + 'static {
    fn name(&self) -> &'static str;

    /// Verifies the callback's signature and parses its contents.
    ///
    /// # Errors
    /// Returns an error if the callback is forged or malformed.
    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError>;

    /// Builds the response to a callback. `confirmations` has one text for each reply, telling its author the
    /// current status.
    fn respond(&self, callback: &Callback<'_>, confirmations: &[String]) -> CallbackResponse;

    /// Runs the [chat request](crate::chat::Request) in a callback that [`Self::read`] has accepted, and builds the
    /// response. Returns `None` if the callback has none.
    fn run_chat_request<'a>(&'a self, _callback: &Callback<'_>) -> Option<BoxFuture<'a, CallbackResponse>> {
        None
    }
}

/// A provider that can be polled for replies, so that `pd` needs no public address.
pub trait Polled: Send + Sync {
    /// Returns the key under which the polling position and the process that owns the poller are stored.
    ///
    /// Returns `None` if every process polls. In that case, the provider must either deliver each reply to only one
    /// process, or return only delivery reports, which are idempotent.
    fn name(&self) -> Option<&'static str>;

    /// Waits up to a minute for the next replies. The implementation backs off after an error, and may return the
    /// same reply more than once.
    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll>;

    /// Sends the current status to the author of a reply. Failures are not retried.
    fn respond<'a>(&'a self, to: &'a Received, confirmation: &'a str) -> BoxFuture<'a, ()>;

    /// Returns the problem, if this process's recent polls have failed.
    fn problem(&self) -> Option<PollProblem> {
        None
    }

    /// Returns the interface for controlling ringing messages, or `None` if this provider's messages do not ring.
    fn rings(&self) -> Option<&dyn Rings> {
        None
    }
}

/// Why replies cannot be fetched.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PollProblem {
    pub provider: &'static str,
    pub reason: Arc<str>,
    /// What an administrator must change, if the problem will not resolve itself.
    pub todo: Option<&'static str>,
}

/// The parts of the state that a polled provider needs.
pub struct Awaited<'a> {
    /// The latest position that the provider returned to any process. All replies before it have been decided.
    pub position: Option<&'a str>,
    /// Returns the messages, across all providers, for which a delivery report may still arrive. The list is
    /// computed on each call.
    pub messages: &'a (dyn Fn() -> Vec<AwaitedMessage> + Sync),
}

/// A message that a provider has accepted, and has not reported as failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AwaitedMessage {
    pub channel: Channel,
    pub receipt: Arc<str>,
    /// The token to use in a delivery report about the message.
    pub token: String,
    pub sent_at: Timestamp,
}

/// The result of polling a provider once.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Poll {
    /// The replies and reports, oldest first.
    pub received: Vec<Received>,
    /// The position to resume from once these items are decided, or `None` if it is unchanged.
    pub position: Option<String>,
    /// Whether the poll failed. Another process may be able to reach the provider.
    pub has_failed: bool,
}

impl Poll {
    pub fn of(received: Vec<Received>) -> Self {
        Self { received, ..Self::default() }
    }

    pub fn failed() -> Self {
        Self { has_failed: true, ..Self::default() }
    }
}

/// A message that its recipient can still confirm.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RingingMessage {
    /// The provider's ID for the message, as recorded in its outcome.
    pub receipt: Arc<str>,
    /// The reply token to use when the recipient confirms the message.
    pub token: String,
}

/// Selects the messages that should stop ringing.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Silence {
    /// The message with this receipt.
    Message(Arc<str>),
    /// All messages about the incident with this `Q` ID. Used when a message has no receipt because its outcome is
    /// unknown.
    Incident(String),
    /// All of this user's test messages. Used when a test message has no receipt.
    Tests(UserId),
}

/// A provider whose messages keep ringing until they are confirmed or canceled.
pub trait Rings: Send + Sync {
    fn channel(&self) -> Channel;

    /// Maximum time for which a message rings.
    fn duration(&self) -> Duration;

    /// Replaces the set of messages that [`Polled::next`] watches for confirmations.
    fn watch(&self, ringing: Vec<RingingMessage>);

    /// Stops the selected messages from ringing. Returns whether the provider confirmed this. Safe to retry.
    fn silence<'a>(&'a self, target: &'a Silence) -> BoxFuture<'a, bool>;
}
