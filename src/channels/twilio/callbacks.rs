//! Handles Twilio's callbacks to `/answers/twilio`: incoming SMS, keypresses and delivery failure reports.

use pd_base::time::Timestamp;
use pd_domain::user::channel::Channel;
use pd_domain::user::consent::Consent;
use url::form_urlencoded;

use super::errors::reported_failure;
use super::keys::Keys;
use super::sms::{reply, shortened};
use super::voice::{ask, escape, key_url, response, say};
use super::{NAME, signature};
use crate::replies::{Callback, CallbackError, CallbackResponse, Callbacks, Received};

/// Opt-out keywords. Twilio itself responds to an SMS that consists of only one of these keywords.
const STOP_WORDS: [&str; 8] = ["STOP", "STOPALL", "UNSUBSCRIBE", "CANCEL", "END", "QUIT", "REVOKE", "OPTOUT"];
const START_WORDS: [&str; 2] = ["START", "UNSTOP"];
const HELP_WORDS: [&str; 2] = ["HELP", "INFO"];
/// The keyword that opts back in after a STOP. It is also treated as an ordinary reply.
const YES: &str = "YES";

pub(super) struct SignedCallbacks {
    /// The account's auth token. Never logged.
    token: String,
}

impl SignedCallbacks {
    pub(super) fn new(token: String) -> Self {
        Self { token }
    }
}

/// The fields of a callback: its form fields, and the query parameters that `pd` put in the URL.
struct Fields {
    form: Vec<(String, String)>,
    query: Vec<(String, String)>,
}

impl Fields {
    fn of(callback: &Callback<'_>) -> Self {
        let read = |text: &[u8]| form_urlencoded::parse(text).into_owned().collect();
        let query = callback.url.split_once('?').map_or("", |(_, query)| query);
        Self { form: read(callback.body), query: read(query.as_bytes()) }
    }

    /// Returns the value of a field, or an empty string if it is missing.
    fn get(&self, name: &str) -> &str {
        let mut all = self.form.iter().chain(&self.query);
        all.find(|(key, _)| key == name).map_or("", |(_, value)| value)
    }
}

impl Callbacks for SignedCallbacks {
    fn name(&self) -> &'static str {
        NAME
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        let fields = Fields::of(callback);
        let signed = callback.headers.get(signature::HEADER).and_then(|value| value.to_str().ok());
        if !signature::is_valid(&self.token, callback.url, &fields.form, signed.unwrap_or_default()) {
            return Err(CallbackError::Forged);
        }
        Ok(match (fields.get("MessageSid"), fields.get("CallSid")) {
            ("", "") => {
                return Err(CallbackError::Invalid("the callback has no MessageSid or CallSid".to_owned()));
            }
            ("", call) => Vec::from_iter(read_call(&fields, call)),
            (sid, _) => match fields.get("MessageStatus") {
                "" | "receiving" | "received" => {
                    // A messaging service can define custom keywords. `OptOutType` contains the standard keyword
                    // that a custom keyword maps to.
                    let is_yes = fields.get("Body").trim().eq_ignore_ascii_case(YES);
                    let word = Some(fields.get("OptOutType")).filter(|word| !word.is_empty() && !is_yes);
                    incoming(sid, fields.get("From"), word.unwrap_or(fields.get("Body")), None)
                }
                status => Vec::from_iter(report(&fields, sid, status)),
            },
        })
    }

    fn respond(&self, callback: &Callback<'_>, confirmations: &[String]) -> CallbackResponse {
        let fields = Fields::of(callback);
        let confirmation = confirmations.join("\n");
        let verbs = match (fields.get("CallSid"), fields.get("Digits")) {
            ("", _) if confirmation.is_empty() => String::new(),
            ("", _) => format!("<Message>{}</Message>", escape(&reply(&confirmation))),
            (_, "") if fields.get("Direction") == "inbound" => {
                say("This number is only used for incident notifications and does not accept calls. Goodbye.")
            }
            (_, "") => String::new(),
            (_, digits) => {
                let keys = Keys::named(fields.get("keys"));
                let spoken = shortened(&confirmation.replace('#', "incident "), 500);
                let goodbye = say("Goodbye.");
                if keys.choice(digits).is_some() {
                    format!("{}{goodbye}", say(&spoken))
                } else {
                    let report_url = callback.url.split("&keys=").next().unwrap_or_default();
                    let question = ask(&key_url(report_url, keys), &format!("{spoken}. {}", keys.menu()));
                    format!("{question}{goodbye}")
                }
            }
        };
        CallbackResponse { content_type: "text/xml", body: response(&verbs) }
    }
}

/// Interprets an incoming SMS as a reply, a change of consent, or both.
pub(super) fn incoming(sid: &str, from: &str, text: &str, written_at: Option<Timestamp>) -> Vec<Received> {
    let consent = |consent| Received::Consent { from: from.to_owned(), consent, written_at };
    let reply = || {
        let id = sid.to_owned();
        let from = from.to_owned();
        let text = text.to_owned();
        Received::Text { id, channel: Channel::Sms, from, text, written_at, reply_to: None }
    };
    match text.trim().to_uppercase().as_str() {
        word if STOP_WORDS.contains(&word) => vec![consent(Consent::Withdrawn)],
        word if START_WORDS.contains(&word) => vec![consent(Consent::Given)],
        word if HELP_WORDS.contains(&word) => Vec::new(),
        YES => vec![consent(Consent::Given), reply()],
        _ => vec![reply()],
    }
}

fn read_call(fields: &Fields, sid: &str) -> Option<Received> {
    let token = fields.get("token").to_owned();
    match fields.get("Digits") {
        "" => report(fields, sid, fields.get("CallStatus")),
        digits => Some(match Keys::named(fields.get("keys")).choice(digits) {
            Some(choice) => Received::Choice { id: format!("{sid}:{digits}"), token, choice },
            None => Received::Question { token },
        }),
    }
}

fn report(fields: &Fields, sid: &str, status: &str) -> Option<Received> {
    let failure = reported_failure(status, fields.get("AnsweredBy"), fields.get("ErrorCode").parse().ok())?;
    // Ignore reports without a token. They refer to `pd`'s confirmations of replies, and a lost confirmation is
    // harmless.
    let token = Some(fields.get("token")).filter(|token| !token.is_empty())?.to_owned();
    Some(Received::Undelivered { token, receipt: sid.to_owned(), failure })
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use aws_lc_rs::hmac;
    use base64::Engine as _;
    use http::HeaderMap;
    use pd_domain::notification::reply::Choice;

    use super::*;
    use crate::replies::DeliveryFailure;

    const TOKEN: &str = "1234567890abcdef";

    /// Makes a signed callback. Returns the items parsed from it, and the TwiML response for `confirmations`.
    fn call(query: &str, form: &[(&str, &str)], confirmations: &[&str]) -> (Vec<Received>, String) {
        let url = format!("https://pd.example.com/answers/twilio{query}");
        let mut sorted = form.to_vec();
        sorted.sort_unstable();
        let signed = sorted.iter().fold(url.clone(), |text, (name, value)| text + name + value);
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, TOKEN.as_bytes());
        let signature = base64::prelude::BASE64_STANDARD.encode(hmac::sign(&key, signed.as_bytes()));
        let mut headers = HeaderMap::new();
        headers.insert(signature::HEADER, signature.parse().unwrap());
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let callback = Callback { url: &url, headers: &headers, body: body.as_bytes() };
        let callbacks = SignedCallbacks::new(TOKEN.to_owned());
        let other = SignedCallbacks::new("another".to_owned());
        assert_eq!(other.read(&callback), Err(CallbackError::Forged));
        let confirmations: Vec<_> = confirmations.iter().map(|&text| text.to_owned()).collect();
        (callbacks.read(&callback).unwrap(), callbacks.respond(&callback, &confirmations).body)
    }

    #[test]
    fn incoming_sms_is_answered_with_confirmation() {
        let text =
            |body| [("MessageSid", "SM1"), ("SmsStatus", "received"), ("From", "+49170"), ("Body", body)];
        let (received, response) = call("", &text("4"), &["#7 a<b: acknowledged by you"]);
        let id = "SM1".to_owned();
        let from = "+49170".to_owned();
        assert_eq!(
            received,
            [Received::Text {
                id,
                channel: Channel::Sms,
                from,
                text: "4".to_owned(),
                written_at: None,
                reply_to: None
            }]
        );
        assert!(response.contains("<Message>#7 a&lt;b: acknowledged by you</Message>"), "{response}");
        assert!(call("", &text("STOP"), &[]).1.ends_with("<Response></Response>"));
    }

    #[test]
    fn twilio_keywords_are_not_treated_as_replies() {
        for (body, stands_for, expected) in [
            ("STOP", "", "Withdrawn"),
            (" Cancel ", "", "Withdrawn"),
            ("arrêt", "STOP", "Withdrawn"),
            ("stop it", "", "stop it"),
            ("unstop", "", "Given"),
            ("Yes", "START", "Given, Yes"),
            ("Help", "", ""),
        ] {
            let form =
                [("MessageSid", "SM1"), ("From", "+49170"), ("Body", body), ("OptOutType", stands_for)];
            let meaning = |received: Received| match received {
                Received::Consent { consent, .. } => format!("{consent:?}"),
                Received::Text { text, .. } => text,
                other => panic!("{other:?}"),
            };
            assert_eq!(
                call("", &form, &[]).0.into_iter().map(meaning).collect::<Vec<_>>().join(", "),
                expected
            );
        }
    }

    #[test]
    fn keypress_selects_matching_choice_or_else_repeats_menu() {
        let call = |keys: &str, digits| {
            let form = [("CallSid", "CA1"), ("CallStatus", "in-progress"), ("Digits", digits)];
            let (mut received, response) = call(&format!("?token=t&keys={keys}"), &form, &["#7 disk full"]);
            (received.remove(0), response)
        };
        for (keys, digits, expected) in [
            ("page", "4", Some(Choice::Acknowledge)),
            ("page", "6", Some(Choice::Resolve)),
            ("page", "8", Some(Choice::Escalate)),
            ("request", "4", Some(Choice::Join)),
            ("request", "6", Some(Choice::Decline)),
            ("page", "0", None),
            ("page", "*", None),
            ("request", "8", None),
        ] {
            let (received, response) = call(keys, digits);
            let id = format!("CA1:{digits}");
            let token = "t".to_owned();
            let is_question = expected.is_none();
            assert_eq!(
                received,
                match expected {
                    Some(choice) => Received::Choice { id, token, choice },
                    None => Received::Question { token },
                }
            );
            assert!(response.contains("<Say>incident 7 disk full"), "{response}");
            let again = format!("action=\"https://pd.example.com/answers/twilio?token=t&amp;keys={keys}\"");
            assert_eq!(response.contains(&again), is_question, "{response}");
        }
    }

    #[test]
    fn failed_delivery_callback_identifies_the_undelivered_message() {
        for (query, form, expected) in [
            ("?token=t", vec![("MessageSid", "S1"), ("MessageStatus", "delivered")], None),
            (
                "?token=t",
                vec![("MessageSid", "S1"), ("MessageStatus", "undelivered"), ("ErrorCode", "30005")],
                Some("not delivered: the number does not exist"),
            ),
            ("", vec![("MessageSid", "S1"), ("MessageStatus", "undelivered")], None),
            ("?token=t", vec![("CallSid", "S1"), ("CallStatus", "completed")], None),
            ("?token=t", vec![("CallSid", "S1"), ("CallStatus", "busy")], Some("busy")),
            (
                "?token=t",
                vec![("CallSid", "S1"), ("AnsweredBy", "machine_start")],
                Some("the call went to voicemail"),
            ),
        ] {
            let expected = expected.map(|reason| Received::Undelivered {
                token: "t".to_owned(),
                receipt: "S1".to_owned(),
                failure: DeliveryFailure::of_recipient(NAME, reason),
            });
            assert_eq!(call(query, &form, &[]).0, expected.into_iter().collect::<Vec<_>>(), "{form:?}");
        }
    }

    #[test]
    fn inbound_call_is_declined_with_spoken_message() {
        let form = [("CallSid", "CA2"), ("CallStatus", "ringing"), ("Direction", "inbound")];
        let (received, response) = call("", &form, &[]);
        assert_eq!(received, []);
        assert!(response.contains("does not accept calls"), "{response}");
    }
}
