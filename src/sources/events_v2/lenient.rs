//! Exposes the lenient parsing of Events API v2 (character encodings, malformed JSON and synonyms) for use with
//! other payload formats.

use std::collections::BTreeMap;

use pd_base::encoding;
use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAction, Severity};
use serde_json::Value;
use serde_json::value::RawValue;

use super::{EVENT_BYTES_MAX, event, nesting, normalize, repair, synonyms, truncate};
use crate::events_v2::values;

/// Maximum number of JSON values in a body. A body with more values is truncated before it is parsed, because a
/// parsed value uses far more memory than its text.
pub const VALUES_MAX: usize = 200_000;

/// Parses JSON in any encoding, repairing it if necessary.
///
/// # Errors
/// Returns an error if the body is not JSON and cannot be repaired.
pub fn parse(body: &[u8], charset: Option<&str>) -> Result<Value, String> {
    let text = encoding::decode(body, charset).text;
    let text = text.trim_matches(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}');
    if has_too_many_values(text.as_bytes()) {
        let short =
            truncate::truncate_event(text, EVENT_BYTES_MAX / 2).ok_or("the payload has too many values")?;
        return repaired(&short);
    }
    serde_json::from_str(text).or_else(|_| repaired(text))
}

pub fn has_too_many_values(json: &[u8]) -> bool {
    json.len() > VALUES_MAX && memchr::memchr3_iter(b',', b'[', b'{', json).count() > VALUES_MAX
}

/// Returns the fields of an object without parsing their values. The number of fields is capped.
pub fn raw_fields(json: &str) -> Option<BTreeMap<String, &RawValue>> {
    Some(truncate::fields(json)?.first)
}

fn repaired(text: &str) -> Result<Value, String> {
    let (text, _) = repair::repair_json(text);
    let text = nesting::flatten(&text, nesting::NESTED_MAX).unwrap_or(text);
    serde_json::from_str(&text).map_err(|error| format!("JSON parse error: {error}"))
}

pub fn action(word: &str) -> Option<EventAction> {
    synonyms::action(word)?.parse().ok()
}

pub fn severity(word: &str) -> Option<Severity> {
    event::severity(synonyms::severity(word)?)
}

/// Parses a time in ISO 8601 format, or a Unix timestamp in seconds or a smaller unit.
pub fn time(text: &str) -> Option<Timestamp> {
    values::parse_unix_timestamp(text).or_else(|| Timestamp::parse(text))
}

/// Returns the dedup key to store for `key`, shortening it if it is too long.
pub fn dedup_key(key: &str) -> DedupKey {
    DedupKey::new(normalize::shortened(key.to_owned()))
}

/// The fields of an arbitrary object that most likely correspond to an event's fields. A field is `null` if nothing
/// in the object matches it.
#[derive(Debug)]
pub struct CommonFields<'a> {
    /// `None` if the object has no status, or has contradictory ones.
    pub action: Option<EventAction>,
    pub dedup_key: &'a Value,
    pub summary: &'a Value,
    pub source: &'a Value,
    pub severity: &'a Value,
}

impl<'a> CommonFields<'a> {
    pub fn of(object: &'a Value) -> Self {
        let all = object.as_object().into_iter().flatten();
        let plain = all.filter(|(_, field)| {
            field.is_number() || field.as_str().is_some_and(|text| !text.trim().is_empty())
        });
        let fields: Vec<_> = plain.map(|(name, value)| (synonyms::folded(name), value)).collect();
        let named = |name: &&str| {
            let found = fields.iter().find(|(key, _)| key.bytes().eq(name.bytes().filter(|b| *b != b'_')));
            found.map(|(_, value)| *value)
        };
        let find = |names: &[&str]| names.iter().find_map(named).unwrap_or(&Value::Null);
        let action_in = |name: &&str| action(named(name)?.as_str()?);
        // `status` may describe the delivery while `state` describes the problem, so trust neither if they
        // disagree.
        let is_contradicted =
            action_in(&"status").zip(action_in(&"state")).is_some_and(|(one, other)| one != other);
        Self {
            action: synonyms::EVENT_ACTION.iter().find_map(action_in).filter(|_| !is_contradicted),
            dedup_key: find(synonyms::DEDUP_KEY),
            summary: synonyms::TITLE.iter().find_map(named).unwrap_or_else(|| find(synonyms::SUMMARY)),
            source: find(synonyms::SOURCE),
            severity: find(synonyms::SEVERITY),
        }
    }
}
