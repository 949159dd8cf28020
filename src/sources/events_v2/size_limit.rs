//! Limits the total size of several events.

use pd_base::encoding::truncate_middle;
use pd_domain::incident::StoredEvent;

use super::{nesting, truncate};

/// Approximate size to which an event is truncated when it exceeds the remaining budget.
pub const SHORTENED_BYTES: usize = 4 << 10;

/// The remaining budget for event bodies, in bytes. If a body exceeds the budget, its long strings are truncated in
/// the middle.
#[derive(Clone, Copy, Debug)]
pub struct EventSizeLimit(usize);

impl EventSizeLimit {
    pub fn new(bytes: usize) -> Self {
        Self(bytes)
    }

    /// Returns the event in full if it fits the budget. Otherwise, truncates it to about [`SHORTENED_BYTES`].
    pub fn fit(&mut self, event: StoredEvent) -> StoredEvent {
        // An event that an earlier release stored verbatim may be nested too deeply for clients to parse.
        let event = match nesting::flatten(&event.body, nesting::NESTED_MAX) {
            Some(body) => StoredEvent { body: body.into(), ..event },
            None => event,
        };
        if let Some(left) = self.0.checked_sub(event.body.len()) {
            self.0 = left;
            return event;
        }
        if event.body.len() <= SHORTENED_BYTES {
            return event;
        }
        let short = truncate::truncate_event(&event.body, SHORTENED_BYTES);
        let text =
            || serde_json::Value::from(&*truncate_middle(&event.body, SHORTENED_BYTES / 2)).to_string();
        StoredEvent { body: short.unwrap_or_else(text).into(), ..event }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use pd_base::time::Timestamp;
    use pd_domain::event::EventAddress;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn event_is_truncated_when_size_budget_is_exceeded() {
        let event = |length: usize| StoredEvent {
            address: EventAddress { intake: uuid::Uuid::nil(), seq: 1, index: 0 },
            accepted_at: Timestamp::EPOCH,
            body: json!({"payload": {"summary": "full", "custom_details": "x".repeat(length)}})
                .to_string()
                .into(),
        };
        let mut limit = EventSizeLimit::new(250_000);
        let lengths: Vec<usize> = [100_000, 100_000, 100_000, 10, 400_000]
            .map(|length| limit.fit(event(length)).body.len())
            .to_vec();
        assert!(lengths[0] > 100_000 && lengths[1] > 100_000 && lengths[3] < 100, "{lengths:?}");
        assert!(lengths[2] < 5_000 && lengths[4] < 5_000, "{lengths:?}");
        let short: Value = serde_json::from_str(&limit.fit(event(400_000)).body).unwrap_or_default();
        assert_eq!(short["payload"]["summary"], "full");
        let deep: Arc<str> = ("[".repeat(100) + &"]".repeat(100)).into();
        assert!(limit.fit(StoredEvent { body: deep, ..event(1) }).body.contains("too deeply nested"));
        let text: Arc<str> = "no JSON ".repeat(100_000).into();
        assert!(limit.fit(StoredEvent { body: text, ..event(1) }).body.len() < 5_000);
    }
}
