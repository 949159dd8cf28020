//! What the recipient of a message can answer, by the keys of a telephone or by text.

use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::reply::Choice;
use pd_pipeline::notify::transport::Message;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Keys {
    /// For a user who is to respond to an incident.
    Page,
    /// For a user who is asked to help.
    Request,
    /// For a test, which is about no incident.
    Test,
}

impl Keys {
    /// `None`: there is nothing to answer.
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

    /// In the URLs that Twilio calls.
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

    /// `None`: a key without a meaning, or the one that repeats the message.
    pub(super) fn choice(self, digits: &str) -> Option<Choice> {
        match (self, digits) {
            (Self::Page, digits) => Choice::of_digit(digits),
            (Self::Request, "4") => Some(Choice::Join),
            (Self::Request, "6") => Some(Choice::Decline),
            (Self::Test, "4") => Some(Choice::Acknowledge),
            (Self::Request | Self::Test, _) => None,
        }
    }

    /// To be read out.
    pub(super) fn menu(self) -> &'static str {
        match self {
            Self::Page => "Press 4 to acknowledge, 6 to resolve, 8 to escalate, or 0 to hear this again.",
            Self::Test => "Press 4 to confirm, or 0 to hear this again.",
            Self::Request => "Press 4 to help, 6 to decline, or 0 to hear this again.",
        }
    }

    /// The end of a text message.
    pub(super) fn hint(self) -> &'static str {
        match self {
            Self::Page => "Reply 4 to acknowledge, 6 to resolve",
            Self::Test => "Or reply 4",
            Self::Request => "Reply join or decline",
        }
    }
}
