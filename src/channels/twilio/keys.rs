//! The replies that are available to a message's recipient, by keypad or by SMS.

use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::reply::Choice;
use pd_pipeline::notify::transport::Message;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Keys {
    /// For a user who is paged about an incident.
    Page,
    /// For a user who is asked to help.
    Request,
    /// For a test message, which is not about an incident.
    Test,
}

impl Keys {
    /// Returns the keys for a message, or `None` if it cannot be replied to.
    pub(super) fn of(message: &Message) -> Option<Self> {
        message.token.as_ref()?;
        if message.is_test() {
            return Some(Self::Test);
        }
        match message.about().first()?.purpose {
            Purpose::Triggered
            | Purpose::Escalated
            | Purpose::Unacknowledged
            | Purpose::Reassigned
            | Purpose::Reopened
            | Purpose::Reminder => Some(Self::Page),
            Purpose::Responder => Some(Self::Request),
            Purpose::StatusUpdate { .. }
            | Purpose::Event(_)
            | Purpose::Ping
            | Purpose::StatusChange
            | Purpose::Post
            | Purpose::Shift(_)
            | Purpose::OptedOut
            | Purpose::Notice(_) => None,
        }
    }

    /// Returns the name that is used in callback URLs.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Page => "page",
            Self::Request => "request",
            Self::Test => "test",
        }
    }

    pub(super) fn named(name: &str) -> Self {
        [Self::Request, Self::Test].into_iter().find(|keys| keys.name() == name).unwrap_or(Self::Page)
    }

    /// Returns the choice for a key. Returns `None` for an unassigned key, and for the key that repeats the
    /// message.
    pub(super) fn choice(self, digits: &str) -> Option<Choice> {
        match (self, digits) {
            (Self::Page, digits) => Choice::of_digit(digits),
            (Self::Request, "4") => Some(Choice::Join),
            (Self::Request, "6") => Some(Choice::Decline),
            (Self::Test, "4") => Some(Choice::Acknowledge),
            (Self::Request | Self::Test, _) => None,
        }
    }

    /// Returns the menu that is read out in a call.
    pub(super) fn menu(self) -> &'static str {
        match self {
            Self::Page => "Press 4 to acknowledge, 6 to resolve, 8 to escalate, or 0 to hear this again.",
            Self::Test => "Press 4 to confirm, or 0 to hear this again.",
            Self::Request => "Press 4 to help, 6 to decline, or 0 to hear this again.",
        }
    }

    /// Returns the reply instructions that end an SMS.
    pub(super) fn hint(self) -> &'static str {
        match self {
            Self::Page => "Reply 4 to acknowledge, 6 to resolve",
            Self::Test => "Or reply 4",
            Self::Request => "Reply join or decline",
        }
    }
}
