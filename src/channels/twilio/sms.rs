//! Composes SMS messages that fit in a few segments, and sends them.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use super::keys::Keys;
use super::settings::Sender;
use super::{Twilio, require_international};
use crate::content::Content;
use crate::text::{cut, simplify_punctuation};

/// The GSM alphabet. A segment holds 153 of these characters.
const ALPHABET: &str = "@£$¥èéùìòÇ\nØø\rÅåΔ_ΦΓΛΩΠΨΣΘΞÆæßÉ !\"#¤%&'()*+,-./0123456789:;<=>?¡ABCDEFGHIJKLMNOPQRSTUVWXYZÄÖÑÜ§¿abcdefghijklmnopqrstuvwxyzäöñüà";
/// The GSM extension characters, each of which counts as two.
const EXTENSION: &str = "^{}\\[~]|€";
/// Maximum length of a GSM-encoded text: two segments.
const GSM_MAX: usize = 2 * 153;
/// Maximum length of a text that contains any non-GSM character: three segments. With this encoding, a segment
/// holds only 67 characters.
const UNICODE_MAX: usize = 3 * 67;
/// How long Twilio keeps trying to deliver a message, in seconds. Any later, the message would no longer be useful.
const VALIDITY_SECONDS: &str = "3600";

/// Sends SMS messages.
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
            // A messaging service picks the number itself.
            Sender::Service(_) => Vec::new(),
        }
    }
}

impl Sms {
    /// Sends an SMS to a number.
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
    // Allow twice as many segments if the message includes text that a person wrote.
    let scale = if content.incidents.first().is_some_and(|first| first.is_personal) { 2 } else { 1 };
    fit_to_segments(scale, |chars| format!("{}{hint}", content.short(chars)))
}

/// Shortens the confirmation of a reply to fit in a few segments.
pub(super) fn reply(confirmation: &str) -> String {
    fit_to_segments(1, |chars| shortened(confirmation, chars))
}

/// Shortens a confirmation by cutting the middle out of its longest lines. Both ends are kept, because each line
/// starts with an incident number and ends with the incident's status.
pub(super) fn shortened(confirmation: &str, chars_max: usize) -> String {
    const GAP: &str = "...";
    let lines: Vec<Vec<char>> = confirmation.lines().map(|line| line.chars().collect()).collect();
    let fits =
        |width: &usize| lines.iter().map(|line| line.len().min(*width) + 1).sum::<usize>() <= chars_max + 1;
    let Some(width) = (4 * GAP.len()..=chars_max).rev().find(fits) else {
        return cut(confirmation, chars_max, GAP);
    };
    let shorten = |line: &Vec<char>| {
        if line.len() <= width {
            return String::from_iter(line);
        }
        let start = width / 4;
        let end = line.len() - (width - width / 4 - GAP.len());
        format!("{}{GAP}{}", String::from_iter(&line[..start]), String::from_iter(&line[end..]))
    };
    lines.iter().map(shorten).collect::<Vec<_>>().join("\n")
}

/// Returns the longest text that fits within `scale` times the usual segment limit. `compose` builds the text,
/// given the number of characters that it may use.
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
        // A character can count as two units, so remove only half of the excess in each iteration.
        chars = chars.min(text.chars().count()).saturating_sub(excess.div_ceil(2));
    }
}

/// Returns the length in GSM units, or `None` if the text has characters outside the GSM alphabet.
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
    fn sms_has_title_link_and_reply_hint() {
        let text = text(&about("disk full on db1"));
        assert!(text.contains("disk full on db1"), "{text}");
        assert!(text.contains("https://pd.example.com/a/tokenofone\n"), "{text}");
        assert!(text.ends_with("\nReply 4 to acknowledge, 6 to resolve"), "{text}");
        let test = super::text(&fixture::test_message(None));
        assert!(test.ends_with("/a/tokenofall\nOr reply 4"), "{test}");
    }

    #[test]
    fn sms_fits_segment_limit() {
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
        // The loop must terminate even if a fixed part of the text, such as the link, exceeds the limit.
        assert_eq!(fit_to_segments(1, |chars| "x".repeat(chars + 500)).len(), 500);
    }

    #[test]
    fn shortened_confirmation_keeps_statuses_and_last_line() {
        let line = |number| format!("#{number} {}: acknowledged by you at 02:15\n", "x".repeat(60));
        let waiting = "Still unacknowledged: #9. Reply: ack 9";
        let text = reply(&((1..=5).map(line).collect::<String>() + waiting));
        assert!(text.len() <= GSM_MAX && text.ends_with(waiting) && text.contains("\n#5 "), "{text}");
        assert_eq!(text.matches("acknowledged by you").count(), 5, "{text}");
        assert_eq!(reply(waiting), waiting);
        assert!(reply(&"диск\n".repeat(500)).chars().count() <= UNICODE_MAX);
    }
}
