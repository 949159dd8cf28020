//! The trait that channels implement to deliver messages; `pd_channels` has one file or directory for each.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::id::{TeamId, UserId};
use pd_domain::incident::{Incident, LogEntry, Status, StoredEvent};
use pd_domain::notify::NotificationId;
use pd_domain::purpose::Purpose;
use pd_domain::recipient::Recipient;
use pd_domain::shift_notice::ShiftNoticeKind;
use pd_domain::user::Urgency;

/// A message that is ready to be sent: its address is open, and its content is the latest known.
#[derive(Clone, Debug)]
pub struct Message {
    /// Identifies the message; the same on each attempt, so that receivers can detect duplicates.
    pub id: NotificationId,
    pub recipient: Recipient,
    pub user_name: Arc<str>,
    /// The user's time zone.
    pub zone: Zone,
    /// The e-mail address or URL. Contact data: never logged.
    pub address: String,
    /// Proves the sender to the receiver, as by signing a webhook's body. Never logged.
    pub secret: Option<String>,
    /// Additional headers of an HTTP request. Never logged.
    pub headers: Vec<(Arc<str>, String)>,
    /// Whether an earlier message of unknown outcome may have said the same; the text mentions it.
    pub may_repeat: bool,
    /// Answers name the recipient and the incidents by this; `None`: nobody can answer.
    pub token: Option<String>,
    /// Confirms the address to whoever gets it; only in a test of a new one.
    pub code: Option<String>,
    /// Whether it is a test that the reader is to answer before a shift.
    pub is_shift_test: bool,
    /// What it says if it is about a shift.
    pub shift: Option<AboutShift>,
    /// Whether the reader wants a mail that fits a pager or a text message.
    pub is_short: bool,
    /// What the channel's template says instead of the built-in text.
    pub text: Option<Arc<str>>,
    /// What the URLs of this installation begin with, without a slash at the end.
    pub public_url: Arc<str>,
    /// When this attempt began.
    pub at: Timestamp,
    /// One incident, or several that are bundled, the most urgent first. Tests and messages about shifts have none.
    pub about: Vec<AboutIncident>,
}

impl Message {
    /// Whether it should get through quiet hours. Nobody is woken to hear that all is well.
    pub fn is_loud(&self) -> bool {
        let is_loud = |about: &AboutIncident| {
            let is_handled = about.purpose.informs() && about.incident.status != Status::Triggered;
            about.incident.urgency == Urgency::High && !is_handled
        };
        self.is_shift_test || self.about.iter().any(is_loud)
    }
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
    pub answer_url: Option<String>,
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
        receipt: Arc<str>,
    },
    /// The provider certainly did not accept it, but may later.
    Retry {
        /// The pause that the provider requests, if any.
        after: Option<Duration>,
        reason: Arc<str>,
    },
    /// The provider refused it permanently.
    Permanent { reason: Arc<str> },
    /// Whether the provider accepted it is unknown.
    Unknown { reason: Arc<str> },
}

#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Maximum time that `send` takes, whatever happens.
    fn timeout(&self) -> Duration;

    /// Sends the message once, without retries of its own.
    async fn send(&self, message: &Message) -> Outcome;

    /// The telephone numbers and mail addresses that its messages come from, for the contact card.
    fn senders(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Messages that their provider can still change after they were sent.
#[async_trait]
pub trait SentMessages: Send + Sync + 'static {
    /// Shows in a message how its incidents stand now. `receipt` is the provider's name for it, and `message` the same as
    /// when it was sent, but about their latest state. Can be repeated.
    async fn update(&self, receipt: &str, message: &Message) -> Updated;
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Updated {
    /// The message shows it, or never will.
    Finally,
    /// Not yet, but another attempt may help.
    Later {
        /// The pause that the provider requests, if any.
        after: Option<Duration>,
    },
}
