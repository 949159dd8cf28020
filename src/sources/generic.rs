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

/// Builds an event from commonly used field names. Until [`finish`] is called, the summary holds the full text and
/// the key may be empty.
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

/// Fills in a missing key and shortens the summary to its first line.
///
/// A missing key is derived from the source and the text, so that identical events are deduplicated. The key uses
/// the whole text, because many different messages have the same first line.
pub(super) fn finish(mut event: NewEvent) -> NewEvent {
    if event.key.is_empty() && (!event.summary.is_empty() || event.action != EventAction::Trigger) {
        event.key = lenient::dedup_key(&format!("{}/{}", event.source, event.summary)).to_string();
    }
    event.summary = ellipsis(event.summary.lines().next().unwrap_or_default(), SUMMARY_CHARS_MAX).to_string();
    event
}
