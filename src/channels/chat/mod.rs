//! The interface between chat platforms and `pd-chat`, which runs commands and keeps channels up to date.
//!
//! A platform's module verifies each incoming request, translates it into a [`Request`], and puts it into the app's
//! [`Inbox`]. It implements [`Platform`] to identify members, and [`Workspace`] if `pd` can manage channels there.

mod inbox;
mod text;
mod workspace;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::config::Section;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::incident::{Incident, Status};
use pd_wire::rest::chat::MissingScope;

pub use self::inbox::{Inbox, Pending};
pub use self::text::{Span, Text};
pub use self::workspace::{Card, IncidentChannelSettings, NewChannel, Workspace};

/// A configured chat platform.
pub struct ChatApp {
    /// The platform's name as people write it.
    pub label: &'static str,
    pub guests: Guests,
    pub inbox: Arc<Inbox>,
    pub platform: Arc<dyn Platform>,
    pub workspace: Option<Arc<dyn Workspace>>,
    /// Why channels, topics or user groups are out of date, for the server status.
    pub sync_problem: Mutex<Option<String>>,
}

pub trait Platform: Send + Sync + 'static {
    fn member<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Member, Error>>;

    /// Sends a reply that was not part of the response to the request. Only the request's author sees it.
    fn reply_later<'a>(&'a self, request: &'a Request, reply: &'a Text) -> BoxFuture<'a, ()>;

    /// Checks the app's credentials, and returns the permissions that it is known to lack.
    fn check(&self) -> BoxFuture<'_, Result<Vec<MissingScope>, Error>>;
}

/// A person on the chat platform.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    pub id: String,
    /// A name that the member chose. It proves nothing.
    pub name: String,
    /// The email address, only if the platform vouches for it. It links the member to a user.
    pub email: Option<String>,
    /// Whether the platform limits the member to certain channels.
    pub is_restricted: bool,
}

/// What members without a `pd` account may do.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Guests {
    pub may_see_on_call: bool,
    pub may_page: bool,
}

impl Guests {
    pub(crate) fn read(section: &mut Section<'_, '_>) -> Self {
        let parse = |command: &str| match command {
            "oncall" | "page" => Ok(command.to_owned()),
            _ => Err("expected \"oncall\" or \"page\"; the other commands need an account".to_owned()),
        };
        let commands = section.texts("guest_commands", parse).unwrap_or_default();
        let has = |wanted: &str| commands.iter().any(|command| command == wanted);
        Self { may_see_on_call: has("oncall"), may_page: has("page") }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request {
    /// An ID that is the same if the platform sends the request again.
    pub id: String,
    /// The ID of the member who acted.
    pub member: String,
    /// The ID of the channel in which the member acted.
    pub conversation: String,
    pub action: Action,
    /// Where [`Platform::reply_later`] sends its reply.
    pub reply_url: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Command {
        /// The slash command itself, such as `/pd`.
        name: String,
        line: PlainText,
    },
    Press {
        button: Button,
        target: ButtonTarget,
    },
    /// Adds a message to an incident's timeline.
    SaveMessage(ChatMessage),
}

/// What someone typed, without the platform's markup.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PlainText {
    pub text: String,
    /// The member ID for each `@name` in the text. The key includes the `@`.
    pub mentions: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChatMessage {
    /// The author's member ID, or `None` for a bot.
    pub author: Option<String>,
    pub written_at: Option<Timestamp>,
    pub body: PlainText,
    pub url: Option<String>,
    /// The receipt that the first message of the thread has if `pd` posted it.
    pub thread: String,
}

/// A button in a message that several people see. It carries no credential.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Button {
    Acknowledge,
    Escalate,
    Resolve,
    Snooze,
    Channel,
}

impl Button {
    /// Returns the buttons that make sense for an incident, most likely first.
    pub fn offered_for(incident: &Incident) -> &'static [Self] {
        match incident.status {
            Status::Triggered => {
                &[Self::Acknowledge, Self::Escalate, Self::Resolve, Self::Snooze, Self::Channel]
            }
            Status::Acknowledged => &[Self::Resolve, Self::Snooze, Self::Channel],
            Status::Resolved { .. } => &[],
        }
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Acknowledge => "Acknowledge",
            Self::Escalate => "Escalate",
            Self::Resolve => "Resolve",
            Self::Snooze => "Snooze 1h",
            Self::Channel => "Incident channel",
        }
    }
}

/// The incident that a button belongs to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ButtonTarget {
    /// The long ID. Unlike the number, it is not used again after a restore from a backup.
    pub incident: String,
    /// The escalation level when the message was written, so that two presses escalate only once.
    pub level: u8,
}

/// Why a call to a chat platform failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// A rate limit allows the call only after this time.
    #[error("the rate limit was reached")]
    Throttled(Duration),
    /// The platform did not respond properly. The call may have had an effect.
    #[error("{0}")]
    Unavailable(String),
    #[error("the channel was archived or deleted, or the app cannot see it")]
    ChannelGone,
    /// The text includes the fix, if one is known.
    #[error("{0}")]
    Rejected(String),
}
