//! Translates webhooks from unknown sources by looking for commonly used field names.

use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, ellipsis};
use serde_json::{Map, Value};

use super::json::{items, text};
use super::{NewEvent, Translation};
use crate::events_v2::lenient::{self, CommonFields};

pub(super) fn translate(body: &Value) -> Translation {
    Translation::of(items(body).iter().map(guess))
}

pub(super) fn guess(item: &Value) -> NewEvent {
    finish(from_common_fields(item))
}

/// Builds an event from commonly used field names. The summary is still the full text, and the key may be empty
/// until [`finish`] is called.
pub(super) fn from_common_fields(item: &Value) -> NewEvent {
    let fields = CommonFields::of(item);
    NewEvent {
        summary: text(fields.summary),
        source: text(fields.source),
        severity: lenient::severity(&text(fields.severity)),
        details: item
            .as_object()
            .cloned()
            .unwrap_or_else(|| Map::from_iter([("value".to_owned(), item.clone())])),
        ..NewEvent::new("a webhook", fields.action.unwrap_or(EventAction::Trigger), text(fields.dedup_key))
    }
}

/// Fills in a missing key and shortens the summary to its first line. Without a key, events with the same source
/// and text belong to the same alert. The key covers the whole text, because many messages share a first line.
pub(super) fn finish(mut event: NewEvent) -> NewEvent {
    if event.key.is_empty() && (!event.summary.is_empty() || event.action != EventAction::Trigger) {
        event.key = lenient::dedup_key(&format!("{}/{}", event.source, event.summary)).to_string();
    }
    event.summary = ellipsis(event.summary.lines().next().unwrap_or_default(), SUMMARY_CHARS_MAX).to_string();
    event
}
