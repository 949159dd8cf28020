//! Helpers for reading payloads whose fields may be missing or have a different type than documented.

use pd_base::encoding;
use serde_json::{Map, Value, json};
use url::form_urlencoded;

use crate::events_v2::lenient;

/// Maximum number of form fields. Any further fields are dropped.
const FIELDS_MAX: usize = 1_000;

/// Parses a body as JSON, a form, or a form with JSON in one field. Anything else is treated as plain text and
/// returned in a `message` field.
pub fn parse_any(body: &[u8], charset: Option<&str>) -> Value {
    let structured = |body: &[u8]| {
        lenient::parse(body, charset).ok().filter(|parsed| parsed.is_object() || parsed.is_array())
    };
    if let Some(value) = structured(body) {
        return value;
    }
    let decoded = encoding::decode(body, charset).text;
    let whole = decoded.trim();
    if whole.contains('=') && !whole.contains(char::is_whitespace) {
        let fields = form(whole.as_bytes());
        return structured(first_text([&fields["payload"], &fields["data"]]).as_bytes()).unwrap_or(fields);
    }
    // `multipart/form-data` with one field.
    let field =
        whole.strip_prefix("--").and_then(|rest| rest.split_once("\r\n\r\n")?.1.rsplit_once("\r\n--"));
    field.and_then(|(field, _)| structured(field.as_bytes())).unwrap_or_else(|| json!({"message": whole}))
}

pub fn form(body: &[u8]) -> Value {
    form_urlencoded::parse(body).take(FIELDS_MAX).collect()
}

/// Converts a string, number or boolean to trimmed text. Returns an empty string for any other value.
pub fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

/// Returns the text of the first value that is not empty.
pub fn first_text<'a>(values: impl IntoIterator<Item = &'a Value>) -> String {
    values.into_iter().map(text).find(|candidate| !candidate.is_empty()).unwrap_or_default()
}

/// Returns the items of an array. A single value is treated as a one-item array, and null as an empty one.
pub fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        one => std::slice::from_ref(one),
    }
}

/// Copies the named fields of an object, skipping any that are null or an empty string.
pub(super) fn pick(object: &Value, names: &[&str]) -> Map<String, Value> {
    let present = names
        .iter()
        .map(|name| (*name, &object[*name]))
        .filter(|(_, field)| !field.is_null() && *field != "");
    present.map(|(name, value)| (name.to_owned(), value.clone())).collect()
}

/// Collects pairs of link text and URL, skipping those without an HTTP or HTTPS URL.
pub(super) fn links<'a>(candidates: impl IntoIterator<Item = (&'a str, &'a Value)>) -> Vec<(String, String)> {
    candidates
        .into_iter()
        .map(|(name, url)| (name.to_owned(), text(url)))
        .filter(|(_, url)| is_url(url))
        .collect()
}

pub(super) fn is_url(text: &str) -> bool {
    text.starts_with("https://") || text.starts_with("http://")
}
