//! The JSON of a source, which records what was read of it. So what no translation has looked at can be listed, also if
//! the importer never heard of it.
//!
//! A value counts as read only if it was of the type that was asked for. A comparison with a text counts only if it is
//! equal, so a word that no code knows stays unread. As in [`crate::json`], what is missing is empty.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Index;
use std::sync::atomic::{AtomicBool, Ordering};

use pd_base::time::Timestamp;
use serde_json::Value;

#[derive(Debug, Default)]
pub(crate) struct Field {
    content: Content,
    /// Of a list or an object: whether anything in it was asked for.
    is_read: AtomicBool,
}

#[derive(Debug, Default)]
enum Content {
    #[default]
    Null,
    /// A truth value, a number or a text.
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
                Content::Object(all.into_iter().map(|(name, it)| (name, it.into())).collect())
            }
            plain => Content::Scalar(plain),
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
        self.read(|it| (it == word).then_some(())).is_some()
    }
}

impl PartialEq<&str> for Field {
    fn eq(&self, word: &&str) -> bool {
        *self == **word
    }
}

impl PartialEq<bool> for Field {
    fn eq(&self, truth: &bool) -> bool {
        self.read(Value::as_bool) == Some(*truth)
    }
}

impl Field {
    fn mark(&self) {
        self.is_read.store(true, Ordering::Relaxed);
    }

    /// Takes a truth value, a number or a text, such as by `Value::as_f64`. It counts as read only if `take` gives something.
    pub(crate) fn read<'a, T>(&'a self, take: impl FnOnce(&'a Value) -> Option<T>) -> Option<T> {
        let Content::Scalar(value) = &self.content else { return None };
        take(value).inspect(|_| self.mark())
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        self.read(Value::as_str)
    }

    /// What a word means. One that is not in the table stays unread.
    pub(crate) fn one_of<T: Copy>(&self, meanings: &[(&str, T)]) -> Option<T> {
        meanings.iter().find(|(word, _)| *self == *word).map(|(_, meaning)| *meaning)
    }

    /// Reads nothing.
    pub(crate) fn is_object(&self) -> bool {
        matches!(self.content, Content::Object(_))
    }

    /// Whether it is null, false, zero or empty, or has only such parts. Reads nothing.
    pub(crate) fn is_default(&self) -> bool {
        match &self.content {
            Content::Null => true,
            Content::Scalar(it) => it == false || it == "" || it.as_f64() == Some(0.0),
            Content::List(all) => all.iter().all(Self::is_default),
            Content::Object(all) => all.values().all(Self::is_default),
        }
    }

    /// The fields of an object; none if it is none.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        let all = if let Content::Object(all) = &self.content { Some(all) } else { None };
        all.inspect(|_| self.mark()).into_iter().flatten().map(|(name, it)| (name.as_str(), it))
    }

    /// Counts all of it as read: it was listed in other words, or it means nothing here.
    pub(crate) fn mark_all_read(&self) {
        self.mark();
        self.children().for_each(Self::mark_all_read);
    }

    /// Dismisses the fields at these paths, which mean nothing here: `color`, `role.id`, or `*.self` at any depth. A path
    /// goes through lists.
    pub(crate) fn ignore(&self, paths: &[&str]) {
        for path in paths {
            self.ignore_path(path);
        }
    }

    fn ignore_path(&self, path: &str) {
        match (&self.content, path.split_once('.')) {
            (Content::List(_), _) => items(self).for_each(|it| it.ignore_path(path)),
            (Content::Object(all), Some(("*", name))) => {
                all.get(name).into_iter().for_each(Self::mark_all_read);
                all.values().for_each(|it| it.ignore_path(path));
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

    /// The paths of what is neither read nor at its default. Of a part of which nothing was read, only its own.
    pub(crate) fn unread(&self) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        self.collect_unread("", &mut paths);
        paths
    }

    /// Whether nothing in it is unread. Only then may a rule of the source silence anything here.
    pub(crate) fn is_understood(&self) -> bool {
        self.unread().is_empty()
    }

    fn collect_unread(&self, path: &str, paths: &mut BTreeSet<String>) {
        let is_read = self.is_read.load(Ordering::Relaxed);
        match &self.content {
            Content::List(all) if is_read => all.iter().for_each(|it| it.collect_unread(path, paths)),
            Content::Object(all) if is_read || path.is_empty() => {
                for (name, it) in all {
                    it.collect_unread(
                        &if path.is_empty() { name.clone() } else { format!("{path}.{name}") },
                        paths,
                    );
                }
            }
            _ if is_read => {}
            // Here it is `false` that is no default.
            Content::Scalar(_) if path.rsplit('.').next() == Some("enabled") => {
                _ = paths.insert(path.to_owned())
            }
            _ if self.is_default() => {}
            _ => _ = paths.insert(path.to_owned()),
        }
    }
}

pub(crate) fn time(field: &Field) -> Option<Timestamp> {
    field.read(|it| Timestamp::parse(it.as_str()?))
}

pub(crate) fn number(field: &Field) -> u64 {
    field.read(Value::as_u64).unwrap_or_default()
}

/// A text that is not blank, without the spaces around it.
pub(crate) fn non_blank(field: &Field) -> Option<String> {
    Some(text(field).trim().to_owned()).filter(|it| !it.is_empty())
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
    fn what_was_not_read_is_known() {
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
