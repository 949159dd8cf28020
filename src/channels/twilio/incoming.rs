//! Handles inbound calls through Twilio: verifies Twilio's signed requests and builds the TwiML responses.

use http::HeaderMap;
use url::form_urlencoded;

use super::voice::{ask, escape, response, say};
use super::{Settings, signature};
use crate::provider_client::read_secret;

/// How long the phones of one escalation level ring.
const RING_SECONDS: u32 = 25;
const VOICEMAIL_SECONDS: u32 = 180;
/// Twilio's limit on the number of phones that can be dialed simultaneously.
const NUMBERS_MAX: usize = 10;

pub struct Calls {
    /// The account's auth token. Never logged.
    token: String,
}

impl Calls {
    /// Creates the verifier for inbound calls. Fails if the auth token cannot be read.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        Ok(Self { token: read_secret(&settings.token_file)? })
    }

    /// Whether the request carries a valid Twilio signature for this URL.
    pub fn is_signed(&self, url: &str, headers: &HeaderMap, body: &[u8]) -> bool {
        let form: Vec<_> = form_urlencoded::parse(body).into_owned().take(1_000).collect();
        let signature_header = headers.get(signature::HEADER).and_then(|value| value.to_str().ok());
        signature::is_valid(&self.token, url, &form, signature_header.unwrap_or_default())
    }
}

/// The next step in a call. When the step is complete, Twilio requests the URL in `then`.
#[derive(Debug)]
pub enum Verb {
    Say(String),
    /// Speaks the text and waits for a keypress.
    Ask {
        text: String,
        then: String,
    },
    /// Rings all numbers simultaneously. The person who picks up hears the instructions at the `screen` URL before
    /// being connected.
    Ring {
        from: String,
        numbers: Vec<String>,
        screen: String,
        then: String,
    },
    Record {
        then: String,
    },
    HangUp,
}

pub fn instructions(verbs: &[Verb]) -> String {
    let write = |verb: &Verb| match verb {
        Verb::Say(text) => say(text),
        Verb::Ask { text, then } => ask(then, text),
        Verb::Ring { from, numbers, screen, then } => {
            let [from, screen, then] = [from, screen, then].map(|value| escape(value));
            let number = |phone: &String| format!("<Number url=\"{screen}\">{}</Number>", escape(phone));
            let numbers: String = numbers.iter().take(NUMBERS_MAX).map(number).collect();
            format!("<Dial callerId=\"{from}\" timeout=\"{RING_SECONDS}\" action=\"{then}\">{numbers}</Dial>")
        }
        Verb::Record { then } => {
            let then = escape(then);
            format!(
                "<Record maxLength=\"{VOICEMAIL_SECONDS}\" action=\"{then}\" recordingStatusCallback=\"{then}\"/>"
            )
        }
        Verb::HangUp => "<Hangup/>".to_owned(),
    };
    response(&verbs.iter().map(write).collect::<String>())
}
