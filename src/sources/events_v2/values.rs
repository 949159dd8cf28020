//! Converts an event's JSON values, and describes them for use in messages.

use pd_base::time::Timestamp;
use serde::Serialize;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

pub(crate) fn raw_of(value: &(impl Serialize + ?Sized)) -> Box<RawValue> {
    to_raw_value(value).expect("fields have names, and memory does not fail")
}

pub(crate) fn value_of(raw: &RawValue) -> Value {
    serde_json::from_str(raw.get()).unwrap_or_else(|_| Value::String(raw.get().to_owned()))
}

/// Converts a value to text, or returns `None` if it is blank.
pub(crate) fn text_of(value: &Value) -> Option<String> {
    let text = match value {
        Value::Null => return None,
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().filter_map(text_of).collect::<Vec<_>>().join(", "),
        Value::Object(fields) if fields.is_empty() => return None,
        other => other.to_string(),
    };
    Some(text).filter(|text| !text.trim().is_empty())
}

pub(crate) fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::String(_) => "a string",
        Value::Number(_) => "a number",
        Value::Bool(_) => "a boolean",
        Value::Array(_) => "an array",
        Value::Object(_) => "an object",
    }
}

/// Formats a value for a message: quoted, truncated and on one line.
pub(crate) fn quote_truncated(text: &str) -> String {
    let prefix: String = text.chars().take(40).collect();
    format!("{prefix:?}{}", if prefix.len() < text.len() { "…" } else { "" })
}

/// Parses a Unix timestamp in seconds, milliseconds, microseconds or nanoseconds. Returns `None` for times before
/// the year 2000.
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
