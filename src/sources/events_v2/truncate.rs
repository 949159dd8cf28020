//! Truncates events that are too long to store. Long strings keep their start and end, and everything else is
//! unchanged.

use std::collections::BTreeMap;
use std::fmt;

use pd_base::encoding::truncate_middle;
use serde::Deserializer as _;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

/// Maximum number of fields in an object. A nested object with more fields is stored as a string.
const FIELDS_MAX: usize = 1_000;
/// Minimum space for truncating an object field by field, in bytes. An object that has less room is stored as a
/// string.
const OBJECT_BYTES_MIN: usize = 1_000;
/// Minimum number of bytes allotted to each name and value, so that short ones are never truncated.
const SHARE_MIN: usize = 100;
/// Fields that identify an event. They are kept even if the object exceeds the field limit.
const REQUIRED_FIELDS: [&str; 5] = ["routing_key", "event_action", "dedup_key", "payload", "summary"];

/// Truncates an event to roughly `room` bytes. Returns `None` if it is not an object.
pub(super) fn truncate_event(event: &str, room: usize) -> Option<String> {
    let fields = fields(event)?;
    Some(object(&fields.first, room))
}

pub(super) struct Fields<'a> {
    pub(super) first: BTreeMap<String, &'a RawValue>,
    /// Whether any fields were dropped.
    more: bool,
}

/// Parses the fields of an object without copying their values.
pub(super) fn fields(json: &str) -> Option<Fields<'_>> {
    struct Reader;
    impl<'de> Visitor<'de> for Reader {
        type Value = Fields<'de>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Fields<'de>, A::Error> {
            let mut fields = Fields { first: BTreeMap::new(), more: false };
            while let Some((name, value)) = map.next_entry::<String, &'de RawValue>()? {
                if fields.first.len() < FIELDS_MAX || REQUIRED_FIELDS.contains(&name.as_str()) {
                    fields.first.insert(name, value);
                } else {
                    fields.more = true;
                }
            }
            Ok(fields)
        }
    }
    serde_json::Deserializer::from_str(json).deserialize_map(Reader).ok()
}

/// Truncates a value to roughly `room` bytes.
fn value(json: &str, room: usize) -> String {
    if json.len() <= room {
        return json.to_owned();
    }
    if room >= OBJECT_BYTES_MIN
        && let Some(fields) = fields(json).filter(|fields| !fields.more)
    {
        return object(&fields.first, room);
    }
    let unquoted = if json.starts_with('"') { serde_json::from_str::<String>(json).ok() } else { None };
    text(unquoted.as_deref().unwrap_or(json), room)
}

/// Truncates an object to roughly `room` bytes. Short fields are kept whole, and long fields share the remaining
/// space equally.
fn object(fields: &BTreeMap<String, &RawValue>, room: usize) -> String {
    let names: usize = fields.keys().map(|name| name.len() + 4).sum();
    let mut remaining = room.saturating_sub(names);
    let mut lengths: Vec<usize> = fields.values().map(|raw| raw.get().len()).collect();
    lengths.sort_unstable();
    let mut share = usize::MAX;
    for (n, length) in lengths.iter().enumerate() {
        let fair = remaining / (lengths.len() - n);
        if *length > fair {
            share = fair;
            break;
        }
        remaining -= length;
    }
    let share = share.max(SHARE_MIN);
    let fields = fields.iter().map(|(name, raw)| {
        let kept = if name == "payload" { truncate_event(raw.get(), share) } else { None };
        format!("{}:{}", text(name, SHARE_MIN), kept.unwrap_or_else(|| value(raw.get(), share)))
    });
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

/// Encodes `text` as a JSON string, removing enough from its middle to fit into `room` bytes.
fn text(text: &str, room: usize) -> String {
    let mut chars_max = room;
    loop {
        let json = serde_json::Value::from(&*truncate_middle(text, chars_max)).to_string();
        if json.len() <= room || chars_max == 0 {
            return json;
        }
        chars_max /= 2;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::{Value, json};

    use super::*;

    fn truncated(event: &Value, room: usize) -> Value {
        let cut = truncate_event(&event.to_string(), room).unwrap();
        assert!(cut.len() <= room + room / 10, "{} of {room}", cut.len());
        serde_json::from_str(&cut).unwrap()
    }

    #[test]
    fn long_strings_are_truncated_in_the_middle() {
        let log = format!("begin {} end", "\u{1}ü\"".repeat(200_000));
        let event = json!({
            "routing_key": "R", "event_action": "trigger", "links": [{"href": "https://x"}],
            "payload": {"summary": "disk full", "custom_details": {"host": "db1", "log": log, "free": 0}},
        });
        let cut = truncated(&event, 20_000);
        let details = &cut["payload"]["custom_details"];
        let log = details["log"].as_str().unwrap();
        assert!(log.starts_with("begin") && log.ends_with(" end") && log.contains("… truncated …"));
        assert!(log.len() > 4_000, "{}", log.len());
        assert_eq!((&details["host"], &details["free"]), (&json!("db1"), &json!(0)));
        for name in ["routing_key", "event_action", "links"] {
            assert_eq!(cut[name], event[name]);
        }
        assert_eq!(cut["payload"]["summary"], "disk full");
    }

    #[test]
    fn oversized_arrays_and_objects_become_strings() {
        let lines: Vec<String> = (0..100_000).map(|n| format!("line {n}")).collect();
        let cut = truncated(&json!({"payload": {"summary": "s", "custom_details": lines}}), 10_000);
        let text = cut["payload"]["custom_details"].as_str().unwrap();
        assert!(text.starts_with("[\"line 0\"") && text.ends_with("\"line 99999\"]"), "{text}");
        let fields: serde_json::Map<String, Value> =
            (0..100_000).map(|n| (format!("f{n}"), json!({}))).collect();
        let cut = truncated(&json!({"payload": {"summary": "s", "custom_details": fields}}), 10_000);
        assert!(cut["payload"]["custom_details"].as_str().unwrap().starts_with("{\"f0\":{}"));
        // The event itself stays an object, however many fields it has.
        let mut event = fields;
        event.insert("routing_key".to_owned(), json!("R"));
        let cut = super::truncate_event(&Value::Object(event).to_string(), 50_000).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&cut).unwrap()["routing_key"], "R");
        assert_eq!(super::truncate_event("[1]", 10), None);
    }
}
