//! The difference between two configurations: objects to create, update and remove, field by field.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::kind::Kind;
use pd_pipeline::keyring::hex;
use pd_wire::configuration::{self, Change, Configuration, Field};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

/// The names of the lists that a plan shows on one line, rather than item by item.
const INLINE_LISTS: [&str; 7] =
    ["depends_on", "users", "members", "teams", "targets", "restrictions", "notification_rules"];
/// The order in which fields are shown within an item of an inline list.
const INLINE_FIELDS: [&str; 9] =
    ["urgency", "delay", "contact_method", "user", "role", "schedule", "day", "start", "duration"];
/// Maximum length of a displayed value, in characters.
const VALUE_CHARS_MAX: usize = 200;

/// Returns the changes from `before` to `after`. Creations and updates come first, in dependency order, followed by
/// removals.
pub fn changes(before: &Configuration, after: &Configuration) -> Vec<Change> {
    let before = json(before);
    let after = json(after);
    let kinds = || configuration::kinds().filter_map(|(kind, key)| Some((kind, key?)));
    let objects = |kind: Kind, key| {
        let list = kind.names().plural;
        (by_name(&before[list], &after[list], key), by_name(&after[list], &before[list], key))
    };
    let mut changes = Vec::new();
    for (kind, key) in kinds() {
        let (old, new) = objects(kind, key);
        for (folded, (name, value)) in &new {
            match old.get(folded) {
                None => changes.push(change("create", kind.names().label, name, Vec::new())),
                Some((_, known)) => {
                    changes.extend(update(kind.names().label, name, Some(known), Some(value)));
                }
            }
        }
        if kind == Kind::Service {
            changes.extend(update(
                "global event rules",
                "",
                before.get("event_rules"),
                after.get("event_rules"),
            ));
        }
    }
    for (kind, key) in kinds().rev() {
        let (old, new) = objects(kind, key);
        let removed = old.iter().filter(|(folded, _)| !new.contains_key(*folded));
        for (_, (name, value)) in removed {
            // Objects with the same name are distinguished by a numeric suffix. The suffix alone does not tell the
            // user which object is being removed, so list the object's fields as well.
            let mut fields = Vec::new();
            if value[key] != **name {
                compare("", Some(value), Some(&Value::Object(Map::new())), &mut fields);
            }
            changes.push(change("remove", kind.names().label, name, fields));
        }
    }
    changes
}

/// Returns the update for one object, or `None` if nothing differs.
fn update(kind: &str, name: &str, before: Option<&Value>, after: Option<&Value>) -> Option<Change> {
    let mut fields = Vec::new();
    compare("", before, after, &mut fields);
    (!fields.is_empty()).then(|| change("update", kind, name, fields))
}

/// Returns a short hash of the changes, which is the same for identical plans.
///
/// New start times are left out. A layer that is added or changed starts now by default, so its start moves between
/// showing a plan and applying it.
pub fn digest(changes: &[Change]) -> String {
    let mut changes = changes.to_vec();
    for field in changes.iter_mut().flat_map(|change| &mut change.fields) {
        field.after = field.after.as_deref().filter(|_| !field.path.ends_with(".start")).map(without_start);
    }
    let text = serde_json::to_vec(&changes).expect("texts only");
    hex(&Sha256::digest(&text))[..16].to_owned()
}

/// Removes the `start` field from an object that is shown on one line.
fn without_start(object: &str) -> String {
    object.split(' ').filter(|field| !field.starts_with("start=")).collect::<Vec<_>>().join(" ")
}

fn json(configuration: &Configuration) -> Value {
    serde_json::to_value(configuration).expect("texts, numbers and lists only")
}

fn change(action: &str, kind: &str, name: &str, fields: Vec<Field>) -> Change {
    Change { action: action.to_owned(), kind: kind.to_owned(), name: name.to_owned(), fields }
}

/// An object and its display name.
type Named<'a> = (String, &'a Value);

/// Indexes objects by case-insensitive name, and adds a numeric suffix to duplicate names. Objects that appear
/// unchanged in `other` are numbered first, so that they get the same numbers in both lists.
fn by_name<'a>(list: &'a Value, other: &Value, key: &str) -> BTreeMap<String, Named<'a>> {
    let name_of = |item: &'a Value| item[key].as_str().unwrap_or_default();
    let mut groups: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for item in list.as_array().into_iter().flatten() {
        groups.entry(name_of(item).to_lowercase()).or_default().push(item);
    }
    let mut found = BTreeMap::new();
    for (folded, mut group) in groups {
        if group.len() > 1 {
            group.sort_by_cached_key(|item| !other.as_array().is_some_and(|others| others.contains(item)));
        }
        for (count, item) in (1..).zip(group) {
            let suffix = if count == 1 { String::new() } else { format!(" ({count})") };
            found.insert(format!("{folded}{suffix}"), (format!("{}{suffix}", name_of(item)), item));
        }
    }
    found
}

fn compare(path: &str, before: Option<&Value>, after: Option<&Value>, fields: &mut Vec<Field>) {
    if before == after {
        return;
    }
    if path == "orchestration" {
        fields.extend(super::orchestration_plan::compare(before, after));
        return;
    }
    let last = path.rsplit(['.', ']']).next().unwrap_or(path);
    match (before, after) {
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            let names: std::collections::BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            for name in names {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                compare(&path, old.get(name), new.get(name), fields);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new)))
            if !INLINE_LISTS.contains(&last) && old.iter().chain(new).all(Value::is_object) =>
        {
            compare_items(path, old, new, fields);
        }
        _ => fields.push(Field {
            path: path.to_owned(),
            before: before.map(format_value),
            after: after.map(format_value),
        }),
    }
}

/// Compares two lists of objects, matching items by name if they have one and by index otherwise.
fn compare_items(path: &str, old: &[Value], new: &[Value], fields: &mut Vec<Field>) {
    let mut types: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
    for item in old.iter().chain(new) {
        if let Some(address) = item["address"].as_str() {
            types.entry(address).or_default().insert(item["type"].as_str());
        }
    }
    // A phone number may be used for both SMS and voice calls, so add the type if the address alone is ambiguous.
    let item_name = |item: &Value| match (item["name"].as_str(), item["address"].as_str()) {
        (None, Some(address)) if types[address].len() > 1 => {
            Some(format!("{} {address}", item["type"].as_str().unwrap_or_default()))
        }
        (name, address) => name.or(address).map(str::to_owned),
    };
    let named = |list: &[Value]| {
        let mut seen: BTreeMap<String, usize> = BTreeMap::new();
        let name = |(index, item): (usize, &Value)| match item_name(item) {
            Some(name) => {
                let count = seen.entry(name.clone()).or_default();
                *count += 1;
                if *count == 1 { format!("[\"{name}\"]") } else { format!("[\"{name}\" ({count})]") }
            }
            None => format!("[{index}]"),
        };
        list.iter().enumerate().map(name).collect::<Vec<String>>()
    };
    let old_names = named(old);
    let new_names = named(new);
    for (name, item) in new_names.iter().zip(new) {
        let known = old_names.iter().position(|known| known == name);
        compare(&format!("{path}{name}"), known.map(|index| &old[index]), Some(item), fields);
    }
    for (name, item) in old_names.iter().zip(old).filter(|(name, _)| !new_names.contains(name)) {
        compare(&format!("{path}{name}"), Some(item), None, fields);
    }
    // Check whether the objects that are in both lists were reordered.
    let kept = |names: &[String], others: &[String]| -> Vec<String> {
        names.iter().filter(|name| others.contains(name)).cloned().collect()
    };
    let before = kept(&old_names, &new_names);
    let after = kept(&new_names, &old_names);
    if before != after {
        let joined = |names: &[String]| {
            names.iter().map(|name| name.trim_matches(['[', ']', '"'])).collect::<Vec<_>>().join(", ")
        };
        let path = if path.is_empty() { "order".to_owned() } else { format!("{path} order") };
        fields.push(Field { path, before: Some(joined(&before)), after: Some(joined(&after)) });
    }
}

/// Formats a field's value on one line. An added or removed object is shown as `key=value` pairs.
fn format_value(value: &Value) -> String {
    let pair = |(name, value): (&String, &Value)| match value {
        Value::Array(_) | Value::Object(_) => format!("{name}=[{}]", inline(value)),
        Value::String(text) if text.is_empty() || text.contains(' ') => format!("{name}={value}"),
        _ => format!("{name}={}", inline(value)),
    };
    let text = match value {
        // An empty table turns a feature on, as with `grouping = {}`.
        Value::Object(parts) if parts.is_empty() => "on, with default settings".to_owned(),
        Value::Object(parts) => parts.iter().map(pair).collect::<Vec<_>>().join(" "),
        _ => inline(value),
    };
    if text.chars().count() <= VALUE_CHARS_MAX {
        return text;
    }
    let cut: String = text.chars().take(VALUE_CHARS_MAX).collect();
    format!("{cut}…")
}

/// Formats a value on one line, omitting the names of fields whose values are self-explanatory.
fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) if items.is_empty() => "none".to_owned(),
        Value::Array(items) => items.iter().map(inline).collect::<Vec<_>>().join(", "),
        Value::Object(parts) => {
            let rank =
                |name: &str| INLINE_FIELDS.iter().position(|known| *known == name).unwrap_or(usize::MAX);
            let mut parts: Vec<_> = parts.iter().collect();
            parts.sort_by_key(|(name, _)| rank(name));
            let part = |(name, value): &(&String, &Value)| match value {
                Value::Bool(true) => (*name).clone(),
                value if rank(name) < usize::MAX || name.as_str() == "name" => inline(value),
                value => format!("{name} {}", inline(value)),
            };
            parts.iter().map(part).collect::<Vec<_>>().join(" ")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use serde_json::json;

    use super::*;

    fn describe_changes(before: Value, after: Value) -> Vec<String> {
        let read = |value| serde_json::from_value::<Configuration>(value).unwrap();
        let line = |change: Change| {
            let head = format!("{} {} {}", change.action, change.kind, change.name);
            let field = |field: &Field| {
                let side = |side: &Option<String>| side.clone().unwrap_or_else(|| "-".to_owned());
                format!("{}: {} > {}", field.path, side(&field.before), side(&field.after))
            };
            let fields: Vec<_> = change.fields.iter().map(field).collect();
            format!("{head} {}", fields.join("; ")).trim().to_owned()
        };
        changes(&read(before), &read(after)).into_iter().map(line).collect()
    }

    #[test]
    fn each_kind_of_change_is_reported_with_its_path() {
        let layer = |name: &str, users: &[&str]| json!({"name": name, "users": users, "rotation_start": "2026-01-05T09:00", "turn": "7d"});
        let schedule = |layers: Vec<Value>| json!({"schedules": [{"name": "primary", "time_zone": "UTC", "layers": layers}]});
        let service = |more: Value| {
            let mut service = json!({"name": "api", "escalation_policy": "default"});
            service.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            json!({"services": [service]})
        };
        let level = |delay: &str, user: &str| json!({"delay": delay, "targets": [{"user": user}]});
        let policy =
            |levels: Vec<Value>| json!({"escalation_policies": [{"name": "default", "levels": levels}]});
        for (before, after, expected) in [
            (json!({}), json!({}), vec![]),
            (json!({}), schedule(vec![]), vec!["create schedule primary"]),
            (schedule(vec![]), json!({}), vec!["remove schedule primary"]),
            (
                schedule(vec![layer("Weekly", &["ann", "bob"])]),
                schedule(vec![layer("Weekly", &["bob", "ann"])]),
                vec!["update schedule primary layers[\"Weekly\"].users: ann, bob > bob, ann"],
            ),
            (
                schedule(vec![layer("a", &["ann"]), layer("b", &["ann"])]),
                schedule(vec![layer("b", &["ann"]), layer("a", &["ann"])]),
                vec!["update schedule primary layers order: a, b > b, a"],
            ),
            (
                schedule(vec![layer("a", &["ann"]), layer("a", &["bob"])]),
                schedule(vec![layer("a", &["ann"]), layer("a", &["cid"])]),
                vec!["update schedule primary layers[\"a\" (2)].users: bob > cid"],
            ),
            (
                service(json!({"auto_pause": "5m"})),
                service(json!({"disabled": true})),
                vec!["update service api auto_pause: 5m > -; disabled: - > true"],
            ),
            (
                policy(vec![level("5m", "ann")]),
                policy(vec![level("5m", "bob"), level("10m", "cid")]),
                vec![
                    "update escalation policy default levels[0].targets: ann > bob; levels[1]: - > delay=10m targets=[cid]",
                ],
            ),
            (
                json!({"event_rules": []}),
                json!({"event_rules": [{"name": "noise", "drop": true}]}),
                vec!["update global event rules  [\"noise\"]: - > drop=true name=noise"],
            ),
        ] {
            assert_eq!(describe_changes(before.clone(), after.clone()), expected, "{before} {after}");
        }
    }

    #[test]
    fn case_only_rename_is_reported_as_update() {
        let named = |name: &str| json!({"services": [{"name": name, "escalation_policy": "default"}]});
        assert_eq!(describe_changes(named("api"), named("API")), ["update service API name: api > API"]);
    }

    #[test]
    fn digest_is_determined_by_the_changes() {
        let one = vec![change("create", "user", "ann", Vec::new())];
        assert_eq!(digest(&one), digest(&one.clone()));
        assert_ne!(digest(&one), digest(&[]));
        assert_eq!(digest(&[]).len(), 16);
    }

    #[test]
    fn digest_does_not_change_with_the_start_of_a_new_layer() {
        let adding = |layer: &str| {
            let field =
                Field { path: "layers[\"nights\"]".to_owned(), before: None, after: Some(layer.to_owned()) };
            digest(&[change("update", "schedule", "primary", vec![field])])
        };
        let planned = adding("name=nights start=2027-01-01T09:00:00Z turn=1d");
        assert_eq!(planned, adding("name=nights start=2027-01-01T09:00:02Z turn=1d"));
        assert_ne!(planned, adding("name=nights start=2027-01-01T09:00:00Z turn=2d"));
    }
}
