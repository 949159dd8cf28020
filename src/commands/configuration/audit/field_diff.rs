//! Formats an audited update with one line per changed field, truncated to the terminal width.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::config::exact_duration;
use pd_base::time::Timestamp;
use pd_wire::rest::audit::{Field, Record};
use pd_wire::rest::user::role_label;
use serde_json::{Map, Value};

use super::object_names::ObjectNames;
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

/// Returns a line for each value that an update changed, such as `level 1 targets: user ann -> user bob`. Creations
/// and deletions produce no lines, since listing all of their fields would be too noisy.
pub(super) fn lines(record: &Record, names: &ObjectNames, width: usize) -> Vec<String> {
    if record.action != "update" {
        return Vec::new();
    }
    let mut lines = Vec::new();
    for field in &record.details.fields {
        let name = field_name(record, field);
        let [before, after] =
            [&field.before_value, &field.value].map(|value| Recorded::read(value.as_deref()));
        let mut comparison = Comparison {
            names,
            is_before_cut: before.is_cut,
            is_after_cut: after.is_cut,
            changes: Vec::new(),
        };
        comparison.compare(&name.replace('_', " "), name, before.value.as_ref(), after.value.as_ref());
        let changes = comparison.changes;
        lines.extend(changes.iter().take(LINES_MAX).map(|change| change.line(width)));
        if changes.len() > LINES_MAX {
            lines.push(format!("and {} more", changes.len() - LINES_MAX));
        }
        if before.is_cut || after.is_cut {
            let name = escape(&name.replace('_', " "));
            let which = if changes.is_empty() { "the change was" } else { "any further changes were" };
            lines.push(format!("{name}: {which} too long to record"));
        }
    }
    lines
}

/// Returns the name that the CLI uses for a stored field.
fn field_name<'a>(record: &Record, field: &'a Field) -> &'a str {
    match field.name.as_str() {
        "rules" if record.root_resource.kind.starts_with("escalation_policy") => "levels",
        "rules" if record.root_resource.kind.starts_with("user") => "notification_rules",
        name => name,
    }
}

/// The old or new value of a field.
struct Recorded {
    value: Option<Value>,
    /// Whether the server truncated a list or an object, so that `value` has only its first parts.
    is_cut: bool,
}

impl Recorded {
    fn read(text: Option<&str>) -> Self {
        let Some(text) = text else { return Self { value: None, is_cut: false } };
        if let Ok(value) = serde_json::from_str(text) {
            return Self { value: Some(value), is_cut: false };
        }
        let is_json = ["[{\"", "[\"", "{\""].iter().any(|start| text.starts_with(start));
        if is_json && text.ends_with('…') {
            return Self { value: complete_parts(text), is_cut: true };
        }
        Self { value: Some(Value::String(text.to_owned())), is_cut: false }
    }
}

/// Parses truncated JSON up to its last complete item, or the last complete field of an item. Anything nested deeper
/// is dropped, because a partial list would look like a change.
fn complete_parts(text: &str) -> Option<Value> {
    text.rmatch_indices(',').find_map(|(comma, _)| {
        ["]", "}", "}]"].iter().find_map(|end| serde_json::from_str(&format!("{}{end}", &text[..comma])).ok())
    })
}

/// Collects the differences between the old and new value of one field.
struct Comparison<'a> {
    names: &'a ObjectNames,
    is_before_cut: bool,
    is_after_cut: bool,
    changes: Vec<FieldChange>,
}

impl Comparison<'_> {
    /// `path` is shown to the user. `field` is the innermost field's name, which determines how values are formatted.
    fn compare(&mut self, path: &str, field: &str, before: Option<&Value>, after: Option<&Value>) {
        match (before, after) {
            (before, after) if before == after => {}
            // A part that is missing from a truncated value may well exist.
            (None, _) if self.is_before_cut => {}
            (_, None) if self.is_after_cut => {}
            (Some(Value::Object(old)), Some(Value::Object(new)))
                if seconds(old).or(seconds(new)).is_none() && !(is_reference(old) && is_reference(new)) =>
            {
                let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
                for name in names.into_iter().filter(|name| !HIDDEN_FIELDS.contains(&name.as_str())) {
                    self.compare(
                        &format!("{path} {}", name.replace('_', " ")),
                        name,
                        old.get(name),
                        new.get(name),
                    );
                }
            }
            (Some(Value::Array(old)), Some(Value::Array(new))) if !old.iter().chain(new).all(is_simple) => {
                self.compare_lists(path, field, old, new);
            }
            (before, after) => {
                let [before, after] =
                    [before, after].map(|value| self.text(field, value.unwrap_or(&Value::Null)));
                // Truncation can leave an item with nothing but its ID.
                let is_blank =
                    (self.is_before_cut && before.is_empty()) || (self.is_after_cut && after.is_empty());
                if !is_blank {
                    self.changes.push(FieldChange { path: path.to_owned(), before, after });
                }
            }
        }
    }

    fn compare_lists(&mut self, path: &str, field: &str, old: &[Value], new: &[Value]) {
        let position = |list: &[Value], key: &str| {
            list.iter().enumerate().position(|(index, item)| item_key(index, item) == key)
        };
        let mut kept = Vec::new();
        for (index, item) in new.iter().enumerate() {
            let old_index = position(old, &item_key(index, item));
            kept.extend(old_index);
            self.compare(&self.item_path(path, index, item), field, old_index.map(|at| &old[at]), Some(item));
        }
        for (index, item) in old.iter().enumerate().filter(|(index, _)| !kept.contains(index)) {
            self.compare(&self.item_path(path, index, item), field, Some(item), None);
        }
        if !kept.is_sorted() {
            let order = |list: &[Value]| {
                let labels = list.iter().enumerate().map(|(index, item)| self.item_label(index, item));
                labels.collect::<Vec<_>>().join(", ")
            };
            let before = order(old);
            // Items without names are labeled by their old positions.
            let after =
                kept.iter().map(|&index| self.item_label(index, &old[index])).collect::<Vec<_>>().join(", ");
            self.changes.push(FieldChange { path: format!("{path} order"), before, after });
        }
    }

    /// Returns the path of a list item, such as `level 1` or `layer "Nights"`.
    fn item_path(&self, list_path: &str, index: usize, item: &Value) -> String {
        format!("{} {}", list_path.strip_suffix('s').unwrap_or(list_path), self.item_label(index, item))
    }

    fn item_label(&self, index: usize, item: &Value) -> String {
        match (item["name"].as_str(), item.get("user")) {
            (Some(name), _) => format!("\"{name}\""),
            (None, Some(user)) => self.text("user", user),
            (None, None) => (index + 1).to_string(),
        }
    }

    fn text(&self, field: &str, value: &Value) -> String {
        match value {
            Value::String(role) if field == "role" => role_label(role).to_owned(),
            Value::String(text) => self.names.get(text).unwrap_or(text).clone(),
            Value::Null => "none".to_owned(),
            Value::Array(items) if items.is_empty() => "none".to_owned(),
            Value::Array(items) => {
                let separator = if items.iter().all(is_simple) { ", " } else { "; " };
                items.iter().map(|item| self.text(field, item)).collect::<Vec<_>>().join(separator)
            }
            Value::Object(parts) => match seconds(parts) {
                Some(seconds) => exact_duration(Duration::from_secs(seconds)),
                None => self.object_text(parts),
            },
            Value::Number(number) => match number.as_i64().filter(|_| TIMESTAMP_FIELDS.contains(&field)) {
                Some(millis) => time_args::sentence_time(Timestamp::from_millis(millis)),
                None => number.to_string(),
            },
            Value::Bool(true) => "yes".to_owned(),
            Value::Bool(false) => "no".to_owned(),
        }
    }

    /// Lists the fields of an object that are set.
    fn object_text(&self, parts: &Map<String, Value>) -> String {
        let mut shown = Vec::new();
        for (name, part) in parts.iter().filter(|(name, _)| !HIDDEN_FIELDS.contains(&name.as_str())) {
            let label = name.replace('_', " ");
            match part {
                // An enum variant without a value, such as grouping by time without a limit.
                Value::Null if parts.len() == 1 => shown.push(label),
                Value::Null | Value::Bool(false) => {}
                Value::Array(items) if items.is_empty() => {}
                Value::Bool(true) => shown.push(label),
                _ => shown.push(format!("{label} {}", self.text(name, part))),
            }
        }
        shown.join(", ")
    }
}

/// Returns what identifies a list item, so that it can be matched even if it has moved.
fn item_key(index: usize, item: &Value) -> String {
    let key = ["id", "name", "user"].iter().find_map(|field| item[field].as_str());
    key.map_or_else(|| index.to_string(), str::to_owned)
}

/// Whether a value is a scalar or a reference. Lists of these are shown whole.
fn is_simple(value: &Value) -> bool {
    match value {
        Value::Array(_) => false,
        Value::Object(parts) => is_reference(parts),
        _ => true,
    }
}

/// Whether an object is a reference, such as `{"user": "P1A2B3C"}`.
fn is_reference(parts: &Map<String, Value>) -> bool {
    let is_kind = |name: &str| ["user", "schedule", "team", "service"].contains(&name);
    parts.len() == 1 && parts.iter().all(|(name, id)| is_kind(name) && id.is_string())
}

/// Returns the number of seconds if the object is a serialized `Duration`.
fn seconds(parts: &Map<String, Value>) -> Option<u64> {
    parts.get("secs").filter(|_| parts.len() == 2 && parts.contains_key("nanos"))?.as_u64()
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
        super::lines(&tolerant::read(record).expect("a record has no enums"), &ObjectNames::new(), width)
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
        check(None, Some(json!({"time": null})), &["it: none -> time"]);
        check(Some(json!(["a", "b"])), Some(json!([])), &["it: a, b -> none"]);
        let rule =
            |secs: u64, user: &str| json!({"delay": {"secs": secs, "nanos": 0}, "targets": [{"user": user}]});
        check(
            Some(json!([rule(60, "P1")])),
            Some(json!([rule(90, "P1"), {"n": 1}])),
            &["it 1 delay: 1m -> 90s", "it 2: none -> n 1"],
        );
        // Items are matched by ID even if they have moved.
        let shift = |id: &str, user: &str| json!({"id": id, "created_at": 5, "user": user, "start": 1_767_225_600_000_i64});
        check(
            Some(json!([shift("P1", "ann"), shift("P2", "bob")])),
            Some(json!([shift("P2", "cid")])),
            &["it cid user: bob -> cid", "it ann: start 2026-01-01T00:00:00Z, user ann -> none"],
        );
        check(None, Some(json!([shift("P1", "ann")])), &["it: none -> start 2026-01-01T00:00:00Z, user ann"]);
        let layer = |turn: u64| json!([{"id": "P1", "name": "Weekly", "turn": turn}]);
        check(Some(layer(1)), Some(layer(2)), &["it \"Weekly\" turn: 1 -> 2"]);
        check(
            Some(json!([rule(60, "P1")])),
            Some(json!([rule(60, "P2")])),
            &["it 1 targets: user P1 -> user P2"],
        );
        check(
            Some(json!({"start": 1_767_225_600_000_i64})),
            Some(json!({"start": null})),
            &["it start: 2026-01-01T00:00:00Z -> none"],
        );
        let named = |names: [&str; 2]| json!(names.map(|name| json!({"name": name})));
        check(Some(named(["a", "b"])), Some(named(["b", "a"])), &[r#"it order: "a", "b" -> "b", "a""#]);
        // Only the complete parts of a truncated value are compared.
        let cut = |turn: u64, tail: &str| json!(format!(r#"[{{"name":"a","turn":{turn},"users":[{tail}…"#));
        check(
            Some(cut(1, r#""x","y","#)),
            Some(cut(10, r#""x","y"#)),
            &["it \"a\" turn: 1 -> 10", "it: any further changes were too long to record"],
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
