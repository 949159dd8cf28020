//! What a browser gets: the form that Safari shows by itself, and beside it what the app's worker needs for buttons.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pd_pipeline::notify::transport::Message;
use serde::Serialize;
use sha2::{Digest as _, Sha256};

use crate::buttons::buttons;
use crate::content::Content;
use crate::replies::APP_QUERY;
use crate::summary::{notice_url, subject};

/// Mozilla's bridge to Android takes 2,744 bytes, of which encryption needs 103.
const BYTES_MAX: usize = 2_600;
const TITLE_CHARS_MAX: usize = 120;
/// A notification shows a few lines.
const TEXT_BYTES_MAX: usize = 300;
/// As many as Chrome shows.
const BUTTONS_MAX: usize = 2;

#[derive(Serialize)]
pub(crate) struct Payload {
    /// The number of the RFC marks the form.
    web_push: u16,
    pub(super) notification: Notification,
    /// The same for a retry, unless it bundles other incidents.
    id: String,
    loud: bool,
    /// Where buttons post their choice.
    answer: Option<String>,
    /// The choice and the label of each.
    buttons: Vec<(&'static str, &'static str)>,
}

#[derive(Serialize)]
pub(super) struct Notification {
    title: String,
    pub(super) body: String,
    /// Opened by a tap.
    navigate: String,
    /// A later message about the same incident replaces this one.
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
        let (first, home) = (message.about().first(), format!("{}/app/", message.public_url));
        let reply_url = message.reply_url().filter(|_| first.is_some() || message.is_test());
        let mut payload = Self {
            web_push: 8030,
            id: retry_id(message),
            loud: message.is_loud(),
            answer: reply_url.as_ref().map(|url| format!("{url}?{APP_QUERY}")),
            buttons: buttons(message).iter().take(BUTTONS_MAX).map(|it| (it.choice, it.label)).collect(),
            notification: Notification {
                title: subject(message, TITLE_CHARS_MAX),
                body: Content::of(message).plain(TEXT_BYTES_MAX),
                navigate: reply_url
                    .or(notice_url(message).map(str::to_owned))
                    .unwrap_or_else(|| home.clone()),
                tag: first.map_or_else(|| message.id_text(), |about| about.id.clone()),
            },
        };
        // The links of large bundles are long.
        if payload.to_bytes().len() > BYTES_MAX {
            (payload.answer, payload.notification.navigate) = (None, home);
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
    fn a_long_link_gives_way_to_the_app() {
        let payload = Payload::new(&Message { token: Some("a".repeat(1_500)), ..fixture::message() });
        assert!(payload.to_bytes().len() <= BYTES_MAX);
        assert_eq!((payload.answer, &*payload.notification.navigate), (None, "https://pd.example.com/app/"));
    }
}
