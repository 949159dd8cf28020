//! Checks that on every channel, a test message has the same priority and sound as an urgent page, and that the
//! recipient can reply to it.

use pd_domain::user::Urgency;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::fixture;
use pd_pipeline::notify::transport::{Message, MessageKind};
use serde_json::{Value, json};

use crate::content::Content;
use crate::gateway::fields::{Request, document};
use crate::ntfy::publication::Publication;
use crate::{Transports, pushover};

/// Returns the fields that control a message's priority and sound, or `None` if the channel uses the same priority
/// and sound for every message.
fn loudness(channel: Channel, message: &Message) -> Option<Vec<Value>> {
    let (sent, names): (Value, &[&str]) = match channel {
        Channel::Ntfy => (json!(Publication::new("t".to_owned(), message)), &["priority", "tags"]),
        Channel::Pushover => {
            (json!(pushover::tests::sent(message)), &["priority", "retry", "expire", "sound"])
        }
        Channel::Gateway | Channel::Sms | Channel::Phone | Channel::Push => {
            let request = Request { message, id: "", channel, to: "ann", callback_url: "", report_url: "" };
            (document(request, &Content::of(message)), &["urgency", "severity", "status"])
        }
        Channel::WebPush => (json!(crate::web_push::Payload::new(message)), &["loud"]),
        Channel::Email
        | Channel::Webhook
        | Channel::Subscription
        | Channel::Console
        | Channel::Slack
        | Channel::Telegram
        | Channel::Teams => return None,
    };
    Some(names.iter().map(|name| sent[*name].clone()).collect())
}

#[test]
fn only_high_urgency_test_messages_are_as_loud_as_a_page() {
    let kind = MessageKind::Test { code: Some("123456".to_owned()), urgency: Urgency::Low };
    let code = Message { kind, ..fixture::message() };
    for channel in Channel::for_users() {
        let Some(page) = loudness(channel, &fixture::message()) else { continue };
        assert!(!page.contains(&Value::Null), "{channel:?}: {page:?}");
        for test in [fixture::test_message(None), fixture::test_message(Some("123456"))] {
            assert_eq!(loudness(channel, &test).as_ref(), Some(&page), "{channel:?}");
        }
        assert_ne!(loudness(channel, &code), Some(page), "{channel:?}");
    }
}

#[test]
fn test_message_offers_a_way_to_reply() {
    // Email previews show only incidents. The tests in `email::mail` cover the text and headers of a test email.
    for channel in Channel::for_users().filter(|channel| *channel != Channel::Email) {
        let preview = Transports::default().preview(channel, &fixture::test_message(None));
        let shown = preview.text + &preview.body.unwrap_or_default();
        let reply_hint = if channel == Channel::Phone { "Press 4 to confirm" } else { "/a/tokenofall" };
        assert!(shown.contains(reply_hint), "{channel:?}: {shown}");
    }
}
