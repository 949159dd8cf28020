//! Text messages: the text, which costs few segments, and the request that sends it.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use super::keys::Keys;
use super::settings::Sender;
use super::{Twilio, require_international};
use crate::content::Content;
use crate::text::{cut, simplify_punctuation};

/// The characters that a segment of 153 has room for: the GSM alphabet.
const ALPHABET: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà";
/// These count twice.
const EXTENSION: &str = "^{}\\[~]|€";
/// Two segments.
const GSM_MAX: usize = 2 * 153;
/// With any other character, a segment has only 67; three of them.
const UNICODE_MAX: usize = 3 * 67;
/// A message that could not be delivered for so long comes too late.
const VALIDITY_SECONDS: &str = "3600";

/// Sends text messages.
pub(super) struct Sms {
    pub(super) twilio: Arc<Twilio>,
    pub(super) from: Sender,
}

impl Transport for Sms {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if let Err(outcome) = require_international(&message.to.address) {
                return outcome;
            }
            self.send_text(&message.to.address, &text(message), self.twilio.report_url(message)).await
        })
    }

    fn senders(&self) -> Vec<String> {
        match &self.from {
            Sender::Number(number) => vec![number.clone()],
            // It chooses one of its own.
            Sender::Service(_) => Vec::new(),
        }
    }
}

impl Sms {
    /// Sends a text to a number.
    pub(super) async fn send_text(&self, to: &str, text: &str, report_url: Option<String>) -> Outcome {
        let from = match &self.from {
            Sender::Number(number) => ("From", number.as_str()),
            Sender::Service(sid) => ("MessagingServiceSid", sid.as_str()),
        };
        let mut form = vec![("To", to), from, ("Body", text), ("ValidityPeriod", VALIDITY_SECONDS)];
        form.extend(report_url.as_deref().map(|url| ("StatusCallback", url)));
        self.twilio.create("Messages.json", &form).await
    }
}

pub(super) fn text(message: &Message) -> String {
    let content = Content::of(message);
    let hint = Keys::of(message).map(|keys| format!("\n{}", keys.hint())).unwrap_or_default();
    // What a colleague wrote is worth twice the segments.
    let scale = if content.incidents.first().is_some_and(|first| first.is_personal) { 2 } else { 1 };
    fit_to_segments(scale, |chars| format!("{}{hint}", content.short(chars)))
}

/// The reply to an answer, in few segments.
pub(super) fn reply(said: &str) -> String {
    fit_to_segments(1, |chars| shortened(said, chars))
}

/// Shortens the longest lines of a reply in the middle: each begins with an incident's number, and ends with how it stands.
pub(super) fn shortened(said: &str, chars_max: usize) -> String {
    const GAP: &str = "...";
    let lines: Vec<Vec<char>> = said.lines().map(|line| line.chars().collect()).collect();
    let fits =
        |width: &usize| lines.iter().map(|line| line.len().min(*width) + 1).sum::<usize>() <= chars_max + 1;
    let Some(width) = (4 * GAP.len()..=chars_max).rev().find(fits) else { return cut(said, chars_max, GAP) };
    let shorten = |line: &Vec<char>| {
        if line.len() <= width {
            return String::from_iter(line);
        }
        let (start, end) = (width / 4, line.len() - (width - width / 4 - GAP.len()));
        format!("{}{GAP}{}", String::from_iter(&line[..start]), String::from_iter(&line[end..]))
    };
    lines.iter().map(shorten).collect::<Vec<_>>().join("\n")
}

/// The longest text that costs few segments; `compose` gets the number of characters that it may use.
fn fit_to_segments(scale: usize, compose: impl Fn(usize) -> String) -> String {
    let mut chars = scale * GSM_MAX;
    loop {
        let text = simplify_punctuation(&compose(chars));
        let excess = match gsm_length(&text) {
            Some(length) => length.saturating_sub(scale * GSM_MAX),
            None => text.encode_utf16().count().saturating_sub(scale * UNICODE_MAX),
        };
        if excess == 0 || chars == 0 {
            return text;
        }
        // A character takes up to two units.
        chars = chars.min(text.chars().count()).saturating_sub(excess.div_ceil(2));
    }
}

/// `None`: the text needs characters beyond the GSM alphabet.
fn gsm_length(text: &str) -> Option<usize> {
    let length = |c| match c {
        c if ALPHABET.contains(c) => Some(1),
        c if EXTENSION.contains(c) => Some(2),
        _ => None,
    };
    text.chars().map(length).sum()
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;

    fn about(title: &str) -> Message {
        fixture::message_about(vec![fixture::about(7, title)])
    }

    #[test]
    fn a_text_says_what_is_broken_and_how_to_answer() {
        let text = text(&about("disk full on db1"));
        assert!(text.contains("disk full on db1"), "{text}");
        assert!(text.contains("https://pd.example.com/a/tokenofone\n"), "{text}");
        assert!(text.ends_with("\nReply 4 to acknowledge, 6 to resolve"), "{text}");
        let test = super::text(&fixture::test_message(None));
        assert!(test.ends_with("/a/tokenofall\nOr reply 4"), "{test}");
    }

    #[test]
    fn a_text_costs_few_segments() {
        for title in ["x", "Füße – “{[|]}” ", "диск ", "💥", "日本語 "] {
            let text = text(&about(&title.repeat(300)));
            let (length, max) = match gsm_length(&text) {
                Some(length) => (length, GSM_MAX),
                None => (text.encode_utf16().count(), UNICODE_MAX),
            };
            assert!((max - 20..=max).contains(&length), "{length} of {max}: {text}");
            assert!(text.contains("/a/tokenofone\nReply 4 "), "{text}");
        }
        assert_eq!(gsm_length("[#7] 5 €"), Some(11));
        assert_eq!(gsm_length("ł"), None);
        // Even if nothing but the link has room.
        assert_eq!(fit_to_segments(1, |chars| "x".repeat(chars + 500)).len(), 500);
    }

    #[test]
    fn a_long_reply_keeps_what_was_done_and_what_waits() {
        let line = |number| format!("#{number} {}: acknowledged by you at 02:15\n", "x".repeat(60));
        let waiting = "Still unacknowledged: #9. Reply: ack 9";
        let text = reply(&((1..=5).map(line).collect::<String>() + waiting));
        assert!(text.len() <= GSM_MAX && text.ends_with(waiting) && text.contains("\n#5 "), "{text}");
        assert_eq!(text.matches("acknowledged by you").count(), 5, "{text}");
        assert_eq!(reply(waiting), waiting);
        assert!(reply(&"диск\n".repeat(500)).chars().count() <= UNICODE_MAX);
    }
}
