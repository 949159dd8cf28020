//! Telegram chat addresses, and receipts for the messages sent to them.

use std::fmt;

use pd_base::address::AddressError;
use serde_json::{Value, json};

/// The constant for converting a `t.me/c/NUMBER` link to a chat ID. The ID of a supergroup or channel is this value
/// minus `NUMBER`.
const LINKED_CHAT_BASE: i64 = -1_000_000_000_000;
/// The ID of the General topic. Telegram rejects this ID if it is sent explicitly, but posts to the General topic
/// when no topic is specified.
const GENERAL_TOPIC: i32 = 1;
/// The modulus for fingerprints of chat and bot IDs. A fingerprint distinguishes IDs without revealing them.
const FINGERPRINT_MODULUS: i64 = 99_991;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Chat {
    /// The user's ID for a private chat, or a negative ID for a group or channel.
    Id(i64),
    /// The name of a public group or channel, including the `@`.
    Name(String),
}

impl Chat {
    pub(super) fn is_private(&self) -> bool {
        matches!(self, Self::Id(1..))
    }

    pub(super) fn json(&self) -> Value {
        match self {
            Self::Id(id) => json!(id),
            Self::Name(name) => json!(name),
        }
    }

    fn fingerprint(&self) -> i64 {
        match self {
            Self::Id(id) => id.rem_euclid(FINGERPRINT_MODULUS),
            Self::Name(name) => name
                .bytes()
                .fold(0, |fingerprint, byte| (fingerprint * 256 + i64::from(byte)) % FINGERPRINT_MODULUS),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Address {
    pub(super) chat: Chat,
    pub(super) topic: Option<i32>,
}

impl Address {
    /// Parses `CHAT`, `CHAT/TOPIC`, a link to a topic, or a link to a message in a topic.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (chat, topic) = if let Some(path) = text.trim_start_matches("https://").strip_prefix("t.me/c/") {
            let mut parts = path.split(['/', '?']);
            let number: i64 = parts.next()?.parse().ok().filter(|number| *number > 0)?;
            (Chat::Id(LINKED_CHAT_BASE.checked_sub(number)?), Some(parts.next()?))
        } else {
            let (chat, topic) =
                text.split_once('/').map_or((text, None), |(chat, topic)| (chat, Some(topic)));
            let is_name =
                |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
            if chat.strip_prefix('@').is_some_and(is_name) {
                (Chat::Name(chat.to_ascii_lowercase()), topic)
            } else {
                (Chat::Id(chat.parse().ok().filter(|id| *id != 0)?), topic)
            }
        };
        let Some(topic) = topic else { return Some(Self { chat, topic: None }) };
        // Reject topics in private chats, because an incoming reply is matched by chat ID alone, without the topic.
        let topic: i32 = topic.parse().ok().filter(|topic| *topic > 0 && !chat.is_private())?;
        Some(Self { chat, topic: (topic != GENERAL_TOPIC).then_some(topic) })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.chat {
            Chat::Id(id) => write!(f, "{id}")?,
            Chat::Name(name) => f.write_str(name)?,
        }
        self.topic.map_or(Ok(()), |topic| write!(f, "/{topic}"))
    }
}

/// Validates a user's address. The `@name` form is rejected. Users would enter their own username there, and a bot
/// cannot message a person by username.
pub(super) fn check_user_address(text: &str) -> Result<String, AddressError> {
    checked(text, Address::parse(text).filter(|address| matches!(address.chat, Chat::Id(_))))
}

pub(super) fn check_team_address(text: &str) -> Result<String, AddressError> {
    checked(text, Address::parse(text))
}

fn checked(text: &str, address: Option<Address>) -> Result<String, AddressError> {
    const WHY: &str = "expected a number, or a group topic such as -1001234567890/15";
    const HINT: &str = "send /start to your bot to get the ID";
    address
        .map(|address| address.to_string())
        .ok_or_else(|| AddressError::new(text, "a Telegram chat ID", WHY, HINT))
}

/// Identifies a sent message. The message number alone is not enough, because other chats and other bots reuse the
/// same numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Receipt {
    pub(super) message: i64,
    chat: i64,
    /// The bot's fingerprint, or `None` if an earlier release sent the message.
    bot: Option<i64>,
}

impl Receipt {
    pub(super) fn new(message: i64, chat: &Chat, bot: i64) -> Self {
        Self { message, chat: chat.fingerprint(), bot: Some(bot.rem_euclid(FINGERPRINT_MODULUS)) }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split('/').map(|number| number.parse().ok());
        Some(Self { message: numbers.next()??, chat: numbers.next()??, bot: numbers.next().flatten() })
    }

    pub(super) fn is_in(self, chat: &Chat) -> bool {
        self.chat == chat.fingerprint()
    }

    pub(super) fn may_be_from(self, bot: i64) -> bool {
        self.bot.is_none_or(|fingerprint| fingerprint == bot.rem_euclid(FINGERPRINT_MODULUS))
    }
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.message, self.chat)?;
        self.bot.map_or(Ok(()), |bot| write!(f, "/{bot}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chat_and_topic_addresses_are_normalized() {
        for (text, expected) in [
            (" 42 ", Some("42")),
            ("-4408", Some("-4408")),
            ("-1002096584164/15", Some("-1002096584164/15")),
            ("-1002096584164/1", Some("-1002096584164")),
            ("https://t.me/c/2096584164/15", Some("-1002096584164/15")),
            ("t.me/c/2096584164/15/99?single", Some("-1002096584164/15")),
            ("https://t.me/c/9223372036854775807/15", None),
            ("42/15", None),
            ("-4408/0", None),
            ("-4408/", None),
            ("0", None),
            ("@", None),
            ("ann", None),
        ] {
            assert_eq!(check_user_address(text).ok().as_deref(), expected, "{text}");
            assert_eq!(check_team_address(text).ok().as_deref(), expected, "{text}");
        }
        assert_eq!(check_team_address("@Shop_Ops/15").ok().as_deref(), Some("@shop_ops/15"));
        assert!(check_user_address("@ann").is_err());
    }

    #[test]
    fn receipt_identifies_chat_and_bot() {
        let chat = Chat::Id(42);
        let other = Chat::Id(-42);
        let read = |text: &str| {
            Receipt::parse(text).map(|receipt| {
                (receipt.message, receipt.is_in(&chat), receipt.is_in(&other), receipt.may_be_from(8))
            })
        };
        assert_eq!(read(&Receipt::new(5, &chat, 8).to_string()), Some((5, true, false, true)));
        assert_eq!(read(&Receipt::new(5, &other, 9).to_string()), Some((5, false, true, false)));
        assert_eq!(read("5/42"), Some((5, true, false, true)));
        assert_eq!(read("accepted/42"), None);
    }
}
