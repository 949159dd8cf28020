//! The trait that channels implement to deliver messages; `pd_channels` has one file or directory for each.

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

/// A message that is ready to be sent: its address is open, and its content is the latest known.
#[derive(Clone, Debug)]
pub struct Message {
    /// The same on each attempt, so that receivers can detect duplicates. `None`: a preview, or an update of a message
    /// that was sent.
    pub id: Option<NotificationId>,
    pub to: Addressee,
    pub kind: MessageKind,
    /// Whether an earlier message of unknown outcome may have said the same; the text mentions it.
    pub may_repeat: bool,
    /// Answers name the recipient and the incidents by this; `None`: nobody can answer.
    pub token: Option<String>,
    /// Whether the text has a code or link that signs the recipient in.
    pub has_credential: bool,
    /// What the channel's template says instead of the built-in text.
    pub text: Option<Arc<str>>,
    /// What the URLs of this installation begin with, without a slash at the end.
    pub public_url: Arc<str>,
    /// When this attempt began.
    pub at: Timestamp,
}

/// Who gets a message, and where.
#[derive(Clone, Debug)]
pub struct Addressee {
    pub recipient: Recipient,
    pub name: Arc<str>,
    pub zone: Zone,
    /// The e-mail address or URL. Contact data: never logged.
    pub address: String,
    /// Proves the sender to the receiver, as by signing a webhook's body. Never logged.
    pub secret: Option<String>,
    /// Additional headers of an HTTP request. Never logged.
    pub headers: Vec<(Arc<str>, String)>,
    /// Whether the reader wants a mail that fits a pager or a text message.
    pub wants_short: bool,
}

#[derive(Clone, Debug)]
pub enum MessageKind {
    /// One incident, or several that are bundled, the most urgent first.
    Incidents(Vec<AboutIncident>),
    /// A shift starts or ends, or its test page is due.
    Shift(AboutShift),
    /// The reader has texted STOP from another contact method.
    OptedOut,
    Notice(NoticeText),
    /// Alerts that have no incident yet, because the database is down. It wakes the reader, who cannot reply.
    OutagePage(NoticeText),
    /// A user tests whether messages arrive.
    Test {
        /// Confirms a new address to whoever gets it.
        code: Option<String>,
        /// Low if it only brings the code, and need not wake anybody.
        urgency: Urgency,
    },
}

impl Message {
    /// The incidents that it is about; tests and messages about shifts have none.
    pub fn about(&self) -> &[AboutIncident] {
        match &self.kind {
            MessageKind::Incidents(about) => about,
            MessageKind::Shift(_)
            | MessageKind::OptedOut
            | MessageKind::Notice(_)
            | MessageKind::OutagePage(_)
            | MessageKind::Test { .. } => &[],
        }
    }

    pub fn about_mut(&mut self) -> &mut [AboutIncident] {
        match &mut self.kind {
            MessageKind::Incidents(about) => about,
            MessageKind::Shift(_)
            | MessageKind::OptedOut
            | MessageKind::Notice(_)
            | MessageKind::OutagePage(_)
            | MessageKind::Test { .. } => &mut [],
        }
    }

    /// Its id as receivers and templates see it; zeros if it has none.
    pub fn id_text(&self) -> String {
        self.id.map_or_else(|| "0-0-0".to_owned(), |id| id.to_string())
    }

    /// The page on which the reader answers about all of it.
    pub fn reply_url(&self) -> Option<String> {
        Some(format!("{}/a/{}", self.public_url, self.token.as_ref()?))
    }

    /// Whether an answer only says that it has arrived: a user's test, a code, or the test page before a shift.
    pub fn is_test(&self) -> bool {
        match &self.kind {
            MessageKind::Incidents(_)
            | MessageKind::OptedOut
            | MessageKind::Notice(_)
            | MessageKind::OutagePage(_) => false,
            MessageKind::Shift(shift) => shift.kind == ShiftNoticeKind::Test,
            MessageKind::Test { .. } => true,
        }
    }

    /// Whether it should get through quiet hours. A test does, to show that a page would. Nobody is woken to hear that
    /// all is well.
    pub fn is_loud(&self) -> bool {
        let is_loud = |about: &AboutIncident| {
            let is_handled = about.purpose.informs() && about.incident.status != Status::Triggered;
            about.incident.urgency == Urgency::High && !is_handled
        };
        match &self.kind {
            MessageKind::Incidents(about) => about.iter().any(is_loud),
            MessageKind::Shift(_) => self.is_test(),
            MessageKind::OutagePage(_) => true,
            MessageKind::OptedOut | MessageKind::Notice(_) => false,
            MessageKind::Test { urgency, .. } => *urgency == Urgency::High,
        }
    }
}

/// What a notice says. All of it may contain what users wrote.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NoticeText {
    /// One line that says enough by itself.
    pub headline: String,
    /// For channels with room for more.
    pub lines: Vec<String>,
    /// Where the reader acts.
    pub url: Option<String>,
}

/// The handoff that a message is about.
#[derive(Clone, Debug)]
pub struct AboutShift {
    pub kind: ShiftNoticeKind,
    pub schedule_name: Arc<str>,
    pub at: Timestamp,
    /// The end of the shift that starts then.
    pub until: Option<Timestamp>,
    /// Whose shift that is.
    pub next_user: Option<Arc<str>>,
}

/// An incident that a message is about.
#[derive(Clone, Debug)]
pub struct AboutIncident {
    pub purpose: Purpose,
    /// Explains the purpose where it is not obvious. May contain what users wrote.
    pub explanation: Option<String>,
    pub incident: Arc<Incident>,
    /// The latest events of its alerts, as they were received; the most informative first, and only those that could be
    /// read in time.
    pub events: Vec<StoredEvent>,
    /// `Q` and 13 characters.
    pub id: String,
    pub service_name: Arc<str>,
    pub policy_name: Arc<str>,
    /// 1 for P1.
    pub priority: Option<u8>,
    pub lead_name: Option<Arc<str>>,
    /// Those that own its escalation policy.
    pub teams: Vec<(TeamId, Arc<str>)>,
    pub assignees: Vec<(UserId, Arc<str>)>,
    /// The log entry that records the event; `None`: the message is for a user.
    pub entry: Option<AboutEntry>,
    /// Its REST URL.
    pub self_url: String,
    /// The signed URL of its web page, where nobody can act.
    pub html_url: String,
    /// The URL of the page on which the recipient can answer; `None`: the message is not for a user.
    pub reply_url: Option<String>,
}

/// A log entry.
#[derive(Clone, Debug)]
pub struct AboutEntry {
    /// `Q` and 13 characters.
    pub id: String,
    pub entry: LogEntry,
    /// The user who caused it.
    pub agent_name: Option<Arc<str>>,
    /// The responder whom the event is about.
    pub responder: Option<(UserId, Arc<str>)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The provider accepted it.
    Sent {
        /// The provider's name for it.
        receipt: String,
        /// The errors of the providers that were tried before it.
        failover: Option<String>,
    },
    /// The provider certainly did not accept it, for a reason of its own. It may later, and another one may now.
    Retry {
        reason: String,
        /// The pause that the provider requests, if any.
        after: Option<Duration>,
        /// What an administrator has to change, if waiting does not help.
        todo: Option<&'static str>,
    },
    /// The provider works, but takes nothing for this recipient for now, as with greylisting or a full mailbox.
    Deferred { reason: String, after: Duration },
    /// The provider refuses this address or this text permanently; another one would, too.
    Permanent { reason: String },
    /// Whether the provider accepted it is unknown.
    Unknown { reason: String },
}

impl Outcome {
    /// Accepted by the first provider that was tried.
    pub fn sent(receipt: impl Into<String>) -> Self {
        Self::Sent { receipt: receipt.into(), failover: None }
    }

    /// The reason for the failure, or the receipt.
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

/// What a failed delivery is blamed on, whether the provider says so immediately or in a later report.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The address or its owner. Another provider would fail as well.
    Recipient,
    /// The content. Other messages to the same address may arrive.
    Message,
    /// The provider or the account with it. This counts against its health, and another provider may succeed.
    Provider {
        /// What an administrator has to change, if waiting does not help.
        todo: Option<&'static str>,
    },
}

impl Fault {
    /// The outcome of an attempt that was certainly not accepted. `after` is the pause that the provider requests.
    pub fn outcome(self, reason: String, after: Option<Duration>) -> Outcome {
        match self {
            Self::Recipient | Self::Message => Outcome::Permanent { reason },
            Self::Provider { todo } => {
                Outcome::Retry { reason, after: after.filter(|_| todo.is_none()), todo }
            }
        }
    }
}

pub trait Transport: Send + Sync + 'static {
    /// Sends the message once, without retries of its own.
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome>;

    /// Maximum time of `send`. After it, the outcome is unknown.
    fn timeout(&self) -> Duration {
        Duration::from_secs(30)
    }

    /// The telephone numbers and mail addresses that its messages come from, for the contact card.
    fn senders(&self) -> Vec<String> {
        Vec::new()
    }

    /// Shows in a message that was sent how its incidents stand now, if the channel's row has `updates`. It gets the
    /// provider's name for the message, and the same message about the latest state. Can be repeated.
    fn update<'a>(&'a self, _receipt: &'a str, _message: &'a Message) -> BoxFuture<'a, UpdateOutcome> {
        Box::pin(async move { UpdateOutcome::Done })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UpdateOutcome {
    /// The message shows it, or never will.
    Done,
    /// Not yet, but another attempt may help.
    Retry {
        /// The pause that the provider requests, if any.
        after: Option<Duration>,
    },
}
