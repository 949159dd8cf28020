//! The event fields that are available to expressions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use minijinja::value::{Object, Value};

use super::work::{WORK_MAX, Work};
use crate::event::EventExcerpt;
use crate::event::rule::AmendedFields;

/// The field names that an expression can use. `event` is the entire event as received, and every other field is a
/// part of the event.
pub const FIELD_NAMES: &[&str] = &[
    "action",
    "class",
    "client",
    "client_url",
    "component",
    "custom_details",
    "dedup_key",
    "event",
    "group",
    "images",
    "integration",
    "links",
    "service",
    "severity",
    "source",
    "summary",
    "timestamp",
];

/// The fields of one event. A rule can modify them, and later rules see the modified values.
#[derive(Clone, Debug, Default)]
pub struct Fields {
    named: Arc<Named>,
    /// Size of the event in bytes.
    bytes: u64,
    /// Number of bytes that expressions have read so far. Shared by all clones.
    bytes_read: Arc<AtomicU64>,
}

#[derive(Clone, Debug, Default)]
struct Named(BTreeMap<&'static str, Value>);

impl Object for Named {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.0.get(key.as_str()?).cloned()
    }
}

impl Fields {
    /// Extracts the fields from a raw Events API v2 body. A body that is not JSON has no fields.
    pub(crate) fn of_body(body: &[u8]) -> Self {
        let mut fields = Self { bytes: body.len() as u64, ..Self::default() };
        let Ok(event) = serde_json::from_slice::<Value>(body) else { return fields };
        let part = |parent: &Value, name: &str| parent.get_attr(name).ok().filter(present);
        let payload = part(&event, "payload").unwrap_or(Value::UNDEFINED);
        for name in
            ["summary", "source", "severity", "component", "group", "class", "timestamp", "custom_details"]
        {
            fields.put(name, part(&payload, name));
        }
        for name in ["client", "client_url", "dedup_key", "links", "images"] {
            fields.put(name, part(&event, name));
        }
        fields.put("action", part(&event, "event_action"));
        fields.put("event", Some(event));
        fields
    }

    /// Creates the fields for a webhook's templates. The `group` field holds the entire webhook body.
    pub fn of_webhook(body: &serde_json::Value) -> Self {
        let mut fields = Self::default();
        fields.put("group", serde::Deserialize::deserialize(body).ok());
        fields
    }

    /// Returns a copy with the `event` field set to one of the webhook's alerts. The copy has its own work limit.
    #[must_use]
    pub fn with_event(&self, event: &serde_json::Value) -> Self {
        let bytes = event.to_string().len() as u64;
        let mut fields = Self { named: self.named.clone(), bytes, ..Self::default() };
        fields.put("event", serde::Deserialize::deserialize(event).ok());
        fields
    }

    /// Creates the fields from an event excerpt, which is the part of an event that the state stores.
    pub(crate) fn of_excerpt(excerpt: &EventExcerpt) -> Self {
        let mut fields = Self::default();
        fields.set("summary", &excerpt.summary);
        fields.set("source", &excerpt.source);
        fields.set("severity", excerpt.severity.as_str());
        for (name, text) in
            [("component", &excerpt.component), ("group", &excerpt.group), ("class", &excerpt.class)]
        {
            if let Some(text) = text {
                fields.set(name, text);
            }
        }
        fields
    }

    fn put(&mut self, name: &'static str, value: Option<Value>) {
        if let Some(value) = value {
            Arc::make_mut(&mut self.named).0.insert(name, value);
        }
    }

    pub fn set(&mut self, name: &'static str, text: &str) {
        self.put(name, Some(Value::from(text)));
    }

    /// Applies the changes that rules made to an alert.
    pub(crate) fn amend(&mut self, amended: Option<&AmendedFields>) {
        let Some(AmendedFields { summary, source, severity, component, group, class }) = amended else {
            return;
        };
        let texts = [
            ("summary", summary),
            ("source", source),
            ("component", component),
            ("group", group),
            ("class", class),
        ];
        for (name, text) in texts {
            if let Some(text) = text {
                self.set(name, text);
            }
        }
        if let Some(severity) = severity {
            self.set("severity", severity.as_str());
        }
    }

    /// Returns the field at a path such as `source` or `custom_details.host` as text, or `None` if it is missing or
    /// empty.
    pub fn text(&self, path: &str) -> Option<Arc<str>> {
        let mut names = path.split('.');
        let mut value = self.named.0.get(names.next()?)?.clone();
        for name in names {
            value = value.get_attr(name).ok()?;
        }
        let text: Arc<str> = value.as_str().map_or_else(|| value.to_string().into(), Arc::from);
        (present(&value) && !text.is_empty()).then_some(text)
    }

    /// Charges the bytes that an expression will read against the event's work limit.
    ///
    /// # Errors
    /// Returns an error if the event's total would exceed [`WORK_MAX`]. Nothing is charged in that case, so cheaper
    /// expressions can still run.
    pub(super) fn count_work(&self, work: &Work) -> Result<(), String> {
        let bytes = work.bytes(|name| match self.named.0.get(name) {
            None => 0,
            Some(value) => value.as_str().map_or(self.bytes, |text| text.len() as u64),
        });
        let total = self.bytes_read.load(Ordering::Relaxed).saturating_add(bytes);
        if total > WORK_MAX {
            let max_mib = WORK_MAX >> 20;
            return Err(format!("the rules would scan more than {max_mib} MiB of text for a single event"));
        }
        self.bytes_read.store(total, Ordering::Relaxed);
        Ok(())
    }

    pub(super) fn value(&self) -> Value {
        Value::from_dyn_object(self.named.clone())
    }
}

fn present(value: &Value) -> bool {
    !value.is_undefined() && !value.is_none()
}
