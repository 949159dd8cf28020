//! Escapes control characters so that untrusted text cannot control the terminal.
//!
//! JSON and YAML are escaped using their own syntax, so that they still parse to the same value.

use std::collections::BTreeSet;
use std::io;

use pd_base::text::is_control;
use serde_json::{Map, Value};

/// Returns `text` as a single line, with control characters escaped as `\n`, `\x1b` and so on.
pub fn escape(text: &str) -> String {
    escape_with(text, |_| false)
}

/// Like `escape`, but keeps newlines and tabs. If `text` is JSON, it still parses to the same value, because any
/// control characters that a JSON serializer left unescaped are written as JSON escape sequences.
pub fn escape_lines(text: &str) -> String {
    escape_with(text, |c| matches!(c, '\n' | '\t'))
}

/// Escapes the control characters that JSON allows to appear unescaped, without changing the value.
pub fn escape_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        // In serialized JSON, the only characters below U+0020 are the newlines between values.
        if c != '\n' && is_control(c) {
            escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Serializes `value` as YAML that contains no control characters and parses back to the same value.
///
/// # Errors
/// Returns an error if the value is nested too deeply.
pub(super) fn yaml(value: &Value) -> io::Result<String> {
    let write = |value: &Value| serde_saphyr::to_string(value).map_err(io::Error::other);
    let mut marked = BTreeSet::new();
    collect(value, &mut marked);
    if marked.is_empty() {
        return write(value);
    }
    // The YAML library leaves these characters unescaped. To work around that, replace each affected string with a
    // placeholder that does not occur in the data, serialize, and then replace the placeholder with the JSON-quoted
    // string, which is also valid YAML.
    let json = value.to_string();
    let mut placeholder = "marked".to_owned();
    while json.contains(&placeholder) {
        placeholder.push('x');
    }
    let marked: Vec<&str> = marked.into_iter().collect();
    let text = write(&with_placeholders(value, &marked, &placeholder))?;
    let mut parts = text.split(&placeholder);
    let mut yaml = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (number, rest) = part.split_once('z').unwrap_or_default();
        let text = number.parse().ok().and_then(|n: usize| marked.get(n)).copied().unwrap_or_default();
        yaml.push_str(&escape_json(&Value::from(text).to_string()));
        yaml.push_str(rest);
    }
    Ok(yaml)
}

/// Collects the strings and field names that contain control characters.
fn collect<'v>(value: &'v Value, marked: &mut BTreeSet<&'v str>) {
    let mut check = |text: &'v str| {
        if text.contains(|c| c != '\n' && is_control(c)) {
            marked.insert(text);
        }
    };
    match value {
        Value::String(text) => check(text),
        Value::Array(items) => items.iter().for_each(|item| collect(item, marked)),
        Value::Object(fields) => {
            fields.keys().for_each(|name| check(name));
            fields.values().for_each(|value| collect(value, marked));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn with_placeholders(value: &Value, marked: &[&str], placeholder: &str) -> Value {
    let text = |text: &str| match marked.binary_search(&text) {
        Ok(n) => format!("{placeholder}{n}z"),
        Err(_) => text.to_owned(),
    };
    match value {
        Value::String(string) => Value::String(text(string)),
        Value::Array(items) => {
            items.iter().map(|item| with_placeholders(item, marked, placeholder)).collect()
        }
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(key, value)| (text(key), with_placeholders(value, marked, placeholder)));
            Value::Object(fields.collect::<Map<_, _>>())
        }
        other => other.clone(),
    }
}

fn escape_with(text: &str, keep: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            c if keep(c) || !is_control(c) => escaped.push(c),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            c if u32::from(c) < 0x20 => escaped.push_str(&format!("\\x{:02x}", u32::from(c))),
            c => escaped.push_str(&format!("\\u{:04x}", u32::from(c))),
        }
    }
    escaped
}

#[cfg(test)]
pub(super) mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    #[test]
    fn escapes_terminal_control_characters() {
        for (text, expected) in [
            ("plain ü 漢", "plain ü 漢"),
            ("a\x1b[31mb", "a\\x1b[31mb"),
            ("a\nb\tc\r", "a\\nb\\tc\\r"),
            ("bell\x07 del\x7f csi\u{9b}", "bell\\x07 del\\u007f csi\\u009b"),
            ("\u{202e}txt", "\\u202etxt"),
            ("می\u{200c}خواهم 👩\u{200d}🚒", "می\u{200c}خواهم 👩\u{200d}🚒"),
        ] {
            assert_eq!(escape(text), expected);
        }
        assert_eq!(escape_lines("a\n\tb\x1b"), "a\n\tb\\x1b");
    }

    #[test]
    fn escaped_json_parses_to_same_value() {
        let value = serde_json::json!({"a": "x\u{9b}y\u{202e}\x7f\x1b\n"});
        let text = escape_json(&format!("{value:#}"));
        assert!(text.is_ascii());
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
    }

    #[test]
    fn escaped_yaml_parses_to_same_value() {
        for value in [
            json!("\u{202e}"),
            json!([{"a\u{200f}": "x\u{9b}: y\u{202e}\x7f\x1b\n", "marked0z": "marked1z", "b": ["\u{2066}\"\\"]}]),
            json!({"title": "می\u{200c}خواهم", "lines": "a\nb\n"}),
        ] {
            let text = yaml(&value).unwrap();
            assert!(!text.contains(|c| c != '\n' && is_control(c)), "{text:?}");
            assert_eq!(serde_saphyr::from_str::<Value>(&text).unwrap(), value, "{text}");
        }
    }

    /// Generates arbitrary JSON values, including strings that have a special meaning in one of the output formats.
    pub(in crate::output) fn values() -> impl Strategy<Value = Value> {
        let text = prop_oneof![
            "[ -~]{0,12}",
            "[\\PCa\"'\\\\,:#&*!|>%@`\n\r\t\u{7}\u{1b}\u{7f}\u{85}\u{9b}\u{200c}\u{200e}\u{2028}\u{202e}\u{feff}=-]{0,12}",
            prop::sample::select(vec![
                "null",
                "~",
                "yes",
                "1e3",
                "0x1f",
                "-",
                "---",
                "2026-01-05",
                "a: b",
                " a",
                "a "
            ])
            .prop_map(str::to_owned),
        ];
        let leaf = prop_oneof![
            text.clone().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            any::<bool>().prop_map(Value::from),
            Just(Value::Null),
        ];
        leaf.prop_recursive(3, 12, 4, move |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::vec((text.clone(), inner), 0..4)
                    .prop_map(|fields| Value::Object(fields.into_iter().collect())),
            ]
        })
    }

    proptest! {
        /// Escaped output parses back to the original value and is safe to show on a terminal.
        #[test]
        fn escaped_json_and_yaml_round_trip(value in values()) {
            let json = value.to_string();
            for text in [escape_json(&json), escape_json(&format!("{value:#}")), escape_lines(&json)] {
                prop_assert!(!text.contains(|c| c != '\n' && is_control(c)), "{:?}", text);
                prop_assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value.clone(), "{}", text);
            }
            let text = yaml(&value).unwrap();
            prop_assert!(!text.contains(|c| c != '\n' && is_control(c)), "{:?}", text);
            prop_assert_eq!(serde_saphyr::from_str::<Value>(&text).unwrap(), value, "{}", text);
        }
    }
}
