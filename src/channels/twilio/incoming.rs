//! Twilio's side of a call that comes in: its signed requests, and the instructions that it gets.

use http::HeaderMap;
use url::form_urlencoded;

use super::voice::{ask, escape, response, say};
use super::{Settings, signature};
use crate::provider_client::read_secret;

/// How long the telephones of one level ring.
const RING_SECONDS: u32 = 25;
const VOICEMAIL_SECONDS: u32 = 180;
/// Twilio's limit.
const NUMBERS_MAX: usize = 10;

pub struct Calls {
    /// The account's. Never logged.
    token: String,
}

impl Calls {
    /// Fails if the token cannot be read.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        Ok(Self { token: read_secret(&settings.token_file)? })
    }

    /// Whether Twilio has made this request to this URL.
    pub fn is_signed(&self, url: &str, headers: &HeaderMap, body: &[u8]) -> bool {
        let form: Vec<_> = form_urlencoded::parse(body).into_owned().take(1_000).collect();
        let given = headers.get(signature::HEADER).and_then(|value| value.to_str().ok());
        signature::is_valid(&self.token, url, &form, given.unwrap_or_default())
    }
}

/// What happens next in a call. Twilio then requests the URL `then`.
#[derive(Debug)]
pub enum Verb {
    Say(String),
    /// Says the text, and waits for a key.
    Ask {
        text: String,
        then: String,
    },
    /// Rings all numbers at once. Whoever picks up gets the instructions at `screen` before being connected.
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
            let [from, screen, then] = [from, screen, then].map(|it| escape(it));
            let number = |it: &String| format!("<Number url=\"{screen}\">{}</Number>", escape(it));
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
