//! Rewrites events that are not valid but clear in their meaning as UTF-8 Events v2, and lists what was assumed. An
//! alarm is never rejected over a detail.

use std::collections::BTreeMap;

use data_encoding::HEXLOWER;
use pd_base::encoding::{self, truncate_middle};
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::{InvalidRoutingKey, RoutingKey};
use pd_domain::query::privacy::placeholder_id;
use pd_wire::event::{Image, Link};
use serde::{Deserialize as _, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::event::{DEDUP_KEY_CHARS_MAX, EventError};
use super::synonyms::{self, folded};
use super::{EVENT_BYTES_MAX, nesting, repair, truncate};

/// Bytes that are kept of an event that is too long as it comes in. That leaves space for the list of assumptions, and
/// for missing names.
const LONG_KEPT: usize = 400_000;
/// Characters of details that are kept of an event that has become too large when it was rewritten.
const DETAILS_KEPT: usize = 60_000;
/// Characters that are kept of any other text then.
const TEXT_KEPT: usize = 4_000;

/// Fields by name, each as it came: numbers keep their digits, and objects their order.
type Object = BTreeMap<String, Box<RawValue>>;

/// Rewrites an event so that every release can read it.
///
/// # Errors
/// With every problem that keeps it from being understood.
pub(super) fn normalize(body: &[u8], charset: Option<&str>, key_given: bool) -> Result<Vec<u8>, EventError> {
    let mut mended = Normalizer { is_oversized: body.len() > EVENT_BYTES_MAX, ..Normalizer::default() };
    let decoded = encoding::decode(body, charset);
    if let Some(read_as) = decoded.read_as {
        mended.assume(format!("the body was decoded as {read_as}"));
    }
    let event = mended.object(&decoded.text)?;
    mended.event(event, key_given);
    mended.finish()
}

#[derive(Default)]
struct Normalizer {
    /// Whether it is too long to store.
    is_oversized: bool,
    event: Fields,
    payload: Fields,
    /// What was assumed, for users.
    assumed: Vec<String>,
    /// What keeps it from being understood.
    errors: Vec<String>,
}

/// An object whose fields are found however their names are spelled.
#[derive(Default)]
struct Fields {
    all: Object,
    /// Names by their normalized form.
    names: BTreeMap<String, String>,
}

impl Fields {
    fn of(all: Object) -> Self {
        // Lower case comes last, so that the correct name wins.
        let names = all.keys().map(|name| (folded(name), name.clone())).collect();
        Self { all, names }
    }

    /// The first of these fields that is not blank.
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

    /// `None` removes the field.
    fn put(&mut self, name: &str, text: Option<&str>) {
        match text {
            Some(text) => self.set(name, text),
            None => drop(self.all.remove(name)),
        }
    }
}

impl Normalizer {
    fn assume(&mut self, what: String) {
        self.assumed.push(what);
    }

    /// Reads the event's object. Some senders put it into a list, or into a string.
    fn object(&mut self, text: &str) -> Result<Object, EventError> {
        let text = text.trim_matches(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}');
        let (text, wrong) = repair::repair_json(text);
        let syntax = |error: serde_json::Error| EventError::Syntax(error.to_string());
        let value: &RawValue = serde_json::from_str(&text).map_err(syntax)?;
        if !wrong.is_empty() {
            self.assume(format!("malformed JSON was repaired: {}", wrong.join(", ")));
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

    /// The same for a text that is too long: it is shortened before it is processed any further.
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
        let cut = truncate::truncate_event(event, LONG_KEPT)
            .ok_or_else(|| not_an_object("an array or a string"))?;
        self.assume(format!("long strings were truncated (body was {} bytes)", value.get().len()));
        serde_json::from_str(&cut).map_err(|error| EventError::Syntax(error.to_string()))
    }

    fn event(&mut self, event: Object, key_given: bool) {
        self.event = Fields::of(event);
        let payload = self.event.names.get("payload").cloned();
        let payload = payload.and_then(|name| self.event.all.remove(&name));
        // A payload that is not an object is the summary.
        let said =
            match payload.map(|raw| serde_json::from_str::<Object>(raw.get()).map_err(|_| value_of(&raw))) {
                Some(Ok(fields)) => {
                    self.payload = Fields::of(fields);
                    None
                }
                Some(Err(value)) => text_of(&value),
                None => None,
            };
        self.routing_key(key_given);
        let action = self.action(said.is_some());
        self.dedup_key(action);
        self.texts(said, action == Some("trigger"));
        self.timestamp();
        for (name, address) in [("links", "href"), ("images", "src")] {
            self.list(name, address);
        }
        self.details();
    }

    /// The first of these fields that is not blank: in the payload, if `within`, or beside it.
    fn find(&self, names: &[&str], within: bool) -> Option<(String, Value)> {
        let inner = if within { self.payload.find(names) } else { None };
        inner.or_else(|| self.event.find(names))
    }

    /// The text of the first of these fields that is not blank. The first name is the correct one: another name, or
    /// another type, is listed as an assumption.
    fn text(&mut self, names: &[&str], within: bool) -> Option<String> {
        let (name, value) = self.find(names, within)?;
        let right = names[0];
        if name != right {
            self.assume(format!("'{name}' was treated as '{right}'"));
        }
        if !value.is_string() && right != "dedup_key" {
            self.assume(format!("'{name}' was {}", kind(&value)));
        }
        text_of(&value)
    }

    fn routing_key(&mut self, key_given: bool) {
        let found = self.text(synonyms::ROUTING_KEY, false);
        self.event.put("routing_key", None);
        let Some(text) = found else {
            if !key_given {
                let right = "an integration's 32-character key";
                self.errors.push(format!("'routing_key' is missing or blank (should be {right})"));
            }
            return;
        };
        let is_hidden = placeholder_id(&text).is_some();
        let text = text.trim_matches(|c: char| !c.is_ascii_alphanumeric());
        match text.parse::<RoutingKey>() {
            Ok(key) => self.event.set("routing_key", key.as_str()),
            Err(_) if key_given => {}
            Err(_) if is_hidden => self.errors.push(
                "'routing_key' is the redacted placeholder shown to users without access; use the actual key"
                    .to_owned(),
            ),
            Err(error @ InvalidRoutingKey::Length) => {
                self.errors.push(format!("{error}: got {}", text.chars().count()));
            }
            Err(error) => self.errors.push(error.to_string()),
        }
    }

    fn action(&mut self, says_something: bool) -> Option<&'static str> {
        const EXPECTED: &str = "must be one of: trigger acknowledge resolve";
        let said = self.find(synonyms::EVENT_ACTION, false);
        let action = match said.and_then(|(name, value)| Some((name, text_of(&value)?))) {
            Some((name, said)) => {
                let Some(action) = synonyms::action(&said) else {
                    self.errors
                        .push(format!("'event_action' is invalid ({EXPECTED}): {}", quote_truncated(&said)));
                    return None;
                };
                if said != action {
                    self.assume(format!("'{name}' {} was treated as {action}", quote_truncated(&said)));
                }
                action
            }
            None if says_something || self.find(synonyms::SUMMARY, true).is_some() => {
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

    /// The texts of the payload and of the client. A trigger needs some of them, but is not rejected without.
    fn texts(&mut self, said: Option<String>, needed: bool) {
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
            needed.then(|| self.missing("source", client.unwrap_or_else(|| "unknown".to_owned())))
        });
        let summary = said.or_else(|| self.text(synonyms::SUMMARY, true)).or_else(|| {
            let source = source.as_deref().unwrap_or_default();
            needed.then(|| self.missing("summary", format!("Event from {source} with no summary")))
        });
        let severity = self.severity(needed);
        self.payload.put("source", source.as_deref());
        self.payload.put("summary", summary.as_deref());
        self.payload.put("severity", severity.as_deref());
    }

    fn missing(&mut self, name: &str, instead: String) -> String {
        self.assume(format!("'payload.{name}' was missing"));
        instead
    }

    fn severity(&mut self, needed: bool) -> Option<String> {
        let said =
            self.find(synonyms::SEVERITY, true).and_then(|(name, value)| Some((name, text_of(&value)?)));
        let Some((name, said)) = said else {
            return needed.then(|| self.missing("severity", synonyms::SEVERITY_UNKNOWN.to_owned()));
        };
        let severity = synonyms::severity(&said);
        match severity {
            Some(severity) if severity == said => {}
            Some(severity) => {
                self.assume(format!("'{name}' {} was treated as {severity}", quote_truncated(&said)))
            }
            None => self.assume(format!(
                "'{name}' {} is not critical, error, warning or info and was treated as {}",
                quote_truncated(&said),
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
            let right = "ISO 8601 such as 2026-01-05T07:00:00Z";
            self.assume(format!(
                "'payload.timestamp' {} is not a valid timestamp (expected {right}) and was ignored",
                quote_truncated(&text)
            ));
        }
    }

    /// Links and images: a list of objects. A single object, and plain addresses, are clear enough.
    fn list(&mut self, name: &str, address: &str) {
        let Some(raw) = self.event.all.remove(name) else { return };
        let (given, mut lost) = (value_of(&raw), 0);
        let items = match given {
            Value::Array(items) => items,
            Value::Null => return,
            one => vec![one],
        };
        let sound = |item: &Value| match address {
            "href" => Link::deserialize(item).is_ok(),
            _ => Image::deserialize(item).is_ok(),
        };
        let items = items.into_iter().filter_map(|item| match item {
            Value::Object(_) if sound(&item) => Some(item),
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

    /// Details may have any type. They are moved to where they belong, complete.
    fn details(&mut self) {
        if !self.payload.all.contains_key("custom_details") {
            let found = [&self.payload, &self.event].into_iter().find_map(|fields| {
                let name = ["customdetails", "details"].into_iter().find_map(|name| fields.names.get(name));
                fields.all.get(name?).cloned()
            });
            self.payload.all.extend(found.map(|raw| ("custom_details".to_owned(), raw)));
        }
        let mut deep = false;
        // The event encloses the payload, and that the details.
        let fields = self.payload.all.values_mut().map(|raw| (raw, 2));
        for (raw, around) in fields.chain(self.event.all.values_mut().map(|raw| (raw, 1))) {
            if let Some(text) = nesting::flatten(raw.get(), nesting::NESTED_MAX - around) {
                deep = true;
                *raw = RawValue::from_string(text).unwrap_or_else(|_| raw_of(raw.get()));
            }
        }
        if deep {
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

fn raw_of(value: &(impl Serialize + ?Sized)) -> Box<RawValue> {
    to_raw_value(value).expect("fields have names, and memory does not fail")
}

fn value_of(raw: &RawValue) -> Value {
    serde_json::from_str(raw.get()).unwrap_or_else(|_| Value::String(raw.get().to_owned()))
}

/// A value as text; `None` if it is blank.
fn text_of(value: &Value) -> Option<String> {
    let text = match value {
        Value::Null => return None,
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().filter_map(text_of).collect::<Vec<_>>().join(", "),
        Value::Object(fields) if fields.is_empty() => return None,
        other => other.to_string(),
    };
    Some(text).filter(|text| !text.trim().is_empty())
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::String(_) => "a string",
        Value::Number(_) => "a number",
        Value::Bool(_) => "a boolean",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

/// A value in a message: short, and on one line.
fn quote_truncated(text: &str) -> String {
    let cut: String = text.chars().take(40).collect();
    format!("{cut:?}{}", if cut.len() < text.len() { "…" } else { "" })
}

/// Shortens a key to the allowed length; different keys stay different.
pub(super) fn shortened(key: String) -> String {
    if key.chars().count() <= DEDUP_KEY_CHARS_MAX {
        return key;
    }
    let mut short: String = key.chars().take(DEDUP_KEY_CHARS_MAX - 33).collect();
    short.push('…');
    HEXLOWER.encode_append(&Sha256::digest(key.as_bytes())[..16], &mut short);
    short
}

/// The time so many seconds, or thousandths, millionths or billionths of them, after 1970; only from 2000 on.
pub(super) fn parse_unix_timestamp(text: &str) -> Option<Timestamp> {
    const YEAR_2000: f64 = 946_684_800.0;
    let mut seconds = text.trim().parse::<f64>().ok().filter(|seconds| seconds.is_finite())?;
    while seconds > YEAR_2000 * 100.0 {
        seconds /= 1000.0;
    }
    #[expect(clippy::cast_possible_truncation, reason = "milliseconds of some thousand years fit")]
    let millis = (seconds * 1000.0).round() as i64;
    (seconds >= YEAR_2000).then(|| Timestamp::from_millis(millis))
}
