//! The payload that a browser receives: a declarative notification that Safari displays natively, plus the fields
//! that the app's service worker needs to add buttons.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pd_pipeline::notify::transport::Message;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use crate::buttons::buttons;
use crate::content::Content;
use crate::replies::APP_QUERY;
use crate::summary::{notice_url, subject};

/// Maximum payload size. Mozilla's bridge to Android accepts 2,744 bytes, and encryption adds 103 bytes of
/// overhead.
const BYTES_MAX: usize = 2_600;
const TITLE_CHARS_MAX: usize = 120;
/// Maximum size of the body. A notification only shows a few lines.
const TEXT_BYTES_MAX: usize = 300;
/// Maximum number of buttons that Chrome shows.
const BUTTONS_MAX: usize = 2;

#[derive(Serialize)]
pub(crate) struct Payload {
    /// Always 8030, the RFC number that marks the payload as a declarative notification.
    web_push: u16,
    pub(super) notification: Notification,
    /// Identifies the message. A retry has the same ID, unless it bundles different incidents.
    id: String,
    loud: bool,
    /// The URL to which buttons post their choice.
    answer: Option<String>,
    /// The choice and label of each button.
    buttons: Vec<(&'static str, &'static str)>,
}

#[derive(Serialize)]
pub(super) struct Notification {
    title: String,
    pub(super) body: String,
    /// The URL that is opened by tapping the notification.
    navigate: String,
    /// Identifies the incident, so that a later notification about the same incident replaces the earlier one.
    tag: String,
}

fn retry_id(message: &Message) -> String {
    let mut hash = Sha256::new_with_prefix(message.id_text());
    for incident in message.about() {
        hash.update(&incident.id);
    }
    URL_SAFE_NO_PAD.encode(&hash.finalize()[..12])
}

impl Payload {
    pub(crate) fn new(message: &Message) -> Self {
        let first = message.about().first();
        let home = format!("{}/app/", message.public_url);
        let reply_url = message.reply_url().filter(|_| first.is_some() || message.is_test());
        let mut payload = Self {
            web_push: 8030,
            id: retry_id(message),
            loud: message.is_loud(),
            answer: reply_url.as_ref().map(|url| format!("{url}?{APP_QUERY}")),
            buttons: buttons(message)
                .iter()
                .take(BUTTONS_MAX)
                .map(|button| (button.choice, button.label))
                .collect(),
            notification: Notification {
                title: subject(message, TITLE_CHARS_MAX),
                body: Content::of(message).plain(TEXT_BYTES_MAX),
                navigate: reply_url
                    .or(notice_url(message).map(str::to_owned))
                    .unwrap_or_else(|| home.clone()),
                tag: first.map_or_else(|| message.id_text(), |about| about.id.clone()),
            },
        };
        // The links for a large bundle can be too long, so fall back to the app's home page.
        if payload.to_bytes().len() > BYTES_MAX {
            payload.answer = None;
            payload.notification.navigate = home;
        }
        if payload.to_bytes().len() > BYTES_MAX {
            payload.notification.body.clear();
        }
        payload
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("texts and numbers")
    }
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;

    #[test]
    fn oversized_link_is_replaced_with_app_home_url() {
        let payload = Payload::new(&Message { token: Some("a".repeat(1_500)), ..fixture::message() });
        assert!(payload.to_bytes().len() <= BYTES_MAX);
        assert_eq!((payload.answer, &*payload.notification.navigate), (None, "https://pd.example.com/app/"));
    }
}
