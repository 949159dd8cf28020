//! The trait that channels implement to deliver messages. `pd_channels` has one file or directory per channel.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{TeamId, UserId};
use pd_domain::incident::{Incident, LogEntry, Status, StoredEvent};
use pd_domain::notification::id::NotificationId;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::on_call::shift_notice::ShiftNoticeKind;
use pd_domain::user::Urgency;

/// A message that is ready to be sent, with a decrypted address and up-to-date content.
#[derive(Clone, Debug)]
pub struct Message {
    /// An ID that is the same for every attempt, so that receivers can detect duplicates. It is `None` for a
    /// preview, and for an update to a message that was already sent.
    pub id: Option<NotificationId>,
    /// The ID of the earlier attempts, if the message was renumbered after a database outage.
    pub original_id: Option<NotificationId>,
    pub to: Addressee,
    pub kind: MessageKind,
    /// Whether this may duplicate an earlier message whose outcome is unknown. If so, the text warns about the
    /// possible duplicate.
    pub may_repeat: bool,
    /// The token that links a reply to this message's recipient and incidents, or `None` if the message cannot be
    /// replied to.
    pub token: Option<String>,
    /// Whether the text has a code or link that signs the recipient in.
    pub has_credential: bool,
    /// The output of the channel's template, which replaces the built-in text.
    pub text: Option<Arc<str>>,
    /// The base URL of this installation, without a trailing slash.
    pub public_url: Arc<str>,
    /// When this attempt began.
    pub at: Timestamp,
}

/// A message's recipient and address.
#[derive(Clone, Debug)]
pub struct Addressee {
    pub recipient: Recipient,
    pub name: Arc<str>,
    pub zone: Zone,
    /// The email address or URL. This is contact data, and must never be logged.
    pub address: String,
    /// A secret that authenticates the message to its receiver, for example by signing a webhook's body. It must
    /// never be logged.
    pub secret: Option<String>,
    /// Additional HTTP request headers. They must never be logged.
    pub headers: Vec<(Arc<str>, String)>,
    /// Whether the recipient wants emails that are short enough for a pager or an SMS.
    pub wants_short: bool,
}

#[derive(Clone, Debug)]
pub enum MessageKind {
    /// One incident, or a bundle of several with the most urgent first.
    Incidents(Vec<AboutIncident>),
    /// A shift starts or ends, or its test page is due.
    Shift(AboutShift),
    /// The recipient opted out of another contact method by texting STOP.
    OptedOut,
    Notice(NoticeText),
    /// A test that a user sent to check that messages arrive.
    Test {
        /// The code that verifies a new address.
        code: Option<String>,
        /// The test's urgency. It is low if the message only delivers the code, since that does not need to wake
        /// anyone.
        urgency: Urgency,
    },
}

impl Message {
    /// Returns the incidents that the message is about. Tests and shift messages have none.
    pub fn about(&self) -> &[AboutIncident] {
        match &self.kind {
            MessageKind::Incidents(about) => about,
            MessageKind::Shift(_)
            | MessageKind::OptedOut
            | MessageKind::Notice(_)
            | MessageKind::Test { .. } => &[],
        }
    }

    pub fn about_mut(&mut self) -> &mut [AboutIncident] {
        match &mut self.kind {
            MessageKind::Incidents(about) => about,
            MessageKind::Shift(_)
            | MessageKind::OptedOut
            | MessageKind::Notice(_)
            | MessageKind::Test { .. } => &mut [],
        }
    }

    /// Returns the ID as it is shown to receivers and templates, or `0-0-0` if the message has no ID.
    pub fn id_text(&self) -> String {
        self.original_id.or(self.id).map_or_else(|| "0-0-0".to_owned(), |id| id.to_string())
    }

    /// Returns the URL of the page where the recipient can reply about all of the message's incidents.
    pub fn reply_url(&self) -> Option<String> {
        Some(format!("{}/a/{}", self.public_url, self.token.as_ref()?))
    }

    /// Whether this is a test message, for which a reply only confirms delivery. Tests sent by users, verification
    /// codes and the test page before a shift all count.
    pub fn is_test(&self) -> bool {
        match &self.kind {
            MessageKind::Incidents(_) | MessageKind::OptedOut | MessageKind::Notice(_) => false,
            MessageKind::Shift(shift) => shift.kind == ShiftNoticeKind::Test,
            MessageKind::Test { .. } => true,
        }
    }

    /// Whether the message should break through quiet hours. Test messages do, so that users can confirm that a
    /// real page would get through. Updates about an incident that is already being handled do not.
    pub fn is_loud(&self) -> bool {
        let is_loud = |about: &AboutIncident| {
            let is_handled = about.purpose.informs() && about.incident.status != Status::Triggered;
            about.incident.urgency == Urgency::High && !is_handled
        };
        match &self.kind {
            MessageKind::Incidents(about) => about.iter().any(is_loud),
            MessageKind::Shift(_) => self.is_test(),
            MessageKind::OptedOut | MessageKind::Notice(_) => false,
            MessageKind::Test { urgency, .. } => *urgency == Urgency::High,
        }
    }
}

/// The text of a notice. Any part of it may contain user input.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NoticeText {
    /// A single line that makes sense by itself.
    pub headline: String,
    /// Further details, for channels that have room for them.
    pub lines: Vec<String>,
    /// The page where the recipient can take action.
    pub url: Option<String>,
}

/// The handoff that a message is about.
#[derive(Clone, Debug)]
pub struct AboutShift {
    pub kind: ShiftNoticeKind,
    pub schedule_name: Arc<str>,
    pub at: Timestamp,
    /// The end of the shift that starts at `at`.
    pub until: Option<Timestamp>,
    /// The user who is on call for that shift.
    pub next_user: Option<Arc<str>>,
}

/// An incident that a message is about.
#[derive(Clone, Debug)]
pub struct AboutIncident {
    pub purpose: Purpose,
    /// Explains the purpose if it is not obvious. May contain user input.
    pub explanation: Option<String>,
    pub incident: Arc<Incident>,
    /// The latest events of the incident's alerts as they were received, most informative first. Events that could
    /// not be read in time are omitted.
    pub events: Vec<StoredEvent>,
    /// The incident's long ID: `Q` followed by 13 characters.
    pub id: String,
    pub service_name: Arc<str>,
    pub policy_name: Arc<str>,
    /// The priority level, such as 1 for P1.
    pub priority: Option<u8>,
    pub lead_name: Option<Arc<str>>,
    /// The teams that own the incident's escalation policy.
    pub teams: Vec<(TeamId, Arc<str>)>,
    pub assignees: Vec<(UserId, Arc<str>)>,
    /// The log entry that records the event, or `None` if the message is for a user.
    pub entry: Option<AboutEntry>,
    /// The incident's REST URL.
    pub self_url: String,
    /// The signed URL of the incident's read-only web page.
    pub html_url: String,
    /// The URL of the page where the recipient can reply, or `None` if the message is not for a user.
    pub reply_url: Option<String>,
}

/// A log entry that a message is about.
#[derive(Clone, Debug)]
pub struct AboutEntry {
    /// The entry's long ID: `Q` followed by 13 characters.
    pub id: String,
    pub entry: LogEntry,
    /// The name of the user who caused the event, if any.
    pub agent_name: Option<Arc<str>>,
    /// The responder that the event is about.
    pub responder: Option<(UserId, Arc<str>)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The provider accepted the message.
    Sent {
        /// The provider's ID for the message.
        receipt: String,
        /// The errors from the providers that were tried before this one.
        failover: Option<String>,
    },
    /// The provider definitely did not accept the message, because of a problem on the provider's side. A later
    /// retry may succeed, and another provider may accept the message now.
    Retry {
        reason: String,
        /// The retry delay that the provider requested, if any.
        after: Option<Duration>,
        /// What an administrator must fix, if waiting will not help.
        todo: Option<&'static str>,
    },
    /// The provider is working, but is temporarily not accepting messages for this recipient, as with greylisting
    /// or a full mailbox.
    Deferred { reason: String, after: Duration },
    /// The provider permanently rejected this address or this text, and any other provider would reject it too.
    Permanent { reason: String },
    /// It is unknown whether the provider accepted the message.
    Unknown { reason: String },
}

impl Outcome {
    /// Returns the outcome for a message that was accepted by the first provider tried.
    pub fn sent(receipt: impl Into<String>) -> Self {
        Self::Sent { receipt: receipt.into(), failover: None }
    }

    /// Returns the reason for the failure, or the receipt if the message was sent.
    pub fn into_text(self) -> String {
        match self {
            Self::Sent { receipt, .. } => receipt,
            Self::Retry { reason, .. }
            | Self::Deferred { reason, .. }
            | Self::Permanent { reason }
            | Self::Unknown { reason } => reason,
        }
    }
}

/// The cause of a failed delivery, whether the provider reports it immediately or in a later delivery report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The problem is the address or its owner, so another provider would fail as well.
    Recipient,
    /// The problem is the content, so other messages to the same address may still arrive.
    Message,
    /// The problem is the provider or the provider account. This counts against the provider's health, and another
    /// provider may succeed.
    Provider {
        /// What an administrator must fix, if waiting will not help.
        todo: Option<&'static str>,
    },
}

impl Fault {
    /// Returns the outcome of an attempt that was definitely not accepted. `after` is the retry delay that the
    /// provider requested.
    pub fn outcome(self, reason: String, after: Option<Duration>) -> Outcome {
        match self {
            Self::Recipient | Self::Message => Outcome::Permanent { reason },
            Self::Provider { todo } => {
                Outcome::Retry { reason, after: after.filter(|_| todo.is_none()), todo }
            }
        }
    }
}

/// The start of the receipt that [`Transport::update`] gets for a post whose outcome is unknown, on a channel with
/// threads. The transport has to find out whether the post exists.
pub const UNCONFIRMED_POST: &str = "unconfirmed ";

pub trait Transport: Send + Sync + 'static {
    /// Sends the message once, without retrying.
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome>;

    /// Maximum duration of `send`. If it takes longer, the outcome is unknown.
    fn timeout(&self) -> Duration {
        Duration::from_secs(30)
    }

    /// Returns the phone numbers and email addresses that this transport sends from, for the contact card.
    fn senders(&self) -> Vec<String> {
        Vec::new()
    }

    /// Updates a sent message to show the current status of its incidents. This is only called if the channel's
    /// spec has `updates`, and is safe to repeat.
    ///
    /// The arguments are the provider's ID for the original message, and that message recomposed from the latest
    /// state.
    fn update<'a>(&'a self, _receipt: &'a str, _message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move { UpdateOutcome::Done })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UpdateOutcome {
    /// The message was updated, or can never be updated.
    Done,
    /// The update failed, but another attempt may succeed.
    Retry {
        /// The retry delay that the provider requested, if any.
        after: Option<Duration>,
    },
}
