//! Reads bodies whose fields may be missing, or of another type than their documents say.

use pd_base::encoding;
use serde_json::{Map, Value, json};
use url::form_urlencoded;

use crate::events_v2::lenient;

/// Further fields of a form are left out.
const FIELDS_MAX: usize = 1_000;

/// JSON, a form, a form with JSON in one field, or else a text as `message`.
pub fn parse_any(body: &[u8], charset: Option<&str>) -> Value {
    let structured =
        |body: &[u8]| lenient::parse(body, charset).ok().filter(|it| it.is_object() || it.is_array());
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

/// Texts, numbers and truth values, trimmed; empty for anything else.
pub fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

/// The first that is not empty.
pub fn first_text<'a>(values: impl IntoIterator<Item = &'a Value>) -> String {
    values.into_iter().map(text).find(|it| !it.is_empty()).unwrap_or_default()
}

/// The items of a list; a single value counts as a list of one.
pub fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        one => std::slice::from_ref(one),
    }
}

/// These fields of an object, unless they are empty.
pub(super) fn pick(object: &Value, names: &[&str]) -> Map<String, Value> {
    let given = names.iter().map(|name| (*name, &object[*name])).filter(|(_, it)| !it.is_null() && *it != "");
    given.map(|(name, value)| (name.to_owned(), value.clone())).collect()
}

/// Texts with their URLs, without those that have none.
pub(super) fn links<'a>(all: impl IntoIterator<Item = (&'a str, &'a Value)>) -> Vec<(String, String)> {
    all.into_iter().map(|(name, url)| (name.to_owned(), text(url))).filter(|(_, url)| is_url(url)).collect()
}

pub(super) fn is_url(text: &str) -> bool {
    text.starts_with("https://") || text.starts_with("http://")
}
