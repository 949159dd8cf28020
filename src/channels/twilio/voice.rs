//! Voice calls: the TwiML script that Twilio reads out, and the keys that it accepts.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::{Message, Outcome, Transport};

use super::keys::Keys;
use super::{Twilio, require_international};
use crate::content::Content;

/// Twilio's limit on the size of TwiML in a request.
const TWIML_CHARS_MAX: usize = 4_000;
/// Maximum length of the spoken text. This amounts to about half a minute of speech.
const SPEECH_CHARS_MAX: usize = 500;
/// How long to ring, in seconds. Most voicemail systems pick up sooner.
const RING_SECONDS: &str = "45";
/// Maximum duration of a call in seconds, no matter how often the recipient repeats the message.
const CALL_SECONDS_MAX: &str = "300";

/// Places voice calls.
pub(super) struct Voice {
    pub(super) twilio: Arc<Twilio>,
    pub(super) from: String,
}

impl Transport for Voice {
    fn send<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if let Err(outcome) = require_international(&message.to.address) {
                return outcome;
            }
            let report_url = self.twilio.report_url(message);
            let script = script(message, report_url.as_deref());
            let mut form = vec![
                ("To", message.to.address.as_str()),
                ("From", self.from.as_str()),
                ("Twiml", script.as_str()),
                ("Timeout", RING_SECONDS),
                ("TimeLimit", CALL_SECONDS_MAX),
                // Detect voicemail asynchronously, so that a person who picks up hears the message without delay.
                ("MachineDetection", "Enable"),
                ("AsyncAmd", "true"),
            ];
            if let Some(url) = &report_url {
                form.extend([("StatusCallback", url.as_str()), ("AsyncAmdStatusCallback", url.as_str())]);
            }
            self.twilio.create("Calls.json", &form).await
        })
    }

    fn senders(&self) -> Vec<String> {
        vec![self.from.clone()]
    }
}

/// Builds the TwiML for a call. The message is read twice, because a person who has just woken up misses the first
/// words, and voicemail records only the end of the call.
fn script(message: &Message, report_url: Option<&str>) -> String {
    let speech = Content::of(message).speech();
    let mut chars = SPEECH_CHARS_MAX;
    loop {
        let speech = ellipsis(&speech, chars);
        let twice = match (report_url, Keys::of(message)) {
            (Some(url), Some(keys)) => {
                let part = ask(&key_url(url, keys), &format!("{speech} {}", keys.menu()));
                format!("{part}{part}")
            }
            // Without a callback URL, Twilio cannot report which key was pressed.
            (None, Some(_)) => {
                let part = say(&format!(
                    "{speech} Keypad input is not available on this call. Please respond in P D."
                ));
                format!("{part}<Pause length=\"2\"/>{part}")
            }
            (_, None) => format!("{0}<Pause length=\"2\"/>{0}", say(&speech)),
        };
        let script = response(&format!("{twice}{}", say("Goodbye.")));
        if script.chars().count() <= TWIML_CHARS_MAX || chars == 0 {
            return script;
        }
        chars /= 2;
    }
}

/// The URL that Twilio calls when a key is pressed.
pub(super) fn key_url(report_url: &str, keys: Keys) -> String {
    format!("{report_url}&keys={}", keys.name())
}

/// Returns TwiML that reads out `text` and waits for a keypress. Twilio continues after a few seconds if no key is
/// pressed.
pub(super) fn ask(url: &str, text: &str) -> String {
    let url = escape(url);
    let text = say(text);
    // An empty `finishOnKey` makes `#` and `*` behave like any other key.
    format!("<Gather numDigits=\"1\" finishOnKey=\"\" timeout=\"5\" action=\"{url}\">{text}</Gather>")
}

pub(super) fn say(text: &str) -> String {
    format!("<Say>{}</Say>", escape(text))
}

/// Wraps `verbs` in a complete TwiML document.
pub(super) fn response(verbs: &str) -> String {
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?><Response>{verbs}</Response>")
}

/// Escapes text for XML, dropping the control characters that XML cannot contain.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\n' | '\t' => escaped.push(c),
            c if c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}') => {}
            c => escaped.push(c),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;

    const URL: &str = "https://pd.example.com/answers/twilio?token=t";

    #[test]
    fn call_reads_message_twice_and_prompts_for_keypress() {
        let script = script(&fixture::message(), Some(URL));
        assert_eq!(script.matches("disk full on").count(), 2, "{script}");
        assert_eq!(script.matches("Press 4 to acknowledge").count(), 2, "{script}");
        assert_eq!(
            script.matches("action=\"https://pd.example.com/answers/twilio?token=t&amp;keys=page\"").count(),
            2
        );
    }

    #[test]
    fn spoken_text_is_xml_escaped() {
        assert_eq!(say("</Say><Dial>1 & \u{1b}2"), "<Say>&lt;/Say&gt;&lt;Dial&gt;1 &amp; 2</Say>");
    }

    #[test]
    fn call_without_callback_url_has_no_keypad_menu() {
        let script = script(&fixture::message(), None);
        assert!(!script.contains("Gather") && script.contains("respond in P D"), "{script}");
    }

    #[test]
    fn script_fits_twiml_size_limit() {
        let message = Message { text: Some("&".repeat(2_000).into()), ..fixture::message() };
        let script = script(&message, Some(&format!("{URL}{}", "a".repeat(300))));
        assert!((1_000..=TWIML_CHARS_MAX).contains(&script.chars().count()), "{}", script.len());
        assert!(script.ends_with("</Response>"));
    }
}
