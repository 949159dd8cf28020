//! A JSON value from an import source that tracks which of its parts were read. This lets the importer list every
//! field that the translation ignored, even fields that it does not know about.
//!
//! A value counts as read only if it has the requested type. Comparing a value with a string marks it as read only
//! if the two are equal, so an unrecognized keyword stays unread. As in [`crate::json`], missing values are treated
//! as empty.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;
use std::sync::atomic::{AtomicBool, Ordering};

use pd_base::time::Timestamp;
use serde_json::Value;

#[derive(Debug, Default)]
pub(crate) struct Field {
    content: Content,
    /// Whether the value was read. A list or an object counts as read if any part of it was accessed.
    is_read: AtomicBool,
}

#[derive(Debug, Default)]
enum Content {
    #[default]
    Null,
    /// A boolean, number or string.
    Scalar(Value),
    List(Vec<Field>),
    Object(BTreeMap<String, Field>),
}

static MISSING: Field = Field { content: Content::Null, is_read: AtomicBool::new(false) };

impl From<Value> for Field {
    fn from(value: Value) -> Self {
        let content = match value {
            Value::Null => Content::Null,
            Value::Array(all) => Content::List(all.into_iter().map(Self::from).collect()),
            Value::Object(all) => {
                Content::Object(all.into_iter().map(|(name, member)| (name, member.into())).collect())
            }
            scalar => Content::Scalar(scalar),
        };
        Self { content, is_read: AtomicBool::new(false) }
    }
}

impl Index<&str> for Field {
    type Output = Self;

    fn index(&self, name: &str) -> &Self {
        let Content::Object(all) = &self.content else { return &MISSING };
        self.mark();
        all.get(name).unwrap_or(&MISSING)
    }
}

impl PartialEq<str> for Field {
    fn eq(&self, word: &str) -> bool {
        self.read(|value| (value == word).then_some(())).is_some()
    }
}

impl PartialEq<&str> for Field {
    fn eq(&self, word: &&str) -> bool {
        *self == **word
    }
}

impl PartialEq<bool> for Field {
    fn eq(&self, expected: &bool) -> bool {
        self.read(Value::as_bool) == Some(*expected)
    }
}

impl Field {
    fn mark(&self) {
        self.is_read.store(true, Ordering::Relaxed);
    }

    /// Reads a scalar with a function such as `Value::as_f64`. The field counts as read only if `extract` returns
    /// `Some`.
    pub(crate) fn read<'a, T>(&'a self, extract: impl FnOnce(&'a Value) -> Option<T>) -> Option<T> {
        let Content::Scalar(value) = &self.content else { return None };
        extract(value).inspect(|_| self.mark())
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        self.read(Value::as_str)
    }

    /// Looks up this string in `table`. If it is not there, the field stays unread.
    pub(crate) fn one_of<T: Copy>(&self, table: &[(&str, T)]) -> Option<T> {
        table.iter().find(|(word, _)| *self == *word).map(|(_, value)| *value)
    }

    /// Whether this is an object. Does not mark anything as read.
    pub(crate) fn is_object(&self) -> bool {
        matches!(self.content, Content::Object(_))
    }

    /// Whether this is null, false, zero or empty, or contains only such values. Does not mark anything as read.
    pub(crate) fn is_default(&self) -> bool {
        match &self.content {
            Content::Null => true,
            Content::Scalar(value) => value == false || value == "" || value.as_f64() == Some(0.0),
            Content::List(all) => all.iter().all(Self::is_default),
            Content::Object(all) => all.values().all(Self::is_default),
        }
    }

    /// Returns the fields of an object, or nothing if this is not an object.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        let all = if let Content::Object(all) = &self.content { Some(all) } else { None };
        all.inspect(|_| self.mark()).into_iter().flatten().map(|(name, field)| (name.as_str(), field))
    }

    /// Marks this value and everything in it as read. Use it for data that is reported elsewhere or is irrelevant
    /// to `pd`.
    pub(crate) fn mark_all_read(&self) {
        self.mark();
        self.children().for_each(Self::mark_all_read);
    }

    /// Marks the fields at these paths as read. Use it for fields that are irrelevant to `pd`. A path looks like
    /// `color` or `role.id`, and `*.self` matches at any depth. If a path passes through a list, it applies to
    /// every item.
    pub(crate) fn ignore(&self, paths: &[&str]) {
        for path in paths {
            self.ignore_path(path);
        }
    }

    fn ignore_path(&self, path: &str) {
        match (&self.content, path.split_once('.')) {
            (Content::List(_), _) => items(self).for_each(|item| item.ignore_path(path)),
            (Content::Object(all), Some(("*", name))) => {
                all.get(name).into_iter().for_each(Self::mark_all_read);
                all.values().for_each(|field| field.ignore_path(path));
            }
            (Content::Object(_), Some((name, rest))) => self[name].ignore_path(rest),
            (Content::Object(_), None) => self[path].mark_all_read(),
            (Content::Null | Content::Scalar(_), _) => {}
        }
    }

    fn children(&self) -> Box<dyn Iterator<Item = &Self> + '_> {
        match &self.content {
            Content::Null | Content::Scalar(_) => Box::new(std::iter::empty()),
            Content::List(all) => Box::new(all.iter()),
            Content::Object(all) => Box::new(all.values()),
        }
    }

    /// Returns the paths of all unread fields that have a non-default value. If nothing in a list or an object was
    /// read, only its own path is returned.
    pub(crate) fn unread(&self) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        self.collect_unread("", &mut paths);
        paths
    }

    /// Whether every part of this value has been read. A source rule is allowed to suppress alerts in `pd` only if
    /// it was fully understood.
    pub(crate) fn is_understood(&self) -> bool {
        self.unread().is_empty()
    }

    fn collect_unread(&self, path: &str, paths: &mut BTreeSet<String>) {
        let is_read = self.is_read.load(Ordering::Relaxed);
        match &self.content {
            Content::List(all) if is_read => all.iter().for_each(|item| item.collect_unread(path, paths)),
            Content::Object(all) if is_read || path.is_empty() => {
                for (name, field) in all {
                    field.collect_unread(
                        &if path.is_empty() { name.clone() } else { format!("{path}.{name}") },
                        paths,
                    );
                }
            }
            _ if is_read => {}
            // For `enabled`, `false` is a meaningful value, not the default.
            Content::Scalar(_) if path.rsplit('.').next() == Some("enabled") => {
                _ = paths.insert(path.to_owned())
            }
            _ if self.is_default() => {}
            _ => _ = paths.insert(path.to_owned()),
        }
    }
}

pub(crate) fn time(field: &Field) -> Option<Timestamp> {
    field.read(|value| Timestamp::parse(value.as_str()?))
}

pub(crate) fn number(field: &Field) -> u64 {
    field.read(Value::as_u64).unwrap_or_default()
}

/// Returns the trimmed string, or `None` if it is blank.
pub(crate) fn non_blank(field: &Field) -> Option<String> {
    Some(text(field).trim().to_owned()).filter(|trimmed| !trimmed.is_empty())
}

pub(crate) fn text(field: &Field) -> &str {
    field.as_str().unwrap_or_default()
}

pub(crate) fn id(field: &Field) -> String {
    text(&field["id"]).to_owned()
}

pub(crate) fn items(field: &Field) -> std::slice::Iter<'_, Field> {
    let Content::List(all) = &field.content else { return [].iter() };
    field.mark();
    all.iter()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_that_were_never_read_are_reported() {
        let rule = Field::from(json!({
            "name": "night", "kind": "novel", "how": "random", "delay": "5", "enabled": false, "color": "red",
            "steps": [{"to": "ann", "self": "a", "loud": true}, {"to": "bob", "self": "b", "loud": false}],
            "hours": {"from": 9, "to": 17}, "none": null, "empty": {"list": [], "count": 0, "text": ""},
        }));
        assert_eq!((text(&rule["name"]), number(&rule["delay"])), ("night", 0));
        assert!(rule["kind"] != "usual" && rule["hours"].is_object());
        assert_eq!(rule["how"].one_of(&[("all", 1), ("random", 2)]), Some(2));
        assert_eq!(Vec::from_iter(items(&rule["steps"]).map(|step| text(&step["to"]))), ["ann", "bob"]);
        rule.ignore(&["color", "*.self"]);
        assert_eq!(Vec::from_iter(rule.unread()), ["delay", "enabled", "hours", "kind", "steps.loud"]);
        assert!(rule["enabled"] == false);
        rule.ignore(&["delay", "hours.from", "kind", "steps.loud"]);
        assert_eq!(Vec::from_iter(rule.unread()), ["hours.to"]);
        rule["hours"].mark_all_read();
        assert!(rule.is_understood());
    }
}
