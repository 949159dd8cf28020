//! Formats an audited update with one line per changed field, truncated to the terminal width.

use std::collections::BTreeSet;

use pd_base::time::Timestamp;
use pd_wire::rest::audit::Record;
use serde_json::{Map, Value};

use crate::output::escape;
use crate::time_args;

/// Fields that hold timestamps in milliseconds.
const TIMESTAMP_FIELDS: [&str; 5] = ["start", "end", "until", "expires_at", "rotation_virtual_start"];
/// Fields that are not useful to a human reader.
const HIDDEN_FIELDS: [&str; 2] = ["id", "created_at"];
/// Maximum number of lines per field.
const LINES_MAX: usize = 20;
/// Minimum number of characters shown for each value, no matter how narrow the terminal is.
const SHOWN_MIN: usize = 12;

#[derive(Clone, PartialEq, Eq, Debug)]
struct FieldChange {
    path: String,
    before: String,
    after: String,
}

/// Returns a line for each value that an update changed, such as `layers[0].users: P1A2B3C -> P4D5E6F`. Creations
/// and deletions produce no lines, since listing all of their fields would be too noisy.
pub(super) fn lines(record: &Record, width: usize) -> Vec<String> {
    if record.action != "update" {
        return Vec::new();
    }
    let mut lines = Vec::new();
    for field in &record.details.fields {
        let [before, after] = [&field.before_value, &field.value].map(|value| value.as_deref().map(read));
        let mut leaves = Vec::new();
        compare(&field.name, before.as_ref(), after.as_ref(), &mut leaves);
        let more = leaves.len().saturating_sub(LINES_MAX);
        lines.extend(leaves.iter().take(LINES_MAX).map(|leaf| leaf.line(width)));
        if more > 0 {
            lines.push(format!("and {more} more"));
        }
    }
    lines
}

/// Parses a recorded value as JSON. A truncated value is not valid JSON, so it is kept as a string.
fn read(value: &str) -> Value {
    serde_json::from_str(value).unwrap_or_else(|_| Value::String(value.to_owned()))
}

fn compare(path: &str, before: Option<&Value>, after: Option<&Value>, leaves: &mut Vec<FieldChange>) {
    match (before, after) {
        (before, after) if before == after => {}
        (Some(Value::Object(old)), Some(Value::Object(new))) if seconds(old).or(seconds(new)).is_none() => {
            let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            for name in names {
                compare(&format!("{path}.{name}"), old.get(name), new.get(name), leaves);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) if !old.iter().chain(new).all(is_scalar) => {
            let old = keyed(old);
            let new = keyed(new);
            let find =
                |all: &[(String, &'_ Value)], key: &str| all.iter().position(|(known, _)| known == key);
            for (key, item) in &new {
                let known = find(&old, key).map(|index| old[index].1);
                compare(&format!("{path}{}", label(key, item)), known, Some(item), leaves);
            }
            for (key, item) in old.iter().filter(|(key, _)| find(&new, key).is_none()) {
                compare(&format!("{path}{}", label(key, item)), Some(item), None, leaves);
            }
        }
        (before, after) => {
            let side =
                |value: Option<&Value>| value.map_or("none".to_owned(), |present| value_text(path, present));
            leaves.push(FieldChange { path: path.to_owned(), before: side(before), after: side(after) });
        }
    }
}

/// Pairs each item with its ID, so that items can be matched even if the list was reordered. An item without an ID
/// is keyed by its index.
fn keyed(list: &[Value]) -> Vec<(String, &Value)> {
    let key = |(index, item): (usize, &Value)| item["id"].as_str().map_or(index.to_string(), str::to_owned);
    list.iter().enumerate().map(|(index, item)| (key((index, item)), item)).collect()
}

/// Returns the path segment for an item: its name if it has one, otherwise its key.
fn label(key: &str, item: &Value) -> String {
    item["name"].as_str().map_or_else(|| format!("[{key}]"), |name| format!("[\"{name}\"]"))
}

fn is_scalar(value: &Value) -> bool {
    !value.is_array() && !value.is_object()
}

/// Returns the number of seconds if the object is a serialized `Duration`.
fn seconds(parts: &Map<String, Value>) -> Option<u64> {
    parts.get("secs").filter(|_| parts.len() == 2 && parts.contains_key("nanos"))?.as_u64()
}

fn value_text(path: &str, value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => "none".to_owned(),
        Value::Array(items) if items.is_empty() => "none".to_owned(),
        Value::Array(items) => {
            let separator = if items.iter().all(is_scalar) { ", " } else { "; " };
            items.iter().map(|item| value_text(path, item)).collect::<Vec<_>>().join(separator)
        }
        Value::Object(parts) => match seconds(parts) {
            Some(seconds) => format!("{seconds} s"),
            None => {
                let visible = parts.iter().filter(|(name, _)| !HIDDEN_FIELDS.contains(&name.as_str()));
                visible
                    .map(|(name, part)| format!("{name} {}", value_text(name, part)))
                    .collect::<Vec<_>>()
                    .join(", ")
            }
        },
        Value::Number(number) => {
            let is_instant = TIMESTAMP_FIELDS.contains(&path.rsplit('.').next().unwrap_or(path));
            match number.as_i64().filter(|_| is_instant) {
                Some(millis) => time_args::sentence_time(Timestamp::from_millis(millis)),
                None => number.to_string(),
            }
        }
        Value::Bool(flag) => flag.to_string(),
    }
}

impl FieldChange {
    fn line(&self, width: usize) -> String {
        let path = escape(&self.path);
        let before = escape(&self.before);
        let after = escape(&self.after);
        let overhead = path.chars().count() + ": ".len() + " -> ".len();
        let room = width.saturating_sub(overhead).max(2 * SHOWN_MIN);
        let length = |text: &str| text.chars().count();
        // Split the width between the old and new values. If one is short, the other gets the leftover width.
        let share = |other: &str| room.saturating_sub(length(other)).max(room / 2);
        let common_prefix_len = before.chars().zip(after.chars()).take_while(|(a, b)| a == b).count();
        format!(
            "{path}: {} -> {}",
            excerpt(&before, common_prefix_len, share(&after)),
            excerpt(&after, common_prefix_len, share(&before))
        )
    }
}

/// Truncates the text to `room` characters, keeping the part around the first difference.
fn excerpt(text: &str, common_prefix_len: usize, room: usize) -> String {
    let length = text.chars().count();
    if length <= room {
        return text.to_owned();
    }
    // Start a few characters before the difference. Near the end of the text, start earlier so that the excerpt
    // fills the available width.
    let from =
        if common_prefix_len < room / 2 { 0 } else { (common_prefix_len - room / 4).min(length - room + 1) };
    let head = if from > 0 { "…" } else { "" };
    let kept = room - head.chars().count();
    let tail = if from + kept < length { "…" } else { "" };
    let middle: String = text.chars().skip(from).take(kept - tail.chars().count()).collect();
    format!("{head}{middle}{tail}")
}

#[cfg(test)]
mod tests {
    use pd_wire::tolerant;
    use serde_json::json;

    use super::*;

    fn lines(record: &Value, width: usize) -> Vec<String> {
        super::lines(&tolerant::read(record).expect("a record has no enums"), width)
    }

    #[test]
    fn each_changed_value_gets_one_line() {
        let check = |before: Option<Value>, after: Option<Value>, expected: &[&str]| {
            let side = |value: &Option<Value>| match value {
                Some(Value::String(text)) => json!(text),
                Some(other) => json!(other.to_string()),
                None => Value::Null,
            };
            let field = json!({"name": "it", "before_value": side(&before), "value": side(&after)});
            let record = json!({"action": "update", "details": {"fields": [field]}});
            assert_eq!(lines(&record, 80), expected, "{before:?} {after:?}");
        };
        check(Some(json!("a")), Some(json!("b")), &["it: a -> b"]);
        check(None, Some(json!("b")), &["it: none -> b"]);
        check(Some(json!(["a", "b"])), Some(json!([])), &["it: a, b -> none"]);
        let rule =
            |secs: u64, user: &str| json!({"delay": {"secs": secs, "nanos": 0}, "targets": [{"user": user}]});
        check(
            Some(json!([rule(60, "P1")])),
            Some(json!([rule(90, "P1"), {"n": 1}])),
            &["it[0].delay: 60 s -> 90 s", "it[1]: none -> n 1"],
        );
        // Items are matched by ID even if they have moved.
        let shift = |id: &str, user: &str| json!({"id": id, "created_at": 5, "user": user, "start": 1_767_225_600_000_i64});
        check(
            Some(json!([shift("P1", "ann"), shift("P2", "bob")])),
            Some(json!([shift("P2", "cid")])),
            &["it[P2].user: bob -> cid", "it[P1]: start 2026-01-01T00:00:00Z, user ann -> none"],
        );
        check(None, Some(json!([shift("P1", "ann")])), &["it: none -> start 2026-01-01T00:00:00Z, user ann"]);
        let layer = |turn: u64| json!([{"id": "P1", "name": "Weekly", "turn": turn}]);
        check(Some(layer(1)), Some(layer(2)), &["it[\"Weekly\"].turn: 1 -> 2"]);
        check(
            Some(json!([rule(60, "P1")])),
            Some(json!([rule(60, "P2")])),
            &["it[0].targets[0].user: P1 -> P2"],
        );
        check(
            Some(json!({"start": 1_767_225_600_000_i64})),
            Some(json!({"start": null})),
            &["it.start: 2026-01-01T00:00:00Z -> none"],
        );
        check(Some(json!("a\u{1b}")), Some(json!("b")), &["it: a\\x1b -> b"]);
        let many = |n: usize| json!((0..30).map(|k| json!({"n": k + n})).collect::<Vec<_>>());
        let record = json!({"action": "update", "details": {"fields": [
            {"name": "it", "before_value": many(0).to_string(), "value": many(1).to_string()}]}});
        assert_eq!(lines(&record, 80).len(), LINES_MAX + 1);
        assert_eq!(lines(&json!({"action": "create", "details": {"fields": []}}), 80), [""; 0]);
    }

    #[test]
    fn long_value_is_truncated_around_first_difference() {
        let check = |text: &str, common_prefix_len: usize, room: usize, expected: &str| {
            let cut = excerpt(text, common_prefix_len, room);
            assert_eq!(cut, expected);
            assert!(cut.chars().count() <= room.max(text.chars().count().min(room)), "{cut}");
        };
        check("abcdefgh", 3, 8, "abcdefgh");
        check("abcdefghijklmnop", 0, 8, "abcdefg…");
        check("abcdefghijklmnop", 8, 8, "…ghijkl…");
        check("abcdefghijklmnop", 15, 8, "…jklmnop");
        check("ääääääääääääääää", 0, 4, "äää…");
    }
}
