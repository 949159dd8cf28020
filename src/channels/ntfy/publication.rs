//! The message that is published to ntfy, truncated to the size that the ntfy server can forward to phones.
//!
//! The server accepts larger messages, but then silently drops content (see ntfy's `server_firebase.go`). It sends
//! Firebase two copies of each field, one for Android and one for Apple, plus a third copy of the title. If the
//! total is too large, the server removes the entire excess from the Android text. If the Apple part is too large,
//! an iPhone receives nothing.

use data_encoding::BASE64;
use pd_pipeline::notify::transport::Message;
use serde::Serialize;
use serde_json::{Value, json};

use crate::buttons::{Button, buttons};
use crate::content::Content;
use crate::replies::APP_QUERY;
use crate::summary::subject;

const FIREBASE_BYTES_MAX: usize = 4_000;
/// Maximum size of the copy that is sent to Apple devices. Apple accepts 4,096 bytes, but some of that is needed
/// for fields that Firebase adds.
const APPLE_BYTES_MAX: usize = 3_800;
/// Size of the fields that the server adds: an ID, the time, and some empty fields.
const ADDED_BYTES: usize = 110;
/// Size of the ID that the server assigns to each button.
const ACTION_ID_BYTES: usize = 22;
/// Overhead of Apple's alert, which wraps the title and the start of the text.
const ALERT_FRAME_BYTES: usize = 60;
/// Number of bytes of the text that Apple's alert contains.
const ALERT_TEXT_BYTES: usize = 100;
/// Overhead around the Android and Apple parts, excluding the topic.
const FIREBASE_FRAME_BYTES: usize = 90;
/// Maximum size of the title, as encoded by the server.
const TITLE_BYTES_MAX: usize = 240;
/// The initial size limit for the text. The limit is lowered in steps until the message fits. Even the lowest limit
/// leaves room for the key facts of the first incident.
const TEXT_BYTES_MAX: usize = 1_500;
const TEXT_BYTES_MIN: usize = 300;
const TEXT_STEP_BYTES: usize = 50;
/// Maximum number of buttons. Each button takes as much space as 250 bytes of text. The remaining choices are on
/// the web page that opens when the notification is tapped.
const ACTIONS_MAX: usize = 2;

#[derive(Serialize)]
pub(crate) struct Publication {
    topic: String,
    /// Identifies the notification. It stays the same across retries.
    sequence_id: String,
    title: String,
    pub(super) message: String,
    /// The ntfy priority, from 1 to 5.
    priority: u8,
    /// A single tag, which the ntfy apps display as an emoji.
    tags: [&'static str; 1],
    /// The URL that is opened by tapping the notification.
    click: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    actions: Vec<Value>,
}

impl Publication {
    pub(crate) fn new(topic: String, message: &Message) -> Self {
        let first = message.about().first();
        let (priority, tag) = if message.is_loud() { (5, "rotating_light") } else { (3, "bell") };
        // Several installations may share a topic and use the same message numbers, so the ID needs a unique
        // prefix.
        let installation = first.map_or_else(|| message.to.recipient.to_string(), |about| about.id.clone());
        let reply_url = message.reply_url().filter(|_| first.is_some() || message.is_test());
        let actions =
            |url: &str| buttons(message).iter().take(ACTIONS_MAX).map(|button| action(button, url)).collect();
        let mut publication = Self {
            topic,
            sequence_id: format!("{installation}-{}", message.id_text()),
            title: title(message),
            message: String::new(),
            priority,
            tags: [tag],
            actions: reply_url.as_deref().map(actions).unwrap_or_default(),
            click: reply_url.or_else(|| first.map(|about| about.html_url.clone())),
        };
        publication.fill(&Content::of(message));
        if publication.title.contains("=?") {
            // The server decodes RFC 2047 encoded words in the title exactly once. Encode the whole title, so that
            // decoding restores the original text.
            publication.title = format!("=?UTF-8?B?{}?=", BASE64.encode(publication.title.as_bytes()));
        }
        publication
    }

    /// Fills in as much of the message text as fits. Buttons are dropped if their links are too long, which can
    /// happen with large bundles.
    fn fill(&mut self, content: &Content) {
        for bytes in (TEXT_BYTES_MIN..=TEXT_BYTES_MAX).rev().step_by(TEXT_STEP_BYTES) {
            self.message = content.plain(bytes);
            if self.firebase_bytes() <= FIREBASE_BYTES_MAX {
                break;
            }
        }
        while self.apple_bytes() > APPLE_BYTES_MAX && self.actions.pop().is_some() {}
        // The server would replace an empty text with a placeholder.
        if self.message.is_empty() || self.apple_bytes() > APPLE_BYTES_MAX {
            self.message.clone_from(&self.title);
        }
    }

    fn fields_bytes(&self) -> usize {
        let mut fields = json!(self);
        // The server forwards the actions as a string that contains JSON.
        fields["actions"] = json!(go_json(&json!(self.actions)));
        go_json(&fields).len() + ADDED_BYTES + self.actions.len() * ACTION_ID_BYTES
    }

    fn apple_bytes(&self) -> usize {
        let beginning = self.message.char_indices().take_while(|(offset, _)| *offset < ALERT_TEXT_BYTES);
        let beginning: String = beginning.map(|(_, c)| c).collect();
        self.fields_bytes() + ALERT_FRAME_BYTES + go_json(&json!([self.title, beginning])).len()
    }

    fn firebase_bytes(&self) -> usize {
        self.fields_bytes() + self.apple_bytes() + FIREBASE_FRAME_BYTES + self.topic.len()
    }
}

/// Serializes `value` like Go's JSON encoder, which expands some characters to six-byte escape sequences.
fn go_json(value: &Value) -> String {
    let escape =
        |json: String, special: char| json.replace(special, &format!("\\u{:04x}", u32::from(special)));
    ['<', '>', '&', '\u{2028}', '\u{2029}'].into_iter().fold(value.to_string(), escape)
}

fn title(message: &Message) -> String {
    // An encoded character takes at most six bytes, so a title of this length always fits.
    let shortest = TITLE_BYTES_MAX / 6;
    let mut titles = (shortest..=TITLE_BYTES_MAX).rev().step_by(10).map(|chars| subject(message, chars));
    let fitting = titles.find(|title| go_json(&json!(title)).len() <= TITLE_BYTES_MAX);
    fitting.unwrap_or_else(|| subject(message, shortest))
}

/// Builds a button that makes the ntfy app POST the user's choice. The app dismisses the notification if the
/// request succeeds.
fn action(button: &Button, url: &str) -> Value {
    json!({
        "action": "http",
        "label": button.label,
        "url": format!("{url}?{APP_QUERY}"),
        "headers": {"Content-Type": "application/x-www-form-urlencoded"},
        // Without `sure=yes`, a server on the previous release would mistake the first press for a link scanner's
        // request.
        "body": format!("choice={}&sure=yes", button.choice),
        "clear": true,
    })
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use std::sync::Arc;

    use pd_domain::notification::purpose::Purpose;
    use pd_pipeline::notify::fixture;

    use super::*;

    fn publish(message: &Message) -> Value {
        json!(Publication::new("t".to_owned(), message))
    }

    #[test]
    fn notification_has_buttons_and_click_url() {
        let message = fixture::message();
        let page = publish(&message);
        let acknowledge = json!({
            "action": "http",
            "label": "Acknowledge",
            "url": "https://pd.example.com/a/tokenofall?app",
            "headers": {"Content-Type": "application/x-www-form-urlencoded"},
            "body": "choice=acknowledge&sure=yes",
            "clear": true,
        });
        assert_eq!((&page["actions"][0], &page["actions"][1]["label"]), (&acknowledge, &json!("Escalate")));
        assert_eq!(page["click"], "https://pd.example.com/a/tokenofall");
        assert_eq!((&page["title"], &page["priority"]), (&json!("[#7] disk full on db1"), &json!(5)));
        assert_eq!(page["sequence_id"], format!("{}-0-12-0", message.about()[0].id));
        let text = page["message"].as_str().unwrap();
        assert!(
            text.starts_with("Shop: ") && text.ends_with(": https://pd.example.com/a/tokenofone"),
            "{text}"
        );
    }

    #[test]
    fn informational_post_has_no_action_links() {
        let mut message = Message { token: None, ..fixture::message() };
        (message.about_mut()[0].purpose, message.about_mut()[0].reply_url) = (Purpose::Post, None);
        let post = publish(&message);
        assert_eq!(post["click"], "https://pd.example.com/i/7?key=abc&x=1");
        assert!(post["actions"].is_null() && !post.to_string().contains("/a/"), "{post}");
    }

    #[test]
    fn title_resembling_encoded_word_is_preserved() {
        let message = fixture::message_about(vec![fixture::about(7, "=?utf-8?Q?a?=")]);
        assert_eq!(
            publish(&message)["title"],
            format!("=?UTF-8?B?{}?=", BASE64.encode(b"[#7] =?utf-8?Q?a?="))
        );
    }

    #[test]
    fn publication_fits_push_size_limits() {
        for fragment in ["a ", "💥", "\"\\", "<&>"] {
            for (incidents, token_chars) in [(1, 40), (13, 60), (200, 400), (200, 1_000)] {
                let mut about = fixture::about(7, &fragment.repeat(1000));
                Arc::make_mut(&mut about.incident).details =
                    Some(format!("{fragment}\n").repeat(2000).into());
                let mut message = fixture::message_about(vec![about; incidents]);
                message.token = Some("x".repeat(token_chars));
                let sent = Publication::new("t".repeat(64), &message);
                let case = format!("{incidents} times {fragment}");
                assert!(sent.apple_bytes() <= APPLE_BYTES_MAX, "{case}: {}", sent.apple_bytes());
                assert!(sent.message.starts_with("Shop: critical") && sent.click.is_some(), "{case}");
                assert!(sent.actions.len() == ACTIONS_MAX || token_chars > 100, "{case}");
                let is_shortest = sent.message.len() <= TEXT_BYTES_MIN;
                assert!(sent.firebase_bytes() <= FIREBASE_BYTES_MAX || is_shortest, "{case}");
            }
        }
    }
}
