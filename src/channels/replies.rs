//! What providers pass on from people who got messages: answers, and reports that messages did not arrive. And messages that
//! ring until somebody answers.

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

/// The query with which the button of an app posts to the page of a message. It gets a status, and no page.
pub const APP_QUERY: &str = "app";

/// A request of a provider.
#[derive(Clone, Copy, Debug)]
pub struct Callback<'a> {
    /// As the provider called it, with its query: signatures cover it.
    pub url: &'a str,
    pub headers: &'a HeaderMap,
    pub body: &'a [u8],
}

/// What a provider passes on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Received {
    /// Somebody wrote back.
    Text {
        /// The provider's id of it, so that a repetition does nothing.
        id: String,
        channel: Channel,
        /// The address of whoever wrote, as contact methods have it.
        from: String,
        text: String,
        /// By the provider's clock, if it says.
        written_at: Option<Timestamp>,
        /// The receipt of the message that it replies to, if the provider knows.
        reply_to: Option<String>,
    },
    /// Somebody pressed a key or a button.
    Choice {
        id: String,
        /// That of the message.
        token: String,
        choice: Choice,
    },
    /// Somebody wrote a command, and the provider knows the message but not who wrote.
    Command {
        id: String,
        /// That of the message.
        token: String,
        text: String,
    },
    /// Somebody wants to know how things stand.
    Question {
        /// That of the message.
        token: String,
    },
    /// Somebody has told the provider to stop text messages, or to send them again. The provider replies itself.
    Consent { from: String, consent: Consent, written_at: Option<Timestamp> },
    /// A message did not arrive after all.
    Undelivered {
        /// That of the message.
        token: String,
        /// The provider's id of the message, as in its outcome.
        receipt: String,
        failure: DeliveryFailure,
    },
    /// The same, from a provider that has no room for a token.
    UndeliveredReceipt {
        /// Those by which the provider sends.
        channels: Vec<Channel>,
        receipt: String,
        failure: DeliveryFailure,
    },
}

/// Why a message that a provider had accepted did not arrive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeliveryFailure {
    /// The name of the provider that reports it, as in the status.
    pub provider: String,
    pub fault: Fault,
    pub reason: String,
}

impl DeliveryFailure {
    /// A failure that says nothing about the provider's health.
    pub fn of_recipient(provider: &str, reason: &str) -> Self {
        Self { provider: provider.to_owned(), fault: Fault::Recipient, reason: reason.to_owned() }
    }
}

/// Why a callback is refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CallbackError {
    /// It does not prove that it comes from the provider.
    Forged,
    /// It cannot be understood.
    Invalid(String),
}

/// The answer to a provider's request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CallbackResponse {
    pub content_type: &'static str,
    pub body: String,
}

/// A provider that calls `pd` at `/answers/NAME`.
pub trait Callbacks: Send + Sync + 'static {
    fn name(&self) -> &'static str;

    /// Checks the signature, and reads what came.
    ///
    /// # Errors
    /// It is refused.
    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError>;

    /// `said` has a text for whoever answered, for each answer: how things stand now.
    fn respond(&self, callback: &Callback<'_>, said: &[String]) -> CallbackResponse;
}

/// A provider that can be asked for answers, so that `pd` needs no public address.
pub trait Polled: Send + Sync + 'static {
    /// Under which its owner and its position are stored. `None`: every process asks, and the provider chooses one of them
    /// for each answer, or returns only delivery reports, which are idempotent.
    fn name(&self) -> Option<&'static str>;

    /// Waits for the next answers, at most a minute. It pauses by itself after an error. It may return answers again.
    fn next<'a>(&'a self, awaited: &'a Awaited<'_>) -> BoxFuture<'a, Poll>;

    /// Tells whoever answered how things stand now. Not repeated if it fails.
    fn respond<'a>(&'a self, to: &'a Received, said: &'a str) -> BoxFuture<'a, ()>;

    /// Why this process could not ask lately.
    fn problem(&self) -> Option<PollProblem> {
        None
    }

    /// `None`: its messages do not ring until somebody confirms them.
    fn rings(&self) -> Option<&dyn Rings> {
        None
    }
}

/// Why answers cannot be read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PollProblem {
    pub provider: &'static str,
    pub reason: Arc<str>,
    /// What an administrator has to change, if waiting does not help.
    pub todo: Option<&'static str>,
}

/// What the state says about a provider that is polled.
pub struct Awaited<'a> {
    /// The latest that the provider has given, in any process; all answers before it are decided.
    pub position: Option<&'a str>,
    /// The messages of all providers of which a report may still come, as they are when it is called.
    pub messages: &'a (dyn Fn() -> Vec<AwaitedMessage> + Sync),
}

/// A message that a provider has accepted, and has not reported as failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AwaitedMessage {
    pub channel: Channel,
    pub receipt: Arc<str>,
    /// For a report about it.
    pub token: String,
    pub sent_at: Timestamp,
}

/// What one request to a provider has brought.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Poll {
    /// Oldest first.
    pub received: Vec<Received>,
    /// Where to continue once these are decided. `None`: as before.
    pub position: Option<String>,
    /// Whether the provider could not be asked; another process may do better.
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
    /// As in its outcome.
    pub receipt: Arc<str>,
    /// For the answer that a confirmation is.
    pub token: String,
}

/// Messages that shall stop.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Silence {
    /// The one with this receipt.
    Message(Arc<str>),
    /// All about the incident with this `Q` id: one of them has no receipt, because its outcome is unknown.
    Incident(String),
    /// All tests of this user, for the same reason.
    Tests(UserId),
}

/// A provider whose messages ring until somebody confirms or cancels them.
pub trait Rings: Send + Sync {
    fn channel(&self) -> Channel;

    /// How long a message rings at most.
    fn duration(&self) -> Duration;

    /// Replaces the messages for which [`Polled::next`] waits.
    fn watch(&self, ringing: Vec<RingingMessage>);

    /// Returns whether the provider has confirmed it. It can be repeated.
    fn silence<'a>(&'a self, what: &'a Silence) -> BoxFuture<'a, bool>;
}
