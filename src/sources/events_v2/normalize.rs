//! Rewrites invalid but unambiguous events as valid Events API v2 in UTF-8, and records each assumption that it
//! makes. An alert is never rejected over a minor detail.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use pd_base::encoding::{self, truncate_middle};
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::{InvalidRoutingKey, RoutingKey};
use pd_domain::query::privacy::placeholder_id;
use pd_wire::event::{Image, Link};
use serde::{Deserialize as _, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::event::{DEDUP_KEY_CHARS_MAX, EventError};
use super::synonyms::{self, folded};
use super::{EVENT_BYTES_MAX, nesting, repair, truncate};
use crate::events_v2::values::{kind, parse_unix_timestamp, quote_truncated, raw_of, text_of, value_of};

/// The number of bytes to keep from an event that is too large to store. This leaves room to add the list of
/// assumptions and any missing fields.
const LONG_KEPT: usize = 400_000;
/// The number of characters to keep from the custom details if rewriting makes an event too large.
const DETAILS_KEPT: usize = 60_000;
/// The number of characters to keep from each string outside the custom details if rewriting makes an event too
/// large.
const TEXT_KEPT: usize = 4_000;

/// An object's fields, keyed by name. The values are raw JSON, so that numbers keep their digits and objects keep
/// their key order.
type Object = BTreeMap<String, Box<RawValue>>;

/// Rewrites an event as valid Events API v2, which every release can read.
///
/// # Errors
/// Returns an error that lists every problem that prevents the event from being understood.
pub(super) fn normalize(body: &[u8], charset: Option<&str>, key_given: bool) -> Result<Vec<u8>, EventError> {
    let mut normalizer = Normalizer { is_oversized: body.len() > EVENT_BYTES_MAX, ..Normalizer::default() };
    let decoded = encoding::decode(body, charset);
    if let Some(read_as) = decoded.read_as {
        normalizer.assume(format!("the body was decoded as {read_as}"));
    }
    let event = normalizer.object(&decoded.text)?;
    normalizer.event(event, key_given);
    normalizer.finish()
}

#[derive(Default)]
struct Normalizer {
    /// Whether the body is too long to store.
    is_oversized: bool,
    event: Fields,
    payload: Fields,
    /// User-facing descriptions of the assumptions made.
    assumed: Vec<String>,
    /// The problems that prevent the event from being understood.
    errors: Vec<String>,
}

/// An object whose fields can be looked up regardless of the case and punctuation of their names.
#[derive(Default)]
struct Fields {
    all: Object,
    /// The original field names, keyed by their normalized form.
    names: BTreeMap<String, String>,
}

impl Fields {
    fn of(all: Object) -> Self {
        // Lowercase names sort last, so the correct spelling overwrites any variants of it in the map.
        let names = all.keys().map(|name| (folded(name), name.clone())).collect();
        Self { all, names }
    }

    /// Returns the name and value of the first of these fields that is not blank.
    fn find(&self, names: &[&str]) -> Option<(String, Value)> {
        names.iter().find_map(|candidate| {
            let name = self.names.get(&folded(candidate))?;
            let value = value_of(self.all.get(name)?);
            text_of(&value).is_some().then(|| (name.clone(), value))
        })
    }

    fn set(&mut self, name: &str, value: &(impl Serialize + ?Sized)) {
        self.all.insert(name.to_owned(), raw_of(value));
    }

    /// Sets the field, or removes it if `text` is `None`.
    fn put(&mut self, name: &str, text: Option<&str>) {
        match text {
            Some(text) => self.set(name, text),
            None => drop(self.all.remove(name)),
        }
    }
}

impl Normalizer {
    fn assume(&mut self, assumption: String) {
        self.assumed.push(assumption);
    }

    /// Parses the event object. Some clients wrap it in an array or encode it as a string.
    fn object(&mut self, text: &str) -> Result<Object, EventError> {
        let text = text.trim_matches(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}');
        let (text, problems) = repair::repair_json(text);
        let syntax = |error: serde_json::Error| EventError::Syntax(error.to_string());
        let value: &RawValue = serde_json::from_str(&text).map_err(syntax)?;
        if !problems.is_empty() {
            self.assume(format!("malformed JSON was repaired: {}", problems.join(", ")));
        }
        if self.is_oversized {
            return self.long_object(value);
        }
        let inner = match value.get().as_bytes().first() {
            Some(b'{') => return serde_json::from_str(value.get()).map_err(syntax),
            Some(b'[') => serde_json::from_str::<[Object; 1]>(value.get()).ok().map(|[event]| event),
            Some(b'"') => {
                let text: String = serde_json::from_str(value.get()).map_err(syntax)?;
                serde_json::from_str::<Object>(&text).ok()
            }
            _ => None,
        };
        inner.ok_or_else(|| not_an_object(kind(&value_of(value))))
    }

    /// Parses the event object of an oversized body, truncating it before any further processing.
    fn long_object(&mut self, value: &RawValue) -> Result<Object, EventError> {
        let inner: String;
        let event = match value.get().as_bytes().first() {
            Some(b'[') => {
                serde_json::from_str::<[&RawValue; 1]>(value.get()).map_or("", |[event]| event.get())
            }
            Some(b'"') => {
                inner = serde_json::from_str(value.get()).unwrap_or_default();
                inner.trim()
            }
            _ => value.get(),
        };
        let truncated = truncate::truncate_event(event, LONG_KEPT)
            .ok_or_else(|| not_an_object("an array or a string"))?;
        self.assume(format!("long strings were truncated (body was {} bytes)", value.get().len()));
        serde_json::from_str(&truncated).map_err(|error| EventError::Syntax(error.to_string()))
    }

    fn event(&mut self, event: Object, key_given: bool) {
        self.event = Fields::of(event);
        let payload = self.event.names.get("payload").cloned();
        let payload = payload.and_then(|name| self.event.all.remove(&name));
        // A payload that is not an object is used as the summary.
        let payload_text =
            match payload.map(|raw| serde_json::from_str::<Object>(raw.get()).map_err(|_| value_of(&raw))) {
                Some(Ok(fields)) => {
                    self.payload = Fields::of(fields);
                    None
                }
                Some(Err(value)) => text_of(&value),
                None => None,
            };
        self.routing_key(key_given);
        let action = self.action(payload_text.is_some());
        self.dedup_key(action);
        self.texts(payload_text, action == Some("trigger"));
        self.timestamp();
        for (name, address) in [("links", "href"), ("images", "src")] {
            self.list(name, address);
        }
        self.details();
    }

    /// Returns the first of these fields that is not blank. Searches the payload first if `in_payload` is set, and
    /// then the top level.
    fn find(&self, names: &[&str], in_payload: bool) -> Option<(String, Value)> {
        let inner = if in_payload { self.payload.find(names) } else { None };
        inner.or_else(|| self.event.find(names))
    }

    /// Returns the text of the first of these fields that is not blank. The first name is the canonical one. Using
    /// another name, or a value that is not a string, is recorded as an assumption.
    fn text(&mut self, names: &[&str], in_payload: bool) -> Option<String> {
        let (name, value) = self.find(names, in_payload)?;
        let canonical = names[0];
        if name != canonical {
            self.assume(format!("'{name}' was treated as '{canonical}'"));
        }
        if !value.is_string() && canonical != "dedup_key" {
            self.assume(format!("'{name}' was {}", kind(&value)));
        }
        text_of(&value)
    }

    fn routing_key(&mut self, key_given: bool) {
        let found = self.text(synonyms::ROUTING_KEY, false);
        self.event.put("routing_key", None);
        let Some(text) = found else {
            if !key_given {
                let expected = "an integration's 32-character key";
                self.errors.push(format!("'routing_key' is missing or blank (should be {expected})"));
            }
            return;
        };
        let is_redacted = placeholder_id(&text).is_some();
        let text = text.trim_matches(|c: char| !c.is_ascii_alphanumeric());
        match text.parse::<RoutingKey>() {
            Ok(key) => self.event.set("routing_key", key.as_str()),
            Err(_) if key_given => {}
            Err(_) if is_redacted => self.errors.push(
                "'routing_key' is the redacted placeholder shown to users without access; use the actual key"
                    .to_owned(),
            ),
            Err(error @ InvalidRoutingKey::Length) => {
                self.errors.push(format!("{error}: got {}", text.chars().count()));
            }
            Err(error) => self.errors.push(error.to_string()),
        }
    }

    fn action(&mut self, has_payload_text: bool) -> Option<&'static str> {
        const EXPECTED: &str = "must be one of: trigger acknowledge resolve";
        let field = self.find(synonyms::EVENT_ACTION, false);
        let action = match field.and_then(|(name, value)| Some((name, text_of(&value)?))) {
            Some((name, input)) => {
                let Some(action) = synonyms::action(&input) else {
                    self.errors
                        .push(format!("'event_action' is invalid ({EXPECTED}): {}", quote_truncated(&input)));
                    return None;
                };
                if input != action {
                    self.assume(format!("'{name}' {} was treated as {action}", quote_truncated(&input)));
                }
                action
            }
            None if has_payload_text || self.find(synonyms::SUMMARY, true).is_some() => {
                self.assume("'event_action' was missing and was treated as trigger".to_owned());
                "trigger"
            }
            None => {
                self.errors.push(format!("'event_action' is missing or blank ({EXPECTED})"));
                return None;
            }
        };
        self.event.set("event_action", action);
        Some(action)
    }

    fn dedup_key(&mut self, action: Option<&str>) {
        let key = self.text(synonyms::DEDUP_KEY, false);
        if key.is_none() && matches!(action, Some("acknowledge" | "resolve")) {
            self.errors.push(
                "'dedup_key' is missing or blank (it identifies the alert to acknowledge or resolve)"
                    .to_owned(),
            );
        }
        let chars = key.as_ref().map_or(0, |key| key.chars().count());
        if chars > DEDUP_KEY_CHARS_MAX {
            self.assume(format!(
                "'dedup_key' has {chars} characters (at most {DEDUP_KEY_CHARS_MAX}) and was shortened"
            ));
        }
        self.event.put("dedup_key", key.map(shortened).as_deref());
    }

    /// Normalizes the string fields of the payload, and the client fields. If a field that a trigger requires is
    /// missing, it gets a default value so that the event is not rejected.
    fn texts(&mut self, payload_text: Option<String>, required: bool) {
        for name in ["client", "client_url"] {
            let text = self.text(&[name], false);
            self.event.put(name, text.as_deref());
        }
        for name in ["component", "group", "class"] {
            let text = self.text(&[name], true);
            self.payload.put(name, text.as_deref());
        }
        let client = self.event.find(&["client"]).and_then(|(_, value)| text_of(&value));
        let source = self.text(synonyms::SOURCE, true).or_else(|| {
            required.then(|| self.missing("source", client.unwrap_or_else(|| "unknown".to_owned())))
        });
        let summary = payload_text.or_else(|| self.text(synonyms::SUMMARY, true)).or_else(|| {
            let source = source.as_deref().unwrap_or_default();
            required.then(|| self.missing("summary", format!("Event from {source} with no summary")))
        });
        let severity = self.severity(required);
        self.payload.put("source", source.as_deref());
        self.payload.put("summary", summary.as_deref());
        self.payload.put("severity", severity.as_deref());
    }

    fn missing(&mut self, name: &str, default: String) -> String {
        self.assume(format!("'payload.{name}' was missing"));
        default
    }

    fn severity(&mut self, required: bool) -> Option<String> {
        let field =
            self.find(synonyms::SEVERITY, true).and_then(|(name, value)| Some((name, text_of(&value)?)));
        let Some((name, input)) = field else {
            return required.then(|| self.missing("severity", synonyms::SEVERITY_UNKNOWN.to_owned()));
        };
        let severity = synonyms::severity(&input);
        match severity {
            Some(severity) if severity == input => {}
            Some(severity) => {
                self.assume(format!("'{name}' {} was treated as {severity}", quote_truncated(&input)))
            }
            None => self.assume(format!(
                "'{name}' {} is not critical, error, warning or info and was treated as {}",
                quote_truncated(&input),
                synonyms::SEVERITY_UNKNOWN
            )),
        }
        Some(severity.unwrap_or(synonyms::SEVERITY_UNKNOWN).to_owned())
    }

    fn timestamp(&mut self) {
        let text = self.find(&["timestamp"], true).and_then(|(_, value)| text_of(&value));
        let Some(text) = text else { return self.payload.put("timestamp", None) };
        if Timestamp::parse(&text).is_some() {
            return self.payload.set("timestamp", &text);
        }
        let at = parse_unix_timestamp(&text)
            .or_else(|| Timestamp::parse_rfc2822(&text))
            .map(Timestamp::to_iso_millis);
        self.payload.put("timestamp", at.as_deref());
        if at.is_none() {
            let expected = "ISO 8601 such as 2026-01-05T07:00:00Z";
            self.assume(format!(
                "'payload.timestamp' {} is not a valid timestamp (expected {expected}) and was ignored",
                quote_truncated(&text)
            ));
        }
    }

    /// Normalizes links or images to a list of objects. A single object and plain URLs are also accepted.
    fn list(&mut self, name: &str, address: &str) {
        let Some(raw) = self.event.all.remove(name) else { return };
        let input = value_of(&raw);
        let mut lost = 0;
        let items = match input {
            Value::Array(items) => items,
            Value::Null => return,
            one => vec![one],
        };
        let is_valid = |item: &Value| match address {
            "href" => Link::deserialize(item).is_ok(),
            _ => Image::deserialize(item).is_ok(),
        };
        let items = items.into_iter().filter_map(|item| match item {
            Value::Object(_) if is_valid(&item) => Some(item),
            Value::Object(fields) => {
                let texts =
                    fields.iter().filter_map(|(name, value)| Some((name.clone(), text_of(value)?.into())));
                Some(Value::Object(texts.collect()))
            }
            Value::String(text) if !text.trim().is_empty() => Some(json!({ address: text.trim() })),
            _ => {
                lost += 1;
                None
            }
        });
        let items: Vec<Value> = items.collect();
        if lost > 0 {
            self.assume(format!("{lost} of the items in '{name}' had no URL and were ignored"));
        }
        if !items.is_empty() {
            self.event.set(name, &items);
        }
    }

    /// Moves details that were sent under another name to `payload.custom_details`. The details may be of any JSON
    /// type.
    fn details(&mut self) {
        if !self.payload.all.contains_key("custom_details") {
            let found = [&self.payload, &self.event].into_iter().find_map(|fields| {
                let name = ["customdetails", "details"].into_iter().find_map(|name| fields.names.get(name));
                fields.all.get(name?).cloned()
            });
            self.payload.all.extend(found.map(|raw| ("custom_details".to_owned(), raw)));
        }
        let mut was_flattened = false;
        // Payload fields are already nested two levels deep (in the event and in the payload). Event fields are one
        // level deep.
        let fields = self.payload.all.values_mut().map(|raw| (raw, 2));
        for (raw, depth) in fields.chain(self.event.all.values_mut().map(|raw| (raw, 1))) {
            if let Some(text) = nesting::flatten(raw.get(), nesting::NESTED_MAX - depth) {
                was_flattened = true;
                *raw = RawValue::from_string(text).unwrap_or_else(|_| raw_of(raw.get()));
            }
        }
        if was_flattened {
            self.assume(format!(
                "values nested more than {} levels deep were stored as text",
                nesting::NESTED_MAX
            ));
        }
        // A number that is too large for any parser is kept as text.
        for raw in self.payload.all.values_mut().chain(self.event.all.values_mut()) {
            if serde_json::from_str::<Value>(raw.get()).is_err() {
                *raw = raw_of(raw.get());
            }
        }
    }

    fn finish(mut self) -> Result<Vec<u8>, EventError> {
        if !self.errors.is_empty() {
            return Err(EventError::Invalid(self.errors));
        }
        let mut bytes = self.bytes();
        if bytes.len() > EVENT_BYTES_MAX {
            self.assume("the event was too large, so its details were truncated in the middle".to_owned());
            self.shrink();
            bytes = self.bytes();
        }
        Ok(bytes)
    }

    fn bytes(&self) -> Vec<u8> {
        let mut event = self.event.all.clone();
        if !self.payload.all.is_empty() {
            event.insert("payload".to_owned(), raw_of(&self.payload.all));
        }
        event.remove("pd_assumed");
        if !self.assumed.is_empty() {
            event.insert("pd_assumed".to_owned(), raw_of(&self.assumed.join("; ")));
        }
        serde_json::to_vec(&event).expect("fields have names, and memory does not fail")
    }

    fn shrink(&mut self) {
        for fields in [&mut self.event, &mut self.payload] {
            fields.all.retain(|name, raw| {
                let max = if name == "custom_details" { DETAILS_KEPT } else { TEXT_KEPT };
                if raw.get().len() <= max {
                    return true;
                }
                let value = value_of(raw);
                let text = value.as_str().unwrap_or(raw.get());
                let short = raw_of(&truncate_middle(text, max));
                let is_text = value.is_string() || name == "custom_details";
                *raw = short;
                is_text
            });
        }
    }
}

fn not_an_object(what: &str) -> EventError {
    EventError::Invalid(vec![format!(
        "the event must be a JSON object, not {what}; send one event per request"
    )])
}

/// Shortens a key to the maximum length. A hash suffix keeps different keys distinct.
pub(super) fn shortened(key: String) -> String {
    if key.chars().count() <= DEDUP_KEY_CHARS_MAX {
        return key;
    }
    let mut short: String = key.chars().take(DEDUP_KEY_CHARS_MAX - 33).collect();
    short.push('…');
    HEXLOWER.encode_append(&Sha256::digest(key.as_bytes())[..16], &mut short);
    short
}
