//! Fields of an event, as expressions see them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use minijinja::value::{Object, Value};

use super::work::{WORK_MAX, Work};
use crate::event::EventExcerpt;
use crate::event::rule::AmendedFields;

/// Names that an expression can use. `event` is everything that was received; the others are parts of it.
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

/// Fields of one event. Rules can change them for later rules.
#[derive(Clone, Debug, Default)]
pub struct Fields {
    named: Arc<Named>,
    /// Size of the event.
    bytes: u64,
    /// How many bytes expressions have read, shared by all copies of the fields.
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
    /// From an event as received (JSON in the format of Events v2). Anything but JSON has no fields.
    pub(crate) fn of_body(body: &[u8]) -> Self {
        let mut fields = Self { bytes: body.len() as u64, ..Self::default() };
        let Ok(event) = serde_json::from_slice::<Value>(body) else { return fields };
        let part = |of: &Value, name: &str| of.get_attr(name).ok().filter(present);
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

    /// For the templates of a webhook: `group` is its whole body.
    pub fn of_webhook(body: &serde_json::Value) -> Self {
        let mut fields = Self::default();
        fields.put("group", serde::Deserialize::deserialize(body).ok());
        fields
    }

    /// The same with one of its alerts as `event`, and a limit of work of its own.
    #[must_use]
    pub fn with_event(&self, event: &serde_json::Value) -> Self {
        let bytes = event.to_string().len() as u64;
        let mut fields = Self { named: self.named.clone(), bytes, ..Self::default() };
        fields.put("event", serde::Deserialize::deserialize(event).ok());
        fields
    }

    /// From the part of an event that the state keeps.
    pub(crate) fn of_excerpt(digest: &EventExcerpt) -> Self {
        let mut fields = Self::default();
        fields.set("summary", &digest.summary);
        fields.set("source", &digest.source);
        fields.set("severity", digest.severity.as_str());
        for (name, text) in
            [("component", &digest.component), ("group", &digest.group), ("class", &digest.class)]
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

    /// Applies what rules have changed in an alert.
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

    /// The field at a path such as `source` or `custom_details.host`, as text; `None` if it is missing or empty.
    pub fn text(&self, path: &str) -> Option<Arc<str>> {
        let mut names = path.split('.');
        let mut value = self.named.0.get(names.next()?)?.clone();
        for name in names {
            value = value.get_attr(name).ok()?;
        }
        let text: Arc<str> = value.as_str().map_or_else(|| value.to_string().into(), Arc::from);
        (present(&value) && !text.is_empty()).then_some(text)
    }

    /// Counts the bytes that an expression will read.
    ///
    /// # Errors
    /// When all expressions of the event together would exceed [`WORK_MAX`]. It is not counted then, so cheaper ones
    /// continue.
    pub(super) fn count_work(&self, work: &Work) -> Result<(), String> {
        let bytes = work.bytes(|name| match self.named.0.get(name) {
            None => 0,
            Some(value) => value.as_str().map_or(self.bytes, |text| text.len() as u64),
        });
        let worked = self.bytes_read.load(Ordering::Relaxed).saturating_add(bytes);
        if worked > WORK_MAX {
            let most = WORK_MAX >> 20;
            return Err(format!("the rules would scan more than {most} MiB of text for a single event"));
        }
        self.bytes_read.store(worked, Ordering::Relaxed);
        Ok(())
    }

    pub(super) fn value(&self) -> Value {
        Value::from_dyn_object(self.named.clone())
    }
}

fn present(value: &Value) -> bool {
    !value.is_undefined() && !value.is_none()
}
